/* The kinds of disaster. Each strikes a healthy swarm that holds files. */
#include <inttypes.h>

#include "crypto/count_of.h"
#include "node/groups/recovery/heir.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/rot.h"

#define HALF (PRNG_MILLION / 2)
#define SMALL_NODES_MAX 6
#define LEAF_ROWS 20
#define LATER_FILES 12
#define PUT_US (40 * (uint64_t)SIM_MS)
#define MOVE_US (200 * (uint64_t)SIM_MS)
#define RESCUE_BEGINS_US (300 * (uint64_t)SIM_SECOND)
#define RESCUE_POLL_US (10 * SIM_MS)
#define LATE_OUT_MS 120000
#define DISTURBANCES_MAX 3
#define STALL_SECONDS 150 /* The rescue waits for the node meanwhile, through sweeps and its marking as out. */
#define SECOND_LOSS_NODES_MIN 6
#define DURABLE_SECONDS 20 /* The states of all running replicas then have the earlier files. */
#define MOMENT_BITS_MAX 24 /* In microseconds: about 17 seconds. */

/* ---- steps --------------------------------------------------------------------------------------------------------
 */

static void switch_off(struct disaster *d, uint32_t host) {
    console_log(d, "host %" PRIu32 " loses power", host);
    sim_host_crash(sim_host(d->stage.swarm.sim, host), SIM_CRASH_POWER);
}

static void destroy_disk(struct disaster *d, uint32_t host) {
    console_log(d, "the disk of host %" PRIu32 " dies", host);
    sim_host_crash(sim_host(d->stage.swarm.sim, host), SIM_CRASH_POWER);
    if (d->revival.host == 0 && prng_chance(&d->prng, HALF / 2)) {
        revival_keep_disk(d, host);
    }
    old_disks_add(d, host);
    swarm_wipe_host(&d->stage.swarm, host);
}

/* The steps of a change take from milliseconds to seconds, so every order of magnitude is equally likely. */
static bool wait_a_moment(struct disaster *d) {
    const uint64_t limit_us = UINT64_C(1) << prng_range(&d->prng, MOMENT_BITS_MAX / 2, MOMENT_BITS_MAX);
    return stage_run_until(&d->stage, prng_below(&d->prng, limit_us), NULL, NULL);
}

/* A node at its capacity limit draws a change out, as much data would. */
static bool destroy_disk_soon(struct disaster *d) {
    if (prng_chance(&d->prng, HALF)) {
        const uint32_t host = console_host(d);
        console_log(d, "host %" PRIu32 " reaches its capacity", host);
        sim_disk_allow(sim_host(d->stage.swarm.sim, host), 0);
    }
    if (!wait_a_moment(d)) {
        return false;
    }
    destroy_disk(d, console_host(d));
    return true;
}

static bool store_later_files(struct disaster *d) {
    return console_wait(d, DURABLE_SECONDS) && inventory_store(d, LATER_FILES) && copiers_run(d) &&
           console_wait(d, DURABLE_SECONDS);
}

/* A node cannot report corruption before something reads the data. */
static bool scrub_all(struct disaster *d) {
    for (uint32_t host = 1; host <= d->stage.founders; host++) {
        if (!stage_request(&d->stage, host, &(struct user_request){.kind = USER_SCRUB}, &d->response)) {
            return false;
        }
    }
    return true;
}

static bool set_role(struct disaster *d, uint32_t host, enum member_role role) {
    console_log(d, "host %" PRIu32 " gets the role %s", host, member_role_name(role));
    return console_require(d, (struct user_request){.kind = USER_MEMBER,
                                                    .action = CLIENT_SET,
                                                    .member = swarm_node(&d->stage.swarm, host)->number,
                                                    .settings = {.which = SETTING_ROLE, .role = role}});
}

/* ---- shapes -------------------------------------------------------------------------------------------------------
 */

static void shape_large(struct prng *prng, struct swarm_options *out) {
    out->nodes = (uint32_t)prng_range(prng, 12, 16);
    out->machines = prng_chance(prng, HALF) ? 4 : 0;
    out->bits = (unsigned)prng_range(prng, 2, 5);
}

static void shape_one_arc(struct prng *prng, struct swarm_options *out) {
    out->nodes = (uint32_t)prng_range(prng, 3, 4);
    out->bits = 0;
}

static void shape_small(struct prng *prng, struct swarm_options *out) {
    out->nodes = (uint32_t)prng_range(prng, 3, SMALL_NODES_MAX);
    out->replicas = (unsigned)prng_range(prng, 1, 3);
}

