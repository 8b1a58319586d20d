/* The obedient operator. It does what the status and the refusals advise, and nothing else. Beyond their text, it knows
 * only which machines can still be switched on. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/groups/recovery/heir.h"
#include "simnet/disasters/combine.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"

#define ROUNDS_MAX 40
#define ROUND_SECONDS 30
#define BYSTANDER_CHANCE (PRNG_MILLION / 4)
#define DELIVERY_US (300 * (uint64_t)SIM_SECOND)

/* ACTION_NONE: the advice is to wait, or it cannot be carried out now. */
enum action_outcome { ACTION_NONE, ACTION_TAKEN, ACTION_FAILED };

static enum action_outcome follow(struct disaster *d, const struct remedy *remedy);

static enum action_outcome taken_if(bool good) {
    return good ? ACTION_TAKEN : ACTION_FAILED;
}

/* ---- machines -----------------------------------------------------------------------------------------------------
 */

static bool start_stopped_nodes(struct disaster *d) {
    bool has_started = false;
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        struct sim_host *h = sim_host(d->stage.swarm.sim, host);
        if (!sim_host_up(h)) {
            console_log(d, "operator: starts host %" PRIu32, host);
            sim_host_start(h);
            has_started = true;
        }
    }
    return has_started;
}

static bool has_hardware(const struct disaster *d) {
    return sim_now_us(d->stage.swarm.sim) >= d->delivery_us;
}

static uint32_t find_spare_host(struct swarm *w) {
    for (uint32_t host = w->count; host > 0; host--) {
        if (!swarm_node(w, host)->belongs) {
            return host;
        }
    }
    return 0;
}

static enum action_outcome add_node(struct disaster *d, const struct remedy *remedy) {
    const uint32_t host = find_spare_host(&d->stage.swarm);
    if (host == 0 || !has_hardware(d)) {
        return ACTION_NONE;
    }
    console_log(d, "operator: invites host %" PRIu32, host);
    if (!console_request(d, (struct user_request){.kind = USER_INVITE, .uses = 1})) {
        return ACTION_FAILED;
    }
    if (d->response.status != 0) {
        return ACTION_NONE;
    }
    struct swarm_node *n = swarm_node(&d->stage.swarm, host);
    n->role = remedy->kind == REMEDY_START_OR_REPLACE_WITNESS ? MEMBER_WITNESS : MEMBER_STEADY;
    CHECK(ticket_decode(d->response.ticket, strlen(d->response.ticket), &n->ticket) == 0);
    return taken_if(stage_start_node(&d->stage, host));
}

static enum action_outcome raise_capacity(struct disaster *d, const struct remedy *remedy) {
    const uint32_t host = copies_host(&d->stage.swarm, remedy->nodes.first[0]);
    if (host == 0 || !has_hardware(d)) {
        return ACTION_NONE;
    }
    console_log(d, "operator: raises the capacity of host %" PRIu32, host);
    sim_disk_allow(sim_host(d->stage.swarm.sim, host), SIM_DISK_EMPTY);
    return ACTION_TAKEN;
}

/* Removes the first of the nodes, unless it runs. A refusal has its own remedy. */
static enum action_outcome request_removal(struct disaster *d, struct node_list nodes, bool force) {
    const struct user_request request = {
        .kind = USER_MEMBER, .action = CLIENT_DISMISS, .member = nodes.first[0], .force = force};
    CHECK(nodes.count > 0);
    if (copies_host(&d->stage.swarm, request.member) != 0) {
        return ACTION_NONE;
    }
    console_log(d, "operator: shoal remove %s%" PRIu32, force ? "--force " : "", request.member);
    if (force) {
        return taken_if(console_require(d, request));
    }
    if (!console_request(d, request)) {
        return ACTION_FAILED;
    }
    if (d->response.status == 0) {
        return ACTION_TAKEN;
    }
    console_log(d, "%s", d->response.message);
    return follow(d, &(const struct remedy){.kind = console_remedy_in(d->response.message), .nodes = nodes});
}

static enum action_outcome remove_node(struct disaster *d, const struct remedy *remedy) {
    return request_removal(d, remedy->nodes, false);
}

static enum action_outcome force_removal(struct disaster *d, const struct remedy *remedy) {
    return request_removal(d, remedy->nodes, true);
}

