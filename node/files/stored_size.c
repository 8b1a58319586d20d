/* The disk space that one version takes on all its replicas. The lists of a long file are left out: they take about
 * 40 bytes for each MiB. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/files/sequence_internal.h"

struct stored_size {
    struct files *files;
    TAILQ_ENTRY(stored_size) link;
    struct timer timer; /* reports an invalid name in a later turn */
    struct name name;
    bool by_version;
    struct sequence_reader reader;
    struct chunk_sizes sizes;
    struct files_result result;
    files_stored_cb *done;
    void *ctx;
    uint32_t count;
    struct chunk_ref *batch; /* CHUNKS_SIZES_MAX */
};

static void stored_free(struct stored_size *s) {
    TAILQ_REMOVE(&s->files->stored_sizes, s, link);
    timer_stop(s->files->params.timers, &s->timer);
    sequence_reader_release(&s->reader);
    free(s->batch);
    free(s);
}

static void report(struct stored_size *s) {
    s->done(s->ctx, &s->result, s->sizes.bytes, s->sizes.partial);
    stored_free(s);
}

static void report_fire(struct timer *t) {
    report(CONTAINER(t, struct stored_size, timer));
}

static void fail(struct stored_size *s, int status, const char *remedy) {
    char text[NAME_TEXT_MAX + 1];
    files_fail(&s->result, status, "du", text, name_text(&s->name, text), remedy);
    report(s);
}

/* Returns 0 if the batch is full, ERR_BUSY while a list is being fetched, and ERR_NOT_FOUND at the end of the file. */
static int fill_batch(struct stored_size *s) {
    struct sequence_place place;
    while (s->count < CHUNKS_SIZES_MAX) {
        TRY(sequence_place(&s->reader, &place));
        s->batch[s->count++] = place.chunk;
        sequence_seek(&s->reader, place.start + place.chunk.size);
    }
    return 0;
}

static void add_chunks(struct stored_size *s) {
    for (;;) {
        int rc = fill_batch(s);
        if (rc == ERR_BUSY) {
            return; /* list_ready continues */
        }
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            fail(s, rc, NULL);
            return;
        }
        if (s->count == 0) {
            report(s);
            return;
        }
        const uint32_t count = s->count;
        s->count = 0;
        if (chunk_sizes_add(s->files->params.chunks, &s->sizes, s->batch, count)) {
            return; /* batch_added continues */
        }
    }
}

static void list_ready(struct sequence_reader *r) {
    add_chunks(CONTAINER(r, struct stored_size, reader));
}

static void batch_added(struct chunk_sizes *sizes) {
    add_chunks(CONTAINER(sizes, struct stored_size, sizes));
}

static void version_found(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct stored_size *s = ctx;
    const struct groups *g = s->files->params.groups;
    const uint32_t *nodes;
    struct name_row row;
    struct sequence chunks = {0};
    (void)config;
    int rc = sequence_of_response(status, result, size, &chunks, &row);
    if (rc == ERR_NOT_FOUND && s->by_version) {
        fail(s, rc, FILES_NO_VERSION);
        goto done;
    }
    if (rc) {
        fail(s, rc, NULL);
        goto done;
    }

    if (row.is_inline) {
        s->sizes.bytes = row.size * groups_placed(g, groups_of(g, name_position(&s->name)), &nodes);
        report(s);
        goto done;
    }

    s->batch = calloc(CHUNKS_SIZES_MAX, sizeof(*s->batch));
    if (!s->batch) {
        fail(s, ERR_NOMEM, NULL);
        goto done;
    }
    sequence_read(&s->reader, &chunks);
    add_chunks(s);
done:
    sequence_release(&chunks);
}

void files_stored_size(struct files *f, const char *name, size_t name_size, const struct version *version,
                       bool plain_only, files_stored_cb *done, void *ctx) {
    struct groups *g = f->params.groups;
    struct stored_size *s = calloc(1, sizeof(*s));
    CHECK(s);
    s->files = f;
    s->timer.fire = report_fire;
    s->reader = (struct sequence_reader){.chunks = f->params.chunks, .ready = list_ready};
    s->sizes.added = batch_added;
    s->done = done;
    s->ctx = ctx;
    TAILQ_INSERT_TAIL(&f->stored_sizes, s, link);

    if (files_name(name, name_size, &s->name, &s->result, "du") != 0) {
        timer_start(f->params.timers, &s->timer, clock_now_ms(f->params.clock));
        return;
    }

    struct query q = files_query_of(&s->name, version);
    q.plain_only = plain_only;
    s->by_version = q.kind == QUERY_VERSION;
    groups_query(g, groups_of(g, name_position(&s->name)), &q, FILES_TIMEOUT_MS, version_found, s);
}

void stored_size_release(struct files *f) {
    while (!TAILQ_EMPTY(&f->stored_sizes)) {
        stored_free(TAILQ_FIRST(&f->stored_sizes));
    }
}
