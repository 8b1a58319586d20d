/* Replaces mingw-w64's header, whose functions have 32-bit sizes and short paths. */
#ifndef SHOAL_WINDOWS_UNISTD_H
#define SHOAL_WINDOWS_UNISTD_H

#include <getopt.h>
#include <io.h>
#include <process.h>
#include <stdio.h>

#define F_OK 0
#define X_OK 1
#define W_OK 2
#define R_OK 4
#define SEEK_DATA 3 /* All of a file counts as data. */
#define SEEK_HOLE 4
#define _SC_PAGESIZE 1
#define _SC_OPEN_MAX 2
#define _PC_NAME_MAX 1

int close(int fd) REPLACES(close);
int dup(int fd);
int dup2(int from, int to);
ssize_t read(int fd, void *out, size_t size) REPLACES(read);
ssize_t write(int fd, const void *bytes, size_t size) REPLACES(write);
ssize_t pread(int fd, void *out, size_t size, off_t offset);
ssize_t pwrite(int fd, const void *bytes, size_t size, off_t offset);
off_t lseek(int fd, off_t offset, int whence) REPLACES(lseek);
int ftruncate(int fd, off_t size) REPLACES(ftruncate);
int fsync(int fd);
int fdatasync(int fd);
int isatty(int fd) REPLACES(isatty);

int access(const char *path, int mode) REPLACES(access);
int faccessat(int dir, const char *path, int mode, int flags);
int unlink(const char *path) REPLACES(unlink);
int unlinkat(int dir, const char *path, int flags);
int rmdir(const char *path) REPLACES(rmdir);
int link(const char *from, const char *to);
int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags);
/* A junction also counts as a symbolic link. Creating a link always fails. */
ssize_t readlink(const char *path, char *out, size_t size);
ssize_t readlinkat(int dir, const char *path, char *out, size_t size);
int symlinkat(const char *target, int dir, const char *path);
char *getcwd(char *out, size_t size) REPLACES(getcwd);

/* The process and all files have one user and group, which is not root. */
uid_t geteuid(void);
int chown(const char *path, uid_t user, gid_t group);
int fchown(int fd, uid_t user, gid_t group);

long sysconf(int name);
long fpathconf(int fd, int name);
int getentropy(void *out, size_t size);
int gethostname(char *out, int size);
unsigned sleep(unsigned seconds);
int usleep(useconds_t microseconds);

#endif
