/* The operations of shoal.h on one file. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"

struct lib_file_op {
    struct shoal_op base;
    enum client_kind kind;
    bool streams; /* a PUT whose content comes from shoal_write */
    bool raw;     /* the option of a GET */
    char *name;
    struct shoal_file file; /* its name is NULL until it is complete */
    const struct client_message *response;
};

struct lib_write {
    const uint8_t *bytes;
    size_t size, written;
};

struct lib_read {
    const uint8_t **bytes;
    size_t *size;
};

static void file_release(struct shoal_op *op) {
    free(((struct lib_file_op *)op)->name);
}

static int file_status(struct shoal_op *op) {
    struct lib_file_op *f = (struct lib_file_op *)op;
    if (!f->streams) {
        return op->core->status;
    }
    return client_put_result(op->core, &f->response);
}

static const struct lib_family file_family = {
    .size = sizeof(struct lib_file_op), .release = file_release, .status = file_status};

/* ---- starting --------------------------------------------------------------------------------------------------- */

/* Returns true with the handle locked. Otherwise *ret_op is the result for the caller. */
static bool begin(struct shoal *s, enum client_kind kind, const char *name, struct shoal_op **ret_op) {
    struct shoal_op *op = lib_begin(s, &file_family);
    *ret_op = op;
    struct lib_file_op *f = (struct lib_file_op *)op;
    if (!op) {
        return false;
    }

    f->kind = kind;
    if (!name) {
        (void)lib_refuse(op, ERR_INVALID, "the name of the file is NULL");
        return false;
    }
    if (strlen(name) > SHOAL_NAME_MAX) {
        (void)lib_refuse(op, ERR_TOO_LARGE, "%.64s...: a name has at most %d bytes", name, SHOAL_NAME_MAX);
        return false;
    }

    f->name = strdup(name);
    if (!f->name) {
        (void)lib_started(op, NULL);
        return false;
    }
    return true;
}

/* `body` is NULL for a request without a stream, and for a PUT that the caller streams. */
static struct shoal_op *change(struct shoal *s, const char *name, struct client_message *message,
                               const struct buf *body, const struct shoal_change_options *options) {
    struct shoal_change_options given;
    struct shoal_op *op;
    struct buf space;
    if (!begin(s, message->kind, name, &op)) {
        return op;
    }

    struct lib_file_op *f = (struct lib_file_op *)op;
    buf_init(&space, ATTRIBUTES_USER_MAX);
    const char *reason = LIB_BAD_OPTIONS;
    if (lib_options(options, &given, sizeof(given))) {
        reason = lib_apply_change_options(&given, message, &space);
    }

    f->streams = message->kind == CLIENT_PUT && !body;
    if (space.error == ERR_NOMEM) {
        (void)lib_started(op, NULL);
    } else if (reason) {
        (void)lib_refuse(op, ERR_INVALID, "%s: %s", name, reason);
    } else if (f->streams) {
        message->u.put.size = given.expected_size ? given.expected_size : CLIENT_SIZE_UNKNOWN;
        message->u.put.offered = given.offer_digests;
        (void)lib_started(op, client_put(s->core, NULL, message, given.rewindable));
    } else {
        (void)lib_started(op, client_file_request(s->core, NULL, message, body));
    }
    buf_release(&space);
    return op;
}

static struct client_text text_of(const char *text) {
    return client_text_of(lib_or_empty(text));
}

struct shoal_op *shoal_put(struct shoal *s, const char *name, const struct shoal_change_options *options) {
    return change(s, name, &(struct client_message){.kind = CLIENT_PUT, .u.put.name = text_of(name)}, NULL, options);
}

struct shoal_op *shoal_put_bytes(struct shoal *s, const char *name, const void *bytes, size_t size,
                                 const struct shoal_change_options *options) {
    const union {
        const void *given;
        uint8_t *bytes;
    } content = {.given = bytes};
    const struct buf body = {.bytes = content.bytes, .size = size};
    struct client_message request = {.kind = CLIENT_PUT, .u.put = {.name = text_of(name), .size = size}};
    return change(s, name, &request, &body, options);
}

