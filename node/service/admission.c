/* Charges each request to its connection, or refuses it when a limit is reached (usage.h). */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/service/streams_internal.h"

#define OPERATOR_REQUESTS 4 /* a connection may have this many administrative requests beyond the node's limit */

static int check(const struct connection *c, enum resource resource, size_t amount, char *why, size_t why_size) {
    const enum account_verdict verdict = account_check(&c->account, resource, amount);
    if (verdict != ACCOUNT_FITS) {
        account_explain(&c->account, resource, verdict, why, why_size);
        return ERR_BUSY;
    }
    return 0;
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
    if (c->multiplexed && op->input) {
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
