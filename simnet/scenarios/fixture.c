#include "cli/lib/core/link/call.h"
#include "simnet/scenarios/fixture.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/store.h"
#include "simnet/runner/losses.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/storage.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"
#include "simnet/world/sim.h"
#include "simnet/world/disk_space.h"
#include "simnet/world/stores.h"

#define CAPACITY ((uint64_t)4 << 30)
#define LEADER_MS 30000
#define CALL_MS 90000
#define OUT_MS 300000
#define REPLACED_MS 15000
#define FAR_US (200 * SIM_MS)
#define STOP_MS (NODE_STOP_MS + 1000)
#define SIGNATURE_FLIP 300 /* This bit of a row of endorsements is in its first signature. */

static struct sim *sim_of(const struct sim_fixture *d) {
    return d->stage.swarm.sim;
}

/* Fails the script if a stage function returned false. The stage has already recorded the reason. */
static bool staged(struct sim_fixture *d, bool good) {
    if (!good && !d->script->failed) {
        d->script->failed = true;
        script_log(d->script, "FAIL: %s", d->script->result->reason);
    }
    return good && !d->script->failed;
}

static bool failed(const struct sim_fixture *d) {
    return d->script->failed;
}

struct sim_host *fixture_host(struct sim_fixture *d, uint32_t node) {
    return sim_host(sim_of(d), node >= 1 && node <= d->stage.swarm.count ? node : 1);
}

/* ---- setup and teardown ------------------------------------------------------------------------------------------ */

static uint64_t now_us(void *ctx) {
    return sim_now_us(sim_of(ctx));
}

struct sim_fixture *sim_fixture_new(struct script *s, const struct fixture_options *o) {
    struct sim_fixture *d = calloc(1, sizeof(*d));
    CHECK(d);
    const struct swarm_options so = {.seed = s->seed,
                                     .nodes = o->nodes,
                                     .bits = o->bits,
                                     .replicas = o->replicas > 0 ? o->replicas : 3,
                                     .capacity = CAPACITY,
                                     .machines = o->machines,
                                     .settle_ms = o->settle_ms,
                                     .scrub_ms = o->scrub_ms,
                                     .compare_ms = o->compare_ms,
                                     .out_after_ms = o->out_after_ms,
                                     .join_after_ms = o->join_after_ms,
                                     .hidden = o->hidden,
                                     .behind_nat = o->behind_nat,
                                     .no_detours = !o->detours,
                                     .near = o->near,
                                     .named = o->named,
                                     .read_lease = o->read_lease,
                                     .small_logs = o->small_logs,
                                     .intake_bytes = o->intake_bytes,
                                     .list_chunks = o->list_chunks,
                                     .stripe_chunks = o->stripe_chunks,
                                     .repair_items = o->repair_items,
                                     .keys_bytes = o->keys_bytes,
                                     .protocol_cap = o->protocol_cap,
                                     .trace = s->options->trace,
                                     .trace_ctx = s->options->trace_ctx};
    d->script = s;
    d->unique = o->unique;
    d->first = calloc(1, sizeof(*d->first));
    d->response = calloc(1, sizeof(*d->response));
    CHECK(d->first && d->response);
    d->stage.result = s->result;
    d->stage.founders = o->founders > 0 ? o->founders : o->nodes;
    swarm_init(&d->stage.swarm, &so);
    for (uint32_t node = 1; o->disk_bytes > 0 && node <= o->nodes; node++) {
        sim_disk_resize(fixture_host(d, node), o->disk_bytes);
    }
    for (uint32_t node = 1; node <= o->small_disks; node++) {
        sim_disk_resize(fixture_host(d, node), (uint64_t)32 << 20);
    }
    for (uint32_t node = 1; o->layout && node <= o->nodes; node++) {
        static const char *const machines[] = {"a", "b", "c", "d", "e", "f", "g"};
        swarm_node(&d->stage.swarm, node)->machine = machines[o->layout[node - 1] - 'a'];
    }
    for (uint32_t node = 1; node <= o->nodes && node < 64; node++) {
        if (o->part_time >> node & 1) {
            swarm_node(&d->stage.swarm, node)->role = MEMBER_PART_TIME;
        } else if (o->witnesses >> node & 1) {
            swarm_node(&d->stage.swarm, node)->role = MEMBER_WITNESS;
        }
    }
    if (o->lmdb) {
        sim_use_lmdb(sim_of(d));
    }
    history_init(&d->stage.history, sim_of(d));
    workload_init(&d->stage.load, &d->stage.swarm, &d->stage.history);
    d->stage.load.log_line = s->log_line;
    d->stage.load.log_ctx = s->log_ctx;
    s->now_us = now_us;
    s->now_ctx = d;
    if (o->unformed) {
        return d;
    }
    (void)(staged(d, stage_form_swarm(&d->stage, d->response)) &&
           staged(d, stage_wait_healthy(&d->stage, d->response)));
    script_log(s, "%" PRIu32 " nodes have formed a swarm", d->stage.founders);
    return d;
}

