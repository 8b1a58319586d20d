/* A task's outputs are staged in a plain bucket before they move to their names, so none may be in an encrypted one. */
#ifndef SHOAL_JOBS_OUTPUT_CHECK_H
#define SHOAL_JOBS_OUTPUT_CHECK_H

#include "cli/lib/shoal_encryption.h"

#define OUTPUT_ERROR_SIZE 512

/* Starts as all zeros. */
struct output_check {
    char plain[SHOAL_BUCKET_MAX + 1]; /* the last bucket that passed */
    char error[OUTPUT_ERROR_SIZE];
};

/* Returns a status of libshoal, which is SHOAL_ERR_ENCRYPTED if the name's bucket is, and then sets `error`. */
int output_check(struct output_check *c, struct shoal *shoal, const char *name);
/* Reads the enum shoal_sse of the name's bucket. Returns as output_check. */
int output_find_sse(struct output_check *c, struct shoal *shoal, const char *name, int *ret_sse);

#endif
