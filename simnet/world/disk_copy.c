/* Copies of a host's stores, for simulating backups, restores and moves to another disk. */
#include <stdlib.h>

#include "crypto/check.h"
#include "node/store/store.h"
#include "simnet/world/internal.h"

/* A store's corruption report is kept in its files, so it is copied with them. */
struct sim_copy {
    struct store *stores[DISK_ENVS];
    struct store_report reports[DISK_ENVS];
};

struct sim_copy *sim_disk_copy(struct sim_host *h) {
    struct sim_copy *copy = calloc(1, sizeof(*copy));
    CHECK(copy);
    for (int env = 0; env < DISK_ENVS; env++) {
        CHECK(store_mem_copy(h->stores[env], &copy->stores[env]) == 0);
        copy->reports[env] = h->reports[env];
    }
    return copy;
}

void sim_disk_restore(struct sim_host *h, const struct sim_copy *copy, unsigned envs) {
    CHECK(!h->up && (envs & ~SIM_ENVS_ALL) == 0);
    sim_record_event(h->sim, SIM_FAULT, h->number, envs, "put back", 8);
    for (int env = 0; env < DISK_ENVS; env++) {
        if ((envs & 1u << env) != 0) {
            store_close(h->stores[env]);
            h->made[env] = true;
            CHECK(store_mem_copy(copy->stores[env], &h->stores[env]) == 0);
            h->reports[env] = copy->reports[env];
            sim_page_forget(h, (enum disk_env)env);
            uint64_t used = store_used_bytes(h->stores[env]);
            h->file_bytes[env] = used > h->file_bytes[env] ? used : h->file_bytes[env];
        }
    }
}

void sim_disk_move(struct sim_host *h) {
    CHECK(!h->up);
    sim_record_event(h->sim, SIM_FAULT, h->number, ++h->moves, "move", 4);
}

struct store *sim_copy_store(const struct sim_copy *copy, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return copy->stores[env];
}

void sim_copy_free(struct sim_copy *copy) {
    for (int env = 0; copy && env < DISK_ENVS; env++) {
        store_close(copy->stores[env]);
    }
    free(copy);
}
