/* A service or a periodic job outlives the old versions of its pinned inputs, so 'shoal job add' copies them to the
 * job's own files. A copy transfers no content, has the rights of its source, and is removed with the job. */
#ifndef SHOAL_CLI_JOBS_KEPT_INPUTS_H
#define SHOAL_CLI_JOBS_KEPT_INPUTS_H

#include "cli/lib/shoal_jobs.h"

struct kept_inputs {
    struct shoal_job_pin old[SHOAL_JOB_FILES_MAX]; /* of the version that is replaced, for a rollback */
    size_t old_count;
    bool may_prune; /* no earlier version can return */
};

/* Call it before the submission, with a view of the pool. A pin whose content is unchanged gets its old version, so
 * that storing the same file again restarts nothing. */
void kept_inputs_init(struct kept_inputs *k, struct shoal_op *view, const char *job, struct shoal_job_pin *pins,
                      size_t count);
/* Makes the copies, and removes those that are no longer needed. It prints a warning if a copy fails. */
void kept_inputs_store(const struct kept_inputs *k, struct shoal *shoal, const struct shoal_job_spec *spec,
                       const struct shoal_submission *submission);
/* Call it after the job's removal. */
void kept_inputs_warn_if_left(struct shoal *shoal, const struct shoal_job_info *job);

#endif