static void shape_six(struct prng *prng, struct swarm_options *out) {
    (void)prng;
    out->nodes = 6;
    out->out_after_ms = LATE_OUT_MS;
}

static void shape_five(struct prng *prng, struct swarm_options *out) {
    out->nodes = (uint32_t)prng_range(prng, 6, 7);
    out->replicas = (unsigned)prng_range(prng, 4, 5);
}

static void shape_three(struct prng *prng, struct swarm_options *out) {
    (void)prng;
    out->nodes = 3;
}

static void shape_pair(struct prng *prng, struct swarm_options *out) {
    (void)prng;
    out->nodes = out->replicas = 2;
}

static void shape_unreplicated(struct prng *prng, struct swarm_options *out) {
    out->nodes = (uint32_t)prng_range(prng, 1, 2);
    out->replicas = 1;
}

/* ---- strikes ------------------------------------------------------------------------------------------------------
 */

/* A node that was switched off before may be the only, stale survivor of an arc. */
static bool strike_disks(struct disaster *d) {
    if (d->stage.swarm.replicas >= 3 && prng_chance(&d->prng, HALF)) {
        switch_off(d, console_host(d));
    }
    if (!store_later_files(d)) {
        return false;
    }
    d->has_writers = prng_chance(&d->prng, HALF);
    inventory_begin_puts(d);
    if (!stage_run_until(&d->stage, prng_below(&d->prng, PUT_US), NULL, NULL)) {
        return false;
    }
    for (uint64_t left = prng_range(&d->prng, 2, 2 + d->stage.founders / 6); left > 0; left--) {
        destroy_disk(d, console_host(d));
    }
    return true;
}

/* Leaves an arc with one survivor, which has missed the changes. */
static bool strand_stale_replica(struct disaster *d, bool (*change_files)(struct disaster *d)) {
    struct swarm *w = &d->stage.swarm;
    const uint32_t group = (uint32_t)prng_range(&d->prng, 1, w->raft_checker->groups - 1);
    const struct raft_config config = *checker_config(w->raft_checker, group);
    switch_off(d, copies_host(w, config.replicas[0].node));
    if (!change_files(d) || !console_wait(d, DURABLE_SECONDS)) {
        return false;
    }
    for (uint32_t i = 1; i < config.count; i++) {
        destroy_disk(d, copies_host(w, config.replicas[i].node));
    }
    return true;
}

/* The survivor lacks the references of copies. The release of their originals waits for its rescue. */
static bool strike_stale(struct disaster *d) {
    if (!strand_stale_replica(d, inventory_copy_files)) {
        return false;
    }
    inventory_remove_originals(d);
    return true;
}

/* The survivor's names have old versions. In other arcs, only their lost successors refer to the same chunks. */
static bool strike_stale_names(struct disaster *d) {
    return strand_stale_replica(d, inventory_rewrite_files);
}

/* The survivor revives removed copies. Their originals have the last references, and are removed during its rescue. */
static bool strike_stale_removals(struct disaster *d) {
    d->removes_amid_rescue = true;
    return inventory_copy_files(d) && console_wait(d, DURABLE_SECONDS) &&
           strand_stale_replica(d, inventory_remove_copies);
}

/* The groups are replacing the first dead disks when another one dies, so some have joint configurations. */
static bool strike_in_turn(struct disaster *d) {
    const uint32_t host = console_host(d);
    const struct user_request removal = {.kind = USER_MEMBER,
                                         .action = CLIENT_DISMISS,
                                         .member = swarm_node(&d->stage.swarm, host)->number,
                                         .force = true};
    d->has_writers = true;
    destroy_disk(d, host);
    if (!console_require(d, removal)) {
        return false;
    }
    for (int i = 0; i < 2; i++) {
        inventory_begin_puts(d);
        if (!stage_run_until(&d->stage, prng_below(&d->prng, MOVE_US), NULL, NULL)) {
            return false;
        }
        destroy_disk(d, console_host(d));
    }
    return true;
}

static bool all_know_of_rescue(struct stage *t) {
    for (uint32_t host = stage_next(t, 0); host != 0; host = stage_next(t, host)) {
        const struct swarm_node *n = swarm_node(&t->swarm, host);
        if (n->ready && groups_rescue(node_groups(n->node)).begun == 0) {
            return false;
        }
    }
    return true;
}

/* Before the rescue has begun, a removal rightly frees the content, because no readable name needs it. */
static bool remove_amid_rescue(struct disaster *d) {
    for (uint64_t us = 0; us < RESCUE_BEGINS_US; us += RESCUE_POLL_US) {
        if (all_know_of_rescue(&d->stage)) {
            inventory_remove_originals(d);
            return true;
        }
        if (!stage_run_until(&d->stage, RESCUE_POLL_US, NULL, NULL)) {
            return false;
        }
    }
    return true;
}

