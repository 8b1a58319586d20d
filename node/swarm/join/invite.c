/* Creates, lists and revokes tickets for this node's clients. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/peers/own_address.h"
#include "node/swarm/internal.h"

#define INVITE_USES_MAX 10000
#define INVITE_LASTS_MAX_MS (366ull * 24 * 3600 * 1000)

struct ticket_call {
    struct waiter waiter;
    struct roster *roster;
    struct ticket ticket; /* the ticket being created or revoked */
    roster_invited_cb *made;
    roster_tickets_cb *listed;
    roster_changed_cb *revoked;
    void *ctx;
};

static void call_free(struct waiter *waiter) {
    struct ticket_call *c = (struct ticket_call *)waiter;
    LIST_REMOVE(waiter, link);
    ticket_release(&c->ticket);
    free(c);
}

static struct ticket_call *call_new(struct roster *r, void *ctx) {
    struct ticket_call *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->roster = r;
    c->ctx = ctx;
    c->waiter.free = call_free;
    LIST_INSERT_HEAD(&r->waiters, &c->waiter, link);
    return c;
}

static void log_ticket(const struct ticket_call *c, const char *action) {
    char id[HEX_SIZE(TICKET_ID_SIZE)];
    hex_encode(c->ticket.id, sizeof(c->ticket.id), id);
    log_event(c->roster->params.log, LOG_TICKET, NULL, "ticket %s was %s at this node", id, action);
}

/* ---- creating ---------------------------------------------------------------------------------------------------- */

static void ticket_made(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct ticket_call *c = ctx;
    char text[TICKET_TEXT_MAX];
    (void)config;
    (void)result;
    /*
     * The id is random and still private, so ERR_EXISTS means that an earlier attempt succeeded and its response was
     * lost.
     */
    if (status == 0 || status == ERR_EXISTS) {
        status = ticket_encode(&c->ticket, text, sizeof(text));
    }
    if (status == 0) {
        log_ticket(c, "created");
        c->made(c->ctx, 0, text);
    } else {
        c->made(c->ctx, status, "");
    }
    explicit_bzero(text, sizeof(text));
    call_free(&c->waiter);
}

static void add_host(struct ticket *ticket, const uint8_t id[32], const char *addr) {
    if (ticket->host_count < TICKET_HOSTS_MAX && strcmp(addr, MEMBER_ADDR_NONE) != 0) {
        struct ticket_host *host = &ticket->hosts[ticket->host_count++];
        memcpy(host->id, id, sizeof(host->id));
        memcpy(host->addr, addr, strlen(addr) + 1);
    }
}

/* The holder may reach only another network of this machine, such as its LAN or a VPN. One of these displaces a member.
 */
static void add_other_addresses(const struct roster *r, const char *listed, struct ticket *ticket) {
    const char *others[NET_ADDRESSES_MAX];
    const unsigned count = own_address_list_others(r->params.address, listed, others);
    if (count > 0) {
        ticket->host_count = MIN(ticket->host_count, TICKET_HOSTS_MAX - 1);
    }
    for (unsigned i = 0; i < count; i++) {
        add_host(ticket, r->own.id, others[i]);
    }
}

/* Lists this node and other reachable members. The random start spreads different tickets over different members. */
static void add_hosts(struct roster *r, struct ticket *ticket) {
    size_t count = members_count(r->members);
    size_t first = 0;
    if (count > 0) {
        first = random_u64(r->params.random) % count;
    }

    const struct member *own = members_find(r->members, r->swarm.self);
    const bool is_listed = !own || !member_behind_nat(own);
    if (is_listed) {
        add_host(ticket, r->own.id, r->own.addr);
    }
    for (size_t i = 0; i < count; i++) {
        const struct member *member = members_at(r->members, (first + i) % count);
        if (member->node != r->swarm.self && member->state == MEMBER_UP && peers_alive(r->params.peers, member->node)) {
            add_host(ticket, member->id, member->addr);
        }
    }
    if (is_listed) {
        add_other_addresses(r, r->own.addr, ticket);
    } else if (ticket->for_client) {
        add_other_addresses(r, MEMBER_ADDR_NONE, ticket); /* A new node would need a relay, and a client does not. */
    }
}