struct shoal_op *shoal_remove(struct shoal *s, const char *name, const struct shoal_change_options *options) {
    return change(s, name, &(struct client_message){.kind = CLIENT_RM, .u.put.name = text_of(name)}, NULL, options);
}

struct shoal_op *shoal_guard(struct shoal *s, const char *name, const char *lock, uint64_t token) {
    return change(s, name, &(struct client_message){.kind = CLIENT_GUARD, .u.put.name = text_of(name)}, NULL,
                  SHOAL_OPTIONS(shoal_change_options, .fence_lock = lock, .fence_token = token));
}

struct shoal_op *shoal_restore(struct shoal *s, const char *name, const struct shoal_change_options *options) {
    return change(s, name, &(struct client_message){.kind = CLIENT_RESTORE, .u.get.name = text_of(name)}, NULL,
                  options);
}

struct shoal_op *shoal_copy(struct shoal *s, const char *from, const char *to,
                            const struct shoal_change_options *options) {
    struct client_message request = {.kind = CLIENT_COPY, .u.copy = {.from = text_of(from), .to = text_of(to)}};
    return change(s, to, &request, NULL, options);
}

struct shoal_op *shoal_move(struct shoal *s, const char *from, const char *to,
                            const struct shoal_change_options *options) {
    struct client_message request = {.kind = CLIENT_COPY,
                                     .u.copy = {.from = text_of(from), .to = text_of(to), .moves = true}};
    return change(s, to, &request, NULL, options);
}

static struct shoal_op *refuse(struct shoal *s, int status, const char *message) {
    struct shoal_op *op = lib_begin(s, &file_family);
    if (!op) {
        return NULL;
    }
    return lib_refuse(op, status, "%s", message);
}

static void encode_piece(const struct shoal_piece *given, struct buf *body) {
    struct piece piece = {.name = {given->name, given->name ? strlen(given->name) : 0},
                          .offset = given->offset,
                          .length = given->length,
                          .part = given->part};

    memcpy(piece.version, given->version.bytes, sizeof(piece.version));
    const bool is_ambiguous = (piece.name.size == 0) == (given->part == 0);
    const bool has_bad_name = given->name && shoal_check_name(given->name, piece.name.size, NULL) != 0;
    if (given->part > SHOAL_PARTS_MAX || is_ambiguous || has_bad_name) {
        if (!body->error) {
            body->error = ERR_INVALID;
        }
    } else {
        schema_encode(&piece_schema, &piece, body);
    }
}

/* Releases the body. */
static struct shoal_op *compose(struct shoal *s, const char *name, struct client_message *message, struct buf *body,
                                const struct shoal_change_options *options) {
    struct shoal_op *op;
    if (body->error == 0) {
        op = change(s, name, message, body, options);
    } else if (body->error == ERR_INVALID) {
        op = refuse(s, ERR_INVALID, "compose: each piece needs either a valid name, or a part number from 1 to 10000");
    } else if (body->error == ERR_NOMEM) {
        op = refuse(s, ERR_NOMEM, "out of memory");
    } else {
        op = refuse(s, body->error, "compose: the list of pieces exceeds 1 MiB; compose them in batches");
    }
    buf_release(body);
    return op;
}

/* One name on each line takes less space than a list of pieces, and so allows the full 1 MiB of names. A fence, a part
 * number or a name with a newline needs that list. */
struct shoal_op *shoal_compose(struct shoal *s, const char *name, const char *const *parts, size_t part_count,
                               const struct shoal_change_options *options) {
    struct shoal_change_options given;
    struct buf body;
    const bool has_options = lib_options(options, &given, sizeof(given));
    bool as_lines = !has_options || (given.fence_token == 0 && given.part == 0);
    for (size_t i = 0; i < part_count; i++) {
        if (!parts || !parts[i]) {
            return refuse(s, ERR_INVALID, "compose: the name of a part is NULL");
        }
        if (strchr(parts[i], '\n')) {
            as_lines = false;
        }
    }

    buf_init(&body, as_lines ? SIZE_MAX : PIECES_BYTES_MAX);
    for (size_t i = 0; i < part_count; i++) {
        if (as_lines) {
            buf_append(&body, parts[i], strlen(parts[i]));
            buf_append(&body, "\n", 1);
        } else {
            encode_piece(&(const struct shoal_piece){.name = parts[i], .length = SHOAL_TO_END}, &body);
        }
    }
    struct client_message request = {.kind = as_lines ? CLIENT_COMPOSE : CLIENT_COMPOSE_PIECES,
                                     .u.put.name = text_of(name)};
    return compose(s, name, &request, &body, options);
}

