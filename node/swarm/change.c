/*
 * Changes that an operator requests: drain, remove, ok-to-stop, a member's settings, and the replica count.
 *
 *   read the root's table ──▶ check ──▶ (remove, ok-to-stop: census) ──▶ propose ──▶ read the table
 *      ▲                                                                   │
 *      └────────────────── the row has changed since: decide again ────────┘
 *
 * The table is read again at the end, so that the client sees the new state in this node's status.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/base/remedy.h"
#include "node/swarm/join/nat_internal.h"
#include "node/swarm/rescue/rivals_internal.h"

#define CHANGE_ATTEMPTS_MAX 4
#define CHANGE_CENSUSES_MAX 10 /* a group in the middle of an election will soon have a leader */
#define CHANGE_CENSUS_PAUSE_MS 1000
#define CHANGE_POLLS_MAX 10 /* for the result of a port check */
#define CHANGE_POLL_PAUSE_MS 1000
#define CHANGE_WAITS_MAX 30 /* waits for the local table, or a member's ping, to reach the root group's epoch */
#define CHANGE_WAIT_MS 100  /* the length of each wait */
#define GROUP_NAMES_SIZE 256
#define VERB_PREFIX_MAX 64 /* the part of a message that is reserved for the command's name */
#define MIB (UINT64_C(1) << 20)

struct change {
    struct waiter waiter;
    struct roster *roster;
    enum client_action action;
    uint32_t target;
    enum domain_kind domain;                           /* for CLIENT_MAY_STOP: the members that stop with the target */
    char subject[MEMBER_ZONE_SIZE + MEMBER_HOST_SIZE]; /* their name in messages, such as "node 3" */
    bool force;
    bool dry_run; /* for a removal */
    bool revokes; /* for a removal: also revoke the tickets that the member created */
    bool decided; /* the root group has applied it */
    bool replied; /* the client has its response, and the change only waits for its last callback */
    bool current; /* this node has the table that the root group returned, or a newer one */
    uint32_t attempts, censuses, waits, polls;
    uint64_t began_ms;
    struct facts facts;              /* for a change that takes a member away */
    struct timer timer;              /* for the next census, poll, or read of the table */
    struct member row;               /* the target's row, on which the decision is based */
    struct member_settings settings; /* for CLIENT_SET */
    struct {
        uint32_t count; /* 0: the change is about a member */
        bool dry_run;
        struct client_replicas_forecast forecast;
        roster_replicas_cb *done;
    } replicas;
    roster_changed_cb *done;
    void *ctx;
};

static const char *const verbs[CLIENT_ACTIONS] = {
    [CLIENT_DRAIN] = "drain",         [CLIENT_DRAIN_STOP] = "drain --cancel", [CLIENT_DISMISS] = "remove",
    [CLIENT_MAY_STOP] = "ok-to-stop", [CLIENT_MAY_DRAIN] = "drain --dry-run", [CLIENT_SET] = "set"};
static const enum member_state goals[CLIENT_ACTIONS] = {
    [CLIENT_DRAIN] = MEMBER_DRAINING,     [CLIENT_DRAIN_STOP] = MEMBER_UP,
    [CLIENT_DISMISS] = MEMBER_GONE,       [CLIENT_MAY_STOP] = MEMBER_UP, /* it stays a member */
    [CLIENT_MAY_DRAIN] = MEMBER_DRAINING, [CLIENT_SET] = MEMBER_UP /* it stays a member */};

static const char *verb_of(const struct change *c) {
    if (c->action == CLIENT_SET && c->settings.which == SETTING_AWAY) {
        return "maintain";
    }
    return verbs[c->action];
}

static struct member_domain domain_of(const struct change *c) {
    return (struct member_domain){c->target, c->domain};
}

static void name_subject(struct change *c) {
    if (c->domain == DOMAIN_HOST && c->row.host[0] != '\0') {
        (void)snprintf(c->subject, sizeof(c->subject), "host %s", c->row.host);
    } else if (c->domain == DOMAIN_ZONE && c->row.zone[0] != '\0') {
        (void)snprintf(c->subject, sizeof(c->subject), "zone %s", c->row.zone);
    } else if (c->domain == DOMAIN_ZONE) {
        (void)snprintf(c->subject, sizeof(c->subject), "the zone of node %" PRIu32, c->target);
    } else {
        (void)snprintf(c->subject, sizeof(c->subject), "node %" PRIu32, c->target);
    }
}

