/* Reads a stored file without downloading the chunks that an old file of the target has. The target is a directory, or
 * a folder of the local swarm.
 *
 * Each run of chunks is a range of one of the two files. A chunk is passed on only after it has matched its digest, so
 * no byte of a wrong old file reaches the new one, not even under its temporary name.
 *
 * An encrypted bucket and a file system list no chunks. An old file then serves only if it has the digest of the whole
 * file, which vouches for the digests of its chunks. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/shoal_storage.h"
#include "cli/term/interrupt.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/system.h"
#include "node/base/file_digest.h"

#define CHUNKS_MAX ((size_t)1 << 20) /* of one file */

_Static_assert(REUSE_SIZE_MIN > INLINE_MAX, "the digest of a reused file covers its chunks");

struct delta_chunk {
    struct shoal_chunk at; /* in the file from which it is read */
    bool is_local;
};

struct delta_reader {
    struct folder_delta *delta;
    struct delta_chunk *chunk, *end;
    size_t filled;   /* bytes of that chunk */
    tree_sink *sink; /* NULL: the chunks get the digests of their content */
    void *ctx;
};

static struct delta_chunk *chunks_of(const struct buf *list) {
    return (void *)list->bytes;
}

static size_t count_of(const struct buf *list) {
    return list->size / sizeof(struct delta_chunk);
}

