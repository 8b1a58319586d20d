#include "node/base/address_text.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/prefix.h"

#define DIGITS "0123456789"
#define NUMERIC_SIZE_MAX 54 /* INET6_ADDRSTRLEN, brackets and a port */

static bool is_v4(const char *addr) {
    const size_t host_size = strspn(addr, DIGITS ".");
    return host_size > 0 && addr[host_size] == ':';
}

static bool is_v6(const char *addr) {
    return addr[0] == '[' && starts_with(addr + 1 + strspn(addr + 1, DIGITS "abcdefABCDEF:."), "]:");
}

/* The first 16 bits of an IPv4 address. */
static unsigned long v4_prefix(const char *addr) {
    char *dot;
    const unsigned long first = strtoul(addr, &dot, 10);
    return first << 8 | strtoul(dot + 1, NULL, 10);
}

bool address_is_numeric(const char *addr) {
    if (strlen(addr) > NUMERIC_SIZE_MAX || (!is_v4(addr) && !is_v6(addr))) {
        return false;
    }
    const char *port = strchr(is_v4(addr) ? addr : strchr(addr, ']'), ':') + 1;
    return port[0] != '\0' && port[strspn(port, DIGITS)] == '\0';
}

bool address_is_loopback(const char *addr) {
    return is_v4(addr) ? starts_with(addr, "127.") : starts_with(addr, "[::1]");
}

bool address_is_private(const char *addr) {
    static const struct {
        bool v6;
        unsigned long first, last; /* of the first 16 bits */
    } ranges[] = {{false, 0x0a00, 0x0aff}, {false, 0x6440, 0x647f}, {false, 0xa9fe, 0xa9fe}, {false, 0xac10, 0xac1f},
                  {false, 0xc0a8, 0xc0a8}, {true, 0xfc00, 0xfdff},  {true, 0xfe80, 0xfebf}};
    if (!address_is_numeric(addr)) {
        return false;
    }
    const unsigned long prefix = is_v6(addr) ? strtoul(addr + 1, NULL, 16) : v4_prefix(addr);
    for (size_t i = 0; i < COUNT_OF(ranges); i++) {
        if (ranges[i].v6 == is_v6(addr) && prefix >= ranges[i].first && prefix <= ranges[i].last) {
            return true;
        }
    }
    return false;
}

bool address_is_public(const char *addr) {
    return address_is_numeric(addr) && !address_is_loopback(addr) && !address_is_private(addr);
}
