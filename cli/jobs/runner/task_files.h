/* Moves an attempt's inputs, outputs and state directory between the swarm and its workspace. These functions block.
 * Each returns false with a message. */
#ifndef SHOAL_JOB_TASK_FILES_H
#define SHOAL_JOB_TASK_FILES_H

#include "cli/jobs/runner/launch.h"

struct task_files {
    struct shoal *shoal;
    const struct shoal_attempt *attempt;
    const struct launch *launch;
    struct shoal_attributes pairs; /* during task_files_collect: the user metadata of the outputs */
    bool permanent;                /* another try would fail in the same way */
};

/* Fetches and verifies the inputs, and creates the directories for the outputs. */
bool task_files_fetch(struct task_files *t, char message[JOB_MESSAGE_SIZE]);
/* Stores the outputs under the attempt's own names, from where the library publishes them. */
bool task_files_collect(struct task_files *t, char message[JOB_MESSAGE_SIZE]);
/* The stored state is a tar archive. The confined tar(1) reads and writes the directory, never the agent. */
bool task_files_restore_state(const struct task_files *t, char message[JOB_MESSAGE_SIZE]);
bool task_files_store_state(const struct task_files *t, char message[JOB_MESSAGE_SIZE]);

#endif