static void change_free(struct waiter *waiter) {
    struct change *c = (struct change *)waiter;
    timer_stop(c->roster->params.timers, &c->timer);
    LIST_REMOVE(waiter, link);
    facts_release(&c->facts);
    free(c);
}

static void reply(struct change *c, int status, const char *line) {
    if (c->replied) {
        return;
    }
    c->replied = true;
    if (c->replicas.count > 0) {
        c->replicas.done(c->ctx, status, line, &c->replicas.forecast);
    } else {
        c->done(c->ctx, status, line);
    }
}

static void __attribute__((format(printf, 3, 4))) finish(struct change *c, int status, const char *format, ...) {
    char line[CLIENT_MESSAGE_MAX] = "", reason[CLIENT_MESSAGE_MAX - VERB_PREFIX_MAX];
    va_list args;
    if (status != 0) {
        va_start(args, format);
        (void)vsnprintf(reason, sizeof(reason), format, args);
        va_end(args);
        (void)snprintf(line, sizeof(line), "%s: %s", verb_of(c), reason);
    }
    reply(c, status, line);
    change_free(&c->waiter);
}

static void finish_plain(struct change *c, int status) {
    if (status == ERR_UNAVAILABLE || status == ERR_TIMEOUT) {
        char remedy[PHRASE_SIZE] = "";
        remedy_print(remedy, (struct remedy){.kind = REMEDY_CHECK_STATUS});
        finish(c, status, "no quorum of the root group responded before the timeout; %s", remedy);
    } else {
        finish(c, status, "%s", err_text(status));
    }
}

/* ---- preconditions ----------------------------------------------------------------------------------------------- */

static bool others_up(const struct change *c) {
    const struct members *table = c->roster->members;
    for (size_t i = 0; i < members_count(table); i++) {
        const struct member *row = members_at(table, i);
        if (row->state == MEMBER_UP && row->node != c->target) {
            return true;
        }
    }
    return false;
}

static void refuse_step(struct change *c) {
    uint32_t node = c->row.node;
    char text[PHRASE_SIZE];
    switch (c->row.state) {
    case MEMBER_GONE:
        finish(c, ERR_REFUSED, "node %" PRIu32 " has left the swarm permanently", node);
        break;
    case MEMBER_OUT:
        finish(c, ERR_REFUSED, "node %" PRIu32 " %s", node,
               remedy_refusal(text, "is out, and the other nodes continue without it",
                              (struct remedy){.kind = REMEDY_REMOVE_IF_GONE, .number = node}));
        break;
    case MEMBER_JOINING:
        finish(c, ERR_REFUSED, "node %" PRIu32 " %s", node,
               remedy_refusal(text, "has not finished joining",
                              (struct remedy){.kind = REMEDY_CANCEL_JOIN, .number = node}));
        break;
    default:
        finish(c, ERR_REFUSED, "node %" PRIu32 " is %s", node, member_state_name(c->row.state));
    }
}

static void refuse_alive(struct change *c) {
    char remedy[PHRASE_SIZE] = "";
    remedy_print(remedy, (struct remedy){.kind = REMEDY_DRAIN_OR_FORCE, .number = c->row.node});
    finish(c, ERR_REFUSED, "node %" PRIu32 " is still running; %s", c->row.node, remedy);
}

static bool changes_role(const struct change *c) {
    return c->action == CLIENT_SET && (c->settings.which & SETTING_ROLE) && c->settings.role != c->row.role;
}

static void read_table(struct change *c);

static void read_fire(struct timer *timer) {
    struct change *c = CONTAINER(timer, struct change, timer);
    if (c->roster->state == ROSTER_RUNNING) {
        read_table(c);
    }
}

static void read_later(struct change *c) {
    c->waits++;
    c->timer.fire = read_fire;
    timer_start(c->roster->params.timers, &c->timer, clock_now_ms(c->roster->params.clock) + CHANGE_WAIT_MS);
}

/* A ping from before the last change of the member's row may describe a limit that has since been lifted. */
static bool has_outdated_ping(const struct roster *r, uint32_t node) {
    const struct member *row = members_find(r->members, node);
    const struct peer_ping *ping = peers_last_ping(r->params.peers, node);
    return row && ping && ping->epoch < row->changed;
}

