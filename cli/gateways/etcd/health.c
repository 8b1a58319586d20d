/* Checks that the space can be read, and steers clients away from a gateway that cannot serve them.
 *
 * A client of etcd leaves a member when its connection breaks, or when a stream ends. So a gateway without a node
 * refuses connections and ends all streams, and one without a quorum ends the streams that require a leader. */
#include <stdlib.h>

#include "cli/gateways/etcd/internal.h"
#include "cli/proc/notify.h"
#include "cli/term/command.h"

#define HEALTHY_INTERVAL_MS 1000
#define UNHEALTHY_INTERVAL_MS 100
#define PROBE_TIMEOUT_MS 3000
#define GRACE_MS 2000 /* A read that fails sooner is repeated, because its node may be busy or stopping. */

struct etcd_probe {
    struct etcd_task task;
    uv_timer_t timer; /* runs between two reads */
    struct etcd_read read;
    uint64_t failing_since_ms; /* the start of the first read since the last success; or 0 */
    bool has_joined;           /* A read has succeeded since the gateway or its node started. */
};

static void end_streams(struct etcd_gateway *gateway) {
    struct etcd_stream *stream, *next;
    LIST_FOREACH_SAFE(stream, &gateway->streams, link, next) {
        if (stream->call->has_flag || gateway->health == ETCD_DISCONNECTED) {
            etcd_stream_end(stream, ETCD_NO_LEADER, NULL);
        }
    }
}

void etcd_steer_clients(void *ctx) {
    struct etcd_gateway *gateway = ctx;
    grpc_server_turn_away(gateway->server, gateway->health == ETCD_DISCONNECTED || gateway_is_leaving(&gateway->stop));
}

static void set_health(struct etcd_gateway *gateway, enum etcd_health health, const char *cause) {
    if (health == gateway->health) {
        return;
    }
    gateway->health = health;
    etcd_report_health(gateway);
    if (health == ETCD_HEALTHY) {
        cli_log("etcd: space %s is available again", gateway->space);
    } else if (health == ETCD_DISCONNECTED && gateway_is_leaving(&gateway->stop)) {
        cli_log("etcd: space %s is unavailable: the node has stopped", gateway->space);
    } else {
        cli_error("etcd: space %s is unavailable: %s", gateway->space, cause);
    }
    etcd_steer_clients(gateway);
}

static void probe_due(uv_timer_t *timer);

static void probe_ended(struct etcd_probe *probe, uint64_t interval_ms) {
    etcd_task_release(&probe->task);
    notify_alive();
    (void)uv_timer_start(&probe->timer, probe_due, interval_ms, 0);
}

static enum etcd_health health_after(const struct etcd_probe *probe, enum etcd_error error) {
    const struct etcd_gateway *gateway = probe->task.gateway;
    if (error == ETCD_NO_LEADER) {
        return ETCD_DISCONNECTED;
    }
    if (!probe->has_joined) {
        return ETCD_REJOINING;
    }
    return uv_now(&gateway->loop) - probe->failing_since_ms < GRACE_MS ? gateway->health : ETCD_LEADERLESS;
}

static void probe_failed(struct etcd_task *task, enum etcd_error error, const char *cause) {
    struct etcd_probe *probe = CONTAINER(task, struct etcd_probe, task);
    if (error == ETCD_NO_LEADER) {
        probe->has_joined = false;
    }
    set_health(task->gateway, health_after(probe, error), cause ? cause : etcd_error_info(error)->text);
    if (task->gateway->health != ETCD_HEALTHY) {
        end_streams(task->gateway);
    }
    probe_ended(probe, UNHEALTHY_INTERVAL_MS);
}

static void space_read(void *ctx) {
    struct etcd_probe *probe = ctx;
    etcd_read_term(probe->task.gateway);
    probe->failing_since_ms = 0;
    probe->has_joined = true;
    set_health(probe->task.gateway, ETCD_HEALTHY, NULL);
    probe_ended(probe, HEALTHY_INTERVAL_MS);
}

static void probe_due(uv_timer_t *timer) {
    struct etcd_probe *probe = timer->data;
    if (probe->failing_since_ms == 0) {
        probe->failing_since_ms = uv_now(timer->loop);
    }
    probe->read = (struct etcd_read){0};
    probe->task.timeout_ms = PROBE_TIMEOUT_MS;
    etcd_read(&probe->task, &probe->read, space_read, probe);
}

void etcd_health_note_failure(struct etcd_gateway *gateway, int status) {
    const bool is_waiting = uv_is_active((uv_handle_t *)&gateway->probe->timer);
    if (is_waiting && gateway->health == ETCD_HEALTHY && shoal_status_is_transient(status)) {
        (void)uv_timer_start(&gateway->probe->timer, probe_due, 0, 0);
    }
}

struct etcd_probe *etcd_probe_open(struct etcd_gateway *gateway) {
    struct etcd_probe *probe = calloc(1, sizeof(*probe));
    CHECK(probe);
    etcd_task_init(&probe->task, gateway, probe_failed);
    etcd_timer_init(gateway, &probe->timer, probe);
    (void)uv_timer_start(&probe->timer, probe_due, 0, 0);
    return probe;
}

void etcd_probe_close(struct etcd_probe *probe) {
    etcd_task_release(&probe->task);
    etcd_timer_close(&probe->timer);
}