struct fixture_memory {
    struct fixture_memory *next;
    max_align_t bytes[];
};

void *fixture_alloc(struct sim_fixture *d, size_t size) {
    struct fixture_memory *m = calloc(1, sizeof(*m) + size);
    CHECK(m);
    m->next = d->memory;
    d->memory = m;
    return m->bytes;
}

void fixture_abandon(struct sim_fixture *d) {
    struct script *s = d->script;
    stage_record_progress(&d->stage);
    s->hash = sim_hash(sim_of(d));
    s->result->events = sim_events_count(sim_of(d));
    s->result->calls = d->stage.load.calls;
    s->result->responded = d->stage.history.responded;
    s->result->pending = d->stage.history.pending;
    swarm_metrics(&d->stage.swarm, &s->result->metrics);
    s->now_us = NULL;
    workload_stop(&d->stage.load);
    swarm_release(&d->stage.swarm);
    history_release(&d->stage.history);
    for (uint32_t i = 0; i < d->call_count; i++) {
        free(d->calls[i]);
    }
    while (d->memory) {
        struct fixture_memory *m = d->memory;
        d->memory = m->next;
        free(m);
    }
    free(d->first);
    free(d->response);
    free(d);
}

static void heal(struct sim_fixture *d) {
    sim_heal(sim_of(d));
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        sim_disk_repair(fixture_host(d, node));
        if (swarm_present(&d->stage.swarm, node)) {
            fixture_start(d, node);
        }
    }
}

static bool idle(const void *ctx) {
    const struct sim_fixture *d = ctx;
    bool done = workload_idle(&d->stage.load);
    for (uint32_t i = 0; i < d->call_count; i++) {
        done = done && d->calls[i]->done;
    }
    return done;
}

void fixture_end(struct sim_fixture *d) {
    struct stage *t = &d->stage;
    fixture_stop_workload(d);
    script_log(d->script, "everything is healed");
    heal(d);
    t->checking = RUN_RESPONSE;
    /* The history is checked even after a failure, for the trace. The first failure remains the reason. */
    bool good = !failed(d) && staged(d, stage_run_until(t, 2 * STAGE_CALL_US, idle, d)) &&
                staged(d, stage_wait_healthy(t, d->response)) &&
                staged(d, stage_read_all_back(t, d->first, d->response)) && staged(d, stage_list_all(t, d->response)) &&
                staged(d, losses_check(t, d->response)) && staged(d, stage_check_invite(t, d->response));
    good = staged(d, stage_check_history(t)) && good;
    (void)(good && staged(d, stage_wait_audit(t)));
    fixture_abandon(d);
}

void fixture_wait_healthy(struct sim_fixture *d) {
    (void)(!failed(d) && staged(d, stage_wait_healthy(&d->stage, d->response)));
}

void fixture_start_workload(struct sim_fixture *d) {
    if (!failed(d)) {
        script_log(d->script, "the workload starts");
        workload_start(&d->stage.load);
    }
}

