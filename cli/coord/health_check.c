/* Runs one health check in a supervised process: a TCP connection, an HTTP request or a shell command. */
#include "cli/coord/health_check.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/proc/process.h"
#include "node/system/system.h"

#define TCP_SCHEME "tcp://"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-._[]:"
#define READ_SIZE 65536

bool health_split_address(const char *address, char host[HEALTH_ADDRESS_MAX], char port[HEALTH_ADDRESS_MAX]) {
    const char *colon = strrchr(address, ':');
    if (!colon) {
        return false;
    }

    size_t size = (size_t)(colon - address);
    bool bracketed = size > 2 && address[0] == '[' && address[size - 1] == ']';
    bool plain = size > 0 && !bracketed && !memchr(address, ':', size);
    char *end = NULL;
    unsigned long number = strtoul(colon + 1, &end, 10);
    if (number == 0 || number > UINT16_MAX || *end != '\0') {
        return false;
    }
    if (!bracketed && !plain) {
        return false;
    }
    if (strlen(address) >= HEALTH_ADDRESS_MAX || strpbrk(address, " \t\r\n")) {
        return false;
    }

    if (bracketed) {
        address++;
        size -= strlen("[]");
    }
    (void)snprintf(host, HEALTH_ADDRESS_MAX, "%.*s", (int)size, address);
    (void)snprintf(port, HEALTH_ADDRESS_MAX, "%lu", number);
    return true;
}

/* Returns the errno of a connection attempt that is in progress, or 0. */
static int await_connection(int fd, uint64_t now_ms, uint64_t until_ms) {
    struct pollfd writable = {.fd = fd, .events = POLLOUT};
    int error = 0;
    socklen_t size = sizeof(error);
    if (now_ms >= until_ms) {
        return ETIMEDOUT;
    }
    if (poll(&writable, 1, (int)(until_ms - now_ms)) != 1) {
        return ETIMEDOUT;
    }
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) {
        return ETIMEDOUT;
    }
    return error;
}

static int connect_once(const struct addrinfo *address, uint64_t until_ms) {
    const uint64_t now_ms = sys_boot_ms();
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return errno;
    }
    int error = 0;
    if (connect(fd, address->ai_addr, address->ai_addrlen) != 0) {
        error = errno;
    }
    if (error == EINPROGRESS) {
        error = await_connection(fd, now_ms, until_ms);
    }
    close(fd);
    return error;
}

int health_connect(const char *address, uint64_t timeout_ms, uint64_t *ret_ms) {
    const uint64_t began_ms = sys_boot_ms();
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char host[HEALTH_ADDRESS_MAX], port[HEALTH_ADDRESS_MAX];
    struct addrinfo *all = NULL;
    int error = ENXIO;
    if (health_split_address(address, host, port) && getaddrinfo(host, port, &hints, &all) == 0) {
        for (const struct addrinfo *candidate = all; candidate && error != 0; candidate = candidate->ai_next) {
            error = connect_once(candidate, began_ms + timeout_ms);
        }
        freeaddrinfo(all);
    }
    *ret_ms = sys_boot_ms() - began_ms;
    return error;
}

