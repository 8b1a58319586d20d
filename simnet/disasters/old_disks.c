/* Every disk that has left the swarm. The checker counts their content too, and they are handed back at random times.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/chunks/held.h"
#include "node/recovery/fate.h"
#include "node/store/store.h"
#include "simnet/disasters/combine.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/holdings.h"

void old_disks_add(struct disaster *d, uint32_t host) {
    CHECK(d->old.count < OLD_DISKS_MAX);
    struct old_disk *disk = &d->old.disks[d->old.count++];
    disk->copy = sim_disk_copy(sim_host(d->stage.swarm.sim, host));
    inventory_read_names(d, sim_copy_store(disk->copy, DISK_META), disk->stored_ms);
}

void old_disks_read_all_names(const struct disaster *d, struct sim_copy *copy, uint64_t stored_ms[INVENTORY_MAX]) {
    struct sim_copy *names = combine_replay(copy);
    inventory_read_names(d, sim_copy_store(names, DISK_META), stored_ms);
    sim_copy_free(names);
}

void old_disks_add_with_journal(struct disaster *d, uint32_t host) {
    old_disks_add(d, host);
    struct old_disk *disk = &d->old.disks[d->old.count - 1];
    old_disks_read_all_names(d, disk->copy, disk->stored_ms);
}

void old_disks_release(struct disaster *d) {
    while (d->old.count > 0) {
        sim_copy_free(d->old.disks[--d->old.count].copy);
    }
}

/* Uses the swarm's disks, and the first `count` old ones. Returns the file's date on these, or 0. */
static uint64_t find_whole_file(struct disaster *d, uint32_t index, uint32_t count) {
    struct store *stores[OLD_DISKS_MAX];
    uint64_t stored_ms = 0;
    for (uint32_t i = 0; i < count; i++) {
        stores[i] = sim_copy_store(d->old.disks[i].copy, DISK_CHUNKS);
        stored_ms = MAX(stored_ms, d->old.disks[i].stored_ms[index]);
    }
    if (stored_ms == 0 || d->files[index].size <= INLINE_MAX) {
        return stored_ms;
    }
    return inventory_can_rebuild(d, &d->files[index], stores, count) ? stored_ms : 0;
}

void old_disks_assess(struct disaster *d) {
    for (uint32_t i = 0; i < d->file_count; i++) {
        if (!d->files[i].has_name && !d->files[i].is_on_old_disks) {
            d->files[i].is_on_old_disks = find_whole_file(d, i, d->old.count) != 0;
        }
    }
}

/* Appends the store's part of the chunk to `bytes`, and counts it in the request if it is a shard.
 * Returns true if it is the whole chunk, which then replaces the shards. */
static bool add_held(struct store *store, struct client_message *request, uint8_t *bytes, size_t *size) {
    enum chunk_form form;
    struct txn *txn;
    size_t held_size;
    CHECK(store_begin(store, false, &txn) == 0);
    const int rc = held_read(txn, &request->u.chunk_return.chunk.digest, bytes + *size, &form, &held_size);
    store_abort(txn);
    if (rc != 0) {
        return false;
    }
    if (form == CHUNK_SHARD) {
        request->u.chunk_return.shards++;
        *size += held_size;
        return false;
    }
    memmove(bytes, bytes + *size, held_size);
    request->u.chunk_return.shards = 0;
    *size = held_size;
    return true;
}

bool old_disks_return_chunks(struct disaster *d, struct store *const *stores, uint32_t count) {
    uint8_t *bytes = malloc((size_t)count * CHUNK_STORED_MAX);
    bool good = true;
    CHECK(bytes);
    for (uint32_t i = 0; good && i < d->lost_count; i++) {
        struct client_message request = {.kind = CLIENT_CHUNK_RETURN, .u.chunk_return.chunk = d->lost[i]};
        size_t size = 0;
        bool is_whole = false;
        for (uint32_t k = 0; k < count && !is_whole; k++) {
            is_whole = add_held(stores[k], &request, bytes, &size);
        }
        good = size == 0 || console_call(d, console_host(d), &request, &(const struct space_bytes){bytes, size});
    }
    free(bytes);
    return good;
}

bool old_disks_repair(struct disaster *d) {
    struct store *stores[OLD_DISKS_MAX] = {0};
    for (uint32_t i = 0; i < d->old.count; i++) {
        stores[i] = sim_copy_store(d->old.disks[i].copy, DISK_CHUNKS);
    }
    console_log(d, "operator: shoal reclaim, for %" PRIu32 " chunks", d->lost_count);
    return old_disks_return_chunks(d, stores, d->old.count);
}

