/* Keeps the local files that a restore would destroy although the swarm lacks them; plan/only_copy.h selects them.
 *
 * The trash is outside the tree, because a web server may publish that, and only its owner can enter it. Each run has
 * a directory there, with the paths of the tree below it. A file gets there as a hard link or as a durable copy before
 * it loses its name in the tree, so that a replacement stays atomic. If the trash cannot take it, it stays. */
#ifndef SHOAL_TREE_TRASH_H
#define SHOAL_TREE_TRASH_H

#include <pthread.h>
#include <sys/stat.h>

#include "cli/tree/copy/transfer.h"

#define TRASH_TIME_SIZE 32

struct tree_trash {
    struct transfer *transfer;
    pthread_mutex_t lock;
    int fd;              /* of this run's directory, or -1 before the first file */
    char path[PATH_MAX]; /* of that directory, or of the last place that has failed */
};

/* A regular file or a symbolic link of the tree. */
struct trash_item {
    int parent;
    const char *name, *path;
    struct stat st;
    char *kept; /* its path in the run's directory, between the two calls; otherwise NULL */
};

/* Removes the directories of earlier runs that have expired. */
void tree_trash_open(struct tree_trash *trash, struct transfer *t);
/* Prints where the files are. */
void tree_trash_close(struct tree_trash *trash);
/* These two enclose the removal or the replacement of a name, and are thread-safe. The first fails if the file no
 * longer matches `st`. It prints its error and returns an exit code. The second accepts an item that was not kept. */
int tree_trash_keep(struct tree_trash *trash, struct trash_item *item);
void tree_trash_settle(struct tree_trash *trash, struct trash_item *item, bool is_gone);

/* These also serve the trash of a two-way sync. The names sort by time, and have no colon. */
void tree_trash_name_time(uint64_t time_ms, char out[TRASH_TIME_SIZE]);
/* Returns the bytes that the removal of a tree frees. A file that cannot be removed stays for the next attempt. */
uint64_t tree_trash_visit(int parent, const char *name, bool removes);

#endif
