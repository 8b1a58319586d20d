#include "simnet/runner/stage.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/admin.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/losses.h"
#include "node/store/store.h"
#include "simnet/swarm/audit.h"
#include "simnet/swarm/doomed.h"
#include "simnet/swarm/storage.h"
#include "simnet/world/driver.h"

_Static_assert(RUN_USERS_MAX == WORKLOAD_USERS_MAX, "each client needs a selection");

#define SAMPLE_US (250 * SIM_MS)    /* Interval of the invariant checks. */
#define INVITE_US (60 * SIM_SECOND) /* Time to get a ticket without faults. */
#define WRITE_SMALL 100u
#define WRITE_LARGE 1500000u
#define READY_US (30 * SIM_SECOND) /* Time from a node's start until it serves. */
/* Time to recover after healing: elections, catch-up, removals, joins and moves. */
#define HEALTHY_US (180 * SIM_SECOND)
/* Cleanup waits until a reference is two minutes old, by clocks that may differ by six minutes. */
#define IDLE_WINDOW_US (10 * (uint64_t)SIM_SECOND)
#define IDLE_WINDOWS_MAX 30
#define IDLE_BYTES_MAX ((uint64_t)256 << 10) /* In one window, for each node and for each arc. */
#define QUIET_US (720 * (uint64_t)SIM_SECOND)
#define POLL_US SIM_SECOND
#define POLICY_STREAM 42
#define LAST_POLICY_MS (2 * (uint64_t)SIM_WALL_START_MS) /* Later than any faulty clock. */

bool stage_fail(struct stage *t, const char *format, ...) {
    if (t->result->reason[0] == '\0') {
        va_list args;
        va_start(args, format);
        vsnprintf(t->result->reason, sizeof(t->result->reason), format, args);
        va_end(args);
        t->result->checker = t->checking;
        sim_note(t->swarm.sim, "FAIL: %s", t->result->reason);
    }
    return false;
}

/* ---- running the simulation -------------------------------------------------------------------------------------- */

static bool fail_as(struct stage *t, enum run_checker checker, const char *message) {
    enum run_checker before = t->checking;
    t->checking = checker;
    (void)stage_fail(t, "%s", message);
    t->checking = before;
    return false;
}

void stage_record_progress(struct stage *t) {
    t->result->simulated_us = sim_now_us(t->swarm.sim);
    t->result->faults = t->plan ? t->plan->drawn : 0;
    for (uint32_t i = 0; i < RUN_USERS_MAX; i++) {
        t->result->requests[i] = t->load.workers[i].drawn;
    }
}

static bool sample(struct stage *t) {
    stage_record_progress(t);
    swarm_check(&t->swarm);
    doomed_check_reports(&t->swarm);
    durability_sample(&t->load.durability_checker);
    if (t->swarm.failure[0] != '\0') {
        return fail_as(t, RUN_INVARIANT, t->swarm.failure);
    }
    return t->load.failure[0] == '\0' || fail_as(t, RUN_RESPONSE, t->load.failure);
}

bool stage_run_until(struct stage *t, uint64_t limit_us, bool (*done)(const void *ctx), const void *ctx) {
    struct sim *s = t->swarm.sim;
    uint64_t until = sim_now_us(s) + limit_us;
    uint64_t next = sim_now_us(s) + SAMPLE_US;
    while (sim_now_us(s) < until && (!done || !done(ctx))) {
        if (sim_step(s, next < until ? next : until)) {
            continue;
        }
        next += SAMPLE_US;
        if (!sample(t)) {
            return false;
        }
    }
    return sample(t);
}

struct waited_call {
    struct user_result *result;
    bool done;
};

static void on_call_done(void *ctx, const struct user_result *result) {
    struct waited_call *w = ctx;
    *w->result = *result;
    w->done = true;
}

static bool call_done(const void *ctx) {
    return ((const struct waited_call *)ctx)->done;
}

