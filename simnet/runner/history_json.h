/*
 * Writes the history of the space workloads as JSON lines, for external checkers. simnet/README.md describes the
 * format.
 */
#ifndef SHOAL_HISTORY_JSON_H
#define SHOAL_HISTORY_JSON_H

#include <stdio.h>

#include "simnet/judges/serial.h"
#include "simnet/judges/spaces.h"

void history_json_space(const struct judged_space *s, FILE *out);
void history_json_trades(const struct serial_op *ops, size_t count, FILE *out);

#endif
