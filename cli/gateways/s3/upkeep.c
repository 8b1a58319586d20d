/* Repeats the upkeep whenever the members change; see upkeep.h. */
#include "cli/gateways/s3/upkeep.h"

#include <poll.h>
#include <stdlib.h>

#include "cli/gateways/s3/auth/declarations.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/auth/upgrade.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/term/command.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/poller.h"

#define ROUND_MS 5000
#define ROUNDS_BEFORE_ADOPTION 3  /* The members that start at the same time record their declarations meanwhile. */
#define ROUNDS_BETWEEN_DATINGS 11 /* The search for an awaited bucket queries all arcs. */

struct s3_upkeep {
    struct shoal *shoal;
    struct sys_waker stop;
    pthread_t thread;
    uint64_t settled_epoch; /* of the member table; 0: work remains */
    unsigned early_rounds, rounds_until_dating;
    bool has_adopted;
};

static int read_epoch(struct shoal *shoal, uint64_t *out) {
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(shoal, false);
    const int rc = shoal_status_result(op, &swarm);
    *out = rc == 0 ? swarm->epoch : 0;
    shoal_op_free(op);
    return rc;
}

static int settle(struct s3_upkeep *u) {
    uint64_t epoch;
    bool is_due, waits;
    TRY(read_epoch(u->shoal, &epoch));
    TRY(s3_upgrade_is_due(u->shoal, &is_due));
    if (!is_due && epoch == u->settled_epoch) {
        return 0;
    }
    /* This is first, because it needs neither space nor all arcs. */
    const int ended = s3_end_undeclared(u->shoal, &waits);
    TRY(s3_upgrade_run(u->shoal));
    TRY(s3_reserve_absent_users(u->shoal));
    u->settled_epoch = ended == 0 && !waits ? epoch : 0;
    return ended;
}

static void adopt(struct s3_upkeep *u) {
    bool waits;
    if (u->early_rounds < ROUNDS_BEFORE_ADOPTION) {
        u->early_rounds++;
    } else if (!u->has_adopted && s3_adopt_unrecorded(u->shoal, &waits) == 0) {
        u->has_adopted = !waits;
    }
}

static void date_grants(struct s3_upkeep *u) {
    if (u->rounds_until_dating > 0) {
        u->rounds_until_dating--;
    } else if (s3_date_grants(u->shoal) == 0) {
        u->rounds_until_dating = ROUNDS_BETWEEN_DATINGS;
    }
}

/* The gateway itself reports an unavailable swarm, so a failed round is only repeated. */
static void *run_rounds(void *ctx) {
    struct s3_upkeep *u = ctx;
    struct pollfd stop = {.fd = u->stop.fd, .events = POLLIN};
    do {
        if (settle(u) == 0) {
            adopt(u);
            date_grants(u);
        }
    } while (poll(&stop, 1, ROUND_MS) <= 0);
    return NULL;
}

static void release(struct s3_upkeep *u) {
    shoal_close(u->shoal);
    sys_waker_close(&u->stop);
    free(u);
}

struct s3_upkeep *s3_upkeep_start(struct shoal *model) {
    struct s3_upkeep *u = calloc(1, sizeof(*u));
    CHECK(u);
    const bool is_open = sys_waker_open(&u->stop) && shoal_open_like(model, NULL, &u->shoal) == 0;
    if (is_open && shoal_set_interrupt(u->shoal, u->stop.fd) == 0 && cli_thread_start(&u->thread, run_rounds, u) == 0) {
        return u;
    }
    cli_error("cannot start the upkeep of the S3 keys: out of memory, threads or file descriptors");
    release(u);
    return NULL;
}

void s3_upkeep_stop(struct s3_upkeep *u) {
    if (!u) {
        return;
    }
    sys_waker_wake(&u->stop);
    CHECK(pthread_join(u->thread, NULL) == 0);
    release(u);
}
