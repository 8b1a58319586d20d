/* Reaches the verdict of `shoal status` in the background, for the metrics, the service manager and warnings.
 *
 * Only the observers poll all members. The other nodes adopt the verdict of one observer, so a round of the whole swarm
 * takes a few requests for each member. Rounds are a minute apart, and closer after a change. */
#include <stdlib.h>
#include <string.h>

#include "node/base/backoff.h"
#include "node/base/s3_config.h"
#include "node/swarm/status/health_internal.h"

#define GAP_MIN_MS 2000
#define GAP_PER_MEMBER_MS 200 /* A large swarm changes often, and its rounds cost more (I14). */
#define GAP_MAX_MS 60000

struct health_watch {
    struct roster *roster;
    struct fact verdict; /* a FACT_VERDICT, if has_verdict */
    bool has_verdict;
    bool is_polling, is_reading_rules;
    bool lacks_rules;
    uint64_t round_ms, gap_ms;
    /* A change of these two brings the next round forward. */
    uint64_t epoch;
    struct roster_faults faults;
};

/* ---- lost S3 rules ----------------------------------------------------------------------------------------------- */

static void rules_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct health_watch *w = ctx;
    struct space_response response;
    struct rows_reader rows;
    (void)config;
    w->is_reading_rules = false;
    if (status == 0 && space_response_decode((struct space_bytes){result, size}, &response, &rows) == 0) {
        w->lacks_rules = rows.left > 0;
    }
}

/* `shoal status` reads this key itself, so its reason is not among those of node/verdict. */
static void check_rules(struct health_watch *w) {
    struct groups *groups = w->roster->params.groups;
    const struct query query = {
        .kind = QUERY_SPACE,
        .limit = 1,
        .u.space.name = {S3_CONFIG_SPACE, strlen(S3_CONFIG_SPACE)},
        .u.space.keys = {.span = SPACE_ONE, .key = {S3_REVIEW_LOST_ROW, strlen(S3_REVIEW_LOST_ROW)}}};
    struct groups_info replica;
    struct digest id;
    space_id_of(query.u.space.name, &id);
    const uint32_t group = groups_of(groups, ring_position(&id));
    groups_info(groups, group, &replica);
    if (!replica.leading || !replica.recovered) {
        w->lacks_rules = false;
    } else if (!w->is_reading_rules) {
        w->is_reading_rules = true;
        groups_query_local(groups, group, &query, rules_read, w);
    }
}

/* ---- a round ----------------------------------------------------------------------------------------------------- */

/* Every user of the machine can read a service's status, so the verdict names no file. */
static int judge(struct roster *r, struct facts *facts, struct fact *out) {
    struct client_member *members = calloc(members_count(r->members), sizeof(*members));
    struct swarm_verdict *verdict = malloc(sizeof(*verdict));
    struct client_message status;
    uint32_t count = 0;
    int rc = ERR_NOMEM;
    if (!members || !verdict) {
        goto done;
    }
    rc = roster_status(r, &status, members, &count);
    if (rc != 0) {
        goto done;
    }

    facts_remove(facts, FACT_UNREADABLE_FILE);
    facts_remove(facts, FACT_LOST_FILE);
    verdict_set_roles(members, count, facts);
    verdict_reach(&status, members, count, facts, verdict);
    *out = (struct fact){.kind = FACT_VERDICT, .other = verdict->state};
    if (verdict->state != VERDICT_OK) {
        fact_set_text(out, verdict->reasons[0].problem);
    } else if (facts_find(facts, FACT_LOST_RULES, 0)) {
        out->other = VERDICT_DEGRADED;
        fact_set_text(out, "some S3 keys or bucket policies are lost");
    }
done:
    free(members);
    free(verdict);
    return rc;
}

/* Returns false if the last verdict stands. A partial view would show the arcs of distant members as leaderless. */
static bool find_verdict(struct roster *r, struct facts *facts, struct fact *out) {
    if (!roster_observes(r)) {
        const struct fact *reported = facts_find(facts, FACT_VERDICT, 0);
        if (reported && reported->other <= VERDICT_UNAVAILABLE) {
            *out = *reported;
            return true;
        }
        if (peers_view_is_partial(r->params.peers) && peers_best_observer(r->params.peers) != 0) {
            return false;
        }
    }
    return judge(r, facts, out) == 0;
}

static void facts_gathered(void *ctx, struct facts *facts) {
    struct health_watch *w = ctx;
    struct roster *r = w->roster;
    struct fact verdict;
    CHECK(w->is_polling);
    w->is_polling = false;
    if (!find_verdict(r, facts, &verdict)) {
        return;
    }

    const bool has_changed = !w->has_verdict || verdict.other != w->verdict.other;
    if (has_changed) {
        w->gap_ms = 0;
    }
    if (verdict.other != VERDICT_OK) {
        lasting_set(r->lasting, LASTING_PROBLEM, true);
    } else if (!has_changed) { /* A single round may have missed the member that reports the problem. */
        lasting_set(r->lasting, LASTING_PROBLEM, false);
    }
    w->verdict = verdict;
    w->has_verdict = true;
    r->params.judged(r->params.ctx);
}

static void follow_members(struct health_watch *w) {
    const struct roster_faults faults = roster_faults(w->roster, (struct member_domain){0});
    const uint64_t epoch = members_epoch(w->roster->members);
    if (epoch != w->epoch || faults.unreachable_count != w->faults.unreachable_count || faults.full != w->faults.full) {
        w->gap_ms = 0;
    }
    w->epoch = epoch;
    w->faults = faults;
}

void health_run(struct health_watch *w) {
    struct roster *r = w->roster;
    if (!table_has_us(r)) {
        return;
    }
    overdue_run(r);
    lasting_save_if_due(r->lasting);
    follow_members(w);

    const uint64_t now_ms = clock_now_ms(r->params.clock);
    const uint64_t least_ms = MIN(MAX(members_count(r->members) * GAP_PER_MEMBER_MS, GAP_MIN_MS), GAP_MAX_MS);
    const uint64_t gap_ms = backoff_next_ms(w->gap_ms, least_ms, GAP_MAX_MS);
    if (w->is_polling || now_ms < w->round_ms + gap_ms) {
        return;
    }
    w->round_ms = now_ms;
    w->gap_ms = gap_ms;
    w->is_polling = true;
    check_rules(w);
    status_facts_gather_quietly(r, facts_gathered, w);
}

/* ---- interface --------------------------------------------------------------------------------------------------- */

struct health_summary roster_health(const struct roster *r) {
    const struct fact *verdict = &r->health->verdict;
    struct health_summary summary = {.state = (enum swarm_health)verdict->other};
    if (summary.state != VERDICT_OK) {
        memcpy(summary.problem, verdict->text, strcspn(verdict->text, "\n"));
        summary.lasted_ms = MAX(verdict->value, lasting_ms(r->lasting, LASTING_PROBLEM));
    }
    return summary;
}

void health_add_facts(const struct roster *r, struct facts *out) {
    if (r->health->lacks_rules) {
        facts_add(out, &(struct fact){.kind = FACT_LOST_RULES, .node = r->swarm.self});
    }
    if (r->health->has_verdict && roster_observes(r)) {
        struct fact verdict = r->health->verdict;
        verdict.node = r->swarm.self;
        verdict.value = roster_health(r).lasted_ms;
        facts_add(out, &verdict);
    }
}

struct health_watch *health_new(struct roster *r) {
    struct health_watch *w = calloc(1, sizeof(*w));
    if (w) {
        w->roster = r;
        w->round_ms = clock_now_ms(r->params.clock);
    }
    return w;
}
