/* Adds the functions of POSIX for streams. */
#ifndef SHOAL_WINDOWS_STDIO_H
#define SHOAL_WINDOWS_STDIO_H

#include <sys/types.h>
#include_next <stdio.h>

#define flockfile _lock_file
#define funlockfile _unlock_file

FILE *fopen(const char *path, const char *mode) REPLACES(fopen);
int rename(const char *from, const char *to) REPLACES(rename);
int renameat(int from_dir, const char *from, int to_dir, const char *to);
ssize_t getline(char **line, size_t *capacity, FILE *stream);
/* These streams can only be written, and rewound. */
FILE *open_memstream(char **ret_text, size_t *ret_size);
FILE *fmemopen(void *out, size_t size, const char *mode);

#endif
