/* The gateways of a space appear as the members of an etcd cluster, so that a client which knows one can find the
 * others. */
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/etcd/internal.h"
#include "cli/lib/shoal_gateway.h"

struct cluster_call {
    struct etcd_request *request;
    struct etcd_read members;
};

static void read_members(struct etcd_request *request, bool may_be_stale, etcd_step *next) {
    struct cluster_call *call = ETCD_NEW(&request->task, struct cluster_call);
    call->request = request;
    call->members.span = etcd_span_under(&request->task.arena, ETCD_MEMBER_PREFIX);
    call->members.stale = may_be_stale && request->task.gateway->health != ETCD_HEALTHY;
    etcd_read(&request->task, &call->members, next, call);
}

static uint64_t id_of(const struct etcd_row *row) {
    return strtoull(row->key + strlen(ETCD_MEMBER_PREFIX), NULL, 16);
}

/* ---- members ----------------------------------------------------------------------------------------------------- */

static Pb__Member *member_new(struct etcd_task *task, uint64_t id, const char *record) {
    const size_t name_size = strcspn(record, " ");
    const char *url = record + name_size + (record[name_size] == ' ');
    Pb__Member *member = ETCD_NEW(task, Pb__Member);
    pb__member__init(member);
    member->id = id;
    member->name = http_arena_copy(&task->arena, record, name_size);
    member->n_clienturls = 1;
    member->clienturls = ETCD_NEW(task, char *);
    member->clienturls[0] = http_arena_copy(&task->arena, url, strlen(url));
    return member;
}

static bool is_on_loopback(const Pb__Member *member) {
    const char *url = member->clienturls[0];
    return strstr(url, "://127.") || strstr(url, "://[::1]") || strstr(url, "://localhost:");
}

/* A client that has reached one member may not be able to reach a loopback address of another. */
static bool is_reachable_beside(const Pb__Member *other, const Pb__Member *self) {
    return !is_on_loopback(other) || (is_on_loopback(self) && strcmp(other->name, self->name) == 0);
}

static void members_read(void *ctx) {
    const struct cluster_call *call = ctx;
    struct etcd_task *task = &call->request->task;
    const struct etcd_rows *rows = &call->members.rows;
    Pb__Member *self = member_new(task, task->gateway->member_id, task->gateway->member);
    Pb__MembersResponse response = PB__MEMBERS_RESPONSE__INIT;
    response.header = etcd_header_new(task, call->members.summary.latest_revision);
    response.members = http_arena_alloc(&task->arena, (rows->count + 1) * sizeof(*response.members));
    response.members[response.n_members++] = self;
    for (size_t i = 0; i < rows->count; i++) {
        if (id_of(rows->at[i]) == self->id) {
            continue;
        }
        Pb__Member *other = member_new(task, id_of(rows->at[i]), (const char *)rows->at[i]->kv.value.data);
        if (is_reachable_beside(other, self)) {
            response.members[response.n_members++] = other;
        }
    }
    etcd_respond(call->request, &response.base);
}

void etcd_serve_members(struct etcd_request *request) {
    read_members(request, !((const Pb__MembersRequest *)request->body)->linearizable, members_read);
}

/* ---- status ------------------------------------------------------------------------------------------------------ */

/* The term never falls, because Patroni avoids a member whose term is below one that it has seen. */
static void term_ready(struct shoal_op *op, void *ctx) {
    struct etcd_gateway *gateway = ctx;
    uint64_t term;
    const int rc = shoal_space_term_result(op, &term);
    if (rc == 0) {
        gateway->term = MAX(gateway->term, term);
    }
    if (rc != SHOAL_PENDING) {
        shoal_op_free(op);
    }
}

void etcd_read_term(struct etcd_gateway *gateway) {
    struct shoal_op *op = shoal_op_set_timeout(shoal_space_term(gateway->shoal, gateway->space), ETCD_TIMEOUT_MS);
    (void)shoal_op_notify(op, term_ready, gateway);
}

