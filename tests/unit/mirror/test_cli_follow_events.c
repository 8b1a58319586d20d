/* The follower of Windows and macOS, on a real directory. Linux and Wine report no events from its subdirectories. */
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <unistd.h>

#include "cli/sync/watch/internal.h"
#include "node/system/paths.h"
#include "node/system/poller.h"
#include "node/system/system.h"
#include "tests/unit/scratch.h"

#define WAIT_MS 60000
#define POLL_MS 10
#define OLD_SIZE 1000

struct followed_tree {
    char top[SCRATCH_SIZE], root[SCRATCH_SIZE + sizeof("/root")];
    struct cli_args args;
    struct tree_options options;
    struct tree tree;
    struct mirror mirror;
    struct sys_waker stop;
    pthread_t thread;
    const char *unwanted; /* No pass may get this path. */
};

static const char *path_of(const struct followed_tree *t, const char *name, char out[PATH_MAX]) {
    (void)snprintf(out, PATH_MAX, "%s/%s", t->root, name);
    return out;
}

static int create(const struct followed_tree *t, const char *name) {
    char path[PATH_MAX];
    const int fd = open(path_of(t, name, path), O_WRONLY | O_CREAT | O_TRUNC, 0644);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, "new", 3), 3);
    return fd;
}

/* Runs an empty pass, and returns whether it has got the path. "" is the whole tree. The clock stands still, so no
 * timer of the mirror releases a mark. */
static bool pass_has(struct followed_tree *t, const char *path) {
    struct mark_batch batch;
    bool has_path = false, has_unwanted = false;
    struct dirty_paths *dirty = mirror_lock(&t->mirror);
    if (dirty_begin(dirty, 0, &batch)) {
        has_path = !batch.paths && path[0] == '\0';
        for (size_t i = 0; batch.paths && i < batch.count; i++) {
            has_path |= strcmp(batch.paths[i].path, path) == 0;
            has_unwanted |= t->unwanted && strcmp(batch.paths[i].path, t->unwanted) == 0;
        }
        dirty_end(dirty, true, 0);
    }
    mirror_unlock(&t->mirror);
    assert_false(has_unwanted);
    return has_path;
}

static void await(struct followed_tree *t, bool (*holds)(struct followed_tree *, const char *), const char *path) {
    const uint64_t end_ms = sys_boot_ms() + WAIT_MS;
    while (!holds(t, path)) {
        assert_true(sys_boot_ms() < end_ms);
        (void)poll(NULL, 0, POLL_MS);
    }
}

/* Afterwards, all earlier events have been handled, and their files have settled. */
static void await_quiet(struct followed_tree *t) {
    char path[PATH_MAX];
    static unsigned count;
    char name[NAME_MAX];
    (void)snprintf(name, sizeof(name), "sentinel%u", count++);
    sys_close(open(path_of(t, name, path), O_WRONLY | O_CREAT, 0644));
    await(t, pass_has, name);
}

static void *follow(void *ctx) {
    struct followed_tree *t = ctx;
    t->mirror.exit_code = follow_directory(&t->mirror, &t->tree);
    return NULL;
}

static int set_up(void **state) {
    struct followed_tree *t = *state = calloc(1, sizeof(*t));
    assert_non_null(t);
    scratch_make(t->top);
    (void)snprintf(t->root, sizeof(t->root), "%s/root", t->top);
    assert_int_equal(mkdir(t->root, 0755), 0);
    sys_close(create(t, "old"));

    assert_true(sys_waker_open(&t->stop));
    t->options.args = &t->args;
    t->tree = tree_of_directory(t->root);
    t->mirror = (struct mirror){.options = &t->options, .stop_fd = t->stop.fd, .mutex = PTHREAD_MUTEX_INITIALIZER};
    dirty_init(&t->mirror.dirty, WAIT_MS, 0);
    assert_int_equal(pthread_create(&t->thread, NULL, follow, t), 0);
    await(t, pass_has, "");
    return 0;
}

static int tear_down(void **state) {
    struct followed_tree *t = *state;
    sys_waker_wake(&t->stop);
    assert_int_equal(pthread_join(t->thread, NULL), 0);
    assert_int_equal(t->mirror.exit_code, CLI_DONE);
    sys_waker_close(&t->stop);
    closed_files_release(&t->mirror.closed);
    pacing_release(&t->mirror.pacing);
    dirty_release(&t->mirror.dirty);
    scratch_remove(t->top);
    free(t);
    return 0;
}

