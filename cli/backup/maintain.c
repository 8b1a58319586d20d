#include "cli/backup/maintain.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/progress.h"
#include "crypto/check.h"

void maintain_print_snapshot(const struct saved_snapshot *s, const struct catalog *c, bool json) {
    char time[FORMAT_TIME_MAX], size[FORMAT_SIZE_MAX];
    struct catalog_totals t;
    catalog_count(c, &t);
    format_time(s->began_ms, time);
    format_size(t.bytes, size);
    if (json) {
        printf("\"snapshot\":%" PRIu64 ",\"began\":\"%s\",\"files\":%" PRIu64 ",\"bytes\":%s,\"old_versions\":%" PRIu64
               ",\"old_bytes\":%s,\"buckets\":%" PRIu64 ",\"spaces\":%" PRIu64 ",\"keys\":%" PRIu64
               ",\"fences\":%" PRIu64,
               s->number, time, t.files, format_json_uint(t.bytes).text, t.old_versions,
               format_json_uint(t.old_bytes).text, t.buckets, t.spaces, t.keys, t.fences);
    } else {
        printf("snapshot %" PRIu64 " of %s: files %" PRIu64 " (%s), old versions %" PRIu64 ", spaces %" PRIu64
               ", keys %" PRIu64 ", fences %" PRIu64,
               s->number, time, t.files, size, t.old_versions, t.spaces, t.keys, t.fences);
    }
}

/* ---- verification ----------------------------------------------------------------------------------------------- */

struct verifier {
    const struct archive *archive;
    struct digest_set *intact; /* blocks, with their sizes */
    struct progress progress;
};

static bool version_is_intact(struct verifier *v, const json_t *version, char fault[BLOCK_FAULT_SIZE]) {
    struct saved_version saved;
    uint64_t total = 0;
    CHECK(catalog_get_version(version, &saved));
    for (size_t i = 0; i < json_array_size(saved.blocks); i++) {
        const json_t *id = json_array_get(saved.blocks, i);
        struct digest d;
        uint64_t size = 0;
        if (!record_get_digest(id, &d) || !digest_set_find(v->intact, &d, &size)) {
            size_t read_size = 0;
            char *bytes = block_read(v->archive, id, &read_size, fault);
            if (!bytes) {
                return false;
            }
            free(bytes);
            size = read_size;
            digest_set_add(&v->intact, &d, size);
            progress_add(&v->progress, size);
        }
        total += size;
    }
    (void)snprintf(fault, BLOCK_FAULT_SIZE, "its blocks do not add up to its size");
    return total == saved.size;
}

/* If the current version is lost, the file counts as removed, so that an old version does not pass for it. */
static uint64_t drop_corrupt_versions(struct verifier *v, const struct saved_snapshot *s,
                                      const struct catalog_item *file) {
    char fault[BLOCK_FAULT_SIZE];
    json_t *versions = json_object_get(file->value, "versions");
    const size_t count = json_array_size(versions);
    for (size_t i = count; i-- > 0;) {
        if (version_is_intact(v, json_array_get(versions, i), fault)) {
            continue;
        }
        bool current = i + 1 == count && json_is_false(json_object_get(file->value, "removed"));
        progress_clear(&v->progress);
        cli_error("snapshot %" PRIu64 ": cannot read %s%s: %s", s->number, current ? "" : "an old version of ",
                  file->name, fault);
        CHECK(json_array_remove(versions, i) == 0);
        CHECK(!current || json_object_set_new(file->value, "removed", json_true()) == 0);
    }
    return count - json_array_size(versions);
}

static uint64_t drop_corrupt(struct verifier *v, const struct saved_snapshot *s, struct catalog *c) {
    uint64_t total = 0;
    for (struct catalog_entry *e = c->entries, *next; e; e = next) {
        struct catalog_item file;
        next = e->hh.next;
        if (!catalog_is_kind(e, "file")) {
            continue;
        }
        catalog_item_init(&file, e);
        uint64_t dropped = drop_corrupt_versions(v, s, &file);
        if (dropped > 0) {
            bool any = json_array_size(json_object_get(file.value, "versions")) > 0;
            char *key = strdup(e->key);
            CHECK(key);
            catalog_set(c, key, any ? record_text(json_incref(file.value)) : NULL);
        }
        total += dropped;
        catalog_item_release(&file);
    }
    progress_clear(&v->progress);
    return total;
}

