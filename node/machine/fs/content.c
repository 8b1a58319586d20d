/* The requests on the attributes and the content of one inode. No block has bytes beyond the size of its file, so a
 * file that is extended shows zeros. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/s3_record.h"
#include "node/machine/fs/paths_internal.h"
#include "crypto/minmax.h"

/* Patches burden the one group that holds the tree. Beyond the first of these totals, small files need chunks, and
 * beyond the second, every write does. */
#define SMALL_FILE_BYTES_MAX (UINT64_C(1) << 30)
#define PATCH_BYTES_MAX (2 * SMALL_FILE_BYTES_MAX)
#define CLONE_PATCH_BYTES (512 * 1024) /* a clone stops after copying so many */
#define SEEK_ROWS_MAX 4096

static uint64_t blocks_of(uint64_t size) {
    return (size + FS_BLOCK - 1) / FS_BLOCK;
}

/* ---- queries ---- */

static int find_encryption(const struct fs_tree *tree, const struct fs_inode *inode, bool *ret_encrypted) {
    struct fs_description description;
    TRY(fs_description_get(tree, inode, &description));
    const struct system_part *system = &description.attributes.system;
    *ret_encrypted = s3_record_is_encrypted(system->summary, system->summary_size);
    return 0;
}

int fs_getattr(struct fs_tree *tree) {
    struct fs_inode *inode = &tree->response.inode;
    struct fs_block block = {0};
    bool encrypted;
    TRY(fs_scope_resolve(tree));
    TRY(fs_inode_get(tree, tree->request->inode == FS_TOP_OF_SCOPE ? tree->scope : tree->request->inode, inode));
    if (!(tree->request->flags & FS_WITH_DATA)) {
        return 0;
    }

    TRY(find_encryption(tree, inode, &encrypted));
    tree->response.number = encrypted;
    if (inode->size <= FS_PATCH_BYTES) {
        TRY(fs_block_get(tree, inode->number, 0, &block));
    }
    tree->response.more = inode->size > FS_PATCH_BYTES || block.chunk.size > 0;
    if (!tree->response.more) {
        tree->response.data = block.patches;
    }
    return 0;
}

static int add_content(struct fs_tree *tree, uint64_t number) {
    struct fs_inode inode;
    struct fs_block block = {0};
    bool encrypted;
    TRY(fs_file_get(tree, number, &inode));
    TRY(find_encryption(tree, &inode, &encrypted));
    if (encrypted) {
        return 0;
    }
    if (inode.size <= FS_PATCH_BYTES) {
        TRY(fs_block_get(tree, number, 0, &block));
    }
    const struct fs_content content = {number, inode.change,
                                       block.chunk.size == 0 ? block.patches : (struct space_bytes){0}};
    schema_encode(&fs_content_schema, &content, &tree->data);
    tree->response.number++;
    return 0;
}

int fs_contents(struct fs_tree *tree) {
    const struct space_bytes inodes = tree->request->name;
    for (size_t at = 0; at + sizeof(uint64_t) <= inodes.size && tree->data.size < FS_DATA_MAX; at += sizeof(uint64_t)) {
        const int rc = add_content(tree, get_u64(inodes.bytes + at));
        if (rc != 0 && !fs_is_refusal(rc)) {
            return rc;
        }
    }
    return 0;
}

int fs_block_row(struct fs_tree *tree) {
    struct fs_block block;
    TRY(fs_inode_get(tree, tree->request->inode, &tree->response.inode));
    TRY(fs_block_get(tree, tree->request->inode, tree->request->offset, &block));
    schema_encode(&fs_block_schema, &block, &tree->data);
    return 0;
}

/* Advances *index to the next missing block. After SEEK_ROWS_MAX blocks, it skips past the end of any file. */
static int seek_hole(const struct fs_tree *tree, const struct fs_inode *inode, uint64_t *index) {
    for (uint32_t rows = 0;; rows++) {
        uint64_t found = *index;
        const int rc = fs_block_next(tree, inode->number, &found);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        if (found != *index) {
            return 0;
        }
        *index = rows < SEEK_ROWS_MAX ? found + 1 : FS_SIZE_MAX / FS_BLOCK;
    }
}

static int seek_data(const struct fs_tree *tree, const struct fs_inode *inode, uint64_t *index) {
    const int rc = fs_block_next(tree, inode->number, index);
    TRY(ignore_not_found(rc));
    if (rc == ERR_NOT_FOUND || *index >= blocks_of(inode->size)) {
        return ERR_FS_NO_DATA;
    }
    return 0;
}