void roster_invite(struct roster *r, const struct invitation *invitation, roster_invited_cb *done, void *done_ctx) {
    struct command command = {.kind = COMMAND_TICKET_ADD};
    struct ticket_call *c = call_new(r, done_ctx);
    struct ticket *ticket = &c->ticket;
    bool sure = false;
    c->made = done;

    memcpy(ticket->swarm, r->swarm.settings.swarm, sizeof(ticket->swarm));
    random_fill(r->params.random, ticket->id, sizeof(ticket->id));
    random_fill(r->params.random, ticket->secret, sizeof(ticket->secret));
    ticket->for_client = invitation->grant != NULL;
    add_hosts(r, ticket);
    if (ticket->host_count == 0) {
        done(done_ctx, ERR_NOT_THERE, "");
        call_free(&c->waiter);
        return;
    }

    memcpy(command.u.ticket.id, ticket->id, sizeof(command.u.ticket.id));
    ticket_key(ticket->secret, command.u.ticket.key);
    command.u.ticket.by = r->swarm.self;
    command.u.ticket.lasts_ms = MIN(invitation->lasts_ms, INVITE_LASTS_MAX_MS);
    command.u.ticket.uses = MIN(invitation->uses, INVITE_USES_MAX);
    memcpy(command.u.ticket.creator, invitation->creator, sizeof(command.u.ticket.creator));
    if (invitation->grant) {
        command.u.ticket.for_client = true;
        command.u.ticket.grant = *invitation->grant;
    }

    /* The ticket shows its expiry in the agreed time, but the root group decides on it. */
    ticket->expires_ms = peers_wall_ms(r->params.peers, &sure) + command.u.ticket.lasts_ms;
    groups_command(r->params.groups, GROUPS_ROOT, &command, ROSTER_ROOT_MS, ticket_made, c);
}

/* ---- listing and revoking ---------------------------------------------------------------------------------------- */

/* Expired and used-up tickets stay in the table until the next one is created. They are returned with `over` set. */
static int read_tickets(struct roster *r, struct page_reader *page, struct client_ticket *rows, uint32_t *ret_count) {
    struct ticket_row row;
    bool sure = false;
    uint64_t now = peers_wall_ms(r->params.peers, &sure);
    int rc;
    *ret_count = 0;
    while ((rc = page_ticket_next(page, &row)) == 0 && *ret_count < CLIENT_LIST_MAX) {
        struct client_ticket *out = &rows[(*ret_count)++];
        uint64_t left = UINT64_MAX - row.value.made_ms;
        *out = (struct client_ticket){.by = row.value.by, .made_ms = row.value.made_ms, .uses = row.value.uses};
        const struct member *creator = members_find(r->members, row.value.by);
        if (creator) {
            memcpy(out->by_name, creator->name, sizeof(out->by_name));
        }
        memcpy(out->id, row.id, sizeof(out->id));
        out->for_client = row.value.for_client;
        out->grant = row.value.grant;
        out->expires_ms = row.value.made_ms + MIN(row.value.lasts_ms, left);
        out->over = out->uses == 0 || out->expires_ms <= now;
    }
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    return rc;
}

static void tickets_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct ticket_call *c = ctx;
    struct page_reader page = {0};
    struct client_ticket *rows = calloc(CLIENT_LIST_MAX, sizeof(*rows));
    uint32_t count = 0;
    (void)config;
    if (status != 0) {
        goto done;
    }
    if (!rows) {
        status = ERR_NOMEM;
        goto done;
    }
    status = page_open(result, size, &page);
    if (status != 0) {
        goto done;
    }
    status = read_tickets(c->roster, &page, rows, &count);
done:
    c->listed(c->ctx, status, rows, status == 0 ? count : 0, page.more);
    free(rows);
    call_free(&c->waiter);
}

void roster_tickets(struct roster *r, const struct client_message *message, roster_tickets_cb *done, void *done_ctx) {
    struct query query = {.kind = QUERY_TICKETS, .limit = CLIENT_LIST_MAX, .from_start = message->u.tickets.from_start};
    struct ticket_call *c = call_new(r, done_ctx);
    c->listed = done;
    memcpy(query.u.ticket, message->u.tickets.id, sizeof(query.u.ticket));
    groups_query(r->params.groups, GROUPS_ROOT, &query, ROSTER_ROOT_MS, tickets_read, c);
}

static void ticket_revoked(void *ctx, int status, const struct raft_config *config,
                           const struct command_result *result) {
    struct ticket_call *c = ctx;
    (void)config;
    (void)result;
    if (status == 0) {
        log_ticket(c, "revoked");
    }
    c->revoked(c->ctx, status,
               status == ERR_NOT_FOUND ? "invite: no ticket has this id; see 'shoal invite --list'" : "");
    call_free(&c->waiter);
}

void roster_revoke(struct roster *r, const uint8_t id[TICKET_ID_SIZE], roster_changed_cb *done, void *done_ctx) {
    struct command command = {.kind = COMMAND_TICKET_DEL};
    struct ticket_call *c = call_new(r, done_ctx);
    c->revoked = done;
    memcpy(c->ticket.id, id, sizeof(c->ticket.id));
    memcpy(command.u.ticket.id, id, sizeof(command.u.ticket.id));
    groups_command(r->params.groups, GROUPS_ROOT, &command, ROSTER_ROOT_MS, ticket_revoked, c);
}
