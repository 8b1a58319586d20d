/* A swarm of three nodes with agents, and an operator who submits jobs and watches the pool. */
#ifndef SHOAL_JOB_FIXTURE_H
#define SHOAL_JOB_FIXTURE_H

#include "simnet/scenarios/fixture.h"
#include "simnet/swarm/agents.h"

struct job_fixture {
    struct script *script;
    struct sim_fixture *sim_fixture;
    struct sim_pool pool;
    struct sim_driver *client;
    struct client_op *watch;
    const struct jobs_pool *view;
    struct client_op *last; /* The operation of the last job_fixture_run. */
};

/* Creates the swarm, and waits until the first `started` agents have joined. */
struct job_fixture *job_fixture_new(struct script *s, uint32_t agents, uint32_t started);
void job_fixture_end(struct job_fixture *j);

struct client *job_fixture_client(struct job_fixture *j);
/* Waits for an operation and returns its status. The operation stays valid until the next call. */
int job_fixture_run(struct job_fixture *j, struct client_op *op);
/* These must succeed. A submission waits until the view has the job. */
struct sim_job *job_fixture_add(struct job_fixture *j, const struct sim_job *job);
void job_fixture_update(struct job_fixture *j, const struct sim_job *job);
void job_fixture_control(struct job_fixture *j, struct jobs_control_params params);
void job_fixture_join(struct job_fixture *j, uint32_t agent);

/* These look up a job or task in the view, and return a zeroed record if it is missing. */
const struct jobs_job *job_fixture_job(const struct job_fixture *j, const struct sim_job *job);
const struct jobs_task_record *job_fixture_task(const struct job_fixture *j, const struct sim_job *job, uint64_t task);
/*
 * These wait for a condition, and fail the script on timeout:
 * - finishes: the job has finished in this phase.
 * - starts: `count` attempts have started.
 * - serves: exactly `count` processes run, and all are ready instances of the latest generation.
 */
void job_fixture_finishes(struct job_fixture *j, const struct sim_job *job, enum jobs_phase phase);
void job_fixture_starts(struct job_fixture *j, const struct sim_job *job, uint32_t count);
void job_fixture_serves(struct job_fixture *j, const struct sim_job *job, uint32_t count);
/* The agent of the task's last attempt. */
struct sim_agent *job_fixture_agent(struct job_fixture *j, const struct sim_job *job, uint64_t task);

#endif
