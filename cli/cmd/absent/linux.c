/* Replaces the code that only Linux has, within commands that every system has. */
#include <errno.h>

#include "cli/coord/registration.h"
#include "cli/proc/notify.h"
#include "cli/term/command.h"
#include "cli/tree/disk/piped_input.h"

int piped_start(struct piped *p) {
    (void)p;
    cli_error("put: --stdin-from needs Linux; write the command's output to a file, and store that");
    errno = ENOTSUP;
    return -1;
}

int piped_end(struct piped *p) {
    (void)p;
    return -1;
}

void piped_stop(struct piped *p) {
    (void)p;
}

/* No service can have been registered, and no systemd listens. */
void registration_restore_later(const char *dir) {
    (void)dir;
}

void notify(const char *state) {
    (void)state;
}

void notify_without_waiting(const char *state) {
    (void)state;
}

void notify_alive(void) {
}