void fixture_stop_workload(struct sim_fixture *d) {
    workload_stop(&d->stage.load);
}

/* ---- time -------------------------------------------------------------------------------------------------------- */

bool fixture_run_until(struct sim_fixture *d, uint64_t ms, bool (*holds)(const void *ctx), const void *ctx) {
    d->stage.checking = RUN_RESPONSE;
    return !failed(d) && staged(d, stage_run_until(&d->stage, ms * SIM_MS, holds, ctx)) && holds(ctx);
}

static bool never(const void *ctx) {
    (void)ctx;
    return false;
}

void fixture_run_for(struct sim_fixture *d, uint64_t ms) {
    (void)fixture_run_until(d, ms, never, NULL);
}

/* ---- client requests --------------------------------------------------------------------------------------------- */

static uint32_t name_of(struct sim_fixture *d, const char *text) {
    struct history *h = &d->stage.history;
    for (uint32_t i = 0; i < h->name_count; i++) {
        if (strcmp(h->names[i].text, text) == 0) {
            return i;
        }
    }
    return history_add_name(h, text);
}

static bool in_history(enum user_kind kind) {
    return kind == USER_PUT || kind == USER_GET || kind == USER_REMOVE || kind == USER_STAT || kind == USER_RESTORE;
}

static void on_done(void *ctx, const struct user_result *result) {
    struct fixture_call *call = ctx;
    struct sim_fixture *d = call->sim_fixture;
    call->result = *result;
    call->done = true;
    call->done_us = sim_now_us(sim_of(d));
    script_log(d->script, "'%s' at node %" PRIu32 " returns: %s %s", call->request.name, call->node,
               result->status == 0 ? "ok" : err_name(result->status), result->message);
    if (in_history(call->request.kind)) {
        history_return(&d->stage.history, call->name, call->op, result);
    }
    if (call->request.kind == USER_PUT && result->status == 0) {
        history_acknowledge(&d->stage.history, call->name, call->op);
        durability_acknowledged(&d->stage.load.durability_checker, call->name, call->request.content,
                                call->request.size);
    }
    if (result->broken) {
        script_fail(d->script, RUN_RESPONSE, "node %" PRIu32 ": %s", call->node, result->message);
    }
}

static struct fixture_call *begin_call(struct sim_fixture *d, uint32_t node, const struct user_request *request) {
    static const char *const kinds[] = {
        [USER_PUT] = "put",        [USER_GET] = "get",       [USER_REMOVE] = "remove",     [USER_LIST] = "list",
        [USER_STAT] = "stat",      [USER_STATUS] = "status", [USER_INVITE] = "invite",     [USER_MEMBER] = "member",
        [USER_MOVE] = "move",      [USER_RESTORE] = "undo",  [USER_REPLICAS] = "replicas", [USER_BUCKET] = "bucket",
        [USER_STORAGE] = "storage"};
    if (failed(d) || node == 0) {
        return NULL;
    }
    CHECK(d->call_count < FIXTURE_CALLS_MAX);
    struct fixture_call *call = calloc(1, sizeof(*call));
    CHECK(call);
    d->calls[d->call_count++] = call;
    call->sim_fixture = d;
    call->request = *request;
    call->request.timeout_us = STAGE_CALL_US;
    call->node = node;
    script_log(d->script, "%s '%s' at node %" PRIu32, kinds[request->kind], request->name, node);
    if (in_history(request->kind)) {
        call->name = name_of(d, request->name);
        call->op = history_call(&d->stage.history, call->name, &call->request);
        /* A script sends a request at the instant of the previous response, and equal times would count as concurrent.
         */
        d->stage.history.names[call->name].ops[call->op].call_us++;
    }
    user_call(fixture_host(d, node), &call->request, on_done, call);
    return call;
}

