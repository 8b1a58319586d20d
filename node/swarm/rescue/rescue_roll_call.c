/* Collects the replicas of all members that are not lost, one page of groups at a time.
 *
 * The members report at different moments, so a group that is moving may seem stranded. The page is then collected
 * again, and only a group with identical reports counts as stranded. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/swarm/rescue/rescue_internal.h"

struct roll_call_group {
    struct survivor *survivors;
    uint32_t count;
    uint64_t checksum, first_checksum; /* of the reports in this round, and in the first */
};

struct roll_call_member {
    struct roll_call *roll_call;
    uint32_t node;
};

struct roll_call {
    struct waiter waiter;
    struct roster *roster;
    struct roll_call_params params;
    struct roll_call_result result;
    struct roll_call_group page[RESCUE_PAGE];
    uint32_t pending, member_count;
    struct roll_call_member members[];
};

bool rescue_is_lost(const struct rescue_query *query, uint32_t node) {
    for (uint32_t i = 0; i < query->lost_count; i++) {
        if (query->lost[i] == node) {
            return true;
        }
    }
    return false;
}

void rescue_send(struct roster *r, uint32_t node, enum peer_op op, const struct schema *schema, const void *request,
                 peers_reply_cb *cb, void *ctx) {
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    schema_encode(schema, request, &body);
    peers_request(r->params.peers, node, LANE_CONTROL, op, &body, RESCUE_REQUEST_MS, cb, ctx);
    buf_release(&body);
}

static void clear_page(struct roll_call *c) {
    for (struct roll_call_group *group = c->page; group < c->page + RESCUE_PAGE; group++) {
        free(group->survivors);
        *group = (struct roll_call_group){.first_checksum = group->checksum};
    }
}

static void roll_call_free(struct waiter *waiter) {
    struct roll_call *c = (struct roll_call *)waiter;
    clear_page(c);
    LIST_REMOVE(waiter, link);
    free(c);
}

static void finish(struct roll_call *c) {
    c->params.done(c->params.ctx, &c->result);
    roll_call_free(&c->waiter);
}

/* ---- reports ---- */

static int add_survivor(struct roll_call_group *group, const struct survivor *s) {
    const uint64_t fields[] = {s->node,        s->tombstone, s->id,        s->has_state,
                               s->is_changing, s->term,      s->last_term, s->last};
    struct digest digest;
    struct survivor *grown = realloc(group->survivors, (group->count + 1) * sizeof(*grown));
    if (!grown) {
        return ERR_NOMEM;
    }
    group->survivors = grown;
    group->survivors[group->count++] = *s;
    digest_of(fields, sizeof(fields), &digest);
    group->checksum ^= get_u64(digest.bytes);
    return 0;
}

static int add_survivors(struct roll_call *c, uint32_t node, struct space_bytes list, struct survivor *space) {
    const struct rescue_query *query = &c->params.query;
    uint32_t count, next = query->first;
    TRY(schema_decode_list(&survivor_schema, list.bytes, list.size, query->count, space, &count));
    for (struct survivor *s = space; s < space + count; s++) {
        if (s->group < next || s->group >= query->first + query->count) {
            return ERR_PROTOCOL;
        }
        next = s->group + 1;
        s->node = node;
        c->result.era = MAX(c->result.era, rescue_era_of(&s->config));
        TRY(add_survivor(&c->page[s->group - query->first], s));
    }
    return 0;
}

static int take_report(struct roll_call *c, uint32_t node, const uint8_t *body, size_t size) {
    struct rescue_report report;
    TRY(schema_decode(&rescue_report_schema, body, size, &report));
    if (report.reached != 0) {
        c->result.node = report.reached;
        return ERR_IN_USE;
    }
    if (report.epoch > members_epoch(c->roster->members)) {
        c->result.ahead = node;
    }
    c->result.era = MAX(c->result.era, report.era);
    struct survivor *space = calloc(c->params.query.count, sizeof(*space));
    if (!space) {
        return ERR_NOMEM;
    }
    const int rc = add_survivors(c, node, report.survivors, space);
    free(space);
    return rc;
}

/* ---- rounds ---- */

static void begin_round(struct roll_call *c, bool repeats);

static void begin_page(struct roll_call *c, uint32_t first) {
    struct rescue_query *query = &c->params.query;
    query->first = first;
    query->count = MIN(c->params.groups - first, RESCUE_PAGE);
    if (c->params.gives_orders) {
        query->ballot = random_u64(c->roster->params.random) | 1;
    }
    begin_round(c, false);
}

static struct group_survey survey_of(const struct roll_call *c, uint32_t i) {
    return rescue_survey(c->params.query.first + i, c->page[i].survivors, c->page[i].count);
}

static void end_round(struct roll_call *c) {
    const struct rescue_query *query = &c->params.query;
    for (uint32_t i = 0; i < query->count && !query->repeats; i++) {
        if (survey_of(c, i).fate == FATE_STRANDED) {
            begin_round(c, true);
            return;
        }
    }
    for (uint32_t i = 0; i < query->count; i++) {
        struct group_survey survey = survey_of(c, i);
        if (survey.fate == FATE_STRANDED && c->page[i].checksum != c->page[i].first_checksum) {
            survey.fate = FATE_UNDECIDED;
        }
        c->params.surveyed(c->params.ctx, &survey, query->ballot);
    }
    if (query->first + query->count < c->params.groups) {
        begin_page(c, query->first + query->count);
    } else {
        finish(c);
    }
}

static void report_received(void *ctx, int status, const uint8_t *body, size_t size) {
    const struct roll_call_member *member = ctx;
    struct roll_call *c = member->roll_call;
    if (c->result.status == 0) {
        c->result.node = member->node;
        c->result.status = status;
    }
    if (c->result.status == 0) {
        c->result.status = take_report(c, member->node, body, size);
    }
    CHECK(c->pending > 0);
    if (--c->pending > 0 || c->roster->state == ROSTER_STOPPED) {
        return;
    }
    if (c->result.status != 0) {
        finish(c);
    } else {
        end_round(c);
    }
}

static void begin_round(struct roll_call *c, bool repeats) {
    clear_page(c);
    c->params.query.repeats = repeats;
    c->pending = c->member_count;
    for (struct roll_call_member *member = c->members; member < c->members + c->member_count; member++) {
        rescue_send(c->roster, member->node, OP_RESCUE_CENSUS, &rescue_query_schema, &c->params.query, report_received,
                    member);
    }
}

void roll_call_take(struct roster *r, const struct roll_call_params *params) {
    const struct groups *g = r->params.groups;
    struct roll_call *c = calloc(1, sizeof(*c) + (members_count(r->members) + 1) * sizeof(c->members[0]));
    CHECK(c);
    c->waiter.free = roll_call_free;
    c->roster = r;
    c->params = *params;
    LIST_INSERT_HEAD(&r->waiters, &c->waiter, link);
    c->members[c->member_count++] = (struct roll_call_member){c, r->swarm.self};
    for (uint32_t node = groups_next_member(g, 0); node != 0; node = groups_next_member(g, node)) {
        if (node != r->swarm.self && !rescue_is_lost(&params->query, node)) {
            c->members[c->member_count++] = (struct roll_call_member){c, node};
        }
    }
    begin_page(c, GROUPS_ROOT);
}
