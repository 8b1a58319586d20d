/* The LMDB implementation of a store. Each table is a named database of one environment. */
#include "node/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/disk_budget.h"
#include "node/store/file_system.h"
#include "node/store/format.h"
#include "node/store/tables/headroom_internal.h"
#include "node/store/tables/heads_internal.h"
#include "node/store/tables/heap_internal.h"
#include "node/store/tables/holes_internal.h"
#include "node/store/in_place_internal.h"
#include "node/store/tables/lmdb_env_internal.h"
#include "node/store/tables/map_read_internal.h"
#include "node/store/open_retry_internal.h"
#include "node/store/tables/store_lmdb_internal.h"
#include "node/system/libc.h"

#define RESTED_SLICES 4                     /* of the background check after a clean close */
#define UNPIN_MIN ((uint64_t)256 << 10)     /* less spare space is not worth a commit */
#define HEADS_SPACE_MIN ((uint64_t)4 << 20) /* of allowed waste, which is a share of the free space */
#define HEADS_SPACE_SHARE 128               /* of the heap, likewise; free space of a quarter of its size remains */

/* ---- sizes ---- */

uint64_t lmdb_file_bytes(const struct lmdb_store *s) {
    MDB_envinfo info;
    MDB_stat stat;
    CHECK(mdb_env_info(s->env, &info) == 0 && mdb_env_stat(s->env, &stat) == 0);
    return (uint64_t)(info.me_last_pgno + 1) * stat.ms_psize;
}

static uint64_t stat_bytes(const MDB_stat *stat) {
    return (stat->ms_branch_pages + stat->ms_leaf_pages + stat->ms_overflow_pages) * (uint64_t)stat->ms_psize;
}

/* Sums the pages of all tables. Free pages do not count, because later transactions reuse them. */
static bool measure_used(const struct lmdb_store *s, uint64_t *ret_used) {
    MDB_txn *txn;
    MDB_stat stat;
    uint64_t used = 0;
    if (mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn) != 0) {
        return false;
    }
    for (size_t i = 0; i < TABLE_COUNT; i++) {
        if (mdb_stat(txn, s->tables[i], &stat) == 0) {
            used += stat_bytes(&stat);
        }
    }
    const MDB_dbi heap[] = {s->heap.segments, s->heap.usage};
    for (size_t i = 0; i < HEAP_DBS; i++) {
        if (mdb_stat(txn, heap[i], &stat) == 0) {
            used += stat_bytes(&stat);
        }
    }
    mdb_txn_abort(txn);
    *ret_used = used;
    return true;
}

static uint64_t lmdb_store_used_bytes(const struct store *base) {
    uint64_t used;
    if (!measure_used((const struct lmdb_store *)base, &used)) {
        return 0;
    }
    return used;
}

/*
 * The few pages of the free list and the table directory count as spare. Holes do not, because they are already part of
 * the file system's free space.
 */
static uint64_t lmdb_store_spare_bytes(const struct store *base) {
    const struct lmdb_store *s = (const struct lmdb_store *)base;
    uint64_t used, file = lmdb_file_bytes(s), held = holes_allocated(s->env),
                   ahead = headroom_bytes(&s->headroom, file);
    held -= MIN(ahead, held);
    file = MIN(held, file);
    if (!measure_used(s, &used) || file <= used) {
        return 0;
    }
    return file - used;
}

/*
 * A reader that was killed, such as mdb_dump, keeps its slot, and with it every page that was freed since. No hole is
 * punched while the free list may still turn out to name pages that are in use.
 */
bool store_lmdb_return_space(struct store *base, struct holes *holes, bool all) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    uint64_t used, spare = lmdb_store_spare_bytes(base);
    (void)mdb_reader_check(s->env, NULL);
    if (atomic_load(&s->checking) || !measure_used(s, &used)) {
        return false;
    }

    uint64_t bytes = disk_budget_to_return(used, spare, all);
    holes->kind = s->holes.kind;
    if (all) {
        holes->rests = 0;
    } else if (holes->kind == HOLES_WHOLE_EXTENTS) {
        bytes = disk_budget_to_return_cow(used, spare);
    }

    bool corrupt = holes->corrupt;
    bool more = false;
    if (bytes > 0) {
        more = holes_punch(s->env, holes, spare, bytes);
    }
    if (holes->corrupt && !corrupt) {
        lmdb_env_suspect(s->path);
    }
    if (more) {
        return true;
    }
    return holes_free_extents(s->env, holes);
}

