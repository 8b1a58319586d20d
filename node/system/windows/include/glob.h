/* Finds paths by the rules of Windows: only * and ? are special, and case is ignored. */
#ifndef SHOAL_WINDOWS_GLOB_H
#define SHOAL_WINDOWS_GLOB_H

#include <stddef.h>

#define GLOB_NOSORT 0
#define GLOB_NOSPACE 1
#define GLOB_ABORTED 2
#define GLOB_NOMATCH 3

typedef struct {
    size_t gl_pathc;
    char **gl_pathv;
} glob_t;

int glob(const char *pattern, int flags, int (*on_error)(const char *, int), glob_t *out);
void globfree(glob_t *paths);

#endif