struct fixture_call *fixture_send(struct sim_fixture *d, uint32_t node, enum user_kind kind, const char *name,
                                  uint64_t size, enum client_condition condition) {
    struct user_request q = {.kind = kind, .size = size, .condition = condition, .now = true};
    snprintf(q.name, sizeof(q.name), "%s", name);
    q.content = prng_mix(d->script->seed ^ prng_mix(d->call_count)) & ~(d->unique ? CONTENT_REPEATS : 0);
    q.content = d->random_bytes > 0 ? content_sparse(q.content, d->random_bytes) : q.content;
    return begin_call(d, node, &q);
}

struct fixture_call *fixture_send_same(struct sim_fixture *d, uint32_t node, const struct fixture_call *before,
                                       const char *name) {
    struct user_request q = {.kind = USER_PUT};
    if (!before) {
        return NULL;
    }
    q.size = before->request.size;
    q.content = before->request.content;
    snprintf(q.name, sizeof(q.name), "%s", name);
    return begin_call(d, node, &q);
}

static bool call_done(const void *ctx) {
    return ((const struct fixture_call *)ctx)->done;
}

bool fixture_wait_response(struct sim_fixture *d, const struct fixture_call *call, uint64_t ms) {
    return call && fixture_run_until(d, ms, call_done, call);
}

static int finish(struct sim_fixture *d, const struct fixture_call *call) {
    bool responded = fixture_wait_response(d, call, CALL_MS);
    script_expect(d->script, responded || failed(d), "a request gets no response");
    return responded ? call->result.status : 0;
}

int fixture_put(struct sim_fixture *d, uint32_t node, const char *name, uint64_t size) {
    return finish(d, fixture_send(d, node, USER_PUT, name, size, CLIENT_ANY));
}

int fixture_get(struct sim_fixture *d, uint32_t node, const char *name) {
    return finish(d, fixture_send(d, node, USER_GET, name, 0, CLIENT_ANY));
}

int fixture_member(struct sim_fixture *d, uint32_t node, enum client_action action, uint32_t member, bool force) {
    const struct user_request q = {.kind = USER_MEMBER, .action = action, .member = member, .force = force};
    return finish(d, begin_call(d, node, &q));
}

int fixture_replicas(struct sim_fixture *d, uint32_t node, uint32_t replicas) {
    const struct user_request q = {.kind = USER_REPLICAS, .replicas = replicas};
    return finish(d, begin_call(d, node, &q));
}

int fixture_remove_kept(struct sim_fixture *d, uint32_t node, const char *name) {
    struct user_request q = {.kind = USER_REMOVE};
    snprintf(q.name, sizeof(q.name), "%s", name);
    return finish(d, begin_call(d, node, &q));
}

int fixture_restore(struct sim_fixture *d, uint32_t node, const struct fixture_call *put) {
    struct user_request q = {.kind = USER_RESTORE};
    if (!put) {
        return 0;
    }
    memcpy(q.name, put->request.name, sizeof(q.name));
    memcpy(q.match, put->result.version, sizeof(q.match));
    return finish(d, begin_call(d, node, &q));
}

int fixture_bucket(struct sim_fixture *d, uint32_t node, const char *name, const struct bucket_settings *settings) {
    struct user_request q = {.kind = USER_BUCKET, .bucket = *settings};
    snprintf(q.name, sizeof(q.name), "%s", name);
    return finish(d, begin_call(d, node, &q));
}

int fixture_storage(struct sim_fixture *d, uint32_t node, const char *bucket, const struct storage_policy *policy) {
    struct user_request q = {.kind = USER_STORAGE, .storage = *policy};
    snprintf(q.name, sizeof(q.name), "%s/", bucket);
    int status = finish(d, begin_call(d, node, &q));
    storage_record(&d->stage.swarm, &q, status);
    d->stage.swarm.coded = true;
    return status;
}

int fixture_set(struct sim_fixture *d, uint32_t node, uint32_t member, const struct member_settings *settings) {
    const struct user_request q = {.kind = USER_MEMBER, .action = CLIENT_SET, .member = member, .settings = *settings};
    return finish(d, begin_call(d, node, &q));
}

