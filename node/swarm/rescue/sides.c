/* Acts on the members that a rollback has left with another history: records the loss, keeps the smaller side passive,
 * and reports both. It also stores the evidence, which node/peers collects.
 *
 *   LOCAL "known spans"   -> a CBOR list of struct incarnation_span
 *         "other history" -> for each such member: its number (4), and that of the rolled-back member (4) */
#include "node/swarm/rescue/sides_internal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/groups/recovery/passive.h"
#include "node/peers/histories.h"
#include "node/swarm/rescue/loss_watch.h"
#include "node/swarm/rescue/side_choice_internal.h"

#define REVIEW_MS 500
#define RIVAL_SIZE 8
#define RIVALS_LISTED_MAX 8 /* in the facts of one node */

static const struct slice SPANS_KEY = {.bytes = (const uint8_t *)"known spans", .size = 11};
static const struct slice RIVALS_KEY = {.bytes = (const uint8_t *)"other history", .size = 13};

/* Returns the rolled-back member if `member` has another history, and otherwise 0. */
static uint32_t rollback_behind(const struct roster *r, const struct member *member) {
    return member->state == MEMBER_GONE ? 0 : peers_other_history(r->params.peers, member->node);
}

static uint32_t find_rolled_back(const struct roster *r) {
    uint32_t rolled_back = 0;
    for (size_t i = 0; rolled_back == 0 && i < members_count(r->members); i++) {
        rolled_back = rollback_behind(r, members_at(r->members, i));
    }
    return rolled_back;
}

/* ---- the rows ---- */

/* Without these rows, the next sessions bring back all that other members know. */
static int load_row(struct txn *txn, struct slice key, struct buf *out) {
    struct slice row;
    buf_clear(out);
    const int rc = txn_get(txn, TABLE_LOCAL, key, &row);
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        return 0;
    }
    TRY(rc);
    buf_append(out, row.bytes, row.size);
    return out->error;
}

int sides_load(struct txn *txn, struct roster *r) {
    TRY(load_row(txn, SPANS_KEY, &r->sides.loaded.spans));
    return load_row(txn, RIVALS_KEY, &r->sides.loaded.rivals);
}

static void rows_init(struct sides_rows *rows) {
    buf_init(&rows->spans, PEER_SPANS_BYTES_MAX);
    buf_init(&rows->rivals, (size_t)MEMBERS_MAX * RIVAL_SIZE);
}

static void rows_release(struct sides_rows *rows) {
    buf_release(&rows->spans);
    buf_release(&rows->rivals);
}

int sides_hand_over(struct roster *r) {
    const struct buf *spans = &r->sides.loaded.spans, *rivals = &r->sides.loaded.rivals;
    if (spans->size > 0 && peers_decode_spans(r->params.peers, spans->bytes, spans->size) != 0) {
        return ERR_CORRUPT;
    }
    for (size_t at = 0; at + RIVAL_SIZE <= rivals->size; at += RIVAL_SIZE) {
        peers_set_other_history(r->params.peers, get_u32(rivals->bytes + at), get_u32(rivals->bytes + at + 4));
    }
    rows_release(&r->sides.loaded);
    return 0;
}

struct sides_save {
    struct disk_op op;
    struct roster *roster;
    struct sides_rows rows;
};

static int save_run(struct txn *txn, struct disk_op *op) {
    const struct sides_save *s = CONTAINER(op, struct sides_save, op);
    TRY(txn_put(txn, TABLE_LOCAL, SPANS_KEY, (struct slice){s->rows.spans.bytes, s->rows.spans.size}));
    if (s->rows.rivals.size > 0) {
        return txn_put(txn, TABLE_LOCAL, RIVALS_KEY, (struct slice){s->rows.rivals.bytes, s->rows.rivals.size});
    }
    const int rc = txn_del(txn, TABLE_LOCAL, RIVALS_KEY);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static void save_changes(struct roster *r);

static void rows_durable(struct disk_op *op, int status) {
    struct sides_save *s = CONTAINER(op, struct sides_save, op);
    struct roster *r = s->roster;
    rows_release(&s->rows);
    free(s);
    if (r->state != ROSTER_STOPPED) {
        CHECK(status == 0);
        r->sides.running_saves--;
        save_changes(r);
    }
}

static void encode_rivals(const struct roster *r, struct buf *out) {
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        const uint32_t rolled_back = rollback_behind(r, member);
        uint8_t record[RIVAL_SIZE];
        if (rolled_back != 0) {
            put_u32(record, member->node);
            put_u32(record + 4, rolled_back);
            buf_append(out, record, sizeof(record));
        }
    }
}