static enum action_outcome replace_node(struct disaster *d, const struct remedy *remedy) {
    const enum action_outcome added = add_node(d, remedy);
    if (added != ACTION_TAKEN) {
        return added;
    }
    return remove_node(d, remedy);
}

/* The removal alone is the advice for an operator who has no further machine. */
static enum action_outcome replace_or_remove_node(struct disaster *d, const struct remedy *remedy) {
    if (find_spare_host(&d->stage.swarm) == 0) {
        return remove_node(d, remedy);
    }
    return replace_node(d, remedy);
}

/* ---- data ---------------------------------------------------------------------------------------------------------
 */

static void loss_printed(void *ctx, enum file_loss kind, const struct name *name) {
    char text[USER_NAME_SIZE];
    (void)kind;
    snprintf(text, sizeof(text), "%.*s/%.*s", (int)name->bucket_size, name->bucket, (int)name->key_size, name->key);
    inventory_report(ctx, text);
}

static enum action_outcome combine_directories(struct disaster *d, const struct remedy *remedy) {
    struct swarm *w = &d->stage.swarm;
    struct sim_copy *copies[COMBINE_SOURCES_MAX];
    struct combine_request params = {.copies = copies, .seed = w->seed, .lost = loss_printed, .ctx = d};
    (void)remedy;
    CHECK(w->count <= COMBINE_SOURCES_MAX);
    if (!inventory_needs_rescue(d)) {
        return taken_if(stage_fail(&d->stage, "a rescue is advised, although every group has a quorum"));
    }
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        struct sim_host *h = sim_host(w->sim, host);
        if (sim_host_up(h)) {
            sim_host_crash(h, SIM_CRASH_PROCESS);
        }
        old_disks_add(d, host);
        copies[params.count++] = sim_disk_copy(h);
    }

    console_log(d, "operator: shoal rescue --from, with %" PRIu32 " directories", params.count);
    const int status = combine_into(w, &params).status;
    for (uint32_t i = 0; i < params.count; i++) {
        sim_copy_free(copies[i]);
    }
    if (status != 0) {
        return taken_if(stage_fail(&d->stage, "the advised rescue fails: %s", err_name(status)));
    }
    d->has_consented = true;
    return taken_if(stage_start_node(&d->stage, 1));
}

/* Runs the command at the end of the dry run's report. */
static enum action_outcome abandon_nodes(struct disaster *d, uint32_t host) {
    struct client_message request = {.kind = CLIENT_ABANDON};
    console_log(d, "operator: shoal abandon");
    if (!console_call(d, host, &request, NULL)) {
        return ACTION_FAILED;
    }
    if (console_remedy_in(d->response.message) == REMEDY_RUN_THERE) {
        host = copies_host(&d->stage.swarm, (uint32_t)strtoul(strrchr(d->response.message, ' '), NULL, 10));
        if (!console_call(d, host, &request, NULL)) {
            return ACTION_FAILED;
        }
    }
    if (d->response.status != 0) {
        return ACTION_NONE;
    }
    if (!inventory_needs_rescue(d)) {
        return taken_if(stage_fail(&d->stage, "a rescue is offered, although every group has a quorum"));
    }
    char *at = strstr(d->response.message, "--yes");
    CHECK(at);
    for (at += strlen("--yes"); *at != '\0';) {
        request.u.abandon.nodes[request.u.abandon.count++] = (uint32_t)strtoul(at, &at, 10);
    }
    request.u.abandon.confirms = true;
    d->has_consented = d->stage.swarm.raft_checker->allows_heirs = true;
    d->rescues++;
    inventory_begin_puts(d);
    return taken_if(console_call(d, host, &request, NULL) && disaster_disturb_rescue(d));
}

static enum action_outcome run_rescue(struct disaster *d, const struct remedy *remedy) {
    if (remedy->in_place && !d->rescues_offline) {
        return abandon_nodes(d, console_host(d));
    }
    return combine_directories(d, remedy);
}

static enum action_outcome vouch(struct disaster *d, const struct remedy *remedy) {
    const uint32_t host = copies_host(&d->stage.swarm, remedy->others.first[0]);
    console_log(d, "operator: shoal vouch, on host %" PRIu32, host);
    if (!console_call(d, host, &(const struct client_message){.kind = CLIENT_VOUCH}, NULL)) {
        return ACTION_FAILED;
    }
    return taken_if(d->response.status == 0 ||
                    stage_fail(&d->stage, "the advised vouch fails: %s", d->response.message));
}

