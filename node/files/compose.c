/*
 * Composes a file from stored files without copying their chunks: the new version references them. A copy is a
 * composition of one file. A move also removes the source, in a transaction of both groups. This file supplies the
 * content of an ordinary put (put.c), which writes new chunk lists.
 *
 * After all new references have committed, every source is checked again. If it is still the same version, its own
 * references existed until then, so no chunk can have been deleted in between.
 *
 *   NAMING ──end──▶ READING ──all referenced──▶ CHECKING ──all unchanged──▶ PUTTING ──▶ over
 *                      └──────────────a single inline source──────────────────▲
 *
 * Some bytes are read and stored again:
 *
 * - Inline files and small chunks are merged with their neighbours. Of two adjacent chunks, one therefore has more than
 *   INLINE_MAX bytes, however often the file was appended to.
 * - The chunks at the edges of a source's range.
 * - A chunk from another bucket, if the new file needs full copies and no majority has them.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "crypto/sealed_file.h"
#include "node/base/container.h"
#include "node/base/s3_record.h"
#include "node/files/sequence_internal.h"
#include "node/files/tree_internal.h"
#include "node/machine/rows/row_digest.h"
#include "node/wire/pieces.h"

#define CORRUPT_RETRY_MS 3000                /* A faulty read can make the only reachable copy seem corrupt. */
#define PARTS_AHEAD 16                       /* sources that one composition queries ahead */
#define PARTS_REQUESTED_MAX 512              /* above this total, each queries one at a time */
#define PARTS_BYTES_MAX (32u * 1024u * 1024) /* memory for the source lists of all compositions */
#define PARTS_KEPT_MAX (4u * 1024 * 1024)    /* buffered content; above this, one composition runs at a time */

enum composing_state { COMPOSING_NAMING, COMPOSING_READING, COMPOSING_CHECKING, COMPOSING_PUTTING };

struct composed_part {
    struct composing *composing;
    struct piece piece;     /* as it was requested; its name lies in the composition's `names` */
    struct version version; /* the version that was read */
    struct sequence chunks; /* its chunks, held until it is processed */
    uint8_t *bytes;         /* its content, if it is inline */
    uint64_t end;           /* end offset of its range */
    bool is_first_use;      /* first use of an upload part, whose bytes the quota already counts */
};

struct composing {
    struct files *files;
    TAILQ_ENTRY(composing) link;
    enum files_composition kind;
    files_done_cb *done; /* NULL if it was abandoned */
    void *ctx;
    enum composing_state state;
    uint32_t refs; /* pending callbacks */
    struct leftover leftover;
    struct files_put *put; /* NULL once the put is over */
    struct name to;
    struct buf names;
    struct composed_part *parts;
    uint32_t count, requested, taken; /* sources in total, and those queried and completed in this state */
    struct sequence_reader chunks;    /* reads the current source */
    struct sequence gathered;         /* chunks for the next put_chunks() call */
    bool referenced;                  /* some chunks have been referenced */
    size_t fetch_size;                /* size of the chunk being fetched, or 0 */
    uint64_t fetch_start;             /* its offset in the source */
    bool completes;                   /* it completes the upload in `completion` */
    struct upload_completion completion;
    size_t kept;        /* its share of files->parts_kept */
    uint64_t missed_ms; /* since when reads have been failing, or 0 */
    struct files_result result;
    /* For another attempt, if a bucket has the layout fs: */
    struct files_compose_params request;
    struct kept_attributes attributes;
    struct tree_compose *tree;
};

static const char *verb_of(enum files_composition kind) {
    static const char *const verbs[] = {
        [FILES_COMPOSE] = "compose", [FILES_COPY] = "cp", [FILES_MOVE] = "mv", [FILES_PIECES] = "compose"};
    return verbs[kind];
}

static size_t bytes_of_parts(const struct composing *c) {
    if (!c->parts) {
        return 0;
    }
    return c->names.size + c->count * sizeof(c->parts[0]);
}

