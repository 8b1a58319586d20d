/* Formats a log event as a line of text or as a JSON object. */
#ifndef SHOAL_LOG_LINE_H
#define SHOAL_LOG_LINE_H

#include <stdbool.h>
#include <time.h>

#include "node/base/log.h"

#define LOG_LINE_SIZE (6 * LOG_MESSAGE_SIZE + 1024) /* JSON escapes a control character as six bytes */

/* Adds no newline. Text from peers or clients cannot start a new line or send terminal control sequences. */
void log_line(const struct log_event *e, const struct timespec *at, bool json, char out[LOG_LINE_SIZE]);

#endif
