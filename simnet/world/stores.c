/* The stores of a host, which survive its crashes: their creation, their loss, and copies of them. */
#include "simnet/world/stores.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/store/disk_budget.h"
#include "simnet/world/checked_journal.h"
#include "simnet/world/internal.h"
#include "simnet/world/lmdb_file.h"

#define CHUNK_FILE_MIN ((uint64_t)256 << 10)
#define CHUNK_FILE_SIZES 4 /* Each is twice the previous one. */
#define IDLE_FILES 8
#define CUT_OFFSET_MIN ((uint64_t)16 << 10) /* Behind LMDB's meta pages. */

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

static uint64_t free_above_reserve(const void *host) {
    const struct sim_host *h = host;
    const uint64_t free_bytes = sim_disk_free_bytes(h);
    const uint64_t reserve = disk_budget_reserve(disk_budget_capacity(h->allowed_bytes, h->size_bytes));
    return free_bytes - MIN(reserve, free_bytes);
}

static struct any_store lmdb_open(const struct sim_host *h, enum disk_env env, const struct lmdb_file *original) {
    const struct store_options chunks = {.file_bytes = CHUNK_FILE_MIN
                                                       << (prng_mix(sim_seed(h->sim)) + h->number) % CHUNK_FILE_SIZES,
                                         .idle_files_max = IDLE_FILES,
                                         .free_bytes = free_above_reserve,
                                         .owner = h};
    struct lmdb_file *f = lmdb_file_open(original, env == DISK_CHUNKS ? &chunks : NULL);
    return (struct any_store){f->store, f};
}

static struct any_store any_open(const struct sim_host *h, enum disk_env env) {
    struct any_store s = {0};
    if (env == DISK_LOG) {
        s.store = checked_journal_open(prng_mix(sim_seed(h->sim)) + h->number, segment_bytes(h));
    } else if (h->sim->uses_lmdb) {
        s = lmdb_open(h, env, NULL);
    } else {
        CHECK(store_open_mem(&s.store) == 0);
    }
    return s;
}

static struct any_store any_copy(const struct sim_host *h, struct any_store original, enum disk_env env) {
    struct any_store s = {0};
    if (env == DISK_LOG) {
        s.store = checked_journal_copy(original.store);
    } else if (original.lmdb) {
        s = lmdb_open(h, env, original.lmdb);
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

/* Returns the limit to restore. */
static uint64_t cut_writes(struct sim_host *h) {
    struct prng *prng = prng_at(&h->crash_prng, h->sim->now_us);
    return lmdb_limit_writes(prng_range(prng, CUT_OFFSET_MIN, 2 * h->lmdb[DISK_CHUNKS]->options.file_bytes));
}

bool sim_stores_has_span(const struct sim_host *h, enum disk_env env) {
    return env == DISK_CHUNKS && h->lmdb[env] != NULL;
}

void sim_stores_commit(struct sim_host *h, enum disk_env env, struct txn *txn, bool crashes) {
    if (crashes && sim_stores_has_span(h, env)) {
        const uint64_t usual = cut_writes(h);
        (void)store_commit(txn);
        (void)lmdb_limit_writes(usual);
    } else {
        CHECK(store_commit(txn) == 0);
    }
    sim_space_measure(h, env);
}

static void reopen_span(struct sim_host *h) {
    lmdb_file_reopen(h->lmdb[DISK_CHUNKS]);
    h->stores[DISK_CHUNKS] = h->lmdb[DISK_CHUNKS]->store;
    sim_space_measure(h, DISK_CHUNKS);
}

/* Every crash also interrupts a step of indexing and compaction, if there is one to take. */
static void interrupt_upkeep(struct sim_host *h) {
    const uint64_t usual = cut_writes(h);
    (void)store_span_maintain(h->stores[DISK_CHUNKS], SIM_UPKEEP_BYTES);
    (void)lmdb_limit_writes(usual);
}

void sim_stores_recover(struct sim_host *h) {
    checked_journal_recover(h->stores[DISK_LOG], !h->powered, &h->reports[DISK_LOG]);
    sim_space_measure(h, DISK_LOG);
    replace(h, DISK_META, any_copy(h, any_of(h, DISK_META), DISK_META));
    if (sim_stores_has_span(h, DISK_CHUNKS)) {
        interrupt_upkeep(h);
        reopen_span(h);
    }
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

void sim_stores_follow_size(struct sim_host *h) {
    checked_journal_set_segment_bytes(h->stores[DISK_LOG], segment_bytes(h));
}

void sim_use_segments(struct sim *s, uint32_t bytes) {
    s->segment_bytes = bytes;
    reset_all(s);
}

uint32_t sim_deleted_chunk_files(const struct sim *s) {
    uint32_t count = 0;
    for (uint32_t i = 0; s->uses_lmdb && i < s->host_count; i++) {
        count += lmdb_file_count_deleted(s->hosts[i].lmdb[DISK_CHUNKS]);
    }
    return count;
}

void sim_disk_slow_views(struct sim_host *h, uint64_t latency_us) {
    sim_record_event(h->sim, SIM_FAULT, h->number, latency_us, "slow views", 10);
    h->view_read_us = latency_us;
}

struct sim_disk_work sim_disk_work(const struct sim_host *h, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return h->work[env];
}

bool sim_hide_chunk(struct sim_host *h, const struct digest *digest) {
    struct digest flipped = *digest;
    flipped.bytes[DIGEST_SIZE - 1] ^= 1;
    return lmdb_file_replace_numbered(h->lmdb[DISK_CHUNKS], (struct slice){digest->bytes, DIGEST_SIZE}, flipped.bytes);
}

struct span_counts sim_chunk_file_counts(const struct sim_host *h) {
    CHECK(sim_stores_has_span(h, DISK_CHUNKS));
    return store_span_counts(h->stores[DISK_CHUNKS]);
}

void sim_stores_allow(struct sim_host *h, enum span_layout layout) {
    if (sim_stores_has_span(h, DISK_CHUNKS)) {
        store_span_allow(h->stores[DISK_CHUNKS], layout);
    }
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
        copy->stores[env] = any_copy(h, any_of(h, env), env);
        copy->reports[env] = h->reports[env];
    }
    return copy;
}

void sim_disk_restore(struct sim_host *h, const struct sim_copy *copy, unsigned envs) {
    CHECK(!h->up && (envs & ~SIM_ENVS_ALL) == 0);
    sim_record_event(h->sim, SIM_FAULT, h->number, envs, "put back", 8);
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        if ((envs & 1u << env) != 0) {
            replace(h, env, any_copy(h, copy->stores[env], env));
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
