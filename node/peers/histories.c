/* Exchanges the spans of incarnations at the start of each session, and ends the session if they show two histories. */
#include "node/peers/histories.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/peers/internal.h"

#define RIVAL_SILENT_MS 10000 /* Both sides redial within PEERS_REDIAL_MAX_MS. */

struct known_incarnation *incarnation_of(struct peers *p, uint32_t node) {
    struct known_incarnation *known;
    HASH_FIND(hh, p->incarnations_known, &node, sizeof(node), known);
    if (!known) {
        known = calloc(1, sizeof(*known));
        CHECK(known); /* one per member, so bounded by MEMBERS_MAX */
        known->node = node;
        HASH_ADD(hh, p->incarnations_known, node, sizeof(known->node), known);
    }
    return known;
}

static const struct known_incarnation *find_known(const struct peers *p, uint32_t node) {
    const struct known_incarnation *known;
    HASH_FIND(hh, p->incarnations_known, &node, sizeof(node), known);
    return known;
}

static void report_change(const struct peers *p, uint32_t new_rival) {
    p->params.events.histories_changed(p->params.events.ctx, new_rival);
}

/* ---- the spans --------------------------------------------------------------------------------------------------- */

void histories_follow_marks(struct peers *p) {
    for (const struct known_incarnation *known = p->incarnations_known; known; known = known->hh.next) {
        (void)span_list_raise(&p->spans, known->node, &known->mark);
    }
    (void)span_list_raise(&p->spans, p->self, &(const struct incarnation_mark){p->claim.life, p->record});
    if (!(p->claim.flags & INCARNATION_CLEAN)) { /* A clean incarnation begins above the end of any other. */
        (void)span_list_raise(&p->spans, p->self, &p->claim.from);
    }
}

bool histories_refute(const struct peer *peer, const struct incarnation_claim *claim, struct incarnation_mark *out) {
    const struct incarnation_span *span = span_list_refute(&peer->peers->spans, peer->node, claim);
    if (!span || (claim->flags & INCARNATION_CLEAN)) {
        return false;
    }
    *out = (struct incarnation_mark){.life = span->life, .record = span->last};
    return true;
}

void peers_encode_spans(struct peers *p, struct buf *out) {
    histories_follow_marks(p);
    schema_encode_list(&incarnation_span_schema, p->spans.spans, p->spans.count, out);
}

static int decode_spans(const uint8_t *bytes, size_t size, struct span_list *out) {
    return schema_decode_list(&incarnation_span_schema, bytes, size, PEER_SPANS_MAX, out->spans, &out->count);
}

int peers_decode_spans(struct peers *p, const uint8_t *bytes, size_t size) {
    struct span_list stored;
    TRY(decode_spans(bytes, size, &stored));
    for (uint32_t i = 0; i < stored.count; i++) {
        (void)span_list_merge(&p->spans, &stored.spans[i]);
    }
    return 0;
}

struct side_size peers_own_side(const struct peers *p) {
    struct side_size side = {0};
    for (size_t i = 0; p->members && i < members_count(p->members); i++) {
        const struct member *member = members_at(p->members, i);
        const bool is_rival = peers_other_history(p, member->node) != 0;
        if (member->state != MEMBER_GONE && !is_rival && peers_alive(p, member->node)) {
            side.nodes++;
            side.steady_nodes += member->role == MEMBER_STEADY;
        }
    }
    return side;
}

static void write_frame(const struct peers *p, const struct incarnation_span *spans, uint32_t count, struct buf *out) {
    struct buf list;
    buf_init(&list, PEER_SPANS_BYTES_MAX);
    schema_encode_list(&incarnation_span_schema, spans, count, &list);
    CHECK(!list.error);
    peer_spans_frame(&(const struct peer_spans){list.bytes, list.size, peers_own_side(p)}, out);
    buf_release(&list);
}

static void broadcast(struct peers *p, const struct incarnation_span *span) {
    struct buf frame;
    buf_init(&frame, PEER_BODY_MAX);
    write_frame(p, span, 1, &frame);
    CHECK(!frame.error);
    peers_broadcast(p, &frame);
    buf_release(&frame);
}

void histories_send(struct link *link) {
    struct peers *p = link->peers;
    if (p->spans.count > 0 || peers_has_feature(p, FEATURE_SPANS)) {
        histories_follow_marks(p);
        write_frame(p, p->spans.spans, p->spans.count, &link->out);
    }
}

void peers_note_acting(struct peers *p, bool is_unwitnessed) {
    const bool is_known = p->acting == ACTING_UNWITNESSED || (p->acting == ACTING_WITNESSED && !is_unwitnessed);
    if (is_known || !peers_has_feature(p, FEATURE_SPANS)) {
        return;
    }
    const struct incarnation_span own = {.node = p->self,
                                         .life = p->claim.life,
                                         .first = p->claim.from.record,
                                         .last = p->record,
                                         .is_unwitnessed = is_unwitnessed};
    p->acting = is_unwitnessed ? ACTING_UNWITNESSED : ACTING_WITNESSED;
    (void)span_list_merge(&p->spans, &own);
    report_change(p, 0);
    broadcast(p, &own);
}

bool peers_acts_unwitnessed(const struct peers *p) {
    return p->acting == ACTING_UNWITNESSED;
}

/* ---- the nodes of another history -------------------------------------------------------------------------------- */

uint32_t peers_other_history(const struct peers *p, uint32_t node) {
    const struct known_incarnation *known = find_known(p, node);
    return known ? known->rolled_back : 0;
}

