#include "node/system/native_socket.h"

#include <sys/socket.h>

#include "node/system/windows/libc/socket_internal.h"

uintptr_t sys_socket_to_native(int fd) {
    return windows_socket_handle(fd);
}

int sys_socket_from_native(uintptr_t native) {
    return WINDOWS_SOCKET_BASE + (int)native;
}

int sys_socket_native_error(void) {
    return WSAGetLastError();
}
