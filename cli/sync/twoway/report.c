/* The actions, problems and summary that a user sees. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/shell_text.h"
#include "cli/tree/copy/folder.h"
#include "cli/sync/twoway/status_internal.h"
#include "crypto/check.h"
#include "node/base/name_escape.h"
#include "node/system/libc.h"

#define DAY_MS 86400000
#define LOOKUP_TIMEOUT_MS 2000

static const char *const verbs[] = {
    [STEP_HOLD] = "hold",          [STEP_PUT] = "store",       [STEP_FETCH] = "get",     [STEP_ADJUST] = "update",
    [STEP_SET_ASIDE] = "conflict", [STEP_FETCH_ASIDE] = "get", [STEP_REMOVE] = "remove", [STEP_TRASH] = "trash"};

static const struct tree_options *options_of(const struct two_way_pass *pass) {
    return pass->sync->params.options;
}

/* JSON is UTF-8. */
static const char *escaped(const char *name, char out[3 * SHOWN_PATH_SIZE]) {
    CHECK(name_escape(name, out, 3 * SHOWN_PATH_SIZE));
    return out;
}

static const char *shown_name(const struct two_way_pass *pass, const struct merge_item *item, enum side side,
                              char out[SHOWN_PATH_SIZE]) {
    const size_t size =
        strlen(transfer_join(side == SIDE_LOCAL ? pass->up.from : pass->up.to, item_entry(item)->path, out));
    (void)snprintf(out + size, SHOWN_PATH_SIZE - size, "%s", item_entry(item)->is_directory ? "/" : "");
    return out;
}

static void begin_json(struct two_way *sync) {
    if (sync->json.out) {
        return;
    }
    sync->json = json_begin_object(stdout);
    if (sync->params.options->verbose || sync->params.options->dry_run) {
        json_open_array(&sync->json, "actions");
        json_set_gap(&sync->json, JSON_ONE_PER_LINE);
    }
}

static void print_action(struct two_way_pass *pass, const struct merge_item *item) {
    const bool is_stored =
        item->step == STEP_HOLD ? item->entry[SIDE_STORED] != NULL : step_target(item->step) == SIDE_STORED;
    char shown[SHOWN_PATH_SIZE], text[3 * SHOWN_PATH_SIZE];
    const char *name = shown_name(pass, item, is_stored ? SIDE_STORED : SIDE_LOCAL, shown);
    if (options_of(pass)->json) {
        begin_json(pass->sync);
        JSON_PUT_OBJECT(&pass->sync->json, NULL, json_text("action", verbs[item->step]),
                        json_text("name", escaped(name, text)));
    } else {
        format_planned(verbs[item->step], name);
    }
}

void report_step(struct two_way_pass *pass, const struct merge_item *item) {
    const struct tree_entry *entry = item->entry[item->step == STEP_PUT ? SIDE_LOCAL : SIDE_STORED];
    const struct tree_options *options = options_of(pass);
    struct two_way_counts *counts = &pass->counts;
    pass->has_steps |= item->step != STEP_RECORD;
    if (item->step != STEP_RECORD && (options->verbose || options->dry_run)) {
        print_action(pass, item);
    }
    if (item_entry(item)->is_directory) {
        return;
    }
    counts->unchanged += item->step == STEP_RECORD;
    counts->stored += item->step == STEP_PUT;
    counts->fetched += item->step == STEP_FETCH || item->step == STEP_FETCH_ASIDE || item->step == STEP_ADJUST;
    counts->removed += item->step == STEP_REMOVE;
    counts->trashed += item->step == STEP_TRASH;
    counts->size += step_copies(item->step) ? entry->size : 0;
    const bool is_new = item->step == STEP_FETCH && !item->entry[SIDE_LOCAL] && !options->dry_run;
    if (is_new && conflict_is_name(sys_base_name(entry->path))) {
        cli_warning("%s/%s is one of two versions of a file; keep the right one, and delete the other", pass->up.from,
                    entry->path);
    }
}

/* ---- problems ---------------------------------------------------------------------------------------------------- */

/* A watcher retries the others in silence. */
const char *report_cause(const struct two_way_pass *pass, const struct merge_item *item) {
    const bool is_final = !pass->sync->params.watches && !options_of(pass)->dry_run;
    if (item->cause || item->error) {
        return item->cause ? item->cause : strerror(item->error);
    }
    if (item->state == ITEM_BUSY) {
        return "a program has it open for writing, so it is not replaced or deleted yet";
    }
    if (item->is_shut_out) {
        return "a file and a directory have this name, and ignored files keep one in place; rename one of the two";
    }
    if (is_final && (item->state == ITEM_STALE || item->must_repeat)) {
        return "it keeps changing; retry";
    }
    const bool waits = item->state == ITEM_OPEN && item->step == STEP_WAIT && !item_entry(item)->is_directory;
    if (is_final && waits && pass->merge.refused_losses == 0) {
        return "it waits for a path that has failed, to which it may have moved";
    }
    const bool is_in_the_way = item->state == ITEM_OPEN && item->is_obstructed && !item->parent->is_obstructed;
    return is_final && is_in_the_way ? "a file and a directory have this name, and one of them cannot go yet" : NULL;
}

static void report_holds(const struct two_way_pass *pass, enum side side, uint64_t count) {
    const char *keeper = side == SIDE_LOCAL ? pass->up.from : pass->up.to;
    const char *loser = side == SIDE_LOCAL ? pass->up.to : pass->up.from;
    if (count == 0) {
        return;
    }
    cli_error("sync: %s may have lost files by accident, so the deletion of %" PRIu64
              " file%s in %s is held back; run this sync "
              "once %swith --restore-held to copy them back, or with --allow-empty to delete them",
              loser, count, count == 1 ? "" : "s", keeper, pass->sync->params.watches ? "without --watch, and " : "");
}

