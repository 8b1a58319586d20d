/* The invariants that hold between any two steps. */
#include "node/raft/raft_internal.h"

#define TAIL_CHECKED 8 /* only the last entries are checked, which keeps long logs cheap */

static void check_log(const struct raft *r) {
    const struct raft_log *log = &r->log;
    CHECK(log->head + log->count <= log->capacity);
    uint64_t last = raft_log_last(log);
    CHECK(raft_log_last_term(log) <= r->hard.term);
    for (uint64_t i = last; i > log->base_index && i + TAIL_CHECKED > last; i--) {
        const struct raft_entry *entry = raft_log_at(log, i);
        CHECK(entry->refs > 0);
        CHECK(entry->term >= raft_log_term(log, i - 1));
    }
    CHECK(log->base_index <= r->commit);
    CHECK(r->commit <= last);
    CHECK(r->applied <= r->commit);
    CHECK(r->applied >= log->base_index || r->install_index != 0);
    CHECK(r->verified <= last);
    CHECK(r->restore_index <= r->commit);
    CHECK(r->restore_index == 0 || (r->missing != RAFT_INTACT && r->restore_index >= log->base_index));
}

static void check_durable(const struct raft *r) {
    const struct raft_durable *durable = &r->durable;
    CHECK(durable->done <= durable->seq);
    CHECK(durable->hard_seq <= durable->seq);
    CHECK(durable->index <= raft_log_last(&r->log));
    CHECK(r->install_seq <= durable->seq);
    CHECK((r->install_index != 0) == (r->install_seq != 0));
    for (size_t i = 0; i < durable->count; i++) {
        CHECK(durable->runs[i].seq > durable->done && durable->runs[i].seq <= durable->seq);
        CHECK(durable->runs[i].last <= raft_log_last(&r->log));
        CHECK(i == 0 ||
              (durable->runs[i - 1].seq < durable->runs[i].seq && durable->runs[i - 1].last <= durable->runs[i].last));
    }
    /* Every entry is durable or in a pending batch. */
    uint64_t covered = durable->count > 0 ? durable->runs[durable->count - 1].last : durable->index;
    CHECK(covered == raft_log_last(&r->log) || durable->index == raft_log_last(&r->log));
}

static void check_chain(const struct raft *r) {
    const struct raft_chain *chain = &r->chain;
    CHECK(chain->committed);
    CHECK(raft_chain_base(chain)->index <= r->log.base_index);
    const struct raft_link *before = NULL;
    const struct raft_link *newest = NULL;
    const struct raft_link *link;
    TAILQ_FOREACH(link, &chain->links, links) {
        if (before) {
            const struct raft_entry *entry = raft_log_at(&r->log, link->config.index);
            CHECK(entry && entry->kind == RAFT_ENTRY_CONFIG);
            CHECK(before->config.index < link->config.index);
        }
        if (!before || link->config.index <= r->commit) {
            newest = link;
        }
        before = link;
    }
    CHECK(newest == chain->committed);
}

static void check_peer(const struct raft *r, const struct raft_peer *peer) {
    uint64_t last = raft_log_last(&r->log);
    CHECK(raft_config_find(raft_chain_effective(&r->chain), peer->id));
    CHECK(peer->match < peer->next);
    CHECK(peer->match <= last);
    CHECK(peer->next <= last + 1);
    CHECK(peer->round <= r->round);
    CHECK(peer->mark_round <= r->round);
    CHECK(peer->commit_known <= last);

    const struct raft_inflight *window = peer->flights;
    CHECK(!window || window->count == 0 || peer->state == RAFT_PEER_REPLICATE);
    uint64_t before = peer->match;
    uint64_t bytes = 0;
    for (uint32_t i = 0; window && i < window->count; i++) {
        uint64_t index = window->slots[(window->head + i) % RAFT_INFLIGHT_MAX].last;
        CHECK(index > before && index < peer->next);
        before = index;
        bytes += window->slots[(window->head + i) % RAFT_INFLIGHT_MAX].bytes;
    }
    CHECK(!window || window->bytes == bytes);
}

static void check_leader(const struct raft *r) {
    CHECK(r->leader == r->self);
    CHECK(r->hard.vote == r->self);
    CHECK(raft_durable_hard(&r->durable));
    CHECK(raft_log_last_term(&r->log) == r->hard.term); /* the no-op at least */
    const struct raft_config *config = raft_chain_effective(&r->chain);
    CHECK(r->peer_count + (raft_config_find(config, r->self) ? 1 : 0) == config->count);
    for (size_t i = 0; i < r->peer_count; i++) {
        check_peer(r, &r->peers[i]);
    }
    uint64_t bytes = 0;
    for (uint64_t i = r->commit + 1; i <= raft_log_last(&r->log) && i <= r->commit + TAIL_CHECKED; i++) {
        bytes += raft_log_at(&r->log, i)->size;
    }
    CHECK(r->pending_bytes >= bytes);
    CHECK(r->transfer_to == 0 || raft_config_voter(config, r->transfer_to));
    CHECK(r->lease_round <= r->round);
}

static void check_follower(const struct raft *r) {
    CHECK(!r->peers && r->peer_count == 0);
    CHECK(r->leader != r->self);
    CHECK(r->reads.count == r->reads.completed);
    CHECK(r->pending_replies.vote_to == 0 || r->pending_replies.vote_to == r->hard.vote);
    CHECK(r->pending_replies.ack_sent <= raft_log_last(&r->log));
    CHECK(r->role == RAFT_FOLLOWER || r->leader == 0);
    CHECK(!r->trust || (r->leader != 0 && r->nodes));
    CHECK(!r->transferring || r->role == RAFT_CANDIDATE);
    CHECK(r->role != RAFT_CANDIDATE || r->hard.vote == r->self);
}

void raft_invariant(const struct raft *r) {
    CHECK(r->self != 0);
    CHECK(r->hard.term > 0 || r->hard.vote == 0);
    check_log(r);
    check_durable(r);
    check_chain(r);
    CHECK(r->reads.completed + r->reads.waiting <= r->reads.count);
    if (r->role == RAFT_LEADER) {
        check_leader(r);
    } else {
        check_follower(r);
    }
}
