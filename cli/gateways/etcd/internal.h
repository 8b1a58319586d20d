/* The state that the files of the etcd gateway share. Everything runs on one loop. */
#ifndef SHOAL_ETCD_INTERNAL_H
#define SHOAL_ETCD_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

#include "cli/gateways/etcd/read_internal.h"
#include "cli/gateways/stop/last_node.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/container.h"

/* Clients choose features by it: Kubernetes requests the progress of watches from 3.5.13 on. */
#define ETCD_VERSION "3.5.21"
#define ETCD_CLUSTER_VERSION "3.5.0"

enum etcd_health {
    ETCD_HEALTHY,
    ETCD_LEADERLESS,   /* The space has lost its quorum, or the node does not respond. */
    ETCD_DISCONNECTED, /* No node accepts a connection. */
    ETCD_REJOINING     /* The node or the gateway has started, and has not reached a quorum yet. */
};

struct etcd_gateway {
    uv_loop_t loop;
    struct shoal *shoal;
    const char *space;
    struct grpc_server *server;
    uint64_t cluster_id, member_id;
    const char *member; /* the host's name, a space, and the URL */
    uint64_t revision;  /* the highest one that the gateway has seen */
    uint64_t term;      /* the highest one of the space's Raft group that the node has reported */
    enum etcd_health health;
    size_t op_count;      /* of all tasks */
    size_t request_count; /* unary ones in progress */
    size_t renewal_count; /* of leases, in progress */
    struct gateway_stop stop;
    struct last_node last_node;
    LIST_HEAD(, etcd_stream) streams;

    struct etcd_budget *budget;
    struct etcd_counts *counts;
    struct etcd_metrics *metrics;
    struct etcd_probe *probe;
    struct etcd_alarm *alarm;
    struct etcd_membership *membership;
    struct etcd_sweeper *sweeper;
    struct etcd_watches *watches;
};

/* gateway.c. The timer's `data` is its owner, which closing the timer frees. */
void etcd_timer_init(struct etcd_gateway *gateway, uv_timer_t *timer, void *owner);
void etcd_timer_close(uv_timer_t *timer);

/* ---- calls.c: the methods, and what all their calls share -------------------------------------------------------- */

struct etcd_request;
typedef void etcd_method(struct etcd_request *request);
/* The response is valid until the request's task is released. */
typedef void etcd_continuation(struct etcd_request *request, const void *response);

/* A unary call. */
struct etcd_request {
    struct etcd_task task;
    struct http_arena arena; /* of the request and its body; it outlasts a release of the task */
    struct grpc_call *call;
    void *body;
    size_t body_size;
    uint64_t started_ns;

    etcd_continuation *next; /* see etcd_delegate */
    etcd_method *release;    /* is called before the request is freed; or NULL */
    void *data;              /* for the method */

    etcd_method *restart; /* NULL: the request cannot wait for memory */
    bool is_waiting;
    TAILQ_ENTRY(etcd_request) link;
};
/* Sends the response, and frees the request. */
void etcd_respond(struct etcd_request *request, const ProtobufCMessage *response);
void etcd_respond_done(struct etcd_request *request, Pb__Header *header);
/* Releases the task, and lets another method serve `body` with it. Its response goes to `next`, and its failure to the
 * client. */
void etcd_delegate(struct etcd_request *request, etcd_method *serve, void *body, etcd_continuation *next);

/* The first member of the state of a streaming call. */
struct etcd_stream {
    struct etcd_gateway *gateway;
    struct grpc_call *call;
    LIST_ENTRY(etcd_stream) link;
    void (*release)(struct etcd_stream *stream); /* releases all but the state itself; or NULL */
};
/* Allocates `size` zeroed bytes as the call's `data`. Returns NULL after it has refused the call. */
void *etcd_stream_open(struct grpc_call *call, size_t size, void (*release)(struct etcd_stream *stream));
/* Ends the call, and frees the stream. */
void etcd_stream_end(struct etcd_stream *stream, enum etcd_error error, const char *cause);
void etcd_stream_cancelled(struct grpc_call *call);

const struct grpc_method *etcd_methods(size_t *ret_count);
/* Records a revision that the swarm has returned. Returns it, or ETCD_ORIGIN for 0. */
uint64_t etcd_note_revision(struct etcd_gateway *gateway, uint64_t revision);
Pb__Header etcd_header(const struct etcd_gateway *gateway, uint64_t revision);
Pb__Header *etcd_header_new(struct etcd_task *task, uint64_t revision);

