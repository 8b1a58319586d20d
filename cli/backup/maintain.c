/* Lists and verifies snapshots, and drops the versions that cannot be restored; see maintain.h. */
#include "cli/backup/maintain.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

void maintain_print_saved_snapshot(const struct saved_snapshot *snapshot, const struct catalog_totals *totals) {
    char time[FORMAT_TIME_MAX], size[FORMAT_SIZE_MAX];
    format_time(snapshot->began_ms, time);
    format_size(totals->bytes, size);
    printf("snapshot %" PRIu64 " of %s: files %" PRIu64 " (%s), old versions %" PRIu64 ", spaces %" PRIu64
           ", keys %" PRIu64 ", fences %" PRIu64,
           snapshot->number, time, totals->files, size, totals->old_versions, totals->spaces, totals->keys,
           totals->fences);
    if (totals->lost_versions > 0) {
        printf(", LOST versions %" PRIu64, totals->lost_versions);
    }
}

void maintain_put_saved_snapshot(struct json_writer *writer, const struct saved_snapshot *snapshot,
                                 const struct catalog_totals *totals) {
    JSON_PUT(writer, json_uint("snapshot", snapshot->number), json_time("began", snapshot->began_ms),
             json_uint("files", totals->files), json_big_uint("bytes", totals->bytes),
             json_uint("old_versions", totals->old_versions), json_big_uint("old_bytes", totals->old_bytes),
             json_uint("buckets", totals->buckets), json_uint("spaces", totals->spaces),
             json_uint("keys", totals->keys), json_uint("fences", totals->fences),
             json_uint("lost_versions", totals->lost_versions));
}

struct loss_report {
    uint64_t snapshot, count;
    struct catalog *catalog;
    struct saved_keys keys;
};

static void report_if_lost(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    struct loss_report *report = ctx;
    char id[HEX_SIZE(sizeof(version->id))], plain[SHOAL_NAME_MAX + 1];
    if (version->is_lost) {
        hex_encode(version->id.bytes, sizeof(version->id), id);
        cli_error("snapshot %" PRIu64 " lacks %s, %s version %s: the swarm had lost its data", report->snapshot,
                  saved_keys_show_name(&report->keys, report->catalog, name, plain), is_current ? "current" : "old",
                  id);
        report->count++;
    }
}

uint64_t maintain_report_lost(const struct saved_snapshot *snapshot, struct catalog *catalog) {
    struct loss_report report = {.snapshot = snapshot->number};
    struct catalog_totals totals;
    catalog_count(catalog, &totals);
    if (totals.lost_versions > 0) {
        report.catalog = catalog;
        catalog_each_version(catalog, report_if_lost, &report);
        saved_keys_release(&report.keys);
    }
    if (snapshot->has_gaps) {
        cli_error("snapshot %" PRIu64 " omits metadata that was corrupt in the swarm, so it may lack files or keys",
                  snapshot->number);
        report.count++;
    }
    return report.count;
}

/* ---- verification ----------------------------------------------------------------------------------------------- */

void verifier_init(struct verifier *v, const struct archive *archive) {
    *v = (struct verifier){.archive = archive};
    progress_init(&v->progress, "verify", PROGRESS_SIZE_UNKNOWN);
}

void verifier_release(struct verifier *v) {
    progress_clear(&v->progress);
    digest_map_clear(&v->marks);
    saved_keys_release(&v->keys);
}

static bool blocks_are_intact(struct verifier *v, const struct saved_version *saved, char fault[BLOCK_FAULT_SIZE]) {
    uint64_t total = 0;
    for (size_t i = 0; i < json_array_size(saved->blocks); i++) {
        const json_t *id = json_array_get(saved->blocks, i);
        struct digest digest = {0};
        uint64_t marks = 0;
        if (record_get_digest(id, &digest)) {
            marks = digest_map_get(&v->marks, &digest);
        }
        size_t size = marks & MARK_SIZE_MASK;
        if (!(marks & MARK_INTACT)) {
            const bool trusted = v->trusted_shares > 0 && marks >> MARK_SHARED_SHIFT == v->trusted_shares;
            if (!block_measure(v->archive, id, !trusted, &size, fault)) {
                return false;
            }
            *digest_map_at(&v->marks, &digest) |= MARK_INTACT | MIN(size, MARK_SIZE_MASK);
            progress_add(&v->progress, size);
        }
        total += size;
    }
    (void)snprintf(fault, BLOCK_FAULT_SIZE, "its blocks do not add up to its size");
    return total == saved->data_size;
}

