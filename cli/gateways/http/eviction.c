/* Ranks idle connections by the share of their address, and then by their age. */
#include "cli/gateways/http/eviction.h"

#include <stdlib.h>
#include <string.h>

static int by_address(const void *a, const void *b) {
    return strcmp(((const struct http_idler *)a)->address, ((const struct http_idler *)b)->address);
}

static int by_share_and_age(const void *a, const void *b) {
    const struct http_idler *x = a, *y = b;
    if (x->share != y->share) {
        return x->share > y->share ? -1 : 1;
    }
    return (x->idle_ms < y->idle_ms) - (x->idle_ms > y->idle_ms);
}

static void count_shares(struct http_idler *idlers, size_t count) {
    qsort(idlers, count, sizeof(idlers[0]), by_address);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && by_address(&idlers[first], &idlers[end]) == 0) {
            end++;
        }
        for (size_t i = first; i < end; i++) {
            idlers[i].share = end - first;
        }
    }
}

size_t http_choose_evictions(struct http_idler *idlers, size_t count, size_t wanted) {
    count_shares(idlers, count);
    qsort(idlers, count, sizeof(idlers[0]), by_share_and_age);
    const size_t share_max = count > 0 ? idlers[0].share : 0;
    size_t chosen = 0;
    for (size_t i = 0; i < count && chosen < wanted && 2 * idlers[i].share >= share_max; i++) {
        if (idlers[i].idle_ms >= HTTP_IDLE_MIN_MS) {
            idlers[chosen++] = idlers[i];
        }
    }
    return chosen;
}
