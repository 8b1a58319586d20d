/* Holds a query for changes until its space has a later revision, or its wait ends.
 *
 * A group's leader holds a query only after it has run linearizably. It then runs again on the local state, which is at
 * least as new and has only committed entries, so that response is linearizable too. A node that stops leading gives
 * all these queries back.
 *
 * Any replica may hold the query of a local client that allows it, because committed changes need no quorum. Its
 * silence and its refusals prove nothing, however. The query therefore also goes to the leader, and the first of the
 * two responses counts. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/spaces/internal.h"

#define HELD_MAX 4096     /* Beyond this number, senders retry after a pause, and so poll. */
#define HEAD_START_MS 100 /* Of a local replica over the leader, so that a busy space costs the leader no queries. */

struct held_space {
    struct digest id;
    UT_hash_handle hh;
    struct spaces *spaces;
    uint32_t group;
    TAILQ_HEAD(, held_query) queries;
};

struct held_query {
    struct held_space *space;
    TAILQ_ENTRY(held_query) link;
    struct peers_call *call; /* NULL after the response, and if it is local. */
    struct timer timer;
    struct buf query;
    uint64_t revision;
    bool reading;  /* A local query is outstanding. */
    bool outdated; /* The space has changed since that query began. */
    bool expired;
    bool is_local; /* It has the following members. */
    groups_cb *cb; /* NULL after the response. */
    void *ctx;
    uint64_t until_ms; /* The end of its wait. */
    bool is_at_leader; /* The query to the leader is outstanding. */
};

static void held_free(struct held_query *h) {
    struct held_space *space = h->space;
    struct spaces *s = space->spaces;
    CHECK(s->held_count > 0);
    s->held_count--;
    timer_stop(s->params.timers, &h->timer);
    TAILQ_REMOVE(&space->queries, h, link);
    buf_release(&h->query);
    free(h);
    if (TAILQ_EMPTY(&space->queries)) {
        HASH_DEL(s->held, space);
        free(space);
    }
}

/* Responds unless that has happened, and frees the query unless it is being read. */
static void held_end(struct held_query *h, int status, struct space_bytes body) {
    if (h->call) {
        peers_reply(h->call, status, body.bytes, body.size);
        h->call = NULL;
    }
    if (!h->reading) {
        held_free(h);
    }
}

/* A missing space is news to a sender that knows one of its revisions. */
static bool has_news(struct space_bytes body, uint64_t revision) {
    struct space_response response;
    struct rows_reader rows;
    CHECK(space_response_decode(body, &response, &rows) == 0);
    if (response.status == ERR_NOT_FOUND) {
        return revision > 0;
    }
    return response.summary.latest > revision;
}

static void read_again(struct held_query *h);

static void state_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct held_query *h = ctx;
    const struct space_bytes body = {result, size};
    (void)config;
    CHECK(h->reading);
    h->reading = false;
    if (status != 0 || !h->call) {
        held_end(h, ERR_BUSY, (struct space_bytes){0});
    } else if (h->expired || has_news(body, h->revision)) {
        held_end(h, 0, body);
    } else if (h->outdated) {
        read_again(h);
    }
}

static groups_cb replica_read;

static void read_again(struct held_query *h) {
    const struct spaces *s = h->space->spaces;
    struct query query;
    h->outdated = h->reading;
    if (h->reading || s->stopped || (h->is_local && !h->cb)) {
        return;
    }
    CHECK(query_decode(h->query.bytes, h->query.size, &query) == 0);
    h->reading = true;
    groups_query_local(s->params.groups, h->space->group, &query, h->is_local ? replica_read : state_read, h);
}

static void wait_ended(struct timer *timer) {
    struct held_query *h = CONTAINER(timer, struct held_query, timer);
    h->expired = true;
    read_again(h);
}

static struct held_space *held_space_of(struct spaces *s, struct space_text name) {
    struct held_space *space;
    struct digest id;
    const uint32_t group = spaces_group(s, name, &id);
    HASH_FIND(hh, s->held, &id, sizeof(id), space);
    if (!space) {
        space = calloc(1, sizeof(*space));
        CHECK(space);
        *space = (struct held_space){.id = id, .spaces = s, .group = group};
        TAILQ_INIT(&space->queries);
        HASH_ADD(hh, s->held, id, sizeof(space->id), space);
    }
    return space;
}

static struct held_query *held_new(struct spaces *s, const struct query *query) {
    struct held_query *h = calloc(1, sizeof(*h));
    CHECK(h);
    *h = (struct held_query){.space = held_space_of(s, query->u.space.name), .revision = query->u.space.revision};
    TAILQ_INSERT_TAIL(&h->space->queries, h, link);
    s->held_count++;
    buf_init(&h->query, PEER_BODY_MAX);
    query_encode(query, &h->query);
    return h;
}

