/* A snapshot lists the runs of the previous one, and adds a run with its differences. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/entries.h"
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
    bool valid = true;
    for (size_t at = 0, count; valid && at < size; at += count + 1) {
        const char *newline = memchr(bytes + at, '\n', size - at);
        count = newline ? (size_t)(newline - bytes) - at : size - at;
        char *text = realloc(line->text, line->size + count + 1);
        CHECK(text);
        line->text = text;
        memcpy(text + line->size, bytes + at, count);
        line->size += count;
        text[line->size] = '\0';
        if (newline) {
            valid = catalog_apply(c, text);
            line->size = 0;
        }
    }
    return valid;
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

int catalog_load(const struct archive *a, const struct saved_snapshot *s, struct catalog *out) {
    char fault[BLOCK_FAULT_SIZE] = "an entry is malformed";
    catalog_init(out, a);
    const bool is_read =
        s->format == ARCHIVE_FORMAT_LOG ? apply_log(out, s->catalog, fault) : catalog_open(out, s->catalog, fault);
    if (!is_read || !catalog_is_valid(out)) {
        cli_error("%s: cannot read the catalogue of snapshot %" PRIu64 ": %s", a->path, s->number, fault);
        catalog_clear(out);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static uint64_t line_bytes(const struct catalog_entry *e) {
    return strlen(e->key) + strlen(e->value) + 2;
}

/* Returns the size of the differences, and sets that of all of `c`. Without a writer it only measures. */
static uint64_t write_changes(struct run_writer *w, struct catalog *c, struct catalog *previous, uint64_t *ret_whole) {
    struct catalog_cursor *now = catalog_scan(c, ""), *before = catalog_scan(previous, "");
    const struct catalog_entry *e = catalog_next(now), *old = catalog_next(before);
    uint64_t size = 0;
    *ret_whole = 0;
    while (e || old) {
        const int order = !e ? 1 : !old ? -1 : strcmp(e->key, old->key);
        const struct catalog_entry change = order > 0 ? (struct catalog_entry){old->key, ""} : *e;
        if (order != 0 || strcmp(e->value, old->value) != 0) {
            size += line_bytes(&change);
            if (w) {
                run_writer_add(w, &change);
            }
        }
        *ret_whole += order <= 0 ? line_bytes(e) : 0;
        e = order <= 0 ? catalog_next(now) : e;
        old = order >= 0 ? catalog_next(before) : old;
    }
    catalog_cursor_free(now);
    catalog_cursor_free(before);
    return size;
}

int catalog_store(struct archive *a, struct catalog *c, struct catalog *previous, json_t **ret_runs) {
    struct run_writer w = {.archive = a, .pages = record_pack("[]")};
    struct catalog empty;
    uint64_t whole = 0;
    catalog_init(&empty, a);
    bool appends = previous->stored && json_array_size(previous->stored) < RUNS_MAX;
    const uint64_t changes = appends ? write_changes(NULL, c, previous, &whole) : 0;
    appends = appends && previous->stored_bytes + changes <= 2 * whole;
    if (!appends || changes > 0) {
        (void)write_changes(&w, c, appends ? previous : &empty, &whole);
    }
    const int rc = run_writer_finish(&w);
    *ret_runs = appends ? json_copy(previous->stored) : record_pack("[]");
    CHECK(*ret_runs);
    if (json_array_size(w.pages) > 0) {
        record_append(*ret_runs, json_incref(w.pages));
    }
    json_decref(w.pages);
    catalog_clear(&empty);
    return rc ? rc : packs_finish(a);
}
