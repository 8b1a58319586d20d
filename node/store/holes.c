#include "node/store/holes_internal.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FREE_LIST 0         /* LMDB's table of free pages: by transaction, a count and the numbers, the highest first */
#define RUN_LEAST 16        /* pages in a row for which a hole is worth its while */
#define BLOCK UINT64_C(512) /* stat(2) */
#define RESTS 30            /* after everything was looked at in vain */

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

/* What it has cost, in bytes. Holes stay in the list, so most runs are holes already: to look at one counts as a page.
 */
static uint64_t punch(int fd, size_t first, size_t count, size_t page) {
    off_t from = (off_t)(first * page), size = (off_t)(count * page);
    if (count < RUN_LEAST) {
        return 0;
    }
    off_t data = lseek(fd, from, SEEK_DATA); /* LMDB sets the offset anew before each write */
    if (data < 0 || data >= from + size || fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, size) != 0) {
        return page;
    }
    return (uint64_t)size;
}

/* Neighbours go together. h->within: where it begins, and has ended; 0: with all of them. */
static uint64_t punch_listed(struct holes *h, int fd, const size_t *pages, size_t page, uint64_t most) {
    uint64_t punched = 0;
    size_t run = 0;
    for (size_t i = h->within + 1; i <= pages[0]; i++) {
        run++;
        if (i == pages[0] || pages[i] != pages[i + 1] + 1) {
            punched += punch(fd, pages[i], run, page);
            run = 0;
            if (punched >= most && i < pages[0]) {
                h->within = i;
                return punched;
            }
        }
    }
    h->within = 0;
    return punched;
}

/* Everything was looked at, or all but what somebody still reads. What is free in short runs only stays so, and need
 * not be looked at again at once. */
static void pass_over(struct holes *h, bool all) {
    *h = (struct holes){.rests = all && !h->gained ? RESTS : 0};
}

bool holes_punch(MDB_env *env, struct holes *h, uint64_t most) {
    MDB_txn *txn;
    MDB_cursor *cursor;
    MDB_stat stat;
    mdb_filehandle_t fd;
    if (h->rests > 0) {
        h->rests--;
        return false;
    }
    if (mdb_env_get_fd(env, &fd) != 0 || mdb_env_stat(env, &stat) != 0 || mdb_txn_begin(env, NULL, MDB_RDONLY, &txn)) {
        return false;
    }
    size_t oldest = oldest_seen(env, txn), next = h->after + 1;
    MDB_val key = {sizeof(next), &next}, pages;
    uint64_t punched = 0, before = holes_allocated(env);
    bool all = oldest + 1 == mdb_txn_id(txn); /* but for those of the last commit: nobody sees what is free */
    int rc = mdb_cursor_open(txn, FREE_LIST, &cursor);
    if (rc == 0) {
        rc = mdb_cursor_get(cursor, &key, &pages, MDB_SET_RANGE);
        while (rc == 0 && punched < most) {
            size_t freed;
            memcpy(&freed, key.mv_data, sizeof(freed));
            if (freed > oldest) {
                rc = MDB_NOTFOUND;
                break;
            }
            punched += punch_listed(h, fd, pages.mv_data, stat.ms_psize, most - punched);
            if (h->within == 0) {
                h->after = freed;
                rc = mdb_cursor_get(cursor, &key, &pages, MDB_NEXT);
            }
        }
        mdb_cursor_close(cursor);
    }
    mdb_txn_abort(txn);
    h->gained = h->gained || holes_allocated(env) < before;
    if (rc != 0) {
        pass_over(h, all);
    }
    return rc == 0;
}
