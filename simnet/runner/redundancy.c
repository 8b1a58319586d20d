#include "simnet/runner/redundancy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "dht/ring.h"
#include "node/chunks/chunks.h"
#include "node/store/chunk_files/chunks.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/doomed.h"
#include "simnet/swarm/holdings.h"
#include "simnet/swarm/nat.h"
#include "simnet/world/content.h"

#define REDUNDANCY_STREAM 103
#define FILES 4
#define SMALL_SIZE 50000 /* One chunk. The first file has a chunk of the full size. */
#define CALL_US (10 * SIM_SECOND)
#define CALL_STEPS 8
#define LEAST_US (60 * (uint64_t)SIM_SECOND) /* Enough for a node to go out without need. */
#define LIMIT_US (400 * (uint64_t)SIM_SECOND)
#define STEADY_US (25 * (uint64_t)SIM_SECOND)

struct redundancy_trial {
    struct stage *stage;
    struct lasting_fault *fault;
    uint32_t voters; /* of each group before the fault */
    bool is_replaceable;
    uint32_t waiting[SWARM_DOOMED_MAX], waiting_count; /* groups; see find_waiting_groups */
    uint64_t contents[FILES];
    struct digest chunks[FILES];
    uint32_t stored, calls;
    bool is_calling;
};

/* ---- the swarm, as the checker and the disks show it ------------------------------------------------------------- */

/* Counts the voters on the host, or all if it is 0. */
static uint32_t count_voters(struct swarm *w, uint32_t group, uint32_t host) {
    const struct raft_config *config = checker_config(w->raft_checker, group);
    uint32_t count = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        count += (row->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) && (host == 0 || copies_host(w, row->node) == host);
    }
    return count;
}

static uint32_t group_of(const struct swarm *w, const struct digest *chunk) {
    return 1 + ring_arc(ring_position(chunk), w->bits);
}

static const struct member *row_of(const struct lasting_fault *f, uint32_t host) {
    return members_find(node_members(swarm_node(f->swarm, f->peer)->node), swarm_node(f->swarm, host)->number);
}

/* Whether the members other than `without` have a host or zone for each voter, or all members share one. */
static bool has_domains(const struct redundancy_trial *r, uint32_t without, enum domain_kind kind) {
    const struct members *table = node_members(swarm_node(r->fault->swarm, r->fault->peer)->node);
    uint32_t domains = 0;
    bool all_share = true;
    for (uint32_t host = stage_next(r->stage, 0); host != 0; host = stage_next(r->stage, host)) {
        const struct member_domain domain = {row_of(r->fault, host)->node, kind};
        uint32_t first = stage_next(r->stage, 0);
        while (first != host &&
               (first == without || !members_in_domain(table, domain, row_of(r->fault, first)->node))) {
            first = stage_next(r->stage, first);
        }
        domains += first == host && host != without;
        all_share = all_share && members_in_domain(table, domain, row_of(r->fault, without)->node);
    }
    return domains >= r->voters || all_share;
}

static bool can_replace(const struct redundancy_trial *r, uint32_t without) {
    uint32_t steady = 0;
    for (uint32_t host = stage_next(r->stage, 0); host != 0; host = stage_next(r->stage, host)) {
        const struct member *row = row_of(r->fault, host);
        if (row->role != MEMBER_STEADY || row->fit.is_limited) {
            return false;
        }
        steady++;
    }
    return steady > r->voters && has_domains(r, without, DOMAIN_HOST) && has_domains(r, without, DOMAIN_ZONE);
}

static bool can_report_loss(struct swarm *w, uint32_t host, const struct digest *chunk) {
    const struct swarm_node *n = swarm_node(w, host);
    return n->ready && chunks_is_lost(node_chunks(n->node), chunk);
}

static bool is_known_as_lost(const struct lasting_fault *f, const struct digest *chunk) {
    for (uint32_t host = 1; host <= f->swarm->count; host++) {
        if (host != f->host && can_report_loss(f->swarm, host, chunk)) {
            return true;
        }
    }
    return false;
}

