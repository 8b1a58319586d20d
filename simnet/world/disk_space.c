/* The blocks that the simulated stores hold in their file system.
 *
 * As in LMDB, a transaction writes new pages beside the old ones, and the pages that it frees become usable only after
 * the next commit. Until then they are pinned: they count as spare, but a write that relies on them grows the file.
 * Once a second, spare pages that are not pinned become holes, by the rules of node/store/disk_budget.h. The journal
 * reuses its files, and has neither pinned pages nor holes. A view pins all pages that are freed while it is open.
 *
 * For a real LMDB file, these rules only predict whether a commit fits. Its size is measured afterwards. */
#include "simnet/world/disk_space.h"

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/disk_budget.h"
#include "node/store/store.h"
#include "simnet/world/checked_journal.h"
#include "simnet/world/internal.h"
#include "simnet/world/lmdb_file.h"

#define SCATTERED_PIECES 3 /* Scattered free space is divided into this many pieces. */

uint64_t sim_disk_free_bytes(const struct sim_host *h) {
    uint64_t taken = h->others_bytes;
    for (int env = 0; env < DISK_ENVS; env++) {
        taken += h->file_bytes[env];
    }
    return taken < h->size_bytes ? h->size_bytes - taken : 0;
}

uint64_t sim_space_used_bytes(const struct sim_host *h, enum disk_env env) {
    return h->lmdb[env] ? h->lmdb[env]->used_bytes : store_used_bytes(h->stores[env]);
}

void sim_space_measure(struct sim_host *h, enum disk_env env) {
    uint64_t used = store_used_bytes(h->stores[env]);
    if (env == DISK_LOG) {
        h->file_bytes[env] = checked_journal_allocated_bytes(h->stores[env]);
    } else if (h->lmdb[env]) {
        uint64_t allocated = used + store_spare_bytes(h->stores[env]);
        if (allocated > h->file_bytes[env]) {
            h->freed_bytes[env] += allocated - h->file_bytes[env]; /* It has copied more pages than predicted. */
        }
        h->lmdb[env]->used_bytes = used;
        h->file_bytes[env] = allocated;
    } else if (used > h->file_bytes[env]) {
        h->file_bytes[env] = used;
    }
}

uint64_t sim_space_spare_bytes(const struct sim_host *h, enum disk_env env) {
    uint64_t used = sim_space_used_bytes(h, env);
    return h->file_bytes[env] > used ? h->file_bytes[env] - used : 0;
}

static uint64_t usable_spare_bytes(const struct sim_host *h, enum disk_env env) {
    uint64_t spare = sim_space_spare_bytes(h, env);
    uint64_t viewed = sim_disk_viewed_bytes(h, env);
    uint64_t pinned = viewed > h->pinned_bytes[env] ? viewed : h->pinned_bytes[env];
    return spare > pinned ? spare - pinned : 0;
}

int sim_space_allocate(struct sim_host *h, enum disk_env env, uint64_t txn_bytes, uint64_t map_bytes) {
    if (env == DISK_LOG) { /* As with copy on write, even a record in a preallocated file needs free space. */
        checked_journal_set_free_bytes(h->stores[env], sim_disk_free_bytes(h));
        return txn_bytes <= sim_disk_free_bytes(h) ? 0 : ERR_NO_SPACE;
    }
    uint64_t usable = usable_spare_bytes(h, env), used = sim_space_used_bytes(h, env);
    if (env == DISK_CHUNKS && h->scattered && txn_bytes > usable / SCATTERED_PIECES) {
        usable = 0;
    }
    uint64_t held = h->file_bytes[env] > used ? h->file_bytes[env] : used;
    uint64_t wanted = held + (txn_bytes > usable ? txn_bytes - usable : 0), more = wanted - h->file_bytes[env];
    if (more > sim_disk_free_bytes(h) || (more > 0 && wanted > map_bytes)) {
        return ERR_NO_SPACE;
    }
    h->file_bytes[env] = wanted;
    return 0;
}

void sim_space_freed(struct sim_host *h, enum disk_env env, uint64_t freed_bytes) {
    if (env != DISK_LOG) {
        h->freed_bytes[env] += freed_bytes;
        h->pinned_bytes[env] = freed_bytes + (h->pins_pages ? h->pinned_bytes[env] : 0);
    }
}

bool sim_space_is_taken(const struct sim_host *h, uint64_t txn_bytes) {
    const uint64_t pinned = h->pinned_bytes[DISK_META] + h->pinned_bytes[DISK_CHUNKS];
    return h->cramped || (h->pins_pages && sim_disk_free_bytes(h) + pinned >= txn_bytes);
}

static struct disk_usage usage_of(const struct sim_host *h, uint64_t capacity) {
    struct disk_usage usage = {.capacity = capacity, .free_bytes = sim_disk_free_bytes(h)};
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        usage.used_bytes += sim_space_used_bytes(h, env);
    }
    usage.spare[DISK_USE_NAMES] = sim_space_spare_bytes(h, DISK_META);
    return usage;
}

static uint64_t waste_allowed(const struct sim_host *h, uint64_t capacity) {
    const struct disk_usage usage = usage_of(h, capacity);
    return disk_budget_waste(&usage);
}

static bool limits_waste(const struct sim_host *h, enum disk_env env, uint64_t capacity) {
    return env == DISK_META || (env == DISK_CHUNKS && disk_budget_needs_spare(capacity, sim_disk_free_bytes(h)));
}

