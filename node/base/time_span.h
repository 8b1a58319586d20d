/* Formats a span of time for log lines and status texts. */
#ifndef SHOAL_TIME_SPAN_H
#define SHOAL_TIME_SPAN_H

#include <stdint.h>

#define TIME_SPAN_SIZE 32
/* Formats the absolute value, rounded: "41 s", "3 h", "400 days". */
void time_span_format(int64_t ms, char out[TIME_SPAN_SIZE]);

#endif
