/* Marks the changes of a local tree on Windows and macOS, with libuv's events. They are only hints: none reports a
 * close, a read may cause one, and macOS may drop some without a notice. The rescan finds the rest. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* Out of memory. */
#include <uthash.h>

#include "cli/sync/watch/internal.h"
#include "cli/term/interrupt.h"
#include "cli/tree/disk/live_files.h"
#include "cli/tree/disk/node_guard.h"
#include "crypto/check.h"
#include "node/base/time_units.h"
#include "node/system/paths.h"
#include "node/system/system.h"

#define FULL_PATH_SIZE (2 * PATH_MAX)
#define TICK_MS 125
#define QUIET_MS 250 /* A file without an event for this long counts as closed. */
#define UNWATCHED_RESCAN_MS 60000
#define SHORT_NAME_MAX 12 /* as in REPORT~1.DOC */

struct active_file {
    UT_hash_handle hh;
    uint64_t event_ms; /* of its last event; the table is in this order */
    uint64_t inode;
    bool is_new; /* at this path */
    char path[];
};

struct event_follower {
    struct mirror *mirror;
    const char *root_path;
    struct node_guard guard;
    uv_loop_t loop;
    uv_timer_t timer;
    uv_fs_event_t watch;
    enum { WATCH_CLOSED, WATCH_STARTING, WATCH_RUNNING, WATCH_CLOSING } state;
    struct stat root; /* zeros while it is missing */
    char real_root[PATH_MAX];
    uint64_t started_ms, tick_ms;
    bool has_warned;
    struct active_file *active;
    struct closed_files marked; /* the states of files that a pass has got, with their ctime */
    char last_directory[PATH_MAX];
    bool ignores_last_directory;
};

/* ---- paths ---- */

static void replace_all(char *text, char from, char to) {
    for (char *at = text; (at = strchr(at, from)); at++) {
        *at = to;
    }
}

/* The root's path ends with a slash, so it may be a symbolic link. */
static const char *full_path(const struct event_follower *f, const char *path, char out[FULL_PATH_SIZE]) {
    (void)snprintf(out, FULL_PATH_SIZE, "%s/%s", f->root_path, path);
    return out;
}

/* Returns zeros after an error. */
static struct stat status_of(const struct event_follower *f, const char *path) {
    char full[FULL_PATH_SIZE];
    struct stat st;
    if (lstat(full_path(f, path, full), &st) != 0) {
        return (struct stat){0};
    }
    return st;
}

static bool is_of_node(const struct event_follower *f, const char *directory) {
    char full[FULL_PATH_SIZE];
    const int fd = open(full_path(f, directory, full), O_PATH | O_DIRECTORY | O_CLOEXEC);
    const bool is_enclosed = fd >= 0 && node_guard_encloses(&f->guard, fd);
    sys_close(fd);
    return is_enclosed;
}

/* Whether no pass reads the directory of this path. Events come in runs, so the last result is kept for a tick. */
static bool is_ignored(struct event_follower *f, const char *path) {
    const char *slash = strrchr(path, '/');
    if (!slash) {
        return false;
    }
    const size_t size = (size_t)(slash - path);
    char *directory = f->last_directory;
    if (strlen(directory) != size || memcmp(directory, path, size) != 0) {
        (void)snprintf(directory, PATH_MAX, "%.*s", (int)size, path);
        f->ignores_last_directory =
            !filter_descends(&f->mirror->options->filter, directory) || is_of_node(f, directory);
    }
    return f->ignores_last_directory;
}

static bool may_have_short_name(const char *path) {
    for (const char *at = path; *at != '\0'; at += strspn(at, "/")) {
        const size_t size = strcspn(at, "/");
        const char *tilde = memchr(at, '~', size);
        if (size <= SHORT_NAME_MAX && tilde && tilde > at && strspn(tilde + 1, "123456789") > 0) {
            return true;
        }
        at += size;
    }
    return false;
}