uint64_t maintain_drop_corrupt(const struct archive *a, const struct saved_snapshot *s, struct catalog *c) {
    struct verifier v = {.archive = a};
    progress_init(&v.progress, "verify", PROGRESS_SIZE_UNKNOWN);
    uint64_t dropped = drop_corrupt(&v, s, c);
    digest_set_clear(&v.intact);
    return dropped;
}

static bool verify_snapshot(struct verifier *v, uint64_t number, bool json) {
    struct saved_snapshot s;
    struct catalog c = {0};
    bool readable = snapshot_read(v->archive, number, &s) == CLI_DONE && catalog_load(v->archive, &s, &c) == CLI_DONE;
    uint64_t corrupt = readable ? drop_corrupt(v, &s, &c) : 0;
    bool intact = readable && corrupt == 0;
    if (readable) {
        maintain_print_snapshot(&s, &c, json);
    } else {
        printf(json ? "\"snapshot\":%" PRIu64 : "snapshot %" PRIu64, number);
    }
    if (json) {
        printf(",\"readable\":%s,\"corrupt_versions\":%" PRIu64 "}", readable ? "true" : "false", corrupt);
    } else if (corrupt > 0) {
        printf("; CORRUPT versions %" PRIu64 "\n", corrupt);
    } else {
        puts(intact ? "; intact" : ": UNREADABLE");
    }
    (void)fflush(stdout);
    catalog_clear(&c);
    json_decref(s.catalog);
    return intact;
}

int maintain_verify(const char *path, bool json) {
    struct archive a;
    struct verifier v = {.archive = &a};
    int rc = archive_open(&a, path, ARCHIVE_VERIFY);
    if (rc != CLI_DONE) {
        archive_close(&a);
        return rc;
    }
    bool intact = !a.header_corrupt;
    progress_init(&v.progress, "verify", PROGRESS_SIZE_UNKNOWN);
    for (size_t i = 0; i < a.count; i++) {
        fputs(!json ? "" : i == 0 ? "{\"snapshots\":[{" : ",\n {", stdout);
        intact = verify_snapshot(&v, a.numbers[i], json) && intact;
    }
    if (json) {
        printf("],\"intact\":%s}\n", intact ? "true" : "false");
    }
    rc = cli_finish_output();
    if (!intact) {
        cli_error("the backup in %s is corrupt; if its swarm still runs, take a new one with 'shoal backup --full'",
                  path);
    }
    digest_set_clear(&v.intact);
    archive_close(&a);
    return intact ? rc : CLI_FAILED;
}

/* ---- pruning ---------------------------------------------------------------------------------------------------- */

static void mark_blocks(struct digest_set **used, const json_t *blocks) {
    struct digest d;
    for (size_t i = 0; i < json_array_size(blocks); i++) {
        if (record_get_digest(json_array_get(blocks, i), &d)) {
            digest_set_add(used, &d, 0);
        }
    }
}

static int mark_snapshot(const struct archive *a, uint64_t number, struct digest_set **used) {
    struct saved_snapshot s;
    struct catalog c = {0};
    int rc = snapshot_read(a, number, &s);
    rc = rc ? rc : catalog_load(a, &s, &c);
    mark_blocks(used, s.catalog);
    for (const struct catalog_entry *e = c.entries; e; e = e->hh.next) {
        struct catalog_item file;
        if (!catalog_is_kind(e, "file")) {
            continue;
        }
        catalog_item_init(&file, e);
        const json_t *versions = json_object_get(file.value, "versions");
        CHECK(versions);
        for (size_t i = 0; i < json_array_size(versions); i++) {
            mark_blocks(used, json_object_get(json_array_get(versions, i), "blocks"));
        }
        catalog_item_release(&file);
    }
    catalog_clear(&c);
    json_decref(s.catalog);
    return rc;
}

/* An unreadable snapshot may become readable again, so its unknown blocks stay. */
int maintain_prune(struct archive *a, uint64_t keep) {
    struct digest_set *used = NULL;
    int rc = snapshots_trim(a, keep);
    for (size_t i = a->count; rc == CLI_DONE && i-- > 0;) {
        rc = mark_snapshot(a, a->numbers[i], &used);
        if (rc != CLI_DONE) {
            cli_error("no space was freed in %s; delete %s/snapshots/%08" PRIu64 " if it stays unreadable", a->path,
                      a->path, a->numbers[i]);
        }
    }
    rc = rc ? rc : blocks_sweep(a, used);
    digest_set_clear(&used);
    return rc;
}
