#include "simnet/runner/survival.h"

#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/swarm/doomed.h"
#include "simnet/swarm/holdings.h"
#include "simnet/swarm/nat.h"

#define SURVIVAL_STREAM 56
#define ROUNDS_MAX 3
#define STATUS_ATTEMPTS_MAX 3
#define DETECTION_US (10 * SIM_SECOND)
#define SCRUB_SECONDS_MAX 300
#define CLOSES_PORTS (PRNG_MILLION / 3)
#define USES_OK_TO_STOP (PRNG_MILLION / 3)
#define CLOSED_US (3 * SIM_SECOND) /* A node may rely on a connection that is a little younger. */
#define PROBE_SIZE 50000           /* It needs a chunk. */

/* Returns a random running host whose member is not in the mask, or 0. */
static uint32_t draw_host(struct stage *t, struct prng *prng, uint64_t excluded) {
    uint32_t chosen = 0, count = 0;
    for (uint32_t host = stage_next(t, 0); host != 0; host = stage_next(t, host)) {
        const struct swarm_node *n = swarm_node(&t->swarm, host);
        if (!sim_host_up(n->host) || (excluded >> n->number % 64 & 1)) {
            continue;
        }
        if (prng_below(prng, ++count) == 0) {
            chosen = host;
        }
    }
    return chosen;
}

/* Returns whether any node was dispensable. */
static bool kill_dispensable(struct stage *t, struct prng *prng, const struct user_result *claim) {
    const uint32_t count = claim->needed != 0 ? 1 : claim->spare_nodes;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t host = draw_host(t, prng, claim->needed);
        if (host == 0) {
            return i > 0;
        }
        sim_note(t->swarm.sim, "the status can spare node %" PRIu32, host);
        sim_host_crash(sim_host(t->swarm.sim, host), SIM_CRASH_PROCESS);
    }
    return count > 0;
}

static bool serves(struct stage *t, uint32_t host, struct user_request q, const char *name,
                   struct user_result *response) {
    snprintf(q.name, sizeof(q.name), "%s", name);
    if (!stage_request(t, host, &q, response)) {
        return false;
    }
    if (response->status == 0 || (response->status == ERR_NOT_FOUND && q.kind == USER_GET)) {
        return true;
    }
    return stage_fail(t, "after a loss that the status allowed, node %" PRIu32 " returns %s: %.100s", host,
                      err_name(response->status), response->message);
}

static bool serves_all(struct stage *t, struct prng *prng, struct user_result *response) {
    const uint32_t host = draw_host(t, prng, 0);
    const struct user_request put = {.kind = USER_PUT, .size = PROBE_SIZE, .content = prng_u64(prng)};
    if (host == 0) {
        return stage_fail(t, "the status allowed the loss of the last node");
    }
    for (uint32_t name = 0; name < t->history.name_count; name++) {
        if (!serves(t, host, (struct user_request){.kind = USER_GET}, t->history.names[name].text, response)) {
            return false;
        }
    }
    return serves(t, host, put, "survival/probe", response) &&
           serves(t, host, (struct user_request){.kind = USER_LIST, .limit = 1}, "survival/", response) &&
           serves(t, host, (struct user_request){.kind = USER_INVITE, .uses = 1}, "", response);
}

static bool is_still_corrupt(struct swarm *w, const struct swarm_corruption *c) {
    if (!swarm_present(w, c->host) || doomed_is_lost(w, &c->digest)) {
        return false;
    }
    const struct disk_holding holding = holdings_read(w, c->host, &c->digest);
    return holding.form != HOLDING_NONE && !holding.intact;
}

/* The status cannot count a corrupt copy that nothing has read, so a scrub must first find and repair each one. */
static bool scrub_corruptions(struct stage *t, struct user_result *response) {
    for (size_t i = 0; i < t->swarm.corruption_tally; i++) {
        const struct swarm_corruption c = t->swarm.corruptions[i];
        for (int second = 0; is_still_corrupt(&t->swarm, &c); second++) {
            if (second == SCRUB_SECONDS_MAX) {
                return stage_fail(t, "a scrub does not repair a corrupt chunk of node %" PRIu32, c.host);
            }
            if (second == 0 && !stage_request(t, c.host, &(struct user_request){.kind = USER_SCRUB}, response)) {
                return false;
            }
            if (!stage_run_until(t, SIM_SECOND, NULL, NULL)) {
                return false;
            }
        }
    }
    return true;
}

