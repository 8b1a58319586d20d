/* Checks the invariants of the replicas, and that the counters of struct groups match what they count. */
#include "node/groups/internal.h"

static void replica_invariant(const struct replica *r) {
    CHECK(r->commit >= r->applied || r->install != INSTALL_NONE);
    CHECK(r->applied >= r->saved && r->saved >= r->base);
    CHECK(r->stored_last >= r->base);
    CHECK(r->log_bytes == raft_log_bytes(r->raft));
    CHECK(r->install == INSTALL_STATE || STAILQ_EMPTY(&r->held));
    CHECK(replica_is_leader(r) || TAILQ_EMPTY(&r->pending));
    CHECK(r->ops > 0 || (r->apply != APPLY_RUNNING && r->install == INSTALL_NONE));
    raft_invariant(r->raft);
}

static void counters_invariant(const struct groups *g) {
    const struct snapshot_out *s;
    uint32_t sending = 0;
    TAILQ_FOREACH(s, &g->snapshots.running, link) {
        if (s->counted) {
            sending++;
        }
    }
    CHECK(sending == g->snapshots.sending && sending <= g->params.tuning.snapshots_max);
    CHECK((g->calls.count == 0) == TAILQ_EMPTY(&g->calls.list));
    CHECK((g->compare.running_count == 0) == TAILQ_EMPTY(&g->compare.running));
    CHECK(g->early.bytes <= GROUPS_EARLY_RESULTS_MAX);
    CHECK(!g->step.running);
}

void groups_invariant(const struct groups *g) {
    uint64_t log_bytes = 0, usual = 0;
    uint32_t led = 0;
    bool healthy = arcs_still_healthy(g);
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        if (r) {
            CHECK(r->group == i && r->role != REPLICA_REMOVED && r->id > g->tombstones[i]);
            replica_invariant(r);
            log_bytes += r->log_bytes;
            usual += g->log.compact_bytes;
            if (replica_is_leader(r) && i != GROUPS_ROOT) {
                led++;
            }
            CHECK(!healthy || !replica_is_leader(r) || i == GROUPS_ROOT || reconcile_healthy(r));
        }
    }
    counters_invariant(g);
    CHECK(led == g->health.led);
    CHECK(log_bytes <= g->log.bytes); /* A dead replica counts until it is freed. */
    CHECK(log_bytes <= g->log.excess + usual);
}