static void composing_free(struct composing *c) {
    leftover_end(&c->leftover);
    TAILQ_REMOVE(&c->files->compositions, c, link);
    CHECK(c->files->parts >= bytes_of_parts(c) && c->files->parts_kept >= c->kept);
    CHECK(c->taken <= c->requested && c->files->parts_requested >= c->requested - c->taken);
    c->files->parts -= bytes_of_parts(c);
    c->files->parts_requested -= c->requested - c->taken;
    c->files->parts_kept -= c->kept;

    for (uint32_t i = 0; c->parts && i < c->count; i++) {
        sequence_release(&c->parts[i].chunks);
        free(c->parts[i].bytes);
    }
    free(c->parts);
    buf_release(&c->names);
    attributes_release(&c->attributes);
    sequence_reader_release(&c->chunks);
    sequence_release(&c->gathered);
    free(c);
}

static void composing_unref(struct composing *c) {
    CHECK(c->refs > 0);
    if (--c->refs == 0) {
        composing_free(c);
    }
}

static void report(struct composing *c) {
    if (c->done) {
        c->done(c->ctx, &c->result);
    }
    composing_unref(c);
}

/* take_pieces() has validated the name. */
static struct name name_of(const struct composing *c, const struct composed_part *part) {
    struct name name = c->to;
    if (part->piece.part > 0) {
        CHECK(name_set_upload(&name, c->completion.upload.bytes, part->piece.part) == 0);
    } else {
        CHECK(name_parse(part->piece.name.bytes, part->piece.name.size, &name) == 0);
    }
    return name;
}

static struct version requested_version(const struct composed_part *part) {
    struct version version;
    memcpy(version.bytes, part->piece.version, sizeof(version.bytes));
    return version;
}

static bool has_version(const struct composed_part *part) {
    const struct version version = requested_version(part);
    return !version_is_zero(&version);
}

static bool is_new_name(const struct composing *c, const struct name *name) {
    return strcmp(name->bucket, c->to.bucket) == 0 && strcmp(name->key, c->to.key) == 0 && !name_is_upload(name) &&
           !name_is_upload(&c->to);
}

static void fail(struct composing *c, const struct composed_part *part, int status, const char *remedy) {
    struct files_result why;
    const struct name name = name_of(c, part);
    char text[NAME_TEXT_MAX + 1], no_part[FILES_MESSAGE_MAX / 2];
    const size_t size = name_text(&name, text);
    if (status == ERR_NOT_FOUND && part->piece.part > 0) {
        (void)snprintf(no_part, sizeof(no_part),
                       "the upload has ended, or its part %" PRIu32 " is missing or was replaced; list its parts",
                       part->piece.part);
        remedy = no_part;
    } else if (status == ERR_NOT_FOUND && has_version(part)) {
        remedy = FILES_NO_VERSION;
    }

    if (remedy) {
        files_fail(&why, status, verb_of(c->kind), text, size, remedy);
    } else {
        files_fail_at(c->files, &name, &why, status, verb_of(c->kind), text, size);
    }
    put_refuse(c->put, &why);
}

static void count_taken(struct composing *c) {
    CHECK(c->taken < c->requested && c->files->parts_requested > 0);
    c->taken++;
    c->files->parts_requested--;
}

/* Updates the node's count of buffered content. The intake limits only bytes that clients send, so compositions need
 * this limit of their own. */
static void count_kept(struct composing *c) {
    size_t kept = 0;
    if (c->put) {
        kept = put_keeps(c->put) + c->fetch_size;
    }
    c->files->parts_kept += kept - c->kept;
    c->kept = kept;
}

static struct composing *first_reading(struct files *f) {
    struct composing *c;
    TAILQ_FOREACH(c, &f->compositions, link) {
        if (c->put && c->state == COMPOSING_READING) {
            break;
        }
    }
    return c;
}