bool stage_request(struct stage *t, uint32_t number, struct user_request *request, struct user_result *ret_result) {
    struct waited_call w = {.result = ret_result};
    request->timeout_us = STAGE_CALL_US;
    user_call(sim_host(t->swarm.sim, number), request, on_call_done, &w);
    if (!stage_run_until(t, STAGE_CALL_US + SIM_SECOND, call_done, &w)) {
        /* The callback refers to `w` on this stack, so wait for it. */
        while (!w.done) {
            sim_step(t->swarm.sim, sim_now_us(t->swarm.sim) + STAGE_CALL_US);
        }
        return false;
    }
    CHECK(w.done);
    return !ret_result->broken || stage_fail(t, "node %" PRIu32 ": %s", number, ret_result->message);
}

static bool op_has_finished(const void *op) {
    return ((const struct client_op *)op)->status != CLIENT_PENDING;
}

bool stage_verdict(struct stage *t, uint32_t number, struct swarm_verdict *out) {
    const struct sim_driver_params params = {.hosts = &number, .host_count = 1};
    struct sim_driver *driver = sim_driver_new(t->swarm.sim, &params);
    const struct client_op *op = client_status(sim_driver_client(driver), NULL, true);
    CHECK(op);
    bool good = stage_run_until(t, STAGE_CALL_US, op_has_finished, op);
    if (op->status != 0) {
        good = stage_fail(t, "the status fails: %s", client_op_error(op));
        goto done;
    }
    *out = *client_status_result(op)->verdict;
    for (uint32_t i = 0; i < out->count; i++) {
        out->reasons[i].advice.text = NULL;
    }
done:
    sim_driver_free(driver);
    return good;
}

/* ---- forming the swarm ------------------------------------------------------------------------------------------- */

static bool node_ready(const void *ctx) {
    return ((const struct swarm_node *)ctx)->ready;
}

bool stage_start_node(struct stage *t, uint32_t number) {
    struct swarm_node *n = swarm_node(&t->swarm, number);
    sim_host_start(n->host);
    if (!stage_run_until(t, READY_US, node_ready, n)) {
        return false;
    }
    return n->ready || stage_fail(t, "node %" PRIu32 " was not ready in time", number);
}

bool stage_invite(struct stage *t, struct user_result *response, struct ticket *out) {
    struct user_request q = {.kind = USER_INVITE, .uses = 1};
    uint64_t until = sim_now_us(t->swarm.sim) + INVITE_US;
    do {
        if (!stage_request(t, 1, &q, response)) {
            return false;
        }
        if (response->status != 0 && sim_now_us(t->swarm.sim) > until) {
            return stage_fail(t, "no ticket: %s", response->message);
        }
    } while (response->status != 0 && stage_run_until(t, POLL_US, NULL, NULL));
    if (response->status != 0) {
        return false;
    }
    return ticket_decode(response->ticket, strlen(response->ticket), out) == 0 ||
           stage_fail(t, "the ticket cannot be read");
}

bool stage_check_invite(struct stage *t, struct user_result *response) {
    struct user_request q = {.kind = USER_INVITE, .uses = 1};
    uint32_t number = stage_next(t, 0);
    uint64_t until = sim_now_us(t->swarm.sim) + INVITE_US;
    t->checking = RUN_RESPONSE;
    do {
        if (!stage_request(t, number, &q, response)) {
            return false;
        }
    } while (response->status != 0 && sim_now_us(t->swarm.sim) < until && stage_run_until(t, POLL_US, NULL, NULL));
    return response->status == 0 || stage_fail(t, "cannot create a ticket: %s", response->message);
}

bool stage_form_swarm(struct stage *t, struct user_result *response) {
    t->checking = RUN_GATHER;
    for (uint32_t number = 1; number <= t->founders; number++) {
        if (number > 1 && !stage_invite(t, response, &swarm_node(&t->swarm, number)->ticket)) {
            return false;
        }
        if (!stage_start_node(t, number)) {
            return false;
        }
    }
    return true;
}

uint32_t stage_next(struct stage *t, uint32_t number) {
    do {
        number++;
    } while (number <= t->swarm.count && !swarm_present(&t->swarm, number));
    return number <= t->swarm.count ? number : 0;
}

