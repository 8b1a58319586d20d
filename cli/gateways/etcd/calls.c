/* The table of methods, and the start and end of their calls. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/gateways/etcd/internal.h"
#include "crypto/count_of.h"
#include "node/base/time_units.h"

#define ERROR_TEXT_SIZE 1024

uint64_t etcd_note_revision(struct etcd_gateway *gateway, uint64_t revision) {
    revision = MAX(revision, ETCD_ORIGIN);
    gateway->revision = MAX(gateway->revision, revision);
    return revision;
}

Pb__Header etcd_header(const struct etcd_gateway *gateway, uint64_t revision) {
    Pb__Header header = PB__HEADER__INIT;
    header.cluster_id = gateway->cluster_id;
    header.member_id = gateway->member_id;
    header.revision = (int64_t)revision;
    header.raft_term = gateway->term;
    return header;
}

Pb__Header *etcd_header_new(struct etcd_task *task, uint64_t revision) {
    Pb__Header *header = ETCD_NEW(task, Pb__Header);
    *header = etcd_header(task->gateway, revision);
    return header;
}

/* Only the gateway's own errors get the cause, because clients match the whole text of etcd's. */
static void end_call(struct grpc_call *call, enum etcd_error error, const char *cause) {
    const struct etcd_error_info *info = etcd_error_info(error);
    if (!cause || (error != ETCD_OVER_LIMIT && error != ETCD_INTERNAL)) {
        grpc_end(call, info->code, info->text);
        return;
    }
    char text[ERROR_TEXT_SIZE];
    (void)snprintf(text, sizeof(text), "%s: %s", info->text, cause);
    grpc_end(call, info->code, text);
}

/* A client sets the flag to get an error instead of a wait while there is no leader. */
static bool lacks_leader(const struct grpc_call *call) {
    const struct etcd_gateway *gateway = call->ctx;
    return call->has_flag && gateway->health != ETCD_HEALTHY;
}

/* ---- unary calls ------------------------------------------------------------------------------------------------- */

struct unary_method {
    etcd_method *serve;
    enum etcd_error error; /* for serve_error */
};

/* The request is in its own arena. */
static void request_free(struct etcd_request *request) {
    if (request->release) {
        request->release(request);
    }
    CHECK(request->task.gateway->request_count > 0);
    request->task.gateway->request_count--;
    last_node_request_ended(&request->task.gateway->last_node, request->started_ns);
    etcd_budget_withdraw(request);
    etcd_task_release(&request->task);
    struct http_arena arena = request->arena;
    http_arena_release(&arena);
}

static void request_ended(struct etcd_task *task, enum etcd_error error, const char *cause) {
    struct etcd_request *request = CONTAINER(task, struct etcd_request, task);
    if (error == ETCD_TOO_MANY_REQUESTS && etcd_budget_postpone(request)) {
        return;
    }
    if (error != ETCD_OK && task->has_committed) {
        error = ETCD_TIMEOUT; /* the only error of etcd that leaves the outcome open */
    }
    const uint64_t latency_us = (uv_hrtime() - request->started_ns) / NS_PER_US;
    etcd_metrics_count(task->gateway->metrics, request->call->method, error, latency_us);
    end_call(request->call, error, cause);
    request_free(request);
}

void etcd_respond(struct etcd_request *request, const ProtobufCMessage *response) {
    etcd_continuation *next = request->next;
    if (next) {
        request->next = NULL;
        next(request, response);
        return;
    }
    if (!etcd_task_hold(&request->task, 0)) { /* Other responses may have taken the space for this one. */
        return;
    }
    const bool is_sent = grpc_send(request->call, response);
    request_ended(&request->task, !is_sent && request->task.has_committed ? ETCD_TIMEOUT : ETCD_OK, NULL);
}

void etcd_respond_done(struct etcd_request *request, Pb__Header *header) {
    Pb__Done response = PB__DONE__INIT;
    response.header = header;
    etcd_respond(request, &response.base);
}

void etcd_delegate(struct etcd_request *request, etcd_method *serve, void *body, etcd_continuation *next) {
    CHECK(!request->next && !request->restart);
    etcd_task_release(&request->task);
    request->body = body;
    request->next = next;
    serve(request);
}

static void request_received(struct grpc_call *call, struct grpc_message *message) {
    struct etcd_gateway *gateway = call->ctx;
    struct etcd_request *request = http_arena_alloc(&message->arena, sizeof(*request));
    etcd_method *serve = ((const struct unary_method *)call->method->data)->serve;
    *request = (struct etcd_request){.arena = message->arena,
                                     .call = call,
                                     .body = message->body,
                                     .body_size = message->size,
                                     .started_ns = uv_hrtime()};
    etcd_task_init(&request->task, gateway, request_ended);
    if (serve == etcd_serve_range || serve == etcd_serve_txn) {
        request->restart = serve;
    }
    call->data = request;
    gateway->request_count++;
    last_node_request_began(&gateway->last_node);
    if (lacks_leader(call)) {
        etcd_task_fail(&request->task, ETCD_NO_LEADER);
        return;
    }
    serve(request);
}

