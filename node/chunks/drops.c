/*
 * The queue of unreferenced chunks, which are deleted in small batches. A deletion must read the chunk's location, and
 * chunk writes queue behind it. A whole file system's worth of chunks may lose their references at once.
 *
 * A deletion that has been queued for the disk cannot be cancelled, but any later write or claim of the chunk runs
 * after it. A deletion that still waits here is cancelled as soon as a reference is known.
 */
#include <stdlib.h>

#include "node/chunks/internal.h"

#define DROPS_AT_ONCE 16
#define DROPS_MAX 65536 /* waiting deletions */

struct drop {
    struct digest digest;
    UT_hash_handle hh;
};

struct drops {
    struct disk_op op;
    struct chunks *chunks;
    struct drop *waiting; /* hashed by digest, and iterated in order of arrival */
    struct digest batch[DROPS_AT_ONCE];
    uint32_t count; /* in `batch`; 0: no batch is running */
};

static int drops_run(struct txn *t, struct disk_op *op) {
    const struct drops *d = (const struct drops *)op;
    for (uint32_t i = 0; i < d->count; i++) {
        int rc = chunk_del(t, &d->batch[i]);
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            return rc;
        }
    }
    return 0;
}

static void forget(struct drops *d, struct drop *it) {
    HASH_DEL(d->waiting, it);
    free(it);
}

static void drops_done(struct disk_op *op, int status);

static void drops_work(struct drops *d) {
    if (d->count > 0 || !d->waiting) {
        return;
    }
    while (d->waiting && d->count < DROPS_AT_ONCE) {
        d->batch[d->count++] = d->waiting->digest;
        forget(d, d->waiting);
    }
    d->op = (struct disk_op){.run = drops_run, .done = drops_done};
    disk_write(d->chunks->params.disk, DISK_CHUNKS, &d->op);
}

static void drops_done(struct disk_op *op, int status) {
    struct drops *d = (struct drops *)op;
    CHECK(status == 0 && d->count > 0);
    d->count = 0;
    if (!d->chunks->stopped) {
        drops_work(d);
    }
}

static struct drop *drops_find(const struct drops *d, const struct digest *digest) {
    struct drop *it;
    HASH_FIND(hh, d->waiting, digest, sizeof(*digest), it);
    return it;
}

bool drops_add(struct chunks *c, const struct digest *digest) {
    struct drops *d = c->drops;
    if (drops_find(d, digest)) {
        return true;
    }
    if (HASH_COUNT(d->waiting) >= DROPS_MAX) {
        return false;
    }
    struct drop *it = calloc(1, sizeof(*it));
    CHECK(it);
    it->digest = *digest;
    HASH_ADD(hh, d->waiting, digest, sizeof(it->digest), it);
    drops_work(d);
    return true;
}

bool drops_spare(struct chunks *c, const struct digest *digest) {
    struct drop *it = drops_find(c->drops, digest);
    if (it) {
        forget(c->drops, it);
    }
    return it != NULL;
}

bool drops_wait(const struct chunks *c) {
    return c->drops->waiting != NULL;
}

int drops_new(struct chunks *c) {
    c->drops = calloc(1, sizeof(*c->drops));
    if (!c->drops) {
        return ERR_NOMEM;
    }
    c->drops->chunks = c;
    return 0;
}

void drops_free(struct chunks *c) {
    while (c->drops && c->drops->waiting) {
        forget(c->drops, c->drops->waiting);
    }
    free(c->drops);
    c->drops = NULL;
}
