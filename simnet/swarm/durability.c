#include "simnet/swarm/durability.h"

#include <inttypes.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "dht/ring.h"
#include "node/machine/command.h"
#include "node/store/chunk_files/chunks.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/holdings.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/content.h"
#include "simnet/world/sim.h"

#define DURABILITY_EVERY_US (250 * SIM_MS)
#define DURABILITY_OLD_US (60 * (uint64_t)SIM_SECOND) /* Longer than a move takes from its decision to its commit. */

static uint32_t group_of(const struct swarm *w, const struct digest *d) {
    return 1 + ring_arc(ring_position(d), w->bits);
}

/* Of two hosts with one identity, either may have acknowledged the chunk. Returns the one that holds more of it, or
 * the one whose shard belongs to the code `k`. */
static uint32_t holder_of(struct swarm *w, uint32_t host, const struct digest *d, unsigned k) {
    uint32_t clone = copies_clone_host(w, host);
    enum holding_form form = clone == 0 ? HOLDING_NONE : holdings_form(w, clone, d);
    if (form == HOLDING_SHARD && holdings_form(w, host, d) == HOLDING_SHARD) {
        return holdings_read(w, host, d).k != k && holdings_read(w, clone, d).k == k ? clone : host;
    }
    return form == HOLDING_FULL || (form == HOLDING_SHARD && holdings_form(w, host, d) == HOLDING_NONE) ? clone : host;
}

/* The copies and shards of one chunk on a group's voters, including those that have rotted since they were stored. */
struct chunk_census {
    uint32_t voters;
    uint32_t excused; /* Voters without a full copy whose disk was lost or rolled back. */
    bool in_doubt;    /* Some voter may yet be dropped because of such a fault. */
    bool has_shards;
    struct erasure_tally tally;
};

static void count_voter(struct swarm *w, uint32_t group, const struct raft_replica *voter, const struct digest *d,
                        unsigned k, struct chunk_census *out) {
    uint32_t host = copies_host(w, voter->node);
    bool lost_state = host == 0 || checker_lost_writes(w->raft_checker, host, group, voter->id);
    uint32_t holder = host == 0 ? 0 : holder_of(w, host, d, k);
    enum holding_form form = holder == 0 ? HOLDING_NONE : holdings_form(w, holder, d);
    out->voters++;
    out->excused += lost_state && form != HOLDING_FULL;
    out->in_doubt = out->in_doubt || lost_state || w->raft_checker->hosts[host - 1].outlived;
    out->tally.full += form == HOLDING_FULL;
    if (form == HOLDING_SHARD) {
        struct disk_holding shard = holdings_read(w, holder, d);
        out->has_shards = true;
        out->tally.unknown += !shard.intact;
        if (shard.intact) {
            erasure_count(&out->tally, shard.k, shard.index);
        }
    }
}

/* Coded data survives as many lost disks as the group's quorum does, and at least one. */
static bool has_parity(const struct chunk_census *c) {
    uint32_t tolerated = c->voters > 2 ? (c->voters - 1) / 2 : 1;
    return c->has_shards && erasure_losses_to_destroy(&c->tally) > tolerated;
}

static bool is_redundant(const struct chunk_census *c) {
    return c->tally.full > c->voters / 2 || has_parity(c);
}

/* The tables are sampled, and a write or a mark may have begun before the last check. */
static bool was_out(struct swarm *w, uint32_t node, uint64_t since_us) {
    for (uint32_t host = 1; host <= w->count; host++) {
        const struct swarm_node *n = swarm_node(w, host);
        const struct member *row = n->ready ? members_find(node_members(n->node), node) : NULL;
        if (row && row->state == MEMBER_OUT) {
            return true;
        }
        if (n->number == node && n->out_us != 0 && n->out_us + DURABILITY_OLD_US >= since_us) {
            return true;
        }
    }
    return false;
}

/* A chunk may be coded without one voter that is out. It must then be as redundant as in a group without that voter,
 * until the voter has its shard. Returns that voter's node, or 0. */
