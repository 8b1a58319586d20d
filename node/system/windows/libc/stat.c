/* Reads the attributes of files and volumes, and sets times. */
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "node/system/windows/libc/files_internal.h"

#define STAT_BLOCK_SIZE 512
#define CLUSTER_SIZE 4096

static mode_t mode_of(HANDLE file, DWORD attributes) {
    if ((attributes & FILE_ATTRIBUTE_REPARSE_POINT) && windows_is_link(file)) {
        return S_IFLNK | 0777;
    }
    const mode_t mode = attributes & FILE_ATTRIBUTE_DIRECTORY ? S_IFDIR | 0755 : S_IFREG | 0644;
    return windows_is_private(file) ? mode & ~(mode_t)(S_IRWXG | S_IRWXO) : mode;
}

static struct timespec time_of(LARGE_INTEGER ticks) {
    return windows_timespec((FILETIME){ticks.LowPart, (DWORD)ticks.HighPart});
}

/* Wine cannot identify a file that a Unix shell has opened. */
static bool identify(HANDLE file, struct stat *out) {
    BY_HANDLE_FILE_INFORMATION info;
    if (!GetFileInformationByHandle(file, &info)) {
        return file == GetStdHandle(STD_INPUT_HANDLE);
    }
    out->st_dev = info.dwVolumeSerialNumber;
    out->st_ino = (uint64_t)info.nFileIndexHigh << 32 | info.nFileIndexLow;
    return true;
}

static int stat_handle(HANDLE file, struct stat *out) {
    FILE_STANDARD_INFO sizes;
    FILE_BASIC_INFO basic;
    const DWORD type = GetFileType(file);
    *out = (struct stat){.st_uid = geteuid(), .st_gid = geteuid(), .st_nlink = 1, .st_blksize = CLUSTER_SIZE};
    if (type == FILE_TYPE_PIPE || type == FILE_TYPE_CHAR) {
        out->st_mode = (type == FILE_TYPE_PIPE ? S_IFIFO : S_IFCHR) | 0600;
        return 0;
    }
    if (!identify(file, out) || !GetFileInformationByHandleEx(file, FileStandardInfo, &sizes, sizeof(sizes)) ||
        !GetFileInformationByHandleEx(file, FileBasicInfo, &basic, sizeof(basic))) {
        return windows_fail();
    }
    out->st_mode = mode_of(file, basic.FileAttributes);
    out->st_nlink = sizes.NumberOfLinks;
    out->st_size = sizes.EndOfFile.QuadPart;
    out->st_blocks = (sizes.AllocationSize.QuadPart + STAT_BLOCK_SIZE - 1) / STAT_BLOCK_SIZE;
    out->st_atim = time_of(basic.LastAccessTime);
    out->st_mtim = out->st_ctim = time_of(basic.LastWriteTime);
    if (basic.ChangeTime.QuadPart != 0) { /* FAT has none. */
        out->st_ctim = time_of(basic.ChangeTime);
    }
    return 0;
}

int fstat(int fd, struct stat *out) {
    return stat_handle(windows_handle(fd), out);
}

static int open_flags_of(int flags) {
    return flags & AT_SYMLINK_NOFOLLOW ? O_NOFOLLOW : 0;
}

int fstatat(int dir, const char *path, struct stat *out, int flags) {
    char target[PATH_MAX];
    HANDLE file = windows_open(dir, path, READ_CONTROL, open_flags_of(flags));
    if (!file && errno == EACCES) {
        file = windows_open(dir, path, 0, open_flags_of(flags));
    }
    if (!file) {
        return -1;
    }
    const int rc = stat_handle(file, out);
    CloseHandle(file);
    if (rc != 0 || !S_ISLNK(out->st_mode)) {
        return rc;
    }
    out->st_size = readlinkat(dir, path, target, sizeof(target));
    return out->st_size < 0 ? -1 : 0;
}

int stat(const char *path, struct stat *out) {
    return fstatat(AT_FDCWD, path, out, 0);
}

int lstat(const char *path, struct stat *out) {
    return fstatat(AT_FDCWD, path, out, AT_SYMLINK_NOFOLLOW);
}

int faccessat(int dir, const char *path, int mode, int flags) {
    const DWORD access = (mode & R_OK ? FILE_READ_DATA : 0) | (mode & W_OK ? FILE_APPEND_DATA : 0);
    HANDLE file = windows_open(dir, path, access, open_flags_of(flags));
    if (!file) {
        return -1;
    }
    CloseHandle(file);
    return 0;
}

int access(const char *path, int mode) {
    return faccessat(AT_FDCWD, path, mode, 0);
}

static int set_times(HANDLE file, const struct timespec times[2]) {
    const FILETIME accessed = windows_filetime(times[0]), modified = windows_filetime(times[1]);
    return windows_result(SetFileTime(file, NULL, &accessed, &modified));
}

static int set_times_and_close(HANDLE file, const struct timespec times[2]) {
    if (!file) {
        return -1;
    }
    const int rc = set_times(file, times);
    CloseHandle(file);
    return rc;
}

/* A handle that has written must set the time itself. Otherwise, closing it may change the time again. */
int futimens(int fd, const struct timespec times[2]) {
    const int rc = set_times(windows_handle(fd), times);
    if (rc == 0 || errno != EACCES) {
        return rc;
    }
    return set_times_and_close(windows_reopen(fd, FILE_WRITE_ATTRIBUTES), times);
}

int utimensat(int dir, const char *path, const struct timespec times[2], int flags) {
    return set_times_and_close(windows_open(dir, path, FILE_WRITE_ATTRIBUTES, open_flags_of(flags)), times);
}

int fstatvfs(int fd, struct statvfs *out) {
    wchar_t path[WINDOWS_PATH_SIZE];
    ULARGE_INTEGER available, total, unused;
    struct stat st;
    if (fstat(fd, &st) != 0 || !windows_path_of(windows_handle(fd), path)) {
        return -1;
    }
    wchar_t *name = wcsrchr(path, L'\\') + 1;
    if (!S_ISDIR(st.st_mode)) {
        *name = L'\0';
    } else if (*name != L'\0') {
        wcscat(name, L"\\");
    }
    if (!GetDiskFreeSpaceExW(path, &available, &total, &unused)) {
        return windows_fail();
    }
    *out = (struct statvfs){.f_bsize = CLUSTER_SIZE,
                            .f_frsize = CLUSTER_SIZE,
                            .f_blocks = total.QuadPart / CLUSTER_SIZE,
                            .f_bfree = unused.QuadPart / CLUSTER_SIZE,
                            .f_bavail = available.QuadPart / CLUSTER_SIZE};
    return 0;
}

int statvfs(const char *path, struct statvfs *out) {
    const int fd = open(path, O_PATH);
    if (fd < 0) {
        return -1;
    }
    const int rc = fstatvfs(fd, out);
    (void)close(fd);
    return rc;
}
