/* The steps that all transfers of trees share: planning, running actions on workers, and reporting. */
#include "cli/tree/copy/transfer.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/format.h"
#include "cli/term/last_error.h"
#include "node/base/name_escape.h"
#include "cli/tree/copy/filter_review.h"
#include "cli/tree/copy/ignore_files.h"
#include "cli/tree/copy/kind.h"
#include "cli/tree/plan/only_copy.h"
#include "cli/tree/plan/past.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/disk/secret_file.h"
#include "cli/tree/list/timed_listing.h"
#include "cli/tree/copy/upload.h"
#include "cli/term/health_warning.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define STAGE_TAG_SIZE 8  /* bytes of a digest */
#define SCRATCH_WORKERS 8 /* an agent runs many tasks at once */
/* A node pins the versions of further gets, and a hard disk seeks for each of those commits. A remote client needs more
 * bytes to fill its link. */
#define LOCAL_GET_BYTES ((uint64_t)14 << 20)

static const struct {
    const char *action, *done;
} verbs[] = {[PLAN_STORE] = {"store", "stored"},
             [PLAN_RESTORE] = {"get", "fetched"},
             [PLAN_COPY] = {"copy", "copied"},
             [PLAN_MOVE] = {"move", "moved"}};

void transfer_init(struct transfer *t, struct tree_options *options, const struct tree *source,
                   const struct tree *target, struct tree_pass *pass) {
    *t = (struct transfer){.options = options,
                           .pass = pass,
                           .source_side = {.transfer = t, .tree = source, .shoal = source->shoal, .root = -1},
                           .target_side = {.transfer = t, .tree = target, .shoal = target->shoal, .root = -1},
                           .filter = &options->filter,
                           .from = source->root,
                           .to = target->root,
                           .interrupt_fd = pass ? pass->interrupt_fd : -1};
    temp_name(t->stage);
    progress_init(&t->progress, options->plan.direction == PLAN_STORE ? t->to : t->from, PROGRESS_SIZE_UNKNOWN);
    t->progress.enabled &= !options->quiet && !source->is_scratch && !target->is_scratch;
}

static void release_side(struct tree_side *side, bool *has_warned) {
    if (side->health) {
        health_warning_finish(side->health, side->tree->swarm->swarm, has_warned);
    }
    if (side->shoal != side->tree->shoal) {
        cli_disconnect(side->tree->swarm, side->shoal);
    }
    if (!side->tree->is_scratch) {
        sys_close(side->root);
    }
}

void transfer_release(struct transfer *t) {
    shoal_op_free(t->sse_lookup);
    release_side(&t->source_side, &t->options->health.has_warned_of_source);
    release_side(&t->target_side, &t->options->health.has_warned_of_target);
    ignore_files_release(t);
    free(t->trash);
    plan_free_actions(&t->plan);
    entries_release(&t->source);
    entries_release(&t->destination);
}

bool transfer_skips_listing(const struct tree_side *side) {
    const struct transfer *t = side->transfer;
    return side == &t->target_side && !t->options->plan.skip_unchanged;
}

int transfer_connect(struct tree_side *side) {
    if (side->shoal) {
        return CLI_DONE;
    }
    const struct transfer *t = side->transfer;
    const bool needs_no_node = t->options->dry_run && transfer_skips_listing(side);
    const struct cli_connect_params connect = {.outlasts_restart = true, .lazy = needs_no_node};
    TRY(cli_connect(side->tree->swarm, &connect, t->interrupt_fd, &side->shoal));
    const bool shares_swarm = side == &t->target_side && side->tree->swarm == t->source_side.tree->swarm;
    if (t->options->health.is_checked && !shares_swarm) {
        side->health = shoal_health_check(side->shoal);
    }
    return CLI_DONE;
}

const char *transfer_stage_name(const struct transfer *t, const struct tree_entry *staged,
                                char out[TRANSFER_STAGE_SIZE]) {
    char tag[HEX_SIZE(STAGE_TAG_SIZE)];
    struct digest digest;
    digest_of(staged->path, strlen(staged->path), &digest);
    hex_encode(digest.bytes, STAGE_TAG_SIZE, tag);
    (void)snprintf(out, TRANSFER_STAGE_SIZE, "%s-%s", t->stage, tag);
    return out;
}

/* ---- messages ---------------------------------------------------------------------------------------------------- */