static uint32_t find_excused(struct swarm *w, const struct raft_config *config, const struct acked_chunk *chunk,
                             uint32_t voters) {
    const struct raft_replica *end = config->replicas + config->count;
    for (const struct raft_replica *absent = config->replicas; absent < end; absent++) {
        struct chunk_census others = {0};
        if (absent->node != chunk->excused && !was_out(w, absent->node, chunk->checked_us)) {
            continue;
        }
        for (const struct raft_replica *row = config->replicas; row < end; row++) {
            if ((row->flags & RAFT_VOTER) != 0 && row != absent) {
                count_voter(w, group_of(w, &chunk->digest), row, &chunk->digest, voters / 2 + 1, &others);
            }
        }
        if (has_parity(&others)) {
            return absent->node;
        }
    }
    return 0;
}

/* The count that the swarm was founded with, or a higher one that an operator has set since. */
static uint32_t replica_count(const struct swarm *w) {
    uint32_t count = w->replicas;
    for (uint32_t i = 0; i < w->count; i++) {
        const uint32_t set =
            w->nodes[i].ready ? members_replicas(node_members(w->nodes[i].node), w->replicas).count : 0;
        count = set > count ? set : count;
    }
    return count;
}

/* Whether a fault may have destroyed a shard since the last check. */
static bool is_hit(struct swarm *w, const struct acked_chunk *chunk, uint32_t voters) {
    for (uint32_t host = 1; host <= w->count; host++) {
        if (sim_disk_salvage_hit(sim_host(w->sim, host), &chunk->digest, chunk->checked_us)) {
            return true;
        }
    }
    /* A group that has dropped a lost voter is short of a shard, also for a write that began after the loss. */
    const uint64_t lost_us = w->raft_checker->lost_us;
    return lost_us >= chunk->checked_us || (lost_us > 0 && voters < replica_count(w));
}

void durability_check_chunk(struct swarm *w, const char *name, struct acked_chunk *chunk) {
    uint32_t group = group_of(w, &chunk->digest);
    const struct raft_config *config = checker_config(w->raft_checker, group);
    struct chunk_census c = {0};
    if (!config || raft_config_joint(config)) {
        return; /* Either half may hold the chunk; the check resumes after the change. */
    }
    uint32_t voters = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        voters += (config->replicas[i].flags & RAFT_VOTER) != 0;
    }
    for (uint32_t i = 0; i < config->count; i++) {
        if ((config->replicas[i].flags & RAFT_VOTER) != 0) {
            count_voter(w, group, &config->replicas[i], &chunk->digest, voters / 2 + 1, &c);
        }
    }
    const bool hit = is_hit(w, chunk, c.voters);
    chunk->degraded = c.in_doubt || ((chunk->degraded || hit) && !is_redundant(&c));
    chunk->excused = is_redundant(&c) ? 0 : find_excused(w, config, chunk, voters);
    chunk->checked_us = sim_now_us(w->sim);
    if (is_redundant(&c) || chunk->excused != 0 || (!c.has_shards && c.tally.full + c.excused > c.voters / 2)) {
        return;
    }
    uint32_t losses = erasure_losses_to_destroy(&c.tally);
    if (!c.has_shards) {
        swarm_fail(w,
                   "group %" PRIu32 ": %" PRIu32 " of %" PRIu32 " disks hold a chunk of %.60s, which was acknowledged",
                   group, c.tally.full + c.excused, c.voters, name);
    } else if (losses == 0 || !chunk->degraded) {
        unsigned k = 0;
        uint32_t shards = erasure_holders(&c.tally, &k) - c.tally.full;
        swarm_fail(w,
                   "group %" PRIu32 ": a chunk of %.60s %s: %" PRIu32 " voters hold %" PRIu32
                   " full copies and %" PRIu32 " shards with k = %u",
                   group, name, losses == 0 ? "is lost" : "lacks redundancy", c.voters, c.tally.full, shards, k);
    }
}

static void check(struct durability_checker *p, uint32_t name) {
    for (uint32_t i = 0; i < p->list[name].count && history_is_current(p->history, name); i++) {
        durability_check_chunk(p->swarm, p->history->names[name].text, &p->list[name].chunks[i]);
    }
}

