/* shoal rm: removes files, one after another. */
#include <string.h>

#include "cli/term/options.h"
#include "cli/cmd/files/batch.h"
#include "cli/coord/lock_fence.h"
#include "cli/term/name_args.h"
#include "cli/cmd/files/finding.h"
#include "cli/cmd/files/purge.h"
#include "cli/cmd/files/removal_note.h"
#include "cli/tree/copy/receipt.h"
#include "crypto/errors.h"

struct rm_tree {
    bool now, bypass;
    bool by_version;           /* --now in a bucket with versioning, where a name may have any number of versions */
    struct removal_note *note; /* NULL if nothing can be restored */
};

/* The entry of a folder may be removed by name, as in "ls -r | xargs rm", but users often expect more of that. */
static void rm_warn_of_folders(struct cli_args *args, bool erases) {
    for (int i = 0; i < args->operand_count; i++) {
        char folder[NAMES_TEXT_SIZE];
        if (!names_is_folder(args->operands[i])) {
            continue;
        }
        if (names_read(args, args->operands[i], folder) != CLI_END) {
            continue;
        }
        if (erases ? names_have_versions(args, folder) : names_exist(args, folder)) {
            cli_warning("rm %s: the files in this folder were not removed: use 'shoal rm -r%s'", folder,
                        erases ? " --now" : "");
        }
    }
}

/*
 * Removes only the listed version, so a file that was stored after the listing survives. With --now, old versions are
 * purged together with their name, or one by one if the name is already removed or `by_version` is set.
 */
static bool rm_below(void *ctx, const struct shoal_file *file, bool first, bool gone,
                     struct shoal_change_options *out) {
    const struct rm_tree *tree = ctx;
    if (gone || tree->by_version) {
        out->version = file->version;
    } else {
        out->if_version = file->version;
    }
    if (tree->note) {
        removal_note_add(tree->note, removal_key(file));
    }
    out->purge = tree->by_version || (tree->now && !gone);
    out->bypass_governance = tree->by_version && tree->bypass;
    return first || gone || tree->by_version;
}

/* Returns an exit code. */
static int rm_find_versioning(const struct cli_args *args, const char *folder, bool *ret_versioned) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    const struct shoal_bucket *found;
    struct shoal *shoal;
    names_bucket(folder, bucket);
    TRY(cli_connect(args, NULL, -1, &shoal));
    struct shoal_op *op = shoal_bucket_list(shoal, bucket);
    int rc = shoal_bucket_next(op, &found);
    *ret_versioned = rc == 0 && found->record.versioning != SHOAL_VERSIONING_OFF;
    int exit_code = CLI_DONE;
    if (rc != SHOAL_ERR_NOT_FOUND) {
        exit_code = cli_report(op, rc);
    }
    shoal_close(shoal);
    return exit_code;
}

struct rm_command {
    struct shoal_change_options how;
    struct name_fence guard;
    struct batch_params batch;
    struct receipt receipt;
    struct tree_options tree;
    struct tree_entries planned;
    struct removal_note note;
    bool recursive, now;
};

/* `folder` is NULL for files that were removed by name. */
static void rm_print_receipt(const struct cli_args *args, struct rm_command *c, const char *folder, int exit_code) {
    struct shoal *shoal;
    if (!c->receipt.is_shown || c->batch.dry_run || (c->receipt.replaced == 0 && exit_code != CLI_DONE)) {
        return;
    }
    const struct cli_connect_params quietly = {.lazy = true, .quiet = true};
    if (c->receipt.replaced > 0 && cli_connect(args, &quietly, -1, &shoal) == CLI_DONE) {
        receipt_begin_bucket(&c->receipt, shoal, folder ? folder : c->receipt.replaced_names[0]);
        receipt_end_bucket(&c->receipt, shoal);
        shoal_close(shoal);
    }
    receipt_print_removed(&c->receipt, folder, c->note.id, cli_given(args, "now version"));
}

static int rm_recursive(struct cli_args *args, struct rm_command *c) {
    struct rm_tree tree = {.now = c->now, .bypass = c->how.bypass_governance};
    struct batch_params params = c->batch;
    char folder[NAMES_TEXT_SIZE];
    if (names_read_folder(args, args->operands[0], folder) == CLI_STOP) {
        return args->exit;
    }
    if (tree.now) {
        TRY(rm_find_versioning(args, folder, &tree.by_version));
    }
    if (!filter_is_empty(&c->tree.filter)) {
        TRY(finding_plan_removal(&c->tree, folder, tree.now, &c->planned));
        params.planned = &c->planned;
    }
    if (!tree.now && !params.dry_run) {
        tree.note = &c->note;
    }
    params.versions = tree.now;
    params.ctx = &tree;
    const int exit_code = batch_run(args, &params);
    removal_note_close(&c->note);
    rm_print_receipt(args, c, folder, exit_code);
    return exit_code;
}