const char *transfer_join(const char *root, const char *path, char out[SHOWN_PATH_SIZE]) {
    bool needs_slash = path[0] != '\0' && root[0] != '\0' && root[strlen(root) - 1] != '/';
    (void)snprintf(out, SHOWN_PATH_SIZE, "%s%s%s", root, needs_slash ? "/" : "", path);
    return out;
}

/* A long path is cut in the middle, so that the cause still fits into the line. */
int transfer_error(struct transfer *t, const char *root, const char *path, const char *cause) {
    enum { END_SIZE = 400 };
    char shown[SHOWN_PATH_SIZE];
    size_t size = strlen(transfer_join(root, path, shown));
    progress_clear(&t->progress);
    if (size == 0) {
        cli_error("%s: the name of the directory is empty", t->options->command);
    } else if (size > 2 * (size_t)END_SIZE) {
        cli_error("%.*s...%s: %s", END_SIZE, shown, shown + size - END_SIZE, cause);
    } else {
        cli_error("%s: %s", shown, cause);
    }
    return CLI_FAILED;
}

int transfer_report(struct transfer *t, const struct shoal_op *op, int status) {
    if (status >= 0) {
        return CLI_DONE;
    }
    progress_clear(&t->progress);
    if (status == SHOAL_ERR_ABORTED) {
        return CLI_FAILED;
    }
    return cli_report(op, status);
}

void transfer_note_error(struct transfer *t, int exit_code) {
    if (t->pass && !atomic_exchange(&t->has_noted_error, true)) {
        t->pass->exit_code = exit_code;
        (void)snprintf(t->pass->error, sizeof(t->pass->error), "%s", cli_last_error());
    }
}

void transfer_fail(struct transfer *t, struct tree_entry *entry) {
    transfer_note_error(t, CLI_FAILED);
    entry->run.has_failed = true;
    t->failed++;
}

/* A staged entry is about to replace another one, which must then stay. */
bool transfer_accept_vanished(const struct transfer *t, struct tree_entry *entry) {
    if (!t->options->plan.skip_unchanged || t->options->at_ms != LISTING_NOW || entry->staged) {
        return false;
    }
    entry->state = ENTRY_VANISHED;
    entry->plan.blocked = true;
    return true;
}

const char *transfer_state_text(const struct tree_entry *entry) {
    switch (entry->state) {
    case ENTRY_MOUNT:
        return "on another file system: its content is left out";
    case ENTRY_SPECIAL:
        return "not a regular file, directory or symbolic link: left out";
    case ENTRY_UNSUPPORTED:
        return "the destination cannot hold symbolic links: fetch this one to a disk that can; get and sync can "
               "exclude it";
    case ENTRY_VANISHED:
        return "removed during the run: left out";
    case ENTRY_NODE:
        return "the data directory of a Shoal node: left out";
    case ENTRY_TWO_WAY:
        return "the state of a two-way sync: left out";
    case ENTRY_TRASH:
        return "the trash of a restore: left out";
    case ENTRY_SECRET:
        if (entry->counterpart) {
            return SECRET_FILE_NOTICE "; the swarm has a file of this name: remove it, and replace the secret";
        }
        return SECRET_FILE_NOTICE;
    case ENTRY_UNNAMEABLE:
        if (entry->name) {
            return "this name leads outside of the destination: fetch it with 'shoal get NAME FILE'";
        }
        return "the path is too long to store: a key has at most 1024 bytes, after any encryption";
    default:
        return entry->metadata.flags & METADATA_STAND_IN ? FILE_STAND_IN_TEXT : strerror(entry->error);
    }
}

static const char *obstacle_text(const struct transfer *t, const struct plan_action *action) {
    const struct tree_entry *obstacle = action->obstacle;
    if (obstacle->state == ENTRY_NODE) {
        return "the data directory of a Shoal node: nothing is restored there; use --exclude, or another destination";
    }
    if (obstacle->state != ENTRY_PRESENT && obstacle->state != ENTRY_NOT_WALKED) {
        return transfer_state_text(obstacle);
    }
    if (obstacle->counterpart == action->entry) {
        return "differs from the backup, and was not replaced; use --overwrite, or another directory";
    }
    if (obstacle->counterpart) {
        return "the source has a file and a folder of this name, but a file system can hold only one: rename the other";
    }
    if (t->options->plan.direction != PLAN_STORE && !t->source_side.tree->swarm) {
        return "a file or link and a directory have this name: move it away";
    }
    if (t->options->plan.direction != PLAN_RESTORE && !t->options->plan.delete_extra) {
        if (obstacle->is_directory) {
            return "the swarm still has a folder of this name: use --delete to remove it";
        }
        return "the swarm still has a file of this name: use --delete to remove it";
    }
    if (t->options->plan.delete_extra) {
        return "in the way, but it is or contains something that may not be deleted: move it away";
    }
    if (S_ISLNK(obstacle->metadata.mode)) {
        return "a symbolic link, which could lead outside of the destination, is in the way: use 'sync --back "
               "--delete'";
    }
    return "a file and a directory have this name: move it away, or use 'sync --back --delete'";
}

