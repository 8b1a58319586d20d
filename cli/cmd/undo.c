/* shoal undo: restores replaced or removed files. */
#include <string.h>
#include <unistd.h>

#include "cli/term/options.h"
#include "cli/cmd/files/undo_folder.h"
#include "cli/gateways/s3/buckets/rule_commands.h"
#include "cli/term/name_args.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/errors.h"

struct undo_command {
    struct shoal_change_options how;
    struct batch_params batch;
    uint64_t at_ms, since_ms;
    const char *removal;
};

/* The name is listed as a prefix, so longer names follow its versions. */
static bool find_latest_old(struct shoal *shoal, const char *name, struct shoal_version *ret_version) {
    const struct shoal_file *file;
    struct shoal_op *op = shoal_list(shoal, name, SHOAL_OPTIONS(shoal_list_options, .old_versions = true));
    bool is_found = false;
    while (!is_found && shoal_file_next(op, &file) == 0 && strcmp(names_key(file->name), names_key(name)) == 0) {
        is_found = file->is_old && !file->is_marker;
        *ret_version = file->version;
    }
    shoal_op_free(op);
    return is_found;
}

/* The restore itself reports a version that cannot be found. */
static int refuse_expired(const void *bucket, struct shoal *shoal, const char *name,
                          const struct shoal_change_options *options) {
    const struct shoal_file *file;
    struct shoal_version version = options->version;
    const bool is_chosen = memcmp(&version, &(const struct shoal_version){0}, sizeof(version)) != 0;
    if (!bucket || (!is_chosen && !find_latest_old(shoal, name, &version))) {
        return CLI_DONE;
    }
    struct shoal_op *op = shoal_stat(shoal, name, &version);
    const bool has_expired = shoal_file_info(op, &file) == 0 && s3_rules_would_delete(bucket, file);
    shoal_op_free(op);
    if (has_expired) {
        cli_error("undo %s: this version has expired, so a rule of its bucket would delete it again; read it with "
                  "'shoal get --version', or first change the rule that 'shoal bucket stat' shows",
                  name);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static int check_operand(const void *ctx, struct shoal *shoal, const char *name,
                         const struct shoal_change_options *options) {
    (void)ctx;
    struct s3_bucket *bucket = s3_rules_read_expiry(shoal, name);
    const int exit_code = refuse_expired(bucket, shoal, name, options);
    s3_rules_free(bucket);
    return exit_code;
}

/* Restores the version that a name had at the time of --at, unless it is still current. */
static bool restore_earlier(void *ctx, const struct shoal_file *file, bool first, bool gone,
                            struct shoal_change_options *out) {
    (void)ctx;
    (void)first;
    (void)gone;
    out->version = file->version;
    return file->ended_ms != 0;
}

static int find_earlier(struct cli_args *args, struct undo_command *c, bool *ret_is_current) {
    char stored[NAMES_TEXT_SIZE];
    const char *name;
    struct shoal *shoal;
    if (names_read_stored(args, args->operands[0], stored, &name) == CLI_STOP) {
        return args->exit;
    }
    TRY(cli_connect(args, NULL, -1, &shoal));
    const int exit_code = timed_find(args, shoal, name, c->at_ms, &c->how.version, ret_is_current);
    shoal_close(shoal);
    return exit_code;
}

/* The entry of a folder may be restored by name, but users expect more of that. */
static void warn_of_folder(struct cli_args *args) {
    if (args->operand_count == 1 && names_is_folder(args->operands[0]) && !cli_given(args, "version")) {
        cli_warning("undo %s: the files in this folder are not restored: use 'shoal undo -r'", args->operands[0]);
    }
}

static int undo_files(struct cli_args *args, struct undo_command *c) {
    bool is_current = false;
    if (cli_given(args, "at")) {
        TRY(find_earlier(args, c, &is_current));
    }
    const int count = is_current ? 0 : args->operand_count;
    if (count > 0) {
        TRY(batch_run_operands(args, &(const struct batch_params){.change = shoal_restore, .check = check_operand},
                               &c->how));
    }
    warn_of_folder(args);
    if (isatty(STDERR_FILENO) == 1) {
        fprintf(stderr, "restored %d file%s%s\n", count, count == 1 ? "" : "s",
                is_current ? "; the version of that time is current" : "");
    }
    return CLI_DONE;
}

static int restore_tree(struct cli_args *args, struct undo_command *c) {
    if (!cli_given(args, "at")) {
        return undo_folder(args, &c->batch, c->removal, cli_given(args, "since") ? &c->since_ms : NULL);
    }
    c->batch.at_ms = &c->at_ms;
    c->batch.request = restore_earlier;
    c->batch.verbose = true;
    return batch_run(args, &c->batch);
}

static int undo_tree(struct cli_args *args, struct undo_command *c) {
    char folder[NAMES_TEXT_SIZE];
    struct shoal *shoal;
    if (names_read_folder(args, args->operands[0], folder) == CLI_STOP) {
        return args->exit;
    }
    TRY(cli_connect(args, NULL, -1, &shoal));
    struct s3_bucket *bucket = s3_rules_read_expiry(shoal, folder);
    shoal_close(shoal);

    c->batch.check = refuse_expired;
    c->batch.check_ctx = bucket;
    const int exit_code = restore_tree(args, c);
    s3_rules_free(bucket);
    return exit_code;
}

static int undo_run(struct cli_args *args) {
    struct undo_command c = {
        .how.size = sizeof(c.how),
        .batch = {.verb = "restore", .done = "restored", .versions = true, .change = shoal_restore}};
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }

    const bool recursive = cli_given(args, "recursive");
    const bool versioned = cli_given(args, "version");
    const bool timed = cli_given(args, "at");
    const bool has_start = cli_given(args, "since");
    if (recursive && versioned) {
        return cli_refuse(args, "undo: --version cannot be used with -r");
    }
    if (versioned + timed + has_start + (c.removal != NULL) > 1) {
        return cli_refuse(args, "undo: give either --version, --at, --since or --removal");
    }
    if (!recursive && cli_given(args, "dry-run since removal")) {
        return cli_refuse(args, "undo: each of --dry-run, --since and --removal requires -r");
    }
    if (cli_need_operands(args, 1, recursive || versioned || timed ? 1 : args->argc, "NAME, or FOLDER with -r") ==
        CLI_STOP) {
        return args->exit;
    }
    if (!recursive) {
        return undo_files(args, &c);
    }
    return undo_tree(args, &c);
}

static const struct cli_option options[] = {
    {"version", 0, "V", "Restore version V, not the most recent one (see 'shoal ls --versions').",
     NAMES_VERSION(struct undo_command, how.version)},
    {"recursive", 'r', NULL, "Restore the files of the last removal in FOLDER. Existing files stay as they are.",
     CLI_NO_FIELD},
    {"removal", 0, "ID", "With -r, restore the files of the 'shoal rm -r' that has printed ID.",
     CLI_TEXT(struct undo_command, removal)},
    {"since", 0, "TIME", "With -r, restore every file that has been removed since TIME.",
     CLI_FIELD(listing_read_start, uint64_t, struct undo_command, since_ms)},
    {"at", 0, "TIME",
     "Restore the version of TIME, such as '2026-01-31 14:00' or '2h ago'. With -r, print the names of the restored "
     "files, keep newer files, and exit with 7 if a file is skipped or may be missing.",
     CLI_FIELD(listing_read_time, uint64_t, struct undo_command, at_ms)},
    {"dry-run", 'n', NULL, "With -r, print what would be restored, and change nothing.",
     CLI_FLAG(struct undo_command, batch.dry_run)},
    {0}};

const struct cli_command command_undo = {
    .name = "undo",
    .summary = "restore a file that was replaced, moved or removed",
    .synopsis = "  shoal undo [-d DIR] NAME...\n"
                "  shoal undo [-d DIR] --version V NAME\n"
                "  shoal undo [-d DIR] --at TIME NAME\n"
                "  shoal undo [-d DIR] [--removal ID | --since TIME | --at TIME] [-n] -r FOLDER\n",
    .options = options,
    .description =
        "If the name has a current file, that file becomes a kept version, so a second undo restores it.\n"
        "To go further back, use --version or --at. An undo never removes a file: use 'shoal rm' for that.\n\n"
        "By default a bucket keeps old versions for 30 days, but only the last one for an hour after a change\n"
        "through S3, the mount, a job or a library; see 'shoal help bucket'. After an accident with those,\n"
        "first stop the writer, and set keep= with 'shoal bucket set'.\n\n"
        "Example:\n\n"
        "    shoal undo docs/report.pdf\n",
    .keeps_history = true,
    .run = undo_run,
};
