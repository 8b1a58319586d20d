#include "simnet/swarm/copies.h"

#include <string.h>

#include "crypto/check.h"
#include "dht/ring.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store.h"
#include "simnet/swarm/doomed.h"
#include "simnet/swarm/holdings.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/sim.h"

#define COPIES_TRIES 64 /* Chunks that copies_find_expendable examines. */

uint32_t copies_host(const struct swarm *w, uint32_t node) {
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].number == node && w->nodes[i].clone_of == 0) {
            return i + 1;
        }
    }
    return 0;
}

uint32_t copies_clone_host(const struct swarm *w, uint32_t host) {
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].clone_of == host) {
            return i + 1;
        }
    }
    return 0;
}

bool copies_is_witness(const struct swarm *w, uint32_t host) {
    const struct swarm_node *n = &w->nodes[host - 1];
    const struct members *table = n->node ? node_members(n->node) : NULL;
    const struct member *own = table ? members_find(table, node_self(n->node)) : NULL;
    if (!own || own->role != MEMBER_WITNESS) {
        return false;
    }
    for (size_t i = 0; i < members_count(table); i++) {
        if (members_at(table, i)->role != MEMBER_WITNESS && member_serves(members_at(table, i))) {
            return true;
        }
    }
    return false;
}

/* A group above the founding replica count may shrink, and can then drop a good shard while a rotten one is unnoticed.
 * Its other voters must all hold the chunk. */
static uint32_t holders_needed(const struct swarm *w, uint32_t voters) {
    return w->coded && voters > w->replicas ? voters - 1 : voters / 2 + 1;
}

/* Without this host, a majority of the voters has a good copy or shard. The chunk must also survive if each of those
 * copies becomes a shard. A voter that has lost writes is a failure already: the group drops it without waiting for its
 * shard. A witness may be about to release its copy, and a node that refuses to start may be about to be replaced. */
static bool spare(struct swarm *w, uint32_t host, const struct digest *d) {
    const uint32_t group = 1 + ring_arc(ring_position(d), w->bits);
    const struct raft_config *c = checker_config(w->raft_checker, group);
    struct erasure_tally others = {0};
    uint32_t voters = 0;
    unsigned k = 0;
    if (!c || raft_config_joint(c) || !holdings_read(w, host, d).intact) {
        return false;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        uint32_t other = copies_host(w, c->replicas[i].node);
        bool votes = (c->replicas[i].flags & RAFT_VOTER) != 0;
        bool counts = votes && other != 0 && other != host && !copies_is_witness(w, other) &&
                      !w->nodes[other - 1].unfit &&
                      !(w->coded && checker_lost_writes(w->raft_checker, other, group, c->replicas[i].id));
        struct disk_holding h = counts ? holdings_read(w, other, d) : (struct disk_holding){0};
        voters += votes;
        others.full += h.intact && h.form == HOLDING_FULL;
        if (h.intact && h.form == HOLDING_SHARD) {
            erasure_count(&others, h.k, h.index);
        }
    }
    uint32_t holders = erasure_holders(&others, &k);
    return holders >= holders_needed(w, voters) && holders >= k;
}

bool copies_is_expendable(struct swarm *w, uint32_t host, const struct digest *d) {
    return !swarm_has_clones(w) && spare(w, host, d);
}

/* Finds the next chunk after `d`, wrapping around. */
static bool next_chunk(struct txn *t, const struct digest *d, struct digest *ret_next) {
    return chunk_next(t, d, ret_next) == 0 || chunk_next(t, NULL, ret_next) == 0;
}

bool copies_find_expendable(struct swarm *w, uint32_t host, const struct digest *from, struct digest *ret_found) {
    struct digest at = *from;
    struct txn *t;
    bool found = false;
    CHECK(store_begin(sim_host_store(sim_host(w->sim, host), DISK_CHUNKS), false, &t) == 0);
    for (int i = 0; i < COPIES_TRIES && !found && !swarm_has_clones(w) && next_chunk(t, &at, &at); i++) {
        found = spare(w, host, &at);
    }
    store_abort(t);
    if (found) {
        *ret_found = at;
    }
    return found;
}

/* ---- a whole host ------------------------------------------------------------------------------------------------ */

static bool chunks_spare(struct swarm *w, uint32_t host) {
    struct digest d, *after = NULL;
    struct txn *t;
    bool all = true;
    CHECK(store_begin(sim_host_store(sim_host(w->sim, host), DISK_CHUNKS), false, &t) == 0);
    while (all && chunk_next(t, after, &d) == 0) {
        all = doomed_is_destroyed(w, &d) || spare(w, host, &d);
        after = &d;
    }
    store_abort(t);
    return all;
}