static void advance(struct composing *c);

/* ---- the new file ------------------------------------------------------------------------------------------------ */

static void upload_state_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                              size_t size) {
    struct composing *c = ctx;
    struct name_row row;
    struct sequence chunks = {0};
    struct upload_state state;
    (void)config;
    int rc = sequence_of_response(status, result, size, &chunks, &row);
    if (rc == 0) {
        rc = upload_state_of(&row, &state);
    }
    if (rc == 0 && upload_is_completed_by(&state, &c->completion.pieces)) {
        c->result = (struct files_result){
            .version = state.version, .size = state.size, .modified_ms = state.modified_ms, .flags = state.flags};
    } else if (rc != 0 && rc != ERR_NOT_FOUND) {
        files_fail(&c->result, rc, verb_of(c->kind), c->to.key, c->to.key_size, NULL);
    }
    sequence_release(&chunks);
    report(c);
}

/* A retried completion fails because the first one has released the parts and taken the name. Look up its result. */
static void find_first_result(struct composing *c) {
    struct groups *g = c->files->params.groups;
    struct query q = {.kind = QUERY_NAME, .name = c->to};
    CHECK(name_set_upload(&q.name, c->completion.upload.bytes, UPLOAD_STATE_PART) == 0);
    groups_query(g, groups_of(g, name_position(&q.name)), &q, FILES_TIMEOUT_MS, upload_state_read, c);
}

static void conclude(struct composing *c) {
    const int status = c->result.status;
    const bool may_follow_completion =
        status == ERR_NOT_FOUND || status == ERR_STALE || status == ERR_PRECONDITION || status == ERR_FULL;
    if (c->completes && c->parts && may_follow_completion) {
        find_first_result(c);
    } else {
        report(c);
    }
}

static void tree_composed(void *ctx, const struct files_result *result) {
    struct composing *c = ctx;
    c->tree = NULL;
    c->result = *result;
    conclude(c);
}

static void continue_in_tree(struct composing *c) {
    struct piece *pieces = calloc(c->count, sizeof(*pieces));
    CHECK(pieces);
    for (uint32_t i = 0; i < c->count; i++) {
        pieces[i] = c->parts[i].piece;
    }
    c->request.attributes = c->attributes.are;
    c->tree = tree_compose_begin(c->files, &(const struct tree_compose_params){.request = &c->request,
                                                                               .verb = verb_of(c->kind),
                                                                               .to = &c->to,
                                                                               .pieces = pieces,
                                                                               .count = c->count,
                                                                               .completion = c->completion,
                                                                               .done = tree_composed,
                                                                               .ctx = c});
    free(pieces);
}

static void put_ended(void *ctx, const struct files_result *result) {
    struct composing *c = ctx;
    bool crowded = c->files->parts_kept >= PARTS_KEPT_MAX;
    c->put = NULL;
    c->result = *result;
    count_kept(c);

    /* The memory of this composition is free now, and another may be waiting for it. */
    struct composing *next = NULL;
    if (crowded) {
        next = first_reading(c->files);
    }
    if (next) {
        advance(next);
    }

    if (result->status == ERR_LAYOUT && c->state != COMPOSING_NAMING && c->request.fence.token == 0) {
        continue_in_tree(c);
    } else {
        conclude(c);
    }
}

/* ---- parts ------------------------------------------------------------------------------------------------------- */

/* A seal is bound to its name, so only a client with the key can copy or move its file. Returns false after failing. */
static bool replace_seal(struct composing *c, const struct composed_part *part, struct name_row *row) {
    const struct system_part *given = &c->attributes.are.system;
    struct system_part *system = &row->attributes.system;
    if (c->kind != FILES_COPY && c->kind != FILES_MOVE) {
        return true;
    }
    if (given->summary_size > 0 && !version_equal(&row->version, &c->request.sealed)) {
        fail(c, part, ERR_STALE, PUT_RACED);
        return false;
    }
    if (seal_is_present(system->summary, system->summary_size, NULL) != (given->summary_size > 0)) {
        fail(c, part, ERR_ENCRYPTED, NULL);
        return false;
    }

    if (given->summary_size > 0) {
        system->summary = given->summary;
        system->summary_size = given->summary_size;
    }
    return true;
}

