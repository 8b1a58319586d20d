/* Scenarios in which every node is behind a home router, whose address changes and whose port may be forwarded. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/peers/echo.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/prng.h"

#define HOMES_MAX 5
#define HOMES_STREAM 136
#define SOON_MS 20000
#define NOTICED_MS 60000 /* The manual promises that for a forwarded port. */
#define SETTLED_MS 120000
#define MOMENT_MS 600 /* for which a port check of these few nodes is valid */
#define STALL_MS 4000
#define LATE_US 1800000
#define FILE_SIZE 100000
#define PUT_TRIES 4
#define ROUNDS 12
#define VERDICT_EVENTS 16 /* A verdict lasts for many more. */
#define HOST(n) (UINT64_C(1) << (n))

enum home_kind {
    HOME_CLOSED,
    HOME_FORWARDED, /* The node has no option. */
    HOME_NAMED,     /* --advertise has the first outer address. */
    HOME_MAPPED,    /* --advertise router */
    HOME_KINDS
};

struct homes {
    struct sim_fixture *d;
    struct script *s;
    uint32_t count, last_outer, files;
    char named[HOMES_MAX + 1][SIM_ADDR_SIZE];
};

static struct swarm_node *node_of(const struct homes *h, uint32_t host) {
    return swarm_node(&h->d->stage.swarm, host);
}

static bool is_open(const struct homes *h, uint32_t host) {
    return sim_host_home(node_of(h, host)->host).is_forwarded;
}

static void set_open(struct homes *h, uint32_t host, bool is_forwarded) {
    struct sim_home home = sim_host_home(node_of(h, host)->host);
    script_log(h->s, "the port of node %" PRIu32 " %s", host, is_forwarded ? "opens" : "closes");
    home.is_forwarded = is_forwarded;
    sim_host_set_home(node_of(h, host)->host, home);
}

static void change_outer(struct homes *h, uint32_t host) {
    struct sim_home home = sim_host_home(node_of(h, host)->host);
    home.outer = ++h->last_outer;
    script_log(h->s, "the router of node %" PRIu32 " gets the address %" PRIu32, host, home.outer);
    sim_host_set_home(node_of(h, host)->host, home);
}

static void advertise_outer(struct homes *h, uint32_t host) {
    sim_host_outer_addr(node_of(h, host)->host, h->named[host]);
    node_of(h, host)->advertise = h->named[host];
}

static void restart(struct homes *h, uint32_t host) {
    fixture_crash(h->d, host, SIM_CRASH_PROCESS);
    fixture_start(h->d, host);
    script_expect(h->s, fixture_ready(h->d, host, SOON_MS), "node %" PRIu32 " does not start", host);
}

/* As --peer does. */
static void add_to_ticket(struct homes *h, uint32_t joiner, uint32_t inviter) {
    struct ticket *ticket = &node_of(h, joiner)->ticket;
    if (!h->s->failed && ticket->host_count < TICKET_HOSTS_MAX) {
        ticket->hosts[ticket->host_count] = ticket->hosts[0];
        sim_host_outer_addr(node_of(h, inviter)->host, ticket->hosts[ticket->host_count++].addr);
    }
}

/* The first home must be open. */
static void form(struct homes *h, struct script *s, uint32_t count, const enum home_kind *kinds) {
    *h = (struct homes){.s = s, .count = count, .last_outer = count};
    h->d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = count, .founders = 1, .bits = 1, .detours = true});
    for (uint32_t host = 1; host <= count; host++) {
        const enum home_kind kind = kinds[host - 1];
        sim_host_set_router(node_of(h, host)->host, host);
        sim_host_set_home(node_of(h, host)->host, (struct sim_home){host, kind != HOME_CLOSED, kind == HOME_MAPPED});
        if (kind == HOME_NAMED) {
            advertise_outer(h, host);
        }
    }
    restart(h, 1);
    for (uint32_t host = 2; host <= count; host++) {
        fixture_invite(h->d, host, 1, 0);
        if (kinds[0] == HOME_FORWARDED) {
            add_to_ticket(h, host, 1);
        }
        fixture_start(h->d, host);
        script_expect(s, fixture_ready(h->d, host, NOTICED_MS), "node %" PRIu32 " cannot join", host);
    }
}

/* ---- checks ------------------------------------------------------------------------------------------------------ */

