/* Clocks and file operations for code that runs outside the node's ports.
 *
 * A function that returns false or -1 sets errno. `dir` is an open directory or AT_FDCWD, as in openat(2). */
#ifndef SHOAL_SYSTEM_H
#define SHOAL_SYSTEM_H

#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

uint64_t sys_wall_ms(void);      /* since 1970 */
uint64_t sys_monotonic_ms(void); /* stops while the machine is suspended */
uint64_t sys_boot_ms(void);      /* monotonic, and also runs while the machine is suspended */

/* Closes `fd` unless it is negative, and preserves errno. */
void sys_close(int fd);
bool sys_write_all(int fd, const void *bytes, size_t size);
/* Returns the number of bytes read, which is less than `size` only at the end of the file. */
ssize_t sys_read_all(int fd, void *out, size_t size);
/* Reads the first `size` bytes of a file, as sys_read_all does. `flags` are added to those of open(2). */
ssize_t sys_read_file(int dir, const char *path, int flags, void *out, size_t size);

/* Succeeds if the path exists. */
bool sys_make_directory(int dir, const char *path, mode_t mode);
/* Creates the missing directories above `path`. */
bool sys_make_parents(const char *path, mode_t mode);
bool sys_sync_directory(int dir, const char *path);
/* Makes the directory entry of `path` durable. */
bool sys_sync_parent(int dir, const char *path);

struct sys_file {
    const void *bytes;
    size_t size;
    mode_t mode;
    bool exact_mode; /* The umask does not apply. Some file systems refuse this. */
    bool no_sync;    /* A crash may lose the file or its content. */
};

/* Creates a file in place of any leftover, without following a link, and syncs its content. A failure leaves no file.
 */
bool sys_create_file(int dir, const char *path, const struct sys_file *file);
/* Creates `temporary`, renames it to `path` and syncs the directory, so that `path` is never a partial file. */
bool sys_replace_file(int dir, const char *temporary, const char *path, const struct sys_file *file);

#endif
