/* Exchanges the spans of incarnations at the start of each session, and ends the session if they show two histories. */
#include "node/peers/histories.h"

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

static void write_frame(const struct incarnation_span *spans, uint32_t count, struct buf *out) {
    struct buf list;
    buf_init(&list, PEER_SPANS_BYTES_MAX);
    schema_encode_list(&incarnation_span_schema, spans, count, &list);
    CHECK(!list.error);
    peer_spans_frame(&(const struct peer_spans){list.bytes, list.size}, out);
    buf_release(&list);
}

static void broadcast(struct peers *p, const struct incarnation_span *spans, uint32_t count) {
    struct buf frame;
    buf_init(&frame, PEER_BODY_MAX);
    write_frame(spans, count, &frame);
    CHECK(!frame.error);
    peers_broadcast(p, &frame);
    buf_release(&frame);
}

void histories_send(struct link *link) {
    struct peers *p = link->peers;
    if (p->spans.count > 0 || peers_has_feature(p, FEATURE_SPANS)) {
        histories_follow_marks(p);
        write_frame(p->spans.spans, p->spans.count, &link->out);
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
    broadcast(p, &own, 1);
}

/* ---- the nodes of another history -------------------------------------------------------------------------------- */

uint32_t peers_other_history(const struct peers *p, uint32_t node) {
    const struct known_incarnation *known = find_known(p, node);
    return known ? known->rolled_back : 0;
}

void peers_set_other_history(struct peers *p, uint32_t node, uint32_t rolled_back) {
    incarnation_of(p, node)->rolled_back = rolled_back;
}

bool peers_rival_runs(const struct peers *p, uint32_t node) {
    const struct known_incarnation *known = find_known(p, node);
    if (!known || known->rolled_back == 0 || known->rival_ms == 0) {
        return false;
    }
    return clock_now_ms(p->params.clock) < known->rival_ms + RIVAL_SILENT_MS;
}

static void close_lanes(struct link *const links[LANES]) {
    for (int lane = 0; lane < LANES; lane++) {
        if (links[lane]) {
            link_close(links[lane], NULL);
        }
    }
}

/* The next dial shows the conflict to the peer too. Any other open session may date from before its two ends chose
 * their sides, so those peers get the spans again. */
static void part_from(struct peer *peer, uint32_t rolled_back) {
    struct peers *p = peer->peers;
    struct known_incarnation *known = incarnation_of(p, peer->node);
    const bool is_new = known->rolled_back == 0;
    known->rolled_back = rolled_back;
    known->rival_ms = clock_now_ms(p->params.clock);
    peer->confirmed = false;
    close_lanes(peer->in);
    if (!is_new) {
        return;
    }
    close_lanes(peer->out);
    broadcast(p, p->spans.spans, p->spans.count);
    peer_suspected(peer);
    report_change(p, peer->node);
}

/* A node takes no report about itself. Its own spans describe its directory, which may be the old one. */
static void adopt(struct peer *peer, const struct span_list *reported) {
    struct peers *p = peer->peers;
    struct known_incarnation *known = incarnation_of(p, peer->node);
    bool has_changed = known->rolled_back != 0;
    known->rolled_back = 0;
    for (const struct incarnation_span *span = reported->spans; span < reported->spans + reported->count; span++) {
        if (span->node != p->self) {
            has_changed |= span_list_merge(&p->spans, span);
        }
    }
    if (has_changed) {
        report_change(p, 0);
    }
}

int histories_frame(struct link *link, const uint8_t *frame, size_t size) {
    struct peers *p = link->peers;
    struct peer *peer = peer_find(p, link->node);
    struct peer_spans message;
    struct span_list reported;
    if (peer_spans_decode(frame, size, &message) != 0 || decode_spans(message.list, message.size, &reported) != 0) {
        return ERR_PROTOCOL;
    }
    histories_follow_marks(p);
    for (uint32_t i = 0; i < reported.count; i++) {
        if (span_list_conflict(&p->spans, &reported.spans[i])) {
            part_from(peer, reported.spans[i].node);
            link_close(link, NULL);
            return ERR_CLOSED;
        }
    }
    adopt(peer, &reported);
    return 0;
}
