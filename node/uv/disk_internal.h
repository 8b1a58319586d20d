/*
 * Internal definitions of the disk port. An operation passes between three kinds of thread, through queues:
 *
 *   loop ──disk_write, write_lazy, read_latest──▶ writer of the environment ──┐
 *    ▲   ──disk_read, disk_work, view_read──▶ pool ─────────────────────────────┤
 *    └──────── ran, done, by uv_async ◀── reported, finished ◀─────────────────┘
 *
 * A writer keeps its transaction open while that holds only lazy writes. It reports each operation to the loop once,
 * through `reported`: a lazy write or a disk_read_latest() when it has run, and a plain write when it is durable.
 * Operations behind a plain write are held back until then, so `reported` is in submission order. After the commit,
 * lazy writes also go into `finished`, for their `done`. An operation can be in both queues at once.
 *
 * Operations on the log and the metadata are short, and most cost less than waking a thread. The loop therefore wakes
 * threads for them only once per iteration.
 *
 * The comment on a field names the lock that protects it. "loop" means that only the loop thread uses it.
 */
#ifndef SHOAL_DISK_INTERNAL_H
#define SHOAL_DISK_INTERNAL_H

#include <stdatomic.h>
#include <stdbool.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/disk_waits.h"
#include "node/base/metrics.h"
#include "node/store/file_system.h"
#include "node/store/disk_budget.h"
#include "node/store/store.h"
#include "node/store/warm.h"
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
    uint64_t capacity;   /* constant: the disk's capacity at opening */
    uint64_t file_limit; /* constant */
    uint64_t device;     /* constant */
    char dir[PATH_SIZE]; /* constant */
    uv_thread_t thread;
    uv_mutex_t mutex;
    uv_cond_t wake;
    struct op_queue queue; /* mutex */
    bool urgent;           /* mutex; commit without waiting for more operations */
    bool stop;             /* mutex */
    struct {
        struct durations took;
        uint64_t bytes;
    } commits;                    /* mutex */
    _Atomic uint64_t total_bytes; /* of its file system */
    _Atomic uint64_t used_bytes;
    _Atomic uint64_t spare_bytes;
    _Atomic uint64_t free_bytes; /* of its file system */
    uv_mutex_t free_mutex;       /* the first writer's on a device guards updates of free_bytes for all on it */
    atomic_bool refusing;        /* the file system refused a write, whatever free space it reports */
    atomic_bool paused;          /* waiting for free space */
    atomic_bool lost;            /* files of the store were deleted or replaced */
    bool wake_due;               /* loop */
    /* Used only by the writer thread: */
    uint64_t refreshed_ns, probed_ns, inspected_ns;
    uint64_t give_back_ns; /* when the next step that returns space is due */
    bool gives_more;       /* more spare space is to be returned soon */
    bool maintains_more;   /* the last step on the chunk files found work */
    uint64_t maintain_ns;  /* when the next one is due */
    uint64_t txn_bytes_max;
    uint64_t committed_ns, commit_took_ns;
    uint64_t began_ns;       /* when the running operation began */
    uint64_t gather_ns;      /* how long to pause after the last commit */
    struct txn *txn;         /* the open transaction, or NULL */
    bool holds_plain;        /* the transaction contains a plain write */
    bool may_pause;          /* false while the store is being opened */
    bool refuses;            /* refusable operations fail without being run */
    bool was_urgent;         /* copy of `urgent` */
    uint64_t due_ns;         /* commit deadline of the first operation in `waiting` */
    struct op_queue run;     /* operations that have run but are not reported yet; by_ran */
    struct op_queue waiting; /* the lazy writes of the transaction */
    size_t waiting_count;
};

/* One queue of the pool. Lanes are served round-robin, so that a long queue does not delay the others. */
struct pool_lane {
    struct op_queue queue; /* pool_mutex */
    bool has_store;        /* constant; without one, operations run without a transaction */
    enum disk_env env;
    struct txn *view;        /* a view's transaction; NULL: begin one for each operation */
    bool busy;               /* pool_mutex; a view is read by one thread at a time */
    unsigned threads_max;    /* constant; 0: no limit */
    unsigned taken;          /* pool_mutex; threads running operations of this lane */
    uint64_t pushed, popped; /* pool_mutex; operations so far */
};

struct disk_view {
    struct disk *disk;
    bool open; /* loop */
    struct pool_lane *lane;
};

