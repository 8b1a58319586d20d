/* The listing of a tree, local or stored: the input of the planner. Pure. */
#ifndef SHOAL_ENTRIES_H
#define SHOAL_ENTRIES_H

#include "cli/term/parse.h"
#include "cli/tree/plan/volume.h"
#include "cli/tree/plan/own_names.h"
#include "crypto/digest.h"

/* Except for ENTRY_PRESENT, the listing does not show what is below the entry, and nothing there may be deleted. */
enum entry_state {
    ENTRY_PRESENT,
    ENTRY_NOT_WALKED,  /* a directory below which the filter takes nothing */
    ENTRY_MOUNT,       /* a directory on another file system, with --one-file-system */
    ENTRY_SPECIAL,     /* a device, socket or named pipe */
    ENTRY_UNSUPPORTED, /* a stored symbolic link that the local file system cannot hold */
    ENTRY_NODE,        /* the data directory of a node */
    ENTRY_TWO_WAY,     /* the directory in which a two-way sync keeps its base and its trash */
    ENTRY_TRASH,       /* a directory in the trash of a restore */
    ENTRY_SECRET,      /* a local file with one of Shoal's own secrets */
    ENTRY_VANISHED,    /* it was removed from the source during the run */
    ENTRY_UNREADABLE,  /* see `error` */
    ENTRY_UNNAMEABLE   /* a local path that is too long for a name, or a name that leads out of the tree */
};

/* The last component of a stored entry's local path. */
enum __attribute__((packed)) entry_naming {
    NAMING_OWN,
    NAMING_SUBSTITUTE,  /* its own name is forbidden or taken */
    NAMING_OLD_SPELLING /* the file system takes it for the entry's own name, which it gets at the end of the run */
};

/* How a file of the source and its copy relate to the last run that found them equal. */
enum entry_history {
    HISTORY_UNKNOWN,
    HISTORY_SAME,
    HISTORY_OTHER_SOURCE,
    HISTORY_OTHER_COPY,
    HISTORY_KEPT_COPY /* That copy has other content, and --update keeps it. The planner sets this too. */
};

/* See stamps.c. */
struct file_stamp {
    uint8_t bytes[sizeof(struct shoal_version)];
};
struct file_stamp stamp_of_inode(uint64_t inode, uint64_t ctime_ns);
struct file_stamp stamp_of_version(const struct shoal_version *version);

struct tree_entry {
    struct tree_entry *parent; /* NULL for the root */
    enum entry_state state;
    int error; /* an errno: of ENTRY_UNREADABLE, or else from reading the extended attributes */
    bool is_directory;
    bool is_implied; /* a stored folder that exists only because names are below it */
    bool is_mount;   /* a mount point, now or when it was stored */
    bool has_digest;
    enum entry_history history; /* set for the planner */
    struct file_metadata metadata;
    uint64_t size;
    struct digest digest;
    char *stored_path; /* owned; NULL unless the local file system has made `path` differ from it */

    /* Local entries. */
    uint64_t device, inode, link_count, ctime_ns;

    /* Stored entries. */
    char *name;       /* owned; with its bucket */
    const char *key;  /* the part of `name` below the root */
    char *saved_name; /* owned; NULL unless a backup has `name` with a second layer of escapes */
    uint64_t stored_ms;
    struct shoal_version version;
    struct volume volume; /* of its local copy */
    enum entry_naming naming;
    struct {
        bool has_sse;        /* its `digest` then stands for its ETag; see copy/sse.c */
        bool is_composed;    /* its `digest` is not that of its content; see copy/remote_records.c */
        bool has_record;     /* the listing leaves out part of the metadata, see METADATA_RECORD */
        bool is_hard_link;   /* its record will have METADATA_LINKED */
        bool is_revised;     /* it has been updated in place, or brought back */
        bool is_only_parent; /* a directory of a backup above the selected files */
    } listed;

    /* Set for the planner, once both trees are listed. Only the first five hints concern the destination. */
    uint64_t content;                /* a part of the digest of a file that may have moved, or 0 */
    const struct tree_entry *origin; /* its stored copy from before a rename; see origins.h */
    struct {
        bool is_unlisted;     /* the rights of this client hide its name, so the source may have it */
        bool is_kept;         /* for the sake of the destination's ignore rules; see ignored.h */
        bool is_doubted;      /* stored rules with a mistake may mean it */
        bool may_be_origin;   /* its record is needed */
        bool may_have_moved;  /* its `content` is needed */
        bool has_other_files; /* the filter takes a file below it, which the listing may not show */
        bool is_equal;        /* the folder that is the destination has an equal copy */
        bool is_marked;       /* a pass has named it, or its spelling changes: an equal size and time prove nothing */
        bool is_new;          /* an earlier pass has just created its copy, so a file may have moved here */
        bool is_deferred;     /* this run keeps its copy, as while it is being written */
        bool awaits_close;    /* a watcher has deferred it until then, which may take hours */
        bool is_needless;     /* the rest of a two-way pass does not use it */
        bool is_unchanged;    /* a stored file that also stands for its local copy, which a two-way pass has omitted */
        bool has_lost_mode;   /* neither side knows its mode, so only its owner gets access */
        bool has_unclear_origin; /* likewise, because its possible origins differ */
    } hints;

