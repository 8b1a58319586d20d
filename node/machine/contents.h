/* Lists everything that users have stored in a state, without a running node. The state must have no corrupt row. */
#ifndef SHOAL_MACHINE_CONTENTS_H
#define SHOAL_MACHINE_CONTENTS_H

#include "node/machine/machine.h"
#include "node/wire/fs.h"

enum contents_age {
    CONTENTS_CURRENT,
    CONTENTS_RETAINED, /* by versioning, or by a snapshot of a file system */
    CONTENTS_UNDO
};

/* The settings of a bucket, as one of its partitions has them. */
struct contents_bucket {
    const char *name;
    struct bucket_settings settings;
    struct bucket_record record;
    struct storage_policy storage;
    struct bucket_kind kind;
};

struct contents_inode {
    /* It begins with the bucket, and that of a directory ends with a slash. A snapshot is the directory .snapshot-NAME,
     * with the files that have changed since. A removed or replaced file is .removed-INODE/NAME. */
    const char *path;
    enum contents_age age;
    const struct fs_snapshot *snapshot; /* or NULL */
    struct fs_inode inode;
};

/* The arguments of a callback are valid until it returns. */
struct contents_visitor {
    void (*bucket)(void *ctx, const struct contents_bucket *partition); /* before all files */
    /* The old versions of a name follow each other, newest first, and after all current versions. */
    void (*version)(void *ctx, const struct name *name, const struct name_row *row, enum contents_age age);

    /* With `inode` NULL, file systems are skipped. The attributes and blocks of an inode precede it. */
    void (*xattr)(void *ctx, const char *name, struct slice value);
    void (*block)(void *ctx, uint64_t index, const struct fs_block *block);
    void (*inode)(void *ctx, const struct contents_inode *inode);
    bool (*wants_snapshot)(void *ctx, const char *bucket, const struct fs_snapshot *snapshot);

    /* With `space` NULL, these are skipped. Keys with a lease always are. */
    void (*space)(void *ctx, const char *name, const struct space_state *state);
    void (*key)(void *ctx, const char *space, struct space_text key, struct space_bytes value, uint64_t revision);
    void (*fence)(void *ctx, const struct fence_entry *fence);
    /* An undecided transaction has prepared a change at this position. */
    void (*intent)(void *ctx, uint64_t position);
    void *ctx;
};

/* Returns a storage error, ERR_CORRUPT or ERR_NOMEM. It continues after an error in a single row. */
int contents_each(struct txn *txn, const struct contents_visitor *visitor);
/* fs/tree_contents.c: its part for one file system. */
int contents_each_inode(struct txn *txn, const struct name *tree, const struct contents_visitor *visitor);
int contents_decode_fence(struct slice value, struct fence *out); /* files/fence.c */
/* The highest era of any arc. */
int contents_era(struct txn *txn, unsigned bits, uint32_t *ret_era);

#endif