/* lseek(2) may report a hole as data. So a block counts as data as a whole, and a long search for a hole gives up. */
int fs_seek(struct fs_tree *tree) {
    struct fs_inode *inode = &tree->response.inode;
    const uint64_t start = tree->request->offset;
    uint64_t index = start / FS_BLOCK;
    TRY(fs_file_get(tree, tree->request->inode, inode));
    if (start >= inode->size) {
        return ERR_FS_NO_DATA;
    }

    tree->response.number = start;
    if (tree->request->flags & FS_TO_HOLE) {
        TRY(seek_hole(tree, inode, &index));
    } else {
        TRY(seek_data(tree, inode, &index));
    }
    if (index * FS_BLOCK > start) {
        tree->response.number = MIN(index * FS_BLOCK, inode->size);
    }
    return 0;
}

static void edit_begin(struct fs_tree *tree, struct fs_inode *inode) {
    CHECK((inode->mode & FS_TYPE) == FS_FILE);
    inode->content++;
    inode->modified_ns = tree->request->now_ns;
}

/* Writes an inode that has its new blocks and size. */
static int edit_end(struct fs_tree *tree, struct fs_inode *inode) {
    TRY(fs_description_edited(tree, inode));
    return fs_inode_changed(tree, inode);
}

/* As fs_file_get, but refuses a file that an S3 gateway has encrypted. A change deletes its S3 record, and a clone
 * has none, so the key would be lost and the ciphertext would pass for plain content. */
static int plain_file_get(struct fs_tree *tree, uint64_t number, struct fs_inode *out) {
    bool encrypted = false;
    TRY(fs_file_get(tree, number, out));
    if (out->size > 0) {
        TRY(find_encryption(tree, out, &encrypted));
    }
    if (encrypted) {
        return ERR_FS_INVALID;
    }
    return 0;
}

/* ---- removing content ---- */

/* Deletes at most FS_PAGE_MAX of the blocks from `index` to before `end`, and sets `more` if others remain. */
static int delete_blocks(struct fs_tree *tree, struct fs_inode *inode, uint64_t index, uint64_t end) {
    for (uint32_t count = 0;; count++) {
        const int rc = fs_block_next(tree, inode->number, &index);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        if (index >= end) {
            return 0;
        }
        if (count == FS_PAGE_MAX) {
            tree->response.more = true;
            return 0;
        }
        TRY(fs_block_set(tree, inode, index, &(const struct fs_block){0}));
    }
}

/* Finds the index after the file's last block, at least `low`. It bisects, because tables have no backward seek. */
static int find_end(const struct fs_tree *tree, const struct fs_inode *inode, uint64_t low, uint64_t *ret_end) {
    uint64_t high = blocks_of(inode->size);
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        uint64_t found = middle;
        const int rc = fs_block_next(tree, inode->number, &found);
        if (rc == 0) {
            low = middle + 1;
        } else if (rc == ERR_NOT_FOUND) {
            high = middle;
        } else {
            return rc;
        }
    }
    *ret_end = low;
    return 0;
}

/* Truncates the file. One command deletes at most FS_PAGE_MAX blocks, and sets `more` if it must be repeated. It
 * deletes from the end, so that the file is a prefix of its old content after each step. */
static int shrink(struct fs_tree *tree, struct fs_inode *inode, uint64_t size) {
    const uint64_t first = blocks_of(size);
    const uint32_t rest = (uint32_t)(size % FS_BLOCK);
    struct fs_block last = {0};
    uint64_t end;
    CHECK(size < inode->size);
    TRY(find_end(tree, inode, first, &end));
    if (end > first + FS_PAGE_MAX) {
        inode->size = (end - FS_PAGE_MAX) * FS_BLOCK;
        tree->response.more = true;
        return delete_blocks(tree, inode, end - FS_PAGE_MAX, end);
    }

    if (rest > 0) {
        TRY(fs_block_get(tree, inode->number, first - 1, &last));
    }
    TRY(delete_blocks(tree, inode, first, end));
    inode->size = size;
    if (fs_block_end(&last) <= rest) {
        return 0;
    }
    fs_patches_cut(&tree->patches, rest);
    last.patches = fs_bytes_of(&tree->patches);
    last.valid = MIN(last.valid, rest);
    return fs_block_set(tree, inode, first - 1, &last);
}

