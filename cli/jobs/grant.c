#include "cli/jobs/grant.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "cli/tree/safe_path.h"
#include "crypto/check.h"

#define CLIENT_RECORD "client" /* a symbolic link, because that is written atomically */
#define CLIENT_NAME_SIZE 49
#define TICKET_LIFETIME_MS 60000
#define LIFETIME_MARGIN_MS 3600000 /* for fetching the inputs */
#define REVOKE_TIMEOUT_MS 5000

static bool write_credentials(const struct workspace *w, const char *text) {
    const struct job_account *a = &w->site->account;
    const int fd = openat(w->fd, LAUNCH_CREDENTIALS_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
    if (fd < 0) {
        return false;
    }
    const int error = a->is_own || fchown(fd, a->uid, a->gid) == 0
                          ? file_write(fd, (const uint8_t *)text, strlen(text), false)
                          : errno;
    close(fd);
    errno = error;
    return error == 0;
}

static bool log_in(const struct workspace *w, const char *ticket, char message[JOB_MESSAGE_SIZE]) {
    char text[SHOAL_CREDENTIALS_SIZE];
    struct shoal *client;
    int rc = shoal_login(ticket, SHOAL_OPTIONS(shoal_login_options, .no_store = true), &client);
    rc = rc ? rc : shoal_export_credentials(client, text, sizeof(text));
    const bool written =
        rc != 0 ? job_fail(message, "cannot create credentials: %s", shoal_error())
                : write_credentials(w, text) || job_fail(message, "cannot write the credentials: %s", strerror(errno));
    explicit_bzero(text, sizeof(text));
    shoal_close(client);
    return written;
}

bool grant_issue(struct shoal *s, const struct workspace *w, const struct shoal_job_spec *spec,
                 const struct job_settings *settings, char message[JOB_MESSAGE_SIZE]) {
    char name[CLIENT_NAME_SIZE];
    const char *ticket;
    uint64_t unique;
    CHECK(getrandom(&unique, sizeof(unique), 0) == sizeof(unique));
    (void)snprintf(name, sizeof(name), "job.%.26s.%016" PRIx64, spec->name, unique);
    if (symlinkat(name, w->fd, CLIENT_RECORD) != 0 || fsync(w->fd) != 0 || fsync(w->site->attempts_fd) != 0) {
        return job_fail(message, "cannot write to %s: %s", w->path, strerror(errno));
    }
    const uint64_t lifetime_ms = settings->timeout_ms ? settings->timeout_ms + spec->grace_ms + LIFETIME_MARGIN_MS : 0;
    struct shoal_op *op =
        shoal_invite(s, SHOAL_OPTIONS(shoal_invite_options, .lifetime_ms = TICKET_LIFETIME_MS, .client = true,
                                      .client_name = name, .prefixes = settings->grants,
                                      .prefix_count = settings->grant_count, .client_lifetime_ms = lifetime_ms));
    const bool issued = shoal_invite_result(op, &ticket) == 0
                            ? log_in(w, ticket, message)
                            : job_fail(message, "cannot create credentials: %s", shoal_op_error(op));
    shoal_op_free(op);
    return issued;
}

bool grant_revoke(struct shoal *s, const struct workspace *w) {
    char name[CLIENT_NAME_SIZE] = "";
    if (readlinkat(w->fd, CLIENT_RECORD, name, sizeof(name) - 1) <= 0) {
        return true;
    }
    const int rc = shoal_finish(shoal_op_set_timeout(shoal_client_revoke(s, name), REVOKE_TIMEOUT_MS));
    if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        site_log("warning", "cannot revoke the client %s: %s", name, shoal_error());
        return false;
    }
    (void)unlinkat(w->fd, LAUNCH_CREDENTIALS_NAME, 0);
    (void)unlinkat(w->fd, CLIENT_RECORD, 0);
    return true;
}
