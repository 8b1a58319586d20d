/* Every disk that has left the swarm. The checker counts their content too, and they are handed back at random times.
 */
#include <inttypes.h>
#include <string.h>

#include "crypto/errors.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/holdings.h"

void old_disks_add(struct disaster *d, uint32_t host) {
    CHECK(d->old.count < OLD_DISKS_MAX);
    struct old_disk *disk = &d->old.disks[d->old.count++];
    disk->copy = sim_disk_copy(sim_host(d->stage.swarm.sim, host));
    inventory_read_names(d, sim_copy_store(disk->copy, DISK_META), disk->stored_ms);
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

/* `reclaim` takes a missing file for a purged one unless a recorded loss explains it. */
static bool is_explained(const struct loss_reading *record, const struct inventory_file *file, uint64_t stored_ms) {
    struct name name;
    CHECK(name_parse(file->name, strlen(file->name), &name) == 0);
    for (const struct loss_row *event = record->events; event < record->events + record->count; event++) {
        if (event->first <= name_position(&name) && name_position(&name) <= event->last &&
            event->kept_ms <= stored_ms) {
            return true;
        }
    }
    return false;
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
    if (!d->has_forked && !is_explained(record, file, stored_ms)) {
        return stage_fail(&d->stage, "%s is missing, and no recorded loss explains that", file->name);
    }
    console_log(d, "operator: adds %s from the old disks", file->name);
    return inventory_put_again(d, file);
}

bool old_disks_hand_back(struct disaster *d, uint32_t count) {
    struct loss_reading record;
    bool present[INVENTORY_MAX];
    d->old.returned = MIN(d->old.returned + count, d->old.count);
    if (d->old.returned == 0 || d->lacks_record) {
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