/* Unless a working replica can report a destroyed chunk as lost, the faulty host may seem to have its last copy. The
 * group must then keep that host (I23), and can only give its other chunks to a learner. */
static void find_waiting_groups(struct redundancy_trial *r) {
    struct swarm *w = r->fault->swarm;
    for (const struct doomed_file *file = w->doomed; file < w->doomed + w->doomed_count; file++) {
        uint32_t shards;
        if (file->destroyed && !doomed_survives(w, file, &shards) && !is_known_as_lost(r->fault, &file->chunk)) {
            r->waiting[r->waiting_count++] = group_of(w, &file->chunk);
        }
    }
}

static bool needs_faulty_host(const struct lasting_fault *f, const struct digest *chunk) {
    const struct disk_holding own = holdings_read(f->swarm, f->host, chunk);
    if (own.form != HOLDING_SHARD || !own.intact) {
        return false;
    }
    unsigned shards = 0;
    for (uint32_t host = 1; host <= f->swarm->count; host++) {
        const struct disk_holding other = holdings_read(f->swarm, host, chunk);
        if (host != f->host && swarm_present(f->swarm, host) && other.intact) {
            shards += other.form == HOLDING_FULL ? own.k : 1;
        }
    }
    return shards < own.k;
}

/* A shard that has rotted unnoticed on another host can make the faulty host's shard indispensable (I23). */
static bool has_fragile_chunk(const struct lasting_fault *f, uint32_t group) {
    for (size_t i = 0; i < f->swarm->corruption_tally; i++) {
        const struct digest *chunk = &f->swarm->corruptions[i].digest;
        if (group_of(f->swarm, chunk) == group && needs_faulty_host(f, chunk)) {
            return true;
        }
    }
    return false;
}

static bool is_waiting(const struct redundancy_trial *r, uint32_t group) {
    if (count_voters(r->fault->swarm, group, r->fault->host) == 0) {
        return false;
    }
    for (uint32_t i = 0; i < r->waiting_count; i++) {
        if (r->waiting[i] == group) {
            return true;
        }
    }
    return has_fragile_chunk(r->fault, group);
}

static bool has_enough_holders(const struct redundancy_trial *r, const struct digest *chunk) {
    struct swarm *w = r->fault->swarm;
    uint32_t holders = 0;
    for (uint32_t host = 1; host <= w->count; host++) {
        holders += swarm_present(w, host) && holdings_form(w, host, chunk) != HOLDING_NONE;
    }
    return holders >= r->voters;
}

static bool has_chunk_on_voters(struct swarm *w, const struct digest *chunk) {
    for (uint32_t host = 1; host <= w->count; host++) {
        const bool is_holder = count_voters(w, group_of(w, chunk), host) > 0 && !copies_is_witness(w, host);
        if (is_holder && holdings_form(w, host, chunk) == HOLDING_NONE) {
            return false;
        }
    }
    return true;
}

/* Returns NULL if every group has its voters, each of which works and has the new chunks. */
static const char *find_shortfall(const struct redundancy_trial *r) {
    struct swarm *w = r->fault->swarm;
    if (r->stored < FILES) {
        return "a put does not succeed";
    }
    for (uint32_t group = 0; group <= 1u << w->bits; group++) {
        if (count_voters(w, group, 0) < r->voters) {
            return "a group has too few voters";
        }
        const bool must_leave = lasting_effect(r->fault->kind) == LASTING_STOPS && !is_waiting(r, group);
        if (must_leave && count_voters(w, group, r->fault->host) > 0) {
            return "a group still depends on that node";
        }
    }
    for (const struct digest *chunk = r->chunks; chunk < r->chunks + FILES; chunk++) {
        if (has_chunk_on_voters(w, chunk)) {
            continue;
        }
        if (!is_waiting(r, group_of(w, chunk))) {
            return "a voter lacks a chunk";
        }
        if (!has_enough_holders(r, chunk)) {
            return "a group that must keep it gives no copy to a learner";
        }
    }
    return NULL;
}

