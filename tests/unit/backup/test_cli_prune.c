/* Pruning in a real directory: the snapshots that stay keep all their blocks. */
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "cli/backup/format/blocks.h"
#include "cli/backup/maintain.h"
#include "cli/backup/format/plain_file.h"
#include "cli/term/command.h"
#include "tests/unit/scratch.h"

#define PATH_SIZE 160

/* A file is one letter, which is its name and fills its one block. That of a capital letter is too large for a pack. */
struct fixture {
    char dir[SCRATCH_SIZE], path[PATH_SIZE];
    struct archive archive;
    uint8_t content[BLOCK_MIN];
};

static void open_archive(struct fixture *f) {
    assert_int_equal(blocks_open(&f->archive, f->path, ARCHIVE_WRITE), CLI_DONE);
    assert_int_equal(archive_prepare(&f->archive, &(const struct digest){{1}}), CLI_DONE);
}

static int set_up(void **state) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    scratch_make(f->dir);
    assert_int_equal(setenv("XDG_STATE_HOME", f->dir, 1), 0);
    (void)snprintf(f->path, sizeof(f->path), "%s/backup", f->dir);
    open_archive(f);
    *state = f;
    return 0;
}

static int tear_down(void **state) {
    struct fixture *f = *state;
    blocks_close(&f->archive);
    scratch_remove(f->dir);
    free(f);
    return 0;
}

static size_t fill(struct fixture *f, char letter, struct digest *out) {
    const size_t size = letter < 'a' ? BLOCK_MIN : SHOAL_LISTED_CONTENT_MAX;
    memset(f->content, letter, size);
    digest_of(f->content, size, out);
    return size;
}

static void add_file(struct fixture *f, struct catalog *catalog, char letter, bool is_lost) {
    const char name[] = {'b', '/', letter, '\0'};
    struct digest block;
    struct shoal_file file = {.modified_ms = 1, .raw_size = fill(f, letter, &block)};
    memcpy(file.digest.bytes, block.bytes, DIGEST_SIZE);
    char *text = plain_file_encode(&file, is_lost ? NULL : &block);
    json_t *value = json_loads(text, 0, NULL);
    free(text);
    if (is_lost) {
        record_set(json_array_get(json_object_get(value, "versions"), 0), "lost", json_true());
    } else {
        assert_int_equal(block_store(&f->archive, f->content, file.raw_size, &block), CLI_DONE);
    }
    catalog_set(catalog, catalog_key("file", name, NULL), record_text(value));
}

static void add_snapshot_with(struct fixture *f, const char *files, const char *lost, struct saved_snapshot snapshot) {
    struct catalog catalog, none;
    catalog_init(&catalog, &f->archive);
    catalog_init(&none, &f->archive);
    for (const char *at = files; *at; at++) {
        add_file(f, &catalog, *at, strchr(lost, *at) != NULL);
    }
    snapshot.format = ARCHIVE_FORMAT_PACKS;
    snapshot.retention.keep = 1;
    snapshot.lost_versions = strlen(lost);
    assert_int_equal(catalog_store(&f->archive, &catalog, &none, &snapshot.catalog), CLI_DONE);
    assert_int_equal(saved_snapshot_commit(&f->archive, &snapshot), CLI_DONE);
    json_decref(snapshot.catalog);
    catalog_clear(&catalog);
    catalog_clear(&none);
}

static void add_snapshot(struct fixture *f, const char *files) {
    add_snapshot_with(f, files, "", (struct saved_snapshot){0});
}

static void corrupt(struct fixture *f, const char *name) {
    const int fd = openat(f->archive.fd, name, O_WRONLY);
    assert_int_equal(pwrite(fd, "?", 1, 0), 1);
    close(fd);
}

static void corrupt_block(struct fixture *f, char letter) {
    char hex[HEX_SIZE(DIGEST_SIZE)], name[PATH_SIZE];
    struct digest block;
    (void)fill(f, letter, &block);
    hex_encode(block.bytes, DIGEST_SIZE, hex);
    (void)snprintf(name, sizeof(name), ARCHIVE_BLOCKS "/%.2s/%s", hex, hex);
    corrupt(f, name);
}