static bool returns_all(const struct sim_host *h, enum disk_env env, uint64_t capacity) {
    const struct disk_usage usage = usage_of(h, capacity);
    return env != DISK_LOG && disk_budget_returns_all(&usage, env == DISK_META ? DISK_USE_NAMES : DISK_USE_CHUNKS);
}

/* store_reclaim() releases the pages that only the last commit pins. */
static bool unpins(const struct sim_host *h, enum disk_env env, uint64_t capacity) {
    return h->pinned_bytes[env] > 0 && !h->pins_pages && returns_all(h, env, capacity);
}

static uint64_t returnable_bytes(const struct sim_host *h, enum disk_env env, uint64_t capacity) {
    bool all = returns_all(h, env, capacity);
    uint64_t wanted = disk_budget_to_return(sim_space_used_bytes(h, env), sim_space_spare_bytes(h, env), all);
    uint64_t usable = env == DISK_LOG || h->refuses_holes ? 0 : usable_spare_bytes(h, env);
    return wanted < usable ? wanted : usable;
}

bool sim_space_may_return(const struct sim_host *h, enum disk_env env, uint64_t capacity) {
    if (sim_stores_has_span(h, env)) {
        return true;
    }
    const bool may_compact =
        h->lmdb[env] && env == DISK_META && sim_space_used_bytes(h, env) > waste_allowed(h, capacity);
    return may_compact || unpins(h, env, capacity) || returnable_bytes(h, env, capacity) > 0;
}

/* A span has its own thresholds, for each file. */
static bool punches(const struct sim_host *h, enum disk_env env, uint64_t capacity) {
    if (sim_stores_has_span(h, env)) {
        return !h->refuses_holes && !h->pins_pages;
    }
    return returnable_bytes(h, env, capacity) > 0;
}

/* Takes one step as node/uv/disk_writer.c does, and returns whether another may follow. */
static bool return_from_lmdb(struct sim_host *h, enum disk_env env, uint64_t capacity) {
    const uint64_t step_bytes = disk_budget_reclaim_step(capacity, sim_disk_free_bytes(h));
    int steps = 0;
    if (step_bytes > 0 && limits_waste(h, env, capacity) && !h->pins_pages) {
        steps = store_reclaim(h->stores[env], waste_allowed(h, capacity), step_bytes);
        CHECK(steps >= 0);
        sim_space_measure(h, env);
    }
    if (step_bytes > 0 && sim_stores_has_span(h, env)) {
        const int rc = store_span_maintain(h->stores[env], SIM_UPKEEP_BYTES);
        CHECK(rc >= 0);
        steps += rc;
        sim_space_measure(h, env);
    }
    if (punches(h, env, capacity)) {
        (void)store_return_space(h->stores[env], returns_all(h, env, capacity));
        sim_space_measure(h, env);
    }
    return steps > 0;
}

void sim_space_return(struct sim_host *h, enum disk_env env, uint64_t capacity) {
    if (unpins(h, env, capacity)) {
        h->pinned_bytes[env] = 0;
    }
    if (!h->lmdb[env]) {
        h->file_bytes[env] -= returnable_bytes(h, env, capacity);
        return;
    }
    bool more = !sim_disk_open_txn(h, env);
    for (int i = 0; i < DISK_RECLAIM_STEPS_MAX && more; i++) {
        more = return_from_lmdb(h, env, capacity);
    }
}

uint64_t sim_disk_size_bytes(const struct sim_host *h) {
    return h->size_bytes;
}

uint64_t sim_disk_chunk_bytes(const struct sim_host *h) {
    return h->file_bytes[DISK_CHUNKS];
}

void sim_disk_resize(struct sim_host *h, uint64_t size_bytes) {
    CHECK(size_bytes <= h->sim->options.capacity_bytes);
    sim_record_event(h->sim, SIM_FAULT, h->number, size_bytes, "resize", 6);
    h->size_bytes = size_bytes;
    if (h->boots == 0) {
        sim_stores_reset(h); /* The size of the journal's files depends on it. */
    } else {
        sim_stores_follow_size(h);
    }
}

void sim_disk_pin_pages(struct sim_host *h, bool pinned) {
    sim_record_event(h->sim, SIM_FAULT, h->number, pinned, "pin", 3);
    h->pins_pages = pinned;
    for (int env = 0; env < DISK_ENVS && !pinned; env++) {
        h->pinned_bytes[env] = 0;
    }
}

void sim_disk_refuse_holes(struct sim_host *h, bool refused) {
    sim_record_event(h->sim, SIM_FAULT, h->number, refused, "no holes", 8);
    h->refuses_holes = refused;
}

void sim_disk_allow(struct sim_host *h, uint64_t more_bytes) {
    sim_record_event(h->sim, SIM_FAULT, h->number, more_bytes, "allow", 5);
    h->allowed_bytes = 0;
    for (int env = 0; env < DISK_ENVS && more_bytes != SIM_DISK_EMPTY; env++) {
        h->allowed_bytes += sim_space_used_bytes(h, env);
    }
    h->allowed_bytes += more_bytes != SIM_DISK_EMPTY ? more_bytes : 0;
}

void sim_disk_map(struct sim_host *h, uint64_t address_bytes) {
    sim_record_event(h->sim, SIM_FAULT, h->number, address_bytes, "map", 3);
    h->address_bytes = address_bytes != SIM_DISK_EMPTY ? address_bytes : 0;
}

void sim_disk_scatter(struct sim_host *h) {
    sim_record_event(h->sim, SIM_FAULT, h->number, 0, "scatter", 7);
    h->scattered = true;
}

void sim_disk_limit_txns(struct sim_host *h, uint64_t bytes) {
    h->txn_bytes = bytes;
}