/* Returns NULL unless the swarm has given up a node or a replica that it should have kept. */
static const char *find_excess(const struct redundancy_trial *r) {
    const struct lasting_fault *f = r->fault;
    for (uint32_t host = stage_next(r->stage, 0); host != 0; host = stage_next(r->stage, host)) {
        const bool is_hit = host == f->host || (host == f->peer && f->kind == LASTING_MTU_PAIR);
        if (row_of(f, host)->state == MEMBER_OUT && (!is_hit || lasting_effect(f->kind) == LASTING_SLOWS)) {
            return "a node that works is out";
        }
    }
    for (uint32_t group = 0; group <= 1u << f->swarm->bits; group++) {
        if (lasting_effect(f->kind) == LASTING_STOPS && count_voters(f->swarm, group, 0) < r->voters) {
            return "a running node has lost a replica that no other has taken";
        }
    }
    return NULL;
}

/* ---- due work ---------------------------------------------------------------------------------------------------- */

static size_t size_of_file(uint32_t file) {
    return file == 0 ? CHUNK_PLAIN_MAX : SMALL_SIZE;
}

/* Chooses contents whose chunks belong on the faulty host. */
static void choose_files(struct redundancy_trial *r) {
    struct swarm *w = r->fault->swarm;
    uint8_t *stored = malloc(CHUNK_STORED_MAX);
    uint64_t content = r->fault->random;
    CHECK(stored);
    for (uint32_t file = 0; file < FILES;) {
        content = prng_mix(content + 1);
        r->contents[file] = content;
        chunk_header_encode(stored, 0, size_of_file(file));
        content_fill(content, 0, stored + CHUNK_HEADER_SIZE, size_of_file(file));
        digest_of(stored, CHUNK_HEADER_SIZE + size_of_file(file), &r->chunks[file]);
        file += count_voters(w, group_of(w, &r->chunks[file]), r->fault->host);
    }
    free(stored);
}

static void call_ended(void *ctx, const struct user_result *result) {
    struct redundancy_trial *r = ctx;
    r->is_calling = false;
    if (result->broken) {
        swarm_fail(r->fault->swarm, "%.200s", result->message);
    }
    if (result->status == 0 && r->stored < FILES) {
        r->stored++;
    }
}

/* The nodes take turns to store the files, and then to read the small ones. */
static void call_next(struct redundancy_trial *r) {
    struct swarm *w = r->fault->swarm;
    const uint32_t host = 1 + r->calls++ % w->count;
    struct user_request q = {.kind = USER_GET, .timeout_us = CALL_US};
    uint32_t file = 1 + r->calls / w->count % (FILES - 1);
    if (!swarm_present(w, host)) {
        return;
    }
    if (r->stored < FILES) {
        file = r->stored;
        q.kind = USER_PUT;
        q.size = size_of_file(file);
        q.content = r->contents[file];
    }
    snprintf(q.name, sizeof(q.name), "lasting/%" PRIu32, file);
    r->is_calling = true;
    user_call(sim_host(w->sim, host), &q, call_ended, r);
}

/* ---- the check --------------------------------------------------------------------------------------------------- */

static bool fail_trial(const struct redundancy_trial *r, const char *finding) {
    return stage_fail(r->stage, "while node %" PRIu32 " has %s, %s", r->fault->host, lasting_name(r->fault->kind),
                      finding);
}

