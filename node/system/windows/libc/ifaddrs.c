/* Converts libuv's list of addresses. */
#include <ifaddrs.h>
#include <stdlib.h>
#include <uv.h>

#include "node/system/windows/libc/files_internal.h"

int getifaddrs(struct ifaddrs **ret_list) {
    uv_interface_address_t *all;
    int count;
    if (uv_interface_addresses(&all, &count) != 0) {
        return windows_refuse(EIO);
    }
    struct ifaddrs *list = calloc((size_t)count + 1, sizeof(*list));
    for (int i = 0; list && i < count; i++) {
        list[i] = (struct ifaddrs){.ifa_next = i + 1 < count ? &list[i + 1] : NULL,
                                   .ifa_name = "",
                                   .ifa_flags = IFF_UP | (all[i].is_internal ? IFF_LOOPBACK : 0),
                                   .ifa_addr = (struct sockaddr *)&list[i].storage,
                                   .storage = all[i].address.address6};
    }
    uv_free_interface_addresses(all, count);
    *ret_list = list;
    return list ? 0 : -1;
}

void freeifaddrs(struct ifaddrs *list) {
    free(list);
}
