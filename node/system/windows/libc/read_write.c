/* Reads, writes and syncs open files. */
#include <unistd.h>

#include "node/system/windows/libc/files_internal.h"
#include "crypto/minmax.h"

#define TRANSFER_MAX ((size_t)16 << 20) /* Pipes and network drives refuse much larger buffers. */

/* A transfer at an offset also moves the position of its handle, which must then be restored. */
static SRWLOCK position_locks[WINDOWS_DESCRIPTORS_MAX];

static ssize_t transfer(HANDLE file, void *bytes, size_t size, OVERLAPPED *at, bool writes) {
    const DWORD wanted = (DWORD)MIN(size, TRANSFER_MAX);
    DWORD count = 0;
    if (writes) {
        if (wanted > 0 && !WriteFile(file, bytes, wanted, &count, at)) {
            return windows_fail();
        }
        return count;
    }
    SetLastError(0);
    while (ReadFile(file, bytes, wanted, &count, at)) {
        if (GetLastError() == ERROR_OPERATION_ABORTED) {
            return windows_refuse(EINTR); /* Ctrl-C in a console */
        }
        /* An empty write to a pipe is not its end. */
        if (count > 0 || wanted == 0 || !PeekNamedPipe(file, NULL, 0, NULL, NULL, NULL)) {
            return count;
        }
    }
    if (GetLastError() == ERROR_HANDLE_EOF || GetLastError() == ERROR_BROKEN_PIPE) {
        return 0;
    }
    return windows_fail();
}

ssize_t read(int fd, void *out, size_t size) {
    return transfer(windows_handle(fd), out, size, NULL, false);
}

ssize_t write(int fd, const void *bytes, size_t size) {
    return transfer(windows_handle(fd), (void *)bytes, size, NULL, true);
}

static HANDLE seekable_handle(int fd) {
    HANDLE file = windows_handle(fd);
    if (file && GetFileType(file) != FILE_TYPE_DISK) {
        errno = ESPIPE;
        return NULL;
    }
    return file;
}

static off_t seek(HANDLE file, off_t offset, DWORD origin) {
    LARGE_INTEGER position;
    if (!SetFilePointerEx(file, (LARGE_INTEGER){.QuadPart = offset}, &position, origin)) {
        return windows_fail();
    }
    return position.QuadPart;
}

static ssize_t transfer_at(int fd, void *bytes, size_t size, off_t offset, bool writes) {
    OVERLAPPED at = {.Offset = (DWORD)offset, .OffsetHigh = (DWORD)(offset >> 32)};
    HANDLE file = seekable_handle(fd);
    if (!file) {
        return -1;
    }
    if (offset < 0) {
        return windows_refuse(EINVAL);
    }
    AcquireSRWLockExclusive(&position_locks[fd]);
    const off_t position = seek(file, 0, FILE_CURRENT);
    ssize_t count = transfer(file, bytes, size, &at, writes);
    if (seek(file, position, FILE_BEGIN) < 0) {
        count = -1;
    }
    ReleaseSRWLockExclusive(&position_locks[fd]);
    return count;
}

ssize_t pread(int fd, void *out, size_t size, off_t offset) {
    return transfer_at(fd, out, size, offset, false);
}

ssize_t pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    return transfer_at(fd, (void *)bytes, size, offset, true);
}

off_t lseek(int fd, off_t offset, int whence) {
    LARGE_INTEGER size;
    HANDLE file = seekable_handle(fd);
    if (!file) {
        return -1;
    }
    if (whence != SEEK_DATA && whence != SEEK_HOLE) {
        return seek(file, offset, (DWORD)whence);
    }
    if (!GetFileSizeEx(file, &size)) {
        return windows_fail();
    }
    if (offset >= size.QuadPart) {
        return windows_refuse(ENXIO);
    }
    return seek(file, whence == SEEK_DATA ? offset : size.QuadPart, FILE_BEGIN);
}

int ftruncate(int fd, off_t size) {
    FILE_END_OF_FILE_INFO end = {.EndOfFile.QuadPart = size};
    return windows_result(SetFileInformationByHandle(windows_handle(fd), FileEndOfFileInfo, &end, sizeof(end)));
}

/* A flush needs write access, also for a directory. Network drives cannot flush a directory at all. */
int fsync(int fd) {
    struct stat st;
    if (FlushFileBuffers(windows_handle(fd))) {
        return 0;
    }
    if (GetLastError() != ERROR_ACCESS_DENIED) {
        return windows_fail();
    }
    HANDLE writable = windows_reopen(fd, FILE_APPEND_DATA);
    if (!writable) {
        return -1;
    }
    const int rc = windows_result(FlushFileBuffers(writable));
    CloseHandle(writable);
    if (rc != 0 && errno == ENOTSUP && fstat(fd, &st) == 0 && S_ISDIR(st.st_mode)) {
        return 0;
    }
    return rc;
}

int fdatasync(int fd) {
    return fsync(fd);
}
