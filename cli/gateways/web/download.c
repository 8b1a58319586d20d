/* Sends stored files, to users and through share links.
 *
 * A stored file never runs in the dashboard's origin: it is an attachment, its type is never HTML or script, and its
 * policy puts it into a sandbox without scripts. An <img> element ignores the first of these, and runs no script. */
#include <strings.h>
#include <sys/param.h>

#include "cli/gateways/http/range.h"
#include "cli/gateways/web/auth.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/preconditions.h"
#include "node/base/s3_record.h"

#define WINDOW_BYTES (2 << 20)
#define SHARE_DEFAULT_MS WEB_DAY_MS
#define SHARE_MAX_MS (30 * WEB_DAY_MS)
#define POLICY WEB_POLICY_NOTHING "; sandbox; style-src 'unsafe-inline'; img-src data:"

struct web_download {
    const char *name, *type, *etag;
    const struct shoal_version *shared; /* NULL, or the version that must be the current one */
    uint64_t file_size;
    bool partial;
    struct http_range range;
    uint64_t left; /* bytes that have not been read from the node */
    const uint8_t *bytes;
    size_t size;
    /* The library verifies the digest at the end. Until then the last byte is held back, so that a client never gets
     * all of a corrupt file. */
    uint8_t last_byte;
    bool holds_last_byte;
};

/* How often the version has become current again. A share link is for one such period. */
static uint64_t returns_of(const struct shoal_file *f) {
    return f->revision / SHOAL_RETURN_STEP;
}

static uint64_t shared_returns(struct web_request *r) {
    return web_count(r, "returns", 0, 0, UINT32_MAX / SHOAL_RETURN_STEP);
}

/* Returns false after sending an error. */
static bool check_no_master_key(struct web_request *r, const struct shoal_file *f) {
    if (s3_record_has_master_key(f->system.details, f->system.details_size)) {
        web_fail(r, SHOAL_ERR_DENIED, S3_RECORD_ENCRYPTED);
    }
    return !r->over;
}

/* ---- content ---------------------------------------------------------------------------------------------------- */

/* Returns 0 when `d->bytes` has something to send. */
static int peek(struct web_request *r, struct web_download *d) {
    while (d->size == 0) {
        const int rc = shoal_read(r->op, &d->bytes, &d->size);
        if (rc == SHOAL_DONE && d->holds_last_byte) {
            d->holds_last_byte = false;
            d->bytes = &d->last_byte;
            d->size = 1;
        } else if (rc != 0 || d->size > d->left) {
            d->size = 0;
            return rc == 0 || rc == SHOAL_DONE ? SHOAL_ERR_PROTOCOL : rc;
        } else if (d->size > 0 && (d->left -= d->size) == 0) {
            d->last_byte = d->bytes[--d->size];
            d->holds_last_byte = true;
        }
    }
    return 0;
}

static ssize_t fill_content(struct web_request *r, uint8_t *out, size_t size) {
    struct web_download *d = r->state;
    const int rc = peek(r, d);
    if (rc != 0) {
        return rc == SHOAL_PENDING ? 0 : -1;
    }
    size = MIN(size, d->size);
    memcpy(out, d->bytes, size);
    d->bytes += size;
    d->size -= size;
    return (ssize_t)size;
}

static void send_head(struct web_request *r, unsigned status) {
    const struct web_download *d = r->state;
    const char *slash = strrchr(d->name, '/');
    r->over = true;
    r->source = fill_content;
    web_add_policy(r, POLICY, "private, no-cache");
    http_add_header(r->http, "Content-Type", d->type);
    http_add_header(r->http, "Content-Disposition",
                    http_arena_printf(&r->arena, "attachment; filename*=UTF-8''%s",
                                      http_url_encode(&r->arena, slash ? slash + 1 : d->name, false)));
    http_add_header(r->http, "Accept-Ranges", "bytes");
    http_add_header(r->http, "ETag", d->etag);
    if (status == 206) {
        http_add_header(r->http, "Content-Range",
                        http_arena_printf(&r->arena, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, d->range.offset,
                                          d->range.offset + d->range.length - 1, d->file_size));
    }
    http_respond_stream(r->http, status, d->range.length);
}

/* The head waits for the first bytes, so that an unreadable file gets an error status. */
static void content_arrived(struct web_request *r) {
    struct web_download *d = r->state;
    if (r->over) {
        http_resume(r->http);
    } else if (web_has_result(r, peek(r, d))) {
        send_head(r, d->partial ? 206 : 200);
    }
}

/* Returns false after sending an error. A malformed or multiple range gives the whole file (RFC 9110 §14.2). */
static bool choose_range(struct web_request *r, struct web_download *d) {
    const char *condition = web_header(r, "If-Range");
    struct http_range_spec spec;
    d->range = (struct http_range){0, d->file_size};
    d->partial = d->file_size > 0 && http_parse_range(web_header(r, "Range"), &spec) &&
                 (!condition || strcmp(condition, d->etag) == 0);
    if (d->partial && !http_resolve_range(&spec, d->file_size, &d->range)) {
        http_add_header(r->http, "Content-Range", http_arena_printf(&r->arena, "bytes */%" PRIu64, d->file_size));
        web_fail_as(r, 416, SHOAL_ERR_INVALID, "the range lies outside the file");
    }
    return !r->over;
}

