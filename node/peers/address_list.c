/* The list of one member's addresses, most likely first. Pure. */
#include <string.h>

#include "crypto/minmax.h"
#include "node/peers/internal.h"

unsigned address_list_find(const struct address_list *list, const char *addr) {
    unsigned i = 0;
    while (i < PEERS_ADDRS && strcmp(list->addrs[i], addr) != 0) {
        i++;
    }
    return i;
}

unsigned address_list_count(const struct address_list *list) {
    unsigned i = 0;
    while (i < PEERS_ADDRS && list->addrs[i][0] != '\0') {
        i++;
    }
    return i;
}

bool address_list_promote(struct address_list *list, const char *addr) {
    unsigned i = address_list_find(list, addr);
    if (i == 0) {
        return false;
    }
    char first[MEMBER_ADDR_SIZE] = {0};
    CHECK(strlen(addr) < sizeof(first));
    memcpy(first, addr, strlen(addr));
    i = MIN(i, PEERS_ADDRS - 1);
    memmove(list->addrs[1], list->addrs[0], i * sizeof(list->addrs[0]));
    memcpy(list->addrs[0], first, sizeof(first));
    return true;
}
