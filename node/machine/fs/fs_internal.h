/* The tree of a bucket with the layout `fs`; see README.md. Functions return storage errors and refusals.
 * A handler refuses a request before its first write. */
#ifndef SHOAL_MACHINE_FS_H
#define SHOAL_MACHINE_FS_H

#include "node/machine/apply_internal.h"
#include "node/machine/page_internal.h"
#include "node/wire/fs_patches.h"

/* The byte after the bucket in a key. The key without a tag marks a partition of such a bucket. */
enum fs_tag {
    FS_TAG_BLOCK = 'b',
    FS_TAG_ENTRY = 'e',
    FS_TAG_HEAD = 'h',
    FS_TAG_INODE = 'i',
    FS_TAG_INDEXING = 'j',
    FS_TAG_BACKLINK = 'k',
    FS_TAG_LOCKS = 'l',
    FS_TAG_SHARING = 'm',
    FS_TAG_NAME = 'n',
    FS_TAG_ORPHAN = 'o',
    FS_TAG_PAST = 'p',
    FS_TAG_HOLD = 'r',
    FS_TAG_SNAPSHOT = 's',
    FS_TAG_SHEDDING = 't',
    FS_TAG_OLD = 'u',
    FS_TAG_ROLLBACK = 'v',
    FS_TAG_SWEEP = 'w',
    FS_TAG_XATTR = 'x',
    FS_TAG_END = UINT8_MAX
};

enum fs_backlinks { FS_BACKLINKS_NONE, FS_BACKLINKS_SOME, FS_BACKLINKS_ALL };

struct fs_head {
    uint64_t next_inode;
    uint64_t first_inode; /* lower ones, apart from the root, belong to a deleted bucket of this name */
    uint64_t patch_bytes;
    uint64_t orphanings;
    uint64_t epoch;           /* of the rows that are written now */
    uint64_t newest_snapshot; /* its epoch, or 0 */
    uint64_t history_ms;      /* the versions describe the tree from this wall time on, or 0; see history.c */
    uint64_t backlinks;       /* enum fs_backlinks */
    uint64_t rollbacks;       /* counts them */
    uint64_t rollback_epoch;  /* of the snapshot to which the tree is being rolled back, or 0 */
    uint64_t rollback_skips;  /* the corrupt rows that the last one has skipped */
    uint64_t rolled_back_ms;  /* the stamp of its end */
};

struct fs_hold {
    struct digest digest;
    uint32_t size;
    uint64_t blocks; /* the rows that use the chunk, also those of snapshots */
    uint64_t inode;  /* the first user */
};

struct fs_orphan {
    uint64_t directory; /* with the name: its last link */
    struct space_bytes name;
    struct space_bytes old; /* the key of its row in old_names.c, after the tag; may be empty */
};
extern const struct schema fs_head_schema, fs_hold_schema, fs_orphan_schema;

/* One request in progress. */
struct fs_tree {
    struct txn *txn;
    struct apply_context *context; /* NULL for a query */
    const struct name *name;       /* see fs_name_of */
    struct row_key base;
    struct fs_head head;
    struct bucket_partition partition; /* only for a command; it counts the inodes and their bytes */
    const struct fs_request *request;
    struct fs_response response;
    struct buf data;       /* of the response, unless the handler sets that itself */
    struct buf patches;    /* of the block that fs_block_get has read */
    struct buf record;     /* the latest one that records.c has made */
    struct buf *reads;     /* NULL, or the inodes whose rows it has read; see node/fs/LEASES.md */
    bool has_records;      /* as in struct command */
    bool has_mount_rules;  /* likewise */
    bool saves_space;      /* only while space is low */
    bool keeps_history;    /* as in struct command, for a change by path */
    uint64_t shortened_ms; /* likewise, for FS_REAP */
    size_t listing_work;   /* in seeks */
    uint8_t cursor[FS_NAME_MAX + 1];
    uint32_t reported;        /* counts the calls of fs_inode_report */
    uint64_t noted_directory; /* its key has a note already */
    uint32_t scope_rows;      /* counts the reads of scopes.c */
    uint64_t scope;           /* the directory of the request's scope, after fs_scope_resolve */
};
typedef int fs_handler(struct fs_tree *tree);

