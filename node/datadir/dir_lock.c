/* Takes and tests the lock of a data directory. */
#include "node/datadir/dir_lock.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "node/datadir/datadir.h"
#include "node/runtime/node.h"
#include "node/system/file_lock.h"
#include "node/system/system.h"

#define LMDB_LOCK_PATH "meta/lock.mdb"
#define LOCK_TEXT_MAX 32
#define STOP_WAIT_MS (NODE_STOP_MS + 10000) /* The node also closes its stores. */
#define STOP_POLL_MS 20

bool dir_lock_take(int fd) {
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        return false;
    }
    (void)sys_lock_visibly(fd); /* Only advice depends on it. */
    return true;
}

/* The mark is an empty line, so that `kill "$(cat lock)"` still works. The next node truncates the file. */
void dir_lock_announce_stop(int fd) {
    if (lseek(fd, 0, SEEK_END) > 0) {
        (void)!write(fd, "\n", 1);
    }
}

static bool is_stopping(int fd) {
    char text[LOCK_TEXT_MAX] = "";
    return sys_is_visibly_locked(fd) && pread(fd, text, sizeof(text) - 1, 0) > 0 && strstr(text, "\n\n");
}

void dir_lock_await_stop(int fd) {
    if (!is_stopping(fd)) {
        return;
    }
    const uint64_t deadline_ms = sys_monotonic_ms() + STOP_WAIT_MS;
    while (is_stopping(fd) && sys_monotonic_ms() < deadline_ms) {
        (void)poll(NULL, 0, STOP_POLL_MS);
    }
    (void)poll(NULL, 0, STOP_POLL_MS); /* The kernel releases the record lock just before that of flock(2). */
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