#define POOL_SPARE_THREADS 1 /* for the state, while chunk reads and work use all of theirs */
#define POOL_THREADS_MAX (UV_DISK_READ_THREADS_MAX + UV_DISK_WORK_THREADS_MAX + POOL_SPARE_THREADS)
#define LANE_WORK DISK_ENVS
#define LANE_VIEWS (DISK_ENVS + 1)
#define LANES (LANE_VIEWS + DISK_VIEWS_MAX)

struct disk {
    uv_loop_t *loop;
    uv_async_t async;
    uv_idle_t turn; /* active while there are threads to wake */
    char dir[PATH_SIZE];
    _Atomic uint64_t capacity;
    bool outgrown;        /* the maps limit the capacity */
    uint64_t file_system; /* see struct disk_space */
    uint64_t kernel;      /* likewise */
    struct disk_budget_maps maps;
    bool is_map_bound; /* address space is short, and the chunks must fit into one map */
    struct store *stores[DISK_ENVS];
    bool read_only[DISK_ENVS];
    bool waits_for_space, checks_in_background;
    struct store_report reports[DISK_ENVS]; /* from opening the stores */
    bool settled[DISK_ENVS];                /* loop: disk_settle() was called */
    enum disk_env opening;
    _Atomic uint64_t log_position;
    atomic_bool has_deleted_file;
    struct writer writers[DISK_ENVS];
    size_t writers_started;
    uv_thread_t checker; /* runs while disk_checking() */
    bool checker_started;
    struct warmer warmer; /* the opening's, and then the checker's */

    uv_thread_t pool[POOL_THREADS_MAX];
    size_t pool_started;
    uv_mutex_t pool_mutex;
    uv_cond_t pool_wake;
    struct pool_lane lanes[LANES]; /* pool_mutex */
    size_t lane_next;              /* pool_mutex */
    bool pool_stop;                /* pool_mutex */

    uv_mutex_t finished_mutex;
    struct op_queue reported; /* finished_mutex; by_ran: `ran` of lazy writes, `done` of a writer's other operations */
    struct op_queue finished; /* finished_mutex; delivered after `reported`: `done` of lazy and pool operations */
    int failure;              /* finished_mutex; the first fatal error */

    struct disk_view views[DISK_VIEWS_MAX]; /* loop, like all fields below */
    uint64_t unfinished;                    /* operations whose `done` has not been called yet */
    struct disk_waits waits[DISK_ENVS];
    unsigned unannounced_reads; /* DISK_META reads for which no thread was woken yet */
    bool failed;
    bool closing;
    unsigned open_handles; /* handles whose close callback is pending */
    bool stopped;
    void (*on_failed)(void *ctx, int status);
    void *on_failed_ctx;
    void (*on_closed)(void *ctx);
    void *on_closed_ctx;
    struct uv_disk_watcher watcher;
};

/* Each file calls only those listed before it. disk.c calls all of them. */

/* disk_op.c */
void ops_push(struct op_queue *q, struct disk_op *op);
struct disk_op *ops_pop(struct op_queue *q);
void ops_append(struct op_queue *q, struct op_queue *tail); /* leaves tail empty */
int op_run(struct txn *txn, struct disk_op *op);
/*
 * Account for the submission and completion of an operation, on the loop. op_ends() calls `done`. `env` is DISK_ENVS
 * for an operation without an environment.
 */
void op_begins(struct disk *d, struct disk_op *op, int env);
void op_ends(struct disk_op *op);
/* Wakes the threads that have new operations before the loop waits again. */
void disk_wake_soon(struct disk *d);
/* Pass results from any thread to the loop. finished_mutex is the innermost lock. */
void disk_finish(struct disk *d, struct op_queue *reported, struct op_queue *finished);
void disk_fail(struct disk *d, int status);

/* disk_writer.c */
uint64_t writer_free_bytes(const struct writer *w);
void writer_refresh(struct writer *w); /* measures the store's sizes and free space */
bool writer_pause(void *writer);       /* the callback of struct space_wait */
void writer_main(void *writer);
void writer_expedite(struct writer *w, bool stop); /* makes it commit at once, or exit if `stop` */

/* disk_pool.c */
int pool_start_threads(struct disk *d, const struct uv_disk_options *options); /* ERR_NOMEM */
void pool_stop(struct disk *d);

#endif
