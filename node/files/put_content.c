/* Cuts the content of a put into chunks, and writes a window of them at a time. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/files/put_internal.h"

#define PUT_SLOW_MS 2000 /* a chunk that takes longer was queued, so the window shrinks */
#define PUT_QUICK_MS 400 /* a chunk that takes less shows a fast link, so the window grows by PUT_QUICK_STEP */
#define PUT_QUICK_STEP 4
#define PUT_WINDOW_LEAST 2 /* one is sent while the other is synced */
#define PUT_WINDOW_FIRST 8 /* until the links are known to be fast */
#define WHOLE_BUFFERS_MAX 8

/* Only the oldest puts get a full-size buffer. A put stays among them until it ends, so this limits the number of such
 * buffers without a counter. */
static bool is_among_oldest(const struct files_put *p) {
    const struct files_put *other = TAILQ_FIRST(&p->files->puts);
    for (unsigned i = 1; i < WHOLE_BUFFERS_MAX && other != p; i++) {
        other = TAILQ_NEXT(other, link);
    }
    return other == p;
}

/* A buffer that grows is copied several times. Only a few puts get a whole one, because a client may stall while it
 * is almost empty, and the limits on memory count only its content. */
static void begin_fill(struct files_put *p) {
    const bool gets_whole_buffer = p->cut && is_among_oldest(p);
    if (buf_extend(&p->fill, gets_whole_buffer ? CHUNK_STORED_MAX : CHUNK_HEADER_SIZE)) {
        p->fill.size = CHUNK_HEADER_SIZE;
    }
}

struct put_chunk *put_write_chunk(struct files_put *p, uint8_t *stored, size_t size) {
    struct put_chunk *c = calloc(1, sizeof(*c));
    CHECK(c);
    CHECK(p->state != PUT_CHECKING_QUOTA && p->state != PUT_NAMING);
    TAILQ_INSERT_TAIL(&p->chunks, c, link);
    c->cut_ms = clock_now_ms(p->files->params.clock);
    p->active++;
    p->refs++;
    p->storing += size;
    p->files->storing += size;
    put_progress(p);
    if (put_has_policy(p)) {
        chunk_write(&p->writer, &c->ref, stored, size);
    } else {
        c->held = stored;
        c->held_size = size;
    }
    return c;
}

void put_cut_chunk(struct files_put *p) {
    uint8_t *stored;
    size_t size;
    buf_detach(&p->fill, &stored, &size);
    chunk_header_encode(stored, 0, size - CHUNK_HEADER_SIZE);
    p->cut = true;
    (void)put_write_chunk(p, stored, size);
}

static void write_list(struct sequence_writer *w, const struct digest *digest, uint8_t *stored, size_t size) {
    struct files_put *p = CONTAINER(w, struct files_put, sequence);
    (void)digest;
    put_write_chunk(p, stored, size)->is_extra = true;
}

/* Moves the leading durable chunks into the sequence, in order. */
static int gather_chunks(struct files_put *p) {
    struct put_chunk *c = TAILQ_FIRST(&p->chunks);
    while (c && (c->durable || c->is_extra)) {
        int rc = 0;
        if (!c->is_extra) {
            rc = sequence_add(&p->sequence, &c->ref); /* It may append a list to the chunks. */
        }
        struct put_chunk *next = TAILQ_NEXT(c, link);
        if (c->durable) {
            put_chunk_free(p, c);
        }
        if (rc) {
            return rc;
        }
        c = next;
    }
    return 0;
}

