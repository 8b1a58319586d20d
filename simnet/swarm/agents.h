/*
 * Simulated machines that run the shipped agent (cli/jobs/scheduler), and the simulated processes of its attempts. As
 * on a real machine, a supervisor kills fenced processes at the agent's deadline, even if the agent is suspended or
 * dead. A process exits with status 0 when it is signalled to stop, as many programs do. A violation fails the swarm.
 */
#ifndef SHOAL_SIM_AGENTS_H
#define SHOAL_SIM_AGENTS_H

#include "cli/jobs/scheduler/agent.h"
#include "cli/jobs/scheduler/control.h"
#include "simnet/judges/attempts.h"
#include "simnet/swarm/swarm.h"

#define SIM_POOL "sim"
#define SIM_INPUT_MEMBER "data"
#define SIM_JOBS_MAX 1100

/* A job, and the behaviour of its processes. Zero is the default of every member. */
struct sim_job {
    char name[JOBS_NAME_SIZE];
    enum jobs_kind kind;
    uint32_t count, tries; /* A batch with a count has items. */
    bool movable, exclusive, attached, has_output, all;
    const char *input;  /* It follows this name. A directory holds the file SIM_INPUT_MEMBER. */
    bool shares_output; /* With `has_output`: each task writes the output of task 0, as a file of a directory. */
    const char *schedule, *label;
    uint64_t cpu_milli, lifetime_ms;
    const char *version, *setting; /* Without a version, each submission differs from the last. */
    uint64_t healthy_ms;
    uint64_t ahead_ms;       /* The error of the submitter's clock. */
    uint64_t run_ms;         /* A process ends within 10 % of this time, or never if 0. */
    uint32_t failures;       /* This many first attempts of each task fail. */
    uint32_t fails_on;       /* Every attempt on the agent with this number fails. */
    const char *bad_version; /* Its processes exit with `bad_status` after `bad_ms`. */
    int bad_status;
    uint64_t bad_ms;
    bool needs_lock; /* A process fails beside another one on the same agent. */
    bool is_broken;  /* Its processes never become ready. */
    struct judged_job judged;
    uint32_t ready_min; /* The fewest ready processes since this was set. */
};

struct sim_agent {
    struct sim_pool *pool;
    uint32_t number; /* From 1. The agent's name is "a" and this number. */
    uint32_t hosts[3], host_count;
    const char *machine, *label;
    uint64_t cpu_milli, ttl_ms;
    int64_t wall_off_ms;
    struct sim_driver *driver; /* NULL while it is down. */
    struct client_op *op;
    struct buf marks;
    uint64_t resumes_us, nap_max_ms;
    uint64_t lease, deadline_ms;
    bool joined;
    bool is_full; /* Its disk is full, so it starts nothing, and reports a fault after the first failure. */
    uint32_t started;
    struct event work, deadline, nap;
    LIST_HEAD(, sim_process) processes, results; /* The latter have ended, and may not be committed yet. */
};

struct sim_pool {
    struct swarm *swarm;
    struct prng prng;
    struct identity signer;
    struct sim_agent *agents;
    uint32_t agent_count;
    struct sim_job jobs[SIM_JOBS_MAX];
    uint32_t job_count;
};

/* The agents are down. Each has 2 CPUs, a lease of 4 seconds and one node. */
void sim_pool_init(struct sim_pool *pool, struct swarm *w, uint32_t agent_count);
/* Ends all agents and processes. It may be called twice. */
void sim_pool_release(struct sim_pool *pool);
struct sim_job *sim_pool_add(struct sim_pool *pool, const struct sim_job *job);
/* `signer` is NULL for the key that the agents trust. */
struct client_op *sim_pool_submit(struct sim_pool *pool, struct client *c, const struct sim_job *job,
                                  const struct identity *signer);
/* Reads the output of a task, and fails the swarm if it is wrong. sim_output_check returns 0, CLIENT_PENDING
 * or the error of the request, such as ERR_NOT_FOUND. */
struct client_op *sim_output_read(struct client *c, const struct sim_job *job, uint64_t task);
int sim_output_check(struct sim_pool *pool, struct client_op *read, const struct sim_job *job, uint64_t task);

/* Replaces the job's input. sim_input_stored takes the put after its success. */
struct client_op *sim_input_put(struct sim_pool *pool, struct client *c, const struct sim_job *job);
void sim_input_stored(struct sim_pool *pool, struct client_op *put, struct sim_job *job);

/* A start first kills the processes of an earlier run, and ends that run. */
void sim_agent_start(struct sim_agent *a);
void sim_agent_crash(struct sim_agent *a);   /* Crashes the whole machine. */
void sim_agent_restart(struct sim_agent *a); /* Crashes only the agent. The next run adopts its processes. */
void sim_agent_repair(struct sim_agent *a);  /* Clears `is_full` and the fault. */
void sim_agent_suspend(struct sim_agent *a, uint64_t ms);
/* Repeatedly suspends the agent for up to `nap_max_ms`, as on a busy machine, until its next crash. */
void sim_agent_slow_down(struct sim_agent *a, uint64_t nap_max_ms);
void sim_agent_leave(struct sim_agent *a, uint64_t wait_ms);

#endif
