#include "simnet/judges/quorum.h"

#include "crypto/check.h"

struct tally {
    uint32_t voters, with, is_tombstoned;
};

static bool is_majority(const struct tally *t) {
    return 2 * t->with > t->voters || (t->voters == 2 && t->is_tombstoned == 1 && t->with == 1);
}

bool quorum_has(const struct raft_config *c, bool (*has)(void *ctx, uint64_t id),
                bool (*is_tombstoned)(void *ctx, uint64_t id), void *ctx) {
    static const unsigned halves[2] = {RAFT_VOTER, RAFT_VOTER_OLD};
    struct tally tallies[2] = {0};
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        bool votes = (row->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0;
        bool there = votes && has(ctx, row->id), dead = votes && !there && is_tombstoned(ctx, row->id);
        for (int half = 0; half < 2; half++) {
            bool counts = (row->flags & halves[half]) != 0;
            tallies[half].voters += counts;
            tallies[half].with += counts && there;
            tallies[half].is_tombstoned += counts && dead;
        }
    }
    return is_majority(&tallies[0]) && (tallies[1].voters == 0 || is_majority(&tallies[1]));
}