/* Each refusal of node/wire/fs.h as an error. These do not leave this folder: requests.c moves them into the response,
 * together with the fields that the handler has set. */
enum fs_error {
    ERR_FS_BASE = -1000,
#define FS_ERROR_ENUM(name, error) ERR_FS_##name = ERR_FS_BASE - FS_##name,
    FS_REFUSALS(FS_ERROR_ENUM)
#undef FS_ERROR_ENUM
};

static inline bool fs_is_refusal(int rc) {
    return rc < ERR_FS_BASE;
}

/* ---- rows.c ---- */

/* Reads the head. After an error, there is nothing to release. */
int fs_tree_init(struct fs_tree *tree, struct txn *txn, const struct name *name, const struct fs_request *request);
void fs_tree_release(struct fs_tree *tree);
void fs_key(const struct fs_tree *tree, enum fs_tag tag, struct row_key *out);
void fs_key_of(const struct fs_tree *tree, enum fs_tag tag, uint64_t number, struct row_key *out);
void fs_key_add(struct row_key *key, const void *bytes, size_t size);
void fs_key_add_number(struct row_key *key, uint64_t number);
/* Whether a key from the disk leaves space for the keys that are derived from it, as every valid one does. */
bool fs_key_can_grow(const struct row_key *key);

/* fs_row_seek and fs_row_get call the first. The second drops the later notes, on which the result does not depend. */
void fs_note_read(const struct fs_tree *tree, uint64_t inode);
void fs_keep_reads(const struct fs_tree *tree, size_t size);
static inline size_t fs_reads_size(const struct fs_tree *tree) {
    return tree->reads ? tree->reads->size : 0;
}

/* A cursor is a row with the key at which a walk continues. Without an intact one, *out is the key of that row itself,
 * and so has a tag that no walk visits. ERR_NOT_FOUND. */
int fs_cursor_get(const struct fs_tree *tree, enum fs_tag tag, struct row_key *out);
int fs_cursor_put(struct fs_tree *tree, enum fs_tag tag, const struct row_key *at);
int fs_cursor_delete(struct fs_tree *tree, enum fs_tag tag);

/* Rows that snapshots do not keep. The first finds the first row at or after *at whose key begins with the first
 * `prefix_size` bytes of it, and moves *at there. Both return ERR_NOT_FOUND. */
int fs_plain_seek(const struct fs_tree *tree, size_t prefix_size, struct row_key *at, struct slice *ret_value);
int fs_plain_get(const struct fs_tree *tree, const struct row_key *key, const struct schema *schema, void *out);
int fs_plain_put(struct fs_tree *tree, const struct row_key *key, const struct schema *schema, const void *value);

/* Rows that snapshots keep: inodes, entries, backlinks, blocks and attributes. A query reads them as of its snapshot.
 * fs_row_seek may then find a key for which fs_row_get returns ERR_NOT_FOUND. */
#define FS_EPOCH_SIZE 8
#define FS_PAST_TAIL (1 + FS_EPOCH_SIZE) /* of a past row's key: a zero, which no name contains, and the epoch */
int fs_row_seek(const struct fs_tree *tree, size_t prefix_size, struct row_key *at);
int fs_row_get(const struct fs_tree *tree, const struct row_key *key, struct slice *ret_value);
/* Call before a row is written or deleted. *ret_kept, unless NULL, tells whether a snapshot keeps the old value. */
int fs_row_retire(struct fs_tree *tree, const struct row_key *key, bool *ret_kept);
/* The same for a corrupt row. The snapshots that may have seen it get `value` instead. */
int fs_row_retire_as(struct fs_tree *tree, const struct row_key *key, const struct schema *schema, const void *value);
/* Begins the new value in context->row, for apply_put_row. */
struct buf *fs_row_begin(struct fs_tree *tree);
int fs_row_delete(struct fs_tree *tree, const struct row_key *key); /* retires it too */

/* ---- inodes.c ---- */

