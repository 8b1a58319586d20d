/* Assigns the chunks of a stripe to replicas, and keeps these plans for the fetches that follow (STRIPES.md). */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/chunks/internal.h"

#define PLAN_LASTS_MS 20000
/* A source is late once the local disk could have read so much by itself. */
#define PRELOAD_LATE_MIB 128
#define FETCH_LATE_MIB 32
#define SPEEDUP_MAX \
    8 /* The order of the reads cannot explain more, so the chunks were cached, or the disk was only busy. */

/* The chunks of one stripe that one node is preloading. */
struct stripe_part {
    LIST_ENTRY(stripe_part) link;
    struct chunks *chunks;
    uint32_t node;
    uint64_t first_plan, end_plan; /* of the whole stripe */
    uint64_t file;
    uint64_t began_ms;
    uint64_t expected_ms; /* on the local disk, without a preload */
};

static struct stripe_plan *plan_at(struct chunks *c, uint64_t number) {
    return &c->stripes.plans[number % STRIPE_PLANS_MAX];
}

static uint64_t oldest_plan(const struct chunks *c) {
    return c->stripes.plan_count - MIN(c->stripes.plan_count, STRIPE_PLANS_MAX);
}

static uint64_t disk_time_ms(const struct stripe *stripe, uint64_t mib) {
    return MIN(mib * stripe->disk.mib_us / US_PER_MS, CHUNKS_ATTEMPT_MS);
}

bool stripe_plan_has(const struct stripe_plan *plan, uint32_t node) {
    for (uint32_t i = 0; i < plan->count; i++) {
        if (plan->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

static bool is_usable(const struct chunks *c, const struct stripe_plan *plan) {
    for (uint32_t i = 0; i < plan->count; i++) {
        if (stripe_source_is_suspended(c, plan->nodes[i]) || !peers_alive(c->params.peers, plan->nodes[i])) {
            return false;
        }
    }
    return plan->count > 0;
}

const struct stripe_plan *stripe_plan_find(const struct chunks *c, const struct digest *digest) {
    const uint64_t now_ms = clock_now_ms(c->params.clock);
    for (uint64_t end = c->stripes.plan_count; end > oldest_plan(c); end--) {
        const struct stripe_plan *plan = &c->stripes.plans[(end - 1) % STRIPE_PLANS_MAX];
        if (plan->until_ms <= now_ms) {
            break;
        }
        if (digest_equal(&plan->digest, digest)) {
            return is_usable(c, plan) ? plan : NULL;
        }
    }
    return NULL;
}

/* ---- announcing ---- */

/* Returns the admitted replica that comes first among those outside the plan, or 0. */
static uint32_t next_source(struct chunks *c, const struct stripe *stripe, const struct stripe_plan *plan) {
    const struct route *route = groups_route(c->params.groups, chunks_group_of(c, &plan->digest));
    uint32_t best = 0;
    for (uint32_t i = 0; i < route->count; i++) {
        const uint32_t node = route->nodes[i];
        if (stripe_plan_has(plan, node) || !stripe_source_admit(c, node, stripe, &plan->digest)) {
            continue;
        }
        if (best == 0 || stripe_source_precedes(c, node, best)) {
            best = node;
        }
    }
    return best;
}

static void add_plan(struct chunks *c, const struct stripe *stripe, const struct digest *digest) {
    struct stripe_plan *plan = plan_at(c, c->stripes.plan_count++);
    *plan = (struct stripe_plan){.digest = *digest,
                                 .late_ms = disk_time_ms(stripe, FETCH_LATE_MIB),
                                 .until_ms = clock_now_ms(c->params.clock) + PLAN_LASTS_MS};
    while (plan->count < stripe->sources) {
        const uint32_t node = next_source(c, stripe, plan);
        if (node == 0) {
            return;
        }
        plan->nodes[plan->count++] = node;
    }
}

static void part_loaded(void *ctx, int status, const uint8_t *body, size_t size) {
    struct stripe_part *part = ctx;
    struct chunks *c = part->chunks;
    (void)body, (void)size;
    for (uint64_t number = MAX(part->first_plan, oldest_plan(c)); number < part->end_plan; number++) {
        struct stripe_plan *plan = plan_at(c, number);
        if (stripe_plan_has(plan, part->node)) {
            CHECK(plan->loading > 0);
            plan->loading--;
        }
    }
    stripe_source_ends(c, part->node);
    const uint64_t took_ms = clock_now_ms(c->params.clock) - part->began_ms;
    if (status != 0) {
        stripe_source_suspend(c, part->node, took_ms);
    } else if (part->node == groups_self(c->params.groups) && took_ms <= part->expected_ms / SPEEDUP_MAX) {
        long_reads_measure_again(c, part->file);
    }
    LIST_REMOVE(part, link);
    free(part);
    fetch_resume_planned(c);
}

static bool has_part(const struct chunks *c, uint64_t first_plan, uint32_t node) {
    const struct stripe_part *part;
    LIST_FOREACH(part, &c->stripes.parts, link) {
        if (part->first_plan == first_plan && part->node == node) {
            return true;
        }
    }
    return false;
}

static void request_part(struct chunks *c, const struct stripe *stripe, uint64_t first_plan, uint32_t node) {
    struct stripe_part *part = malloc(sizeof(*part));
    CHECK(part);
    *part = (struct stripe_part){.chunks = c,
                                 .node = node,
                                 .file = stripe->file,
                                 .first_plan = first_plan,
                                 .end_plan = c->stripes.plan_count,
                                 .began_ms = clock_now_ms(c->params.clock)};
    LIST_INSERT_HEAD(&c->stripes.parts, part, link);

    struct digest chunks[STRIPE_CHUNKS_MAX];
    uint32_t count = 0;
    for (uint64_t number = first_plan; number < part->end_plan; number++) {
        struct stripe_plan *plan = plan_at(c, number);
        if (stripe_plan_has(plan, node)) {
            plan->loading++;
            chunks[count++] = plan->digest;
        }
    }
    part->expected_ms = count * stripe->disk.chunk_us / US_PER_MS;
    stripe_source_begins(c, node);
    preload_request(c, node, chunks, count, disk_time_ms(stripe, PRELOAD_LATE_MIB), part_loaded, part);
}

/* The order of the sources changes only with the requests, so a stripe goes to as few nodes as possible. */
void stripe_announce(struct chunks *c, const struct stripe *stripe) {
    const uint64_t first_plan = c->stripes.plan_count;
    CHECK(stripe->count <= STRIPE_CHUNKS_MAX && stripe->sources <= SHARD_K_MAX);
    if (c->stopped) {
        return;
    }
    for (uint32_t i = 0; i < stripe->count; i++) {
        if (!stripe_plan_find(c, &stripe->chunks[i])) {
            add_plan(c, stripe, &stripe->chunks[i]);
        }
    }
    for (uint64_t number = first_plan; number < c->stripes.plan_count; number++) {
        const struct stripe_plan *plan = plan_at(c, number);
        for (uint32_t i = 0; i < plan->count; i++) {
            if (!has_part(c, first_plan, plan->nodes[i])) {
                request_part(c, stripe, first_plan, plan->nodes[i]);
            }
        }
    }
}

void stripes_release(struct chunks *c) {
    while (!LIST_EMPTY(&c->stripes.parts)) {
        struct stripe_part *part = LIST_FIRST(&c->stripes.parts);
        LIST_REMOVE(part, link);
        free(part);
    }
    stripe_sources_release(c);
    preload_release(c);
}
