/* The directory and the cgroup of one runner. The job's files in it are accessed only as the job's user. */
#include "cli/jobs/runner/workspace.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/tree/disk/safe_path.h"
#include "crypto/check.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define WORK_PATH_SIZE (SHOAL_NAME_MAX + 8)
#define REMOVE_DEPTH_MAX 32
#define DOT_ENTRIES 2

const char *const workspace_job_directories[] = {"work", "state", "tmp", NULL};

void workspace_init(struct workspace *w, const struct site *site, const char *name) {
    *w = (struct workspace){.site = site, .fd = -1};
    (void)snprintf(w->name, sizeof(w->name), "%s", name);
    (void)snprintf(w->path, sizeof(w->path), "%s/attempts/%s", site->dir, w->name);
    if (site->cgroup[0] != '\0') {
        (void)snprintf(w->cgroup, sizeof(w->cgroup), "%s/%s", site->cgroup, w->name);
    }
}

static int open_directory(int at, const char *name) {
    return openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

DIR *workspace_list(const struct site *site) {
    const int fd = open_directory(site->attempts_fd, ".");
    CHECK(fd >= 0);
    DIR *listing = fdopendir(fd);
    CHECK(listing);
    return listing;
}

bool workspace_next(DIR *listing, const struct site *site, struct workspace *out) {
    for (const struct dirent *entry; (entry = readdir(listing));) {
        if (strlen(entry->d_name) == WORKSPACE_NAME_SIZE - 1 &&
            entry->d_name[strspn(entry->d_name, "0123456789abcdef")] == '\0') {
            workspace_init(out, site, entry->d_name);
            return true;
        }
    }
    closedir(listing);
    return false;
}

/* Returns false with errno. */
static bool create_locked(struct workspace *w) {
    if (!sys_make_directory(w->site->attempts_fd, w->name, 0711)) {
        return false;
    }
    w->fd = open_directory(w->site->attempts_fd, w->name);
    if (w->fd < 0) {
        return false;
    }
    return flock(w->fd, LOCK_EX) == 0;
}

bool workspace_create(struct workspace *w, char message[JOB_MESSAGE_SIZE]) {
    if (!create_locked(w)) {
        return job_fail(message, "cannot create a directory in %s/attempts: %s", w->site->dir, strerror(errno));
    }
    return true;
}

/* Returns false with errno. */
static bool make_job_directory(const struct workspace *w, const char *name) {
    const struct job_account *account = &w->site->account;
    if (!sys_make_directory(w->fd, name, 0700)) {
        return false;
    }
    if (account->is_own) {
        return true;
    }
    return fchownat(w->fd, name, account->uid, account->gid, AT_SYMLINK_NOFOLLOW) == 0;
}

bool workspace_fill(const struct workspace *w, const struct cgroup_limits *limits, char message[JOB_MESSAGE_SIZE]) {
    for (const char *const *name = workspace_job_directories; *name; name++) {
        if (!make_job_directory(w, *name)) {
            return job_fail(message, "cannot create %s/%s: %s", w->path, *name, strerror(errno));
        }
    }
    if (w->cgroup[0] != '\0' && !sys_make_directory(AT_FDCWD, w->cgroup, 0755)) {
        return job_fail(message, "cannot create the cgroup %s: %s", w->cgroup, strerror(errno));
    }
    const char *setting = cgroup_limit(w->cgroup, limits);
    if (setting && errno == ENOENT) {
        return job_fail(message, "cannot enforce the limit %s: it needs its cgroup controller and Linux 4.19", setting);
    }
    if (setting) {
        return job_fail(message, "cannot enforce the limit %s: %s", setting, strerror(errno));
    }
    return true;
}

int workspace_open_directory(const struct workspace *w) {
    return open_directory(w->site->attempts_fd, w->name);
}

void workspace_reclaim(const struct workspace *w) {
    (void)cgroup_kill(w->cgroup);
    while (flock(w->fd, LOCK_EX) != 0 && errno == EINTR) {
    }
    if (cgroup_kill(w->cgroup)) {
        cgroup_wait_empty(w->cgroup);
    }
}

/* ---- removing ---------------------------------------------------------------------------------------------------- */

/* Removes the entries of a directory, and returns whether it has changed anything. Directories that lie too deep are
 * moved to `top`, where a later pass finds them. */
static bool remove_entries(int top, int at, const char *name, unsigned depth) {
    bool changed = false;
    (void)!fchmodat(at, name, 0700, 0);
    const int fd = open_directory(at, name);
    if (fd < 0) {
        return false;
    }
    DIR *dir = fdopendir(fd);
    if (!dir) {
        close(fd);
        return false;
    }

    for (const struct dirent *entry; (entry = readdir(dir));) {
        char moved[TEMP_NAME_SIZE];
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) {
            continue;
        }
        if (unlinkat(fd, entry->d_name, 0) == 0) {
            changed = true;
        } else if (errno == EISDIR && depth < REMOVE_DEPTH_MAX) {
            changed |= remove_entries(depth == 0 ? fd : top, fd, entry->d_name, depth + 1);
            changed |= unlinkat(fd, entry->d_name, AT_REMOVEDIR) == 0;
        } else if (errno == EISDIR) {
            temp_name(moved);
            (void)!fchmodat(fd, entry->d_name, 0700, 0);
            changed |= renameat(fd, entry->d_name, top, moved) == 0;
        }
    }
    closedir(dir);
    return changed;
}

