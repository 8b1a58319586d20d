/* Where `get` writes: standard output, a device or pipe as it is, or a regular file, which appears under its name only
 * when it is whole: it is written without a name, or with another where the system cannot do that, synced, and named.
 */
#ifndef SHOAL_OUTPUT_H
#define SHOAL_OUTPUT_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "node/wire/attributes.h"

#define OUTPUT_ERROR_MAX (PATH_MAX + 256)

struct output {
    int fd;
    char path[PATH_MAX]; /* for messages, and the final name */
    char temp[PATH_MAX]; /* "" when fd is written in place */
    bool unnamed;        /* temp is what it is to be called before it gets its name */
    bool kept;           /* abandoned, it stays, for output_resume */
    off_t started;       /* so many bytes are on their way to the disk, */
    off_t unstarted;     /* and so many more were written */
    char error[OUTPUT_ERROR_MAX];
};

/* path: "-" for standard output; a directory takes a file named base. Nothing is made under the final name yet.
 * ERR_IO, ERR_INVALID, with one line in error; then there is nothing to abandon. */
int output_open(struct output *o, const char *path, const char *base);
/* The same for a file that comes in several attempts: what came is beside it, with `part` and ".shoal-part" behind its
 * name, until it is whole. What has another `part` there is removed. *ret_size: so many bytes are there already, and
 * can be read from fd. */
int output_resume(struct output *o, const char *path, const char *base, const char *part, uint64_t *ret_size);
int output_write(struct output *o, const uint8_t *bytes, size_t size);
/* After the last write, a regular file gets the stored time, and the stored mode less the umask unless it replaces
 * another. */
void output_restore(struct output *o, const struct attributes *stored);
/* Everything is on the disk and under its name. After an error the output was abandoned. */
int output_commit(struct output *o);
/* Leaves no trace of a file that is not whole, unless it is kept. */
void output_abandon(struct output *o);

#endif