/* Their machines become spares, and their directories old disks. */
static enum action_outcome stop_side(struct disaster *d, const struct remedy *remedy) {
    enum action_outcome outcome = ACTION_NONE;
    CHECK(remedy->nodes.count <= PHRASE_NODES_MAX);
    for (uint32_t i = 0; i < remedy->nodes.count; i++) {
        const uint32_t host = copies_host(&d->stage.swarm, remedy->nodes.first[i]);
        if (host == 0) {
            continue;
        }
        console_log(d, "operator: stops host %" PRIu32 ", and keeps its directory", host);
        if (sim_host_up(sim_host(d->stage.swarm.sim, host))) {
            sim_host_crash(sim_host(d->stage.swarm.sim, host), SIM_CRASH_PROCESS);
        }
        old_disks_add_with_journal(d, host);
        swarm_wipe_host(&d->stage.swarm, host);
        d->has_consented = d->has_ended_side = true;
        outcome = ACTION_TAKEN;
    }
    for (uint32_t i = 0; outcome == ACTION_TAKEN && i < d->file_count; i++) {
        d->files[i].spans_loss = true;
    }
    return outcome;
}

static enum action_outcome reclaim_side(struct disaster *d, const struct remedy *remedy) {
    (void)stop_side(d, remedy);
    return remove_node(d, remedy);
}

static enum action_outcome abandon_side(struct disaster *d, const struct remedy *remedy) {
    if (stop_side(d, remedy) == ACTION_TAKEN || start_stopped_nodes(d)) {
        return ACTION_TAKEN;
    }
    return abandon_nodes(d, console_host(d));
}

static bool advises(const struct swarm_verdict *verdict, enum remedy_kind kind) {
    for (uint32_t i = 0; i < verdict->count; i++) {
        if (verdict->reasons[i].advice.kind == kind) {
            return true;
        }
    }
    return false;
}

static bool has_exited(const void *host) {
    return !sim_host_up(host);
}

static enum action_outcome repair_host(struct disaster *d, uint32_t host) {
    struct swarm_node *n = swarm_node(&d->stage.swarm, host);
    console_log(d, "operator: shoal rescue --repair --yes, on host %" PRIu32, host);
    if (sim_host_up(n->host)) {
        sim_host_crash(n->host, SIM_CRASH_PROCESS);
    }
    n->repairs = true;
    n->repair_output.lost = loss_printed;
    n->repair_output.ctx = d;
    sim_host_start(n->host);
    if (!stage_run_until(&d->stage, STAGE_CALL_US, has_exited, n->host)) {
        return ACTION_FAILED;
    }
    n->unfit = false;
    if (n->exit_status != 0) {
        return follow(d, &(const struct remedy){.kind = console_remedy_in(n->exit_message)});
    }
    d->has_consented = true;
    return taken_if(stage_start_node(&d->stage, host));
}

static enum action_outcome repair_unless_chunks_are_lost(struct disaster *d, const struct remedy *remedy) {
    const uint32_t host = copies_host(&d->stage.swarm, remedy->nodes.first[0]);
    struct swarm_verdict later;
    if (host == 0) {
        return ACTION_NONE;
    }
    if (!console_wait(d, ROUND_SECONDS) || !stage_verdict(&d->stage, host, &later)) {
        return ACTION_FAILED;
    }
    if (!advises(&later, remedy->kind) || advises(&later, REMEDY_REPLACE_LOST)) {
        return ACTION_NONE;
    }
    return repair_host(d, host);
}

/* The operator has no backup. */
static enum action_outcome remove_reported_files(struct disaster *d) {
    enum action_outcome outcome = ACTION_NONE;
    for (uint32_t i = 0; i < d->file_count; i++) {
        struct inventory_file *file = &d->files[i];
        struct user_request request = {.kind = USER_REMOVE, .now = true};
        if (!file->is_reported || file->is_removed) {
            continue;
        }
        console_log(d, "operator: shoal rm '%s'", file->name);
        memcpy(request.name, file->name, sizeof(request.name));
        if (!console_request(d, request)) {
            return ACTION_FAILED;
        }
        if (d->response.status == 0 || d->response.status == ERR_NOT_FOUND) {
            file->is_removed = true;
            outcome = ACTION_TAKEN;
        }
    }
    return outcome;
}

