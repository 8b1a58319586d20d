/* The addresses of the interfaces that are up. */
#ifndef SHOAL_SYSTEM_WINDOWS_IFADDRS_H
#define SHOAL_SYSTEM_WINDOWS_IFADDRS_H

#include <sys/socket.h>

struct ifaddrs {
    struct ifaddrs *ifa_next;
    const char *ifa_name; /* always empty */
    unsigned ifa_flags;
    struct sockaddr *ifa_addr;
    struct sockaddr_in6 storage; /* of that address */
};

int getifaddrs(struct ifaddrs **ret_list);
void freeifaddrs(struct ifaddrs *list);

#endif