/* Finishes the change if the data would not fit on the nodes other than `leaving`. It may first wait for a ping. */
static bool check_space(struct change *c, uint32_t leaving, uint32_t replicas, struct forecast *out) {
    int rc;
    if (changes_role(c)) {
        rc = forecast_role(c->roster, c->target, c->settings.role, forecast_capacity(&c->row, &c->settings), out);
    } else {
        rc = forecast_space(c->roster, leaving, replicas, out);
    }
    if (rc != 0) {
        finish_plain(c, rc);
        return false;
    }
    if (out->too_small == 0) {
        return true;
    }
    if (has_outdated_ping(c->roster, out->too_small) && c->waits < CHANGE_WAITS_MAX) {
        read_later(c);
        return false;
    }

    if (out->decodes) {
        finish(c, ERR_NO_SPACE,
               "coded files must first be decoded or recoded, and node %" PRIu32 " would then hold about %" PRIu64
               " MiB, but may fill only %" PRIu64 " of its %" PRIu64
               " MiB; first raise a capacity, remove files or add a node",
               out->too_small, out->needed_bytes / MIB, out->usable_bytes / MIB, out->capacity / MIB);
        return false;
    }
    finish(c, ERR_NO_SPACE,
           "the %snodes have too little free space for the stored data: node %" PRIu32 " would hold about %" PRIu64
           " MiB, but may fill only %" PRIu64 " of its %" PRIu64
           " MiB; first raise a capacity, remove files or add a node",
           leaving ? "remaining " : "", out->too_small, out->needed_bytes / MIB, out->usable_bytes / MIB,
           out->capacity / MIB);
    return false;
}

/* Finishes the change if two histories might both accept writes once the member is gone. */
static bool check_histories(struct change *c) {
    const uint32_t node = c->row.node;
    if (c->action == CLIENT_DISMISS && rivals_is_writer(c->roster, node)) {
        finish(c, ERR_REFUSED, "node %" PRIu32 " is still running, without this node; follow 'shoal status'", node);
        return false;
    }
    if (suspension_rests_on(c->roster, node)) {
        finish(c, ERR_REFUSED,
               "without node %" PRIu32 ", both histories of the swarm could accept writes; follow 'shoal status', or "
               "use 'shoal remove --force' if it is lost or stolen",
               node);
        return false;
    }
    return true;
}

/* Checks that the member may change to the requested state. If not, finishes the change and returns false. */
static bool check_step(struct change *c) {
    enum member_state to = goals[c->action];
    uint32_t node = c->row.node;
    const bool cancels_no_drain =
        c->action == CLIENT_DRAIN_STOP && (c->row.state == MEMBER_OUT || c->row.state == MEMBER_JOINING);
    if (!member_transition_allowed(c->row.state, to) || cancels_no_drain) {
        refuse_step(c);
        return false;
    }
    if (to != MEMBER_UP && !others_up(c)) {
        finish(c, ERR_REFUSED, "no other node is up to keep the data; start or add a node first");
        return false;
    }
    if (to != MEMBER_UP && !c->force && !check_histories(c)) {
        return false;
    }
    if (to == MEMBER_DRAINING) {
        struct forecast forecast;
        return check_space(c, node, table_replicas(c->roster).count, &forecast);
    }
    if (to == MEMBER_GONE && !c->force && peers_alive_first_hand(c->roster->params.peers, node)) {
        refuse_alive(c);
        return false;
    }
    return true;
}

/* ---- the steps of a change --------------------------------------------------------------------------------------- */

static void proposal_done(void *ctx, int status, const struct raft_config *config,
                          const struct command_result *result) {
    struct change *c = ctx;
    (void)config;
    (void)result;
    if (status == ERR_STALE && c->attempts < CHANGE_ATTEMPTS_MAX) {
        c->attempts++;
        read_table(c);
    } else if (status == ERR_PRECONDITION) {
        finish(c, ERR_REFUSED, "no other node is up to keep the data; start or add a node first");
    } else if (status == ERR_EXISTS) {
        finish(c, status, "another node is already named %s; choose a different name", c->settings.name);
    } else if (status != 0) {
        finish_plain(c, status);
    } else {
        c->decided = true;
        c->waits = 0;
        log_event(c->roster->params.log, LOG_MEMBER, LOG_FIELDS({"node", c->target}),
                  "node %" PRIu32 ": '%s' was requested at this node and is committed", c->target, verb_of(c));
        read_table(c);
    }
}

