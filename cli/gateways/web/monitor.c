/* Reads the state of the swarm once for all pages.
 *
 * IDLE ──timer──▶ status ──changed, or due──▶ status with the verdict ──▶ arcs ──▶ peers ──▶ publish ──▶ IDLE
 *
 * A failure at any step keeps the previous reading, and records the error. */
#include "cli/gateways/web/monitor.h"

#include <stdlib.h>
#include <uv.h>

#include "cli/gateways/http/handle.h"
#include "cli/status/node_print.h"
#include "cli/status/status_print.h"
#include "cli/term/eta.h"
#include "cli/gateways/web/ring.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "node/system/system.h"
#include "crypto/minmax.h"

#define TICK_MS 1000
#define WATCHED_MS 10000 /* after the last request of a page */
#define IDLE_FACTOR 10
#define TIMEOUT_MS 3000
#define VERDICT_MIN_MS 2000
#define VERDICT_PER_NODE_MS 150
#define ACTIVITY_PER_NODE_MS 100
#define SILENCE_MS 800 /* A node responds to a plain status from its memory. */
#define ERROR_SIZE 768
#define NO_OWN_NODE "the dashboard's node does not respond; start that node, or open the dashboard on another one"
#define NO_REMOTE_NODE \
    "the dashboard reaches no node, or the swarm has no quorum; run 'shoal status' on a node to see which"
#define NO_QUORUM                                                                                                    \
    "all or part of the swarm has no quorum, so requests wait; start the nodes that are down, which 'shoal status' " \
    "names"

struct web_monitor {
    struct shoal *shoal;
    uv_timer_t timer;
    struct web_waiters waiters;
    uint64_t watched_until_ms, polled_at_ms, verdict_at_ms, activity_at_ms;
    struct web_activity *activity;
    struct eta eta;
    bool awaits_status, has_missed_status, lacks_quorum; /* by the last plain status */

    struct web_reading reading;
    struct shoal_op *status_op; /* owns reading.swarm */
    struct digest fingerprint;
    char *status, *ring, *peers;
    char error[ERROR_SIZE];

    /* The reading in progress. */
    struct shoal_op *op, *next_status_op;
    const struct shoal_swarm *next_swarm;
    struct web_ring next_ring;
    FILE *next_peers;
    char *next_peers_text;
    size_t next_peers_size;
    struct json_writer next_peers_json;
};

static void follow(struct web_monitor *m, struct shoal_op *op, shoal_callback *callback) {
    shoal_op_free(m->op);
    m->op = shoal_op_notify(shoal_op_set_timeout(op, TIMEOUT_MS), callback, m);
    CHECK(m->op);
}

static void end_attempt(struct web_monitor *m) {
    shoal_op_free(m->op);
    shoal_op_free(m->next_status_op);
    m->op = m->next_status_op = NULL;
    web_ring_release(&m->next_ring);
    if (m->next_peers) {
        (void)fclose(m->next_peers);
    }
    free(m->next_peers_text);
    m->next_peers = NULL;
    m->next_peers_text = NULL;
    web_wake_all(&m->waiters);
}

/* Returns whether the step has succeeded. After an error it also records the message and ends the attempt. */
static bool has_result(struct web_monitor *m, int rc) {
    if (rc < 0) {
        (void)snprintf(m->error, sizeof(m->error), "%s", shoal_op_error(m->op));
        m->reading.error = m->error;
        m->verdict_at_ms = 0;
        end_attempt(m);
    }
    return rc >= 0 && rc != SHOAL_PENDING;
}

/* A digest of all that can change the verdict or the ring at once. */
static struct digest fingerprint_of(const struct shoal_swarm *swarm) {
    const uint64_t head[] = {swarm->self, swarm->epoch, swarm->arcs_healthy, swarm->arcs_leaderless,
                             swarm->clocks_differ_ms > 0};
    struct digest_state state;
    struct digest digest;