static void report_problem(struct transfer *t, const struct plan_action *action) {
    const char *local_root = t->options->plan.direction == PLAN_STORE ? t->from : t->to;
    if (action->obstacle == action->entry) {
        (void)transfer_error(t, t->to, action->entry->path,
                             "the source has no files for this mount point; mount its disk, exclude it, or use "
                             "--allow-empty to delete its files");
    } else if (action->obstacle) {
        (void)transfer_error(t, local_root, action->entry->path, obstacle_text(t, action));
    } else if (action->entry->name) {
        (void)transfer_error(t, "", action->entry->name, transfer_state_text(action->entry));
    } else {
        (void)transfer_error(t, local_root, action->entry->path, transfer_state_text(action->entry));
    }
    if (action->kind == ACTION_FAIL) {
        transfer_fail(t, action->entry);
    }
    if (action->kind == ACTION_SKIP) {
        t->skipped++;
    }
}

/* Returns NULL for an action that users do not see. */
static const char *shown_name(const struct transfer *t, const struct plan_action *action, char out[SHOWN_PATH_SIZE]) {
    const struct tree_entry *entry = action->entry;
    enum plan_direction direction = t->options->plan.direction;

    if (action->kind == ACTION_SKIP || action->kind == ACTION_FAIL || action->kind == ACTION_VACATE ||
        action->kind == ACTION_SWAP) {
        return NULL;
    }
    if (entry->is_directory && direction != PLAN_STORE) {
        return NULL;
    }
    if (entry->name) {
        return entry->name;
    }
    if (direction == PLAN_RESTORE) {
        return transfer_join(t->to, entry->path, out);
    }
    if (!remote_name(t->to, entry, out) || strchr(out, '/')[1] == '\0') {
        return NULL;
    }
    return out;
}

static void print_action(struct transfer *t, const struct plan_action *action) {
    char shown[SHOWN_PATH_SIZE], escaped[3 * SHOWN_PATH_SIZE];
    const char *name = shown_name(t, action, shown);
    const char *verb = action->kind == ACTION_DELETE ? "remove" : verbs[t->options->plan.direction].action;
    if (!name) {
        return;
    }

    progress_clear(&t->progress);
    flockfile(stdout);
    if (t->options->json && !t->pass) {
        if (!action->entry->name && t->options->plan.direction == PLAN_RESTORE) {
            CHECK(name_escape(name, escaped, sizeof(escaped))); /* JSON is UTF-8 */
            name = escaped;
        }
        if (!t->has_listed) {
            t->json = json_begin_object(stdout);
            json_open_array(&t->json, "actions");
            json_set_gap(&t->json, JSON_ONE_PER_LINE);
        }
        JSON_PUT_OBJECT(&t->json, NULL, json_text("action", verb), json_text("name", name));
    } else {
        format_planned(verb, name);
    }
    t->has_listed = true;
    funlockfile(stdout);
}

/* A copy within one swarm moves only references. */
static uint64_t moved_bytes(const struct transfer *t, const struct plan_action *action) {
    if (action->kind != ACTION_TRANSFER || t->source_side.tree->swarm == t->target_side.tree->swarm) {
        return 0;
    }
    return action->entry->size;
}

/* A backup and a directory have no swarm. */
static uint64_t shown_bytes(const struct transfer *t, const struct plan_action *action) {
    if (action->kind == ACTION_TRANSFER && !t->source_side.tree->swarm) {
        return action->entry->size;
    }
    return moved_bytes(t, action);
}

static bool shows_progress(const struct plan_action *action) {
    const bool is_work =
        action->kind == ACTION_TRANSFER || action->kind == ACTION_LINK || action->kind == ACTION_DELETE;
    return is_work && !action->entry->is_directory;
}

