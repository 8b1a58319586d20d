/* Checks the digest in the row of a file against the rest of that row. */
#ifndef SHOAL_ROW_DIGEST_H
#define SHOAL_ROW_DIGEST_H

#include "node/machine/command.h"

/* Returns whether the row's digest is that of a composed file. */
bool name_row_composed(const struct name_row *row);
/* Returns whether the row's digest matches its inline bytes or its chunk list. A row with list chunks always passes,
 * because only a reader of those lists can check it. If such a row of a composed file is corrupt, it appears as an
 * ordinary file whose content does not match its digest. */
bool name_row_intact(const struct name_row *row);

#endif
