#include "node/wire/fs_patches.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

/* A merge takes quadratic time. A mount can exceed its own limit when it merges a failed flush with later writes. */
#define VALID_PATCHES_MAX (2 * FS_PATCHES_MAX)

bool fs_patches_valid(struct space_bytes patches) {
    uint64_t least = 0;
    for (size_t at = 0, count = 0; at < patches.size; count++) {
        if (patches.size - at <= FS_PATCH_HEAD || count == VALID_PATCHES_MAX) {
            return false;
        }
        const uint64_t offset = get_u32(patches.bytes + at), size = get_u32(patches.bytes + at + 4);
        at += FS_PATCH_HEAD;
        if (offset < least || size == 0 || offset + size > FS_BLOCK || size > patches.size - at) {
            return false;
        }
        at += size;
        least = offset + size + 1;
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
    for (struct fs_patch p; fs_patches_next(&patches, &p);) {
        count++;
    }
    return count;
}

uint32_t fs_patches_end(struct space_bytes patches) {
    uint32_t end = 0;
    for (struct fs_patch p; fs_patches_next(&patches, &p);) {
        end = p.offset + p.size;
    }
    return end;
}

void fs_patches_read(struct space_bytes patches, uint32_t offset, uint32_t size, uint8_t *out) {
    for (struct fs_patch p; fs_patches_next(&patches, &p) && p.offset < offset + size;) {
        const uint32_t from = MAX(p.offset, offset);
        const uint32_t to = MIN(p.offset + p.size, offset + size);
        if (from < to) {
            memcpy(out + (from - offset), p.bytes + (from - p.offset), to - from);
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
    for (struct fs_patch p; fs_patches_next(&rest, &p) && p.offset <= offset + size;) {
        tail = b->size - rest.size;
        if (p.offset + p.size < offset) {
            head = tail;
            continue;
        }
        first = MIN(p.offset, first);
        end = MAX(p.offset + p.size, end);
        tail -= end - (offset + size);
    }
    const size_t at = head + FS_PATCH_HEAD + (offset - first), tail_size = b->size - tail;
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
    for (struct fs_patch p; fs_patches_next(&later, &p);) {
        fs_patches_write(b, p.offset, p.bytes, p.size);
    }
}

void fs_patches_cut(struct buf *b, uint32_t end) {
    struct space_bytes rest = fs_bytes_of(b);
    size_t size = 0;
    for (struct fs_patch p; fs_patches_next(&rest, &p) && p.offset < end;) {
        const uint32_t kept = MIN(p.size, end - p.offset);
        put_head(b->bytes + size, p.offset, kept);
        size += FS_PATCH_HEAD + kept;
    }
    b->size = size;
}
