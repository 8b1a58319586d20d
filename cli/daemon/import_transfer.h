/* Stores one file of an old swarm, and verifies it by reading it back. */
#ifndef SHOAL_IMPORT_TRANSFER_H
#define SHOAL_IMPORT_TRANSFER_H

#include "node/datadir/import/old_swarm.h"
#include "cli/term/progress.h"
#include "cli/lib/shoal.h"

#define IMPORT_ERROR_SIZE 1024
#define IMPORT_NAME_SIZE (OLD_BUCKET_MAX + 1 + OLD_KEY_MAX + 1)

enum import_result {
    IMPORT_STORED,
    IMPORT_REPLACED,
    IMPORT_UNCHANGED, /* the name already has this content */
    IMPORT_CONFLICT,  /* the name has other content, which was kept */
    IMPORT_FAILED,
    IMPORT_RESULTS
};

struct import_options {
    bool dry_run, overwrite;
};

struct import_transfer {
    const struct import_options *options;
    const struct old_swarm *swarm;
    const struct old_file *file;
    struct shoal *shoal; /* NULL in a dry run without a node */
    struct progress *progress;
    /* Set by import_transfer_run(): */
    char old_name[IMPORT_NAME_SIZE], name[IMPORT_NAME_SIZE]; /* BUCKET/KEY, in the old swarm and in the new one */
    int status;                                              /* of IMPORT_FAILED: an error of errors.h */
    char error[IMPORT_ERROR_SIZE];                           /* of IMPORT_FAILED and IMPORT_CONFLICT */
};

enum import_result import_transfer_run(struct import_transfer *t);

#endif
