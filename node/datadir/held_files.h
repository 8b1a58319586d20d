/*
 * The files that a node had open when it stopped. If some were deleted, these descriptors may be the last copy of their
 * data (I23), and Linux cannot give such a file a name again. So they are copied. Nothing writes to them any more,
 * which makes the copies as good as the files of a stopped node.
 */
#ifndef SHOAL_HELD_FILES_H
#define SHOAL_HELD_FILES_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "crypto/identity.h"
#include "node/datadir/datadir.h"
#include "node/port/disk.h"

#define HELD_FILES_MAX 512
#define HELD_NAME_SIZE 32 /* for a name such as "4294967294/data.mdb" */
#define HELD_ERROR_SIZE 320

struct held_files {
    const struct datadir *dir;
    const struct identity *identity;
    char links[DISK_ENVS][PATH_MAX]; /* the target of each store that is a symbolic link, or "" */
    uint64_t file_systems[DISK_ENVS];
    bool lacks_rows[DISK_ENVS]; /* the caller sets it if the store has the marker STORE_LOST_NAME */
    struct held_file {
        enum disk_env env;
        char name[HELD_NAME_SIZE]; /* within its store */
        int fd;
    } files[HELD_FILES_MAX];
    size_t count;
    bool has_deleted;
    bool log_survives; /* a file of the journal was copied although it has a name, perhaps in a moved directory */
    int lock_fd;       /* the lock that the last copy has taken, or -1 */
    void (*before_copy)(void); /* may be NULL; called for each file that is written */
    char error[HELD_ERROR_SIZE];
};

/*
 * Where the files go. The descriptors are open directories, or -1 until held_files_copy() has opened or created them.
 * Without `dir`, the stores must be on their former file systems.
 */
struct held_target {
    int dir;
    int stores[DISK_ENVS];
    bool is_own; /* it is at the node's own path, where the links to other disks belong */
};

/* Call this while the directory is intact. `dir` and `identity` must outlive *h. */
void held_files_init(struct held_files *h, const struct datadir *dir, const struct identity *identity);
/* Duplicates `fd`. Returns false and sets errno on failure. */
bool held_files_add(struct held_files *h, enum disk_env env, const char *name, int fd, bool is_deleted);
void held_files_release(struct held_files *h);
/* Removes the incomplete files of a copy that was killed. The directory must be locked. */
void held_files_remove_partial(const struct datadir *dir);

void held_target_init(struct held_target *t, bool is_own);
void held_target_close(struct held_target *t);
/*
 * Durably writes the key and each file that the target lacks. It then holds the copy instead, so it needs free space
 * for only one file at a time. It stops as soon as the target has another file under any of these names, or another
 * process has locked it. Returns the number of files written, or -1 with h->error. It may be repeated, also with
 * another target.
 */
int held_files_copy(struct held_files *h, struct held_target *target);

#endif
