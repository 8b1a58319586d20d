/* Gives the selected items of an old state to the merge of `shoal restore`, or writes them into a new backup. */
#include <stdlib.h>

#include "cli/backup/merge/merge.h"
#include "cli/backup/maintain.h"
#include "cli/backup/format/place.h"
#include "cli/recovery/reclaim/run.h"
#include "crypto/check.h"
#include "crypto/errors.h"

static int merge_selected(struct reclaim_run *r, struct sift *s) {
    const struct load_params params = {.args = r->args,
                                       .shoal = r->shoal,
                                       .archive = s->state->archive,
                                       .snapshot = &s->state->snapshot,
                                       .catalog = &s->selected};
    const bool is_ahead = s->evidence.is_related && s->evidence.swarm_era > s->evidence.source_era;
    struct histories h = {.params = &params,
                          .keys = &s->keys,
                          .added_keys = s->ends_history ? r->options.added_keys : NULL,
                          .dry_run = !r->options.yes,
                          .is_reclaim = true,
                          .was_revoked = sift_was_revoked,
                          .ctx = s,
                          .accepts_grants = r->options.accepts_grants,
                          .keeps_era = is_ahead || s->counts[ITEM_SELECTED] == 0};
    const int rc = histories_merge(&h);
    r->has_changes |= h.dry_run && h.has_additions;
    r->has_left_out |= h.is_incomplete;
    if (!h.dry_run && rc != CLI_UNAVAILABLE) {
        TRY(sift_verify(s));
    }
    return rc == CLI_DEGRADED ? CLI_DONE : rc;
}

/* ---- --save-to ---- */

static int write_bytes(void *ctx, uint64_t offset, const uint8_t *bytes, size_t size) {
    struct block_writer *writer = ctx;
    (void)offset;
    block_writer_add(writer, bytes, size);
    return writer->status;
}

static int copy_version(const struct archive *from, struct archive *to, const char *name, json_t *version) {
    struct saved_version saved;
    struct block_writer writer;
    json_t *blocks = record_pack("[]");
    CHECK(catalog_get_version(version, &saved));
    block_writer_init(&writer, to, blocks);
    const int rc = version_read(from, name, &saved, write_bytes, &writer, &(bool){false});
    const int written = block_writer_finish(&writer, rc == CLI_DONE);
    record_set(version, "blocks", blocks);
    (void)json_object_del(version, "aside");
    return rc != CLI_DONE ? rc : written;
}

static int copy_entries(struct sift *s, struct archive *to, struct catalog *out) {
    struct catalog_cursor *cursor = catalog_scan(&s->selected, "");
    int rc = CLI_DONE;
    for (const struct catalog_entry *entry; rc == CLI_DONE && (entry = catalog_next(cursor));) {
        struct catalog_item item;
        catalog_item_init(&item, entry);
        const json_t *versions = json_object_get(item.value, "versions");
        for (size_t i = 0; rc == CLI_DONE && i < json_array_size(versions); i++) {
            rc = copy_version(s->state->archive, to, item.name, json_array_get(versions, i));
        }
        catalog_set(out, record_text(item.key), record_text(item.value));
    }
    catalog_cursor_free(cursor);
    return rc;
}

static int write_snapshot(struct sift *s, struct archive *to, struct saved_snapshot *snapshot,
                          struct catalog *catalog) {
    struct catalog none;
    struct catalog_totals totals;
    TRY(copy_entries(s, to, catalog));
    catalog_init(&none, to);
    const int rc = catalog_store(to, catalog, &none, &snapshot->catalog);
    catalog_clear(&none);
    TRY(rc);
    TRY(saved_snapshot_commit(to, snapshot));

    catalog_count(catalog, &totals);
    fputs("saved ", stdout);
    maintain_print_saved_snapshot(snapshot, &totals);
    putchar('\n');
    s->counts[ITEM_SELECTED] = 0;
    return CLI_DONE;
}

/* The directory gets an id of its own, so that no `shoal backup` writes to it and prunes these snapshots. */
static int save_selected(struct reclaim_run *r, struct sift *s) {
    const struct digest id = archive_id_of_space(&r->past.id, LOAD_SPACE);
    struct saved_snapshot snapshot = s->state->snapshot;
    struct archive archive;
    struct catalog catalog;
    snapshot.format = ARCHIVE_FORMAT_SETTINGS;
    snapshot.retention = (struct saved_retention){.keep = ARCHIVE_KEEP_MAX};
    snapshot.lost_versions = 0;
    snapshot.catalog = NULL;
    TRY(place_check_target(r->options.save_to, ""));
    int rc = blocks_open(&archive, r->options.save_to, ARCHIVE_WRITE);
    if (rc == CLI_DONE) {
        rc = archive_prepare(&archive, &id);
    }
    if (rc == CLI_DONE) {
        catalog_init(&catalog, &archive);
        rc = write_snapshot(s, &archive, &snapshot, &catalog);
        catalog_clear(&catalog);
    }
    json_decref(snapshot.catalog);
    blocks_close(&archive);
    return rc;
}

static enum fate least_fate(const struct reclaim_options *options) {
    if (options->save_to) {
        return FATE_REMOVED;
    }
    return options->undecided ? FATE_UNCLEAR : FATE_LOST;
}

int reclaim_state(struct reclaim_run *r, struct old_state *state, struct sift *out) {
    *out = (struct sift){.state = state,
                         .past = &r->past,
                         .holdings = &r->holdings,
                         .seen = &r->seen,
                         .number = ++r->states,
                         .least = least_fate(&r->options),
                         .selects_aside = r->options.save_to != NULL};
    TRY(sift_select(out));
    r->has_compared_access |= out->has_compared_access;
    const bool has_work = out->counts[ITEM_SELECTED] > 0 || out->has_other_access;
    int rc = CLI_DONE;
    if (has_work && r->options.save_to) {
        rc = save_selected(r, out);
    } else if (has_work) {
        rc = merge_selected(r, out);
    }
    if (r->options.yes && rc != CLI_UNAVAILABLE) {
        swarm_past_add_receipts(&r->past, r->shoal, &out->receipts);
    }
    TRY(rc);
    for (enum item_class class = 0; class < ITEM_CLASSES; class ++) {
        r->counts[class] += out->counts[class];
    }
    return CLI_DONE;
}
