/* Quotes a path for a command that a message suggests. Messages put such a command into single quotes, so the path gets
 * double ones. Stored names, which may come from anybody, need cli/term/shell_text.h instead. */
#ifndef SHOAL_PATH_WORD_H
#define SHOAL_PATH_WORD_H

#include <limits.h>

/* Returns the path as one word of a shell, or "PATH" if that is too long. */
const char *path_word(const char *path, char out[PATH_MAX]);
/* The result lasts until the end of the enclosing block. */
#define PATH_WORD(path) path_word((path), (char[PATH_MAX]){0})

#endif
