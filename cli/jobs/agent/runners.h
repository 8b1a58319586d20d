/* The agent's side of its runners: it starts, reuses, adopts and retires them. */
#ifndef SHOAL_JOB_RUNNERS_H
#define SHOAL_JOB_RUNNERS_H

#include <bsd/sys/queue.h>
#include <poll.h>

#include "cli/jobs/runner/slot.h"

struct runners {
    const struct site *site;
    int program_fd; /* from process_open_self() */
    struct shoal_op *membership;
    void (*ended)(struct runners *all, struct shoal_attempt *attempt, const struct slot_end *end);
    LIST_HEAD(, runner_handle) list;
    size_t count;
    uint64_t deadline_at_ms;
};

/* Attends to the runners that an earlier agent has left, and ends the processes of dead ones. Sets `deadline_at_ms`.
 * Returns false if a dead one may have had an attempt: the earlier lease must then not continue. */
bool runners_recover(struct runners *all);
/* Passes their attempts to the library, and returns the number. Call it right after `membership` is set. */
size_t runners_adopt(struct runners *all);
/* Returns false with the attempt's end if no runner has taken it. */
bool runners_start(struct runners *all, struct shoal_attempt *attempt, struct slot_end *out);
void runners_stop(const struct shoal_attempt *attempt, int reason, uint64_t grace_ms);
void runners_set_deadline(struct runners *all, uint64_t deadline_at_ms);
/* Retires idle runners and replaces dead ones. Returns the time of the next call. */
uint64_t runners_step(struct runners *all);
/* Both take `count` entries. The second reads the reports, and calls `ended`. */
void runners_poll_fds(const struct runners *all, struct pollfd *out);
void runners_take_reports(struct runners *all, const struct pollfd *fds);
/* Retires all, after the agent has left its pool. */
void runners_retire(struct runners *all);
/* Leaves the remaining runners to the next agent. */
void runners_release(struct runners *all);

#endif
