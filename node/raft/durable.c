/*
 * Tracks the durable prefix of the log. Batches are numbered and complete in order. Each pending batch is recorded as a
 * run (seq, last): the entries now in the log up to `last` are durable once batch seq is. Truncating the log also
 * truncates the runs, so a completed batch never vouches for entries that have replaced the ones it carried (an ABA
 * problem).
 */
#include <stdlib.h>
#include <string.h>

#include "node/raft/raft_internal.h"

#define RUNS_CAPACITY_MIN 8

void raft_durable_release(struct raft_durable *d) {
    free(d->runs);
    d->runs = NULL;
    d->count = d->capacity = 0;
}

static int durable_grow(struct raft_durable *d) {
    size_t capacity = d->capacity ? 2 * d->capacity : RUNS_CAPACITY_MIN;
    struct raft_run *runs = realloc(d->runs, capacity * sizeof(*runs));
    if (!runs) {
        return ERR_NOMEM;
    }
    d->runs = runs;
    d->capacity = capacity;
    return 0;
}

int raft_durable_note(struct raft_durable *d, uint64_t seq, uint64_t last) {
    CHECK(seq == d->seq);
    CHECK(d->count == 0 || d->runs[d->count - 1].seq < seq);
    CHECK(d->count == 0 || d->runs[d->count - 1].last <= last);
    if (d->count == RAFT_RUNS_MAX) { /* merging can delay a confirmation, but never advance it */
        d->runs[d->count - 1] = (struct raft_run){.seq = seq, .last = last};
        return 0;
    }
    if (d->count == d->capacity) {
        TRY(durable_grow(d));
    }
    d->runs[d->count++] = (struct raft_run){.seq = seq, .last = last};
    return 0;
}

void raft_durable_truncate(struct raft_durable *d, uint64_t last) {
    if (d->index > last) {
        d->index = last;
    }
    for (size_t i = d->count; i > 0 && d->runs[i - 1].last > last; i--) {
        d->runs[i - 1].last = last;
    }
}

void raft_durable_reset(struct raft_durable *d) {
    d->index = 0;
    d->count = 0;
}

void raft_durable_confirm(struct raft_durable *d, uint64_t seq) {
    CHECK(seq <= d->seq);
    if (seq <= d->done) {
        return;
    }
    d->done = seq;
    size_t n = 0;
    while (n < d->count && d->runs[n].seq <= seq) {
        if (d->runs[n].last > d->index) {
            d->index = d->runs[n].last;
        }
        n++;
    }
    d->count -= n;
    if (d->count > 0) {
        memmove(d->runs, d->runs + n, d->count * sizeof(*d->runs));
    } else {
        raft_durable_release(d); /* an idle group keeps no memory */
    }
}

bool raft_durable_hard(const struct raft_durable *d) {
    CHECK(d->hard_seq <= d->seq);
    return d->hard_seq <= d->done;
}
