#include "simnet/swarm/swarm.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/noise.h"
#include "node/base/container.h"
#include "simnet/swarm/forger.h"
#include "simnet/swarm/machines.h"
#include "simnet/swarm/nat.h"
#include "simnet/swarm/programs.h"
#include "simnet/swarm/repair_space.h"
#include "simnet/swarm/storage.h"
#include "simnet/swarm/tuning.h"
#include "simnet/world/disk_space.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/roles.h"
#include "simnet/swarm/copies.h"
#include "simnet/world/sim.h"

#define SWARM_ZONE_SIZE 16
#define PART_TIME_OUT_FACTOR 4
#define SWARM_EXIT_US (5 * SIM_MS) /* Delay from a fatal error to the exit of the process. */
#define CROWDED_PARTS 5
#define CHECKED_NODES_MAX 10 /* Nodes in one periodic check. Those of a larger swarm take turns. */
#define STEP_US 10           /* CPU time of one Raft step on an unshared processor. */

void swarm_fail(struct swarm *w, const char *format, ...) {
    va_list args;
    if (w->failure[0] == '\0') {
        va_start(args, format);
        vsnprintf(w->failure, sizeof(w->failure), format, args);
        va_end(args);
        sim_note(w->sim, "FAIL: %s", w->failure);
    }
}

void swarm_note_corrupt(struct swarm *w, uint32_t host, const struct digest *d) {
    if (w->corruption_tally == w->corruption_capacity) {
        w->corruption_capacity = w->corruption_capacity == 0 ? 16 : w->corruption_capacity * 2;
        w->corruptions = realloc(w->corruptions, w->corruption_capacity * sizeof(*w->corruptions));
        CHECK(w->corruptions);
    }
    w->corruptions[w->corruption_tally++] = (struct swarm_corruption){.host = host, .digest = *d};
}

bool swarm_is_corrupt(const struct swarm *w, uint32_t host, const struct digest *d) {
    for (size_t i = 0; i < w->corruption_tally; i++) {
        if (w->corruptions[i].host == host && digest_equal(&w->corruptions[i].digest, d)) {
            return true;
        }
    }
    return false;
}

static void on_ready(void *ctx, const struct node_ready *ready) {
    struct swarm_node *n = ctx;
    CHECK(ready->node != 0);
    memcpy(n->swarm->id, ready->swarm, sizeof(n->swarm->id));
    if (n->unfit) {
        swarm_fail(n->swarm, "node %u serves from an incomplete directory", (unsigned)sim_host_number(n->host));
    }
    n->ready = true;
    n->number = ready->node;
    n->newcomer = false;
    sim_note(n->swarm->sim, "%u ready as node %u", (unsigned)sim_host_number(n->host), (unsigned)ready->node);
}

static bool has_clone(struct swarm *w, uint32_t number) {
    bool found = swarm_node(w, number)->clone_of != 0;
    for (uint32_t i = 0; i < w->count; i++) {
        found = found || w->nodes[i].clone_of == number;
    }
    return found;
}

static void on_failed(void *ctx, int status, const char *message) {
    struct swarm_node *n = ctx;
    struct swarm *w = n->swarm;
    sim_note(w->sim, "%u failed: %s: %s", (unsigned)sim_host_number(n->host), err_name(status), message);
    bool broken = sim_disk_page_broken(n->host) && status == ERR_CORRUPT;
    n->refused += n->unfit;
    n->exit_status = status;
    snprintf(n->exit_message, sizeof(n->exit_message), "%s", message);
    if (status == ERR_IN_USE && has_clone(w, sim_host_number(n->host))) {
        n->left = n->exited_as_clone = true;
    } else if (!n->excused && !broken && !n->newcomer && !n->unfit) {
        swarm_fail(w, "node %u has exited: %s", (unsigned)sim_host_number(n->host), message);
    }
    sim_at(w->sim, &n->down, sim_now_us(w->sim) + SWARM_EXIT_US);
}

static void on_left(void *ctx, const char *message) {
    struct swarm_node *n = ctx;
    sim_note(n->swarm->sim, "%u left: %s", (unsigned)sim_host_number(n->host), message);
    n->left = true;
    sim_at(n->swarm->sim, &n->down, sim_now_us(n->swarm->sim) + SWARM_EXIT_US);
}

