/* The routes that return the monitor's reading, and the health of the dashboard itself. */
#include <string.h>

#include "cli/status/status_print.h"
#include "cli/gateways/web/monitor.h"
#include "cli/gateways/web/parameters.h"
#include "node/system/system.h"

#define STALE_MS 3000
#define HISTORY_MS (15 * 60 * 1000)
#define HEALTH_TIMEOUT_MS 3000
#define OVERDUE "the dashboard's node has not yet reported the state of the swarm"

/* Returns NULL, or the reason why the last attempt to read the swarm has failed. */
static const char *reading_error(const struct web_request *r) {
    const struct web_monitor *monitor = r->service->monitor;
    return web_monitor_lacks_node(monitor) ? web_monitor_outage(monitor) : web_monitor_reading(monitor)->error;
}

/* Returns NULL after sending an error. */
static const struct web_reading *reading_of(struct web_request *r) {
    const struct web_reading *reading = web_monitor_reading(r->service->monitor);
    if (!reading->swarm) {
        web_fail(r, SHOAL_ERR_UNAVAILABLE, "%s", reading_error(r) ? reading_error(r) : OVERDUE);
        return NULL;
    }
    return reading;
}

static void put_status(struct web_request *r, const struct web_reading *reading) {
    const uint64_t age_ms = shoal_now_ms() - reading->confirmed_at_ms;
    const char *error = reading_error(r);
    if (!error && age_ms > STALE_MS) {
        error = OVERDUE;
    }
    JSON_PUT(&r->json, json_uint("age_ms", age_ms), json_bool("stale", error != NULL), json_text("error", error));
    FILE *out = json_start_value(&r->json, "status");
    if (r->user->monitor) {
        const struct status_page page = {.swarm = reading->swarm, .time_ms = sys_wall_ms(), .hides_files = true};
        status_print_json(out, &page, false);
    } else {
        fputs(reading->status, out);
    }
}

static void put_capacity(struct json_writer *writer, const struct shoal_swarm *swarm) {
    uint64_t total = 0, used = 0;
    for (size_t i = 0; i < swarm->node_count; i++) {
        const bool is_witness = strcmp(swarm->nodes[i]->role, "witness") == 0;
        if (swarm->nodes[i]->reachable && swarm->nodes[i]->state != SHOAL_NODE_GONE && !is_witness) {
            total += swarm->nodes[i]->capacity;
            used += swarm->nodes[i]->used;
        }
    }
    JSON_PUT_OBJECT(writer, "capacity", json_uint("total", total), json_uint("used", used));
}

static void put_repair(struct json_writer *writer, const struct web_reading *reading) {
    const struct web_sample *last = web_activity_sample(reading->activity, 0);
    const struct web_sample sample = last ? *last : (struct web_sample){0};
    if (reading->swarm->arcs_under_replicated == 0 && sample.repairs_waiting == 0) {
        JSON_PUT(writer, json_text("repair", NULL));
        return;
    }
    JSON_PUT_OBJECT(writer, "repair", json_uint("arcs_left", reading->swarm->arcs_under_replicated),
                    json_uint("arcs_total", reading->repair_total), json_uint("chunks_waiting", sample.repairs_waiting),
                    json_uint("bytes_left", reading->swarm->repair_left_bytes),
                    json_fixed("bytes_per_second", sample.repair_bytes, 0),
                    json_or_null(reading->repair_eta_ms > 0, json_big_uint("eta_ms", reading->repair_eta_ms)));
}

static bool may_see(const struct web_request *r, const struct web_event *event) {
    return r->user->access == SHOAL_ACCESS_ADMIN || !shoal_event_needs_admin(&event->event);
}

static const struct web_event *last_visible_event(const struct web_request *r, const struct web_activity *activity) {
    for (size_t back = 0;; back++) {
        const struct web_event *event = web_activity_event(activity, back);
        if (!event || may_see(r, event)) {
            return event;
        }
    }
}

static void send_overview(struct web_request *r) {
    const struct web_reading *reading = reading_of(r);
    if (!reading) {
        return;
    }

    const struct web_event *last = last_visible_event(r, reading->activity);
    put_status(r, reading);
    put_capacity(&r->json, reading->swarm);
    put_repair(&r->json, reading);
    WEB_SEND(r, json_uint("ring_version", reading->ring_version), json_uint("last_event", last ? last->id : 0),
             json_uint("started_ms", r->service->started_ms));
}

void web_route_overview(struct web_request *r) {
    web_monitor_await(r->service->monitor, r, send_overview);
}

static void send_ring(struct web_request *r) {
    const struct web_reading *reading = reading_of(r);
    if (reading) {
        JSON_PUT(&r->json, json_uint("version", reading->ring_version));
        fputs(reading->ring, json_start_value(&r->json, NULL));
        web_send(r);
    }
}