/* A member can report spans at any rate, so changes wait for the running write (I13). The node's own mark does not,
 * because it must reach the journal's disk before the first unwitnessed entry. */
static void save_changes(struct roster *r) {
    const bool has_mark = peers_acts_unwitnessed(r->params.peers);
    const bool must_wait = r->sides.running_saves > 0 && has_mark == r->sides.has_saved_mark;
    if (!r->sides.has_changed || must_wait) {
        return;
    }
    struct sides_save *s = malloc(sizeof(*s));
    CHECK(s);
    *s = (struct sides_save){.op = {.run = save_run, .done = rows_durable}, .roster = r};
    rows_init(&s->rows);
    peers_encode_spans(r->params.peers, &s->rows.spans);
    encode_rivals(r, &s->rows.rivals);
    CHECK(!s->rows.spans.error && !s->rows.rivals.error);
    r->sides.has_changed = false;
    r->sides.has_saved_mark = has_mark;
    r->sides.running_saves++;
    disk_write(r->params.disk, DISK_LOG, &s->op);
}

/* ---- choosing a side ---- */

static void side_add(struct history_side *side, uint32_t node, struct side_size size, uint32_t rolled_back) {
    if (side->lowest_node == 0) {
        side->lowest_node = node;
    }
    side->nodes = MAX(size.nodes, side->nodes);
    side->steady_nodes = MAX(size.steady_nodes, side->steady_nodes);
    side->has_old_copy |= node == rolled_back;
}

/* Each side counts its own running nodes, because their tables differ. So the two never refer the operator to each
 * other. */
static bool gives_way(const struct roster *r, uint32_t rolled_back) {
    const struct peers *peers = r->params.peers;
    const struct side_size own_size = peers_own_side(peers);
    struct history_side own = {0}, other = {0};
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        if (rollback_behind(r, member) != 0) {
            const struct side_size *reported = peers_rival_side(peers, member->node);
            if (reported) {
                side_add(&other, member->node, *reported, rolled_back);
            }
        } else if (member->state != MEMBER_GONE && peers_alive(peers, member->node)) {
            side_add(&own, member->node, own_size, rolled_back);
        }
    }
    return side_gives_way(&own, &other);
}

/* A side without a steady node should not replace one that is only stopped. That is advice, because it may be lost. */
static bool should_end(const struct roster *r, uint32_t rolled_back) {
    bool has_steady_rival = false;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *member = members_at(r->members, i);
        has_steady_rival |= rollback_behind(r, member) != 0 && member->role == MEMBER_STEADY;
    }
    const bool is_helpless = has_steady_rival && peers_own_side(r->params.peers).steady_nodes == 0;
    return is_helpless || gives_way(r, rolled_back);
}

static void review_fire(struct timer *timer) {
    struct roster *r = CONTAINER(timer, struct roster, sides.timer);
    const uint32_t rolled_back = find_rolled_back(r);
    const bool stands_still = rolled_back != 0 && gives_way(r, rolled_back);
    if (stands_still != r->sides.stands_still) {
        r->sides.stands_still = stands_still;
        groups_stand_still(r->params.groups, stands_still);
        log_event(r->params.log, LOG_IDENTITY, NULL, "%s; see 'shoal status'",
                  stands_still ? "the replicas of this node are passive while the other history runs"
                               : "the replicas of this node no longer wait for the other history");
    }
    if (rolled_back != 0) {
        timer_start(r->params.timers, timer, clock_now_ms(r->params.clock) + REVIEW_MS);
    }
}