static bool endure(struct redundancy_trial *r) {
    const bool must_return = r->is_replaceable || lasting_effect(r->fault->kind) == LASTING_SLOWS;
    uint64_t until_us = LEAST_US;
    for (uint64_t us = 0; us < until_us; us += LASTING_STEP_US) {
        lasting_step(r->fault);
        if (!r->is_calling && r->fault->steps % CALL_STEPS == 1) {
            call_next(r);
        }
        if (!stage_run_until(r->stage, LASTING_STEP_US, NULL, NULL)) {
            return false;
        }
        const char *excess = find_excess(r);
        if (excess) {
            return fail_trial(r, excess);
        }
        const char *shortfall = must_return ? find_shortfall(r) : NULL;
        if (shortfall && us >= LIMIT_US) {
            return fail_trial(r, shortfall);
        }
        if (shortfall && us + STEADY_US > until_us) {
            until_us = us + STEADY_US;
        }
    }
    return true;
}

bool redundancy_check(struct stage *t, struct lasting_fault *fault, struct user_result *response) {
    struct redundancy_trial r = {.stage = t, .fault = fault, .voters = UINT32_MAX};
    for (uint32_t group = 0; group <= 1u << t->swarm.bits; group++) {
        r.voters = MIN(r.voters, count_voters(&t->swarm, group, 0));
    }
    r.is_replaceable =
        can_replace(&r, fault->host) && (fault->kind != LASTING_MTU_PAIR || can_replace(&r, fault->peer));
    choose_files(&r);
    find_waiting_groups(&r);
    t->checking = RUN_HEALTH;
    const bool has_passed = endure(&r);
    lasting_end(fault);
    while (r.is_calling) { /* The callback refers to this stack. */
        sim_step(t->swarm.sim, sim_now_us(t->swarm.sim) + CALL_US);
    }
    return has_passed && stage_wait_healthy(t, response);
}

/* The host must have due work, and the swarm a quorum and a relay without it. */
static bool may_strike(struct swarm *w, uint32_t host) {
    uint32_t arcs = 0;
    for (uint32_t group = 0; group <= 1u << w->bits; group++) {
        if (count_voters(w, group, 0) < 3) {
            return false;
        }
        arcs += group > 0 && count_voters(w, group, host) > 0;
    }
    return arcs > 0 && !nat_needs(w, host);
}

uint32_t redundancy_draw_victim(struct stage *t, struct prng *prng) {
    uint32_t victim = 0, candidates = 0;
    for (uint32_t host = stage_next(t, 0); host != 0; host = stage_next(t, host)) {
        if (may_strike(&t->swarm, host) && prng_below(prng, ++candidates) == 0) {
            victim = host;
        }
    }
    return victim;
}

/* The usual ten minutes would cost more than the rest of the run. The restart also upgrades most nodes. */
static bool shorten_grace(struct stage *t, struct user_result *response) {
    t->swarm.out_after_ms = REDUNDANCY_OUT_AFTER_MS;
    for (uint32_t host = stage_next(t, 0); host != 0; host = stage_next(t, host)) {
        sim_host_crash(sim_host(t->swarm.sim, host), SIM_CRASH_PROCESS);
        swarm_node(&t->swarm, host)->protocol_cap = 0;
        if (!stage_start_node(t, host)) {
            return false;
        }
    }
    return stage_run_until(t, t->swarm.mixed ? STEADY_US : 0, NULL, NULL) && stage_wait_healthy(t, response);
}

bool redundancy_check_drawn(struct stage *t, struct user_result *response) {
    struct lasting_fault fault = {.swarm = &t->swarm};
    struct prng prng;
    prng_init(&prng, t->swarm.seed, PRNG_SCENARIO, REDUNDANCY_STREAM);
    fault.kind = (enum lasting_kind)prng_below(&prng, LASTING_KINDS_COUNT);
    fault.random = prng_u64(&prng);
    if (!shorten_grace(t, response)) {
        return false;
    }
    fault.host = redundancy_draw_victim(t, &prng);
    if (fault.host == 0) {
        return true;
    }
    fault.peer = stage_next(t, fault.host) != 0 ? stage_next(t, fault.host) : stage_next(t, 0);
    return redundancy_check(t, &fault, response);
}
