/*
 * A member's response to an empty node that has the swarm secret:
 *
 *   dial the node's address ──the same node responds──▶ remove the member that had it ──▶ create a ticket
 *
 * A node that is not in its list of peers only gets the ticket: its address may have been any member's before.
 */
#include <stdio.h>
#include <string.h>

#include "node/runtime/enrol_internal.h"

#define ENROL_TICKET_MS 120000 /* long enough to try all hosts of the ticket */

static void ticket_created(void *ctx, int status, const char *ticket) {
    char why[CLIENT_MESSAGE_MAX];
    if (status == 0) {
        enrol_respond(ctx, ENROL_TICKET, ticket);
        return;
    }
    (void)snprintf(why, sizeof(why), "it cannot create a ticket: %s", err_text(status));
    enrol_respond(ctx, ENROL_WAIT, why);
}

static void address_vacated(void *ctx, int status, const char *message) {
    struct enrol_link *link = ctx;
    const struct node *n = link->links->node;
    const uint8_t no_client[ACCESS_KEY_SIZE] = {0};
    const struct invitation invitation = {.lasts_ms = ENROL_TICKET_MS, .uses = 1, .creator = no_client};
    if (status != 0 || n->state != NODE_RUNNING) {
        enrol_respond(link, ENROL_WAIT, message);
    } else {
        roster_invite(n->roster, &invitation, ticket_created, link);
    }
}

/* The claim alone must remove no member (I10): a node with a copied configuration would evict one that restarts. */
static void address_identified(void *ctx, int status, const struct enrol_response *response) {
    struct enrol_link *link = ctx;
    char why[CLIENT_MESSAGE_MAX];
    if (status == 0 && memcmp(response->id, link->request.id, sizeof(response->id)) == 0) {
        roster_vacate(link->links->node->roster, link->request.from, link->request.id, address_vacated, link);
        return;
    }
    if (status == 0 || status == ERR_AUTH) {
        (void)snprintf(why, sizeof(why), "it finds another node at this node's address %s", link->request.from);
    } else {
        (void)snprintf(why, sizeof(why), "it cannot connect to this node's address %s", link->request.from);
    }
    enrol_respond(link, ENROL_WAIT, why);
}

void enrol_admit(struct enrol_link *link) {
    struct enrol_request identify = {.step = ENROL_IDENTIFY};
    if (link->request.from[0] == '\0') {
        address_vacated(link, 0, "");
        return;
    }
    memcpy(identify.to, link->request.from, sizeof(identify.to));
    int rc = enrol_call(link->links, &identify, address_identified, link);
    if (rc != 0) {
        address_identified(link, rc, NULL);
    }
}