/* Whether the kept disk's member is gone, no rescue runs, and its machine is unused. */
static bool is_abandoned(struct disaster *d) {
    const struct groups *g = node_groups(swarm_node(&d->stage.swarm, console_host(d))->node);
    for (uint32_t node = groups_next_member(g, 0); node != 0; node = groups_next_member(g, node)) {
        if (copies_host(&d->stage.swarm, node) == 0) {
            return false;
        }
    }
    return !groups_rescue_runs(g) && !swarm_node(&d->stage.swarm, d->revival.host)->belongs;
}

static enum action_outcome remove_lost_files(struct disaster *d, const struct remedy *remedy) {
    (void)remedy;
    if (d->revival.host != 0 && d->rescues > 0 && is_abandoned(d)) {
        return taken_if(revival_play(d));
    }
    if (!console_list_lost(d)) {
        return ACTION_FAILED;
    }
    if (d->lost_count == 0) {
        return ACTION_NONE;
    }
    if (d->has_ended_side) {
        return taken_if(old_disks_repair(d));
    }
    return remove_reported_files(d);
}

/* ---- following the advice -----------------------------------------------------------------------------------------
 */

/* The operator waits on any other remedy. If waiting does not help, the run fails with that remedy's sentence. */
static const struct obedient_action {
    bool starts_nodes; /* `act` is then the alternative for nodes that are lost. */
    enum action_outcome (*act)(struct disaster *d, const struct remedy *remedy);
} actions[REMEDY_KINDS] = {
    [REMEDY_START_QUORUM] = {.starts_nodes = true, .act = run_rescue},
    [REMEDY_START_OTHERS] = {.starts_nodes = true, .act = run_rescue},
    [REMEDY_START_SHARD_HOLDERS] = {.starts_nodes = true},
    [REMEDY_START_OR_AWAIT_OUT] = {.starts_nodes = true},
    [REMEDY_START_OR_READDRESS] = {.starts_nodes = true, .act = run_rescue},
    [REMEDY_START_OR_REPLACE] = {.starts_nodes = true, .act = replace_node},
    [REMEDY_START_OR_REPLACE_WITNESS] = {.starts_nodes = true, .act = replace_node},
    [REMEDY_START_OR_REPLACE_HOST] = {.starts_nodes = true, .act = replace_or_remove_node},
    [REMEDY_START_OR_REPLACE_IN_ZONE] = {.starts_nodes = true, .act = replace_or_remove_node},
    [REMEDY_START_OR_REMOVE] = {.starts_nodes = true, .act = remove_node},
    [REMEDY_START_OR_REMOVE_WITNESS] = {.starts_nodes = true, .act = remove_node},
    [REMEDY_START_OR_CONTINUE] = {.starts_nodes = true, .act = vouch},
    [REMEDY_START_OR_FIND_ORIGINAL] = {.starts_nodes = true, .act = run_rescue},
    [REMEDY_START_OR_RESCUE] = {.starts_nodes = true, .act = run_rescue},
    [REMEDY_RESTORE_QUORUM] = {.starts_nodes = true},
    [REMEDY_REPAIR_OR_FORCE] = {.act = force_removal},
    [REMEDY_RESCUE] = {.act = run_rescue},
    [REMEDY_COMBINE_NOW] = {.act = combine_directories},
    [REMEDY_MERGE_HISTORIES] = {.act = combine_directories},
    [REMEDY_RECLAIM_SIDE] = {.act = reclaim_side},
    [REMEDY_ABANDON_SIDE] = {.act = abandon_side},
    [REMEDY_STOP_THIS_SIDE] = {.act = stop_side},
    [REMEDY_AWAIT_REPAIR] = {.act = repair_unless_chunks_are_lost},
    [REMEDY_REPLACE_UNREADABLE] = {.act = remove_lost_files},
    [REMEDY_REPLACE_LOST] = {.act = remove_lost_files},
    [REMEDY_REMOVE_FILES] = {.act = raise_capacity},
    [REMEDY_REMOVE_FILES_UNDER] = {.act = raise_capacity},
    [REMEDY_ADD_NODES] = {.act = add_node},
    [REMEDY_ADD_STEADY_NODE] = {.act = add_node},
};

