/* ETags, If-Match and If-None-Match (RFC 9110 §13). The ETag of a file is its version. */
#include "cli/gateways/web/preconditions.h"

#include <strings.h>

#include "cli/gateways/http/etag.h"
#include "crypto/digest.h"

const char *web_version_text(struct web_request *r, const struct shoal_version *version) {
    char *text = http_arena_alloc(&r->arena, HEX_SIZE(sizeof(version->bytes)));
    hex_encode(version->bytes, sizeof(version->bytes), text);
    return text;
}

const char *web_etag(struct web_request *r, const struct shoal_version *version) {
    return http_arena_printf(&r->arena, "\"%s\"", web_version_text(r, version));
}

/* A list may be spread over several headers (RFC 9110 §5.3). */
static bool is_listed(struct web_request *r, const char *header, const struct shoal_file *file, bool weakly) {
    if (!file) {
        return false;
    }
    for (size_t i = 0; i < r->http->header_count; i++) {
        if (strcasecmp(r->http->headers[i].name, header) == 0 &&
            http_etag_is_listed(r->http->headers[i].value, web_etag(r, &file->version), weakly)) {
            return true;
        }
    }
    return false;
}

bool web_if_match_holds(struct web_request *r, const struct shoal_file *file) {
    return !web_header(r, "If-Match") || is_listed(r, "If-Match", file, false);
}

bool web_if_none_match_holds(struct web_request *r, const struct shoal_file *file) {
    return !is_listed(r, "If-None-Match", file, true);
}

void web_fail_precondition(struct web_request *r) {
    web_fail(r, SHOAL_ERR_PRECONDITION, "If-Match or If-None-Match does not hold for the file; read it again");
}

static void current_found(struct web_request *r) {
    const struct shoal_file *file = NULL;
    const int rc = shoal_file_info(r->op, &file);
    if (rc != SHOAL_ERR_NOT_FOUND && !web_has_result(r, rc)) {
        return;
    }
    if (rc != 0) {
        file = NULL;
    }
    if (!web_if_match_holds(r, file) || !web_if_none_match_holds(r, file)) {
        web_fail_precondition(r);
        return;
    }

    /* The node repeats the check, because the file may change before the request is applied. */
    r->condition.if_absent = !file;
    if (file) {
        r->condition.if_version = file->version;
    }
    r->checked(r);
}

void web_check_preconditions(struct web_request *r, const char *name, web_step *next) {
    r->condition.size = sizeof(r->condition);
    r->checked = next;
    if (web_is_conditional(r)) {
        web_follow(r, shoal_stat(r->shoal, name, NULL), current_found);
    } else {
        next(r);
    }
}
