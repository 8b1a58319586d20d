/* One run: store files, strike, assess the disks, follow the advice, and check the files. */
#include "simnet/disasters/disaster.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/groups/recovery/heir.h"
#include "node/machine/losses.h"
#include "node/store/store.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/checker.h"

#define SEED_EVERY 3
#define KIND_STREAM 71
#define RUN_STREAM 72
#define BYSTANDER_STREAM 79
#define CAPACITY_BYTES ((uint64_t)1 << 30)
#define HASTE_CHANCE (PRNG_MILLION / 2)
#define WRITERS_CHANCE (PRNG_MILLION / 2)
#define SPARE_HOSTS 2
#define OFFLINE_CHANCE (PRNG_MILLION / 6)
#define FIRST_FILES 30
#define LAST_FILES 12
#define OUT_AFTER_MS_MIN 20000
#define OUT_AFTER_MS_MAX 120000
#define SETTLED_SECONDS 30
#define SWEPT_SECONDS 660 /* A sweep has then deleted the chunks that lack a reference. */

const char *disaster_name(size_t index) {
    const struct disaster_kind *kind = disaster_kind_at(index);
    return kind ? kind->name : NULL;
}

static const struct disaster_kind *find_kind(const char *name) {
    for (size_t i = 0; disaster_kind_at(i); i++) {
        if (strcmp(disaster_kind_at(i)->name, name) == 0) {
            return disaster_kind_at(i);
        }
    }
    return NULL;
}

bool disaster_exists(const char *name) {
    return find_kind(name) != NULL;
}

const char *disaster_of_seed(uint64_t seed) {
    const char *chosen = NULL;
    struct prng prng;
    if (seed % SEED_EVERY != 0) {
        return NULL;
    }
    prng_init(&prng, seed, PRNG_SCENARIO, KIND_STREAM);
    for (size_t i = 0, count = 0; disaster_kind_at(i); i++) {
        if (disaster_kind_at(i)->is_drawn && prng_below(&prng, ++count) == 0) {
            chosen = disaster_name(i);
        }
    }
    return chosen;
}

void disaster_create_hosts(struct disaster *d, struct swarm_options options) {
    options.seed = d->options->seed;
    options.capacity = options.capacity > 0 ? options.capacity : CAPACITY_BYTES;
    options.trace = d->options->trace;
    options.trace_ctx = d->options->trace_ctx;
    d->stage.founders = options.nodes;
    options.nodes += SPARE_HOSTS;
    swarm_init(&d->stage.swarm, &options);
    history_init(&d->stage.history, d->stage.swarm.sim);
    workload_init(&d->stage.load, &d->stage.swarm, &d->stage.history);
}

static void create_hosts(struct disaster *d, const struct disaster_kind *kind) {
    struct swarm_options options = {
        .bits = 3, .replicas = 3, .out_after_ms = prng_range(&d->prng, OUT_AFTER_MS_MIN, OUT_AFTER_MS_MAX)};
    kind->shape(&d->prng, &options);
    disaster_create_hosts(d, options);
    d->rescues_offline = kind->loses_quorums && prng_chance(&d->prng, OFFLINE_CHANCE);
}

static bool prepare(struct disaster *d) {
    const struct user_request code = {
        .kind = USER_STORAGE, .name = INVENTORY_CODED "/", .storage.storage_class = STORAGE_CODED};
    if (!stage_form_swarm(&d->stage, &d->response) || !stage_wait_healthy(&d->stage, &d->response)) {
        return false;
    }
    d->stage.checking = RUN_WRITING;
    if (d->stage.swarm.replicas >= 3 && !console_require(d, code)) {
        return false;
    }
    d->has_writers = prng_chance(&d->bystanders, WRITERS_CHANCE);
    return inventory_store(d, FIRST_FILES) && copiers_run(d) && console_wait(d, SETTLED_SECONDS);
}

/* No advice leads here, but it must lead on from here. A removal fails if the root group has no quorum. */
static bool force_dead_members_out(struct disaster *d) {
    for (uint32_t node = 1; node <= d->stage.founders && console_host(d) != 0; node++) {
        const struct user_request request = {
            .kind = USER_MEMBER, .action = CLIENT_DISMISS, .member = node, .force = true};
        if (swarm_present(&d->stage.swarm, node)) {
            continue;
        }
        console_log(d, "in haste: shoal remove --force %" PRIu32, node);
        if (!console_request(d, request)) {
            return false;
        }
    }
    return true;
}

static bool check_rescue_ended(struct disaster *d, uint32_t host) {
    const struct swarm_node *n = swarm_node(&d->stage.swarm, host);
    if (!n->ready) {
        return true;
    }
    const struct groups *g = node_groups(n->node);
    if (groups_rescue_runs(g)) {
        return stage_fail(&d->stage, "the rescue has not ended on host %" PRIu32, host);
    }
    for (uint32_t group = 0; group < groups_count(g); group++) {
        struct groups_info info;
        groups_info(g, group, &info);
        if (info.here &&
            rescue_era_of(&info.config) != rescue_era_of(checker_config(d->stage.swarm.raft_checker, group))) {
            return stage_fail(&d->stage, "group %" PRIu32 " is still in an old era on host %" PRIu32, group, host);
        }
    }
    return true;
}

