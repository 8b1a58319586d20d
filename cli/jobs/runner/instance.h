/* The health checks and the service registration of a running attempt. See polled.h.
 *
 * An instance is listed once it is first healthy. Without a check, it is healthy when it has run for a second. */
#ifndef SHOAL_JOB_INSTANCE_H
#define SHOAL_JOB_INSTANCE_H

#include <poll.h>

#include "cli/coord/health_check.h"
#include "cli/jobs/runner/launch.h"

#define INSTANCE_FDS 2

struct job_instance {
    struct shoal *shoal;
    const struct job_settings *settings;
    const char *service; /* its name in service discovery, or NULL */
    char address[HEALTH_ADDRESS_MAX], check_text[JOB_CHECK_MAX + HEALTH_ADDRESS_MAX + 8];
    struct confinement confinement;
    struct health_check check;
    uint64_t started_ms, check_at_ms, passed_ms, register_at_ms, left_at_ms, reason_at_ms;
    unsigned failures; /* of consecutive checks */
    bool healthy, listed_healthy, leaving;
    struct shoal_op *registration;

    bool ready;                    /* it is healthy and listed */
    char reason[JOB_MESSAGE_SIZE]; /* why it is not healthy, or "" */
    bool hopeless;                 /* it has failed its check for so long that it must be restarted; see check.reason */
};

void instance_init(struct job_instance *i, struct shoal *shoal, const struct shoal_job_spec *spec,
                   const struct job_settings *settings, const struct launch *launch);
void instance_release(struct job_instance *i);
uint64_t instance_step(struct job_instance *i);
void instance_poll_fds(const struct job_instance *i, struct pollfd out[INSTANCE_FDS]);
/* Ends the checks and starts to leave service discovery. */
void instance_leave(struct job_instance *i);
/* Whether it has left, and clients that resolved it just before have had time to connect; or whether that has taken
 * too long. */
bool instance_has_left(const struct job_instance *i);

#endif