    digest_begin(&state);
    digest_add(&state, head, sizeof(head));
    digest_add(&state, swarm->copies, swarm->copies_count * sizeof(swarm->copies[0]));
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        const uint64_t row[] = {node->reachable, node->leaders, node->replicas, node->maintenance_ms > 0,
                                node->corruption_found};
        digest_add(&state, row, sizeof(row));
        if (node->reachable) {
            digest_add(&state, node->disk, strlen(node->disk));
        }
    }
    digest_end(&state, &digest);
    return digest;
}

/* Half a tick of slack keeps the jitter of timers from skipping a whole one. */
static bool is_due(const struct web_monitor *m, uint64_t last_at_ms, uint64_t period_ms) {
    const uint64_t now_ms = shoal_now_ms();
    if (now_ms >= m->watched_until_ms) {
        period_ms *= IDLE_FACTOR;
    }
    return last_at_ms == 0 || now_ms + TICK_MS / 2 >= last_at_ms + period_ms;
}

static size_t member_count(const struct web_monitor *m) {
    size_t count = 0;
    for (size_t i = 0; m->reading.swarm && i < m->reading.swarm->node_count; i++) {
        if (m->reading.swarm->nodes[i]->state != SHOAL_NODE_GONE) {
            count++;
        }
    }
    return count;
}

static void confirm(struct web_monitor *m) {
    const uint64_t now_ms = shoal_now_ms();
    m->reading.confirmed_at_ms = now_ms;
    m->reading.error = NULL;
    m->reading.repair_eta_ms = eta_update(&m->eta, now_ms, m->reading.swarm->arcs_under_replicated);
    if (m->reading.swarm->repair_left_bytes > 0) { /* Arcs without file data have no bytes to repair. */
        m->reading.repair_eta_ms = m->reading.swarm->repair_left_ms;
    }
    m->reading.repair_total = m->eta.most;
    if (is_due(m, m->activity_at_ms, MAX(TICK_MS, member_count(m) * ACTIVITY_PER_NODE_MS))) {
        m->activity_at_ms = now_ms;
        web_activity_poll(m->activity, m->reading.swarm);
    }
    end_attempt(m);
}

static char *print_status(const struct shoal_swarm *swarm) {
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    status_print_json(out, &(const struct status_page){.swarm = swarm, .time_ms = sys_wall_ms()}, false);
    CHECK(fclose(out) == 0);
    return text;
}

static void publish(struct web_monitor *m) {
    char *ring = web_ring_json(&m->next_ring, m->next_swarm);
    if (!m->ring || strcmp(ring, m->ring) != 0) {
        m->reading.ring_version++;
    }
    CHECK(fclose(m->next_peers) == 0);
    shoal_op_free(m->status_op);
    free(m->status);
    free(m->ring);
    free(m->peers);
    m->status_op = m->next_status_op;
    m->reading.swarm = m->next_swarm;
    m->reading.status = m->status = print_status(m->next_swarm);
    m->reading.ring = m->ring = ring;
    m->reading.peers = m->peers = m->next_peers_text;
    m->next_status_op = NULL;
    m->next_peers = NULL;
    m->next_peers_text = NULL;
    m->fingerprint = fingerprint_of(m->next_swarm);
    m->verdict_at_ms = shoal_now_ms();
    confirm(m);
}

static void peers_arrived(struct shoal_op *op, void *ctx) {
    struct web_monitor *m = ctx;
    const struct shoal_peer *peer;
    int rc;
    while ((rc = shoal_peer_next(op, &peer)) == 0) {
        peer_print_json(&m->next_peers_json, peer);
    }
    if (has_result(m, rc)) {
        json_end(&m->next_peers_json);
        publish(m);
    }
}

static void arcs_arrived(struct shoal_op *op, void *ctx) {
    struct web_monitor *m = ctx;
    const struct shoal_arc *arc;
    int rc;
    while ((rc = shoal_arc_next(op, &arc)) == 0) {
        web_ring_add(&m->next_ring, arc);
    }
    if (has_result(m, rc)) {
        m->next_peers = open_memstream(&m->next_peers_text, &m->next_peers_size);
        CHECK(m->next_peers);
        m->next_peers_json = json_begin_array(m->next_peers, NULL);
        m->next_peers_json.embedded = true;
        follow(m, shoal_peer_list(m->shoal), peers_arrived);
    }
}

