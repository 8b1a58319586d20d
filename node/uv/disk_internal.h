/* What the files of the disk port share. Three kinds of thread touch an operation, each handing it on through one
 * queue:
 *
 *   loop ──disk_write, write_lazy, read_latest──▶ writer of the environment ──┐
 *    ▲  ──disk_read, disk_work, view_read──▶ pool ─────────────────────────────┤
 *    └──────── ran, done, by uv_async ◀── told, finished ◀─────────────────────┘
 *
 * A writer keeps its transaction open while nothing but lazy operations is in it. To the loop it tells of each
 * operation once (`told`): of a lazy one as soon as it has run, of a read_latest likewise, of a plain write once it is
 * durable; and what follows a plain write is told after it. So what is told comes in the order of the calls. The `done`
 * of lazy operations follows their commit, by way of `finished`. An operation may be on both ways at once.
 *
 * Operations on the log and the metadata are short, and waking a thread costs more than most of them. So the loop wakes
 * threads for these only once per turn.
 *
 * What a field is protected by is said beside it; "loop" means that only the loop thread touches it. */
#ifndef SHOAL_DISK_INTERNAL_H
#define SHOAL_DISK_INTERNAL_H

#include <stdatomic.h>
#include <stdbool.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/metrics.h"
#include "node/store/file_system.h"
#include "node/store/room.h"
#include "node/store/store.h"
#include "node/uv/uv_disk.h"

#define PATH_SIZE 4096

enum op_kind { OP_WRITE, OP_LAZY, OP_LATEST, OP_POOL };

struct op_queue {
    struct disk_op *first;
    struct disk_op *last;
    bool by_ran; /* constant; linked by next_ran instead of next */
};

struct writer {
    struct disk *disk;
    enum disk_env env;
    uint64_t capacity;      /* constant: that of the disk when it was opened */
    uint64_t txn_bytes_max; /* constant */
    uint64_t file_limit;    /* constant */
    uint64_t device;        /* constant */
    char dir[PATH_SIZE];    /* constant */
    uv_thread_t thread;
    uv_mutex_t mutex;
    uv_cond_t wake;
    struct op_queue queue; /* mutex */
    bool hurry;            /* mutex; nothing waits for company any more */
    bool stop;             /* mutex */
    struct {
        struct durations took;
        uint64_t bytes;
    } commits; /* mutex */
    _Atomic uint64_t used_bytes;
    _Atomic uint64_t spare_bytes;
    _Atomic uint64_t free_bytes; /* of its file system */
    uv_mutex_t free_mutex; /* that of the first writer on a device guards changes to the free_bytes of all on it */
    atomic_bool refusing;  /* the file system refused a write, whatever free space it reports */
    atomic_bool paused;    /* until the file system has space */
    atomic_bool lost;      /* files of the store are not in their place */
    bool wake_due;         /* loop */
    /* The writer thread alone: */
    uint64_t refreshed_ns, gave_back_ns, probed_ns;
    bool gives_more; /* back to the file system, soon */
    uint64_t committed_ns;
    uint64_t gather_ns;      /* how long to pause after the last commit */
    struct txn *txn;         /* open; or NULL */
    bool holds_plain;        /* the transaction */
    bool may_pause;          /* not while the store is being opened */
    bool refuses;            /* refusable operations fail without being run */
    bool hurried;            /* hurry, as last seen */
    uint64_t due_ns;         /* when the first of `waiting` has waited long enough */
    struct op_queue run;     /* not told yet; by_ran */
    struct op_queue waiting; /* lazy ones of the transaction */
    size_t waiting_count;
};

/* Where the pool finds work. Lanes take turns, so that none waits behind a long queue of another. */
struct pool_lane {
    struct op_queue queue; /* pool_mutex */
    bool has_store;        /* constant; without one, operations run without a transaction */
    enum disk_env env;
    struct txn *view; /* the transaction to use; NULL: begin one for each operation */
    bool busy;        /* pool_mutex; a view is read by one thread at a time */
    unsigned taken;   /* pool_mutex; threads that run something of it */
};

struct disk_view {
    struct disk *disk;
    bool open; /* loop */
    struct pool_lane *lane;
};

/* What an environment was asked for and has not given back. */
struct op_wait {
    uint64_t under_way;
    uint64_t since_ms; /* nothing has come back */
};

#define LANE_WORK DISK_ENVS
#define LANE_VIEWS (DISK_ENVS + 1)
#define LANES (LANE_VIEWS + DISK_VIEWS_MAX)

struct disk {
    uv_loop_t *loop;
    uv_async_t async;
    uv_idle_t turn; /* active while threads are to be woken */
    char dir[PATH_SIZE];
    uint64_t capacity;
    struct room_maps maps;
    struct store *stores[DISK_ENVS];
    bool read_only[DISK_ENVS];
    bool waits_for_space;
    struct store_report reports[DISK_ENVS]; /* of their openings */
    enum disk_env opening;
    _Atomic uint64_t log_position;
    struct writer writers[DISK_ENVS];
    size_t writers_started;

    uv_thread_t pool[UV_DISK_POOL_THREADS_MAX];
    size_t pool_started;
    unsigned pool_threads; /* constant */
    uv_mutex_t pool_mutex;
    uv_cond_t pool_wake;
    struct pool_lane lanes[LANES]; /* pool_mutex */
    size_t lane_next;              /* pool_mutex */
    bool pool_stop;                /* pool_mutex */

    uv_mutex_t finished_mutex;
    struct op_queue told;     /* finished_mutex; by_ran: `ran` of lazy operations, `done` of a writer's others */
    struct op_queue finished; /* finished_mutex; after those: `done` of lazy operations, and of the pool's */
    int failure;              /* finished_mutex: the error of the transaction that ended it all */

    struct disk_view views[DISK_VIEWS_MAX]; /* loop, and all below */
    uint64_t unfinished;                    /* submitted, and not yet on its way into `done` */
    struct op_wait waits[DISK_ENVS];
    unsigned unannounced_reads; /* of DISK_META: no thread was woken for them yet */
    bool failed;
    bool closing;
    unsigned open_handles; /* while they are being closed */
    bool stopped;
    void (*on_failed)(void *ctx, int status);
    void *on_failed_ctx;
    void (*on_closed)(void *ctx);
    void *on_closed_ctx;
};

/* Each file calls only those above it here; disk.c is on top of all. */

/* disk_op.c */
void ops_push(struct op_queue *q, struct disk_op *op);
struct disk_op *ops_pop(struct op_queue *q);
void ops_append(struct op_queue *q, struct op_queue *tail); /* leaves tail empty */
int op_run(struct txn *txn, struct disk_op *op);
/* On the loop: an operation is asked of an environment (DISK_ENVS: of none), and is given back. */
void op_begins(struct disk *d, struct disk_op *op, int env);
void op_ends(struct disk_op *op);
/* Wakes the threads that have new operations before the loop waits again. */
void disk_wake_soon(struct disk *d);
/* From any thread to the loop. finished_mutex is the innermost lock. */
void disk_finish(struct disk *d, struct op_queue *told, struct op_queue *finished);
void disk_fail(struct disk *d, int status);

/* disk_writer.c */
uint64_t writer_free_bytes(const struct writer *w);
void writer_refresh(struct writer *w); /* looks at the sizes of the environment */
bool writer_pause(void *writer);       /* of struct space_wait */
void writer_main(void *writer);
void writer_hurry(struct writer *w, bool stop); /* commits without company; or ends */

/* disk_pool.c */
void pool_main(void *disk);
void pool_stop(struct disk *d);

#endif
