/* The options that sync, put -r, get -r, cp -r and mv -r share. */
#ifndef SHOAL_TREE_OPTIONS_H
#define SHOAL_TREE_OPTIONS_H

#include "cli/term/options.h"
#include "cli/tree/plan.h"

/* Tables of a struct tree_options: for every command, for those that use a local tree, and for those that write one. */
extern const struct cli_option tree_common_options[], tree_local_options[], tree_restore_options[];

#define TREE_PATTERN_USAGE                                                                             \
    "Patterns follow gitignore: '*.o' matches at any depth, '/build' and 'src/*.o' start at the top\n" \
    "of the tree, 'cache/' matches only directories, and '**' matches any number of directories.\n"    \
    "The first --include or --exclude that matches a path decides. If a pattern has no effect but\n"   \
    "resembles a file that would be deleted or overwritten, the command changes nothing.\n"

/* Takes the next bytes of a file, or NULL for a hole. It and read_content print their errors, and return exit codes. */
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
    bool owners_given, no_owners_given, no_xattrs_given;
};

void tree_options_init(struct tree_options *o, const struct cli_args *args, enum plan_direction direction);
void tree_options_release(struct tree_options *o);
/* Refuses contradictory options and completes the policy, after all options have been read. */
int tree_options_finish(struct cli_args *args, struct tree_options *o, bool recursive);

#endif