static bool dials_directly(const struct homes *h, uint32_t from, uint32_t to) {
    struct peers_connection way;
    return peers_connection_to(node_peers(node_of(h, from)->node), node_of(h, to)->number, &way) &&
           (way.apart || (way.open && way.path == PATH_DIRECT));
}

static bool knows(const struct homes *h, uint32_t from, uint32_t to) {
    const struct member *row = members_find(node_members(node_of(h, from)->node), node_of(h, to)->number);
    char outer[SIM_ADDR_SIZE];
    if (!peers_alive(node_peers(node_of(h, from)->node), node_of(h, to)->number)) {
        return false;
    }
    sim_host_outer_addr(node_of(h, to)->host, outer);
    return !is_open(h, to) || (strcmp(row->addr, outer) == 0 && (from == to || dials_directly(h, from, to)));
}

/* No link of these scenarios loses packets. */
static void check_verdicts(const struct homes *h) {
    if (sim_events_count(h->d->stage.swarm.sim) % VERDICT_EVENTS != 0) {
        return;
    }
    for (uint32_t from = 1; from <= h->count; from++) {
        for (uint32_t to = 1; node_of(h, from)->ready && to <= h->count; to++) {
            const uint64_t broken_ms = peers_link_broken_ms(node_peers(node_of(h, from)->node), node_of(h, to)->number);
            script_expect(h->s, broken_ms == 0, "node %" PRIu32 " blames the MTU of its link to node %" PRIu32, from,
                          to);
        }
    }
}

/* All nodes reach each other, and every open home is listed and dialled at its outer address. */
static bool is_settled(const void *homes) {
    const struct homes *h = homes;
    check_verdicts(h);
    for (uint32_t from = 1; from <= h->count; from++) {
        for (uint32_t to = 1; to <= h->count; to++) {
            if (!node_of(h, from)->ready || !knows(h, from, to)) {
                return h->s->failed;
            }
        }
    }
    return true;
}

static void expect_settled(struct homes *h, uint64_t ms, const char *after) {
    script_expect(h->s, fixture_run_until(h->d, ms, is_settled, h), "the homes do not find each other after %s", after);
}

static void expect_no_doubt(const struct homes *h) {
    for (uint32_t from = 1; from <= h->count && !h->s->failed; from++) {
        for (uint32_t to = 1; to <= h->count; to++) {
            const bool doubts = peers_link_is_in_doubt(node_peers(node_of(h, from)->node), node_of(h, to)->number);
            script_expect(h->s, !doubts || !is_open(h, from) || !is_open(h, to),
                          "node %" PRIu32 " blames its new route to node %" PRIu32 " for the old one", from, to);
        }
    }
}

static bool has_failed(const void *homes) {
    const struct homes *h = homes;
    check_verdicts(h);
    return h->s->failed;
}

static void run_for(struct homes *h, uint64_t ms) {
    (void)fixture_run_until(h->d, ms, has_failed, h);
}

static void expect_writes(struct homes *h, const char *when) {
    for (uint32_t host = 1; host <= h->count; host++) {
        char name[USER_NAME_SIZE];
        int rc = node_of(h, host)->ready ? ERR_TIMEOUT : 0;
        snprintf(name, sizeof(name), "file %" PRIu32, h->files++ % 8);
        for (int i = 0; i < PUT_TRIES && rc != 0; i++) {
            rc = fixture_put(h->d, host, name, FILE_SIZE);
        }
        script_expect(h->s, rc == 0, "node %" PRIu32 " cannot store a file %s", host, when);
    }
}

static bool status_spares(struct homes *h, uint32_t host, uint32_t target) {
    struct user_request details = {.kind = USER_STATUS_DETAILS};
    if (h->s->failed) {
        return false;
    }
    script_expect(h->s, stage_request(&h->d->stage, host, &details, h->d->response), "no status");
    const struct user_result *claim = h->d->response;
    script_log(h->s, "node %" PRIu32 " can spare %" PRIu32 " nodes, and needs the set %" PRIx64, host,
               claim->spare_nodes, claim->needed);
    if (claim->spare_nodes > 0) {
        return true;
    }
    /* A node that already misses others names only the needed ones among the rest. */
    for (uint32_t other = 1; other <= h->count; other++) {
        if (!peers_alive(node_peers(node_of(h, host)->node), node_of(h, other)->number)) {
            return false;
        }
    }
    return claim->needed != 0 && !(claim->needed & HOST(node_of(h, target)->number));
}