/* Records the source's version and content, and passes its effects on the quota and the attributes to the put. */
static void take_row(struct composing *c, struct composed_part *part, const struct name_row *row,
                     struct sequence *chunks) {
    const struct name name = name_of(c, part);
    const bool renames = c->kind == FILES_MOVE && strcmp(name.bucket, c->to.bucket) == 0;
    part->version = row->version;
    part->end = part->piece.length == PIECE_TO_END ? row->size : part->piece.offset + part->piece.length;

    if (strcmp(name.bucket, c->to.bucket) != 0) {
        put_imports(c->put);
    }
    if (c->kind == FILES_MOVE) {
        put_moves(c->put, &(const struct move_source){.name = name, .version = row->version});
    }
    if (part->is_first_use) {
        put_frees(c->put, row->size);
    }
    if (renames) {
        put_in_place(c->put, row->attributes.system.flags & SYSTEM_VERSIONED ? QUOTA_RENAMES : QUOTA_RENAMES_NULL);
        put_describe(c->put, &row->attributes);
    } else if (c->kind == FILES_COPY || c->kind == FILES_MOVE) {
        put_describe_private(c->put, &row->attributes);
    } else if (is_new_name(c, &name) && !has_version(part)) {
        put_replace(c->put, &row->version); /* so that a concurrent append is not lost */
    }

    if (!row->is_inline) {
        part->chunks = *chunks;
        *chunks = (struct sequence){0};
        return;
    }
    const size_t size = (size_t)(part->end - part->piece.offset);
    part->bytes = malloc(size + 1);
    if (!part->bytes) {
        fail(c, part, ERR_NOMEM, NULL);
    } else if (size > 0) {
        memcpy(part->bytes, row->bytes + part->piece.offset, size);
    }
}

static bool has_range(const struct piece *piece, uint64_t size) {
    return piece->offset <= size && (piece->length == PIECE_TO_END || piece->length <= size - piece->offset);
}

static void check_row(struct composing *c, const struct composed_part *part, int rc, const struct name_row *row) {
    bool same = rc == 0 && version_equal(&row->version, &part->version);
    if (rc && rc != ERR_NOT_FOUND) {
        fail(c, part, rc, NULL);
    } else if (!same) {
        fail(c, part, ERR_STALE, PUT_RACED);
    } else {
        count_taken(c);
    }
}

static void use_row(struct composing *c, struct composed_part *part, int status, struct name_row *row,
                    struct sequence *chunks) {
    if (c->state == COMPOSING_CHECKING) {
        check_row(c, part, status, row);
    } else if (status) {
        fail(c, part, status, NULL);
    } else if (!name_row_intact(row)) {
        fail(c, part, ERR_CORRUPT, "the stored file is corrupt: it does not match its digest");
    } else if (!has_range(&part->piece, row->size)) {
        fail(c, part, ERR_INVALID, "the range ends past the end of the file");
    } else if (compose_hides_encryption(&c->request, &row->attributes)) {
        fail(c, part, ERR_DENIED, S3_RECORD_ENCRYPTED);
    } else if (replace_seal(c, part, row)) {
        take_row(c, part, row, chunks);
    }
}

static void part_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct composed_part *part = ctx;
    struct composing *c = part->composing;
    struct name_row row;
    struct sequence chunks = {0};
    (void)config;
    int rc = sequence_of_response(status, result, size, &chunks, &row);
    const struct version requested = requested_version(part);
    if (rc == 0 && has_version(part) && !version_equal(&row.version, &requested)) {
        rc = ERR_NOT_FOUND; /* the upload part was replaced */
    }
    if (c->put) {
        use_row(c, part, rc, &row, &chunks);
    }
    sequence_release(&chunks);
    advance(c);
    composing_unref(c);
}

