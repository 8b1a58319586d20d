#include "simnet/scenarios/drill.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/store.h"
#include "simnet/runner/losses.h"
#include "simnet/swarm/storage.h"
#include "simnet/world/content.h"
#include "simnet/world/sim.h"

#define CAPACITY ((uint64_t)4 << 30)
#define LEADER_MS 30000
#define CALL_MS 90000
#define FAR_US (200 * SIM_MS)
#define STOP_MS 1000

static struct sim *sim_of(const struct drill *d) {
    return d->stage.swarm.sim;
}

/* Fails the script if a stage function returned false. The stage has already recorded the reason. */
static bool staged(struct drill *d, bool good) {
    if (!good && !d->script->failed) {
        d->script->failed = true;
        script_tell(d->script, "FAIL: %s", d->script->result->reason);
    }
    return good && !d->script->failed;
}

static bool failed(const struct drill *d) {
    return d->script->failed;
}

struct sim_host *drill_host(struct drill *d, uint32_t node) {
    return sim_host(sim_of(d), node >= 1 && node <= d->stage.swarm.count ? node : 1);
}

/* ---- setup and teardown ------------------------------------------------------------------------------------------ */

static uint64_t now_us(void *ctx) {
    return sim_now_us(sim_of(ctx));
}

struct drill *drill_new(struct script *s, const struct drill_options *o) {
    struct drill *d = calloc(1, sizeof(*d));
    CHECK(d);
    const struct swarm_options so = {.seed = s->seed,
                                     .nodes = o->nodes,
                                     .bits = o->bits,
                                     .replicas = o->replicas > 0 ? o->replicas : 3,
                                     .capacity = CAPACITY,
                                     .machines = o->machines,
                                     .settle_ms = o->settle_ms,
                                     .scrub_ms = o->scrub_ms,
                                     .out_after_ms = o->out_after_ms,
                                     .join_after_ms = o->join_after_ms,
                                     .hidden = o->hidden,
                                     .behind_nat = o->behind_nat,
                                     .no_detours = !o->detours,
                                     .near = o->near,
                                     .named = o->named,
                                     .read_lease = o->read_lease,
                                     .intake_bytes = o->intake_bytes,
                                     .list_chunks = o->list_chunks,
                                     .repair_items = o->repair_items,
                                     .protocol_cap = o->protocol_cap,
                                     .trace = s->options->trace,
                                     .trace_ctx = s->options->trace_ctx};
    d->script = s;
    d->unique = o->unique;
    d->first = calloc(1, sizeof(*d->first));
    d->answer = calloc(1, sizeof(*d->answer));
    CHECK(d->first && d->answer);
    d->stage.result = s->result;
    d->stage.founders = o->founders > 0 ? o->founders : o->nodes;
    swarm_init(&d->stage.swarm, &so);
    history_init(&d->stage.history, sim_of(d));
    workload_init(&d->stage.load, &d->stage.swarm, &d->stage.history);
    d->stage.load.tell = s->tell;
    d->stage.load.tell_ctx = s->tell_ctx;
    s->now_us = now_us;
    s->now_ctx = d;
    (void)(staged(d, stage_gather(&d->stage, d->answer)) && staged(d, stage_wait_healthy(&d->stage, d->answer)));
    script_tell(s, "%" PRIu32 " nodes have formed a swarm", d->stage.founders);
    return d;
}

struct drill_memory {
    struct drill_memory *next;
    max_align_t bytes[];
};

void *drill_alloc(struct drill *d, size_t size) {
    struct drill_memory *m = calloc(1, sizeof(*m) + size);
    CHECK(m);
    m->next = d->memory;
    d->memory = m;
    return m->bytes;
}

