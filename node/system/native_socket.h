/* Libraries take the system's own sockets and error codes, which on Windows are neither descriptors nor errno. */
#ifndef SHOAL_SYSTEM_NATIVE_SOCKET_H
#define SHOAL_SYSTEM_NATIVE_SOCKET_H

#include <stdint.h>

uintptr_t sys_socket_to_native(int fd);
int sys_socket_from_native(uintptr_t native);
/* The code of the thread's last failed call on a socket, for uv_translate_sys_error(). */
int sys_socket_native_error(void);

#endif
