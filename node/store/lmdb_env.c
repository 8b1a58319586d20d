/* Creates, checks and salvages the LMDB environment in a directory, and keeps its marker files. */
#include "node/store/lmdb_env_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/format.h"
#include "node/store/heap_internal.h"
#include "node/store/open_retry_internal.h"
#include "node/store/store_impl.h"

#define PATH_SIZE 4096
#define READERS_MAX 126 /* LMDB's own default: pool threads and open views stay far below */
#define MAP_SPARE (64u << 20)
#define MAP_STEP 65536 /* the map is a multiple of every page size in use */
#define ASIDE_NAME "new"
#define CORRUPT_NAME "damaged-%u.mdb"
#define CORRUPT_MAX 1000
#define RESTED_NAME "rested"
#define OPENINGS_NAME "openings"
#define OPENINGS_APART_S 600 /* the count restarts if openings are further apart */
#define OPENINGS_MAX 6       /* after this many unclosed openings, the check has no time limit */
#define CHECK_FACTOR 16
#define SLICE_NS 250000000u             /* a slice holds a read transaction, which keeps freed pages from reuse */
#define COPY_BYTES ((uint64_t)16 << 20) /* per transaction when copying rows */
#define NAME_MAX_BYTES 32

int lmdb_env_error(int rc) {
    static const struct {
        int rc;
        int error;
    } table[] = {
        {MDB_SUCCESS, 0},
        {MDB_NOTFOUND, ERR_NOT_FOUND},
        {MDB_MAP_FULL, ERR_NO_SPACE},
        {ENOSPC, ERR_NO_SPACE},
        {EDQUOT, ERR_NO_SPACE},
        {EFBIG, ERR_NO_SPACE},
        {HEAP_ROW_CORRUPT, ERR_DAMAGED},
        {MDB_CORRUPTED, ERR_CORRUPT},
        {MDB_PAGE_NOTFOUND, ERR_CORRUPT},
        {MDB_CURSOR_FULL, ERR_CORRUPT},
        {MDB_BAD_VALSIZE, ERR_CORRUPT}, /* callers' sizes are validated, so this one came from a page */
        {MDB_INVALID, ERR_CORRUPT},
        {MDB_VERSION_MISMATCH, ERR_VERSION},
        {MDB_INCOMPATIBLE, ERR_VERSION},
        {MDB_READERS_FULL, ERR_BUSY},
        {ENOMEM, ERR_NOMEM},
        {EMFILE, ERR_NO_FILES},
        {ENFILE, ERR_NO_FILES},
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        if (table[i].rc == rc) {
            return table[i].error;
        }
    }
    return ERR_IO;
}

/*
 * If the file is larger than the requested map, LMDB maps exactly the file. Add spare pages, because even a deletion
 * needs new ones.
 */
static int spare_pages(MDB_env *env, uint64_t map_size) {
    MDB_envinfo info;
    MDB_stat stat;
    TRY(mdb_env_info(env, &info));
    TRY(mdb_env_stat(env, &stat));
    size_t used = (info.me_last_pgno + 1) * stat.ms_psize;
    if (used < map_size) {
        return 0;
    }
    return mdb_env_set_mapsize(env, (used + MAP_SPARE) / MAP_STEP * MAP_STEP);
}

/* Returns an LMDB error code. */
static int configure_and_open(MDB_env *env, const char *path, uint64_t map_size, unsigned flags) {
    TRY(mdb_env_set_mapsize(env, (map_size + MAP_STEP - 1) / MAP_STEP * MAP_STEP));
    TRY(mdb_env_set_maxdbs(env, LMDB_ENV_TABLES));
    TRY(mdb_env_set_maxreaders(env, READERS_MAX));
    /* NOTLS: a read transaction belongs to its owner, not to the thread that began it. */
    TRY(mdb_env_open(env, path, MDB_NOTLS | flags, 0600));
    if (flags & MDB_RDONLY) {
        return 0;
    }
    return spare_pages(env, map_size);
}