static void release(struct drill *d) {
    struct script *s = d->script;
    stage_note_extent(&d->stage);
    s->hash = sim_hash(sim_of(d));
    s->result->events = sim_events_count(sim_of(d));
    s->result->calls = d->stage.load.calls;
    s->result->answered = d->stage.history.answered;
    s->result->unanswered = d->stage.history.unanswered;
    swarm_metrics(&d->stage.swarm, &s->result->metrics);
    s->now_us = NULL;
    workload_stop(&d->stage.load);
    swarm_release(&d->stage.swarm);
    history_release(&d->stage.history);
    for (uint32_t i = 0; i < d->call_count; i++) {
        free(d->calls[i]);
    }
    while (d->memory) {
        struct drill_memory *m = d->memory;
        d->memory = m->next;
        free(m);
    }
    free(d->first);
    free(d->answer);
    free(d);
}

static void heal(struct drill *d) {
    sim_heal(sim_of(d));
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        sim_disk_repair(drill_host(d, node));
        if (swarm_present(&d->stage.swarm, node)) {
            drill_start(d, node);
        }
    }
}

static bool idle(const void *ctx) {
    const struct drill *d = ctx;
    bool done = workload_idle(&d->stage.load);
    for (uint32_t i = 0; i < d->call_count; i++) {
        done = done && d->calls[i]->done;
    }
    return done;
}

void drill_end(struct drill *d) {
    struct stage *t = &d->stage;
    drill_rest(d);
    script_tell(d->script, "everything is healed");
    heal(d);
    t->checking = RUN_ANSWER;
    /* The history is checked even after a failure, for the trace. The first failure remains the reason. */
    bool good = !failed(d) && staged(d, stage_pass_time(t, 2 * STAGE_CALL_US, idle, d)) &&
                staged(d, stage_wait_healthy(t, d->answer)) && staged(d, stage_read_all_back(t, d->first, d->answer)) &&
                staged(d, stage_list_all(t, d->answer)) && staged(d, losses_check(t, d->answer)) &&
                staged(d, stage_still_admits(t, d->answer));
    good = staged(d, stage_check_history(t)) && good;
    (void)(good && staged(d, stage_wait_quiet(t)));
    release(d);
}

void drill_work(struct drill *d) {
    if (!failed(d)) {
        script_tell(d->script, "the workload starts");
        workload_start(&d->stage.load);
    }
}

void drill_rest(struct drill *d) {
    workload_stop(&d->stage.load);
}

/* ---- time -------------------------------------------------------------------------------------------------------- */

bool drill_until(struct drill *d, uint64_t ms, bool (*holds)(const void *ctx), const void *ctx) {
    d->stage.checking = RUN_ANSWER;
    return !failed(d) && staged(d, stage_pass_time(&d->stage, ms * SIM_MS, holds, ctx)) && holds(ctx);
}

static bool never(const void *ctx) {
    (void)ctx;
    return false;
}

void drill_pass(struct drill *d, uint64_t ms) {
    (void)drill_until(d, ms, never, NULL);
}

/* ---- client requests --------------------------------------------------------------------------------------------- */

static uint32_t name_of(struct drill *d, const char *text) {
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
    struct drill_call *call = ctx;
    struct drill *d = call->drill;
    call->result = *result;
    call->done = true;
    call->done_us = sim_now_us(sim_of(d));
    script_tell(d->script, "'%s' at node %" PRIu32 " returns: %s %s", call->request.name, call->node,
                result->status == 0 ? "ok" : err_name(result->status), result->message);
    if (in_history(call->request.kind)) {
        history_return(&d->stage.history, call->name, call->op, result);
    }
    if (call->request.kind == USER_PUT && result->status == 0) {
        history_promise(&d->stage.history, call->name, call->op);
        promises_made(&d->stage.load.promises, call->name, call->request.content, call->request.size);
    }
    if (result->broken) {
        script_fail(d->script, RUN_ANSWER, "node %" PRIu32 ": %s", call->node, result->message);
    }
}

