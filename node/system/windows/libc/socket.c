/* The calls of POSIX on Winsock. A name in parentheses is Winsock's function instead of the macro. */
#include <string.h>
#include <sys/socket.h>

#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/system/windows/libc/files_internal.h"
#include "node/system/windows/libc/socket_internal.h"

#define SOCKET_FLAGS (WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT)
#define STRANGERS_MAX 64 /* connections of other programs that a socket pair skips */

static void __attribute__((constructor)) start_winsock(void) {
    WSADATA ignored;
    (void)WSAStartup(MAKEWORD(2, 2), &ignored); /* After a failure, each call reports one. */
}

static int errno_of(int code) {
    static const struct {
        int code, error;
    } errors[] = {
        {0, 0},
        {WSAEWOULDBLOCK, EAGAIN},
        {WSAEINTR, EINTR},
        {WSAEINVAL, EINVAL},
        {WSAEACCES, EACCES},
        {WSAENOTSOCK, EBADF},
        {WSAEMFILE, EMFILE},
        {WSAENOBUFS, ENOBUFS},
        {WSAEAFNOSUPPORT, EAFNOSUPPORT},
        {WSAEADDRINUSE, EADDRINUSE},
        {WSAEADDRNOTAVAIL, EADDRNOTAVAIL},
        {WSAECONNREFUSED, ECONNREFUSED},
        {WSAECONNRESET, ECONNRESET},
        {WSAENETRESET, ECONNRESET},
        {WSAECONNABORTED, ECONNABORTED},
        {WSAENOTCONN, ENOTCONN},
        {WSAESHUTDOWN, EPIPE},
        {WSAETIMEDOUT, ETIMEDOUT},
        {WSAEHOSTUNREACH, EHOSTUNREACH},
        {WSAENETUNREACH, ENETUNREACH},
        {WSAENETDOWN, ENETUNREACH},
    };
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        if (errors[i].code == code) {
            return errors[i].error;
        }
    }
    return EIO;
}

int windows_socket_result(int result) {
    if (result < 0) {
        return windows_refuse(errno_of(WSAGetLastError()));
    }
    return result;
}

uintptr_t windows_socket_handle(int fd) {
    return fd >= WINDOWS_SOCKET_BASE ? (SOCKET)(fd - WINDOWS_SOCKET_BASE) : INVALID_SOCKET;
}

/* ---- opening and closing ---- */

static int adopt(SOCKET handle, int flags) {
    u_long is_nonblocking = (flags & SOCK_NONBLOCK) != 0;
    if (handle == INVALID_SOCKET) {
        return windows_socket_result(-1);
    }
    if (windows_socket_result(ioctlsocket(handle, FIONBIO, &is_nonblocking)) != 0) {
        (void)closesocket(handle);
        return -1;
    }
    return WINDOWS_SOCKET_BASE + (int)handle;
}

int socket(int family, int type, int protocol) {
    return adopt(WSASocketW(family, type & ~SOCK_NONBLOCK, protocol, NULL, 0, SOCKET_FLAGS), type);
}

int accept4(int fd, struct sockaddr *ret_address, socklen_t *size, int flags) {
    return adopt(accept(windows_socket_handle(fd), ret_address, size), flags);
}

int windows_socket_duplicate(int fd) {
    WSAPROTOCOL_INFOW info;
    if (WSADuplicateSocketW(windows_socket_handle(fd), GetCurrentProcessId(), &info) != 0) {
        return windows_socket_result(-1);
    }
    return adopt(WSASocketW(info.iAddressFamily, info.iSocketType, info.iProtocol, &info, 0, SOCKET_FLAGS),
                 SOCK_NONBLOCK);
}

int windows_socket_close(int fd) {
    return windows_socket_result(closesocket(windows_socket_handle(fd)));
}

/* ---- plain calls ---- */

int bind(int fd, const struct sockaddr *address, socklen_t size) {
    return windows_socket_result((bind)(windows_socket_handle(fd), address, size));
}

int listen(int fd, int queue_max) {
    return windows_socket_result((listen)(windows_socket_handle(fd), queue_max));
}

