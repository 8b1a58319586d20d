/* Operations on the swarm: status, membership and tickets. */
#include <stdio.h>
#include <stdlib.h>

#include "crypto/errors.h"
#include "node/service/operation_internal.h"

#define MEMBER_ROW_MAX 448 /* an encoded client_member: three texts, a key, sixteen numbers, and their heads */
#define STATUS_HEAD_MAX (144 + DAMAGE_KINDS_COUNT * 2 * 9 + (PLACEMENT_REPLICAS_MAX + 1) * 5)

_Static_assert(STATUS_HEAD_MAX + (size_t)SERVICE_MEMBERS_MAX * MEMBER_ROW_MAX <= FRAME_MAX, "a status fits a frame");
_Static_assert(MEMBER_ROW_MAX >= MEMBER_ADDR_SIZE + MEMBER_ZONE_SIZE + MEMBER_NAME_SIZE + 32 + 15 * 9 + 3 + 10,
               "a row fits its bound");

static void status_begin(struct service_request *r, const struct client_message *question) {
    struct client_member *rows = calloc(SERVICE_MEMBERS_MAX, sizeof(*rows));
    struct client_message m;
    uint32_t count = 0;
    (void)question;
    int rc = rows ? roster_status(r->node->roster, &m, rows, SERVICE_MEMBERS_MAX, &count) : ERR_NOMEM;
    if (rc) {
        request_refuse(r, rc, rc == ERR_UNAVAILABLE ? "the node is still starting; retry in a moment" : err_text(rc));
    } else {
        request_reply_rows(r, &m, rows, count);
    }
    free(rows);
}

/* A monitor may not learn the names of files. */
static void facts_gathered(void *ctx, struct facts *facts) {
    const struct service_request *r = ctx;
    if (r->channel && access_is_monitor(&r->channel->principal->rights)) {
        facts_remove(facts, FACT_UNREADABLE_FILE);
        facts_remove(facts, FACT_LOST_FILE);
    }
    request_reply_rows(ctx, &(struct client_message){.kind = CLIENT_STATUS_DETAILS_REPLY}, facts->items, facts->count);
}

static void status_details_begin(struct service_request *r, const struct client_message *m) {
    (void)m;
    roster_facts(r->node->roster, facts_gathered, r);
}

static void vouch_begin(struct service_request *r, const struct client_message *m) {
    int rc = roster_vouch(r->node->roster);
    (void)m;
    if (rc == ERR_STALE) {
        request_refuse(r, ERR_REFUSED,
                       "this directory lacks writes that the node has acknowledged, so it must be rebuilt from other "
                       "nodes; start the nodes that are down, or see 'shoal help rescue' if they are lost");
    } else if (rc) {
        request_refuse(r, ERR_REFUSED,
                       "a member is in contact with another node that has this identity; stop one of the two");
    } else {
        request_result(r, &(struct files_result){0});
    }
}

static void peers_begin(struct service_request *r, const struct client_message *question) {
    struct client_peer *rows = calloc(CLIENT_LIST_MAX, sizeof(*rows));
    struct client_message m = {.kind = client_answer(question->kind)};
    uint32_t count = 0;
    if (!rows) {
        request_refuse(r, ERR_NOMEM, err_text(ERR_NOMEM));
        return;
    }
    roster_peers(r->node->roster, question->u.peers.after, rows, CLIENT_LIST_MAX, &count, &m.u.list.more);
    request_reply_rows(r, &m, rows, count);
    free(rows);
}

static void metrics_begin(struct service_request *r, const struct client_message *question) {
    struct client_message m = {.kind = CLIENT_TEXT};
    struct buf text;
    (void)question;
    buf_init(&text, CLIENT_TEXT_MAX);
    r->node->measure(r->node->ctx);
    metrics_write(r->node->metrics, &text);
    if (text.error) {
        request_refuse(r, text.error, err_text(text.error));
    } else {
        m.u.text = (struct client_text){.bytes = (const char *)text.bytes, .size = text.size};
        request_reply(r, &m);
    }
    buf_release(&text);
}