static struct drill_call *begin_call(struct drill *d, uint32_t node, const struct user_request *request) {
    static const char *const kinds[] = {
        [USER_PUT] = "put",        [USER_GET] = "get",       [USER_REMOVE] = "remove",     [USER_LIST] = "list",
        [USER_STAT] = "stat",      [USER_STATUS] = "status", [USER_INVITE] = "invite",     [USER_MEMBER] = "member",
        [USER_MOVE] = "move",      [USER_RESTORE] = "undo",  [USER_REPLICAS] = "replicas", [USER_BUCKET] = "bucket",
        [USER_STORAGE] = "storage"};
    if (failed(d) || node == 0) {
        return NULL;
    }
    CHECK(d->call_count < DRILL_CALLS_MAX);
    struct drill_call *call = calloc(1, sizeof(*call));
    CHECK(call);
    d->calls[d->call_count++] = call;
    call->drill = d;
    call->request = *request;
    call->request.timeout_us = STAGE_CALL_US;
    call->node = node;
    script_tell(d->script, "%s '%s' at node %" PRIu32, kinds[request->kind], request->name, node);
    if (in_history(request->kind)) {
        call->name = name_of(d, request->name);
        call->op = history_call(&d->stage.history, call->name, &call->request);
    }
    user_call(drill_host(d, node), &call->request, on_done, call);
    return call;
}

struct drill_call *drill_ask(struct drill *d, uint32_t node, enum user_kind kind, const char *name, uint64_t size,
                             enum client_condition condition) {
    struct user_request q = {.kind = kind, .size = size, .condition = condition, .now = true};
    snprintf(q.name, sizeof(q.name), "%s", name);
    q.content = prng_mix(d->script->seed ^ prng_mix(d->call_count)) & ~(d->unique ? CONTENT_REPEATS : 0);
    q.content = d->random_bytes > 0 ? content_sparse(q.content, d->random_bytes) : q.content;
    return begin_call(d, node, &q);
}

struct drill_call *drill_ask_same(struct drill *d, uint32_t node, const struct drill_call *before, const char *name) {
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
    return ((const struct drill_call *)ctx)->done;
}

bool drill_heard(struct drill *d, const struct drill_call *call, uint64_t ms) {
    return call && drill_until(d, ms, call_done, call);
}

static int finish(struct drill *d, const struct drill_call *call) {
    bool heard = drill_heard(d, call, CALL_MS);
    script_expect(d->script, heard || failed(d), "a request gets no response");
    return heard ? call->result.status : 0;
}

int drill_put(struct drill *d, uint32_t node, const char *name, uint64_t size) {
    return finish(d, drill_ask(d, node, USER_PUT, name, size, CLIENT_ANY));
}

int drill_get(struct drill *d, uint32_t node, const char *name) {
    return finish(d, drill_ask(d, node, USER_GET, name, 0, CLIENT_ANY));
}

int drill_member(struct drill *d, uint32_t node, enum client_action action, uint32_t member, bool force) {
    const struct user_request q = {.kind = USER_MEMBER, .action = action, .member = member, .force = force};
    return finish(d, begin_call(d, node, &q));
}

int drill_replicas(struct drill *d, uint32_t node, uint32_t replicas) {
    const struct user_request q = {.kind = USER_REPLICAS, .replicas = replicas};
    return finish(d, begin_call(d, node, &q));
}

int drill_keep(struct drill *d, uint32_t node, const char *name) {
    struct user_request q = {.kind = USER_REMOVE};
    snprintf(q.name, sizeof(q.name), "%s", name);
    return finish(d, begin_call(d, node, &q));
}

int drill_restore(struct drill *d, uint32_t node, const struct drill_call *put) {
    struct user_request q = {.kind = USER_RESTORE};
    if (!put) {
        return 0;
    }
    memcpy(q.name, put->request.name, sizeof(q.name));
    memcpy(q.match, put->result.version, sizeof(q.match));
    return finish(d, begin_call(d, node, &q));
}

int drill_bucket(struct drill *d, uint32_t node, const char *name, const struct bucket_settings *settings) {
    struct user_request q = {.kind = USER_BUCKET, .bucket = *settings};
    snprintf(q.name, sizeof(q.name), "%s", name);
    return finish(d, begin_call(d, node, &q));
}

