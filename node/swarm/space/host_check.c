/* Decides when a swarm whose table has no hosts, as after an upgrade, begins to place by host.
 *
 * Separate hosts take precedence over capacity, so the change could fill a small host and stop the writes of a swarm
 * that had enough space. A node therefore polls the members for their hosts, and publishes its own only if the data
 * would fit. All others follow the first that does: a table with only some of the hosts could need more space still. */
#include <inttypes.h>

#include "node/swarm/internal.h"

#define CHECK_PAUSE_MS 5000
#define CHECK_PAUSE_PER_MEMBER_MS 500 /* bounds the requests that a node receives each second */

static bool all_responded(const struct roster *r, const struct facts *facts) {
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (member_serves(member) && !facts_find(facts, FACT_UNPUBLISHED_HOST, member->node)) {
            return false;
        }
    }
    return members_epoch(r->members) > 0;
}

static void hosts_gathered(void *ctx, struct facts *facts) {
    struct roster *r = ctx;
    struct forecast forecast;
    CHECK(r->host_check.polling);
    r->host_check.polling = false;
    if (r->state != ROSTER_RUNNING || host_check_passed(r)) {
        return;
    }
    if (!all_responded(r, facts)) {
        return;
    }
    if (forecast_hosts(r, facts, &forecast) != 0) {
        return;
    }

    uint32_t node = forecast.too_small != 0 ? forecast.too_small : forecast.full;
    if (node == 0) {
        r->host_check.fits = true;
        timer_start(r->params.timers, &r->announce, clock_now_ms(r->params.clock));
    } else if (r->host_check.short_node == 0) {
        log_event_as(r->params.log, LOG_UPGRADE, LOG_WARNING, LOG_FIELDS({"node", node}),
                     "replicas are not moved to separate hosts yet, because node %" PRIu32
                     " has too little space; raise a capacity, remove files or add a node",
                     node);
    }
    r->host_check.short_node = node;
}

void host_check_run(struct roster *r) {
    uint64_t now_ms = clock_now_ms(r->params.clock);
    bool has_host = r->params.host && r->params.host[0] != '\0';
    if (!has_host || host_check_passed(r)) {
        return;
    }
    if (r->host_check.polling || now_ms < r->host_check.next_ms) {
        return;
    }
    if (peers_view_is_partial(r->params.peers)) {
        return; /* a node of the root group can poll without dialling */
    }

    r->host_check.polling = true;
    r->host_check.next_ms = now_ms + CHECK_PAUSE_MS + CHECK_PAUSE_PER_MEMBER_MS * members_count(r->members);
    roster_facts(r, hosts_gathered, r);
}
