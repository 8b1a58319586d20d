/* See trash.h. */
#include "cli/tree/copy/trash.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "cli/term/interrupt.h"
#include "cli/term/state_home.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/list/scan.h"
#include "cli/tree/plan/only_copy.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define PLACES_MAX 2
#define ATTEMPTS_MAX 1000
#define COPY_BLOCK_SIZE 65536
#define DAY_MS (86400 * MS_PER_SECOND)
#define LABEL_MAX 64 /* bytes of the tree's name in that of a run's directory */
#define CAUSE_SIZE (PATH_MAX + 256)

/* These are no errno. */
enum { IS_IN_TREE = -1, IS_FOREIGN = -2 };

void tree_trash_name_time(uint64_t time_ms, char out[TRASH_TIME_SIZE]) {
    const time_t seconds = (time_t)(time_ms / MS_PER_SECOND);
    struct tm parts = {0};
    (void)gmtime_r(&seconds, &parts);
    (void)strftime(out, TRASH_TIME_SIZE, "%Y-%m-%dT%H%M%SZ", &parts);
}

uint64_t tree_trash_visit(int parent, const char *name, bool removes) {
    struct tree_entries names = {0};
    struct stat st;
    uint64_t bytes = 0;
    if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return 0;
    }
    const int directory = S_ISDIR(st.st_mode) ? safe_open(parent, name, O_RDONLY | O_DIRECTORY) : -1;
    (void)scan_names(directory, &names);
    for (size_t i = 0; i < names.count; i++) {
        if (scan_is_real_name(names.all[i]->path)) {
            bytes += tree_trash_visit(directory, names.all[i]->path, removes);
        }
    }
    entries_release(&names);
    sys_close(directory);
    if (removes && unlinkat(parent, name, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) != 0) {
        return bytes;
    }
    const bool has_other_names = !S_ISDIR(st.st_mode) && st.st_nlink > 1;
    return has_other_names ? bytes : bytes + (uint64_t)st.st_blocks * STAT_BLOCK_SIZE;
}

/* ---- places ------------------------------------------------------------------------------------------------------ */

/* Returns their number. The second serves a user without a home directory, and a tree that contains that directory. */
static size_t list_places(const struct tree_options *options, char out[PLACES_MAX][PATH_MAX]) {
    const char *parent = options->trash ? options->trash : getenv("TMPDIR");
    size_t count = 0;
    if (!options->trash) {
        state_home_find("trash", "", "", out[0]);
        count += out[0][0] != '\0';
    }
    (void)snprintf(out[count], PATH_MAX, "%s/" TRASH_NAME_START "%ju/",
                   parent && parent[0] != '\0' ? parent : "/var/tmp", (uintmax_t)geteuid());
    count++;
    for (size_t i = 0; i < count; i++) {
        out[i][strlen(out[i]) - 1] = '\0'; /* A final slash would follow a symbolic link. */
    }
    return count;
}

/* Resolves the part of a path that exists. Returns false and sets errno. */
static bool resolve_existing(const char *path, char out[PATH_MAX]) {
    char given[PATH_MAX];
    (void)snprintf(given, sizeof(given), "%s", path);
    while (!realpath(given, out)) {
        char *slash = strrchr(given, '/');
        if (!slash || slash == given) {
            return realpath(slash ? "/" : ".", out) != NULL;
        }
        *slash = '\0';
    }
    return true;
}

/* It compares inodes, because a bind mount gives the tree another path. Returns 0, an errno or IS_IN_TREE. */
static int check_outside(int root, const char *place) {
    char real[PATH_MAX];
    struct stat tree, st;
    if (fstat(root, &tree) != 0 || !resolve_existing(place, real)) {
        return errno;
    }
    size_t size = SIZE_MAX;
    for (char *at = real; strlen(at) < size && strcmp(at, ".") != 0; at = dirname(at)) {
        if (stat(at, &st) == 0 && st.st_dev == tree.st_dev && st.st_ino == tree.st_ino) {
            return IS_IN_TREE;
        }
        size = strlen(at);
    }
    return 0;
}