int drill_storage(struct drill *d, uint32_t node, const char *bucket, const struct storage_policy *policy) {
    struct user_request q = {.kind = USER_STORAGE, .storage = *policy};
    snprintf(q.name, sizeof(q.name), "%s/", bucket);
    int status = finish(d, begin_call(d, node, &q));
    storage_record(&d->stage.swarm, &q, status);
    d->stage.swarm.coded = true;
    return status;
}

int drill_set(struct drill *d, uint32_t node, uint32_t member, const struct member_settings *settings) {
    const struct user_request q = {.kind = USER_MEMBER, .action = CLIENT_SET, .member = member, .settings = *settings};
    return finish(d, begin_call(d, node, &q));
}

static bool is_true(const void *ctx) {
    return *(const bool *)ctx;
}

static void aside_heard(void *ctx, const struct user_result *result) {
    *(struct drill_aside *)ctx = (struct drill_aside){.heard = true, .result = *result};
}

void drill_aside(struct drill *d, uint32_t node, const struct user_request *request, struct drill_aside *a) {
    struct user_request q = *request;
    q.timeout_us = STAGE_CALL_US;
    a->heard = false;
    user_call(drill_host(d, node), &q, aside_heard, a);
}

void drill_await(struct drill *d, const struct drill_aside *a) {
    (void)drill_until(d, CALL_MS, is_true, &a->heard);
}

/* ---- faults and operator actions --------------------------------------------------------------------------------- */

void drill_crash(struct drill *d, uint32_t node, enum sim_crash how) {
    if (!failed(d) && node != 0 && sim_host_up(drill_host(d, node))) {
        script_tell(d->script, "node %" PRIu32 " %s", node, how == SIM_CRASH_POWER ? "loses power" : "is killed");
        sim_host_crash(drill_host(d, node), how);
    }
}

static void may_end(void *ctx) {
    *(bool *)ctx = true;
}

void drill_stop(struct drill *d, uint32_t node) {
    struct node *n = failed(d) ? NULL : swarm_node(&d->stage.swarm, node)->node;
    bool over = false;
    if (n) {
        script_tell(d->script, "node %" PRIu32 " is stopped", node);
        node_hand_over(n, may_end, &over);
        script_expect(d->script, drill_until(d, STOP_MS, is_true, &over), "a node does not stop");
        drill_crash(d, node, SIM_CRASH_PROCESS);
    }
}

void drill_start(struct drill *d, uint32_t node) {
    if (!failed(d) && node != 0 && !sim_host_up(drill_host(d, node))) {
        script_tell(d->script, "node %" PRIu32 " starts", node);
        sim_host_start(drill_host(d, node));
    }
}

void drill_start_alone(struct drill *d, uint32_t node) {
    if (!failed(d) && !sim_host_up(drill_host(d, node))) {
        script_tell(d->script, "node %" PRIu32 " is forced to continue alone", node);
        swarm_go_alone(&d->stage.swarm, node);
        drill_start(d, node);
    }
}

void drill_block(struct drill *d, uint32_t from, uint32_t to, bool blocked) {
    if (!failed(d) && from != 0 && to != 0 && from != to) {
        script_tell(d->script, "%s from node %" PRIu32 " to node %" PRIu32,
                    blocked ? "messages are dropped" : "messages pass", from, to);
        sim_link_block(sim_of(d), from, to, blocked);
    }
}

void drill_cut(struct drill *d, uint32_t a, uint32_t b, bool cut) {
    drill_block(d, a, b, cut);
    drill_block(d, b, a, cut);
}

void drill_isolate(struct drill *d, uint32_t node, bool cut) {
    if (failed(d) || node == 0) {
        return;
    }
    script_tell(d->script, "node %" PRIu32 " %s", node, cut ? "is isolated" : "is reachable");
    for (uint32_t other = 1; other <= d->stage.swarm.count; other++) {
        if (other != node) {
            sim_link_block(sim_of(d), node, other, cut);
            sim_link_block(sim_of(d), other, node, cut);
        }
    }
}

