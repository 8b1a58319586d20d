/* The placeholders that an item of a job's list replaces. There is always {}, for the item itself. A template also has:
 *
 *     {.}   the item without its extension      {//}  its directory
 *     {/}   its last component                  {/.}  its last component without the extension
 *
 * In a template, a placeholder in a further pair of braces stands for its own text: {{}} gives {}. */
#ifndef SHOAL_PLACEHOLDER_H
#define SHOAL_PLACEHOLDER_H

#include <stdbool.h>

#include "node/base/buf.h"

/* Returns the first placeholder that an item replaces, or NULL. `ret_size` may be NULL. */
const char *placeholder_find(const char *pattern, bool is_template, size_t *ret_size);
/* Appends the terminated pattern with its placeholders replaced. A NULL item leaves the pattern unchanged. */
void placeholder_expand(const char *pattern, const char *item, bool is_template, struct buf *out);

#endif