/* An encrypted file keeps its description until the last step, when no ciphertext is left. */
static int resize(struct fs_tree *tree, struct fs_inode *inode, uint64_t size) {
    bool encrypted = false;
    CHECK((inode->mode & FS_TYPE) == FS_FILE);
    CHECK(size <= FS_SIZE_MAX);
    inode->content++;
    inode->modified_ns = tree->request->now_ns;
    if (size < inode->size) {
        TRY(shrink(tree, inode, size));
    } else {
        inode->size = size;
    }
    if (tree->response.more) {
        TRY(find_encryption(tree, inode, &encrypted));
    }
    if (encrypted) {
        return 0;
    }
    return fs_description_edited(tree, inode);
}

/* Reads the request's file, and refuses unless it can get this size. */
static int resizable_file_get(struct fs_tree *tree, uint64_t size, struct fs_inode *out) {
    bool may_replace = true;
    if (size > 0) {
        TRY(plain_file_get(tree, tree->request->inode, out));
    } else {
        TRY(fs_file_get(tree, tree->request->inode, out));
    }
    if (out->size > 0) {
        TRY(fs_may_replace(tree, out, FORM_PLAIN, &may_replace));
    }
    if (!may_replace) {
        return ERR_FS_INVALID;
    }
    if (size > FS_SIZE_MAX) {
        return ERR_FS_TOO_LARGE;
    }
    return 0;
}

int fs_setattr(struct fs_tree *tree) {
    const struct fs_set *set = &tree->request->set;
    struct fs_inode *inode = &tree->response.inode;
    if (set->parts & FS_SET_SIZE) {
        TRY(resizable_file_get(tree, set->size, inode));
        if (set->size > inode->size || !(set->parts & FS_SET_AT_LEAST)) {
            TRY(resize(tree, inode, set->size));
        }
    } else {
        TRY(fs_inode_get(tree, tree->request->inode, inode));
        const bool sets_access = set->parts & (FS_SET_MODE | FS_SET_UID | FS_SET_GID);
        if (fs_is_directory(inode) && sets_access) {
            TRY(fs_description_adopt(tree, inode));
        }
        if (inode->number == FS_ROOT && sets_access) {
            inode->device = 0;
        }
    }
    fs_set_apply(set, inode);
    return fs_inode_changed(tree, inode);
}

int fs_punch(struct fs_tree *tree) {
    const struct fs_request *request = tree->request;
    const uint64_t first = request->offset / FS_BLOCK;
    struct fs_inode *inode = &tree->response.inode;
    TRY(plain_file_get(tree, request->inode, inode));
    if (request->offset % FS_BLOCK != 0 || request->length % FS_BLOCK != 0) {
        return ERR_FS_INVALID;
    }
    edit_begin(tree, inode);
    TRY(delete_blocks(tree, inode, first, first + request->length / FS_BLOCK));
    return edit_end(tree, inode);
}

/* ---- adding content ---- */

bool fs_takes_small_files(const struct fs_tree *tree) {
    return tree->head.patch_bytes < SMALL_FILE_BYTES_MAX;
}

static bool patches_fit(const struct fs_tree *tree, const struct fs_block *block) {
    if (block->patches.size == 0) {
        return true;
    }
    if (block->patches.size > FS_ROW_BYTES_MAX || fs_patches_count(block->patches) > FS_ROW_PATCHES_MAX) {
        return false;
    }
    if (block->chunk.size == 0) {
        return fs_takes_small_files(tree);
    }
    return tree->head.patch_bytes < PATCH_BYTES_MAX;
}

/* Computes the block after an extent. *ret_old_end is the end of the present one. */
static int block_after(struct fs_tree *tree, const struct fs_extent *extent, struct fs_block *out,
                       uint32_t *ret_old_end, bool *ret_fits) {
    TRY(fs_block_get(tree, tree->request->inode, extent->index, out));
    *ret_old_end = fs_block_end(out);
    if (extent->chunk.size > 0) {
        /* A chunk replaces the whole block. To lose no other write, it must either cover all present bytes, or have
         * been built from the present revision. */
        if (extent->revision == FS_ANY_REVISION) {
            *ret_fits = *ret_old_end <= extent->chunk.size;
        } else {
            *ret_fits = extent->revision == out->revision;
        }
        *out = (struct fs_block){.chunk = extent->chunk, .valid = extent->chunk.size};
        return 0;
    }
    fs_patches_merge(&tree->patches, extent->patches);
    out->patches = fs_bytes_of(&tree->patches);
    *ret_fits = patches_fit(tree, out);
    return tree->patches.error;
}

