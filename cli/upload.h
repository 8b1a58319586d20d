/* What `shoal put` does for each file. */
#ifndef SHOAL_UPLOAD_H
#define SHOAL_UPLOAD_H

#include <sys/stat.h>

#include "cli/local.h"
#include "cli/parse.h"
#include "cli/piped.h"
#include "cli/progress.h"

struct upload {
    struct local *local;
    struct progress *progress;
    uint8_t *block; /* LOCAL_BLOCK */
    const char *path;
    struct piped command; /* whose output is stored, in place of a path */
    int fd;
    struct client_message request; /* a PUT */
    struct stat opened;            /* the file, when it was */
    /* Once it is stored: */
    uint8_t version[VERSION_SIZE];
    uint64_t size, before; /* bytes of it, and how many of them were there already */
};

/* Opens the file, unless it is standard input, or starts the command, and notes in the request what is known of it.
 * Complains. */
int upload_open(struct upload *u);
/* Stores it: an exit code of cli.h. Complains. */
int upload_run(struct upload *u);
void upload_close(struct upload *u);

#endif