static struct shoal_op *compose_pieces(struct shoal *s, const char *name, const struct shoal_version *upload,
                                       const struct shoal_piece *pieces, size_t count,
                                       const struct shoal_change_options *options) {
    struct client_message request = {.kind = CLIENT_COMPOSE_PIECES, .u.put.name = text_of(name)};
    struct buf body;
    memcpy(request.u.put.upload.id, upload->bytes, sizeof(request.u.put.upload.id));
    buf_init(&body, PIECES_BYTES_MAX);
    for (size_t i = 0; pieces && i < count && !body.error; i++) {
        encode_piece(&pieces[i], &body);
    }
    return compose(s, name, &request, &body, options);
}

struct shoal_op *shoal_compose_pieces(struct shoal *s, const char *name, const struct shoal_piece *pieces, size_t count,
                                      const struct shoal_change_options *options) {
    return compose_pieces(s, name, &(const struct shoal_version){0}, pieces, count, options);
}

/* ---- multipart uploads ------------------------------------------------------------------------------------------ */

#define NO_UPLOAD_ID "the id of the upload is missing"

struct shoal_op *shoal_upload_begin(struct shoal *s, const char *name, const struct shoal_change_options *options) {
    struct client_message request = {.kind = CLIENT_UPLOAD_BEGIN, .u.put.name = text_of(name)};
    return change(s, name, &request, NULL, options);
}

struct shoal_op *shoal_upload_complete(struct shoal *s, const char *name, const struct shoal_version *id,
                                       const struct shoal_piece *pieces, size_t count,
                                       const struct shoal_change_options *options) {
    if (!lib_version_is_set(id)) {
        return refuse(s, ERR_INVALID, "compose: " NO_UPLOAD_ID);
    }
    return compose_pieces(s, name, id, pieces, count, options);
}

struct shoal_op *shoal_upload_abort(struct shoal *s, const char *name, const struct shoal_version *id) {
    struct client_message request = {.kind = CLIENT_UPLOAD_ABORT, .u.put.name = text_of(name)};
    if (!lib_version_is_set(id)) {
        return refuse(s, ERR_INVALID, "abort: " NO_UPLOAD_ID);
    }
    memcpy(request.u.put.upload.id, id->bytes, sizeof(request.u.put.upload.id));
    return change(s, name, &request, NULL, NULL);
}

struct shoal_op *shoal_upload_stat(struct shoal *s, const char *name, const struct shoal_version *id, uint32_t part) {
    struct client_message request = {.kind = CLIENT_STAT, .u.get = {.name = text_of(name), .upload.part = part}};
    struct shoal_op *op;
    if (!lib_version_is_set(id) || part > SHOAL_PARTS_MAX) {
        return refuse(s, ERR_INVALID, "stat: " NO_UPLOAD_ID ", or the part number exceeds 10000");
    }
    memcpy(request.u.get.upload.id, id->bytes, sizeof(request.u.get.upload.id));
    if (!begin(s, request.kind, name, &op)) {
        return op;
    }
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

/* ---- one version ------------------------------------------------------------------------------------------------ */

struct shoal_op *shoal_update(struct shoal *s, const char *name, const struct shoal_update_options *options) {
    struct client_message request = {.kind = CLIENT_UPDATE, .u.update.name = text_of(name)};
    struct shoal_update_options given;
    struct shoal_op *op;
    if (!begin(s, request.kind, name, &op)) {
        return op;
    }

