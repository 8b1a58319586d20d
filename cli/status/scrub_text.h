/* Prints a node's scrub progress, for `status` and `scrub`. */
#ifndef SHOAL_SCRUB_TEXT_H
#define SHOAL_SCRUB_TEXT_H

#include <stdio.h>

#include "cli/lib/shoal.h"

/* One line, without an indent: "node 1: 42 % of a pass, ...". */
void scrubbed_print_text(FILE *out, const struct shoal_node *m);
/* An object, or null while the node is not alive. */
void scrubbed_print_json(FILE *out, const struct shoal_node *m);

#endif
