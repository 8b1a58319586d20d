/* Collects the replicas' writes to the log store during one loop iteration. log_writer.c writes them together. */
#include <stdlib.h>

#include "node/groups/internal.h"

void persist_item_free(struct persist_item *it) {
    for (uint32_t i = 0; i < it->count; i++) {
        raft_entry_unref(it->entries[i]);
    }
    free(it);
}

struct persist_item *persist_item_new(uint32_t group, uint32_t count) {
    struct persist_item *it = calloc(1, sizeof(*it) + count * sizeof(it->entries[0]));
    CHECK(it);
    it->group = group;
    it->count = count;
    return it;
}

static struct persist_item *item_new(struct replica *r, uint32_t count) {
    struct persist_item *it = persist_item_new(r->group, count);
    it->replica = r;
    it->id = r->id;
    r->ops++;
    return it;
}

static void submit(struct groups *g, struct persist_item *it) {
    STAILQ_INSERT_TAIL(&g->gathered, it, link);
    defer_flush(g);
}

/* Holds the item back while a snapshot is being installed: entries that follow it must not be durable before it. */
static void submit_in_turn(struct replica *r, struct persist_item *it) {
    if (r->holding) {
        STAILQ_INSERT_TAIL(&r->held, it, link);
    } else {
        submit(r->groups, it);
    }
}

void persist_held(struct replica *r, bool drop) {
    CHECK(drop || !r->holding);
    while (!STAILQ_EMPTY(&r->held)) {
        struct persist_item *it = STAILQ_FIRST(&r->held);
        STAILQ_REMOVE_HEAD(&r->held, link);
        if (!drop) {
            submit(r->groups, it);
            continue;
        }
        if (it->call && !r->groups->stopped) {
            peers_reply(it->call, ERR_MOVED, NULL, 0);
        }
        CHECK(r->ops > 0);
        r->ops--;
        persist_item_free(it);
    }
}

static void fill_hard(struct replica *r, struct persist_item *it) {
    const struct raft_config *config;
    it->write_hard = true;
    it->hard.replica = r->id;
    it->hard.tombstone = r->groups->tombstones[r->group];
    it->hard.hard = raft_hard(r->raft);
    raft_base(r->raft, &it->hard.base_index, &it->hard.base_term, &config);
    it->hard.config = *config;
}

void persist_update(struct replica *r, const struct raft_update *u) {
    uint32_t count =
        u->append_from && u->append_to >= u->append_from ? (uint32_t)(u->append_to - u->append_from + 1) : 0;
    struct persist_item *it = item_new(r, count);
    it->seq = u->persist_seq;
    it->first = u->append_from ? u->append_from : 1;
    if (u->hard_changed || u->install) {
        fill_hard(r, it);
    }
    for (uint32_t i = 0; i < count; i++) {
        struct raft_entry *e = raft_entry_at(r->raft, u->append_from + i);
        CHECK(e && e->index == u->append_from + i);
        it->entries[i] = raft_entry_ref(e);
    }
    if (u->install) {
        it->cut = 1;
        it->install = true;
        r->stored_last = it->hard.base_index;
        r->recovered = r->recovered < r->stored_last ? r->recovered : r->stored_last;
        r->installing = r->holding = true;
    } else if (u->append_from && u->append_from <= r->stored_last) {
        it->cut = u->append_from;
        r->recovered = r->recovered < it->cut ? r->recovered : it->cut - 1;
    }
    if (u->append_from) {
        CHECK(u->append_from <= r->stored_last + 1); /* The stored log has no gap. */
        r->stored_last = u->append_to;
    }
    submit_in_turn(r, it);
}

/* Compaction is not urgent, so this schedules no flush and goes out with the next write. */
void persist_compact(struct replica *r) {
    struct persist_item *it = item_new(r, 0);
    CHECK(!r->installing);
    fill_hard(r, it);
    CHECK(it->hard.base_index <= r->saved);
    STAILQ_INSERT_TAIL(&r->groups->gathered, it, link);
    r->base = it->hard.base_index;
}

void persist_rebase(struct replica *r) {
    CHECK(r->stored_last >= r->base);
    struct persist_item *it = item_new(r, (uint32_t)(r->stored_last - r->base));
    fill_hard(r, it);
    it->first = r->base + 1;
    it->cut = 1;
    for (uint32_t i = 0; i < it->count; i++) {
        struct raft_entry *e = raft_entry_at(r->raft, it->first + i);
        CHECK(e);
        it->entries[i] = raft_entry_ref(e);
    }
    submit(r->groups, it);
}

void persist_create(struct replica *r, struct peers_call *call) {
    struct persist_item *it = item_new(r, 0);
    fill_hard(r, it);
    it->call = call;
    submit_in_turn(r, it);
}

static void tombstone(struct groups *g, struct persist_item *it) {
    it->write_hard = true;
    it->hard = (struct hard_row){.tombstone = g->tombstones[it->group]};
}

/* Replaces the HARD row with a permanent tombstone, so that no later message can recreate the replica id. Its entries
 * in the journal become garbage. */
void persist_remove(struct replica *r, struct peers_call *call) {
    persist_held(r, true);
    struct persist_item *it = item_new(r, 0);
    tombstone(r->groups, it);
    it->call = call;
    submit(r->groups, it);
}

void persist_tombstone(struct groups *g, uint32_t group, struct peers_call *call) {
    struct persist_item *it = persist_item_new(group, 0);
    tombstone(g, it);
    it->call = call;
    submit(g, it);
}

void persist_release(struct groups *g) {
    while (!STAILQ_EMPTY(&g->gathered)) {
        struct persist_item *it = STAILQ_FIRST(&g->gathered);
        STAILQ_REMOVE_HEAD(&g->gathered, link);
        persist_item_free(it);
    }
}