static uint32_t count_present(struct stage *t) {
    uint32_t count = 0;
    for (uint32_t number = stage_next(t, 0); number != 0; number = stage_next(t, number)) {
        count++;
    }
    return count;
}

/* ---- recovery ---------------------------------------------------------------------------------------------------- */

static bool node_reports_healthy(struct stage *t, uint32_t number, struct user_result *response, bool *ret_healthy) {
    struct user_request q = {.kind = USER_STATUS};
    if (!sim_host_up(sim_host(t->swarm.sim, number))) {
        sim_host_start(sim_host(t->swarm.sim, number)); /* It exited because of a fault just before the healing. */
    }
    if (!stage_request(t, number, &q, response)) {
        return false;
    }
    uint32_t present = count_present(t);
    *ret_healthy = response->status == 0 && response->arcs_total == 1u << t->swarm.bits &&
                   response->arcs_healthy == response->arcs_total && response->arcs_leaderless == 0 &&
                   response->members_alive == present && response->members_up == present &&
                   response->members_between == 0 && (!t->plan || operator_done(&t->plan->sim_operator));
    return true;
}

/*
 * Returns whether a drained node cannot learn that it is removed: it knows the current address of at most one other
 * member, and does not act on a single report. An operator would switch it off.
 */
static bool reaches_one(struct stage *t, uint32_t number) {
    const struct swarm_node *n = swarm_node(&t->swarm, number);
    const struct member *own = n->ready ? members_find(node_members(n->node), n->number) : NULL;
    const bool drains = own && (n->leaving || own->state == MEMBER_DRAINING); /* a cancellation may come too late */
    uint32_t known = 0;
    bool gone = false;
    for (uint32_t other = stage_next(t, 0); drains && other != 0; other = stage_next(t, other)) {
        const struct swarm_node *o = swarm_node(&t->swarm, other);
        const struct member *it = o->ready && other != number ? members_find(node_members(o->node), n->number) : NULL;
        const struct member *row = it ? members_find(node_members(n->node), o->number) : NULL;
        gone = gone || (it && it->state == MEMBER_GONE);
        known += row && sim_host_has_addr(o->host, row->addr);
    }
    return gone && known < 2;
}

static void switch_off_drained(struct stage *t) {
    for (uint32_t number = stage_next(t, 0); number != 0; number = stage_next(t, number)) {
        if (reaches_one(t, number)) {
            swarm_node(&t->swarm, number)->left = true;
            sim_host_crash(sim_host(t->swarm.sim, number), SIM_CRASH_PROCESS);
        }
    }
}