bool disaster_disturb_rescue(struct disaster *d) {
    if (d->removes_amid_rescue && !remove_amid_rescue(d)) {
        return false;
    }
    for (uint64_t left = prng_range(&d->prng, 0, DISTURBANCES_MAX); left > 0; left--) {
        inventory_begin_puts(d);
        if (!wait_a_moment(d)) {
            return false;
        }
        const uint32_t host = console_host(d);
        if (host == 0) {
            return true;
        }
        if (d->rescues == 1 && d->stage.founders >= SECOND_LOSS_NODES_MIN && prng_chance(&d->prng, HALF / 4)) {
            destroy_disk(d, host);
            inventory_assess(d);
            return true;
        }
        switch_off(d, host);
        if (left == 1 && prng_chance(&d->prng, HALF) && !console_wait(d, STALL_SECONDS)) {
            return false;
        }
        sim_host_start(sim_host(d->stage.swarm.sim, host));
    }
    return true;
}

static bool root_has_shrunk(const void *ctx) {
    return checker_config(ctx, GROUPS_ROOT)->count == 2;
}

/* The root group has the nodes of the first arc, except during a change: the arc must decode before it shrinks. */
static bool strike_root(struct disaster *d) {
    const struct raft_checker *checker = d->stage.swarm.raft_checker;
    if (!console_require(d, (struct user_request){.kind = USER_REPLICAS, .replicas = 2}) ||
        !stage_run_until(&d->stage, STAGE_CALL_US, root_has_shrunk, checker)) {
        return false;
    }
    const uint32_t node = checker_config(checker, GROUPS_ROOT)->replicas[prng_below(&d->prng, 2)].node;
    destroy_disk(d, copies_host(&d->stage.swarm, node));
    return true;
}

static bool strike_role_change(struct disaster *d) {
    const enum member_role role = prng_chance(&d->prng, HALF / 2) ? MEMBER_PART_TIME : MEMBER_WITNESS;
    return set_role(d, console_host(d), role) && destroy_disk_soon(d);
}

static bool strike_coding_change(struct disaster *d) {
    const struct user_request code = {
        .kind = USER_STORAGE, .name = INVENTORY_PLAIN "/", .storage.storage_class = STORAGE_CODED};
    const struct user_request decode = {.kind = USER_STORAGE, .name = INVENTORY_CODED "/"};
    const struct user_request shrink = {.kind = USER_REPLICAS, .replicas = 2};
    if (prng_chance(&d->prng, HALF)) {
        console_log(d, "the replica count falls to 2");
        return console_require(d, shrink) && destroy_disk_soon(d);
    }
    console_log(d, "the buckets swap their storage classes");
    return console_require(d, code) && console_require(d, decode) && destroy_disk_soon(d);
}

static bool strike_chunks(struct disaster *d) {
    for (uint64_t left = prng_range(&d->prng, 2, 6); left > 0; left--) {
        const struct digest chunk = inventory_chunk(&d->files[prng_below(&d->prng, d->file_count)], 0);
        for (uint32_t host = 1; host <= d->stage.founders; host++) {
            (void)sim_disk_rot(sim_host(d->stage.swarm.sim, host), &chunk, prng_u64(&d->prng));
        }
    }
    return scrub_all(d);
}

static bool strike_rows(struct disaster *d) {
    const char *name = d->files[prng_below(&d->prng, d->file_count)].name;
    console_log(d, "the row of %s rots", name);
    for (uint32_t host = 1; host <= d->stage.founders; host++) {
        (void)rot_name(&d->stage.swarm, host, name, CHECKER_CORRUPT);
    }
    return scrub_all(d);
}

