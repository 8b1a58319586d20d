/* The gateway's part of a line in the access log:
 *
 *     REQUEST-ID OPERATION BUCKET ACCESS-KEY ERROR [FIELD=VALUE...] [EFFECT=BUCKET/KEY[@VERSION]...]
 *
 * A request records these as it goes, and its line is written when it is freed. The line is thus also complete if the
 * client leaves without a response. All texts must live as long as the request. */
#ifndef SHOAL_S3_ACCESS_LOG_H
#define SHOAL_S3_ACCESS_LOG_H

#include <stddef.h>

#include "cli/gateways/s3/request.h"
#include "node/base/buf.h"

enum s3_log_field { S3_LOG_SESSION, S3_LOG_SESSION_NAME, S3_LOG_SOURCE_IDENTITY, S3_LOG_UPLOAD, S3_LOG_FIELDS };

enum s3_effect_kind {
    S3_EFFECT_NONE,
    S3_EFFECT_READ,    /* its content or its attributes */
    S3_EFFECT_UNSURE,  /* a change that was sent, and whose result is unknown; it has no version */
    S3_EFFECT_WROTE,   /* a new version */
    S3_EFFECT_CHANGED, /* its tags, its ACL or its lock */
    S3_EFFECT_MARKED,  /* a new delete marker */
    S3_EFFECT_REMOVED  /* a version or a delete marker */
};

struct s3_effect {
    enum s3_effect_kind kind;
    const char *name; /* "BUCKET/KEY" */
    struct shoal_version version;
};

struct s3_log_entry {
    const char *fields[S3_LOG_FIELDS];
    struct s3_effect read, change;
    struct s3_effect *deletions;
    size_t deletion_count;
};

/* NULL leaves the field out. */
void s3_log_field(struct s3_request *r, enum s3_log_field field, const char *value);
/* A request reads one object, so a later call replaces an earlier one. An error response cancels the read, unless a
 * copy may have been stored. */
void s3_log_read(struct s3_request *r, const char *name, const struct shoal_version *version);
/* Call it before a change of the request's own key is sent. The change is unsure until the call below, or until a
 * response shows that it was not applied. */
void s3_log_attempt(struct s3_request *r);
void s3_log_change(struct s3_request *r, enum s3_effect_kind kind, const struct shoal_version *version);
/* Returns an empty effect for each key of a deletion, which the caller keeps current. */
struct s3_effect *s3_log_deletions(struct s3_request *r, size_t count);

/* Writes the request's words, each after a space. */
void s3_log_write(struct s3_request *r, struct buf *log);

#endif
