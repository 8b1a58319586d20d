/* The names of the clients that hold the grants of a job's attempts. Their start identifies the job, so that any admin
 * can revoke them, also while their agents are unreachable. */
#ifndef SHOAL_JOB_GRANT_NAME_H
#define SHOAL_JOB_GRANT_NAME_H

#define JOB_GRANT_START "job."
#define JOB_GRANT_PREFIX_SIZE 38
#define JOB_GRANT_RANDOM_SIZE 5 /* bytes whose hexadecimal digits complete a name */

/* Writes "job.NAME." and a digest of `files`, which is "jobs/POOL/NAME/ID/". A long name is cut. */
void job_grant_prefix(const char *name, const char *files, char out[JOB_GRANT_PREFIX_SIZE]);

#endif
