/* Checks the digest in the row of a file against the rest of that row. */
#ifndef SHOAL_ROW_DIGEST_H
#define SHOAL_ROW_DIGEST_H

#include "node/machine/command.h"

/* Is the row's digest that of a composed file? */
bool name_row_composed(const struct name_row *row);
/* Is the row's digest that of its bytes, or of its list of chunks? Of lists of lists only who reads them can tell: what
 * is no longer the row of a composed file passes for that of another, whose content differs from its digest. */
bool name_row_intact(const struct name_row *row);

#endif