static bool is_true(const void *ctx) {
    return *(const bool *)ctx;
}

static void aside_responded(void *ctx, const struct user_result *result) {
    *(struct fixture_untracked *)ctx = (struct fixture_untracked){.received = true, .result = *result};
}

void fixture_untracked(struct sim_fixture *d, uint32_t node, const struct user_request *request,
                       struct fixture_untracked *a) {
    struct user_request q = *request;
    q.timeout_us = MAX(q.timeout_us, STAGE_CALL_US);
    a->received = false;
    user_call(fixture_host(d, node), &q, aside_responded, a);
}

void fixture_wait_untracked(struct sim_fixture *d, const struct fixture_untracked *a) {
    (void)fixture_run_until(d, CALL_MS, is_true, &a->received);
}

static bool op_has_ended(const void *op) {
    return ((const struct client_op *)op)->status != CLIENT_PENDING;
}

struct client_message fixture_exchange(struct sim_fixture *d, uint32_t node, const struct client_message *request) {
    struct client_message copy = {0};
    const struct client_message *response;
    if (failed(d)) {
        return copy;
    }
    const struct client_call_params params = {.request = request, .verb = client_kind_name(request->kind)};
    struct sim_driver *driver =
        sim_driver_new(sim_of(d), &(const struct sim_driver_params){.hosts = &node, .host_count = 1});
    struct client_op *op = client_call(sim_driver_client(driver), NULL, &params);
    (void)fixture_run_until(d, STAGE_CALL_US / SIM_MS, op_has_ended, op);
    if (client_call_next(op, &response, NULL) == 0) {
        copy = *response;
    } else {
        script_fail(d->script, RUN_RESPONSE, "%s fails: %s", params.verb, client_op_error(op));
    }
    sim_driver_free(driver);
    return copy;
}

/* ---- faults and operator actions --------------------------------------------------------------------------------- */

void fixture_crash(struct sim_fixture *d, uint32_t node, enum sim_crash how) {
    if (!failed(d) && node != 0 && sim_host_up(fixture_host(d, node))) {
        script_log(d->script, "node %" PRIu32 " %s", node, how == SIM_CRASH_POWER ? "loses power" : "is killed");
        sim_host_crash(fixture_host(d, node), how);
    }
}

static void may_end(void *ctx) {
    *(bool *)ctx = true;
}

void fixture_stop(struct sim_fixture *d, uint32_t node) {
    struct node *n = failed(d) ? NULL : swarm_node(&d->stage.swarm, node)->node;
    bool over = false;
    if (n) {
        script_log(d->script, "node %" PRIu32 " is stopped", node);
        node_hand_over(n, may_end, &over);
        script_expect(d->script, fixture_run_until(d, STOP_MS, is_true, &over), "a node does not stop");
        fixture_crash(d, node, SIM_CRASH_PROCESS);
    }
}

void fixture_start(struct sim_fixture *d, uint32_t node) {
    if (!failed(d) && node != 0 && !sim_host_up(fixture_host(d, node))) {
        script_log(d->script, "node %" PRIu32 " starts", node);
        sim_host_start(fixture_host(d, node));
    }
}

void fixture_start_alone(struct sim_fixture *d, uint32_t node) {
    if (!failed(d) && !sim_host_up(fixture_host(d, node))) {
        script_log(d->script, "node %" PRIu32 " is forced to continue alone", node);
        swarm_go_alone(&d->stage.swarm, node);
        fixture_start(d, node);
    }
}

void fixture_block(struct sim_fixture *d, uint32_t from, uint32_t to, bool blocked) {
    if (!failed(d) && from != 0 && to != 0 && from != to) {
        script_log(d->script, "%s from node %" PRIu32 " to node %" PRIu32,
                   blocked ? "messages are dropped" : "messages pass", from, to);
        sim_link_block(sim_of(d), from, to, blocked);
    }
}

