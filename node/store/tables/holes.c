/* Walks LMDB's free list in steps, and punches holes into the pages that no reader sees. */
#include "node/store/tables/holes_internal.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/system/disk.h"

#define FREE_LIST 0         /* LMDB's free list: transaction id -> a count, then page numbers in descending order */
#define RUNS_MAX 512        /* runs that are sorted and merged together */
#define PUNCH_PAGES 16      /* minimum cost of punching a hole, in pages */
#define META_PAGES 2        /* at the start of the file */
#define BLOCK UINT64_C(512) /* unit of st_blocks */
#define PINNED_TXNS 2       /* a reader that is more commits behind is a long one */
#define RESTS 30            /* calls to skip after a pass that released nothing */

struct page_run {
    size_t first, count;
};

struct page_runs {
    struct page_run all[RUNS_MAX];
    size_t count;
    size_t pages_left; /* pages that may still be added */
};

uint64_t holes_allocated(MDB_env *env) {
    mdb_filehandle_t fd;
    struct stat st;
    if (mdb_env_get_fd(env, &fd) != 0 || fstat(fd, &st) != 0) {
        return 0;
    }
    return (uint64_t)st.st_blocks * BLOCK;
}

/* Parses a line of mdb_reader_list(): process, thread, and the reader's transaction id or '-'. */
static int note_reader(const char *line, void *ctx) {
    size_t *oldest = ctx;
    const char *last = strrchr(line, ' ');
    char *end;
    if (!last || line[0] != ' ' || last[1] == '-') {
        return 0;
    }
    size_t seen = strtoull(last + 1, &end, 10);
    if (end > last + 1 && seen < *oldest) {
        *oldest = seen;
    }
    return 0;
}

/*
 * Returns the oldest transaction whose state must stay intact. An open reader still uses pages that were freed later.
 * So does the next opening if the last commit turns out to be corrupt, so the commit before it is kept too.
 */
static size_t oldest_seen(MDB_env *env, MDB_txn *txn) {
    size_t oldest = mdb_txn_id(txn) - 1;
    if (mdb_reader_list(env, note_reader, &oldest) < 0) {
        return 0;
    }
    return oldest;
}

bool holes_are_pinned(MDB_env *env) {
    MDB_envinfo info;
    size_t oldest = SIZE_MAX - PINNED_TXNS;
    if (mdb_env_info(env, &info) != 0 || mdb_reader_list(env, note_reader, &oldest) < 0) {
        return true;
    }
    return oldest + PINNED_TXNS < info.me_last_txnid;
}

/* The free list has no checksums, and a wrong number would punch a hole into a page in use. */
static bool is_plausible(MDB_env *env, MDB_val record) {
    const size_t *pages = record.mv_data;
    const size_t words = record.mv_size / sizeof(*pages);
    MDB_envinfo info;
    if (words == 0 || pages[0] >= words) {
        return false;
    }
    if (mdb_env_info(env, &info) != 0) {
        return false;
    }

    size_t previous = info.me_last_pgno + 1;
    for (size_t i = 1; i <= pages[0]; i++) {
        if (pages[i] >= previous || pages[i] < META_PAGES) {
            return false;
        }
        previous = pages[i];
    }
    return true;
}

/* Adds the pages of one free list record, from h->within on. Returns false if `runs` fills up first. */
static bool gather_record(struct holes *h, const size_t *pages, struct page_runs *runs) {
    for (; h->within < pages[0]; h->within++, runs->pages_left--) {
        size_t page = pages[h->within + 1];
        if (runs->pages_left == 0 || runs->count == RUNS_MAX) {
            return false;
        }
        if (runs->count == 0 || runs->all[runs->count - 1].first != page + 1) {
            runs->all[runs->count++].count = 0;
        }
        runs->all[runs->count - 1].first = page;
        runs->all[runs->count - 1].count++;
    }
    return true;
}

/* Collects the next free pages that no reader sees. Returns false if there are no more after these. */
static bool gather(struct holes *h, MDB_cursor *cursor, size_t oldest, struct page_runs *runs) {
    size_t freed = h->after + 1;
    MDB_val key = {sizeof(freed), &freed}, pages;
    for (MDB_cursor_op op = MDB_SET_RANGE; mdb_cursor_get(cursor, &key, &pages, op) == 0; op = MDB_NEXT) {
        memcpy(&freed, key.mv_data, sizeof(freed));
        if (freed > oldest) {
            break;
        }
        if (!is_plausible(mdb_txn_env(mdb_cursor_txn(cursor)), pages)) {
            h->corrupt = true;
        } else if (!gather_record(h, pages.mv_data, runs)) {
            return true;
        }
        h->after = freed;
        h->within = 0;
    }
    return false;
}

