/* Access keys, bucket settings and authorization, as the life cycle of a request needs them:
 *
 *     route -> s3_load_key -> verify the signature -> s3_authorize -> read a document -> handler
 *
 * The functions call `next`, at once if they can, or respond with an error. */
#ifndef SHOAL_S3_ACCESS_H
#define SHOAL_S3_ACCESS_H

#include "cli/gateways/s3/request.h"

/* Sets r->caller, which stays valid as long as the request, or responds with InvalidAccessKeyId. The signature has not
 * been verified yet. If `token` belongs to the access key, it sets r->token, and the caller is the token's issuer.
 * Any other token is ignored, because clients send one that their environment holds for another service. */
void s3_load_key(struct s3_request *r, const char *access_key, const char *token, s3_step *next);
/* Replaces r->caller with its present state in the cache. Returns false after responding, if it was removed. */
bool s3_renew_caller(struct s3_request *r);
/* The secret key with which the request must be signed. */
const char *s3_signing_secret(struct s3_request *r);

/* Sets r->settings, adds the CORS headers, and checks the action of r->route. */
void s3_authorize(struct s3_request *r, s3_step *next);
/* Repeats the checks with the present key and settings. A client decides how long its body takes, and meanwhile the key
 * may be removed, or the bucket's name may pass to another owner. */
void s3_authorize_again(struct s3_request *r, s3_step *next);

#endif