void space_hold_or_reply(struct spaces *s, const struct groups_response *response) {
    const struct query *query = response->query;
    if (query->u.space.options.wait_ms == 0 || has_news(response->body, query->u.space.revision)) {
        peers_reply(response->call, 0, response->body.bytes, response->body.size);
        return;
    }
    if (s->held_count >= HELD_MAX) {
        peers_reply(response->call, ERR_BUSY, NULL, 0);
        return;
    }

    struct held_query *h = held_new(s, query);
    h->call = response->call;
    h->timer.fire = wait_ended;
    if (h->query.error) {
        held_end(h, h->query.error, (struct space_bytes){0});
        return;
    }
    timer_start(s->params.timers, &h->timer, clock_now_ms(s->params.clock) + query->u.space.options.wait_ms);
    if (response->applied > response->first_index) { /* A change may have been reported while the query ran. */
        read_again(h);
    }
}

/* ---- queries of local clients ------------------------------------------------------------------------------------ */

static void local_end(struct held_query *h, int status, struct space_bytes body) {
    groups_cb *cb = h->cb;
    void *ctx = h->ctx;
    h->cb = NULL;
    timer_stop(h->space->spaces->params.timers, &h->timer);
    if (!h->reading && !h->is_at_leader) {
        held_free(h);
    }
    if (cb) {
        cb(ctx, status, NULL, body.bytes, body.size);
    }
}

static void leader_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct held_query *h = ctx;
    (void)config;
    CHECK(h->is_at_leader);
    h->is_at_leader = false;
    local_end(h, status, (struct space_bytes){result, size});
}

static void send_to_leader(struct held_query *h) {
    const struct spaces *s = h->space->spaces;
    const uint64_t now = clock_now_ms(s->params.clock);
    struct query query;
    if (h->is_at_leader || s->stopped) {
        return;
    }
    CHECK(h->cb && query_decode(h->query.bytes, h->query.size, &query) == 0);
    query.u.space.options.wait_ms = (uint32_t)(MAX(h->until_ms, now) - now);
    h->is_at_leader = true;
    groups_query(s->params.groups, h->space->group, &query, SPACES_TIMEOUT_MS, leader_read, h);
}

static void head_start_ended(struct timer *timer) {
    send_to_leader(CONTAINER(timer, struct held_query, timer));
}

/* Returns the latest revision of a page, or 0 if the query has failed or was refused. */
static uint64_t latest_of(int status, struct space_bytes body) {
    struct space_response response;
    struct rows_reader rows;
    if (status != 0) {
        return 0;
    }
    CHECK(space_response_decode(body, &response, &rows) == 0);
    return response.status == 0 ? response.summary.latest : 0;
}

static void replica_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct held_query *h = ctx;
    const struct space_bytes body = {result, size};
    const uint64_t latest = latest_of(status, body);
    (void)config;
    CHECK(h->reading);
    h->reading = false;
    if (!h->cb || latest > h->revision) {
        local_end(h, 0, body);
        return;
    }
    if (latest < h->revision) {
        send_to_leader(h); /* A replica that is behind its client gets no head start. */
    }
    if (h->outdated) {
        read_again(h);
    }
}

/* A client that knows no revision of the space could get the changes of a removed incarnation from a lagging replica.
 */
bool space_hold_locally(struct spaces *s, uint32_t group, const struct query *query, groups_cb *cb, void *ctx) {
    if (query->u.space.revision <= SPACES_ORIGIN) {
        return false;
    }
    if (s->held_count >= HELD_MAX || !spaces_here(s, group)) {
        return false;
    }

    const uint64_t now = clock_now_ms(s->params.clock);
    struct held_query *h = held_new(s, query);
    CHECK(!h->query.error);
    h->is_local = true;
    h->cb = cb;
    h->ctx = ctx;
    h->until_ms = now + query->u.space.options.wait_ms;
    h->timer.fire = head_start_ended;
    timer_start(s->params.timers, &h->timer, MIN(now + HEAD_START_MS, h->until_ms));
    read_again(h);
    return true;
}

/* ---- events ------------------------------------------------------------------------------------------------------ */

void space_held_changed(struct spaces *s, const struct digest *space) {
    struct held_space *held;
    struct held_query *h;
    HASH_FIND(hh, s->held, space, sizeof(*space), held);
    if (!held) {
        return;
    }
    TAILQ_FOREACH(h, &held->queries, link) {
        read_again(h);
    }
}

void space_held_redirect(struct spaces *s, uint32_t group) {
    struct held_space *space, *next_space;
    HASH_ITER(hh, s->held, space, next_space) {
        if (space->group != group) {
            continue;
        }
        struct held_query *next;
        for (struct held_query *h = TAILQ_FIRST(&space->queries); h; h = next) {
            next = TAILQ_NEXT(h, link);
            if (!h->is_local) {
                held_end(h, ERR_NOT_LEADER, (struct space_bytes){0});
            }
        }
    }
}

void space_held_release(struct spaces *s) {
    while (s->held) {
        held_free(TAILQ_FIRST(&s->held->queries));
    }
}
