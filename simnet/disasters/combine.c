#include "simnet/disasters/combine.h"

#include "crypto/check.h"
#include "simnet/swarm/checker.h"

#define CAPACITY_BYTES ((uint64_t)1 << 32)

struct combining {
    const struct combine_request *params;
    struct sim *sim;
    struct sim_host *target;
    struct sim_ports ports[COMBINE_SOURCES_MAX + 1]; /* Indexed by host number - 1. */
    uint64_t events_left;
    uint64_t now_ms; /* in the world of the swarm */
    bool is_step_done;
    bool names_only;
    struct combine_result result;
};

static void host_booted(void *ctx, struct sim_host *h, const struct sim_ports *ports) {
    struct combining *c = ctx;
    c->ports[sim_host_number(h) - 1] = *ports;
    sim_disk_make(h);
}

static void host_died(void *ctx, struct sim_host *h) {
    (void)ctx;
    sim_host_abandon_ops(h);
}

static void file_lost(void *ctx, enum file_loss kind, const struct name *name) {
    struct combining *c = ctx;
    c->result.unreadable_files += kind == FILE_UNREADABLE;
    if (c->params->lost) {
        c->params->lost(c->params->ctx, kind, name);
    }
}

static void left_behind(void *ctx, uint32_t source, enum file_loss kind, const struct name *name) {
    (void)source;
    file_lost(ctx, kind, name);
}

static bool progress_made(void *ctx, uint64_t size_bytes) {
    (void)ctx;
    (void)size_bytes;
    return true;
}

static void step_done(void *ctx, int status) {
    struct combining *c = ctx;
    c->is_step_done = true;
    c->result.status = status;
}

/* Returns false if the step fails or uses up the events. */
static bool run_step(struct combining *c) {
    for (; !c->is_step_done && c->events_left > 0; c->events_left--) {
        CHECK(sim_step(c->sim, SIM_FOREVER));
    }
    const bool is_done = c->is_step_done;
    c->is_step_done = false; /* A step with nothing to copy ends within the call that begins it. */
    return is_done && c->result.status == 0;
}

static bool run_steps(struct combining *c, struct combiner *combiner, const struct identity *identity) {
    if (!run_step(c)) {
        return false;
    }
    combine_build(combiner, c->ports[c->params->count].disk, identity == NULL);
    if (!run_step(c)) {
        return false;
    }
    c->result.corrupt_arcs = combine_report(combiner)->corrupt_count;
    if (!identity) {
        return true;
    }
    CHECK(combine_commit(combiner, identity, c->now_ms) == 0);
    return run_step(c);
}

/* Returns whether the combiner has completed before the power cut. */
static bool attempt(struct combining *c, const struct identity *identity) {
    const uint32_t count = c->params->count;
    struct combine_params params = {
        .source_count = count,
        .names_only = c->names_only,
        .left_behind = left_behind,
        .events = {.lost = file_lost, .progress = progress_made, .done = step_done, .ctx = c}};
    struct combiner *combiner;
    sim_disk_lose(c->target, DISK_LOG);
    sim_disk_lose(c->target, DISK_META);
    for (uint32_t i = 0; i < count; i++) {
        sim_host_start(sim_host(c->sim, i + 1));
        params.sources[i] = c->ports[i].disk;
    }
    sim_host_start(c->target);
    params.random = c->ports[count].random;
    c->result.unreadable_files = 0;
    c->events_left = c->params->cut_events > 0 ? (c->result.cuts + 1) * c->params->cut_events : UINT64_MAX;

    CHECK(combine_new(&params, &combiner) == 0);
    const bool is_complete = run_steps(c, combiner, identity);
    combine_stop(combiner);
    for (uint32_t host = 1; host <= count + 1; host++) {
        sim_host_crash(sim_host(c->sim, host), SIM_CRASH_POWER);
    }
    combine_free(combiner);
    return is_complete;
}

/* `heir` receives the result; NULL for a dry run. With `ret_names`, the dry run copies only the names, to there. */
static struct combine_result combine(const struct combine_request *params, struct swarm_node *heir,
                                     struct sim_copy **ret_names) {
    struct combining c = {.params = params, .names_only = ret_names != NULL};
    const struct sim_options options = {
        .seed = params->seed, .hosts = params->count + 1, .capacity_bytes = CAPACITY_BYTES};
    CHECK(params->count > 0 && params->count <= COMBINE_SOURCES_MAX);
    if (heir) {
        c.now_ms = SIM_WALL_START_MS + sim_now_us(heir->swarm->sim) / SIM_MS;
    }
    c.sim = sim_new(&options, &(const struct sim_program){.boot = host_booted, .dead = host_died, .ctx = &c});
    c.target = sim_host(c.sim, params->count + 1);
    for (uint32_t i = 0; i < params->count; i++) {
        sim_disk_restore(sim_host(c.sim, i + 1), params->copies[i], SIM_ENVS_ALL);
    }
    while (c.result.status == 0 && !attempt(&c, heir ? &heir->identity : NULL)) {
        c.result.cuts++;
    }

    if (heir) {
        struct sim_copy *combined = sim_disk_copy(c.target);
        sim_disk_restore(heir->host, combined, SIM_ENVS_ALL);
        sim_copy_free(combined);
        heir->key = PARTS_KEY_WHOLE;
    }
    if (ret_names) {
        *ret_names = sim_disk_copy(c.target);
    }
    sim_free(c.sim);
    return c.result;
}

struct combine_result combine_preview(const struct combine_request *params) {
    return combine(params, NULL, NULL);
}

struct sim_copy *combine_replay(struct sim_copy *copy) {
    struct sim_copy *names;
    CHECK(combine(&(const struct combine_request){.copies = &copy, .count = 1, .seed = 1}, NULL, &names).status == 0);
    return names;
}

/* The ledgers are reset, because the new groups share no history with the old. */
struct combine_result combine_into(struct swarm *w, const struct combine_request *params) {
    const struct raft_checker old = *w->raft_checker;
    for (uint32_t host = 1; host <= w->count; host++) {
        swarm_wipe_host(w, host);
    }
    checker_release(w->raft_checker);
    checker_init(w->raft_checker, w, w->bits);
    w->raft_checker->promoted = old.promoted;
    w->raft_checker->ctx = old.ctx;
    return combine(params, swarm_node(w, 1), NULL);
}