static bool lmdb_store_give_back(struct store *base, bool all) {
    return store_lmdb_return_space(base, &((struct lmdb_store *)base)->holes, all);
}

/* Commits a transaction, or aborts it if its write has returned the LMDB error `rc`. */
static int finish_write(struct txn *txn, int rc) {
    if (rc != 0) {
        store_abort(txn);
        return lmdb_env_error(rc);
    }
    return store_commit(txn);
}

int store_lmdb_unpin(struct store *base) {
    struct txn *txn;
    TRY(lmdb_store_begin(base, true, &txn));
    return finish_write(txn, lmdb_txn_unpin(txn));
}

/* Heads are optional and permanent, so those of older rows must leave space for new data (I21). */
static bool heads_fit(const struct lmdb_store *s, uint64_t allowed_bytes) {
    return allowed_bytes >= HEADS_SPACE_MIN + s->heap.live / HEADS_SPACE_SHARE;
}

/* While freed pages cannot be returned, a step would only take more space. */
static int lmdb_store_reclaim(struct store *base, uint64_t allowed_bytes, uint64_t step_bytes) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    struct txn *txn = NULL;
    const bool compacts = heap_has_garbage(&s->heap, allowed_bytes);
    const bool unpins = !s->unpinned && lmdb_store_spare_bytes(base) > allowed_bytes + UNPIN_MIN;
    const bool adds_heads = atomic_load(&s->allows_heads) && !s->has_all_heads && heads_fit(s, allowed_bytes);
    bool has_all_heads = s->has_all_heads;
    if (!compacts && !unpins && !adds_heads) {
        return 0;
    }
    if (atomic_load(&s->checking) || holes_are_pinned(s->env)) {
        return 0;
    }

    TRY(lmdb_store_begin(base, true, &txn));
    int rc;
    if (compacts) {
        rc = lmdb_txn_compact(txn, step_bytes);
    } else if (adds_heads) {
        rc = lmdb_txn_add_heads(txn, &has_all_heads);
    } else {
        rc = lmdb_txn_unpin(txn);
    }
    TRY(finish_write(txn, rc));
    s->unpinned = !compacts && !adds_heads;
    s->has_all_heads = has_all_heads;
    return 1;
}

/* ---- opening and closing ---- */

static struct lmdb_store *lmdb_store_new(const struct store_ops *ops) {
    struct lmdb_store *s = calloc(1, sizeof(*s));
    if (!s) {
        return NULL;
    }
    s->base.ops = ops;
    s->lock_fd = -1;
    CHECK(pthread_mutex_init(&s->list_mutex, NULL) == 0);
    return s;
}

static void lmdb_store_close(struct store *base) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    if (s->env) {
        mdb_env_close(s->env);
    }
    if (atomic_load(&s->is_provisional)) {
        lmdb_env_discard_copy(s->path);
    }
    holes_release(&s->holes);
    free(s->ahead.noted);
    if (s->limited) {
        lmdb_env_mark_clean(s->path, s->rested || !atomic_load(&s->checking));
    }
    if (s->lock_fd >= 0) {
        close(s->lock_fd);
    }
    CHECK(pthread_mutex_destroy(&s->list_mutex) == 0);
    free(s);
}

static void lmdb_store_settle(struct store *base) {
    lmdb_env_settle(((struct lmdb_store *)base)->path);
}

static void lmdb_store_allow_heads(struct store *base) {
    atomic_store(&((struct lmdb_store *)base)->allows_heads, true);
}

static void lmdb_store_suspect(struct store *base) {
    lmdb_env_suspect(((struct lmdb_store *)base)->path);
}

static bool lmdb_store_checking(const struct store *base) {
    return atomic_load(&((const struct lmdb_store *)base)->checking);
}

