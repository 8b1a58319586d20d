/* Marks the changes of a local tree, with inotify(7). A directory is marked only after its watches are in place, so the
 * pass finds whatever they came too late for. No descriptor of the tree stays open, which would prevent an unmount. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* Out of memory. */
#include <uthash.h>

#include "cli/sync/watch/internal.h"
#include "cli/term/interrupt.h"
#include "cli/tree/disk/node_guard.h"
#include "cli/tree/list/ignore_text.h"
#include "crypto/check.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define NAME_EVENTS (IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO)
#define WATCH_MASK (NAME_EVENTS | IN_MODIFY | IN_CLOSE_WRITE | IN_ATTRIB | IN_ONLYDIR | IN_DONT_FOLLOW | IN_EXCL_UNLINK)
#define EVENTS_SIZE 65536
#define EVENT_SIZE_MAX (sizeof(struct inotify_event) + NAME_MAX + 1)
#define FULL_PATH_SIZE (2 * PATH_MAX)
#define TICK_MS 250
#define RESTING_TICK_MS 1000
#define UNWATCHED_RESCAN_MS 60000

struct directory_watch {
    UT_hash_handle hh;
    int id;
    uint64_t walk; /* the one that has added it */
    dev_t device;
    ino_t inode;
    char path[];
};

struct directory_follower {
    struct mirror *mirror;
    const char *root_path;
    struct node_guard guard;
    int fd;
    struct directory_watch *watches;
    struct stat root; /* zeros while it is missing */
    uint64_t walk, restarted_ms;
    struct ignore_set rules; /* the local files; a pass ignores at least their paths */
    struct stat own_rules;
    bool must_restart, must_review;
    bool lacks_watches, has_warned;
};

/* ---- watches ---- */

/* The root's path ends with a slash, so it may be a symbolic link. */
static void full_path(const struct directory_follower *f, const char *path, char out[FULL_PATH_SIZE]) {
    (void)snprintf(out, FULL_PATH_SIZE, "%s/%s", f->root_path, path);
}

static void child_path(const struct directory_watch *watch, const char *name, char out[PATH_MAX]) {
    (void)snprintf(out, PATH_MAX, "%s%s%s", watch->path, watch->path[0] != '\0' ? "/" : "", name);
}

/* Returns zeros after an error. */
static struct stat status_of(const struct directory_follower *f, const char *path) {
    char full[FULL_PATH_SIZE];
    struct stat st;
    full_path(f, path, full);
    if (lstat(full, &st) != 0) {
        return (struct stat){0};
    }
    return st;
}

/* A directory that has vanished or is forbidden causes an event when that changes. */
static void note_failure(struct directory_follower *f, int error) {
    if (error == ENOENT || error == ENOTDIR || error == EACCES) {
        return;
    }
    if (!f->has_warned) {
        cli_log("sync: cannot watch all of %s, so it is compared every minute: %s", f->root_path,
                error == ENOSPC ? "raise the sysctl fs.inotify.max_user_watches" : strerror(error));
    }
    f->has_warned = f->lacks_watches = true;
}

static void forget_watch(struct directory_follower *f, struct directory_watch *watch) {
    HASH_DEL(f->watches, watch);
    free(watch);
}

static bool needs_watch(const struct directory_follower *f, const char *path, const struct stat *st) {
    const struct tree_options *options = f->mirror->options;
    if (!S_ISDIR(st->st_mode) || strlen(path) > SHOAL_NAME_MAX) {
        return false;
    }
    if (options->one_file_system && st->st_dev != f->root.st_dev) {
        return false;
    }
    return path[0] == '\0' || (filter_descends(&options->filter, path) && filter_descends(&f->rules.head, path));
}

/* Appends a watch to the table. Returns NULL if the path needs none, has one already, or cannot get one. */
static struct directory_watch *add_watch(struct directory_follower *f, const char *path) {
    const struct stat st = status_of(f, path);
    char full[FULL_PATH_SIZE];
    struct directory_watch *watch;
    if (!needs_watch(f, path, &st)) {
        return NULL;
    }
    full_path(f, path, full);
    const int id = inotify_add_watch(f->fd, full, WATCH_MASK);
    if (id < 0) {
        note_failure(f, errno);
        return NULL;
    }
    HASH_FIND_INT(f->watches, &id, watch);
    if (watch && (watch->walk == f->walk || strcmp(watch->path, path) == 0)) {
        return NULL;
    }
    if (watch) {
        forget_watch(f, watch); /* It has moved. */
    }