static struct shoal *source_of(const struct folder_delta *delta) {
    const struct transfer *t = delta->transfer;
    return t->target_side.tree->swarm ? t->source_side.shoal : delta->worker->shoal;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static int end_chunk(struct delta_reader *r) {
    struct shoal_chunk *chunk = &r->chunk->at;
    uint8_t *stored = r->delta->content;
    struct digest digest;
    chunk_header_encode(stored, 0, chunk->size);
    digest_of(stored, CHUNK_HEADER_SIZE + r->filled, &digest);
    r->chunk++;
    r->filled = 0;
    if (!r->sink) {
        memcpy(chunk->digest.bytes, digest.bytes, sizeof(digest.bytes));
        return CLI_DONE;
    }
    if (memcmp(digest.bytes, chunk->digest.bytes, sizeof(digest.bytes)) != 0) {
        return DELTA_UNUSABLE;
    }
    return r->sink(r->ctx, stored + CHUNK_HEADER_SIZE, (size_t)chunk->size);
}

static int take_bytes(struct delta_reader *r, const uint8_t *bytes, size_t size) {
    for (size_t part; size > 0; bytes += part, size -= part) {
        if (r->chunk == r->end) {
            return DELTA_UNUSABLE;
        }
        CHECK(r->chunk->at.size <= CHUNK_PLAIN_MAX);
        part = (size_t)MIN(size, r->chunk->at.size - r->filled);
        memcpy(r->delta->content + CHUNK_HEADER_SIZE + r->filled, bytes, part);
        r->filled += part;
        if (r->filled == r->chunk->at.size) {
            TRY(end_chunk(r));
        }
    }
    return CLI_DONE;
}

static int read_from_disk(struct delta_reader *r, uint64_t offset, uint64_t length) {
    const struct folder_delta *delta = r->delta;
    for (const uint64_t end = offset + length; offset < end;) {
        const ssize_t got =
            pread(delta->old_fd, delta->worker->block, (size_t)MIN(end - offset, UPLOAD_BLOCK), (off_t)offset);
        if (got <= 0 || interrupt_came(delta->transfer->interrupt_fd)) {
            return DELTA_UNUSABLE;
        }
        TRY(take_bytes(r, delta->worker->block, (size_t)got));
        offset += (uint64_t)got;
    }
    return CLI_DONE;
}

static int read_from_get(struct delta_reader *r, struct shoal_op *get) {
    const bool is_local = r->chunk->is_local;
    const uint8_t *bytes;
    size_t size;
    int rc;
    while ((rc = shoal_read(get, &bytes, &size)) == 0) {
        r->delta->downloaded += is_local ? 0 : size;
        TRY(take_bytes(r, bytes, size));
    }

    if (rc == SHOAL_DONE) {
        return r->chunk == r->end ? CLI_DONE : DELTA_UNUSABLE;
    }
    /* An unreadable old copy must not prevent its replacement (I18). Nothing pins the source between two runs. */
    if (is_local || rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_STALE) {
        return DELTA_UNUSABLE;
    }
    return transfer_report(r->delta->transfer, get, rc);
}

static int read_run(struct delta_reader *r, uint64_t length) {
    const struct folder_delta *delta = r->delta;
    const struct delta_chunk *first = r->chunk;
    if (first->is_local && delta->old_fd >= 0) {
        return read_from_disk(r, first->at.offset, length);
    }
    const struct tree_entry *file = first->is_local ? delta->old : delta->entry;
    struct shoal_op *get = shoal_get(
        first->is_local ? delta->transfer->target_side.shoal : source_of(delta), file->name,
        SHOAL_OPTIONS(shoal_get_options, .version = file->version, .offset = first->at.offset, .length = length));
    const int exit_code = read_from_get(r, get);
    shoal_op_free(get);
    return exit_code;
}

static int read_chunks(struct folder_delta *delta, struct buf *list, tree_sink *sink, void *ctx) {
    struct delta_chunk *next = chunks_of(list) + delta->resumed, *end = chunks_of(list) + count_of(list);
    while (next < end) {
        struct delta_chunk *first = next;
        uint64_t length = 0;
        for (; next < end && next->is_local == first->is_local && next->at.offset == first->at.offset + length;
             next++) {
            length += next->at.size;
        }
        TRY(read_run(&(struct delta_reader){.delta = delta, .chunk = first, .end = next, .sink = sink, .ctx = ctx},
                     length));
    }
    return CLI_DONE;
}

void folder_delta_resume(struct folder_delta *delta, int fd, tree_sink *sink, void *ctx) {
    struct folder_delta start = *delta;
    start.old_fd = fd;
    for (uint64_t offset = 0; delta->resumed < count_of(&delta->chunks); delta->resumed++) {
        struct delta_chunk *chunk = &chunks_of(&delta->chunks)[delta->resumed];
        struct delta_reader r = {.delta = &start, .chunk = chunk, .end = chunk + 1, .sink = sink, .ctx = ctx};
        if (read_from_disk(&r, offset, chunk->at.size) != CLI_DONE) {
            return;
        }
        offset += chunk->at.size;
    }
}

int folder_delta_read(void *folder_delta, tree_sink *sink, void *ctx) {
    struct folder_delta *delta = folder_delta;
    return read_chunks(delta, &delta->chunks, sink, ctx);
}

/* ---- planning ---------------------------------------------------------------------------------------------------- */

static bool list_chunks(struct shoal *shoal, const struct tree_entry *entry, struct buf *out) {
    uint64_t offset = 0;
    while (offset < entry->size) {
        const struct shoal_chunk *chunk;
        struct shoal_op *op = shoal_chunk_list(shoal, entry->name, &entry->version, offset);
        int rc;
        while ((rc = shoal_chunk_next(op, &chunk)) == 0 && chunk->offset == offset) {
            buf_append(out, &(struct delta_chunk){.at = *chunk}, sizeof(struct delta_chunk));
            offset += chunk->size;
        }
        shoal_op_free(op);
        if (rc != SHOAL_DONE || out->error) {
            return false;
        }
    }
    return offset == entry->size;
}

static int compare_digests(const void *a, const void *b) {
    const struct delta_chunk *x = a, *y = b;
    return memcmp(&x->at.digest, &y->at.digest, sizeof(x->at.digest));
}

/* Returns whether the two have any chunk in common. */
static bool match_chunks(struct buf *wanted, struct buf *old) {
    bool has_match = false;
    qsort(old->bytes, count_of(old), sizeof(struct delta_chunk), compare_digests);
    for (size_t i = 0; i < count_of(wanted); i++) {
        struct delta_chunk *chunk = &chunks_of(wanted)[i];
        const struct delta_chunk *found = bsearch(chunk, old->bytes, count_of(old), sizeof(*chunk), compare_digests);
        if (found) {
            chunk->at.offset = found->at.offset;
            chunk->is_local = has_match = true;
        }
    }
    return has_match;
}

/* Cuts the old file as a put would, and reads it. One of equal size is cut like the source, which may be composed. */
static bool hash_old(struct folder_delta *delta, struct buf *out) {
    const uint64_t size = delta->old->size;
    const bool follows_source = size == delta->entry->size && delta->chunks.size > 0;
    struct delta_chunk chunk = {.is_local = true};
    buf_clear(out);
    for (size_t i = 0; chunk.at.offset < size; i++, chunk.at.offset += chunk.at.size) {
        chunk.at.size =
            follows_source ? chunks_of(&delta->chunks)[i].at.size : MIN(size - chunk.at.offset, CHUNK_PLAIN_MAX);
        buf_append(out, &chunk, sizeof(chunk));
    }
    return !out->error && read_chunks(delta, out, NULL, NULL) == CLI_DONE;
}

static bool find_old_chunks(struct folder_delta *delta, struct buf *out) {
    const struct tree_side *target = &delta->transfer->target_side;
    if (!target->tree->swarm) {
        folder_delta_close_old(delta);
        delta->old_fd = safe_open(target->root, delta->old->path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
        return delta->old_fd >= 0 && hash_old(delta, out);
    }
    return (!target->tree->is_sealed && list_chunks(target->shoal, delta->old, out)) || hash_old(delta, out);
}

static bool has_digest(const struct buf *list, const struct shoal_digest *expected) {
    struct file_sections sections = {0};
    struct digest digest;
    for (size_t i = 0; i < count_of(list); i++) {
        struct chunk_ref ref = {.size = chunks_of(list)[i].at.size};
        memcpy(ref.digest.bytes, chunks_of(list)[i].at.digest.bytes, sizeof(ref.digest.bytes));
        CHECK(file_sections_add(&sections, &ref) == 0);
    }
    file_sections_end(&sections, &digest);
    file_sections_release(&sections);
    return memcmp(digest.bytes, expected->bytes, sizeof(digest.bytes)) == 0;
}

static bool match_old(struct folder_delta *delta, bool has_list) {
    struct buf old;
    buf_init(&old, delta->chunks.limit);
    if (!has_list) {
        buf_clear(&delta->chunks);
    }
    const bool is_read = find_old_chunks(delta, &old);
    if (!has_list && is_read && has_digest(&old, &delta->stored->digest)) {
        buf_append(&delta->chunks, old.bytes, old.size);
    }
    const bool has_match = is_read && !delta->chunks.error && match_chunks(&delta->chunks, &old);
    buf_release(&old);
    return has_match;
}

/* A stat needs the rights of a get. It must find the version that a get would, so that a file which was removed or made
 * private since the listing does not appear as it was. */
static bool describe(struct folder_delta *delta) {
    const struct tree_entry *entry = delta->entry;
    const bool is_current = delta->transfer->options->at_ms == LISTING_NOW;
    delta->stat = shoal_stat(source_of(delta), entry->name, is_current ? NULL : &entry->version);
    if (shoal_file_info(delta->stat, &delta->stored) != 0) {
        return false;
    }
    const struct shoal_file *stored = delta->stored;
    return !stored->has_sse && stored->size == entry->size &&
           memcmp(&stored->version, &entry->version, sizeof(entry->version)) == 0;
}

bool folder_delta_applies(const struct transfer *t) {
    if (!t->source_side.tree->swarm) {
        return false;
    }
    if (!t->target_side.tree->swarm) {
        return true;
    }
    return shoal_is_remote(t->source_side.shoal) && !shoal_is_remote(t->target_side.shoal);
}

bool folder_delta_plan(struct folder_delta *delta, struct transfer *t, struct pool_worker *worker,
                       const struct tree_entry *entry, const struct reuse_candidates *candidates) {
    *delta = (struct folder_delta){.transfer = t, .worker = worker, .entry = entry, .old_fd = -1};
    buf_init(&delta->chunks, CHUNKS_MAX * sizeof(struct delta_chunk));
    const bool has_content = candidates->count > 0 || candidates->has_start;
    if (!has_content || !folder_delta_applies(t) || !describe(delta)) {
        return false;
    }
    delta->content = malloc(CHUNK_STORED_MAX);
    CHECK(delta->content);

    /* A request for the list would reveal the plain name of an encrypted file. */
    const bool has_list = !delta->stored->is_sealed && list_chunks(source_of(delta), entry, &delta->chunks);
    for (size_t i = 0; i < candidates->count; i++) {
        delta->old = candidates->files[i];
        const bool may_match = has_list || (delta->old->size == entry->size && !delta->stored->composed);
        if (may_match && match_old(delta, has_list)) {
            return true;
        }
    }
    return has_list && candidates->has_start;
}

void folder_delta_close_old(struct folder_delta *delta) {
    sys_close(delta->old_fd);
    delta->old_fd = -1;
}

void folder_delta_release(struct folder_delta *delta) {
    shoal_op_free(delta->stat);
    folder_delta_close_old(delta);
    buf_release(&delta->chunks);
    free(delta->content);
}
