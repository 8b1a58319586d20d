/* Replaces mingw-w64's header. The numbers are those of Linux, because modes are stored. */
#ifndef SHOAL_WINDOWS_SYS_STAT_H
#define SHOAL_WINDOWS_SYS_STAT_H

#include <sys/types.h>

#define _STAT_DEFINED /* <wchar.h> has another struct stat */
#define _WSTAT_DEFINED

#define S_IFMT 0170000
#define S_IFSOCK 0140000
#define S_IFLNK 0120000
#define S_IFREG 0100000
#define S_IFBLK 060000
#define S_IFDIR 040000
#define S_IFCHR 020000
#define S_IFIFO 010000
#define S_ISUID 04000
#define S_ISGID 02000
#define S_ISVTX 01000
#define S_IRWXU 0700
#define S_IRUSR 0400
#define S_IWUSR 0200
#define S_IXUSR 0100
#define S_IRWXG 070
#define S_IRGRP 040
#define S_IWGRP 020
#define S_IXGRP 010
#define S_IRWXO 07
#define S_IROTH 04
#define S_IWOTH 02
#define S_IXOTH 01

#define S_ISSOCK(mode) ((S_IFMT & (mode)) == S_IFSOCK)
#define S_ISLNK(mode) ((S_IFMT & (mode)) == S_IFLNK)
#define S_ISREG(mode) ((S_IFMT & (mode)) == S_IFREG)
#define S_ISBLK(mode) ((S_IFMT & (mode)) == S_IFBLK)
#define S_ISDIR(mode) ((S_IFMT & (mode)) == S_IFDIR)
#define S_ISCHR(mode) ((S_IFMT & (mode)) == S_IFCHR)
#define S_ISFIFO(mode) ((S_IFMT & (mode)) == S_IFIFO)

struct stat {
    dev_t st_dev;
    ino_t st_ino;
    mode_t st_mode; /* 0600 or 0700 if no other user has access, and otherwise 0644 or 0755 */
    unsigned st_nlink;
    uid_t st_uid;
    gid_t st_gid;
    off_t st_size, st_blocks, st_blksize;
    struct timespec st_atim, st_mtim, st_ctim;
};

#define st_mtime st_mtim.tv_sec

int stat(const char *path, struct stat *out) REPLACES(stat);
int fstat(int fd, struct stat *out) REPLACES(fstat);
int lstat(const char *path, struct stat *out);
int fstatat(int dir, const char *path, struct stat *out, int flags);
int mkdir(const char *path, mode_t mode) REPLACES(mkdir);
int mkdirat(int dir, const char *path, mode_t mode);
/* These can make a file private. Any other mode leaves its access as it is. */
int chmod(const char *path, mode_t mode) REPLACES(chmod);
int fchmod(int fd, mode_t mode);
mode_t umask(mode_t mask) REPLACES(umask);
int futimens(int fd, const struct timespec times[2]);
int utimensat(int dir, const char *path, const struct timespec times[2], int flags);

#endif