int fs_inode_find(const struct fs_tree *tree, uint64_t number, struct fs_inode *out); /* ERR_NOT_FOUND */
int fs_inode_get(struct fs_tree *tree, uint64_t number, struct fs_inode *out);        /* for a number from a client */
int fs_file_get(struct fs_tree *tree, uint64_t number, struct fs_inode *out); /* refuses all but a regular file */
/* Adds the effect that recalls the read leases on the inode, which may be FS_ALL_INODES. */
int fs_inode_report(struct fs_tree *tree, uint64_t number);
int fs_inode_put(struct fs_tree *tree, const struct fs_inode *inode);
int fs_inode_changed(struct fs_tree *tree, struct fs_inode *inode); /* counts and dates a change, and writes the row */
static inline bool fs_is_directory(const struct fs_inode *inode) {
    return (inode->mode & FS_TYPE) == FS_DIRECTORY;
}
/* Refuses the request if the quota does not allow the inode to grow so much. */
int fs_check_growth(const struct fs_tree *tree, const struct fs_inode *inode, uint64_t bytes);
/* Sets `stored`, and adjusts the bucket's counts. */
void fs_count_stored(struct fs_tree *tree, struct fs_inode *inode, uint64_t stored);

/* ---- blocks.c ---- */

void fs_block_key(const struct fs_tree *tree, uint64_t inode, uint64_t index, struct row_key *out);
int fs_block_decode(struct slice value, struct fs_block *out);
/* A hole is blank. The patches are copied to tree->patches. */
int fs_block_get(struct fs_tree *tree, uint64_t inode, uint64_t index, struct fs_block *out);
/* Finds the first block at or after *index. ERR_NOT_FOUND. */
int fs_block_next(const struct fs_tree *tree, uint64_t inode, uint64_t *index);
uint32_t fs_block_end(const struct fs_block *block);
/* Replaces a block, possibly with a hole, and adjusts the holds and the inode. The caller writes the inode. */
int fs_block_set(struct fs_tree *tree, struct fs_inode *inode, uint64_t index, const struct fs_block *block);
/* Releases the chunk and the patches of a row that has been deleted. */
int fs_block_release(struct fs_tree *tree, const struct fs_chunk *chunk, size_t patch_bytes);
/* FS_LOOKUP without a directory, for lost chunks: the name is the id of a reference in hexadecimal. Finds the inode
 * that first used the chunk. Refuses with FS_NO_ENTRY without a hold, and with FS_NO_INODE if only others use it. */
int fs_find_user(struct fs_tree *tree);
/* Prepares the use of an extent's chunk. Sets *ret_gone if its reference may have been dropped (I7). */
int fs_chunk_admit(struct fs_tree *tree, const struct fs_extent *extent, bool *ret_gone);

/* ---- history.c ---- */

/* Once true, the rules of the history also apply to commands without `starts_history`. */
static inline bool fs_has_history(const struct fs_tree *tree) {
    return tree->head.history_ms != 0;
}
/* These two move the start of the history forward: to a wall time, or to the present. */
void fs_history_trim(struct fs_tree *tree, uint64_t start_ms);
void fs_history_restart(struct fs_tree *tree);
/* Restarts it for an inode that no put has stored, because any change replaces the date of such a version. */
int fs_history_note_change(struct fs_tree *tree, const struct fs_inode *inode);

/* ---- scopes.c: each does nothing for a request without a scope ---- */

int fs_scope_resolve(struct fs_tree *tree);
int fs_scope_check(struct fs_tree *tree, const struct fs_inode *inode); /* ERR_NOT_FOUND: it lies elsewhere */
/* The same after fs_scope_resolve, without refusals. It ties the orphan to the scope, because its last directory may be
 * deleted before it. The caller writes it. */
int fs_scope_keep(struct fs_tree *tree, struct fs_inode *orphan);

/* ---- the handlers ---- */

