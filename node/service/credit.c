/* Credit for the request bodies of a connection.
 *
 *   SMALL ─has used half of its credit─▶ QUEUED ─▶ ON_TRIAL ─sends more─▶ LARGE
 *
 * A small body is charged to its connection (admission.c) and needs no intake turn. A larger one takes turns
 * (intake.h), and each turn is a grant of credit. The node cannot tell a client that waits for credit from one that has
 * stopped. So only a few uploads of a connection are on trial at a time, and a stopped client wastes few turns. */
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/service/streams_internal.h"

#define TRIALS_MAX 4
#define TRIAL_EVERY_MS 500 /* one more, because the client may be waiting for just that upload */

#define MIB ((size_t)1024 * 1024)
#define CREDIT_AHEAD (2 * MIB) /* beyond a turn, so that an upload does not wait for a round trip */
#define CREDIT_STEP (MIB / 2)  /* a grant of this size is always worth a message */
/* Credit cannot be taken back. With this much of it unused, a turn is granted in steps of the initial credit; with half
 * as much, there is no credit ahead. */
#define UNUSED_MAX (6 * MIB)      /* on one connection */
#define UNUSED_MAX_ALL (32 * MIB) /* on the node */
/* The credit of all small files beyond their initial one, until they are stored. Further ones take turns. */
#define SMALL_EXTRA_MAX (8 * MIB)

static size_t beyond_initial(uint64_t credit) {
    return credit > MULTIPLEX_INITIAL_CREDIT ? credit - MULTIPLEX_INITIAL_CREDIT : 0;
}

static void set_credit(struct request_stream *s, uint64_t credit) {
    struct connection *c = s->connection;
    CHECK(c->unused_credit >= beyond_initial(s->credit));
    CHECK(c->clients->unused_credit >= c->unused_credit);
    c->unused_credit += beyond_initial(credit) - beyond_initial(s->credit);
    c->clients->unused_credit += beyond_initial(credit) - beyond_initial(s->credit);
    s->credit = credit;
}

/* ---- grants ----------------------------------------------------------------------------------------------------- */

/* A transaction gets credit for its largest size without a turn, if its connection can afford that. */
static bool reserve_body(struct request_stream *s) {
    struct account *account = &s->connection->account;
    size_t *charge = &s->charges[RESOURCE_BODY_BYTES];
    if (s->received >= s->body_max) {
        return false;
    }
    if (*charge < s->body_max && account_check(account, RESOURCE_BODY_BYTES, s->body_max - *charge) == ACCOUNT_FITS) {
        account_charge(account, RESOURCE_BODY_BYTES, charge, s->body_max);
    }
    return *charge >= s->body_max;
}

/* So does a file that is smaller than a chunk, because a turn would reserve a whole one. One more byte of credit shows
 * whether the file is longer than announced. */
static bool reserve_file(struct request_stream *s) {
    struct connection *c = s->connection;
    if (s->received > s->small_size) {
        return false;
    }
    if (s->small_extra > 0 || s->small_size < MULTIPLEX_INITIAL_CREDIT) {
        return true;
    }
    const size_t extra = beyond_initial(s->small_size + 1);
    if (c->clients->small_extra + extra > SMALL_EXTRA_MAX) {
        return false;
    }
    s->small_extra = extra;
    c->clients->small_extra += extra;
    return true;
}

static void grant_up_to(struct request_stream *s, uint64_t wanted) {
    if (wanted <= s->credit) {
        return;
    }
    const uint64_t more = wanted - s->credit;
    if (more >= CREDIT_STEP || more >= s->credit) {
        const struct client_message m = {.kind = CLIENT_CREDIT, .u.control = {.id = s->id, .bytes = more}};
        set_credit(s, wanted);
        (void)output_send(s->connection, 0, &m, NULL, 0);
    }
}

void credit_grant(struct request_stream *s) {
    const struct connection *c = s->connection;
    const struct clients *all = c->clients;
    if (s->channel.source.state != INTAKE_SENDING) {
        return;
    }

    bool whole_turn = c->unused_credit < UNUSED_MAX && all->unused_credit < UNUSED_MAX_ALL;
    bool ahead = c->unused_credit < UNUSED_MAX / 2 && all->unused_credit < UNUSED_MAX_ALL / 2 &&
                 TAILQ_EMPTY(&all->intake.waiting);

    uint64_t wanted = 0;
    if (whole_turn) {
        wanted += s->channel.source.reserved;
    }
    if (ahead) {
        wanted += CREDIT_AHEAD;
    }
    grant_up_to(s, MAX(wanted, MULTIPLEX_INITIAL_CREDIT));
}

