/* The state that the threads of a mirror share. */
#ifndef SHOAL_MIRROR_INTERNAL_H
#define SHOAL_MIRROR_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "cli/sync/watch/dirty_internal.h"
#include "cli/sync/watch/mirror.h"
#include "cli/sync/watch/pacing_internal.h"
#include "cli/sync/pair.h"
#include "cli/sync/twoway/two_way.h"

enum source_id_state {
    SOURCE_ID_UNKNOWN,
    SOURCE_ID_GIVEN,   /* by --source-id; it is stored once the source has matched it */
    SOURCE_ID_SETTLED, /* it is stored, or cannot be */
};

struct mirror_source_id {
    enum source_id_state state;
    struct shoal_digest id;
};

/* Two periods of PACING_IDLE_MS. An older close needs no proof. */
struct closed_files {
    struct key_set recent, earlier;
    uint64_t began_ms;
};

struct mirror {
    struct tree_options *options;
    const struct tree *source, *target;
    struct metrics_server *metrics;
    int stop_fd;           /* readable when the other threads must end */
    atomic_int exit_code;  /* any other than CLI_DONE ends the mirror */
    atomic_bool is_halted; /* the source may have lost files, so no further pass runs */
    atomic_bool lost_root; /* the source's directory was removed since the last pass, and may exist again */
    struct mirror_source_id source_id;
    struct mirror_disk *disks;
    struct tree_pair pair;
    struct two_way *two_way;        /* or NULL; it takes the place of the pair */
    struct two_way_outlook outlook; /* of its last pass */
    struct tree_counts unprinted;   /* of a whole pass whose bulk is in the background, and of the passes since */
    bool owes_whole;                /* the line of that pass */
    uint64_t saved_ms;
    bool has_succeeded;                  /* some pass has */
    bool had_source_key, had_target_key; /* at the start */

    pthread_mutex_t mutex;           /* guards the rest */
    const struct sys_waker *sleeper; /* while the main thread is idle; mirror_unlock wakes it when it has work */
    struct dirty_paths dirty;
    uint64_t folder_ms; /* the last confirmation of the folder in a two-way sync */
    struct pacing pacing;
    struct closed_files closed;
    struct key_set unlinked; /* the paths of the files that were deleted since the last move or rest */
    uint64_t copied, bytes, removed, whole_passes, failed_passes;
};

/* mirror_run is these three, and the threads. The first prints errors and returns an exit code. The second runs a pass
 * if one is due. */
int mirror_open(struct mirror *mirror, const struct mirror_options *options, struct tree_options *tree,
                const struct tree *source, const struct tree *target);
void mirror_step(struct mirror *mirror, int interrupt_fd);
void mirror_close(struct mirror *mirror);

struct dirty_paths *mirror_lock(struct mirror *mirror);
void mirror_unlock(struct mirror *mirror);
/* dirty_add and dirty_confirm, under the lock. Times are those of sys_boot_ms. */
void mirror_mark(struct mirror *mirror, enum mark_kind kind, const char *path);
void mirror_confirm(struct mirror *mirror, uint64_t time_ms);
void mirror_confirm_folder(struct mirror *mirror, uint64_t time_ms);
/* Whether rare confirmations suffice, because nothing waits for one. */
bool mirror_may_rest(struct mirror *mirror);

/* last_pass.c. After an interrupt, a two-way sync stores the marked saves, until a second one or a deadline. */
void mirror_store_saves(struct mirror *mirror, int interrupt_fd);

/* These mark the changes of a tree until the mirror stops. They return an exit code, which is an error only if
 * they could not begin. */
int follow_directory(struct mirror *mirror, const struct tree *directory);
int follow_folder(struct mirror *mirror, const struct tree *folder);

/* closed_files.c */
void closed_files_add(struct closed_files *closed, uint64_t inode, struct file_sample sample, uint64_t now_ms);
bool closed_files_has(struct closed_files *closed, uint64_t inode, struct file_sample sample);
void closed_files_release(struct closed_files *closed);

/* busy_files.c: parts of the `listed` and the `copied` of a pass. */
void busy_files_defer(struct mirror *mirror, const struct transfer *t, struct tree_entry *entry);
void busy_files_copied(void *ctx, const struct tree_entry *entry);

/* source_id.c, for a stored source. They print errors and return an exit code. */
int mirror_source_load(struct mirror *mirror, const struct mirror_options *options);
int mirror_source_check(void *ctx, struct shoal *source); /* the `check_source` of a pass */

/* disks.c. These remember a mount point below the source's root, and the one that holds the local root. */
void mirror_disks_add(struct mirror *mirror, const char *path);
void mirror_disks_add_root(struct mirror *mirror);
/* Checks the mount points of one of these kinds, and prints an error for each that has newly vanished. */
bool mirror_disks_are_present(struct mirror *mirror, bool of_root);
void mirror_disks_release(struct mirror *mirror);

/* metrics.c */
bool mirror_metrics_open(struct mirror *mirror, const char *address); /* prints its error */
void *mirror_metrics_main(void *mirror);

#endif
