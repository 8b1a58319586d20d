/* The health checks of a running attempt, and its entry in the service registry. */
#include "cli/jobs/runner/instance.h"

#include <stdio.h>

#include "cli/jobs/polled.h"
#include "crypto/minmax.h"

#define INFO_PASSING "{\"state\":\"passing\",\"weight\":1,\"tags\":[]}"
#define INFO_CRITICAL "{\"state\":\"critical\",\"weight\":1,\"tags\":[]}"
#define REGISTRATION_TTL_MS 10000
#define REGISTER_RETRY_MS 1000
#define UNCHECKED_UPTIME_MS 1000
#define FIRST_CHECK_MS 50
#define CHECK_TIMEOUT_MIN_MS 2000
#define FAILURES_UNTIL_CRITICAL 2
#define FAILURES_UNTIL_RESTART 30
#define START_PERIOD_MS 300000 /* the least time for passing the first check */
#define REASON_AFTER_MS 2000   /* since the start, when most services fail their first checks */
#define REASON_EVERY_MS 10000  /* because each new reason is a write to the pool */
#define LEAVE_TIMEOUT_MS 3000
#define LEAVE_LINGER_MS 500

void instance_init(struct job_instance *i, struct shoal *shoal, const struct shoal_job_spec *spec,
                   const struct job_settings *settings, const struct launch *launch) {
    const uint64_t now_ms = shoal_now_ms();
    *i = (struct job_instance){.shoal = shoal,
                               .settings = settings,
                               .service = spec->kind == SHOAL_SERVICE && launch->first_port != 0 ? spec->name : NULL,
                               .confinement = launch->confinement,
                               .started_ms = now_ms,
                               .reason_at_ms = now_ms + REASON_AFTER_MS,
                               .check_at_ms = now_ms + (settings->check ? FIRST_CHECK_MS : UNCHECKED_UPTIME_MS)};
    i->confinement.shares_cgroup = true;
    (void)snprintf(i->address, sizeof(i->address), "%s:%u", launch->workspace->site->host, launch->first_port);

    const char *path = NULL;
    if (settings->check) {
        path = job_check_path(settings->check);
    }
    if (path) {
        (void)snprintf(i->check_text, sizeof(i->check_text), "http://%s%s", i->address, path);
    } else if (settings->check) {
        (void)snprintf(i->check_text, sizeof(i->check_text), "%s", settings->check);
    }
}

void instance_release(struct job_instance *i) {
    health_check_cancel(&i->check);
    shoal_op_free(i->registration);
    i->registration = NULL;
}

void instance_poll_fds(const struct job_instance *i, struct pollfd out[INSTANCE_FDS]) {
    out[0] = (struct pollfd){.fd = i->check.running ? i->check.supervisor.fd : -1, .events = POLLIN};
    out[1] = (struct pollfd){.fd = i->check.running ? i->check.output_fd : -1, .events = POLLIN};
}

/* Checks are frequent at first, so that a quick start is noticed quickly. */
static void check_finished(struct job_instance *i) {
    const uint64_t now_ms = shoal_now_ms();
    const uint64_t every_ms = i->settings->check_every_ms;

    if (i->check.passed) {
        i->failures = 0;
        i->healthy = true;
        i->passed_ms = now_ms;
    } else {
        i->failures++;
        if (i->failures >= FAILURES_UNTIL_CRITICAL) {
            i->healthy = false;
        }
    }

    const bool starting = i->passed_ms == 0;
    i->check_at_ms = now_ms + (starting ? earlier_ms(every_ms, (now_ms - i->started_ms) / 2) : every_ms);
    i->hopeless = i->failures >= FAILURES_UNTIL_RESTART && (!starting || now_ms - i->started_ms >= START_PERIOD_MS);
    if (i->healthy) {
        i->reason[0] = '\0';
        i->reason_at_ms = 0;
    } else if (now_ms >= i->reason_at_ms) {
        (void)job_fail(i->reason, "%s", i->check.reason);
        i->reason_at_ms = now_ms + REASON_EVERY_MS;
    }
}

static uint64_t step_check(struct job_instance *i) {
    const uint64_t every_ms = i->settings->check_every_ms;
    if (i->check.running) {
        if (health_check_poll(&i->check, -1, 0)) {
            check_finished(i);
        }
    }

    const bool is_due = !i->check.running && shoal_now_ms() >= i->check_at_ms;
    if (is_due && !i->settings->check) {
        i->healthy = true;
        i->check_at_ms = SHOAL_FOREVER;
    } else if (is_due) {
        health_check_start(&i->check,
                           &(const struct health_check_params){.check = i->check_text,
                                                               .address = i->address,
                                                               .timeout_ms = MAX(every_ms, CHECK_TIMEOUT_MIN_MS),
                                                               .confinement = &i->confinement});
        if (!i->check.running) {
            check_finished(i);
        }
    }
    return i->check.running ? SHOAL_FOREVER : i->check_at_ms;
}

static uint64_t step_registration(struct job_instance *i) {
    const struct shoal_registration *state;
    if (!i->registration && i->healthy && shoal_now_ms() >= i->register_at_ms) {
        i->registration =
            polled(shoal_service_register(i->shoal, i->service, i->address,
                                          SHOAL_OPTIONS(shoal_service_options, .info = INFO_PASSING,
                                                        .ttl_ms = REGISTRATION_TTL_MS, .persistent = true)));
        i->listed_healthy = true;
        i->register_at_ms = shoal_now_ms() + REGISTER_RETRY_MS;
    }
    if (i->registration && i->listed_healthy != i->healthy) {
        i->listed_healthy = i->healthy;
        (void)shoal_service_update(i->registration, i->healthy ? INFO_PASSING : INFO_CRITICAL);
    }

    const int rc = shoal_service_state(i->registration, &state);
    i->ready = rc == 0 && i->healthy && (state->published || i->ready);
    if (rc < 0) {
        shoal_op_free(i->registration);
        i->registration = NULL;
    }
    return !i->registration && i->healthy ? i->register_at_ms : SHOAL_FOREVER;
}

uint64_t instance_step(struct job_instance *i) {
    if (i->leaving && i->registration) {
        if (shoal_service_leave(i->registration) != SHOAL_PENDING) {
            instance_release(i);
            i->left_at_ms = shoal_now_ms() + LEAVE_LINGER_MS;
        }
    }
    if (i->leaving) {
        if (instance_has_left(i)) {
            return SHOAL_FOREVER;
        }
        return i->left_at_ms;
    }

    const uint64_t check_ms = step_check(i);
    if (!i->service) {
        i->ready = i->healthy;
        return check_ms;
    }
    const uint64_t registration_ms = step_registration(i);
    return earlier_ms(check_ms, registration_ms);
}

void instance_leave(struct job_instance *i) {
    if (!i->leaving) {
        health_check_cancel(&i->check);
        i->leaving = true;
        i->ready = false;
        if (i->registration) {
            i->left_at_ms = shoal_now_ms() + LEAVE_TIMEOUT_MS;
        } else {
            i->left_at_ms = 0;
        }
    }
}

bool instance_has_left(const struct job_instance *i) {
    return i->leaving && shoal_now_ms() >= i->left_at_ms;
}
