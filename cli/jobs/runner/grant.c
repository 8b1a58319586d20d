/* Gives an attempt credentials of its own, and revokes them after its end. */
#include "cli/jobs/runner/grant.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/tree/disk/safe_path.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "node/base/job_grant.h"
#include "node/system/entropy.h"

#define CLIENT_RECORD "client" /* a symbolic link, because that is written atomically */
#define CLIENT_NAME_SIZE 49
#define TICKET_LIFETIME_MS 60000
#define LIFETIME_MARGIN_MS 3600000 /* for fetching the inputs */
#define REVOKE_TIMEOUT_MS 5000

static bool write_credentials(const struct workspace *workspace, const char *text) {
    const struct job_account *account = &workspace->site->account;
    const int fd = openat(workspace->fd, LAUNCH_CREDENTIALS_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
    if (fd < 0) {
        return false;
    }

    int error;
    if (account->is_own || fchown(fd, account->uid, account->gid) == 0) {
        error = file_write(fd, (const uint8_t *)text, strlen(text), false);
    } else {
        error = errno;
    }
    close(fd);
    errno = error;
    return error == 0;
}

static bool log_in(const struct workspace *workspace, const char *ticket, char message[JOB_MESSAGE_SIZE]) {
    char text[SHOAL_CREDENTIALS_SIZE];
    struct shoal *client;
    int rc = shoal_login(ticket, SHOAL_OPTIONS(shoal_login_options, .no_store = true), &client);

    if (rc == 0) {
        rc = shoal_export_credentials(client, text, sizeof(text));
    }

    bool written = false;
    if (rc != 0) {
        (void)job_fail(message, "cannot create credentials: %s", shoal_error());
    } else if (!write_credentials(workspace, text)) {
        (void)job_fail(message, "cannot write the credentials: %s", strerror(errno));
    } else {
        written = true;
    }
    explicit_bzero(text, sizeof(text));
    shoal_close(client);
    return written;
}

/* The name is durable before the client exists, so that a later agent can revoke it. Returns false with errno. */
static bool record_client(const struct workspace *workspace, const char *name) {
    if (symlinkat(name, workspace->fd, CLIENT_RECORD) != 0) {
        return false;
    }
    if (fsync(workspace->fd) != 0) {
        return false;
    }
    return fsync(workspace->site->attempts_fd) == 0;
}

bool grant_issue(struct shoal *shoal, const struct workspace *workspace, const struct shoal_attempt *attempt,
                 const struct job_settings *settings, char message[JOB_MESSAGE_SIZE]) {
    const struct shoal_job_spec *spec = attempt->spec;
    char name[CLIENT_NAME_SIZE];
    const char *ticket;
    uint8_t unique[JOB_GRANT_RANDOM_SIZE];
    entropy_fill(unique, sizeof(unique));
    job_grant_prefix(spec->name, attempt->job_files, name);
    hex_encode(unique, sizeof(unique), name + strlen(name));
    if (!record_client(workspace, name)) {
        return job_fail(message, "cannot write to %s: %s", workspace->path, strerror(errno));
    }

    const uint64_t lifetime_ms = settings->timeout_ms ? settings->timeout_ms + spec->grace_ms + LIFETIME_MARGIN_MS : 0;
    struct shoal_op *op =
        shoal_invite(shoal, SHOAL_OPTIONS(shoal_invite_options, .lifetime_ms = TICKET_LIFETIME_MS, .client = true,
                                          .client_name = name, .prefixes = settings->grants,
                                          .prefix_count = settings->grant_count, .client_lifetime_ms = lifetime_ms));
    bool issued;
    if (shoal_invite_result(op, &ticket) == 0) {
        issued = log_in(workspace, ticket, message);
    } else {
        issued = job_fail(message, "cannot create credentials: %s", shoal_op_error(op));
    }
    shoal_op_free(op);
    return issued;
}

bool grant_revoke(struct shoal *shoal, const struct workspace *workspace) {
    char name[CLIENT_NAME_SIZE] = "";
    if (readlinkat(workspace->fd, CLIENT_RECORD, name, sizeof(name) - 1) <= 0) {
        return true;
    }
    const int rc = shoal_finish(shoal_op_set_timeout(shoal_client_revoke(shoal, name), REVOKE_TIMEOUT_MS));
    if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        site_log("warning", "cannot revoke the client %s: %s", name, shoal_error());
        return false;
    }
    (void)unlinkat(workspace->fd, LAUNCH_CREDENTIALS_NAME, 0);
    (void)unlinkat(workspace->fd, CLIENT_RECORD, 0);
    return true;
}
