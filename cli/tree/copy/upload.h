/* Sends one file, or the output of a command, to the node. The functions print their errors and return an exit code of
 * term/command.h. */
#ifndef SHOAL_UPLOAD_H
#define SHOAL_UPLOAD_H

#include <sys/stat.h>

#include "cli/tree/disk/piped_input.h"
#include "cli/term/progress.h"
#include "cli/tree/plan/metadata.h"
#include "cli/tree/copy/worker_pool.h"
#include "crypto/digest.h"

/* Takes the next bytes of a file, or NULL for a hole. Any result but 0 ends the reading, which then returns it. */
typedef int tree_sink(void *ctx, const uint8_t *bytes, size_t size);
/* Passes a whole content to the sink. */
typedef int upload_supplier(void *ctx, tree_sink *sink, void *sink_ctx);

struct upload {
    struct shoal *shoal;
    struct progress *progress;
    uint8_t *block; /* UPLOAD_BLOCK */
    const char *path;
    struct piped command; /* whose output is stored, in place of a path */
    int fd;
    struct stat opened;             /* the file when it was opened */
    off_t start;                    /* the offset at which reading begins */
    bool was_read;                  /* so reading first seeks to `start` */
    bool in_tree;                   /* the user did not name this file, so reading it is always bounded */
    struct file_metadata *metadata; /* all zeros if the input is not a file */
    bool may_omit_xattrs;           /* those that do not fit are no error */
    bool expects_race;              /* a failed condition prints nothing */
    const struct digest *digest;    /* that the file had before it was opened, or NULL */
    int xattr_error;                /* from metadata_read */
    const char *name;
    uint64_t expected_size;              /* or UINT64_MAX */
    struct shoal_change_options options; /* the condition, the fence, and the user's pairs as attributes */
    int status;                          /* of libshoal, after the put */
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
/* Whether a file of this size is sent without the chunks that the swarm has, which takes a buffer of 4 MiB. */
bool upload_offers_digests(struct shoal *shoal, uint64_t size);
/* As upload_run, for the first `size` bytes of `block`. */
int upload_block(struct upload *u, size_t size);
void upload_close(struct upload *u);

/* The steps of upload_run and upload_block. The first combines the metadata with the user's pairs; `out` points into
 * `space`, which has a limit of SHOAL_ATTRIBUTES_MAX. The last two need no local file. */
int upload_describe(struct upload *u, struct buf *space, struct shoal_attributes *out);
int upload_read(void *upload, tree_sink *sink, void *ctx);
int upload_send(struct upload *u, struct shoal_change_options *options, upload_supplier *supply, void *ctx);
int upload_send_block(struct upload *u, const struct shoal_change_options *options, size_t size);

void upload_report_xattrs(const char *path, int error);
/* Continues a line on standard output with the bytes that were stored already, and with those sent unless that is
 * `size`. */
void upload_print_savings(uint64_t size, uint64_t before, uint64_t sent);

#endif
