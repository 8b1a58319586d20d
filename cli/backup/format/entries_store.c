/* A snapshot lists the runs of the previous one, and adds a run with its differences. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/entries.h"
#include "cli/term/command.h"
#include "crypto/check.h"

#define RUNS_MAX 64 /* of a snapshot, before its catalogue is written anew */

/* ---- format 1: an unsorted log of lines ------------------------------------------------------------------------- */

/* The line that is being read; it may span blocks. */
struct log_line {
    char *text;
    size_t size;
};

static bool apply_block(struct catalog *c, struct log_line *line, const char *bytes, size_t size) {
    for (size_t at = 0, count; at < size; at += count + 1) {
        const char *newline = memchr(bytes + at, '\n', size - at);
        count = newline ? (size_t)(newline - bytes) - at : size - at;
        char *text = realloc(line->text, line->size + count + 1);
        CHECK(text);
        line->text = text;
        memcpy(text + line->size, bytes + at, count);
        line->size += count;
        text[line->size] = '\0';
        if (newline) {
            if (!catalog_apply(c, text)) {
                return false;
            }
            line->size = 0;
        }
    }
    return true;
}

static bool apply_log(struct catalog *c, const json_t *blocks, char fault[BLOCK_FAULT_SIZE]) {
    struct log_line line = {0};
    bool valid = true;
    for (size_t i = 0, size = 0; valid && i < json_array_size(blocks); i++) {
        char *bytes = block_read(c->files.archive, json_array_get(blocks, i), &size, fault);
        valid = bytes && apply_block(c, &line, bytes, size);
        free(bytes);
    }
    free(line.text);
    return valid && line.size == 0;
}

/* ---- loading and storing ---------------------------------------------------------------------------------------- */

int catalog_load(const struct archive *archive, const struct saved_snapshot *snapshot, struct catalog *out) {
    char fault[BLOCK_FAULT_SIZE] = "an entry is malformed";
    catalog_init(out, archive);
    bool is_read;
    if (snapshot->format == ARCHIVE_FORMAT_LOG) {
        is_read = apply_log(out, snapshot->catalog, fault);
    } else {
        is_read = catalog_open(out, snapshot->catalog, fault);
    }
    if (!is_read || !catalog_is_valid(out)) {
        cli_error("%s: cannot read the catalogue of snapshot %" PRIu64 ": %s", archive->path, snapshot->number, fault);
        catalog_clear(out);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static uint64_t line_bytes(const struct catalog_entry *entry) {
    return strlen(entry->key) + strlen(entry->value) + 2;
}

/* NULL is the end of a catalogue, and sorts last. */
static int compare_entries(const struct catalog_entry *a, const struct catalog_entry *b) {
    if (!a) {
        return 1;
    }
    if (!b) {
        return -1;
    }
    return strcmp(a->key, b->key);
}

/* Writes the entries in which `c` differs from `previous`, and returns their size in bytes. Sets *ret_whole to the size
 * of all entries of `c`. With a NULL writer it only measures. */
static uint64_t write_changes(struct run_writer *writer, struct catalog *c, struct catalog *previous,
                              uint64_t *ret_whole) {
    struct catalog_cursor *now = catalog_scan(c, "");
    struct catalog_cursor *before = catalog_scan(previous, "");
    const struct catalog_entry *entry = catalog_next(now);
    const struct catalog_entry *old = catalog_next(before);
    uint64_t size = 0;
    *ret_whole = 0;
    while (entry || old) {
        const int order = compare_entries(entry, old);
        const struct catalog_entry change = order > 0 ? (struct catalog_entry){old->key, ""} : *entry;
        if (order != 0 || strcmp(entry->value, old->value) != 0) {
            size += line_bytes(&change);
            if (writer) {
                run_writer_add(writer, &change);
            }
        }

        if (order <= 0) {
            *ret_whole += line_bytes(entry);
            entry = catalog_next(now);
        }
        if (order >= 0) {
            old = catalog_next(before);
        }
    }
    catalog_cursor_free(now);
    catalog_cursor_free(before);
    return size;
}

int catalog_store(struct archive *archive, struct catalog *c, struct catalog *previous, json_t **ret_runs) {
    struct run_writer writer = {.archive = archive, .pages = record_pack("[]")};
    struct catalog empty;
    uint64_t whole = 0;
    catalog_init(&empty, archive);

    bool appends = previous->stored && json_array_size(previous->stored) < RUNS_MAX;
    uint64_t changes = 0;
    if (appends) {
        changes = write_changes(NULL, c, previous, &whole);
        /* Start afresh once more than half of the stored bytes would be obsolete. */
        appends = previous->stored_bytes + changes <= 2 * whole;
    }
    if (!appends || changes > 0) {
        (void)write_changes(&writer, c, appends ? previous : &empty, &whole);
    }

    const int rc = run_writer_finish(&writer);
    if (appends) {
        *ret_runs = json_copy(previous->stored);
    } else {
        *ret_runs = record_pack("[]");
    }
    CHECK(*ret_runs);
    if (json_array_size(writer.pages) > 0) {
        record_append(*ret_runs, json_incref(writer.pages));
    }
    json_decref(writer.pages);
    catalog_clear(&empty);
    if (rc != CLI_DONE) {
        return rc;
    }
    return packs_finish(archive);
}
