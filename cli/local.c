#include "cli/local.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/daemon/datadir_advice.h"
#include "cli/daemon/system_node.h"
#include "crypto/check.h"
#include "crypto/errors.h"

static int __attribute__((format(printf, 3, 4))) local_fail(struct local *l, int status, const char *format, ...) {
    va_list list;
    CHECK(status < 0);
    va_start(list, format);
    vsnprintf(l->error, sizeof(l->error), format, list);
    va_end(list);
    return status;
}

int local_broken(struct local *l) {
    return local_fail(l, ERR_PROTOCOL,
                      "unexpected response from the node; check that the node and this program are the same version");
}

static int local_connect_failed(struct local *l, const char *dir, int error) {
    bool stopped = error == ENOENT || error == ECONNREFUSED;
    if ((stopped || error == EACCES) && system_node_explain(dir, error, l->error, sizeof(l->error))) {
        return stopped ? ERR_UNREACHABLE : ERR_REFUSED;
    }
    switch (error) {
    case ENOENT:
    case ENOTDIR:
    case ECONNREFUSED:
        advice_not_running(dir, l->error, sizeof(l->error));
        return ERR_UNREACHABLE;
    case EACCES:
        return local_fail(l, ERR_REFUSED,
                          "%s: permission denied; run as the node's user, or as a member of its socket's group", dir);
    case EAGAIN:
        return local_fail(l, ERR_BUSY, "the node in %s has too many connections; retry later", dir);
    default:
        return local_fail(l, ERR_IO, "%s/" LOCAL_SOCKET ": %s", dir, strerror(error));
    }
}

int local_open(struct local *l, const char *command, const char *dir, int interrupt_fd) {
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    *l = (struct local){.command = command, .fd = -1, .interrupt_fd = interrupt_fd};
    client_side_init(&l->side);
    buf_init(&l->out, 2 * FRAME_MAX);
    _Static_assert(sizeof(sa.sun_path) == LOCAL_PATH_SIZE, "unix(7)");
    int size = snprintf(sa.sun_path, sizeof(sa.sun_path), "%s/" LOCAL_SOCKET, dir);
    if (dir[0] == '\0') {
        return local_fail(l, ERR_INVALID, "%s needs a node on this machine; use -d DIR", command);
    }
    if (size < 0 || (size_t)size >= sizeof(sa.sun_path)) {
        return local_fail(l, ERR_INVALID, "%s: the path is too long for a Unix socket; use a shorter one", dir);
    }
    l->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (l->fd < 0) {
        return local_fail(l, ERR_IO, "socket: %s", strerror(errno));
    }
    if (connect(l->fd, (const struct sockaddr *)&sa, sizeof(sa)) != 0) {
        return local_connect_failed(l, dir, errno);
    }
    return 0;
}

void local_close(struct local *l) {
    if (l->fd >= 0) {
        close(l->fd);
    }
    l->fd = -1;
    client_side_release(&l->side);
    buf_release(&l->out);
}

/* Waits until one of the events holds for the connection. */
static int local_wait(struct local *l, short events, int limit_ms, short *ret_events) {
    CHECK(l->fd >= 0);
    struct pollfd fds[] = {{.fd = l->fd, .events = events}, {.fd = l->interrupt_fd, .events = POLLIN}};
    int ready;
    do {
        ready = poll(fds, 2, limit_ms);
    } while (ready < 0 && errno == EINTR);
    if (ready < 0) {
        return local_fail(l, ERR_IO, "poll: %s", strerror(errno));
    }
    if (ready == 0) {
        return local_fail(l, ERR_TIMEOUT, "%s: timeout: the node did not respond for %g seconds; check its log",
                          l->what, limit_ms / 1000.0);
    }
    if (fds[1].revents != 0) {
        return local_fail(l, ERR_ABORTED, "interrupted");
    }
    *ret_events = fds[0].revents;
    return 0;
}

/* The command, and the name that the question begins with, if any. Blocks of a file belong to the question before. */
static void local_remember(struct local *l, const struct client_message *m) {
    const struct schema *s = client_schema(m->kind);
    struct client_text name = {.bytes = "", .size = 0};
    if (client_answer(m->kind) == CLIENT_NOTHING) {
        return;
    }
    l->silence_ms = m->kind == CLIENT_COPY || m->kind == CLIENT_COMPOSE ? LOCAL_LINE_MS : LOCAL_SILENCE_MS;
    l->silence_ms = l->patience_ms ? l->patience_ms : l->silence_ms;
    if (s->count > 0 && s->fields[0].type == FIELD_TEXT) {
        memcpy(&name, (const uint8_t *)m + s->fields[0].at, sizeof(name));
    }
    snprintf(l->what, sizeof(l->what), "%s%s%.*s", l->command, name.size > 0 ? " " : "", (int)name.size, name.bytes);
}

void local_queue(struct local *l, const struct client_message *m) {
    local_remember(l, m);
    client_ask(&l->side, m, &l->out);
}

