/* Distrusts clocks that are behind the logs.
 *
 * Boards without a battery all boot with the same wrong time, so a majority does not prove it. A time before
 * DATE_EARLIEST_MS is never used. A time before the logs' last date is not used for DOUBT_MS after a start, which gives
 * a time server the chance to correct it. If it persists, the logs were ahead, and the swarm follows the clocks. */
#include "node/groups/requests/dates.h"

#include "crypto/minmax.h"
#include "node/base/clock_jumps.h"
#include "node/groups/internal.h"

#define DOUBT_MS 3600000

static uint64_t uptime_ms(const struct groups *g) {
    return clock_now_ms(g->params.clock) - g->dates.started_ms;
}

void dates_loaded(struct groups *g, uint64_t wall_ms) {
    if (wall_ms > g->dates.logged_ms) {
        g->dates.logged_ms = wall_ms;
    }
}

/* A node that was down for long has outdated logs. The others may know a later date, or have accepted the clocks. */
void dates_appended(struct groups *g, uint64_t wall_ms) {
    const uint64_t behind_ms = groups_clocks_behind_ms(g);
    const uint64_t estimate_ms = dates_estimate_ms(g);
    if (behind_ms == 0) {
        return;
    }
    const bool follows_clocks = wall_ms >= DATE_EARLIEST_MS && wall_ms + behind_ms <= estimate_ms + CLOCKS_NEAR_MS;
    if (follows_clocks || wall_ms > estimate_ms + DATES_BEHIND_MS) {
        g->dates.logged_ms = wall_ms - uptime_ms(g);
    }
}

/* Another leader has dated the references of a put. If it follows the clocks, so must this node, or the put would seem
 * to be late. The two may share no log. An old date proves nothing, because it may be from before the restart. */
void dates_proposed(struct groups *g, const uint8_t *command, size_t size) {
    const uint64_t behind_ms = groups_clocks_behind_ms(g);
    if (behind_ms == 0) {
        return;
    }
    const uint64_t clocks_ms = dates_estimate_ms(g) - behind_ms;
    const uint64_t since_ms = command_since_ms(command, size);
    if (since_ms <= clocks_ms + CLOCKS_NEAR_MS && clocks_ms <= since_ms + DATES_BEHIND_MS) {
        dates_appended(g, since_ms);
    }
}

uint64_t dates_estimate_ms(const struct groups *g) {
    return MAX(g->dates.logged_ms, DATE_EARLIEST_MS) + uptime_ms(g);
}

uint64_t groups_clocks_behind_ms(const struct groups *g) {
    bool sure = false;
    const uint64_t wall_ms = peers_wall_ms(g->params.peers, &sure);
    const bool is_unset = wall_ms < DATE_EARLIEST_MS;
    const bool precedes_logs = wall_ms + DATES_BEHIND_MS < g->dates.logged_ms && uptime_ms(g) < DOUBT_MS;
    if (!is_unset && !precedes_logs) {
        return 0;
    }
    return dates_estimate_ms(g) - wall_ms;
}

void dates_report(struct groups *g) {
    const uint64_t behind_ms = groups_clocks_behind_ms(g);
    if (behind_ms > 0 && !g->dates.reported) {
        char span[TIME_SPAN_SIZE];
        time_span_format((int64_t)behind_ms, span);
        log_event(g->params.log, LOG_CLOCK, LOG_FIELDS({"behind_ms", behind_ms}),
                  "the clocks are %s behind the swarm's last known date; the swarm counts on from that date. Set the "
                  "time on all nodes (timedatectl set-ntp true)",
                  span);
    }
    g->dates.reported = behind_ms > 0;
}
