/* Sends stored files, to users and through share links.
 *
 * A stored file never runs in the dashboard's origin: it is an attachment, its type is never HTML or script, and its
 * policy puts it into a sandbox without scripts. Image and media elements ignore the first of these, and run no script.
 * Only the preview of a PDF file is no attachment: the browser shows it in its own viewer, which has another origin. */
#include "cli/gateways/web/download.h"

#include <strings.h>

#include "cli/gateways/http/range.h"
#include "cli/gateways/s3/objects/object_record.h"
#include "cli/gateways/web/auth.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/preconditions.h"
#include "cli/lib/shoal_encryption.h"
#include "crypto/count_of.h"
#include "node/base/s3_record.h"
#include "crypto/minmax.h"
#include "crypto/s3_master_keys.h"

#define WINDOW_BYTES (2 << 20)
#define SANDBOX "; sandbox; style-src 'unsafe-inline'; img-src data:"
#define BINARY "application/octet-stream"
#define PDF "application/pdf"
#define PDF_POLICY "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'self'" SANDBOX

struct web_download {
    const char *name, *type, *etag;
    const struct shoal_version *shared; /* NULL, or the version that must be the current one */
    uint64_t file_size;
    bool preview, partial;
    struct http_range range;
    uint64_t left; /* bytes that have not been read from the node */
    const uint8_t *bytes;
    size_t size;
    /* The library verifies the digest at the end. Until then the last byte is held back, so that a client never gets
     * all of a corrupt file. */
    uint8_t last_byte;
    bool holds_last_byte;
};

uint64_t web_returns_of(const struct shoal_file *file) {
    return file->revision / SHOAL_RETURN_STEP;
}

uint64_t web_shared_returns(struct web_request *r) {
    return web_count(r, "returns", 0, 0, UINT32_MAX / SHOAL_RETURN_STEP);
}

