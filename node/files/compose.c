/* Files that are stored become one, in the order that is asked for, and no byte moves: the new version references every
 * chunk of theirs. If all of them lie under their names still when all of these references are committed, they had
 * their own until then, so no chunk was gone in between. Everything else is a put (put.c), whose content this is; lists
 * of chunks are written anew by it. A copy is a composition of one file. One that moves gives up its old name as it
 * gets the new one, by a transaction of both groups.
 *
 *   NAMING ──end──▶ READING ──all is referenced──▶ CHECKING ──all are as they were──▶ PUTTING ──▶ over
 *                       └────────────one part, which lies with its name──────────────────▲
 *
 * A few bytes that lie with a name, or at the end of a file, are read and go with the ones beside them into one chunk.
 * So of two neighbours in a composed file one has more than INLINE_MAX bytes, however often something was appended. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/files/sequence_internal.h"
#include "node/machine/row_digest.h"

#define PARTS_AHEAD 16                       /* names that are asked for before their turn, */
#define PARTS_ASKED_MAX 512                  /* unless all compositions have asked for so many */
#define PARTS_BYTES_MAX (32u * 1024u * 1024) /* what all of them keep of the names, */
#define PARTS_KEPT_MAX (4u * 1024 * 1024)    /* and of bytes: beyond, they go on one after the other */

enum composing_state { COMPOSING_NAMING, COMPOSING_READING, COMPOSING_CHECKING, COMPOSING_PUTTING };

struct composed_part {
    struct composing *composing;
    const char *text;
    size_t text_size;
    struct version version;
    struct sequence chunks; /* from when it was read to its turn; or */
    uint8_t *bytes;         /* what lies with the name */
    uint64_t size;
};

struct composing {
    struct files *files;
    TAILQ_ENTRY(composing) link;
    enum files_composition kind;
    files_done_cb *done; /* NULL: nobody waits for it any more */
    void *ctx;
    enum composing_state state;
    uint32_t refs;         /* callbacks to come */
    struct files_put *put; /* NULL: over */
    struct name to;
    struct buf names;
    struct composed_part *parts;
    uint32_t count, asked, taken;  /* parts; asked for, and taken or found as they were, in this state */
    struct sequence_reader chunks; /* of the part whose turn it is */
    struct sequence gathered;      /* chunks that are to be referenced at once */
    bool referenced;               /* some were */
    size_t few;                    /* bytes of a small chunk that is being read; 0: none is */
    size_t kept;                   /* of the bytes that all of them keep */
    uint64_t missed_ms;            /* since when something cannot be read; 0: all can */
    struct files_result result;
};

static const char *verb_of(enum files_composition kind) {
    static const char *const verbs[] = {[FILES_COMPOSE] = "compose", [FILES_COPY] = "cp", [FILES_MOVE] = "mv"};
    return verbs[kind];
}

static size_t bytes_of_parts(const struct composing *c) {
    return c->parts ? c->names.size + c->count * sizeof(c->parts[0]) : 0;
}

