/* Collects the replicas' writes to the log store during one loop iteration. log_writer.c writes them together. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/groups/internal.h"

void persist_item_free(struct persist_item *item) {
    for (uint32_t i = 0; i < item->count; i++) {
        raft_entry_unref(item->entries[i]);
    }
    free(item);
}

struct persist_item *persist_item_new(uint32_t group, uint32_t count) {
    struct persist_item *item = calloc(1, sizeof(*item) + count * sizeof(item->entries[0]));
    CHECK(item);
    item->group = group;
    item->count = count;
    return item;
}

static struct persist_item *item_new(struct replica *r, uint32_t count) {
    struct persist_item *item = persist_item_new(r->group, count);
    item->replica = r;
    item->id = r->id;
    r->ops++;
    return item;
}

static void submit(struct groups *g, struct persist_item *item) {
    STAILQ_INSERT_TAIL(&g->log.gathered, item, link);
    defer_flush(g);
}

/* Holds the item back while a snapshot is being installed: entries that follow it must not be durable before it. */
static void submit_or_hold(struct replica *r, struct persist_item *item) {
    if (r->install == INSTALL_STATE) {
        STAILQ_INSERT_TAIL(&r->held, item, link);
    } else {
        submit(r->groups, item);
    }
}

void persist_held(struct replica *r, bool drop) {
    CHECK(drop || r->install != INSTALL_STATE);
    while (!STAILQ_EMPTY(&r->held)) {
        struct persist_item *item = STAILQ_FIRST(&r->held);
        STAILQ_REMOVE_HEAD(&r->held, link);
        if (!drop) {
            submit(r->groups, item);
            continue;
        }
        if (item->call && !r->groups->stopped) {
            peers_reply(item->call, ERR_MOVED, NULL, 0);
        }
        CHECK(r->ops > 0);
        r->ops--;
        persist_item_free(item);
    }
}

static void fill_hard(struct replica *r, struct persist_item *item) {
    const struct raft_config *config;
    item->write_hard = true;
    item->hard.replica = r->id;
    item->hard.tombstone = r->groups->tombstones[r->group];
    item->hard.hard = raft_hard(r->raft);
    raft_base(r->raft, &item->hard.base_index, &item->hard.base_term, &config);
    item->hard.config = *config;
}

void persist_update(struct replica *r, const struct raft_update *update) {
    uint32_t count = 0;
    if (update->append_from && update->append_to >= update->append_from) {
        count = (uint32_t)(update->append_to - update->append_from + 1);
    }
    struct persist_item *item = item_new(r, count);
    item->seq = update->persist_seq;
    item->first = MAX(update->append_from, 1);
    if (update->hard_changed || update->install) {
        fill_hard(r, item);
    }

    for (uint32_t i = 0; i < count; i++) {
        struct raft_entry *entry = raft_entry_at(r->raft, update->append_from + i);
        CHECK(entry && entry->index == update->append_from + i);
        item->entries[i] = raft_entry_ref(entry);
    }

    if (update->install) {
        item->cut = 1; /* The snapshot replaces the whole log. */
        item->install = true;
        r->stored_last = item->hard.base_index;
        r->recovered = MIN(r->recovered, r->stored_last);
        replica_set_install(r, INSTALL_STATE);
    } else if (update->append_from && update->append_from <= r->stored_last) {
        item->cut = update->append_from;
        r->recovered = MIN(r->recovered, item->cut - 1);
    }
    if (update->append_from) {
        CHECK(update->append_from <= r->stored_last + 1); /* The stored log has no gap. */
        r->stored_last = update->append_to;
    }
    submit_or_hold(r, item);
}

/* Compaction is not urgent, so this schedules no flush and goes out with the next write. */
void persist_compact(struct replica *r) {
    struct persist_item *item = item_new(r, 0);
    CHECK(r->install == INSTALL_NONE);
    fill_hard(r, item);
    CHECK(item->hard.base_index <= r->saved);
    STAILQ_INSERT_TAIL(&r->groups->log.gathered, item, link);
    r->base = item->hard.base_index;
}

void persist_rebase(struct replica *r) {
    CHECK(r->stored_last >= r->base);
    struct persist_item *item = item_new(r, (uint32_t)(r->stored_last - r->base));
    fill_hard(r, item);
    item->first = r->base + 1;
    item->cut = 1;
    for (uint32_t i = 0; i < item->count; i++) {
        struct raft_entry *entry = raft_entry_at(r->raft, item->first + i);
        CHECK(entry);
        item->entries[i] = raft_entry_ref(entry);
    }
    submit(r->groups, item);
}

void persist_create(struct replica *r, struct peers_call *call) {
    struct persist_item *item = item_new(r, 0);
    fill_hard(r, item);
    item->call = call;
    submit_or_hold(r, item);
}

static void fill_tombstone(struct groups *g, struct persist_item *item) {
    item->write_hard = true;
    item->hard = (struct hard_row){.tombstone = g->tombstones[item->group]};
}

/* Replaces the HARD row with a permanent tombstone, so that no later message can recreate the replica id. Its entries
 * in the journal become garbage. */
void persist_remove(struct replica *r, struct peers_call *call) {
    persist_held(r, true);
    struct persist_item *item = item_new(r, 0);
    fill_tombstone(r->groups, item);
    item->call = call;
    submit(r->groups, item);
}

void persist_tombstone(struct groups *g, uint32_t group, struct peers_call *call) {
    struct persist_item *item = persist_item_new(group, 0);
    fill_tombstone(g, item);
    item->call = call;
    submit(g, item);
}

void persist_release(struct groups *g) {
    while (!STAILQ_EMPTY(&g->log.gathered)) {
        struct persist_item *item = STAILQ_FIRST(&g->log.gathered);
        STAILQ_REMOVE_HEAD(&g->log.gathered, link);
        persist_item_free(item);
    }
}
