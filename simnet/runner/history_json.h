/* What the users of spaces asked and heard in a run, for checkers outside: one JSON object a line. simnet/README.md
 * describes the lines. */
#ifndef SHOAL_HISTORY_JSON_H
#define SHOAL_HISTORY_JSON_H

#include <stdio.h>

#include "simnet/judges/serial.h"
#include "simnet/judges/spaces.h"

void history_json_space(const struct judged_space *s, FILE *out);
void history_json_trades(const struct serial_op *ops, size_t count, FILE *out);

#endif
