/* Takes and tests the lock of a data directory. */
#include "node/daemon/dir_lock.h"

#include <errno.h>
#include <stdio.h>
#include <sys/file.h>

#include "node/daemon/datadir.h"
#include "node/system/system.h"

#define LMDB_LOCK_PATH "meta/lock.mdb"

bool dir_lock_take(int fd) {
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        return false;
    }
    (void)fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}); /* Only advice depends on it. */
    return true;
}

static enum dir_lock_state test_file(const char *dir, const char *name) {
    char path[PATH_MAX];
    struct flock lock = {.l_type = F_WRLCK};
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return errno == EACCES ? DIR_LOCK_HIDDEN : DIR_LOCK_FREE;
    }
    const int rc = fcntl(fd, F_GETLK, &lock);
    sys_close(fd);
    return rc == 0 && lock.l_type != F_UNLCK ? DIR_LOCK_HELD : DIR_LOCK_FREE;
}

/* Up to 0.6.0, a node's only record locks are those of LMDB. They come second, because a process that closes any
 * descriptor of that file loses its own. */
enum dir_lock_state dir_lock_test(const char *dir) {
    const enum dir_lock_state state = test_file(dir, DATADIR_LOCK_NAME);
    if (state != DIR_LOCK_FREE) {
        return state;
    }
    return test_file(dir, LMDB_LOCK_PATH);
}