static void propose(struct change *c) {
    if (c->dry_run) {
        finish_plain(c, 0);
        return;
    }
    struct command step = upkeep_step(&c->row, goals[c->action]);
    step.u.state.revokes = c->revokes;
    groups_command(c->roster->params.groups, GROUPS_ROOT, &step, ROSTER_ROOT_MS, proposal_done, c);
}

static void propose_settings(struct change *c) {
    const struct command set = {.kind = COMMAND_MEMBER_SETTINGS,
                                .u.settings = {.node = c->target, .change = c->settings}};
    bool leaves = (c->settings.which & SETTING_AWAY) && c->settings.away_for_ms > 0;
    if (c->row.state == MEMBER_GONE || (leaves && c->row.state != MEMBER_UP)) {
        refuse_step(c);
        return;
    }
    struct forecast forecast;
    if (changes_role(c) && !check_space(c, 0, table_replicas(c->roster).count, &forecast)) {
        return;
    }
    groups_command(c->roster->params.groups, GROUPS_ROOT, &set, ROSTER_ROOT_MS, proposal_done, c);
}

static const char *group_names(const struct census_sum *sum, char *out, size_t size) {
    size_t at = 0;
    out[0] = '\0';
    for (uint32_t i = 0; i < sum->listed && at < size; i++) {
        const char *comma = i ? ", " : "";
        int got;
        if (sum->groups[i] == GROUPS_ROOT) {
            got = snprintf(out + at, size - at, "%sthe member table", comma);
        } else {
            got = snprintf(out + at, size - at, "%sarc %" PRIu32, comma, sum->groups[i] - 1);
        }
        if (got > 0) {
            at += (size_t)got;
        }
    }
    return out;
}

static void census_done(void *ctx, const struct census_sum *sum);

static void census_begin(struct change *c) {
    if (c->roster->state == ROSTER_RUNNING) {
        c->censuses++;
        census_take(c->roster, domain_of(c), census_done, c);
    }
}

static void census_fire(struct timer *timer) {
    census_begin(CONTAINER(timer, struct change, timer));
}

static void census_later(struct change *c) {
    c->timer.fire = census_fire;
    timer_start(c->roster->params.timers, &c->timer, clock_now_ms(c->roster->params.clock) + CHANGE_CENSUS_PAUSE_MS);
}

/* The other replicas have a quorum, but some of them lack their shards. */
static void refuse_unreadable(struct change *c, uint32_t arcs) {
    char remedy[PHRASE_SIZE] = "";
    if (c->action == CLIENT_MAY_STOP) {
        tolerance_remedy(c->roster, domain_of(c), remedy);
    } else {
        remedy_print(remedy, (struct remedy){.kind = REMEDY_REPAIR_OR_FORCE});
    }
    finish(c, ERR_REFUSED, "without %s, %" PRIu32 " %s would have too few shards or copies to read every file; %s",
           c->subject, arcs, arcs == 1 ? "arc" : "arcs", remedy);
}

/* --force is no remedy: it would restore no quorum, and would shut out a node that may yet return (I23). */
static void refuse_no_quorum(struct change *c, const struct census_sum *sum) {
    char names[GROUP_NAMES_SIZE];
    char remedy[PHRASE_SIZE] = "";
    if (c->action == CLIENT_MAY_STOP) {
        tolerance_remedy(c->roster, domain_of(c), remedy);
    } else {
        remedy_print(remedy, (struct remedy){.kind = REMEDY_RESTORE_QUORUM});
    }
    finish(c, ERR_REFUSED, "without %s, there would be no quorum for %s%s; %s", c->subject,
           group_names(sum, names, sizeof(names)), sum->stranded > sum->listed ? " and others" : "", remedy);
}

static void refuse_halting(struct change *c, const struct census_sum *sum) {
    const uint32_t arcs = groups_count(c->roster->params.groups) - 1;
    const uint32_t halting = sum->halting + sum->unled; /* Both a leader and a follower may have counted an arc. */
    char remedy[PHRASE_SIZE] = "";
    tolerance_remedy(c->roster, domain_of(c), remedy);
    finish(c, ERR_REFUSED,
           "without %s, %" PRIu32 " arcs would be unavailable while other replicas are behind or full; %s", c->subject,
           MIN(halting, arcs), remedy);
}