fs_handler fs_lookup, fs_create, fs_link, fs_remove, fs_rename;                         /* namespace.c */
fs_handler fs_readdir;                                                                  /* readdir.c */
fs_handler fs_getattr, fs_block_row, fs_seek, fs_setattr, fs_write, fs_punch, fs_clone; /* content.c */
fs_handler fs_contents;                                                                 /* content.c */
fs_handler fs_getxattr, fs_listxattr, fs_setxattr, fs_removexattr;                      /* xattrs.c */
fs_handler fs_session, fs_register, fs_reclaim, fs_test_lock, fs_lock;                  /* locks.c */
fs_handler fs_snapshots, fs_snapshot, fs_snapshot_remove;                               /* fs_snapshots.c */
fs_handler fs_keep, fs_reap;                                                            /* orphans.c */
fs_handler fs_path_read, fs_path_change;                                                /* paths.c */
fs_handler fs_set_acl;                                                                  /* acls.c */
fs_handler fs_index;                                                                    /* backlinks.c */
fs_handler fs_rollback, fs_rollback_step, fs_rollback_shed;                             /* rollback.c */
fs_handler fs_rollback_share;                                                           /* sharing.c */

/* Caches and ETags need an inode's counters to rise, even if it was deleted and its last values are unknown. Each
 * rollback therefore begins a new range of them, and gives the first value to the inodes that it restores. */
#define FS_COUNTER_BITS 40
static inline uint64_t fs_rollback_counter(const struct fs_tree *tree) {
    return tree->head.rollbacks << FS_COUNTER_BITS;
}

static inline bool fs_is_rolling_back(const struct fs_tree *tree) {
    return tree->head.rollback_epoch != 0;
}

/* xattrs.c. A missing attribute has a value without bytes. The caller writes the inode. */
int fs_xattr_get(const struct fs_tree *tree, const struct fs_inode *inode, struct space_bytes name, struct slice *out);
int fs_xattr_put(struct fs_tree *tree, struct fs_inode *inode, struct space_bytes name, struct space_bytes value);
int fs_xattr_delete(struct fs_tree *tree, struct fs_inode *inode, struct space_bytes name);
int fs_xattr_names(const struct fs_tree *tree, uint64_t inode, struct buf *out); /* appends them, each terminated */

/* acls.c. The caller writes the inode. `masked` has the permissions that a umask has removed from its mode. */
int fs_acls_inherit(struct fs_tree *tree, const struct fs_inode *directory, uint32_t masked, struct fs_inode *inode);
int fs_acls_copy(struct fs_tree *tree, const struct fs_inode *from, struct fs_inode *to);
int fs_get_access_acl(struct fs_tree *tree); /* of the response's inode, which has one */

/* backlinks.c: these add and delete the row of an entry, with its backlink. */
int fs_entry_put(struct fs_tree *tree, const struct row_key *key, uint64_t inode);
int fs_entry_delete(struct fs_tree *tree, const struct row_key *key, uint64_t inode);

/* namespace.c */
int fs_directory_get(struct fs_tree *tree, uint64_t number, struct fs_inode *out); /* refuses a removed one too */
int fs_entry_get(const struct fs_tree *tree, const struct row_key *key, struct fs_inode *out); /* ERR_NOT_FOUND */
int fs_is_empty(const struct fs_tree *tree, const struct fs_inode *directory, bool *ret_empty);
bool fs_is_link_target(struct space_bytes target);
/* Adds the entry under a free name, and writes both inodes. The caller counts the link. */
int fs_entry_link(struct fs_tree *tree, uint64_t directory, struct space_bytes name, struct fs_inode *inode);

/* content.c: whether a file may still consist of patches alone. */
bool fs_takes_small_files(const struct fs_tree *tree);

/* edits.c: adapts the description to the new content and size of the inode, which the caller writes. */
int fs_description_edited(struct fs_tree *tree, struct fs_inode *inode);

/* objects.c: deletes the digest and the metadata of a put. The caller writes the inode. */
int fs_description_clear(struct fs_tree *tree, struct fs_inode *inode);
/* Whether the bucket's kind lets such a file take the place of `replaced`, which may be blank. */
int fs_may_replace(const struct fs_tree *tree, const struct fs_inode *replaced, enum bucket_form form, bool *ret_may);
int fs_may_replace_by(const struct fs_tree *tree, const struct fs_inode *replaced, const struct fs_inode *by,
                      bool *ret_may);
