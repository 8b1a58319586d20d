/* Simulated applications on the shipped client (cli/lib/core). A task runs one operation at a time, with pauses between
 * them. Several tasks share a process, which has one client, so their requests share its connections.
 *
 * A process uses one host or several, and may treat some as nodes of release 361ed56. It crashes, is suspended and
 * loses connections. Each task and each process has its own random stream. */
#ifndef SHOAL_SIM_TASK_H
#define SHOAL_SIM_TASK_H

#include "cli/lib/core/files/keyring.h"
#include "simnet/swarm/swarm.h"

#define TASK_PROCESSES 5 /* The last one runs only the unreliable tasks. */

struct task;
struct task_group;

struct task_type {
    /* Returns the next operation, or NULL to pause again. */
    struct client_op *(*start)(struct task *t, struct client *c);
    void (*progress)(struct task *t); /* Optional. The operation has made progress or ended. */
    void (*timer)(struct task *t);    /* Optional. See task_set_timer. */
    /* The operation is freed afterwards. After a crash or task_abandon, `op` is NULL and the status is ERR_UNSURE. */
    void (*ended)(struct task *t, int status);
    uint64_t pause_us; /* Mean pause between operations. */
    bool background;   /* It continues after its group has stopped. */
    bool unreliable;   /* Its process loses many responses, and fails over between three nodes. */
};

struct task_process {
    struct task_pool *pool;
    struct prng prng;
    struct sim_driver *driver;
    const struct client_keyring *keyring; /* May be NULL. */
    uint32_t hosts[3], host_count;
    struct event fault;
    uint64_t resumes_us;
    uint32_t starts; /* A crash frees all operations of the process, and starts it again. */
    SLIST_HEAD(, task) tasks;
};

struct task_pool {
    struct swarm *swarm;
    bool faulty; /* Its processes have faults. */
    uint64_t fault_gap_us;
    struct task_process processes[TASK_PROCESSES];
};

/* The first member of each task's struct. */
struct task {
    const struct task_type *type;
    struct task_group *group;
    struct task_process *process;
    uint32_t number; /* From 0, within its group. */
    struct prng prng;
    struct client_op *op; /* NULL during a pause. */
    struct event timer;
    SLIST_ENTRY(task) link;
};

/* A workload with its checker. */
struct task_group_type {
    const char *name;
    size_t size;                       /* Of its struct, which begins with a struct task_group. */
    uint32_t chance;                   /* Chance, in millionths, that a seed runs it. */
    void (*init)(struct task_group *); /* Adds its tasks. */
    /* The rest is optional. `awaited` returns the condition that a stopped workload still waits for, or NULL. */
    const char *(*awaited)(const struct task_group *);
    void (*check)(struct task_group *); /* The final check, which may call task_group_fail. */
    void (*release)(struct task_group *);
};

struct task_group {
    const struct task_group_type *type;
    struct task_pool *pool;
    struct prng prng;
    bool working;
    uint32_t task_count;
    uint32_t busy;      /* Tasks with an operation, excluding background tasks. */
    uint64_t completed; /* Grants, transactions or deliveries. */
};

void task_pool_init(struct task_pool *pool, struct swarm *w);
void task_pool_start(struct task_pool *pool);
/* Ends the faults with a last suspension, so that the final checks find clients that have lost their leases. */
void task_pool_heal(struct task_pool *pool);
/* Ends all processes, and calls no task. */
void task_pool_stop(struct task_pool *pool);

void task_add(struct task_group *g, struct task *t, const struct task_type *type);
void task_add_to(struct task_group *g, struct task *t, const struct task_type *type, uint32_t process);
/* Fails the run. */
void task_group_fail(struct task_group *g, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Fails the run unless a fault can explain this error of the task's operation. */
void task_expect_fault(struct task *t, int status);

uint64_t task_now_us(const struct task *t);
/* Calls the type's `timer` after this time, unless the operation has ended. */
void task_set_timer(struct task *t, uint64_t after_us);
/* Suspends the task's process, unless the faults have ended. */
void task_suspend(struct task *t, uint64_t for_us);
/* Frees the unfinished operation. */
void task_abandon(struct task *t);
uint64_t task_draw_ttl_ms(struct task *t);
int64_t task_parse_number(struct space_bytes decimal);

#endif