/* Anyone can create a name in a shared directory. Returns 0, an errno or IS_FOREIGN. */
static int open_place(const char *place, int *ret_fd) {
    struct stat st = {0};
    const int fd = open(place, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int error = fd < 0 || fstat(fd, &st) != 0 ? errno : 0;
    if (error == 0 && SYS_HAS_MODES && st.st_uid != geteuid()) {
        error = IS_FOREIGN;
    }
    if (error != 0) {
        sys_close(fd);
        return error;
    }
    *ret_fd = fd;
    return 0;
}

/* A file system that reports no size counts as empty. */
static struct trash_disk measure_disk(int fd) {
    struct statvfs st;
    if (fstatvfs(fd, &st) != 0 || st.f_blocks == 0) {
        return (struct trash_disk){UINT64_MAX, UINT64_MAX};
    }
    return (struct trash_disk){(uint64_t)st.f_bavail * st.f_frsize, (uint64_t)st.f_blocks * st.f_frsize};
}

static void expire(int place) {
    struct tree_entries names = {0};
    (void)scan_names(place, &names);
    for (size_t i = 0; i < names.count; i++) {
        char oldest[TRASH_TIME_SIZE];
        const char *name = names.all[i]->path;
        if (!only_copy_is_run_name(name)) {
            continue;
        }
        tree_trash_name_time(saturating_sub(sys_wall_ms(), only_copy_trash_days(measure_disk(place)) * DAY_MS), oldest);
        if (strcmp(name, oldest) >= 0) {
            break;
        }
        (void)tree_trash_visit(place, name, true);
    }
    entries_release(&names);
}

void tree_trash_open(struct tree_trash *trash, struct transfer *t) {
    char places[PLACES_MAX][PATH_MAX];
    *trash = (struct tree_trash){.transfer = t, .lock = PTHREAD_MUTEX_INITIALIZER, .fd = -1};
    const size_t count = t->options->no_trash || t->is_partial ? 0 : list_places(t->options, places);
    for (size_t i = 0; i < count; i++) {
        int fd = -1;
        if (open_place(places[i], &fd) == 0 && check_outside(t->target_side.root, places[i]) == 0) {
            expire(fd);
        }
        sys_close(fd);
    }
}

/* ---- the directory of a run -------------------------------------------------------------------------------------- */

/* The name is durable before the directory gets a file. Returns a descriptor, or -1 and sets errno. */
static int enter_directory(int parent, const char *name, bool is_new) {
    if (is_new && fsync(parent) != 0 && errno != EINVAL) {
        return -1;
    }
    return safe_open(parent, name, O_RDONLY | O_DIRECTORY);
}

static int create_run_in(struct tree_trash *trash, int place) {
    char time[TRASH_TIME_SIZE], suffix[TRASH_TIME_SIZE] = "", name[NAME_MAX + 1], real[PATH_MAX];
    const char *label = realpath(trash->transfer->to, real) ? sys_base_name(real) : "";
    tree_trash_name_time(sys_wall_ms(), time);
    for (unsigned attempt = 2; attempt < ATTEMPTS_MAX; attempt++) {
        (void)snprintf(name, sizeof(name), "%s%s-%.*s", time, suffix, LABEL_MAX,
                       strlen(label) <= LABEL_MAX ? label : "tree");
        if (mkdirat(place, name, S_IRWXU) == 0) {
            const size_t size = strlen(trash->path);
            (void)snprintf(trash->path + size, sizeof(trash->path) - size, "/%s", name);
            trash->fd = enter_directory(place, name, true);
            return trash->fd >= 0 ? 0 : errno;
        }
        if (errno != EEXIST) {
            return errno;
        }
        (void)snprintf(suffix, sizeof(suffix), ".%u", attempt);
    }
    return EEXIST;
}

static int create_run_at(struct tree_trash *trash, const char *place) {
    int fd = -1;
    (void)snprintf(trash->path, sizeof(trash->path), "%s", place);
    int error = check_outside(trash->transfer->target_side.root, place);
    if (error != 0) {
        return error;
    }
    if (!sys_make_parents(place, S_IRWXU) || !sys_make_directory(AT_FDCWD, place, S_IRWXU)) {
        return errno;
    }
    error = open_place(place, &fd);
    if (error == 0) {
        error = create_run_in(trash, fd);
    }
    sys_close(fd);
    return error;
}

static int create_run(struct tree_trash *trash) {
    char places[PLACES_MAX][PATH_MAX];
    const size_t count = list_places(trash->transfer->options, places);
    int error = 0;
    for (size_t i = 0; i < count && trash->fd < 0; i++) {
        error = create_run_at(trash, places[i]);
    }
    return error;
}

void tree_trash_close(struct tree_trash *trash) {
    struct transfer *t = trash->transfer;
    if (trash->fd < 0) {
        return;
    }
    const unsigned days = only_copy_trash_days(measure_disk(trash->fd));
    sys_close(trash->fd);
    if (t->trashed == 0) {
        (void)unlinkat(AT_FDCWD, trash->path, AT_REMOVEDIR);
        return;
    }
    t->trash = strdup(trash->path);
    CHECK(t->trash);
    progress_clear(&t->progress);
    cli_log("%s: files of %s that were edited or never stored (%" PRIu64 ") are kept for %u days in %s",
            t->options->command, t->to, t->trashed, days, t->trash);
}

/* ---- one file ---------------------------------------------------------------------------------------------------- */

/* Creates the directories above a path. Returns a descriptor of the last one, or -1 and sets errno. */
static int make_parents(int run, const char *path) {
    char name[NAME_MAX + 1];
    int fd = safe_open(run, "", O_RDONLY | O_DIRECTORY);
    for (const char *slash; fd >= 0 && (slash = strchr(path, '/')) != NULL; path = slash + 1) {
        (void)snprintf(name, sizeof(name), "%.*s", (int)(slash - path), path);
        const bool is_new = mkdirat(fd, name, S_IRWXU) == 0;
        const int below = is_new || errno == EEXIST ? enter_directory(fd, name, is_new) : -1;
        sys_close(fd);
        fd = below;
    }
    return fd;
}

/* The trash may ignore case, although the tree does not. Returns 0 or an errno. */
static int choose_name(int directory, const char *wanted, char out[PATH_MAX]) {
    struct stat st;
    (void)snprintf(out, PATH_MAX, "%s", wanted);
    for (unsigned attempt = 2; attempt < ATTEMPTS_MAX; attempt++) {
        if (fstatat(directory, out, &st, AT_SYMLINK_NOFOLLOW) != 0) {
            return errno == ENOENT ? 0 : errno;
        }
        (void)snprintf(out, PATH_MAX, "%s~%u", wanted, attempt);
    }
    return EEXIST;
}

static int copy_link(const struct trash_item *item, int directory, const char *name) {
    char target[PATH_MAX + 1];
    const ssize_t size = safe_read_link(item->parent, item->name, target, PATH_MAX);
    if (size < 0) {
        return errno;
    }
    target[size] = '\0';
    return symlinkat(target, directory, name) == 0 ? 0 : errno;
}

static int copy_content(const struct tree_trash *trash, int from, int to, uint64_t size) {
    uint8_t block[COPY_BLOCK_SIZE];
    for (uint64_t left = size; left > 0;) {
        const ssize_t got = sys_read_all(from, block, MIN(left, sizeof(block)));
        if (got <= 0) {
            return got < 0 ? errno : ESTALE;
        }
        const int error =
            interrupt_came(trash->transfer->interrupt_fd) ? EINTR : file_write(to, block, (size_t)got, true);
        if (error != 0) {
            return error;
        }
        left -= (uint64_t)got;
    }
    return ftruncate(to, (off_t)size) == 0 ? 0 : errno;
}

/* The content matters most, so a failure is no error. A user who moves the copy back should not widen its access. */
static void copy_metadata(int from, int to, const struct stat *st) {
    struct metadata_policy policy = metadata_default_policy();
    struct file_metadata metadata;
    policy.owners = true;
    (void)metadata_read((struct metadata_file){.fd = from}, st, &policy, &metadata);
    metadata.mode &= ~(uint32_t)(S_ISUID | S_ISGID);
    if (metadata_apply(to, &metadata).error != 0) {
        (void)fchmod(to, st->st_mode & S_IRWXU);
    }
    metadata_release(&metadata);
}

static int copy_file(const struct tree_trash *trash, const struct trash_item *item, int directory, const char *name) {
    const uint64_t size = (uint64_t)item->st.st_size;
    struct temp_file temp = {.fd = -1};
    if (!only_copy_fits(measure_disk(directory), MIN(size, (uint64_t)item->st.st_blocks * STAT_BLOCK_SIZE))) {
        return ENOSPC;
    }
    const int from = safe_open(item->parent, item->name, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    int error = from < 0 ? errno : temp_file_open(&temp, directory, S_IRUSR | S_IWUSR);
    if (error != 0) {
        goto done;
    }
    error = copy_content(trash, from, temp.fd, size);
    if (error != 0) {
        goto done;
    }
    copy_metadata(from, temp.fd, &item->st);
    error = fsync(temp.fd) == 0 ? temp_file_commit(&temp, directory, name) : errno;
done:
    temp_file_close(&temp);
    sys_close(from);
    return error;
}

/* A link has changed the ctime, but it also receives later writes. */
static int check_unchanged(const struct trash_item *item, bool is_linked) {
    const struct stat *was = &item->st;
    struct stat st;
    if (fstatat(item->parent, item->name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return errno;
    }
    const bool has_times = metadata_time_of(&st.st_mtim) == metadata_time_of(&was->st_mtim) &&
                           (is_linked || metadata_time_of(&st.st_ctim) == metadata_time_of(&was->st_ctim));
    return st.st_ino == was->st_ino && st.st_size == was->st_size && has_times ? 0 : ESTALE;
}

static int link_or_copy(const struct tree_trash *trash, const struct trash_item *item, int directory,
                        const char *name) {
    if (linkat(item->parent, item->name, directory, name, 0) == 0) {
        return check_unchanged(item, true);
    }
    const int error =
        S_ISLNK(item->st.st_mode) ? copy_link(item, directory, name) : copy_file(trash, item, directory, name);
    if (error != 0) {
        return error;
    }
    if (fsync(directory) != 0 && errno != EINVAL) {
        return errno;
    }
    return check_unchanged(item, false);
}

/* It also removes the directories that this leaves empty. */
static void take_back(const struct tree_trash *trash, struct trash_item *item) {
    (void)unlinkat(trash->fd, item->kept, 0);
    for (char *slash; (slash = strrchr(item->kept, '/')) != NULL;) {
        *slash = '\0';
        (void)unlinkat(trash->fd, item->kept, AT_REMOVEDIR);
    }
}

static int keep(struct tree_trash *trash, struct trash_item *item) {
    const char *wanted = sys_base_name(item->path);
    char name[PATH_MAX];
    int error = trash->fd < 0 ? create_run(trash) : 0;
    if (error != 0) {
        return error;
    }
    const int directory = make_parents(trash->fd, item->path);
    error = directory < 0 ? errno : choose_name(directory, wanted, name);
    if (error == 0) {
        CHECK(asprintf(&item->kept, "%.*s%s", (int)(wanted - item->path), item->path, name) >= 0);
        error = link_or_copy(trash, item, directory, name);
    }
    sys_close(directory);
    return error;
}

static const char *reason_of(int error) {
    if (error == IS_IN_TREE) {
        return "it is inside the tree";
    }
    return error == IS_FOREIGN ? "it belongs to another user" : strerror(error);
}

static int report(const struct tree_trash *trash, const struct trash_item *item, int error) {
    struct transfer *t = trash->transfer;
    char cause[CAUSE_SIZE];
    if (error == ESTALE) {
        return transfer_error(t, t->to, item->path, "changed during the run, so it stays");
    }
    (void)snprintf(cause, sizeof(cause),
                   "it stays, because it was edited or never stored, and cannot move to %s: %s; move it away%s",
                   trash->path, reason_of(error),
                   t->source_side.tree->swarm ? ", or give --trash DIR or --no-trash" : "");
    return transfer_error(t, t->to, item->path, cause);
}

int tree_trash_keep(struct tree_trash *trash, struct trash_item *item) {
    int exit_code = CLI_DONE;
    CHECK(pthread_mutex_lock(&trash->lock) == 0);
    const int error = keep(trash, item);
    if (error != 0 && item->kept) {
        take_back(trash, item);
    }
    if (error != 0) {
        free(item->kept);
        item->kept = NULL;
        exit_code = report(trash, item, error);
    }
    CHECK(pthread_mutex_unlock(&trash->lock) == 0);
    return exit_code;
}

/* Otherwise a file that no run can remove would fill the trash. */
void tree_trash_settle(struct tree_trash *trash, struct trash_item *item, bool is_gone) {
    if (!item->kept) {
        return;
    }
    CHECK(pthread_mutex_lock(&trash->lock) == 0);
    if (!is_gone && check_unchanged(item, true) == 0) {
        take_back(trash, item);
    } else {
        trash->transfer->trashed++;
    }
    CHECK(pthread_mutex_unlock(&trash->lock) == 0);
    free(item->kept);
    item->kept = NULL;
}