/* A member may be removed if no node reaches it, and every group keeps its quorum and its data. */
static void judge_removal(struct change *c, const struct census_sum *sum) {
    CHECK(c->action == CLIENT_DISMISS && c->domain == DOMAIN_NODE);
    if (sum->heard) {
        refuse_alive(c);
    } else if (sum->stranded > 0 && c->censuses < CHANGE_CENSUSES_MAX) {
        census_later(c);
    } else if (sum->stranded > 0) {
        refuse_no_quorum(c, sum);
    } else if (sum->unreadable > 0) {
        refuse_unreadable(c, sum->unreadable);
    } else {
        propose(c);
    }
}

static bool takes_away(const struct change *c) {
    return c->action == CLIENT_MAY_STOP || goals[c->action] == MEMBER_DRAINING;
}

static void keep_facts(struct change *c, struct facts *facts) {
    facts_release(&c->facts);
    c->facts = *facts;
    *facts = (struct facts){0};
}

static void facts_received(void *ctx, struct facts *facts);

static void poll_fire(struct timer *timer) {
    struct change *c = CONTAINER(timer, struct change, timer);
    if (c->roster->state == ROSTER_RUNNING) {
        c->polls++;
        roster_facts(c->roster, facts_received, c);
    }
}

/* Starts the change again later, if it relies on a port that no check has found open since the request (I22). */
static bool check_pending_ports(struct change *c) {
    const struct roster *r = c->roster;
    const uint64_t now_ms = clock_now_ms(r->params.clock);
    if (!nat_assume_closed(r, now_ms - c->began_ms, &c->facts) || !nat_lacks_open_relay(r, &c->facts, domain_of(c))) {
        return true;
    }
    if (c->polls < CHANGE_POLLS_MAX) {
        c->timer.fire = poll_fire;
        timer_start(r->params.timers, &c->timer, now_ms + CHANGE_POLL_PAUSE_MS);
    } else {
        finish(c, ERR_REFUSED,
               "%s may be the only relay, because the check of another node's port has no result; retry in a moment",
               c->subject);
    }
    return false;
}

/* Refuses a change that would take away the only relay of some nodes. */
static bool check_relay(struct change *c) {
    char remedy[PHRASE_SIZE] = "";
    if (!takes_away(c) || (c->domain == DOMAIN_NODE && c->row.state != MEMBER_UP)) {
        return true;
    }
    const uint32_t listed = nat_dependants(c->roster, domain_of(c));
    const uint32_t reported = nat_reported_dependants(c->roster, &c->facts, domain_of(c));
    if (listed == 0 && reported == 0) {
        return check_pending_ports(c);
    }
    nat_advise(c->roster, &c->facts, remedy);
    if (listed == 0 && nat_lacks_open_relay(c->roster, &c->facts, (struct member_domain){0})) {
        finish(c, ERR_REFUSED,
               "no relay accepts connections, so the other nodes may not reach each other without %s; %s", c->subject,
               remedy);
        return false;
    }
    finish(c, ERR_REFUSED, "%s is the only relay, and %" PRIu32 " nodes cannot reach each other without it; %s",
           c->subject, MAX(listed, reported), remedy);
    return false;
}

/* The census may count on a member that has returned since the first facts, and only through a relay. */
static void last_facts_received(void *ctx, struct facts *facts) {
    struct change *c = ctx;
    keep_facts(c, facts);
    if (!check_relay(c)) {
        return;
    }
    const uint32_t silent = nat_find_silent(c->roster, &c->facts, domain_of(c));
    if (silent == 0) {
        finish_plain(c, 0);
    } else if (c->censuses < CHANGE_CENSUSES_MAX) {
        census_later(c);
    } else {
        finish(c, ERR_REFUSED, "node %" PRIu32 " does not respond, and may need %s as its relay; retry in a moment",
               silent, c->subject);
    }
}