static void on_event(void *ctx, const struct log_event *e) {
    struct swarm_node *n = ctx;
    n->wants_ticket = n->wants_ticket || (e->kind == LOG_TABLE && strstr(e->message, "--join TICKET"));
    if (e->kind == LOG_NODE && strstr(e->message, "waiting for")) {
        n->advises_emptying = n->advises_emptying || strstr(e->message, "empty their directories");
        n->advises_rescue = n->advises_rescue || strstr(e->message, "rescue");
    }
    sim_remark(n->swarm->sim, "%u log: %s: %s", (unsigned)sim_host_number(n->host), log_kind_name(e->kind), e->message);
}

static uint64_t log_now_ms(void *ctx) {
    return sim_now_us(((struct swarm_node *)ctx)->swarm->sim) / SIM_MS;
}

static void go_down(struct event *e) {
    struct swarm_node *n = CONTAINER(e, struct swarm_node, down);
    if (sim_host_up(n->host)) {
        sim_host_crash(n->host, SIM_CRASH_PROCESS);
    }
}

void swarm_end_now(struct swarm *w, uint32_t number) {
    struct swarm_node *n = swarm_node(w, number);
    if (n->down.slot != 0) {
        go_down(&n->down);
    }
}

static void tune(const struct swarm *w, uint32_t host, struct node_tuning *t) {
    if (w->seeded_tuning) {
        tuning_draw(t, w->seed, host);
    } else {
        tuning_usual(t);
    }
    if (w->read_lease) {
        node_tuning_lease(t);
    }
    if (w->small_logs) {
        t->groups.log_bytes_max = t->groups.compact_bytes;
        t->groups.piece_bytes = t->groups.compact_bytes / 2;
    }
    t->chunks.code_min_bytes = w->code_min_bytes;
    t->detour_ms = w->no_detours ? UINT32_MAX : t->detour_ms;
    t->files.settle_ms = w->settle_ms != 0 ? w->settle_ms : t->files.settle_ms;
    t->members.join_after_ms = w->join_after_ms != 0 ? w->join_after_ms : t->members.join_after_ms;
    t->members.look_every_ms = w->look_every_ms != 0 ? w->look_every_ms : t->members.look_every_ms;
    t->chunks.scrub_period_ms = w->scrub_ms != 0 ? w->scrub_ms : t->chunks.scrub_period_ms;
    t->groups.compare_ms = w->compare_ms != 0 ? w->compare_ms : t->groups.compare_ms;
    t->service.intake_bytes = w->intake_bytes != 0 ? w->intake_bytes : t->service.intake_bytes;
    t->files.list_chunks = w->list_chunks != 0 ? w->list_chunks : t->files.list_chunks;
    t->chunks.stripe_chunks = w->stripe_chunks != 0 ? w->stripe_chunks : t->chunks.stripe_chunks;
    t->chunks.repair_items = w->repair_items != 0 ? w->repair_items : t->chunks.repair_items;
    if (w->keys_bytes != 0) {
        t->files.due_keys_bytes = t->chunks.sweep_keys_bytes = w->keys_bytes;
    }
    t->members.out_after_ms = w->out_after_ms != 0 ? w->out_after_ms : t->members.out_after_ms;
    if (w->is_never_out) {
        t->members.out_after_ms = 0;
    }
    t->members.part_time_out_ms = PART_TIME_OUT_FACTOR * t->members.out_after_ms;
}

static int on_joined(void *ctx) {
    struct swarm_node *n = ctx;
    CHECK(n->key == PARTS_KEY_JOINING);
    n->key = PARTS_KEY_WHOLE;
    if (n->enrol && node_self(n->node) == 1) {
        if (n->swarm->founded) {
            swarm_fail(n->swarm, "node %u has founded a second swarm", (unsigned)sim_host_number(n->host));
        }
        n->swarm->founded = true;
    }
    return 0;
}

