/* The leader's view of each replica: its match index, its unacknowledged appends, and its replication state. */
#include <stdlib.h>

#include "node/raft/raft_internal.h"

static void inflight_clear(struct raft_peer *p) {
    if (p->flights) {
        p->flights->head = p->flights->count = 0;
        p->flights->bytes = 0;
    }
}

void raft_peer_init(struct raft_peer *p, const struct raft_replica *row, uint64_t next, uint64_t now_ms) {
    CHECK(next > 0);
    *p = (struct raft_peer){
        .id = row->id, .node = row->node, .state = RAFT_PEER_PROBE, .next = next, .contact_ms = now_ms};
}

void raft_peer_probe(struct raft_peer *p, uint64_t next) {
    CHECK(next > p->match);
    p->state = RAFT_PEER_PROBE;
    p->next = next;
    p->probe_sent = p->probe_bare = p->poke = false;
    p->beats = 0;
    p->beat_ms = 0;
    p->mark = p->mark_round = 0;
    p->commit_known = 0; /* the replica may have restarted and lost its commit index */
    inflight_clear(p);
}

void raft_peer_replicate(struct raft_peer *p) {
    p->state = RAFT_PEER_REPLICATE;
    p->next = p->match + 1;
    p->poke = false;
    p->mark_round = 0;
    inflight_clear(p);
}

void raft_peer_snapshot(struct raft_peer *p) {
    CHECK(p->state != RAFT_PEER_SNAPSHOT);
    p->state = RAFT_PEER_SNAPSHOT;
    p->poke = false;
    p->mark_round = 0;
    inflight_clear(p);
}

bool raft_peer_window_open(struct raft_peer *p) {
    if (!p->flights) {
        p->flights = calloc(1, sizeof(*p->flights));
    }
    const struct raft_inflight *window = p->flights;
    return window && window->count < RAFT_INFLIGHT_MAX && window->bytes < RAFT_INFLIGHT_BYTES_MAX;
}

void raft_peer_sent(struct raft_peer *p, uint64_t last, size_t bytes) {
    struct raft_inflight *window = p->flights;
    CHECK(window && window->count < RAFT_INFLIGHT_MAX);
    CHECK(bytes <= UINT32_MAX);
    uint32_t at = (window->head + window->count) % RAFT_INFLIGHT_MAX;
    window->slots[at].last = last;
    window->slots[at].bytes = (uint32_t)bytes;
    window->count++;
    window->bytes += bytes;
}

static void inflight_acknowledge(struct raft_peer *p, uint64_t match) {
    struct raft_inflight *window = p->flights;
    while (window && window->count > 0 && window->slots[window->head].last <= match) {
        CHECK(window->bytes >= window->slots[window->head].bytes);
        window->bytes -= window->slots[window->head].bytes;
        window->head = (window->head + 1) % RAFT_INFLIGHT_MAX;
        window->count--;
    }
}

void raft_peer_accepted(struct raft_peer *p, uint64_t match, uint64_t base) {
    if (match < p->match) {
        return; /* superseded by a later acknowledgement */
    }
    if (match > p->match) {
        p->resends = 0;
    }

    p->match = match;
    inflight_acknowledge(p, match);
    if (p->state == RAFT_PEER_PROBE && match < base && p->next > base) {
        return; /* the rest of a transfer may still wait for the replica's disk; if not, it rejects the probe */
    }
    bool fed_by_log = p->state == RAFT_PEER_SNAPSHOT && match >= base;
    if (p->state == RAFT_PEER_PROBE || fed_by_log) {
        /* The replica may acknowledge the start of a probe before the probe's entries are durable. */
        const bool probe_has_more = p->state == RAFT_PEER_PROBE && match + 1 >= p->next && p->mark > match;
        raft_peer_replicate(p);
        if (probe_has_more) {
            p->next = p->mark + 1;
        }
    } else if (p->next <= match) {
        p->next = match + 1;
    }
    CHECK(p->next > p->match);
}

struct raft_peer *raft_peer_find(const struct raft *r, uint64_t id) {
    for (size_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].id == id) {
            return &r->peers[i];
        }
    }
    return NULL;
}

int raft_peers_rebuild(struct raft *r) {
    CHECK(r->role == RAFT_LEADER);
    const struct raft_config *config = raft_chain_effective(&r->chain);
    CHECK(config->count > 0);
    size_t others = config->count;
    if (raft_config_find(config, r->self)) {
        others--;
    }
    struct raft_peer *peers = NULL;
    if (others > 0) {
        peers = calloc(others, sizeof(*peers));
        if (!peers) {
            return ERR_NOMEM;
        }
    }

    size_t count = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (row->id == r->self) {
            continue;
        }
        CHECK(peers && count < others);
        struct raft_peer *before = raft_peer_find(r, row->id);
        if (before) {
            peers[count++] = *before;
            before->flights = NULL; /* ownership has moved to the copy */
        } else {
            raft_peer_init(&peers[count++], row, raft_log_last(&r->log) + 1, r->now_ms);
        }
    }
    CHECK(count == others);
    raft_peers_release(r);
    r->peers = peers;
    r->peer_count = count;
    return 0;
}

void raft_peers_free_windows(struct raft *r) {
    for (size_t i = 0; i < r->peer_count; i++) {
        struct raft_peer *p = &r->peers[i];
        if (p->flights && p->flights->count == 0) {
            free(p->flights);
            p->flights = NULL;
        }
    }
}

void raft_peers_release(struct raft *r) {
    for (size_t i = 0; i < r->peer_count; i++) {
        free(r->peers[i].flights);
    }
    free(r->peers);
    r->peers = NULL;
    r->peer_count = 0;
}
