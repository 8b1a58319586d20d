/* The meaning of statuses, and each thread's last error message. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "cli/lib/internal.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "node/system/libc.h"

#define SAME_ERROR(name) ((int)SHOAL_ERR_##name == (int)ERR_##name)
_Static_assert(SAME_ERROR(INVALID) && SAME_ERROR(NOMEM) && SAME_ERROR(IO) && SAME_ERROR(NOT_FOUND) &&
                   SAME_ERROR(EXISTS) && SAME_ERROR(PRECONDITION) && SAME_ERROR(UNAVAILABLE) && SAME_ERROR(BUSY) &&
                   SAME_ERROR(TOO_LARGE) && SAME_ERROR(TIMEOUT) && SAME_ERROR(CLOSED) && SAME_ERROR(AUTH) &&
                   SAME_ERROR(REFUSED) && SAME_ERROR(EXPIRED) && SAME_ERROR(USED_UP) && SAME_ERROR(CORRUPT) &&
                   SAME_ERROR(NO_SPACE) && SAME_ERROR(ABORTED) && SAME_ERROR(PROTOCOL) && SAME_ERROR(IN_USE) &&
                   SAME_ERROR(VERSION) && SAME_ERROR(UNREACHABLE) && SAME_ERROR(STALE) && SAME_ERROR(FULL) &&
                   SAME_ERROR(UNSURE) && SAME_ERROR(DENIED) && SAME_ERROR(LOCKED) && SAME_ERROR(NO_BUCKET) &&
                   SAME_ERROR(LAYOUT) && SAME_ERROR(ENCRYPTED),
               "the public errors are those of crypto/errors.h");

static const struct {
    const char *name, *text;
} progress[] = {[SHOAL_PENDING] = {"PENDING", "still in progress"},
                [SHOAL_DONE] = {"DONE", "no more results"},
                [SHOAL_REWIND] = {"REWIND", "the content must be written again"}};

const char *shoal_status_text(int status) {
    if (status >= SHOAL_PENDING && status <= SHOAL_REWIND) {
        return progress[status].text;
    }
    return err_text(status);
}

const char *shoal_status_name(int status) {
    if (status >= SHOAL_PENDING && status <= SHOAL_REWIND) {
        return progress[status].name;
    }
    return err_name(status);
}

bool shoal_status_is_transient(int status) {
    return client_is_node_failure(status);
}

static _Thread_local char thread_error[CLIENT_ERROR_MAX];

int lib_set_error(int status, const char *format, ...) {
    va_list list;
    va_start(list, format);
    (void)vsnprintf(thread_error, sizeof(thread_error), format, list);
    va_end(list);
    return status;
}

const char *shoal_error(void) {
    return thread_error;
}

int lib_file_failed(const char *action, const char *path) {
    char cause[128];
    int error = errno;
    return lib_set_error(error == ENOSPC ? ERR_NO_SPACE : ERR_IO, "cannot %s %s: %s", action, path,
                         sys_error_text(error, cause, sizeof(cause)));
}