static void start_node(struct swarm_node *n, enum node_begin begin, const struct sim_ports *ports) {
    struct swarm *w = n->swarm;
    uint32_t number = sim_host_number(n->host);
    log_init(&n->log, on_event, log_now_ms, n);
    static const char *const seeds[] = {SIM_DOMAIN};
    char zone[SWARM_ZONE_SIZE] = "", machine[MEMBER_HOST_SIZE];
    machines_name(w, number, machine);
    if (w->zones > 0) {
        snprintf(zone, sizeof(zone), "zone-%u", number % w->zones);
    }
    struct node_params params = {
        .net = ports->net,
        .clock = ports->clock,
        .random = ports->random,
        .disk = ports->disk,
        .identity = &n->identity,
        .aesgcm = tuning_aes(w->seed, number) && noise_aesgcm_available(),
        .listen = sim_host_addr(n->host),
        .advertise = n->advertise,
        .seeds = seeds,
        .seed_count = COUNT_OF(seeds),
        .local = "socket",
        .zone = n->zone ? n->zone : zone,
        .role = n->role,
        .host = n->machine ? n->machine : machine,
        .capacity = sim_disk_size_bytes(n->host),
        .begin = begin,
        .join = n->ticket.host_count > 0 ? &n->ticket : NULL,
        .enrol = n->enrol,
        .arcs = n->enrol ? 1u << w->bits : 0,
        .joined = on_joined,
        .ready = on_ready,
        .failed = on_failed,
        .left = on_left,
        .ctx = n,
        .log = &n->log,
    };
    tune(w, number, &params.tuning);
    if (params.tuning.groups.piece_bytes < MACHINE_PIECE_MAX) { /* Crashes must fall between the steps of a job. */
        sim_disk_limit_txns(n->host, 8 * (uint64_t)params.tuning.groups.piece_bytes);
    }
    if (n->protocol_cap != 0) {
        params.tuning.members.protocol_oldest = PROTOCOL_BASE;
        params.tuning.members.protocol_newest = n->protocol_cap;
    }
    int rc = node_new(&params, &n->node);
    CHECK(rc == 0);
}

/* Starts the node after the bootstrap, as `shoal node` follows `shoal init`. */
static void on_founded(void *ctx, int status, const uint8_t swarm[FOUND_SWARM_SIZE]) {
    struct swarm_node *n = ctx;
    (void)swarm;
    if (status != 0) {
        on_failed(n, status, "cannot found a swarm");
        return;
    }
    n->swarm->founded = true;
    n->key = PARTS_KEY_WHOLE;
    start_node(n, NODE_START, &n->ports);
}

static void found(struct swarm_node *n) {
    const struct bootstrap_params params = {.disk = n->ports.disk,
                                            .random = n->ports.random,
                                            .identity = &n->identity,
                                            .bits = n->swarm->bits,
                                            .replicas = n->swarm->replicas,
                                            .protocol = n->protocol_cap,
                                            .done = on_founded,
                                            .ctx = n};
    n->key = PARTS_KEY_FOUNDING;
    int rc = bootstrap_new(&params, &n->founding);
    CHECK(rc == 0);
}

/* ---- `shoal rescue --alone`, followed by `shoal node` ------------------------------------------------------------ */

/*
 * Called after the rescue has read the directory, and again after it has written it. ERR_REFUSED means that an earlier
 * start has already written it.
 */
static void on_rescue_step(void *ctx, int status) {
    struct swarm_node *n = ctx;
    bool written = n->rescuing;
    n->rescuing = true;
    if (status == 0 && !written) {
        status = rescue_alone(n->rescue, clock_wall_ms(n->ports.clock));
        if (status == 0) {
            return;
        }
        status = status == ERR_REFUSED ? 0 : status;
    }
    n->alone = false;
    if (status != 0) {
        on_failed(n, status, "cannot go on alone");
        return;
    }
    checker_rescued(n->swarm->raft_checker);
    start_node(n, NODE_START, &n->ports);
}

static void go_alone(struct swarm_node *n) {
    const struct rescue_params params = {
        .disk = n->ports.disk, .random = n->ports.random, .done = on_rescue_step, .ctx = n};
    n->rescuing = false;
    int rc = rescue_new(&params, &n->rescue);
    CHECK(rc == 0);
}

void swarm_go_alone(struct swarm *w, uint32_t number) {
    CHECK(!sim_host_up(swarm_node(w, number)->host));
    swarm_node(w, number)->alone = true;
    ticket_release(&swarm_node(w, number)->ticket); /* The ticket is for the old swarm. */
}

