/* A mirror of each bucket, and a backup that keeps two snapshots. They send the requests of `sync --delete` and
 * `backup`, and call their decisions. The run fails if one of them deletes a lost file before the operator has accepted
 * that. */
#include <string.h>

#include "cli/backup/retention.h"
#include "crypto/count_of.h"
#include "simnet/disasters/internal.h"
#include "simnet/disasters/mirror_internal.h"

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

static bool read_mirror_stamp(struct disaster *d, size_t bucket) {
    struct copiers *c = &d->copiers;
    uint64_t stamp;
    if (!read_stamp(d, buckets[bucket], &c->mirror_bookmarks[bucket], &stamp)) {
        return false;
    }
    if (!c->mirrors[bucket]) {
        c->mirrors[bucket] = sim_mirror_new();
    }
    sim_mirror_note_losses(c->mirrors[bucket], stamp);
    return true;
}

static bool is_in_bucket(const struct disaster *d, uint32_t file, size_t bucket) {
    return strncmp(d->files[file].name, buckets[bucket], strlen(buckets[bucket])) == 0;
}

static void update_mirror(struct disaster *d, size_t bucket, const bool *present) {
    struct copiers *c = &d->copiers;
    bool in_source[INVENTORY_MAX] = {0}, in_target[INVENTORY_MAX] = {0};
    for (uint32_t i = 0; i < d->file_count; i++) {
        in_source[i] = is_in_bucket(d, i, bucket) && present[i];
        in_target[i] = is_in_bucket(d, i, bucket) && c->is_mirrored[i];
    }
    sim_mirror_pass(c->mirrors[bucket], in_source, in_target, d->file_count);
    for (uint32_t i = 0; i < d->file_count; i++) {
        if (!is_in_bucket(d, i, bucket)) {
            continue;
        }
        if (c->is_mirrored[i] && !in_target[i]) {
            (void)check_deletion(d, i, "mirror");
        }
        c->is_mirrored[i] = in_target[i];
    }
}

/* A listing shows no lost content, so the rule that keeps a last good copy has no part here. */
static bool read_snapshot(void *copiers, size_t index, enum retention_purpose purpose, retention_visitor *visit,
                          void *arg, struct retention_snapshot *out) {
    (void)purpose;
    (void)visit;
    (void)arg;
    *out = (struct retention_snapshot){.loss_stamp = ((const struct copiers *)copiers)->snapshots[index].stamp};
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
    const struct retention_input input = {
        .count = c->snapshot_count, .keep = KEEP, .evidence.loss_stamp = stamp, .read = read_snapshot, .ctx = c};
    struct retention_verdict verdicts[SNAPSHOTS_MAX];
    (void)retention_decide(&input, verdicts);
    for (uint32_t at = c->snapshot_count; at-- > 0;) {
        if (verdicts[at].reason == RETENTION_EXPIRED) {
            remove_snapshot(d, at);
        }
    }
    return true;
}

/* All three share one listing. Returns false if the swarm has not responded. */
static bool copy_all(struct disaster *d) {
    struct copiers *c = &d->copiers;
    struct copier_snapshot snapshot;
    for (size_t i = 0; i < COUNT_OF(buckets); i++) {
        if (!read_mirror_stamp(d, i)) {
            return false;
        }
    }
    if (!read_stamp(d, "", &c->backup_bookmark, &snapshot.stamp) || !inventory_list(d, snapshot.has)) {
        return false;
    }
    for (size_t i = 0; i < COUNT_OF(buckets); i++) {
        if (!read_mirror_stamp(d, i)) {
            return false;
        }
        update_mirror(d, i, snapshot.has);
    }
    return add_snapshot(d, &snapshot);
}

void copiers_release(struct copiers *c) {
    for (size_t i = 0; i < COUNT_OF(c->mirrors); i++) {
        sim_mirror_free(c->mirrors[i]);
    }
}

bool copiers_run(struct disaster *d) {
    const struct prng before = d->prng;
    if (copy_all(d)) {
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
