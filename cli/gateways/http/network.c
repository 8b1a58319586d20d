/* IP networks. An IPv4 address is held in its IPv4-mapped form (RFC 4291 §2.5.5.2). */
#include "cli/gateways/http/network.h"

#include <arpa/inet.h>
#include <string.h>

#include "cli/gateways/http/encoding.h"

bool http_parse_network(const char *text, struct http_network *out) {
    char address[INET6_ADDRSTRLEN] = "";
    size_t size = strcspn(text, "/");
    *out = (struct http_network){.bytes = {[10] = 0xff, [11] = 0xff}};
    if (size < sizeof(address)) {
        memcpy(address, text, size);
    }
    bool is_v4 = inet_pton(AF_INET, address, out->bytes + 12) == 1;
    uint64_t width = is_v4 ? 32 : 128, bits = width;
    if (!is_v4 && inet_pton(AF_INET6, address, out->bytes) != 1) {
        return false;
    }
    if (text[size] == '/' && (!http_parse_number(text + size + 1, &bits) || bits > width)) {
        return false;
    }
    out->bits = (unsigned)(128 - width + bits);
    return true;
}

bool http_network_contains(const struct http_network *network, const char *address) {
    struct http_network host;
    unsigned whole = network->bits / 8, rest = network->bits % 8;
    if (!http_parse_network(address, &host)) {
        return false;
    }
    if (memcmp(network->bytes, host.bytes, whole) != 0) {
        return false;
    }
    return rest == 0 || (network->bytes[whole] ^ host.bytes[whole]) >> (8 - rest) == 0;
}
