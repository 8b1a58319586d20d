/* Gives background work a fixed share of the time beside clients; see pace.h. */
#include "node/base/pace.h"

#include "crypto/minmax.h"

#define LINGER_MS 50 /* A client that waits for each response sends its next request within this time. */
#define STREAK_MS_MAX (PACE_PERIOD_MS / 2)
#define RESTORING_MS 1000   /* The same for the fetches of a rebuild, which come in bursts. */
#define POLL_MS 20          /* Clients may become idle at any moment. */
#define MOVE_GAP_MS 50      /* A move costs three entries in the log, and a snapshot. */
#define OPEN_PARTS 3        /* Work of any length may start in this part of its share. */
#define SUBSTANTIAL_PARTS 8 /* Waits count as a limit once they fill this part of a period. */
#define LIMIT_SHOWN_MS (2 * PACE_PERIOD_MS)

/* A rebuild's bytes cost more seeks than those of a stream. Rebalancing gets less than an eighth, because clients also
 * lose time to the changes of groups. */
static const struct {
    uint64_t time_percent, bytes_percent; /* of a period */
    enum pace_limit limit;
} shares[] = {
    [PACE_RESTORE] = {50, 30, PACE_LIMIT_RESTORE_SHARE}, [PACE_REBALANCE] = {10, 10, PACE_LIMIT_REBALANCE_SHARE}};

/* Writers that wait for the disk of another node look idle here, and more work would prolong their wait. A pause
 * therefore counts only once it has outlasted the activity before it. */
static void extend_streak(struct pace *p, uint64_t now_ms) {
    const uint64_t gap_ms = now_ms - p->logs_used_ms;
    if (gap_ms <= LINGER_MS) {
        p->logs_streak_ms = MIN(p->logs_streak_ms + gap_ms, STREAK_MS_MAX);
    } else {
        p->logs_streak_ms -= MIN(gap_ms - LINGER_MS, p->logs_streak_ms);
    }
    p->logs_used_ms = now_ms;
    p->used_until_ms[PACE_OF_LOGS] += p->logs_streak_ms;
}

void pace_note_clients(struct pace *p, uint64_t now_ms, enum pace_store store, uint64_t bytes) {
    p->used_until_ms[store] = now_ms + LINGER_MS;
    p->client_bytes += bytes;
    if (store == PACE_OF_LOGS) {
        extend_streak(p, now_ms);
    }
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

/* Several kinds of work may wait at once, and their common time counts once. */
static void note_wait(struct pace *p, uint64_t now_ms, uint64_t wait_ms, enum pace_limit limit) {
    const uint64_t until_ms = MAX(now_ms + wait_ms, p->waiting_until_ms);
    p->waited_ms += until_ms - MAX(now_ms, p->waiting_until_ms);
    p->waiting_until_ms = until_ms;
    if (p->waited_ms >= PACE_PERIOD_MS / SUBSTANTIAL_PARTS) {
        p->limited_by = limit;
        p->limited_until_ms = until_ms + LIMIT_SHOWN_MS;
    }
}

static void enter_period(struct pace *p, uint64_t period) {
    if (period != p->period) {
        p->period = period;
        p->client_bytes = p->own_bytes = p->waited_ms = 0;
    }
}

static bool is_contended(const struct pace *p, const struct pace_request *request) {
    if (request->purpose == PACE_REBALANCE && request->now_ms < p->restoring_until_ms) {
        return true;
    }
    if (request->delays_logs && request->now_ms < p->used_until_ms[PACE_OF_LOGS]) {
        return true;
    }
    return request->now_ms < p->used_until_ms[PACE_OF_CHUNKS];
}

static bool is_in_share(const struct pace_request *request) {
    const uint64_t share_ms = PACE_PERIOD_MS * shares[request->purpose].time_percent / 100;
    const uint64_t elapsed_ms = request->agreed_ms % PACE_PERIOD_MS;
    return elapsed_ms < share_ms / OPEN_PARTS || elapsed_ms + request->lasts_ms < share_ms;
}

uint64_t pace_share_wait_ms(struct pace *p, const struct pace_request *request) {
    const uint64_t percent = shares[request->purpose].bytes_percent;
    enter_period(p, request->agreed_ms / PACE_PERIOD_MS);
    if (p->has_priority || !is_contended(p, request)) {
        return 0;
    }
    if (is_in_share(request)) {
        return 0;
    }
    if (p->own_bytes < (p->own_bytes + p->client_bytes) * percent / 100) {
        return 0;
    }
    note_wait(p, request->now_ms, POLL_MS, shares[request->purpose].limit);
    return POLL_MS;
}

uint64_t pace_limit_wait_ms(struct pace *p, uint64_t now_ms) {
    const uint64_t wait_ms = throttle_wait_ms(&p->limit, now_ms);
    if (wait_ms > 0) {
        note_wait(p, now_ms, wait_ms, PACE_LIMIT_OPERATOR);
    }
    return wait_ms;
}

bool pace_admits_move(struct pace *p, uint64_t now_ms) {
    const bool yields = now_ms < p->used_until_ms[PACE_OF_LOGS] && !p->has_priority;
    if (yields && now_ms < p->next_move_ms) {
        return false;
    }
    p->next_move_ms = now_ms + MOVE_GAP_MS;
    return true;
}

enum pace_limit pace_limited_by(const struct pace *p, uint64_t now_ms) {
    return now_ms < p->limited_until_ms ? p->limited_by : PACE_LIMIT_NONE;
}

/* ---- charging ---------------------------------------------------------------------------------------------------- */

void pace_spend(struct pace *p, uint64_t now_ms, enum pace_work work, enum pace_purpose purpose, uint64_t bytes) {
    if (work != PACE_SUPPLY) {
        throttle_charge(&p->limit, now_ms, bytes);
    }
    if (purpose == PACE_RESTORE) {
        p->restoring_until_ms = now_ms + RESTORING_MS;
    }
    p->own_bytes += bytes;
}

void pace_refund(struct pace *p, enum pace_work work, uint64_t bytes) {
    if (work != PACE_SUPPLY) {
        throttle_refund(&p->limit, bytes);
    }
    p->own_bytes -= MIN(bytes, p->own_bytes);
}
