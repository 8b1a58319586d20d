/* The workload on a bucket with the layout fs. Each client process has one mount (cli/lib/mount) and the caches of a
 * kernel above it, and both end when it crashes. Programs use the mounts in sessions of a few calls.
 *
 *   mounts.c       sets the tree up, runs the programs, and keeps the kernels' caches
 *   mount_names.c  programs that change and look up names
 *   mount_files.c  programs that write, read and lock files, and take snapshots */
#ifndef SHOAL_SIM_MOUNTS_H
#define SHOAL_SIM_MOUNTS_H

#include <errno.h>

#include "cli/lib/mount/mount.h"
#include "simnet/judges/cells.h"
#include "simnet/judges/tree.h"
#include "simnet/swarm/task.h"
#include "simnet/world/user.h"

#define MOUNTS_BUCKET "tree"
#define MOUNT_PROGRAMS 19
#define MOUNT_ANY_ERROR (-1)

/* The shared file has a page of cells in each of two blocks. The cells do not touch, so each is a patch, and a
 * page has more of them than the row of a block. */
#define MOUNT_PAGES 2
#define MOUNT_PAGE_CELLS 40
#define MOUNT_CELL_STRIDE 16
#define MOUNT_PART (64 * 1024) /* A mount loads multiples of it for a random read. */

/* The files that are never removed. A lock protects the first cell of one, and the size of the other. */
enum mount_file_id { MOUNT_SHARED, MOUNT_LOCKED_CELL, MOUNT_LOCKED_SIZE, MOUNT_FILES };

/* The cells that follow those of the shared file. The last is the file that has the name "current". */
enum { CELL_LOCKED = MOUNT_PAGES * MOUNT_PAGE_CELLS, CELL_SIZE, CELL_CURRENT };

struct kernel_file {
    uint64_t version; /* Counts writes and invalidations. A result that one of them has overtaken is not cached. */
    uint64_t size, size_until_us;
    bool has_page[MOUNT_PAGES];
    uint64_t pages[MOUNT_PAGES][MOUNT_PAGE_CELLS];
};

struct kernel {
    uint32_t start; /* Of its process. */
    struct client_op *mount;
    struct kernel_file files[MOUNT_FILES];
    /* A kernel may apply a result late, so this lasts until the latest time that shoal_fs.h allows. */
    struct {
        uint64_t change, until_us;
        uint64_t drops; /* A result that one of them has overtaken is not cached. */
    } root;             /* The attributes of the root. */
};

struct program;

struct program_type {
    /* Continues a session at p->step, with the result of its last call. It begins with step 0 and NULL, and ends
     * when this function makes no call, or when a fault ends one. An open handle is then released. */
    void (*run)(struct program *p, const struct shoal_fs_result *r);
    uint64_t idle_us;  /* Mean pause between sessions. */
    bool is_long;      /* It needs no new session after the faults. */
    bool loses_locks;  /* Its calls may return EIO. */
    bool opens_shared; /* Its results concern the kernel's cache of p->file. */
};

/* What a program remembers during one session. */
struct program_session {
    uint32_t step, round;
    bool has_call, is_last;
    struct shoal_fs_call call;
    int allowed_error;
    struct client_op *mount; /* The kernel's, or that of a snapshot or a reader. */
    struct shoal_fs_handle *handle;
    uint64_t start_us, call_us, as_of_us;
    uint64_t version; /* Of the cache that the call may fill. */
    enum mount_file_id file;
    uint32_t page, first, count;
    uint64_t inode, size, number, hash;
    uint64_t written[MOUNT_PAGE_CELLS], seen[MOUNT_PAGE_CELLS];
    bool has_missed; /* A read has not returned the session's own write. */
    char name[24];
    uint8_t content[48 * 1024]; /* Large enough to be stored as a chunk. */
};

struct program {
    struct task task;
    const struct program_type *type;
    struct mounts *mounts;
    struct kernel *kernel;
    uint32_t start; /* Of the process in which the session runs. */
    uint64_t due_us;
    bool is_done;
    struct program_session s;
    uint64_t known_inode; /* A file of the tree's history, with its tag. */
    uint32_t known_tag;
};

struct mounts {
    struct task_group group;
    struct task founder;
    uint32_t founded, attempts; /* Steps of the setup. */
    bool is_set_up, uses_flock;
    uint32_t page_start;        /* Within its block, in the shared file. */
    uint64_t uncached;          /* The process whose mount takes no read leases, if there is one with this number. */
    struct user_request policy; /* The storage policy of the bucket. */
    uint64_t directories[TREE_DIRECTORIES], files[MOUNT_FILES];
    struct kernel kernels[TASK_PROCESSES];
    struct program programs[MOUNT_PROGRAMS];
    struct tree_history tree;
    struct cells cells;
    uint64_t root_change; /* The highest counter of the root that any call has returned. */
    uint32_t names;       /* Counts the unique names. */
};

extern const struct program_type namer_type, watcher_type;                        /* mount_names.c */
extern const struct program_type replacer_type, follower_type, keeper_type;       /* mount_names.c */
extern const struct program_type editor_type, lock_holder_type, snapshotter_type; /* mount_files.c */
extern const struct program_type lock_reader_type;                                /* mount_files.c */

/* Makes the session's next call, on its handle if it has one. Any error other than that of a fault or `allowed_error`
 * fails the run. */
void program_call(struct program *p, uint32_t next_step, struct shoal_fs_call call, int allowed_error);
/* Fails the run, unless `violation` is NULL. */
void program_judge(struct program *p, const char *violation);
/* Sets p->s.name to one that was never used. */
const char *program_new_name(struct program *p);
/* The name of a directory of the tree's history. */
const char *mounts_directory_name(uint32_t directory);

#endif
