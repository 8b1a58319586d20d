/* The lock of a data directory.
 *
 * flock(2) excludes other nodes, of any release, and scripts that use flock(1). But it can be tested only by taking it,
 * which would make a starting node fail. So a node also holds a record lock, which fcntl(2) can test. */
#ifndef SHOAL_DIR_LOCK_H
#define SHOAL_DIR_LOCK_H

#include <stdbool.h>

enum dir_lock_state {
    DIR_LOCK_FREE,
    DIR_LOCK_HELD,
    DIR_LOCK_HIDDEN, /* only the node's user and root may open its files */
};

/* Locks the open lock file until it is closed. Does not wait, and sets errno on failure. */
bool dir_lock_take(int fd);
/* Records in the locked file, after the line with the process id, that this node has begun a planned stop. */
void dir_lock_announce_stop(int fd);
/* Waits, for a limited time, while a node that has announced its stop holds the lock on this open file. */
void dir_lock_await_stop(int fd);
/* Finds out whether a node has locked the directory. It takes no lock. */
enum dir_lock_state dir_lock_test(const char *dir);

#endif
