/* The endpoint is a named pipe, and its path is a private file that holds the pipe's name.
 *
 * Any user can create a pipe of any unused name. Each listener therefore draws a new name, and both ends check that the
 * other process has the same user. */
#include "node/system/local_socket.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "crypto/digest.h"
#include "node/system/system.h"
#include "node/system/windows/libc/files_internal.h"
#include "node/system/windows/libc/socket_internal.h"
#include "node/system/windows/pipe_bridge_internal.h"

#define RANDOM_BYTES 16
#define STORED_SIZE (sizeof(SYS_LOCAL_PIPE_PREFIX) - 1 + 2 * RANDOM_BYTES)
#define BUSY_WAIT_MS 100

/* The limit of Linux also keeps LMDB's paths below MAX_PATH. */
bool sys_local_path_fits(const char *path) {
    return strlen(path) < SYS_LOCAL_NAME_SIZE;
}

static bool is_own_process(ULONG id) {
    union {
        TOKEN_USER user;
        char bytes[sizeof(TOKEN_USER) + SECURITY_MAX_SID_SIZE];
    } owner;
    HANDLE token, process = OpenProcess(PROCESS_QUERY_LIMITED_INFORMATION, FALSE, id);
    if (!process) {
        return false;
    }
    const bool has_token = OpenProcessToken(process, TOKEN_QUERY, &token);
    CloseHandle(process);
    if (!has_token) {
        return false;
    }
    const bool has_owner = GetTokenInformation(token, TokenUser, &owner, sizeof(owner), &(DWORD){0});
    CloseHandle(token);
    return has_owner && EqualSid(owner.user.User.Sid, windows_user());
}

/* The creator of a pipe may have ended, and a process of this user may now have its id. Its owner cannot be forged.
 * Windows reports an owner to every client that can read; Wine need not. */
static bool has_foreign_owner(HANDLE pipe) {
    _Alignas(void *) char descriptor[sizeof(SECURITY_DESCRIPTOR) + SECURITY_MAX_SID_SIZE];
    PSID owner = NULL;
    BOOL is_member = FALSE;
    if (GetKernelObjectSecurity(pipe, OWNER_SECURITY_INFORMATION, descriptor, sizeof(descriptor), &(DWORD){0})) {
        (void)GetSecurityDescriptorOwner(descriptor, &owner, &(BOOL){FALSE});
    }
    if (!owner || EqualSid(owner, windows_user()) || IsWellKnownSid(owner, WinBuiltinAdministratorsSid)) {
        return false;
    }
    (void)CheckTokenMembership(NULL, owner, &is_member); /* Wine's default owner is a group of the user. */
    return !is_member;
}

/* The name ends with the file's number, so that a copy of the directory does not lead to the original's node. */
static bool read_name(const char *path, char out[SYS_LOCAL_NAME_SIZE]) {
    char stored[STORED_SIZE + 1] = "";
    const size_t prefix_size = strlen(SYS_LOCAL_PIPE_PREFIX);
    struct stat st;
    if (stat(path, &st) != 0 || sys_read_file(AT_FDCWD, path, 0, stored, STORED_SIZE) < 0) {
        return false;
    }
    const bool has_prefix = strncmp(stored, SYS_LOCAL_PIPE_PREFIX, prefix_size) == 0;
    if (!has_prefix || strspn(stored + prefix_size, "0123456789abcdef") != 2 * RANDOM_BYTES) {
        errno = ECONNREFUSED;
        return false;
    }
    (void)snprintf(out, SYS_LOCAL_NAME_SIZE, "%s-%llx", stored, st.st_ino);
    return true;
}

/* Returns NULL and sets errno on failure. The listener may identify this user, but cannot act in its name. */
static HANDLE open_pipe(const char *path, int wait_s) {
    const DWORD flags = FILE_FLAG_OVERLAPPED | SECURITY_SQOS_PRESENT | SECURITY_IDENTIFICATION;
    const uint64_t until_ms = sys_monotonic_ms() + (uint64_t)wait_s * 1000;
    char name[SYS_LOCAL_NAME_SIZE];
    while (read_name(path, name)) {
        HANDLE pipe = CreateFileA(name, GENERIC_READ | GENERIC_WRITE, 0, NULL, OPEN_EXISTING, flags, NULL);
        const DWORD code = GetLastError();
        if (pipe != INVALID_HANDLE_VALUE) {
            return pipe;
        }
        if (code != ERROR_PIPE_BUSY) {
            errno = code == ERROR_FILE_NOT_FOUND ? ECONNREFUSED : windows_errno(code);
            return NULL;
        }
        if (sys_monotonic_ms() >= until_ms) {
            errno = EAGAIN;
            return NULL;
        }
        (void)WaitNamedPipeA(name, BUSY_WAIT_MS);
    }
    return NULL;
}

int sys_local_connect(const char *path, int wait_s) {
    ULONG server;
    HANDLE pipe = open_pipe(path, wait_s);
    if (!pipe) {
        return -1;
    }
    if (!GetNamedPipeServerProcessId(pipe, &server) || !is_own_process(server) || has_foreign_owner(pipe)) {
        CloseHandle(pipe);
        return windows_refuse(EACCES);
    }
    return pipe_bridge_open(pipe);
}

/* Overwriting the previous name also works on a full disk. */
static bool store_name(const char *path, const char *stored) {
    const int fd = open(path, O_WRONLY | O_NOFOLLOW);
    if (fd < 0) {
        return sys_create_file(AT_FDCWD, path, &(struct sys_file){.bytes = stored, .size = STORED_SIZE, .mode = 0600});
    }
    const bool is_written = sys_write_all(fd, stored, STORED_SIZE);
    sys_close(fd);
    return is_written;
}

int sys_local_prepare(const char *path, char ret_name[SYS_LOCAL_NAME_SIZE]) {
    char stored[STORED_SIZE + 1] = SYS_LOCAL_PIPE_PREFIX;
    uint8_t drawn[RANDOM_BYTES];
    const int fd = sys_local_connect(path, 0);
    if (fd >= 0) {
        sys_close(fd);
        return EADDRINUSE;
    }
    if (getentropy(drawn, sizeof(drawn)) != 0) {
        return errno;
    }
    hex_encode(drawn, sizeof(drawn), stored + strlen(stored));
    if (!store_name(path, stored) || !read_name(path, ret_name)) {
        return errno;
    }
    return 0;
}

/* Every file system can hold a plain file. */
int sys_local_try(const char *path) {
    (void)path;
    return 0;
}

bool sys_local_peer(int fd, struct sys_peer *out) {
    ULONG client;
    if (!GetNamedPipeClientProcessId((HANDLE)windows_socket_handle(fd), &client) || !is_own_process(client)) {
        return false;
    }
    *out = (struct sys_peer){.pid = client, .uid = geteuid(), .gid = geteuid()};
    return true;
}

bool sys_local_admits(int fd) {
    struct sys_peer peer;
    return sys_local_peer(fd, &peer);
}
