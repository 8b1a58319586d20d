/* The directory and the cgroup of a runner. Both have a random name.
 *
 *     attempts/NAME/     the agent's; locked with flock(2) for as long as a process of the runner can exist
 *         work/          the job's current directory and $HOME; this and the next two are empty for each attempt
 *         state/ tmp/    $SHOAL_STATE and $TMPDIR
 *
 * slot.h lists its other entries. The agent stores no process ids, so it can never signal a stranger that has inherited
 * one. */
#ifndef SHOAL_JOB_WORKSPACE_H
#define SHOAL_JOB_WORKSPACE_H

#include <dirent.h>

#include "cli/jobs/runner/site.h"

#define WORKSPACE_NAME_SIZE 17
#define WORKSPACE_PATH_SIZE (SITE_DIR_SIZE + 64)

struct workspace {
    const struct site *site;
    char name[WORKSPACE_NAME_SIZE], path[WORKSPACE_PATH_SIZE];
    char cgroup[CGROUP_PATH_SIZE + WORKSPACE_NAME_SIZE]; /* or "" */
    int fd;                                              /* the directory, or -1 */
};

extern const char *const workspace_job_directories[]; /* those that the job can write; it ends with NULL */

void workspace_init(struct workspace *w, const struct site *site, const char *name);
/* Lists the workspaces. workspace_next initializes the next one, or closes the listing and returns false. */
DIR *workspace_list(const struct site *site);
bool workspace_next(DIR *listing, const struct site *site, struct workspace *out);
/* Creates the directory unless it exists, and locks it. Returns false with a message. */
bool workspace_create(struct workspace *w, char message[JOB_MESSAGE_SIZE]);
/* Creates the directories and the cgroup of an attempt. Returns false with a message. */
bool workspace_fill(const struct workspace *w, const struct cgroup_limits *limits, char message[JOB_MESSAGE_SIZE]);
/* Removes those directories, unless they are empty and can serve the next attempt. Returns false if something remains.
 */
bool workspace_clear(const struct workspace *w);
/* Returns a new descriptor of the directory, or -1 with errno. */
int workspace_open_directory(const struct workspace *w);
/* Kills the processes of an open one that a dead runner has left, waits until they are gone, and locks it. */
void workspace_reclaim(const struct workspace *w);
void workspace_remove(struct workspace *w);

/* The next three act as the job's user below work/, and follow no symbolic link. */
/* Creates the directories above a path. Returns false with errno. */
bool workspace_make_parents(const struct workspace *w, const char *path);
/* Opens a regular file. Returns its descriptor, or -1 with errno: ELOOP for a link, EINVAL for another type. */
int workspace_open(const struct workspace *w, const char *path, int flags);
/* Opens a directory, whose path ends with a slash. Returns its descriptor, or -1 with errno. */
int workspace_open_tree(const struct workspace *w, const char *path);

#endif
