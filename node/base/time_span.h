/* Formats a span of time for log lines and status texts. */
#ifndef SHOAL_TIME_SPAN_H
#define SHOAL_TIME_SPAN_H

#include <stdint.h>

#define CLOCKS_SPAN_MAX 32
/* Formats the absolute value, rounded: "41 s", "3 h", "400 days". */
void clocks_span(int64_t ms, char out[CLOCKS_SPAN_MAX]);

#endif