static bool may_query(const struct composing *c) {
    const uint32_t ahead_max = c->files->parts_requested < PARTS_REQUESTED_MAX ? PARTS_AHEAD : 1;
    return c->requested < c->count && c->requested - c->taken < ahead_max;
}

static void query_ahead(struct composing *c) {
    struct groups *g = c->files->params.groups;
    while (may_query(c)) {
        struct composed_part *part = &c->parts[c->requested++];
        const struct name name = name_of(c, part);
        struct version version = {0};
        if (part->piece.part == 0) {
            version = requested_version(part);
        }
        struct query q = files_query_of(&name, &version);
        q.plain_only = c->request.plain_only;
        c->files->parts_requested++;
        c->refs++;
        groups_query(g, groups_of(g, name_position(&q.name)), &q, FILES_TIMEOUT_MS, part_read, part);
    }
}

/* ---- their content ----------------------------------------------------------------------------------------------- */

/* Returns whether more content may be buffered. The oldest reading composition may exceed the node's limit until it
 * holds a chunk, so that one of them always makes progress. */
static bool may_keep_more(struct composing *c) {
    count_kept(c);
    return c->files->parts_kept < PARTS_KEPT_MAX || (c->kept < CHUNK_STORED_MAX && c == first_reading(c->files));
}

/* Passes the gathered chunks to the put. Returns false if there are none. */
static bool reference_gathered(struct composing *c) {
    if (c->gathered.count == 0) {
        return false;
    }
    put_chunks(c->put, c->gathered.chunks, c->gathered.count);
    c->gathered = (struct sequence){0};
    c->referenced = true;
    return true;
}

/* Handles a failed read of the current source. After a transient error, the put's next progress check retries it. */
static void read_failed(struct composing *c, int status) {
    const struct composed_part *part = &c->parts[MIN(c->taken, c->count - 1)];
    uint64_t now = clock_now_ms(c->files->params.clock);
    if (c->missed_ms == 0) {
        c->missed_ms = now;
    }
    const uint64_t retry_ms = status == ERR_CORRUPT ? CORRUPT_RETRY_MS : FILES_TIMEOUT_MS;
    if (status == ERR_NOT_FOUND) {
        fail(c, part, ERR_STALE, "a chunk of the file is missing; retry, and check 'shoal status' if this persists");
    } else if (now > c->missed_ms + retry_ms + files_slowness_ms(c->files)) {
        fail(c, part, status, NULL);
    }
}

static void rewrite_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct composing *c = ctx;
    size_t content_size = c->fetch_size;
    c->fetch_size = 0;
    if (!c->put) {
        goto done;
    }
    if (status) {
        read_failed(c, status);
    } else if (size != content_size + CHUNK_HEADER_SIZE) {
        read_failed(c, ERR_CORRUPT);
    } else {
        const uint64_t from = c->chunks.at;
        const uint64_t part_end = c->parts[c->taken].end;
        const uint64_t end = MIN(c->fetch_start + content_size, part_end);
        c->missed_ms = 0;
        sequence_seek(&c->chunks, end);
        files_put_data(c->put, stored + CHUNK_HEADER_SIZE + (from - c->fetch_start), (size_t)(end - from));
        advance(c);
    }
done:
    free(stored);
    composing_unref(c);
}

static void unconfirmed_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct composing *c = ctx;
    c->fetch_size = 0;
    if (!c->put || put_is_over(c->put)) {
        goto done;
    }
    if (status) {
        read_failed(c, status);
        goto done;
    }
    c->missed_ms = 0;
    put_rewrite(c->put, stored, size);
    stored = NULL;
    advance(c);
done:
    free(stored);
    composing_unref(c);
}

