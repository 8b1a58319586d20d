#include "simnet/disasters/spread_internal.h"

#include "node/store/chunk_files/chunks.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/holdings.h"

static unsigned domain_of(const struct swarm *w, uint32_t host, enum domain_kind kind) {
    if (kind == DOMAIN_ZONE) {
        return host % MAX(w->zones, 1);
    }
    return kind == DOMAIN_HOST && w->machines > 0 ? host % w->machines : host;
}

static bool is_placed_learner(const struct swarm_node *n, uint32_t group) {
    return arc_nodes_has_learner(groups_goal(node_groups(n->node), group), n->number);
}

/* A copy beyond the replica count that only some arcs have. It may give way to a further voter of the weakest arc. */
static bool is_stray_extra(struct swarm *w, const struct swarm_node *n, uint32_t group) {
    const struct raft_config *config = checker_config(w->raft_checker, group);
    unsigned copies = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        const uint32_t host = copies_host(w, row->node);
        copies += (row->flags & RAFT_VOTER) && host != 0 && !copies_is_witness(w, host);
    }
    if (copies < members_replicas(node_members(n->node), w->replicas).count) {
        return false;
    }
    for (uint32_t other = 1; other <= 1u << w->bits; other++) {
        if (!is_placed_learner(n, other)) {
            return true;
        }
    }
    return false;
}

/* A witness, an arriving replica and one that the placement has replaced keep a chunk only for a while. */
static bool is_lasting(struct swarm *w, uint32_t host, uint32_t group, const struct raft_replica *row) {
    const struct swarm_node *n = swarm_node(w, host);
    if (!n->ready || copies_is_witness(w, host)) {
        return false;
    }
    if (row->flags & RAFT_VOTER) {
        return groups_places(node_groups(n->node), group, row->node);
    }
    return is_placed_learner(n, group);
}

enum counted_replicas { ALL_REPLICAS, LASTING_REPLICAS, LASTING_BUT_STRAY_REPLICAS };

static unsigned count_domains(struct swarm *w, const struct digest *digest, enum domain_kind kind,
                              enum counted_replicas counted) {
    const uint32_t group = 1 + ring_arc(ring_position(digest), w->bits);
    const struct raft_config *config = checker_config(w->raft_checker, group);
    uint64_t domains = 0; /* one bit each */
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        const uint32_t host = copies_host(w, row->node);
        if (host == 0 || holdings_form(w, host, digest) == HOLDING_NONE) {
            continue;
        }
        const bool is_learner = !(row->flags & RAFT_VOTER) && swarm_node(w, host)->ready;
        if (counted == LASTING_BUT_STRAY_REPLICAS && is_learner && is_stray_extra(w, swarm_node(w, host), group)) {
            continue;
        }
        if (counted == ALL_REPLICAS || is_lasting(w, host, group, row)) {
            domains |= UINT64_C(1) << domain_of(w, host, kind);
        }
    }
    return (unsigned)__builtin_popcountll(domains);
}

static void add_file(struct chunk_spreads *spreads, const struct inventory_file *file) {
    if (file->is_unacknowledged || file->size <= INLINE_MAX) {
        return;
    }
    for (uint64_t offset = 0; offset < file->size; offset += CHUNK_PLAIN_MAX) {
        CHECK(spreads->count < SPREAD_CHUNKS_MAX);
        spreads->chunks[spreads->count++] =
            (struct chunk_spread){.file = file, .digest = inventory_chunk(file, offset)};
    }
}

void spread_record(struct disaster *d, struct chunk_spreads *spreads) {
    while (spreads->file_count < d->file_count) {
        add_file(spreads, &d->files[spreads->file_count++]);
    }
    for (struct chunk_spread *chunk = spreads->chunks; chunk < spreads->chunks + spreads->count; chunk++) {
        for (enum domain_kind kind = DOMAIN_NODE; kind < DOMAIN_KINDS; kind++) {
            chunk->domains[kind] = count_domains(&d->stage.swarm, &chunk->digest, kind, LASTING_REPLICAS);
            chunk->firm_domains[kind] =
                count_domains(&d->stage.swarm, &chunk->digest, kind, LASTING_BUT_STRAY_REPLICAS);
        }
    }
    spreads->least_voters = household_redundancy(d, false).voters;
}

bool spread_check(struct disaster *d, const struct chunk_spreads *spreads) {
    static const char *const names[] = {[DOMAIN_NODE] = "nodes", [DOMAIN_HOST] = "machines", [DOMAIN_ZONE] = "zones"};
    const bool weakest_has_gained = household_redundancy(d, false).voters > spreads->least_voters;
    d->stage.checking = RUN_TOLERANCE;
    for (const struct chunk_spread *chunk = spreads->chunks; chunk < spreads->chunks + spreads->count; chunk++) {
        for (enum domain_kind kind = DOMAIN_NODE; kind < DOMAIN_KINDS; kind++) {
            const unsigned now = count_domains(&d->stage.swarm, &chunk->digest, kind, ALL_REPLICAS);
            if (now < (weakest_has_gained ? chunk->firm_domains[kind] : chunk->domains[kind])) {
                return stage_fail(&d->stage, "a chunk of %s has gone from %u %s to %u without an operator",
                                  chunk->file->name, chunk->domains[kind], names[kind], now);
            }
        }
    }
    return true;
}