bool stage_wait_healthy(struct stage *t, struct user_result *response) {
    t->checking = RUN_HEALTH;
    uint64_t from = sim_now_us(t->swarm.sim), until = from + HEALTHY_US;
    for (uint32_t number = stage_next(t, 0); number != 0;) {
        bool healthy = false;
        if (sim_now_us(t->swarm.sim) > from + HEALTHY_US / 2) {
            switch_off_drained(t);
        }
        /* A node that has exited because of its clone may stop being a member during the wait. */
        if (swarm_present(&t->swarm, number) && !node_reports_healthy(t, number, response, &healthy)) {
            return false;
        }
        if (healthy || !swarm_present(&t->swarm, number)) {
            number = stage_next(t, number);
            continue;
        }
        if (sim_now_us(t->swarm.sim) > until) {
            return stage_fail(t,
                              "node %" PRIu32 " sees %" PRIu32 " of %" PRIu32 " arcs healthy, %" PRIu32
                              " leaderless, %" PRIu32 " of %" PRIu32 " members alive, %" PRIu32
                              " neither up nor gone (%s); %" PRIu32 " hosts are members",
                              number, response->arcs_healthy, response->arcs_total, response->arcs_leaderless,
                              response->members_alive, response->members_up, response->members_between,
                              err_name(response->status), count_present(t));
        }
        if (!stage_run_until(t, POLL_US, NULL, NULL)) {
            return false;
        }
    }
    return true;
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static bool write_one(struct stage *t, uint32_t number, uint64_t size, struct user_result *response) {
    struct user_request q = {.kind = USER_PUT, .size = size, .content = prng_mix(number ^ size << 32)};
    char text[USER_NAME_SIZE];
    uint32_t name = t->history.name_count;
    snprintf(text, sizeof(text), "%sat last %" PRIu32, workload_bucket(name % WORKLOAD_BUCKETS), name);
    if (name == HISTORY_NAMES_MAX) {
        return true;
    }
    history_add_name(&t->history, text);
    snprintf(q.name, sizeof(q.name), "%s", text);
    size_t op = history_call(&t->history, name, &q);
    if (!stage_request(t, number, &q, response)) {
        return false;
    }
    history_return(&t->history, name, op, response);
    return response->status == 0 || stage_fail(t, "node %" PRIu32 " cannot store %.60s: %s: %.80s", number, text,
                                               err_name(response->status), response->message);
}

/* Resets the buckets' settings, because the workload may have set quotas. */
static bool forget_bounds(struct stage *t, struct user_result *response) {
    uint32_t number = stage_next(t, 0);
    for (uint32_t i = 0; i < WORKLOAD_BUCKETS && number != 0; i++) {
        struct user_request q = {.kind = USER_BUCKET};
        snprintf(q.name, sizeof(q.name), "%sa", workload_bucket(i));
        if (!stage_request(t, number, &q, response)) {
            return false;
        }
        if (response->status != 0) {
            return stage_fail(t, "node %" PRIu32 " cannot reset the settings of a bucket: %s: %.80s", number,
                              err_name(response->status), response->message);
        }
    }
    return true;
}

bool stage_draw_policies(struct stage *t, bool last, struct user_result *response) {
    struct prng prng;
    prng_init(&prng, t->swarm.seed, PRNG_SCENARIO, (uint64_t)last << 32 | POLICY_STREAM);
    t->checking = RUN_WRITING;
    for (uint32_t i = 0; i < STORAGE_BUCKETS && t->swarm.coded; i++) {
        struct user_request q = {0};
        storage_draw(i, &prng, &q);
        q.storage.changed_ms = last ? LAST_POLICY_MS : 0;
        if (!stage_request(t, stage_next(t, 0), &q, response)) {
            return false;
        }
        const bool cannot_decode = response->status == ERR_NO_SPACE && t->swarm.low_on_disk;
        if (response->status != 0 && !cannot_decode) {
            return stage_fail(t, "cannot set a storage policy: %s: %.80s", err_name(response->status),
                              response->message);
        }
        storage_record(&t->swarm, &q, response->status);
    }
    return true;
}

bool stage_write_all(struct stage *t, struct user_result *response) {
    t->checking = RUN_WRITING;
    if (!forget_bounds(t, response)) {
        return false;
    }
    for (uint32_t number = stage_next(t, 0); number != 0; number = stage_next(t, number)) {
        if (!write_one(t, number, WRITE_SMALL, response) || !write_one(t, number, WRITE_LARGE, response)) {
            return false;
        }
    }
    return true;
}

/* ---- reading everything back ------------------------------------------------------------------------------------- */

/* Reads one name through one node, and compares the result with that of the first node. */
static bool read_back(struct stage *t, uint32_t number, uint32_t name, struct user_result *first,
                      struct user_result *response) {
    struct user_request q = {.kind = USER_GET};
    const char *text = t->history.names[name].text;
    snprintf(q.name, sizeof(q.name), "%s", text);
    size_t op = history_call(&t->history, name, &q);
    if (!stage_request(t, number, &q, response)) {
        return false;
    }
    history_return(&t->history, name, op, response);
    if (response->status != 0 && response->status != ERR_NOT_FOUND) {
        return stage_fail(t, "node %" PRIu32 " cannot read %.60s: %s: %.80s", number, text, err_name(response->status),
                          response->message);
    }
    if (number == stage_next(t, 0)) {
        *first = *response;
    } else if (first->status != response->status || first->content != response->content ||
               memcmp(first->version, response->version, sizeof(first->version)) != 0) {
        return stage_fail(t, "nodes %" PRIu32 " and %" PRIu32 " return different contents of %.60s", stage_next(t, 0),
                          number, text);
    }
    return true;
}

bool stage_read_all_back(struct stage *t, struct user_result *first, struct user_result *response) {
    t->checking = RUN_READING;
    for (uint32_t name = 0; name < t->history.name_count; name++) {
        for (uint32_t number = stage_next(t, 0); number != 0; number = stage_next(t, number)) {
            if (!read_back(t, number, name, first, response)) {
                return false;
            }
        }
    }
    return true;
}

static bool listed_matches(struct stage *t, uint32_t number, const struct user_entry *e, bool *seen) {
    for (uint32_t name = 0; name < t->history.name_count; name++) {
        struct history_name *n = &t->history.names[name];
        if (strcmp(n->text, e->name) == 0) {
            seen[name] = true;
            return memcmp(n->version, e->version, sizeof(e->version)) == 0 ||
                   stage_fail(t, "node %" PRIu32 " lists an old version of %.60s", number, e->name);
        }
    }
    return stage_fail(t, "node %" PRIu32 " lists %.60s, which no client stored", number, e->name);
}

/* Lists all pages of a bucket, and marks the names in `seen`. */
static bool list_bucket(struct stage *t, uint32_t number, const char *bucket, struct user_result *response,
                        bool *seen) {
    struct user_request q = {.kind = USER_LIST, .limit = 3};
    snprintf(q.name, sizeof(q.name), "%s", bucket);
    for (uint32_t page = 0; page <= HISTORY_NAMES_MAX; page++) {
        if (!stage_request(t, number, &q, response)) {
            return false;
        }
        if (response->status != 0) {
            return stage_fail(t, "node %" PRIu32 " cannot list '%s': %s", number, bucket, err_name(response->status));
        }
        for (uint32_t i = 0; i < response->entry_count; i++) {
            if (!listed_matches(t, number, &response->entries[i], seen)) {
                return false;
            }
        }
        if (!response->more) {
            return true;
        }
        if (response->entry_count == 0) {
            return stage_fail(t, "node %" PRIu32 " reports more entries after an empty page", number);
        }
        snprintf(q.after, sizeof(q.after), "%s", response->entries[response->entry_count - 1].name);
    }
    return stage_fail(t, "node %" PRIu32 " lists '%s' without end", number, bucket);
}

/* Returns whether the file exists. The last operation on each name is that of stage_read_all_back. */
static bool present(const struct history_name *n) {
    return n->ops[n->count - 1].result == REGISTER_DONE;
}

bool stage_list_all(struct stage *t, struct user_result *response) {
    t->checking = RUN_LISTING;
    for (uint32_t number = stage_next(t, 0); number != 0; number = stage_next(t, number)) {
        bool seen[HISTORY_NAMES_MAX] = {false};
        for (size_t i = 0; i < WORKLOAD_BUCKETS; i++) {
            if (!list_bucket(t, number, workload_bucket(i), response, seen)) {
                return false;
            }
        }
        for (uint32_t name = 0; name < t->history.name_count; name++) {
            if (seen[name] != present(&t->history.names[name])) {
                return stage_fail(t, "node %" PRIu32 " %s %.60s in its listing", number, seen[name] ? "shows" : "lacks",
                                  t->history.names[name].text);
            }
        }
    }
    return true;
}

static bool has_pending_loss(const struct swarm_node *n) {
    const struct groups *g = node_groups(n->node);
    uint32_t causes = 0;
    struct txn *txn;
    CHECK(store_begin(sim_host_store(n->host, DISK_META), false, &txn) == 0);
    for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(g) && causes == 0; group++) {
        struct machine_arc arc;
        groups_arc(g, group, &arc);
        (void)losses_pending(txn, &arc, &causes);
    }
    store_abort(txn);
    return causes != 0;
}

