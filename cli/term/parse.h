/* Parses typed values: sizes, durations, numbers and versions. Every function returns 0 or ERR_INVALID, and leaves
 * its output untouched on failure. The text must hold only the value. Sizes and durations may have a decimal
 * fraction, white space around numbers and units, and units in either case or as words. */
#ifndef SHOAL_PARSE_H
#define SHOAL_PARSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VERSION_SIZE 16

/* "4096", "500MB" (powers of 1000), "10 GiB" or "1.5g" (powers of 1024), rounded down to whole bytes. A fraction
 * of a byte, such as "0.5", is refused. */
int parse_size(const char *text, uint64_t *ret_bytes);
/* A size, optionally followed by "/s". */
int parse_rate(const char *text, uint64_t *ret_bytes_per_second);
/* "30s", "90min", "1.5h", "30 days", or a sum such as "1h30m". A month has 30 days and a year 365. A number without
 * a unit is refused, and so is the ambiguous unit "M". */
int parse_duration(const char *text, uint64_t *ret_ms);
/* A decimal number from least to most. */
int parse_count(const char *text, uint64_t least, uint64_t most, uint64_t *ret_count);
/* "yes", "y", "on", "true" or "1", or the opposites of these, in either case. */
int parse_switch(const char *text, bool *ret_is_on);
/* 32 hex digits, as `shoal stat` shows them. */
int parse_version(const char *text, uint8_t ret_version[VERSION_SIZE]);
/* The last component of a path; ERR_INVALID if it is empty, "." or "..". */
int parse_base_name(const char *path, const char **ret_base);

#endif