static void request_cancelled(struct grpc_call *call) {
    request_free(call->data);
}

/* ---- streams ----------------------------------------------------------------------------------------------------- */

/* A client gives up its watchers and stops renewing its leases after "no leader". So only one that has requested that
 * error gets it, and not for a node that has stopped or is starting: a member of etcd then sends nothing. */
static void end_stream_call(struct grpc_call *call, enum etcd_error error, const char *cause) {
    const struct etcd_gateway *gateway = call->ctx;
    const bool reports_no_leader = call->has_flag && gateway->health == ETCD_LEADERLESS;
    end_call(call, error == ETCD_NO_LEADER && !reports_no_leader ? ETCD_CUT_OFF : error, cause);
}

void *etcd_stream_open(struct grpc_call *call, size_t size, void (*release)(struct etcd_stream *stream)) {
    CHECK(!call->data && size >= sizeof(struct etcd_stream));
    if (lacks_leader(call)) {
        end_stream_call(call, ETCD_NO_LEADER, NULL);
        return NULL;
    }
    struct etcd_stream *stream = calloc(1, size);
    CHECK(stream);
    *stream = (struct etcd_stream){.gateway = call->ctx, .call = call, .release = release};
    LIST_INSERT_HEAD(&stream->gateway->streams, stream, link);
    call->data = stream;
    return stream;
}

static void stream_free(struct etcd_stream *stream) {
    if (stream->release) {
        stream->release(stream);
    }
    LIST_REMOVE(stream, link);
    free(stream);
}

void etcd_stream_end(struct etcd_stream *stream, enum etcd_error error, const char *cause) {
    end_stream_call(stream->call, error, cause);
    stream_free(stream);
}

void etcd_stream_cancelled(struct grpc_call *call) {
    stream_free(call->data);
}

/* ---- the methods ------------------------------------------------------------------------------------------------- */

/* For the methods that always fail; see absent.c. */
static void serve_error(struct etcd_request *request) {
    etcd_task_fail(&request->task, ((const struct unary_method *)request->call->method->data)->error);
}

static const struct grpc_handlers unary_handlers = {.received = request_received, .cancelled = request_cancelled};

#define UNARY(message, function)                                                                                 \
    .request = &pb__##message##__descriptor, .handlers = &unary_handlers, .data = &(const struct unary_method) { \
        .serve = (function)                                                                                      \
    }
#define FAILS(code)                                                                                        \
    .request = &pb__empty__descriptor, .handlers = &unary_handlers, .data = &(const struct unary_method) { \
        .serve = serve_error, .error = (code)                                                              \
    }
#define STREAM(message, functions) .request = &pb__##message##__descriptor, .streams = true, .handlers = &(functions)
#define ENDLESS(message, functions) STREAM(message, functions), .is_endless = true

