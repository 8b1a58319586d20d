/* Founding and joining with a swarm secret; see ENROLMENT.md. */
#ifndef SHOAL_ENROL_INTERNAL_H
#define SHOAL_ENROL_INTERNAL_H

#include "crypto/knock.h"
#include "crypto/session.h"
#include "node/runtime/internal.h"
#include "node/wire/enrol.h"

/* ---- enrol_link.c: one request and its response, between two holders of the secret ---- */

#define ENROL_FIRST_SIZE (KNOCK_SIZE + SESSION_FIRST_SIZE)

/* `response` is NULL unless the status is 0. ERR_AUTH: the other end closed the connection during the handshake. */
typedef void enrol_response_cb(void *ctx, int status, const struct enrol_response *response);

struct enrol_link {
    LIST_ENTRY(enrol_link) link;
    struct enrol_links *links;
    struct net_conn *conn; /* NULL once it has closed */
    struct session *session;
    struct timer timeout;
    uint8_t first[ENROL_FIRST_SIZE]; /* the knock and the first handshake message */
    size_t first_size;
    bool opened, closing;
    bool serving; /* the request awaits enrol_respond(), which keeps the link allocated */
    int status;
    struct enrol_request request;
    struct enrol_response response;
    enrol_response_cb *done; /* NULL for an accepted link */
    void *ctx;
};

struct enrol_links {
    struct node *node;
    struct identity shared; /* derived from the secret; both ends prove this key */
    uint8_t knock_key[KNOCK_KEY_SIZE];
    uint32_t accepted;
    LIST_HEAD(, enrol_link) all;
};

int enrol_links_init(struct enrol_links *links, struct node *n, const uint8_t secret[ENROL_SECRET_SIZE]);
void enrol_links_release(struct enrol_links *links);
/* Gives a new connection an owner, unless too many are open. */
void enrol_links_accept(struct enrol_links *links, struct net_conn *conn);
/* The same for a connection whose first bytes were already read. Returns false if it has not taken the connection. */
bool enrol_links_take(struct enrol_links *links, struct net_conn *conn, const uint8_t first[ENROL_FIRST_SIZE]);
/* Sends the request to request->to. If it returns 0, `done` is called once, later, unless the node stops. */
int enrol_call(struct enrol_links *links, const struct enrol_request *request, enrol_response_cb *done, void *ctx);
void enrol_respond(struct enrol_link *l, enum enrol_outcome outcome, const char *text);

/* ---- enrol_admit.c: a member's side ---- */

void enrol_admit(struct enrol_link *l);

/* ---- enrol.c: an empty node's side ---- */

int enrol_new(struct node *n, const struct enrol_config *config, struct enrol **ret_enrol);
void enrol_stop(struct enrol *e); /* accepts NULL, as does enrol_free */
void enrol_free(struct enrol *e);
struct enrol_links *enrol_links_of(struct enrol *e);
int enrol_load(struct txn *txn, struct enrol *e); /* runs on the journal's reader thread */
/* Starts looking for a swarm. It ends in a join, or in a founding, after which the node loads its disk again. */
void enrol_begin(struct enrol *e);
/* Handles the request of an accepted link, which leads to one enrol_respond(). */
void enrol_serve(struct enrol_link *l);
/* Lets a member look for the others at the listed addresses. */
void enrol_add_seeds(const struct enrol *e);

#endif