void fixture_cut(struct sim_fixture *d, uint32_t a, uint32_t b, bool cut) {
    fixture_block(d, a, b, cut);
    fixture_block(d, b, a, cut);
}

void fixture_forge_route(struct sim_fixture *d, uint32_t liar, uint32_t to, uint32_t group) {
    if (failed(d)) {
        return;
    }
    const struct swarm_node *sender = swarm_node(&d->stage.swarm, liar), *receiver = swarm_node(&d->stage.swarm, to);
    const struct group_route forged = {group, {.config = UINT32_MAX, .count = 1, .nodes = {sender->number}}};
    struct routes_writer writer = {.out = peers_control(node_peers(sender->node), receiver->number)};
    if (writer.out) {
        routes_writer_add(&writer, &forged);
        routes_writer_end(&writer);
    }
    fixture_run_for(d, 1000);
    script_require(d->script, failed(d) || groups_route(node_groups(receiver->node), group)->config == UINT32_MAX,
                   "node %" PRIu32 " accepts a wrong route", to);
}

void fixture_isolate(struct sim_fixture *d, uint32_t node, bool cut) {
    if (failed(d) || node == 0) {
        return;
    }
    script_log(d->script, "node %" PRIu32 " %s", node, cut ? "is isolated" : "is reachable");
    for (uint32_t other = 1; other <= d->stage.swarm.count; other++) {
        if (other != node) {
            sim_link_block(sim_of(d), node, other, cut);
            sim_link_block(sim_of(d), other, node, cut);
        }
    }
}

void fixture_readdress(struct sim_fixture *d, uint32_t node, uint32_t place) {
    if (!failed(d) && node != 0) {
        sim_host_readdress(fixture_host(d, node), place, 0);
        script_log(d->script, "node %" PRIu32 " is at %s", node, sim_host_addr(fixture_host(d, node)));
    }
}

void fixture_add_latency(struct sim_fixture *d, uint32_t node, bool far) {
    for (uint32_t other = 1; !failed(d) && other <= d->stage.swarm.count; other++) {
        struct sim_link link;
        if (other != node) {
            sim_link_get(sim_of(d), other, node, &link);
            link.delay_us = far ? link.delay_us + FAR_US : link.delay_us - FAR_US;
            sim_link_set(sim_of(d), other, node, &link);
        }
    }
}

void fixture_pause_one(struct sim_fixture *d, uint32_t node, uint64_t ms) {
    if (!failed(d)) {
        sim_host_pause(fixture_host(d, node), sim_now_us(sim_of(d)) + ms * SIM_MS);
    }
}

void fixture_pause(struct sim_fixture *d, uint64_t ms) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        fixture_pause_one(d, node, ms);
    }
    fixture_run_for(d, ms);
}

void fixture_hang(struct sim_fixture *d, uint32_t node, uint64_t ms) {
    if (!failed(d) && node != 0) {
        script_log(d->script, "the disk of node %" PRIu32 " hangs for %" PRIu64 " ms", node, ms);
        sim_disk_hang(fixture_host(d, node), sim_now_us(sim_of(d)) + ms * SIM_MS);
    }
}

void fixture_hang_one(struct sim_fixture *d, uint32_t node, enum disk_env env, uint64_t ms) {
    if (!failed(d) && node != 0) {
        script_log(d->script, "environment %d of node %" PRIu32 " hangs for %" PRIu64 " ms", (int)env, node, ms);
        sim_disk_hang_one(fixture_host(d, node), env, sim_now_us(sim_of(d)) + ms * SIM_MS);
    }
}

uint32_t fixture_count_votes(struct sim_fixture *d, uint32_t node) {
    struct swarm *w = &d->stage.swarm;
    uint32_t count = 0;
    for (uint32_t group = 1; group <= 1u << w->bits; group++) {
        const struct raft_config *config = checker_config(w->raft_checker, group);
        const struct raft_replica *row = raft_config_find_node(config, swarm_node(w, node)->number);
        count += row && (row->flags & RAFT_VOTER);
    }
    return count;
}