static int send_queued(struct local *l) {
    if (l->out.error != 0) {
        return local_fail(l, l->out.error, "cannot encode the request: %s", err_text(l->out.error));
    }
    for (size_t at = 0; at < l->out.size;) {
        short events = 0;
        int rc = local_wait(l, POLLIN | POLLOUT, LOCAL_LINE_MS, &events);
        if (rc != 0) {
            return rc;
        }
        if (events & (POLLIN | POLLHUP | POLLERR)) {
            return LOCAL_ANSWERED;
        }
        ssize_t sent = send(l->fd, l->out.bytes + at, l->out.size - at, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (sent > 0) {
            at += (size_t)sent;
        } else if (errno != EAGAIN && errno != EINTR) {
            return LOCAL_ANSWERED; /* what it said before it hung up is still to be read */
        }
    }
    return 0;
}

int local_send(struct local *l, const struct client_message *m) {
    local_queue(l, m);
    int rc = send_queued(l);
    buf_clear(&l->out);
    return rc;
}

/* Some of the answer: as much as there is. */
static int local_read(struct local *l) {
    size_t size;
    uint8_t *room = client_room(&l->side, &size);
    short events = 0;
    if (!room) {
        return local_fail(l, ERR_NOMEM, "cannot read the response: %s", err_text(ERR_NOMEM));
    }
    int rc = local_wait(l, POLLIN, l->silence_ms, &events);
    if (rc != 0) {
        return rc;
    }
    ssize_t got = recv(l->fd, room, size, MSG_DONTWAIT);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
        return local_fail(l, ERR_CLOSED, "%s: the node closed the connection; check its log", l->what);
    }
    client_received(&l->side, got > 0 ? (size_t)got : 0);
    return 0;
}

int local_receive(struct local *l, struct client_message *ret_message, struct rows_reader *ret_rows) {
    int rc;
    CHECK(l->fd >= 0 && ret_message);
    while ((rc = client_next(&l->side, ret_message, ret_rows)) == ERR_NOT_FOUND) {
        rc = local_read(l);
        if (rc != 0) {
            return rc;
        }
    }
    return rc != 0 ? local_broken(l) : 0;
}

int local_refused(struct local *l, const struct client_message *m) {
    if (m->kind != CLIENT_RESULT || m->u.result.status >= 0 || !err_known(m->u.result.status)) {
        return local_broken(l);
    }
    struct client_text text = m->u.result.message;
    if (text.size == 0) {
        return local_fail(l, m->u.result.status, "%s", err_text(m->u.result.status));
    }
    return local_fail(l, m->u.result.status, "%.*s", (int)text.size, text.bytes);
}

bool local_usable(const struct local *l) {
    return l->fd >= 0 && client_is_over(&l->side);
}

int local_expect(struct local *l, enum client_kind kind, struct client_message *ret_message,
                 struct rows_reader *ret_rows) {
    int rc = local_receive(l, ret_message, ret_rows);
    if (rc != 0) {
        return rc;
    }
    bool failed = ret_message->kind == CLIENT_RESULT && ret_message->u.result.status != 0;
    if (failed || ret_message->kind != kind) {
        return local_refused(l, ret_message);
    }
    return 0;
}

int local_complain(const struct local *l, int status) {
    CHECK(status < 0);
    CHECK(l->error[0] != '\0');
    cli_error("%s", l->error);
    return cli_exit_of(status);
}

int local_call(struct local *l, const char *command, const char *dir, const struct client_message *request,
               enum client_kind kind, struct client_message *ret_message, struct rows_reader *ret_rows, int *ret_exit) {
    int rc = local_open(l, command, dir, -1);
    if (rc == 0) {
        rc = local_send(l, request);
    }
    if (rc >= 0) {
        rc = local_expect(l, kind, ret_message, ret_rows);
    }
    *ret_exit = rc != 0 ? local_complain(l, rc) : CLI_DONE;
    return rc;
}

static bool is_member(const struct client_member *row, const struct cli_member *member, uint32_t self) {
    if (member->name) {
        return row->state != MEMBER_GONE && strcmp(row->name, member->name) == 0;
    }
    return row->node == (member->number > 0 ? member->number : self);
}

int local_member(struct local *l, const struct cli_member *member, struct client_member *ret_row) {
    const struct client_message status = {.kind = CLIENT_STATUS};
    struct client_message m;
    struct rows_reader rows;
    int rc = local_send(l, &status);
    rc = rc < 0 ? rc : local_expect(l, CLIENT_STATUS_REPLY, &m, &rows);
    while (rc == 0 && (rc = rows_next(&rows, ret_row)) == 0) {
        if (is_member(ret_row, member, m.u.status_reply.self)) {
            return 0;
        }
    }
    if (rc == ERR_PROTOCOL) {
        return local_broken(l);
    }
    if (rc == ERR_NOT_FOUND && member->name) {
        return local_fail(l, rc, "%s: no node is named %s; see 'shoal status'", l->command, member->name);
    }
    return rc == ERR_NOT_FOUND ? local_fail(l, rc, "%s: the swarm has no such node: see 'shoal status'", l->command)
                               : rc;
}

int local_find(struct local *l, const struct cli_member *member, uint32_t *ret_number) {
    struct client_member row = {.node = member->number};
    int rc = member->name ? local_member(l, member, &row) : 0;
    *ret_number = row.node;
    return rc;
}

int local_change(const char *command, const char *dir, const struct cli_member *member, struct client_message *request,
                 int *ret_exit) {
    struct local l;
    struct client_message m;
    int rc = local_open(&l, command, dir, -1);
    rc = rc ? rc : local_find(&l, member, &request->u.member.node);
    rc = rc ? rc : local_send(&l, request);
    rc = rc < 0 ? rc : local_expect(&l, CLIENT_RESULT, &m, NULL);
    *ret_exit = rc != 0 ? local_complain(&l, rc) : CLI_DONE;
    local_close(&l);
    return rc;
}