static const struct grpc_method methods[] = {
    {"/etcdserverpb.KV/Range", {"/kv/range"}, UNARY(range_request, etcd_serve_range)},
    {"/etcdserverpb.KV/Put", {"/kv/put"}, UNARY(put_request, etcd_serve_put)},
    {"/etcdserverpb.KV/DeleteRange", {"/kv/deleterange"}, UNARY(delete_request, etcd_serve_delete)},
    {"/etcdserverpb.KV/Txn", {"/kv/txn"}, UNARY(txn_request, etcd_serve_txn)},
    {"/etcdserverpb.KV/Compact", {"/kv/compaction"}, UNARY(compact_request, etcd_serve_compact)},
    {"/etcdserverpb.Watch/Watch", {"/watch"}, ENDLESS(watch_request, etcd_watch_handlers)},
    {"/etcdserverpb.Lease/LeaseGrant", {"/lease/grant"}, UNARY(grant_request, etcd_serve_grant)},
    {"/etcdserverpb.Lease/LeaseRevoke", {"/lease/revoke", "/kv/lease/revoke"}, UNARY(lease_id, etcd_serve_revoke)},
    {"/etcdserverpb.Lease/LeaseKeepAlive", {"/lease/keepalive"}, STREAM(lease_id, etcd_keep_alive_handlers)},
    {"/etcdserverpb.Lease/LeaseTimeToLive",
     {"/lease/timetolive", "/kv/lease/timetolive"},
     UNARY(time_to_live_request, etcd_serve_time_to_live)},
    {"/etcdserverpb.Lease/LeaseLeases", {"/lease/leases", "/kv/lease/leases"}, UNARY(empty, etcd_serve_leases)},
    {"/etcdserverpb.Cluster/MemberList", {"/cluster/member/list"}, UNARY(members_request, etcd_serve_members)},
    {"/etcdserverpb.Maintenance/Status", {"/maintenance/status"}, UNARY(empty, etcd_serve_status)},
    {"/etcdserverpb.Maintenance/Alarm", {"/maintenance/alarm"}, UNARY(alarm_request, etcd_serve_alarm)},
    {"/etcdserverpb.Maintenance/Defragment", {"/maintenance/defragment"}, UNARY(empty, etcd_serve_nothing)},
    {"/etcdserverpb.Maintenance/MoveLeader",
     {"/maintenance/transfer-leadership"},
     UNARY(move_leader_request, etcd_serve_move_leader)},
    {"/etcdserverpb.Maintenance/Hash", {"/maintenance/hash"}, FAILS(ETCD_NO_HASH)},
    {"/etcdserverpb.Maintenance/HashKV", {"/maintenance/hashkv"}, FAILS(ETCD_NO_HASH)},
    {"/etcdserverpb.Maintenance/Snapshot", {"/maintenance/snapshot"}, FAILS(ETCD_NO_SNAPSHOT)},
    {"/etcdserverpb.Maintenance/Downgrade", {"/maintenance/downgrade"}, FAILS(ETCD_NO_DOWNGRADE)},
    {"/etcdserverpb.Cluster/MemberAdd", {"/cluster/member/add"}, FAILS(ETCD_MEMBER_CHANGE)},
    {"/etcdserverpb.Cluster/MemberRemove", {"/cluster/member/remove"}, UNARY(member_id, etcd_serve_member_change)},
    {"/etcdserverpb.Cluster/MemberUpdate", {"/cluster/member/update"}, UNARY(member_id, etcd_serve_member_change)},
    {"/etcdserverpb.Cluster/MemberPromote", {"/cluster/member/promote"}, UNARY(member_id, etcd_serve_promote)},
    {"/etcdserverpb.Auth/Authenticate", {"/auth/authenticate"}, FAILS(ETCD_AUTH_NOT_ENABLED)},
    {"/etcdserverpb.Auth/AuthEnable", {"/auth/enable"}, FAILS(ETCD_NO_ROOT_USER)},
    {"/etcdserverpb.Auth/AuthDisable", {"/auth/disable"}, UNARY(empty, etcd_serve_nothing)},
    {"/etcdserverpb.Auth/AuthStatus", {"/auth/status"}, UNARY(empty, etcd_serve_auth_status)},
    {"/etcdserverpb.Auth/UserAdd", {"/auth/user/add"}, FAILS(ETCD_AUTH_CHANGE)},
    {"/etcdserverpb.Auth/UserList", {"/auth/user/list"}, UNARY(empty, etcd_serve_nothing)},
    {"/etcdserverpb.Auth/UserGet", {"/auth/user/get"}, FAILS(ETCD_USER_NOT_FOUND)},
    {"/etcdserverpb.Auth/UserDelete", {"/auth/user/delete"}, FAILS(ETCD_USER_NOT_FOUND)},
    {"/etcdserverpb.Auth/UserChangePassword", {"/auth/user/changepw"}, FAILS(ETCD_USER_NOT_FOUND)},
    {"/etcdserverpb.Auth/UserGrantRole", {"/auth/user/grant"}, FAILS(ETCD_USER_NOT_FOUND)},
    {"/etcdserverpb.Auth/UserRevokeRole", {"/auth/user/revoke"}, FAILS(ETCD_USER_NOT_FOUND)},
    {"/etcdserverpb.Auth/RoleAdd", {"/auth/role/add"}, FAILS(ETCD_AUTH_CHANGE)},
    {"/etcdserverpb.Auth/RoleList", {"/auth/role/list"}, UNARY(empty, etcd_serve_nothing)},
    {"/etcdserverpb.Auth/RoleGet", {"/auth/role/get"}, FAILS(ETCD_ROLE_NOT_FOUND)},
    {"/etcdserverpb.Auth/RoleDelete", {"/auth/role/delete"}, FAILS(ETCD_ROLE_NOT_FOUND)},
    {"/etcdserverpb.Auth/RoleGrantPermission", {"/auth/role/grant"}, FAILS(ETCD_ROLE_NOT_FOUND)},
    {"/etcdserverpb.Auth/RoleRevokePermission", {"/auth/role/revoke"}, FAILS(ETCD_ROLE_NOT_FOUND)},
    {"/v3lockpb.Lock/Lock", {"/lock/lock"}, UNARY(lock_request, etcd_serve_lock)},
    {"/v3lockpb.Lock/Unlock", {"/lock/unlock"}, UNARY(unlock_request, etcd_serve_unlock)},
    {"/v3electionpb.Election/Campaign", {"/election/campaign"}, UNARY(campaign_request, etcd_serve_campaign)},
    {"/v3electionpb.Election/Proclaim", {"/election/proclaim"}, UNARY(proclaim_request, etcd_serve_proclaim)},
    {"/v3electionpb.Election/Leader", {"/election/leader"}, UNARY(leader_request, etcd_serve_leader)},
    {"/v3electionpb.Election/Observe", {"/election/observe"}, ENDLESS(leader_request, etcd_observe_handlers)},
    {"/v3electionpb.Election/Resign", {"/election/resign"}, UNARY(resign_request, etcd_serve_resign)},
    {"/grpc.health.v1.Health/Check", {NULL}, UNARY(health_request, etcd_serve_health)},
    {"/grpc.health.v1.Health/Watch", {NULL}, ENDLESS(health_request, etcd_health_handlers)}};

const struct grpc_method *etcd_methods(size_t *ret_count) {
    *ret_count = COUNT_OF(methods);
    return methods;
}
