/* The operations of a submitter. Each constructor copies its arguments and returns NULL if memory runs out. */
#ifndef SHOAL_JOBS_CONTROL_H
#define SHOAL_JOBS_CONTROL_H

#include "cli/jobs/scheduler/pool.h"

#define JOBS_OWNER_TTL_MS 15000

struct jobs_submit_params {
    /* The submission sets the swarm, the id, the generation, the targets and the size and digest of the list. `list`
     * is the whole list, of any size. */
    const struct jobs_spec *spec;
    const struct identity *signer;
    bool all;            /* one task on each selected agent that is not draining */
    uint64_t healthy_ms; /* guards the update of a service that works, unless it is 0; see update.c */
};

struct jobs_submission {
    uint64_t id, generation, revision;
    uint32_t count;
    bool updated;
    bool unchanged;  /* the job was there already, and keeps its generation */
    bool guarded;    /* the update waits for healthy instances */
    bool rolls_back; /* and has a fallback */
    struct jobs_path files;
};

/* It notifies when the job is stored. It then finishes, unless the job is attached to it. */
struct client_op *jobs_submit(struct client *client, struct client_op *parent, const struct jobs_submit_params *params);
const struct jobs_submission *jobs_submission(const struct client_op *op); /* NULL until the job is stored */

enum jobs_action { JOBS_STOP, JOBS_REMOVE, JOBS_MOVE, JOBS_DRAIN, JOBS_RUN_NOW, JOBS_RESTART };

struct jobs_control_params {
    enum jobs_action action;
    const char *pool;
    const char *name; /* of the job, or for JOBS_DRAIN of the agent */
    uint64_t task;    /* JOBS_MOVE */
    const char *to;   /* JOBS_MOVE; NULL: any other agent */
    enum jobs_drain drain;
    const struct identity *signer; /* JOBS_RUN_NOW and JOBS_RESTART; it may be NULL */
};

/* It finishes when the request is stored, and JOBS_REMOVE when the job has stopped and is gone. */
struct client_op *jobs_control(struct client *client, struct client_op *parent,
                               const struct jobs_control_params *params);

#endif