void files_put_data(struct files_put *p, const uint8_t *bytes, size_t size) {
    CHECK(p->magic == PUT_MAGIC);
    if (p->tree) {
        tree_put_data(p->tree, bytes, size);
    }
    while (size > 0 && p->state == PUT_FILLING) {
        if (p->fill.size == 0) {
            begin_fill(p);
        }
        size_t free_space = CHUNK_STORED_MAX - p->fill.size;
        size_t take = MIN(size, free_space);
        buf_append(&p->fill, bytes, take);
        if (p->fill.error) {
            put_fail(p, p->fill.error, NULL);
            return;
        }
        bytes += take;
        size -= take;
        p->size += take;
        if (p->fill.size == CHUNK_STORED_MAX) {
            p->writer.streams = true;
            put_cut_chunk(p);
        }
    }
}

bool files_put_wants(const struct files_put *p) {
    if (p->tree) {
        return tree_put_wants(p->tree);
    }
    return p->state == PUT_FILLING && p->active < p->window && p->stored.level_count == 0;
}

size_t files_put_held(const struct files_put *p) {
    if (p->tree) {
        return tree_put_held(p->tree);
    }
    return p->fill.size;
}

size_t put_keeps(const struct files_put *p) {
    return p->fill.size + p->storing;
}

void files_put_end(struct files_put *p) {
    CHECK(p->magic == PUT_MAGIC);
    if (p->tree) {
        tree_put_end(p->tree);
    }
    if (p->state != PUT_FILLING) {
        return;
    }
    CHECK(p->unconfirmed.count == 0);
    chunk_writer_flush(&p->writer);
    if (p->fill.size > 0 && (p->cut || p->size > INLINE_MAX || put_stores_one_chunk(p))) {
        put_cut_chunk(p);
    }
    if (p->state == PUT_FILLING) {
        put_enter(p, PUT_DRAINING);
        p->last = p->fill.size;
        p->files->storing += p->last;
        put_progress(p);
        put_advance(p);
    }
}

void put_continue(struct files_put *p) {
    put_progress(p);
    int rc = gather_chunks(p);
    if (rc) {
        put_fail(p, rc, NULL);
    }
    if (p->state == PUT_FILLING && p->params.more) {
        p->params.more(p->params.ctx);
    }
    put_advance(p);
}

static void chunk_failed(struct chunk_writer *w, int status) {
    put_fail(CONTAINER(w, struct files_put, writer), status, NULL);
}

/* Additive increase, multiplicative decrease. A longer queue is no faster, and delays other clients. */
static void adapt_window(struct files_put *p, uint64_t took_ms) {
    uint32_t most = p->files->params.tuning.put_window;
    const uint32_t step = took_ms < PUT_QUICK_MS ? PUT_QUICK_STEP : 1;
    uint32_t window = took_ms > PUT_SLOW_MS ? p->window / 2 : p->window + step;
    window = MAX(window, PUT_WINDOW_LEAST);
    p->window = MIN(window, most);
}

static void chunk_ended(struct chunk_writer *w, struct chunk_ref *ref, size_t size, bool durable) {
    struct files_put *p = CONTAINER(w, struct files_put, writer);
    CHECK(p->magic == PUT_MAGIC && p->active > 0 && p->storing >= size);
    p->storing -= size;
    files_stored(p->files, size);
    if (durable) {
        struct put_chunk *c = CONTAINER(ref, struct put_chunk, ref);
        CHECK(!c->durable);
        c->durable = true;
        if (w->before && !w->always_sends && !c->is_extra) {
            p->before += ref->size;
        }
        p->active--;
        adapt_window(p, clock_now_ms(p->files->params.clock) - c->cut_ms);
        put_continue(p);
    }
    put_unref(p);
}

void put_content_init(struct files_put *p) {
    const struct files_params *params = &p->files->params;
    p->window = MIN(params->tuning.put_window, PUT_WINDOW_FIRST);
    buf_init(&p->fill, CHUNK_STORED_MAX);
    p->writer = (struct chunk_writer){.chunks = params->chunks,
                                      .always_sends = p->params.hides_deduplication,
                                      .failed = chunk_failed,
                                      .ended = chunk_ended};
    p->sequence = (struct sequence_writer){.list_max = params->tuning.list_chunks, .list = write_list};
}
