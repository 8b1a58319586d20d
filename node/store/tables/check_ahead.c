/* Reads ahead of the check; see check_ahead_internal.h. */
#include "node/store/tables/check_ahead_internal.h"

#include <fcntl.h>
#include <stdlib.h>

#include "crypto/errors.h"
#include "node/store/repair/page_walk_internal.h"
#include "node/store/tables/lmdb_env_internal.h"
#include "node/system/pages.h"

#define SLICE_NS 250000000u    /* a slice holds a read transaction, which keeps freed pages from reuse */
#define DRY_RUN_NS 2000000000u /* likewise; it is enough for several GiB */
#define COLD_READS 256         /* of sys_pages_read_count(), in one slice */
#define QUEUE_PAGES 64         /* More requests at once would delay the reads of clients. */

static const uint8_t *address_of(const struct check_ahead *a, uint64_t page) {
    return a->read.base + page * a->page_size;
}

static bool note_if_absent(void *ctx, uint64_t page, bool recurs) {
    struct check_ahead *a = ctx;
    (void)recurs;
    if (page >= a->page_count || !sys_page_is_absent(address_of(a, page))) {
        return true;
    }
    mark(a->noted, page);
    return false;
}

static bool evict_previous(void *ctx, uint64_t page, bool recurs) {
    struct check_ahead *a = ctx;
    mdb_filehandle_t fd;
    if (a->last_page != 0 && mdb_env_get_fd(a->read.env, &fd) == 0) {
        (void)posix_fadvise(fd, (off_t)(a->last_page * a->page_size), a->page_size, POSIX_FADV_DONTNEED);
    }
    a->last_page = 0;
    if (!recurs && page < a->page_count && is_marked(a->noted, page)) {
        unmark(a->noted, page);
        a->last_page = a->evicts ? page : 0;
    }
    return true;
}

static void read_noted(struct check_ahead *a, struct warmer *warmer) {
    uint64_t count = 0, awaited = 0;
    bool may_read = true;
    for (uint64_t page = 0; page < a->page_count; page++) {
        if (!is_marked(a->noted, page) || !sys_page_is_absent(address_of(a, page))) {
            continue;
        }
        if (!may_read) {
            unmark(a->noted, page); /* The next dry run must fill its smaller share with the nearest keys. */
            continue;
        }
        map_prefetch(&a->read, address_of(a, page), a->page_size);
        count++;
        if (count % QUEUE_PAGES != 0) {
            continue;
        }
        uint8_t byte;
        const uint8_t *copy;
        (void)map_read_into(&a->read, address_of(a, awaited), sizeof(byte), &byte, &copy);
        awaited = page;
        may_read = warm_continues(warmer) && warm_allowed_bytes(count * a->page_size) > 0;
    }
}

/* The pages that the file gains later have just been written, and so are in memory. */
static bool has_bitmap(struct check_ahead *a) {
    MDB_envinfo info;
    if (!a->noted && a->read.base && mdb_env_info(a->read.env, &info) == 0) {
        a->noted = calloc(1, info.me_last_pgno / 8 + 1);
        a->page_count = a->noted ? info.me_last_pgno + 1 : 0;
    }
    return a->noted != NULL;
}

static void read_ahead(struct check_ahead *a, struct warmer *warmer, struct pages_position at) {
    const struct pages_visit visit = {.ctx = a, .page = note_if_absent};
    const struct pages_options dry_run = {
        .visit = &visit, .timeout_ns = DRY_RUN_NS, .reads_max = warm_allowed_bytes(0) / a->page_size};
    (void)lmdb_env_check_slice(a->read.env, &dry_run, &at); /* The check will meet the same faults. */
    a->evicts = !at.done;
    read_noted(a, warmer);
}

int check_ahead_slice(struct check_ahead *a, struct warmer *warmer, struct pages_position *at) {
    const struct pages_visit visit = {.ctx = a, .page = evict_previous};
    const struct pages_options slice = {.visit = &visit, .timeout_ns = SLICE_NS};
    const uint64_t reads_before = sys_pages_read_count();
    TRY(lmdb_env_check_slice(a->read.env, &slice, at));
    const bool was_cold = sys_pages_read_count() >= reads_before + COLD_READS;
    if (warmer && was_cold && !at->done && has_bitmap(a)) {
        read_ahead(a, warmer, *at);
    }
    return 0;
}
