/* The body of a notification: the event record of Amazon S3, in the envelope that MinIO posts to webhooks. */
#ifndef SHOAL_S3_EVENT_JSON_H
#define SHOAL_S3_EVENT_JSON_H

#include "cli/gateways/s3/events/rules.h"

/* Returns a text that the caller frees. */
char *s3_event_json(const char *region, const char *bucket, const struct s3_event_rule *rule,
                    const struct shoal_change *change);

#endif
