/* Direct access to the state of a stopped node, for `shoal rescue`. None of these changes goes through a log. */
#ifndef SHOAL_MACHINE_SALVAGE_H
#define SHOAL_MACHINE_SALVAGE_H

#include "node/machine/machine.h"

/* A position among the rows of all arcs. All zeros is the beginning. */
struct salvage_cursor {
    uint8_t stage; /* For files: the current versions come first, then the old ones, and then the trees. */
    uint8_t key[TXN_KEY_MAX];
    size_t key_size;
};

/* Identifies a loss for the user. A file in a bucket with the layout fs has the key "(inode N)". */
struct salvage_label {
    struct name name;
    struct version version;
};

/* A version of a file, or a row of a tree. There, a file is first one item for each of its chunks, and later one item
 * without chunks. */
struct salvage_file {
    struct name name; /* with the version: as in its references */
    struct version version;
    struct salvage_label label; /* only with chunks */
    bool is_current, is_block;
    uint32_t chunk_count; /* 0 if the content is inline. */
    struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
};

struct salvage_ref {
    struct digest digest;
    struct version version;
    struct name name;
    bool is_pending;
};

/* Each reads the next intact row and moves the cursor to it. ERR_NOT_FOUND after the last one. */
int salvage_next_file(struct txn *txn, struct salvage_cursor *cursor, struct salvage_file *out);
int salvage_next_ref(struct txn *txn, struct salvage_cursor *cursor, struct salvage_ref *out);

/* Visits the intact current and old versions of an arc's files, until `visit` returns an error. Trees are left out. */
int salvage_each_version(struct txn *txn, const struct machine_arc *arc,
                         int (*visit)(void *ctx, const struct salvage_file *file), void *ctx);

/* fs/salvage_tree.c. The first decodes a row of TABLE_FS_IN_HARD for salvage_next_file. The second returns false unless
 * the label is that of a block. Its query tells the third whether a file with a name still has that block. */
bool salvage_tree_row(struct txn *txn, struct slice key, struct slice value, struct salvage_file *out);
bool salvage_label_query(const struct salvage_label *label, struct query *out);
bool salvage_label_is_gone(const struct salvage_label *label, int status, const uint8_t *result, size_t size);

/* Makes every reference of the arc pending, so that its leader checks it against the file's group. Each one needs
 * whole copies afterwards. */
int salvage_doubt_refs(struct txn *txn, const struct machine_arc *arc);
/* Removes the marks of the arc's chunks, which described the replicas of the old swarm. */
int salvage_remove_marks(struct txn *txn, const struct machine_arc *arc);
/* Rebuilds the index of the arc's retained versions. A version whose entry was lost would be settled as dead, and an
 * entry whose row was lost would look like corruption. */
int salvage_index_retained(struct txn *txn, const struct machine_arc *arc);
/* Aborts the multipart uploads of the arc, whose parts may have lost chunks. The leader then releases them. */
int salvage_abort_uploads(struct txn *txn, const struct machine_arc *arc);
/* Writes a confirmed reference. size_bytes is that of the chunk's own content. */
int salvage_put_ref(struct txn *txn, const struct salvage_ref *ref, uint32_t size_bytes);
int salvage_delete_ref(struct txn *txn, const struct salvage_ref *ref);
/* Raises *number to the next member number of the root group, or to the era of an arc (space_era.c). */
int salvage_raise_number(struct txn *txn, const struct machine_arc *arc, uint32_t *number);

#endif