static void warm_rest(struct lmdb_store *s, unsigned parts) {
    if (s->warmer) {
        warm_file(s->warmer, s->path, parts, &s->warmed_bytes);
    }
}

/* The short check after a clean close reads nothing in advance, so that the work that waits for it can begin. */
static int lmdb_store_check_slice(struct store *base) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    if (!s->rested) {
        warm_rest(s, WARM_WHOLE);
    }
    int rc = check_ahead_slice(&s->ahead, s->rested ? NULL : s->warmer, &s->checked);
    if (rc == ERR_CORRUPT) {
        lmdb_env_suspect(s->path);
    }
    if (rc != 0) {
        return rc;
    }
    if (s->rested && !s->checked.done) {
        s->slices++;
    }
    if (s->checked.done || s->slices == RESTED_SLICES) {
        atomic_store(&s->checking, false);
        warm_rest(s, WARM_SOME);
    }
    return 0;
}

/* Returns false for a provisional copy, which is not the store's file yet. */
static bool find_data_file(const struct store *base, int *ret_fd, char out[PATH_SIZE]) {
    const struct lmdb_store *s = (const struct lmdb_store *)base;
    int length = snprintf(out, PATH_SIZE, "%s/" STORE_DATA_NAME, s->path);
    CHECK(length > 0 && length < PATH_SIZE); /* it was opened by that name */
    return !atomic_load(&s->is_provisional) && mdb_env_get_fd(s->env, ret_fd) == 0;
}

static bool lmdb_store_in_place(const struct store *base) {
    char path[PATH_SIZE];
    int fd;
    return !find_data_file(base, &fd, path) || in_place(fd, path);
}

static void lmdb_store_visit_files(struct store *base, store_file_visit *visit, void *ctx) {
    char path[PATH_SIZE];
    int fd;
    if (find_data_file(base, &fd, path)) {
        visit(ctx, fd, path);
    }
}

/* The store's own upkeep changes no value, so only a write of its owner accepts a provisional copy. */
static int begin_for_owner(struct store *base, bool write, struct txn **ret_txn) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    if (write && atomic_load(&s->is_provisional)) {
        TRY(lmdb_env_accept_copy(s->path));
        lmdb_env_trust(s->path);
        atomic_store(&s->is_provisional, false);
    }
    return lmdb_store_begin(base, write, ret_txn);
}

static const struct store_ops lmdb_store_ops = {
    .begin = begin_for_owner,
    .close = lmdb_store_close,
    .used_bytes = lmdb_store_used_bytes,
    .spare_bytes = lmdb_store_spare_bytes,
    .give_back = lmdb_store_give_back,
    .reclaim = lmdb_store_reclaim,
    .settle = lmdb_store_settle,
    .allow_heads = lmdb_store_allow_heads,
    .suspect = lmdb_store_suspect,
    .in_place = lmdb_store_in_place,
    .visit_files = lmdb_store_visit_files,
    .checking = lmdb_store_checking,
    .check_slice = lmdb_store_check_slice,
};

static const struct store_ops read_only_ops = {
    .begin = lmdb_store_begin,
    .close = lmdb_store_close,
    .used_bytes = lmdb_store_used_bytes,
    .in_place = lmdb_store_in_place,
    .visit_files = lmdb_store_visit_files,
};

/*
 * An flock belongs to the open file, so it excludes other processes and a second opening by this one. The kernel
 * releases it however the process ends.
 */
static int lock_directory(const char *path, int *ret_fd) {
    char name[PATH_SIZE];
    int length = snprintf(name, sizeof(name), "%s/%s", path, LMDB_ENV_LOCK_NAME);
    if (length < 0 || (size_t)length >= sizeof(name)) {
        return ERR_INVALID;
    }
    int fd = open_retrying(name, O_RDWR | O_CREAT | O_CLOEXEC);
    if (fd < 0) {
        return lmdb_env_error(errno);
    }
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        int rc = errno == EWOULDBLOCK ? ERR_IN_USE : ERR_IO;
        close(fd);
        return rc;
    }
    *ret_fd = fd;
    return 0;
}