void report_problems(struct two_way_pass *pass) {
    const bool is_dry = options_of(pass)->dry_run;
    struct two_way_counts *counts = &pass->counts;
    uint64_t held[SIDES] = {0};
    status_note_problems(pass);
    EACH_ITEM(item, pass) {
        const bool is_open = item->state == ITEM_OPEN, is_file = !item_entry(item)->is_directory;
        const char *problem = report_cause(pass, item);
        if (problem) {
            (void)transfer_error(&pass->up, item->entry[SIDE_LOCAL] ? pass->up.from : pass->up.to,
                                 item_entry(item)->path, problem);
        }
        if (is_dry && is_open && item->step >= STEP_HOLD) {
            report_step(pass, item);
        }
        if (is_open && item->step == STEP_HOLD) {
            held[item->entry[SIDE_LOCAL] ? SIDE_LOCAL : SIDE_STORED] += !item->has_content;
        } else if (item->state == ITEM_LEFT_OUT) {
            counts->skipped += item->cause != NULL;
        } else if (is_open) {
            counts->failed += is_dry ? item->step == STEP_WAIT && is_file : item->step != STEP_NONE;
        } else {
            counts->failed += item->state != ITEM_DONE || item->must_repeat;
        }
        item->cause = NULL;
        item->error = 0;
    }
    counts->held = held[SIDE_LOCAL] + held[SIDE_STORED];
    report_holds(pass, SIDE_LOCAL, held[SIDE_LOCAL]);
    report_holds(pass, SIDE_STORED, held[SIDE_STORED]);
    if (pass->merge.refused_losses > 0) {
        cli_error("sync: nothing is deleted: %" PRIu64 " files would be, and --max-delete is %" PRIu64,
                  pass->merge.refused_losses, pass->merge.options.max_delete);
    }
}

/* ---- the summary ------------------------------------------------------------------------------------------------- */

bool report_is_conflict(const struct merge_item *item) {
    const bool stays =
        item->state == ITEM_LEFT_OUT ? item->is_ignored && item->entry[SIDE_LOCAL] : !step_deletes(item->step);
    return stays && conflict_is_name(sys_base_name(item_entry(item)->path));
}

static void print_json(const struct two_way_pass *last, bool is_up_to_date) {
    const struct two_way_counts *sum = &last->sync->counts, *counts = &last->counts;
    struct json_writer *json = &last->sync->json;
    char shown[SHOWN_PATH_SIZE], text[3 * SHOWN_PATH_SIZE];
    begin_json(last->sync);
    if (options_of(last)->verbose || options_of(last)->dry_run) {
        json_close(json);
    }
    JSON_PUT(json, json_uint("stored", sum->stored), json_uint("fetched", sum->fetched),
             json_uint("removed", sum->removed), json_uint("trashed", sum->trashed),
             json_uint("unchanged", sum->unchanged), json_uint("held", counts->held),
             json_uint("skipped", counts->skipped), json_uint("failed", counts->failed), json_uint("size", sum->size),
             json_uint("already_stored", sum->already_stored), json_uint("sent", sum->sent),
             json_uint("ignored", last->up.ignored), json_bool("up_to_date", is_up_to_date));
    json_open_array(json, "conflicts");
    EACH_ITEM(item, last) {
        if (report_is_conflict(item)) {
            JSON_PUT(json, json_text(NULL, escaped(shown_name(last, item, SIDE_LOCAL, shown), text)));
        }
    }
    json_end(json);
}

void report_summary(const struct two_way_pass *last, bool is_complete) {
    const struct tree_options *options = options_of(last);
    const struct two_way_counts *sum = &last->sync->counts, *counts = &last->counts;
    const bool is_up_to_date =
        is_complete && counts->failed + counts->held == 0 && !(options->dry_run && last->has_steps);
    char text[SHOWN_PATH_SIZE];
    uint64_t conflicts = 0;
    if (options->json) {
        print_json(last, is_up_to_date);
        return;
    }
    EACH_ITEM(item, last) {
        conflicts += report_is_conflict(item);
        if (options->dry_run && report_is_conflict(item)) {
            format_planned("conflict", shown_name(last, item, SIDE_LOCAL, text));
        }
    }
    if (options->quiet || (options->dry_run && !is_up_to_date)) {
        return;
    }
    if (options->dry_run) {
        printf("%s is up to date\n", last->up.from);
        return;
    }
    format_size(sum->size, text);
    printf("%" PRIu64 " stored, %" PRIu64 " fetched, %s; %" PRIu64 " unchanged", sum->stored, sum->fetched, text,
           sum->unchanged);
    transfer_print_count(sum->removed, "removed");
    transfer_print_count(sum->trashed, "moved to the trash");
    transfer_print_count(conflicts, "in conflict");
    transfer_print_count(counts->held, "held");
    transfer_print_count(last->up.ignored, "ignored");
    transfer_print_count(counts->skipped, "left out");
    transfer_print_count(counts->failed, "failed");
    puts(is_complete ? "" : "; the rest was not tried");
}

void report_short_retention(struct two_way_pass *pass) {
    char name[SHOAL_BUCKET_MAX + 1];
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_list(pass->up.target_side.shoal, folder_bucket(pass->up.to, name));
    const int rc = shoal_bucket_next(shoal_op_set_timeout(op, LOOKUP_TIMEOUT_MS), &bucket);
    if (rc == 0 && !bucket->is_automatic && bucket->undo_ms < DAY_MS) {
        cli_warning("the bucket %s keeps old versions for less than a day; to keep a month: %s", name,
                    SHELL_COMMAND(options_of(pass)->args, "bucket set", name, "keep=automatic"));
    }
    shoal_op_free(op);
}