static void begin_progress(struct transfer *t) {
    struct progress_amount total = {0};
    for (size_t i = 0; i < t->plan.count; i++) {
        total.files += shows_progress(&t->plan.actions[i]);
        total.bytes += shown_bytes(t, &t->plan.actions[i]);
    }
    progress_begin(&t->progress, total);
}

static void count_action(struct transfer *t, const struct plan_action *action) {
    if (shows_progress(action) && !action->entry->run.is_counted) {
        action->entry->run.is_counted = true;
        progress_finish(&t->progress, (struct progress_amount){1, shown_bytes(t, action)});
    }
}

void transfer_done(struct transfer *t, const struct plan_action *action) {
    if (action->kind == ACTION_TRANSFER || action->kind == ACTION_LINK) {
        t->copied++;
        t->copied_bytes += action->entry->size;
        action->entry->run.is_transferred = true;
    }
    if (action->kind == ACTION_DELETE && !action->entry->is_directory) {
        t->removed++;
    }
    if (!t->options->dry_run) {
        count_action(t, action);
    }
    if (t->options->verbose || t->options->dry_run) {
        print_action(t, action);
    }
}

/* ---- running ----------------------------------------------------------------------------------------------------- */

static void warn_of_newer(const struct transfer *t) {
    char shown[SHOWN_PATH_SIZE];
    if (t->plan.replaced_newer > 0 && t->options->warns_of_newer) {
        cli_warning(
            "replacing files that are newer than their source (%" PRIu64
            ", such as %s); that is expected if the source was restored, and otherwise --update keeps such files",
            t->plan.replaced_newer, transfer_join(t->to, t->plan.first_newer->path, shown));
    }
}

struct plan_input transfer_plan_input(struct transfer *t) {
    struct tree_options *options = t->options;
    struct tree_past *past = options->memory ? options->memory->past : NULL;
    return (struct plan_input){&t->source, &t->destination, t->filter, &options->plan, past, t->is_partial};
}

bool transfer_plan(struct transfer *t) {
    struct tree_options *options = t->options;
    const struct plan_input input = transfer_plan_input(t);
    plan_make(&input, &t->plan);
    t->has_doubtful_pattern = !t->is_partial && !filter_review(t); /* most patterns have no effect on a part */
    if (t->has_doubtful_pattern) {
        if (input.past && !t->pass) {
            buf_clear(&input.past->base.changes); /* The pattern may have ended a hold. */
        }
        return false;
    }
    if (options->memory) {
        options->memory->planned(options->memory, t);
    }
    if (t->plan.refusal == PLAN_EMPTY_SOURCE) {
        cli_error("%s: %s has no files, so --delete would remove %" PRIu64
                  " from %s; check that the source is mounted, or use --allow-empty",
                  options->command, t->from, t->plan.deletions + t->plan.held, t->to);
        return false;
    }

    for (size_t i = 0; i < t->plan.count; i++) {
        if (t->plan.actions[i].kind == ACTION_SKIP || t->plan.actions[i].kind == ACTION_FAIL) {
            report_problem(t, &t->plan.actions[i]);
        }
    }

    warn_of_newer(t);
    if (t->source.is_incomplete && t->plan.deletions > 0) {
        cli_error("%s: --delete could remove files that existed at that time: give a later time, or omit --delete",
                  options->command);
        t->failed++;
    }
    if (t->target_side.tree->kind->review) {
        t->gave_up = t->target_side.tree->kind->review(t);
    }
    if (t->gave_up != CLI_DONE) {
        return false;
    }
    if (!options->dry_run) {
        begin_progress(t);
        return true;
    }

    const bool shows_deletions = transfer_may_delete(t);
    for (size_t i = 0; i < t->plan.count; i++) {
        if (t->plan.actions[i].kind != ACTION_DELETE || shows_deletions) {
            const struct tree_entry *victim = only_copy_victim(&t->plan.actions[i]);
            t->trashed += victim && victim->plan.is_only_copy;
            transfer_done(t, &t->plan.actions[i]);
        }
    }
    if (t->trashed > 0) {
        cli_log("%s: files of %s that were edited or never stored would move to the trash: %" PRIu64, options->command,
                t->to, t->trashed);
    }
    return false;
}