static void composing_free(struct composing *c) {
    TAILQ_REMOVE(&c->files->compositions, c, link);
    c->files->parts -= bytes_of_parts(c);
    c->files->parts_asked -= c->asked - c->taken;
    c->files->parts_kept -= c->kept;
    for (uint32_t i = 0; c->parts && i < c->count; i++) {
        sequence_release(&c->parts[i].chunks);
        free(c->parts[i].bytes);
    }
    free(c->parts);
    buf_release(&c->names);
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

static struct name name_of(const struct composed_part *p) {
    struct name name;
    CHECK(name_parse(p->text, p->text_size, &name) == 0); /* it was when it was given */
    return name;
}

static bool is_new_name(const struct composing *c, const struct name *n) {
    return strcmp(n->bucket, c->to.bucket) == 0 && strcmp(n->key, c->to.key) == 0;
}

static void fail(struct composing *c, const struct composed_part *p, int status, const char *remedy) {
    struct files_result why;
    const struct name name = name_of(p);
    if (remedy) {
        files_fail(&why, status, verb_of(c->kind), p->text, p->text_size, remedy);
    } else {
        files_fail_at(c->files, &name, &why, status, verb_of(c->kind), p->text, p->text_size);
    }
    put_refuse(c->put, &why);
}

static void count_taken(struct composing *c) {
    CHECK(c->taken < c->asked && c->files->parts_asked > 0);
    c->taken++;
    c->files->parts_asked--;
}

/* Bytes of parts go through this node without being sent by anybody, so nothing but this holds them back. */
static void count_kept(struct composing *c) {
    size_t kept = c->put ? put_keeps(c->put) + c->few : 0;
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

static void go_on(struct composing *c);

/* ---- the new file ------------------------------------------------------------------------------------------------ */

static void composed(void *ctx, const struct files_result *result) {
    struct composing *c = ctx;
    bool crowded = c->files->parts_kept >= PARTS_KEPT_MAX;
    c->put = NULL;
    c->result = *result;
    count_kept(c);
    struct composing *next = crowded ? first_reading(c->files) : NULL;
    if (next) {
        go_on(next);
    }
    report(c);
}

/* ---- parts ------------------------------------------------------------------------------------------------------- */

static void take_row(struct composing *c, struct composed_part *p, const struct name_row *row,
                     struct sequence *chunks) {
    const struct name name = name_of(p);
    p->version = row->version;
    p->size = row->size;
    if (c->kind == FILES_MOVE) {
        put_moves(c->put, &name, &row->version);
    }
    if (c->kind != FILES_COMPOSE) {
        put_describe(c->put, &row->attributes);
    } else if (is_new_name(c, &name)) {
        put_replace(c->put, &row->version); /* what somebody else appends meanwhile is not lost */
    }
    if (!row->is_inline) {
        p->chunks = *chunks;
        *chunks = (struct sequence){0};
        return;
    }
    p->bytes = malloc((size_t)row->size + 1);
    CHECK(p->bytes);
    if (row->size > 0) {
        memcpy(p->bytes, row->bytes, (size_t)row->size);
    }
}

static void check_row(struct composing *c, const struct composed_part *p, int rc, const struct name_row *row) {
    bool same = rc == 0 && memcmp(&row->version, &p->version, sizeof(p->version)) == 0;
    if (rc && rc != ERR_NOT_FOUND) {
        fail(c, p, rc, NULL);
    } else if (!same) {
        fail(c, p, ERR_STALE, PUT_RACED);
    } else {
        count_taken(c);
    }
}

static void part_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct composed_part *p = ctx;
    struct composing *c = p->composing;
    struct name_row row;
    struct sequence chunks = {0};
    (void)config;
    int rc = status ? status : sequence_of_answer(result, size, &chunks, &row);
    if (c->put && c->state == COMPOSING_CHECKING) {
        check_row(c, p, rc, &row);
    } else if (c->put && rc) {
        fail(c, p, rc, NULL);
    } else if (c->put && !name_row_intact(&row)) {
        fail(c, p, ERR_CORRUPT, "the stored file is corrupt: it does not match its digest");
    } else if (c->put) {
        take_row(c, p, &row, &chunks);
    }
    sequence_release(&chunks);
    go_on(c);
    composing_unref(c);
}

static void ask_ahead(struct composing *c) {
    struct groups *g = c->files->params.groups;
    while (c->asked < c->count && c->asked - c->taken < (c->files->parts_asked < PARTS_ASKED_MAX ? PARTS_AHEAD : 1)) {
        struct composed_part *p = &c->parts[c->asked++];
        const struct query q = {.kind = QUERY_NAME, .name = name_of(p)};
        c->files->parts_asked++;
        c->refs++;
        groups_query(g, groups_of(g, name_position(&q.name)), &q, FILES_TIMEOUT_MS, part_read, p);
    }
}

/* ---- their content ----------------------------------------------------------------------------------------------- */

static bool may_keep_more(struct composing *c) {
    count_kept(c);
    return c->files->parts_kept < PARTS_KEPT_MAX || (c->kept < CHUNK_STORED_MAX && c == first_reading(c->files));
}

/* False: there was nothing to reference. */
static bool reference_gathered(struct composing *c) {
    if (c->gathered.count == 0) {
        return false;
    }
    put_chunks(c->put, c->gathered.chunks, c->gathered.count);
    c->gathered = (struct sequence){0};
    c->referenced = true;
    return true;
}

/* Of the part whose turn it is. What nobody can be asked for at the moment is asked for again when the put looks at its
 * progress. */
static void missed(struct composing *c, int status) {
    const struct composed_part *p = &c->parts[c->taken];
    uint64_t now = clock_now_ms(c->files->params.clock);
    c->missed_ms = c->missed_ms ? c->missed_ms : now;
    if (status == ERR_NOT_FOUND) {
        fail(c, p, ERR_STALE, "a chunk of the file is missing; retry, and check 'shoal status' if this persists");
    } else if (status == ERR_CORRUPT || now > c->missed_ms + FILES_TIMEOUT_MS) {
        fail(c, p, status, NULL);
    }
}

static void few_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct composing *c = ctx;
    size_t few = c->few;
    int rc = status || size == few + CHUNK_HEADER_SIZE ? status : ERR_CORRUPT;
    c->few = 0;
    if (c->put && rc) {
        sequence_seek(&c->chunks, c->chunks.at - few);
        missed(c, rc);
    } else if (c->put) {
        c->missed_ms = 0;
        files_put_data(c->put, stored + CHUNK_HEADER_SIZE, few);
        go_on(c);
    }
    free(stored);
    composing_unref(c);
}

