/* One-line messages that explain why a data directory cannot be used, and give the remedy. */
#ifndef SHOAL_ADVICE_H
#define SHOAL_ADVICE_H

#include <stddef.h>

#include "node/runtime/parts.h"

/* For a verdict that refuses the directory, which is left unchanged. */
void advice_refused(const struct parts *seen, enum parts_verdict verdict, const char *dir, char *out, size_t size);
/* For a command that finds no running node. */
void advice_not_running(const char *dir, char *out, size_t size);

#endif