void drill_readdress(struct drill *d, uint32_t node, uint32_t place) {
    if (!failed(d) && node != 0) {
        sim_host_readdress(drill_host(d, node), place, 0);
        script_tell(d->script, "node %" PRIu32 " is at %s", node, sim_host_addr(drill_host(d, node)));
    }
}

void drill_far(struct drill *d, uint32_t node, bool far) {
    for (uint32_t other = 1; !failed(d) && other <= d->stage.swarm.count; other++) {
        struct sim_link link;
        if (other != node) {
            sim_link_get(sim_of(d), other, node, &link);
            link.delay_us = far ? link.delay_us + FAR_US : link.delay_us - FAR_US;
            sim_link_set(sim_of(d), other, node, &link);
        }
    }
}

void drill_pause_one(struct drill *d, uint32_t node, uint64_t ms) {
    if (!failed(d)) {
        sim_host_pause(drill_host(d, node), sim_now_us(sim_of(d)) + ms * SIM_MS);
    }
}

void drill_pause(struct drill *d, uint64_t ms) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        drill_pause_one(d, node, ms);
    }
    drill_pass(d, ms);
}

void drill_hang(struct drill *d, uint32_t node, uint64_t ms) {
    if (!failed(d) && node != 0) {
        script_tell(d->script, "the disk of node %" PRIu32 " hangs for %" PRIu64 " ms", node, ms);
        sim_disk_hang(drill_host(d, node), sim_now_us(sim_of(d)) + ms * SIM_MS);
    }
}

void drill_hang_one(struct drill *d, uint32_t node, enum disk_env env, uint64_t ms) {
    if (!failed(d) && node != 0) {
        script_tell(d->script, "environment %d of node %" PRIu32 " hangs for %" PRIu64 " ms", (int)env, node, ms);
        sim_disk_hang_one(drill_host(d, node), env, sim_now_us(sim_of(d)) + ms * SIM_MS);
    }
}

void drill_slow(struct drill *d, enum disk_env env, uint32_t factor) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        sim_disk_slow(drill_host(d, node), env, factor);
    }
}

struct sim_copy *drill_copy(struct drill *d, uint32_t node) {
    if (failed(d) || node == 0) {
        return NULL;
    }
    script_tell(d->script, "the disks of node %" PRIu32 " are copied", node);
    return sim_disk_copy(drill_host(d, node));
}

void drill_move(struct drill *d, uint32_t node) {
    if (!failed(d) && !sim_host_up(drill_host(d, node))) {
        script_tell(d->script, "the directory of node %" PRIu32 " is replaced by a copy", node);
        sim_disk_move(drill_host(d, node));
    }
}

void drill_twin(struct drill *d, uint32_t host, uint32_t of, const struct sim_copy *copy) {
    if (!failed(d) && copy) {
        script_tell(d->script, "host %" PRIu32 " starts with the copy of node %" PRIu32, host, of);
        swarm_twin(&d->stage.swarm, host, of, copy);
        sim_host_start(drill_host(d, host));
    }
}

void drill_keep_records(struct drill *d, uint32_t node) {
    if (!failed(d)) {
        sim_journal_keep(drill_host(d, node), true);
    }
}

void drill_lose_records(struct drill *d, uint32_t node, uint32_t behind, uint32_t count) {
    drill_crash(d, node, SIM_CRASH_PROCESS);
    if (!failed(d)) {
        script_tell(d->script, "node %" PRIu32 " loses %" PRIu32 " records, %" PRIu32 " before the newest", node, count,
                    behind);
        bool lost = swarm_lose_records(&d->stage.swarm, node, behind, count, false);
        script_arose(d->script, lost, "journal records are lost");
    }
}

bool drill_ousted(struct drill *d, uint32_t node) {
    return !failed(d) && swarm_node(&d->stage.swarm, node)->ousted;
}

