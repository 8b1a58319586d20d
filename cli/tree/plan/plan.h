/* The planner of sync, put -r, get -r, cp -r and mv -r: a pure function from two listings, a filter, options and the
 * past to a list of actions. Nothing changes a finished plan. ../README.md explains every deletion. */
#ifndef SHOAL_PLAN_H
#define SHOAL_PLAN_H

#include "cli/tree/plan/entries.h"
#include "cli/tree/plan/filter.h"

#define PLAN_NO_LIMIT UINT64_MAX

enum plan_direction { PLAN_STORE, PLAN_RESTORE, PLAN_COPY, PLAN_MOVE };

struct plan_options {
    enum plan_direction direction;
    bool skip_unchanged;
    bool checksum;       /* compare digests instead of times */
    bool keep_existing;  /* a file that differs from its source is an obstacle */
    bool no_clobber;     /* every file of the destination stays */
    bool keeps_newer;    /* a file stays if it was modified later than its source */
    bool stages;         /* the destination is a folder that cannot hold a file and a directory of one name */
    bool to_file_system; /* the destination has the layout fs; only known if it has ACLs or hard links */
    bool delete_extra;
    bool allow_empty;
    uint64_t max_delete; /* files and links that have not moved */
};

/* Both listings are finished. */
struct plan_input {
    struct tree_entries *source, *destination;
    struct filter *filter;
    const struct plan_options *options;
    struct tree_past *past; /* see past.h; NULL except for sync */
    bool is_partial;        /* the listings show only a scope */
};

/* Actions appear in the order of the listings, except for ACTION_DELETE and ACTION_VACATE, which list a directory after
 * its content. The last three kinds are destructive: they run after all others, and only if plan_may_delete says so. */
enum action_kind {
    ACTION_SKIP,      /* print a notice: `entry` is left out because of its state */
    ACTION_FAIL,      /* print an error: `entry` cannot be transferred because of its state, or `obstacle` */
    ACTION_DIRECTORY, /* create the directory if necessary, and set its metadata */
    ACTION_TRANSFER,  /* a file or symbolic link */
    ACTION_LINK,      /* make it a hard link to entry->link_target, after all transfers */
    ACTION_DELETE,    /* `entry` is in the destination */
    ACTION_VACATE,    /* remove a source folder whose content has moved */
    /* A file becomes a directory or the reverse. The new one was written under a temporary name, the old one has
     * just been deleted, and `entry` now gets its name. */
    ACTION_SWAP
};

struct plan_action {
    enum action_kind kind;
    struct tree_entry *entry;
    const struct tree_entry *obstacle; /* of ACTION_FAIL: the destination entry that is in the way, or NULL. It is
                                        * `entry` itself for a mount point that has no files in the source. */
};

enum plan_refusal {
    PLAN_ACCEPTED,
    PLAN_EMPTY_SOURCE, /* the plan has no actions */
    PLAN_TOO_MANY,     /* the plan has its transfers, but nothing is deleted */
};

struct tree_plan {
    struct plan_action *actions;
    size_t count, capacity;
    enum plan_refusal refusal;
    uint64_t selected, unchanged, deletions; /* files and links */
    uint64_t losses;                         /* the deletions without those of moved files */
    uint64_t held, held_for_loss;            /* files that the past keeps; those that a pending loss keeps */
    uint64_t outdated;                       /* files that such a loss keeps from replacing their copies */
    bool ends_hold;
    uint64_t failures;                    /* number of ACTION_FAIL */
    uint64_t kept_existing;               /* files and links, with no_clobber */
    uint64_t kept_newer, replaced_newer;  /* files and links that differ, and are newer in the destination */
    const struct tree_entry *first_newer; /* of the latter */
};

/* Sets `counterpart`, once, for the steps that need it before the plan. */
void plan_pair(const struct plan_input *in);
/* The actions point into the listings. It sets the planner's fields in their entries, and the holds in the past. */
void plan_make(const struct plan_input *in, struct tree_plan *out);
void plan_add_action(struct tree_plan *plan, enum action_kind kind, struct tree_entry *entry); /* for another planner */
void plan_free_actions(struct tree_plan *plan);
/* `all_succeeded`: every action that is not destructive has run without error, and its result is durable. */
bool plan_may_delete(const struct tree_plan *plan, bool all_succeeded);
bool plan_is_destructive(const struct tree_plan *plan);
/* These run after the transfers, and set `is_spared`. The first spares a moved file whose new path has vanished. */
void plan_spare_unreplaced(const struct tree_plan *plan);
/* Returns true if a full destination has caused all `failures`, and deletions can make room. Only the files that
 * nothing replaces are then deleted (I17); the other deletions get `has_failed`. */
bool plan_make_room(const struct tree_plan *plan, const struct tree_entries *source, uint64_t failures);
/* Returns true if the planner will compare the digests of two files or links, so the local one has to be computed. */
bool plan_compares_digests(const struct tree_entry *source, const struct tree_entry *destination,
                           const struct plan_options *options);
/* A file system keeps a link as plain text, so it must remove a file with server-side encryption first. */
bool plan_link_replaces_sse(const struct tree_entry *source, const struct tree_entry *destination);
/* Whether both sides have stored names, which are copied as they are. */
bool plan_keeps_names(const struct plan_options *options);
/* Whether the filter takes the entry for its own sake, and not only for the entries below it. */
bool plan_selects(struct filter *filter, const struct tree_entry *entry);
/* Whether the entry is a file or link that shows that its tree is not empty. Clutter does not. */
bool plan_takes_file(struct filter *filter, const struct tree_entry *entry);

#endif
