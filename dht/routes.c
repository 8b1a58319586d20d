/* The cache of routes, with one entry for each group; see routes.h. */
#include "dht/routes.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"

struct routes {
    uint32_t groups;
    struct route of[];
};

int routes_new(uint32_t groups, struct routes **ret_routes) {
    CHECK(groups > 0);
    CHECK(ret_routes);
    struct routes *r = calloc(1, sizeof(*r) + (size_t)groups * sizeof(r->of[0]));
    if (!r) {
        return ERR_NOMEM;
    }
    r->groups = groups;
    *ret_routes = r;
    return 0;
}

void routes_free(struct routes *r) {
    free(r);
}

const struct route *routes_get(const struct routes *r, uint32_t group) {
    CHECK(r);
    CHECK(group < r->groups);
    return &r->of[group];
}

static bool route_names(const struct route *route, uint32_t node) {
    CHECK(route->count <= ROUTE_NODES_MAX);
    for (unsigned i = 0; i < route->count; i++) {
        if (route->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

/* Routes come from peers, so an invalid one is ignored instead of failing a CHECK. */
static bool route_plausible(const struct route *reported) {
    return reported->count <= ROUTE_NODES_MAX && !route_names(reported, 0);
}

static bool learn_voters(struct route *own, const struct route *reported) {
    if (reported->config <= own->config) {
        return false;
    }
    own->config = reported->config;
    own->count = reported->count;
    for (unsigned i = 0; i < ROUTE_NODES_MAX; i++) {
        own->nodes[i] = i < reported->count ? reported->nodes[i] : 0;
    }

    /*
     * A leader outside the configuration steps down once the configuration commits (Raft §6), so a request to it would
     * waste a round trip. The term is kept, so that the hint cannot return to an older leader.
     */
    if (own->leader != 0 && !route_names(own, own->leader)) {
        own->leader = 0;
    }
    return true;
}

static bool learn_leader(struct route *own, const struct route *reported) {
    bool newer = reported->term > own->term;
    bool fills = reported->term == own->term && own->leader == 0 && reported->leader != 0;
    if (!newer && !fills) {
        return false;
    }
    own->term = reported->term;
    own->leader = reported->leader;
    return true;
}

bool routes_learn(struct routes *r, uint32_t group, const struct route *reported) {
    CHECK(r);
    CHECK(group < r->groups);
    struct route *own = &r->of[group];
    if (!route_plausible(reported)) {
        return false;
    }
    /* Voters are ordered by configuration and leaders by term, so a report may update either without the other. */
    const bool voters_changed = learn_voters(own, reported);
    const bool leader_changed = learn_leader(own, reported);
    return voters_changed || leader_changed;
}

void routes_forget_leader(struct routes *r, uint32_t group, uint32_t node) {
    CHECK(r);
    CHECK(group < r->groups);
    if (r->of[group].leader == node) {
        r->of[group].leader = 0;
    }
}

void routes_forget(struct routes *r, uint32_t group) {
    CHECK(r);
    CHECK(group < r->groups);
    r->of[group] = (struct route){0};
}

bool route_has_node(const struct route *route, uint32_t node) {
    for (uint8_t i = 0; i < route->count; i++) {
        if (route->nodes[i] == node) {
            return true;
        }
    }
    return false;
}
