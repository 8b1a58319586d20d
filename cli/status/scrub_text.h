/* Prints a node's scrub progress, for `status` and `scrub`. */
#ifndef SHOAL_SCRUB_TEXT_H
#define SHOAL_SCRUB_TEXT_H

#include <stdio.h>

#include "cli/lib/shoal.h"
#include "cli/term/json.h"

/* One line, without an indent: "node 1: 42 % of a pass, ...". */
void scrubbed_print_text(FILE *out, const struct shoal_node *node);
/* The member "scrub": an object, or null while the node is unreachable. */
void scrubbed_print_json(struct json_writer *w, const struct shoal_node *node);

#endif