    const char *reason = LIB_BAD_OPTIONS;
    if (lib_options(options, &given, sizeof(given))) {
        reason = lib_apply_update_options(&given, &request);
    }
    if (reason) {
        return lib_refuse(op, ERR_INVALID, "%s: %s", name, reason);
    }
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

static struct shoal_op *begin_stat(struct shoal *s, const char *name, const struct shoal_version *version,
                                   bool as_object) {
    struct client_message request = {.kind = CLIENT_STAT, .u.get = {.name = text_of(name), .as_object = as_object}};
    struct shoal_op *op;
    if (version) {
        memcpy(request.u.get.version, version->bytes, sizeof(request.u.get.version));
    }
    if (!begin(s, request.kind, name, &op)) {
        return op;
    }
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

struct shoal_op *shoal_stat(struct shoal *s, const char *name, const struct shoal_version *version) {
    return begin_stat(s, name, version, false);
}

struct shoal_op *shoal_head(struct shoal *s, const char *name, const struct shoal_version *version) {
    return begin_stat(s, name, version, true);
}

struct shoal_op *shoal_get(struct shoal *s, const char *name, const struct shoal_get_options *options) {
    struct client_message request = {.kind = CLIENT_GET, .u.get.name = text_of(name)};
    struct shoal_get_options given;
    struct shoal_op *op;
    if (!begin(s, request.kind, name, &op)) {
        return op;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "get: " LIB_BAD_OPTIONS);
    }

    ((struct lib_file_op *)op)->raw = given.raw;
    request.u.get.offset = given.offset;
    request.u.get.as_object = given.as_object;
    request.u.get.length = given.length ? given.length : CLIENT_SIZE_UNKNOWN;
    memcpy(request.u.get.version, given.version.bytes, sizeof(request.u.get.version));
    const struct client_get_params params = {.request = &request,
                                             .resumes = given.resume,
                                             .raw = given.raw,
                                             .hashes_once = given.hash_once,
                                             .trusts_checksums = given.trust_checksums,
                                             .window = given.window,
                                             .hasher = s->no_thread ? NULL : &lib_threaded_hasher,
                                             .worker = s->no_thread ? NULL : &lib_threaded_worker};
    return lib_started(op, client_get(s->core, NULL, &params));
}

/* ---- the description -------------------------------------------------------------------------------------------- */

static struct client_text describe(struct lib_file_op *op) {
    const struct client_message *message = op->response;
    struct shoal_file *file = &op->file;