void durability_acknowledged(struct durability_checker *p, uint32_t name, uint64_t content, uint64_t size) {
    const struct history_name *n = &p->history->names[name];
    struct acked_put *acked_put = &p->list[name];
    uint8_t *stored = size > INLINE_MAX ? malloc(CHUNK_STORED_MAX) : NULL;
    *acked_put = (struct acked_put){.since_us = sim_now_us(p->swarm->sim)};
    CHECK(stored || size <= INLINE_MAX);
    for (uint64_t at = 0; size > INLINE_MAX && at < size; at += CHUNK_PLAIN_MAX) {
        size_t part = size - at < CHUNK_PLAIN_MAX ? (size_t)(size - at) : CHUNK_PLAIN_MAX;
        CHECK(acked_put->count < DURABILITY_CHUNKS_MAX);
        chunk_header_encode(stored, 0, part);
        content_fill(content, at, stored + CHUNK_HEADER_SIZE, part);
        acked_put->chunks[acked_put->count].checked_us = n->ops[n->acknowledged_op].call_us;
        digest_of(stored, CHUNK_HEADER_SIZE + part, &acked_put->chunks[acked_put->count++].digest);
    }
    free(stored);
    check(p, name);
}

void durability_sample(struct durability_checker *p) {
    if (p->history->name_count > 0) {
        check(p, (uint32_t)(sim_now_us(p->swarm->sim) / DURABILITY_EVERY_US % p->history->name_count));
    }
}

void durability_check_all(struct durability_checker *p) {
    for (uint32_t name = 0; name < p->history->name_count; name++) {
        check(p, name);
    }
}

/* A new witness can be promoted before the first sample of its role. */
static bool is_recent_witness(struct swarm *w, uint32_t host) {
    const uint64_t witness_us = swarm_node(w, host)->witness_us;
    return copies_is_witness(w, host) || (witness_us != 0 && witness_us + DURABILITY_OLD_US >= sim_now_us(w->sim));
}

/* Checks that a learner that becomes a voter has all chunks that were stored well before. */
static void promoted(void *ctx, uint32_t group, uint32_t node) {
    const struct durability_checker *p = ctx;
    uint32_t host = copies_host(p->swarm, node);
    if (host == 0 || is_recent_witness(p->swarm, host)) {
        return; /* A witness is promoted without chunks. */
    }
    for (uint32_t name = 0; name < p->history->name_count; name++) {
        const struct acked_put *acked_put = &p->list[name];
        bool old = acked_put->since_us + DURABILITY_OLD_US < sim_now_us(p->swarm->sim);
        for (uint32_t i = 0; i < acked_put->count && old && history_is_current(p->history, name); i++) {
            const struct digest *d = &acked_put->chunks[i].digest;
            if (group_of(p->swarm, d) == group &&
                holdings_form(p->swarm, holder_of(p->swarm, host, d, 0), d) == HOLDING_NONE) {
                swarm_fail(p->swarm, "group %" PRIu32 ": node %" PRIu32 " becomes a voter and lacks a chunk of %.60s",
                           group, host, p->history->names[name].text);
            }
        }
    }
}

/* Checks at once after a change of voters, because repair would soon hide a loss of redundancy. */
static void configured(void *ctx, uint32_t group) {
    struct durability_checker *p = ctx;
    for (uint32_t name = 0; name < p->history->name_count; name++) {
        for (uint32_t i = 0; i < p->list[name].count; i++) {
            struct acked_chunk *chunk = &p->list[name].chunks[i];
            if (group_of(p->swarm, &chunk->digest) == group && history_is_current(p->history, name)) {
                durability_check_chunk(p->swarm, p->history->names[name].text, chunk);
            }
        }
    }
}

void durability_init(struct durability_checker *p, struct swarm *w, const struct history *h) {
    *p = (struct durability_checker){.swarm = w, .history = h};
    w->raft_checker->promoted = promoted;
    w->raft_checker->configured = configured;
    w->raft_checker->ctx = p;
}
