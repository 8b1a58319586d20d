/* Disk faults: slow, hung, failing and full disks, power cuts at an acknowledgement, and corruption. */
#include <inttypes.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/store/disk_budget.h"
#include "simnet/faults/faults_internal.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/doomed.h"
#include "simnet/swarm/rot.h"
#include "simnet/world/disk_space.h"
#include "simnet/world/sim.h"

#define FAULT_HANG_US_MAX (15 * SIM_SECOND)
#define FAULT_PAUSE_US_MAX (12 * SIM_SECOND)
#define FAULT_SYNC_US_MAX (4 * SIM_SECOND)
#define FAULT_SEEK_US (10 * SIM_MS)
#define FAULT_COLD_PAGES_MAX 4096
#define FAULT_INLINE 32768
#define FAULT_ROT_MAX 8 /* Most chunks that one fault corrupts. */
#define FAULT_HALVINGS_MAX 2
#define FAULT_LEVELS 4 /* The levels of disk_budget.h at which chunks, file growth, names and logs stop. */
#define FAULT_TO_THE_LAST 150000
#define FAULT_BY_OTHERS 700000
#define FAULT_PINNED 300000
#define FAULT_NO_HOLES 300000
#define FAULT_LITTLE (2u << 20)
#define FAULT_ALLOWED (24u << 20)
#define FAULT_ALL_ENVS ((1u << DISK_ENVS) - 1)

static const char *env_name(enum disk_env env) {
    static const char *const names[DISK_ENVS] = {[DISK_LOG] = "log", [DISK_META] = "meta", [DISK_CHUNKS] = "chunks"};
    CHECK(env < DISK_ENVS);
    return names[env];
}

/* ---- slow disks -------------------------------------------------------------------------------------------------- */

#define FAILING_FACTOR 420 /* A disk that is slower still also has long syncs, so writers pass it over. */
#define FAILING_SYNC_US (1200 * SIM_MS)

/* Sets each environment's latency factor to the highest among the active faults on it. */
void fault_set_pace(struct plan *p) {
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        for (int env = 0; env < DISK_ENVS; env++) {
            uint32_t factor = 1;
            for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
                const struct plan_fault *f = &p->faults[i];
                bool on_it = (f->everywhere || f->host == number) && (f->slow_envs >> env & 1) != 0;
                factor = f->active && on_it && f->slow_factor > factor ? f->slow_factor : factor;
            }
            sim_disk_slow(plan_host(p, number), (enum disk_env)env, factor);
            if (env == DISK_CHUNKS) {
                sim_disk_delay_syncs(plan_host(p, number), factor > FAILING_FACTOR ? FAILING_SYNC_US : 0);
            }
        }
    }
}

static void describe_pace(struct plan_fault *f) {
    if (f->everywhere) {
        plan_describe(f, "all nodes");
    } else {
        plan_describe(f, "node %" PRIu32, f->host);
    }
    for (int env = 0; env < DISK_ENVS; env++) {
        if ((f->slow_envs >> env & 1) != 0) {
            plan_describe(f, ", %s", env_name((enum disk_env)env));
        }
    }
    plan_describe(f, " %" PRIu32 " times slower", f->slow_factor);
}

/* Draws the chunk store with the given probability, or else one of the other two. */
static enum disk_env draw_env(struct plan_fault *f, uint32_t chunks_millionths) {
    bool chunks = prng_chance(&f->prng, chunks_millionths);
    bool log = prng_chance(&f->prng, 500000);
    return chunks ? DISK_CHUNKS : log ? DISK_LOG : DISK_META;
}

/*
 * Slows some environments on one host or on all. An acknowledged write must be durable in each of them, however far one
 * lags behind.
 */
void begin_slow_disk(struct plan_fault *f) {
    f->slow_envs = (unsigned)prng_range(&f->prng, 1, FAULT_ALL_ENVS);
    f->slow_factor = (uint32_t)prng_range(&f->prng, 2, 500);
    f->everywhere = prng_chance(&f->prng, 400000);
    fault_set_pace(f->plan);
    describe_pace(f);
}

