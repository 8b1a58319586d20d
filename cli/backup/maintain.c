#include "cli/backup/maintain.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "crypto/check.h"

void maintain_print_snapshot(const struct saved_snapshot *s, const struct catalog_totals *t) {
    char time[FORMAT_TIME_MAX], size[FORMAT_SIZE_MAX];
    format_time(s->began_ms, time);
    format_size(t->bytes, size);
    printf("snapshot %" PRIu64 " of %s: files %" PRIu64 " (%s), old versions %" PRIu64 ", spaces %" PRIu64
           ", keys %" PRIu64 ", fences %" PRIu64,
           s->number, time, t->files, size, t->old_versions, t->spaces, t->keys, t->fences);
    if (t->lost_versions > 0) {
        printf(", LOST versions %" PRIu64, t->lost_versions);
    }
}

void maintain_put_snapshot(struct json_writer *w, const struct saved_snapshot *s, const struct catalog_totals *t) {
    JSON_PUT(w, json_uint("snapshot", s->number), json_time("began", s->began_ms), json_uint("files", t->files),
             json_big_uint("bytes", t->bytes), json_uint("old_versions", t->old_versions),
             json_big_uint("old_bytes", t->old_bytes), json_uint("buckets", t->buckets), json_uint("spaces", t->spaces),
             json_uint("keys", t->keys), json_uint("fences", t->fences), json_uint("lost_versions", t->lost_versions));
}

struct loss_report {
    uint64_t snapshot, count;
};

static void report_if_lost(void *ctx, const char *name, const struct saved_version *v, bool is_current) {
    struct loss_report *r = ctx;
    char id[HEX_SIZE(sizeof(v->id))];
    if (v->is_lost) {
        hex_encode(v->id.bytes, sizeof(v->id), id);
        cli_error("snapshot %" PRIu64 " lacks %s, %s version %s: the swarm had lost its data", r->snapshot, name,
                  is_current ? "current" : "old", id);
        r->count++;
    }
}

uint64_t maintain_report_lost(const struct saved_snapshot *s, struct catalog *c) {
    struct loss_report r = {.snapshot = s->number};
    struct catalog_totals totals;
    catalog_count(c, &totals);
    if (totals.lost_versions > 0) {
        catalog_each_version(c, report_if_lost, &r);
    }
    return r.count;
}

/* ---- verification ----------------------------------------------------------------------------------------------- */

void verifier_init(struct verifier *v, const struct archive *a) {
    *v = (struct verifier){.archive = a};
    progress_init(&v->progress, "verify", PROGRESS_SIZE_UNKNOWN);
}

void verifier_release(struct verifier *v) {
    progress_clear(&v->progress);
    digest_map_clear(&v->marks);
}

static bool blocks_are_intact(struct verifier *v, const struct saved_version *saved, char fault[BLOCK_FAULT_SIZE]) {
    uint64_t total = 0;
    for (size_t i = 0; i < json_array_size(saved->blocks); i++) {
        const json_t *id = json_array_get(saved->blocks, i);
        struct digest d = {0};
        const uint64_t marks = record_get_digest(id, &d) ? digest_map_get(&v->marks, &d) : 0;
        size_t size = marks & MARK_SIZE_MASK;
        if (!(marks & MARK_INTACT)) {
            const bool trusted = v->trusted_shares > 0 && marks >> MARK_SHARED_SHIFT == v->trusted_shares;
            if (!block_measure(v->archive, id, !trusted, &size, fault)) {
                return false;
            }
            *digest_map_at(&v->marks, &d) |= MARK_INTACT | (size < MARK_SIZE_MASK ? size : MARK_SIZE_MASK);
            progress_add(&v->progress, size);
        }
        total += size;
    }
    (void)snprintf(fault, BLOCK_FAULT_SIZE, "its blocks do not add up to its size");
    return total == saved->data_size;
}

bool verifier_check(struct verifier *v, uint64_t snapshot, const char *name, const struct saved_version *saved,
                    bool is_current) {
    char fault[BLOCK_FAULT_SIZE];
    if (saved->is_lost || blocks_are_intact(v, saved, fault)) {
        return true;
    }
    progress_clear(&v->progress);
    cli_error("snapshot %" PRIu64 ": cannot read %s%s: %s", snapshot, is_current ? "" : "an old version of ", name,
              fault);
    return false;
}

/* If the current version is dropped, the file counts as removed, so that an old version does not pass for it. */
static uint64_t drop_versions(struct verifier *v, const struct saved_snapshot *s, const struct catalog_item *file) {
    json_t *versions = json_object_get(file->value, "versions");
    const size_t count = json_array_size(versions);
    struct saved_version saved;
    for (size_t i = count; i-- > 0;) {
        const bool current = json_array_get(versions, i) == catalog_current_version(file->value);
        CHECK(catalog_get_version(json_array_get(versions, i), &saved));
        if (v ? !verifier_check(v, s->number, file->name, &saved, current) : saved.is_lost) {
            CHECK(json_array_remove(versions, i) == 0);
            CHECK(!current || json_object_set_new(file->value, "removed", json_true()) == 0);
        }
    }
    return count - json_array_size(versions);
}

