#include "cli/gateways/s3/objects/conditions.h"

#include <string.h>

#include "cli/gateways/http/etag.h"

#define SOURCE_PREFIX "x-amz-copy-source-"

bool s3_etag_matches(const char *list, const struct s3_summary *summary, bool weakly) {
    char etag[S3_ETAG_SIZE];
    s3_etag_text(summary, etag);
    return http_etag_is_listed(list, etag, weakly);
}

static const char *condition(const struct s3_request *r, const char *source_header, bool is_source) {
    return s3_header(r, is_source ? source_header : source_header + strlen(SOURCE_PREFIX));
}

/* Returns `otherwise` without a valid date (RFC 9110 §13.1.3). HTTP dates have whole seconds. */
static bool is_modified_since(const struct s3_object *o, const char *date, bool otherwise) {
    uint64_t time_ms = 0;
    return date && http_parse_date(date, &time_ms) ? o->modified_ms / 1000 > time_ms / 1000 : otherwise;
}

enum s3_outcome s3_check_read_conditions(struct s3_request *r, const struct s3_object *o, bool is_source) {
    const char *match = condition(r, SOURCE_PREFIX "if-match", is_source);
    const char *none_match = condition(r, SOURCE_PREFIX "if-none-match", is_source);
    const char *failed = NULL;
    if (match ? !s3_etag_matches(match, &o->summary, false)
              : is_modified_since(o, condition(r, SOURCE_PREFIX "if-unmodified-since", is_source), false)) {
        failed = match ? "If-Match" : "If-Unmodified-Since";
    } else if (none_match ? s3_etag_matches(none_match, &o->summary, true)
                          : !is_modified_since(o, condition(r, SOURCE_PREFIX "if-modified-since", is_source), true)) {
        if (!is_source) {
            return S3_NOT_MODIFIED;
        }
        failed = none_match ? "If-None-Match" : "If-Modified-Since";
    }
    if (failed) {
        s3_add_error_detail(r, "Condition", s3_printf(r, "%s%s", is_source ? SOURCE_PREFIX : "", failed));
        s3_fail(r, S3_PreconditionFailed);
    }
    return failed ? S3_FAILED : S3_PROCEED;
}

bool s3_range_applies(const struct s3_request *r, const struct s3_object *o) {
    const char *validator = s3_header(r, "if-range");
    uint64_t time_ms = 0;
    if (validator && http_parse_date(validator, &time_ms)) {
        return time_ms / 1000 == o->modified_ms / 1000;
    }
    return !validator || s3_etag_matches(validator, &o->summary, false);
}