/* Sets the time of each host's syncs to the longest among the active faults on it. */
void fault_set_syncs(struct plan *p) {
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        uint64_t sync_us = 0;
        for (const struct plan_fault *f = p->faults; f < p->faults + PLAN_ACTIVE_MAX; f++) {
            sync_us = MAX(sync_us, f->slow_hosts >> number % 64 & 1 ? f->sync_us : 0);
        }
        sim_disk_slow_syncs(plan_host(p, number), sync_us);
    }
}

void begin_slow_syncs(struct plan_fault *f) {
    f->slow_hosts = prng_chance(&f->prng, 400000) ? UINT64_MAX : prng_u64(&f->prng) | UINT64_C(1) << f->host % 64;
    f->sync_us = prng_range(&f->prng, 100 * SIM_MS, FAULT_SYNC_US_MAX);
    fault_set_syncs(f->plan);
    plan_describe(f, "%" PRIu64 " ms on the hosts %#" PRIx64, f->sync_us / SIM_MS, f->slow_hosts);
}

/* It lasts until everything is healed. */
void begin_cold_state(struct plan_fault *f) {
    const uint32_t pages = (uint32_t)prng_range(&f->prng, 1, FAULT_COLD_PAGES_MAX);
    sim_disk_cold_state(plan_host(f->plan, f->host), FAULT_SEEK_US, pages);
    plan_describe(f, "node %" PRIu32 ", %" PRIu32 " pages", f->host, pages);
    f->until_us = 0;
}

/*
 * Slows one environment on all hosts, so that a write acknowledged too early is not yet durable. The next
 * acknowledgement then triggers a power cut (fault_acknowledged).
 */
void begin_ambush(struct plan_fault *f) {
    f->waiting = true;
    f->everywhere = true;
    f->slow_envs = 1u << (f->plan->hunting ? DISK_LOG : draw_env(f, 600000));
    f->slow_factor = (uint32_t)prng_range(&f->prng, 1, 400);
    fault_set_pace(f->plan);
    describe_pace(f);
}

/*
 * Cuts the power of all hosts, of a leader (which alone knows the commit index), or of a random host. This hits the
 * put's coordinator often enough.
 */
static void strike(struct plan_fault *f) {
    f->slow_envs = f->plan->hunting ? f->slow_envs : 0; /* A slow log delays the next leader's first commit. */
    fault_set_pace(f->plan);
    plan_describe(f, "a put is acknowledged: ");
    uint64_t choice = prng_below(&f->prng, 100), aim = prng_u64(&f->prng);
    uint32_t any = fault_any_host(f);
    if (f->plan->hunting || choice < 30) {
        plan_crash(f, plan_leader(f->plan, aim, any), SIM_CRASH_POWER, plan_lasting(f));
    } else if (choice < 80) {
        begin_blackout(f);
    } else {
        plan_crash(f, any, SIM_CRASH_POWER, plan_lasting(f));
    }
    f->until_us = 0;
    plan_publish(f);
}

void fault_acknowledged(struct plan_fault *f, uint64_t size) {
    CHECK(f->active);
    /* Prefer files with chunks, which have more write paths than inline files. */
    if (f->waiting && (f->plan->hunting || size > FAULT_INLINE || prng_chance(&f->prng, 100000))) {
        f->waiting = false;
        fault_step_after(f, strike, 0);
    }
}

/* ---- hung, failing and full disks -------------------------------------------------------------------------------- */

void begin_hung_disk(struct plan_fault *f) {
    f->until_us = sim_now_us(fault_sim(f)) + prng_range(&f->prng, 100 * SIM_MS, FAULT_HANG_US_MAX);
    bool all = prng_chance(&f->prng, 600000);
    enum disk_env one = draw_env(f, 0);
    if (all) {
        sim_disk_hang(plan_host(f->plan, f->host), f->until_us);
        plan_describe(f, "node %" PRIu32, f->host);
    } else {
        sim_disk_hang_one(plan_host(f->plan, f->host), one, f->until_us);
        plan_describe(f, "node %" PRIu32 ", %s", f->host, env_name(one));
    }
}

/* The pause may outlast the fault, as a hang does. */
static void pause_disks(struct plan_fault *f) {
    const uint64_t pause_us = prng_range(&f->prng, SIM_SECOND, FAULT_PAUSE_US_MAX);
    for (uint32_t host = 1; host <= f->plan->swarm->count; host++) {
        sim_disk_hang(plan_host(f->plan, host), sim_now_us(fault_sim(f)) + pause_us);
    }
    fault_step_after(f, pause_disks, pause_us + prng_range(&f->prng, 100 * SIM_MS, FAULT_PAUSE_US_MAX));
}

