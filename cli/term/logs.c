/* Gives each output one writer, and reports the troubles of all on standard error. */
#include "cli/term/logs.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "crypto/check.h"

#define MESSAGE_SIZE 512

enum log_role { ERRORS, OUTPUT, ACCESS, ROLES };

struct cli_logs {
    pid_t pid;
    struct cli_logs *inherited; /* through fork */
    cli_log_formatter *format;
    struct log_writer *of[ROLES]; /* Several may be one of an earlier role. */
    struct owned_log {
        struct cli_logs *logs;
        struct log_writer *writer; /* or NULL */
        const char *title;
    } owned[ROLES];
};

static _Thread_local struct cli_logs *of_thread;

static struct cli_logs *current(void) {
    return of_thread && of_thread->pid == getpid() ? of_thread : NULL;
}

/* ---- troubles ---------------------------------------------------------------------------------------------------- */

static void format_warning(const char *message, uint64_t dropped, char out[CLI_LOG_LINE_SIZE]) {
    (void)dropped;
    (void)snprintf(out, CLI_LOG_LINE_SIZE, "shoal: warning: %s", message);
}

static void describe(const char *title, const struct log_trouble *trouble, char out[MESSAGE_SIZE]) {
    if (trouble->error != 0) {
        (void)snprintf(out, MESSAGE_SIZE, "cannot write %s: %s; up to %zu MiB of lines wait in memory", title,
                       strerror(trouble->error), LOG_QUEUE_BYTES >> 20);
    } else if (trouble->reopen_error != 0) {
        (void)snprintf(out, MESSAGE_SIZE, "cannot reopen %s: %s; the lines go to the old file", title,
                       strerror(trouble->reopen_error));
    } else if (trouble->dropped > 0) {
        (void)snprintf(out, MESSAGE_SIZE, "%" PRIu64 " lines of %s were dropped, because it was blocked or full",
                       trouble->dropped, title);
    } else {
        (void)snprintf(out, MESSAGE_SIZE, "dropping lines of %s; check its reader or its disk", title);
    }
}

/* Standard error has no place for a warning while its own queue is full. */
static void report(void *ctx, const struct log_trouble *trouble) {
    const struct owned_log *log = ctx;
    struct log_writer *errors = log->logs->of[ERRORS];
    char message[MESSAGE_SIZE], line[CLI_LOG_LINE_SIZE];
    const bool is_full = trouble->error == 0 && trouble->reopen_error == 0 && trouble->dropped == 0;
    if (log == &log->logs->owned[ERRORS] && is_full) {
        return;
    }
    describe(log->title, trouble, message);
    log->logs->format(message, trouble->dropped, line);
    const size_t size = strlen(line);
    line[size] = '\n';
    log_writer_add(errors, line, size + 1, LOG_SOON);
}

/* ---- opening and closing ----------------------------------------------------------------------------------------- */

static void open_writer(struct cli_logs *logs, enum log_role role, const char *title, struct log_writer_params params) {
    struct owned_log *log = &logs->owned[role];
    CHECK(!logs->of[role]);
    params.report = report;
    params.ctx = log;
    *log = (struct owned_log){.logs = logs, .writer = log_writer_open(&params), .title = title};
    logs->of[role] = log->writer;
}

void cli_logs_open(void) {
    if (current()) {
        return;
    }
    struct cli_logs *logs = malloc(sizeof(*logs));
    CHECK(logs);
    *logs = (struct cli_logs){.pid = getpid(), .inherited = of_thread, .format = format_warning};
    (void)fflush(stdout);
    const bool is_shared = log_is_same_output(STDOUT_FILENO, STDERR_FILENO);
    open_writer(logs, ERRORS, "this log",
                (struct log_writer_params){.fd = STDERR_FILENO, .twin_fd = is_shared ? STDOUT_FILENO : 0});
    if (is_shared) {
        logs->of[OUTPUT] = logs->of[ERRORS];
    } else {
        open_writer(logs, OUTPUT, "standard output", (struct log_writer_params){.fd = STDOUT_FILENO});
    }
    of_thread = logs;
}

void cli_logs_set_formatter(cli_log_formatter *format) {
    struct cli_logs *logs = current();
    CHECK(logs);
    logs->format = format;
}

