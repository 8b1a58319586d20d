/* Adds functions of POSIX. */
#ifndef SHOAL_WINDOWS_STDLIB_H
#define SHOAL_WINDOWS_STDLIB_H

#include_next <stdlib.h>

#define secure_getenv getenv

int setenv(const char *name, const char *value, int replaces);
int unsetenv(const char *name);
void *reallocarray(void *block, size_t count, size_t size);
char *realpath(const char *path, char *out);
int mkostemp(char *pattern, int flags);
char *mkdtemp(char *pattern);

#endif