void begin_paused_disks(struct plan_fault *f) {
    plan_describe(f, "all nodes");
    pause_disks(f);
}

void begin_commit(struct plan_fault *f) {
    enum disk_env env = draw_env(f, 300000);
    if (sim_host_up(plan_host(f->plan, f->host))) {
        swarm_node(f->plan->swarm, f->host)->excused = true;
        sim_disk_fail_commit(plan_host(f->plan, f->host), env);
    }
    plan_describe(f, "the next one of node %" PRIu32 ", %s, fails", f->host, env_name(env));
    f->until_us = 0;
}

static void set_free_space(struct plan_fault *f, uint32_t host, bool by_others, uint64_t left) {
    if (by_others) {
        sim_disk_fill(plan_host(f->plan, host), left);
    } else {
        sim_disk_allow(plan_host(f->plan, host), left);
    }
}

/*
 * Other programs fill the file system to about one of the levels of disk_budget.h, or to the last byte. Alternatively,
 * the node's capacity drops to just above its usage. The workload fills the rest.
 */
void begin_full_disk(struct plan_fault *f) {
    struct swarm *w = f->plan->swarm;
    uint64_t level = disk_budget_reserve(w->capacity) >> prng_below(&f->prng, FAULT_LEVELS);
    bool to_the_last = prng_chance(&f->prng, FAULT_TO_THE_LAST);
    bool by_others = prng_chance(&f->prng, FAULT_BY_OTHERS);
    uint64_t left = by_others ? (to_the_last ? 0 : level) + prng_below(&f->prng, FAULT_LITTLE)
                              : prng_below(&f->prng, FAULT_ALLOWED);
    f->everywhere = prng_chance(&f->prng, 400000);
    bool pinned = prng_chance(&f->prng, FAULT_PINNED), no_holes = prng_chance(&f->prng, FAULT_NO_HOLES);
    w->low_on_disk = true;
    for (uint32_t host = 1; host <= w->count; host++) {
        if (f->everywhere || host == f->host) {
            sim_disk_pin_pages(plan_host(f->plan, host), pinned);
            sim_disk_refuse_holes(plan_host(f->plan, host), no_holes);
            set_free_space(f, host, by_others, left);
        }
    }
    if (f->everywhere) {
        plan_describe(f, "all nodes");
    } else {
        plan_describe(f, "node %" PRIu32, f->host);
    }
    plan_describe(f, by_others ? ", others leave %" PRIu64 " bytes" : ", %" PRIu64 " bytes more are allowed", left);
    plan_describe(f, "%s%s", pinned ? ", a reader pins freed pages" : "", no_holes ? ", no holes" : "");
}

/* The neighbours of a ZFS dataset have grown. Only the fault FULL_DISK leaves a node without space. */
void begin_shrink(struct plan_fault *f) {
    struct sim_host *h = plan_host(f->plan, f->host);
    const uint64_t size = f->plan->swarm->capacity >> prng_range(&f->prng, 1, FAULT_HALVINGS_MAX);
    plan_crash(f, f->host, SIM_CRASH_POWER, (f->until_us - sim_now_us(fault_sim(f))) / 4);
    if (sim_disk_size_bytes(h) - sim_disk_free_bytes(h) < size / 2) {
        plan_describe(f, ", with %" PRIu64 " MiB", size >> 20);
        sim_disk_resize(h, size);
    }
}

void fault_end_shrink(struct plan_fault *f) {
    sim_disk_resize(plan_host(f->plan, f->host), f->plan->swarm->capacity);
}

static bool has_full_disk(const struct plan *p, uint32_t host) {
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        const struct plan_fault *f = &p->faults[i];
        if (f->active && !f->skipped && f->kind == PLAN_FULL_DISK && (f->everywhere || f->host == host)) {
            return true;
        }
    }
    return false;
}