int cli_logs_open_access(const char *path) {
    struct cli_logs *logs = current();
    CHECK(logs);
    if (strcmp(path, "-") == 0) {
        logs->of[ACCESS] = logs->of[OUTPUT];
        return CLI_DONE;
    }
    const int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0660); /* It names private files. */
    if (fd < 0) {
        cli_error("cannot open the access log %s: %s", path, strerror(errno));
        return CLI_FAILED;
    }

    if (log_is_same_output(fd, STDOUT_FILENO)) {
        logs->of[ACCESS] = logs->of[OUTPUT];
    } else if (log_is_same_output(fd, STDERR_FILENO)) {
        logs->of[ACCESS] = logs->of[ERRORS];
    } else {
        open_writer(logs, ACCESS, "the access log", (struct log_writer_params){.fd = fd, .path = path});
        return CLI_DONE; /* The descriptor lasts as long as the process. */
    }
    close(fd);
    return CLI_DONE;
}

void cli_logs_reopen(void) {
    const struct cli_logs *logs = current();
    for (int role = 0; logs && role < ROLES; role++) {
        if (logs->owned[role].writer) {
            log_writer_reopen(logs->owned[role].writer);
        }
    }
}

void cli_logs_close(void) {
    struct cli_logs *logs = current();
    if (!logs) {
        return;
    }
    for (int role = ROLES - 1; role >= 0; role--) {
        struct owned_log *log = &logs->owned[role];
        if (!log->writer) {
            continue;
        }
        const struct log_trouble gap = {.dropped = log_writer_close(log->writer)};
        if (gap.dropped > 0 && role != ERRORS) {
            report(log, &gap);
        }
    }
    of_thread = logs->inherited;
    free(logs);
}

/* ---- threads ----------------------------------------------------------------------------------------------------- */

struct thread_start {
    struct cli_logs *logs;
    void *(*run)(void *arg);
    void *arg;
};

static void *run_with_logs(void *arg) {
    const struct thread_start start = *(struct thread_start *)arg;
    free(arg);
    of_thread = start.logs;
    return start.run(start.arg);
}

int cli_thread_start(pthread_t *ret_thread, void *(*run)(void *arg), void *arg) {
    struct thread_start *start = malloc(sizeof(*start));
    if (!start) {
        return ENOMEM;
    }
    *start = (struct thread_start){of_thread, run, arg};
    const int error = pthread_create(ret_thread, NULL, run_with_logs, start);
    if (error != 0) {
        free(start);
    }
    return error;
}

/* ---- lines ------------------------------------------------------------------------------------------------------- */

static struct log_writer *writer_of(const FILE *standard) {
    const struct cli_logs *logs = current();
    if (!logs || (standard != stdout && standard != stderr)) {
        return NULL;
    }
    return logs->of[standard == stderr ? ERRORS : OUTPUT];
}

void cli_print_line(FILE *standard, const char *format, ...) {
    char line[CLI_LOG_LINE_SIZE];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(line, sizeof(line), format, list);
    va_end(list);
    const size_t size = strlen(line);
    line[size] = '\n';

    struct log_writer *writer = writer_of(standard);
    if (writer) {
        log_writer_add(writer, line, size + 1, standard == stdout ? LOG_FIRST : LOG_NOW);
        return;
    }
    (void)fflush(stdout);
    (void)fwrite(line, 1, size + 1, standard);
    (void)fflush(standard);
}

void cli_log_access(const char *line, size_t size) {
    CHECK(of_thread && of_thread->of[ACCESS]);
    log_writer_add(of_thread->of[ACCESS], line, size, LOG_SOON);
}

FILE *cli_line_begin(struct cli_line *line, FILE *standard) {
    *line = (struct cli_line){.writer = writer_of(standard), .stream = standard};
    if (line->writer) {
        line->stream = open_memstream(&line->text, &line->size);
        CHECK(line->stream);
    }
    return line->stream;
}

void cli_line_end(struct cli_line *line, enum log_urgency urgency) {
    if (line->writer) {
        CHECK(fclose(line->stream) == 0);
        log_writer_add(line->writer, line->text, line->size, urgency);
        free(line->text);
    } else if (urgency != LOG_SOON) {
        (void)fflush(line->stream);
    }
}