static uint64_t position_of(const struct inventory_file *file) {
    struct name name;
    CHECK(name_parse(file->name, strlen(file->name), &name) == 0);
    return name_position(&name);
}

/* Finds the newest versions that the swarm shares with the disk. */
static void find_shared(struct disaster *d, const struct old_disk *disk, struct fate_evidence *evidence,
                        struct fate_item *item) {
    uint64_t stored_ms[INVENTORY_MAX] = {0};
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        if (swarm_node(&d->stage.swarm, host)->ready) {
            inventory_read_names(d, sim_host_store(sim_host(d->stage.swarm.sim, host), DISK_META), stored_ms);
        }
    }
    for (uint32_t i = 0; i < d->file_count; i++) {
        const uint64_t shared_ms = disk->stored_ms[i] == stored_ms[i] ? stored_ms[i] : 0;
        evidence->shared_ms = MAX(evidence->shared_ms, shared_ms);
        if (position_of(&d->files[i]) == item->position) {
            item->shared_ms = MAX(item->shared_ms, shared_ms);
        }
    }
}

/* Disks may hold rival histories, so `reclaim` reads a version that only some of them have from one alone. */
static const struct old_disk *find_source(const struct disaster *d, uint32_t index, uint64_t stored_ms) {
    const struct old_disk *disk = d->old.disks;
    while (disk->stored_ms[index] != stored_ms) {
        disk++;
        CHECK(disk < d->old.disks + d->old.returned);
    }
    return disk;
}

/* The verdict of `reclaim`. The evidence rules out the unrecorded losses that the run has not had, so that only the
 * record can save the file. */
static enum fate fate_of_file(struct disaster *d, const struct loss_reading *record, uint32_t index,
                              uint64_t stored_ms) {
    struct fate_loss losses[LOSS_EVENTS_MAX];
    struct fate_evidence evidence = {.losses = losses,
                                     .loss_count = record->count,
                                     .source_records_losses = true,
                                     .is_related = true,
                                     .is_replicated = true};
    struct fate_item item = {.position = position_of(&d->files[index]), .stored_ms = stored_ms};
    bool has_forked = d->has_forked;
    for (uint32_t i = 0; i < record->count; i++) {
        const struct loss_row *event = &record->events[i];
        losses[i] = (struct fate_loss){.first = event->first,
                                       .last = event->last,
                                       .time_ms = event->time_ms,
                                       .is_whole = event->is_whole,
                                       .kept_ms = event->kept_ms};
        fate_loss_set_cause(&losses[i], event->cause);
        has_forked |= losses[i].is_fork && event->first <= item.position && item.position <= event->last;
    }
    if (has_forked) {
        find_shared(d, find_source(d, index, stored_ms), &evidence, &item);
    } else {
        evidence.shared_ms = item.shared_ms = UINT64_MAX;
    }
    return fate_of(&evidence, &item);
}

static bool add_missing_file(struct disaster *d, const struct loss_reading *record, uint32_t index) {
    struct inventory_file *file = &d->files[index];
    const uint64_t stored_ms = find_whole_file(d, index, d->old.returned);
    if (stored_ms == 0) {
        const bool is_too_late = d->old.returned == d->old.count && file->is_on_old_disks;
        return !is_too_late ||
               stage_fail(&d->stage, "%s was whole on all disks together, and the swarm has deleted its part",
                          file->name);
    }
    if (fate_of_file(d, record, index, stored_ms) == FATE_REMOVED) {
        return stage_fail(&d->stage, "%s is missing, and no recorded loss explains that", file->name);
    }
    console_log(d, "operator: adds %s from the old disks", file->name);
    return inventory_put_again(d, file);
}

bool old_disks_hand_back(struct disaster *d, uint32_t count) {
    struct loss_reading record;
    bool present[INVENTORY_MAX];
    d->old.returned = MIN(d->old.returned + count, d->old.count);
    if (d->old.returned == 0) {
        return true;
    }
    console_log(d, "%" PRIu32 " of %" PRIu32 " old disks are back", d->old.returned, d->old.count);
    if (!inventory_list(d, present) || !console_read_losses(d, "", &record)) {
        return console_may_continue(d);
    }
    for (uint32_t i = 0; i < d->file_count; i++) {
        const bool is_settled = !d->files[i].is_unacknowledged && d->files[i].spans_loss;
        if (!present[i] && is_settled && inventory_is_wanted(&d->files[i]) && !add_missing_file(d, &record, i)) {
            return false;
        }
    }
    return true;
}
