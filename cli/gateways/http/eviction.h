/* Chooses the idle connections that a full server closes for clients that wait. Pure. */
#ifndef SHOAL_HTTP_EVICTION_H
#define SHOAL_HTTP_EVICTION_H

#include <stddef.h>
#include <stdint.h>

#define HTTP_IDLE_MIN_MS 1000 /* a connection has this long for its handshake and its next request */

struct http_idler {
    void *connection;
    const char *address;
    uint64_t idle_ms;
    size_t share; /* set by http_choose_evictions: the number of idlers with this address */
};

/* Moves at most `wanted` idlers to the front, and returns their number. The address with the largest share loses its
 * oldest ones first. An address with less than half of that share loses none. */
size_t http_choose_evictions(struct http_idler *idlers, size_t count, size_t wanted);

#endif
