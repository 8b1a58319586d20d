/* Opens and reads a file of any kind of tree. */
#include "cli/tree/copy/kind.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define ZEROS_SIZE 16384

struct hole_filler {
    tree_sink *sink;
    void *ctx;
};

int tree_file_open(struct tree_file *file) {
    buf_init(&file->space, SHOAL_ATTRIBUTES_MAX);
    file->upload = (struct upload){.progress = &file->side->transfer->progress, .block = file->worker->block, .fd = -1};
    return file->side->tree->kind->open(file);
}

static int fill_holes(void *ctx, const uint8_t *bytes, size_t size) {
    static const uint8_t zeros[ZEROS_SIZE];
    const struct hole_filler *filler = ctx;
    if (bytes) {
        return filler->sink(filler->ctx, bytes, size);
    }
    for (size_t part; size > 0; size -= part) {
        part = MIN(size, sizeof(zeros));
        TRY(filler->sink(filler->ctx, zeros, part));
    }
    return CLI_DONE;
}

int tree_file_read(struct tree_file *file, tree_sink *sink, void *ctx) {
    return file->side->tree->kind->read(file, fill_holes, &(struct hole_filler){sink, ctx});
}

static int hash_bytes(void *hasher, const uint8_t *bytes, size_t size) {
    shoal_hasher_add(hasher, bytes, size);
    return CLI_DONE;
}

int tree_file_digest(struct tree_file *file, struct shoal_digest *out) {
    if (file->has_plain_digest) {
        memcpy(out->bytes, file->entry->digest.bytes, sizeof(out->bytes));
        return CLI_DONE;
    }
    struct shoal_hasher *hasher = shoal_hasher_new();
    CHECK(hasher);
    const int exit_code = tree_file_read(file, hash_bytes, hasher);
    CHECK(shoal_hasher_finish(hasher, out) == 0);
    return exit_code;
}

void tree_file_close(struct tree_file *file) {
    metadata_release(&file->metadata);
    shoal_op_free(file->op);
    buf_release(&file->space);
    upload_close(&file->upload);
    free(file->ctx);
}
