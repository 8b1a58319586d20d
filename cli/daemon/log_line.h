/* An event of the log as a line: for people, or a JSON object for programs. */
#ifndef SHOAL_LOG_LINE_H
#define SHOAL_LOG_LINE_H

#include <stdbool.h>
#include <time.h>

#include "node/base/log.h"

#define LOG_LINE_SIZE (6 * LOG_MESSAGE_SIZE + 1024) /* JSON writes a control character as six */

/* Without a line end. What came from others cannot begin another line, or speak to a terminal. */
void log_line(const struct log_event *e, const struct timespec *at, bool json, char out[LOG_LINE_SIZE]);

#endif
