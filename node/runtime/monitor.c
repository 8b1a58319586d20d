/* Turns changes of the swarm's health into few log lines: reachability, quorums, repair and periodic summaries. */
#include "node/runtime/monitor_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/peers/clocks.h"

#define COPIES_TEXT_MAX 256
#define COPIES_SHOWN 4 /* replica counts listed in one log line */

struct unreachable_member {
    uint32_t node;
    uint64_t since_ms;
    bool logged, excused, closed;
    UT_hash_handle hh;
};

void monitor_init(struct monitor *m, struct log *log, void (*count_copies)(void *ctx, struct monitor_copies *out),
                  void *ctx) {
    CHECK(count_copies);
    *m = (struct monitor){.log = log, .count_copies = count_copies, .ctx = ctx};
}

/* ---- reachability ------------------------------------------------------------------------------------------------ */

/*
 * Formats ": 2 arcs have 1 of 3 replicas, 614 arcs have 2 of 3 replicas", or "" if all replicas are reachable. Returns
 * the number of arcs with unreachable replicas.
 */
static uint32_t format_replica_counts(const struct monitor *m, char out[COPIES_TEXT_MAX]) {
    struct monitor_copies copies = {0};
    uint32_t missing = 0, shown = 0;
    size_t used = 0;
    m->count_copies(m->ctx, &copies);
    out[0] = '\0';
    for (unsigned reachable = 0; reachable < ROUTE_NODES_MAX; reachable++) {
        for (unsigned replicas = reachable + 1; replicas <= ROUTE_NODES_MAX; replicas++) {
            uint32_t arcs = copies.arcs[reachable][replicas];
            missing += arcs;
            if (arcs > 0 && shown < COPIES_SHOWN) {
                used += (size_t)snprintf(out + used, COPIES_TEXT_MAX - used, "%s%" PRIu32 " arc%s %u of %u replicas",
                                         shown ? ", " : ": ", arcs, arcs == 1 ? " has" : "s have", reachable, replicas);
                shown++;
            }
        }
    }
    CHECK(used < COPIES_TEXT_MAX);
    return missing;
}

static struct unreachable_member *find_unreachable(const struct monitor *m, uint32_t node) {
    struct unreachable_member *member;
    HASH_FIND(hh, m->unreachable, &node, sizeof(node), member);
    return member;
}

void monitor_forget(struct monitor *m, uint32_t node) {
    struct unreachable_member *member = find_unreachable(m, node);
    if (member) {
        HASH_DEL(m->unreachable, member);
        free(member);
        m->changed = true;
    }
}

void monitor_unreachable(struct monitor *m, uint32_t node, uint64_t since_ms, bool closed) {
    if (find_unreachable(m, node)) {
        return;
    }
    struct unreachable_member *member = calloc(1, sizeof(*member));
    CHECK(member);
    member->node = node;
    member->since_ms = since_ms;
    member->closed = closed;
    HASH_ADD(hh, m->unreachable, node, sizeof(member->node), member);
}

void monitor_set_maintenance(struct monitor *m, uint32_t node, bool excused) {
    struct unreachable_member *member = find_unreachable(m, node);
    if (member && member->excused != excused) {
        member->excused = excused;
        member->logged = false;
    }
}

void monitor_reachable(struct monitor *m, uint32_t node, uint64_t now_ms) {
    const struct unreachable_member *member = find_unreachable(m, node);
    char copies[COPIES_TEXT_MAX], span[TIME_SPAN_SIZE];
    if (member && member->logged) {
        uint64_t idle_ms = now_ms - member->since_ms;
        uint32_t arcs = format_replica_counts(m, copies);
        time_span_format((int64_t)idle_ms, span);
        log_event_as(m->log, LOG_REACHABILITY, LOG_INFO,
                     LOG_FIELDS({"node", node}, {"silent_ms", idle_ms}, {"arcs_lacking", arcs}),
                     "node %" PRIu32 " is reachable again after %s%s", node, span, copies);
    }
    monitor_forget(m, node);
}

static const char *unreachable_remark(const struct unreachable_member *member) {
    if (member->excused) {
        return " (in maintenance)";
    }
    if (member->closed) {
        return " (it closed its connections; its process may have exited)";
    }
    return "";
}

