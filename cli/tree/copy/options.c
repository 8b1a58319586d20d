/* The options that all commands on trees share. */
#include "cli/tree/copy/options.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "node/text/text.h"
#include "cli/term/connect.h"
#include "cli/tree/list/filter_file.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/errors.h"
#include "node/system/paths.h"
#include "node/system/system.h"

#define PATTERN_FILE_MAX (1 << 20)

void tree_options_init(struct tree_options *o, const struct cli_args *args, enum plan_direction direction) {
    *o = (struct tree_options){
        .command = args->command->name,
        .args = args,
        .plan = {.direction = direction, .max_delete = PLAN_NO_LIMIT},
        .filter = {.size_bytes.most = UINT64_MAX, .age_ms.most = UINT64_MAX, .reads_as_windows = SYS_HAS_WINDOWS_PATHS},
        .policy = metadata_default_policy(),
        .at_ms = LISTING_NOW};
}

void tree_options_release(struct tree_options *o) {
    filter_release(&o->filter);
}

static int add_rule(struct cli_args *args, struct tree_options *o, enum filter_kind kind, const char *pattern) {
    int rc = filter_add(&o->filter, kind, pattern, NULL);
    if (rc == ERR_TOO_LARGE) {
        return cli_refuse(args, "%s: more than %d patterns", o->command, FILTER_RULES_MAX);
    }
    if (rc != 0) {
        return cli_refuse(args, "%s: pattern '%s' matches nothing: give a path inside the tree, such as /build",
                          o->command, pattern);
    }
    return CLI_END;
}

static int add_file(struct cli_args *args, struct tree_options *o, const char *path) {
    struct text text;
    struct filter_file_error refused;
    size_t before = o->filter.count;
    int error;

    if (strcmp(path, "-") == 0) {
        error = text_read(STDIN_FILENO, PATTERN_FILE_MAX, TEXT_LINES, &text);
    } else {
        error = text_load(path, PATTERN_FILE_MAX, &text);
    }

    int rc = CLI_END;
    if (error != 0) {
        rc = cli_refuse(args, "%s: --exclude-from %s: %s", o->command, path,
                        error == EFBIG ? "the file is larger than 1 MiB" : text_strerror(&text, error));
    } else if (!filter_file_add(&o->filter, path, text.bytes, &refused)) {
        rc = cli_refuse(args, "%s: %s:%zu: '%.256s': %s", o->command, path, refused.line, refused.text, refused.cause);
    } else if (o->filter.count == before && args->command == &command_rm) {
        rc =
            cli_refuse(args, "rm: --exclude-from %s has no pattern, so it protects nothing: fill it, or omit it", path);
    } else if (o->filter.count == before) {
        cli_warning("--exclude-from %s had no effect: it has no pattern", path);
    }
    text_release(&text);
    return rc;
}

static int read_rule(const struct cli_value *value, enum filter_kind kind) {
    struct tree_options *o = value->state;
    o->tree_option = value->option->name;
    return add_rule(value->args, o, kind, value->text);
}

static int read_exclude(const struct cli_value *value) {
    return read_rule(value, FILTER_EXCLUDE);
}

static int read_include(const struct cli_value *value) {
    return read_rule(value, FILTER_INCLUDE);
}

static int read_only(const struct cli_value *value) {
    return read_rule(value, FILTER_ONLY);
}

static int read_exclude_from(const struct cli_value *value) {
    struct tree_options *o = value->state;
    o->tree_option = value->option->name;
    return add_file(value->args, o, value->text);
}

static int read_at(const struct cli_value *value) {
    struct tree_options *o = value->state;
    o->restore_option = value->option->name;
    return listing_read_time(value);
}

static int read_tree_flag(const struct cli_value *value) {
    ((struct tree_options *)value->state)->tree_option = value->option->name;
    return cli_read_flag(value);
}

static int read_restore_flag(const struct cli_value *value) {
    ((struct tree_options *)value->state)->restore_option = value->option->name;
    return cli_read_flag(value);
}

static int read_trash(const struct cli_value *value) {
    struct tree_options *o = value->state;
    o->tree_option = o->restore_option = value->option->name;
    o->no_trash = !value->text;
    o->trash = value->text;
    return CLI_END;
}

static void note_bound(const struct cli_value *value) {
    struct tree_options *o = value->state;
    o->tree_option = value->option->name;
    o->filter.has_bounds = true;
    o->filter.now_ms = sys_wall_ms();
}

/* A number without a unit would be KiB in rclone, and blocks in find(1). */
static int read_size_bound(const struct cli_value *value) {
    const bool has_unit = value->text[strspn(value->text, "0123456789. ")] != '\0';
    if (!has_unit && strcmp(value->text, "0") != 0) {
        return cli_refuse_value(value);
    }
    note_bound(value);
    return cli_read_size(value);
}

static int read_age_bound(const struct cli_value *value) {
    note_bound(value);
    return cli_read_duration(value);
}

#define SIZE_BOUND(end)                                                                      \
    CLI_INTEGER(read_size_bound, struct tree_options, filter.size_bytes.end, 0, UINT64_MAX), \
        .refusal = "{command}: --{option} {value}: expected a size with a unit, such as 100B or 1MB"
#define AGE_BOUND(end)                                                                  \
    CLI_INTEGER(read_age_bound, struct tree_options, filter.age_ms.end, 0, UINT64_MAX), \
        .refusal = "{command}: --{option} {value}: expected a duration, such as 12h or 30d"

