/* Sends one file, or the output of a command, to the node. The functions print their errors and return an exit code of
 * term/command.h. */
#ifndef SHOAL_UPLOAD_H
#define SHOAL_UPLOAD_H

#include <sys/stat.h>

#include "cli/tree/piped_input.h"
#include "cli/term/progress.h"
#include "cli/tree/metadata.h"
#include "cli/tree/worker_pool.h"

struct upload {
    struct shoal *shoal;
    struct progress *progress;
    uint8_t *block; /* UPLOAD_BLOCK */
    const char *path;
    struct piped command; /* whose output is stored, in place of a path */
    int fd;
    struct stat opened;             /* the file when it was opened */
    off_t start;                    /* the offset at which reading begins */
    bool in_tree;                   /* the user did not name this file, so reading it is always bounded */
    struct file_metadata *metadata; /* all zeros if the input is not a file */
    int xattr_error;                /* from metadata_read */
    const char *name;
    uint64_t expected_size;              /* or UINT64_MAX */
    struct shoal_change_options options; /* the condition, the fence, and the user's pairs as attributes */
    /* Set once the file is stored: */
    struct shoal_version version;
    uint64_t size, before; /* its bytes, and how many of them were stored already */
    uint64_t sent;         /* bytes of content, in all attempts */
};

/* Opens the file or starts the command, and sets `opened`, the size and the metadata. */
int upload_open(struct upload *u, const struct metadata_policy *policy);
/* Stores the content of `fd`. A regular file is read up to the size that it had when it was opened. If its extended
 * attributes cannot be stored, the file is stored without them and the result is CLI_FAILED. */
int upload_run(struct upload *u);
/* Whether upload_run skips the chunks that the swarm has, for which it buffers 4 MiB. */
bool upload_offers_digests(const struct upload *u);
/* As upload_run, for the first `size` bytes of `block`. */
int upload_block(struct upload *u, size_t size);
void upload_close(struct upload *u);
void upload_report_xattrs(const char *path, int error);
/* Continues a line on standard output with the bytes that were stored already, and with those sent unless that is
 * `size`. */
void upload_print_savings(uint64_t size, uint64_t before, uint64_t sent);

#endif