/* A corrupt count is ignored: the caller also looks for the files themselves. */
static unsigned read_file_count(MDB_txn *txn, MDB_dbi dbi) {
    MDB_val key = lmdb_text(STORE_FILES_KEY), value;
    if (mdb_get(txn, dbi, &key, &value) != 0 || value.mv_size != 1) {
        return 1;
    }
    unsigned count = *(uint8_t *)value.mv_data;
    if (count >= 1 && count <= STORE_FILES_MAX) {
        return count;
    }
    return 1;
}

static int check_format(struct lmdb_store *s, MDB_txn *txn) {
    MDB_dbi dbi;
    MDB_val key = lmdb_text(STORE_FORMAT_KEY), found;
    s->recorded_files = 1;
    int rc = mdb_dbi_open(txn, STORE_FORMAT_TABLE, 0, &dbi);
    if (rc == MDB_NOTFOUND) {
        return ERR_VERSION;
    }
    if (rc != 0) {
        return lmdb_env_error(rc);
    }
    rc = mdb_get(txn, dbi, &key, &found);
    if (rc == MDB_NOTFOUND) {
        return ERR_VERSION;
    }
    if (rc != 0) {
        return lmdb_env_error(rc);
    }
    if (lmdb_is_text(found, FORMAT_VALUE_HEADS)) {
        atomic_store(&s->allows_heads, true);
        s->has_all_heads = heads_are_complete(txn, dbi);
        return 0;
    }
    if (lmdb_is_text(found, FORMAT_VALUE)) {
        return 0;
    }
    if (s->may_span && (lmdb_is_text(found, FORMAT_VALUE_INDEXED) || lmdb_is_text(found, FORMAT_VALUE_SUMMARIES))) {
        return 0;
    }
    bool known = lmdb_is_text(found, FORMAT_VALUE_FORMS) || (s->may_span && lmdb_is_text(found, FORMAT_VALUE_SPAN));
    if (!known) {
        return ERR_VERSION;
    }
    s->recorded_files = read_file_count(txn, dbi);
    if (!s->may_span && s->recorded_files != 1) {
        return ERR_VERSION;
    }
    return 0;
}

unsigned store_lmdb_recorded_files(const struct store *base) {
    CHECK(base->ops == &lmdb_store_ops || base->ops == &read_only_ops);
    return ((const struct lmdb_store *)base)->recorded_files;
}

int store_lmdb_record_files(struct store *base, unsigned count) {
    struct txn *txn;
    CHECK(base->ops == &lmdb_store_ops && count > 1 && count <= STORE_FILES_MAX);
    TRY(lmdb_store_begin(base, true, &txn));
    TRY(finish_write(txn, lmdb_txn_record_files(txn, (uint8_t)count)));
    ((struct lmdb_store *)base)->recorded_files = count;
    return 0;
}

int store_lmdb_record_format(struct store *base, const char *format) {
    struct txn *txn;
    CHECK(base->ops == &lmdb_store_ops);
    TRY(lmdb_store_begin(base, true, &txn));
    return finish_write(txn, lmdb_txn_raise_format(txn, format));
}

static int open_tables_in(struct lmdb_store *s, MDB_txn *txn, bool recount) {
    if (!s->attached) {
        TRY(check_format(s, txn));
    }
    TRY(lmdb_env_error(table_list_validate(txn, s->page_size)));
    TRY(lmdb_env_error(mdb_dbi_open(txn, STORE_FORMAT_TABLE, 0, &s->format_table)));
    for (size_t i = 0; i < TABLE_COUNT; i++) {
        TRY(lmdb_env_error(table_list_open(txn, (unsigned)i, &s->tables[i])));
    }
    struct map_read read = {.env = s->env, .base = s->map};
    int rc = heap_open(&s->heap, txn, &read, s->tables, recount);
    map_read_release(&read);
    return lmdb_env_error(rc);
}

static int open_tables(struct lmdb_store *s, bool recount) {
    MDB_txn *txn = NULL;
    const unsigned flags = s->base.ops == &read_only_ops ? MDB_RDONLY : 0;
    TRY(lmdb_env_error(mdb_txn_begin(s->env, NULL, flags, &txn)));
    int rc = open_tables_in(s, txn, recount);
    if (rc != 0) {
        mdb_txn_abort(txn);
        return rc;
    }
    TRY(lmdb_env_error(mdb_txn_commit(txn)));
    return lmdb_store_note_list(s);
}

