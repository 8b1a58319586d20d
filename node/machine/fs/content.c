/* The requests on the attributes and the content of one inode. No block has bytes beyond the size of its file, so a
 * file that is extended shows zeros. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/s3_record.h"
#include "node/machine/fs/paths_internal.h"

/* Patches burden the one group that holds the tree. Beyond the first of these totals, small files need chunks, and
 * beyond the second, every write does. */
#define SMALL_FILE_BYTES_MAX (UINT64_C(1) << 30)
#define PATCH_BYTES_MAX (2 * SMALL_FILE_BYTES_MAX)
#define CLONE_PATCH_BYTES (512 * 1024) /* a clone stops after copying so many */
#define SEEK_ROWS_MAX 4096

/* ---- queries ---- */

static int find_encryption(const struct fs_tree *x, const struct fs_inode *inode, bool *ret_encrypted) {
    struct fs_description d;
    const int rc = fs_description_get(x, inode, &d);
    *ret_encrypted = s3_record_is_encrypted(d.attributes.system.summary, d.attributes.system.summary_size);
    return rc;
}

int fs_getattr(struct fs_tree *x) {
    struct fs_inode *inode = &x->response.inode;
    struct fs_block b = {0};
    int rc = fs_inode_get(x, x->q->inode, inode);
    if (fs_stops(x, rc) || !(x->q->flags & FS_WITH_DATA)) {
        return rc;
    }
    bool encrypted = false;
    rc = find_encryption(x, inode, &encrypted);
    x->response.number = encrypted;
    rc = rc == 0 && inode->size <= FS_PATCH_BYTES ? fs_block_get(x, inode->number, 0, &b) : rc;
    x->response.more = inode->size > FS_PATCH_BYTES || b.chunk.size > 0;
    x->response.data = x->response.more ? (struct space_bytes){0} : b.patches;
    return rc;
}

int fs_block_row(struct fs_tree *x) {
    struct fs_block b;
    int rc = fs_inode_get(x, x->q->inode, &x->response.inode);
    rc = fs_stops(x, rc) ? rc : fs_block_get(x, x->q->inode, x->q->offset, &b);
    if (!fs_stops(x, rc)) {
        schema_encode(&fs_block_schema, &b, &x->data);
    }
    return rc;
}

