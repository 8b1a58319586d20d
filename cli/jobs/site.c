#include "cli/jobs/site.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "cli/term/format.h"

#define RETRY_MS 30000
#define LOG_TEXT_SIZE 1024

int site_connect(const struct site *site, struct shoal **ret_handle) {
    const char *const dirs[] = {site->args->dir};
    return shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = dirs, .dir_count = site->args->remote ? 0 : 1,
                                    .retry_ms = RETRY_MS, .no_thread = true, .swarm = site->args->swarm,
                                    .remote = site->args->remote),
                      ret_handle);
}

bool job_fail(char message[JOB_MESSAGE_SIZE], const char *format, ...) {
    va_list list;
    va_start(list, format);
    const int size = vsnprintf(message, JOB_MESSAGE_SIZE, format, list);
    va_end(list);
    /* A cut must not leave part of a UTF-8 sequence. */
    for (size_t end = JOB_MESSAGE_SIZE - 1; size >= JOB_MESSAGE_SIZE && end > 0 && (message[end - 1] & 0x80); end--) {
        message[end - 1] = '\0';
    }
    return false;
}

void site_log(const char *level, const char *format, ...) {
    char text[LOG_TEXT_SIZE], stamp[FORMAT_TIME_MAX];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(text, sizeof(text), format, list);
    va_end(list);
    cli_sanitise(text);
    format_date(time(NULL), stamp);
    fprintf(stderr, "%s %s agent: %s\n", stamp, level, text);
}
