/* Takes and tests the lock of a data directory. */
#include "node/daemon/dir_lock.h"

#include <errno.h>
#include <stdio.h>
#include <sys/file.h>

#include "node/daemon/datadir.h"
#include "node/system/file_lock.h"
#include "node/system/system.h"

#define LMDB_LOCK_PATH "meta/lock.mdb"

bool dir_lock_take(int fd) {
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        return false;
    }
    (void)sys_lock_visibly(fd); /* Only advice depends on it. */
    return true;
}

static enum dir_lock_state test_file(const char *dir, const char *name) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return errno == EACCES ? DIR_LOCK_HIDDEN : DIR_LOCK_FREE;
    }
    const bool is_held = sys_is_visibly_locked(fd);
    sys_close(fd);
    return is_held ? DIR_LOCK_HELD : DIR_LOCK_FREE;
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
