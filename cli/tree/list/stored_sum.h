/* Adds up the disk space of many files, with several requests in flight. */
#ifndef SHOAL_STORED_SUM_H
#define SHOAL_STORED_SUM_H

#include "cli/lib/shoal_storage.h"

#define STORED_SUM_WINDOW 32

/* It begins as zeros, with the handle set. Closing the handle frees its requests. */
struct stored_sum {
    struct shoal *shoal;
    struct shoal_op *ops[STORED_SUM_WINDOW];
    unsigned next;
    uint64_t bytes;
    bool warned; /* that a replica did not respond */
};

/* Both functions print errors and return an exit code. A file that was removed since its listing counts as nothing. */
int stored_sum_add(struct stored_sum *s, const struct shoal_file *file);
/* Returns the bytes of the files that were added since the last call. */
int stored_sum_take(struct stored_sum *s, uint64_t *ret_bytes);

/* The same for all files of one bucket. */
int stored_sum_of_bucket(struct shoal *shoal, const char *bucket, uint64_t *ret_bytes);

#endif
