/* Instances of a service, which register, change their description and leave. Every registration has a new address.
 * The checks: no registration ends by itself, and after the faults the list has exactly the live instances, each with
 * its latest description. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "cli/lib/core/spaces/registry.h"
#include "simnet/swarm/space_load.h"

#define NAME "instances"
#define INSTANCES 3
#define CHANGE_US (10 * SIM_SECOND) /* Mean interval between updates. */

struct instance {
    struct task task;
    char address[32];
    uint32_t port, description;
    bool leaves;
};

struct instances {
    struct task_group group;
    struct instance all[INSTANCES];
    struct task auditor;
    bool matches; /* A listing after the faults had exactly the live instances. */
};

static struct client_op *instance_start(struct task *t, struct client *c) {
    struct instance *x = (struct instance *)t;
    if (!t->group->working) {
        return NULL;
    }
    (void)snprintf(x->address, sizeof(x->address), "host%" PRIu32 ":%" PRIu32, t->number, ++x->port);
    x->description = 0;
    x->leaves = false;
    t->group->completed++;
    task_set_timer(t, prng_exponential(&t->prng, CHANGE_US));
    const struct client_register_params p = {.name = NAME,
                                             .address = x->address,
                                             .info = space_bytes_from("0"),
                                             .ttl_ms = task_draw_ttl_ms(t),
                                             .persistent = prng_chance(&t->prng, PRNG_MILLION / 2)};
    return client_service_register(c, NULL, &p);
}

static void instance_change(struct task *t) {
    struct instance *x = (struct instance *)t;
    char text[16];
    if (!t->group->working) {
        return;
    }
    x->leaves = prng_chance(&t->prng, PRNG_MILLION / 4);
    if (x->leaves) {
        client_service_leave(t->op);
        return;
    }
    (void)snprintf(text, sizeof(text), "%" PRIu32, ++x->description);
    client_service_update(t->op, space_bytes_from(text));
    task_set_timer(t, prng_exponential(&t->prng, CHANGE_US));
}

static void instance_ended(struct task *t, int status) {
    if (status != 0) {
        task_expect_fault(t, status);
    } else if (!((struct instance *)t)->leaves) {
        task_group_fail(t->group, "a registration ended by itself");
    }
}

static struct client_op *audit_start(struct task *t, struct client *c) {
    return t->group->working || ((struct instances *)t->group)->matches ? NULL : client_service_list(c, NULL, NAME);
}

static bool is_live(const struct instances *all, const struct client_instance *listed) {
    for (const struct instance *x = all->all; x < all->all + INSTANCES; x++) {
        if (x->task.op && listed->address.size == strlen(x->address) &&
            memcmp(listed->address.bytes, x->address, listed->address.size) == 0) {
            return task_parse_number(listed->info) == x->description;
        }
    }
    return false;
}

static void audit_ended(struct task *t, int status) {
    struct instances *all = (struct instances *)t->group;
    struct client_instance listed;
    uint32_t live = 0, found = 0, others = 0;
    if (status != 0 || client_service_list_is_stale(t->op)) {
        return;
    }
    for (uint32_t i = 0; i < INSTANCES; i++) {
        live += all->all[i].task.op != NULL;
    }
    while (client_service_next(t->op, &listed) == 0 && !listed.lost) {
        *(is_live(all, &listed) ? &found : &others) += 1;
    }
    all->matches = found == live && others == 0;
}

static const char *instances_awaited(const struct task_group *g) {
    return ((const struct instances *)g)->matches ? NULL : "a listing of exactly the live instances";
}

static void instances_init(struct task_group *g) {
    static const struct task_type instance = {.start = instance_start,
                                              .timer = instance_change,
                                              .ended = instance_ended,
                                              .pause_us = 2 * SIM_SECOND,
                                              .background = true};
    static const struct task_type auditor = {
        .start = audit_start, .ended = audit_ended, .pause_us = SIM_SECOND, .background = true};
    struct instances *all = (struct instances *)g;
    for (uint32_t i = 0; i < INSTANCES; i++) {
        task_add(g, &all->all[i].task, &instance);
    }
    task_add(g, &all->auditor, &auditor);
}

const struct task_group_type instances_type = {.name = "registry",
                                               .size = sizeof(struct instances),
                                               .chance = 200000,
                                               .init = instances_init,
                                               .awaited = instances_awaited};