void fault_end_full(struct plan_fault *f) {
    struct plan *p = f->plan;
    for (uint32_t host = 1; host <= p->swarm->count; host++) {
        if ((f->everywhere || host == f->host) && !has_full_disk(p, host)) {
            sim_disk_pin_pages(plan_host(p, host), false);
            sim_disk_refuse_holes(plan_host(p, host), false);
            sim_disk_fill(plan_host(p, host), SIM_DISK_EMPTY);
            sim_disk_allow(plan_host(p, host), SIM_DISK_EMPTY);
        }
    }
}

/* ---- corruption -------------------------------------------------------------------------------------------------- */

/* Corrupts some chunks of one host, where enough good copies remain. */
void begin_rot(struct plan_fault *f) {
    struct swarm *w = f->plan->swarm;
    uint32_t want = (uint32_t)prng_range(&f->prng, 1, FAULT_ROT_MAX), done = 0;
    for (uint32_t i = 0; i < want; i++) {
        struct digest from, found;
        prng_fill(&f->prng, from.bytes, sizeof(from.bytes));
        uint64_t where = prng_u64(&f->prng);
        if (copies_find_expendable(w, f->host, &from, &found) &&
            sim_disk_rot(plan_host(f->plan, f->host), &found, where)) {
            swarm_note_corrupt(w, f->host, &found);
            done++;
        }
    }
    plan_describe(f, "%" PRIu32 " bits in chunks of node %" PRIu32, done, f->host);
    f->until_us = 0;
}

void begin_destroy(struct plan_fault *f) {
    struct swarm *w = f->plan->swarm;
    const uint64_t index = prng_below(&f->prng, SWARM_DOOMED_IN_SEED);
    const bool destroys = index < w->doomed_count && !w->doomed[index].destroyed && !swarm_has_clones(w);
    if (destroys) {
        doomed_destroy(w, &w->doomed[index], f->host, &f->prng);
    }
    plan_describe(f, "%s", destroys ? w->doomed[index].name : "nothing");
    f->until_us = 0;
}

/* Breaks a B-tree page. The chunk behind it is corrupted too, so that no other fault counts on this copy. */
void begin_page(struct plan_fault *f) {
    struct swarm *w = f->plan->swarm;
    struct sim_host *h = plan_host(f->plan, f->host);
    struct digest from, found;
    prng_fill(&f->prng, from.bytes, sizeof(from.bytes));
    bool breaks = !sim_disk_page_broken(h) && copies_find_expendable(w, f->host, &from, &found) &&
                  sim_disk_rot(h, &found, prng_u64(&f->prng));
    if (breaks) {
        swarm_note_corrupt(w, f->host, &found);
        sim_disk_break_page(h, &found);
    }
    plan_describe(f, "%s of node %" PRIu32, breaks ? "one" : "none", f->host);
    f->until_us = 0;
}

/* Corrupts some rows of one host, in any table, where enough good replicas remain. */
void begin_rot_row(struct plan_fault *f) {
    static const char *const names[TABLE_COUNT] = {
#define FAULT_TABLE_NAME(id, name) [TABLE_##id] = (name),
        TXN_TABLES(FAULT_TABLE_NAME)
#undef FAULT_TABLE_NAME
    };
    uint32_t want = (uint32_t)prng_range(&f->prng, 1, 3);
    plan_describe(f, "node %" PRIu32 ":", f->host);
    for (uint32_t i = 0; i < want; i++) {
        enum txn_table table;
        uint32_t group;
        if (rot_any(f->plan->swarm, f->host, &f->prng, &table, &group)) {
            plan_describe(f, " a row of %s of group %" PRIu32, names[table], group);
        }
    }
    f->until_us = 0;
}

/* Sets the host's rate of misdirected reads to the highest among its active faults. */
void fault_set_misreads(struct plan *p, uint32_t host) {
    uint32_t millionths = 0;
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        const struct plan_fault *f = &p->faults[i];
        bool on_it = f->active && !f->skipped && f->host == host;
        millionths = on_it && f->misread > millionths ? f->misread : millionths;
    }
    sim_disk_misread(plan_host(p, host), millionths);
}

void begin_misread(struct plan_fault *f) {
    f->misread = (uint32_t)prng_range(&f->prng, 1000, 500000);
    f->plan->swarm->misreads = true;
    fault_set_misreads(f->plan, f->host);
    plan_describe(f, "%.1f %% of the reads of chunks of node %" PRIu32, f->misread / 1e4, f->host);
}
