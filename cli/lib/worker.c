/* Runs a task of the core on a thread of its own. A task takes milliseconds, so a pool would save nothing. */
#include <stdlib.h>

#include "cli/lib/files_internal.h"
#include "crypto/check.h"
#include "node/system/threads.h"

struct worker_task {
    pthread_t thread;
    void (*run)(void *arg);
    void *arg;
};

static void *task_main(void *task) {
    const struct worker_task *t = task;
    t->run(t->arg);
    return NULL;
}

static void *task_start(void (*run)(void *arg), void *arg) {
    struct worker_task *t = malloc(sizeof(*t));
    if (!t) {
        return NULL;
    }
    *t = (struct worker_task){.run = run, .arg = arg};
    if (!sys_thread_start(&t->thread, task_main, t)) {
        free(t);
        return NULL;
    }
    return t;
}

static void task_wait(void *task) {
    struct worker_task *t = task;
    CHECK(pthread_join(t->thread, NULL) == 0);
    free(t);
}

const struct client_worker lib_threaded_worker = {.start = task_start, .wait = task_wait};
