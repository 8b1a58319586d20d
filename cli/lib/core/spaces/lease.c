/* Renews a lease, once or for as long as its holder lives. */
#include "cli/lib/core/spaces/lease.h"

#include <inttypes.h>
#include <stdio.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/spaces/spaces_internal.h"
#include "crypto/minmax.h"

#define RENEW_MS_MAX 60000 /* between renewals, because only a renewal notices that the key was removed */
#define FAILOVER_SHARE 6   /* a request fails over after this fraction of the lease, */
#define FAILOVER_MS 2000   /* or after this time */

uint64_t client_lease_due_ms(uint64_t renewed_ms, uint64_t ttl_ms) {
    CHECK(ttl_ms >= CLIENT_RENEWALS);
    const uint64_t every_ms = earlier_ms(ttl_ms / CLIENT_RENEWALS, RENEW_MS_MAX);
    return (renewed_ms / every_ms + 1) * every_ms;
}

struct client_timeouts client_lease_timeouts(uint64_t ttl_ms) {
    return (struct client_timeouts){.failover_ms = earlier_ms(ttl_ms / FAILOVER_SHARE, FAILOVER_MS)};
}

bool client_lease_check_ttl(struct client_op *op, uint64_t ttl_ms) {
    if (ttl_ms < LEASE_LEAST_MS || ttl_ms > (uint64_t)LEASE_MOST_MS) {
        client_op_fail(op, ERR_INVALID, "invalid TTL of %" PRIu64 " ms: a lease lasts from 2 seconds to 24 hours",
                       ttl_ms);
    }
    return op->status == CLIENT_PENDING;
}

/* The lease, and the key that must have it. */
struct lease_target {
    char space[CLIENT_SPACE_SIZE];
    uint64_t lease;
    char key[SPACE_KEY_MAX + 1]; /* "": none */
};

static bool target_init(struct client_op *op, const char *space, uint64_t lease, const char *key,
                        struct lease_target *out) {
    out->lease = lease;
    if (!client_space_name(op, "", space, out->space)) {
        return false;
    }
    const int key_size = snprintf(out->key, sizeof(out->key), "%s", key ? key : "");
    if (lease == 0 || key_size > SPACE_KEY_MAX) {
        client_op_fail(op, ERR_INVALID, "%s: the lease is 0, or its key is too long", space);
    }
    return op->status == CLIENT_PENDING;
}

/* ---- one renewal ------------------------------------------------------------------------------------------------ */

/* The node's own replica usually shows the key. The leader is read only to confirm that the key is gone. A second
 * renewal then shows whether another client has removed it, or the lease has expired since the first one. */
enum renewal_state { RENEWAL_RENEWING, RENEWAL_READING_REPLICA, RENEWAL_READING_LEADER, RENEWAL_CONFIRMING };

struct lease_renewal {
    struct client_op op;
    enum renewal_state state;
    struct lease_target target;
    struct client_timeouts timeouts;
    int missing_key_status;
    struct client_op *request;
};

static void send_renewal(struct lease_renewal *r, enum renewal_state state) {
    const struct client_message request = {
        .kind = CLIENT_RENEW, .u.space = {.name = space_text_from(r->target.space), .lease = r->target.lease}};
    const struct client_call_params params = {.request = &request,
                                              .verb = "renew",
                                              .idle_timeout_ms = r->timeouts.idle_timeout_ms,
                                              .failover_ms = r->timeouts.failover_ms,
                                              .retry_ms = r->timeouts.retry_ms};
    r->state = state;
    (void)client_op_replace(&r->op, &r->request, client_call(r->op.client, &r->op, &params));
}

static void read_key(struct lease_renewal *r, enum renewal_state state) {
    const struct client_keys_params params = {.space = r->target.space,
                                              .keys.key = space_text_from(r->target.key),
                                              .stale = state == RENEWAL_READING_REPLICA,
                                              .missing = CLIENT_KEYS_NEED_NOTHING,
                                              .timeouts = r->timeouts};
    r->state = state;
    (void)client_op_replace(&r->op, &r->request, client_keys(r->op.client, &r->op, &params));
}

static void check_key(struct lease_renewal *r) {
    struct space_row row;
    int rc = client_keys_next(r->request, &row);
    if (rc == CLIENT_PENDING) {
        return;
    }

    if (rc == 0 && row.lease == r->target.lease) {
        client_op_finish(&r->op);
    } else if (r->state == RENEWAL_READING_REPLICA) {
        read_key(r, RENEWAL_READING_LEADER);
    } else if (rc < 0) {
        client_op_fail_as(&r->op, r->request);
    } else {
        send_renewal(r, RENEWAL_CONFIRMING);
    }
}

static void renewal_accepted(struct lease_renewal *r) {
    if (r->state == RENEWAL_CONFIRMING) {
        client_op_fail(&r->op, r->missing_key_status, "%s: another client removed or replaced the key %s",
                       r->target.space, r->target.key);
    } else if (r->target.key[0] != '\0') {
        read_key(r, RENEWAL_READING_REPLICA);
    } else {
        client_op_finish(&r->op);
    }
}

