/* Functions and macros that differ between C libraries. */
#ifndef SHOAL_SYSTEM_LIBC_H
#define SHOAL_SYSTEM_LIBC_H

#include <stddef.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>

#ifndef ALLPERMS
#define ACCESSPERMS 0777
#define ALLPERMS 07777
#endif
#ifndef W_EXITCODE
#define W_EXITCODE(code, signal) ((code) << 8 | (signal))
#endif
#ifndef RENAME_NOREPLACE
#define RENAME_NOREPLACE 1
#define RENAME_EXCHANGE 2
#endif

/* A thread-safe strerror(3). The result may point into `buffer`. */
const char *sys_error_text(int error, char *buffer, size_t size);
/* A name such as "ENOENT", or the description if the C library has no names. */
const char *sys_error_name(int error);
/* A name such as "TERM", or NULL if the C library has none. */
const char *sys_signal_name(int number);
/* The part of `path` after its last slash. Unlike POSIX's basename(3), it does not write to the path. */
const char *sys_base_name(const char *path);

/* The functions below tune glibc's allocator, and do nothing with another C library. */

/* By default, a freed transfer buffer goes back to the kernel, and the next one costs a fault for every page. This
 * keeps up to `kept_mib` of freed memory for reuse. */
void sys_heap_reuse_buffers(int kept_mib);
void sys_heap_limit_arenas(int count);
/* Includes memory that was trimmed and not touched since. */
size_t sys_heap_free_bytes(void);
/* Returns the free pages to the kernel. */
void sys_heap_trim(void);
/* Between these calls, a block of 1 MiB or more gets a mapping of its own, unless another thread frees such a block
 * meanwhile. Its pages then cost no memory until they are used, whereas calloc touches all of a reused block. Pass the
 * result of the first call to the second. */
void *sys_heap_bypass_begin(void);
void sys_heap_bypass_end(void *held);

#endif
