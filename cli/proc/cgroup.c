#include "cli/proc/cgroup_internal.h"

#include <fcntl.h>
#include <ftw.h>
#include <linux/magic.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#define WALK_DESCRIPTORS 8

static const char *find_mount(void) {
    static const char *const mounts[] = {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"};
    for (size_t i = 0; i < sizeof(mounts) / sizeof(mounts[0]); i++) {
        struct statfs fs;
        if (statfs(mounts[i], &fs) == 0 && fs.f_type == CGROUP2_SUPER_MAGIC) {
            return mounts[i];
        }
    }
    return NULL;
}

void cgroup_create(char out[CGROUP_PATH_SIZE]) {
    const char *setting = getenv("SHOAL_CGROUP");
    const char *mount = setting && strcmp(setting, "0") == 0 ? NULL : find_mount();
    FILE *own = mount ? fopen("/proc/self/cgroup", "re") : NULL;
    char line[CGROUP_PATH_SIZE];
    bool created = false;
    while (own && !created && fgets(line, sizeof(line), own)) {
        if (strncmp(line, "0::/", 4) == 0) {
            line[strcspn(line, "\n")] = '\0';
            int size = snprintf(out, CGROUP_PATH_SIZE, "%s%s/shoal-%d", mount, line + 3, getpid());
            created = size < CGROUP_PATH_SIZE && mkdir(out, 0755) == 0;
        }
    }
    if (own) {
        (void)fclose(own);
    }
    if (!created) {
        out[0] = '\0';
    }
}

/* Moving a process through cgroup.procs waits for an RCU grace period; starting it in the cgroup does not. */
pid_t cgroup_fork(const char *path) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return fork();
    }
    struct clone_args args = {.flags = CLONE_INTO_CGROUP, .exit_signal = SIGCHLD, .cgroup = (uint64_t)fd};
    pid_t child = (pid_t)syscall(SYS_clone3, &args, sizeof(args));
    close(fd);
    return child >= 0 ? child : fork();
}

bool cgroup_kill(const char *path) {
    char file[CGROUP_PATH_SIZE + 16];
    (void)snprintf(file, sizeof(file), "%s/cgroup.kill", path);
    int fd = path[0] != '\0' ? open(file, O_WRONLY | O_CLOEXEC) : -1;
    bool killed = fd >= 0 && write(fd, "1", 1) == 1;
    if (fd >= 0) {
        close(fd);
    }
    return killed;
}

static int remove_directory(const char *path, const struct stat *st, int type, struct FTW *where) {
    (void)st;
    (void)where;
    return type == FTW_DP ? rmdir(path) : 0;
}

void cgroup_remove(const char *path) {
    if (path[0] != '\0' && rmdir(path) != 0) {
        (void)nftw(path, remove_directory, WALK_DESCRIPTORS, FTW_DEPTH | FTW_PHYS);
    }
}
