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

enum jobs_action { JOBS_STOP, JOBS_REMOVE, JOBS_MOVE, JOBS_DRAIN, JOBS_RUN_NOW, JOBS_RESTART, JOBS_ADOPT };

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

/* ---- review.c ---- */

struct jobs_finding {
    char pool[JOBS_NAME_SIZE], name[JOBS_NAME_SIZE];
    enum jobs_kind kind;
    char reason[JOBS_MESSAGE_SIZE]; /* how it exceeds the rights; "" for a job without a known owner, which continues */
};

/* Stops the jobs of all pools that exceed the present rights of the client with this name, and finds those that need
 * rights and have no known owner. With NULL, it only finds the caller's jobs that a logout would stop. */
struct client_op *jobs_review(struct client *client, struct client_op *parent, const char *owner);
/* NULL past the last one. The list is complete when the operation has succeeded. */
const struct jobs_finding *jobs_review_finding(const struct client_op *op, size_t index);

/* ---- run_input.c ---- */

struct jobs_input_file {
    const char *path; /* below the input, if that is a directory, and otherwise "" */
    uint8_t version[16];
    uint32_t mode; /* this and the next two are set only below a directory */
    uint64_t size, mtime_ns;
};

/* Finds the versions that an input had at the first such call for this run of a periodic job. `files` is the job's
 * prefix. ERR_NOT_FOUND if the input had no file then, and ERR_STALE if a version of a directory is no longer kept. */
struct client_op *jobs_run_input(struct client *client, struct client_op *parent, const char *files, uint64_t run,
                                 const char *name);
/* After a success. Returns false at the end. The path lasts as long as the operation. */
bool jobs_run_input_next(struct client_op *op, struct jobs_input_file *out);

#endif
