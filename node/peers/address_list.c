/* The list of one member's addresses, most likely first. Pure. */
#include <string.h>

#include "node/peers/internal.h"

unsigned address_list_find(const struct address_list *w, const char *addr) {
    unsigned i = 0;
    while (i < PEERS_ADDRS && strcmp(w->addrs[i], addr) != 0) {
        i++;
    }
    return i;
}

bool address_list_promote(struct address_list *w, const char *addr) {
    unsigned i = address_list_find(w, addr);
    if (i == 0) {
        return false;
    }
    char first[MEMBER_ADDR_SIZE] = {0};
    CHECK(strlen(addr) < sizeof(first));
    memcpy(first, addr, strlen(addr));
    i = i < PEERS_ADDRS ? i : PEERS_ADDRS - 1;
    memmove(w->addrs[1], w->addrs[0], i * sizeof(w->addrs[0]));
    memcpy(w->addrs[0], first, sizeof(first));
    return true;
}