/* lseek(2) may report a hole as data. So a block counts as data as a whole, and a long search for a hole gives up. */
int fs_seek(struct fs_tree *x) {
    const struct fs_inode *inode = &x->response.inode;
    uint64_t index = x->q->offset / FS_BLOCK, found = index;
    int rc = fs_file_get(x, x->q->inode, &x->response.inode);
    if (fs_stops(x, rc) || x->q->offset >= inode->size) {
        return rc ? rc : fs_refuse(x, FS_NO_DATA);
    }
    rc = fs_block_next(x, inode->number, &found);
    if (x->q->flags & FS_TO_HOLE) {
        for (uint32_t rows = 0; rc == 0 && found == index; rows++) {
            found = index = rows < SEEK_ROWS_MAX ? index + 1 : FS_SIZE_MAX / FS_BLOCK;
            rc = fs_block_next(x, inode->number, &found);
        }
    } else if (rc == ERR_NOT_FOUND || found >= (inode->size + FS_BLOCK - 1) / FS_BLOCK) {
        fs_refuse(x, FS_NO_DATA);
    } else {
        index = found;
    }
    const uint64_t offset = index * FS_BLOCK > x->q->offset ? index * FS_BLOCK : x->q->offset;
    x->response.number = offset < inode->size ? offset : inode->size;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Writes an inode that has its new blocks and size. */
static int content_changed(struct fs_tree *x, struct fs_inode *inode) {
    TRY(fs_description_edited(x, inode));
    return fs_inode_changed(x, inode);
}

/* As fs_file_get, but refuses a file that an S3 gateway has encrypted. A change deletes its S3 record, and a clone
 * has none, so the key would be lost and the ciphertext would pass for plain content. */
static int plain_file_get(struct fs_tree *x, uint64_t number, struct fs_inode *out) {
    bool encrypted = false;
    int rc = fs_file_get(x, number, out);
    rc = fs_stops(x, rc) || out->size == 0 ? rc : find_encryption(x, out, &encrypted);
    return rc == 0 && encrypted ? fs_refuse(x, FS_INVALID) : rc;
}

/* ---- removing content ---- */

/* Deletes at most FS_PAGE_MAX of the blocks from `index` to before `end`, and sets `more` if others remain. */
static int delete_blocks(struct fs_tree *x, struct fs_inode *inode, uint64_t index, uint64_t end) {
    int rc = fs_block_next(x, inode->number, &index);
    for (uint32_t count = 0; rc == 0 && index < end; count++) {
        if (count == FS_PAGE_MAX) {
            x->response.more = true;
            break;
        }
        rc = fs_block_set(x, inode, index, &(const struct fs_block){0});
        rc = rc ? rc : fs_block_next(x, inode->number, &index);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Returns the index after the file's last block, or `low` if that is more. Tables have no backward seek. */
static int find_end(const struct fs_tree *x, const struct fs_inode *inode, uint64_t low, uint64_t *ret_end) {
    uint64_t high = (inode->size + FS_BLOCK - 1) / FS_BLOCK;
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        uint64_t found = middle;
        int rc = fs_block_next(x, inode->number, &found);
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            return rc;
        }
        low = rc == 0 ? middle + 1 : low;
        high = rc == 0 ? high : middle;
    }
    *ret_end = low;
    return 0;
}

/* A long file shrinks in steps, each of which leaves a prefix of it. */
static int shrink(struct fs_tree *x, struct fs_inode *inode, uint64_t size) {
    const uint64_t first = (size + FS_BLOCK - 1) / FS_BLOCK;
    const uint32_t rest = (uint32_t)(size % FS_BLOCK);
    struct fs_block last = {0};
    uint64_t end = 0;
    int rc = find_end(x, inode, first, &end);
    if (rc == 0 && end > first + FS_PAGE_MAX) {
        inode->size = (end - FS_PAGE_MAX) * FS_BLOCK;
        rc = delete_blocks(x, inode, end - FS_PAGE_MAX, end);
        x->response.more = true;
        return rc;
    }
    rc = rc == 0 && rest > 0 ? fs_block_get(x, inode->number, first - 1, &last) : rc;
    rc = rc ? rc : delete_blocks(x, inode, first, end);
    inode->size = size;
    if (rc != 0 || fs_block_end(&last) <= rest) {
        return rc;
    }
    fs_patches_cut(&x->patches, rest);
    last.patches = fs_bytes_of(&x->patches);
    last.valid = last.valid < rest ? last.valid : rest;
    return fs_block_set(x, inode, first - 1, &last);
}

/* An encrypted file keeps its description until the last step, when no ciphertext is left. */
static int resize(struct fs_tree *x, struct fs_inode *inode, uint64_t size) {
    bool encrypted = false;
    int rc = 0;
    inode->content++;
    inode->modified_ns = x->q->now_ns;
    if (size < inode->size) {
        rc = shrink(x, inode, size);
    } else {
        inode->size = size;
    }
    rc = rc == 0 && x->response.more ? find_encryption(x, inode, &encrypted) : rc;
    return rc != 0 || encrypted ? rc : fs_description_edited(x, inode);
}

int fs_setattr(struct fs_tree *x) {
    const struct fs_set *set = &x->q->set;
    struct fs_inode *inode = &x->response.inode;
    const bool has_size = set->parts & FS_SET_SIZE;
    int rc = (!has_size ? fs_inode_get : set->size > 0 ? plain_file_get : fs_file_get)(x, x->q->inode, inode);
    if (has_size && !fs_stops(x, rc) && inode->size > 0) {
        rc = fs_check_replacement(x, inode, FORM_PLAIN, FS_INVALID);
    }
    if (fs_stops(x, rc) || (has_size && set->size > FS_SIZE_MAX)) {
        return rc ? rc : fs_refuse(x, FS_TOO_LARGE);
    }
    if (has_size && (set->size > inode->size || !(set->parts & FS_SET_AT_LEAST))) {
        rc = resize(x, inode, set->size);
    } else if (fs_is_directory(inode) && (set->parts & (FS_SET_MODE | FS_SET_UID | FS_SET_GID))) {
        rc = fs_description_adopt(x, inode);
    }
    fs_set_apply(set, inode);
    return rc ? rc : fs_inode_changed(x, inode);
}

int fs_punch(struct fs_tree *x) {
    const struct fs_request *q = x->q;
    struct fs_inode *inode = &x->response.inode;
    int rc = plain_file_get(x, q->inode, inode);
    if (fs_stops(x, rc) || q->offset % FS_BLOCK != 0 || q->length % FS_BLOCK != 0) {
        return rc ? rc : fs_refuse(x, FS_INVALID);
    }
    inode->content++;
    inode->modified_ns = q->now_ns;
    rc = delete_blocks(x, inode, q->offset / FS_BLOCK, q->offset / FS_BLOCK + q->length / FS_BLOCK);
    return rc ? rc : content_changed(x, inode);
}

/* ---- adding content ---- */

bool fs_takes_small_files(const struct fs_tree *x) {
    return x->head.patch_bytes < SMALL_FILE_BYTES_MAX;
}

static bool patches_fit(const struct fs_tree *x, const struct fs_block *b) {
    return b->patches.size == 0 ||
           (b->patches.size <= FS_ROW_BYTES_MAX && fs_patches_count(b->patches) <= FS_ROW_PATCHES_MAX &&
            x->head.patch_bytes < (b->chunk.size > 0 ? PATCH_BYTES_MAX : SMALL_FILE_BYTES_MAX));
}

/* Computes the block after an extent. *ret_old_end is the end of the present one. */
static int block_after(struct fs_tree *x, const struct fs_extent *e, struct fs_block *out, uint32_t *ret_old_end,
                       bool *ret_fits) {
    int rc = fs_block_get(x, x->q->inode, e->index, out);
    if (rc != 0) {
        return rc;
    }
    *ret_old_end = fs_block_end(out);
    if (e->chunk.size > 0) {
        *ret_fits = e->revision == FS_ANY_REVISION ? *ret_old_end <= e->chunk.size : e->revision == out->revision;
        *out = (struct fs_block){.chunk = e->chunk, .valid = e->chunk.size};
        return 0;
    }
    fs_patches_merge(&x->patches, e->patches);
    out->patches = fs_bytes_of(&x->patches);
    *ret_fits = patches_fit(x, out);
    return x->patches.error;
}

static int check_extents(struct fs_tree *x) {
    struct rows_reader rows = fs_rows(&fs_extent_schema, x->q->data, FS_PAGE_MAX);
    uint64_t least = 0, growth = 0;
    int rc = 0;
    while (rc == 0 && rows.offset < rows.size) {
        struct fs_extent e;
        struct fs_block b;
        uint32_t old_end = 0;
        bool fits = false;
        if (rows_next(&rows, &e) != 0 || e.index < least) {
            return fs_refuse(x, FS_INVALID);
        }
        least = e.index + 1;
        rc = block_after(x, &e, &b, &old_end, &fits);
        growth += rc == 0 && fs_block_end(&b) > old_end ? fs_block_end(&b) - old_end : 0;
        if (!fits) {
            cbor_put_uint(&x->data, e.index);
        }
        rc = rc == 0 && e.chunk.size > 0 ? fs_chunk_check(x, &e) : rc;
    }
    fs_check_growth(x, &x->response.inode, growth);
    return rc == 0 && x->data.size > 0 ? fs_refuse(x, FS_FOLD) : rc;
}

int fs_write(struct fs_tree *x) {
    struct rows_reader rows = fs_rows(&fs_extent_schema, x->q->data, FS_PAGE_MAX);
    struct fs_inode *inode = &x->response.inode;
    int rc = plain_file_get(x, x->q->inode, inode);
    rc = fs_stops(x, rc) ? rc : check_extents(x);
    if (fs_stops(x, rc)) {
        return rc;
    }
    inode->content++;
    for (struct fs_extent e; rc == 0 && rows.offset < rows.size;) {
        struct fs_block b;
        uint32_t old_end = 0;
        bool fits = false;
        CHECK(rows_next(&rows, &e) == 0);
        rc = block_after(x, &e, &b, &old_end, &fits);
        if (rc == 0 && e.index * FS_BLOCK + fs_block_end(&b) > inode->size) {
            inode->size = e.index * FS_BLOCK + fs_block_end(&b);
        }
        rc = rc ? rc : fs_block_set(x, inode, e.index, &b);
    }
    inode->modified_ns = x->q->now_ns;
    fs_set_apply(&x->q->set, inode);
    return rc ? rc : content_changed(x, inode);
}

/* Limits the clone to the blocks that one command can copy, and returns their bytes. */
static int check_clone(struct fs_tree *x, const struct fs_inode *source, uint64_t *ret_length) {
    const struct fs_request *q = x->q;
    const uint64_t rest = source->size > q->to_offset ? source->size - q->to_offset : 0;
    uint64_t length = q->length < rest ? q->length : rest, count = 0, growth = 0, patch_bytes = 0;
    int rc = 0;
    if (q->offset > FS_SIZE_MAX - length) {
        return fs_refuse(x, FS_TOO_LARGE);
    }
    if (length < rest || q->offset + length < x->response.inode.size) {
        length -= length % FS_BLOCK; /* a part of a block would replace the whole */
    }
    for (; rc == 0 && count * FS_BLOCK < length && count < FS_PAGE_MAX && patch_bytes < CLONE_PATCH_BYTES; count++) {
        struct fs_block b = {0};
        rc = fs_block_get(x, q->inode, q->offset / FS_BLOCK + count, &b);
        const uint32_t old_end = rc == 0 ? fs_block_end(&b) : 0;
        rc = rc ? rc : fs_block_get(x, source->number, q->to_offset / FS_BLOCK + count, &b);
        if (rc != 0 || !patches_fit(x, &b)) {
            break;
        }
        growth += fs_block_end(&b) > old_end ? fs_block_end(&b) - old_end : 0;
        patch_bytes += b.patches.size;
    }
    *ret_length = count * FS_BLOCK < length ? count * FS_BLOCK : length;
    fs_check_growth(x, &x->response.inode, growth);
    return rc == 0 && count == 0 && rest > 0 ? fs_refuse(x, FS_FOLD) : rc;
}

int fs_clone(struct fs_tree *x) {
    const struct fs_request *q = x->q;
    struct fs_inode *inode = &x->response.inode, source;
    uint64_t length = 0;
    if (q->offset % FS_BLOCK != 0 || q->to_offset % FS_BLOCK != 0 || q->inode == q->to_inode) {
        return fs_refuse(x, FS_FOLD);
    }
    int rc = plain_file_get(x, q->inode, inode);
    rc = fs_stops(x, rc) ? rc : plain_file_get(x, q->to_inode, &source);
    rc = fs_stops(x, rc) ? rc : check_clone(x, &source, &length);
    if (fs_stops(x, rc) || length == 0) {
        return rc;
    }
    inode->content++;
    for (uint64_t i = 0; rc == 0 && i * FS_BLOCK < length; i++) {
        struct fs_block b;
        rc = fs_block_get(x, q->to_inode, q->to_offset / FS_BLOCK + i, &b);
        rc = rc ? rc : fs_block_set(x, inode, q->offset / FS_BLOCK + i, &b);
    }
    inode->size = q->offset + length > inode->size ? q->offset + length : inode->size;
    inode->modified_ns = q->now_ns;
    x->response.number = length;
    return rc ? rc : content_changed(x, inode);
}