/* The members of a domain may stop if every group continues to serve all its data without a pause. */
static void judge_stop(struct change *c, const struct census_sum *sum) {
    const bool may_repeat = c->censuses < CHANGE_CENSUSES_MAX;

    /* An older table may have other members in the domain. */
    const bool is_outdated = c->domain != DOMAIN_NODE && sum->epoch < members_epoch(c->roster->members);
    if (is_outdated && may_repeat) {
        census_later(c);
        return;
    }

    if (sum->stranded == 0 && sum->unreadable > 0) {
        refuse_unreadable(c, sum->unreadable);
    } else if (sum->unled > 0 && may_repeat) {
        census_later(c);
    } else if (sum->stranded > 0) {
        refuse_no_quorum(c, sum);
    } else if (sum->unled > 0 || sum->halting > 0) {
        refuse_halting(c, sum);
    } else {
        roster_facts(c->roster, last_facts_received, c);
    }
}

static void census_done(void *ctx, const struct census_sum *sum) {
    struct change *c = ctx;
    if (c->action == CLIENT_MAY_STOP) {
        judge_stop(c, sum);
    } else {
        judge_removal(c, sum);
    }
}

static uint32_t count_serving(const struct members *table) {
    uint32_t count = 0;
    for (size_t i = 0; i < members_count(table); i++) {
        if (member_serves(members_at(table, i))) {
            count++;
        }
    }
    return count;
}

/* Two replicas never survive a failure, so the second may as well be a part-time node's copy without a vote. */
static bool is_server_and_copy(const struct roster *r, uint32_t replicas) {
    const uint32_t *learners = NULL;
    return replicas == 2 && groups_placed_learners(r->params.groups, GROUPS_ROOT, &learners) > 0;
}

/* Finishes the change if the swarm cannot hold the new replicas. A lower count is the way out of a full swarm, so it is
 * refused only if coded chunks would grow. */
static bool check_replicas(struct change *c, uint32_t before, struct forecast *out) {
    uint32_t count = c->replicas.count, serving = count_serving(c->roster->members);
    if (count <= before) {
        int rc = forecast_space(c->roster, 0, count, out);
        if (rc != 0) {
            finish_plain(c, rc);
            return false;
        }
        if (count == before || !out->decodes) {
            return true;
        }
        return check_space(c, 0, count, out);
    }

    if (count > serving) {
        finish(c, ERR_REFUSED,
               "%" PRIu32 " replicas need %" PRIu32 " nodes, but only %" PRIu32
               " %s up; add nodes with 'shoal invite' first",
               count, count, serving, serving == 1 ? "is" : "are");
        return false;
    }
    const unsigned voters = placement_voters_without(c->roster->members, count, 0);
    if (voters < count && !is_server_and_copy(c->roster, count)) {
        finish(c, ERR_REFUSED,
               "the roles of the nodes allow only %u of %" PRIu32 " replicas to vote; add steady nodes first", voters,
               count);
        return false;
    }
    if (!check_space(c, 0, count, out)) {
        return false;
    }
    if (out->full != 0) {
        finish(c, ERR_NO_SPACE, "node %" PRIu32 " has a full disk and cannot take more replicas; free some space first",
               out->full);
        return false;
    }
    return true;
}

static void decide_replicas(struct change *c) {
    const struct command set = {.kind = COMMAND_ROOT_REPLICAS,
                                .u.replicas = {.node = c->target, .count = c->replicas.count}};
    uint32_t before = table_replicas(c->roster).count;
    struct forecast forecast;
    if (!check_replicas(c, before, &forecast)) {
        return;
    }

    c->replicas.forecast = (struct client_replicas_forecast){.count_before = before,
                                                             .host_limit = forecast.host_limit,
                                                             .bytes_before = forecast.bytes_before,
                                                             .bytes_after = forecast.bytes_after};
    /* Only the root group's own table shows that there is nothing to change. */
    if (c->replicas.dry_run || (before == c->replicas.count && c->current)) {
        finish_plain(c, 0);
    } else {
        groups_command(c->roster->params.groups, GROUPS_ROOT, &set, ROSTER_ROOT_MS, proposal_done, c);
    }
}

/* Decides on a change of the member's state. Repeating a completed change succeeds. */
static void decide_step(struct change *c) {
    const bool is_drained = c->action == CLIENT_DRAIN && c->row.state == MEMBER_GONE;
    if (c->row.state == goals[c->action] || is_drained) {
        finish_plain(c, 0);
        return;
    }
    if (!check_step(c)) {
        return;
    }

    if (c->action == CLIENT_DISMISS && !c->force) {
        census_begin(c);
    } else if (c->action == CLIENT_MAY_DRAIN) {
        finish_plain(c, 0);
    } else {
        propose(c);
    }
}