/*
 * Returns the operator's intent for this start. Host 1 founds the swarm exactly once, even if its data is missing
 * later. A host that has joined starts without its ticket.
 */
static enum parts_aim aim_of(const struct swarm_node *n) {
    if (n->enrol) {
        return PARTS_JOIN;
    }
    if (sim_host_number(n->host) == 1 && !n->swarm->founded) {
        return PARTS_FOUND;
    }
    return n->ticket.host_count > 0 && n->number == 0 ? PARTS_JOIN : PARTS_START;
}

static void see_parts(struct swarm_node *n, struct parts *out) {
    *out = (struct parts){.key = n->key, .has_bare_chunks = n->has_bare_chunks};
    for (int env = 0; env < DISK_ENVS; env++) {
        out->env[env] = sim_disk_holds(n->host, (enum disk_env)env);
    }
}

/* Checks the data directory as the daemon does, and then founds, rescues, joins or starts. */
static void boot(void *ctx, struct sim_host *h, const struct sim_ports *ports) {
    struct swarm *w = ctx;
    struct swarm_node *n = swarm_node(w, sim_host_number(h));
    enum parts_aim aim = aim_of(n);
    struct parts seen;
    CHECK(!n->node && !n->founding && !n->forger);
    if (n->forges) {
        n->forger = forger_new(ports, n, n->forges);
        return;
    }
    programs_choose(n);
    n->ports = *ports;
    n->ready = false;
    n->belongs = true;
    see_parts(n, &seen);
    enum parts_verdict verdict = parts_judge(&seen, aim);
    if (verdict == PARTS_REMAKE) {
        sim_disk_empty(h);
    }
    if (verdict != PARTS_OPEN && verdict != PARTS_MAKE && verdict != PARTS_REMAKE) {
        on_failed(n, ERR_REFUSED, "its directory is not to be started");
        return;
    }
    checker_started(w->raft_checker, sim_host_number(h));
    sim_disk_make(h);
    if (aim == PARTS_FOUND) {
        found(n);
    } else if (n->repairs) {
        swarm_run_repair(n);
    } else if (n->alone) {
        go_alone(n);
    } else {
        n->key = n->key == PARTS_KEY_WHOLE ? n->key : PARTS_KEY_JOINING;
        start_node(n, n->key == PARTS_KEY_WHOLE ? NODE_START : NODE_JOIN, ports);
    }
}

static void dead(void *ctx, struct sim_host *h) {
    struct swarm *w = ctx;
    struct swarm_node *n = swarm_node(w, sim_host_number(h));
    sim_cancel(w->sim, &n->down);
    if (n->forger) {
        forger_free(n->forger);
        n->forger = NULL;
        return;
    }
    if (n->founding) {
        bootstrap_stop(n->founding);
    }
    if (n->repair) {
        state_repair_stop(n->repair);
    }
    if (n->rescue) {
        rescue_stop(n->rescue);
    }
    if (n->node) {
        metrics_add(&w->ended, node_metrics(n->node));
        node_stop(n->node);
    }
    sim_host_abandon_ops(h);
    sim_host_close_clock(h);
    bootstrap_free(n->founding);
    state_repair_free(n->repair);
    rescue_free(n->rescue);
    node_free(n->node);
    n->founding = NULL;
    n->repair = NULL;
    n->rescue = NULL;
    n->node = NULL;
    n->ready = false;
    n->excused = false;
}

/* Charges CPU time for Raft steps, which dominate a node's load when many groups are busy at once. */
static void charge_steps(struct swarm_node *n) {
    const struct groups *g = n->node ? node_groups(n->node) : NULL;
    uint64_t steps = g ? groups_steps(g) : 0;
    if (steps > n->steps) {
        sim_host_work(n->host, (steps - n->steps) * STEP_US);
    }
    n->steps = steps;
}

static void after(void *ctx, struct sim_host *h) {
    struct swarm *w = ctx;
    if (swarm_node(w, sim_host_number(h))->forger) {
        return;
    }
    programs_check(swarm_node(w, sim_host_number(h)));
    repair_space_follow(swarm_node(w, sim_host_number(h)));
    charge_steps(swarm_node(w, sim_host_number(h)));
    checker_check_host(w->raft_checker, sim_host_number(h));
}