/* range.c, txn.c, compact.c, lease.c, cluster.c */
etcd_method etcd_serve_range, etcd_serve_put, etcd_serve_delete, etcd_serve_txn, etcd_serve_compact;
etcd_method etcd_serve_grant, etcd_serve_revoke, etcd_serve_time_to_live, etcd_serve_leases;
etcd_method etcd_serve_members, etcd_serve_status;
etcd_method etcd_serve_member_change, etcd_serve_promote, etcd_serve_move_leader;
/* absent.c. The first responds with only a header, which is also an empty list. */
etcd_method etcd_serve_nothing, etcd_serve_auth_status, etcd_serve_alarm;
/* keep_alive.c, watch.c */
extern const struct grpc_handlers etcd_keep_alive_handlers, etcd_watch_handlers;

/* lock.c, election.c */
etcd_method etcd_serve_lock, etcd_serve_unlock;
etcd_method etcd_serve_campaign, etcd_serve_proclaim, etcd_serve_resign, etcd_serve_leader;
extern const struct grpc_handlers etcd_observe_handlers;

/* serving.c. Call etcd_report_health after each change of the health. */
etcd_method etcd_serve_health;
extern const struct grpc_handlers etcd_health_handlers;
void etcd_report_health(struct etcd_gateway *gateway);

/* cluster.c: updates the gateway's `term` in the background. */
void etcd_read_term(struct etcd_gateway *gateway);

/* budget.c. All tasks must have been released before the close. */
struct etcd_budget *etcd_budget_open(struct etcd_gateway *gateway);
void etcd_budget_close(struct etcd_budget *budget);
/* Adds to the task's `held_bytes`, also if it returns the error with which the task must fail. */
enum etcd_error etcd_budget_charge(struct etcd_task *task, size_t bytes);
void etcd_budget_refund(const struct etcd_task *task);
/* After ETCD_TOO_MANY_REQUESTS: releases the task, and restarts the request later. Returns false if it must fail. */
bool etcd_budget_postpone(struct etcd_request *request);
void etcd_budget_withdraw(struct etcd_request *request);

/* lease.c. Each lease has a hidden key, its record, which is attached to it and holds its TTL in seconds. */
const char *etcd_lease_record(struct http_arena *arena, int64_t id);
int64_t etcd_lease_ttl(const struct etcd_row *record);

/* ---- background work --------------------------------------------------------------------------------------------- */

/* health.c */
struct etcd_probe *etcd_probe_open(struct etcd_gateway *gateway);
void etcd_probe_close(struct etcd_probe *probe);
/* Sends the clients to other gateways while this one has no node or is leaving. */
void etcd_steer_clients(void *ctx /* the gateway */);
/* Checks the health at once if this status of an operation means that the node has gone. */
void etcd_health_note_failure(struct etcd_gateway *gateway, int status);

/* alarm.c: whether the space refuses writes, because it or a disk is full. */
struct etcd_alarm *etcd_alarm_open(struct etcd_gateway *gateway);
void etcd_alarm_close(struct etcd_alarm *alarm);
void etcd_alarm_note_refusal(struct etcd_alarm *alarm);
bool etcd_alarm_is_raised(const struct etcd_alarm *alarm);

/* membership.c. Each gateway has the hidden key member/ID, whose value is its `member`. `settled` gets the gateway
 * after the first attempt to register, whatever its result. */
struct etcd_membership *etcd_membership_open(struct etcd_gateway *gateway, etcd_step *settled);
/* Starts to revoke the registration, and returns whether that has ended, with any result. Call it until it has. */
bool etcd_membership_leave(struct etcd_membership *membership);
void etcd_membership_close(struct etcd_membership *membership);

/* sweeper.c */
struct etcd_sweeper *etcd_sweeper_open(struct etcd_gateway *gateway);
void etcd_sweeper_close(struct etcd_sweeper *sweeper);
void etcd_sweeper_note_upload(struct etcd_sweeper *sweeper, size_t bytes);
/* A write was refused for the space's quota, or for a full disk. */
void etcd_sweeper_note_full(struct etcd_sweeper *sweeper, bool is_disk);

/* watch.c. All streams must have ended before the close. */
struct etcd_watches *etcd_watches_open(struct etcd_gateway *gateway);
void etcd_watches_close(struct etcd_watches *watches);
struct etcd_watch_usage {
    size_t watchers, current_watchers;
    uint64_t events;
};
struct etcd_watch_usage etcd_watches_usage(const struct etcd_watches *watches);

/* counts.c: counts the keys of a span at a revision. Release the cache with free(). */
struct etcd_counts *etcd_counts_new(void);
void etcd_count(struct etcd_task *task, struct etcd_span span, uint64_t revision, bool stale, uint64_t *ret_count,
                etcd_step *next, void *ctx);

/* pages.c: /version, /health and /metrics. Release the metrics with free(). */
struct etcd_metrics *etcd_metrics_new(void);
void etcd_metrics_count(struct etcd_metrics *metrics, const struct grpc_method *method, enum etcd_error error,
                        uint64_t latency_us);
bool etcd_page(void *ctx, const char *path, struct grpc_page *out);

#endif
