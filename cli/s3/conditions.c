#include "cli/s3/conditions.h"

#include <string.h>
#include <strings.h>
#include <sys/param.h>

#define SOURCE_PREFIX "x-amz-copy-source-"
#define BYTES_UNIT "bytes="

bool s3_etag_is_listed(const char *list, const char *quoted_etag, bool weakly) {
    size_t etag_size = strlen(quoted_etag) - 2;
    for (const char *at = list + strspn(list, ", \t"); *at; at += strspn(at, ", \t")) {
        const char *item = at;
        at += strcspn(at, ", \t");
        bool is_weak = strncmp(item, "W/", 2) == 0;
        item += is_weak ? 2 : 0;
        size_t size = (size_t)(at - item);
        if (size == 1 && *item == '*') {
            return true;
        }
        if (size >= 2 && item[0] == '"' && item[size - 1] == '"') {
            item++;
            size -= 2;
        }
        if (size == etag_size && strncasecmp(item, quoted_etag + 1, size) == 0 && (weakly || !is_weak)) {
            return true;
        }
    }
    return false;
}

bool s3_etag_matches(const char *list, const struct s3_summary *summary, bool weakly) {
    char etag[S3_ETAG_SIZE];
    s3_etag_text(summary, etag);
    return s3_etag_is_listed(list, etag, weakly);
}

static const char *condition(const struct s3_request *r, const char *source_header, bool is_source) {
    return s3_header(r, is_source ? source_header : source_header + strlen(SOURCE_PREFIX));
}

/* Returns `otherwise` without a valid date (RFC 9110 §13.1.3). HTTP dates have whole seconds. */
static bool is_modified_since(const struct s3_object *o, const char *date, bool otherwise) {
    uint64_t time_ms = 0;
    return date && s3_parse_http_date(date, &time_ms) ? o->modified_ms / 1000 > time_ms / 1000 : otherwise;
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
    if (validator && s3_parse_http_date(validator, &time_ms)) {
        return time_ms / 1000 == o->modified_ms / 1000;
    }
    return !validator || s3_etag_matches(validator, &o->summary, false);
}

/* Returns false without a digit. A number that is too large for any object becomes INT64_MAX. */
static bool take_number(const char **at, uint64_t *ret_number) {
    const char *start = *at;
    for (*ret_number = 0; **at >= '0' && **at <= '9'; (*at)++) {
        *ret_number = *ret_number >= INT64_MAX / 10 ? INT64_MAX : *ret_number * 10 + (uint64_t)(**at - '0');
    }
    return *at > start;
}

bool s3_parse_range(const char *text, struct s3_range_spec *out) {
    if (!text || strncasecmp(text, BYTES_UNIT, strlen(BYTES_UNIT)) != 0) {
        return false;
    }
    const char *at = text + strlen(BYTES_UNIT);
    out->is_suffix = !take_number(&at, &out->first);
    if (*at++ != '-') {
        return false;
    }
    bool has_last = take_number(&at, &out->last);
    out->last = has_last ? out->last : UINT64_MAX;
    return *at == '\0' && (out->is_suffix ? has_last : out->first <= out->last);
}

bool s3_resolve_range(const struct s3_range_spec *spec, uint64_t size, struct s3_range *out) {
    if (spec->is_suffix) {
        *out = (struct s3_range){size - MIN(spec->last, size), MIN(spec->last, size)};
        return spec->last > 0;
    }
    if (spec->first >= size) {
        return false;
    }
    *out = (struct s3_range){spec->first, MIN(spec->last, size - 1) - spec->first + 1};
    return true;
}
