/* The status of the swarm, the facts that explain it, and its arcs.
 *
 * A node that has no session with some members cannot report on them. It passes the request to a node of the root
 * group, as an OP_TELEMETRY, so that all nodes give the same response. If none is reachable, it polls all members
 * itself.
 */
#include <stdlib.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/service/operation_internal.h"
#include "node/swarm/status/health.h"

#define OBSERVER_TIMEOUT_MS 2500 /* includes the time for which the observer waits for the members' facts */
#define MEMBER_ROW_MAX 448       /* an encoded client_member: three texts, a key, sixteen numbers, and their heads */
#define STATUS_HEAD_MAX (144 + CORRUPTION_KINDS_COUNT * 2 * 9 + (PLACEMENT_REPLICAS_MAX + 1) * 5)

_Static_assert(STATUS_HEAD_MAX + (size_t)ROSTER_STATUS_ROWS_MAX * MEMBER_ROW_MAX <= PEER_BODY_MAX,
               "a status fits a frame");
_Static_assert(MEMBER_ROW_MAX >= MEMBER_ADDR_SIZE + MEMBER_ZONE_SIZE + MEMBER_NAME_SIZE + 32 + 15 * 9 + 3 + 10,
               "a row fits its bound");

/* A response with its rows, which the holder frees. */
struct status_response {
    struct client_message head;
    void *rows;
    uint32_t count;
};

struct status_work {
    struct client_message request;
    uint32_t observer; /* the node to which the request was passed, or 0 */
};

int telemetry_decode_frame(const uint8_t *frame, size_t size, struct client_message *out,
                           struct rows_reader *ret_rows) {
    if (size < FRAME_PREFIX_SIZE) {
        return ERR_PROTOCOL;
    }
    return client_decode(frame + FRAME_PREFIX_SIZE, size - FRAME_PREFIX_SIZE, out, ret_rows);
}

/* ---- this node's view -------------------------------------------------------------------------------------------- */

/* For a STATUS or an ARCS. */
static int describe(const struct service_params *node, const struct client_message *message,
                    struct status_response *out) {
    *out = (struct status_response){.head.kind = client_response_kind(message->kind)};
    if (message->kind == CLIENT_ARCS) {
        out->rows = calloc(TELEMETRY_ARCS_MAX, sizeof(struct arc_view));
        if (!out->rows) {
            return ERR_NOMEM;
        }
        return roster_arcs(node->roster, message->u.arcs.first, out->rows, &out->count, &out->head.u.list.more);
    }
    out->rows = calloc(ROSTER_STATUS_ROWS_MAX, sizeof(struct client_member));
    if (!out->rows) {
        return ERR_NOMEM;
    }
    return roster_status(node->roster, &out->head, out->rows, &out->count);
}

static void reply_to_peer(struct peers_call *call, const struct client_message *head, const void *rows,
                          uint32_t count) {
    struct buf out;
    buf_init(&out, PEER_BODY_MAX);
    client_encode_rows(head, rows, count, &out);
    peers_reply(call, out.error, out.bytes, out.error ? 0 : out.size);
    buf_release(&out);
}

static void facts_for_peer(void *ctx, struct facts *facts) {
    reply_to_peer(ctx, &(struct client_message){.kind = CLIENT_STATUS_DETAILS_REPLY}, facts->items, facts->count);
}

void status_serve_peer(const struct service_params *node, struct peers_call *call,
                       const struct client_message *message) {
    struct status_response response;
    if (message->kind == CLIENT_STATUS_DETAILS) {
        roster_facts(node->roster, facts_for_peer, call);
        return;
    }
    int rc = describe(node, message, &response);
    if (rc) {
        peers_reply(call, rc, NULL, 0);
    } else {
        reply_to_peer(call, &response.head, response.rows, response.count);
    }
    free(response.rows);
}

/* ---- responding to the client ------------------------------------------------------------------------------------ */

/* A monitor may not learn the names of files. */
static void reply_facts(struct service_request *r, struct facts *facts) {
    if (r->channel && access_is_monitor(&r->channel->principal->rights)) {
        facts_remove(facts, FACT_UNREADABLE_FILE);
        facts_remove(facts, FACT_LOST_FILE);
    }
    request_free_work(r);
    request_reply_rows(r, &(struct client_message){.kind = CLIENT_STATUS_DETAILS_REPLY}, facts->items, facts->count);
}

static void reply_locally(struct service_request *r) {
    struct status_response response;
    int rc = describe(r->node, &((const struct status_work *)r->work)->request, &response);
    request_free_work(r);
    if (rc == ERR_UNAVAILABLE) {
        request_refuse(r, rc, "the node is still starting; retry in a moment");
    } else if (rc) {
        request_refuse(r, rc, err_text(rc));
    } else {
        request_reply_rows(r, &response.head, response.rows, response.count);
    }
    free(response.rows);
}

