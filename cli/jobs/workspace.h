/* The directory and the cgroup of one attempt, both named after its token.
 *
 *     attempts/TOKEN/    the agent's; locked with flock(2) for as long as a process of the attempt can exist
 *         work/          the job's current directory and $HOME
 *         state/ tmp/    $SHOAL_STATE and $TMPDIR
 *
 * The agent stores no process ids, so it can never signal a stranger that has inherited one. */
#ifndef SHOAL_JOB_WORKSPACE_H
#define SHOAL_JOB_WORKSPACE_H

#include "cli/jobs/site.h"

#define WORKSPACE_NAME_SIZE 17
#define WORKSPACE_PATH_SIZE (SITE_DIR_SIZE + 64)

struct workspace {
    const struct site *site;
    char name[WORKSPACE_NAME_SIZE], path[WORKSPACE_PATH_SIZE];
    char cgroup[CGROUP_PATH_SIZE + WORKSPACE_NAME_SIZE]; /* or "" */
    int fd;                                              /* the directory, or -1 */
};

extern const char *const workspace_job_directories[]; /* those that the job can write; it ends with NULL */

void workspace_init(struct workspace *w, const struct site *site, uint64_t token);
/* Creates and locks it. Returns false with a message; call workspace_remove in any case. */
bool workspace_create(struct workspace *w, const struct cgroup_limits *limits, char message[JOB_MESSAGE_SIZE]);
/* Opens one that a dead runner has left, kills its processes and waits until they are gone. */
void workspace_reclaim(struct workspace *w);
/* Declares that the attempt starts no further process. */
void workspace_unlock(const struct workspace *w);
void workspace_remove(struct workspace *w);

/* The next two act as the job's user below work/, and follow no symbolic link. */
/* Creates the directories above a path. Returns false with errno. */
bool workspace_make_parents(const struct workspace *w, const char *path);
/* Opens a regular file. Returns its descriptor, or -1 with errno: ELOOP for a link, EINVAL for another type. */
int workspace_open(const struct workspace *w, const char *path, int flags);

#endif