/* A pending loss keeps chunks that no file needs, so the audit follows its acceptance. */
static void accept_losses(struct swarm *w) {
    const struct command accept = {.kind = COMMAND_LOSS_ACCEPT};
    for (const struct swarm_node *n = w->nodes; n < w->nodes + w->count; n++) {
        if (!n->ready || !has_pending_loss(n)) {
            continue;
        }
        for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(node_groups(n->node)); group++) {
            groups_command(node_groups(n->node), group, &accept, STAGE_CALL_US / SIM_MS, groups_ignore_result, NULL);
        }
    }
}

bool stage_wait_audit(struct stage *t) {
    char message[RUN_REASON_SIZE];
    t->checking = RUN_AUDIT;
    uint64_t until = sim_now_us(t->swarm.sim) + QUIET_US;
    while (!audit_swarm(&t->swarm, message, sizeof(message))) {
        if (sim_now_us(t->swarm.sim) > until) {
            return stage_fail(t, "%s", message);
        }
        accept_losses(&t->swarm);
        if (!stage_run_until(t, 2 * POLL_US, NULL, NULL)) {
            return false;
        }
    }
    return audit_bytes(&t->swarm, message, sizeof(message)) || stage_fail(t, "%s", message);
}

/* The scrub reads other nodes' shards, and some seeds run it every few seconds. So it may use a chunk's size for each.
 */