/* The hosts' first identities come from one stream, and each later identity from its own. */
static void draw_identity(struct swarm_node *n, struct prng *prng) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    prng_fill(prng, seed, sizeof(seed));
    CHECK(identity_from_seed(seed, &n->identity) == 0);
}

void swarm_init(struct swarm *w, const struct swarm_options *options) {
    const struct sim_options so = {.seed = options->seed,
                                   .hosts = options->nodes,
                                   .capacity_bytes = options->capacity,
                                   .trace = options->trace,
                                   .trace_ctx = options->trace_ctx};
    const struct sim_program program = {.boot = boot, .dead = dead, .after = after, .ctx = w};
    *w = (struct swarm){.count = options->nodes,
                        .bits = options->bits,
                        .replicas = options->replicas,
                        .capacity = options->capacity,
                        .seed = options->seed,
                        .settle_ms = options->settle_ms,
                        .scrub_ms = options->scrub_ms,
                        .compare_ms = options->compare_ms,
                        .out_after_ms = options->out_after_ms,
                        .join_after_ms = options->join_after_ms,
                        .intake_bytes = options->intake_bytes,
                        .list_chunks = options->list_chunks,
                        .stripe_chunks = options->stripe_chunks,
                        .repair_items = options->repair_items,
                        .keys_bytes = options->keys_bytes,
                        .zones = options->zones,
                        .machines =
                            options->seeded_tuning ? machines_draw(options->seed, options->nodes) : options->machines,
                        .small_logs = options->small_logs,
                        .seeded_tuning = options->seeded_tuning};
    w->sim = sim_new(&so, &program);
    w->nodes = calloc(w->count, sizeof(*w->nodes));
    w->raft_checker = calloc(1, sizeof(*w->raft_checker));
    CHECK(w->nodes && w->raft_checker);
    checker_init(w->raft_checker, w, w->bits);
    struct prng prng;
    prng_init(&prng, options->seed, PRNG_SCENARIO, 0);
    for (uint32_t number = 1; number <= w->count; number++) {
        struct swarm_node *n = swarm_node(w, number);
        n->swarm = w;
        n->host = sim_host(w->sim, number);
        sim_event_init(&n->down, go_down, 0);
        draw_identity(n, &prng);
    }
    w->read_lease = options->read_lease;
    programs_init(w, options);
    sim_roles_init(w);
    nat_init(w, options);
    storage_init(w, options);
    if (options->seeded_tuning ? tuning_near(options->seed) : options->near) {
        sim_enable_lan(w->sim);
    }
    if (options->seeded_tuning ? tuning_named(options->seed) : options->named) {
        sim_enable_dns(w->sim);
    }
}

bool swarm_present(struct swarm *w, uint32_t number) {
    const struct swarm_node *n = swarm_node(w, number);
    return n->belongs && !n->left;
}

static void forget_corruptions(struct swarm *w, uint32_t host) {
    size_t kept = 0;
    for (size_t i = 0; i < w->corruption_tally; i++) {
        if (w->corruptions[i].host != host) {
            w->corruptions[kept++] = w->corruptions[i];
        }
    }
    w->corruption_tally = kept;
}

/* A copied disk inherits the original's corrupt chunks. */
static void copy_corruptions(struct swarm *w, uint32_t from, uint32_t to) {
    size_t count = w->corruption_tally;
    for (size_t i = 0; i < count; i++) {
        if (w->corruptions[i].host == from) {
            const struct digest digest = w->corruptions[i].digest;
            swarm_note_corrupt(w, to, &digest);
        }
    }
}

void swarm_wipe_host(struct swarm *w, uint32_t number) {
    struct swarm_node *n = swarm_node(w, number);
    struct prng prng;
    sim_disk_wipe(n->host);
    checker_wiped(w->raft_checker, number);
    forget_corruptions(w, number);
    identity_release(&n->identity);
    ticket_release(&n->ticket);
    n->wipe_count++;
    prng_init(&prng, w->seed, PRNG_SCENARIO, (uint64_t)n->wipe_count << 32 | number);
    draw_identity(n, &prng);
    n->number = 0;
    n->protocol_required = 0;
    n->removed = false;
    n->key = PARTS_KEY_NONE;
    n->unfit = n->has_bare_chunks = false;
    n->belongs = n->left = n->leaving = n->newcomer = false;
}