static void check_unreachable(struct monitor *m, uint64_t now_ms) {
    struct unreachable_member *member, *next;
    char copies[COPIES_TEXT_MAX];
    HASH_ITER(hh, m->unreachable, member, next) {
        if (!member->logged && now_ms >= member->since_ms + MONITOR_UNREACHABLE_MS) {
            uint32_t arcs = format_replica_counts(m, copies);
            member->logged = true;
            m->changed = true;
            log_event_as(m->log, LOG_REACHABILITY, member->excused ? LOG_INFO : LOG_WARNING,
                         LOG_FIELDS({"node", member->node}, {"arcs_lacking", arcs}),
                         "node %" PRIu32 " is unreachable%s%s", member->node, unreachable_remark(member), copies);
        }
    }
}

/* If all other members are unreachable, they probably share one cause, so log one line instead of one for each. */
static void check_isolation(struct monitor *m, const struct monitor_view *view) {
    struct unreachable_member *member, *next;
    const bool is_isolated = view->others >= 2 && view->heard == 0 && !view->leaves;
    if (!is_isolated || m->company_ms == 0) {
        m->company_ms = view->now_ms;
        m->alone = false;
    } else if (!m->alone && view->now_ms >= m->company_ms + MONITOR_ALONE_MS) {
        m->alone = m->changed = true;
        log_event(m->log, LOG_REACHABILITY, LOG_FIELDS({"others", view->others}),
                  "all %" PRIu32 " other nodes are unreachable; check that they are running and that this machine's "
                  "network works. They may continue without this node",
                  view->others);
        HASH_ITER(hh, m->unreachable, member, next) {
            member->logged = true;
        }
    }
}

/* While a quorum is lost, recount at every check, because a configuration change can restore it too. */
static void check_quorums(struct monitor *m, const struct monitor_view *view) {
    struct monitor_copies copies = {0};
    char span[TIME_SPAN_SIZE];
    if (view->leaves) {
        return;
    }
    if (!m->changed && m->unled_ms == 0) {
        return;
    }

    m->changed = false;
    m->count_copies(m->ctx, &copies);
    bool lacks_quorum = copies.unled > 0 || copies.root_unled;
    if (lacks_quorum && m->unled_ms == 0) {
        m->unled_ms = view->now_ms;
        log_event(m->log, LOG_QUORUM, LOG_FIELDS({"arcs", copies.unled}, {"root", copies.root_unled}),
                  "%" PRIu32 " arcs%s have no quorum reachable from this node; their data cannot be read or written "
                  "here until more of their nodes return",
                  copies.unled, copies.root_unled ? " and the member table" : "");
    } else if (!lacks_quorum && m->unled_ms != 0) {
        time_span_format((int64_t)(view->now_ms - m->unled_ms), span);
        log_event_as(m->log, LOG_QUORUM, LOG_INFO, LOG_FIELDS({"lasted_ms", view->now_ms - m->unled_ms}),
                     "quorum is restored everywhere after %s", span);
        m->unled_ms = 0;
    }
}

/* ---- repair ----------------------------------------------------------------------------------------------------- */

/*
 * Logs the start of a repair only when the first chunk arrives, because until then none may turn out to be missing. The
 * repair has finished when none is missing and none has arrived since the last check.
 */
static void check_repair(struct monitor *m, const struct monitor_view *view) {
    bool is_complete = !view->missing && view->chunks == m->repair.seen;
    m->repair.seen = view->chunks;
    if (!m->repair.since_ms) {
        m->repair.since_ms = view->now_ms;
    }

    uint64_t chunks = view->chunks - m->repair.chunks, bytes = view->chunks_bytes - m->repair.bytes;
    uint64_t took_ms = view->now_ms - m->repair.since_ms;
    const struct log_field *fields = LOG_FIELDS({"chunks", chunks}, {"bytes", bytes}, {"took_ms", took_ms});
    char span[TIME_SPAN_SIZE];
    time_span_format((int64_t)took_ms, span);
    struct monitor_copies copies = {0};
    if (chunks > 0 && is_complete) {
        m->count_copies(m->ctx, &copies);
    }
    if (copies.awaited > 0) {
        log_event(m->log, LOG_REPAIR, fields,
                  "fetched %" PRIu64 " chunks, %" PRIu64 " MiB in %s; %" PRIu32 " arcs have yet to move to this node",
                  chunks, bytes >> 20, span, copies.awaited);
    } else if (chunks > 0 && is_complete) {
        log_event(m->log, LOG_REPAIR, fields,
                  "finished: this node has all its chunks; fetched %" PRIu64 " chunks, %" PRIu64 " MiB in %s", chunks,
                  bytes >> 20, span);
    } else if (chunks > 0 && view->missing && m->repair.logged_ms == 0) {
        log_event(m->log, LOG_REPAIR, fields, "started: fetching missing chunks from other nodes");
        m->repair.logged_ms = view->now_ms;
    } else if (chunks > 0 && view->now_ms >= m->repair.logged_ms + MONITOR_PAUSE_MS) {
        log_event(m->log, LOG_REPAIR, fields, "in progress: fetched %" PRIu64 " chunks, %" PRIu64 " MiB in %s", chunks,
                  bytes >> 20, span);
        m->repair.logged_ms = view->now_ms;
    }
    if (is_complete) {
        m->repair.since_ms = view->now_ms;
        m->repair.logged_ms = 0;
        m->repair.chunks = view->chunks;
        m->repair.bytes = view->chunks_bytes;
    }
}

