/* A user saves a file, and shuts the laptop down. So a two-way sync that is stopped runs one more pass. */
#include <poll.h>

#include "cli/sync/watch/internal.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/system/poller.h"

#define DEADLINE_MS 3000

struct deadline {
    int interrupt_fd;
    struct sys_waker end; /* of the pass, whichever side ends it */
};

static void *await_deadline(void *ctx) {
    const struct deadline *deadline = ctx;
    struct pollfd fds[] = {{.fd = deadline->interrupt_fd, .events = POLLIN},
                           {.fd = deadline->end.fd, .events = POLLIN}};
    (void)poll(fds, COUNT_OF(fds), DEADLINE_MS);
    sys_waker_wake(&deadline->end);
    return NULL;
}

/* The next start finds whatever this leaves. */
void mirror_store_saves(struct mirror *mirror, int interrupt_fd) {
    struct deadline deadline = {.interrupt_fd = interrupt_fd};
    pthread_t thread;
    dirty_hurry(mirror_lock(mirror));
    pacing_hurry(&mirror->pacing);
    mirror_unlock(mirror);
    if (sys_waker_open(&deadline.end) && cli_thread_start(&thread, await_deadline, &deadline) == 0) {
        mirror_step(mirror, deadline.end.fd);
        sys_waker_wake(&deadline.end);
        CHECK(pthread_join(thread, NULL) == 0);
    }
    sys_waker_close(&deadline.end);
}
