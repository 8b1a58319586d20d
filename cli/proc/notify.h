/* Reports the service's state to systemd with the protocol of sd_notify(3), without libsystemd. */
#ifndef SHOAL_NOTIFY_H
#define SHOAL_NOTIFY_H

#define NOTIFY_FILES_DELETED "ERRNO=2" /* ENOENT */
#define NOTIFY_STATUS "STATUS="
#define NOTIFY_STATE_SIZE 1024

/*
 * Sends a state such as "READY=1" to the socket in $NOTIFY_SOCKET, if that is set. Errors are ignored, because a
 * missing listener must not fail the service.
 */
void notify(const char *state);
/* The same for a state that is sent periodically. It is dropped if the listener is busy. */
void notify_without_waiting(const char *state);
/* Sends "WATCHDOG=1" if $WATCHDOG_USEC requests it. It never waits for the listener. */
void notify_alive(void);

#endif
