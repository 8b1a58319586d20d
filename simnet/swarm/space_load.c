#include "simnet/swarm/space_load.h"

#include <stdlib.h>

#include "crypto/check.h"

#define GROUP_STREAM ((uint64_t)8 << 48)

static const struct task_group_type *const types[SPACE_LOAD_KINDS] = {
#define SPACE_LOAD_ROW(id, name) &name##_type,
    SPACE_LOADS(SPACE_LOAD_ROW)
#undef SPACE_LOAD_ROW
};

void space_load_init(struct space_load *l, struct swarm *w, unsigned kinds) {
    *l = (struct space_load){0};
    task_pool_init(&l->pool, w);
    for (unsigned i = 0; i < SPACE_LOAD_KINDS; i++) {
        struct task_group g = {.type = types[i], .pool = &l->pool, .working = true};
        prng_init(&g.prng, sim_seed(w->sim), PRNG_SCENARIO, GROUP_STREAM + i);
        if (kinds ? kinds >> i & 1 : prng_chance(&g.prng, g.type->chance)) {
            l->groups[i] = calloc(1, g.type->size);
            CHECK(l->groups[i]);
            *l->groups[i] = g;
            g.type->init(l->groups[i]);
        }
    }
}

void space_load_release(struct space_load *l) {
    task_pool_stop(&l->pool);
    for (unsigned i = 0; i < SPACE_LOAD_KINDS; i++) {
        if (l->groups[i] && types[i]->release) {
            types[i]->release(l->groups[i]);
        }
        free(l->groups[i]);
    }
}

void space_load_start(struct space_load *l) {
    task_pool_start(&l->pool);
}

void space_load_stop(struct space_load *l) {
    task_pool_heal(&l->pool);
    for (unsigned i = 0; i < SPACE_LOAD_KINDS; i++) {
        if (l->groups[i]) {
            l->groups[i]->working = false;
        }
    }
}

static const char *awaited(const struct task_group *g) {
    if (g && g->busy > 0) {
        return "the end of an operation";
    }
    return g && g->type->awaited ? g->type->awaited(g) : NULL;
}

bool space_load_settled(const void *load) {
    const struct space_load *l = load;
    for (unsigned i = 0; i < SPACE_LOAD_KINDS; i++) {
        if (awaited(l->groups[i])) {
            return false;
        }
    }
    return true;
}

void space_load_check(struct space_load *l) {
    for (unsigned i = 0; i < SPACE_LOAD_KINDS; i++) {
        struct task_group *g = l->groups[i];
        if (awaited(g)) {
            task_group_fail(g, "timeout while waiting for %s", awaited(g));
        } else if (g && g->type->check) {
            g->type->check(g);
        }
    }
    task_pool_stop(&l->pool);
}

uint64_t space_load_completed(const struct space_load *l, enum space_load_kind kind) {
    return l->groups[kind] ? l->groups[kind]->completed : 0;
}
