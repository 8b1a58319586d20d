/* Cuts content into blocks, and stores, reads and removes them by digest; see blocks.h. */
#include "cli/backup/format/blocks.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define CUT_BITS 17 /* a block has BLOCK_MIN + 2^CUT_BITS bytes on average */
#define DIRECTORY_SIZE (sizeof(ARCHIVE_BLOCKS "/xx"))
#define PATH_SIZE (DIRECTORY_SIZE + HEX_SIZE(DIGEST_SIZE))

static void block_path(const struct digest *digest, char out[PATH_SIZE]) {
    char hex[HEX_SIZE(DIGEST_SIZE)];
    hex_encode(digest->bytes, DIGEST_SIZE, hex);
    (void)snprintf(out, PATH_SIZE, ARCHIVE_BLOCKS "/%.2s/%s", hex, hex);
}

int blocks_open(struct archive *a, const char *path, enum archive_use use) {
    TRY(archive_open(a, path, use));
    return packs_open(a);
}

void blocks_close(struct archive *a) {
    packs_close(a);
    archive_close(a);
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

/* An existing file is compared, not trusted: a power cut may have torn it before its backup was complete. Even a small
 * block is looked for as a file first, because format 1 has no packs. */
int block_store(struct archive *a, const void *bytes, size_t size, struct digest *ret_digest) {
    char path[PATH_SIZE], directory[DIRECTORY_SIZE] = "";
    size_t stored_size = 0;
    digest_of(bytes, size, ret_digest);
    block_path(ret_digest, path);
    char *stored = archive_read(a, path, BLOCK_MAX, &stored_size);
    bool same = stored && stored_size == size && memcmp(stored, bytes, size) == 0;
    free(stored);
    if (same) {
        return CLI_DONE;
    }

    if (size <= PACKED_MAX) {
        return packs_add(a, ret_digest, bytes, size);
    }
    memcpy(directory, path, sizeof(directory) - 1);
    TRY(archive_make_directory(a, directory));
    return archive_write(a, path, bytes, size, false);
}

static void end_block(struct block_writer *w) {
    struct digest digest;
    w->status = block_store(w->archive, w->bytes, w->size, &digest);
    record_append(w->blocks, record_hex(&digest, DIGEST_SIZE));
    w->size = 0;
}

void block_writer_init(struct block_writer *w, struct archive *a, json_t *blocks) {
    *w = (struct block_writer){.archive = a, .blocks = blocks, .bytes = malloc(BLOCK_MAX)};
    CHECK(w->bytes);
}

/* A Gear hash of the last 64 bytes decides where a block ends (Xia et al., FastCDC, USENIX ATC 2016), so an insertion
 * changes only the blocks around it. A change of this function keeps backups readable, but stores all content again. */
static uint64_t roll(uint64_t hash, uint8_t byte) {
    uint64_t gear = (byte + UINT64_C(1)) * UINT64_C(0x9e3779b97f4a7c15);
    return (hash << 1) + (gear ^ gear >> 29) * UINT64_C(0xbf58476d1ce4e5b9);
}

void block_writer_add(struct block_writer *w, const void *bytes, size_t size) {
    const uint8_t *next = bytes;
    while (size > 0 && w->status == CLI_DONE) {
        const size_t filled = w->size;
        const size_t most = MIN(size, BLOCK_MAX - filled);
        uint64_t hash = w->hash;
        size_t count = 0;
        bool cut = false;
        while (count < most && !cut) {
            hash = roll(hash, next[count++]);
            cut = hash >> (64 - CUT_BITS) == 0 && filled + count >= BLOCK_MIN;
        }

        memcpy(w->bytes + filled, next, count);
        w->hash = hash;
        w->size += count;
        next += count;
        size -= count;
        if (cut || w->size == BLOCK_MAX) {
            end_block(w);
        }
    }
}

int block_writer_finish(struct block_writer *w, bool complete) {
    if (complete && w->size > 0 && w->status == CLI_DONE) {
        end_block(w);
    }
    free(w->bytes);
    return w->status;
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

char *block_read(const struct archive *a, const json_t *id, size_t *ret_size, char fault[BLOCK_FAULT_SIZE]) {
    char path[PATH_SIZE], packed_fault[BLOCK_FAULT_SIZE];
    struct digest expected, found;
    if (a->read_block) {
        char *supplied = a->read_block(a->ctx, id, ret_size);
        (void)snprintf(fault, BLOCK_FAULT_SIZE, "%s", supplied ? "" : "chunks: a chunk has become unreadable");
        return supplied;
    }
    if (!record_get_digest(id, &expected)) {
        (void)snprintf(fault, BLOCK_FAULT_SIZE, "the digest of a block is malformed");
        return NULL;
    }
    packed_fault[0] = '\0';
    char *bytes = packs_read(a, &expected, ret_size, packed_fault);
    if (bytes) {
        return bytes;
    }

    block_path(&expected, path);
    bytes = archive_read(a, path, BLOCK_MAX, ret_size);
    if (!bytes && packed_fault[0]) {
        (void)snprintf(fault, BLOCK_FAULT_SIZE, "%s", packed_fault);
        return NULL;
    }
    if (!bytes) {
        (void)snprintf(fault, BLOCK_FAULT_SIZE, "%s: %s", path, errno == ENOENT ? "missing" : strerror(errno));
        return NULL;
    }

    digest_of(bytes, *ret_size, &found);
    if (!digest_equal(&found, &expected)) {
        (void)snprintf(fault, BLOCK_FAULT_SIZE, "%s: corrupt", path);
        free(bytes);
        return NULL;
    }
    return bytes;
}

bool block_measure(const struct archive *a, const json_t *id, bool verify, size_t *ret_size,
                   char fault[BLOCK_FAULT_SIZE]) {
    char path[PATH_SIZE];
    struct digest digest;
    struct stat st;
    if (!verify && record_get_digest(id, &digest)) {
        if (packs_find(a, &digest, ret_size)) {
            return true;
        }
        block_path(&digest, path);
        if (fstatat(a->fd, path, &st, 0) == 0) {
            *ret_size = (size_t)st.st_size;
            return true;
        }
    }
    char *bytes = block_read(a, id, ret_size, fault);
    const bool intact = bytes != NULL;
    free(bytes);
    return intact;
}

bool blocks_are_stored(const struct archive *a, const json_t *blocks, uint64_t size, bool verify) {
    char fault[BLOCK_FAULT_SIZE];
    uint64_t total = 0;
    for (size_t i = 0; i < json_array_size(blocks); i++) {
        size_t block_size = 0;
        if (!block_measure(a, json_array_get(blocks, i), verify, &block_size, fault)) {
            return false;
        }
        total += block_size;
    }
    return total == size;
}

/* ---- the removal of unused blocks ------------------------------------------------------------------------------- */

struct block_sweep {
    block_filter *is_used;
    void *ctx;
};

static int sweep_block(struct archive *a, int directory_fd, const char *name, void *ctx) {
    const struct block_sweep *sweep = ctx;
    struct digest digest;
    if (hex_decode(name, DIGEST_SIZE, digest.bytes) != 0 || sweep->is_used(sweep->ctx, &digest)) {
        return CLI_DONE;
    }
    if (unlinkat(directory_fd, name, 0) != 0) {
        return archive_fail(a, "remove a block from", ARCHIVE_BLOCKS);
    }
    return CLI_DONE;
}

int blocks_sweep(struct archive *a, block_filter *is_used, void *ctx) {
    char directory[DIRECTORY_SIZE];
    for (unsigned first = 0; first <= UINT8_MAX; first++) {
        (void)snprintf(directory, sizeof(directory), ARCHIVE_BLOCKS "/%02x", first);
        TRY(archive_each(a, directory, sweep_block, &(struct block_sweep){is_used, ctx}));
    }
    return packs_sweep(a, is_used, ctx);
}
