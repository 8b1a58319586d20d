/* Charges each request to its connection, or refuses it when a limit is reached (usage.h). */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/service/streams_internal.h"

#define OPERATOR_REQUESTS 4 /* a connection may have this many administrative requests beyond the node's limit */
/* Reads are refused later than uploads, so that abandoned uploads do not stop them. */
#define LEFTOVER_BYTES_MAX (2 * SERVICE_BODY_BYTES_MAX)

static int check(const struct connection *c, enum resource resource, size_t amount, char *why, size_t why_size) {
    const enum account_verdict verdict = account_check(&c->account, resource, amount);
    if (verdict != ACCOUNT_FITS) {
        account_explain(&c->account, resource, verdict, why, why_size);
        return ERR_BUSY;
    }
    return 0;
}

/* Any other request counts until it ends, so it leaves nothing behind. */
static int check_leftovers(const struct connection *c, const struct operation *op, char *why, size_t why_size) {
    const size_t bytes = clients_leftover_bytes(c->clients);
    size_t bytes_max = LEFTOVER_BYTES_MAX;
    if (op->input) {
        bytes_max = saturating_sub(SERVICE_BODY_BYTES_MAX, c->clients->usage.used[RESOURCE_BODY_BYTES]);
    }
    if (!op->abandon || bytes <= bytes_max) {
        return 0;
    }
    (void)snprintf(why, why_size,
                   "this node is overloaded, and still holds %zu bytes for requests that their clients have given up; "
                   "retry later with a longer timeout, or use another node",
                   bytes);
    return ERR_BUSY;
}

/* A watch never ends by itself, and so its connection keeps a slot. Some slots must remain for lease renewals. */
static int admit_watch(struct request_stream *s, char *why, size_t why_size) {
    struct connection *c = s->connection;
    struct principal *principal = c->params.principal;
    bool first = c->account.used[RESOURCE_WATCHES] == 0;
    if (first && c->params.watching_max > 0 && principal->watching >= c->params.watching_max) {
        (void)snprintf(why, why_size,
                       "this node would have %" PRIu32 " connections with watches, and the limit is %" PRIu32
                       "; use another node",
                       principal->watching + 1, c->params.watching_max);
        return ERR_BUSY;
    }
    TRY(check(c, RESOURCE_WATCHES, 1, why, why_size));

    if (first) {
        principal->watching++;
    }
    account_charge(&c->account, RESOURCE_WATCHES, &s->charges[RESOURCE_WATCHES], 1);
    return 0;
}

int stream_admit(struct channel *channel, const struct client_message *message, char *why, size_t why_size) {
    struct request_stream *s = CONTAINER(channel, struct request_stream, channel);
    struct connection *c = s->connection;
    const struct operation *op = service_operation(message->kind);
    if (multiplex_is_watch(message->kind)) {
        return admit_watch(s, why, why_size);
    }
    if (s->charges[RESOURCE_REQUESTS] > 0 || s->charges[RESOURCE_PINS] > 0) {
        return 0; /* it was admitted before it was deferred */
    }
    TRY(check_leftovers(c, op, why, why_size));
    if (channel->is_pin) {
        TRY(check(c, RESOURCE_PINS, 1, why, why_size));
        account_charge(&c->account, RESOURCE_PINS, &s->charges[RESOURCE_PINS], 1);
        return 0;
    }

    bool reserved = may_use_reserve(op, c->params.principal) &&
                    c->account.used[RESOURCE_REQUESTS] < OPERATOR_REQUESTS &&
                    account_check(&c->account, RESOURCE_REQUESTS, 1) != ACCOUNT_OVER_PRINCIPAL;
    if (!reserved) {
        TRY(check(c, RESOURCE_REQUESTS, 1, why, why_size));
    }
    size_t body = 0;
    if (op->input) {
        body = MULTIPLEX_INITIAL_CREDIT;
        TRY(check(c, RESOURCE_BODY_BYTES, body, why, why_size));
    }

    account_charge(&c->account, RESOURCE_REQUESTS, &s->charges[RESOURCE_REQUESTS], 1);
    account_charge(&c->account, RESOURCE_BODY_BYTES, &s->charges[RESOURCE_BODY_BYTES], body);
    return 0;
}

void stream_release_charges(struct request_stream *s) {
    struct connection *c = s->connection;
    if (s->charges[RESOURCE_WATCHES] > 0 && c->account.used[RESOURCE_WATCHES] == 1) {
        CHECK(c->params.principal->watching > 0);
        c->params.principal->watching--;
    }
    for (int resource = 0; resource < RESOURCES; resource++) {
        account_charge(&c->account, (enum resource)resource, &s->charges[resource], 0);
    }
}
