/* Memory and open files that pass between processes. Only Linux offers them, so callers must work without.
 *
 * A function that returns -1 sets errno. */
#ifndef SHOAL_SYSTEM_SHARING_H
#define SHOAL_SYSTEM_SHARING_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define SYS_DESCRIPTORS_MAX 4 /* in one message */

bool sys_can_share_memory(void);
/* Returns writable memory of a fixed size. The caller sends *ret_fd to the reader, and closes it. */
void *sys_shared_create(size_t size, int *ret_fd);
/* Maps such memory for reading, if the sender cannot shorten it. */
void *sys_shared_map(int fd, size_t size);
/* Frees a range, which then reads as zeros. */
void sys_shared_discard(void *bytes, size_t size);
void sys_shared_unmap(void *bytes, size_t size);

/* As send(2), with descriptors. */
ssize_t sys_send_descriptors(int fd, const void *bytes, size_t size, const int *fds, size_t count);
/* As recv(2). An entry for which no descriptor arrives is -1, and further descriptors are closed. */
ssize_t sys_receive_descriptors(int fd, void *out, size_t size, int *ret_fds, size_t count);

/* Sockets for messages, whose names need no directory. Only the listener is non-blocking. */
int sys_abstract_listen(const char *name);
int sys_abstract_connect(const char *name);

#endif
