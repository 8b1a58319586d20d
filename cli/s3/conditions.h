/* Conditional headers (RFC 9110 §13) and byte ranges (§14). */
#ifndef SHOAL_S3_CONDITIONS_H
#define SHOAL_S3_CONDITIONS_H

#include "cli/s3/object_reader.h"

/* Whether `list` is "*" or contains the ETag. Clients send ETags with and without quotes. Weak ones match only if
 * `weakly`. */
bool s3_etag_is_listed(const char *list, const char *quoted_etag, bool weakly);
bool s3_etag_matches(const char *list, const struct s3_summary *summary, bool weakly);

enum s3_outcome { S3_PROCEED, S3_NOT_MODIFIED, S3_FAILED };
/* Evaluates If-Match, If-Unmodified-Since, If-None-Match and If-Modified-Since, or their x-amz-copy-source- forms.
 * Responds with PreconditionFailed for S3_FAILED. The source of a copy is never S3_NOT_MODIFIED. */
enum s3_outcome s3_check_read_conditions(struct s3_request *r, const struct s3_object *o, bool is_source);
/* Whether If-Range lets the Range header apply. */
bool s3_range_applies(const struct s3_request *r, const struct s3_object *o);

struct s3_range_spec {
    bool is_suffix;       /* the last `last` bytes */
    uint64_t first, last; /* inclusive; `last` is UINT64_MAX if it is open */
};
/* Parses a Range header with one range. `text` may be NULL. */
bool s3_parse_range(const char *text, struct s3_range_spec *out);
/* Returns false if the range is unsatisfiable. */
bool s3_resolve_range(const struct s3_range_spec *spec, uint64_t size, struct s3_range *out);

#endif