static bool check_note(struct disaster *d) {
    struct loss_reading record;
    struct swarm_verdict verdict;
    bool has_note = false;
    if (!console_read_losses(d, "", &record) || !stage_verdict(&d->stage, console_host(d), &verdict)) {
        return stage_fail(&d->stage, "the record of loss is unreadable: %s", d->response.message);
    }
    for (uint32_t i = 0; i < verdict.count; i++) {
        has_note |= verdict.reasons[i].advice.kind == REMEDY_REVIEW_LOSS;
    }
    if (record.count > 0 && (d->has_accepted || !d->has_consented)) {
        return stage_fail(&d->stage, "a loss is pending without a cause");
    }
    return has_note == (record.count > 0) || stage_fail(&d->stage, "the status and the record of loss disagree");
}

static bool keeps_chunks(struct sim_host *host) {
    struct slice key = {0};
    struct txn *txn;
    bool is_found = false;
    CHECK(store_begin(sim_host_store(host, DISK_META), false, &txn) == 0);
    while (!is_found && txn_next(txn, TABLE_REFS, key, &key, NULL) == 0) {
        is_found = memcmp(key.bytes + DIGEST_SIZE, VERSION_KEPT.bytes, VERSION_SIZE) == 0;
    }
    store_abort(txn);
    return is_found;
}

static bool accept_loss(struct disaster *d) {
    console_log(d, "operator: shoal lost --accept");
    if (!console_call(d, console_host(d), &(const struct client_message){.kind = CLIENT_LOSS_ACCEPT}, NULL) ||
        d->response.status != 0) {
        return stage_fail(&d->stage, "the advised acceptance fails: %s", d->response.message);
    }
    d->has_accepted = true;
    if (!console_wait(d, SETTLED_SECONDS)) {
        return false;
    }
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        const struct swarm_node *n = swarm_node(&d->stage.swarm, host);
        if (n->ready && keeps_chunks(n->host)) {
            return stage_fail(&d->stage, "host %" PRIu32 " keeps chunks after the acceptance", host);
        }
    }
    return true;
}

bool disaster_conclude(struct disaster *d) {
    if (!copiers_run(d) || !console_wait(d, SWEPT_SECONDS)) {
        return false;
    }
    if (!copiers_check_progress(d) || !check_note(d) || !inventory_check(d) || !old_disks_hand_back(d, OLD_DISKS_MAX)) {
        return false;
    }
    return accept_loss(d) && check_note(d) && copiers_check_progress(d) && inventory_check(d);
}

static bool run_phases(struct disaster *d, const struct disaster_kind *kind) {
    if (!prepare(d) || !kind->strike(d)) {
        return false;
    }
    inventory_assess(d);
    if (prng_chance(&d->prng, HASTE_CHANCE) && !force_dead_members_out(d)) {
        return false;
    }
    if (!obedient_recover(d) || !inventory_check(d)) {
        return false;
    }
    d->stage.checking = RUN_WRITING;
    if (!inventory_store(d, LAST_FILES) || !console_require(d, (struct user_request){.kind = USER_INVITE, .uses = 1})) {
        return false;
    }
    bool good = disaster_conclude(d);
    for (uint32_t host = 1; good && d->rescues > 0 && host <= d->stage.swarm.count; host++) {
        good = check_rescue_ended(d, host);
    }
    return good;
}

struct disaster *disaster_new(const struct run_options *options, struct run_result *result) {
    struct disaster *d = calloc(1, sizeof(*d));
    CHECK(d);
    *result = (struct run_result){0};
    d->options = options;
    d->stage.result = result;
    prng_init(&d->prng, options->seed, PRNG_SCENARIO, RUN_STREAM);
    prng_init(&d->bystanders, options->seed, PRNG_SCENARIO, BYSTANDER_STREAM);
    return d;
}

void disaster_finish(struct disaster *d, bool passed) {
    struct run_result *result = d->stage.result;
    result->passed = passed;
    CHECK(result->passed == (result->reason[0] == '\0'));
    result->hash = sim_hash(d->stage.swarm.sim);
    result->events = sim_events_count(d->stage.swarm.sim);
    swarm_metrics(&d->stage.swarm, &result->metrics);
    revival_release(d);
    old_disks_release(d);
    copiers_release(&d->copiers);
    swarm_release(&d->stage.swarm);
    if (d->plan.swarm) {
        plan_release(&d->plan);
    }
    history_release(&d->stage.history);
    free(d);
}

void disaster_play(const struct run_options *options, struct run_result *result) {
    const struct disaster_kind *kind = find_kind(options->disaster);
    CHECK(kind);
    struct disaster *d = disaster_new(options, result);
    create_hosts(d, kind);
    disaster_finish(d, kind->play ? kind->play(d) : run_phases(d, kind));
}
