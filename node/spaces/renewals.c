/* Sends lease renewals to the leader. The renewals for one group from one loop iteration share a query. None waits for
 * an earlier query, because its lease could expire meanwhile. The leader delays its response while any of the leases
 * needs a commit, so the renewals of a shared query that fails or times out are retried one by one. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/spaces/internal.h"

#define RENEWALS_SHARED_MS 300 /* Timeout of a shared query. */

struct renewal {
    struct lease_name name;
    spaces_renew_cb *cb;
    void *ctx;
};

struct renewal_round {
    struct spaces *spaces;
    TAILQ_ENTRY(renewal_round) link;
    struct timer timer; /* Runs while the round collects renewals. */
    uint32_t group, count;
    struct renewal *renewals;
};

static void round_fire(struct timer *timer);

static struct renewal_round *round_new(struct spaces *s, uint32_t group) {
    struct renewal_round *r = calloc(1, sizeof(*r));
    CHECK(r);
    *r = (struct renewal_round){.spaces = s, .group = group, .timer.fire = round_fire};
    TAILQ_INSERT_HEAD(&s->rounds, r, link);
    timer_start(s->params.timers, &r->timer, clock_now_ms(s->params.clock));
    return r;
}

static void round_add(struct renewal_round *r, const struct renewal *renewal) {
    CHECK(r->timer.slot != 0); /* The round has not been sent. */
    r->renewals = realloc(r->renewals, (r->count + 1) * sizeof(*r->renewals));
    CHECK(r->renewals && r->count < LEASES_MAX);
    r->renewals[r->count++] = *renewal;
}

static void round_free(struct renewal_round *r) {
    timer_stop(r->spaces->params.timers, &r->timer);
    TAILQ_REMOVE(&r->spaces->rounds, r, link);
    free(r->renewals);
    free(r);
}

static void round_failed(const struct renewal_round *r, int status) {
    if (r->count == 1) {
        r->renewals[0].cb(r->renewals[0].ctx, status);
        return;
    }
    for (uint32_t i = 0; i < r->count; i++) {
        struct renewal_round *alone = round_new(r->spaces, r->group);
        round_add(alone, &r->renewals[i]);
        round_fire(&alone->timer);
    }
}

/* The response lists the leases that exist, in the order of the request. */
static void round_responded(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                            size_t size) {
    struct renewal_round *r = ctx;
    struct lease_name existing[LEASES_MAX];
    uint32_t count = 0, next = 0;
    (void)config;
    int rc = status;
    if (rc == 0) {
        rc = leases_decode((struct space_bytes){result, size}, existing, &count);
    }
    if (rc) {
        round_failed(r, rc);
        round_free(r);
        return;
    }

    for (uint32_t i = 0; i < r->count; i++) {
        const struct renewal *renewal = &r->renewals[i];
        const bool alive = next < count && memcmp(&existing[next], &renewal->name, sizeof(renewal->name)) == 0;
        if (alive) {
            next++;
        }
        renewal->cb(renewal->ctx, alive ? 0 : ERR_EXPIRED);
    }
    round_free(r);
}

static void round_fire(struct timer *timer) {
    struct renewal_round *r = CONTAINER(timer, struct renewal_round, timer);
    struct spaces *s = r->spaces;
    struct lease_name names[LEASES_MAX];
    struct buf encoded;
    timer_stop(s->params.timers, timer);

    /* Sent rounds go to the back, so that the ones that still collect come first. */
    TAILQ_REMOVE(&s->rounds, r, link);
    TAILQ_INSERT_TAIL(&s->rounds, r, link);
    if (s->stopped) {
        return;
    }

    CHECK(r->count > 0);
    for (uint32_t i = 0; i < r->count; i++) {
        names[i] = r->renewals[i].name;
    }
    buf_init(&encoded, SPACE_TXN_MAX);
    leases_encode(names, r->count, &encoded);
    const struct query query = {.kind = QUERY_RENEW, .leases = {encoded.bytes, encoded.size}};
    const uint64_t timeout_ms = r->count > 1 ? RENEWALS_SHARED_MS : SPACES_TIMEOUT_MS;
    groups_query(s->params.groups, r->group, &query, timeout_ms, round_responded, r);
    buf_release(&encoded);
}

void spaces_renew_lease(struct spaces *s, const struct lease_name *name, spaces_renew_cb *cb, void *ctx) {
    const struct renewal renewal = {.name = *name, .cb = cb, .ctx = ctx};
    uint32_t group = groups_of(s->params.groups, ring_position(&name->space));
    for (struct renewal_round *r = TAILQ_FIRST(&s->rounds); r && r->timer.slot != 0; r = TAILQ_NEXT(r, link)) {
        if (r->group == group && r->count < LEASES_MAX) {
            round_add(r, &renewal);
            return;
        }
    }
    struct renewal_round *round = round_new(s, group);
    round_add(round, &renewal);
}

void spaces_renew(struct spaces *s, struct space_text space, uint64_t lease, spaces_renew_cb *cb, void *ctx) {
    struct lease_name name = {.lease = lease};
    space_id_of(space, &name.space);
    spaces_renew_lease(s, &name, cb, ctx);
}

void space_renewals_release(struct spaces *s) {
    while (!TAILQ_EMPTY(&s->rounds)) {
        round_free(TAILQ_FIRST(&s->rounds));
    }
}