/* ---- summaries --------------------------------------------------------------------------------------------------- */

/* Whether a summary is due. A change of the totals schedules one. */
static bool is_due(struct monitor_tally *tally, uint64_t now_ms, uint64_t in, uint64_t out) {
    if (tally->due_ms == 0 && (in != tally->in || out != tally->out)) {
        tally->due_ms = now_ms + MONITOR_GATHER_MS;
        if (tally->logged_ms != 0) {
            tally->due_ms = MAX(tally->due_ms, tally->logged_ms + MONITOR_PAUSE_MS);
        }
    }
    return tally->due_ms != 0 && now_ms >= tally->due_ms;
}

static void tally_logged(struct monitor_tally *tally, uint64_t now_ms, uint64_t in, uint64_t out) {
    *tally = (struct monitor_tally){.in = in, .out = out, .logged_ms = now_ms};
}

void monitor_leader(struct monitor *m, bool leading) {
    if (leading) {
        m->gained++;
    } else {
        m->lost++;
    }
    CHECK(m->lost <= m->gained);
}

static void summarize_leaders(struct monitor *m, uint64_t now_ms) {
    if (is_due(&m->leaders, now_ms, m->gained, m->lost)) {
        uint64_t gained = m->gained - m->leaders.in, lost = m->lost - m->leaders.out, led = m->gained - m->lost;
        log_event(m->log, LOG_LEADERS, LOG_FIELDS({"gained", gained}, {"lost", lost}, {"led", led}),
                  "this node gained leadership of %" PRIu64 " groups and lost %" PRIu64 "; it now leads %" PRIu64
                  " groups",
                  gained, lost, led);
        tally_logged(&m->leaders, now_ms, m->gained, m->lost);
    }
}

static void summarize_snapshots(struct monitor *m, const struct monitor_view *view) {
    if (is_due(&m->snapshots, view->now_ms, view->taken, view->given)) {
        uint64_t taken = view->taken - m->snapshots.in, given = view->given - m->snapshots.out;
        log_event(m->log, LOG_SNAPSHOT, LOG_FIELDS({"taken", taken}, {"given", given}),
                  "this node received %" PRIu64 " snapshots and sent %" PRIu64, taken, given);
        tally_logged(&m->snapshots, view->now_ms, view->taken, view->given);
    }
}

static void summarize_failures(struct monitor *m, const struct monitor_view *view) {
    uint64_t total = 0, commonest_count = 0;
    int commonest = 0;
    for (int i = 0; i < METRIC_RESULTS; i++) {
        uint64_t count = view->failed[i] - m->failed[i];
        total += count;
        if (count > commonest_count) {
            commonest = -i;
            commonest_count = count;
        }
    }

    if (is_due(&m->failures, view->now_ms, m->failures.in + total, 0)) {
        log_event(m->log, LOG_USERS, LOG_FIELDS({"failed", total}),
                  "%" PRIu64 " client requests failed at this node, %" PRIu64 " of them with: %s", total,
                  commonest_count, err_text(commonest));
        tally_logged(&m->failures, view->now_ms, m->failures.in + total, 0);
        memcpy(m->failed, view->failed, sizeof(m->failed));
    }
}

void monitor_check(struct monitor *m, const struct monitor_view *view) {
    check_isolation(m, view);
    check_unreachable(m, view->now_ms);
    check_quorums(m, view);
    check_repair(m, view);
    summarize_leaders(m, view->now_ms);
    summarize_snapshots(m, view);
    summarize_failures(m, view);
}

void monitor_release(struct monitor *m) {
    struct unreachable_member *member, *next;
    HASH_ITER(hh, m->unreachable, member, next) {
        HASH_DEL(m->unreachable, member);
        free(member);
    }
}
