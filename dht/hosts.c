/* Groups the serving nodes by host, and computes the limit of replicas per host. */
#include "dht/hosts_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

static int by_host_then_number(const void *a, const void *b) {
    const struct share_node *x = a, *y = b;
    if (x->is_part_time != y->is_part_time) {
        return x->is_part_time ? 1 : -1;
    }
    int host = x->is_part_time ? 0 : strcmp(x->row->host, y->row->host);
    if (host != 0) {
        return host;
    }
    return (x->row->node > y->row->node) - (x->row->node < y->row->node);
}

/* Part-time nodes may all be away at once, like the nodes of one machine. */
static bool share_host(const struct share_node *x, const struct share_node *y) {
    if (x->is_part_time || y->is_part_time) {
        return x->is_part_time && y->is_part_time;
    }
    return members_share_host(x->row, y->row);
}

unsigned hosts_limit(const struct shares *s, uint32_t node) {
    return s->nodes[node].is_part_time ? s->part_time_limit : s->host_limit;
}

/* The number of nodes of the host that begins at `first`. */
static uint32_t host_size(const struct shares *s, uint32_t first) {
    uint32_t end = first + 1;
    while (end < s->node_count && share_host(&s->nodes[first], &s->nodes[end])) {
        end++;
    }
    return end - first;
}

/* The number of replicas of one arc that fit on all hosts together. */
static uint32_t count_slots(const struct shares *s) {
    uint32_t slots = 0;
    for (uint32_t first = 0, size; first < s->node_count; first += size) {
        size = host_size(s, first);
        const unsigned limit = hosts_limit(s, first);
        slots += MIN(size, limit);
    }
    return slots;
}

/* A host that could exceed the limit counts in one zone, that of its oldest node. Hosts then nest in zones, which the
 * choice of lists relies on (apportion.c). The nodes of any other host keep their own zones. */
void hosts_assign(struct shares *s, unsigned replicas) {
    CHECK(replicas > 0 && replicas <= s->node_count);
    qsort(s->nodes, s->node_count, sizeof(s->nodes[0]), by_host_then_number);
    s->host_limit = 1;
    while (count_slots(s) < replicas) {
        s->host_limit++;
    }

    CHECK(s->host_limit <= replicas);
    s->host_count = 0;
    for (uint32_t first = 0, size; first < s->node_count; first += size) {
        size = host_size(s, first);
        bool limited = size > hosts_limit(s, first) && hosts_limit(s, first) < replicas;
        for (uint32_t i = first; i < first + size; i++) {
            s->nodes[i].host = s->host_count;
            s->nodes[i].zone_name = s->nodes[limited ? first : i].row->zone;
        }
        s->host_count++;
    }
}
