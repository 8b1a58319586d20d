/* Stores a request's body as it arrives. The body is read only as fast as the node takes it. */
#include "cli/web/parameters.h"
#include "crypto/digest.h"

struct web_upload {
    const char *name;
    bool received, ended;
};

/* The dashboard keeps no copy of the body, so it cannot move an upload to another node. */
static bool has_result(struct web_request *r, int rc) {
    if (rc == SHOAL_REWIND) {
        web_fail(r, SHOAL_ERR_CLOSED, "the node failed during the upload; upload the file again");
    }
    return rc != SHOAL_REWIND && web_has_result(r, rc);
}

static size_t write_body(struct web_request *r, const uint8_t *bytes, size_t size) {
    size_t written = 0;
    (void)has_result(r, shoal_write(r->op, bytes, size, &written));
    return written;
}

static void finish_upload(struct web_request *r) {
    struct web_upload *u = r->state;
    const struct shoal_file *f;
    char version[HEX_SIZE(sizeof(f->version.bytes))];
    u->received = true;
    u->ended = u->ended || has_result(r, shoal_write_end(r->op));
    if (u->ended && has_result(r, shoal_file_info(r->op, &f))) {
        hex_encode(f->version.bytes, sizeof(f->version.bytes), version);
        web_put_text(r, "{\"name\":", u->name);
        fprintf(r->out, ",\"size\":%" PRIu64 ",\"version\":\"%s\"", f->size, version);
        web_send(r, "}");
    }
}

static void upload_progressed(struct web_request *r) {
    if (((const struct web_upload *)r->state)->received) {
        finish_upload(r);
    } else {
        http_resume(r->http);
    }
}

void web_route_upload(struct web_request *r) {
    struct web_upload *u = web_new_state(r, sizeof(*u));
    const uint64_t size = r->http->body_size == HTTP_SIZE_UNKNOWN ? 0 : r->http->body_size;
    const bool if_absent = web_flag(r, "if_absent");
    u->name = web_file_name(r);
    if (web_header(r, "Content-Range")) { /* RFC 9110 §14.5 */
        web_fail(r, SHOAL_ERR_INVALID, "an upload replaces the whole file, and cannot have a Content-Range");
    }
    if (r->over) {
        return;
    }
    r->sink = write_body;
    r->body_ended = finish_upload;
    web_follow_stream(r,
                      shoal_put(r->shoal, u->name,
                                SHOAL_OPTIONS(shoal_change_options, .if_absent = if_absent, .expected_size = size,
                                              .rewindable = true)),
                      upload_progressed);
    http_read_body(r->http);
}