/*
 * Returns whether the group can lose this host: its configuration is not joint, and all other voters have the full log
 * and a good state, and are a majority. A voter that has lost writes does not count until it is rebuilt.
 */
static bool group_spares(struct swarm *w, uint32_t host, uint32_t group, bool reads_states) {
    const struct raft_config *c = checker_config(w->raft_checker, group);
    uint32_t voters = 0, whole = 0;
    bool concerned = false;
    if (!c || raft_config_joint(c)) {
        return false;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        uint32_t holder = copies_host(w, c->replicas[i].node);
        bool voter = (c->replicas[i].flags & RAFT_VOTER) != 0;
        concerned = concerned || holder == host;
        voters += voter;
        whole += voter && holder != 0 && holder != host && checker_has_committed(w->raft_checker, holder, group) &&
                 (!reads_states || checker_state_good(w->raft_checker, holder, group)) &&
                 !checker_lost_writes(w->raft_checker, holder, group, c->replicas[i].id);
    }
    return !concerned || (whole > voters / 2 && whole + 1 == voters);
}

static bool nothing_pends(struct swarm *w, uint32_t group) {
    const struct raft_config *c = checker_config(w->raft_checker, group);
    for (uint32_t i = 0; c && i < w->count; i++) {
        const struct swarm_node *n = &w->nodes[i];
        struct groups_summary now;
        if (n->belongs && !n->left && !n->ready) {
            return false;
        }
        if (n->ready) {
            groups_summary(node_groups(n->node), group, &now);
            if (now.raft && raft_config(now.raft)->index > c->index) {
                return false;
            }
        }
    }
    return c != NULL;
}

/* Reads the last `size` bytes of a row in TABLE_LOCAL, or zeros if the row is missing. */
static void read_end(struct store *log, const void *key, size_t key_size, uint8_t *out, size_t size) {
    struct slice value;
    struct txn *t;
    memset(out, 0, size);
    CHECK(store_begin(log, false, &t) == 0);
    if (txn_get(t, TABLE_LOCAL, (struct slice){key, key_size}, &value) == 0 && value.size >= size) {
        memcpy(out, value.bytes + value.size - size, size);
    }
    store_abort(t);
}

uint64_t copies_record_number(struct store *log) {
    uint8_t count[8];
    read_end(log, "promises", 8, count, sizeof(count));
    return get_u64(count);
}

struct incarnation_mark copies_incarnation_mark(struct swarm *w, uint32_t host, uint32_t node) {
    uint8_t key[5] = {'l'}, mark[24];
    put_u32(key + 1, node);
    read_end(sim_host_store(sim_host(w->sim, host), DISK_LOG), key, sizeof(key), mark, sizeof(mark));
    return (struct incarnation_mark){.life = {get_u64(mark), get_u64(mark + 8)}, .record = get_u64(mark + 16)};
}

static bool is_located(const struct swarm_node *by, const struct swarm_node *n) {
    struct peers_connection way;
    bool known = peers_connection_to(node_peers(by->node), n->number, &way), found = false;
    for (size_t i = 0; known && i < PEERS_ADDRS; i++) {
        found = found || sim_host_has_addr(n->host, way.is->addrs[i]);
    }
    return found;
}

/* Hosts that have moved together find each other through one that has not, so that one must not be lost before then. */
static bool others_are_located(const struct swarm *w, uint32_t host) {
    for (uint32_t i = 0; i < w->count; i++) {
        const struct swarm_node *n = &w->nodes[i];
        bool located = !n->ready || i + 1 == host || sim_host_hidden(n->host) || n->router != 0;
        uint32_t others = 0;
        for (uint32_t j = 0; j < w->count && !located; j++) {
            bool other = j != i && j + 1 != host && w->nodes[j].ready;
            others += other;
            located = other && is_located(&w->nodes[j], n);
        }
        if (!located && others > 0) {
            return false;
        }
    }
    return true;
}

static bool groups_spare(struct swarm *w, uint32_t host, bool reads_states) {
    for (uint32_t group = 0; group <= 1u << w->bits; group++) {
        if (!nothing_pends(w, group) || !group_spares(w, host, group, reads_states)) {
            return false;
        }
    }
    return true;
}

/* Faults poll this, so the conditions are in the order of their cost. */
bool copies_host_expendable(struct swarm *w, uint32_t host) {
    return others_are_located(w, host) && groups_spare(w, host, false) && chunks_spare(w, host) &&
           groups_spare(w, host, true);
}