/* A leaf of the state is unreadable, for good or during one start. */
static bool strike_page(struct disaster *d) {
    static const enum txn_table tables[] = {TABLE_NAMES, TABLE_REFS,    TABLE_BUCKETS, TABLE_APPLIED,
                                            TABLE_ROOT,  TABLE_CLIENTS, TABLE_LOCAL};
    struct swarm *w = &d->stage.swarm;
    const enum txn_table table = tables[prng_below(&d->prng, COUNT_OF(tables))];
    const uint32_t host = console_host(d);
    struct swarm_node *n = swarm_node(w, host);
    switch_off(d, host);
    struct sim_copy *original = sim_disk_copy(n->host);
    const uint32_t rows =
        sim_disk_lose_leaf(n->host, table, (struct slice){0}, (uint32_t)prng_range(&d->prng, 1, LEAF_ROWS));
    console_log(d, "%" PRIu32 " rows of table %d are unreadable", rows, table);
    checker_forget_states(w->raft_checker);
    n->unfit = true;

    sim_host_start(n->host);
    const bool good = console_wait(d, DURABLE_SECONDS);
    if (good && prng_chance(&d->prng, HALF / 2)) {
        console_log(d, "they are readable again");
        swarm_roll_back(w, host, original, 1u << DISK_META);
        checker_forget_states(w->raft_checker);
        n->unfit = false;
    }
    d->has_lost_refs = n->unfit && table == TABLE_REFS && d->stage.founders > 1;
    sim_copy_free(original);
    return good;
}

/* While its laptop is away, a server is restored from an old copy, accepts files and may restart. */
static bool strike_sole_voter(struct disaster *d) {
    enum { SERVER = 1, LAPTOP };
    struct swarm *w = &d->stage.swarm;
    if (!set_role(d, LAPTOP, MEMBER_PART_TIME) || !console_wait(d, DURABLE_SECONDS)) {
        return false;
    }
    struct sim_copy *old = sim_disk_copy(sim_host(w->sim, SERVER));
    if (!store_later_files(d)) {
        sim_copy_free(old);
        return false;
    }
    switch_off(d, LAPTOP);
    switch_off(d, SERVER);
    swarm_roll_back(w, SERVER, old, SIM_ENVS_ALL);
    sim_copy_free(old);
    d->has_forked = w->raft_checker->is_suspended = true;

    for (uint64_t starts = prng_range(&d->prng, 1, 3); starts > 0; starts--) {
        if (!stage_start_node(&d->stage, SERVER) || !store_later_files(d)) {
            return false;
        }
        if (starts > 1) {
            switch_off(d, SERVER);
        }
    }
    sim_host_start(sim_host(w->sim, LAPTOP));
    return true;
}

/* All nodes return to copies of one moment, and then make more changes than they have lost. Only a reader can tell. */
static bool strike_rollback(struct disaster *d) {
    struct swarm *w = &d->stage.swarm;
    struct sim_copy *images[SMALL_NODES_MAX + 1] = {0};
    for (uint32_t host = 1; host <= d->stage.founders; host++) {
        switch_off(d, host);
        images[host] = sim_disk_copy(sim_host(w->sim, host));
        sim_host_start(sim_host(w->sim, host));
    }
    const bool good = store_later_files(d);
    d->has_consented = w->raft_checker->is_suspended = true;
    for (uint32_t host = 1; host <= d->stage.founders; host++) {
        switch_off(d, host);
        old_disks_add(d, host);
        swarm_roll_back(w, host, images[host], SIM_ENVS_ALL);
        sim_copy_free(images[host]);
        sim_host_start(sim_host(w->sim, host));
    }
    return good && console_wait(d, DURABLE_SECONDS) && inventory_store(d, LATER_FILES) && store_later_files(d);
}

static const struct disaster_kind kinds[] = {
    {"dead-disks", shape_large, strike_disks, .is_drawn = true, .loses_quorums = true},
    {"dead-majority", shape_small, strike_disks, .is_drawn = true, .loses_quorums = true},
    {"dead-root", shape_one_arc, strike_root, .is_drawn = true, .loses_quorums = true},
    {"dead-stale", shape_six, strike_stale, .is_drawn = true},
    {"dead-in-turn", shape_five, strike_in_turn, .is_drawn = true},
    {"role-change", shape_three, strike_role_change, .is_drawn = true},
    {"coding-change", shape_three, strike_coding_change, .is_drawn = true},
    {"rotten-chunks", shape_small, strike_chunks, .is_drawn = true},
    {"sole-voter", shape_pair, strike_sole_voter, .is_drawn = true},
    {"rotten-rows", shape_unreplicated, strike_rows, .is_drawn = true},
    {"bad-page", shape_unreplicated, strike_page, .is_drawn = true},
    {"dead-rewritten", shape_six, strike_stale_names, .is_drawn = true},
    {"given-up", given_up_shape, .play = given_up_play, .is_drawn = true},
    {"rolled-back", shape_small, strike_rollback, .is_drawn = true},
    {"dead-removed", shape_six, .strike = strike_stale_removals},
    {"household", household_shape, .play = household_play},
};

const struct disaster_kind *disaster_kind_at(size_t index) {
    return index < COUNT_OF(kinds) ? &kinds[index] : NULL;
}