    /* Set by the planner. */
    struct tree_entry *counterpart;    /* the entry of the same path and kind on the other side */
    struct tree_entry *link_target;    /* source: the first hard link to the same file */
    const struct tree_entry *staged;   /* source: itself or a directory above it, see ACTION_SWAP */
    const struct tree_entry *moved_to; /* destination: it is deleted, but the source has it under this path */
    struct twins *twins;               /* local destination: set if another taken entry is a hard link of it */
    struct {
        bool taken;        /* by the filter */
        bool is_protected; /* destination: it or something below it must stay */
        bool is_only_copy; /* local destination: it must go to the trash; see only_copy.h */
        bool has_files;    /* it is a file, or one is below it */
        bool lacks_disk;   /* source: a mount point without its disk, or a directory in one */
        bool blocked;      /* source: it cannot be transferred, which an action may also find */
        bool changes;      /* source: it is transferred, or its content changes */
    } plan;

    /* Set by the actions. */
    struct {
        struct file_stamp written; /* source: of its new copy, if that is known */
        bool is_transferred;       /* source: this file or link has been copied; its metadata may still fail */
        bool is_counted;           /* as done, by the progress line */
        bool has_failed;           /* it still differs after the run */
        bool lacks_space;          /* source: it has failed because the destination is full */
        bool is_stale;             /* source: it or its copy has changed since the listing */
        bool is_copied;            /* source: a move has copied it, and must still remove it */
        bool is_spared;            /* destination: the outcome of the transfers forbids its deletion */
        bool is_unlocked;          /* destination: a restore has made this directory writable for the time being */
    } run;

    char path[]; /* relative to the root, which is ""; no empty components and no final slash */
};

/* Whether the plan deletes this file of the destination, and the source has it under no other path. */
static inline bool entry_is_lost(const struct tree_entry *entry) {
    return !entry->is_directory && !entry->plan.is_protected && !entry->moved_to;
}

/* Patterns and stored names refer to this path. */
static inline const char *entry_stored_path(const struct tree_entry *entry) {
    return entry->stored_path ? entry->stored_path : entry->path;
}

/* Whether the volume can hold an entry of this type. */
bool entry_fits(const struct tree_entry *entry, const struct volume *volume);

struct tree_entries {
    struct tree_entry **all;
    size_t count, capacity;
    bool is_incomplete; /* a listing of a past time that may lack files */
    bool is_paired;     /* see plan_pair */
    bool has_moved;     /* entries_move has changed a path */
};

/* Appends a zeroed entry to a listing that started as all zeros. */
struct tree_entry *entries_add(struct tree_entries *entries, const char *path, bool is_directory);
/* Sorts the listing, adds implied directories and sets `parent`. Each directory then directly precedes everything below
 * it, and follows a file of the same path. Several stored names can have one path; the shortest name comes first. */
void entries_finish(struct tree_entries *entries);
/* Gives each entry of a finished listing the path with its index, unless that is NULL, and keeps the old one as
 * `stored_path`. Frees the paths and their array. Pointers to entries become invalid. */
void entries_move(struct tree_entries *entries, char **paths);
/* Returns the path of a name in a directory, from malloc. */
char *entries_join(const char *directory, const char *name);
/* The order of a finished listing, apart from stored names. */
int entries_compare(const struct tree_entry *a, const struct tree_entry *b);
/* Returns the index at which a finished listing has, or would have, this entry. */
size_t entries_position(const struct tree_entries *entries, const char *path, bool is_directory);
/* Searches a finished listing. Returns NULL if there is no such entry. */
struct tree_entry *entries_find(const struct tree_entries *entries, const char *path, bool is_directory);
/* The same for an entry of another stored tree. Of several names with its path, it takes only that with its key. */
struct tree_entry *entries_find_key(const struct tree_entries *entries, const struct tree_entry *like);
/* Frees the entries that the function selects. None may be the parent or the counterpart of one that stays. */
void entries_remove(struct tree_entries *entries, bool (*selects)(const struct tree_entry *entry));
void entries_remove_last(struct tree_entries *entries); /* of an unfinished listing */
void entries_release(struct tree_entries *entries);

#endif
