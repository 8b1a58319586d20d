/* The stores of a host, which survive its crashes: their creation, their loss, and copies of them. */
#include "simnet/world/stores.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/store/disk_budget.h"
#include "simnet/world/checked_journal.h"
#include "simnet/world/internal.h"
#include "simnet/world/lmdb_file.h"

/* A store of any kind. */
struct any_store {
    struct store *store;
    struct lmdb_file *lmdb; /* The owner of `store`, or NULL. */
};

/* A store's corruption report is kept in its files, so it is copied with them. */
struct sim_copy {
    struct any_store stores[DISK_ENVS];
    struct store_report reports[DISK_ENVS];
};

static struct any_store any_of(const struct sim_host *h, enum disk_env env) {
    return (struct any_store){h->stores[env], h->lmdb[env]};
}

static uint32_t segment_bytes(const struct sim_host *h) {
    return h->sim->segment_bytes > 0 ? h->sim->segment_bytes : disk_budget_segment(h->size_bytes);
}

static struct any_store any_open(const struct sim_host *h, enum disk_env env) {
    struct any_store s = {0};
    if (env == DISK_LOG) {
        s.store = checked_journal_open(prng_mix(sim_seed(h->sim)) + h->number, segment_bytes(h));
    } else if (h->sim->uses_lmdb) {
        s.lmdb = lmdb_file_open(NULL, env == DISK_CHUNKS);
        s.store = s.lmdb->store;
    } else {
        CHECK(store_open_mem(&s.store) == 0);
    }
    return s;
}

static struct any_store any_copy(struct any_store original, enum disk_env env) {
    struct any_store s = {0};
    if (env == DISK_LOG) {
        s.store = checked_journal_copy(original.store);
    } else if (original.lmdb) {
        s.lmdb = lmdb_file_open(original.lmdb, env == DISK_CHUNKS);
        s.store = s.lmdb->store;
    } else {
        CHECK(store_mem_copy(original.store, &s.store) == 0);
    }
    return s;
}

static void any_close(struct any_store s) {
    if (s.lmdb) {
        lmdb_file_close(s.lmdb);
    } else {
        store_close(s.store);
    }
}

static void replace(struct sim_host *h, enum disk_env env, struct any_store s) {
    any_close(any_of(h, env));
    h->stores[env] = s.store;
    h->lmdb[env] = s.lmdb;
    sim_page_forget(h, env);
    sim_space_measure(h, env);
}

void sim_stores_reset(struct sim_host *h) {
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        h->made[env] = false;
        h->file_bytes[env] = 0;
        replace(h, env, any_open(h, env));
    }
}

/* A chunk store keeps no state outside its file, and is expensive to copy. */
void sim_stores_recover(struct sim_host *h) {
    checked_journal_recover(h->stores[DISK_LOG], !h->powered, &h->reports[DISK_LOG]);
    sim_space_measure(h, DISK_LOG);
    replace(h, DISK_META, any_copy(any_of(h, DISK_META), DISK_META));
}

void sim_stores_close(struct sim_host *h) {
    CHECK(!h->up);
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        any_close(any_of(h, env));
    }
}

static void reset_all(struct sim *s) {
    for (uint32_t i = 0; i < s->host_count; i++) {
        CHECK(s->hosts[i].boots == 0);
        sim_stores_reset(&s->hosts[i]);
    }
}

void sim_use_lmdb(struct sim *s) {
    s->uses_lmdb = true;
    reset_all(s);
}

void sim_use_segments(struct sim *s, uint32_t bytes) {
    s->segment_bytes = bytes;
    reset_all(s);
}

/* ---- losses ------------------------------------------------------------------------------------------------------ */

void sim_disk_wipe(struct sim_host *h) {
    CHECK(!h->up);
    sim_record_event(h->sim, SIM_FAULT, h->number, 0, "wipe", 4);
    memset(h->reports, 0, sizeof(h->reports));
    sim_stores_reset(h);
}

void sim_disk_lose(struct sim_host *h, enum disk_env env) {
    CHECK(!h->up && env < DISK_ENVS);
    sim_record_event(h->sim, SIM_FAULT, h->number, env, "lose", 4);
    replace(h, env, any_open(h, env));
    h->made[env] = false;
}

void sim_journal_mark(struct sim_host *h) {
    h->marked_record = store_position(h->stores[DISK_LOG]);
}

uint32_t sim_journal_since_mark(const struct sim_host *h) {
    uint64_t newest = store_position(h->stores[DISK_LOG]);
    return newest > h->marked_record ? (uint32_t)(newest - h->marked_record) : 0;
}

bool sim_journal_lose(struct sim_host *h, uint32_t behind, uint32_t count) {
    CHECK(!h->up && count > 0);
    if ((uint64_t)behind + count > sim_journal_since_mark(h)) {
        return false;
    }
    uint64_t last = store_position(h->stores[DISK_LOG]) - behind;
    sim_record_event(h->sim, SIM_FAULT, h->number, last, "lose records", 12);
    checked_journal_corrupt(h->stores[DISK_LOG], last - count + 1, last, &h->reports[DISK_LOG]);
    sim_space_measure(h, DISK_LOG);
    return true;
}

bool sim_disk_holds(const struct sim_host *h, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return h->made[env];
}

void sim_disk_make(struct sim_host *h) {
    for (int env = 0; env < DISK_ENVS; env++) {
        h->made[env] = true;
    }
}

/* ---- copies ------------------------------------------------------------------------------------------------------ */

struct sim_copy *sim_disk_copy(struct sim_host *h) {
    struct sim_copy *copy = calloc(1, sizeof(*copy));
    CHECK(copy);
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        copy->stores[env] = any_copy(any_of(h, env), env);
        copy->reports[env] = h->reports[env];
    }
    return copy;
}

void sim_disk_restore(struct sim_host *h, const struct sim_copy *copy, unsigned envs) {
    CHECK(!h->up && (envs & ~SIM_ENVS_ALL) == 0);
    sim_record_event(h->sim, SIM_FAULT, h->number, envs, "put back", 8);
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        if ((envs & 1u << env) != 0) {
            replace(h, env, any_copy(copy->stores[env], env));
            h->made[env] = true;
            h->reports[env] = copy->reports[env];
        }
    }
}

void sim_disk_move(struct sim_host *h) {
    CHECK(!h->up);
    sim_record_event(h->sim, SIM_FAULT, h->number, ++h->moves, "move", 4);
}

struct store *sim_copy_store(const struct sim_copy *copy, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return copy->stores[env].store;
}

void sim_copy_free(struct sim_copy *copy) {
    for (int env = 0; copy && env < DISK_ENVS; env++) {
        any_close(copy->stores[env]);
    }
    free(copy);
}