/* Punches one run and returns the cost in pages. Checking a run that is a hole already costs 1. */
static size_t punch(struct holes *h, int fd, struct page_run run, size_t page_size) {
    off_t from = (off_t)(run.first * page_size), end = from + (off_t)(run.count * page_size);
    off_t data = from;
    if (h->kind != HOLES_SLOW_SEEK) {
        /* Moving the file offset is safe, because LMDB sets it before each write. */
        data = lseek(fd, from, SEEK_DATA);
    }
    if (data < 0 || data >= end) {
        return 1;
    }

    if (h->kind == HOLES_WHOLE_EXTENTS) {
        extents_note_punch(&h->extents, fd, (uint64_t)data, (uint64_t)end);
    }
    if (!sys_punch_hole(fd, from, end - from)) {
        return 1;
    }
    return MAX(run.count, PUNCH_PAGES);
}

static int by_first(const void *a, const void *b) {
    const struct page_run *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

/*
 * Merges adjacent runs and punches them. A small commit frees a few pages next to those of neighbouring commits. Even
 * the smallest run must be punched: LMDB reuses the pages that have been free for longest, so each commit fills part of
 * an old hole, and the file would otherwise regain all its blocks.
 */
static size_t punch_all(struct holes *h, int fd, struct page_runs *runs, size_t page_size) {
    size_t cost = 0;
    qsort(runs->all, runs->count, sizeof(runs->all[0]), by_first);
    for (size_t i = 0; i < runs->count;) {
        struct page_run run = runs->all[i++];
        while (i < runs->count && runs->all[i].first == run.first + run.count) {
            run.count += runs->all[i++].count;
        }
        cost += punch(h, fd, run, page_size);
    }
    return cost;
}

/*
 * Returns true if the pass must continue from the start of the list. If it covered all free pages and released nothing,
 * the file system may not support holes, so the next one waits.
 */
static bool end_pass(struct holes *h, uint64_t left_bytes, bool all) {
    const bool was_partial = h->is_partial;
    h->is_partial = h->released_bytes > left_bytes;
    h->within = 0;
    if (!h->is_partial) {
        h->after = 0;
    }
    if (was_partial && !h->is_partial) {
        return true;
    }
    h->rests = all && h->released_bytes == 0 ? RESTS : 0;
    h->released_bytes = 0;
    return false;
}

bool holes_punch(MDB_env *env, struct holes *h, uint64_t spare_bytes, uint64_t wanted_bytes) {
    MDB_txn *txn;
    MDB_cursor *cursor;
    MDB_stat stat;
    struct page_runs runs;
    mdb_filehandle_t fd;
    if (h->rests > 0) {
        h->rests--;
        return false;
    }
    if (mdb_env_get_fd(env, &fd) != 0 || mdb_env_stat(env, &stat) != 0) {
        return false;
    }
    if (mdb_txn_begin(env, NULL, MDB_RDONLY, &txn) != 0) {
        return false;
    }

    size_t oldest = oldest_seen(env, txn), pages = wanted_bytes / stat.ms_psize + 1;
    uint64_t before = holes_allocated(env);
    bool all = oldest + 1 == mdb_txn_id(txn); /* no reader holds back free pages */
    bool more = mdb_cursor_open(txn, FREE_LIST, &cursor) == 0;
    if (more) {
        size_t cost = 0;
        while (more && cost < pages) {
            runs.count = 0;
            runs.pages_left = pages - cost;
            more = gather(h, cursor, oldest, &runs);
            cost += punch_all(h, fd, &runs, stat.ms_psize);
        }
        mdb_cursor_close(cursor);
    }
    mdb_txn_abort(txn);

    const uint64_t after = holes_allocated(env);
    const uint64_t released = before - MIN(after, before);
    h->released_bytes += released;
    if (more) {
        return true;
    }
    return end_pass(h, spare_bytes - MIN(released, spare_bytes), all);
}

bool holes_free_extents(MDB_env *env, struct holes *h) {
    mdb_filehandle_t fd;
    if (mdb_env_get_fd(env, &fd) != 0) {
        return false;
    }
    return extents_rewrite(&h->extents, fd);
}

enum file_system_holes holes_kind(MDB_env *env) {
    mdb_filehandle_t fd;
    if (mdb_env_get_fd(env, &fd) == 0) {
        return file_system_holes(fd);
    }
    return HOLES_PLAIN;
}

void holes_release(struct holes *h) {
    extents_release(&h->extents);
}