/* A member's ping and routes precede its facts on a new session, so the poll also completes this node's view. */
static void members_polled(void *ctx, struct facts *facts) {
    struct service_request *r = ctx;
    if (r->operation->request_kind == CLIENT_STATUS_DETAILS) {
        reply_facts(r, facts);
    } else {
        reply_locally(r);
    }
}

static size_t row_size_of(enum client_kind kind) {
    switch (kind) {
    case CLIENT_STATUS_REPLY:
        return sizeof(struct client_member);
    case CLIENT_ARCS_REPLY:
        return sizeof(struct arc_view);
    default:
        return sizeof(struct fact);
    }
}

static int decode_response(enum client_kind kind, const uint8_t *frame, size_t size, struct status_response *out) {
    struct rows_reader reader = {0};
    int rc = telemetry_decode_frame(frame, size, &out->head, &reader);
    if (rc || out->head.kind != kind) {
        return ERR_PROTOCOL;
    }
    if (kind == CLIENT_STATUS_REPLY && reader.left > ROSTER_STATUS_ROWS_MAX) {
        return ERR_PROTOCOL;
    }

    const size_t row_size = row_size_of(kind);
    out->rows = calloc(reader.left + 1, row_size); /* the decoder limits the count */
    if (!out->rows) {
        return ERR_NOMEM;
    }
    for (; reader.left > 0; out->count++) {
        TRY(rows_next(&reader, (uint8_t *)out->rows + row_size * out->count));
    }
    return 0;
}

static void observer_responded(void *ctx, int status, const uint8_t *body, size_t size) {
    struct service_request *r = ctx;
    struct status_response response = {0};
    enum client_kind kind = client_response_kind(r->operation->request_kind);
    bool is_overloaded = (status == ERR_BUSY || status == ERR_TIMEOUT) &&
                         peers_alive(r->node->peers, ((const struct status_work *)r->work)->observer);
    if (is_overloaded) { /* I14: a poll from here would dial every member. */
        request_free_work(r);
        request_refuse(r, ERR_BUSY, "the node that gathers the status is overloaded; retry later");
        return;
    }

    if (status == 0) {
        status = decode_response(kind, body, size, &response);
    }
    if (status) {
        roster_facts(r->node->roster, members_polled, r);
    } else if (kind == CLIENT_STATUS_DETAILS_REPLY) {
        reply_facts(r, &(struct facts){.items = response.rows, .count = response.count, .capacity = response.count});
    } else {
        if (kind == CLIENT_STATUS_REPLY) {
            roster_status_set_local(r->node->roster, &response.head);
        }
        request_free_work(r);
        request_reply_rows(r, &response.head, response.rows, response.count);
    }
    free(response.rows);
}

static void status_begin(struct service_request *r, const struct client_message *message) {
    bool is_partial = peers_view_is_partial(r->node->peers);
    uint32_t observer = 0;
    if (is_partial) {
        observer = peers_best_observer(r->node->peers);
    }
    r->work = malloc(sizeof(struct status_work));
    if (!r->work) {
        request_refuse(r, ERR_NOMEM, err_text(ERR_NOMEM));
        return;
    }
    *(struct status_work *)r->work = (struct status_work){*message, observer};

    if (observer != 0) {
        struct buf frame;
        buf_init(&frame, PEER_BODY_MAX);
        client_encode(message, &frame);
        (void)peers_request(r->node->peers, observer, LANE_CONTROL, OP_TELEMETRY, &frame, OBSERVER_TIMEOUT_MS,
                            observer_responded, r);
        buf_release(&frame);
    } else if (is_partial || message->kind == CLIENT_STATUS_DETAILS) {
        roster_facts(r->node->roster, members_polled, r);
    } else {
        reply_locally(r);
    }
}

/* A client with prefixes may not read the status, but its files are at risk too. */
static void health_begin(struct service_request *r, const struct client_message *message) {
    const struct health_summary health = roster_health(r->node->roster);
    char warning[PHRASE_SIZE] = "";
    (void)message;
    if (health.lasted_ms >= HEALTH_LASTING_MS) {
        phrase_add(warning, "the swarm is %s", verdict_name(health.state));
        if (rights_have_prefixes(&r->channel->principal->rights)) {
            phrase_add(warning, "; its operator should run 'shoal status'");
        } else {
            phrase_add(warning, ": %s; 'shoal status' gives the remedy", health.problem);
        }
    }
    request_reply(r, &(struct client_message){.kind = CLIENT_RESULT, .u.result.message = client_text_of(warning)});
}

#define STATUS_OPERATION(kind, text) \
    OPERATION(kind, text, status_begin, ACCESS_READ, NAMES_SWARM), .rule.monitor = true, .release = request_free_work

static const struct operation operations[] = {
    {STATUS_OPERATION(CLIENT_STATUS, "status")},
    {STATUS_OPERATION(CLIENT_STATUS_DETAILS, "status_details")},
    {STATUS_OPERATION(CLIENT_ARCS, "arcs")},
    {OPERATION(CLIENT_HEALTH, "health", health_begin, ACCESS_READ, NAMES_NONE), .rule.monitor = true},
};
const struct family status_family = {operations, COUNT_OF(operations)};