/* Checks all extents before any is written. Returns ERR_FS_FOLD if some blocks must first be stored as chunks, and
 * lists those in the response. The list is also completed for ERR_FS_CHUNK_GONE. */
static int check_extents(struct fs_tree *tree, struct space_bytes extents) {
    struct rows_reader rows = fs_rows(&fs_extent_schema, extents, FS_PAGE_MAX);
    uint64_t index_min = 0, growth = 0;
    bool any_gone = false;
    CHECK(tree->data.size == 0);
    while (rows.offset < rows.size) {
        struct fs_extent extent;
        struct fs_block block;
        uint32_t old_end = 0;
        bool fits = false;
        if (rows_next(&rows, &extent) != 0 || extent.index < index_min) {
            return any_gone ? ERR_FS_CHUNK_GONE : ERR_FS_INVALID;
        }

        index_min = extent.index + 1;
        const int rc = block_after(tree, &extent, &block, &old_end, &fits);
        if (!fits) {
            cbor_put_uint(&tree->data, extent.index);
        }
        if (rc != 0) {
            return rc;
        }

        growth += saturating_sub(fs_block_end(&block), old_end);
        if (extent.chunk.size > 0) {
            bool is_gone;
            TRY(fs_chunk_admit(tree, &extent, &is_gone));
            if (is_gone) {
                any_gone = true;
            }
        }
    }

    if (any_gone) {
        return ERR_FS_CHUNK_GONE;
    }
    TRY(fs_check_growth(tree, &tree->response.inode, growth));
    if (tree->data.size > 0) {
        return ERR_FS_FOLD;
    }
    return 0;
}

static int write_extents(struct fs_tree *tree, struct space_bytes extents) {
    struct rows_reader rows = fs_rows(&fs_extent_schema, extents, FS_PAGE_MAX);
    struct fs_inode *inode = &tree->response.inode;
    TRY(check_extents(tree, extents));

    edit_begin(tree, inode);
    while (rows.offset < rows.size) {
        struct fs_extent extent;
        struct fs_block block;
        uint32_t old_end;
        bool fits;
        CHECK(rows_next(&rows, &extent) == 0);
        TRY(block_after(tree, &extent, &block, &old_end, &fits));
        const uint64_t end = extent.index * FS_BLOCK + fs_block_end(&block);
        inode->size = MAX(inode->size, end);
        TRY(fs_block_set(tree, inode, extent.index, &block));
    }
    fs_set_apply(&tree->request->set, inode);
    return edit_end(tree, inode);
}

/* Concatenates the patches of the request. A chunk belongs to one offset, so only the mount can move its bytes. */
static int gather_patches(const struct fs_tree *tree, struct buf *out) {
    struct rows_reader rows = fs_rows(&fs_extent_schema, tree->request->data, FS_PAGE_MAX);
    while (rows.offset < rows.size) {
        struct fs_extent extent;
        if (rows_next(&rows, &extent) != 0) {
            return ERR_FS_INVALID;
        }
        if (extent.chunk.size > 0) {
            return ERR_FS_END_MOVED;
        }
        for (struct fs_patch patch; fs_patches_next(&extent.patches, &patch);) {
            buf_append(out, patch.bytes, patch.size);
        }
    }
    return out->error;
}

/* Encodes the extents that put these bytes at the end of the file. */
static int extents_at_end(struct fs_tree *tree, struct space_bytes bytes, struct buf *out) {
    uint64_t at = tree->response.inode.size;
    if (bytes.size + FS_PATCH_HEAD > FS_ROW_BYTES_MAX || at + bytes.size > FS_SIZE_MAX) {
        return ERR_FS_END_MOVED;
    }
    while (bytes.size > 0) {
        const uint32_t size = (uint32_t)MIN(bytes.size, FS_BLOCK - at % FS_BLOCK);
        buf_clear(&tree->patches);
        fs_patches_write(&tree->patches, (uint32_t)(at % FS_BLOCK), bytes.bytes, size);
        TRY(tree->patches.error);
        const struct fs_extent extent = {.index = at / FS_BLOCK, .patches = fs_bytes_of(&tree->patches)};
        schema_encode(&fs_extent_schema, &extent, out);
        bytes = (struct space_bytes){bytes.bytes + size, bytes.size - size};
        at += size;
    }
    return out->error;
}

