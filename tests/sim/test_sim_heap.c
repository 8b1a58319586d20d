/*
 * The heap and the salvage of real LMDB files, on torn, lost and corrupt sectors. Each seed changes and compacts a
 * store at random, injects one kind of fault, and then goes on using what is left. No read may return bytes that were
 * not written under its key.
 *
 * Usage: test_sim_heap [FIRST_SEED LAST_SEED]
 */
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "simnet/world/prng.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define SEEDS 24
#define MAP_SIZE (64u << 20)
#define SECTOR 512
#define ROWS 120
#define KEY_SIZE 40
#define SMALL_MAX 300 /* Such values stay in their rows. */
#define VALUE_MAX 12000
#define COMMITS 4
#define RECLAIM_BYTES 100000
#define FAULTS_MAX 12

struct seed_range {
    uint64_t first, last;
};

struct model_row {
    uint32_t version; /* The number of its last put. */
    bool exists;
    bool may_be_corrupt; /* A read may return ERR_DAMAGED. */
    bool may_be_older;   /* It may be missing, or have an earlier value. */
};

struct file_image {
    uint8_t *bytes;
    size_t size;
};

struct sector_run {
    uint64_t seed;
    struct prng prng;
    char directory[SCRATCH_SIZE];
    struct store *store;
    struct store_report report;
    bool may_fail_once;
    struct model_row rows[ROWS];
    uint8_t key[KEY_SIZE], value[VALUE_MAX];
};

struct sector_counts {
    uint32_t corrupt_rows, salvages, compactions;
};

/* ---- the rows ---------------------------------------------------------------------------------------------------- */

static enum txn_table table_of(uint32_t row) {
    return row % 4 == 0 ? TABLE_OLD_VERSIONS : TABLE_NAMES;
}

static struct slice key_of(struct sector_run *run, uint32_t row) {
    put_u32(run->key, row);
    return (struct slice){run->key, KEY_SIZE};
}

static struct slice value_of(struct sector_run *run, uint32_t row, uint32_t version) {
    struct prng content;
    prng_init(&content, run->seed, PRNG_SCENARIO, (uint64_t)row << 32 | version);
    const size_t size_max = prng_below(&content, 3) == 0 ? SMALL_MAX : VALUE_MAX;
    const size_t size = prng_range(&content, sizeof(version), size_max);
    prng_fill(&content, run->value, size);
    put_u32(run->value, version);
    return (struct slice){run->value, size};
}

static void expect_ok(const struct sector_run *run, int rc, const char *step) {
    if (rc < 0) {
        fail_msg("seed %" PRIu64 ": %s returns %s", run->seed, step, err_name(rc));
    }
}

static void open_store(struct sector_run *run) {
    const struct store_options options = {.path = run->directory, .map_size = MAP_SIZE};
    run->report = (struct store_report){0};
    expect_ok(run, store_open_lmdb(&options, &run->report, &run->store), "the opening");
}

/* An outdated usage count has a valid checksum, so only a commit notices it. A node then restarts, which must repair
 * the counts. Returns whether the commit has succeeded. */
static bool check_commit(struct sector_run *run, int rc) {
    if (rc != ERR_CORRUPT || !run->may_fail_once) {
        expect_ok(run, rc, "a commit");
        return true;
    }
    run->may_fail_once = false;
    store_suspect(run->store);
    store_close(run->store);
    open_store(run);
    return false;
}

/* Replaces or removes about one row in `share`, in one commit. */
static bool try_changes(struct sector_run *run, uint32_t share) {
    struct txn *t = begin(run->store, true);
    for (uint32_t row = 0; row < ROWS; row++) {
        struct model_row *model = &run->rows[row];
        if (prng_below(&run->prng, share) != 0) {
            continue;
        }
        *model = (struct model_row){.version = model->version, .exists = prng_below(&run->prng, 5) != 0};
        if (model->exists) {
            model->version++;
            expect_ok(run, txn_put(t, table_of(row), key_of(run, row), value_of(run, row, model->version)), "a put");
        } else {
            const int rc = txn_del(t, table_of(row), key_of(run, row));
            expect_ok(run, rc == ERR_NOT_FOUND ? 0 : rc, "a removal");
        }
    }
    return check_commit(run, store_commit(t));
}

static void change_rows(struct sector_run *run, uint32_t share) {
    struct model_row rows[ROWS];
    memcpy(rows, run->rows, sizeof(rows));
    while (!try_changes(run, share)) {
        memcpy(run->rows, rows, sizeof(rows));
    }
}

/* Returns whether it has committed a step. */
static bool compact(struct sector_run *run) {
    const int rc = store_reclaim(run->store, 0, RECLAIM_BYTES);
    return check_commit(run, rc) && rc > 0;
}

