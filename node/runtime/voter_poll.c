/*
 * A witness tracks no missing chunks, so only the other voters know whether its originals are still needed (I23). They
 * announce missing chunks, with a delay, but list lost ones only on request. They are therefore queried in turn, and
 * several rounds in a row must find nothing.
 */
#include "node/groups/placement/slots.h"
#include "node/runtime/internal.h"

#define POLL_ROUNDS 6 /* of at least two seconds, which outlasts the delay */
#define POLL_TIMEOUT_MS 3000
#define POLL_REST_MS 5000

static void restart_poll(struct node *n) {
    n->voter_poll = (struct voter_poll){.rests_until_ms = clock_now_ms(n->params.clock) + POLL_REST_MS};
}

static bool lists_nothing(const uint8_t *body, size_t size) {
    struct client_message reply;
    struct rows_reader rows = {0};
    if (size < FRAME_PREFIX_SIZE ||
        client_decode(body + FRAME_PREFIX_SIZE, size - FRAME_PREFIX_SIZE, &reply, &rows) != 0) {
        return false;
    }
    return reply.kind == CLIENT_LOST_REPLY && rows.left == 0 && !reply.u.list.incomplete;
}

/* Such a node may not know yet which chunks it lacks. */
static bool is_surveying_damage(const struct node *n, uint32_t node) {
    const struct peer_ping *ping = peers_last_ping(n->peers, node);
    return ping && ping->damage_found > ping->damage_mended && ping->scrub.permille < SCRUBBED_WHOLE;
}

static void voter_responded(void *ctx, int status, const uint8_t *body, size_t size) {
    struct node *n = ctx;
    if (n->state != NODE_RUNNING) {
        return;
    }
    n->voter_poll.is_waiting = false;
    if (status != 0 || !lists_nothing(body, size) || is_surveying_damage(n, n->voter_poll.node)) {
        restart_poll(n);
    }
}

static void query_voter(struct node *n, uint32_t node) {
    struct buf frame;
    buf_init(&frame, PEER_BODY_MAX);
    client_encode(&(struct client_message){.kind = CLIENT_LOST, .u.telemetry.node = node}, &frame);
    n->voter_poll.is_waiting = true;
    (void)peers_request(n->peers, node, LANE_BULK, OP_TELEMETRY, &frame, POLL_TIMEOUT_MS, voter_responded, n);
    buf_release(&frame);
}

/* Lowers *next to the group's first other voter that this round has not queried. Returns false if chunks may be
 * missing. */
static bool survey_group(const struct node *n, uint32_t group, uint32_t *next) {
    struct groups_info info;
    groups_info(n->groups, group, &info);
    if (!info.here) {
        return true;
    }
    for (const struct raft_replica *row = info.config.replicas; row < info.config.replicas + info.config.count; row++) {
        const bool is_other_voter = (row->flags & RAFT_VOTER) && row->node != n->swarm.self;
        if (is_other_voter && row->node > n->voter_poll.node && row->node < *next) {
            *next = row->node;
        }
    }
    return info.recovered && !raft_config_joint(&info.config) && !groups_others_miss_chunks(n->groups, group);
}

bool voter_poll_step(struct node *n) {
    struct voter_poll *poll = &n->voter_poll;
    uint32_t next = UINT32_MAX;
    if (poll->is_waiting || clock_now_ms(n->params.clock) < poll->rests_until_ms) {
        return false;
    }
    for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(n->groups); group++) {
        if (!survey_group(n, group, &next)) {
            restart_poll(n);
            return false;
        }
    }
    if (next != UINT32_MAX) {
        poll->node = next;
        query_voter(n, next);
        return false;
    }

    const bool has_queried = poll->node != 0;
    poll->node = 0;
    poll->rounds = has_queried ? poll->rounds + 1 : 0;
    return poll->rounds >= POLL_ROUNDS;
}