void fixture_slow(struct sim_fixture *d, enum disk_env env, uint32_t factor) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        sim_disk_slow(fixture_host(d, node), env, factor);
    }
}

struct sim_copy *fixture_copy(struct sim_fixture *d, uint32_t node) {
    if (failed(d) || node == 0) {
        return NULL;
    }
    script_log(d->script, "the disks of node %" PRIu32 " are copied", node);
    return sim_disk_copy(fixture_host(d, node));
}

static bool is_out(const void *ctx) {
    const struct swarm_node *n = ctx;
    return members_find(node_members(swarm_node(n->swarm, 1)->node), n->number)->state == MEMBER_OUT;
}

void fixture_go_out(struct sim_fixture *d, uint32_t node) {
    fixture_crash(d, node, SIM_CRASH_POWER);
    const bool went_out = fixture_run_until(d, OUT_MS, is_out, swarm_node(&d->stage.swarm, node));
    script_require(d->script, went_out, "node %" PRIu32 " goes out", node);
    fixture_run_for(d, REPLACED_MS);
}

void fixture_move(struct sim_fixture *d, uint32_t node) {
    if (!failed(d) && !sim_host_up(fixture_host(d, node))) {
        script_log(d->script, "the directory of node %" PRIu32 " is replaced by a copy", node);
        sim_disk_move(fixture_host(d, node));
    }
}

void fixture_clone(struct sim_fixture *d, uint32_t host, uint32_t of, const struct sim_copy *copy) {
    if (!failed(d) && copy) {
        script_log(d->script, "host %" PRIu32 " starts with the copy of node %" PRIu32, host, of);
        swarm_clone(&d->stage.swarm, host, of, copy);
        sim_host_start(fixture_host(d, host));
    }
}

void fixture_keep_records(struct sim_fixture *d, uint32_t node) {
    if (!failed(d)) {
        sim_journal_mark(fixture_host(d, node));
    }
}

void fixture_spoil_proof(struct sim_fixture *d, uint32_t node, uint32_t subject) {
    fixture_crash(d, node, SIM_CRASH_PROCESS);
    if (d->script->failed) {
        return;
    }
    uint8_t key[5] = {'v'};
    put_u32(key + 1, swarm_node(&d->stage.swarm, subject)->number);
    const struct slice row = {key, sizeof(key)};
    script_require(d->script, sim_disk_forge_row(fixture_host(d, node), DISK_LOG, TABLE_LOCAL, row, SIGNATURE_FLIP),
                   "node %" PRIu32 " has stored the endorsements", node);
}

void fixture_lose_records(struct sim_fixture *d, uint32_t node, uint32_t behind, uint32_t count) {
    fixture_crash(d, node, SIM_CRASH_PROCESS);
    if (!failed(d)) {
        script_log(d->script, "node %" PRIu32 " loses %" PRIu32 " records, %" PRIu32 " before the newest", node, count,
                   behind);
        bool lost = swarm_lose_records(&d->stage.swarm, node, behind, count);
        script_require(d->script, lost, "journal records are lost");
    }
}

bool fixture_exited_as_clone(struct sim_fixture *d, uint32_t node) {
    return !failed(d) && swarm_node(&d->stage.swarm, node)->exited_as_clone;
}

void fixture_roll_back(struct sim_fixture *d, uint32_t node, const struct sim_copy *copy, unsigned envs) {
    if (!failed(d) && copy && !sim_host_up(fixture_host(d, node))) {
        script_log(d->script, "node %" PRIu32 " is rolled back to the copy, environments %#x", node, envs);
        swarm_roll_back(&d->stage.swarm, node, copy, envs);
    }
}