/* All gateways are equal, but tools expect one leader. They get the member with the lowest id. */
static uint64_t leader_of(const struct cluster_call *call) {
    const struct etcd_rows *members = &call->members.rows;
    return members->count > 0 ? id_of(members->at[0]) : call->request->task.gateway->member_id;
}

static void send_status(const struct cluster_call *call, const struct shoal_space *space) {
    struct etcd_task *task = &call->request->task;
    char version[] = ETCD_VERSION, no_leader[] = "etcdserver: no leader", *errors[] = {no_leader};
    Pb__StatusResponse response;
    pb__status_response__init(&response);
    response.header = etcd_header_new(task, call->members.summary.latest_revision);
    response.version = version;
    response.raftterm = response.header->raft_term;
    response.raftindex = response.raftappliedindex = call->members.summary.latest_revision;
    if (call->members.stale) {
        response.n_errors = 1;
        response.errors = errors;
    } else {
        response.leader = leader_of(call);
    }
    if (space) {
        response.dbsize = response.dbsizeinuse = (int64_t)space->bytes;
        response.dbsizequota = (int64_t)MIN(space->quota_bytes, INT64_MAX);
    }
    etcd_respond(call->request, &response.base);
}

static void space_ready(void *ctx) {
    const struct cluster_call *call = ctx;
    const struct shoal_space *space;
    const int rc = shoal_space_next(call->request->task.op, &space);
    if (rc == 0) {
        send_status(call, space);
    } else if (rc == SHOAL_ERR_NOT_FOUND) {
        send_status(call, NULL);
    } else if (rc != SHOAL_PENDING) {
        etcd_task_fail_op(&call->request->task, rc);
    }
}

static void status_members_read(void *ctx) {
    struct cluster_call *call = ctx;
    struct etcd_task *task = &call->request->task;
    if (call->members.stale) {
        send_status(call, NULL);
        return;
    }
    etcd_task_follow(task, shoal_space_stat(task->gateway->shoal, task->gateway->space), space_ready, call);
}

void etcd_serve_status(struct etcd_request *request) {
    read_members(request, true, status_members_read);
}

/* ---- changes, which only the start and the stop of a gateway can make -------------------------------------------- */

static bool has_member(const struct cluster_call *call, uint64_t id) {
    for (size_t i = 0; i < call->members.rows.count; i++) {
        if (id_of(call->members.rows.at[i]) == id) {
            return true;
        }
    }
    return id == call->request->task.gateway->member_id;
}

static void refuse_for_member(const struct cluster_call *call, enum etcd_error error) {
    const bool exists = has_member(call, ((const Pb__MemberId *)call->request->body)->id);
    etcd_task_fail(&call->request->task, exists ? error : ETCD_MEMBER_NOT_FOUND);
}

static void refuse_change(void *ctx) {
    refuse_for_member(ctx, ETCD_MEMBER_CHANGE);
}

void etcd_serve_member_change(struct etcd_request *request) {
    read_members(request, false, refuse_change);
}

static void refuse_promotion(void *ctx) {
    refuse_for_member(ctx, ETCD_NOT_LEARNER);
}

void etcd_serve_promote(struct etcd_request *request) {
    read_members(request, false, refuse_promotion);
}

static void check_transferee(void *ctx) {
    const struct cluster_call *call = ctx;
    const uint64_t id = ((const Pb__MoveLeaderRequest *)call->request->body)->targetid;
    if (id == leader_of(call)) {
        etcd_serve_nothing(call->request);
    } else if (has_member(call, id)) {
        etcd_task_fail(&call->request->task, ETCD_MEMBER_CHANGE);
    } else {
        etcd_task_fail(&call->request->task, ETCD_BAD_TRANSFEREE);
    }
}

void etcd_serve_move_leader(struct etcd_request *request) {
    read_members(request, false, check_transferee);
}
