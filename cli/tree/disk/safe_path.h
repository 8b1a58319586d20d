/* Opens and creates files below a directory without following symbolic links or "..", and replaces files atomically.
 * It needs neither /proc nor openat2(2). */
#ifndef SHOAL_SAFE_PATH_H
#define SHOAL_SAFE_PATH_H

#include <dirent.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define TEMP_NAME_SIZE 32
#define PARTIAL_NAME_SIZE 64
#define PARTIAL_START ".shoal-partial-"

/* Opens `path` below the directory `root`; "" is the directory itself. Returns a descriptor, or -1 and sets errno. */
int safe_open(int root, const char *path, int flags);
/* The same for a directory that will be read. Returns NULL and sets errno. */
DIR *safe_open_listing(int root, const char *path);
/* Opens the directory that holds `path` with O_PATH. *ret_base is the last component of the path. */
int safe_open_parent(int root, const char *path, const char **ret_base);

/* A new file in a directory. Where the system allows, it has no name until it is complete, so a crash leaves nothing.
 * Elsewhere its name identifies the machine and the process, so that a later download can remove it. */
struct temp_file {
    int directory; /* not owned */
    int fd;
    bool is_named;
    char name[PARTIAL_NAME_SIZE];
};

/* A random name of fixed length, independent of the final name. */
void temp_name(char out[TEMP_NAME_SIZE]);
/* These return 0 or an errno. Call temp_file_close in any case. */
int temp_file_open(struct temp_file *t, int directory, mode_t mode);
/* Closes the file and gives it its name, in place of any file that has that name. */
int temp_file_commit(struct temp_file *t, int directory, const char *name);
void temp_file_close(struct temp_file *t);
/* Removes a name if it is the temporary file of a process that has ended on this machine. Returns whether it did. */
bool temp_file_remove_abandoned(int directory, const char *name);

/* Writes at the file offset. With `sparse` it seeks over blocks of zeros instead, so the caller has to set the final
 * size with ftruncate. Returns 0 or an errno. */
int file_write(int fd, const uint8_t *bytes, size_t size, bool sparse);
/* Reads a symbolic link below the root, unterminated. Returns its size, or -1 and sets errno. */
ssize_t safe_read_link(int root, const char *path, char *out, size_t out_size);

#endif
