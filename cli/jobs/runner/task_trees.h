/* The directories among an attempt's inputs and outputs, as sources for cli/tree. */
#ifndef SHOAL_JOB_TASK_TREES_H
#define SHOAL_JOB_TASK_TREES_H

#include "cli/jobs/input_pin.h"
#include "cli/jobs/runner/task_files.h"

enum input_modes {
    INPUT_MODES_PINNED,
    INPUT_MODES_NONE, /* as for a job of release 0.4.0, each file and link becomes an executable file */
    INPUT_MODES_DATA  /* no signature covers the files, so none is executable */
};

/* Fetches the listed members into the directory `path` of the workspace, and sets their digests. Returns 0 or an error
 * of shoal.h. */
int task_tree_fetch(const struct task_files *t, struct input_listing *listing, enum input_modes modes, const char *path,
                    char error[INPUT_ERROR_SIZE]);
/* Stores the directory `fd`, which is the output `path`. Returns the exit code of the first failure. */
int task_tree_store(const struct task_files *t, int fd, const char *path, const char *folder,
                    char message[JOB_MESSAGE_SIZE]);

#endif