static void renewal_step(struct client_op *op) {
    struct lease_renewal *r = (struct lease_renewal *)op;
    if (r->state == RENEWAL_READING_REPLICA || r->state == RENEWAL_READING_LEADER) {
        check_key(r);
    } else if (client_op_await(op, r->request)) {
        renewal_accepted(r);
    }
}

struct client_op *client_lease_renew(struct client *client, struct client_op *parent,
                                     const struct client_renew_params *params) {
    static const struct client_op_type type = {.step = renewal_step};
    struct lease_renewal *r = client_op_new(client, parent, &type, sizeof(*r));
    if (!r) {
        return NULL;
    }
    if (!target_init(&r->op, params->space, params->lease, params->key, &r->target)) {
        return &r->op;
    }
    r->timeouts = params->timeouts;
    r->missing_key_status = params->ends_with_key ? ERR_EXPIRED : ERR_NOT_FOUND;
    send_renewal(r, RENEWAL_RENEWING);
    return &r->op;
}

/* ---- keep-alive ------------------------------------------------------------------------------------------------- */

struct lease_keeper {
    struct client_op op;
    struct lease_target target;
    uint64_t ttl_ms;
    bool strict;
    struct client_lease state;
    struct client_op *renewal; /* NULL between renewals */
    uint64_t due_ms, sent_ms;
    uint64_t reached_ms; /* when a node last accepted a connection */
};

static void set_renewed(struct lease_keeper *k, uint64_t sent_ms) {
    k->state = (struct client_lease){.id = k->target.lease, .renewed_ms = sent_ms, .until_ms = sent_ms + k->ttl_ms};
    k->due_ms = client_lease_due_ms(sent_ms, k->ttl_ms);
}

static void set_overdue(struct lease_keeper *k) {
    if (!k->state.overdue) {
        k->state.overdue = true;
        client_op_notify(&k->op);
    }
}

static void renewal_ended(struct lease_keeper *k, uint64_t now_ms) {
    const int status = k->renewal->status;
    if (status != ERR_UNREACHABLE) {
        k->reached_ms = now_ms;
    }

    const bool is_refused = status == ERR_INVALID || status == ERR_AUTH || status == ERR_DENIED;
    const bool has_lost_node = now_ms >= k->reached_ms + k->ttl_ms;
    if (status == 0) {
        set_renewed(k, k->sent_ms);
        client_op_notify(&k->op);
    } else if (status == ERR_EXPIRED || status == ERR_NOT_FOUND) {
        client_op_fail(&k->op, ERR_EXPIRED, "%s", client_op_error(k->renewal));
    } else if (!k->strict && (is_refused || has_lost_node)) {
        client_op_fail_as(&k->op, k->renewal);
    } else {
        k->due_ms = now_ms + CLIENT_PAUSE_MS;
        set_overdue(k);
    }
    client_op_free(k->renewal);
    k->renewal = NULL;
}

static void keeper_step(struct client_op *op) {
    struct lease_keeper *k = (struct lease_keeper *)op;
    const uint64_t now_ms = client_now_ms(op->client);
    const struct client_timeouts timeouts = client_lease_timeouts(k->ttl_ms);
    if (k->strict && now_ms >= k->state.until_ms) {
        client_op_fail(op, ERR_EXPIRED,
                       "%s: the lease could not be renewed in time: no quorum was reachable, or this process was "
                       "suspended",
                       k->target.space);
        return;
    }

    if (k->renewal && k->renewal->status != CLIENT_PENDING) {
        renewal_ended(k, now_ms);
    }
    if (op->status == CLIENT_PENDING && !k->renewal && now_ms >= k->due_ms) {
        const struct client_renew_params params = {
            .space = k->target.space, .lease = k->target.lease, .key = k->target.key, .timeouts = timeouts};
        k->sent_ms = now_ms;
        (void)client_op_replace(op, &k->renewal, client_lease_renew(op->client, op, &params));
    }
    if (k->renewal && now_ms >= k->sent_ms + timeouts.failover_ms) {
        set_overdue(k);
    }

    uint64_t next_ms = CLIENT_NEVER;
    if (!k->renewal) {
        next_ms = k->due_ms;
    } else if (!k->state.overdue) {
        next_ms = k->sent_ms + timeouts.failover_ms;
    }
    if (k->strict) {
        next_ms = MIN(next_ms, k->state.until_ms);
    }
    client_op_schedule_at(op, next_ms);
}

struct client_op *client_lease_keep_alive(struct client *client, struct client_op *parent,
                                          const struct client_keep_alive_params *params) {
    static const struct client_op_type type = {.step = keeper_step};
    struct lease_keeper *k = client_op_new(client, parent, &type, sizeof(*k));
    if (!k) {
        return NULL;
    }
    if (!target_init(&k->op, params->space, params->lease, params->key, &k->target)) {
        return &k->op;
    }
    if (!client_lease_check_ttl(&k->op, params->ttl_ms)) {
        return &k->op;
    }

    k->ttl_ms = params->ttl_ms;
    k->strict = params->strict;
    k->state.id = params->lease;
    k->reached_ms = client_now_ms(client);
    if (params->strict) {
        set_renewed(k, params->renewed_ms);
    }
    return &k->op;
}

const struct client_lease *client_lease_state(const struct client_op *op) {
    return &((const struct lease_keeper *)op)->state;
}