static void fetch_unconfirmed(struct composing *c, const struct chunk_ref *chunk) {
    if (may_keep_more(c)) {
        c->fetch_size = (size_t)chunk->size;
        c->refs++;
        (void)fetch_begin(c->files->params.chunks, &chunk->digest, FETCH_READ, unconfirmed_fetched, c);
    }
}

/*
 * Whether the chunk's bytes must be read and stored again, because it is cut by the range or is small. A small chunk
 * between large ones is kept, because it would end up alone again.
 */
static bool must_rewrite(const struct composing *c, const struct sequence_place *at) {
    const struct composed_part *part = &c->parts[c->taken];
    const uint64_t end = at->start + at->chunk.size;
    if (at->start < c->chunks.at || end > part->end) {
        return true;
    }
    const bool next_is_kept = at->next > INLINE_MAX && at->next <= CHUNK_PLAIN_MAX && end + at->next <= part->end;
    bool alone = files_put_held(c->put) == 0 && next_is_kept;
    bool is_copy = c->count == 1 && part->piece.offset == 0 && part->piece.length == PIECE_TO_END;
    return !is_copy && at->chunk.size <= INLINE_MAX && !alone;
}

/* Returns false if the composition must wait. */
static bool take_chunk(struct composing *c, const struct sequence_place *at) {
    const bool rewrites = must_rewrite(c, at);
    if (rewrites || c->gathered.count == COMMAND_CHUNKS_MAX) {
        if (reference_gathered(c)) {
            return true;
        }
    }

    if (rewrites) {
        if (!may_keep_more(c)) {
            return false;
        }
        c->fetch_size = (size_t)at->chunk.size;
        c->fetch_start = at->start;
        c->refs++;
        (void)fetch_begin(c->files->params.chunks, &at->chunk.digest, FETCH_READ, rewrite_fetched, c);
        return false;
    }

    if (chunk_refs_grow(&c->gathered.chunks, c->gathered.count) != 0) {
        put_fail(c->put, ERR_NOMEM, NULL);
        return false;
    }
    sequence_seek(&c->chunks, at->start + at->chunk.size);
    c->gathered.chunks[c->gathered.count++] = at->chunk;
    c->missed_ms = 0;
    return true;
}

static void part_over(struct composing *c) {
    struct composed_part *part = &c->parts[c->taken];
    count_taken(c);
    free(part->bytes);
    part->bytes = NULL;
    sequence_reader_release(&c->chunks);
}

/* Processes some of the current source. Returns false if the composition must wait. */
static bool take_part(struct composing *c) {
    struct composed_part *part = &c->parts[c->taken];
    struct sequence_place at;
    if (part->bytes) {
        if (reference_gathered(c)) {
            return true;
        }
        if (!may_keep_more(c)) {
            return false;
        }
        files_put_data(c->put, part->bytes, (size_t)(part->end - part->piece.offset));
        part_over(c);
        return true;
    }

    if (part->chunks.chunks) {
        sequence_read(&c->chunks, &part->chunks);
        sequence_seek(&c->chunks, part->piece.offset);
    }
    if (c->chunks.level_count == 0) {
        return false; /* its row has not arrived yet */
    }
    if (c->chunks.at == part->end) {
        part_over(c);
        return true;
    }

    int rc = sequence_place(&c->chunks, &at);
    if (rc == ERR_BUSY) {
        return false;
    }
    if (rc) {
        /* Seeking clears the reader's error, so that the next attempt fetches the list again. */
        sequence_seek(&c->chunks, c->chunks.at);
        read_failed(c, rc);
        return false;
    }
    return take_chunk(c, &at);
}

/* Advances the state when all sources have been read, or have been checked. */
static void end_state(struct composing *c) {
    CHECK(c->requested == c->count);
    if (c->state == COMPOSING_READING) {
        if (reference_gathered(c)) {
            return;
        }
        if (c->referenced || c->count > 1) {
            c->state = COMPOSING_CHECKING;
            c->requested = c->taken = 0;
            return;
        }
    }
    c->state = COMPOSING_PUTTING;
    files_put_end(c->put);
}

