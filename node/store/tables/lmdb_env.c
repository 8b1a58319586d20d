/* Creates, checks and salvages the LMDB environment in a directory, and keeps its marker files. */
#include "node/store/tables/lmdb_env_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/store/format.h"
#include "node/store/tables/heap_internal.h"
#include "node/store/tables/table_list_internal.h"
#include "node/store/open_retry_internal.h"
#include "node/store/repair/originals.h"
#include "node/store/repair/row_salvage_internal.h"
#include "node/store/store_impl.h"
#include "node/store/warm.h"
#include "node/system/process.h"

#define PATH_SIZE 4096
#define READERS_MAX 126 /* LMDB's own default: pool threads and open views stay far below */
#define MAP_SPARE (64u << 20)
#define MAP_STEP 65536 /* the map is a multiple of every page size in use */
#define ASIDE_NAME "new"
#define RESTED_NAME "rested"
#define OPENINGS_NAME "openings"
#define OPENINGS_APART_S 600 /* the count restarts if openings are further apart */
#define OPENINGS_MAX 6       /* after this many unclosed openings, the check has no time limit */
#define CHECK_FACTOR 16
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
    for (size_t i = 0; i < COUNT_OF(table); i++) {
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
    const uint64_t map_size_max = sys_map_bytes_max();
    rc = configure_and_open(env, path, MIN(map_size, map_size_max), flags);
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
    TRY(join(file, aside, STORE_READERS_NAME));
    TRY(remove_file(file));
    TRY(join(file, aside, STORE_SUSPECT_NAME)); /* from a SIGBUS in a provisional copy */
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

/* Builds an environment beside the current one. Unless `copied` is NULL, it gets the readable rows of that file. */
static int make_aside(const struct lmdb_env_options *options, const char *copied, struct store_report *report) {
    char aside[PATH_SIZE];
    MDB_env *env = NULL;
    TRY(join(aside, options->path, ASIDE_NAME));
    if (mkdir(aside, 0700) != 0) {
        return lmdb_env_error(errno);
    }

    int rc = lmdb_env_open(aside, options->map_size, MDB_NOLOCK, &env);
    if (rc != 0) {
        goto done;
    }
    rc = options->fill(env);
    if (rc == 0 && copied) {
        rc = row_salvage(copied, options->exact_runs, env, report);
    }
    mdb_env_close(env);
    if (rc == 0) {
        rc = lmdb_env_sync_directory(aside);
    }
done:
    if (rc != 0) {
        (void)remove_aside(options->path);
    }
    return rc;
}

static int move_from_aside(const char *path, const char *name) {
    char aside[PATH_SIZE], from[PATH_SIZE], to[PATH_SIZE];
    TRY(join(aside, path, ASIDE_NAME));
    TRY(join(from, aside, name));
    TRY(join(to, path, name));
    if (rename(from, to) != 0) {
        return lmdb_env_error(errno);
    }
    return 0;
}

static int install_aside(const char *path) {
    TRY(move_from_aside(path, STORE_DATA_NAME));
    if (has_marker(path, ASIDE_NAME "/" STORE_READERS_NAME)) {
        TRY(move_from_aside(path, STORE_READERS_NAME));
    }
    TRY(lmdb_env_sync_directory(path));
    return remove_aside(path);
}

/* The copy shows no trace of the loss, so the marker comes first. Its sync also covers the link to the original. */
int lmdb_env_accept_copy(const char *path) {
    TRY(originals_keep(path));
    TRY(create_marker(path, STORE_LOST_NAME));
    return install_aside(path);
}

bool lmdb_env_has_copy(const char *path) {
    return has_marker(path, ASIDE_NAME);
}

int lmdb_env_open_copy(const char *path, uint64_t map_size, unsigned flags, MDB_env **ret_env) {
    char aside[PATH_SIZE];
    TRY(join(aside, path, ASIDE_NAME));
    return lmdb_env_open(aside, map_size, flags, ret_env);
}

void lmdb_env_discard_copy(const char *path) {
    (void)remove_aside(path);
}

/* ---- checking ---------------------------------------------------------------------------------------------------- */

/*
 * Verifies row checksums during the page check. The key of a corrupt row may be wrong too, so the whole range between
 * its neighbours is reported as possibly lost.
 */
struct survey {
    const char *file;
    struct store_report *report;
    char name[NAME_MAX_BYTES]; /* table of the previous row */
    enum txn_table table;
    uint8_t key[TXN_KEY_MAX];
    size_t key_size;
    bool open; /* the last reported range ends at the next row */
    struct table_census listed;
};

static bool is_named(struct slice name, const char *as) {
    return strlen(as) == name.size && memcmp(as, name.bytes, name.size) == 0;
}

static int survey_row(void *ctx, const struct pages_row *row) {
    struct survey *s = ctx;
    const bool same_table = is_named(row->table, s->name);
    enum txn_table table = s->table;
    struct slice before = {s->key, s->key_size};
    if (!same_table) {
        table = row_table_named(row->table);
        before = (struct slice){0};
    }

    /* Releases up to 0.7.0 may have created an empty table under the right name. */
    if (!same_table && table == TABLE_COUNT && row->stored.bytes && row_find_table(row) < TABLE_COUNT) {
        store_report_set(s->report, s->file, row->offset, "the name of a table is wrong");
        return ERR_CORRUPT;
    }
    if (s->open) {
        s->open = false;
        if (same_table) {
            store_report_until(s->report, row->key);
        }
    }
    /* A large value is verified when it is read. */
    if (table < TABLE_COUNT && row->stored.bytes && !row_fits_table(row, table)) {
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

static void survey_table(void *ctx, struct slice name, uint64_t rows) {
    struct survey *s = ctx;
    table_census_add(&s->listed, name, rows);
}

/* A file that has only other tables is not a store. The opening refuses it unchanged. */
static int survey_file(const char *data, struct pages_options check, bool allows_misnamed,
                       struct store_report *report) {
    struct survey s = {.file = data, .report = report};
    const struct pages_visit visit = {.ctx = &s, .row = survey_row, .table = survey_table};
    check.visit = &visit;
    TRY(pages_check(data, &check, report));
    const uint32_t known = s.listed.known;
    const bool has_tables = known != 0 || s.listed.unknown_count > 0;
    const bool is_foreign = has_tables && (known & ~(1u << TREE_FORMAT)) == 0;
    if (known == TREES_ALL || is_foreign) {
        return 0;
    }
    if (allows_misnamed && table_census_misnamed(&s.listed) < TREE_COUNT) {
        return 0;
    }
    store_report_set(report, data, 0, "a table is missing");
    return ERR_CORRUPT;
}

static int check_pages(const struct lmdb_env_options *options, const char *data, struct store_report *report) {
    uint64_t factor = 0;
    if (!lmdb_env_is_suspect(options->path)) {
        factor = lmdb_env_crash_factor(options->path);
    }
    const struct pages_options check = {.timeout_ns = options->timeout_ns * factor,
                                        .reads_max = options->reads_max * factor,
                                        .exact_runs = options->exact_runs};
    const bool is_long = options->timeout_ns == 0 || factor != 1;
    if (is_long && !options->exact_runs) {
        uint64_t at_bytes = 0;
        warm_file(&(struct warmer){0}, options->path, WARM_SOME, &at_bytes);
    }
    return survey_file(data, check, false, report);
}

int lmdb_env_check_slice(MDB_env *env, const struct pages_options *options, struct pages_position *at) {
    char data[PATH_SIZE];
    const char *path;
    MDB_stat stat;
    MDB_txn *txn;
    CHECK(mdb_env_get_path(env, &path) == 0 && mdb_env_stat(env, &stat) == 0);
    TRY(join(data, path, STORE_DATA_NAME));
    TRY(lmdb_env_error(mdb_txn_begin(env, NULL, MDB_RDONLY, &txn)));
    int rc = pages_check_slice(data, &(const struct pages_view){mdb_txn_id(txn), stat.ms_psize}, options, at);
    mdb_txn_abort(txn);
    return rc;
}

/* ---- markers for lost rows, corruption and clean closes ---------------------------------------------------------- */

static void report_noted(const char *path, struct store_report *report) {
    char name[PATH_SIZE];
    const struct slice none = {0};
    if (has_marker(path, STORE_LOST_NAME) && join(name, path, STORE_LOST_NAME) == 0) {
        store_report_lost(report, TABLE_COUNT, none, none);
        report->incomplete = true;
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

static void report_emptied(struct store_report *report) {
    const struct slice none = {0};
    store_report_lost(report, TABLE_COUNT, none, none);
    report->emptied = report->incomplete = true;
}

/* Whether the only faults are the name of an unused table, and unreadable overflow headers, each of which costs just
 * its own value. */
static bool is_usable_in_place(const struct lmdb_env_options *options, const char *data) {
    struct store_report ignored = {.text = ""};
    const struct pages_options check = {.exact_runs = true, .allows_unreadable_heads = true};
    return options->exact_runs && survey_file(data, check, true, &ignored) == 0;
}

static int offer_aside(const struct lmdb_env_options *options, const struct store_report *report) {
    if (!report->incomplete) {
        return install_aside(options->path);
    }
    if (options->on_loss == LMDB_LOSS_DEFER) {
        return 0;
    }
    if (options->on_loss == LMDB_LOSS_REFUSE) {
        lmdb_env_discard_copy(options->path);
        return ERR_DAMAGED;
    }
    return lmdb_env_accept_copy(options->path);
}

/* The copy is empty if no row is readable, or if the rows do not fit. */
static int salvage(const struct lmdb_env_options *options, const char *data, struct store_report *report) {
    const struct store_report checked = *report;
    TRY(create_marker(options->path, STORE_SUSPECT_NAME));
    const int rc = make_aside(options, data, report);
    if (rc == 0) {
        report->copied = true;
        return offer_aside(options, report);
    }
    if (rc == ERR_NO_SPACE && is_usable_in_place(options, data)) {
        *report = checked;
        return 0;
    }

    const bool begins_empty = rc == ERR_NOT_FOUND || (rc == ERR_NO_SPACE && !options->irreplaceable);
    if (!begins_empty) {
        return rc;
    }
    report_emptied(report);
    TRY(make_aside(options, NULL, NULL));
    return offer_aside(options, report);
}

static int make_missing(const struct lmdb_env_options *options, const char *data, struct store_report *report) {
    if (store_was_created(options->path)) {
        (void)snprintf(report->text, sizeof(report->text), "%.*s is missing", STORE_REPORT_TEXT - 16, data);
        report_emptied(report);
    }
    TRY(make_aside(options, NULL, NULL));
    return offer_aside(options, report);
}

static int check_and_repair(const struct lmdb_env_options *options, struct store_report *report) {
    char data[PATH_SIZE];
    TRY(join(data, options->path, STORE_DATA_NAME));
    TRY(remove_aside(options->path));
    int rc = check_pages(options, data, report);
    if (rc == ERR_NOT_FOUND) {
        return make_missing(options, data, report);
    }
    if (rc == ERR_CORRUPT) {
        return salvage(options, data, report);
    }
    return rc;
}

int lmdb_env_prepare(const struct lmdb_env_options *options, struct store_report *report, bool *ret_suspect) {
    struct store_report own = {.text = ""}; /* the files of a span share *report */
    const bool had_lost_rows = has_marker(options->path, STORE_LOST_NAME);
    int rc = check_and_repair(options, &own);
    *ret_suspect = has_marker(options->path, STORE_SUSPECT_NAME);
    if (rc == 0 && had_lost_rows) {
        report_noted(options->path, &own);
    }
    store_report_add(report, &own);
    return rc;
}

int lmdb_env_inspect(const struct lmdb_env_options *options, struct store_report *report) {
    char data[PATH_SIZE];
    TRY(join(data, options->path, STORE_DATA_NAME));
    TRY(check_pages(options, data, report));
    report_noted(options->path, report);
    return 0;
}

/* In this order, an interruption leaves neither the signs of a lost data file nor a corrupt one without its marker. */
int lmdb_env_remove(const char *path) {
    static const char *const names[] = {STORE_READERS_NAME, LMDB_ENV_LOCK_NAME, RESTED_NAME,       OPENINGS_NAME,
                                        STORE_LOST_NAME,    STORE_DATA_NAME,    STORE_SUSPECT_NAME};
    char file[PATH_SIZE];
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        TRY(join(file, path, names[i]));
        TRY(remove_file(file));
    }
    (void)rmdir(path);
    return 0;
}