static bool may_stop(struct homes *h, uint32_t host, uint32_t target) {
    return fixture_member(h->d, host, CLIENT_MAY_STOP, node_of(h, target)->number, false) == 0;
}

/* The others lose their sessions too, so that only what they can dial counts. */
static void expect_survival(struct homes *h, uint32_t lost) {
    fixture_crash(h->d, lost, SIM_CRASH_POWER);
    for (uint32_t host = 1; host <= h->count; host++) {
        sim_host_reset(node_of(h, host)->host);
    }
    expect_writes(h, "after a loss that was allowed");
    fixture_start(h->d, lost);
}

static void expect_any_loss_survived(struct homes *h) {
    for (uint32_t lost = 1; lost <= h->count; lost++) {
        run_for(h, SOON_MS / 4); /* The last sessions leave their relay. */
        fixture_wait_healthy(h->d);
        script_expect(h->s, status_spares(h, 1 + lost % h->count, lost), "the status needs node %" PRIu32, lost);
        expect_survival(h, lost);
        expect_settled(h, SETTLED_MS, "a restart");
    }
}

/* ---- scenarios --------------------------------------------------------------------------------------------------- */

void scenario_homes_forward_later(struct script *s) {
    struct homes h;
    form(&h, s, 3, (const enum home_kind[]){HOME_MAPPED, HOME_CLOSED, HOME_CLOSED});
    run_for(&h, SETTLED_MS);
    set_open(&h, 2, true);
    expect_settled(&h, NOTICED_MS, "a port is forwarded");
    expect_any_loss_survived(&h);
    fixture_end(h.d);
}

/* The ticket's first address is of no use, and the inviter cannot dial the new nodes. */
void scenario_homes_further_address(struct script *s) {
    struct homes h;
    form(&h, s, 3, (const enum home_kind[]){HOME_FORWARDED, HOME_CLOSED, HOME_CLOSED});
    expect_settled(&h, NOTICED_MS, "the joins");
    fixture_end(h.d);
}

void scenario_homes_nights(struct script *s) {
    for (enum home_kind kind = HOME_FORWARDED; kind < HOME_KINDS; kind++) {
        struct homes h;
        form(&h, s, 3, (const enum home_kind[]){kind, kind, HOME_CLOSED});
        expect_settled(&h, SETTLED_MS, "the joins");
        for (uint32_t night = 0; night < ROUNDS; night++) {
            change_outer(&h, 1 + night % 3);
            run_for(&h, SOON_MS / 2);
            script_expect(s, fixture_put(h.d, 1 + night % 3, "photo", FILE_SIZE) == 0, "a put fails after a change");
            expect_settled(&h, NOTICED_MS, "a new address");
            expect_no_doubt(&h);
        }
        expect_any_loss_survived(&h);
        fixture_end(h.d);
    }
}

/* Each router restarts as soon as the previous one has returned, and lacks its mapping for some seconds. */
void scenario_homes_router_restarts(struct script *s) {
    struct homes h;
    form(&h, s, 3, (const enum home_kind[]){HOME_MAPPED, HOME_MAPPED, HOME_MAPPED});
    expect_settled(&h, SETTLED_MS, "the joins");
    for (uint32_t round = 0; round < ROUNDS; round++) {
        const uint32_t host = 1 + round % 2;
        set_open(&h, host, false);
        (void)sim_host_forget(node_of(&h, host)->host, PRNG_MILLION);
        run_for(&h, STALL_MS);
        set_open(&h, host, true);
        expect_settled(&h, SETTLED_MS, "the restart of a router");
        run_for(&h, MOMENT_MS);
    }
    fixture_end(h.d);
}

void scenario_homes_port_closes(struct script *s) {
    struct homes h;
    form(&h, s, 3, (const enum home_kind[]){HOME_MAPPED, HOME_MAPPED, HOME_CLOSED});
    expect_settled(&h, SETTLED_MS, "the joins");
    fixture_wait_healthy(h.d);
    script_require(s, may_stop(&h, 2, 1), "one of two open homes may stop");
    set_open(&h, 2, false);
    run_for(&h, MOMENT_MS);
    for (uint32_t host = 1; host <= 3; host++) {
        script_expect(s, !may_stop(&h, host, 1), "node %" PRIu32 " lets the only open home stop", host);
        script_expect(s, !status_spares(&h, host, 1), "node %" PRIu32 " can spare the only open home", host);
        script_expect(s, may_stop(&h, host, 2), "node %" PRIu32 " needs a closed home", host);
    }
    script_require(s, s->failed || dials_directly(&h, 3, 2), "the old session stays open");
    set_open(&h, 2, true);
    run_for(&h, SOON_MS);
    script_expect(s, may_stop(&h, 3, 1), "a port that has opened again does not count");
    fixture_end(h.d);
}