/* An event may spell a path as the writer did. Returns the disk's spelling if it is another one, and otherwise NULL. */
static const char *other_spelling(const struct event_follower *f, const char *path, char out[PATH_MAX]) {
    char full[FULL_PATH_SIZE];
    const size_t size = strlen(f->real_root);
    const bool has_slash = f->real_root[size - 1] == '/';
    if (!realpath(full_path(f, path, full), out) || strncmp(out, f->real_root, size) != 0) {
        return NULL;
    }
    if (!has_slash && out[size] != '/') {
        return NULL;
    }
    const char *spelling = out + size + (has_slash ? 0 : 1);
    return strcmp(spelling, path) != 0 ? spelling : NULL;
}

/* ---- files that are being written ---- */

static struct file_sample sample_of(const struct stat *st, const struct timespec *time) {
    return (struct file_sample){(uint64_t)st->st_size, (int64_t)metadata_time_of(time)};
}

/* A coarse clock gives two writes the same time, so a young state does not identify the content. */
static void remember_state(struct event_follower *f, const struct stat *st, uint64_t now_ms) {
    const struct file_sample state = sample_of(st, &st->st_ctim);
    const int64_t age_ms = (int64_t)sys_wall_ms() - state.mtime_ns / (int64_t)NS_PER_MS;
    if (llabs(age_ms) > (int64_t)(VOLUME_COARSEST_NS / NS_PER_MS)) {
        closed_files_add(&f->marked, st->st_ino, state, now_ms);
    }
}

