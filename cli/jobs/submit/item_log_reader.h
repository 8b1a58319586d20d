/* Reads the log of a list (item_log.h), also after an editor has saved it or a crash has cut it short. */
#ifndef SHOAL_CLI_JOBS_ITEM_LOG_READER_H
#define SHOAL_CLI_JOBS_ITEM_LOG_READER_H

#include "cli/jobs/submit/task_list.h"

/* Removes the successful items from the list, and leaves the file as complete lines of UTF-8, to which more can be
 * appended. If `list` is NULL, it only checks that the file is a log. Prints an error and returns false if it cannot
 * tell which items have succeeded. */
bool item_log_read(const char *path, struct task_list *list);
/* Prints an error about this log, and returns false. */
bool item_log_refuse(const char *path, const char *cause);

#endif