static int create_tables(MDB_txn *txn) {
    MDB_val key = lmdb_text(STORE_FORMAT_KEY), value = lmdb_text(FORMAT_VALUE);
    MDB_dbi trees[TREE_COUNT];
    for (unsigned tree = 0; tree < TREE_COUNT; tree++) {
        TRY(mdb_dbi_open(txn, table_list_name(tree), MDB_CREATE, &trees[tree]));
    }
    return mdb_put(txn, trees[TREE_FORMAT], &key, &value, 0);
}

/* Only a new file gets tables. In any other, a missing table is corruption (I11). */
static int fill(MDB_env *env) {
    MDB_txn *txn = NULL;
    TRY(lmdb_env_error(mdb_txn_begin(env, NULL, 0, &txn)));
    const int rc = create_tables(txn);
    if (rc != 0) {
        mdb_txn_abort(txn);
        return lmdb_env_error(rc);
    }
    return lmdb_env_error(mdb_txn_commit(txn));
}

/* The new directory becomes durable when open_store() syncs its parent, as the last step. */
static int make_directory(const char *path) {
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return lmdb_env_error(errno);
    }
    return 0;
}

static int sync_parent(const char *path) {
    char parent[PATH_SIZE];
    int length = snprintf(parent, sizeof(parent), "%s/..", path);
    if (length < 0 || (size_t)length >= sizeof(parent)) {
        return ERR_INVALID;
    }
    return lmdb_env_sync_directory(parent);
}

/* LMDB's assertions fail on corrupt pages. LMDB aborts when this returns, so make the next start check everything. */
static void on_assertion(MDB_env *env, const char *message) {
    const struct lmdb_store *s = mdb_env_get_userctx(env);
    (void)message;
    lmdb_env_suspect(s->path);
}

static int watch_assertions(struct lmdb_store *s) {
    TRY(lmdb_env_error(mdb_env_set_userctx(s->env, s)));
    return lmdb_env_error(mdb_env_set_assert(s->env, on_assertion));
}

static void find_map(struct lmdb_store *s) {
    MDB_stat stat;
    CHECK(mdb_env_stat(s->env, &stat) == 0);
    s->page_size = stat.ms_psize;
    s->map = map_base(s->env);
}

/* After an error, the caller closes the store. */
static int open_environment(struct lmdb_store *s, const struct lmdb_env_options *options, unsigned flags,
                            struct store_report *report) {
    bool suspect = false;
    int length = snprintf(s->path, sizeof(s->path), "%s", options->path);
    if (length < 0 || (size_t)length >= sizeof(s->path)) {
        return ERR_INVALID;
    }

    TRY(lock_directory(options->path, &s->lock_fd));
    TRY(lmdb_env_prepare(options, report, &suspect));
    TRY(lmdb_env_mark_in_use(options->path, &s->rested));
    if (options->timeout_ns > 0) {
        lmdb_env_count_opening(options->path); /* before LMDB reads a page that may crash it */
    }

    const bool is_provisional = lmdb_env_has_copy(options->path);
    atomic_store(&s->is_provisional, is_provisional);
    if (is_provisional) {
        TRY(lmdb_env_open_copy(options->path, options->map_size, flags, &s->env));
    } else {
        TRY(lmdb_env_open(options->path, options->map_size, flags, &s->env));
    }
    TRY(watch_assertions(s));
    s->holes.kind = holes_kind(s->env);
    find_map(s);
    int rc = open_tables(s, suspect);
    if (rc == ERR_CORRUPT) {
        lmdb_env_suspect(options->path);
    }
    if (rc != 0) {
        return rc;
    }
    if (suspect && !is_provisional) {
        lmdb_env_trust(options->path);
    }

    TRY(sync_parent(options->path));
    s->limited = options->timeout_ns > 0;
    atomic_store(&s->checking, options->reads_max > 0 && !suspect && !is_provisional);
    return 0;
}

