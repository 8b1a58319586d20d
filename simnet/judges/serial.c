#include "simnet/judges/serial.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

struct serial_event {
    uint32_t key;
    uint64_t version;
    bool reads; /* A read, which sorts after the write of the same version. */
    size_t op;
};

struct serial_edge {
    size_t from, to;
};

struct serial_graph {
    const struct serial_op *ops;
    size_t count;
    struct serial_event *events;
    size_t event_count;
    struct serial_edge *edges;
    size_t edge_count, edge_capacity;
    uint32_t *before; /* Per operation: incoming edges from operations not yet placed. */
};

static int by_version(const void *a, const void *b) {
    const struct serial_event *x = a, *y = b;
    if (x->key != y->key) {
        return x->key < y->key ? -1 : 1;
    }
    if (x->version != y->version) {
        return x->version < y->version ? -1 : 1;
    }
    return x->reads != y->reads ? (x->reads ? 1 : -1) : (x->op > y->op) - (x->op < y->op);
}

static void add_edge(struct serial_graph *g, size_t from, size_t to) {
    if (from == to) {
        return;
    }
    if (g->edge_count == g->edge_capacity) {
        g->edge_capacity = g->edge_capacity ? 2 * g->edge_capacity : 256;
        g->edges = realloc(g->edges, g->edge_capacity * sizeof(*g->edges));
        CHECK(g->edges);
    }
    g->edges[g->edge_count++] = (struct serial_edge){from, to};
    g->before[to]++;
}

/*
 * Adds the edges for one version of a key. Events [from, to) saw this version, and [before, from) saw the previous one,
 * so they come earlier. The version's writer precedes its readers. The writer is missing if its outcome is unknown.
 */
static void follow(struct serial_graph *g, size_t before, size_t from, size_t to) {
    bool made = !g->events[from].reads;
    for (size_t i = before; i < from; i++) {
        for (size_t k = from; k < (made ? from + 1 : to); k++) {
            add_edge(g, g->events[i].op, g->events[k].op);
        }
    }
    for (size_t k = from + 1; made && k < to; k++) {
        add_edge(g, g->events[from].op, g->events[k].op);
    }
}

/* Builds the dependency graph. Returns false if two transactions wrote the same version of a key. */
static bool connect_all(struct serial_graph *g, char *message, size_t message_size) {
    size_t before = 0, from = 0;
    for (size_t i = 1; i <= g->event_count; i++) {
        const struct serial_event *last = &g->events[i - 1], *e = i < g->event_count ? &g->events[i] : NULL;
        bool same_key = e && e->key == last->key;
        if (same_key && e->version == last->version) {
            if (!e->reads) {
                (void)snprintf(message, message_size, "key %" PRIu32 " got version %" PRIu64 " twice", e->key,
                               e->version);
                return false;
            }
            continue;
        }
        follow(g, before, from, i);
        before = same_key ? from : i;
        from = i;
    }
    return true;
}

/*
 * Sorts topologically. An operation can be placed when its dependencies are, and no unplaced operation returned before
 * its call. Returns g->count, or if there is a cycle, the unplaced operation that returned first.
 */
static size_t place_all(struct serial_graph *g) {
    bool *placed = calloc(g->count + 1, sizeof(*placed));
    size_t left = g->count;
    bool found = true;
    CHECK(placed);
    while (left > 0 && found) {
        uint64_t earliest_us = UINT64_MAX;
        found = false;
        for (size_t i = 0; i < g->count; i++) {
            if (!placed[i] && g->ops[i].return_us < earliest_us) {
                earliest_us = g->ops[i].return_us;
            }
        }
        for (size_t i = 0; i < g->count; i++) {
            if (placed[i] || g->before[i] > 0 || g->ops[i].call_us > earliest_us) {
                continue;
            }
            placed[i] = found = true;
            left--;
            for (size_t k = 0; k < g->edge_count; k++) {
                g->before[g->edges[k].to] -= g->edges[k].from == i;
            }
        }
    }
    size_t first = g->count;
    for (size_t i = 0; i < g->count && left > 0; i++) {
        if (!placed[i] && (first == g->count || g->ops[i].return_us < g->ops[first].return_us)) {
            first = i;
        }
    }
    free(placed);
    return first;
}

bool serial_check(const struct serial_op *ops, size_t count, char *message, size_t message_size) {
    struct serial_graph g = {.ops = ops, .count = count};
    g.events = calloc(count * SERIAL_TOUCHES_MAX + 1, sizeof(*g.events));
    g.before = calloc(count + 1, sizeof(*g.before));
    CHECK(g.events && g.before);
    for (size_t i = 0; i < count; i++) {
        CHECK(ops[i].count <= SERIAL_TOUCHES_MAX);
        for (uint32_t k = 0; k < ops[i].count; k++) {
            const struct serial_touch *t = &ops[i].touches[k];
            g.events[g.event_count++] =
                (struct serial_event){.key = t->key, .version = t->version, .reads = !t->changes, .op = i};
        }
    }
    qsort(g.events, g.event_count, sizeof(*g.events), by_version);
    bool good = connect_all(&g, message, message_size);
    size_t first = good ? place_all(&g) : count;
    if (first < count) {
        (void)snprintf(message, message_size, "the transaction that returned at %" PRIu64 " us fits no serial order",
                       ops[first].return_us);
        good = false;
    }
    free(g.events);
    free(g.edges);
    free(g.before);
    return good;
}
