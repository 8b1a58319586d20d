/*
 * The inviter's side of a join: admits a joiner as a member.
 *
 *   read the ticket ──it exists, and the joiner has its secret──▶ dial the joiner ──its key responds──▶ propose
 *     ──committed──▶ read the table ──▶ respond with the table
 *
 * The ticket is read first, so that a forged request costs a round trip but no entry in the root group's log. The read
 * is linearizable, so that it finds a ticket that was just created. The command checks the ticket again, along with
 * everything else.
 *
 * The joiner is dialled because an unreachable one would use up its ticket and become a member that no peer can
 * contact. A joiner behind NAT gives no address, and is admitted without being dialled. Before FEATURE_RELAYS, only one
 * such member is allowed (nat.c).
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/swarm/nat_internal.h"

struct admission {
    struct waiter waiter;
    struct peers_probe probe;
    struct roster *roster;
    struct peers_call *call;
    struct command command;
    struct command_result result;
    uint32_t joiner_newest; /* protocol version */
};

/* The log limits the rate of these events and counts the rest, so that unauthenticated nodes cannot flood it. */
static void refused(const struct roster *r, int status) {
    if (status == ERR_VERSION) {
        log_event(r->params.log, LOG_JOIN_REFUSED, NULL,
                  "refused a join request: that node's program is older than the swarm's protocol version; install "
                  "release " SHOAL_VERSION " or later on it");
        return;
    }
    if (status == ERR_FULL) {
        log_event(r->params.log, LOG_JOIN_REFUSED, NULL, "refused a join request: %s", join_remedy(status));
        return;
    }
    log_event(r->params.log, LOG_JOIN_REFUSED, NULL,
              "refused a join request: %s; 'shoal invite --list' shows the valid tickets",
              status == ERR_EXISTS ? "another node already has the requested name" : err_text(status));
}

static void admission_free(struct waiter *w) {
    LIST_REMOVE(w, link);
    free(w);
}

static void admission_finish(struct admission *a, int status, const struct buf *body) {
    peers_reply(a->call, status, body ? body->bytes : NULL, body ? body->size : 0);
    admission_free(&a->waiter);
}

/* Responds with a table that includes the new member, so that it can dial its peers. */
static void admission_table(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                            size_t size) {
    struct admission *a = ctx;
    struct roster *r = a->roster;
    struct members *table = NULL;
    struct buf rows, body;
    (void)config;
    buf_init(&rows, PEER_BODY_MAX);
    buf_init(&body, PEER_BODY_MAX);
    int rc = status ? status : table_take_root(result, size, &table);
    if (!rc) {
        upgrade_read_root(r, result, size);
        members_delta_encode(table, r->swarm.settings.bits, r->swarm.settings.replicas, 0, &rows);
        struct join_reply reply = {.node = a->result.node,
                                   .bits = r->swarm.settings.bits,
                                   .replicas = r->swarm.settings.replicas,
                                   .epoch = members_epoch(table),
                                   .members = rows.bytes,
                                   .members_size = rows.size,
                                   .protocol_active = protocol_to_field(r->upgrade.own.active)};
        join_reply_encode(&reply, &body);
        rc = rows.error ? rows.error : body.error;
        gossip_from_root(r, table);
    }
    admission_finish(a, rc, rc ? NULL : &body);
    buf_release(&rows);
    buf_release(&body);
}

static void admission_response(void *ctx, int status, const struct raft_config *config,
                               const struct command_result *result) {
    struct admission *a = ctx;
    (void)config;
    a->result = *result;
    if (status == ERR_REFUSED && !members_find_id(a->roster->members, a->command.u.join.row.id)) {
        status = ERR_FULL; /* The root group reports a full table as it does a removed identity. */
    }
    bool omitted_version = a->command.u.join.protocol_newest == 0 && a->joiner_newest > PROTOCOL_BASE;
    if (status == ERR_VERSION && omitted_version) {
        /* The refusal proves that the swarm was upgraded meanwhile, so the command may carry the version. */
        a->command.u.join.protocol_newest = a->joiner_newest;
        groups_command(a->roster->params.groups, GROUPS_ROOT, &a->command, ROSTER_ROOT_MS, admission_response, a);
    } else if (status) {
        refused(a->roster, status);
        admission_finish(a, status, NULL);
    } else {
        char id[HEX_SIZE(TICKET_ID_SIZE)];
        hex_encode(a->command.u.join.ticket, TICKET_ID_SIZE, id);
        log_event(a->roster->params.log, LOG_TICKET, LOG_FIELDS({"node", result->node}),
                  "admitted node %" PRIu32 " with ticket %s", result->node, id);
        table_query_root(a->roster, admission_table, a);
    }
}