/* The search for a writer is slow on macOS, and can refuse a new one on Windows. Only a shrunk file needs it. */
static bool is_still_open(struct event_follower *f, const char *path, const struct stat *st) {
    (void)mirror_lock(f->mirror);
    const bool has_shrunk =
        pacing_has_shrunk(&f->mirror->pacing, &(struct paced_change){.path = path, .size = (uint64_t)st->st_size});
    mirror_unlock(f->mirror);
    if (!has_shrunk) {
        return false;
    }
    const int root = open(f->root_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    const bool is_open = root >= 0 && live_find_writer(root, path) == WRITER_PRESENT;
    sys_close(root);
    return is_open;
}

/* Silence does not prove that a file is complete. A `touch` does, and only that gives an old file two equal times. */
static void file_settled(struct event_follower *f, const struct active_file *file, uint64_t now_ms) {
    const struct stat st = status_of(f, file->path);
    const struct file_sample sample = sample_of(&st, &st.st_mtim);
    if (!S_ISREG(st.st_mode) || is_still_open(f, file->path, &st)) {
        return;
    }
    remember_state(f, &st, now_ms);
    dirty_add(mirror_lock(f->mirror), MARK_ENTRY, file->path);
    pacing_closed(&f->mirror->pacing, file->path);
    if (!file->is_new && sample_of(&st, &st.st_atim).mtime_ns == sample.mtime_ns) {
        closed_files_add(&f->mirror->closed, st.st_ino, sample, now_ms);
    }
    mirror_unlock(f->mirror);
}

static void settle_oldest(struct event_follower *f, uint64_t now_ms) {
    struct active_file *file = f->active;
    HASH_DEL(f->active, file);
    file_settled(f, file, now_ms);
    free(file);
}

/* Returns the row of the path, at the end of the table. */
static struct active_file *keep_active(struct event_follower *f, const char *path, uint64_t now_ms) {
    const size_t size = strlen(path);
    struct active_file *file;
    HASH_FIND(hh, f->active, path, size, file);
    if (file) {
        HASH_DEL(f->active, file);
    } else {
        file = calloc(1, sizeof(*file) + size + 1);
        CHECK(file);
        memcpy(file->path, path, size);
    }
    file->event_ms = now_ms;
    HASH_ADD_KEYPTR(hh, f->active, file->path, size, file);
    return file;
}

/* A file that may have moved here is marked at once, so that it is copied before its old name is deleted (I17). */
static void file_changed(struct event_follower *f, const char *path, const struct stat *st, bool is_named) {
    const uint64_t now_ms = sys_boot_ms();
    if (!is_named && closed_files_has(&f->marked, st->st_ino, sample_of(st, &st->st_ctim))) {
        return; /* It was only read, perhaps by the pass that its last event has caused. */
    }
    if (HASH_COUNT(f->active) == DIRTY_MAX) {
        settle_oldest(f, now_ms);
    }
    struct active_file *file = keep_active(f, path, now_ms);
    const bool has_arrived = is_named && file->inode != st->st_ino; /* macOS repeats the flag of a creation. */
    file->inode = st->st_ino;
    file->is_new |= has_arrived;

    dirty_add(mirror_lock(f->mirror), has_arrived && st->st_size > 0 ? MARK_ENTRY : MARK_WRITING, path);
    if (has_arrived) {
        pacing_replaced(&f->mirror->pacing, path);
    } else {
        pacing_written(&f->mirror->pacing, path, sample_of(st, &st->st_mtim), now_ms);
    }
    mirror_unlock(f->mirror);
}

/* ---- events ---- */

/* `is_named`: the path was created, removed or renamed. */
static void path_changed(struct event_follower *f, const char *path, const struct stat *st, bool is_named) {
    if (S_ISREG(st->st_mode)) {
        file_changed(f, path, st, is_named);
        return;
    }
    dirty_add(mirror_lock(f->mirror), is_named ? MARK_TREE : MARK_ENTRY, path);
    pacing_replaced(&f->mirror->pacing, path);
    mirror_unlock(f->mirror);
}

static void take_event(struct event_follower *f, const char *path, bool is_named) {
    char real[PATH_MAX];
    const struct stat st = status_of(f, path);
    if (st.st_mode == 0 && may_have_short_name(path)) {
        mirror_mark(f->mirror, MARK_TREE, ""); /* Its long name is gone with it. */
    }
    path_changed(f, path, &st, is_named);
    const char *spelling = S_ISLNK(st.st_mode) ? NULL : other_spelling(f, path, real);
    if (spelling) {
        path_changed(f, spelling, &st, is_named);
    }
}

static void watch_closed(uv_handle_t *watch) {
    struct event_follower *f = watch->data;
    CHECK(f->state == WATCH_CLOSING);
    f->state = WATCH_CLOSED;
}

static void close_watch(struct event_follower *f) {
    if (f->state == WATCH_STARTING || f->state == WATCH_RUNNING) {
        f->state = WATCH_CLOSING;
        uv_close((uv_handle_t *)&f->watch, watch_closed);
    }
}

/* Without a name, events were lost. Windows repeats an error until the watch is closed, and until then keeps a
 * removed root from vanishing. */
static void event_arrived(uv_fs_event_t *watch, const char *name, int events, int status) {
    struct event_follower *f = watch->data;
    char path[PATH_MAX];
    if (status != 0) {
        f->mirror->lost_root = true;
        close_watch(f);
    }
    if (status != 0 || !name || (size_t)snprintf(path, sizeof(path), "%s", name) >= sizeof(path)) {
        mirror_mark(f->mirror, MARK_TREE, "");
        return;
    }
    replace_all(path, SYS_PATH_SEPARATOR, '/');
    if (!is_ignored(f, path)) {
        take_event(f, path, (events & UV_RENAME) != 0);
    }
}

/* ---- the watch ---- */

/* Returns an error of libuv. It needs a root without short names, and with the system's separator. */
static int open_watch(struct event_follower *f) {
    char native[PATH_MAX];
    if (!realpath(f->root_path, f->real_root)) {
        return UV_ENOENT;
    }
    memcpy(native, f->real_root, sizeof(native));
    replace_all(native, '/', SYS_PATH_SEPARATOR);
    CHECK(uv_fs_event_init(&f->loop, &f->watch) == 0);
    f->watch.data = f;
    f->state = WATCH_STARTING;
    return uv_fs_event_start(&f->watch, event_arrived, native, UV_FS_EVENT_RECURSIVE);
}

static void start_watch(struct event_follower *f, uint64_t now_ms) {
    f->root = status_of(f, "");
    f->started_ms = now_ms;
    const int rc = open_watch(f);
    if (rc == 0) {
        return;
    }
    close_watch(f);
    if (f->root.st_mode != 0 && !f->has_warned) {
        cli_log("sync: cannot watch %s, so it is compared every minute: %s", f->root_path, uv_strerror(rc));
        f->has_warned = true;
    }
    mirror_mark(f->mirror, MARK_TREE, "");
    mirror_confirm(f->mirror, now_ms);
}

/* A removal of the root cannot be told from a rename, so both count as a loss. */
static void check_watch(struct event_follower *f, uint64_t now_ms) {
    const struct stat root = status_of(f, "");
    const bool is_replaced = root.st_dev != f->root.st_dev || root.st_ino != f->root.st_ino;
    if (is_replaced && f->root.st_mode != 0) {
        f->mirror->lost_root = true;
    }
    if (is_replaced) {
        close_watch(f);
    }
    if (f->state == WATCH_STARTING) { /* macOS starts it in another thread, so the pass has waited for a tick. */
        f->state = WATCH_RUNNING;
        mirror_mark(f->mirror, MARK_TREE, "");
    } else if (f->state == WATCH_CLOSED && (is_replaced || now_ms - f->started_ms >= UNWATCHED_RESCAN_MS)) {
        start_watch(f, now_ms);
    }
}

static void tick_elapsed(uv_timer_t *timer) {
    struct event_follower *f = timer->data;
    const uint64_t now_ms = sys_boot_ms();
    if (interrupt_came(f->mirror->stop_fd)) {
        close_watch(f);
        uv_close((uv_handle_t *)timer, NULL);
        return;
    }
    check_watch(f, now_ms);
    while (f->active && now_ms - f->active->event_ms >= QUIET_MS) {
        settle_oldest(f, now_ms);
    }
    if (f->state == WATCH_RUNNING) {
        mirror_confirm(f->mirror, f->tick_ms); /* Later events may still be on their way. */
    }
    f->tick_ms = now_ms;
    f->last_directory[0] = '\0';
}

static void release_follower(struct event_follower *f) {
    struct active_file *file = f->active;
    HASH_CLEAR(hh, f->active);
    while (file) {
        struct active_file *next = file->hh.next;
        free(file);
        file = next;
    }
    closed_files_release(&f->marked);
    CHECK(uv_loop_close(&f->loop) == 0);
}

int follow_directory(struct mirror *mirror, const struct tree *directory) {
    struct event_follower f = {.mirror = mirror, .root_path = directory->root, .tick_ms = sys_boot_ms()};
    if (access(directory->root, F_OK) != 0 || !S_ISDIR(status_of(&f, "").st_mode)) {
        cli_error("sync: cannot watch %s: %s", directory->root, strerror(errno));
        return CLI_FAILED;
    }
    const int rc = uv_loop_init(&f.loop);
    if (rc != 0) {
        cli_error("sync: cannot watch %s: %s", directory->root, uv_strerror(rc));
        return CLI_FAILED;
    }
    node_guard_init(&f.guard, mirror->options->args->dir);
    start_watch(&f, f.tick_ms);

    CHECK(uv_timer_init(&f.loop, &f.timer) == 0);
    f.timer.data = &f;
    CHECK(uv_timer_start(&f.timer, tick_elapsed, TICK_MS, TICK_MS) == 0);
    (void)uv_run(&f.loop, UV_RUN_DEFAULT);
    release_follower(&f);
    return CLI_DONE;
}