static int rm_read_options(struct cli_args *args, struct rm_command *c) {
    if (cli_parse(args, c) == CLI_STOP) {
        return CLI_STOP;
    }

    const bool versioned = cli_given(args, "version");
    if (c->guard.token > 0 && (c->recursive || versioned)) {
        return cli_refuse(args, "rm: --fence cannot be used with -r or --version");
    }
    if (versioned && (c->recursive || c->now)) {
        return cli_refuse(args, "rm: --version cannot be used with -r or --now");
    }
    if (c->batch.dry_run && !c->recursive) {
        return cli_refuse(args, "rm: --dry-run requires -r");
    }
    if (tree_options_finish_filter(args, &c->tree, c->recursive) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_given(args, "include") && !cli_given(args, "only")) { /* In rclone, it spares all other files. */
        return cli_refuse(args, "rm: --include does not spare other files: select the files to remove with --only");
    }
    if (c->how.bypass_governance && !c->now && !versioned) {
        return cli_refuse(args, "rm: --bypass-governance requires --now or --version");
    }
    if (c->recursive && args->operand_count > 1) { /* In "rm -r *", each local name would be a whole bucket. */
        return cli_refuse(args, "rm: -r takes one folder: remove each separately, or omit -r for files");
    }
    if (cli_need_operands(args, 1, versioned ? 1 : args->argc, "NAME, or FOLDER with -r") == CLI_STOP) {
        return CLI_STOP;
    }
    return lock_fence_verify(args, cli_given_value(args, "fence"));
}

static int rm_execute(struct cli_args *args, struct rm_command *c) {
    if (rm_read_options(args, c) == CLI_STOP) {
        return args->exit;
    }
    receipt_init(&c->receipt, args);
    if (c->recursive) {
        return rm_recursive(args, c);
    }
    c->how.purge = c->now || c->how.bypass_governance;
    c->how.fence_lock = c->guard.token ? c->guard.lock : NULL;
    c->how.fence_token = c->guard.token;
    if (c->now) {
        c->batch.change = purge_name;
    }
    int exit_code = batch_run_operands(args, &c->batch, &c->how);
    if (!cli_given(args, "version") && (exit_code == CLI_DONE || exit_code == CLI_NOT_FOUND)) {
        rm_warn_of_folders(args, c->now);
    }
    rm_print_receipt(args, c, NULL, exit_code);
    return exit_code;
}

static int rm_run(struct cli_args *args) {
    struct rm_command c = {
        .how.size = sizeof(c.how),
        .batch = {
            .verb = "remove", .done = "removed", .change = shoal_remove, .request = rm_below, .receipt = &c.receipt}};
    tree_options_init(&c.tree, args, PLAN_COPY);
    const int exit_code = rm_execute(args, &c);
    entries_release(&c.planned);
    tree_options_release(&c.tree);
    return exit_code;
}

static int rm_read_ciphertext(const struct cli_value *value) {
    value->args->ciphertext = true;
    return CLI_END;
}

static const struct cli_option options[] = {
    {"recursive", 'r', NULL, "Remove everything in FOLDER. Exit with status 3 if it is empty.",
     CLI_FLAG(struct rm_command, recursive)},
    {"dry-run", 'n', NULL, "With -r, print what would be removed, and change nothing.",
     CLI_FLAG(struct rm_command, batch.dry_run)},
    {"force", 'f', NULL, "Accept a missing file or an empty folder.",
     CLI_FLAG(struct rm_command, batch.accepts_missing)},
    {"verbose", 'v', NULL, "Print the removals.", CLI_FLAG(struct rm_command, batch.verbose)},
    {"quiet", 'q', NULL, "Print no summary.", CLI_FLAG(struct rm_command, batch.quiet)},
    {"now", 0, NULL, "Also remove all kept versions, and free their space. This cannot be undone.",
     CLI_FLAG(struct rm_command, now)},
    {"version", 0, "V", "Remove only the kept version V, and leave the current file.",
     NAMES_VERSION(struct rm_command, how.version)},
    {"bypass-governance", 0, NULL,
     "Override a governance retention; needs admin access. With --version, V may also be the current version.",
     CLI_FLAG(struct rm_command, how.bypass_governance)},
    {"ciphertext", 0, NULL, "Take the names in an encrypted bucket as they are stored. This needs no key.",
     .read = rm_read_ciphertext},
    {CLI_INCLUDE(tree_pattern_options, struct rm_command, tree)},
    {CLI_INCLUDE(tree_bound_options, struct rm_command, tree)},
    {NAMES_FENCE_OPTION(struct rm_command, guard)},
    {0}};

const struct cli_command command_rm = {
    .name = "rm",
    .summary = "remove stored files",
    .synopsis = "  shoal rm [-d DIR] [--now [--bypass-governance]] [--fence LOCK:TOKEN] NAME...\n"
                "  shoal rm [-d DIR] [--now [--bypass-governance]] [-n] [FILTER...] -r FOLDER\n"
                "  shoal rm [-d DIR] [--bypass-governance] --version V NAME\n",
    .options = options,
    .description =
        "By default a removed file stays readable for 30 days, and 'shoal undo' restores it; 'shoal bucket\n"
        "stat' shows the present time. To erase a secret, use --now, which also works after a plain rm.\n"
        "A file that was moved also has an old version under its old name.\n"
        "If one name fails, rm continues with the next.\n\n"
        "In a bucket with versioning, rm adds a delete marker and keeps every version. Removing the marker\n"
        "with --version brings the file back. A version with an object lock cannot be removed.\n\n" FINDING_USAGE
        "\nExamples:\n\n"
        "    shoal rm docs/report.pdf\n"
        "    shoal rm -r --now archive/\n",
    .keeps_history = true,
    .run = rm_run,
};
