/* The facts about an agent's machine that all its attempts share. They do not change while the agent runs. */
#ifndef SHOAL_JOB_SITE_H
#define SHOAL_JOB_SITE_H

#include "cli/jobs/runner/account.h"
#include "cli/lib/shoal_jobs.h"
#include "cli/proc/cgroup.h"
#include "cli/term/command.h"

#define SITE_DIR_SIZE 1024
#define SITE_HOST_SIZE 200
#define JOB_MESSAGE_SIZE 201 /* the reason for an attempt's failure */

struct site {
    const char *node_dir, *login; /* they select the swarm; the first is NULL for a remote one */
    const char *name;
    uint64_t ttl_ms;           /* of the agent's lease */
    char host[SITE_HOST_SIZE]; /* at which others reach the jobs; an IPv6 address has brackets */
    struct job_account account;
    char dir[SITE_DIR_SIZE]; /* absolute */
    int dir_fd, attempts_fd;
    char cgroup[CGROUP_PATH_SIZE]; /* the parent of the attempts' cgroups, or "" */
    struct cgroup_controllers controllers;
    const char *bwrap;
    bool always_sandbox;
    bool separates; /* each attempt gets its own namespaces */
};

/* Opens a handle without a thread, which connects on first use and outlasts a restart of the node. */
int site_connect(const struct site *site, struct shoal **ret_handle);
/* Returns false with a message if the disk is too full for a job, or is read-only. */
bool site_has_space(const struct site *site, char message[JOB_MESSAGE_SIZE]);
/* Formats a message, and returns false. */
bool job_fail(char message[JOB_MESSAGE_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Writes a line with the time to standard error. */
void site_log(const char *level, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