static void decide(struct change *c) {
    const struct member *row = members_find(c->roster->members, c->target);
    if (!row) {
        finish(c, ERR_NOT_FOUND, "the swarm has no node %" PRIu32 ": see 'shoal status'", c->target);
        return;
    }
    c->row = *row;
    name_subject(c);

    if (!check_relay(c)) {
        return;
    }

    if (c->replicas.count > 0) {
        decide_replicas(c);
    } else if (c->action == CLIENT_SET) {
        propose_settings(c);
    } else if (c->action == CLIENT_MAY_STOP && row->state != MEMBER_GONE) {
        census_begin(c);
    } else {
        decide_step(c);
    }
}

/* This node does not adopt the table in the response, so it may have to wait for its root replica or for reports. */
static void table_received(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                           size_t size) {
    struct change *c = ctx;
    struct roster *r = c->roster;
    struct members *table = NULL;
    uint64_t epoch = 0;
    (void)config;
    if (status == 0) {
        status = table_take_root(result, size, &table);
    }
    if (status == 0) {
        epoch = members_epoch(table);
        gossip_from_root(r, table);
    }

    if (status != 0 && !c->decided) {
        finish_plain(c, status);
    } else if (members_epoch(r->members) < epoch && c->waits < CHANGE_WAITS_MAX) {
        read_later(c);
    } else if (c->decided) {
        finish_plain(c, 0); /* even if this node has not adopted the new table yet */
    } else {
        c->current = members_epoch(r->members) >= epoch;
        decide(c);
    }
}

static void read_table(struct change *c) {
    table_query_root(c->roster, table_received, c);
}

static void facts_received(void *ctx, struct facts *facts) {
    struct change *c = ctx;
    keep_facts(c, facts);
    if (c->roster->state == ROSTER_RUNNING) {
        read_table(c);
    }
}

/* Responds early when this node has left the swarm. The other members no longer respond to this node, so the change
 * would wait until the process ends. */
static void node_left(struct waiter *waiter) {
    struct change *c = (struct change *)waiter;
    if (c->decided || (c->action == CLIENT_DRAIN && c->target == c->roster->swarm.self)) {
        reply(c, 0, "");
    }
}

static struct change *change_new(struct roster *r, enum client_action action, uint32_t target, void *ctx) {
    struct change *c = calloc(1, sizeof(*c));
    CHECK(c && action < CLIENT_ACTIONS);
    c->roster = r;
    c->attempts = 1;
    c->began_ms = clock_now_ms(r->params.clock);
    c->action = action;
    c->target = target ? target : r->swarm.self;
    c->ctx = ctx;
    c->waiter.free = change_free;
    c->waiter.node_left = node_left;
    LIST_INSERT_HEAD(&r->waiters, &c->waiter, link);
    return c;
}

void roster_change(struct roster *r, const struct client_message *message, roster_changed_cb *done, void *ctx) {
    CHECK(message->kind == CLIENT_MEMBER);
    enum client_action action = (enum client_action)message->u.member.action;
    enum domain_kind domain = DOMAIN_NODE;
    bool dry_run = false;
    if (action == CLIENT_MAY_DISMISS) {
        action = CLIENT_DISMISS;
        dry_run = true;
    } else if (action == CLIENT_MAY_STOP_HOST) {
        action = CLIENT_MAY_STOP;
        domain = DOMAIN_HOST;
    } else if (action == CLIENT_MAY_STOP_ZONE) {
        action = CLIENT_MAY_STOP;
        domain = DOMAIN_ZONE;
    }

    struct change *c = change_new(r, action, message->u.member.node, ctx);
    c->domain = domain;
    c->dry_run = dry_run;
    c->force = message->u.member.force;
    c->settings = message->u.member.settings;
    c->revokes = c->action == CLIENT_DISMISS && !message->u.member.keep_tickets;
    c->done = done;
    if (takes_away(c)) {
        roster_facts(r, facts_received, c);
    } else {
        read_table(c);
    }
}

void roster_set_replicas(struct roster *r, uint32_t count, bool dry_run, roster_replicas_cb *done, void *ctx) {
    CHECK(count > 0 && count <= PLACEMENT_REPLICAS_MAX);
    struct change *c = change_new(r, CLIENT_SET, 0, ctx);
    c->replicas.count = count;
    c->replicas.dry_run = dry_run;
    c->replicas.done = done;
    read_table(c);
}