static bool remove_job_directory(const struct workspace *w, const char *name) {
    while (unlinkat(w->fd, name, AT_REMOVEDIR) != 0 && errno != ENOENT) {
        account_enter(&w->site->account);
        const bool changed = remove_entries(-1, w->fd, name, 0);
        account_leave(&w->site->account);
        if (!changed) {
            return false;
        }
    }
    return true;
}

static bool is_unused(const struct workspace *w, const char *name) {
    const int fd = open_directory(w->fd, name);
    struct stat st;
    DIR *dir = NULL;
    if (fd >= 0 && fstat(fd, &st) == 0 && (st.st_mode & ALLPERMS) == 0700) {
        dir = fdopendir(fd);
    }
    if (!dir) {
        sys_close(fd);
        return false;
    }

    int entries = 0;
    while (entries <= DOT_ENTRIES && readdir(dir)) {
        entries++;
    }
    closedir(dir);
    return entries == DOT_ENTRIES;
}

bool workspace_clear(const struct workspace *w) {
    bool cleared = true;
    for (const char *const *name = workspace_job_directories; *name; name++) {
        if (is_unused(w, *name)) {
            continue;
        }
        if (!remove_job_directory(w, *name)) {
            cleared = false;
        }
    }
    return cleared;
}

void workspace_remove(struct workspace *w) {
    cgroup_remove(w->cgroup);
    if (w->fd < 0) {
        return;
    }
    for (const char *const *name = workspace_job_directories; *name; name++) {
        (void)remove_job_directory(w, *name);
    }

    DIR *dir = fdopendir(w->fd);
    if (dir) {
        for (const struct dirent *entry; (entry = readdir(dir));) {
            (void)unlinkat(w->fd, entry->d_name, 0);
        }
        (void)closedir(dir);
    } else {
        (void)close(w->fd);
    }
    w->fd = -1;
    if (unlinkat(w->site->attempts_fd, w->name, AT_REMOVEDIR) != 0 && errno != ENOENT) {
        site_log("warning", "cannot remove %s: %s", w->path, strerror(errno));
    }
}

/* ---- the job's files --------------------------------------------------------------------------------------------- */

bool workspace_make_parents(const struct workspace *w, const char *path) {
    char full[WORK_PATH_SIZE];
    int error = 0;

    (void)snprintf(full, sizeof(full), "work/%s", path);
    account_enter(&w->site->account);
    for (char *slash = strchr(full, '/'); error == 0 && (slash = strchr(slash + 1, '/'));) {
        const char *base;
        *slash = '\0';
        const int parent = safe_open_parent(w->fd, full, &base);
        if (parent < 0 || !sys_make_directory(parent, base, 0755)) {
            error = errno;
        }
        sys_close(parent);
        *slash = '/';
    }

    account_leave(&w->site->account);
    errno = error;
    return error == 0;
}

int workspace_open(const struct workspace *w, const char *path, int flags) {
    char full[WORK_PATH_SIZE];
    const char *base;
    struct stat st;

    (void)snprintf(full, sizeof(full), "work/%s", path);
    account_enter(&w->site->account);
    const int parent = safe_open_parent(w->fd, full, &base);
    int fd = -1;
    if (parent >= 0) {
        fd = openat(parent, base, flags | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0755);
    }

    int error = errno;
    account_leave(&w->site->account);
    if (fd >= 0 && (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))) {
        close(fd);
        fd = -1;
        error = EINVAL;
    }
    sys_close(parent);
    errno = error;
    return fd;
}

int workspace_open_tree(const struct workspace *w, const char *path) {
    char full[WORK_PATH_SIZE];
    (void)snprintf(full, sizeof(full), "work/%.*s", (int)strlen(path) - 1, path);
    account_enter(&w->site->account);
    const int fd = safe_open(w->fd, full, O_RDONLY | O_DIRECTORY);
    const int error = errno;
    account_leave(&w->site->account);
    errno = error;
    return fd;
}