void transfer_start_pool(struct transfer *t, transfer_work *work, void *ctx) {
    const bool restores = t->options->plan.direction == PLAN_RESTORE;
    const struct tree_side *side = restores ? &t->source_side : &t->target_side;
    CHECK(side->shoal || !side->tree->swarm);
    pool_start(&t->pool, &(const struct pool_params){.args = side->tree->swarm,
                                                     .shoal = side->shoal,
                                                     .other = restores ? NULL : t->source_side.shoal,
                                                     .interrupt_fd = t->interrupt_fd,
                                                     .work = work,
                                                     .ctx = ctx});
    if (t->source_side.tree->is_scratch || t->target_side.tree->is_scratch) {
        t->pool.workers_max = MIN(t->pool.workers_max, SCRATCH_WORKERS);
    }
    if (restores && side->tree->swarm && !side->tree->swarm->remote) {
        t->pool.bytes_max = MIN(t->pool.bytes_max, LOCAL_GET_BYTES);
    }
}

struct action_runner {
    struct transfer *transfer;
    transfer_work *work;
    void *ctx;
};

static int run_action(void *ctx, struct pool_worker *worker, void *action) {
    const struct action_runner *runner = ctx;
    struct tree_entry *entry = ((struct plan_action *)action)->entry;
    const int exit_code = runner->work(runner->ctx, worker, action);
    count_action(runner->transfer, action);
    if (entry->state == ENTRY_VANISHED) {
        report_problem(runner->transfer, &(const struct plan_action){.kind = ACTION_SKIP, .entry = entry});
        return CLI_DONE;
    }
    if (exit_code != CLI_DONE) {
        transfer_note_error(runner->transfer, exit_code);
        entry->run.has_failed = true;
    }
    return exit_code;
}

void transfer_run(struct transfer *t, unsigned kinds, transfer_work *work, void *ctx) {
    if (t->gave_up != CLI_DONE) {
        return;
    }

    struct action_runner runner = {t, work, ctx};
    transfer_start_pool(t, run_action, &runner);
    for (size_t i = 0; i < t->plan.count; i++) {
        const bool is_selected = (kinds & (1u << t->plan.actions[i].kind)) != 0;
        if (!is_selected || t->plan.actions[i].entry->run.is_spared) {
            continue;
        }
        if (!pool_submit_transfer(&t->pool, &t->plan.actions[i], moved_bytes(t, &t->plan.actions[i]))) {
            break;
        }
    }

    (void)pool_finish(&t->pool); /* its result only summarizes the two fields below */
    t->failed += t->pool.failed;
    t->gave_up = t->pool.gave_up;
}

static void postpone_deletions(const struct transfer *t) {
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct tree_entry *entry = t->plan.actions[i].entry;
        if (t->plan.actions[i].kind >= ACTION_DELETE && !entry->run.is_spared) {
            t->pass->postponed(t->pass->ctx, entry->key ? entry->key : entry->path);
        }
    }
}

bool transfer_may_delete(struct transfer *t) {
    const struct tree_options *options = t->options;
    bool may = plan_may_delete(&t->plan, t->failed == 0 && t->gave_up == CLI_DONE);
    if (!may && t->pass && t->pass->repeats && t->gave_up == CLI_DONE) {
        may = plan_make_room(&t->plan, &t->source, t->failed);
    }
    progress_clear(&t->progress);
    if (t->plan.refusal == PLAN_TOO_MANY) {
        cli_error("%s: nothing is deleted: %" PRIu64 " files in %s are not in the source, and --max-delete is %" PRIu64,
                  options->command, t->plan.losses + t->plan.held, t->to, options->plan.max_delete);
    } else if (!may && t->plan.deletions > 0) {
        cli_error("%s: nothing is deleted from %s because of the errors above; fix them and retry", options->command,
                  t->to);
    }
    for (size_t i = 0; !may && i < t->plan.count; i++) {
        t->plan.actions[i].entry->run.has_failed |= t->plan.actions[i].kind >= ACTION_DELETE;
    }
    if (may && t->pass && t->pass->postponed) {
        postpone_deletions(t);
        return false;
    }
    plan_spare_unreplaced(&t->plan);
    return may;
}

/* ---- the summary ------------------------------------------------------------------------------------------------- */