static bool is_allowed(struct sector_run *run, uint32_t row, int rc, struct slice found) {
    const struct model_row *model = &run->rows[row];
    if (rc == ERR_DAMAGED) {
        return model->may_be_corrupt;
    }
    if (rc == ERR_NOT_FOUND) {
        return !model->exists || model->may_be_older;
    }
    if (rc != 0 || found.size < sizeof(uint32_t)) {
        return false;
    }
    const uint32_t version = get_u32(found.bytes);
    const struct slice written = value_of(run, row, version);
    if (found.size != written.size || memcmp(found.bytes, written.bytes, found.size) != 0) {
        return false;
    }
    return model->may_be_older || (model->exists && version == model->version);
}

/* Returns the number of corrupt rows. A row that has its current value must keep it from now on. */
static uint32_t check_rows(struct sector_run *run, const char *when) {
    struct txn *t = begin(run->store, false);
    uint32_t corrupt = 0;
    for (uint32_t row = 0; row < ROWS; row++) {
        struct model_row *model = &run->rows[row];
        struct slice found = {0};
        const int rc = txn_get(t, table_of(row), key_of(run, row), &found);
        if (!is_allowed(run, row, rc, found)) {
            fail_msg("seed %" PRIu64 ": row %" PRIu32 " is wrong %s (%s)", run->seed, row, when, err_name(rc));
        }
        if (rc == 0 && model->exists && get_u32(found.bytes) == model->version) {
            model->may_be_corrupt = model->may_be_older = false;
        }
        corrupt += rc == ERR_DAMAGED;
    }
    store_abort(t);
    return corrupt;
}

/* ---- the file ---------------------------------------------------------------------------------------------------- */

static int open_file(const struct sector_run *run) {
    char path[SCRATCH_SIZE + sizeof(STORE_DATA_NAME)];
    (void)snprintf(path, sizeof(path), "%s/" STORE_DATA_NAME, run->directory);
    const int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    return fd;
}

static struct file_image read_image(const struct sector_run *run) {
    struct stat st;
    const int fd = open_file(run);
    assert_int_equal(fstat(fd, &st), 0);
    const struct file_image image = {malloc((size_t)st.st_size), (size_t)st.st_size};
    assert_int_equal(pread(fd, image.bytes, image.size, 0), image.size);
    close(fd);
    return image;
}

/* Frees the image. */
static void reopen_from(struct sector_run *run, struct file_image image) {
    store_close(run->store);
    const int fd = open_file(run);
    assert_int_equal(pwrite(fd, image.bytes, image.size, 0), image.size);
    close(fd);
    free(image.bytes);
    open_store(run);
}

static const uint8_t *sector_at(struct file_image image, size_t offset) {
    static const uint8_t unwritten[SECTOR];
    return offset < image.size ? image.bytes + offset : unwritten;
}

static size_t page_size(void) {
    return (size_t)sysconf(_SC_PAGESIZE);
}

/* ---- the faults -------------------------------------------------------------------------------------------------- */

/* The power fails before a commit has synced its pages, so LMDB has written neither meta page. No row may change. */
static void tear_commit(struct sector_run *run) {
    struct model_row rows[ROWS];
    const struct file_image before = read_image(run);
    memcpy(rows, run->rows, sizeof(rows));
    if (run->seed % 2 == 0 || !compact(run)) {
        change_rows(run, 2);
    }
    memcpy(run->rows, rows, sizeof(rows));
    const struct file_image image = read_image(run);
    for (size_t at = 0; at < image.size; at += SECTOR) {
        const bool is_written = memcmp(image.bytes + at, sector_at(before, at), SECTOR) != 0;
        if (at < 2 * page_size() || prng_below(&run->prng, 3) == 0) {
            memcpy(image.bytes + at, sector_at(before, at), SECTOR);
        } else if (is_written && prng_below(&run->prng, 2) == 0) {
            prng_fill(&run->prng, image.bytes + at, SECTOR);
        }
    }
    free(before.bytes);
    reopen_from(run, image);
    expect_ok(run, store_report_is_clean(&run->report) ? 0 : ERR_CORRUPT, "the check after a torn commit");
}

/* Segments fill most of the file, so half of the faults aim at pages with a header, which begins with their number. */
static size_t draw_sector(struct sector_run *run, struct file_image image) {
    size_t page = prng_below(&run->prng, image.size / page_size());
    const bool needs_header = prng_below(&run->prng, 2) == 0;
    while (needs_header && memcmp(image.bytes + page * page_size(), &page, sizeof(page)) != 0) {
        page = prng_below(&run->prng, image.size / page_size());
    }
    const size_t sectors = prng_below(&run->prng, 3) == 0 ? 1 : page_size() / SECTOR;
    return page * page_size() + prng_below(&run->prng, sectors) * SECTOR;
}

