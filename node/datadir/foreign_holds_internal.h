/* Finds the files of a node that another program holds, as a backup program or a virus scanner can on Windows. */
#ifndef SHOAL_FOREIGN_HOLDS_INTERNAL_H
#define SHOAL_FOREIGN_HOLDS_INTERNAL_H

#include <limits.h>
#include <stdbool.h>

/* Waits some seconds until the stores' files are free. Otherwise, it writes the path of a held one and returns false.
 */
bool foreign_holds_await(const char *dir, char ret_held[PATH_MAX]);

#endif
