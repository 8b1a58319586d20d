/* Health checks of service instances. Each runs in a supervised process, so a slow check never delays a renewal. */
#ifndef SHOAL_HEALTH_CHECK_H
#define SHOAL_HEALTH_CHECK_H

#include "cli/coord/http_check.h"
#include "cli/proc/supervisor.h"

#define HEALTH_ADDRESS_MAX 256
#define HEALTH_REASON_SIZE HTTP_CHECK_REASON_SIZE

struct health_check_params {
    const char *check; /* "tcp", a tcp://, http:// or https:// URL, or a shell command */
    const char *address;
    uint64_t timeout_ms;
    bool insecure;                         /* do not verify the TLS certificate */
    const struct confinement *confinement; /* or NULL */
};

struct health_check {
    struct supervisor supervisor;
    bool running;
    int output_fd; /* -1 after its end */
    char output[HEALTH_REASON_SIZE / 2];
    size_t output_size;
    bool is_command, passed;
    char reason[HEALTH_REASON_SIZE]; /* one line of ASCII about the last finished check */
};

/* Splits HOST:PORT; an IPv6 host is in brackets. Returns false if the address is invalid. */
bool health_split_address(const char *address, char host[HEALTH_ADDRESS_MAX], char port[HEALTH_ADDRESS_MAX]);
/* Returns 0 if the address accepts a connection, otherwise an errno. *ret_ms is the time that took. */
int health_connect(const char *address, uint64_t timeout_ms, uint64_t *ret_ms);
bool health_check_is_command(const char *check);
/* Returns false, with a reason, for a check that is empty, malformed, or a URL that the shell would misread. */
bool health_check_validate(const char *check, char reason[HEALTH_REASON_SIZE]);
/* If the check cannot be started, it has failed and `running` stays false. */
void health_check_start(struct health_check *h, const struct health_check_params *params);
/* Waits up to `wait_ms`, or until `interrupt_fd` is readable. Returns true if a running check has now finished. */
bool health_check_poll(struct health_check *h, int interrupt_fd, int wait_ms);
/* Kills a running check. */
void health_check_cancel(struct health_check *h);

#endif