static void scrub_begin(struct service_request *r, const struct client_message *m) {
    int rc = chunks_scrub(r->node->chunks, m->u.scrub.now, m->u.scrub.rate_bytes);
    if (rc) {
        request_refuse(r, rc, "the node is still starting; retry in a moment");
    } else {
        request_result(r, &(struct files_result){0});
    }
}

static void invite_begin(struct service_request *r, const struct client_message *m) {
    if (m->u.invite.expires_ms == 0 || m->u.invite.uses == 0) {
        request_refuse(r, ERR_INVALID, "a ticket needs a lifetime above zero and at least one use");
    } else {
        const struct invitation invitation = {
            .lasts_ms = m->u.invite.expires_ms, .uses = m->u.invite.uses, .creator = r->channel->principal->id};
        roster_invite(r->node->roster, &invitation, request_reply_ticket, r);
    }
}

static void tickets_listed(void *ctx, int status, const struct client_ticket *tickets, uint32_t count, bool more) {
    if (status) {
        request_refuse_root(ctx, status);
    } else {
        const struct service_request *r = ctx;
        request_reply_rows(ctx,
                           &(struct client_message){.kind = client_answer(r->operation->asked), .u.list.more = more},
                           tickets, count);
    }
}

static void tickets_begin(struct service_request *r, const struct client_message *m) {
    roster_tickets(r->node->roster, m, tickets_listed, r);
}

static void changed(void *ctx, int status, const char *message) {
    struct files_result result = {.status = status};
    if (status && message[0] == '\0') {
        request_refuse_root(ctx, status);
        return;
    }
    (void)snprintf(result.message, sizeof(result.message), "%s", message);
    request_result(ctx, &result);
}

static void revoke_begin(struct service_request *r, const struct client_message *m) {
    roster_revoke(r->node->roster, m->u.tickets.id, changed, r);
}

static void member_begin(struct service_request *r, const struct client_message *m) {
    roster_change(r->node->roster, m, changed, r);
}

static void replicas_decided(void *ctx, int status, const char *message,
                             const struct client_replicas_forecast *forecast) {
    if (status) {
        changed(ctx, status, message);
    } else {
        request_reply(ctx, &(struct client_message){.kind = CLIENT_REPLICAS_REPLY, .u.forecast = *forecast});
    }
}

static void replicas_begin(struct service_request *r, const struct client_message *m) {
    if (request_needs(r, FEATURE_REPLICA_COUNT)) {
        roster_set_replicas(r->node->roster, m->u.replicas_set.count, m->u.replicas_set.dry_run, replicas_decided, r);
    }
}

static const struct operation operations[] = {
    {.asked = CLIENT_STATUS, .name = "status", .begin = status_begin},
    {.asked = CLIENT_STATUS_DETAILS, .name = "status_details", .begin = status_details_begin},
    {.asked = CLIENT_VOUCH, .name = "vouch", .begin = vouch_begin},
    {.asked = CLIENT_PEERS, .name = "peers", .begin = peers_begin},
    {.asked = CLIENT_PEER_PATHS, .name = "peers", .begin = peers_begin},
    {.asked = CLIENT_METRICS, .name = "metrics", .begin = metrics_begin},
    {.asked = CLIENT_SCRUB, .name = "scrub", .begin = scrub_begin},
    {.asked = CLIENT_INVITE, .name = "invite", .begin = invite_begin},
    {.asked = CLIENT_TICKETS, .name = "invite", .begin = tickets_begin},
    {.asked = CLIENT_INVITES, .name = "invite", .begin = tickets_begin},
    {.asked = CLIENT_REVOKE, .name = "invite", .begin = revoke_begin},
    {.asked = CLIENT_MEMBER, .name = "member", .begin = member_begin},
    {.asked = CLIENT_REPLICAS_SET, .name = "replicas", .begin = replicas_begin},
};
const struct family swarm_family = {operations, sizeof(operations) / sizeof(operations[0])};