int lmdb_env_open(const char *path, uint64_t map_size, unsigned flags, MDB_env **ret_env) {
    MDB_env *env = NULL;
    int rc = mdb_env_create(&env);
    if (rc != 0) {
        return lmdb_env_error(rc);
    }
    rc = configure_and_open(env, path, map_size, flags);
    if (rc != 0) {
        mdb_env_close(env);
        return lmdb_env_error(rc);
    }
    CHECK(mdb_env_get_maxkeysize(env) >= TXN_KEY_MAX);
    *ret_env = env;
    return 0;
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

static int join(char out[PATH_SIZE], const char *path, const char *name) {
    int length = snprintf(out, PATH_SIZE, "%s/%s", path, name);
    if (length < 0 || length >= PATH_SIZE) {
        return ERR_INVALID;
    }
    return 0;
}

static int open_and_sync(const char *path, int flags) {
    int fd = open_retrying(path, flags);
    if (fd < 0) {
        return lmdb_env_error(errno);
    }
    int rc = fsync(fd);
    (void)close(fd);
    if (rc != 0) {
        return ERR_IO;
    }
    return 0;
}

int lmdb_env_sync_directory(const char *path) {
    return open_and_sync(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int remove_file(const char *path) {
    if (unlink(path) != 0 && errno != ENOENT) {
        return lmdb_env_error(errno);
    }
    return 0;
}

static int remove_aside(const char *path) {
    char aside[PATH_SIZE], file[PATH_SIZE];
    TRY(join(aside, path, ASIDE_NAME));
    TRY(join(file, aside, STORE_DATA_NAME));
    TRY(remove_file(file));
    if (rmdir(aside) != 0 && errno != ENOENT) {
        return lmdb_env_error(errno);
    }
    return 0;
}

/* ---- marker files ------------------------------------------------------------------------------------------------ */

/* Durably creates an empty marker file. */
static int create_marker(const char *path, const char *file) {
    char name[PATH_SIZE];
    TRY(join(name, path, file));
    TRY(open_and_sync(name, O_WRONLY | O_CREAT | O_CLOEXEC));
    return lmdb_env_sync_directory(path);
}

static bool has_marker(const char *path, const char *file) {
    char name[PATH_SIZE];
    return join(name, path, file) == 0 && access(name, F_OK) == 0;
}

/* Removes a marker file. If that fails, the next start handles the marker again. */
static void remove_marker(const char *path, const char *file) {
    char name[PATH_SIZE];
    if (join(name, path, file) != 0) {
        return;
    }
    if (unlink(name) == 0) {
        (void)lmdb_env_sync_directory(path);
    }
}

/*
 * The number of recent consecutive openings without a clean close. A wrong clock changes only the check's time limit.
 */
static off_t unclosed_openings(const char *path) {
    char name[PATH_SIZE];
    struct timespec now;
    struct stat st;
    bool counted = join(name, path, OPENINGS_NAME) == 0 && stat(name, &st) == 0;
    CHECK(clock_gettime(CLOCK_REALTIME, &now) == 0);
    if (counted && now.tv_sec - st.st_mtim.tv_sec < OPENINGS_APART_S) {
        return st.st_size;
    }
    return 0;
}

/*
 * The count is stored as a file size, which needs no disk space. It only has to survive the process, so it is not
 * synced.
 */
void lmdb_env_count_opening(const char *path) {
    char name[PATH_SIZE];
    off_t before = 0;
    if (!has_marker(path, STORE_SUSPECT_NAME)) {
        before = unclosed_openings(path);
    }
    if (join(name, path, OPENINGS_NAME) != 0) {
        return;
    }
    int fd = open_retrying(name, O_WRONLY | O_CREAT | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    int rc = ftruncate(fd, before % OPENINGS_MAX + 1);
    (void)rc;
    (void)close(fd);
}

/*
 * A corrupt page that the check did not reach may crash or hang LMDB, which leaves no marker. One unclean exit may be a
 * kill, but each further one raises the limits.
 */
uint64_t lmdb_env_crash_factor(const char *path) {
    off_t unclosed = unclosed_openings(path);
    if (unclosed >= OPENINGS_MAX) {
        return 0;
    }
    uint64_t factor = 1;
    for (; unclosed > 1; unclosed--) {
        factor *= CHECK_FACTOR;
    }
    return factor;
}

/* ---- creating ---------------------------------------------------------------------------------------------------- */

static int copy_all(const char *file, bool exact_runs, MDB_env *to);

/*
 * Builds a new environment and atomically replaces the current one. Unless `copied` is NULL, the readable rows of that
 * file are copied into it.
 */
static int make_aside(const struct lmdb_env_options *options, const char *copied) {
    char aside[PATH_SIZE], made[PATH_SIZE], data[PATH_SIZE];
    MDB_env *env = NULL;
    TRY(join(aside, options->path, ASIDE_NAME));
    TRY(join(made, aside, STORE_DATA_NAME));
    TRY(join(data, options->path, STORE_DATA_NAME));
    if (mkdir(aside, 0700) != 0) {
        return lmdb_env_error(errno);
    }

    TRY(lmdb_env_open(aside, options->map_size, MDB_NOLOCK, &env));
    int rc = options->fill(env);
    if (rc == 0 && copied) {
        rc = copy_all(copied, options->exact_runs, env);
    }
    mdb_env_close(env);
    if (rc != 0) {
        goto done;
    }

    rc = lmdb_env_sync_directory(aside);
    if (rc != 0) {
        goto done;
    }
    if (rename(made, data) != 0) {
        rc = lmdb_env_error(errno);
        goto done;
    }
    rc = lmdb_env_sync_directory(options->path);
done:
    if (rc != 0) {
        (void)remove_aside(options->path);
        return rc;
    }
    return remove_aside(options->path);
}

/* ---- checking ---------------------------------------------------------------------------------------------------- */

/*
 * Verifies row checksums during the page check. The key of a corrupt row may be wrong too, so the whole range between
 * its neighbours is reported as possibly lost.
 */
struct survey {
    const char *file;
    struct store_report *report;
    uint64_t rows;             /* rows visited */
    char name[NAME_MAX_BYTES]; /* table of the previous row */
    enum txn_table table;
    uint8_t key[TXN_KEY_MAX];
    size_t key_size;
    bool open; /* the last reported range ends at the next row */
};

static bool is_named(struct slice name, const char *as) {
    return strlen(as) == name.size && memcmp(as, name.bytes, name.size) == 0;
}

static enum txn_table table_of(struct slice name) {
    for (int i = 0; i < TABLE_COUNT; i++) {
        if (is_named(name, txn_table_name(i))) {
            return i;
        }
    }
    return TABLE_COUNT;
}

static bool row_is_intact(enum txn_table table, const struct pages_row *row) {
    struct slice stored = row->stored;
    if (!stored.bytes) {
        return true; /* a large value is verified when it is read */
    }
    if (heap_serves(table)) {
        if (stored.size < 1) {
            return false;
        }
        /* The checksum of a pointer covers the tag, and that of a plain value does not. */
        if (stored.bytes[0] == HEAP_PLAIN) {
            stored = (struct slice){stored.bytes + 1, stored.size - 1};
        }
    }
    return store_row_is_intact(table, row->key, stored);
}

static int survey_row(void *ctx, const struct pages_row *row) {
    struct survey *s = ctx;
    const bool same_table = is_named(row->table, s->name);
    enum txn_table table = s->table;
    struct slice before = {s->key, s->key_size};
    if (!same_table) {
        table = table_of(row->table);
        before = (struct slice){0};
    }

    s->rows++;
    if (s->open) {
        s->open = false;
        if (same_table) {
            store_report_until(s->report, row->key);
        }
    }
    if (table < TABLE_COUNT && !row_is_intact(table, row)) {
        store_report_set(s->report, s->file, row->offset, "a row fails its checksum");
        store_report_lost(s->report, table, before, (struct slice){0});
        s->report->rows++;
        s->open = true;
    }

    /* This row is the lower bound if the next one is corrupt. */
    if (row->table.size < sizeof(s->name) && row->key.size <= sizeof(s->key)) {
        memcpy(s->name, row->table.bytes, row->table.size);
        s->name[row->table.size] = '\0';
        s->table = table;
        memcpy(s->key, row->key.bytes, row->key.size);
        s->key_size = row->key.size;
    }
    return 0;
}

/* Adds a lost key range to the report. Internal tables are left out. */
static void survey_lost(void *ctx, const struct slice *name, struct slice first, struct slice last) {
    struct survey *s = ctx;
    enum txn_table table = name ? table_of(*name) : TABLE_COUNT;
    s->open = false;
    if (name && table == TABLE_COUNT) {
        return; /* a lost heap segment is detected when its rows are read */
    }
    store_report_lost(s->report, table, first, last);
}

static int check_pages(const struct lmdb_env_options *options, const char *data, struct store_report *report,
                       bool *ret_readable) {
    struct survey s = {.file = data, .report = report};
    const struct pages_visit visit = {.ctx = &s, .row = survey_row, .lost = survey_lost};
    uint64_t factor = 0;
    if (!lmdb_env_is_suspect(options->path)) {
        factor = lmdb_env_crash_factor(options->path);
    }
    const struct pages_options check = {.visit = &visit,
                                        .timeout_ns = options->timeout_ns * factor,
                                        .reads_max = options->reads_max * factor,
                                        .exact_runs = options->exact_runs};
    int rc = pages_check(data, &check, report);
    *ret_readable = s.rows > 0;
    return rc;
}

int lmdb_env_check_slice(MDB_env *env, struct pages_position *at) {
    char data[PATH_SIZE];
    const char *path;
    MDB_stat stat;
    MDB_txn *txn;
    CHECK(mdb_env_get_path(env, &path) == 0 && mdb_env_stat(env, &stat) == 0);
    TRY(join(data, path, STORE_DATA_NAME));
    TRY(lmdb_env_error(mdb_txn_begin(env, NULL, MDB_RDONLY, &txn)));
    int rc = pages_check_slice(data, &(const struct pages_snapshot){mdb_txn_id(txn), stat.ms_psize}, SLICE_NS, at);
    mdb_txn_abort(txn);
    return rc;
}

/* ---- copying ----------------------------------------------------------------------------------------------------- */

struct copy {
    MDB_env *to;
    MDB_txn *txn;
    char table[NAME_MAX_BYTES];
    MDB_dbi dbi;
    int fd; /* the source file, for reading large values */
    uint64_t bytes;
    int status; /* of the last row */
};

static int copy_commit(struct copy *c) {
    struct statvfs fs;
    c->bytes = 0;
    if (!c->txn) {
        return 0;
    }
    int rc = mdb_txn_commit(c->txn);
    c->txn = NULL;
    /* LMDB reports a short write as EIO. */
    bool full = rc == EIO && fstatvfs(c->fd, &fs) == 0 && fs.f_bavail * fs.f_frsize < COPY_BYTES;
    if (full) {
        return ERR_NO_SPACE;
    }
    return lmdb_env_error(rc);
}

static int copy_table(struct copy *c, struct slice name) {
    CHECK(name.size < sizeof(c->table));
    memcpy(c->table, name.bytes, name.size);
    c->table[name.size] = '\0';
    return lmdb_env_error(mdb_dbi_open(c->txn, c->table, MDB_CREATE, &c->dbi));
}

/* Copies one row. An unreadable large value is replaced by zeros, so that the row reads as corrupt. */
static int copy_row(struct copy *c, const struct pages_row *row) {
    if (row->table.size >= sizeof(c->table)) {
        return 0; /* no table of a store has such a name */
    }
    if (!c->txn) {
        TRY(lmdb_env_error(mdb_txn_begin(c->to, NULL, 0, &c->txn)));
    }
    TRY(copy_table(c, row->table));

    union {
        const void *in;
        void *out;
    } key = {.in = row->key.bytes};
    MDB_val k = {row->key.size, key.out}, v = {row->stored.size, NULL};
    c->bytes += row->stored.size;
    TRY(lmdb_env_error(mdb_put(c->txn, c->dbi, &k, &v, MDB_RESERVE)));
    if (row->stored.bytes) {
        memcpy(v.mv_data, row->stored.bytes, row->stored.size);
    } else if (pread(c->fd, v.mv_data, v.mv_size, (off_t)row->offset) != (ssize_t)v.mv_size) {
        memset(v.mv_data, 0, v.mv_size); /* its checksum will not match */
    }

    if (c->bytes >= COPY_BYTES) {
        return copy_commit(c);
    }
    return 0;
}

static int copy_visited_row(void *ctx, const struct pages_row *row) {
    struct copy *c = ctx;
    c->status = copy_row(c, row);
    return c->status;
}

static int copy_all(const char *file, bool exact_runs, MDB_env *to) {
    struct copy c = {.to = to, .fd = open(file, O_RDONLY | O_CLOEXEC)};
    const struct pages_visit visit = {.ctx = &c, .row = copy_visited_row};
    const struct pages_options options = {.visit = &visit, .exact_runs = exact_runs};
    if (c.fd < 0) {
        return lmdb_env_error(errno);
    }
    int rc = pages_check(file, &options, NULL);
    /* The source is expected to be corrupt. The same error from the copy means that it lacks all later rows. */
    if (c.status == 0 && (rc == 0 || rc == ERR_CORRUPT)) {
        rc = copy_commit(&c);
    } else if (c.txn) {
        mdb_txn_abort(c.txn);
    }
    (void)close(c.fd);
    return rc;
}

/* ---- markers for lost rows, corruption and clean closes ---------------------------------------------------------- */

static void report_noted(const char *path, struct store_report *report) {
    char name[PATH_SIZE];
    const struct slice none = {0};
    if (has_marker(path, STORE_LOST_NAME) && join(name, path, STORE_LOST_NAME) == 0) {
        store_report_lost(report, TABLE_COUNT, none, none);
        store_report_set(report, name, 0, "an earlier start found that rows are missing");
    }
}

void lmdb_env_settle(const char *path) {
    remove_marker(path, STORE_LOST_NAME);
}

void lmdb_env_suspect(const char *path) {
    (void)create_marker(path, STORE_SUSPECT_NAME);
}

bool lmdb_env_is_suspect(const char *path) {
    return has_marker(path, STORE_SUSPECT_NAME);
}

void lmdb_env_trust(const char *path) {
    remove_marker(path, STORE_SUSPECT_NAME);
}

/* The marker must be removed durably, or a crash during this use could pass for a clean close. */
int lmdb_env_mark_in_use(const char *path, bool *ret_rested) {
    char name[PATH_SIZE];
    *ret_rested = has_marker(path, RESTED_NAME);
    TRY(join(name, path, RESTED_NAME));
    TRY(remove_file(name));
    return lmdb_env_sync_directory(path);
}

void lmdb_env_mark_clean(const char *path, bool rests) {
    remove_marker(path, OPENINGS_NAME);
    if (rests) {
        (void)create_marker(path, RESTED_NAME);
    }
}

/* ---- preparing an environment ------------------------------------------------------------------------------------ */

/*
 * Links the corrupt file to an unused name. An earlier such file is never replaced, because it may hold the only copy
 * of some data.
 */
static int link_corrupt(const char *path, const char *data, char name[NAME_MAX_BYTES]) {
    char kept[PATH_SIZE];
    struct stat own, other;
    if (stat(data, &own) != 0) {
        return lmdb_env_error(errno);
    }
    for (unsigned i = 1; i <= CORRUPT_MAX; i++) {
        (void)snprintf(name, NAME_MAX_BYTES, CORRUPT_NAME, i);
        TRY(join(kept, path, name));
        if (lstat(kept, &other) != 0) {
            if (link(data, kept) != 0) {
                return lmdb_env_error(errno);
            }
            return 0;
        }
        if (other.st_dev == own.st_dev && other.st_ino == own.st_ino) {
            return 0; /* an interrupted start has already linked it */
        }
    }
    return ERR_NO_SPACE;
}

/*
 * Keeps the corrupt file for the operator, and starts an empty environment. The file is linked instead of renamed, so
 * that data.mdb exists at all times: a node with an incomplete directory may refuse to start.
 */
static int begin_empty(const struct lmdb_env_options *options, const char *data, struct store_report *report) {
    const struct slice none = {0};
    char name[NAME_MAX_BYTES];
    TRY(link_corrupt(options->path, data, name));
    TRY(create_marker(options->path, STORE_LOST_NAME));
    TRY(make_aside(options, NULL));
    store_report_lost(report, TABLE_COUNT, none, none);
    report->emptied = true;
    size_t length = strlen(report->text);
    (void)snprintf(report->text + length, sizeof(report->text) - length, "; the file was saved as '%s'", name);
    return 0;
}

static int salvage(const struct lmdb_env_options *options, const char *data, struct store_report *report,
                   bool readable) {
    /* Write the markers before the copy replaces the corrupt file, because the copy shows no trace of the loss. */
    if (report->range_count > 0 || !readable) {
        TRY(create_marker(options->path, STORE_LOST_NAME));
    }
    TRY(create_marker(options->path, STORE_SUSPECT_NAME));

    int rc = ERR_NO_SPACE; /* a file without readable rows is treated like one that cannot be copied */
    if (readable) {
        rc = make_aside(options, data);
    }
    if (rc == 0) {
        report->copied = true;
        return 0;
    }

    int remove_rc = remove_aside(options->path);
    if (remove_rc != 0) {
        rc = remove_rc;
    }
    const bool must_keep = readable && options->irreplaceable;
    if (rc == ERR_NO_SPACE && !must_keep) {
        return begin_empty(options, data, report);
    }
    return rc;
}

static int make_missing(const struct lmdb_env_options *options, const char *data, struct store_report *report) {
    const struct slice none = {0};
    if (!store_was_created(options->path)) {
        return make_aside(options, NULL);
    }
    TRY(create_marker(options->path, STORE_LOST_NAME));
    TRY(make_aside(options, NULL));
    (void)snprintf(report->text, sizeof(report->text), "%.*s is missing", STORE_REPORT_TEXT - 16, data);
    store_report_lost(report, TABLE_COUNT, none, none);
    report->emptied = true;
    return 0;
}

static int check_and_repair(const struct lmdb_env_options *options, struct store_report *report) {
    char data[PATH_SIZE];
    bool readable = false;
    TRY(join(data, options->path, STORE_DATA_NAME));
    TRY(remove_aside(options->path));
    int rc = check_pages(options, data, report, &readable);
    if (rc == ERR_NOT_FOUND) {
        return make_missing(options, data, report);
    }
    if (rc == ERR_CORRUPT) {
        return salvage(options, data, report, readable);
    }
    return rc;
}

int lmdb_env_prepare(const struct lmdb_env_options *options, struct store_report *report, bool *ret_suspect) {
    int rc = check_and_repair(options, report);
    *ret_suspect = has_marker(options->path, STORE_SUSPECT_NAME);
    if (rc == 0 && !report->copied && !report->emptied) {
        report_noted(options->path, report);
    }
    return rc;
}

int lmdb_env_inspect(const struct lmdb_env_options *options, struct store_report *report) {
    char data[PATH_SIZE];
    bool readable = false;
    TRY(join(data, options->path, STORE_DATA_NAME));
    TRY(check_pages(options, data, report, &readable));
    report_noted(options->path, report);
    return 0;
}

/* In this order, an interruption leaves neither the signs of a lost data file nor a corrupt one without its marker. */
int lmdb_env_remove(const char *path) {
    static const char *const names[] = {"lock.mdb",      LMDB_ENV_LOCK_NAME, RESTED_NAME,       OPENINGS_NAME,
                                        STORE_LOST_NAME, STORE_DATA_NAME,    STORE_SUSPECT_NAME};
    char file[PATH_SIZE];
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        TRY(join(file, path, names[i]));
        TRY(remove_file(file));
    }
    (void)rmdir(path);
    return 0;
}