void web_route_ring(struct web_request *r) {
    web_monitor_await(r->service->monitor, r, send_ring);
}

static void send_nodes(struct web_request *r) {
    const struct web_reading *reading = reading_of(r);
    if (!reading) {
        return;
    }

    put_status(r, reading);
    fputs(reading->peers, json_start_value(&r->json, "peers"));
    json_open_array(&r->json, "releases");
    for (size_t i = 0; i < reading->swarm->node_count; i++) {
        const struct shoal_node *node = reading->swarm->nodes[i];
        if (node->state != SHOAL_NODE_GONE) {
            const char *release = NULL;
            if (node->reachable) {
                release = web_activity_release(reading->activity, node->number);
            }
            JSON_PUT_OBJECT(&r->json, NULL, json_uint("node", node->number), json_text("release", release));
        }
    }
    web_send(r);
}

void web_route_nodes(struct web_request *r) {
    web_monitor_await(r->service->monitor, r, send_nodes);
}

static void put_sample(struct json_writer *writer, const struct web_sample *sample) {
    JSON_PUT_OBJECT(
        writer, NULL, json_uint("time_ms", sample->time_ms), json_fixed("read_bytes", sample->read_bytes, 0),
        json_fixed("written_bytes", sample->written_bytes, 0), json_fixed("repair_bytes", sample->repair_bytes, 0),
        json_fixed("requests", sample->requests, 2), json_fixed("errors", sample->errors, 2),
        json_or_null(sample->requests > 0, json_fixed("p50_ms", sample->p50_ms, 3)),
        json_or_null(sample->requests > 0, json_fixed("p99_ms", sample->p99_ms, 3)));
}

static void send_charts(struct web_request *r) {
    const struct web_activity *activity = web_monitor_reading(r->service->monitor)->activity;
    const uint64_t after_ms = web_count(r, "after", 0, 0, INT64_MAX), now_ms = sys_wall_ms();
    size_t count = 0;
    for (;;) {
        const struct web_sample *sample = web_activity_sample(activity, count);
        if (!sample || sample->time_ms <= after_ms || sample->time_ms + HISTORY_MS <= now_ms) {
            break;
        }
        count++;
    }

    json_open_array(&r->json, "samples");
    while (count-- > 0) {
        put_sample(&r->json, web_activity_sample(activity, count));
    }
    web_send(r);
}

void web_route_charts(struct web_request *r) {
    web_monitor_await(r->service->monitor, r, send_charts);
}

static void send_events(struct web_request *r) {
    const struct web_activity *activity = web_monitor_reading(r->service->monitor)->activity;
    const uint64_t after = web_count(r, "after", 0, 0, INT64_MAX);
    const struct web_event *event;
    size_t count = 0;
    while ((event = web_activity_event(activity, count)) != NULL && event->id > after) {
        count++;
    }

    json_open_array(&r->json, "events");
    while (count-- > 0) {
        event = web_activity_event(activity, count);
        if (may_see(r, event)) {
            JSON_PUT_OBJECT(&r->json, NULL, json_uint("id", event->id), json_uint("time_ms", event->event.time_ms),
                            json_uint("node", event->node), json_text("level", event->event.level),
                            json_text("kind", event->event.kind), json_text("message", event->event.message));
        }
    }
    web_send(r);
}

void web_route_events(struct web_request *r) {
    web_monitor_await(r->service->monitor, r, send_events);
}

/* The route needs no login, so it reveals no cause. */
static void node_responded(struct web_request *r) {
    const struct shoal_client *self;
    const int rc = shoal_rights_result(r->op, &self);
    const char *text = rc == 0 ? "ok\n" : "no node is reachable\n";
    if (rc != SHOAL_PENDING) {
        web_send_bytes(r, rc == 0 ? 200 : 503, "text/plain", text, strlen(text));
    }
}

static void send_outage(struct web_request *r) {
    const char *outage = web_monitor_outage(r->service->monitor);
    if (outage) {
        web_fail(r, SHOAL_ERR_UNAVAILABLE, "%s", outage);
    } else {
        web_send_bytes(r, 200, "text/plain", "ok\n", strlen("ok\n"));
    }
}

/* A client's rights need a quorum, so only a route without a login can tell every user why the others wait. */
void web_route_health(struct web_request *r) {
    if (web_flag(r, "swarm")) {
        web_monitor_await(r->service->monitor, r, send_outage);
    } else if (!r->over) {
        web_follow_stream(r, shoal_op_set_timeout(shoal_rights(r->service->shoal), HEALTH_TIMEOUT_MS), node_responded);
    }
}