static int64_t bytes_sent(struct stage *t) {
    struct metrics m = {0};
    swarm_metrics(&t->swarm, &m);
    const uint64_t scrub_bytes = t->swarm.coded ? m.scrubbed_chunks * CHUNK_PLAIN_MAX : 0;
    return (int64_t)(m.peer_sent_bytes[LANE_CONTROL] + m.peer_sent_bytes[LANE_BULK]) - (int64_t)scrub_bytes;
}

bool stage_wait_idle(struct stage *t) {
    const uint64_t bytes_max = IDLE_BYTES_MAX * (t->swarm.count + ((uint64_t)1 << t->swarm.bits));
    int64_t bytes = 0;
    for (int i = 0; i < IDLE_WINDOWS_MAX; i++) {
        const int64_t before = bytes_sent(t);
        if (!stage_run_until(t, IDLE_WINDOW_US, NULL, NULL)) {
            return false;
        }
        bytes = bytes_sent(t) - before;
        if (bytes <= (int64_t)bytes_max) {
            return true;
        }
    }
    t->checking = RUN_TRAFFIC;
    return stage_fail(t, "the idle swarm keeps sending %" PRIu64 " bytes a second",
                      (uint64_t)bytes * SIM_SECOND / IDLE_WINDOW_US);
}

bool stage_check_history(struct stage *t) {
    char message[RUN_REASON_SIZE];
    t->checking = RUN_HISTORY;
    return history_check(&t->history, message, sizeof(message)) || stage_fail(t, "%s", message);
}

bool stage_check_spaces(struct stage *t, struct space_load *load) {
    t->checking = RUN_SPACES;
    if (!stage_run_until(t, SPACE_LOAD_SETTLE_US, space_load_settled, load)) {
        return false;
    }
    space_load_check(load);
    return t->swarm.failure[0] == '\0' || stage_fail(t, "%s", t->swarm.failure);
}

uint32_t stage_leader(struct stage *t, uint32_t group) {
    uint32_t found = 0;
    uint64_t term = 0;
    for (uint32_t number = 1; number <= t->swarm.count; number++) {
        const struct swarm_node *n = swarm_node(&t->swarm, number);
        struct groups_info info;
        if (!n->ready) {
            continue;
        }
        groups_info(node_groups(n->node), group, &info);
        if (info.here && info.leading && info.term > term) {
            found = number;
            term = info.term;
        }
    }
    return found;
}

uint32_t stage_group_of(struct stage *t, const char *text) {
    struct name name;
    CHECK(name_parse(text, strlen(text), &name) == 0);
    for (uint32_t number = 1; number <= t->swarm.count; number++) {
        const struct swarm_node *n = swarm_node(&t->swarm, number);
        if (n->ready) {
            return groups_of(node_groups(n->node), name_position(&name));
        }
    }
    return 0;
}