void peers_set_other_history(struct peers *p, uint32_t node, uint32_t rolled_back) {
    incarnation_of(p, node)->rolled_back = rolled_back;
}

const struct side_size *peers_rival_side(const struct peers *p, uint32_t node) {
    const struct known_incarnation *known = find_known(p, node);
    if (!known || known->rolled_back == 0 || known->rival_ms == 0) {
        return NULL;
    }
    return clock_now_ms(p->params.clock) < known->rival_ms + RIVAL_SILENT_MS ? &known->rival_side : NULL;
}

static void close_lanes(struct link *const links[LANES]) {
    for (int lane = 0; lane < LANES; lane++) {
        if (links[lane]) {
            link_close(links[lane], NULL);
        }
    }
}

static void part_from(struct peer *peer, uint32_t rolled_back, struct side_size side) {
    struct peers *p = peer->peers;
    struct known_incarnation *known = incarnation_of(p, peer->node);
    const bool is_new = known->rolled_back == 0;
    known->rolled_back = rolled_back;
    known->rival_ms = clock_now_ms(p->params.clock);
    known->rival_side = side;
    peer->confirmed = false;
    close_lanes(peer->in);
    if (!is_new) {
        return;
    }
    close_lanes(peer->out);
    peer_suspected(peer);
    report_change(p, peer->node);
}

/* Every conflict has an unwitnessed span. So a new one goes to all open sessions, which may date from before their ends
 * chose their sides. Returns whether the list has changed. */
static bool adopt_span(struct peers *p, const struct incarnation_span *span) {
    const bool had_mark = span_list_has_mark(&p->spans, span);
    const bool has_changed = span_list_merge(&p->spans, span);
    if (!had_mark && span_list_has_mark(&p->spans, span)) {
        broadcast(p, span);
    }
    return has_changed;
}

/* A node takes no report about itself. Its own spans describe its directory, which may be the old one. */
static void adopt(struct peer *peer, const struct span_list *reported) {
    struct peers *p = peer->peers;
    struct known_incarnation *known = incarnation_of(p, peer->node);
    bool has_changed = known->rolled_back != 0;
    known->rolled_back = 0;
    for (const struct incarnation_span *span = reported->spans; span < reported->spans + reported->count; span++) {
        if (span->node != p->self) {
            has_changed |= adopt_span(p, span);
        }
    }
    if (has_changed) {
        report_change(p, 0);
    }
}

static int decode_frame(const uint8_t *frame, size_t size, struct span_list *out, struct side_size *ret_side) {
    struct peer_spans message;
    TRY(peer_spans_decode(frame, size, &message));
    *ret_side = message.side;
    return decode_spans(message.list, message.size, out);
}

/* Returns the node whose rollback separates the reported history from this one, or 0. */
static uint32_t find_conflict(struct peers *p, const struct span_list *reported) {
    histories_follow_marks(p);
    for (uint32_t i = 0; i < reported->count; i++) {
        if (span_list_conflict(&p->spans, &reported->spans[i])) {
            return reported->spans[i].node;
        }
    }
    return 0;
}

/* The dialler may be behind NAT, so this is its only way to see the conflict. */
static void reply_with_spans(struct link *link) {
    if (!link->dialled) {
        histories_send(link);
        link_flush(link);
    }
}

int histories_frame(struct link *link, const uint8_t *frame, size_t size) {
    struct peer *peer = peer_find(link->peers, link->node);
    struct span_list reported;
    struct side_size side;
    if (decode_frame(frame, size, &reported, &side) != 0) {
        return ERR_PROTOCOL;
    }
    const uint32_t rolled_back = find_conflict(link->peers, &reported);
    if (rolled_back != 0) {
        reply_with_spans(link);
        part_from(peer, rolled_back, side);
        link_close(link, NULL);
        return ERR_CLOSED;
    }
    adopt(peer, &reported);
    return 0;
}

/* ---- nodes that are not members ---------------------------------------------------------------------------------- */

/* Only a node that has been a member knows the nonce of a span, so a stranger cannot invent a history. */
static uint32_t rollback_shown(struct peers *p, const uint8_t *frame, size_t size) {
    struct span_list reported;
    struct side_size side;
    if (decode_frame(frame, size, &reported, &side) != 0 || !span_list_overlaps(&p->spans, &reported)) {
        return 0;
    }
    return find_conflict(p, &reported);
}

bool histories_differ(struct peers *p, const uint8_t *frame, size_t size) {
    return rollback_shown(p, frame, size) != 0;
}

const struct outsider *peers_outsider(const struct peers *p) {
    if (p->outsider.rolled_back == 0 || clock_now_ms(p->params.clock) >= p->outsider_ms + RIVAL_SILENT_MS) {
        return NULL;
    }
    return &p->outsider;
}

bool histories_meet_outsider(struct link *link, const uint8_t *frame, size_t size) {
    struct peers *p = link->peers;
    const uint32_t rolled_back = rollback_shown(p, frame, size);
    if (rolled_back == 0) {
        return false;
    }
    const bool is_new = !peers_outsider(p);
    p->outsider = (struct outsider){.node = link->node, .rolled_back = rolled_back};
    snprintf(p->outsider.addr, sizeof(p->outsider.addr), "%s", net_peer_name(link->conn));
    p->outsider_ms = clock_now_ms(p->params.clock);
    if (is_new) {
        p->params.events.outsider_met(p->params.events.ctx);
    }
    return true;
}
