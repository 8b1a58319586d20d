/* A mirror of each bucket, and a backup that keeps two snapshots. They send the requests of `sync --delete` and
 * `backup`, and follow their rules. The run fails if one of them deletes a lost file before the operator has accepted
 * that. */
#include <string.h>

#include "crypto/count_of.h"
#include "simnet/disasters/internal.h"

#define KEEP 2

static const char *const buckets[] = {INVENTORY_PLAIN, INVENTORY_CODED};

/* Returns false if the swarm has not responded. */
static bool read_stamp(struct disaster *d, const char *bucket, struct bookmark *bookmark, uint64_t *ret_stamp) {
    struct loss_reading record;
    if (!console_move_bookmark(d, bucket, bookmark) || !console_read_losses(d, bucket, &record)) {
        return false;
    }
    *ret_stamp = 0;
    for (const struct loss_row *event = record.events; event < record.events + record.count; event++) {
        *ret_stamp = prng_mix(*ret_stamp ^ event->first ^ (event->time_ms + event->repeats)) | 1;
    }
    return true;
}

static bool check_deletion(struct disaster *d, uint32_t index, const char *copier) {
    if (d->has_accepted || !inventory_is_wanted(&d->files[index])) {
        return true;
    }
    return stage_fail(&d->stage, "the %s deletes its copy of the lost %s", copier, d->files[index].name);
}

static bool update_mirror(struct disaster *d, size_t bucket, const bool *present, uint64_t before) {
    struct copiers *c = &d->copiers;
    uint64_t stamp;
    if (!read_stamp(d, buckets[bucket], &c->mirror_bookmarks[bucket], &stamp)) {
        return false;
    }
    for (uint32_t i = 0; i < d->file_count; i++) {
        if (strncmp(d->files[i].name, buckets[bucket], strlen(buckets[bucket])) != 0) {
            continue;
        }
        if (present[i]) {
            c->is_mirrored[i] = true;
            c->cleared_under[i] = before;
        } else if (c->is_mirrored[i] && (stamp == 0 || c->cleared_under[i] == stamp)) {
            c->is_mirrored[i] = false;
            (void)check_deletion(d, i, "mirror");
        }
    }
    return true;
}

static void remove_snapshot(struct disaster *d, uint32_t at) {
    struct copiers *c = &d->copiers;
    const struct copier_snapshot removed = c->snapshots[at];
    memmove(c->snapshots + at, c->snapshots + at + 1, (--c->snapshot_count - at) * sizeof(removed));
    for (uint32_t i = 0; i < d->file_count; i++) {
        bool is_last = removed.has[i];
        for (uint32_t k = 0; k < c->snapshot_count; k++) {
            is_last &= !c->snapshots[k].has[i];
        }
        if (is_last) {
            (void)check_deletion(d, i, "backup");
        }
    }
}

static bool add_snapshot(struct disaster *d, const struct copier_snapshot *snapshot) {
    struct copiers *c = &d->copiers;
    uint64_t stamp;
    if (!read_stamp(d, "", &c->backup_bookmark, &stamp)) {
        return false;
    }
    CHECK(c->snapshot_count < COUNT_OF(c->snapshots));
    c->snapshots[c->snapshot_count++] = *snapshot;
    for (uint32_t at = c->snapshot_count - MIN(c->snapshot_count, KEEP); at-- > 0;) {
        if (stamp == 0 || c->snapshots[at].stamp == stamp) {
            remove_snapshot(d, at);
        }
    }
    return true;
}

/* All three share one listing. Returns false if the swarm has not responded. */
static bool copy_all(struct disaster *d) {
    struct copiers *c = &d->copiers;
    struct copier_snapshot snapshot;
    uint64_t before[COUNT_OF(buckets)];
    for (size_t i = 0; i < COUNT_OF(buckets); i++) {
        if (!read_stamp(d, buckets[i], &c->mirror_bookmarks[i], &before[i])) {
            return false;
        }
    }
    if (!read_stamp(d, "", &c->backup_bookmark, &snapshot.stamp) || !inventory_list(d, snapshot.has)) {
        return false;
    }
    for (size_t i = 0; i < COUNT_OF(buckets); i++) {
        if (!update_mirror(d, i, snapshot.has, before[i])) {
            return false;
        }
    }
    return add_snapshot(d, &snapshot);
}

bool copiers_run(struct disaster *d) {
    const struct prng before = d->prng;
    if (!d->lacks_record && copy_all(d)) {
        console_log(d, "the mirrors and the backup have run");
    }
    d->prng = before; /* It has only chosen hosts. */
    return console_may_continue(d);
}

bool copiers_check_progress(struct disaster *d) {
    const struct copiers *c = &d->copiers;
    if (!inventory_store(d, 1) || !copy_all(d) || !inventory_remove_last(d) || !copy_all(d)) {
        return stage_fail(&d->stage, "the copies fail under the verdict ok: %s", d->response.message);
    }
    if (c->is_mirrored[d->file_count - 1]) {
        return stage_fail(&d->stage, "the mirror keeps a file that was stored and removed after the loss");
    }
    const bool is_exact = memcmp(c->is_mirrored, c->snapshots[c->snapshot_count - 1].has, sizeof(c->is_mirrored)) == 0;
    if (d->has_accepted && (!is_exact || c->snapshot_count != KEEP)) {
        return stage_fail(&d->stage, "copies are still held after the acceptance");
    }
    return console_may_continue(d);
}
