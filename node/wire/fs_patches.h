/* Patches are the known byte ranges of one block of a file. Mounts buffer, nodes send and groups store them in one
 * encoding: for each range its offset (4), its size (4) and its bytes. The ranges ascend, and do not touch. */
#ifndef SHOAL_FS_PATCHES_H
#define SHOAL_FS_PATCHES_H

#include "node/wire/fs.h"

#define FS_PATCH_HEAD 8
#define FS_PATCHES_MAX 1024
#define FS_PATCHES_SIZE_MAX (FS_BLOCK + 2 * FS_PATCHES_MAX * FS_PATCH_HEAD)

struct fs_patch {
    uint32_t offset, size;
    const uint8_t *bytes;
};

/* All other functions need valid patches. */
bool fs_patches_valid(struct space_bytes patches);
/* Takes the first patch from `rest`. Returns false if there is none. */
bool fs_patches_next(struct space_bytes *rest, struct fs_patch *out);
uint32_t fs_patches_count(struct space_bytes patches);
uint32_t fs_patches_end(struct space_bytes patches); /* the offset after the last byte */
/* Copies the bytes that lie in a range to `out`, and leaves the rest of `out` unchanged. */
void fs_patches_read(struct space_bytes patches, uint32_t offset, uint32_t size, uint8_t *out);

/* These two add bytes over the earlier ones. After a failure, which sets the buffer's error, `b` has valid patches. */
void fs_patches_write(struct buf *b, uint32_t offset, const uint8_t *bytes, uint32_t size);
void fs_patches_merge(struct buf *b, struct space_bytes later);
/* Drops the bytes from `end` on. */
void fs_patches_cut(struct buf *b, uint32_t end);

static inline struct space_bytes fs_bytes_of(const struct buf *b) {
    return (struct space_bytes){b->bytes, b->size};
}

#endif
