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
    return taken < h->sim->options.capacity_bytes ? h->sim->options.capacity_bytes - taken : 0;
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

static bool returns_all(const struct sim_host *h, enum disk_env env, uint64_t capacity) {
    return env == DISK_CHUNKS && disk_budget_needs_spare(capacity, sim_disk_free_bytes(h));
}

uint64_t sim_space_returnable_bytes(const struct sim_host *h, enum disk_env env, uint64_t capacity) {
    bool all = returns_all(h, env, capacity);
    uint64_t wanted = disk_budget_to_return(sim_space_used_bytes(h, env), sim_space_spare_bytes(h, env), all);
    uint64_t usable = env == DISK_LOG || h->refuses_holes ? 0 : usable_spare_bytes(h, env);
    return wanted < usable ? wanted : usable;
}

void sim_space_return(struct sim_host *h, enum disk_env env, uint64_t capacity) {
    uint64_t bytes = sim_space_returnable_bytes(h, env, capacity);
    if (!h->lmdb[env]) {
        h->file_bytes[env] -= bytes;
    } else if (bytes > 0 && !sim_disk_open_txn(h, env)) {
        (void)store_return_space(h->stores[env], returns_all(h, env, capacity));
        sim_space_measure(h, env);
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
