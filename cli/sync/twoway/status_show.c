/* shoal sync --status DIRECTORY: the stored summary, and the differences between the directory and its base. It takes
 * no lock, reads no content and needs no swarm. */
#include <inttypes.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/shell_text.h"
#include "cli/tree/copy/ignore_files.h"
#include "cli/tree/disk/secret_file.h"
#include "cli/sync/twoway/status_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/name_escape.h"

struct directory_status {
    struct two_way_pass *pass;
    const struct tree_entries *local;
    struct sync_summary summary;
    struct sync_problems holds; /* of the base */
    uint64_t outgoing_files, outgoing_bytes, deletions;
};

/* ---- the directory ----------------------------------------------------------------------------------------------- */

static bool is_synced_file(const struct directory_status *s, const struct tree_entry *entry) {
    const bool is_file = !entry->is_directory && entry->state == ENTRY_PRESENT;
    return is_file && filter_judge(&s->pass->up_options.filter, entry->path, false) == FILTER_TAKEN;
}

static bool is_conflict_copy(const struct tree_entry *entry) {
    return !entry->is_directory && conflict_is_name(sys_base_name(entry->path));
}

static bool is_outgoing(const struct two_way *sync, const struct tree_entry *entry) {
    struct agreed_row row;
    const bool has_row = rows_get(&sync->base, rows_key((struct row_path){entry->path, false}), entry->path, &row);
    if (has_row && row.mark == ROW_COPIED) {
        return row.size != entry->size || row.time_ns[SIDE_LOCAL] != entry->metadata.mtime_ns;
    }
    if (has_row && row.stamp[SIDE_LOCAL] == stamp_of_entry(&sync->volume, entry)) {
        return false;
    }
    return !S_ISREG(entry->metadata.mode) || !secret_file_at(sync->root, entry->path, entry->size);
}

static void count_deletion(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    struct directory_status *s = ctx;
    (void)key;
    const bool is_local = entries_find(s->local, path.path, path.is_directory) != NULL;
    if (row->mark != ROW_UNMARKED) {
        return;
    }
    if (row->is_held) {
        sync_problems_add(&s->holds, path.path, status_describe_hold(is_local));
    } else {
        s->deletions += !path.is_directory && !is_local;
    }
}

static void add_notice(void *ctx, const char *path, const char *new_path) {
    sync_problems_add(ctx, path, new_path);
}

/* A user resolves conflicts and notices in the directory, so these do not wait for the next pass. */
static void compare_with_base(struct directory_status *s) {
    struct two_way *sync = s->pass->sync;
    struct sync_problems *conflicts = &s->summary.problems[SYNC_CONFLICT], *renames = &s->summary.problems[SYNC_RENAME];
    sync_problems_clear(conflicts);
    sync_problems_clear(renames);
    notice_each(sync, add_notice, renames);
    sync_problems_clear(&s->summary.problems[SYNC_RULES]);
    (void)notice_list_rules(sync, &s->summary.problems[SYNC_RULES]);
    for (size_t i = 0; i < s->local->count; i++) {
        const struct tree_entry *entry = s->local->all[i];
        if (is_conflict_copy(entry)) {
            sync_problems_add(conflicts, entry->path, "");
        }
        if (is_synced_file(s, entry) && is_outgoing(sync, entry)) {
            s->outgoing_files++;
            s->outgoing_bytes += entry->size;
        }
    }
    unseen_mark_hidden(&sync->base, s->local);
    rows_each(&sync->base, BASE_AGREED, count_deletion, s);
    if (s->summary.problems[SYNC_HOLD].count == 0) {
        s->summary.problems[SYNC_HOLD] = s->holds; /* Release 0.8.0 has stored no summary. */
    }
}

static int list_directory(struct two_way_pass *pass) {
    struct transfer *up = &pass->up;
    pass->is_entered = true;
    TRY(home_enter(pass->sync));
    TRY(ignore_begin(pass));
    node_guard_init(&up->source_side.guard, up->options->args->dir);
    up->source_side.root = pass->sync->root;
    TRY(read_directory(pass));
    TRY(ignore_review(pass));
    up->ignored = ignore_files_count(up, &pass->sync->params.options->filter, &up->destination);
    return CLI_DONE;
}

/* ---- text -------------------------------------------------------------------------------------------------------- */

static void print_time(const char *label, uint64_t time_ms, const char *remark) {
    char text[SYNC_TEXT_SIZE];
    sync_describe_time(time_ms, text);
    printf("%-14s%s%s\n", label, text, remark);
}

static void print_files(const char *label, uint64_t files, uint64_t bytes) {
    char size[FORMAT_SIZE_MAX];
    format_size(bytes, size);
    printf("%-14s%" PRIu64 " file%s, %s", label, files, files == 1 ? "" : "s", size);
}

