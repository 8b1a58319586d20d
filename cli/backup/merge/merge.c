/* The order of a merge, and its report. Restrictions of access come before the keys and files that they concern, and
 * fences and the limits of buckets after the files, whose writes they would refuse or alter. */
#include "cli/backup/merge/merge.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/restore/era.h"
#include "cli/backup/maintain.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define TAG_SIZE 4

static const struct {
    const char *member;
    const char *heading; /* NULL if it names the source */
    const char *advice;  /* follows the lines, or is NULL */
} sections[NOTE_KINDS] = {
    [NOTE_ADDED] = {.member = "added"},
    [NOTE_CONFLICT] = {.member = "conflicts",
                       .heading = "Conflicts, in which the swarm's content stays in place:",
                       .advice = "A later time does not prove newer content, and keys have no times. "
                                 "Compare both sides before you\n"
                                 "remove one: see \"Choose a side of a conflict\" in reclaim.md."},
    [NOTE_LEFT_OUT] = {.member = "left_out"},
    [NOTE_REVIEW] = {.member = "review",
                     .heading = "Review these, because someone may have removed or restricted them on purpose:"}};

/* ---- the report ------------------------------------------------------------------------------------------------- */

void histories_note(struct histories *h, enum note_kind kind, const char *subject, const char *name, const char *format,
                    ...) {
    char *text = NULL;
    va_list args;
    va_start(args, format);
    CHECK(vasprintf(&text, format, args) >= 0);
    va_end(args);
    catalog_set(&h->notes, record_text(record_pack("[isss]", (int)kind, subject, name, text)),
                record_text(json_object()));
    free(text);
    if (kind == NOTE_ADDED) {
        h->has_additions = true;
    }
}

void histories_suffix(const char *word, const struct digest *tag, char out[MERGE_SUFFIX_SIZE]) {
    char digits[HEX_SIZE(TAG_SIZE)];
    hex_encode(tag->bytes, TAG_SIZE, digits);
    (void)snprintf(out, MERGE_SUFFIX_SIZE, ".%.8s-%s", word, digits);
}

char *histories_original_name(const char *name) {
    const char *dot = strrchr(name, '.');
    if (!dot || (strstr(dot, ".conflict-") != dot && strstr(dot, ".history-") != dot)) {
        return NULL;
    }
    char *original = strndup(name, (size_t)(dot - name));
    CHECK(original);
    return original;
}

static void print_heading(const struct histories *h, enum note_kind kind) {
    if (kind == NOTE_ADDED) {
        printf("%s from the %s:\n", h->dry_run ? "Would be added" : "Added", histories_source(h));
    } else if (kind == NOTE_LEFT_OUT) {
        printf("Left out, so keep the %s until you have decided on these:\n", histories_source(h));
    } else {
        puts(sections[kind].heading);
    }
}

/* Prints the notes as elements of the array `json`, or as lines if that is NULL. */
static void print_section(struct histories *h, enum note_kind kind, struct json_writer *json) {
    const char prefix[] = {'[', (char)('0' + kind), '\0'};
    struct catalog_cursor *cursor = catalog_scan(&h->notes, prefix);
    const struct catalog_entry *entry = catalog_next(cursor);
    const bool has_lines = entry && !json;
    if (has_lines) {
        print_heading(h, kind);
    }
    for (; entry; entry = catalog_next(cursor)) {
        const char *subject, *name, *text;
        json_t *note = json_loads(entry->key, 0, NULL);
        CHECK(json_unpack(note, "[isss]", &(int){0}, &subject, &name, &text) == 0);
        if (json) {
            JSON_PUT_OBJECT(json, NULL, json_text("kind", subject), json_text("name", name), json_text("text", text));
        } else {
            printf("  %s ", subject);
            format_name(stdout, name, strlen(name));
            fputs(": ", stdout);
            format_name(stdout, text, strlen(text));
            putchar('\n');
        }
        json_decref(note);
    }
    if (has_lines && sections[kind].advice) {
        puts(sections[kind].advice);
    }
    catalog_cursor_free(cursor);
}

static void print_json(struct histories *h) {
    struct json_writer writer = json_begin_object(stdout);
    JSON_PUT(&writer, json_uint("snapshot", h->params->snapshot->number), json_uint("files", h->files),
             json_uint("old_versions", h->old_versions), json_uint("keys", h->space_keys),
             json_uint("repaired", h->repaired), json_uint("failed", h->failed),
             json_uint("corrupt_versions", h->corrupt));
    for (enum note_kind kind = 0; kind < NOTE_KINDS; kind++) {
        json_open_array(&writer, sections[kind].member);
        print_section(h, kind, &writer);
        json_close(&writer);
    }
    json_end(&writer);
}