    const size_t size = strlen(path) + 1;
    watch = malloc(sizeof(*watch) + size);
    CHECK(watch);
    *watch = (struct directory_watch){.id = id, .walk = f->walk, .device = st.st_dev, .inode = st.st_ino};
    memcpy(watch->path, path, size);
    HASH_ADD_INT(f->watches, id, watch);
    return watch;
}

/* A rename publishes a complete file, and so does the rename of a directory above it. */
static void note_renamed(struct directory_follower *f, DIR *directory, const char *name) {
    struct stat st;
    if (fstatat(dirfd(directory), name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode)) {
        return;
    }
    const struct file_sample sample = {(uint64_t)st.st_size, (int64_t)metadata_time_of(&st.st_mtim)};
    (void)mirror_lock(f->mirror);
    closed_files_add(&f->mirror->closed, st.st_ino, sample, sys_boot_ms());
    mirror_unlock(f->mirror);
}

/* The watch is in place, so a later change of the file causes an event. */
static void read_rules(struct directory_follower *f, const struct directory_watch *watch, int fd, const char *name) {
    char path[PATH_MAX];
    struct ignore_file *file;
    if (!f->mirror->options->no_ignore && f->rules.count < IGNORE_FILES_MAX) {
        child_path(watch, name, path);
        ignore_set_forget(&f->rules, path, IGNORE_LOCAL);
        (void)ignore_text_read(&f->rules, path, fd, name, &file);
        ignore_set_sweep(&f->rules);
    }
}

static void watch_children(struct directory_follower *f, const struct directory_watch *watch, bool is_renamed) {
    const struct stat st = {.st_dev = watch->device, .st_ino = watch->inode};
    char path[FULL_PATH_SIZE];
    const struct dirent *child;
    full_path(f, watch->path, path);
    DIR *directory = opendir(path);
    if (!directory) {
        note_failure(f, errno);
        return;
    }
    const bool is_of_node = node_guard_matches(&f->guard, dirfd(directory), &st);
    read_rules(f, watch, dirfd(directory), IGNORE_SHARED_PATH);
    if (watch->path[0] == '\0') {
        f->own_rules = status_of(f, IGNORE_OWN_PATH);
        read_rules(f, watch, dirfd(directory), IGNORE_OWN_PATH);
    }
    while (!is_of_node && (child = readdir(directory))) {
        if (is_renamed) {
            note_renamed(f, directory, child->d_name);
        }
        const bool may_be_directory = child->d_type == DT_DIR || child->d_type == DT_UNKNOWN;
        if (may_be_directory && strcmp(child->d_name, ".") != 0 && strcmp(child->d_name, "..") != 0) {
            child_path(watch, child->d_name, path);
            (void)add_watch(f, path);
        }
    }
    (void)closedir(directory);
}

/* Returns whether the directory had no watch. The end of the table is the queue of the walk. */
static bool watch_tree(struct directory_follower *f, const char *path, bool is_renamed) {
    f->walk++;
    const struct directory_watch *first = add_watch(f, path);
    for (const struct directory_watch *at = first; at && !interrupt_came(f->mirror->stop_fd); at = at->hh.next) {
        watch_children(f, at, is_renamed);
    }
    return first != NULL;
}

static void unwatch_tree(struct directory_follower *f, const char *path) {
    const size_t size = strlen(path);
    struct directory_watch *watch, *next;
    HASH_ITER(hh, f->watches, watch, next) {
        if (strncmp(watch->path, path, size) == 0 && (watch->path[size] == '\0' || watch->path[size] == '/')) {
            (void)inotify_rm_watch(f->fd, watch->id);
            forget_watch(f, watch);
        }
    }
}

/* Other rules need other watches. The remaining ones lose no event. */
static void review_watches(struct directory_follower *f) {
    struct directory_watch *watch, *next;
    f->must_review = false;
    f->walk++;
    ignore_set_release(&f->rules);
    for (watch = f->watches; watch && !interrupt_came(f->mirror->stop_fd); watch = watch->hh.next) {
        if (filter_descends(&f->rules.head, watch->path)) {
            watch_children(f, watch, false);
        }
    }
    HASH_ITER(hh, f->watches, watch, next) {
        if (!filter_descends(&f->rules.head, watch->path)) {
            (void)inotify_rm_watch(f->fd, watch->id);
            forget_watch(f, watch);
        }
    }
    mirror_mark(f->mirror, MARK_TREE, "");
}

