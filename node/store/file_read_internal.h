/* Helpers for reading files without mapping them. */
#ifndef SHOAL_FILE_READ_H
#define SHOAL_FILE_READ_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Reads exactly `size` bytes at `offset`. Returns false at the end of the file or on a read error. */
bool file_read(int fd, void *out, size_t size, uint64_t offset);

#endif