static void print_text(struct histories *h) {
    for (enum note_kind kind = 0; kind < NOTE_KINDS; kind++) {
        print_section(h, kind, NULL);
    }
    if (h->is_reclaim) {
        printf("%s files %" PRIu64 ", old versions %" PRIu64 ", keys of spaces %" PRIu64 "; failed %" PRIu64 "\n",
               h->dry_run ? "would add" : "added", (uint64_t)h->files, (uint64_t)h->old_versions,
               (uint64_t)h->space_keys, (uint64_t)h->failed);
        return;
    }
    puts("A backup has no logins, so also review 'shoal client ls'.");
    if (h->dry_run && !h->skips_corrupt) {
        puts("This dry run has not checked the saved content; add --skip-corrupt to see which files are corrupt.");
    }
    printf("%s snapshot %" PRIu64 ": added files %" PRIu64 ", old versions %" PRIu64 ", keys of spaces %" PRIu64
           "; repaired %" PRIu64 "; failed %" PRIu64,
           h->dry_run ? "would merge" : "merged", h->params->snapshot->number, (uint64_t)h->files,
           (uint64_t)h->old_versions, (uint64_t)h->space_keys, (uint64_t)h->repaired, (uint64_t)h->failed);
    printf(h->corrupt > 0 ? "; left out CORRUPT versions %" PRIu64 "\n" : "\n", h->corrupt);
}

/* ---- the steps -------------------------------------------------------------------------------------------------- */

/* A failure costs only its subject (I18), unless the swarm is unavailable. */
static int merge_each(struct histories *h, const char *prefix,
                      int (*merge)(struct histories *h, const struct catalog_item *item)) {
    struct catalog_cursor *cursor = catalog_scan(h->params->catalog, prefix);
    int rc = CLI_DONE;
    for (const struct catalog_entry *entry; rc != CLI_UNAVAILABLE && (entry = catalog_next(cursor));) {
        struct catalog_item item;
        catalog_item_init(&item, entry);
        rc = item.part ? CLI_DONE : merge(h, &item);
        if (rc != CLI_DONE) {
            h->failed++;
        }
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
    return rc == CLI_UNAVAILABLE ? rc : CLI_DONE;
}

static int merge_fence(struct histories *h, const struct catalog_item *item) {
    if (h->keeps_era) {
        return h->dry_run ? CLI_DONE : load_fence(h->params->shoal, item, 0);
    }
    histories_note(h, NOTE_ADDED, "lock", "*",
                   "names that the %s guards accept only new tokens, so restart the holders of locks",
                   histories_source(h));
    return h->dry_run ? CLI_DONE : load_fence(h->params->shoal, item, era_after(h->params->snapshot));
}

static int raise_era(struct histories *h, uint32_t era) {
    const struct load_params *p = h->params;
    if (era < era_after(p->snapshot)) {
        histories_note(h, NOTE_ADDED, "swarm", "*",
                       "higher revisions, which halt the mirrors of all its buckets; if one was working until the "
                       "merge, copy nothing back, and restart it once with the --source-id from its message");
    }
    if (!h->dry_run) {
        TRY(cli_finish(shoal_era(p->shoal, era_after(p->snapshot)))); /* above the tokens of both (I15) */
    }
    return CLI_DONE;
}

static int merge_all(struct histories *h, uint32_t era) {
    const struct load_params *p = h->params;
    if (h->skips_corrupt) {
        (void)maintain_drop_corrupt(p->archive, p->snapshot, p->catalog, histories_note_corrupt, h);
    }
    if (!h->is_reclaim) {
        TRY(raise_era(h, era));
        TRY(histories_separate_namesakes(h));
    }
    TRY(merge_each(h, CATALOG_KIND("bucket"), histories_merge_bucket));
    TRY(histories_merge_keys(h));
    TRY(histories_merge_files(h));
    TRY(merge_each(h, CATALOG_KIND("bucket"), histories_complete_bucket));
    TRY(merge_each(h, CATALOG_KIND("space"), histories_merge_space));
    if (h->failed > 0) {
        return CLI_FAILED;
    }
    if (h->awaits_grants) {
        return CLI_DONE;
    }
    /* The era is evidence for a reclaim (node/recovery/fate.h), so it stays until no second run is needed. */
    if (h->is_reclaim && !h->keeps_era) {
        TRY(raise_era(h, era));
    }
    TRY(merge_each(h, CATALOG_KIND("fence"), merge_fence));
    return h->failed > 0 ? CLI_FAILED : CLI_DONE;
}

int histories_merge(struct histories *h) {
    uint32_t era = 0;
    if (!h->is_reclaim) { /* whose keys may be in another source or snapshot */
        TRY(histories_check_added_keys(h));
    }
    TRY(era_read(h->params->shoal, &era, &(struct digest){0})); /* It needs admin access too. */
    load_warn_of_space(h->params->args, h->params->catalog, "", true);
    h->sender.archive = h->params->archive;
    h->buckets = record_pack("{}");
    h->created = record_pack("{}");
    catalog_init(&h->notes, h->params->archive);
    progress_init(&h->sender.progress, "restore", PROGRESS_SIZE_UNKNOWN);

    int rc = merge_all(h, era);
    progress_clear(&h->sender.progress);
    if (h->json) {
        print_json(h);
    } else {
        print_text(h);
    }
    const int written = cli_finish_output();
    if (rc != CLI_DONE) {
        cli_error("the merge is incomplete; keep the %s, correct the errors above, and run the command again%s",
                  histories_source(h),
                  h->sender.corrupt && !h->is_reclaim ? "; if no copy of the backup is intact, add --skip-corrupt"
                                                      : "");
    } else if (written != CLI_DONE) {
        rc = written;
    } else if (h->is_incomplete) {
        rc = CLI_DEGRADED;
    }
    catalog_clear(&h->notes);
    json_decref(h->created);
    json_decref(h->buckets);
    return rc;
}
