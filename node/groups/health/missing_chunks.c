/* Tracks which replicas are missing chunks. Each node determines that from its own references and disk, and sends its
 * peers the list when it changes. A group's leader counts the group as under-replicated meanwhile. The lists serve
 * `status` and the checks of operators' requests, and can delay coding or the removal of a voter. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/groups/internal.h"

#define GROUPS_MISSING_CHECK_MS 1000 /* Interval between checks of the local replicas. */
#define GROUPS_MISSING_VALID_MS \
    (3 * GROUPS_LED_LIST_MS) /* A peer's list expires unless it is repeated within this time. */

/* A peer's list: one bit for each group in which its replica is missing chunks. It must expire, because a restarted
 * peer that is missing nothing does not retract its earlier list. */
struct missing_report {
    uint32_t node;
    uint64_t contact_ms;
    UT_hash_handle hh;
    uint8_t bits[];
};

static size_t bits_size(const struct groups *g) {
    return (size_t)g->count / 8 + 1;
}

static bool bit_of(const uint8_t *bits, uint32_t group) {
    return (bits[group / 8] >> (group % 8) & 1) != 0;
}

static void bit_set(uint8_t *bits, uint32_t group, bool set) {
    const uint8_t mask = (uint8_t)(1u << (group % 8));
    if (set) {
        bits[group / 8] |= mask;
    } else {
        bits[group / 8] &= (uint8_t)~mask;
    }
}

static bool is_zero(const uint8_t *bits, size_t size) {
    for (size_t i = 0; i < size; i++) {
        if (bits[i]) {
            return false;
        }
    }
    return true;
}

static bool missing_here(const struct groups *g, uint32_t group) {
    return g->params.hooks.missing_chunks(g->params.hooks.ctx, group);
}

bool missing_chunks_at(const struct groups *g, uint32_t node, uint32_t group) {
    const struct missing_report *report;
    CHECK(group != GROUPS_ROOT && group < g->count);
    if (node == g->self) {
        return missing_here(g, group);
    }
    HASH_FIND(hh, g->missing.reports, &node, sizeof(node), report);
    return report && clock_now_ms(g->params.clock) <= report->contact_ms + GROUPS_MISSING_VALID_MS &&
           bit_of(report->bits, group);
}

bool missing_chunks_any(const struct groups *g) {
    return g->missing.reports || missing_here(g, GROUPS_ROOT);
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

static bool is_listed_for(const struct groups *g, uint32_t group, uint32_t node) {
    const struct replica *r = g->replicas[group];
    return r && g->missing.reported && bit_of(g->missing.reported, group) &&
           raft_config_find_node(raft_config(r->raft), node);
}

/* Sends a peer the result of the last check, even if it is empty. */
void missing_chunks_send(struct groups *g, uint32_t node) {
    struct led_batch batch;
    if (node == g->self || groups_disk_stuck(g)) {
        return;
    }
    struct buf *out = peers_control(g->params.peers, node);
    if (!out) {
        return;
    }

    peer_missing_chunks_begin(&batch, out, 0);
    for (uint32_t i = 1; i < g->count; i++) {
        if (!is_listed_for(g, i, node)) {
            continue;
        }
        if (!peer_led_add(&batch, i, 1)) {
            peer_led_end(&batch, i - 1);
            peer_missing_chunks_begin(&batch, out, i);
            bool added = peer_led_add(&batch, i, 1);
            CHECK(added);
        }
    }
    peer_led_end(&batch, g->count - 1);
}

/* Checks the local replicas, and returns whether the list must be sent because it has changed. */
static bool update_local_list(struct groups *g) {
    bool any = missing_here(g, GROUPS_ROOT);
    if (!any && !g->missing.reported) {
        return false;
    }
    uint8_t *bits = calloc(bits_size(g), 1);
    CHECK(bits);
    for (uint32_t i = 1; any && i < g->count; i++) {
        bit_set(bits, i, g->replicas[i] && missing_here(g, i));
    }

    bool same = g->missing.reported && memcmp(bits, g->missing.reported, bits_size(g)) == 0;
    free(g->missing.reported);
    g->missing.reported = bits;
    if (is_zero(bits, bits_size(g))) {
        free(g->missing.reported);
        g->missing.reported = NULL;
    }
    return !same;
}

/* A nonempty list is also resent periodically, in case it was lost with a session. */
void missing_chunks_fire(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, missing.timer);
    uint64_t now = clock_now_ms(g->params.clock);
    bool changed = update_local_list(g);
    bool is_resend_due = g->missing.reported && now - g->missing.reported_ms >= GROUPS_LED_LIST_MS;
    if (changed || is_resend_due) {
        g->missing.reported_ms = now;
        for (size_t i = 0; g->members && i < members_count(g->members); i++) {
            missing_chunks_send(g, members_at(g->members, i)->node);
        }
    }
    timer_start(g->params.timers, &g->missing.timer, now + GROUPS_MISSING_CHECK_MS);
}

/* ---- receiving --------------------------------------------------------------------------------------------------- */

static struct missing_report *missing_report_of(struct groups *g, uint32_t node) {
    struct missing_report *report;
    HASH_FIND(hh, g->missing.reports, &node, sizeof(node), report);
    if (!report) {
        report = calloc(1, sizeof(*report) + bits_size(g));
        CHECK(report);
        report->node = node;
        HASH_ADD(hh, g->missing.reports, node, sizeof(report->node), report);
    }
    return report;
}

void groups_receive_missing(struct groups *g, uint32_t from, const uint8_t *frame, size_t size) {
    struct led_reader rows;
    uint32_t group = 0;
    uint64_t term = 0;
    if (!g->running || g->stopped) {
        return;
    }
    if (peer_missing_chunks_open(frame, size, &rows) != 0) {
        return;
    }

    struct missing_report *report = missing_report_of(g, from);
    report->contact_ms = clock_now_ms(g->params.clock);
    bool more = peer_led_next(&rows, &group, &term) == 0;
    for (uint32_t i = rows.first; i < g->count && i <= rows.last; i++) {
        bit_set(report->bits, i, more && group == i);
        if (more && group == i) {
            more = peer_led_next(&rows, &group, &term) == 0;
        }
    }
    if (is_zero(report->bits, bits_size(g))) {
        HASH_DEL(g->missing.reports, report);
        free(report);
    }
}

void missing_chunks_release(struct groups *g) {
    struct missing_report *report, *next;
    HASH_ITER(hh, g->missing.reports, report, next) {
        HASH_DEL(g->missing.reports, report);
        free(report);
    }
    free(g->missing.reported);
}
