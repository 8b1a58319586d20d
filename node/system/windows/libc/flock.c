/* Advisory locks, which end with their descriptor or their process. */
#include <stdio.h>
#include <sys/file.h>

#include "node/system/windows/libc/files_internal.h"

#define MARK_NAME_SIZE 80
#define WAIT_STEP_MS 20

/* Windows cannot lock a directory. Instead, a holder keeps a named event in existence: its mark. */
static HANDLE marks[WINDOWS_DESCRIPTORS_MAX];

void windows_unlock_directory(int fd) {
    if (marks[fd]) {
        CloseHandle(marks[fd]);
        marks[fd] = NULL;
    }
}

static const char *mark_name(const struct stat *st, bool is_exclusive, char out[MARK_NAME_SIZE]) {
    (void)snprintf(out, MARK_NAME_SIZE, "Global\\shoal-lock-%llx-%llx-%d", st->st_dev, st->st_ino, is_exclusive);
    return out;
}

static bool mark_exists(const char *name) {
    HANDLE mark = OpenEventA(SYNCHRONIZE, FALSE, name);
    if (!mark) {
        return GetLastError() != ERROR_FILE_NOT_FOUND;
    }
    CloseHandle(mark);
    return true;
}

/* Each process sets its mark before it looks for the opposite one, so two rivals cannot both succeed. */
static bool try_directory(int fd, const struct stat *st, bool is_exclusive) {
    char name[MARK_NAME_SIZE];
    marks[fd] = CreateEventA(NULL, FALSE, FALSE, mark_name(st, is_exclusive, name));
    const bool is_second = is_exclusive && GetLastError() == ERROR_ALREADY_EXISTS;
    if (is_second || mark_exists(mark_name(st, !is_exclusive, name))) {
        windows_unlock_directory(fd);
    }
    return marks[fd] != NULL;
}

static int lock_directory(int fd, const struct stat *st, int operation) {
    windows_unlock_directory(fd);
    if (operation & LOCK_UN) {
        return 0;
    }
    while (!try_directory(fd, st, operation & LOCK_EX)) {
        if (operation & LOCK_NB) {
            return windows_refuse(EWOULDBLOCK);
        }
        Sleep(WAIT_STEP_MS);
    }
    return 0;
}

/* A locked range cannot be read, so this locks one byte beyond any content. */
static int lock_file(HANDLE file, int operation) {
    OVERLAPPED at = {.OffsetHigh = 1 << 30};
    if (operation & LOCK_UN) {
        return windows_result(UnlockFileEx(file, 0, 1, 0, &at));
    }
    DWORD flags = operation & LOCK_EX ? LOCKFILE_EXCLUSIVE_LOCK : 0;
    flags |= operation & LOCK_NB ? LOCKFILE_FAIL_IMMEDIATELY : 0;
    if (LockFileEx(file, flags, 0, 1, 0, &at)) {
        return 0;
    }
    if (GetLastError() == ERROR_LOCK_VIOLATION) {
        return windows_refuse(EWOULDBLOCK);
    }
    return windows_fail();
}

int flock(int fd, int operation) {
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return -1;
    }
    if (S_ISDIR(st.st_mode)) {
        return lock_directory(fd, &st, operation);
    }
    return lock_file(windows_handle(fd), operation);
}
