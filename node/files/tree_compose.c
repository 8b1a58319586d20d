/* Copies, moves and compositions that involve a bucket with the layout `fs`.
 *
 * A move within one such bucket is a rename. Everything else streams a get of each piece into one put, and then removes
 * the source of a move or the completed upload. Equal chunks are still stored once. */
#include <stdlib.h>

#include "node/base/s3_record.h"
#include "node/files/tree_internal.h"

#define STREAMS_MAX 8 /* each buffers several blocks, so further ones wait */
#define KEY_STEPS 16  /* separate the keys of the put from those that the flat attempt has used */

struct tree_compose {
    struct files *files;
    TAILQ_ENTRY(tree_compose) link;
    struct files_compose_params request;
    const char *verb;
    struct name to, from;
    files_done_cb *done;
    void *ctx;
    struct files_put *put; /* NULL once it is over */
    struct files_get *get; /* of the current piece, or NULL */
    bool is_checking, is_abandoned, is_waiting, is_streaming, is_committing;
    struct version read;        /* the version of the current piece */
    struct files_result result; /* a failure of a piece, or that of the put */
    uint32_t count, taken;
    struct piece pieces[];
};

static void compose_free(struct tree_compose *c) {
    TAILQ_REMOVE(&c->files->tree_compositions, c, link);
    free(c);
}

static void start_streams(struct files *f);

static void finish(struct tree_compose *c) {
    struct files *f = c->files;
    c->is_waiting = false;
    if (c->get) {
        files_get_abandon(c->get);
    }
    if (c->put) {
        files_put_abandon(c->put);
    }
    c->done(c->ctx, &c->result);
    compose_free(c);
    start_streams(f);
}

static void fail(struct tree_compose *c, int status, const char *remedy) {
    tree_report(&(const struct tree_response){.status = status, .remedy = remedy}, c->verb, &c->from, &c->result);
    finish(c);
}

/* ---- the end ---- */

/* An upload that cannot be ended expires. A source that has changed since it was read stays. */
static void source_removed(void *ctx, const struct files_result *result) {
    struct tree_compose *c = ctx;
    if (c->request.kind != FILES_MOVE || result->status == 0 || result->status == ERR_NOT_FOUND) {
        finish(c);
    } else if (result->status == ERR_PRECONDITION) {
        fail(c, ERR_STALE, "the file was copied, but has changed since, so it keeps its old name too; retry");
    } else {
        c->result = *result;
        finish(c);
    }
}

static void stored(void *ctx, const struct files_result *result) {
    struct tree_compose *c = ctx;
    const bool moves = c->request.kind == FILES_MOVE;
    char text[NAME_TEXT_MAX + 1];
    struct files_change_params change = {.change = moves ? FILES_REMOVE : FILES_ABORT,
                                         .name = text,
                                         .name_size = name_text(moves ? &c->from : &c->to, text),
                                         .condition = CONDITION_MATCH,
                                         .match = c->read,
                                         .done = source_removed,
                                         .ctx = c};
    c->put = NULL;
    c->result = *result;
    if (result->status != 0 || !(moves || (upload_ref_is_set(&c->request.upload) && c->request.upload.part == 0))) {
        finish(c);
        return;
    }
    if (!moves) {
        memcpy(change.match.bytes, c->request.upload.id, sizeof(change.match.bytes));
    }
    files_change(c->files, &change);
}

static void renamed(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct tree_compose *c = ctx;
    const struct tree_response r = tree_result_of(status, result);
    (void)config;
    tree_report(&r, c->verb, r.status == ERR_NOT_FOUND ? &c->from : &c->to, &c->result);
    finish(c);
}

/* ---- the pieces ---- */

static void read_piece(struct tree_compose *c);

static void piece_begun(void *ctx, const struct files_head *head) {
    struct tree_compose *c = ctx;
    const struct piece *p = &c->pieces[c->taken];
    const bool has_version = memcmp(p->version, &(const struct version){0}, sizeof(p->version)) != 0;
    const bool same_bucket = strcmp(c->from.bucket, c->to.bucket) == 0;
    c->read = head->version;
    if (has_version && memcmp(p->version, head->version.bytes, sizeof(p->version)) != 0) {
        fail(c, ERR_NOT_FOUND, "a part of the upload was replaced; list its parts");
    } else if (p->length != PIECE_TO_END && p->length > head->size - p->offset) {
        fail(c, ERR_INVALID, "the range ends past the end of the file");
    } else if (compose_hides_encryption(&c->request, &head->attributes)) {
        fail(c, ERR_DENIED, S3_RECORD_ENCRYPTED);
    } else if (c->request.kind == FILES_COPY || c->request.kind == FILES_MOVE) {
        put_describe_private(c->put, &head->attributes);
    } else if (!has_version && p->part == 0 && same_bucket && c->request.upload.part == 0 &&
               strcmp(c->from.key, c->to.key) == 0) {
        put_replace(c->put, &head->version); /* so that a concurrent append is not lost */
    }
}

static void piece_data(void *ctx, const uint8_t *bytes, size_t size) {
    struct tree_compose *c = ctx;
    files_put_data(c->put, bytes, size);
    if (!files_put_wants(c->put)) {
        files_get_pause(c->get);
    }
}

static void put_wants(void *ctx) {
    struct tree_compose *c = ctx;
    if (c->get && files_put_wants(c->put)) {
        files_get_resume(c->get);
    }
}

static void piece_read(void *ctx, const struct files_result *result) {
    struct tree_compose *c = ctx;
    c->get = NULL;
    if (result->status != 0) {
        c->result = *result;
        finish(c);
    } else if (++c->taken < c->count) {
        read_piece(c);
    } else {
        c->is_committing = true;
        files_put_end(c->put);
    }
}

