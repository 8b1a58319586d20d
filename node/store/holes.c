#include "node/store/holes_internal.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FREE_LIST 0         /* LMDB's table of free pages: by transaction, a count and the numbers, the highest first */
#define RUNS_MAX 512        /* that are sorted together */
#define PUNCH_PAGES 16      /* what a hole costs, however small it is */
#define META_PAGES 2        /* with which an environment begins */
#define BLOCK UINT64_C(512) /* stat(2) */
#define RESTS 30            /* after everything was looked at in vain */

struct page_run {
    size_t first, count;
};

struct page_runs {
    struct page_run all[RUNS_MAX];
    size_t count;
    size_t pages_left; /* that may be added */
};

uint64_t holes_allocated(MDB_env *env) {
    mdb_filehandle_t fd;
    struct stat st;
    return mdb_env_get_fd(env, &fd) == 0 && fstat(fd, &st) == 0 ? (uint64_t)st.st_blocks * BLOCK : 0;
}

/* A line of LMDB's table of readers: process, thread, and the transaction that is seen, or '-'. */
static int reader(const char *line, void *ctx) {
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

/* Who reads yet sees a state in which pages are in use that were freed since. So may the next opening, if the last
 * commit turns out to be damaged. */
static size_t oldest_seen(MDB_env *env, MDB_txn *txn) {
    size_t oldest = mdb_txn_id(txn) - 1;
    return mdb_reader_list(env, reader, &oldest) < 0 ? 0 : oldest;
}

/* The list has no checksums, and a number that is wrong would make a hole of a page in use. */
static bool is_plausible(MDB_env *env, MDB_val record) {
    const size_t *pages = record.mv_data;
    MDB_envinfo info;
    if (record.mv_size < sizeof(*pages) || pages[0] >= record.mv_size / sizeof(*pages) || mdb_env_info(env, &info)) {
        return false;
    }
    for (size_t i = 1, above = info.me_last_pgno + 1; i <= pages[0]; above = pages[i++]) {
        if (pages[i] >= above || pages[i] < META_PAGES) {
            return false;
        }
    }
    return true;
}

/* Of one record of the list, from h->within on. False: the runs are full before its end. */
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

/* The next free pages that nobody sees. False: there are none behind these. */
static bool gather(struct holes *h, MDB_cursor *cursor, size_t oldest, struct page_runs *runs) {
    size_t freed = h->after + 1;
    MDB_val key = {sizeof(freed), &freed}, pages;
    for (MDB_cursor_op op = MDB_SET_RANGE; mdb_cursor_get(cursor, &key, &pages, op) == 0; op = MDB_NEXT) {
        memcpy(&freed, key.mv_data, sizeof(freed));
        if (freed > oldest) {
            break;
        }
        if (!is_plausible(mdb_txn_env(mdb_cursor_txn(cursor)), pages)) {
            h->damaged = true;
        } else if (!gather_record(h, pages.mv_data, runs)) {
            return true;
        }
        h->after = freed;
        h->within = 0;
    }
    return false;
}

/* What it has cost, in pages. Holes stay in the list, so most runs are holes already: to look at one counts as one. */
static size_t punch(struct holes *h, int fd, struct page_run run, size_t page_size) {
    off_t from = (off_t)(run.first * page_size), end = from + (off_t)(run.count * page_size);
    /* LMDB sets the offset anew before each write. */
    off_t data = h->kind == HOLES_SLOW_SEEK ? from : lseek(fd, from, SEEK_DATA);
    if (data < 0 || data >= end) {
        return 1;
    }
    if (h->kind == HOLES_WHOLE_EXTENTS) {
        extents_note_punch(&h->extents, fd, (uint64_t)data, (uint64_t)end);
    }
    if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, end - from) != 0) {
        return 1;
    }
    return run.count > PUNCH_PAGES ? run.count : PUNCH_PAGES;
}

static int by_first(const void *a, const void *b) {
    const struct page_run *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

/* Each small commit frees a few pages, next to those of the commits around it: together they make one hole. None may be
 * passed over as too few. LMDB takes the pages that have been free for longest, so each commit also fills a part of an
 * old hole, and the file would get all its blocks back. */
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

/* Everything was looked at, or all but what somebody still reads. If nothing came of it, the file system may be one
 * without holes. */
static void pass_over(struct holes *h, bool all) {
    h->rests = all && !h->gained ? RESTS : 0;
    h->after = h->within = 0;
    h->gained = false;
}

bool holes_punch(MDB_env *env, struct holes *h, uint64_t most) {
    MDB_txn *txn;
    MDB_cursor *cursor;
    MDB_stat stat;
    struct page_runs runs;
    mdb_filehandle_t fd;
    if (h->rests > 0) {
        h->rests--;
        return false;
    }
    if (mdb_env_get_fd(env, &fd) != 0 || mdb_env_stat(env, &stat) != 0 || mdb_txn_begin(env, NULL, MDB_RDONLY, &txn)) {
        return false;
    }
    size_t oldest = oldest_seen(env, txn), pages = most / stat.ms_psize + 1;
    uint64_t before = holes_allocated(env);
    bool all = oldest + 1 == mdb_txn_id(txn); /* but for those of the last commit: nobody sees what is free */
    bool more = mdb_cursor_open(txn, FREE_LIST, &cursor) == 0;
    if (more) {
        for (size_t cost = 0; more && cost < pages; cost += punch_all(h, fd, &runs, stat.ms_psize)) {
            runs.count = 0;
            runs.pages_left = pages - cost;
            more = gather(h, cursor, oldest, &runs);
        }
        mdb_cursor_close(cursor);
    }
    mdb_txn_abort(txn);
    h->gained = h->gained || holes_allocated(env) < before;
    if (!more) {
        pass_over(h, all);
    }
    return more;
}

bool holes_free_extents(MDB_env *env, struct holes *h) {
    mdb_filehandle_t fd;
    return mdb_env_get_fd(env, &fd) == 0 && extents_rewrite(&h->extents, fd);
}

enum file_system_holes holes_kind(MDB_env *env) {
    mdb_filehandle_t fd;
    return mdb_env_get_fd(env, &fd) == 0 ? file_system_holes(fd) : HOLES_PLAIN;
}

void holes_release(struct holes *h) {
    extents_release(&h->extents);
}