static bool is_reported(struct sector_run *run, uint32_t row) {
    const struct slice key = key_of(run, row);
    for (size_t i = 0; i < run->report.range_count; i++) {
        const struct store_range *range = &run->report.ranges[i];
        if ((range->table == TABLE_COUNT || range->table == table_of(row)) &&
            memcmp(key.bytes, range->first, MIN(key.size, range->first_size)) >= 0 &&
            memcmp(key.bytes, range->last, MIN(key.size, range->last_size)) <= 0) {
            return true;
        }
    }
    return run->report.more;
}

/* Sectors read as zeros, as garbage or with a flipped bit. Every row that is missing must be reported. */
static void corrupt_sectors(struct sector_run *run) {
    const struct file_image image = read_image(run);
    for (uint64_t left = prng_range(&run->prng, 1, FAULTS_MAX); left > 0; left--) {
        uint8_t *sector = image.bytes + draw_sector(run, image);
        const uint64_t bit = prng_below(&run->prng, SECTOR * 8);
        switch (prng_below(&run->prng, 3)) {
        case 0:
            memset(sector, 0, SECTOR);
            break;
        case 1:
            prng_fill(&run->prng, sector, SECTOR);
            break;
        default:
            sector[bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
    }
    reopen_from(run, image);
    for (uint32_t row = 0; row < ROWS; row++) {
        run->rows[row].may_be_corrupt = true;
        run->rows[row].may_be_older = is_reported(run, row);
    }
}

/* The disk acknowledges writes, and drops or misdirects some. Only other replicas can then reveal an older row. */
static void lose_writes(struct sector_run *run) {
    const struct file_image before = read_image(run);
    change_rows(run, 2);
    (void)compact(run);
    const struct file_image image = read_image(run);
    for (uint64_t left = prng_range(&run->prng, 1, FAULTS_MAX); left > 0; left--) {
        const size_t at = draw_sector(run, image);
        if (prng_below(&run->prng, 4) == 0) {
            memmove(image.bytes + draw_sector(run, image), image.bytes + at, SECTOR);
        }
        memcpy(image.bytes + at, sector_at(before, at), SECTOR);
    }
    free(before.bytes);
    reopen_from(run, image);
    for (uint32_t row = 0; row < ROWS; row++) {
        run->rows[row].may_be_corrupt = run->rows[row].may_be_older = true;
    }
    run->may_fail_once = true;
}

/* ---- the runs ---------------------------------------------------------------------------------------------------- */

static void use_store(struct sector_run *run, struct sector_counts *counts) {
    for (int i = 0; i < COMMITS; i++) {
        change_rows(run, 4);
        counts->compactions += compact(run);
    }
}

static struct sector_counts run_seeds(const struct seed_range *seeds, void (*inject)(struct sector_run *run)) {
    struct sector_counts counts = {0};
    for (uint64_t seed = seeds->first; seed <= seeds->last; seed++) {
        struct sector_run run = {.seed = seed};
        prng_init(&run.prng, seed, PRNG_DISK, 0);
        scratch_make(run.directory);
        open_store(&run);
        change_rows(&run, 1);
        use_store(&run, &counts);

        inject(&run);
        counts.salvages += run.report.copied;
        counts.corrupt_rows += check_rows(&run, "after the fault");
        use_store(&run, &counts);
        (void)check_rows(&run, "after later compactions");

        change_rows(&run, 1);
        store_close(run.store);
        open_store(&run);
        (void)check_rows(&run, "after its repair");
        store_close(run.store);
        scratch_remove(run.directory);
    }
    return counts;
}

static struct seed_range chosen_seeds = {1, SEEDS};

TEST(a_torn_commit_changes_no_row) {
    assert_true(run_seeds(&chosen_seeds, tear_commit).compactions > 0);
}

TEST(corrupt_sectors_lose_no_row_silently) {
    const struct sector_counts counts = run_seeds(&chosen_seeds, corrupt_sectors);
    assert_true(counts.corrupt_rows > 0 && counts.salvages > 0);
}

TEST(lost_writes_yield_no_wrong_bytes) {
    const struct sector_counts counts = run_seeds(&chosen_seeds, lose_writes);
    assert_true(counts.corrupt_rows > 0 && counts.salvages > 0);
}

int main(int argc, char **argv) {
    if (argc == 3) {
        chosen_seeds = (struct seed_range){strtoull(argv[1], NULL, 10), strtoull(argv[2], NULL, 10)};
    }
    return tests_run(NULL, NULL);
}