/* The other side may have names or references in any arc. The record is repeated at each start, because the side that
 * continues may have no quorum until an operator acts. */
static void begin_watch(struct roster *r) {
    for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(r->params.groups); group++) {
        loss_watch_record(r, group, LOSS_BY_ROLLBACK);
    }
    timer_start(r->params.timers, &r->sides.timer, clock_now_ms(r->params.clock));
}

void sides_init(struct roster *r) {
    r->sides.timer.fire = review_fire;
    rows_init(&r->sides.loaded);
}

void sides_start(struct roster *r) {
    if (find_rolled_back(r) != 0) {
        begin_watch(r);
    }
}

void sides_release(struct roster *r) {
    timer_stop(r->params.timers, &r->sides.timer);
    rows_release(&r->sides.loaded);
}

void roster_histories_changed(struct roster *r, uint32_t new_rival) {
    if (r->state == ROSTER_STOPPED) {
        return;
    }
    if (new_rival != 0 || peers_has_feature(r->params.peers, FEATURE_SPANS)) {
        r->sides.has_changed = true;
        save_changes(r);
    }
    if (new_rival == 0) {
        return;
    }
    log_event(r->params.log, LOG_IDENTITY, LOG_FIELDS({"node", new_rival}),
              "node %" PRIu32 " has another history than this node, because node %" PRIu32
              " has served from an old copy. Keep all data directories, and follow 'shoal status'",
              new_rival, peers_other_history(r->params.peers, new_rival));
    if (r->state == ROSTER_RUNNING) {
        begin_watch(r);
    }
}

void roster_outsider_met(struct roster *r) {
    if (r->state != ROSTER_RUNNING) {
        return;
    }
    log_event(r->params.log, LOG_IDENTITY, NULL,
              "a node that is not a member has another history than this node, because a node has served from an old "
              "copy. Keep all data directories, and follow 'shoal status'");
    begin_watch(r);
}

/* ---- reporting ---- */

/* The histories differ where the old copy has voted. If this side has replaced it everywhere, any arc may differ. */
static struct node_list list_forked_arcs(const struct roster *r, uint32_t rolled_back) {
    const struct groups *g = r->params.groups;
    struct node_list voted = {0}, all = {0};
    for (uint32_t arc = 0; arc < groups_count(g) - 1; arc++) {
        node_list_append(&all, arc);
        if (route_has_node(groups_route(g, arc + 1), rolled_back)) {
            node_list_append(&voted, arc);
        }
    }
    return voted.count > 0 ? voted : all;
}

static void add_outsider(const struct roster *r, struct facts *out) {
    const struct outsider *outsider = peers_outsider(r->params.peers);
    if (!outsider) {
        return;
    }
    struct fact fact = {
        .kind = FACT_OUTSIDER, .node = r->swarm.self, .value = outsider->rolled_back, .other = outsider->node};
    fact_set_text(&fact, outsider->addr);
    facts_add(out, &fact);
}

void sides_add_facts(const struct roster *r, struct facts *out) {
    add_outsider(r, out);
    const uint32_t rolled_back = find_rolled_back(r);
    if (rolled_back == 0 || r->state != ROSTER_RUNNING) {
        return;
    }
    const struct node_list arcs = list_forked_arcs(r, rolled_back);
    struct fact fact = {
        .kind = FACT_FORKED_ARCS, .node = r->swarm.self, .value = arcs.count, .other = should_end(r, rolled_back)};
    char text[PHRASE_SIZE] = "";
    phrase_numbers(text, "arc", arcs);
    fact_set_text(&fact, text);
    facts_add(out, &fact);

    for (size_t i = 0, listed = 0; i < members_count(r->members) && listed < RIVALS_LISTED_MAX; i++) {
        const struct member *member = members_at(r->members, i);
        fact = (struct fact){.kind = FACT_OTHER_HISTORY,
                             .node = r->swarm.self,
                             .value = rollback_behind(r, member),
                             .other = member->node};
        if (fact.value != 0) {
            facts_add(out, &fact);
            listed++;
        }
    }
}
