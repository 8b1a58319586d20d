/* The destination of `get`: standard output, a device or pipe, or a regular file. A regular file is written under no
 * name or a temporary one, synced, and only then given its name. */
#ifndef SHOAL_OUTPUT_H
#define SHOAL_OUTPUT_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/disk/node_guard.h"
#include "cli/tree/disk/safe_path.h"

#define OUTPUT_ERROR_MAX (PATH_MAX + 256)

struct output {
    int fd;
    char path[PATH_MAX];     /* the final name */
    char part[NAME_MAX + 1]; /* the name of the file of output_resume */
    int directory;           /* that holds a regular file; -1 if fd is written in place */
    struct temp_file temp;
    bool kept;       /* the part stays when the output is abandoned */
    bool sparse;     /* set by the caller: blocks of zeros become holes */
    bool no_clobber; /* set by the caller: output_commit fails if the name has been taken meanwhile */
    off_t started;   /* bytes that are on their way to the disk */
    off_t unstarted; /* bytes written after those */
    char error[OUTPUT_ERROR_MAX];
};

/* The stored files that may need the same local name as a download. */
struct output_rivals {
    const char *const *names; /* all that the command fetches into the directory */
    size_t count, own;        /* the latter is the index of this download */
    /* Whether a file beside the stored one has this local name. */
    bool (*is_stored)(void *ctx, const char *base);
    void *ctx;
};

/* If `directory` is one, and forbids the name `base` or takes a rival's name for it, this warns and writes a
 * substitute. Returns the name to use. */
const char *output_choose_name(const char *directory, const char *base, const struct output_rivals *rivals,
                               char substitute[NAME_MAX + 1]);
/* Whether output_open with these arguments would replace a file or a dangling link. */
bool output_would_replace(const char *path, const char *base);
/* `path` is "-" for standard output; a directory receives a file named `base`. A path that `guard` recognizes is
 * refused; the guard may be NULL. After ERR_IO or ERR_INVALID, `error` has the message and nothing is left open. */
int output_open(struct output *o, const char *path, const char *base, const struct node_guard *guard);
/* The same for a file that may take several attempts. The data goes to a file beside it whose name ends with `tag` and
 * ".shoal-part"; parts with other tags are removed. *ret_size bytes are there already, and can be read from fd. */
int output_resume(struct output *o, const char *path, const char *base, const struct node_guard *guard, const char *tag,
                  uint64_t *ret_size);
int output_write(struct output *o, const uint8_t *bytes, size_t size);
/* Applies restricted metadata after the last write. A new file gets its mode less the umask. A file that replaces
 * another keeps the mode, owner and ACL of that one. */
struct metadata_failure output_restore(struct output *o, struct file_metadata *stored);
/* Makes the file durable under its name. After an error the output is abandoned. */
int output_commit(struct output *o);
/* Removes an incomplete file, unless it is kept. */
void output_abandon(struct output *o);

#endif