/* ---- trials ----------------------------------------------------------------------------------------------------- */

static void set_stage(struct request_stream *s, enum upload_stage stage) {
    struct connection *c = s->connection;
    const struct service_params *node = c->clients->node;
    if (s->stage == UPLOAD_QUEUED) {
        TAILQ_REMOVE(&c->queued, s, queue_link);
    }
    if (stage == UPLOAD_QUEUED) {
        TAILQ_INSERT_TAIL(&c->queued, s, queue_link);
    }
    if (s->stage == UPLOAD_ON_TRIAL) {
        CHECK(c->trials > 0);
        c->trials--;
    }
    if (stage == UPLOAD_ON_TRIAL) {
        c->trials++;
    }
    s->stage = stage;

    if (TAILQ_EMPTY(&c->queued)) {
        timer_stop(node->timers, &c->trial_timer);
    } else if (c->trials < TRIALS_MAX) {
        timer_start(node->timers, &c->trial_timer, clock_now_ms(node->clock));
    } else if (c->trial_timer.slot == 0) {
        timer_start(node->timers, &c->trial_timer, clock_now_ms(node->clock) + TRIAL_EVERY_MS);
    }
}

static void take_turns(struct request_stream *s, enum upload_stage stage) {
    set_stage(s, stage);
    channel_read_done(&s->channel);
    credit_grant(s);
}

static void trial_fire(struct timer *t) {
    struct connection *c = CONTAINER(t, struct connection, trial_timer);
    CHECK(!TAILQ_EMPTY(&c->queued));
    take_turns(TAILQ_FIRST(&c->queued), UPLOAD_ON_TRIAL);
}

void credit_read_done(struct request_stream *s) {
    struct connection *c = s->connection;
    if (s->stage == UPLOAD_LARGE || s->stage == UPLOAD_ON_TRIAL) {
        take_turns(s, s->received > MULTIPLEX_INITIAL_CREDIT ? UPLOAD_LARGE : UPLOAD_ON_TRIAL);
        return;
    }

    intake_touch(&c->clients->intake, &s->channel.source);
    if (s->stage == UPLOAD_QUEUED || s->received < MULTIPLEX_INITIAL_CREDIT / 2) {
        return;
    }
    if (reserve_body(s)) {
        grant_up_to(s, s->body_max - s->received);
    } else if (reserve_file(s)) {
        grant_up_to(s, s->small_size + 1 - s->received);
    } else if (c->trials < TRIALS_MAX && TAILQ_EMPTY(&c->queued)) {
        take_turns(s, UPLOAD_ON_TRIAL);
    } else {
        set_stage(s, UPLOAD_QUEUED);
    }
}

/* ---- start and end of a body ------------------------------------------------------------------------------------- */

void credit_init(struct connection *c) {
    TAILQ_INIT(&c->queued);
    c->trial_timer.fire = trial_fire;
}

void credit_use(struct request_stream *s, size_t size) {
    CHECK(size <= s->credit);
    s->received += size;
    set_credit(s, s->credit - size);
}

static void end_grants(struct request_stream *s) {
    set_credit(s, 0);
    set_stage(s, UPLOAD_SMALL);
}

void credit_release(struct request_stream *s) {
    struct clients *all = s->connection->clients;
    CHECK(all->small_extra >= s->small_extra);
    all->small_extra -= s->small_extra;
    end_grants(s);
}

/* Keeps the body charged to the connection while the request runs. A transaction is charged in full, because the intake
 * no longer counts it. A put is charged at most the initial credit, because the intake counts its chunks until they are
 * stored. */
void credit_end(struct request_stream *s) {
    size_t most = s->body_max > 0 ? s->body_max : MULTIPLEX_INITIAL_CREDIT;
    end_grants(s);
    account_charge(&s->connection->account, RESOURCE_BODY_BYTES, &s->charges[RESOURCE_BODY_BYTES],
                   MIN(s->received, most));
}
