/* The content that uploads hold back: a head in memory, and the rest in pages of a shared temporary file. */
#include "cli/lib/core/link/stash_internal.h"

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define PAGE_BYTES ((size_t)64 * 1024)
#define PAGES_MAX UINT32_MAX
/* Limits the head if the temporary file is unusable. An upload that has a stream holds back less, so it still works. */
#define HEAD_MAX ((size_t)5 * 1024 * 1024)

void put_stashes_init(struct put_stashes *all, const struct client_spool *spool) {
    *all = (struct put_stashes){.spool = *spool};
    buf_init(&all->free_pages, SIZE_MAX);
    buf_init(&all->page, PAGE_BYTES);
}

void put_stash_init(struct put_stash *b, struct put_stashes *all, bool may_spill) {
    *b = (struct put_stash){.all = all, .may_spill = may_spill && all->spool.write != NULL};
    buf_init(&b->head, SIZE_MAX);
    buf_init(&b->pages, SIZE_MAX);
}

/* ---- pages ------------------------------------------------------------------------------------------------------ */

static int add_page(struct put_stash *b) {
    struct put_stashes *all = b->all;
    if (all->used_pages == PAGES_MAX) {
        return ERR_IO;
    }
    uint8_t *number = buf_extend(&b->pages, sizeof(uint32_t));
    if (!number) {
        return ERR_NOMEM;
    }

    all->used_pages++;
    if (all->free_pages.size == 0) {
        put_u32(number, all->page_count++);
        return 0;
    }
    all->free_pages.size -= sizeof(uint32_t);
    put_u32(number, get_u32(all->free_pages.bytes + all->free_pages.size));
    return 0;
}

/* Without memory for the free list, the pages stay unused until the file is discarded. */
static void release_pages(struct put_stash *b) {
    struct put_stashes *all = b->all;
    const size_t count = b->pages.size / sizeof(uint32_t);
    CHECK(count <= all->used_pages);
    all->used_pages -= (uint32_t)count;
    buf_append(&all->free_pages, b->pages.bytes, b->pages.size);
    buf_release(&b->pages);
    b->size = b->head.size;
    if (count > 0 && all->used_pages == 0) {
        all->spool.discard(all->spool.ctx);
        all->page_count = 0;
        buf_release(&all->free_pages);
        buf_release(&all->page);
    }
}

static uint64_t file_offset(const struct put_stash *b, uint64_t offset) {
    const uint64_t spilled = offset - b->head.size;
    const uint64_t at = spilled / PAGE_BYTES * sizeof(uint32_t);
    CHECK(offset >= b->head.size && at < b->pages.size);
    return (uint64_t)get_u32(b->pages.bytes + at) * PAGE_BYTES + spilled % PAGE_BYTES;
}

static size_t rest_of_page(const struct put_stash *b, uint64_t offset) {
    return PAGE_BYTES - (offset - b->head.size) % PAGE_BYTES;
}

/* ---- content ---------------------------------------------------------------------------------------------------- */

static int append_to_file(struct put_stash *b, const uint8_t *bytes, size_t size) {
    const struct client_spool *spool = &b->all->spool;
    while (size > 0) {
        const size_t rest = rest_of_page(b, b->size);
        const size_t part = MIN(size, rest);
        if (rest == PAGE_BYTES) {
            TRY(add_page(b));
        }
        if (!spool->write(spool->ctx, file_offset(b, b->size), bytes, part)) {
            return ERR_IO;
        }
        b->size += part;
        bytes += part;
        size -= part;
    }
    return 0;
}

static int append_to_head(struct put_stash *b, const uint8_t *bytes, size_t size) {
    CHECK(b->pages.size == 0);
    buf_append(&b->head, bytes, size);
    if (b->head.error) {
        return ERR_NOMEM;
    }
    b->size += size;
    b->all->memory_bytes += size;
    return 0;
}

int put_stash_append(struct put_stash *b, const uint8_t *bytes, size_t size) {
    if (b->pages.size > 0) {
        return append_to_file(b, bytes, size);
    }
    if (!b->may_spill || b->all->memory_bytes + size <= STASHES_MEMORY_MAX) {
        return append_to_head(b, bytes, size);
    }
    const int rc = append_to_file(b, bytes, size);
    if (rc != ERR_IO || b->head.size + size > HEAD_MAX) {
        return rc;
    }

    /* The temporary file is unusable, but this much still fits in memory. */
    release_pages(b);
    return append_to_head(b, bytes, size);
}

int put_stash_read(struct put_stash *b, uint64_t offset, const uint8_t **ret_bytes, size_t *ret_size) {
    struct put_stashes *all = b->all;
    CHECK(offset < b->size);
    if (offset < b->head.size) {
        *ret_bytes = b->head.bytes + offset;
        *ret_size = b->head.size - offset;
        return 0;
    }

    const size_t rest = rest_of_page(b, offset);
    const size_t size = MIN(b->size - offset, rest);
    buf_clear(&all->page);
    uint8_t *bytes = buf_extend(&all->page, size);
    if (!bytes) {
        return ERR_NOMEM;
    }
    if (!all->spool.read(all->spool.ctx, file_offset(b, offset), bytes, size)) {
        return ERR_IO;
    }
    *ret_bytes = bytes;
    *ret_size = size;
    return 0;
}

void put_stash_release(struct put_stash *b) {
    CHECK(b->head.size <= b->all->memory_bytes);
    b->all->memory_bytes -= b->head.size;
    buf_release(&b->head);
    release_pages(b);
}