static void verdict_arrived(struct shoal_op *op, void *ctx) {
    struct web_monitor *m = ctx;
    if (op != m->op) {
        return;
    }
    const int rc = shoal_status_result(op, &m->next_swarm);
    if (has_result(m, rc)) {
        m->next_status_op = op;
        m->op = NULL;
        web_ring_init(&m->next_ring, m->next_swarm);
        follow(m, shoal_arc_list(m->shoal), arcs_arrived);
    }
}

static void status_arrived(struct shoal_op *op, void *ctx) {
    struct web_monitor *m = ctx;
    const struct shoal_swarm *swarm;
    const int rc = shoal_status_result(op, &swarm);
    if (rc == SHOAL_PENDING) {
        return;
    }
    m->awaits_status = false;
    m->has_missed_status = shoal_status_is_transient(rc);
    if (!has_result(m, rc)) {
        return;
    }
    m->lacks_quorum = swarm->arcs_leaderless > 0;
    const struct digest fingerprint = fingerprint_of(swarm);
    const uint64_t verdict_period_ms = MAX(VERDICT_MIN_MS, member_count(m) * VERDICT_PER_NODE_MS);
    if (digest_equal(&fingerprint, &m->fingerprint) && !is_due(m, m->verdict_at_ms, verdict_period_ms)) {
        confirm(m);
    } else {
        follow(m, shoal_status_get(m->shoal, true), verdict_arrived);
    }
}

static void poll_if_due(struct web_monitor *m) {
    if (m->op || !is_due(m, m->polled_at_ms, TICK_MS)) {
        return;
    }
    m->polled_at_ms = shoal_now_ms();
    m->awaits_status = true;
    follow(m, shoal_status_get(m->shoal, false), status_arrived);
}

static void timer_due(uv_timer_t *timer) {
    struct web_monitor *m = timer->data;
    web_wake_all(&m->waiters);
    poll_if_due(m);
}

void web_monitor_await(struct web_monitor *m, struct web_request *r, web_step *step) {
    const bool was_idle = shoal_now_ms() >= m->watched_until_ms;
    m->watched_until_ms = shoal_now_ms() + WATCHED_MS;
    if (was_idle) {
        poll_if_due(m);
        (void)uv_timer_again(&m->timer);
    }
    if (m->op && (was_idle || !LIST_EMPTY(&m->waiters))) {
        web_wait(r, &m->waiters, step);
    } else {
        step(r);
    }
}

bool web_monitor_lacks_node(const struct web_monitor *m) {
    return m->has_missed_status || (m->awaits_status && shoal_now_ms() - m->polled_at_ms >= SILENCE_MS);
}

const char *web_monitor_outage(const struct web_monitor *m) {
    if (web_monitor_lacks_node(m)) {
        return shoal_is_remote(m->shoal) ? NO_REMOTE_NODE : NO_OWN_NODE;
    }
    return m->lacks_quorum ? NO_QUORUM : NULL;
}

const struct web_reading *web_monitor_reading(const struct web_monitor *m) {
    return &m->reading;
}

struct web_monitor *web_monitor_open(struct shoal *shoal, struct uv_loop_s *loop) {
    struct web_monitor *m = calloc(1, sizeof(*m));
    CHECK(m);
    CHECK(uv_timer_init(loop, &m->timer) == 0);
    m->shoal = shoal;
    m->timer.data = m;
    m->reading.activity = m->activity = web_activity_new(shoal);
    m->reading.ring_version = sys_wall_ms(); /* so that it also changes with a restart */
    CHECK(uv_timer_start(&m->timer, timer_due, 0, TICK_MS) == 0);
    return m;
}

void web_monitor_close(struct web_monitor *m) {
    end_attempt(m);
    web_activity_free(m->activity);
    shoal_op_free(m->status_op);
    free(m->status);
    free(m->ring);
    free(m->peers);
    uv_close((uv_handle_t *)&m->timer, handle_free_owner);
}
