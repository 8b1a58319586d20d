/* Measures how similar a typed word is to a known one. Pure. */
#ifndef SHOAL_SPELLING_H
#define SHOAL_SPELLING_H

#include <stddef.h>

/* Counts the bytes to insert, delete, replace or swap with a neighbour: the optimal string alignment distance. It
 * ignores the case of ASCII letters. Words that differ over a long stretch give SIZE_MAX. */
size_t spelling_distance(const char *typed, size_t typed_size, const char *known, size_t known_size);

#endif
