/* The actions of access keys and bucket policies. */
#ifndef SHOAL_S3_ACTIONS_H
#define SHOAL_S3_ACTIONS_H

enum s3_action {
    S3_ACTION_NONE /* the handler authorizes the request */
};

#endif