/* Drops the corrupt versions, or without a verifier the lost ones. */
static uint64_t drop(struct verifier *v, const struct saved_snapshot *s, struct catalog *c) {
    struct catalog_cursor *cursor = catalog_scan(c, CATALOG_KIND("file"));
    struct catalog changes;
    uint64_t total = 0;
    catalog_init(&changes, c->files.archive);
    for (const struct catalog_entry *e; (e = catalog_next(cursor));) {
        struct catalog_item file;
        catalog_item_init(&file, e);
        uint64_t dropped = drop_versions(v, s, &file);
        if (dropped > 0) {
            bool any = json_array_size(json_object_get(file.value, "versions")) > 0;
            char *key = strdup(e->key);
            CHECK(key);
            catalog_set(&changes, key, any ? record_text(json_incref(file.value)) : NULL);
        }
        total += dropped;
        catalog_item_release(&file);
    }
    catalog_cursor_free(cursor);
    catalog_move(c, &changes);
    return total;
}

void maintain_drop_lost(const struct saved_snapshot *s, struct catalog *c) {
    struct catalog_totals totals;
    catalog_count(c, &totals);
    if (totals.lost_versions > 0) {
        (void)drop(NULL, s, c);
    }
}

uint64_t maintain_drop_corrupt(const struct archive *a, const struct saved_snapshot *s, struct catalog *c) {
    struct verifier v;
    verifier_init(&v, a);
    uint64_t dropped = drop(&v, s, c);
    verifier_release(&v);
    return dropped;
}

/* Prints a line, or else an object into `json`. Without a verifier it reads only the catalogue. Returns whether that is
 * all intact. */
static bool report_snapshot(const struct archive *a, struct verifier *v, uint64_t number, struct json_writer *json,
                            uint64_t *lost) {
    struct catalog_totals totals = {0};
    struct saved_snapshot s;
    struct catalog c;
    catalog_init(&c, a);
    const bool readable = snapshot_read(a, number, &s) == CLI_DONE && catalog_load(a, &s, &c) == CLI_DONE;
    uint64_t corrupt = 0;
    if (readable && v) {
        corrupt = drop(v, &s, &c);
        progress_clear(&v->progress);
        *lost += maintain_report_lost(&s, &c);
    }
    if (readable) {
        catalog_count(&c, &totals);
    }
    if (json) {
        json_open_object(json, NULL);
        if (readable) {
            maintain_put_snapshot(json, &s, &totals);
        }
        JSON_PUT(json, json_if(!readable, json_uint("snapshot", number)), json_bool("readable", readable),
                 json_if(v != NULL, json_uint("corrupt_versions", corrupt)));
        json_close(json);
    } else if (!readable) {
        printf("snapshot %" PRIu64 ": UNREADABLE\n", number);
    } else {
        maintain_print_snapshot(&s, &totals);
        printf(corrupt > 0 ? "; CORRUPT versions %" PRIu64 "\n" : v ? "; intact\n" : "\n", corrupt);
    }
    (void)fflush(stdout);
    catalog_clear(&c);
    json_decref(s.catalog);
    return readable && corrupt == 0;
}

int maintain_report(const char *path, bool verify, bool json) {
    struct archive a;
    struct verifier v;
    uint64_t lost = 0;
    int rc = blocks_open(&a, path, ARCHIVE_READ);
    if (rc != CLI_DONE) {
        blocks_close(&a);
        return rc;
    }
    bool intact = !a.header_corrupt;
    verifier_init(&v, &a);
    struct json_writer w = json_begin_object(stdout);
    if (json) {
        json_open_array(&w, "snapshots");
        json_set_gap(&w, JSON_ONE_PER_LINE);
    }
    for (size_t i = 0; i < a.count; i++) {
        intact = report_snapshot(&a, verify ? &v : NULL, a.numbers[i], json ? &w : NULL, &lost) && intact;
    }
    if (json) {
        json_close(&w);
        JSON_PUT(&w, json_if(verify, json_bool("intact", intact)));
        json_end(&w);
    }
    rc = cli_finish_output();
    if (!intact) {
        cli_error("the backup in %s is corrupt; if its swarm still runs, take a new one with 'shoal backup --full'",
                  path);
    }
    verifier_release(&v);
    blocks_close(&a);
    return !intact ? CLI_FAILED : rc == CLI_DONE && lost > 0 ? CLI_DEGRADED : rc;
}
