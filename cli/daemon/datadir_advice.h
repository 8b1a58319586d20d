/* Why a directory is not started, founded in or found, and what can be done: one line each, for a person. */
#ifndef SHOAL_ADVICE_H
#define SHOAL_ADVICE_H

#include <stddef.h>

#include "node/runtime/parts.h"

/* A verdict that refuses; nothing was changed. */
void advice_refused(const struct parts *seen, enum parts_verdict verdict, const char *dir, char *out, size_t size);
/* A command that finds no node to talk to. */
void advice_not_running(const char *dir, char *out, size_t size);

#endif