/* Node 3 has no result for the port of node 2 within the wait of a poll: its check is slow, or does not begin. */
static void judge_unchecked_port(struct script *s, bool is_far, enum client_action action) {
    struct homes h;
    form(&h, s, 3, (const enum home_kind[]){HOME_MAPPED, HOME_MAPPED, HOME_CLOSED});
    expect_settled(&h, SETTLED_MS, "the joins");
    fixture_wait_healthy(h.d);
    for (uint32_t host = 1; is_far && host <= 3; host++) {
        fixture_add_latency(h.d, host, true);
    }
    for (int i = 0; i < 2; i++) {
        const bool closes = i == 1;
        run_for(&h, SOON_MS);
        set_open(&h, 2, !closes);
        if (!is_far) {
            fixture_pause(h.d, STALL_MS);
        }
        run_for(&h, MOMENT_MS);
        const int rc = fixture_member(h.d, 3, action, node_of(&h, 1)->number, true);
        script_expect(s, closes || rc == 0, "one of two open homes may not leave");
        script_expect(s, !closes || rc == ERR_REFUSED, "the only open home may leave");
    }
    fixture_abandon(h.d);
}

void scenario_homes_check_pending(struct script *s) {
    judge_unchecked_port(s, true, CLIENT_MAY_DRAIN);
    judge_unchecked_port(s, true, CLIENT_MAY_STOP);
    judge_unchecked_port(s, false, CLIENT_MAY_STOP);
}

/* Only node 3 can tell node 2 that it cannot dial it. Its responses are too slow for a poll, but not for a census. */
void scenario_homes_late_report(struct script *s) {
    struct homes h;
    struct sim_link link;
    form(&h, s, 3, (const enum home_kind[]){HOME_MAPPED, HOME_MAPPED, HOME_CLOSED});
    expect_settled(&h, SETTLED_MS, "the joins");
    sim_link_get(h.d->stage.swarm.sim, 3, 2, &link);
    for (uint32_t step = 0; step < ROUNDS; step++) {
        link.delay_us += LATE_US / ROUNDS; /* A sudden delay would make node 3 seem down. */
        sim_link_set(h.d->stage.swarm.sim, 3, 2, &link);
        run_for(&h, STALL_MS);
    }
    set_open(&h, 2, false);
    run_for(&h, MOMENT_MS);
    script_expect(s, !may_stop(&h, 2, 1), "the only open home may stop");
    fixture_abandon(h.d);
}

/* Nodes 1 and 2 share a LAN, and call node 3 back. No pair needs a relay. */
void scenario_homes_one_lan(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .detours = true});
    struct homes h = {.d = d, .s = s, .count = 3};
    for (uint32_t host = 1; host <= 2; host++) {
        sim_host_set_router(node_of(&h, host)->host, 1);
        sim_host_reset(node_of(&h, host)->host);
    }
    run_for(&h, SOON_MS);
    script_require(s, s->failed || !dials_directly(&h, 3, 1), "node 3 cannot dial node 1");
    script_expect(s, status_spares(&h, 1, 3), "the status needs a relay that no pair uses");
    expect_survival(&h, 3);
    fixture_end(d);
}

static bool has_majority(const void *homes) {
    const struct homes *h = homes;
    return node_of(h, 1)->ready && peers_majority(node_peers(node_of(h, 1)->node));
}

/* The table has their outer addresses, and all other addresses are outdated too. */
void scenario_homes_move_in(struct script *s) {
    struct homes h;
    form(&h, s, 3, (const enum home_kind[]){HOME_FORWARDED, HOME_FORWARDED, HOME_FORWARDED});
    expect_settled(&h, SETTLED_MS, "the joins");
    sim_enable_lan(h.d->stage.swarm.sim);
    for (uint32_t host = 1; host <= 3; host++) {
        fixture_crash(h.d, host, SIM_CRASH_POWER);
        fixture_readdress(h.d, host, HOMES_MAX + host);
        change_outer(&h, host);
        sim_host_set_router(node_of(&h, host)->host, 1);
    }
    for (uint32_t host = 1; host <= 3; host++) {
        fixture_start(h.d, host);
    }
    script_expect(s, fixture_run_until(h.d, SETTLED_MS, has_majority, &h), "the nodes of one LAN stay apart");
    fixture_end(h.d);
}

