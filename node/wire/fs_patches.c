/* The patches of a block: ascending byte ranges that do not touch, each stored as its offset, size and bytes. */
#include "node/wire/fs_patches.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

/* A merge takes quadratic time. A mount can exceed its own limit when it merges a failed flush with later writes. */
#define VALID_PATCHES_MAX (2 * FS_PATCHES_MAX)

bool fs_patches_valid(struct space_bytes patches) {
    uint64_t offset_min = 0;
    for (size_t at = 0, count = 0; at < patches.size; count++) {
        if (patches.size - at <= FS_PATCH_HEAD) {
            return false;
        }
        if (count == VALID_PATCHES_MAX) {
            return false;
        }
        const uint64_t offset = get_u32(patches.bytes + at);
        const uint64_t size = get_u32(patches.bytes + at + 4);
        at += FS_PATCH_HEAD;
        if (offset < offset_min || size == 0 || offset + size > FS_BLOCK) {
            return false;
        }
        if (size > patches.size - at) {
            return false;
        }
        at += size;
        offset_min = offset + size + 1;
    }
    return true;
}

bool fs_patches_next(struct space_bytes *rest, struct fs_patch *out) {
    if (rest->size == 0) {
        return false;
    }
    *out = (struct fs_patch){get_u32(rest->bytes), get_u32(rest->bytes + 4), rest->bytes + FS_PATCH_HEAD};
    CHECK(FS_PATCH_HEAD + out->size <= rest->size);
    *rest = (struct space_bytes){out->bytes + out->size, rest->size - FS_PATCH_HEAD - out->size};
    return true;
}

uint32_t fs_patches_count(struct space_bytes patches) {
    uint32_t count = 0;
    for (struct fs_patch patch; fs_patches_next(&patches, &patch);) {
        count++;
    }
    return count;
}

uint32_t fs_patches_end(struct space_bytes patches) {
    uint32_t end = 0;
    for (struct fs_patch patch; fs_patches_next(&patches, &patch);) {
        end = patch.offset + patch.size;
    }
    return end;
}

void fs_patches_read(struct space_bytes patches, uint32_t offset, uint32_t size, uint8_t *out) {
    for (struct fs_patch patch; fs_patches_next(&patches, &patch) && patch.offset < offset + size;) {
        const uint32_t from = MAX(patch.offset, offset);
        const uint32_t to = MIN(patch.offset + patch.size, offset + size);
        if (from < to) {
            memcpy(out + (from - offset), patch.bytes + (from - patch.offset), to - from);
        }
    }
}

static void put_head(uint8_t *at, uint32_t offset, uint32_t size) {
    put_u32(at, offset);
    put_u32(at + 4, size);
}

/* The patches that the new bytes touch become one. Its start stays in place, and only the bytes after the new ones
 * move, so appending and overwriting cost no more than the copy of the new bytes. */
void fs_patches_write(struct buf *b, uint32_t offset, const uint8_t *bytes, uint32_t size) {
    struct space_bytes rest = fs_bytes_of(b);
    uint32_t first = offset, end = offset + size;
    size_t head = 0, tail = 0; /* where the merged patch begins, and where the bytes begin that follow the new ones */
    CHECK(size > 0 && offset < FS_BLOCK && size <= FS_BLOCK - offset);
    for (struct fs_patch patch; fs_patches_next(&rest, &patch) && patch.offset <= offset + size;) {
        tail = b->size - rest.size;
        if (patch.offset + patch.size < offset) {
            head = tail;
            continue;
        }
        first = MIN(patch.offset, first);
        end = MAX(patch.offset + patch.size, end);
        tail -= end - (offset + size);
    }

    const size_t at = head + FS_PATCH_HEAD + (offset - first);
    const size_t tail_size = b->size - tail;
    if (at + size > tail) {
        (void)buf_extend(b, at + size - tail);
    }
    if (b->error) {
        return;
    }
    if (at + size != tail) {
        memmove(b->bytes + at + size, b->bytes + tail, tail_size);
    }
    put_head(b->bytes + head, first, end - first);
    memcpy(b->bytes + at, bytes, size);
    b->size = at + size + tail_size;
}

void fs_patches_merge(struct buf *b, struct space_bytes later) {
    for (struct fs_patch patch; fs_patches_next(&later, &patch);) {
        fs_patches_write(b, patch.offset, patch.bytes, patch.size);
    }
}

void fs_patches_cut(struct buf *b, uint32_t end) {
    struct space_bytes rest = fs_bytes_of(b);
    size_t size = 0;
    for (struct fs_patch patch; fs_patches_next(&rest, &patch) && patch.offset < end;) {
        const uint32_t kept = MIN(patch.size, end - patch.offset);
        put_head(b->bytes + size, patch.offset, kept);
        size += FS_PATCH_HEAD + kept;
    }
    b->size = size;
}
