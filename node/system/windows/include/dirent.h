/* Replaces mingw-w64's header, whose directories have no descriptors. */
#ifndef SHOAL_WINDOWS_DIRENT_H
#define SHOAL_WINDOWS_DIRENT_H

#include <limits.h>

#define DT_UNKNOWN 0
#define DT_DIR 4

typedef struct directory_stream DIR;

struct dirent {
    unsigned char d_type;
    char d_name[4 * NAME_MAX];
};

DIR *opendir(const char *path);
DIR *fdopendir(int fd);
struct dirent *readdir(DIR *dir);
int dirfd(DIR *dir);
int closedir(DIR *dir);

#endif
