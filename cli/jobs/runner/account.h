/* The user that jobs run as. */
#ifndef SHOAL_JOB_ACCOUNT_H
#define SHOAL_JOB_ACCOUNT_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define ACCOUNT_NAME_SIZE 64
#define ACCOUNT_GROUPS_MAX 256

struct job_account {
    char name[ACCOUNT_NAME_SIZE];
    uid_t uid;
    gid_t gid, groups[ACCOUNT_GROUPS_MAX];
    size_t group_count;
    bool is_own; /* the agent is not root, and runs jobs as itself */
};

/* Resolves USER[:GROUP], as names or numbers, and gives the process that user's supplementary groups. It refuses root,
 * the system node's user, and their groups. Prints any error and returns false. */
bool account_adopt(const char *text, struct job_account *out);
/* Between these two, the kernel checks file access as it would for a job, and new files belong to the job's user. A
 * link or a rename by a job can then lead the agent only to files that the job could open itself. */
void account_enter(const struct job_account *a);
void account_leave(const struct job_account *a);
/* Whether a job could access the path; `mode` is as for access(2). */
bool account_may(const struct job_account *a, const char *path, int mode);
/* Whether a job could change or replace the existing file or directory. */
bool account_controls(const struct job_account *a, const char *path);

#endif
