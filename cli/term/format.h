/* Formats sizes, times, names and JSON for output. */
#ifndef SHOAL_FORMAT_H
#define SHOAL_FORMAT_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define FORMAT_SIZE_MAX 16
#define FORMAT_TIME_MAX 32
#define FORMAT_DURATION_MAX 48

/* "17 B", "1.5 GiB" */
void format_size(uint64_t bytes, char out[FORMAT_SIZE_MAX]);
/* RFC 3339 in UTC, with whole seconds: "2026-01-31T12:00:00Z". A time that is out of range gives "-". */
void format_time(uint64_t ms_since_1970, char out[FORMAT_TIME_MAX]);
void format_date(int64_t seconds_since_1970, char out[FORMAT_TIME_MAX]); /* also for times before 1970 */
/* "30d", "1h30m", in the syntax of parse_duration, rounded down to whole seconds. */
void format_duration(uint64_t ms, char out[FORMAT_DURATION_MAX]);
void format_rough_duration(uint64_t ms, char out[FORMAT_DURATION_MAX]); /* the same with at most two units */
/*
 * If the UTF-8 text starts with a hidden character, returns its size, and otherwise 0. A hidden character is invisible
 * or changes the text direction, so it can make one name look like another.
 */
size_t format_hidden(const char *text, size_t size);
/* Prints a user's text as part of one line. ASCII control characters other than tab are always written as \uXXXX, so
 * that the text cannot forge a line of a listing. On a terminal, all hidden characters are written that way. */
void format_name(FILE *out, const char *text, size_t size);
/* Prints a line of a dry run on standard output: the action and the name. */
void format_planned(const char *verb, const char *name);
/* Prints UTF-8 text as a quoted JSON string (RFC 8259 §7), with hidden characters escaped. */
void format_json(FILE *out, const char *text, size_t size);

#endif