int connect(int fd, const struct sockaddr *address, socklen_t size) {
    const int rc = windows_socket_result((connect)(windows_socket_handle(fd), address, size));
    if (rc != 0 && errno == EAGAIN) {
        return windows_refuse(EINPROGRESS);
    }
    return rc;
}

int shutdown(int fd, int how) {
    return windows_socket_result((shutdown)(windows_socket_handle(fd), how));
}

ssize_t send(int fd, const void *bytes, size_t size, int flags) {
    return windows_socket_result((send)(windows_socket_handle(fd), bytes, (int)MIN(size, INT_MAX), flags));
}

ssize_t recv(int fd, void *out, size_t size, int flags) {
    return windows_socket_result((recv)(windows_socket_handle(fd), out, (int)MIN(size, INT_MAX), flags));
}

int getsockname(int fd, struct sockaddr *out, socklen_t *size) {
    return windows_socket_result((getsockname)(windows_socket_handle(fd), out, size));
}

int getpeername(int fd, struct sockaddr *out, socklen_t *size) {
    return windows_socket_result((getpeername)(windows_socket_handle(fd), out, size));
}

int getsockopt(int fd, int level, int name, void *out, socklen_t *size) {
    const int rc = windows_socket_result((getsockopt)(windows_socket_handle(fd), level, name, out, size));
    if (rc == 0 && level == SOL_SOCKET && name == SO_ERROR) {
        *(int *)out = errno_of(*(int *)out);
    }
    return rc;
}

int setsockopt(int fd, int level, int name, const void *value, socklen_t size) {
    if (level == SOL_SOCKET && name == SO_REUSEADDR) {
        return 0; /* Windows reuses a closed port anyway. Its option would let two servers share one. */
    }
    return windows_socket_result((setsockopt)(windows_socket_handle(fd), level, name, value, size));
}

/* ---- pairs ---- */

static bool bind_loopback(int fd, struct sockaddr_in *out) {
    *out = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_EXCLUSIVEADDRUSE, &(int){1}, sizeof(int)) != 0) {
        return false;
    }
    if (bind(fd, (struct sockaddr *)out, sizeof(*out)) != 0) {
        return false;
    }
    return getsockname(fd, (struct sockaddr *)out, &(socklen_t){sizeof(*out)}) == 0;
}

/* Any local user can connect to the listener, but none can do so from the address of the other end. */
static int accept_from(int listener, const struct sockaddr_in *expected, int flags) {
    for (int i = 0; i < STRANGERS_MAX; i++) {
        struct sockaddr_in peer;
        const int fd = accept4(listener, (struct sockaddr *)&peer, &(socklen_t){sizeof(peer)}, flags);
        if (fd < 0 || (peer.sin_port == expected->sin_port && peer.sin_addr.s_addr == expected->sin_addr.s_addr)) {
            return fd;
        }
        (void)windows_socket_close(fd);
    }
    return windows_refuse(ECONNABORTED);
}

/* Returns the other end of `fd`. */
static int connect_through(int listener, int fd, int flags) {
    struct sockaddr_in server, client;
    if (!bind_loopback(listener, &server) || !bind_loopback(fd, &client)) {
        return -1;
    }
    if (listen(listener, STRANGERS_MAX) != 0 || connect(fd, (struct sockaddr *)&server, sizeof(server)) != 0) {
        return -1;
    }
    u_long is_nonblocking = (flags & SOCK_NONBLOCK) != 0;
    if (ioctlsocket(windows_socket_handle(fd), FIONBIO, &is_nonblocking) != 0) {
        return windows_socket_result(-1);
    }
    return accept_from(listener, &client, flags);
}

int socketpair(int family, int type, int protocol, int ret_ends[2]) {
    (void)family;
    const int listener = socket(AF_INET, SOCK_STREAM, protocol);
    ret_ends[0] = socket(AF_INET, SOCK_STREAM, protocol);
    ret_ends[1] = connect_through(listener, ret_ends[0], type);
    (void)closesocket(windows_socket_handle(listener));
    if (ret_ends[1] < 0) {
        (void)closesocket(windows_socket_handle(ret_ends[0]));
        return -1;
    }
    for (int i = 0; i < 2; i++) {
        (void)setsockopt(ret_ends[i], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    }
    return 0;
}
