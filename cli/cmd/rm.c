/* shoal rm: removes files, one after another. */
#include <string.h>

#include "cli/tree/batch.h"
#include "cli/coord/lock_fence.h"
#include "cli/term/name_args.h"

enum { OPTION_NOW = 256, OPTION_VERSION, OPTION_FENCE, OPTION_BYPASS };

struct rm_tree {
    bool now, bypass;
    bool by_version; /* --now in a bucket with versioning, where a name may have any number of versions */
};

/* The entry of a folder may be removed by name, as in "ls -r | xargs rm", but users often expect more of that. */
static void rm_warn_of_folders(struct cli_args *args) {
    for (int i = 0; i < args->operand_count; i++) {
        char folder[NAMES_TEXT_SIZE];
        if (names_is_folder(args->operands[i]) && names_read(args, args->operands[i], folder) == CLI_END &&
            names_exist(args, folder)) {
            cli_error("warning: rm %s: the files in this folder were not removed: use 'shoal rm -r'", folder);
        }
    }
}

/*
 * Removes only the listed version, so a file that was stored after the listing survives. With --now, old versions are
 * purged together with their name, or one by one if the name is already removed or `by_version` is set.
 */
static bool rm_below(const void *ctx, const struct shoal_file *e, bool first, bool gone,
                     struct shoal_change_options *out) {
    const struct rm_tree *t = ctx;
    *(gone || t->by_version ? &out->version : &out->if_version) = e->version;
    out->purge = t->by_version || (t->now && !gone);
    out->bypass_governance = t->by_version && t->bypass;
    return first || gone || t->by_version;
}

/* Returns an exit code. */
static int rm_find_versioning(struct cli_args *args, bool *ret_versioned) {
    char bucket[NAMES_TEXT_SIZE];
    const struct shoal_bucket *b;
    struct shoal *s;
    if (names_read_folder(args, args->operands[0], bucket) == CLI_STOP) {
        return args->exit;
    }
    bucket[strcspn(bucket, "/")] = '\0';
    int exit_code = cli_connect(args, NULL, -1, &s);
    if (exit_code == CLI_DONE) {
        struct shoal_op *op = shoal_bucket_list(s, bucket);
        int rc = shoal_bucket_next(op, &b);
        *ret_versioned = rc == 0 && b->record.versioning != SHOAL_VERSIONING_OFF;
        exit_code = rc == SHOAL_ERR_NOT_FOUND ? CLI_DONE : cli_report(op, rc);
    }
    shoal_close(s);
    return exit_code;
}

static int rm_recursive(struct cli_args *args, struct rm_tree t, bool dry_run) {
    int exit_code = t.now ? rm_find_versioning(args, &t.by_version) : CLI_DONE;
    return exit_code ? exit_code
                     : batch_run(args, &(const struct batch_params){.verb = "remove",
                                                                    .done = "removed",
                                                                    .dry_run = dry_run,
                                                                    .versions = t.now,
                                                                    .change = shoal_remove,
                                                                    .request = rm_below,
                                                                    .ctx = &t});
}

static int rm_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"recursive", no_argument, NULL, 'r'},
                                            {"dry-run", no_argument, NULL, 'n'},
                                            {"now", no_argument, NULL, OPTION_NOW},
                                            {"version", required_argument, NULL, OPTION_VERSION},
                                            {"fence", required_argument, NULL, OPTION_FENCE},
                                            {"bypass-governance", no_argument, NULL, OPTION_BYPASS},
                                            {0}};
    struct cli_args args = {.command = &command_rm,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS "rn",
                            .long_options = options};
    struct shoal_change_options how = {.size = sizeof(how)};
    struct name_fence guard = {0};
    const char *fence = NULL;
    bool recursive = false, now = false, versioned = false, dry_run = false;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == CLI_STOP ||
            (option == OPTION_VERSION && names_check_version(&args, optarg, &how.version) == CLI_STOP) ||
            (option == OPTION_FENCE && names_check_fence(&args, optarg, &guard) == CLI_STOP)) {
            return args.exit;
        }
        fence = option == OPTION_FENCE ? optarg : fence;
        recursive |= option == 'r';
        dry_run |= option == 'n';
        how.bypass_governance |= option == OPTION_BYPASS;
        now |= option == OPTION_NOW;
        versioned |= option == OPTION_VERSION;
    }
    const char *conflict = guard.token > 0 && (recursive || versioned) ? "--fence cannot be used with -r or --version"
                           : versioned && (recursive || now)           ? "--version cannot be used with -r or --now"
                           : dry_run && !recursive                     ? "--dry-run requires -r"
                           : how.bypass_governance && !now && !versioned
                               ? "--bypass-governance requires --now or --version"
                               : NULL;
    if (conflict) {
        (void)cli_refuse(&args, "rm: %s", conflict);
        return args.exit;
    }
    if (cli_expect_operands(&args, 1, recursive || versioned ? 1 : argc) == CLI_STOP ||
        lock_fence_verify(&args, fence) == CLI_STOP) {
        return args.exit;
    }
    if (recursive) {
        return rm_recursive(&args, (struct rm_tree){.now = now, .bypass = how.bypass_governance}, dry_run);
    }
    how.purge = now || how.bypass_governance;
    how.fence_lock = guard.token ? guard.lock : NULL;
    how.fence_token = guard.token;
    int exit_code = batch_run_operands(&args, shoal_remove, &how);
    if (!versioned && (exit_code == CLI_DONE || exit_code == CLI_NOT_FOUND)) {
        rm_warn_of_folders(&args);
    }
    return exit_code;
}

const struct cli_command command_rm = {
    .name = "rm",
    .summary = "remove stored files",
    .usage = "  shoal rm [-d DIR] [--now [--bypass-governance]] [--fence LOCK:TOKEN] NAME...\n"
             "  shoal rm [-d DIR] [--now [--bypass-governance]] [-n] -r FOLDER\n"
             "  shoal rm [-d DIR] [--bypass-governance] --version V NAME\n"
             "\n"
             "  -r, --recursive       Remove everything in FOLDER. Exit with status 3 if it is empty.\n"
             "  -n, --dry-run         With -r, print what would be removed, and change nothing.\n"
             "  --now                 Also remove all kept versions, and free their space. This cannot be undone.\n"
             "  --version V           Remove only the kept version V, and leave the current file.\n"
             "  --bypass-governance   Override a governance retention; needs admin access. With --version, V may\n"
             "                        also be the current version.\n"
             "  --fence LOCK:TOKEN    Fail if LOCK has since been given a newer fencing token (see 'shoal lock').\n"
             "                        '--fence none' removes the name's guard.\n"
             "  -d, --data DIR        Use the node whose data directory is DIR.\n"
             "\n"
             "A removed file is kept for one hour, unless its bucket has another setting or a disk is nearly\n"
             "full. Until then, 'shoal undo' restores it. If one name fails, rm continues with the next.\n"
             "\n"
             "In a bucket with versioning, rm adds a delete marker and keeps every version. Removing the marker\n"
             "with --version brings the file back. A version with an object lock cannot be removed.\n"
             "\nExamples:\n\n"
             "    shoal rm docs/report.pdf\n"
             "    shoal rm -r --now archive/\n",
    .run = rm_run,
};