static bool lists_second(const void *homes) {
    const struct homes *h = homes;
    return !member_behind_nat(members_find(node_members(node_of(h, 2)->node), node_of(h, 2)->number));
}

/* The steps of the manual. Node 3 finds node 2 at the address that node 1 had. */
void scenario_homes_relay_lost(struct script *s) {
    struct homes h;
    form(&h, s, 3, (const enum home_kind[]){HOME_MAPPED, HOME_CLOSED, HOME_CLOSED});
    fixture_wait_healthy(h.d);
    fixture_crash(h.d, 1, SIM_CRASH_POWER);
    run_for(&h, SOON_MS);
    for (uint32_t host = 2; host <= 3 && !s->failed; host++) {
        const struct fixture_call *get = fixture_send(h.d, host, USER_GET, "photo", 0, CLIENT_ANY);
        script_require(s, fixture_wait_response(h.d, get, SETTLED_MS), "the get fails");
        script_expect(s, s->failed || strstr(get->result.message, "Node 1"), "node %" PRIu32 " blames a node that runs",
                      host);
    }

    change_outer(&h, 1);
    sim_host_set_home(node_of(&h, 2)->host, (struct sim_home){.outer = 1, .is_forwarded = true});
    advertise_outer(&h, 2);
    restart(&h, 2);
    script_expect(s, fixture_run_until(h.d, NOTICED_MS, lists_second, &h), "the new address waits for the lost relay");
    fixture_invite(h.d, 1, 2, 0);
    fixture_start(h.d, 1);
    script_require(s, fixture_ready(h.d, 1, SOON_MS), "node 1 starts");
    fixture_abandon(h.d);
}

static uint32_t count_open_besides(const struct homes *h, uint32_t host) {
    uint32_t count = 0;
    for (uint32_t other = 1; other <= h->count; other++) {
        count += other != host && is_open(h, other);
    }
    return count;
}

/* Another home stays open, at an address that all know. */
static void strike(struct homes *h, struct prng *prng) {
    const uint32_t host = 1 + (uint32_t)prng_below(prng, h->count);
    const uint64_t kind = prng_below(prng, 5);
    if (count_open_besides(h, host) == 0 || kind == 0) {
        (void)sim_host_forget(node_of(h, host)->host, PRNG_MILLION);
    } else if (kind <= 2) {
        change_outer(h, host);
    } else {
        set_open(h, host, !is_open(h, host));
    }
}

void scenario_homes_drawn(struct script *s) {
    enum home_kind kinds[HOMES_MAX];
    struct prng prng;
    struct homes h;
    prng_init(&prng, s->seed, PRNG_SCENARIO, HOMES_STREAM);
    for (uint32_t i = 0; i < HOMES_MAX; i++) {
        kinds[i] = (enum home_kind)prng_range(&prng, i == 0 ? HOME_FORWARDED : HOME_CLOSED, HOME_MAPPED);
    }
    form(&h, s, prng_chance(&prng, PRNG_MILLION / 2) ? 3 : (uint32_t)prng_range(&prng, 4, HOMES_MAX), kinds);
    for (int round = 0; round < ROUNDS && !s->failed; round++) {
        expect_settled(&h, SETTLED_MS, "a fault");
        fixture_wait_healthy(h.d);
        run_for(&h, prng_below(&prng, SETTLED_MS)); /* The bulk lanes may close. */
        strike(&h, &prng);
        run_for(&h, MOMENT_MS + prng_below(&prng, UINT64_C(1) << prng_range(&prng, 8, 16)));
        const uint32_t host = 1 + (uint32_t)prng_below(&prng, h.count),
                       target = 1 + (uint32_t)prng_below(&prng, h.count);
        if (prng_chance(&prng, PRNG_MILLION / 2) ? status_spares(&h, host, target) : may_stop(&h, host, target)) {
            expect_survival(&h, target);
        }
    }
    expect_settled(&h, SETTLED_MS, "the last fault");
    fixture_end(h.d);
}