static bool starts_with(const char *text, const char *prefix) {
    return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

static bool is_http(const char *check) {
    return starts_with(check, "http://") || starts_with(check, "https://");
}

bool health_check_is_command(const char *check) {
    return strcasecmp(check, "tcp") != 0 && !starts_with(check, TCP_SCHEME) && !is_http(check);
}

bool health_check_validate(const char *check, char reason[HEALTH_REASON_SIZE]) {
    char host[HEALTH_ADDRESS_MAX], port[HEALTH_ADDRESS_MAX];
    if (is_http(check)) {
        return http_check_accepts(check, reason);
    }
    (void)snprintf(reason, HEALTH_REASON_SIZE,
                   "expected tcp, tcp://HOST:PORT, an http:// or https:// URL, or a shell command");
    if (starts_with(check, TCP_SCHEME)) {
        return health_split_address(check + strlen(TCP_SCHEME), host, port);
    }
    /* Anything else runs as a shell command, but it may be a mistyped URL. No command starts with SCHEME: or HOST:PORT,
     * so those are refused; the shell's command ':' is not. So is a first word such as host/path?a&b, which the shell
     * would split at the '&', and might report as a success. */
    const size_t size = strspn(check, HOST_CHARACTERS);
    const bool has_query = strcspn(check, "?") < strcspn(check, "&") && strcspn(check, "&") < strcspn(check, " \t");
    return check[0] != '\0' && !has_query && (size < 2 || !memchr(check, ':', size));
}

/* Resolving a name has no timeout, so a network check runs in a child process that can be killed. This is its main
 * function, which prints the reason for its result. */
static int check_network(void *ctx) {
    const struct health_check_params *params = ctx;
    char reason[HEALTH_REASON_SIZE];
    uint64_t took_ms;
    bool passed;

    if (is_http(params->check)) {
        passed = http_check_run(params->check, params->insecure, params->timeout_ms, reason);
    } else {
        const char *address =
            starts_with(params->check, TCP_SCHEME) ? params->check + strlen(TCP_SCHEME) : params->address;
        int error = health_connect(address, params->timeout_ms, &took_ms);
        (void)snprintf(reason, sizeof(reason), "%s", error ? strerror(error) : "connected");
        passed = error == 0;
    }
    if (dprintf(STDOUT_FILENO, "%s", reason) <= 0) {
        return EXIT_FAILURE;
    }
    return passed ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* Only the read end is non-blocking. Sets errno on failure. */
static bool open_output_pipe(int ends[2]) {
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    return fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0;
}

void health_check_start(struct health_check *h, const struct health_check_params *params) {
    struct health_check_params copy = *params;
    const uint64_t until_ms = sys_boot_ms() + params->timeout_ms;
    char shell[] = "/bin/sh", option[] = "-c";
    char *command = strdup(params->check);
    char *argv[] = {shell, option, command, NULL};
    int ends[2] = {-1, -1};
    int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    bool ready = false;
    if (command && null >= 0) {
        ready = open_output_pipe(ends);
    }

    h->is_command = health_check_is_command(params->check);
    const struct supervisor_params run = {.argv = h->is_command ? argv : NULL,
                                          .function = check_network,
                                          .ctx = &copy,
                                          .stdio = {null, ends[1], ends[1]},
                                          .deadline = {until_ms, until_ms},
                                          .background = SUPERVISOR_KILL,
                                          .confinement = params->confinement};
    h->running = false;
    if (ready) {
        h->running = supervisor_start(&h->supervisor, &run) == 0;
    }

    h->output_fd = ends[0];
    h->output_size = 0;
    if (!h->running) {
        h->passed = false;
        (void)snprintf(h->reason, sizeof(h->reason), "cannot start the check: %s", strerror(errno));
        close(ends[0]);
    }
    close(ends[1]);
    close(null);
    free(command);
}

static char printable(unsigned char byte) {
    if (isspace(byte)) {
        return ' ';
    }
    if (!isascii(byte) || !isprint(byte)) {
        return '?';
    }
    return (char)byte;
}

/* Keeps the start of the output, as printable ASCII on one line, and discards the rest. */
static void read_output(struct health_check *h) {
    unsigned char bytes[READ_SIZE];
    if (h->output_fd < 0) {
        return;
    }
    ssize_t size = read(h->output_fd, bytes, sizeof(bytes));
    for (ssize_t i = 0; i < size && h->output_size < sizeof(h->output); i++) {
        h->output[h->output_size++] = printable(bytes[i]);
    }
    if (size == 0) {
        close(h->output_fd);
        h->output_fd = -1;
    }
}

static void finish(struct health_check *h) {
    supervisor_wait(&h->supervisor);
    read_output(h);
    sys_close(h->output_fd);
    const int code = process_exit_code(h->supervisor.result.status);
    h->running = false;
    h->passed = code == 0;
    int size = h->passed && h->is_command ? 0 : (int)h->output_size;
    while (size > 0 && h->output[size - 1] == ' ') {
        size--;
    }

    if (!h->passed && h->supervisor.result.cut_short) {
        (void)snprintf(h->reason, sizeof(h->reason), "timeout");
    } else if (h->is_command || size == 0) {
        (void)snprintf(h->reason, sizeof(h->reason), "exit status %d%s%.*s", code, size ? ": " : "", size, h->output);
    } else {
        (void)snprintf(h->reason, sizeof(h->reason), "%.*s", size, h->output);
    }
}

bool health_check_poll(struct health_check *h, int interrupt_fd, int wait_ms) {
    const uint64_t until_ms = sys_boot_ms() + (uint64_t)wait_ms;
    for (uint64_t now_ms = until_ms - (uint64_t)wait_ms; now_ms <= until_ms; now_ms = sys_boot_ms()) {
        struct pollfd fds[] = {{.fd = interrupt_fd, .events = POLLIN},
                               {.fd = h->running ? h->supervisor.fd : -1, .events = POLLIN},
                               {.fd = h->running ? h->output_fd : -1, .events = POLLIN}};
        if (poll(fds, 3, (int)(until_ms - now_ms)) <= 0) {
            break;
        }
        if (fds[0].revents) {
            break;
        }
        if (fds[1].revents) {
            finish(h);
            return true;
        }
        read_output(h);
    }
    return false;
}

void health_check_cancel(struct health_check *h) {
    if (h->running) {
        supervisor_set_deadline(&h->supervisor, (struct supervisor_deadline){0});
        finish(h);
    }
}
