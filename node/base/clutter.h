/* The files and directories that operating systems and NAS boxes create by themselves. They are stored like any other,
 * but a directory or a disk that has only these counts as empty. */
#ifndef SHOAL_CLUTTER_H
#define SHOAL_CLUTTER_H

#include <stdbool.h>
#include <stddef.h>

/* Returns one of the names as a pattern of fnmatch(3), or NULL after the last. */
const char *clutter_pattern(size_t index);
bool clutter_is_name(const char *name);
/* Whether any component of a relative path is such a name. */
bool clutter_is_path(const char *path);

#endif
