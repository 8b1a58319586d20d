/*
 * ReadIndex (thesis §6.4) and leases. A leader that has committed an entry of its own term may serve a read at its
 * current commit index, once a quorum has confirmed its leadership in a round that began after the read arrived. Reads
 * share rounds: while one round is in progress, later reads wait for the next.
 */
#include <stdlib.h>
#include <string.h>

#include "node/raft/raft_internal.h"

#define READS_CAPACITY_MIN 16

void raft_reads_release(struct raft_reads *reads) {
    free(reads->slots);
    *reads = (struct raft_reads){0};
}

void raft_reads_drop_responded(struct raft *r) {
    struct raft_reads *reads = &r->reads;
    CHECK(reads->completed + reads->waiting <= reads->count);
    if (reads->completed == 0) {
        return;
    }
    reads->count -= reads->completed;
    memmove(reads->slots, reads->slots + reads->completed, reads->count * sizeof(*reads->slots));
    reads->completed = 0;
    if (reads->count == 0) {
        raft_reads_release(reads); /* an idle group keeps no memory */
    }
}

int raft_reads_add(struct raft *r, uint64_t handle, bool by_quorum) {
    struct raft_reads *reads = &r->reads;
    CHECK(reads->completed == 0);
    if (r->role != RAFT_LEADER) {
        return ERR_NOT_LEADER;
    }
    if (reads->count >= RAFT_READS_MAX) {
        return ERR_BUSY;
    }
    if (reads->count == reads->capacity) {
        size_t capacity = reads->capacity ? 2 * reads->capacity : READS_CAPACITY_MIN;
        struct raft_read *slots = realloc(reads->slots, capacity * sizeof(*slots));
        if (!slots) {
            return ERR_NOMEM;
        }
        reads->slots = slots;
        reads->capacity = capacity;
    }
    reads->slots[reads->count++] = (struct raft_read){.handle = handle, .by_quorum = by_quorum};
    return 0;
}

static bool responded_round(void *ctx, uint64_t id) {
    const struct raft *r = ctx;
    if (id == r->self) {
        return true;
    }
    const struct raft_peer *peer = raft_peer_find(r, id);
    CHECK(peer);
    return peer->round >= r->reads.round;
}

static bool finish_round(struct raft *r) {
    struct raft_reads *reads = &r->reads;
    if (!raft_config_quorum_without(raft_chain_effective(&r->chain), r->tombstoned, responded_round, r)) {
        return false;
    }
    reads->completed += reads->waiting;
    reads->waiting = 0;
    return true;
}

void raft_round_begin(struct raft *r) {
    r->round++;
    if (r->lease_round == 0) {
        r->lease_round = r->round;
        r->lease_round_ms = r->now_ms;
    }
}

static bool responded_lease(void *ctx, uint64_t id) {
    const struct raft *r = ctx;
    if (id == r->self) {
        return true;
    }
    const struct raft_peer *peer = raft_peer_find(r, id);
    CHECK(peer);
    return peer->round >= r->lease_round;
}

/*
 * Each replica of the quorum that replied to a round grants no vote for vote_embargo_ms after receiving it, even across
 * a restart. No other leader can therefore exist until timing.lease_ms, which is shorter, after the round began (thesis
 * §6.4.1). This assumes that clocks drift apart by less than the difference in that time.
 */
static void renew_lease(struct raft *r) {
    if (r->lease_round != 0 &&
        raft_config_quorum_without(raft_chain_effective(&r->chain), r->tombstoned, responded_lease, r)) {
        r->lease_ms = r->lease_round_ms + r->timing.lease_ms;
        r->lease_round = 0;
    }
}

static bool lease_holds(const struct raft *r) {
    return r->timing.lease_ms > 0 && r->now_ms < r->lease_ms && !r->lease_void && r->transfer_to == 0;
}

/* Reads complete in order, so if one needs a quorum, the others share its round. */
static bool needs_quorum(const struct raft_reads *reads) {
    for (size_t i = reads->completed; i < reads->count; i++) {
        if (reads->slots[i].by_quorum) {
            return true;
        }
    }
    return false;
}

static void complete_by_lease(struct raft *r) {
    struct raft_reads *reads = &r->reads;
    for (size_t i = reads->completed + reads->waiting; i < reads->count; i++) {
        reads->slots[i].index = r->commit;
    }
    reads->completed = reads->count;
    reads->waiting = 0;
}

static void start_round(struct raft *r) {
    struct raft_reads *reads = &r->reads;
    CHECK(reads->waiting == 0);
    raft_round_begin(r);
    reads->round = r->round;
    for (size_t i = reads->completed; i < reads->count; i++) {
        reads->slots[i].index = r->commit;
    }
    reads->waiting = reads->count - reads->completed;
    const struct raft_config *config = raft_chain_effective(&r->chain);
    for (size_t i = 0; i < r->peer_count; i++) {
        if (raft_config_voter(config, r->peers[i].id)) {
            r->peers[i].want_heartbeat = true;
        }
    }
}

void raft_reads_settle(struct raft *r) {
    struct raft_reads *reads = &r->reads;
    renew_lease(r);
    if (lease_holds(r) && raft_own_term_committed(r) && !needs_quorum(reads)) {
        complete_by_lease(r);
        return;
    }
    if (reads->waiting > 0) {
        if (!finish_round(r)) {
            return;
        }
    }
    if (reads->completed < reads->count && raft_own_term_committed(r)) {
        start_round(r);
        (void)finish_round(r); /* a sole voter is its own quorum */
    }
}

void raft_reads_fail(struct raft *r) {
    struct raft_reads *reads = &r->reads;
    for (size_t i = reads->completed; i < reads->count; i++) {
        reads->slots[i].status = ERR_NOT_LEADER;
    }
    reads->completed = reads->count;
    reads->waiting = 0;
}
