/* The connection, the check for free space and the log that an agent and its runners have in common. */
#include "cli/jobs/runner/site.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <time.h>

#include "cli/term/format.h"
#include "cli/term/logs.h"

#define RETRY_MS 30000
#define FREE_BYTES_MIN ((uint64_t)1 << 20)
#define FREE_FILES_MIN 32
#define LOG_TEXT_SIZE 1024

int site_connect(const struct site *site, struct shoal **ret_handle) {
    return shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = &site->node_dir, .dir_count = site->node_dir ? 1 : 0,
                                    .retry_ms = RETRY_MS, .no_thread = true, .swarm = site->login,
                                    .remote = !site->node_dir),
                      ret_handle);
}

/* The space that is reserved for root does not count. A file system without limits reports totals of 0. */
bool site_has_space(const struct site *site, char message[JOB_MESSAGE_SIZE]) {
    struct statvfs fs;
    if (fstatvfs(site->attempts_fd, &fs) != 0) {
        return job_fail(message, "cannot use %.150s: %s", site->dir, strerror(errno));
    }
    if (fs.f_flag & ST_RDONLY) {
        return job_fail(message, "the disk of %.150s is read-only", site->dir);
    }
    const bool lacks_bytes = fs.f_blocks > 0 && fs.f_bavail * fs.f_frsize < FREE_BYTES_MIN;
    const bool lacks_files = fs.f_files > 0 && fs.f_favail < FREE_FILES_MIN;
    if (lacks_bytes || lacks_files) {
        return job_fail(message, "the disk of %.150s is full", site->dir);
    }
    return true;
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
    cli_print_line(stderr, "%s %s agent: %s", stamp, level, text);
}