static int open_store(const struct lmdb_env_options *options, unsigned flags, bool may_span,
                      struct store_report *report, struct store **ret_store) {
    CHECK(options->map_size > 0);
    TRY(make_directory(options->path));
    struct lmdb_store *s = lmdb_store_new(&lmdb_store_ops);
    if (!s) {
        return ERR_NOMEM;
    }
    s->may_span = may_span;
    int rc = open_environment(s, options, flags, report);
    if (rc != 0) {
        lmdb_store_close(&s->base);
        return rc;
    }
    *ret_store = &s->base;
    return 0;
}

static int open_environment_read_only(struct lmdb_store *s, const struct store_options *options,
                                      struct store_report *report) {
    const struct lmdb_env_options env = {.path = options->path, .exact_runs = options->bulk};
    (void)snprintf(s->path, sizeof(s->path), "%s", options->path);
    TRY(lmdb_env_inspect(&env, report));
    TRY(lmdb_env_open(options->path, options->map_size, MDB_RDONLY | MDB_NOLOCK, &s->env));
    find_map(s);
    return open_tables(s, false);
}

static int open_read_only(const struct store_options *options, bool may_span, struct store_report *report,
                          struct store **ret_store) {
    struct lmdb_store *s = lmdb_store_new(&read_only_ops);
    if (!s) {
        return ERR_NOMEM;
    }
    s->may_span = may_span;
    s->bulk = options->bulk;
    int rc = open_environment_read_only(s, options, report);
    if (rc != 0) {
        lmdb_store_close(&s->base);
        return rc;
    }
    *ret_store = &s->base;
    return 0;
}

/* The kernel refuses every write beyond the limit, even inside the file. Not even a deletion could be committed. */
static int check_file_limit(const struct store_options *options, struct store_report *report) {
    char name[PATH_SIZE];
    struct stat st;
    (void)snprintf(name, sizeof(name), "%s/" STORE_DATA_NAME, options->path);
    if (options->file_limit == 0 || stat(name, &st) != 0 || (uint64_t)st.st_size <= options->file_limit) {
        return 0;
    }
    (void)snprintf(report->text, sizeof(report->text),
                   "%.200s is larger than the file size limit; raise the limit with ulimit -f", name);
    return ERR_NO_SPACE;
}

static void keep_headroom(struct lmdb_store *s, const struct store_options *options) {
    mdb_filehandle_t fd;
    CHECK(!options->bulk || options->headroom_bytes == 0);
    CHECK(mdb_env_get_fd(s->env, &fd) == 0);
    headroom_init(&s->headroom, fd, options->headroom_bytes, lmdb_file_bytes(s));
    s->space_wait = options->space_wait;
}

static struct lmdb_env_options env_options(const struct store_options *options) {
    return (struct lmdb_env_options){.path = options->path,
                                     .map_size = options->map_size,
                                     .timeout_ns = options->timeout_ms * UINT64_C(1000000),
                                     .reads_max = options->reads_max,
                                     .exact_runs = options->bulk,
                                     .on_loss = options->bulk ? LMDB_LOSS_ACCEPT : LMDB_LOSS_DEFER,
                                     .fill = fill};
}

static int open_shared(const struct store_options *options, bool may_span, struct store_report *report,
                       struct store **ret_store) {
    struct store_report unseen = {.text = ""};
    if (!report) {
        report = &unseen;
    }
    if (options->read_only) {
        return open_read_only(options, may_span, report, ret_store);
    }
    const struct lmdb_env_options env = env_options(options);
    TRY(check_file_limit(options, report));
    uint64_t warmed_bytes = 0;
    if (options->warmer) {
        warm_file(options->warmer, options->path, WARM_WHOLE, &warmed_bytes);
    }
    /* Only the tree is read through the map, and its pages lie far apart. Scans use leaf_prefetch(). */
    TRY(open_store(&env, MDB_NORDAHEAD, may_span, report, ret_store));
    struct lmdb_store *s = (struct lmdb_store *)*ret_store;
    s->bulk = options->bulk;
    s->evicted_bytes = lmdb_file_bytes(s);
    s->warmer = options->warmer;
    s->warmed_bytes = warmed_bytes;
    s->ahead = (struct check_ahead){.read = {.env = s->env, .base = s->map}, .page_size = s->page_size};
    keep_headroom(s, options);
    return 0;
}

