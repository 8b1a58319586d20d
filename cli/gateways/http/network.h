/* IP addresses and networks in CIDR notation. */
#ifndef SHOAL_HTTP_NETWORK_H
#define SHOAL_HTTP_NETWORK_H

#include <stdbool.h>
#include <stdint.h>

struct http_network {
    uint8_t bytes[16]; /* IPv4 is mapped into IPv6 */
    unsigned bits;
};

/* Accepts ADDRESS and ADDRESS/BITS. */
bool http_parse_network(const char *text, struct http_network *out);
/* Returns false also if the text is no address. */
bool http_network_contains(const struct http_network *network, const char *address);

#endif
