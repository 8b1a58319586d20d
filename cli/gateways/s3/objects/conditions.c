/* Evaluates the preconditions of a read in the order of RFC 9110 §13.2.2. */
#include "cli/gateways/s3/objects/conditions.h"

#include <string.h>

#include "cli/gateways/http/etag.h"
#include "cli/gateways/s3/buckets/bucket.h"

#define SOURCE_PREFIX "x-amz-copy-source-"

bool s3_etag_matches(const char *list, const struct s3_summary *summary, bool weakly) {
    char etag[S3_ETAG_SIZE];
    s3_etag_text(summary, etag);
    return http_etag_is_listed(list, etag, weakly);
}

static const char *condition(const struct s3_request *r, const char *source_header, bool is_source) {
    if (is_source) {
        return s3_header(r, source_header);
    }
    return s3_header(r, source_header + strlen(SOURCE_PREFIX));
}

/* Returns `otherwise` without a valid date (RFC 9110 §13.1.3). HTTP dates have whole seconds. */
static bool is_modified_since(const struct s3_object *object, const char *date, bool otherwise) {
    uint64_t time_ms = 0;
    if (!date || !http_parse_date(date, &time_ms)) {
        return otherwise;
    }
    return object->modified_ms / 1000 > time_ms / 1000;
}

static enum s3_outcome fail_condition(struct s3_request *r, const char *header, bool is_source) {
    s3_add_error_detail(r, "Condition", s3_printf(r, "%s%s", is_source ? SOURCE_PREFIX : "", header));
    s3_fail(r, S3_PreconditionFailed);
    return S3_FAILED;
}

static enum s3_outcome not_modified(struct s3_request *r, const char *header, bool is_source) {
    if (is_source) {
        return fail_condition(r, header, true);
    }
    return S3_NOT_MODIFIED;
}

enum s3_outcome s3_check_read_conditions(struct s3_request *r, const struct s3_bucket *bucket,
                                         const struct s3_object *object, bool is_source) {
    const char *match = condition(r, SOURCE_PREFIX "if-match", is_source);
    const char *none_match = condition(r, SOURCE_PREFIX "if-none-match", is_source);
    if (match && !s3_etag_matches(match, &object->summary, false)) {
        return fail_condition(r, "If-Match", is_source);
    }
    if (!match && is_modified_since(object, condition(r, SOURCE_PREFIX "if-unmodified-since", is_source), false)) {
        return fail_condition(r, "If-Unmodified-Since", is_source);
    }
    if (none_match && s3_etag_matches(none_match, &object->summary, true)) {
        return not_modified(r, "If-None-Match", is_source);
    }
    /* In a file system, a date proves nothing: a rename or a rollback gives a key other content with an earlier one. */
    if (none_match || bucket->is_fs) {
        return S3_PROCEED;
    }
    if (!is_modified_since(object, condition(r, SOURCE_PREFIX "if-modified-since", is_source), true)) {
        return not_modified(r, "If-Modified-Since", is_source);
    }
    return S3_PROCEED;
}

bool s3_range_applies(const struct s3_request *r, const struct s3_object *object) {
    const char *validator = s3_header(r, "if-range");
    uint64_t time_ms = 0;
    if (validator && http_parse_date(validator, &time_ms)) {
        return !r->settings->is_fs && time_ms / 1000 == object->modified_ms / 1000;
    }
    return !validator || s3_etag_matches(validator, &object->summary, false);
}