/* Returns false if the composition must wait. */
static bool take_step(struct composing *c) {
    if (!c->put || !files_put_wants(c->put)) {
        return false;
    }
    if (c->fetch_size > 0) {
        return false; /* the fetch continues it */
    }

    query_ahead(c);
    if (put_unconfirmed(c->put)) {
        fetch_unconfirmed(c, put_unconfirmed(c->put));
        return false;
    }
    if (c->taken == c->count) {
        end_state(c);
        return true;
    }
    if (c->state != COMPOSING_READING) {
        return false;
    }
    return take_part(c);
}

static void advance(struct composing *c) {
    bool can_continue = c->state == COMPOSING_READING || c->state == COMPOSING_CHECKING;
    while (can_continue) {
        can_continue = take_step(c);
    }
    count_kept(c);
}

static void put_wants(void *ctx) {
    advance(ctx);
}

static void list_ready(struct sequence_reader *r) {
    advance(CONTAINER(r, struct composing, chunks));
}

/* ---- begin and end ----------------------------------------------------------------------------------------------- */

struct composing *files_compose_begin(struct files *f, const struct files_compose_params *params) {
    static const struct upload_ref no_upload;
    struct composing *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->files = f;
    c->kind = params->kind;
    c->done = params->done;
    c->ctx = params->ctx;
    c->refs = 1;
    c->chunks = (struct sequence_reader){.chunks = f->params.chunks, .ready = list_ready};
    buf_init(&c->names, PIECES_BYTES_MAX);

    (void)name_parse(params->name, params->name_size, &c->to); /* the put reports an invalid name */
    if (params->upload.part > 0) {
        (void)name_set_upload(&c->to, params->upload.id, params->upload.part);
    }
    memcpy(c->completion.upload.bytes, params->upload.id, sizeof(params->upload.id));
    c->completes = params->upload.part == 0 && upload_ref_is_set(&params->upload);
    TAILQ_INSERT_TAIL(&f->compositions, c, link);

    c->put = files_put_begin(f, &(const struct files_put_params){.verb = verb_of(params->kind),
                                                                 .name = params->name,
                                                                 .name_size = params->name_size,
                                                                 .condition = params->condition,
                                                                 .match = params->match,
                                                                 .size_hint = UINT64_MAX,
                                                                 .attributes = params->attributes,
                                                                 .fence = params->fence,
                                                                 .as_object = params->as_object,
                                                                 .upload = c->completes ? no_upload : params->upload,
                                                                 .hides_deduplication = params->hides_deduplication,
                                                                 .plain_only = params->plain_only,
                                                                 .keeps_history = params->keeps_history,
                                                                 .key = params->key,
                                                                 .more = put_wants,
                                                                 .done = put_ended,
                                                                 .ctx = c});
    put_composes(c->put, params->kind);
    put_stays_flat(c->put);

    c->request = *params;
    if (attributes_keep(&c->attributes, &params->attributes) != 0) {
        put_fail(c->put, ERR_NOMEM, NULL);
    }
    return c;
}

void files_compose_names(struct composing *c, const void *text, size_t size) {
    buf_append(&c->names, text, size);
}

size_t files_compose_held(const struct composing *c) {
    return c->names.size;
}

/* Reads the next part of the request into `out`. */
static bool next_piece(const struct composing *c, struct cbor_reader *r, struct piece *out) {
    if (c->kind == FILES_PIECES) {
        return piece_next(r, out);
    }
    if (r->offset >= r->size) {
        return false;
    }

    const char *at = (const char *)r->bytes + r->offset;
    const char *newline = NULL;
    if (c->kind == FILES_COMPOSE) {
        newline = memchr(at, '\n', r->size - r->offset);
    }
    const size_t size = newline ? (size_t)(newline - at) : r->size - r->offset;
    *out = (struct piece){.name = {at, size}, .length = PIECE_TO_END};
    r->offset += out->name.size + 1;
    return true;
}

