#include "node/system/native_socket.h"

#include <errno.h>

uintptr_t sys_socket_to_native(int fd) {
    return (uintptr_t)fd;
}

int sys_socket_from_native(uintptr_t native) {
    return (int)native;
}

int sys_socket_native_error(void) {
    return errno;
}