/* One that stands alone between large ones would do so again. */
static bool is_for_others(const struct composing *c, const struct sequence_place *at) {
    bool alone = files_put_held(c->put) == 0 && at->next > INLINE_MAX && at->next <= CHUNK_PLAIN_MAX;
    return c->count > 1 && at->chunk.size <= INLINE_MAX && !alone;
}

/* False: it has to be waited for. */
static bool take_chunk(struct composing *c, const struct sequence_place *at) {
    bool few = is_for_others(c, at);
    if ((few || c->gathered.count == COMMAND_CHUNKS_MAX) && reference_gathered(c)) {
        return true;
    }
    if (few && !may_keep_more(c)) {
        return false;
    }
    sequence_seek(&c->chunks, at->start + at->chunk.size);
    if (few) {
        c->few = (size_t)at->chunk.size;
        c->refs++;
        (void)fetch_begin(c->files->params.chunks, &at->chunk.digest, false, few_fetched, c);
        return false;
    }
    CHECK(chunk_refs_grow(&c->gathered.chunks, c->gathered.count) == 0);
    c->gathered.chunks[c->gathered.count++] = at->chunk;
    c->missed_ms = 0;
    return true;
}

static void part_over(struct composing *c) {
    struct composed_part *p = &c->parts[c->taken];
    count_taken(c);
    free(p->bytes);
    p->bytes = NULL;
    sequence_reader_release(&c->chunks);
}

/* False: it has to be waited for. */
static bool take_part(struct composing *c) {
    struct composed_part *p = &c->parts[c->taken];
    struct sequence_place at;
    if (p->bytes) {
        if (reference_gathered(c)) {
            return true;
        }
        if (!may_keep_more(c)) {
            return false;
        }
        files_put_data(c->put, p->bytes, (size_t)p->size);
        part_over(c);
        return true;
    }
    if (p->chunks.chunks) {
        sequence_read(&c->chunks, &p->chunks);
    }
    if (c->chunks.level_count == 0) {
        return false; /* it was not read yet */
    }
    if (c->chunks.at == p->size) {
        part_over(c);
        return true;
    }
    int rc = sequence_place(&c->chunks, &at);
    if (rc && rc != ERR_BUSY) {
        sequence_seek(&c->chunks, c->chunks.at);
        missed(c, rc);
    }
    return rc == 0 && take_chunk(c, &at);
}

/* All of them were taken, or found as they were. */
static void end_state(struct composing *c) {
    if (c->state == COMPOSING_READING && reference_gathered(c)) {
        return;
    }
    if (c->state == COMPOSING_READING && (c->referenced || c->count > 1)) {
        c->state = COMPOSING_CHECKING;
        c->asked = c->taken = 0;
    } else {
        c->state = COMPOSING_PUTTING;
        files_put_end(c->put);
    }
}