static bool allocate_parts(struct composing *c) {
    struct files *f = c->files;
    struct cbor_reader r;
    struct piece piece;
    cbor_reader_init(&r, c->names.bytes, c->names.size);
    while (next_piece(c, &r, &piece)) {
        c->count++;
    }

    if (c->names.error == ERR_NOMEM) {
        put_fail(c->put, ERR_NOMEM, NULL);
    } else if (c->names.error || c->count > PIECES_MAX) {
        put_fail(c->put, ERR_TOO_LARGE,
                 "too many parts: the limits are 10000 parts and 1 MiB of names; compose them in batches, then compose "
                 "the results");
    } else if (r.error) {
        put_fail(c->put, ERR_INVALID, "the list of parts is malformed");
    } else if (c->count == 0) {
        put_fail(c->put, ERR_INVALID, "no parts were given");
    } else if (f->parts + c->names.size + c->count * sizeof(c->parts[0]) > PARTS_BYTES_MAX) {
        put_fail(c->put, ERR_BUSY, NULL);
    } else {
        c->parts = calloc(c->count, sizeof(c->parts[0]));
        if (!c->parts) {
            put_fail(c->put, ERR_NOMEM, NULL);
        }
        f->parts += bytes_of_parts(c);
    }
    return c->parts != NULL;
}

static bool check_piece(struct composing *c, const struct piece *piece) {
    struct files_result why;
    struct name name;
    if (piece->part > 0) {
        if (!c->completes) {
            put_fail(c->put, ERR_INVALID, "only the completion of an upload can use its parts");
        }
        return c->completes;
    }

    if (files_name(piece->name.bytes, piece->name.size, &name, &why, verb_of(c->kind))) {
        put_refuse(c->put, &why);
        return false;
    }
    if ((c->kind == FILES_COPY || c->kind == FILES_MOVE) && is_new_name(c, &name)) {
        put_fail(c->put, ERR_INVALID, "the source and the destination are the same");
        return false;
    }
    return true;
}

static bool take_pieces(struct composing *c) {
    struct cbor_reader r;
    uint32_t highest_part = 0;
    cbor_reader_init(&r, c->names.bytes, c->names.size);
    for (struct composed_part *part = c->parts; part < c->parts + c->count; part++) {
        part->composing = c;
        CHECK(next_piece(c, &r, &part->piece));
        if (!check_piece(c, &part->piece)) {
            return false;
        }
        /* A part may be listed twice, but frees its quota only once. Counting only ascending numbers ensures that. */
        part->is_first_use = part->piece.part > highest_part;
        if (part->is_first_use) {
            highest_part = part->piece.part;
        }
    }
    return true;
}

void files_compose_end(struct composing *c) {
    if (!c->put || put_is_over(c->put)) {
        return;
    }
    if (!allocate_parts(c)) {
        return;
    }
    if (!take_pieces(c)) {
        return;
    }

    if (c->completes) {
        digest_of(c->names.bytes, c->names.size, &c->completion.pieces);
        put_completes(c->put, &c->completion);
    }
    c->state = COMPOSING_READING;
    advance(c);
}

void files_compose_abandon(struct composing *c) {
    leftover_begin(&c->leftover, groups_leftover_bytes(c->files->params.groups), c->names.size);
    c->done = NULL;
    if (c->tree) {
        tree_compose_abandon(c->tree);
    } else if (c->put) {
        files_put_abandon(c->put);
        c->put = NULL;
        composing_unref(c);
    }
}

void compose_release(struct files *f) {
    while (!TAILQ_EMPTY(&f->compositions)) {
        composing_free(TAILQ_FIRST(&f->compositions));
    }
}