void fixture_invite(struct sim_fixture *d, uint32_t node, uint32_t inviter, uint64_t lasts_ms) {
    const struct user_request q = {.kind = USER_INVITE, .uses = 1, .lasts_ms = lasts_ms};
    if (node == 0 || node > d->stage.swarm.count) {
        return;
    }
    struct fixture_call *call = begin_call(d, inviter, &q);
    int rc = finish(d, call);
    script_expect(d->script, rc == 0, "no ticket: %s", err_name(rc));
    if (failed(d) || !call) {
        return;
    }
    struct swarm_node *n = swarm_node(&d->stage.swarm, node);
    ticket_release(&n->ticket);
    bool good = ticket_decode(call->result.ticket, strlen(call->result.ticket), &n->ticket) == 0;
    script_expect(d->script, good, "the ticket cannot be read");
}

void fixture_join(struct sim_fixture *d, uint32_t node, uint32_t inviter) {
    fixture_invite(d, node, inviter, 0);
    fixture_start(d, node);
}

static bool is_ready(const void *ctx) {
    return ((const struct swarm_node *)ctx)->ready;
}

bool fixture_ready(struct sim_fixture *d, uint32_t node, uint64_t ms) {
    return fixture_run_until(d, ms, is_ready, swarm_node(&d->stage.swarm, node));
}

void fixture_set_clock(struct sim_fixture *d, uint32_t node, int64_t off_ms) {
    if (!failed(d) && node != 0) {
        script_log(d->script, "the clock of node %" PRIu32 " is set to be off by %" PRId64 " s", node, off_ms / 1000);
        sim_host_set_wall(fixture_host(d, node), off_ms);
    }
}

/* ---- inspection -------------------------------------------------------------------------------------------------- */

uint32_t fixture_group(struct sim_fixture *d, const char *name) {
    return failed(d) ? 0 : stage_group_of(&d->stage, name);
}

struct wanted_leader {
    struct sim_fixture *sim_fixture;
    uint32_t group, not_this;
};

static bool has_leader(const void *ctx) {
    const struct wanted_leader *w = ctx;
    uint32_t leader = stage_leader(&w->sim_fixture->stage, w->group);
    return leader != 0 && leader != w->not_this;
}

uint32_t fixture_other_leader(struct sim_fixture *d, uint32_t group, uint32_t old, uint64_t ms) {
    const struct wanted_leader w = {d, group, old};
    return fixture_run_until(d, ms, has_leader, &w) ? stage_leader(&d->stage, group) : 0;
}

uint32_t fixture_leader(struct sim_fixture *d, uint32_t group) {
    uint32_t leader = fixture_other_leader(d, group, 0, LEADER_MS);
    script_expect(d->script, leader != 0 || failed(d), "no node leads group %" PRIu32, group);
    return leader;
}

uint32_t fixture_other(struct sim_fixture *d, uint32_t a, uint32_t b) {
    for (uint32_t node = 1; node <= d->stage.founders; node++) {
        if (node != a && node != b) {
            return node;
        }
    }
    return 0;
}

struct groups_info fixture_info(struct sim_fixture *d, uint32_t node, uint32_t group) {
    struct groups_info info = {0};
    if (node >= 1 && node <= d->stage.swarm.count && swarm_node(&d->stage.swarm, node)->ready) {
        groups_info(node_groups(swarm_node(&d->stage.swarm, node)->node), group, &info);
    }
    return info;
}

uint64_t fixture_term(struct sim_fixture *d, uint32_t group) {
    uint64_t term = 0;
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        uint64_t other = fixture_info(d, node, group).term;
        term = other > term ? other : term;
    }
    return term;
}

size_t fixture_rows(struct sim_fixture *d, uint32_t node, enum disk_env env, enum txn_table table) {
    struct txn *t;
    struct slice key = {NULL, 0}, value;
    uint8_t last[TXN_KEY_MAX];
    size_t count = 0;
    CHECK(store_begin(sim_host_store(fixture_host(d, node), env), false, &t) == 0);
    int rc = txn_seek(t, table, key, &key, &value);
    while (rc == 0) {
        count++;
        memcpy(last, key.bytes, key.size);
        rc = txn_next(t, table, (struct slice){last, key.size}, &key, &value);
    }
    store_abort(t);
    return count;
}