static void go_on(struct composing *c) {
    bool goes = c->state == COMPOSING_READING || c->state == COMPOSING_CHECKING;
    while (goes && c->put && files_put_wants(c->put) && c->few == 0) {
        ask_ahead(c);
        if (c->taken == c->count) {
            end_state(c);
        } else {
            goes = c->state == COMPOSING_READING && take_part(c);
        }
    }
    count_kept(c);
}

static void put_wants(void *ctx) {
    go_on(ctx);
}

static void list_ready(struct sequence_reader *r) {
    go_on(CONTAINER(r, struct composing, chunks));
}

/* ---- begin and end ----------------------------------------------------------------------------------------------- */

struct composing *files_compose_begin(struct files *f, const struct files_compose_params *params) {
    struct composing *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->files = f;
    c->kind = params->kind;
    c->done = params->done;
    c->ctx = params->ctx;
    c->refs = 1;
    c->chunks = (struct sequence_reader){.chunks = f->params.chunks, .ready = list_ready};
    buf_init(&c->names, FILES_PARTS_TEXT_MAX);
    (void)name_parse(params->name, params->name_size, &c->to); /* of one that is none, the put tells */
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
                                                                 .hides_deduplication = params->hides_deduplication,
                                                                 .key = params->key,
                                                                 .more = put_wants,
                                                                 .done = composed,
                                                                 .ctx = c});
    return c;
}

void files_compose_names(struct composing *c, const void *text, size_t size) {
    buf_append(&c->names, text, size);
}

size_t files_compose_held(const struct composing *c) {
    return c->names.size;
}

static uint32_t count_names(const struct composing *c) {
    uint32_t count = c->names.size > 0;
    for (size_t i = 0; c->kind == FILES_COMPOSE && i + 1 < c->names.size; i++) {
        count += c->names.bytes[i] == '\n';
    }
    return count;
}

static bool has_parts(struct composing *c) {
    struct files *f = c->files;
    c->count = count_names(c);
    if (c->names.error || c->count > FILES_PARTS_MAX) {
        put_fail(c->put, ERR_TOO_LARGE,
                 "too many parts: the limits are 10000 parts and 1 MiB of names; compose them in batches, then compose "
                 "the results");
    } else if (c->count == 0) {
        put_fail(c->put, ERR_INVALID, "no parts were given");
    } else if (f->parts + c->names.size + c->count * sizeof(c->parts[0]) > PARTS_BYTES_MAX) {
        put_fail(c->put, ERR_BUSY, NULL);
    } else {
        c->parts = calloc(c->count, sizeof(c->parts[0]));
        CHECK(c->parts);
        f->parts += bytes_of_parts(c);
    }
    return c->parts != NULL;
}

/* Each is a name, and of what is copied another than the new one. */
static bool take_names(struct composing *c) {
    const char *at = (const char *)c->names.bytes, *end = at + c->names.size;
    for (uint32_t i = 0; i < c->count; i++) {
        const char *newline = c->kind == FILES_COMPOSE ? memchr(at, '\n', (size_t)(end - at)) : NULL;
        size_t size = (size_t)((newline ? newline : end) - at);
        struct files_result why;
        struct name name;
        if (files_name(at, size, &name, &why, verb_of(c->kind))) {
            put_refuse(c->put, &why);
            return false;
        }
        if (c->kind != FILES_COMPOSE && is_new_name(c, &name)) {
            put_fail(c->put, ERR_INVALID, "the source and the destination are the same");
            return false;
        }
        if (c->kind == FILES_MOVE && strcmp(name.bucket, c->to.bucket) == 0) {
            put_in_place(c->put);
        }
        c->parts[i] = (struct composed_part){.composing = c, .text = at, .text_size = size};
        at += size + 1;
    }
    return true;
}

void files_compose_end(struct composing *c) {
    if (c->put && has_parts(c) && take_names(c)) {
        c->state = COMPOSING_READING;
        go_on(c);
    }
}

void files_compose_abandon(struct composing *c) {
    c->done = NULL;
    if (c->put) {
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
