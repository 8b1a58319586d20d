/* Pins a job's input by the digest of its bytes, which the agent recomputes from the bytes that it receives. */
#ifndef SHOAL_JOB_INPUT_PIN_H
#define SHOAL_JOB_INPUT_PIN_H

#include "cli/lib/shoal_jobs.h"
#include "cli/tree/copy/upload.h"

#define INPUT_ERROR_SIZE 1536

/* `file` comes from shoal_stat or shoal_get. Its digest is the pin unless it is composed; such a file is read once and
 * hashed. Returns 0 or an error of shoal.h, with a message. */
int input_pin(struct shoal *shoal, const char *name, const struct shoal_file *file, struct shoal_digest *out,
              char error[INPUT_ERROR_SIZE]);
/* The same, with the pending result of shoal_stat. */
int input_pin_stat(struct shoal *shoal, const char *name, struct shoal_op *stat, struct shoal_job_pin *out,
                   char error[INPUT_ERROR_SIZE]);
/* Passes the content to the sink, unless that is NULL, and computes its digest. `version` may be all zeros. If the sink
 * fails, the error is SHOAL_ERR_IO, without a message. */
int input_read(struct shoal *shoal, const char *name, struct shoal_version version, tree_sink *sink, void *ctx,
               struct shoal_digest *out, char error[INPUT_ERROR_SIZE]);
/* The same into a file. */
int input_fetch(struct shoal *shoal, const char *name, struct shoal_version version, int fd, struct shoal_digest *out,
                char error[INPUT_ERROR_SIZE]);

/* S3 and the library store control characters as they are, but 'shoal put' escapes them. If the name has any, this
 * writes that second spelling, under which to look for an input that is missing. */
bool input_escaped_name(const char *name, char out[SHOAL_NAME_MAX + 1]);

/* An input or an output whose name ends with a slash stands for all files below it. */
bool input_is_directory(const char *name);

/* Whether each run of the job reads the versions that this input has at the run's start. */
bool input_follows(const struct shoal_job_spec *spec, size_t index);

/* The names below a stored directory, in order. */
struct input_listing {
    struct input_member {
        char *name;
        const char *path; /* the part of the name below the directory */
        uint32_t mode;    /* its type and permissions, or 0 */
        uint64_t size, mtime_ns;
        struct shoal_version version; /* all zeros: the current one */
        struct shoal_digest digest;   /* of a file or link, once it has been read or pinned */
    } * members;
    size_t count;
};
/* The error is SHOAL_ERR_NOT_FOUND if it has no files. Release the listing in any case. */
int input_list(struct shoal *shoal, const char *directory, struct input_listing *out, char error[INPUT_ERROR_SIZE]);
/* The same for an input that follows its name, as of the start of the attempt's run. A file is its own only member. */
int input_list_for_run(struct shoal *shoal, const struct shoal_attempt *attempt, const char *name,
                       struct input_listing *out, char error[INPUT_ERROR_SIZE]);
void input_listing_release(struct input_listing *l);
/* Sets the digests of the members. */
int input_listing_stat(struct input_listing *l, struct shoal *shoal, char error[INPUT_ERROR_SIZE]);
/* The `digest` of a directory's pin covers the paths and digests of its files. Its `version` covers the paths and modes
 * of all members; it is zero in a job that release 0.4.0 has stored. */
struct shoal_job_pin input_listing_pin(const struct input_listing *l);

/* The names under which a service or a periodic job may keep a copy of an input; see node/base/job_copy.h. */
struct input_copies {
    char name[2 * SHOAL_NAME_MAX];       /* it may be too long to be stored */
    char short_name[SHOAL_NAME_MAX + 1]; /* release 0.4.0 has stored all copies under it */
};
/* `files` is the prefix of the job's files. */
struct input_copies input_copies_of(const char *files, const char *input, const struct shoal_job_pin *pin);
/* Whether a job may have this file as an input. An agent reads with its own rights, so it must not pass on another
 * job's copy of a file. */
bool input_is_allowed(const char *name, char error[INPUT_ERROR_SIZE]);

#endif
