/* An in-memory disk and message copies for tests of the Raft core. Batches become durable whole and in order. */
#include "simnet/scenarios/core_io.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

static size_t batch_entries(const struct core_batch *b) {
    return b->append_from != 0 && b->append_to >= b->append_from ? (size_t)(b->append_to - b->append_from + 1) : 0;
}

static void drop_batches(struct core_disk *d, size_t count) {
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < batch_entries(&d->batches[i]); k++) {
            raft_entry_unref(d->batches[i].entries[k]);
        }
        free(d->batches[i].entries);
    }
    d->batch_count -= count;
    if (d->batch_count > 0) {
        memmove(d->batches, d->batches + count, d->batch_count * sizeof(*d->batches));
    }
}

static void truncate_log(struct core_disk *d, uint64_t from) {
    while (d->count > 0 && core_disk_last(d) >= from) {
        raft_entry_unref(d->entries[--d->count]);
    }
}

void core_disk_init(struct core_disk *d, const struct raft_config *config) {
    *d = (struct core_disk){.base_config = *config,
                            .entries = calloc(CORE_LOG_MAX, sizeof(struct raft_entry *)),
                            .batches = calloc(CORE_BATCHES_MAX, sizeof(struct core_batch))};
    CHECK(d->entries && d->batches);
}

void core_disk_release(struct core_disk *d) {
    core_disk_crash(d);
    truncate_log(d, 0);
    free(d->entries);
    free(d->batches);
}

uint64_t core_disk_last(const struct core_disk *d) {
    return d->base_index + d->count;
}

const struct core_batch *core_disk_submit(struct core_disk *d, const struct raft *raft, const struct raft_update *u) {
    const struct raft_config *config;
    CHECK(d->batch_count < CORE_BATCHES_MAX);
    struct core_batch *b = &d->batches[d->batch_count++];
    *b = (struct core_batch){.seq = u->persist_seq,
                             .hard_changed = u->hard_changed,
                             .install = u->install,
                             .hard = raft_hard(raft),
                             .append_from = u->append_from,
                             .append_to = u->append_to};
    raft_base(raft, &b->base_index, &b->base_term, &config);
    b->base_config = *config;
    const size_t count = batch_entries(b);
    b->entries = count > 0 ? calloc(count, sizeof(struct raft_entry *)) : NULL;
    CHECK(b->entries || count == 0);
    for (size_t i = 0; i < count; i++) {
        b->entries[i] = raft_entry_ref(raft_entry_at(raft, b->append_from + i));
    }
    return b;
}

static void write_batch(struct core_disk *d, const struct core_batch *b) {
    if (b->install) {
        truncate_log(d, 0);
        d->base_index = b->base_index;
        d->base_term = b->base_term;
        d->base_config = b->base_config;
        d->applied = b->base_index;
    }
    if (b->hard_changed) {
        d->hard = b->hard;
    }
    if (b->append_from != 0) {
        truncate_log(d, b->append_from);
        CHECK(core_disk_last(d) + 1 == b->append_from);
    }
    for (size_t i = 0; i < batch_entries(b); i++) {
        CHECK(d->count < CORE_LOG_MAX);
        d->entries[d->count++] = raft_entry_ref(b->entries[i]);
    }
}

uint64_t core_disk_persist(struct core_disk *d, size_t count) {
    CHECK(count > 0 && count <= d->batch_count);
    const uint64_t seq = d->batches[count - 1].seq;
    for (size_t i = 0; i < count; i++) {
        write_batch(d, &d->batches[i]);
    }
    drop_batches(d, count);
    return seq;
}

void core_disk_crash(struct core_disk *d) {
    drop_batches(d, d->batch_count);
}

void core_disk_compact(struct core_disk *d, const struct raft *raft) {
    const struct raft_config *config;
    const uint64_t old_base = d->base_index;
    raft_base(raft, &d->base_index, &d->base_term, &config);
    d->base_config = *config;
    CHECK(d->base_index >= old_base && d->base_index - old_base <= d->count);
    const size_t drop = (size_t)(d->base_index - old_base);
    for (size_t i = 0; i < drop; i++) {
        raft_entry_unref(d->entries[i]);
    }
    d->count -= drop;
    memmove(d->entries, d->entries + drop, d->count * sizeof(*d->entries));
}

struct raft_start core_disk_load(const struct core_disk *d, struct raft_start start) {
    start.hard = d->hard;
    start.base_index = d->base_index;
    start.base_term = d->base_term;
    start.base_config = &d->base_config;
    start.applied = d->applied;
    start.entries = d->entries;
    start.entry_count = d->count;
    return start;
}

struct raft_message core_message_copy(const struct raft_message *m) {
    struct raft_message copy = *m;
    /* Neither node number is sent. The receiving host sets from_node. */
    copy.to_node = 0;
    copy.from_node = CORE_NODE(m->from);
    copy.entries = m->entry_count > 0 ? calloc(m->entry_count, sizeof(struct raft_entry *)) : NULL;
    CHECK(copy.entries || m->entry_count == 0);
    for (uint32_t i = 0; i < m->entry_count; i++) {
        const struct raft_entry *e = m->entries[i];
        copy.entries[i] = raft_entry_new(e->index, e->term, (enum raft_entry_kind)e->kind, e->data, e->size);
        CHECK(copy.entries[i]);
    }
    return copy;
}

void core_message_release(struct raft_message *m) {
    for (uint32_t i = 0; i < m->entry_count; i++) {
        raft_entry_unref(m->entries[i]);
    }
    free(m->entries);
}