bool web_check_decryptable(struct web_request *r, const struct shoal_file *file) {
    if (file->has_customer_key) {
        web_fail(r, SHOAL_ERR_DENIED, S3_RECORD_ENCRYPTED " with its SSE-C key");
    } else if (file->has_sse && !shoal_has_master_keys(r->shoal)) {
        web_fail(r, SHOAL_ERR_DENIED,
                 S3_RECORD_ENCRYPTED ", or start the dashboard with " S3_KEYS_FILE_VARIABLE " set");
    } else if (file->has_sse && !web_may_decrypt(r)) {
        web_fail(r, SHOAL_ERR_DENIED, S3_RECORD_ENCRYPTED ", or start the dashboard with --sse-for-clients");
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
            return 0;
        }
        if (rc != 0 || d->size > d->left) {
            d->size = 0;
            const bool has_wrong_size = rc == 0 || rc == SHOAL_DONE;
            return has_wrong_size ? SHOAL_ERR_PROTOCOL : rc;
        }

        d->left -= d->size;
        if (d->size > 0 && d->left == 0) {
            d->size--;
            d->last_byte = d->bytes[d->size];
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

void web_add_content_headers(struct web_request *r, const char *name, const char *type) {
    const char *slash = strrchr(name, '/');
    const bool framed = strcmp(type, PDF) == 0;
    web_add_policy(r, framed ? PDF_POLICY : WEB_POLICY_NOTHING SANDBOX, "private, no-cache");
    http_add_header(r->http, "Content-Type", type);
    http_add_header(r->http, "Content-Disposition",
                    http_arena_printf(&r->arena, "%s; filename*=UTF-8''%s", framed ? "inline" : "attachment",
                                      http_url_encode(&r->arena, slash ? slash + 1 : name, false)));
}

static void send_head(struct web_request *r, unsigned status) {
    const struct web_download *d = r->state;
    r->over = true;
    r->source = fill_content;
    web_add_content_headers(r, d->name, d->type);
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
        return;
    }
    const int rc = peek(r, d);
    if (web_has_result(r, rc)) {
        send_head(r, d->partial ? 206 : 200);
    }
}

/* Returns false after sending an error. A malformed or multiple range gives the whole file (RFC 9110 §14.2). */
static bool choose_range(struct web_request *r, struct web_download *d) {
    const char *condition = web_header(r, "If-Range");
    struct http_range_spec spec;
    d->range = (struct http_range){0, d->file_size};
    const bool is_same_version = !condition || strcmp(condition, d->etag) == 0;
    d->partial = d->file_size > 0 && http_parse_range(web_header(r, "Range"), &spec) && is_same_version;
    if (d->partial && !http_resolve_range(&spec, d->file_size, &d->range)) {
        http_add_header(r->http, "Content-Range", http_arena_printf(&r->arena, "bytes */%" PRIu64, d->file_size));
        web_fail_as(r, 416, SHOAL_ERR_INVALID, "the range lies outside the file");
    }
    return !r->over;
}

/* An S3 gateway keeps the type with its own data, and the commands keep it in the metadata. */
static const char *stored_type(struct web_request *r, const struct shoal_file *file) {
    struct s3_object object;
    for (size_t i = 0; i < file->meta_count; i++) {
        if (strcasecmp(file->meta[i].key, "content-type") == 0) {
            return file->meta[i].value;
        }
    }
    if (s3_object_decode(&r->arena, file, &object) != 0) {
        return NULL;
    }
    return http_pair_value(object.headers, object.header_count, "content-type");
}

/* Returns only the types of this table: the one of the name's extension, or else the stored one. */
static const char *preview_type(struct web_request *r, const char *name, const struct shoal_file *file) {
    static const char *const types[][2] = {{".png", "image/png"},   {".jpg", "image/jpeg"},
                                           {".jpeg", "image/jpeg"}, {".gif", "image/gif"},
                                           {".webp", "image/webp"}, {".avif", "image/avif"},
                                           {".bmp", "image/bmp"},   {".svg", "image/svg+xml"},
                                           {".mp3", "audio/mpeg"},  {".m4a", "audio/mp4"},
                                           {".aac", "audio/aac"},   {".ogg", "audio/ogg"},
                                           {".opus", "audio/ogg"},  {".wav", "audio/wav"},
                                           {".flac", "audio/flac"}, {".mp4", "video/mp4"},
                                           {".m4v", "video/mp4"},   {".mov", "video/quicktime"},
                                           {".webm", "video/webm"}, {".mkv", "video/x-matroska"},
                                           {".ogv", "video/ogg"},   {".pdf", PDF}};
    const char *extension = strrchr(name, '.');
    const char *stored = stored_type(r, file);
    const char *type = BINARY;

    for (size_t i = 0; i < COUNT_OF(types); i++) {
        if (extension && strcasecmp(extension, types[i][0]) == 0) {
            return types[i][1];
        }
        if (stored && strcasecmp(stored, types[i][1]) == 0) {
            type = types[i][1];
        }
    }
    return type;
}

static bool is_shared_version(struct web_request *r, const struct web_download *d, const struct shoal_file *file) {
    if (memcmp(&file->version, d->shared, sizeof(file->version)) != 0) {
        return false;
    }
    return web_returns_of(file) == web_shared_returns(r);
}

static void file_found(struct web_request *r) {
    struct web_download *d = r->state;
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);

    if (d->shared && (rc == SHOAL_ERR_NOT_FOUND || (rc == 0 && !is_shared_version(r, d, file)))) {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "the shared file was replaced or removed");
    }
    if (r->over) {
        return;
    }
    if (!web_has_result(r, rc)) {
        return;
    }
    if (!web_check_decryptable(r, file)) {
        return;
    }

    d->file_size = file->size;
    if (d->preview) {
        d->type = preview_type(r, d->name, file);
    } else {
        d->type = BINARY;
    }

    d->etag = web_etag(r, &file->version);
    if (!web_if_match_holds(r, file)) {
        web_fail_precondition(r);
    }
    if (r->over) {
        return;
    }
    if (!choose_range(r, d)) {
        return;
    }

    d->left = d->range.length;
    if (!web_if_none_match_holds(r, file)) {
        send_head(r, 304);
    } else if (d->left == 0 || strcmp(r->http->method, "HEAD") == 0) {
        send_head(r, d->partial ? 206 : 200);
    } else {
        web_follow_stream(
            r,
            shoal_get(r->shoal, d->name,
                      SHOAL_OPTIONS(shoal_get_options, .version = file->version, .offset = d->range.offset,
                                    .length = d->partial ? d->range.length : 0, .window = WINDOW_BYTES)),
            content_arrived);
    }
}

static void start_download(struct web_request *r, bool shared) {
    struct web_download *d = web_new_state(r, sizeof(*d));
    struct shoal_version *version = http_arena_alloc(&r->arena, sizeof(*version));
    *version = web_version(r);
    d->name = web_file_name(r, "name");
    d->preview = web_flag(r, "preview");
    d->shared = shared ? version : NULL;
    if (!r->over) {
        web_follow(r, shoal_stat(r->shoal, d->name, shared ? NULL : version), file_found);
    }
}

void web_route_download(struct web_request *r) {
    start_download(r, false);
}

void web_send_shared_file(struct web_request *r) {
    start_download(r, true);
}
