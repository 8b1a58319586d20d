/* Pins a job's input by the digest of its bytes, which the agent recomputes from the bytes that it receives. */
#ifndef SHOAL_JOB_INPUT_PIN_H
#define SHOAL_JOB_INPUT_PIN_H

#include "cli/lib/shoal_jobs.h"

#define INPUT_ERROR_SIZE 1536

/* `file` comes from shoal_stat or shoal_get. Its digest is the pin unless it is composed; such a file is read once and
 * hashed. Returns 0 or an error of shoal.h, with a message. */
int input_pin(struct shoal *shoal, const char *name, const struct shoal_file *file, struct shoal_digest *out,
              char error[INPUT_ERROR_SIZE]);
/* The same, with the pending result of shoal_stat. */
int input_pin_stat(struct shoal *shoal, const char *name, struct shoal_op *stat, struct shoal_job_pin *out,
                   char error[INPUT_ERROR_SIZE]);
/* Writes the content to `fd`, or nowhere if that is -1, and computes its digest. `version` may be all zeros. */
int input_fetch(struct shoal *shoal, const char *name, struct shoal_version version, int fd, struct shoal_digest *out,
                char error[INPUT_ERROR_SIZE]);

/* An input or an output whose name ends with a slash stands for all files below it. */
bool input_is_directory(const char *name);
/* Handles the stored file `name`, which has this path below the directory, and returns the digest of its content. */
typedef int input_visitor(void *ctx, const char *name, const char *path, struct shoal_digest *out,
                          char error[INPUT_ERROR_SIZE]);
/* Visits the files of a stored directory. Its pin is the digest of their paths and digests, in the order of the paths.
 * The error is SHOAL_ERR_NOT_FOUND if it has none. */
int input_walk(struct shoal *shoal, const char *directory, input_visitor *visit, void *ctx, struct shoal_digest *out,
               char error[INPUT_ERROR_SIZE]);
int input_pin_directory(struct shoal *shoal, const char *directory, struct shoal_digest *out,
                        char error[INPUT_ERROR_SIZE]);

/* The names under which a service or a periodic job may keep a copy of an input; see node/base/job_copy.h. */
struct input_copies {
    char name[2 * SHOAL_NAME_MAX]; /* it may be too long to be stored */
    char name_0_4[SHOAL_NAME_MAX + 1];
};
/* `files` is the prefix of the job's files. */
struct input_copies input_copies_of(const char *files, const char *input, const struct shoal_job_pin *pin);
/* Whether a job may have this file as an input. An agent reads with its own rights, so it must not pass on another
 * job's copy of a file. */
bool input_is_allowed(const char *name, char error[INPUT_ERROR_SIZE]);

#endif