bool verifier_check(struct verifier *v, uint64_t snapshot, const char *name, const struct saved_version *saved,
                    bool is_current) {
    char fault[BLOCK_FAULT_SIZE], plain[SHOAL_NAME_MAX + 1];
    if (saved->is_lost) {
        return true;
    }
    const bool is_intact = blocks_are_intact(v, saved, fault);
    progress_finish(&v->progress, (struct progress_amount){is_current, saved->size});
    if (is_intact) {
        return true;
    }
    progress_clear(&v->progress);
    if (v->on_corrupt) {
        v->on_corrupt(v->ctx, name, saved, is_current);
    } else {
        cli_error("snapshot %" PRIu64 ": cannot read %s%s: %s", snapshot, is_current ? "" : "an old version of ",
                  saved_keys_show_name(&v->keys, v->catalog, name, plain), fault);
    }
    return false;
}

/* If the current version is dropped, the file counts as removed, so that an old version does not pass for it. */
static uint64_t drop_versions(struct verifier *v, const struct saved_snapshot *snapshot,
                              const struct catalog_item *file) {
    json_t *versions = json_object_get(file->value, "versions");
    const size_t count = json_array_size(versions);
    struct saved_version saved;
    for (size_t i = count; i-- > 0;) {
        const bool current = json_array_get(versions, i) == catalog_current_version(file->value);
        CHECK(catalog_get_version(json_array_get(versions, i), &saved));
        bool is_dropped = saved.is_lost;
        if (v) {
            is_dropped = !verifier_check(v, snapshot->number, file->name, &saved, current);
        }
        if (is_dropped) {
            CHECK(json_array_remove(versions, i) == 0);
            if (current) {
                CHECK(json_object_set_new(file->value, "removed", json_true()) == 0);
            }
        }
    }
    return count - json_array_size(versions);
}

/* Drops the corrupt versions, or without a verifier the lost ones. */
static uint64_t drop_unusable(struct verifier *v, const struct saved_snapshot *snapshot, struct catalog *catalog) {
    if (v) {
        catalog_begin_progress(catalog, &v->progress);
    }
    struct catalog_cursor *cursor = catalog_scan(catalog, CATALOG_KIND("file"));
    struct catalog changes;
    uint64_t total = 0;
    catalog_init(&changes, catalog->files.archive);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item file;
        catalog_item_init(&file, entry);
        uint64_t dropped = drop_versions(v, snapshot, &file);
        if (dropped > 0) {
            bool any = json_array_size(json_object_get(file.value, "versions")) > 0;
            char *key = strdup(entry->key);
            CHECK(key);
            char *value = NULL;
            if (any) {
                value = record_text(json_incref(file.value));
            }
            catalog_set(&changes, key, value);
        }
        total += dropped;
        catalog_item_release(&file);
    }
    catalog_cursor_free(cursor);
    catalog_move(catalog, &changes);
    return total;
}

void maintain_drop_lost(const struct saved_snapshot *snapshot, struct catalog *catalog) {
    struct catalog_totals totals;
    catalog_count(catalog, &totals);
    if (totals.lost_versions > 0) {
        (void)drop_unusable(NULL, snapshot, catalog);
    }
}

uint64_t maintain_drop_corrupt(const struct archive *archive, const struct saved_snapshot *snapshot,
                               struct catalog *catalog, catalog_visitor *on_corrupt, void *ctx) {
    struct verifier v;
    verifier_init(&v, archive);
    v.on_corrupt = on_corrupt;
    v.ctx = ctx;
    v.catalog = catalog;
    uint64_t dropped = drop_unusable(&v, snapshot, catalog);
    verifier_release(&v);
    return dropped;
}

