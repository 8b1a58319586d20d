/* The options that sync, put -r, get -r, cp -r and mv -r share. */
#ifndef SHOAL_TREE_OPTIONS_H
#define SHOAL_TREE_OPTIONS_H

#include "cli/term/command.h"
#include "cli/tree/plan.h"

enum tree_option {
    TREE_EXCLUDE = 512,
    TREE_INCLUDE,
    TREE_ONLY,
    TREE_EXCLUDE_FROM,
    TREE_OWNERS,
    TREE_NO_OWNERS,
    TREE_NO_XATTRS,
    TREE_SETUID,
    TREE_NO_METADATA,
    TREE_AT,
    TREE_JSON
};

/* clang-format off */
#define TREE_SHORT_OPTIONS "nv"
#define TREE_OPTIONS \
    {"exclude", required_argument, NULL, TREE_EXCLUDE}, {"include", required_argument, NULL, TREE_INCLUDE}, \
    {"only", required_argument, NULL, TREE_ONLY}, {"exclude-from", required_argument, NULL, TREE_EXCLUDE_FROM}, \
    {"dry-run", no_argument, NULL, 'n'}, {"verbose", no_argument, NULL, 'v'}, {"json", no_argument, NULL, TREE_JSON}
#define TREE_LOCAL_OPTIONS \
    {"one-file-system", no_argument, NULL, 'x'}, {"owners", no_argument, NULL, TREE_OWNERS}, \
    {"no-owners", no_argument, NULL, TREE_NO_OWNERS}, {"no-xattrs", no_argument, NULL, TREE_NO_XATTRS}
#define TREE_RESTORE_OPTIONS \
    {"setuid", no_argument, NULL, TREE_SETUID}, {"no-metadata", no_argument, NULL, TREE_NO_METADATA}, \
    {"at", required_argument, NULL, TREE_AT}
/* clang-format on */

#define TREE_USAGE                                                                                \
    "  --exclude PATTERN     Skip matching paths and everything below them.\n"                    \
    "  --exclude-from FILE   Read patterns to exclude from FILE, in gitignore or rsync format.\n" \
    "  --include PATTERN     Keep matching paths that a later --exclude would skip.\n"            \
    "  --only PATTERN        Select only matching paths. May be repeated.\n"                      \
    "  -n, --dry-run         Print what would be done, and change nothing.\n"                     \
    "  -v, --verbose         Print each action when it is done.\n"
#define TREE_LOCAL_USAGE                                                                          \
    "  -x, --one-file-system  Stay out of directories that are on other file systems.\n"          \
    "  --owners              Include owner and group, by number. This is the default for root.\n" \
    "  --no-owners           Ignore owner and group.\n"                                           \
    "  --no-xattrs           Ignore extended attributes and ACLs.\n"
#define TREE_RESTORE_USAGE                                                                          \
    "  --setuid              Also restore set-user-ID bits and file capabilities. Use it only if\n" \
    "                        you trust everyone who can write to the swarm.\n"                      \
    "  --no-metadata         Restore no modes, times, owners, hard links or extended attributes.\n" \
    "  --at TIME             Restore the tree as it was at TIME, from kept versions: 2026-01-31,\n" \
    "                        '2026-01-31 14:00' (local time), 2026-01-31T13:00:00Z or '2h ago'.\n"
#define TREE_PATTERN_USAGE                                                                             \
    "Patterns follow gitignore: '*.o' matches at any depth, '/build' and 'src/*.o' start at the top\n" \
    "of the tree, 'cache/' matches only directories, and '**' matches any number of directories.\n"    \
    "The first --include or --exclude that matches a path decides. If a pattern has no effect but\n"   \
    "resembles a file that would be deleted or overwritten, the command changes nothing.\n"

/* Takes the next bytes of a file. It and read_content print their errors, and return an exit code. */
typedef int tree_sink(void *ctx, const uint8_t *bytes, size_t size);
/* Supplies the files of a restore in place of the swarm. Several threads call it at once. */
struct tree_source {
    const void *ctx;
    void (*read_metadata)(const void *ctx, const struct tree_entry *e, struct file_metadata *out);
    /* Passes at most e->size bytes. */
    int (*read_content)(const void *ctx, const struct tree_entry *e, tree_sink *sink, void *sink_ctx);
};

struct tree_options {
    const struct cli_args *args;
    const char *command;
    const struct tree_source *source; /* or NULL */
    struct plan_options plan;
    struct filter filter;
    struct metadata_policy policy;
    bool dry_run, verbose, json, one_file_system;
    uint64_t at_ms; /* since 1970, or SNAPSHOT_NOW */
    /* For error messages: the last option given that needs -r, and the last that applies only to a restore. */
    const char *tree_option, *restore_option;
    bool owners_given, no_owners_given;
};

void tree_options_init(struct tree_options *o, const struct cli_args *args, enum plan_direction direction);
void tree_options_release(struct tree_options *o);
/* Takes one result of cli_next and ignores the command's own options. Returns CLI_END, or refuses with CLI_STOP. */
int tree_options_read(struct cli_args *args, struct tree_options *o, int option);
/* Refuses contradictory options and completes the policy, after all options have been read. */
int tree_options_finish(struct cli_args *args, struct tree_options *o, bool recursive);

#endif
