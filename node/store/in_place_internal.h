/* Detects an open file that was deleted or replaced. */
#ifndef SHOAL_IN_PLACE_H
#define SHOAL_IN_PLACE_H

#include <stdbool.h>

/* Returns false if `path` no longer names the file `fd`. Returns true if that cannot be determined. */
bool in_place(int fd, const char *path);

#endif