void swarm_roll_back(struct swarm *w, uint32_t number, const struct sim_copy *copy, unsigned envs) {
    sim_disk_restore(swarm_node(w, number)->host, copy, envs);
    checker_restored(w->raft_checker, number);
}

void swarm_empty_store(struct swarm *w, uint32_t number, enum disk_env env) {
    sim_disk_ruin(swarm_node(w, number)->host, env);
    checker_restored(w->raft_checker, number);
}

bool swarm_lose_records(struct swarm *w, uint32_t number, uint32_t behind, uint32_t count) {
    bool lost = sim_journal_lose(swarm_node(w, number)->host, behind, count);
    if (lost) {
        checker_restored(w->raft_checker, number);
    }
    return lost;
}

void swarm_clone(struct swarm *w, uint32_t number, uint32_t of, const struct sim_copy *copy) {
    struct swarm_node *n = swarm_node(w, number);
    CHECK(!n->belongs && !n->node);
    swarm_roll_back(w, number, copy, SIM_ENVS_ALL);
    copy_corruptions(w, of, number);
    identity_release(&n->identity);
    n->identity = swarm_node(w, of)->identity;
    n->key = PARTS_KEY_WHOLE;
    n->clone_of = of;
    n->protocol_cap = swarm_node(w, of)->protocol_cap;
    n->number = swarm_node(w, of)->number;
    n->belongs = true;
}

bool swarm_has_clones(const struct swarm *w) {
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].clone_of != 0) {
            return true;
        }
    }
    return false;
}

void swarm_resolve_clone(struct swarm *w, uint32_t number) {
    struct swarm_node *n = swarm_node(w, number), *original = swarm_node(w, n->clone_of);
    swarm_end_now(w, number);
    swarm_end_now(w, n->clone_of);
    if (sim_host_up(n->host)) {
        sim_host_crash(n->host, SIM_CRASH_POWER);
    }
    if (n->protocol_required > original->protocol_required) {
        original->protocol_required = n->protocol_required; /* The clone may have responded in place of the original. */
    }
    if (original->exited_as_clone) {
        if (sim_host_up(original->host)) { /* It was restarted with all the others. */
            sim_host_crash(original->host, SIM_CRASH_POWER);
        }
        struct sim_copy *copy = sim_disk_copy(n->host);
        forget_corruptions(w, n->clone_of);
        copy_corruptions(w, number, n->clone_of);
        swarm_roll_back(w, n->clone_of, copy, SIM_ENVS_ALL);
        sim_copy_free(copy);
        original->left = original->exited_as_clone = false;
        sim_host_start(original->host);
    } else {
        checker_outlived_clone(w->raft_checker, n->clone_of);
    }
    n->clone_of = 0;
    n->exited_as_clone = false;
    swarm_wipe_host(w, number);
}

/* A lost chunk store takes its corrupt chunks with it. */
void swarm_remove_parts(struct swarm *w, uint32_t number, unsigned envs, bool key) {
    struct swarm_node *n = swarm_node(w, number);
    CHECK((envs & ~SIM_ENVS_ALL) == 0 && n->key == PARTS_KEY_WHOLE);
    for (int env = 0; env < DISK_ENVS; env++) {
        if ((envs & 1u << env) != 0) {
            sim_disk_lose(n->host, (enum disk_env)env);
        }
    }
    checker_lost(w->raft_checker);
    n->key = key ? PARTS_KEY_NONE : n->key;
    n->unfit = key || (envs & (1u << DISK_LOG | 1u << DISK_META)) != 0;
    n->refused = 0;
    if (!n->unfit) {
        forget_corruptions(w, number);
    }
}

void swarm_unmount_chunks(struct swarm *w, uint32_t number) {
    struct swarm_node *n = swarm_node(w, number);
    sim_disk_lose(n->host, DISK_CHUNKS);
    checker_lost(w->raft_checker);
    n->unfit = n->has_bare_chunks = true;
    n->refused = 0;
}