/* Prints a line, or else an object into `json`. Without a verifier it reads only the catalogue. Returns whether that is
 * all intact. */
static bool report_saved_snapshot(const struct archive *archive, struct verifier *v, uint64_t number,
                                  struct json_writer *json, uint64_t *lost) {
    struct catalog_totals totals = {0};
    struct saved_snapshot snapshot;
    struct catalog catalog;
    catalog_init(&catalog, archive);
    const bool readable = saved_snapshot_read(archive, number, &snapshot) == CLI_DONE &&
                          catalog_load(archive, &snapshot, &catalog) == CLI_DONE;
    uint64_t corrupt = 0;
    if (readable && v) {
        v->catalog = &catalog;
        corrupt = drop_unusable(v, &snapshot, &catalog);
        v->catalog = NULL;
        progress_clear(&v->progress);
        *lost += maintain_report_lost(&snapshot, &catalog);
    }
    if (readable) {
        catalog_count(&catalog, &totals);
    }

    if (json) {
        json_open_object(json, NULL);
        if (readable) {
            maintain_put_saved_snapshot(json, &snapshot, &totals);
        }
        JSON_PUT(json, json_if(!readable, json_uint("snapshot", number)), json_bool("readable", readable),
                 json_if(v != NULL, json_uint("corrupt_versions", corrupt)));
        json_close(json);
    } else if (!readable) {
        printf("snapshot %" PRIu64 ": UNREADABLE\n", number);
    } else {
        maintain_print_saved_snapshot(&snapshot, &totals);
        if (corrupt > 0) {
            printf("; CORRUPT versions %" PRIu64, corrupt);
        } else if (v) {
            printf("; intact");
        }
        putchar('\n');
    }

    (void)fflush(stdout);
    catalog_clear(&catalog);
    json_decref(snapshot.catalog);
    return readable && corrupt == 0;
}

/* --full writes the blocks of the swarm's present files, which the newest snapshot shares with the older ones. */
void maintain_advise(const struct archive *archive, bool is_newest_corrupt) {
    if (is_newest_corrupt) {
        cli_error("the backup in %s is corrupt. 'shoal backup --full' repairs only the files that the swarm still has, "
                  "and may remove the oldest snapshot; restore the others from another copy of the backup first",
                  archive->path);
        return;
    }
    cli_error("the backup in %s is corrupt only in older snapshots, so restore what you need of the files above from "
              "another copy. To accept the loss, let later backups push those snapshots out, or delete them in "
              "%s/snapshots, which also gives up their intact files",
              archive->path, archive->path);
}

int maintain_report(const char *path, bool verify, bool json) {
    struct archive archive;
    struct verifier v;
    uint64_t lost = 0;
    int rc = blocks_open(&archive, path, ARCHIVE_READ);
    if (rc != CLI_DONE) {
        blocks_close(&archive);
        return rc;
    }

    bool intact = !archive.header_corrupt, is_last_intact = true;
    verifier_init(&v, &archive);
    struct json_writer writer = json_begin_object(stdout);
    if (json) {
        json_open_array(&writer, "snapshots");
        json_set_gap(&writer, JSON_ONE_PER_LINE);
    }
    for (size_t i = 0; i < archive.count; i++) {
        is_last_intact =
            report_saved_snapshot(&archive, verify ? &v : NULL, archive.numbers[i], json ? &writer : NULL, &lost);
        intact &= is_last_intact;
    }
    if (json) {
        json_close(&writer);
        JSON_PUT(&writer, json_if(verify, json_bool("intact", intact)));
        json_end(&writer);
    }

    rc = cli_finish_output();
    if (!intact) {
        maintain_advise(&archive, !is_last_intact || archive.header_corrupt || !verify);
    }
    verifier_release(&v);
    blocks_close(&archive);
    if (!intact) {
        return CLI_FAILED;
    }
    return rc == CLI_DONE && lost > 0 ? CLI_DEGRADED : rc;
}
