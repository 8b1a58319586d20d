/*
 * Starts the chunks of large files in runs. References that are proposed in one turn of the loop share a sync of each
 * journal, and their chunks then share a commit. On a hard disk, those two cost as much as writing 10 MiB.
 *
 * Chunks wait only while others are under way, so the disks and links have work meanwhile.
 */
#ifndef SHOAL_CHUNKS_RUNS_INTERNAL_H
#define SHOAL_CHUNKS_RUNS_INTERNAL_H

#include <bsd/sys/queue.h>

#include "node/chunks/chunks.h"

#define RUN_CHUNKS 16
#define RUN_FILL_MS 40  /* the wait of a run that is already as large as the work before it */
#define RUN_WAIT_MS 250 /* the longest wait, because the chunks under way may be stuck */

/*
 * OUTSIDE ──runs_join──▶ WAITING ──`start`──▶ STARTED
 * OUTSIDE ──runs_ride──▶ RIDING ───`start`──▶ OUTSIDE
 * runs_leave returns to OUTSIDE from any state.
 */
enum run_state { RUN_OUTSIDE, RUN_WAITING, RUN_STARTED, RUN_RIDING };

struct run_member {
    TAILQ_ENTRY(run_member) link;
    enum run_state state;
    void (*start)(struct run_member *m); /* called from a timer; it may use the functions below */
};

struct chunk_runs {
    const struct chunks_params *params;
    struct timer timer; /* runs only while the queue has members */
    TAILQ_HEAD(, run_member) queue;
    uint32_t waiting, started;
    bool is_stopped;
};

/* It needs no release once all members have left. */
void runs_init(struct chunk_runs *r, const struct chunks_params *params);
/* Starts no more chunks. Members can then leave without the clock, which is gone when the node is freed. */
void runs_stop(struct chunk_runs *r);
void runs_join(struct chunk_runs *r, struct run_member *m);
/* For a proposal that nothing waits for. It shares the syncs of the next run, without counting as a chunk. */
void runs_ride(struct chunk_runs *r, struct run_member *m);
void runs_leave(struct chunk_runs *r, struct run_member *m);
/* Starts the waiting chunks at the end of this turn. */
void runs_flush(struct chunk_runs *r);

#endif