/* One host that is not behind a router stays open. Returns whether it has closed any port. */
static bool close_ports(struct stage *t, struct prng *prng) {
    const uint32_t open = draw_host(t, prng, 0);
    uint64_t drawn = prng_u64(prng);
    drawn |= prng_u64(prng);
    bool has_closed = false;
    if (t->swarm.no_detours || swarm_node(&t->swarm, open)->router != 0 ||
        sim_host_hidden(sim_host(t->swarm.sim, open))) {
        return false;
    }
    for (uint32_t host = stage_next(t, 0); host != 0 && host < 64; host = stage_next(t, host)) {
        if (host != open && (drawn >> host & 1)) {
            sim_note(t->swarm.sim, "the port of node %" PRIu32 " closes", host);
            nat_set_closed(&t->swarm, host, NAT_ROUTERS + host);
            has_closed = true;
        }
    }
    return has_closed;
}

/* Returns false if the run has failed. */
static bool stop_if_allowed(struct stage *t, struct prng *prng, struct user_result *response) {
    const uint32_t host = draw_host(t, prng, 0), target = draw_host(t, prng, 0);
    struct user_request q = {
        .kind = USER_MEMBER, .action = CLIENT_MAY_STOP, .member = swarm_node(&t->swarm, target)->number};
    if (!stage_request(t, host, &q, response)) {
        return false;
    }
    if (response->status != 0) {
        return true;
    }
    sim_note(t->swarm.sim, "ok-to-stop allows node %" PRIu32, target);
    sim_host_crash(sim_host(t->swarm.sim, target), SIM_CRASH_PROCESS);
    return serves_all(t, prng, response) && stage_run_until(t, DETECTION_US, NULL, NULL);
}

static bool reaches_all_running(struct stage *t, uint32_t host) {
    const struct peers *peers = node_peers(swarm_node(&t->swarm, host)->node);
    for (uint32_t other = stage_next(t, 0); other != 0; other = stage_next(t, other)) {
        const struct swarm_node *n = swarm_node(&t->swarm, other);
        if (sim_host_up(n->host) && !peers_alive(peers, n->number)) {
            return false;
        }
    }
    return true;
}

/* A session to a closed port takes a few seconds to find another path. The status then reports too few nodes, and its
 * list of needed ones spares none of the others. */
static bool read_status(struct stage *t, uint32_t host, bool has_closed_ports, struct user_result *response) {
    for (int attempt = 1;; attempt++) {
        if (!serves(t, host, (struct user_request){.kind = USER_STATUS_DETAILS}, "", response)) {
            return false;
        }
        if (!has_closed_ports || attempt == STATUS_ATTEMPTS_MAX || reaches_all_running(t, host)) {
            return true;
        }
        if (!stage_run_until(t, DETECTION_US, NULL, NULL)) {
            return false;
        }
    }
}

bool survival_check(struct stage *t, struct user_result *response) {
    struct prng prng;
    prng_init(&prng, t->swarm.seed, PRNG_SCENARIO, SURVIVAL_STREAM);
    t->checking = RUN_TOLERANCE;
    if (!scrub_corruptions(t, response)) {
        return false;
    }
    const bool has_closed_ports = prng_chance(&prng, CLOSES_PORTS) && close_ports(t, &prng);
    if (has_closed_ports && !stage_run_until(t, CLOSED_US, NULL, NULL)) {
        return false;
    }
    if (prng_chance(&prng, USES_OK_TO_STOP) && !stop_if_allowed(t, &prng, response)) {
        return false;
    }
    for (int round = 0; round < ROUNDS_MAX; round++) {
        if (!read_status(t, draw_host(t, &prng, 0), has_closed_ports, response)) {
            return false;
        }
        if (!kill_dispensable(t, &prng, response)) {
            return true;
        }
        if (!serves_all(t, &prng, response) || !stage_run_until(t, DETECTION_US, NULL, NULL)) {
            return false;
        }
    }
    return true;
}