static void admission_met(struct peers_probe *probe, int status) {
    struct admission *a = CONTAINER(probe, struct admission, probe);
    struct roster *r = a->roster;
    if (status == 0 && r->state == ROSTER_RUNNING) {
        groups_command(r->params.groups, GROUPS_ROOT, &a->command, ROSTER_ROOT_MS, admission_response, a);
        return;
    }
    if (status) {
        log_event(r->params.log, LOG_JOIN_REFUSED, NULL,
                  "refused a join request: the new node is unreachable at its advertised address %s", probe->addr);
    }
    admission_finish(a, status ? status : ERR_UNAVAILABLE, NULL);
}

static void admission_reach(struct admission *a) {
    const struct roster *r = a->roster;
    const struct member *row = &a->command.u.join.row;
    if (!member_behind_nat(row)) {
        peers_probe(r->params.peers, &a->probe, row, admission_met);
    } else if (nat_conflict(r, row->id) == 0) {
        groups_command(r->params.groups, GROUPS_ROOT, &a->command, ROSTER_ROOT_MS, admission_response, a);
    } else {
        log_event(r->params.log, LOG_JOIN_REFUSED, NULL,
                  "refused a join request: the new node is behind NAT, and only one member may be until the swarm is "
                  "upgraded; see 'shoal upgrade'");
        admission_finish(a, ERR_NOT_THERE, NULL);
    }
}

static void admission_ticket(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                             size_t size) {
    struct admission *a = ctx;
    struct page_reader page;
    struct ticket_row row;
    (void)config;
    int rc = status ? status : page_open(result, size, &page);
    rc = rc ? rc : page_ticket_next(&page, &row);
    bool proved = rc == 0 && !row.value.for_client && memcmp(row.id, a->command.u.join.ticket, sizeof(row.id)) == 0 &&
                  ticket_proves(row.value.key, a->command.u.join.handshake, a->command.u.join.proof);
    if (proved && a->joiner_newest >= a->roster->upgrade.requiring) {
        admission_reach(a);
        return;
    }
    rc = proved ? ERR_VERSION : rc == 0 || rc == ERR_NOT_FOUND ? ERR_AUTH : rc;
    refused(a->roster, rc);
    admission_finish(a, rc, NULL);
}

void admit_serve(struct roster *r, struct peers_call *call, const uint8_t *body, size_t size) {
    struct join_request req;
    struct query q = {.kind = QUERY_TICKET};
    int rc = join_request_decode(body, size, &req);
    rc = rc == 0 && req.protocol_newest != 0 && r->upgrade.own.newest == PROTOCOL_BASE ? ERR_PROTOCOL : rc;
    rc = rc ? rc : memcmp(req.row.id, call->joiner_id, sizeof(req.row.id)) != 0 ? ERR_AUTH : 0;
    rc = rc ? rc : identity_dh_public(call->joiner_id, req.row.dh);
    struct admission *a = rc ? NULL : calloc(1, sizeof(*a));
    if (!a) {
        peers_reply(call, rc ? rc : ERR_NOMEM, NULL, 0);
        return;
    }
    a->roster = r;
    a->call = call;
    a->waiter.free = admission_free;
    LIST_INSERT_HEAD(&r->waiters, &a->waiter, link);
    a->command.kind = COMMAND_MEMBER_JOIN;
    memcpy(a->command.u.join.ticket, req.ticket, sizeof(req.ticket));
    memcpy(a->command.u.join.handshake, call->handshake, sizeof(a->command.u.join.handshake));
    memcpy(a->command.u.join.proof, req.proof, sizeof(req.proof));
    a->command.u.join.row = req.row;
    a->joiner_newest = req.protocol_newest > PROTOCOL_BASE ? req.protocol_newest : PROTOCOL_BASE;
    if (groups_has_feature(r->params.groups, FEATURE_VERSION_CHECKS)) {
        a->command.u.join.protocol_newest = protocol_to_field(a->joiner_newest);
    }
    memcpy(q.ticket, req.ticket, sizeof(q.ticket));
    groups_query(r->params.groups, GROUPS_ROOT, &q, ROSTER_ROOT_MS, admission_ticket, a);
}