/* The flat attempt has validated the names. */
static void take_name(struct tree_compose *c, const struct piece *p) {
    c->from = c->to;
    CHECK(p->part > 0 || name_parse(p->name.bytes, p->name.size, &c->from) == 0);
}

static void read_piece(struct tree_compose *c) {
    const struct piece *p = &c->pieces[c->taken];
    char text[NAME_TEXT_MAX + 1];
    take_name(c, p);
    struct files_get_params params = {.name = text,
                                      .name_size = name_text(&c->from, text),
                                      .offset = p->offset,
                                      .length = p->length,
                                      .plain_only = c->request.plain_only,
                                      .head = piece_begun,
                                      .data = piece_data,
                                      .done = piece_read,
                                      .ctx = c};
    if (p->part > 0) {
        params.upload = c->request.upload;
        params.upload.part = p->part;
    } else {
        memcpy(params.version.bytes, p->version, sizeof(p->version));
    }
    c->get = files_get_begin(c->files, &params);
    if (!files_put_wants(c->put)) {
        files_get_pause(c->get);
    }
}

/* ---- the start ---- */

static void begin_put(struct tree_compose *c) {
    const struct files_compose_params *q = &c->request;
    char text[NAME_TEXT_MAX + 1];
    struct files_put_params params = {.verb = c->verb,
                                      .name = text,
                                      .name_size = name_text(&c->to, text),
                                      .condition = q->condition,
                                      .match = q->match,
                                      .size_hint = UINT64_MAX,
                                      .attributes = q->attributes,
                                      .as_object = q->as_object,
                                      .hides_deduplication = q->hides_deduplication,
                                      .plain_only = q->plain_only,
                                      .key = q->key,
                                      .more = put_wants,
                                      .done = stored,
                                      .ctx = c};
    if (q->upload.part > 0) {
        params.upload = q->upload;
    }
    for (int i = 0; i < KEY_STEPS; i++) {
        tree_key_advance(&params.key);
    }
    c->put = files_put_begin(c->files, &params);
}

/* The streams come before the waiting compositions in the list. */
static void start_streams(struct files *f) {
    uint32_t streams = 0;
    for (struct tree_compose *c = TAILQ_FIRST(&f->tree_compositions); c && streams < STREAMS_MAX;
         c = TAILQ_NEXT(c, link)) {
        if (c->is_waiting) {
            c->is_waiting = false;
            c->is_streaming = true;
            begin_put(c);
            read_piece(c);
        }
        streams += c->is_streaming;
    }
}

static void await_stream(struct tree_compose *c) {
    TAILQ_REMOVE(&c->files->tree_compositions, c, link);
    TAILQ_INSERT_TAIL(&c->files->tree_compositions, c, link);
    c->is_waiting = true;
    start_streams(c->files);
}

/* A failed query does not stop the move, because the removal checks the fence again. */
static void fence_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct tree_compose *c = ctx;
    struct page_reader page;
    (void)config;
    c->is_checking = false;
    if (c->is_abandoned) {
        fail(c, ERR_CLOSED, NULL);
    } else if (status == 0 && page_open(result, size, &page) == 0 && page_has_fence_of(&page, &c->from)) {
        fail(c, ERR_REFUSED, "the name is guarded by a lock; copy the file, and remove it with 'shoal rm --fence'");
    } else {
        await_stream(c);
    }
}

/* A move must not replace its target if it cannot remove its source. */
static void check_fence(struct tree_compose *c) {
    struct groups *g = c->files->params.groups;
    uint8_t after[FENCE_ID_MAX];
    const struct query query = query_fence_of(&c->from, after);
    c->is_checking = true;
    groups_query(g, groups_of(g, name_position(&c->from)), &query, FILES_TIMEOUT_MS, fence_read, c);
}

struct tree_compose *tree_compose_begin(struct files *f, const struct tree_compose_params *params) {
    struct tree_compose *c = calloc(1, sizeof(*c) + params->count * sizeof(c->pieces[0]));
    const struct files_compose_params *q = params->request;
    CHECK(c && params->count > 0);
    *c = (struct tree_compose){.files = f,
                               .request = *q,
                               .verb = params->verb,
                               .to = name_without_upload(params->to),
                               .done = params->done,
                               .ctx = params->ctx,
                               .count = params->count};
    memcpy(c->pieces, params->pieces, params->count * sizeof(c->pieces[0]));
    TAILQ_INSERT_TAIL(&f->tree_compositions, c, link);
    take_name(c, &c->pieces[0]);
    if (q->kind != FILES_MOVE) {
        await_stream(c);
        return c;
    }
    if (strcmp(c->from.bucket, c->to.bucket) != 0) {
        check_fence(c);
        return c;
    }
    struct fs_path_request move = tree_request(FS_PATH_MOVE, &c->from);
    move.to_key = (struct space_bytes){(const uint8_t *)c->to.key, c->to.key_size};
    move.condition = (uint8_t)q->condition;
    c->is_committing = true;
    tree_change(f, &c->to, &move, NULL, renamed, c);
    return c;
}

void tree_compose_abandon(struct tree_compose *c) {
    c->is_abandoned = true;
    if (!c->is_checking && !c->is_committing) {
        fail(c, ERR_CLOSED, NULL);
    }
}

void tree_compositions_release(struct files *f) {
    while (!TAILQ_EMPTY(&f->tree_compositions)) {
        compose_free(TAILQ_FIRST(&f->tree_compositions));
    }
}
