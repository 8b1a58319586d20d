/* Reclaims from a backup. Its newest snapshot may date from after the loss, so every snapshot counts. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/format/bucket_kinds.h"
#include "cli/recovery/lost_selection.h"
#include "cli/backup/maintain.h"
#include "cli/backup/restore/partial.h"
#include "cli/recovery/reclaim/run.h"
#include "crypto/errors.h"

/* As `shoal restore --lost`. */
static int repair_lost(struct reclaim_run *r, struct old_state *state) {
    struct saved_keys keys = {0};
    struct lost_rows rows = {0};
    struct catalog files;
    const struct partial_params params = {
        .args = r->args, .archive = state->archive, .catalog = &files, .keys = &keys, .only_repairs = true};
    catalog_init(&files, state->archive);
    saved_keys_load(&keys, &state->catalog);
    const int rc = lost_rows_read(r->shoal, &rows);
    r->lost = 0;
    if (rows.count > 0) {
        r->lost = lost_select(r->shoal, &rows, &state->catalog, &keys, &files);
        if (partial_restore(&params) != CLI_DONE) {
            r->lost = rows.count;
        }
    }
    lost_rows_release(&rows);
    saved_keys_release(&keys);
    catalog_clear(&files);
    return rc;
}

static bool has_bookmark(const struct saved_snapshot *snapshot) {
    static const struct shoal_bookmark_token none;
    return memcmp(&snapshot->bookmark, &none, sizeof(none)) != 0;
}

static int take_snapshot(struct reclaim_run *r, struct old_state *state, uint64_t number) {
    struct sift sift;
    if (saved_snapshot_read(state->archive, number, &state->snapshot) != CLI_DONE ||
        catalog_load(state->archive, &state->snapshot, &state->catalog) != CLI_DONE) {
        r->has_damage = true;
        return CLI_DONE;
    }
    printf("snapshot %" PRIu64 " of %s:\n", number, state->archive->path);
    state->records_losses = has_bookmark(&state->snapshot);
    kinds_recover(&state->snapshot, &state->catalog);
    kinds_drop_old_paths(&state->catalog);
    maintain_drop_lost(&state->snapshot, &state->catalog);
    if (r->lost > 0 || state->superseded_ms == 0) {
        TRY(repair_lost(r, state));
    }
    const int rc = reclaim_state(r, state, &sift);
    sift_release(&sift);
    state->superseded_ms = state->snapshot.began_ms;
    state->next_loss_stamp = state->snapshot.loss_stamp;
    return rc;
}

int reclaim_backup(struct reclaim_run *r, const char *path) {
    struct archive archive;
    struct old_state state = {.archive = &archive};
    int rc = blocks_open(&archive, path, ARCHIVE_READ);
    for (size_t i = archive.count; rc == CLI_DONE && i-- > 0;) {
        catalog_init(&state.catalog, &archive);
        rc = take_snapshot(r, &state, archive.numbers[i]);
        catalog_clear(&state.catalog);
        json_decref(state.snapshot.catalog);
    }
    if (rc == CLI_DONE && faccessat(archive.fd, ARCHIVE_PROGRESS, F_OK, 0) == 0) {
        printf("not compared in %s: the files of an unfinished backup\n", path);
        r->has_damage = true;
    }
    blocks_close(&archive);
    return rc;
}
