/* Where and when a stopped node writes back its deleted files. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/recovery/deleted_files.h"
#include "tests/unit/scratch.h"
#include "tests/unit/test.h"

#define CONTENT "rows"

/* A stopped node in the directory "node" of the working directory. It holds one file of its journal. */
struct stopped {
    char top[SCRATCH_SIZE];
    struct datadir dir;
    struct identity identity;
    struct deleted_files files;
};

static void write_file(const char *path, const char *text) {
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static off_t size_of(const char *path) {
    struct stat st;
    return stat(path, &st) == 0 ? st.st_size : -1;
}

static void make_node(struct datadir *dir, uint8_t number, struct identity *out) {
    uint8_t seed[IDENTITY_SEED_SIZE] = {number};
    assert_int_equal(datadir_open(dir, "node", true), 0);
    assert_int_equal(datadir_create_identity(dir, PARTS_KEY_WHOLE, seed, out), 0);
}

static struct stopped *stopped_new(void) {
    struct stopped *s = calloc(1, sizeof(*s));
    assert_non_null(s);
    scratch_make(s->top);
    assert_int_equal(chdir(s->top), 0);
    make_node(&s->dir, 1, &s->identity);
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        assert_int_equal(mkdirat(s->dir.fd, parts_env_name(env), 0700), 0);
    }

    write_file("node/log/data.mdb", CONTENT);
    const int fd = open("node/log/data.mdb", O_RDONLY | O_CLOEXEC);
    held_files_init(&s->files.held, &s->dir, &s->identity);
    assert_true(held_files_add(&s->files.held, DISK_LOG, "data.mdb", fd, true));
    assert_int_equal(close(fd), 0);
    return s;
}

static void stopped_free(struct stopped *s) {
    held_files_release(&s->files.held);
    datadir_close(&s->dir);
    assert_int_equal(chdir("/"), 0);
    scratch_remove(s->top);
    free(s);
}

static int copy_in_place(struct stopped *s) {
    struct held_target target;
    held_target_init(&target, true);
    const int written = held_files_copy(&s->files.held, &target);
    held_target_close(&target);
    return written;
}

static void expect_obstacle(struct stopped *s, const char *phrase) {
    assert_int_equal(copy_in_place(s), -1);
    assert_non_null(strstr(s->files.held.error, phrase));
    assert_int_equal(size_of("node/log/data.mdb"), -1);
}

TEST(a_written_back_directory_is_locked_and_succeeds_the_original) {
    struct stopped *s = stopped_new();
    struct datadir second;
    (void)state;
    scratch_remove("node");
    assert_int_equal(copy_in_place(s), 2);
    assert_int_equal(copy_in_place(s), 0);
    assert_int_equal(size_of("node/log/data.mdb"), strlen(CONTENT));
    assert_false(s->files.held.log_survives);
    assert_int_not_equal(datadir_open(&second, "node", false), 0);
    datadir_close(&second);
    stopped_free(s);
}

TEST(a_moved_journal_has_no_successor) {
    struct stopped *s = stopped_new();
    (void)state;
    assert_int_equal(rename("node", "moved"), 0);
    assert_int_equal(copy_in_place(s), 2);
    assert_true(s->files.held.log_survives);
    stopped_free(s);
}

TEST(nothing_is_written_beside_another_key) {
    struct stopped *s = stopped_new();
    struct datadir other;
    struct identity identity;
    (void)state;
    scratch_remove("node");
    make_node(&other, 2, &identity);
    datadir_close(&other);
    expect_obstacle(s, "not this node's key");
    stopped_free(s);
}

TEST(nothing_is_written_while_another_node_is_created) {
    struct stopped *s = stopped_new();
    struct datadir other;
    (void)state;
    scratch_remove("node");
    assert_int_equal(datadir_open(&other, "node", true), 0);
    expect_obstacle(s, "another process uses it");
    assert_int_equal(size_of("node/identity"), -1);
    datadir_close(&other);
    stopped_free(s);
}

TEST(nothing_is_written_to_another_file_system) {
    struct stopped *s = stopped_new();
    (void)state;
    scratch_remove("node");
    s->files.held.file_systems[DISK_CHUNKS]++;
    expect_obstacle(s, "chunks/ is now on another file system");
    stopped_free(s);
}

static void restore_file(void) {
    write_file("node/log/data.mdb", "restored " CONTENT);
}

TEST(a_file_that_is_restored_during_the_copy_stays) {
    struct stopped *s = stopped_new();
    (void)state;
    scratch_remove("node");
    s->files.held.before_copy = restore_file;
    assert_int_equal(copy_in_place(s), -1);
    assert_int_equal(size_of("node/log/data.mdb"), strlen("restored " CONTENT));
    stopped_free(s);
}

TEST(a_directory_that_is_erased_after_the_request_to_stop_stays_erased) {
    struct stopped *s = stopped_new();
    (void)state;
    deleted_files_note_stop(&s->files, &s->dir);
    scratch_remove("node");
    assert_true(deleted_files_save(&s->files));
    assert_int_equal(size_of("node"), -1);
    stopped_free(s);
}