/* Prunes down to one snapshot. `numbers` has a digit for each that must stay. */
static void prune(struct fixture *f, uint64_t loss_stamp, int rc, const char *numbers) {
    const struct retention_evidence evidence = {.loss_stamp = loss_stamp};
    assert_int_equal(maintain_prune(&f->archive, (struct saved_retention){.keep = 1}, &evidence, false), rc);
    blocks_close(&f->archive);
    open_archive(f);
    assert_int_equal(f->archive.count, strlen(numbers));
    for (size_t i = 0; i < f->archive.count; i++) {
        struct saved_snapshot snapshot;
        struct catalog catalog;
        assert_int_equal(f->archive.numbers[i], numbers[i] - '0');
        if (rc == CLI_DONE) {
            assert_int_equal(saved_snapshot_read(&f->archive, f->archive.numbers[i], &snapshot), CLI_DONE);
            assert_int_equal(catalog_load(&f->archive, &snapshot, &catalog), CLI_DONE);
            catalog_clear(&catalog);
            json_decref(snapshot.catalog);
        }
    }
}

static void expect_blocks(struct fixture *f, const char *letters, bool are_stored) {
    for (const char *at = letters; *at; at++) {
        struct digest block;
        const size_t size = fill(f, *at, &block);
        json_t *blocks = record_pack("[o]", record_hex(&block, DIGEST_SIZE));
        if (blocks_are_stored(&f->archive, blocks, size, true) != are_stored) {
            fail_msg("the block of %c is %s", *at, are_stored ? "gone" : "still stored");
        }
        json_decref(blocks);
    }
}

TEST(only_the_blocks_of_removed_snapshots_go, set_up, tear_down) {
    struct fixture *f = *state;
    add_snapshot(f, "ABabcd"); /* Its pack becomes sparse, and the next one unused. */
    add_snapshot(f, "Ce");
    add_snapshot(f, "ADa");
    prune(f, 0, CLI_DONE, "3");
    expect_blocks(f, "ADa", true);
    expect_blocks(f, "BCbcde", false);
}

TEST(the_last_copy_of_a_lost_file_stays, set_up, tear_down) {
    struct fixture *f = *state;
    add_snapshot(f, "AB");
    add_snapshot(f, "ACa");
    add_snapshot_with(f, "AD", "A", (struct saved_snapshot){0});
    prune(f, 0, CLI_DONE, "23");
    expect_blocks(f, "ACDa", true);
    expect_blocks(f, "B", false);
}

TEST(snapshots_from_before_a_pending_loss_stay, set_up, tear_down) {
    struct fixture *f = *state;
    add_snapshot(f, "Aa");
    add_snapshot_with(f, "B", "", (struct saved_snapshot){.loss_stamp = 3});
    add_snapshot_with(f, "C", "", (struct saved_snapshot){.loss_stamp = 3});
    prune(f, 3, CLI_DONE, "13");
    expect_blocks(f, "ACa", true);
}

TEST(a_snapshot_with_gaps_does_not_count, set_up, tear_down) {
    struct fixture *f = *state;
    add_snapshot(f, "A");
    add_snapshot_with(f, "B", "", (struct saved_snapshot){.has_gaps = true});
    prune(f, 0, CLI_DONE, "12");
}

TEST(a_corrupt_block_is_trusted_only_if_all_older_snapshots_share_it, set_up, tear_down) {
    struct fixture *f = *state;
    add_snapshot(f, "A");
    add_snapshot(f, "B");
    add_snapshot(f, "BC");
    corrupt_block(f, 'B');
    prune(f, 0, CLI_FAILED, "123");
    expect_blocks(f, "AC", true);
}

TEST(an_unreadable_snapshot_keeps_all_blocks, set_up, tear_down) {
    struct fixture *f = *state;
    add_snapshot(f, "A");
    add_snapshot(f, "B");
    add_snapshot(f, "Cc");
    corrupt(f, "snapshots/00000003");
    prune(f, 0, CLI_FAILED, "23");
    expect_blocks(f, "BCc", true);
}
