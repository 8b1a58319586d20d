/* The routes that return the monitor's reading, and the health of the dashboard itself. */
#include "cli/status/status_print.h"
#include "cli/gateways/web/monitor.h"
#include "cli/gateways/web/parameters.h"
#include "node/system/system.h"

#define STALE_MS 3000
#define HISTORY_MS (15 * 60 * 1000)
#define HEALTH_TIMEOUT_MS 3000
#define NO_RESPONSE "the dashboard's node does not respond"

/* Returns NULL after sending an error. */
static const struct web_reading *reading_of(struct web_request *r) {
    const struct web_reading *reading = web_monitor_reading(r->service->monitor);
    if (!reading->swarm) {
        web_fail(r, SHOAL_ERR_UNAVAILABLE, "%s", reading->error ? reading->error : NO_RESPONSE);
    }
    return reading->swarm ? reading : NULL;
}

static void put_status(struct web_request *r, const struct web_reading *reading) {
    const uint64_t age_ms = shoal_now_ms() - reading->confirmed_at_ms;
    const char *error = reading->error ? reading->error : age_ms > STALE_MS ? NO_RESPONSE : NULL;
    fprintf(r->out, "{\"age_ms\":%" PRIu64 ",\"stale\":%s", age_ms, error ? "true" : "false");
    web_put_text(r, ",\"error\":", error);
    fputs(",\"status\":", r->out);
    if (r->user->monitor) {
        const struct status_page page = {.swarm = reading->swarm, .time_ms = sys_wall_ms(), .hides_files = true};
        status_print_json(r->out, &page, false);
    } else {
        fputs(reading->status, r->out);
    }
}

static void put_capacity(FILE *out, const struct shoal_swarm *swarm) {
    uint64_t total = 0, used = 0;
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (swarm->nodes[i]->reachable && swarm->nodes[i]->state != SHOAL_NODE_GONE) {
            total += swarm->nodes[i]->capacity;
            used += swarm->nodes[i]->used;
        }
    }
    fprintf(out, ",\"capacity\":{\"total\":%" PRIu64 ",\"used\":%" PRIu64 "}", total, used);
}

static void put_repair(FILE *out, const struct web_reading *reading) {
    const struct web_sample *last = web_activity_sample(reading->activity, 0);
    const struct web_sample sample = last ? *last : (struct web_sample){0};
    if (reading->swarm->arcs_under_replicated == 0 && sample.repairs_waiting == 0) {
        fputs(",\"repair\":null", out);
        return;
    }
    fprintf(out,
            ",\"repair\":{\"arcs_left\":%" PRIu32 ",\"arcs_total\":%" PRIu32 ",\"chunks_waiting\":%" PRIu64
            ",\"bytes_per_second\":%.0f,\"eta_ms\":%s}",
            reading->swarm->arcs_under_replicated, reading->repair_total, sample.repairs_waiting, sample.repair_bytes,
            reading->repair_eta_ms > 0 ? format_json_uint(reading->repair_eta_ms).text : "null");
}

static bool may_see(const struct web_request *r, const struct web_event *e) {
    return r->user->access == SHOAL_ACCESS_ADMIN || !shoal_event_needs_admin(&e->event);
}

static void send_overview(struct web_request *r) {
    const struct web_reading *reading = reading_of(r);
    const struct web_event *last;
    if (!reading) {
        return;
    }
    for (size_t back = 0; (last = web_activity_event(reading->activity, back)) != NULL && !may_see(r, last);) {
        back++;
    }
    put_status(r, reading);
    put_capacity(r->out, reading->swarm);
    put_repair(r->out, reading);
    fprintf(r->out, ",\"ring_version\":%" PRIu64 ",\"last_event\":%" PRIu64, reading->ring_version,
            last ? last->id : 0);
    web_send(r, "}");
}

void web_route_overview(struct web_request *r) {
    web_monitor_await(r->service->monitor, r, send_overview);
}

static void send_ring(struct web_request *r) {
    const struct web_reading *reading = reading_of(r);
    if (reading) {
        fprintf(r->out, "{\"version\":%" PRIu64 ",%s", reading->ring_version, reading->ring);
        web_send(r, "}");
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
    fprintf(r->out, ",\"peers\":%s", reading->peers);
    web_begin_list(r, ",\"releases\":[");
    for (size_t i = 0; i < reading->swarm->node_count; i++) {
        const struct shoal_node *node = reading->swarm->nodes[i];
        if (node->state != SHOAL_NODE_GONE) {
            fprintf(web_item(r), "{\"node\":%" PRIu32, node->number);
            web_put_text(
                r, ",\"release\":", node->reachable ? web_activity_release(reading->activity, node->number) : NULL);
            putc('}', r->out);
        }
    }
    web_send(r, "]}");
}

void web_route_nodes(struct web_request *r) {
    web_monitor_await(r->service->monitor, r, send_nodes);
}

static void put_sample(FILE *out, const struct web_sample *s) {
    fprintf(out,
            "{\"time_ms\":%" PRIu64 ",\"read_bytes\":%.0f,\"written_bytes\":%.0f,\"repair_bytes\":%.0f,"
            "\"requests\":%.2f,\"errors\":%.2f,",
            s->time_ms, s->read_bytes, s->written_bytes, s->repair_bytes, s->requests, s->errors);
    if (s->requests > 0) {
        fprintf(out, "\"p50_ms\":%.3f,\"p99_ms\":%.3f}", s->p50_ms, s->p99_ms);
    } else {
        fputs("\"p50_ms\":null,\"p99_ms\":null}", out);
    }
}

static void send_charts(struct web_request *r) {
    const struct web_activity *activity = web_monitor_reading(r->service->monitor)->activity;
    const uint64_t after_ms = web_count(r, "after", 0, 0, INT64_MAX), now_ms = sys_wall_ms();
    size_t count = 0;
    for (const struct web_sample *s; (s = web_activity_sample(activity, count)) != NULL && s->time_ms > after_ms &&
                                     s->time_ms + HISTORY_MS > now_ms;) {
        count++;
    }
    web_begin_list(r, "{\"samples\":[");
    while (count-- > 0) {
        put_sample(web_item(r), web_activity_sample(activity, count));
    }
    web_send(r, "]}");
}

void web_route_charts(struct web_request *r) {
    web_monitor_await(r->service->monitor, r, send_charts);
}

static void send_events(struct web_request *r) {
    const struct web_activity *activity = web_monitor_reading(r->service->monitor)->activity;
    const uint64_t after = web_count(r, "after", 0, 0, INT64_MAX);
    const struct web_event *e;
    size_t count = 0;
    while ((e = web_activity_event(activity, count)) != NULL && e->id > after) {
        count++;
    }
    web_begin_list(r, "{\"events\":[");
    while (count-- > 0) {
        e = web_activity_event(activity, count);
        if (may_see(r, e)) {
            fprintf(web_item(r), "{\"id\":%" PRIu64 ",\"time_ms\":%" PRIu64 ",\"node\":%" PRIu32, e->id,
                    e->event.time_ms, e->node);
            web_put_text(r, ",\"level\":", e->event.level);
            web_put_text(r, ",\"kind\":", e->event.kind);
            web_put_text(r, ",\"message\":", e->event.message);
            putc('}', r->out);
        }
    }
    web_send(r, "]}");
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

void web_route_health(struct web_request *r) {
    web_follow_stream(r, shoal_op_set_timeout(shoal_rights(r->service->shoal), HEALTH_TIMEOUT_MS), node_responded);
}
