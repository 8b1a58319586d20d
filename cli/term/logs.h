/* The logs of a command that runs for long: standard error, standard output and an access log. While they are open, no
 * line that goes through this header or cli_error can block the command. Output that is the command's result must not
 * go through them, because they may drop lines.
 *
 * They belong to the thread that opens them, and to the threads that it starts with cli_thread_start. Other threads,
 * and forked processes, write directly. */
#ifndef SHOAL_LOGS_H
#define SHOAL_LOGS_H

#include <pthread.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/term/log_writer.h"

#define CLI_LOG_LINE_SIZE 8192

/* Formats a warning about a log, without a line break, for a command whose lines have a format of their own. */
typedef void cli_log_formatter(const char *message, uint64_t dropped, char out[CLI_LOG_LINE_SIZE]);

/* It has no effect if they are open. cli_run closes them; call cli_logs_close before any other end of the process. */
void cli_logs_open(void);
void cli_logs_set_formatter(cli_log_formatter *format);
/* `path` may be "-". Returns an exit code. */
int cli_logs_open_access(const char *path);
void cli_logs_reopen(void); /* for SIGHUP */
void cli_logs_close(void);

/* As pthread_create. */
int cli_thread_start(pthread_t *ret_thread, void *(*run)(void *arg), void *arg);

/* Prints and flushes one line on stdout or stderr. The format has no line break. */
void cli_print_line(FILE *standard, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The line ends with its line break. */
void cli_log_access(const char *line, size_t size);

/* For a line that needs a stream: print it, with its line break, to the result of cli_line_begin. */
struct cli_line {
    struct log_writer *writer;
    FILE *stream;
    char *text;
    size_t size;
};
FILE *cli_line_begin(struct cli_line *line, FILE *standard);
/* A stream that is no log is flushed, except for LOG_SOON. */
void cli_line_end(struct cli_line *line, enum log_urgency urgency);

#endif