static void print_advice(enum sync_problem kind, const char *directory, const char *login) {
    if (kind == SYNC_LOGIN) {
        puts("  Get a new ticket from the swarm's operator. Run these two commands, and start the watcher again:");
        printf("    shoal logout %s\n", SHELL_WORD(login));
        printf("    shoal login --as %s <TICKET\n", SHELL_WORD(login));
    } else if (kind == SYNC_HOLD) {
        const struct cli_args none = {0}; /* The directory remembers its swarm. */
        printf("  To copy them back: %s\n", SHELL_COMMAND(&none, "sync --two-way --restore-held", directory));
        printf("  To delete them:    %s\n", SHELL_COMMAND(&none, "sync --two-way --allow-empty", directory));
    } else if (kind == SYNC_SPACE) {
        puts("  Free some space. To keep a directory off this machine, add its path to " IGNORE_OWN_PATH ",");
        puts("  sync once, and then delete it here.");
    } else if (kind == SYNC_CONFLICT) {
        puts("  Each is another version of the file beside it. Copy the changes that you need to that file,");
        puts("  and then delete the conflict copy.");
    } else if (kind == SYNC_RENAME) {
        puts("  Copy your changes to the new name, and delete the old one.");
    }
}

static void print_problems(enum sync_problem kind, const struct sync_problems *problems) {
    char text[SYNC_TEXT_SIZE];
    sync_problem_describe(kind, problems->count, text);
    printf("\n%s:\n", text);
    for (size_t i = 0; i < problems->example_count; i++) {
        const struct sync_example *example = &problems->examples[i];
        const bool has_both = example->path[0] != '\0' && example->detail[0] != '\0';
        const char *separator = kind == SYNC_RENAME ? " is now " : ": ";
        printf("    %s%s%s\n", example->path, has_both ? separator : "", example->detail);
    }
    if (problems->count > problems->example_count) {
        printf("    and %" PRIu64 " more\n", problems->count - problems->example_count);
    }
}

static void print_text(const struct directory_status *s) {
    const struct sync_summary *summary = &s->summary;
    const char *directory = s->pass->up.from, *folder = s->pass->up.to;
    const char *login = s->pass->sync->params.folder->swarm->swarm;
    printf("%-14s", "folder");
    format_name(stdout, folder, strlen(folder));
    putchar('\n');
    print_time("last sync", summary->last_sync_ms, summary->is_offline ? "; now the swarm is unreachable" : "");
    print_time("last success", summary->last_success_ms, "");
    print_files("to store", s->outgoing_files, s->outgoing_bytes);
    if (s->deletions > 0) {
        printf("; %" PRIu64 " to remove", s->deletions);
    }
    putchar('\n');
    print_files("to fetch", summary->incoming_files, summary->incoming_bytes);
    putchar('\n');
    if (s->pass->up.ignored > 0) {
        printf("%-14s%" PRIu64 " file%s\n", "ignored", s->pass->up.ignored, s->pass->up.ignored == 1 ? "" : "s");
    }
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        if (summary->problems[kind].count > 0) {
            print_problems(kind, &summary->problems[kind]);
            print_advice(kind, directory, login ? login : "default");
        }
    }
}

/* ---- JSON -------------------------------------------------------------------------------------------------------- */

static void print_json(const struct directory_status *s) {
    const struct sync_summary *summary = &s->summary;
    struct json_writer json = json_begin_object(stdout);
    char text[3 * PATH_MAX];
    JSON_PUT(&json, json_text("folder", s->pass->up.to), json_bool("offline", summary->is_offline),
             json_uint("pending_bytes", s->outgoing_bytes + summary->incoming_bytes),
             json_uint("store_files", s->outgoing_files), json_uint("store_bytes", s->outgoing_bytes),
             json_uint("remove_files", s->deletions), json_uint("ignored_files", s->pass->up.ignored));
    sync_summary_put_json(&json, summary);
    json_open_array(&json, "conflicts");
    for (size_t i = 0; i < s->local->count; i++) {
        if (is_conflict_copy(s->local->all[i]) && name_escape(s->local->all[i]->path, text, sizeof(text))) {
            JSON_PUT(&json, json_text(NULL, text));
        }
    }
    json_end(&json);
}

int status_show(struct two_way *sync) {
    CHECK(sync->params.options->dry_run);
    struct two_way_pass *pass = pass_new(sync, &(const struct tree_pass){.interrupt_fd = -1});
    struct directory_status s = {.pass = pass, .local = &pass->up.source};
    (void)status_read(sync->params.directory->root, &s.summary);
    const int exit_code = list_directory(pass);
    if (exit_code == CLI_DONE) {
        compare_with_base(&s);
        (sync->params.options->json ? print_json : print_text)(&s);
    }
    pass_free(pass);
    return exit_code != CLI_DONE ? exit_code : cli_finish_output();
}
