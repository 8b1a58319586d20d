/* Turns addresses in LMDB's map into reads of its file. */
#include "node/store/tables/map_read_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/file_read_internal.h"
#include "node/store/tables/heap_internal.h"
#include "node/store/repair/pages_internal.h"
#include "node/store/store_impl.h"
#include "node/system/pages.h"

#define PAGE_KIND_AT 10  /* a page starts with its number (8), padding (2) and its type (2) */
#define PAGE_COUNT_AT 12 /* in an overflow header: the number of pages (4) */
#define PAGE_HEAD 16
#define PAGE_LEAF 0x02
#define PAGE_OVERFLOW 0x04
#define ADVICE_BYTES ((size_t)1 << 20) /* The kernel may ignore the rest of a larger request. */

struct map_loan {
    struct map_loan *next;
    size_t capacity;
    uint8_t bytes[];
};

/*
 * Computes the map's address from the address and number of the page that holds a table's name. This needs a read
 * transaction, because a write transaction copies the pages that it modifies out of the map.
 */
static const uint8_t *find_base(MDB_env *env, MDB_txn *txn) {
    MDB_val value, key = {0};
    MDB_stat stat;
    MDB_dbi main;
    uint64_t number;
    uint16_t kind;
    union {
        const char *in;
        void *out;
    } name = {.in = txn_table_name(0)};
    key = (MDB_val){strlen(name.in), name.out};
    if (mdb_env_stat(env, &stat) != 0) {
        return NULL;
    }
    if (mdb_dbi_open(txn, NULL, 0, &main) != 0) {
        return NULL;
    }
    if (mdb_get(txn, main, &key, &value) != 0) {
        return NULL;
    }

    const uint8_t *at = value.mv_data;
    const uint8_t *page = at - (uintptr_t)at % stat.ms_psize;
    memcpy(&number, page, sizeof(number));
    memcpy(&kind, page + PAGE_KIND_AT, sizeof(kind));
    return kind == PAGE_LEAF ? page - number * stat.ms_psize : NULL;
}

const uint8_t *map_base(MDB_env *env) {
    MDB_txn *txn;
    if (mdb_txn_begin(env, NULL, MDB_RDONLY, &txn) != 0) {
        return NULL;
    }
    const uint8_t *base = find_base(env, txn);
    mdb_txn_abort(txn);
    return base;
}

static int read_file(const struct map_read *r, uint64_t offset, size_t size, uint8_t *out) {
    mdb_filehandle_t fd;
    if (mdb_env_get_fd(r->env, &fd) != 0) {
        return HEAP_ROW_CORRUPT;
    }
    if (!file_read(fd, out, size, offset)) {
        return HEAP_ROW_CORRUPT;
    }
    return 0;
}

static struct map_loan *loan_take(struct map_read *r, size_t size) {
    struct map_loan *loan = r->spare;
    if (loan && loan->capacity >= size) {
        r->spare = NULL;
        return loan;
    }
    loan = malloc(sizeof(*loan) + size);
    if (loan) {
        loan->capacity = size;
    }
    return loan;
}

static bool in_map(const struct map_read *r, const uint8_t *at) {
    MDB_envinfo info;
    return r->base && mdb_env_info(r->env, &info) == 0 && at >= r->base && at < r->base + info.me_mapsize;
}

bool map_is_modified(const struct map_read *r, const void *at) {
    return r->base && !in_map(r, at);
}

/* The advice visits every page, even a cached one. The read of a neighbour may have covered the last page. */
void map_prefetch(const struct map_read *r, const void *at, size_t size) {
    const uint8_t *bytes = at;
    mdb_filehandle_t fd;
    if (size == 0 || !in_map(r, bytes)) {
        return;
    }
    if (sys_page_is_cached(bytes + size - 1) && sys_page_is_cached(bytes + size / 2)) {
        return;
    }
    if (mdb_env_get_fd(r->env, &fd) == 0) {
        (void)posix_fadvise(fd, (off_t)(bytes - r->base), (off_t)size, POSIX_FADV_WILLNEED);
    }
}

void map_prefetch_range(const struct map_read *r, uint64_t start, uint64_t end) {
    for (uint64_t at = start; r->base && at < end; at += ADVICE_BYTES) {
        map_prefetch(r, r->base + at, MIN(ADVICE_BYTES, end - at));
    }
}

/* Only a write of the whole page replaces an unreadable sector. */
static int replace_first_page(const struct map_read *r, uint64_t offset, uint32_t page_size, uint32_t count) {
    const struct page_head head = {.number = offset / page_size, .kind = KIND_OVERFLOW, .u.pages = count};
    mdb_filehandle_t fd;
    TRY(mdb_env_get_fd(r->env, &fd));
    uint8_t *page = calloc(1, page_size);
    if (!page) {
        return ENOMEM;
    }
    memcpy(page, &head, sizeof(head));
    const ssize_t written = pwrite(fd, page, page_size, (off_t)offset);
    free(page);
    return written == (ssize_t)page_size ? 0 : MDB_CORRUPTED;
}

int map_check_run(const struct map_read *r, const void *at, size_t size) {
    uint8_t head[PAGE_HEAD];
    uint64_t number;
    uint32_t count;
    uint16_t kind;
    MDB_stat stat;
    if (!in_map(r, at) || mdb_env_stat(r->env, &stat) != 0) {
        return 0;
    }
    uint64_t offset = (uint64_t)((const uint8_t *)at - r->base) - PAGE_HEAD;
    if (offset % stat.ms_psize != 0) {
        return 0; /* the value is inside a leaf page */
    }

    const uint32_t needed = (uint32_t)((PAGE_HEAD - 1 + size) / stat.ms_psize + 1);
    errno = 0;
    if (read_file(r, offset, sizeof(head), head) != 0) {
        return errno == EIO ? replace_first_page(r, offset, stat.ms_psize, needed) : MDB_CORRUPTED;
    }
    memcpy(&number, head, sizeof(number));
    memcpy(&kind, head + PAGE_KIND_AT, sizeof(kind));
    memcpy(&count, head + PAGE_COUNT_AT, sizeof(count));
    if (count != needed || number != offset / stat.ms_psize || kind != PAGE_OVERFLOW) {
        return MDB_CORRUPTED;
    }
    return 0;
}

int map_read(struct map_read *r, const void *at, size_t size, const uint8_t **ret_bytes) {
    const uint8_t *bytes = at;
    if (!in_map(r, bytes)) {
        *ret_bytes = bytes;
        return 0;
    }
    struct map_loan *loan = loan_take(r, size);
    if (!loan) {
        return ENOMEM;
    }
    loan->next = r->loans;
    r->loans = loan;
    *ret_bytes = loan->bytes;
    return read_file(r, (uint64_t)(bytes - r->base), size, loan->bytes);
}

int map_read_into(const struct map_read *r, const void *at, size_t size, uint8_t *out, const uint8_t **ret_bytes) {
    if (!in_map(r, at)) {
        *ret_bytes = at;
        return 0;
    }
    *ret_bytes = out;
    return read_file(r, (uint64_t)((const uint8_t *)at - r->base), size, out);
}

void map_read_end(struct map_read *r) {
    while (r->loans) {
        struct map_loan *loan = r->loans;
        r->loans = loan->next;
        if (r->spare) {
            free(loan);
        } else {
            r->spare = loan;
        }
    }
}

void map_read_release(struct map_read *r) {
    map_read_end(r);
    free(r->spare);
    r->spare = NULL;
}
