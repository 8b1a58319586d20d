/* The syntax of an ignore file. A line means what it means to git, or is a mistake; gitignore(5). The only addition is
 * the line ":junk". Pure. */
#ifndef SHOAL_IGNORE_LINES_H
#define SHOAL_IGNORE_LINES_H

#include "cli/tree/list/filter_file.h"

#define IGNORE_PATTERNS_MAX 1000 /* Each costs time for every path, on every machine. */

struct ignore_syntax {
    bool is_shared; /* It may have IGNORE_PATTERNS_MAX lines with a pattern. */
    bool is_top;    /* Its directory is the whole tree. */
};

/* Adds the rules of a TEXT_LINES text, which it cuts up, to an empty filter. Returns false with the line and the cause
 * of the first mistake. The filter then still ignores the paths that the lines probably mean. */
bool ignore_lines_compile(char *text, struct ignore_syntax syntax, struct filter *out,
                          struct filter_file_error *ret_error);
/* Returns a line without its end, from malloc, that ignores this path. It has a '?' for a byte that no line can have.
 */
char *ignore_lines_quote(const char *path);

#endif