void drill_put_back(struct drill *d, uint32_t node, const struct sim_copy *copy, unsigned envs) {
    if (!failed(d) && copy && !sim_host_up(drill_host(d, node))) {
        script_tell(d->script, "node %" PRIu32 " is rolled back to the copy, environments %#x", node, envs);
        swarm_put_back(&d->stage.swarm, node, copy, envs);
    }
}

void drill_invite(struct drill *d, uint32_t node, uint32_t inviter, uint64_t lasts_ms) {
    const struct user_request q = {.kind = USER_INVITE, .uses = 1, .lasts_ms = lasts_ms};
    if (node == 0 || node > d->stage.swarm.count) {
        return;
    }
    struct drill_call *call = begin_call(d, inviter, &q);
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

void drill_join(struct drill *d, uint32_t node, uint32_t inviter) {
    drill_invite(d, node, inviter, 0);
    drill_start(d, node);
}

static bool is_ready(const void *ctx) {
    return ((const struct swarm_node *)ctx)->ready;
}

bool drill_ready(struct drill *d, uint32_t node, uint64_t ms) {
    return drill_until(d, ms, is_ready, swarm_node(&d->stage.swarm, node));
}

void drill_set_clock(struct drill *d, uint32_t node, int64_t off_ms) {
    if (!failed(d) && node != 0) {
        script_tell(d->script, "the clock of node %" PRIu32 " is set to be off by %" PRId64 " s", node, off_ms / 1000);
        sim_host_set_wall(drill_host(d, node), off_ms);
    }
}

/* ---- inspection -------------------------------------------------------------------------------------------------- */

uint32_t drill_group(struct drill *d, const char *name) {
    return failed(d) ? 0 : stage_group_of(&d->stage, name);
}

struct wanted_leader {
    struct drill *drill;
    uint32_t group, not_this;
};

static bool has_leader(const void *ctx) {
    const struct wanted_leader *w = ctx;
    uint32_t leader = stage_leader(&w->drill->stage, w->group);
    return leader != 0 && leader != w->not_this;
}

uint32_t drill_other_leader(struct drill *d, uint32_t group, uint32_t old, uint64_t ms) {
    const struct wanted_leader w = {d, group, old};
    return drill_until(d, ms, has_leader, &w) ? stage_leader(&d->stage, group) : 0;
}

uint32_t drill_leader(struct drill *d, uint32_t group) {
    uint32_t leader = drill_other_leader(d, group, 0, LEADER_MS);
    script_expect(d->script, leader != 0 || failed(d), "no node leads group %" PRIu32, group);
    return leader;
}

uint32_t drill_other(struct drill *d, uint32_t a, uint32_t b) {
    for (uint32_t node = 1; node <= d->stage.founders; node++) {
        if (node != a && node != b) {
            return node;
        }
    }
    return 0;
}

struct groups_info drill_info(struct drill *d, uint32_t node, uint32_t group) {
    struct groups_info info = {0};
    if (node >= 1 && node <= d->stage.swarm.count && swarm_node(&d->stage.swarm, node)->ready) {
        groups_info(node_groups(swarm_node(&d->stage.swarm, node)->node), group, &info);
    }
    return info;
}

uint64_t drill_term(struct drill *d, uint32_t group) {
    uint64_t term = 0;
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        uint64_t other = drill_info(d, node, group).term;
        term = other > term ? other : term;
    }
    return term;
}

size_t drill_rows(struct drill *d, uint32_t node, enum disk_env env, enum txn_table table) {
    struct txn *t;
    struct slice key = {NULL, 0}, value;
    uint8_t last[TXN_KEY_MAX];
    size_t count = 0;
    CHECK(store_begin(sim_host_store(drill_host(d, node), env), false, &t) == 0);
    int rc = txn_seek(t, table, key, &key, &value);
    while (rc == 0) {
        count++;
        memcpy(last, key.bytes, key.size);
        rc = txn_next(t, table, (struct slice){last, key.size}, &key, &value);
    }
    store_abort(t);
    return count;
}
