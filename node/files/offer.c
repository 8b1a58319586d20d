/* Finds a chunk whose digest a client offers. A client with prefixes gets only a chunk that a name within them
 * references, so the response does not depend on the content of other clients. The pending references of an interrupted
 * put count too. They may exist without the bytes, so only a verified fetch proves that the swarm has the chunk.
 *
 *   QUEUED ──▶ QUERYING ──a reference──▶ FETCHING ──▶ done */
#include <stdlib.h>

#include "node/files/internal.h"

#define OFFERS_RUNNING_MAX 8 /* each may hold a chunk */
#define OFFER_PAGE_ROWS 128

struct files_offer {
    struct files *files;
    TAILQ_ENTRY(files_offer) link;    /* the running ones come first */
    struct files_offer_params params; /* `done` is NULL once it is cancelled */
    bool running;
    struct fetch *fetch;
};

static void query_references(struct files_offer *o, const struct version *after);

static void start_queued(struct files *f) {
    struct files_offer *o = TAILQ_FIRST(&f->offers);
    for (int i = 0; o && i < OFFERS_RUNNING_MAX && !f->stopped; i++, o = TAILQ_NEXT(o, link)) {
        if (!o->running) {
            o->running = true;
            query_references(o, &(const struct version){0});
        }
    }
}

static void offer_finish(struct files_offer *o, const uint8_t *content, size_t size) {
    const struct files_offer_params params = o->params;
    TAILQ_REMOVE(&o->files->offers, o, link);
    start_queued(o->files);
    free(o);
    if (params.done) {
        params.done(params.ctx, content, size);
    }
}

static void chunk_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    offer_finish(ctx, status ? NULL : stored + CHUNK_HEADER_SIZE, status ? 0 : size - CHUNK_HEADER_SIZE);
    free(stored);
}

static void references_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                            size_t size) {
    struct files_offer *o = ctx;
    const struct files_offer_params *p = &o->params;
    struct page_reader page;
    struct ref_row row;
    uint32_t rows = 0;
    (void)config;
    int rc = status ? status : !p->done ? ERR_CLOSED : page_open(result, size, &page);
    while (rc == 0 && (rc = page_ref_next(&page, &row)) == 0 && digest_equal(&row.digest, &p->digest)) {
        if (!p->may_read || p->may_read(p->ctx, &row.name)) {
            o->fetch = fetch_begin(o->files->params.chunks, &p->digest, FETCH_READ, chunk_fetched, o);
            return;
        }
        rows++;
    }
    if (rc == ERR_NOT_FOUND && rows > 0 && page.more) {
        query_references(o, &row.version);
    } else {
        offer_finish(o, NULL, 0);
    }
}

static void query_references(struct files_offer *o, const struct version *after) {
    const struct files_params *f = &o->files->params;
    const struct query q = {.kind = QUERY_REFS,
                            .limit = o->params.may_read ? chunks_page_rows(f->chunks, OFFER_PAGE_ROWS) : 1,
                            .after_digest = o->params.digest,
                            .after_version = *after};
    groups_query(f->groups, chunks_group_of(f->chunks, &q.after_digest), &q, FILES_TIMEOUT_MS, references_read, o);
}

struct files_offer *files_offer(struct files *f, const struct files_offer_params *params) {
    struct files_offer *o = calloc(1, sizeof(*o));
    CHECK(o && params->done);
    *o = (struct files_offer){.files = f, .params = *params};
    TAILQ_INSERT_TAIL(&f->offers, o, link);
    start_queued(f);
    return o;
}

void files_offer_cancel(struct files_offer *o) {
    o->params.done = NULL;
    if (o->fetch) {
        fetch_cancel(o->fetch);
    }
    if (o->fetch || !o->running) {
        offer_finish(o, NULL, 0);
    }
}

void offers_release(struct files *f) {
    for (struct files_offer *o = TAILQ_FIRST(&f->offers), *next; o; o = next) {
        next = TAILQ_NEXT(o, link);
        free(o);
    }
}