static int write_moved(struct fs_tree *tree) {
    struct buf bytes, extents;
    buf_init(&bytes, FS_DATA_MAX);
    buf_init(&extents, FS_DATA_MAX);
    int rc = gather_patches(tree, &bytes);
    if (rc != 0) {
        goto done;
    }
    rc = extents_at_end(tree, fs_bytes_of(&bytes), &extents);
    if (rc != 0) {
        goto done;
    }
    rc = write_extents(tree, fs_bytes_of(&extents));
    if (rc == ERR_FS_FOLD) { /* Its list names blocks that the mount does not have. */
        buf_clear(&tree->data);
        rc = ERR_FS_END_MOVED;
    }
done:
    buf_release(&bytes);
    buf_release(&extents);
    return rc;
}

/* The check of the end keeps records whole. The lock only keeps a large append from being refused for ever. */
static int append(struct fs_tree *tree) {
    const struct fs_request *request = tree->request;
    uint64_t appender;
    TRY(apply_ignore_corruption(tree->context, fs_appender_get(tree, &appender)));
    if (appender != 0 && appender != request->lock.lease) {
        return ERR_FS_LOCKED;
    }
    if (request->offset == tree->response.inode.size) {
        return write_extents(tree, request->data);
    }
    if (!(request->flags & FS_MAY_MOVE)) {
        return ERR_FS_END_MOVED;
    }
    return write_moved(tree);
}

int fs_write(struct fs_tree *tree) {
    TRY(plain_file_get(tree, tree->request->inode, &tree->response.inode));
    if (tree->has_mount_rules && (tree->request->flags & FS_AT_END)) {
        return append(tree);
    }
    return write_extents(tree, tree->request->data);
}

/* Limits the clone to the blocks that one command can copy, and returns their bytes. */
static int check_clone(struct fs_tree *tree, const struct fs_inode *source, uint64_t *ret_length) {
    const struct fs_request *request = tree->request;
    const uint64_t rest = saturating_sub(source->size, request->to_offset);
    uint64_t length = MIN(request->length, rest);
    if (request->offset > FS_SIZE_MAX - length) {
        return ERR_FS_TOO_LARGE;
    }
    if (length < rest || request->offset + length < tree->response.inode.size) {
        length -= length % FS_BLOCK; /* a part of a block would replace the whole */
    }

    uint64_t count = 0, growth = 0, patch_bytes = 0;
    while (count * FS_BLOCK < length && count < FS_PAGE_MAX && patch_bytes < CLONE_PATCH_BYTES) {
        struct fs_block block;
        TRY(fs_block_get(tree, request->inode, request->offset / FS_BLOCK + count, &block));
        const uint32_t old_end = fs_block_end(&block);
        TRY(fs_block_get(tree, source->number, request->to_offset / FS_BLOCK + count, &block));
        if (!patches_fit(tree, &block)) {
            break;
        }
        growth += saturating_sub(fs_block_end(&block), old_end);
        patch_bytes += block.patches.size;
        count++;
    }

    TRY(fs_check_growth(tree, &tree->response.inode, growth));
    if (count == 0 && rest > 0) {
        return ERR_FS_FOLD;
    }
    *ret_length = MIN(count * FS_BLOCK, length);
    return 0;
}

int fs_clone(struct fs_tree *tree) {
    const struct fs_request *request = tree->request;
    struct fs_inode *inode = &tree->response.inode;
    struct fs_inode source;
    uint64_t length;
    if (request->offset % FS_BLOCK != 0 || request->to_offset % FS_BLOCK != 0) {
        return ERR_FS_FOLD;
    }
    if (request->inode == request->to_inode) {
        return ERR_FS_FOLD;
    }

    TRY(plain_file_get(tree, request->inode, inode));
    TRY(plain_file_get(tree, request->to_inode, &source));
    TRY(check_clone(tree, &source, &length));
    if (length == 0) {
        return 0;
    }
    CHECK(length <= request->length && blocks_of(length) <= FS_PAGE_MAX);

    edit_begin(tree, inode);
    for (uint64_t i = 0; i < blocks_of(length); i++) {
        struct fs_block block;
        TRY(fs_block_get(tree, request->to_inode, request->to_offset / FS_BLOCK + i, &block));
        TRY(fs_block_set(tree, inode, request->offset / FS_BLOCK + i, &block));
    }
    inode->size = MAX(inode->size, request->offset + length);
    tree->response.number = length;
    return edit_end(tree, inode);
}
