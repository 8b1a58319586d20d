/* Adds functions of POSIX and glibc. */
#ifndef SHOAL_WINDOWS_STRING_H
#define SHOAL_WINDOWS_STRING_H

#include <sys/types.h>
#include_next <string.h>

void explicit_bzero(void *bytes, size_t size);
void *memmem(const void *bytes, size_t size, const void *part, size_t part_size);
void *memrchr(const void *bytes, int byte, size_t size);
char *stpcpy(char *out, const char *text);
char *strcasestr(const char *text, const char *part);
char *strchrnul(const char *text, int character);
char *strndup(const char *text, size_t size);
char *strsep(char **rest, const char *separators);
char *strerror(int error) REPLACES(strerror);
int strerror_r(int error, char *out, size_t size);

#endif