/* A two-way sync does not watch its home, where that file is. */
static bool have_own_rules_changed(struct directory_follower *f) {
    const struct stat before = f->own_rules;
    f->own_rules = status_of(f, IGNORE_OWN_PATH);
    return f->own_rules.st_size != before.st_size ||
           metadata_time_of(&f->own_rules.st_ctim) != metadata_time_of(&before.st_ctim);
}

static void close_watches(struct directory_follower *f) {
    struct directory_watch *watch = f->watches;
    HASH_CLEAR(hh, f->watches);
    while (watch) {
        struct directory_watch *next = watch->hh.next;
        free(watch);
        watch = next;
    }
    sys_close(f->fd);
    ignore_set_release(&f->rules);
}

static void restart(struct directory_follower *f) {
    close_watches(f);
    f->must_restart = f->lacks_watches = false;
    f->root = status_of(f, "");
    f->fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    if (f->fd < 0) {
        note_failure(f, errno);
    } else if (!watch_tree(f, "", false)) {
        f->lacks_watches = true;
    }
    f->restarted_ms = sys_boot_ms();
    mirror_mark(f->mirror, MARK_TREE, "");
    mirror_confirm(f->mirror, f->restarted_ms);
}

/* ---- events ---- */

/* A new empty file is probably about to be written. */
static void file_changed(struct directory_follower *f, const char *path, uint32_t mask) {
    struct pacing *pacing = &f->mirror->pacing;
    struct stat st = {0};
    if (mask == IN_ATTRIB && sys_base_name(path)[0] == '#' && status_of(f, path).st_mode == 0) {
        return; /* The kernel reports a file that has no name yet, such as a download, as #INODE. */
    }
    if (mask & (IN_MODIFY | IN_CREATE | IN_MOVED_TO | IN_CLOSE_WRITE)) {
        st = status_of(f, path);
    }
    const struct file_sample sample = {(uint64_t)st.st_size, (int64_t)metadata_time_of(&st.st_mtim)};
    const bool is_begun = (mask & IN_CREATE) && S_ISREG(st.st_mode) && st.st_size == 0 && st.st_nlink == 1;
    const bool is_written = is_begun || (mask & IN_MODIFY);
    const enum mark_kind kind = mask & IN_MOVE ? MARK_MOVE : MARK_ENTRY;

    dirty_add(mirror_lock(f->mirror), is_written ? MARK_WRITING : kind, path);
    if (mask & (IN_CLOSE_WRITE | IN_MOVED_TO)) {
        closed_files_add(&f->mirror->closed, st.st_ino, sample, sys_boot_ms());
    }
    if (is_written && S_ISREG(st.st_mode)) {
        pacing_written(pacing, path, sample, sys_boot_ms());
    } else if (mask & IN_CLOSE_WRITE) {
        pacing_closed(pacing, path);
    } else if (mask & IN_MOVE) {
        pacing_moved(pacing, path, (uint64_t)st.st_size, sys_boot_ms());
    } else if (mask & NAME_EVENTS) {
        pacing_replaced(pacing, path);
    }
    mirror_unlock(f->mirror);
}

/* A deleted file has not moved to an ignored directory, so the pass need not search those. A move may be that of a new
 * file with such a path. */
static void note_departure(struct mirror *mirror, const char *path, uint32_t mask) {
    (void)mirror_lock(mirror);
    if (mask & IN_MOVED_FROM) {
        key_set_clear(&mirror->unlinked);
    } else if (mirror->unlinked.count < DIRTY_MAX) {
        key_set_add(&mirror->unlinked, base_path_key(path));
    }
    mirror_unlock(mirror);
}

static void child_changed(struct directory_follower *f, const char *path, uint32_t mask) {
    bool is_deep = (mask & NAME_EVENTS) != 0;
    if (!(mask & IN_ISDIR)) {
        f->must_review |= ignore_is_rules_path(path) && mask != IN_MODIFY && !f->mirror->options->no_ignore;
        file_changed(f, path, mask);
        return;
    }
    if (mask & IN_MOVE) {
        unwatch_tree(f, path);
    }
    is_deep |= watch_tree(f, path, (mask & IN_MOVED_TO) != 0);
    mirror_mark(f->mirror, is_deep ? MARK_TREE : MARK_ENTRY, path);
}