void swarm_mix(struct swarm *w, uint32_t number, const struct sim_copy *copy, unsigned envs) {
    struct swarm_node *n = swarm_node(w, number);
    sim_disk_restore(n->host, copy, envs);
    n->unfit = true;
    n->refused = 0;
}

void swarm_restore_parts(struct swarm *w, uint32_t number, const struct sim_copy *copy) {
    struct swarm_node *n = swarm_node(w, number);
    sim_disk_restore(n->host, copy, SIM_ENVS_ALL);
    n->key = PARTS_KEY_WHOLE;
    n->unfit = n->has_bare_chunks = false;
}

void swarm_release(struct swarm *w) {
    sim_free(w->sim);
    for (uint32_t i = 0; i < w->count; i++) {
        identity_release(&w->nodes[i].identity);
        ticket_release(&w->nodes[i].ticket);
        repair_space_release(&w->nodes[i]);
    }
    checker_release(w->raft_checker);
    free(w->raft_checker);
    free(w->nodes);
    free(w->corruptions);
    *w = (struct swarm){0};
}

void swarm_metrics(const struct swarm *w, struct metrics *out) {
    *out = w->ended;
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].node) {
            metrics_add(out, node_metrics(w->nodes[i].node));
        }
    }
}

struct swarm_node *swarm_node(struct swarm *w, uint32_t number) {
    CHECK(number >= 1 && number <= w->count);
    return &w->nodes[number - 1];
}

static bool same_rows(const struct members *a, const struct members *b) {
    bool same = members_count(a) == members_count(b);
    for (size_t i = 0; same && i < members_count(a); i++) {
        const struct member *x = members_at(a, i), *y = members_at(b, i);
        same = x->node == y->node && x->changed == y->changed && memcmp(x->id, y->id, sizeof(x->id)) == 0 &&
               member_fields_equal(x, y);
    }
    return same;
}

static bool are_rivals(const struct swarm *w, uint32_t i, uint32_t j) {
    const struct member *row = members_find(node_members(w->nodes[i].node), w->nodes[j].number);
    return w->has_rivals && row && row->state == MEMBER_GONE;
}

/* Checks that all copies of the member table with the same epoch are equal. */
static void compare_tables(struct swarm *w, uint32_t i) {
    const struct members *mine = node_members(w->nodes[i].node);
    for (uint32_t j = 0; j < i; j++) {
        const struct members *other = w->nodes[j].ready ? node_members(w->nodes[j].node) : NULL;
        if (!other || members_epoch(other) != members_epoch(mine) || are_rivals(w, i, j) || are_rivals(w, j, i)) {
            continue;
        }
        if (!same_rows(other, mine)) {
            swarm_fail(w, "nodes %" PRIu32 " and %" PRIu32 " have different member tables of epoch %" PRIu64, j + 1,
                       i + 1, members_epoch(mine));
        }
        return; /* All tables of this epoch are compared with this first one. */
    }
}

static void note_out_members(struct swarm *w, uint32_t i) {
    const struct members *members = node_members(w->nodes[i].node);
    for (uint32_t j = 0; j < w->count; j++) {
        const struct member *row = members_find(members, w->nodes[j].number);
        if (row && row->state == MEMBER_OUT) {
            w->nodes[j].out_us = sim_now_us(w->sim);
        }
    }
}

static void note_crowded_disk(struct swarm *w, const struct swarm_node *n) {
    if (n->node && disk_space(n->ports.disk).usable_bytes < disk_used_bytes(n->ports.disk) / CROWDED_PARTS) {
        w->crowded_us = sim_now_us(w->sim);
    }
}

void swarm_check(struct swarm *w) {
    for (uint32_t checked = 0; checked < w->count && checked < CHECKED_NODES_MAX; checked++) {
        uint32_t i = w->next_checked;
        w->next_checked = (i + 1) % w->count;
        if (w->nodes[i].ready) {
            node_invariant(w->nodes[i].node);
            compare_tables(w, i);
            note_out_members(w, i);
        }
    }
    for (uint32_t i = 0; i < w->count; i++) {
        repair_space_sample(&w->nodes[i]);
        note_crowded_disk(w, &w->nodes[i]);
        if (copies_is_witness(w, i + 1)) {
            w->nodes[i].witness_us = sim_now_us(w->sim);
        }
    }
    checker_sample(w->raft_checker);
}
