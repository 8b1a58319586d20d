/* Sets the faults of a host's disk, which outlast its node. disk.c applies them. */
#include "crypto/check.h"
#include "simnet/world/internal.h"
#include "simnet/world/partial_faults.h"

void sim_disk_delay_syncs(struct sim_host *h, uint64_t us) {
    h->chunk_sync_us = us;
}

void sim_disk_slow_syncs(struct sim_host *h, uint64_t us) {
    h->sync_us = us;
}

void sim_disk_cold_reads(struct sim_host *h, uint64_t us) {
    h->cold_read_us = us;
}

void sim_disk_slow(struct sim_host *h, enum disk_env env, uint32_t factor) {
    CHECK(env < DISK_ENVS && factor >= 1);
    sim_record_event(h->sim, SIM_FAULT, h->number, (uint64_t)env << 32 | factor, "slow", 4);
    h->slow_factor[env] = factor;
}

void sim_disk_hang(struct sim_host *h, uint64_t until_us) {
    CHECK(until_us < SIM_FOREVER);
    sim_record_event(h->sim, SIM_FAULT, h->number, until_us, "hang", 4);
    for (int env = 0; env < DISK_ENVS; env++) {
        h->reads_hung_until_us[env] = h->writes_hung_until_us[env] = until_us;
    }
}

void sim_disk_hang_one(struct sim_host *h, enum disk_env env, uint64_t until_us) {
    CHECK(env < DISK_ENVS && until_us < SIM_FOREVER);
    sim_record_event(h->sim, SIM_FAULT, h->number, until_us, "hang one", 8);
    h->reads_hung_until_us[env] = h->writes_hung_until_us[env] = until_us;
}

void sim_disk_hang_writes(struct sim_host *h, enum disk_env env, uint64_t until_us) {
    CHECK(env < DISK_ENVS && until_us < SIM_FOREVER);
    sim_record_event(h->sim, SIM_FAULT, h->number, until_us, "hang writes", 11);
    h->writes_hung_until_us[env] = until_us;
}

void sim_disk_hang_reads(struct sim_host *h, enum disk_env env, uint64_t until_us) {
    CHECK(env < DISK_ENVS && until_us < SIM_FOREVER);
    sim_record_event(h->sim, SIM_FAULT, h->number, until_us, "hang reads", 10);
    h->reads_hung_until_us[env] = until_us;
}

void sim_disk_fail_commit(struct sim_host *h, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    sim_record_event(h->sim, SIM_FAULT, h->number, env, "fail", 4);
    h->fail_commit[env] = true;
}

void sim_disk_repair(struct sim_host *h) {
    sim_record_event(h->sim, SIM_FAULT, h->number, 0, "repair", 6);
    for (int env = 0; env < DISK_ENVS; env++) {
        h->slow_factor[env] = 1;
        h->fail_commit[env] = false;
        h->reads_hung_until_us[env] = h->writes_hung_until_us[env] = 0;
    }
    h->chunk_sync_us = h->sync_us = h->cold_read_us = h->cold.seek_us = 0;
    h->others_bytes = 0;
    h->allowed_bytes = 0;
    h->address_bytes = 0;
    h->cramped = h->scattered = h->pins_pages = h->refuses_holes = false;
    h->misread_millionths = 0;
    h->page.broken = h->page.suspected; /* If a writer has hit the page, the next start must repair it. */
}