/* Makes a directory that a put has implied a key, so that copies keep its mode and owner. */
int fs_description_adopt(struct fs_tree *tree, struct fs_inode *directory);
#define FS_XATTR_OVERHEAD 128 /* counts against the inode's limit, and so bounds the number of rows */

/* old_names.c. *ret_key is empty if the orphan does not become an old version. */
int fs_directory_named(struct fs_tree *tree, const struct fs_inode *directory, struct space_bytes name);
int fs_old_add(struct fs_tree *tree, const struct fs_inode *inode, uint64_t directory, struct space_bytes name,
               struct row_key *ret_key);
int fs_old_remove(struct fs_tree *tree, const struct row_key *key);
bool fs_old_row_valid(struct slice rest, struct slice value);
/* It grows from `end`, which the caller sets, towards its start. */
struct reversed_path {
    uint8_t bytes[NAME_KEY_MAX];
    size_t start, end;
    bool is_escaped;
};
/* Finds the key of a name in a directory. ERR_NOT_FOUND if it is too long. */
int fs_path_of(const struct fs_tree *tree, uint64_t directory, struct space_bytes name, bool of_directory,
               struct reversed_path *out);

/* changed.c. The first notes a directory and, unless `name` is empty, its entry. Call the second before the write. */
void fs_note_entry(struct fs_tree *tree, uint64_t directory, struct space_bytes name, bool of_directory);
void fs_note_inode(struct fs_tree *tree, const struct fs_inode *inode);
void fs_note_everything(struct fs_tree *tree);

/* locks.c */
int fs_lease_exists(const struct fs_tree *tree, uint64_t lease, bool *ret_exists);
fs_handler fs_first_appender, fs_append_lock, fs_append_unlock;
/* Finds the lease that has the append lock of the request's inode, or 0. */
int fs_appender_get(const struct fs_tree *tree, uint64_t *ret_lease);
int fs_locks_check(struct slice value);
/* Removes and counts the inode's locks, and ends their leases, so that their holders can write no more. */
int fs_locks_break(struct fs_tree *tree, uint64_t inode, uint32_t *count);

/* fs_snapshots.c: deletes a batch of the rows that only removed snapshots needed. */
int fs_sweep(struct fs_tree *tree);
int fs_snapshot_find(const struct fs_tree *tree, uint64_t *ret_epoch); /* by the request's name */

/* orphans.c: records that the inode has lost its last link, in a directory or 0. The caller writes the inode. */
int fs_orphan_add(struct fs_tree *tree, struct fs_inode *inode, uint64_t directory, struct space_bytes name);
/* These two write an orphan that undo cannot restore, and that therefore lasts only FS_ORPHAN_MS. */
int fs_orphan_create(struct fs_tree *tree, uint32_t mode, struct fs_inode *out);
int fs_orphan_discard(struct fs_tree *tree, struct fs_inode *inode);
/* Deletes an orphan's inode at once. FS_REAP deletes its other rows later. */
int fs_orphan_delete(struct fs_tree *tree, struct fs_inode *inode);
bool fs_orphan_is_discarded(const struct fs_inode *inode);
int fs_orphan_get(const struct fs_tree *tree, const struct fs_inode *inode, struct fs_orphan *out);
/* Finds the directory `levels` above the orphan's last link, even if it was moved or removed. ERR_NOT_FOUND. */
int fs_orphan_ancestor(const struct fs_tree *tree, const struct fs_inode *inode, uint32_t levels, struct fs_inode *out);
/* Gives an orphan one link. The caller adds the entry, and writes the inode. */
int fs_orphan_adopt(struct fs_tree *tree, struct fs_inode *inode);
/* Whether FS_REAP has work at this time. */
/* *ret_next_ms is the stamp at which the next orphan expires, or 0 if none does. */
int fs_reap_is_due(struct fs_tree *tree, uint64_t stamp_ms, bool *ret_due, uint64_t *ret_next_ms);

#endif
