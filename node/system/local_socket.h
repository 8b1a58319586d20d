/* A node's endpoint for the clients on its machine. It has a path, and libuv serves it as a pipe. */
#ifndef SHOAL_SYSTEM_LOCAL_SOCKET_H
#define SHOAL_SYSTEM_LOCAL_SOCKET_H

#include <stdbool.h>
#include <sys/types.h>

#define SYS_LOCAL_NAME_SIZE 108
#define SYS_LOCAL_PIPE_PREFIX "\\\\.\\pipe\\shoal-" /* On Windows, the path is a file that begins with this. */

bool sys_local_path_fits(const char *path);
/* Returns a non-blocking socket, or -1 with errno: ECONNREFUSED if the listener has ended, EACCES if it is not for this
 * user, and EAGAIN if its queue is still full after `wait_s` seconds. */
int sys_local_connect(const char *path, int wait_s);

/* Replaces the endpoint of a listener that has ended, and writes the name for uv_pipe_bind(). Returns 0 or an errno. */
int sys_local_prepare(const char *path, char ret_name[SYS_LOCAL_NAME_SIZE]);
/* Tests whether the file system can hold an endpoint at an unused path. Returns 0 or an errno. */
int sys_local_try(const char *path);
/* Whether the user of an accepted connection may use the node. */
bool sys_local_admits(int fd);

struct sys_peer {
    pid_t pid; /* 0 if it is unknown */
    uid_t uid;
    gid_t gid;
};

bool sys_local_peer(int fd, struct sys_peer *out);

#endif