int store_open_lmdb(const struct store_options *options, struct store_report *report, struct store **ret_store) {
    return open_shared(options, false, report, ret_store);
}

int store_open_lmdb_file(const struct store_options *options, struct store_report *report, struct store **ret_store) {
    return open_shared(options, true, report, ret_store);
}

/*
 * LMDB's lock is unnecessary: the caller serializes threads, and exclusive.lock excludes other processes. The sync is
 * needed because a killed process may have left data only in the page cache, and the caller treats all that it reads as
 * durable.
 */
int store_open_lmdb_unlocked(const struct store_options *options, struct store_report *report,
                             struct store **ret_store) {
    const struct lmdb_env_options env = {.path = options->path,
                                         .map_size = options->map_size,
                                         .irreplaceable = true,
                                         .on_loss = options->refuses_loss ? LMDB_LOSS_REFUSE : LMDB_LOSS_ACCEPT,
                                         .fill = fill};
    TRY(open_store(&env, MDB_NOLOCK, false, report, ret_store));
    struct lmdb_store *s = (struct lmdb_store *)*ret_store;
    keep_headroom(s, options);
    int rc = lmdb_env_error(mdb_env_sync(s->env, 1));
    if (rc != 0) {
        store_close(*ret_store);
        *ret_store = NULL;
    }
    return rc;
}

/* ---- the other files of a span ---- */

int store_lmdb_inspect(const struct store_options *options, struct store_report *report) {
    const struct lmdb_env_options env = env_options(options);
    return lmdb_env_inspect(&env, report);
}

int store_lmdb_prepare(const struct store_options *options, struct store_report *report, bool *ret_suspect) {
    const struct lmdb_env_options env = env_options(options);
    TRY(check_file_limit(options, report));
    TRY(make_directory(options->path));
    return lmdb_env_prepare(&env, report, ret_suspect);
}

/* LMDB reports a short write as EIO, and writes its new lock file through a map, where a full disk raises SIGBUS. */
int store_lmdb_create(const struct store_options *options) {
    struct store_report report = {.text = ""};
    bool suspect;
    TRY(make_directory(options->path));
    if (!file_system_accepts_writes(options->path)) {
        return ERR_NO_SPACE;
    }
    TRY(store_lmdb_prepare(options, &report, &suspect));
    return sync_parent(options->path);
}

/* LMDB allocates 3 MiB of page lists for a writer, and uses little of them. In the heap of a running node, all of that
 * would be resident. */
static int open_attached_writer(struct lmdb_store *s, const struct store_options *options) {
    void *held = sys_heap_bypass_begin();
    int rc = lmdb_env_open(options->path, options->map_size, MDB_NORDAHEAD, &s->env);
    sys_heap_bypass_end(held);
    if (rc != 0) {
        return rc;
    }
    s->holes.kind = holes_kind(s->env);
    return 0;
}

static int attach_environment(struct lmdb_store *s, const struct store_options *options) {
    (void)snprintf(s->path, sizeof(s->path), "%s", options->path);
    if (options->read_only) {
        TRY(lmdb_env_open(options->path, options->map_size, MDB_NORDAHEAD | MDB_RDONLY | MDB_NOLOCK, &s->env));
    } else {
        TRY(open_attached_writer(s, options));
    }
    TRY(watch_assertions(s));
    find_map(s);
    s->evicted_bytes = lmdb_file_bytes(s);
    return open_tables(s, false);
}

int store_lmdb_attach(const struct store_options *options, struct store **ret_store) {
    struct lmdb_store *s = lmdb_store_new(options->read_only ? &read_only_ops : &lmdb_store_ops);
    if (!s) {
        return ERR_NOMEM;
    }
    s->bulk = true;
    s->attached = true;
    int rc = attach_environment(s, options);
    if (rc != 0) {
        lmdb_store_close(&s->base);
        return rc == ERR_VERSION ? ERR_CORRUPT : rc; /* the home file has the format of the whole store */
    }
    *ret_store = &s->base;
    return 0;
}