static void take_event(struct directory_follower *f, const struct inotify_event *event) {
    struct directory_watch *watch;
    char path[PATH_MAX];
    if (event->mask & (IN_Q_OVERFLOW | IN_UNMOUNT)) {
        f->must_restart = true;
        return;
    }
    HASH_FIND_INT(f->watches, &event->wd, watch);
    if (!watch) {
        return;
    }
    const bool is_root = watch->path[0] == '\0';
    if (event->mask & IN_IGNORED) {
        if (is_root) {
            f->mirror->lost_root = true;
            f->must_restart = true;
        }
        forget_watch(f, watch);
    } else if (event->len > 0) {
        child_path(watch, event->name, path);
        child_changed(f, path, event->mask);
        if (f->mirror->two_way && (event->mask & (IN_DELETE | IN_MOVED_FROM))) {
            note_departure(f->mirror, path, event->mask);
        }
    } else if (is_root) {
        mirror_mark(f->mirror, MARK_ENTRY, "");
    }
}

/* Returns whether it has read all events. */
static bool read_events(struct directory_follower *f) {
    _Alignas(struct inotify_event) char events[EVENTS_SIZE];
    const ssize_t size = read(f->fd, events, sizeof(events));
    for (ssize_t at = 0; at < size;) {
        const struct inotify_event *event = (const void *)(events + at);
        take_event(f, event);
        at += (ssize_t)(sizeof(*event) + event->len);
    }
    return size <= (ssize_t)(sizeof(events) - EVENT_SIZE_MAX);
}

static bool is_replaced(const struct directory_follower *f, const char *path, dev_t device, ino_t inode) {
    const struct stat st = status_of(f, path);
    return st.st_dev != device || st.st_ino != inode;
}

/* A mount hides a watched directory without an event, and so does a rename above the root. */
static bool needs_restart(const struct directory_follower *f, bool have_mounts_changed) {
    for (const struct directory_watch *watch = f->watches; have_mounts_changed && watch; watch = watch->hh.next) {
        if (is_replaced(f, watch->path, watch->device, watch->inode)) {
            return true;
        }
    }
    if (f->lacks_watches && sys_boot_ms() - f->restarted_ms >= UNWATCHED_RESCAN_MS) {
        return true;
    }
    return f->must_restart || is_replaced(f, "", f->root.st_dev, f->root.st_ino);
}

int follow_directory(struct mirror *mirror, const struct tree *directory) {
    enum { STOP, MOUNTS, EVENTS, DESCRIPTORS };
    struct directory_follower f = {.mirror = mirror, .root_path = directory->root, .fd = -1};
    if (access(directory->root, F_OK) != 0 || !S_ISDIR(status_of(&f, "").st_mode)) {
        cli_error("sync: cannot watch %s: %s", directory->root, strerror(errno));
        return CLI_FAILED;
    }
    struct pollfd fds[DESCRIPTORS] = {
        [STOP] = {.fd = mirror->stop_fd, .events = POLLIN},
        [MOUNTS] = {.fd = open("/proc/self/mounts", O_RDONLY | O_CLOEXEC), .events = POLLPRI}};
    node_guard_init(&f.guard, mirror->options->args->dir);
    restart(&f);

    while (fds[STOP].revents == 0) {
        const uint64_t now_ms = sys_boot_ms();
        const bool is_current = read_events(&f);
        if (needs_restart(&f, fds[MOUNTS].revents != 0)) {
            restart(&f);
        } else if (have_own_rules_changed(&f) || f.must_review) {
            review_watches(&f);
        } else if (is_current && !f.lacks_watches) {
            mirror_confirm(mirror, now_ms);
        }
        fds[EVENTS] = (struct pollfd){.fd = f.fd, .events = POLLIN};
        (void)poll(fds, DESCRIPTORS, mirror_may_rest(mirror) ? RESTING_TICK_MS : TICK_MS);
    }
    (void)read_events(&f); /* for the last pass of a two-way sync */
    close_watches(&f);
    sys_close(fds[MOUNTS].fd);
    return CLI_DONE;
}
