/* The options that sync, put -r, get -r, cp -r and mv -r share. */
#ifndef SHOAL_TREE_OPTIONS_H
#define SHOAL_TREE_OPTIONS_H

#include "cli/term/options.h"
#include "cli/tree/plan/plan.h"

/* Tables of a struct tree_options: for every command, for those that use a local tree, and for those that write one. */
extern const struct cli_option tree_common_options[], tree_local_options[], tree_restore_options[];
/* The patterns alone, which the first of those includes; and the bounds on the size and age of stored files. */
extern const struct cli_option tree_pattern_options[], tree_bound_options[];

#define TREE_IGNORE_OPTION "no-ignore", 0, NULL, "Disregard all " IGNORE_SHARED_PATH " files."

#define TREE_PATTERN_USAGE                                                                             \
    "Patterns follow gitignore: '*.o' matches at any depth, '/build' and 'src/*.o' start at the top\n" \
    "of the tree, 'cache/' matches only directories, and '**' matches any number of directories.\n"    \
    "The first --include or --exclude that matches a path decides. If a pattern has no effect but\n"   \
    "resembles a file that would be deleted or overwritten, the command changes nothing.\n"

#define TREE_IGNORE_USAGE "Paths that a .shoalignore on either side names are neither copied nor deleted.\n"

#define TREE_TRASH_USAGE                                                                                \
    "If the download of a tree would destroy a local file that was edited or never stored, that file\n" \
    "moves to $XDG_STATE_HOME/shoal/trash, and stays there for 30 days.\n"

/* The state of folder_bucket.c, which lasts from one run to the next. */
struct tree_bucket {
    bool updates;        /* --bucket-settings */
    struct tree *target; /* NULL unless tree_pair_folders has paired two folders */
    uint64_t due_ms;
    struct digest last_warning;
};

struct transfer;

/* What a sync remembers, and the steps of a run at which it reads or stores that. */
struct tree_memory {
    struct tree_past *past;
    void (*before_listing)(struct tree_memory *memory, struct transfer *t); /* only of a whole folder */
    void (*listed)(struct tree_memory *memory, struct transfer *t);
    void (*planned)(struct tree_memory *memory, struct transfer *t);
    void (*applied)(struct tree_memory *memory, struct transfer *t);
};

struct tree_options {
    const struct cli_args *args;
    const char *command;
    struct plan_options plan;
    struct filter filter;
    struct tree_bucket bucket;
    struct tree_memory *memory; /* of a sync, or NULL */
    struct receipt *receipt;    /* or NULL */
    _Atomic bool has_warned_of_database;
    struct {
        bool is_checked;
        bool has_warned_of_source, has_warned_of_target;
    } health;                 /* of the swarms; see health_warning.h */
    uint32_t reported_losses; /* see volume_losses */
    struct metadata_policy policy;
    bool dry_run, verbose, quiet, json, one_file_system;
    bool no_ignore, no_trash;
    const char *trash; /* the directory that is to hold the trash, or NULL */
    bool warns_of_newer;
    bool decrypts;                 /* an encrypted bucket may be copied into a plain one */
    bool has_odd_names;            /* set by a run: a name has another local path, so later passes must be whole */
    bool if_absent;                /* cp and mv: the node refuses to replace a file */
    struct shoal_attributes pairs; /* from --meta */
    uint64_t at_ms;                /* since 1970, or LISTING_NOW */
    /* For error messages: the last option given that needs -r, and the last that applies only to a restore. */
    const char *tree_option, *restore_option;
    bool owners_given, no_owners_given, no_xattrs_given;
};

void tree_options_init(struct tree_options *o, const struct cli_args *args, enum plan_direction direction);
void tree_options_release(struct tree_options *o);
/* Refuses contradictory options and completes the policy, after all options have been read. */
int tree_options_finish(struct cli_args *args, struct tree_options *o, bool recursive);
/* The same for a command that copies nothing. It also refuses an --include that was probably meant to select. */
int tree_options_finish_filter(struct cli_args *args, struct tree_options *o, bool recursive);

#endif