static enum action_outcome follow(struct disaster *d, const struct remedy *remedy) {
    const struct obedient_action *action = &actions[remedy->kind];
    if (action->starts_nodes && start_stopped_nodes(d)) {
        return ACTION_TAKEN;
    }
    if (!action->act) {
        return ACTION_NONE;
    }
    return action->act(d, remedy);
}

/* Takes one step, because that outdates the status. It begins at a random line: each must be safe to follow. */
static enum action_outcome follow_verdict(struct disaster *d, const struct swarm_verdict *verdict) {
    const uint64_t first = prng_below(&d->prng, verdict->count);
    enum action_outcome outcome = ACTION_NONE;
    for (uint32_t i = 0; i < verdict->count; i++) {
        const struct verdict_reason *reason = &verdict->reasons[i];
        console_log(d, "%s: %s; %s", verdict_name(reason->state), reason->problem, reason->remedy);
    }
    for (uint32_t i = 0; i < verdict->count && outcome == ACTION_NONE; i++) {
        const struct remedy *advice = &verdict->reasons[(first + i) % verdict->count].advice;
        outcome = follow(d, advice);
        d->stage.result->operator_steps += outcome == ACTION_TAKEN && actions[advice->kind].act != add_node;
    }
    return outcome;
}

bool obedient_vouch(struct disaster *d) {
    struct swarm_verdict verdict;
    const uint32_t host = console_host(d);
    if (host == 0) {
        return true;
    }
    if (!stage_verdict(&d->stage, host, &verdict)) {
        return false;
    }
    for (const struct verdict_reason *reason = verdict.reasons; reason < verdict.reasons + verdict.count; reason++) {
        if (reason->advice.kind == REMEDY_START_OR_CONTINUE) {
            console_log(d, "%s: %s; %s", verdict_name(reason->state), reason->problem, reason->remedy);
            d->stage.result->operator_steps++;
            return vouch(d, &reason->advice) == ACTION_TAKEN;
        }
    }
    return true;
}

/* The advice of a refused start is to retry it first. */
static bool follow_refused_starts(struct disaster *d) {
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        const struct swarm_node *n = swarm_node(&d->stage.swarm, host);
        if (n->unfit && n->refused > 1 && console_remedy_in(n->exit_message) == REMEDY_RETRY_OR_REPAIR) {
            return repair_host(d, host) != ACTION_FAILED;
        }
    }
    return true;
}

/* Scheduled copies and old disks do not wait for the end of the recovery. */
static bool run_bystanders(struct disaster *d) {
    if (prng_chance(&d->bystanders, BYSTANDER_CHANCE) && !copiers_run(d)) {
        return false;
    }
    const struct prng before = d->prng;
    const bool good = !d->has_consented || !prng_chance(&d->bystanders, BYSTANDER_CHANCE) || old_disks_hand_back(d, 1);
    d->prng = before;
    return good;
}

bool obedient_recover(struct disaster *d) {
    struct swarm_verdict verdict = {0};
    d->stage.checking = RUN_HEALTH;
    if (prng_chance(&d->prng, PRNG_MILLION / 2) && !d->has_spares_at_hand) {
        d->delivery_us = sim_now_us(d->stage.swarm.sim) + DELIVERY_US;
    }
    for (int round = 0; round < ROUNDS_MAX; round++) {
        if (!follow_refused_starts(d) || !console_wait(d, ROUND_SECONDS)) {
            return false;
        }
        const uint32_t host = console_host(d);
        if (host == 0) {
            (void)start_stopped_nodes(d);
            continue;
        }
        if (!stage_verdict(&d->stage, host, &verdict)) {
            return false;
        }
        if (verdict.state == VERDICT_OK) {
            console_log(d, "the verdict is ok");
            return !d->has_ended_side || old_disks_hand_back(d, OLD_DISKS_MAX); /* the last step of that advice */
        }
        inventory_begin_puts(d);
        if (follow_verdict(d, &verdict) == ACTION_FAILED || !run_bystanders(d)) {
            return false;
        }
    }
    if (verdict.count == 0) {
        return stage_fail(&d->stage, "no node serves");
    }
    return stage_fail(&d->stage, "the advice does not help: %s; %s", verdict.reasons[0].problem,
                      verdict.reasons[0].remedy);
}