static void print_json_summary(const struct transfer *t) {
    const struct tree_options *options = t->options;
    struct json_writer writer;

    if (t->has_listed) {
        writer = t->json;
        json_close(&writer);
        json_set_gap(&writer, JSON_ONE_PER_LINE);
    } else {
        writer = json_begin_object(stdout);
        if (options->verbose || options->dry_run) {
            JSON_PUT(&writer, json_texts("actions", NULL, 0));
        }
    }

    JSON_PUT(&writer, json_uint(verbs[options->plan.direction].done, t->copied));
    json_set_gap(&writer, NULL);
    JSON_PUT(&writer, json_uint("failed", t->failed), json_uint("size", t->copied_bytes),
             json_uint("already_stored", t->already_stored), json_uint("unchanged", t->plan.unchanged),
             json_uint("removed", t->removed), json_uint("skipped", t->skipped), json_uint("sent", t->sent),
             json_uint("ignored", t->ignored));
    if (options->plan.direction == PLAN_RESTORE) {
        char escaped[3 * SHOWN_PATH_SIZE];
        CHECK(name_escape(t->trash ? t->trash : "", escaped, sizeof(escaped))); /* JSON is UTF-8 */
        JSON_PUT(&writer, json_uint("trashed", t->trashed), json_text("trash", t->trash ? escaped : NULL));
    }
    if (options->plan.keeps_newer) {
        JSON_PUT(&writer, json_uint("newer", t->plan.kept_newer));
    }
    if (options->plan.no_clobber) {
        JSON_PUT(&writer, json_uint("kept", t->plan.kept_existing));
    }
    json_end(&writer);
}

void transfer_print_count(uint64_t count, const char *what) {
    if (count > 0) {
        printf("; %" PRIu64 " %s", count, what);
    }
}

static void print_summary(const struct transfer *t) {
    const struct plan_options *options = &t->options->plan;
    char size[FORMAT_SIZE_MAX];

    printf("%" PRIu64 " %s", (uint64_t)t->copied, verbs[options->direction].done);
    if (!plan_keeps_names(options) || options->skip_unchanged) {
        format_size(t->copied_bytes, size);
        printf(", %s", size);
    }
    upload_print_savings(t->uploaded, t->already_stored, t->sent);
    if (options->skip_unchanged) {
        printf("; %" PRIu64 " unchanged", t->plan.unchanged);
    }
    transfer_print_count(t->plan.kept_newer, "newer and kept");
    transfer_print_count(t->plan.kept_existing, "kept");
    transfer_print_count(t->removed, "removed");
    transfer_print_count(t->trashed, "moved to the trash");
    transfer_print_count(t->ignored, "ignored");
    transfer_print_count(t->skipped, "left out");
    transfer_print_count(t->failed, "failed");
    puts(t->gave_up != CLI_DONE ? "; the rest was not tried" : "");
}

/* Users of other tools expect sync to delete, and a dry run to print something. */
static void explain_sync(const struct transfer *t) {
    const struct tree_options *options = t->options;
    size_t extra = 0;
    if (options->dry_run && !options->json && !t->has_listed && strcmp(options->command, "restore") == 0) {
        cli_log("no file would be restored; %" PRIu64 " unchanged", t->plan.unchanged);
    }
    if (t->pass || options->quiet || isatty(STDERR_FILENO) != 1 || strcmp(options->command, "sync") != 0) {
        return;
    }
    for (size_t i = 0; !options->plan.delete_extra && i < t->destination.count; i++) {
        const struct tree_entry *entry = t->destination.all[i];
        extra += entry->plan.taken && !entry->is_directory && !entry->counterpart;
    }
    if (extra > 0) {
        cli_note("%s keeps files that are not in the source (%zu); --delete removes them", t->to, extra);
    } else if (options->dry_run && !t->has_listed) {
        cli_note("%s is up to date", t->to);
    }
}

int transfer_finish(struct transfer *t) {
    progress_clear(&t->progress);
    if (t->has_doubtful_pattern) {
        return CLI_USAGE;
    }
    if (t->plan.refusal == PLAN_EMPTY_SOURCE) {
        return CLI_FAILED;
    }

    if (!t->pass && t->options->json) {
        print_json_summary(t);
    } else if (!t->pass && !t->options->dry_run && !t->options->quiet) {
        print_summary(t);
    }
    int written = cli_finish_output();
    if (t->gave_up != CLI_DONE) {
        return t->gave_up;
    }
    const bool has_failed = t->failed > 0 || t->plan.held + t->plan.outdated > 0 || t->plan.refusal != PLAN_ACCEPTED;
    if (!has_failed) {
        explain_sync(t);
    }
    return has_failed ? CLI_FAILED : written;
}