const struct cli_option tree_bound_options[] = {
    {"min-size", 0, "SIZE", "Select only files of at least SIZE, such as 1MB.", SIZE_BOUND(least)},
    {"max-size", 0, "SIZE", "Select only files of at most SIZE.", SIZE_BOUND(most)},
    {"min-age", 0, "TIME", "Select only files that were stored at least TIME ago, such as 30d.", AGE_BOUND(least)},
    {"max-age", 0, "TIME", "Select only files that were stored at most TIME ago.", AGE_BOUND(most)},
    {0}};

// clang-format off
#define PATTERN_ROWS \
    {"exclude", 0, "PATTERN", "Skip matching paths and everything below them.", .read = read_exclude}, \
    {"exclude-from", 0, "FILE", "Read patterns to exclude from FILE, in gitignore or rsync format.", \
     .read = read_exclude_from}, \
    {"include", 0, "PATTERN", "Keep matching paths that a later --exclude would skip.", .read = read_include}, \
    {"only", 0, "PATTERN", "Select only matching paths. May be repeated.", .read = read_only}
// clang-format on

const struct cli_option tree_pattern_options[] = {PATTERN_ROWS, {0}};

const struct cli_option tree_common_options[] = {
    PATTERN_ROWS,
    {TREE_IGNORE_OPTION, CLI_FIELD(read_tree_flag, bool, struct tree_options, no_ignore)},
    {"dry-run", 'n', NULL, "Print what would be done, and change nothing.",
     CLI_FIELD(read_tree_flag, bool, struct tree_options, dry_run)},
    {"verbose", 'v', NULL, "Print each action when it is done.", CLI_FLAG(struct tree_options, verbose)},
    {"quiet", 'q', NULL, "Print no progress and no summary, not even on a terminal.",
     CLI_FLAG(struct tree_options, quiet)},
    {0}};

const struct cli_option tree_local_options[] = {
    {"one-file-system", 'x', NULL, "Stay out of directories that are on other file systems.",
     CLI_FIELD(read_tree_flag, bool, struct tree_options, one_file_system)},
    {"owners", 0, NULL, "Include owner and group, by number. This is the default for root.",
     CLI_FLAG(struct tree_options, owners_given)},
    {"no-owners", 0, NULL, "Ignore owner and group.", CLI_FLAG(struct tree_options, no_owners_given)},
    {"no-xattrs", 0, NULL, "Ignore extended attributes and ACLs.", CLI_FLAG(struct tree_options, no_xattrs_given)},
    {CLI_BANDWIDTH_OPTION},
    {0}};

const struct cli_option tree_restore_options[] = {
    {"setuid", 0, NULL,
     "Also restore set-user-ID bits and file capabilities. Use it only if you trust everyone who can write to the "
     "swarm.",
     CLI_FIELD(read_restore_flag, bool, struct tree_options, policy.setuid)},
    {"no-metadata", 0, NULL, "Restore no modes, times, owners, hard links or extended attributes.",
     CLI_FIELD(read_restore_flag, bool, struct tree_options, policy.nothing)},
    {"at", 0, "TIME",
     "Restore the state of TIME, from kept versions: 2026-01-31, '2026-01-31 14:00' (local time), "
     "2026-01-31T13:00:00Z or '2h ago'.",
     CLI_FIELD(read_at, uint64_t, struct tree_options, at_ms)},
    {"trash", 0, "DIR", "Keep the trash in DIR, which must be outside the tree.", .read = read_trash, .nonempty = true},
    {"no-trash", 0, NULL, "Destroy replaced and deleted local files, even if they were never stored.",
     .read = read_trash},
    {0}};

int tree_options_finish(struct cli_args *args, struct tree_options *o, bool recursive) {
    const struct filter_rule *include = filter_unreachable_include(&o->filter);
    o->policy.owners = (o->policy.owners || o->owners_given) && !o->no_owners_given;
    o->policy.xattrs &= !o->no_xattrs_given;
    if (!recursive && o->dry_run) { /* cp(1) has -n for --no-clobber. */
        return cli_refuse(args, "%s: --dry-run requires -r; to keep an existing file, use %s", o->command,
                          o->plan.direction == PLAN_RESTORE ? "--no-clobber" : "--if-absent");
    }
    if (!recursive && o->tree_option) {
        return cli_refuse(args, "%s: --%s requires -r", o->command, o->tree_option);
    }
    if (include) {
        return cli_refuse(args,
                          "%s: --include '%s' follows an --exclude of everything: use --only '%s' instead of both",
                          o->command, include->text, include->text);
    }
    if (o->filter.size_bytes.least > o->filter.size_bytes.most || o->filter.age_ms.least > o->filter.age_ms.most) {
        return cli_refuse(args, "%s: the minimum exceeds the maximum, so no file can match: swap them", o->command);
    }
    if (o->owners_given && (o->no_owners_given || o->policy.nothing)) {
        return cli_refuse(args, "%s: --owners contradicts --no-owners and --no-metadata", o->command);
    }
    if (o->policy.setuid && (!o->policy.owners || o->policy.nothing)) {
        return cli_refuse(args, "%s: --setuid requires that owners are restored: add --owners", o->command);
    }
    o->policy.setuid |= o->plan.direction == PLAN_STORE; /* only a restore has to decide whether to trust privileges */
    return CLI_END;
}

int tree_options_finish_filter(struct cli_args *args, struct tree_options *o, bool recursive) {
    const struct filter_rule *include = filter_idle_include(&o->filter);
    if (include && !filter_unreachable_include(&o->filter)) {
        return cli_refuse(args, "%s: --include only overrides a later --exclude: use %s--only '%s' to select files",
                          o->command, recursive ? "" : "-r ", include->text);
    }
    return tree_options_finish(args, o, recursive);
}