    if (message->kind == CLIENT_RESULT) {
        *file = (struct shoal_file){.size = message->u.result.size,
                                    .modified_ms = message->u.result.modified_ms,
                                    .deduplicated = message->u.result.before,
                                    .sent = op->streams ? message->u.result.sent : 0};
        memcpy(file->version.bytes, message->u.result.version, sizeof(file->version.bytes));
        lib_describe_system(op->base.core, file, &(const struct system_part){.flags = message->u.result.flags});
    } else if (message->kind == CLIENT_HEAD) {
        *file = (struct shoal_file){.size = message->u.head.size,
                                    .modified_ms = message->u.head.modified_ms,
                                    .attributes = lib_attributes(&message->u.head.attributes),
                                    .composed = message->u.head.composed};
        memcpy(file->version.bytes, message->u.head.version, sizeof(file->version.bytes));
        memcpy(file->digest.bytes, message->u.head.digest, sizeof(file->digest.bytes));
        lib_describe_system(op->base.core, file, &message->u.head.attributes.system);
        if (op->raw) {
            file->size = file->raw_size;
        }
    } else {
        *file = (struct shoal_file){.size = message->u.stat_reply.size,
                                    .modified_ms = message->u.stat_reply.modified_ms,
                                    .attributes = lib_attributes(&message->u.stat_reply.attributes),
                                    .composed = message->u.stat_reply.composed,
                                    .is_inline = message->u.stat_reply.is_inline,
                                    .chunks = message->u.stat_reply.chunks,
                                    .chunk_replicas_min = message->u.stat_reply.chunk_replicas_min,
                                    .arc = message->u.stat_reply.arc,
                                    .leader = message->u.stat_reply.leader,
                                    .replicas = message->u.stat_reply.replicas,
                                    .replica_count = message->u.stat_reply.replica_count};
        memcpy(file->version.bytes, message->u.stat_reply.version, sizeof(file->version.bytes));
        memcpy(file->digest.bytes, message->u.stat_reply.digest, sizeof(file->digest.bytes));
        lib_describe_system(op->base.core, file, &message->u.stat_reply.attributes.system);
        return message->u.stat_reply.name;
    }
    return client_text_of(op->name);
}

static int take_response(struct lib_file_op *f) {
    struct client_op *core = f->base.core;
    if (f->kind == CLIENT_GET) {
        return client_get_head(core, &f->response);
    }
    if (f->streams) {
        return client_put_result(core, &f->response);
    }
    if (f->response) {
        return 0;
    }
    return client_file_response(core, &f->response);
}

static int take_info(struct shoal_op *op, void *ret_file) {
    struct lib_file_op *f = (struct lib_file_op *)op;
    const struct shoal_file **out = ret_file;
    *out = NULL;
    TRY(take_response(f));
    if (!f->file.name) {
        const struct client_text name = describe(f);
        TRY(lib_describe_file(op, &f->file, name));
    }
    *out = &f->file;
    return 0;
}

int shoal_file_info(struct shoal_op *op, const struct shoal_file **ret_file) {
    return lib_wait(op, &file_family, take_info, (void *)ret_file);
}

/* ---- the content ------------------------------------------------------------------------------------------------ */

static int check_kind(struct shoal_op *op, enum client_kind kind) {
    const struct lib_file_op *f = (const struct lib_file_op *)op;
    if (f->kind == kind && (kind == CLIENT_GET || f->streams)) {
        return 0;
    }
    return lib_fail(op, ERR_INVALID, "the operation did not begin with %s",
                    kind == CLIENT_GET ? "shoal_get" : "shoal_put");
}

static int write_some(struct shoal_op *op, void *arg) {
    struct lib_write *w = arg;
    TRY(check_kind(op, CLIENT_PUT));
    do {
        size_t size = 0;
        const int rc = client_put_write(op->core, w->bytes + w->written, w->size - w->written, &size);
        w->written += size;
        if (rc != 0) {
            return rc;
        }
    } while (w->written < w->size);
    return 0;
}

int shoal_write(struct shoal_op *op, const void *bytes, size_t size, size_t *ret_written) {
    struct lib_write w = {.bytes = size > 0 ? bytes : "", .size = size};
    int rc;
    if (size > 0) {
        rc = lib_wait_corked(op, &file_family, write_some, &w);
    } else {
        rc = lib_wait(op, &file_family, write_some, &w);
    }
    if (ret_written) {
        *ret_written = w.written;
    }
    return rc;
}

static int write_end(struct shoal_op *op, void *arg) {
    struct system_part system;
    TRY(check_kind(op, CLIENT_PUT));
    const char *reason = lib_apply_system(arg, NULL, &system);
    if (reason) {
        return lib_fail(op, ERR_INVALID, "put: %s", reason);
    }
    return client_put_end(op->core, &system);
}

int shoal_write_end_with(struct shoal_op *op, const struct shoal_system *system) {
    struct shoal_system given = system ? *system : (struct shoal_system){0};
    return lib_wait(op, &file_family, write_end, &given);
}

int shoal_write_end(struct shoal_op *op) {
    return shoal_write_end_with(op, NULL);
}

static int read_some(struct shoal_op *op, void *arg) {
    const struct lib_read *r = arg;
    TRY(check_kind(op, CLIENT_GET));
    return client_get_read(op->core, r->bytes, r->size);
}

int shoal_read(struct shoal_op *op, const uint8_t **ret_bytes, size_t *ret_size) {
    *ret_bytes = NULL;
    *ret_size = 0;
    return lib_wait(op, &file_family, read_some, &(struct lib_read){ret_bytes, ret_size});
}

static int have_some(struct shoal_op *op, void *arg) {
    const struct lib_write *w = arg;
    TRY(check_kind(op, CLIENT_GET));
    return client_get_have(op->core, w->bytes, w->size);
}

int shoal_get_have(struct shoal_op *op, const void *bytes, size_t size) {
    return lib_wait(op, &file_family, have_some, &(struct lib_write){.bytes = bytes, .size = size});
}
