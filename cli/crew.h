/* Many files at once: workers, each with a connection to the node of its own, take what is to be done from a line. */
#ifndef SHOAL_CREW_H
#define SHOAL_CREW_H

#include <pthread.h>

#include "cli/local.h"

#define CREW_WORKERS 128 /* at most: the more files are in flight, the more of them share one sync */
#define CREW_LINE 1024

struct crew_worker {
    struct crew *crew;
    pthread_t thread;
    struct local local;
    uint8_t *block; /* LOCAL_BLOCK */
};

struct crew_params {
    const char *command; /* its name */
    const char *dir;     /* of the node */
    int interrupt_fd;    /* as in struct local */
    /* Does a job, and frees it: an exit code of cli.h. Complains. */
    int (*work)(void *ctx, struct crew_worker *w, void *job);
    void (*drop)(void *job); /* frees one that is not done any more */
    void *ctx;
};

struct crew {
    struct crew_params params;
    pthread_mutex_t lock;
    pthread_cond_t has_job, has_room;
    void *line[CREW_LINE];
    uint32_t first, count;
    bool over;   /* nothing more comes */
    int gave_up; /* there is no node to work with, or the user has interrupted: the exit code */
    uint64_t failed;
    uint32_t worker_count, workers_max;
    struct crew_worker workers[CREW_WORKERS];
};

void crew_start(struct crew *c, const struct crew_params *params);
/* Waits while the line is full. False: they have given up, and the job was dropped. */
bool crew_give(struct crew *c, void *job);
/* Everything is done: CLI_DONE, CLI_FAILED when something failed, or why they gave up. */
int crew_end(struct crew *c);

#endif
