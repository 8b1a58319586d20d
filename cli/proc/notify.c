/* Sends a state to the service manager, with the protocol of sd_notify(3). */
#include "cli/proc/notify.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "crypto/check.h"

static void send_state(const char *state, int flags) {
    CHECK(state);
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (!path) {
        return;
    }
    if ((path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof(address.sun_path)) {
        return;
    }

    size_t size = strlen(path);
    memcpy(address.sun_path, path, size);
    if (path[0] == '@') {
        address.sun_path[0] = '\0'; /* an abstract name, unix(7), which has a length and no terminator */
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return;
    }

    socklen_t address_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
    while (sendto(fd, state, strlen(state), MSG_NOSIGNAL | flags, (const struct sockaddr *)&address, address_size) <
           0) {
        if (errno != EINTR) {
            break;
        }
    }
    close(fd);
}

void notify(const char *state) {
    send_state(state, 0);
}

void notify_without_waiting(const char *state) {
    send_state(state, MSG_DONTWAIT);
}

void notify_alive(void) {
    if (getenv("WATCHDOG_USEC")) {
        send_state("WATCHDOG=1", MSG_DONTWAIT);
    }
}
