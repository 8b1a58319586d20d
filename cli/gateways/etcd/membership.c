/* Keeps the gateway in the list of members, and the space configured for etcd's clients. Neither is needed to serve
 * requests, so a failure only leads to another attempt. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/etcd/internal.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/term/command.h"

#define MEMBER_TTL_MS 30000
#define INTERVAL_MS 5000
#define LEAVE_TIMEOUT_MS 1000
#define NEW_SPACE_QUOTA_BYTES ((uint64_t)64 << 20) /* of a space that a write has created */
#define QUOTA_BYTES ((uint64_t)2 << 30)            /* etcd's default */
#define HISTORY_BYTES ((uint64_t)512 << 20)

struct etcd_membership {
    struct etcd_task task;
    uv_timer_t timer;
    uint64_t lease; /* 0: the gateway is not registered */
    int status;
    struct etcd_commit commit;
    enum etcd_error logged;
    bool is_leaving;
    etcd_step *settled; /* is called after the first attempt, and then NULL */
};

static void attempt_due(uv_timer_t *timer);

static void attempt_ended(struct etcd_membership *membership) {
    etcd_step *settled = membership->settled;
    etcd_task_release(&membership->task);
    (void)uv_timer_start(&membership->timer, attempt_due, INTERVAL_MS, 0);
    membership->settled = NULL;
    if (settled) {
        settled(membership->task.gateway);
    }
}

static void attempt_failed(struct etcd_task *task, enum etcd_error error, const char *cause) {
    struct etcd_membership *membership = CONTAINER(task, struct etcd_membership, task);
    if (!etcd_error_is_transient(error) && error != membership->logged) {
        cli_error("etcd: cannot register as a member of the space: %s", cause ? cause : etcd_error_info(error)->text);
        membership->logged = error;
    }
    attempt_ended(membership);
}

static void member_registered(void *ctx) {
    struct etcd_membership *membership = ctx;
    membership->lease = membership->commit.revision;
    membership->logged = ETCD_OK;
    attempt_ended(membership);
}

static void space_configured(void *ctx) {
    struct etcd_membership *membership = ctx;
    struct etcd_task *task = &membership->task;
    if (membership->status == SHOAL_ERR_DENIED) {
        cli_error(
            "etcd: space %s keeps only 10 minutes of history, and this login cannot change that; as an admin, run "
            "'shoal space set %s size=2GiB history-size=512MiB history-age=forever history-changes=unlimited'",
            task->gateway->space, task->gateway->space);
    }
    const struct shoal_step steps[] = {
        {.kind = SHOAL_STEP_GRANT, .number = MEMBER_TTL_MS},
        {.kind = SHOAL_STEP_PUT,
         .key = http_arena_printf(&task->arena, ETCD_MEMBER_PREFIX "%016" PRIx64, task->gateway->member_id),
         .value = task->gateway->member,
         .value_size = strlen(task->gateway->member),
         .number = SHOAL_LEASE_NEW}};
    etcd_commit(task, steps, 2, &membership->commit, member_registered, membership);
}

/* A space keeps its own limits. */
static void space_ready(void *ctx) {
    struct etcd_membership *membership = ctx;
    struct etcd_task *task = &membership->task;
    const struct shoal_space *space;
    const int rc = shoal_space_next(task->op, &space);
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc < 0 && rc != SHOAL_ERR_NOT_FOUND) {
        etcd_task_fail_op(task, rc);
        return;
    }
    const bool is_configured = rc == 0 && space->has_history_settings;
    const bool has_quota = rc == 0 && space->quota_bytes != NEW_SPACE_QUOTA_BYTES;
    etcd_task_drop_op(task);
    if (is_configured) {
        space_configured(membership);
        return;
    }
    struct shoal_op *op = shoal_space_set(task->gateway->shoal, task->gateway->space,
                                          SHOAL_OPTIONS(shoal_space_options, .quota_bytes = has_quota ? 0 : QUOTA_BYTES,
                                                        .history_ms = SHOAL_FOREVER, .history_changes = SHOAL_FOREVER,
                                                        .history_bytes = HISTORY_BYTES));
    etcd_await(task, op, SHOAL_ERR_DENIED, &membership->status, space_configured, membership);
}

static void start_registration(struct etcd_membership *membership) {
    const struct etcd_gateway *gateway = membership->task.gateway;
    membership->lease = 0;
    membership->status = 0;
    etcd_task_follow(&membership->task, shoal_space_stat(gateway->shoal, gateway->space), space_ready, membership);
}

static void lease_renewed(void *ctx) {
    struct etcd_membership *membership = ctx;
    if (membership->status == SHOAL_ERR_EXPIRED) {
        start_registration(membership);
    } else {
        attempt_ended(membership);
    }
}

static void register_or_renew(struct etcd_membership *membership) {
    const struct etcd_gateway *gateway = membership->task.gateway;
    if (membership->lease == 0) {
        start_registration(membership);
        return;
    }
    struct shoal_op *op = shoal_lease_renew(gateway->shoal, gateway->space, membership->lease);
    etcd_await(&membership->task, op, SHOAL_ERR_EXPIRED, &membership->status, lease_renewed, membership);
}

static void revisions_raised(void *membership) {
    start_registration(membership); /* This write takes the space to a high revision. */
}

/* Clients that move here from an etcd ignore all changes until the revision passes the last one that they saw there. */
static void attempt_due(uv_timer_t *timer) {
    struct etcd_membership *membership = timer->data;
    const struct etcd_gateway *gateway = membership->task.gateway;
    if (gateway->revision > SHOAL_RAISED_REVISION) {
        register_or_renew(membership);
        return;
    }
    struct shoal_op *op = shoal_space_raise(gateway->shoal, gateway->space);
    etcd_await(&membership->task, op, 0, &membership->status, revisions_raised, membership);
}

struct etcd_membership *etcd_membership_open(struct etcd_gateway *gateway, etcd_step *settled) {
    struct etcd_membership *membership = calloc(1, sizeof(*membership));
    CHECK(membership);
    membership->settled = settled;
    etcd_task_init(&membership->task, gateway, attempt_failed);
    etcd_timer_init(gateway, &membership->timer, membership);
    (void)uv_timer_start(&membership->timer, attempt_due, 0, 0);
    return membership;
}

static void member_left(void *task) {
    etcd_task_release(task);
}

static void leaving_failed(struct etcd_task *task, enum etcd_error error, const char *cause) {
    (void)error, (void)cause; /* The lease expires by itself. */
    member_left(task);
}

bool etcd_membership_leave(struct etcd_membership *membership) {
    struct etcd_task *task = &membership->task;
    if (membership->is_leaving) {
        return !task->op;
    }
    membership->is_leaving = true;
    (void)uv_timer_stop(&membership->timer);
    etcd_task_release(task);
    if (membership->lease == 0) {
        return true;
    }
    task->failed = leaving_failed;
    task->timeout_ms = LEAVE_TIMEOUT_MS;
    const struct shoal_step revoke = {.kind = SHOAL_STEP_REVOKE, .number = membership->lease};
    etcd_commit(task, &revoke, 1, &membership->commit, member_left, task);
    return false;
}

void etcd_membership_close(struct etcd_membership *membership) {
    etcd_task_release(&membership->task);
    etcd_timer_close(&membership->timer);
}
