/* A dead disk works again after a rescue in place. Its node is started by mistake, and its chunks are reclaimed. */
#include <inttypes.h>

#include "crypto/check.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/checker.h"

#define RUNNING_SECONDS 30
#define VERDICT_SECONDS 70 /* Each replica then has tried its lost chunks again. */

void revival_keep_disk(struct disaster *d, uint32_t host) {
    struct swarm_node *n = swarm_node(&d->stage.swarm, host);
    d->revival.host = host;
    d->revival.disk = sim_disk_copy(n->host);
    d->revival.identity = n->identity;
    n->identity = (struct identity){0};
}

void revival_release(struct disaster *d) {
    if (d->revival.host != 0) {
        sim_copy_free(d->revival.disk);
        identity_release(&d->revival.identity);
    }
    d->revival.host = 0;
}

/* The Raft checker fails the run if a member follows one of the node's old replicas. */
static bool run_old_node(struct disaster *d, struct swarm_node *n) {
    const struct identity unused = n->identity;
    n->identity = d->revival.identity;
    d->revival.identity = unused;
    n->key = PARTS_KEY_WHOLE;
    sim_host_start(n->host);
    const bool good = console_wait(d, RUNNING_SECONDS);
    swarm_end_now(&d->stage.swarm, d->revival.host);
    if (sim_host_up(n->host)) {
        sim_host_crash(n->host, SIM_CRASH_PROCESS);
    }
    n->belongs = false;
    return good;
}

static bool reclaim_chunks(struct disaster *d, struct sim_host *host) {
    if (!console_list_lost(d)) {
        return false;
    }
    console_log(d, "operator: shoal reclaim, for %" PRIu32 " chunks", d->lost_count);
    for (struct inventory_file *file = d->files; file < d->files + d->file_count; file++) {
        if (file->is_reported && !file->is_removed && inventory_can_rebuild(d, file, NULL, 0)) {
            file->has_content = true;
        }
        file->is_reported = file->is_removed;
    }
    return old_disks_return_chunks(d, (struct store *const[]){sim_host_store(host, DISK_CHUNKS)}, 1) &&
           console_wait(d, VERDICT_SECONDS);
}

bool revival_play(struct disaster *d) {
    struct swarm *w = &d->stage.swarm;
    const uint32_t host = d->revival.host;
    struct swarm_node *n = swarm_node(w, host);
    console_log(d, "the disk of host %" PRIu32 " works again", host);
    w->raft_checker->revived_host = host;
    swarm_roll_back(w, host, d->revival.disk, SIM_ENVS_ALL);
    if (!run_old_node(d, n) || !reclaim_chunks(d, n->host)) {
        return false;
    }
    swarm_wipe_host(w, host);
    w->raft_checker->revived_host = 0;
    revival_release(d);
    return true;
}
