/* Limits the content that is on its way to a remote node, so that other requests do not queue behind it in a socket
 * or a router. A PING follows each frame, and its PONG shows the delay. As in LEDBAT (RFC 6817), the window keeps that
 * delay a little above the least one. */
#ifndef SHOAL_CLIENT_PACER_INTERNAL_H
#define SHOAL_CLIENT_PACER_INTERNAL_H

#include <stddef.h>
#include <stdint.h>

#define PACER_FRAMES_MAX 128

struct paced_frame {
    uint64_t sent_ms;
    uint32_t size, in_flight; /* the second includes the frames before it */
};

struct client_pacer {
    struct paced_frame frames[PACER_FRAMES_MAX]; /* a ring */
    uint64_t sent, acknowledged;                 /* count the frames */
    uint32_t in_flight;
    uint64_t window;
    uint64_t least_ms; /* of a round trip */
};

void client_pacer_init(struct client_pacer *pacer);
size_t client_pacer_allowance(const struct client_pacer *pacer); /* for the next frame; 0 until a PONG */
uint64_t client_pacer_sent(struct client_pacer *pacer, size_t size, uint64_t now_ms); /* returns the PING's id */
void client_pacer_acknowledge(struct client_pacer *pacer, uint64_t id, uint64_t now_ms);
/* How many of the waiting bytes to encrypt at once. The node reads only whole records, so a window that was one record
 * would leave the link idle until its PONGs. */
size_t client_pacer_batch(const struct client_pacer *pacer, size_t waiting);

#endif