static void set_times(const struct followed_tree *t, const char *name, time_t accessed_s, time_t modified_s) {
    char path[PATH_MAX];
    const struct timespec times[2] = {{.tv_sec = accessed_s}, {.tv_sec = modified_s}};
    assert_int_equal(utimensat(AT_FDCWD, path_of(t, name, path), times, 0), 0);
}

static bool seems_complete(struct followed_tree *t, const char *name) {
    char path[PATH_MAX];
    struct stat st;
    assert_int_equal(stat(path_of(t, name, path), &st), 0);
    const struct file_sample sample = {(uint64_t)st.st_size, (int64_t)metadata_time_of(&st.st_mtim)};
    (void)mirror_lock(&t->mirror);
    const bool is_closed = closed_files_has(&t->mirror.closed, st.st_ino, sample);
    mirror_unlock(&t->mirror);
    return is_closed;
}

/* Judges the file as a pass does that has found a writer, and a larger copy or an empty one. */
static enum pacing_verdict judge_open(struct followed_tree *t, const char *name, uint64_t copy_size) {
    const struct paced_change change = {.path = name, .size = 3, .copy.size = copy_size, .writer = WRITER_PRESENT};
    (void)mirror_lock(&t->mirror);
    const enum pacing_verdict verdict = pacing_judge(&t->mirror.pacing, &change, sys_boot_ms());
    mirror_unlock(&t->mirror);
    return verdict;
}

TEST(a_written_file_is_marked_without_a_close, set_up, tear_down) {
    const int fd = create(*state, "old");
    await(*state, pass_has, "old");
    sys_close(fd);
}

TEST(a_removed_name_and_a_new_directory_are_marked, set_up, tear_down) {
    char path[PATH_MAX];
    assert_int_equal(unlink(path_of(*state, "old", path)), 0);
    await(*state, pass_has, "old");
    assert_int_equal(mkdir(path_of(*state, "directory", path), 0755), 0);
    await(*state, pass_has, "directory");
}

TEST(a_vanished_short_name_marks_the_whole_tree, set_up, tear_down) {
    char path[PATH_MAX];
    assert_int_equal(mkdir(path_of(*state, "REPORT~1", path), 0755), 0);
    assert_int_equal(rmdir(path), 0);
    await(*state, pass_has, "");
}

TEST(a_replaced_root_is_a_loss_and_is_watched_again, set_up, tear_down) {
    struct followed_tree *t = *state;
    char away[PATH_MAX];
    assert_false(t->mirror.lost_root);
    assert_int_equal(rename(t->root, path_of(t, "../away", away)), 0);
    await(t, pass_has, "");
    assert_true(t->mirror.lost_root);
    assert_int_equal(mkdir(t->root, 0755), 0);
    await(t, pass_has, "");
    await_quiet(t);
}

TEST(a_pause_of_its_writer_does_not_release_a_shrunk_file, set_up, tear_down) {
    struct followed_tree *t = *state;
    char path[PATH_MAX];
    const int root = open(path_of(t, "", path), O_RDONLY | O_DIRECTORY);
    const bool finds_writers = live_find_writer(root, "old") == WRITER_NONE;
    sys_close(root);
    if (!finds_writers) {
        skip();
    }
    assert_int_equal(judge_open(t, "old", OLD_SIZE), PACING_BEGIN_WAIT_FOR_CLOSE);
    const int fd = create(t, "old");
    t->unwanted = "old";
    await_quiet(t);
    assert_int_equal(judge_open(t, "old", 0), PACING_WAIT);

    t->unwanted = NULL;
    sys_close(fd);
    sys_close(create(t, "old"));
    await(t, pass_has, "old");
    assert_int_equal(judge_open(t, "old", 0), PACING_COPY);
}

TEST(only_a_touch_proves_a_file_complete, set_up, tear_down) {
    set_times(*state, "old", 1000, 2000);
    await_quiet(*state);
    assert_false(seems_complete(*state, "old"));
    if (SYS_PATH_SEPARATOR == '/') { /* Wine keeps no access time, and Windows finds every writer. */
        set_times(*state, "old", 3000, 3000);
        await(*state, seems_complete, "old");
    }
}
