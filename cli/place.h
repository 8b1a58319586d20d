/* Where files of the swarm are written below a directory, wherever their names or links that lie there lead to: never
 * outside of it. */
#ifndef SHOAL_PLACE_H
#define SHOAL_PLACE_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "node/wire/attributes.h"

#define PLACE_PERMISSIONS 01777 /* that are restored: the owner is not, so nobody may get rights by a file */
#define TEMP_NAME_SIZE 32
/* Of a file that is to be renamed: nobody else chooses the same, on whichever machine. */
void place_temp_name(char out[TEMP_NAME_SIZE]);
/* A file without a name in the directory: it leaves no trace however this process ends. Where the file system has none,
 * it is called `temp`. Paths are relative to `at`. A descriptor, or -1 and errno. */
int place_temp_open(int at, const char *directory, const char *temp, mode_t mode, bool *ret_unnamed);
/* It takes the place of whatever has the name. 0, or an errno. */
int place_temp_finish(int fd, bool unnamed, int at, const char *temp, const char *name);
/* An open file gets its mode and time, as far as they are known. 0, or an errno. */
int place_restore(int fd, const struct attributes *a);

struct target {
    int parent;
    char base[NAME_MAX + 1];   /* in it */
    char temp[TEMP_NAME_SIZE]; /* "": nothing is being written */
    bool unnamed;
    int fd;
};

/* below: a path in the directory `root`; what is missing above it is made. 0, or an errno. place_close in any case. */
int place_open(struct target *p, int root, const char *below);
void place_close(struct target *p); /* what was not finished leaves no trace */

/* A file, which is there when it is whole: begin, write to fd, end. Each 0, or an errno. */
int place_file_begin(struct target *p, const struct attributes *a);
int place_file_end(struct target *p, const struct attributes *a);
int place_link(struct target *p, const char *target, const struct attributes *a);
int place_directory(struct target *p);
/* Lets the owner write in a directory. Returns its permissions if they had to be changed, or else -1. */
int place_unlock(int at, const char *directory);
/* Of a directory, when nothing more is written below it. */
int place_attributes(struct target *p, const struct attributes *a);

#endif