static void file_found(struct web_request *r) {
    struct web_download *d = r->state;
    const struct shoal_file *f;
    const int rc = shoal_file_info(r->op, &f);
    if (d->shared &&
        (rc == SHOAL_ERR_NOT_FOUND || (rc == 0 && (memcmp(&f->version, d->shared, sizeof(f->version)) != 0 ||
                                                   returns_of(f) != shared_returns(r))))) {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "the shared file was replaced or removed");
    }
    if (r->over || !web_has_result(r, rc) || !check_no_master_key(r, f)) {
        return;
    }
    d->file_size = f->size;
    d->etag = web_etag(r, &f->version);
    if (!web_if_match_holds(r, f)) {
        web_fail_precondition(r);
    }
    if (r->over || !choose_range(r, d)) {
        return;
    }
    d->left = d->range.length;
    if (!web_if_none_match_holds(r, f)) {
        send_head(r, 304);
    } else if (d->left == 0 || strcmp(r->http->method, "HEAD") == 0) {
        send_head(r, d->partial ? 206 : 200);
    } else {
        web_follow_stream(r,
                          shoal_get(r->shoal, d->name,
                                    SHOAL_OPTIONS(shoal_get_options, .version = f->version, .offset = d->range.offset,
                                                  .length = d->partial ? d->range.length : 0, .window = WINDOW_BYTES)),
                          content_arrived);
    }
}

static const char *type_of(const char *name, bool preview) {
    static const char *const types[][2] = {{".png", "image/png"}, {".jpg", "image/jpeg"},   {".jpeg", "image/jpeg"},
                                           {".gif", "image/gif"}, {".webp", "image/webp"},  {".avif", "image/avif"},
                                           {".bmp", "image/bmp"}, {".svg", "image/svg+xml"}};
    const char *extension = preview ? strrchr(name, '.') : NULL;
    for (size_t i = 0; extension && i < sizeof(types) / sizeof(types[0]); i++) {
        if (strcasecmp(extension, types[i][0]) == 0) {
            return types[i][1];
        }
    }
    return "application/octet-stream";
}

static void start_download(struct web_request *r, bool shared) {
    struct web_download *d = web_new_state(r, sizeof(*d));
    struct shoal_version *version = http_arena_alloc(&r->arena, sizeof(*version));
    *version = web_version(r);
    d->name = web_file_name(r);
    d->type = type_of(d->name, web_flag(r, "preview"));
    d->shared = shared ? version : NULL;
    if (!r->over) {
        web_follow(r, shoal_stat(r->shoal, d->name, shared ? NULL : version), file_found);
    }
}

void web_route_download(struct web_request *r) {
    start_download(r, false);
}

/* ---- share links ------------------------------------------------------------------------------------------------ */

struct web_share {
    const char *name, *version;
    uint64_t returns, lifetime_ms;
};

/* The query parameter and the signed text are those of release 0.3.0 unless the version has returned. */
static const char *returns_text(struct web_request *r, uint64_t returns) {
    return returns > 0 ? http_arena_printf(&r->arena, "&returns=%" PRIu64, returns) : "";
}

static const char *share_purpose(struct web_request *r, const char *name, const char *version, uint64_t returns) {
    return http_arena_printf(&r->arena, WEB_PURPOSE_SHARE "%s%s %s", version, returns_text(r, returns), name);
}

static void share_signed(struct web_request *r) {
    const struct web_share *s = r->state;
    const struct shoal_attestation *a;
    if (web_has_result(r, shoal_attestation_result(r->op, &a))) {
        const char *url = http_arena_printf(&r->arena, "%s://%s/share?name=%s&version=%s%s&code=%s", web_scheme(r),
                                            web_header(r, "Host"), http_url_encode(&r->arena, s->name, true),
                                            s->version, returns_text(r, s->returns), a->text);
        WEB_SEND(r, json_text("url", url), json_time("expires", a->expires_ms));
    }
}

static void share_found(struct web_request *r) {
    struct web_share *s = r->state;
    const struct shoal_file *f;
    if (web_has_result(r, shoal_file_info(r->op, &f)) && check_no_master_key(r, f)) {
        s->version = web_version_text(r, &f->version);
        s->returns = returns_of(f);
        web_follow(r, shoal_attest(r->shoal, share_purpose(r, s->name, s->version, s->returns), s->lifetime_ms),
                   share_signed);
    }
}

void web_route_share(struct web_request *r) {
    struct web_share *s = web_new_state(r, sizeof(*s));
    s->name = web_file_name(r);
    s->lifetime_ms = web_duration(r, "expires", SHARE_DEFAULT_MS, SHARE_MAX_MS);
    if (!r->over) {
        web_follow(r, shoal_stat(r->shoal, s->name, NULL), share_found);
    }
}

/* Any client can have a node attest any purpose, so the rules for links are applied when one is used. */
static void sharer_identified(struct web_request *r) {
    if (r->user->access < SHOAL_ACCESS_WRITE) {
        web_fail(r, SHOAL_ERR_AUTH, "this share link is invalid");
    } else {
        start_download(r, true);
    }
}

static void share_verified(struct web_request *r) {
    const struct shoal_attestation *a;
    const int rc = shoal_attestation_result(r->op, &a);
    if (rc == SHOAL_ERR_INVALID || rc == SHOAL_ERR_EXPIRED ||
        (rc == 0 && a->expires_ms - a->issued_ms > SHARE_MAX_MS)) {
        web_fail(r, SHOAL_ERR_AUTH, "this share link %s", rc == SHOAL_ERR_EXPIRED ? "has expired" : "is invalid");
    } else if (web_has_result(r, rc)) {
        web_become(r, a->client_key, sharer_identified);
    }
}

void web_route_shared_file(struct web_request *r) {
    const struct shoal_version version = web_version(r);
    const char *purpose = share_purpose(r, web_file_name(r), web_version_text(r, &version), shared_returns(r));
    if (!r->over) {
        web_follow(r, shoal_verify(r->service->shoal, purpose, web_text(r, "code", "")), share_verified);
    }
}
