/* Dispatches each client request to its operation, after the rights check and admission. */
#include "node/service/service.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/service/authorizer_internal.h"
#include "node/service/operation_internal.h"

static const struct family *const families[] = {&files_family,   &listing_family,   &spaces_family, &commit_family,
                                                &swarm_family,   &versions_family,  &access_family, &backup_family,
                                                &gateway_family, &telemetry_family, &status_family, &feed_family,
                                                &fs_family,      &bandwidth_family};

struct service {
    struct service_params params;
    struct clients clients;
    struct requests requests;
    struct authorizer authorizer; /* of the clients that connections act for */
    uint64_t channels;            /* opened so far */
};

const struct operation *service_operation(enum client_kind request_kind) {
    for (size_t f = 0; f < sizeof(families) / sizeof(families[0]); f++) {
        for (size_t i = 0; i < families[f]->count; i++) {
            if (families[f]->operations[i].request_kind == request_kind) {
                return &families[f]->operations[i];
            }
        }
    }
    return NULL;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void log_denial(const struct channel *a, const struct operation *op, const char *why) {
    log_event(a->service->params.log, LOG_CLIENT, NULL, "%s: %s: %.*s", a->caller, op->name, (int)strcspn(why, ";"),
              why);
}

static void begin(struct channel *a, const struct operation *op, const struct client_message *m) {
    struct service *s = a->service;
    bool displaced = a->crowded && !may_use_reserve(op, a->principal);
    struct service_request *r = NULL;
    char why[CLIENT_MESSAGE_MAX] = "";
    s->params.metrics->operation_names[op->request_kind] = client_kind_name(op->request_kind);
    int rc = rights_check(&a->principal->rights, &op->rule, m, why);
    if (rc) {
        log_denial(a, op, why);
    }
    rc = rc ? rc : displaced ? ERR_BUSY : 0;
    rc = rc ? rc : a->events->admit(a, m, why, sizeof(why));
    rc = rc ? rc : request_new(&s->requests, &s->params, op, a, &r);
    a->streams = op->input != NULL;
    if (rc) {
        s->params.metrics->operations[op->request_kind][metric_result(rc)]++;
        channel_refuse(a, op->name, rc, why[0] ? why : err_text(rc));
        if (displaced) {
            a->events->cut_off(a); /* free the reserved slot for an operator */
        }
        return;
    }
    if (a->streams) {
        clients_enter(a);
    }
    r->checks_body = rights_need_body(&a->principal->rights, &op->rule);
    r->may_change_space = m->kind == CLIENT_TRANSACT && rights_may_change_space(&a->principal->rights, m->u.space.name);
    r->audits_body = m->kind == CLIENT_TRANSACT && audit_covers_space(m->u.space.name);
    if (m->kind == CLIENT_TRANSACT) {
        job_requests_pool(m->u.space.name, r->pool);
    }
    r->checks_body = r->checks_body || r->audits_body || r->pool[0] != '\0';
    const bool lacks_key = a->has_no_key || client_misreads_encryption(&a->client, op, m);
    a->plain_only = lacks_key && groups_has_feature(s->params.groups, FEATURE_ENCRYPTION);
    audit_begin(r, m);
    if (!op->gated || request_needs(r, op->feature)) {
        op->begin(r, m);
    }
}

static int check_body(struct service_request *r, char why[CLIENT_MESSAGE_MAX]) {
    if (r->pool[0] != '\0' && !r->body.error) {
        job_requests_complete(&r->body);
    }
    if (r->body.error) {
        return r->body.error;
    }
    const struct space_bytes body = {r->body.bytes, r->body.size};
    TRY(rights_check_body(&r->channel->principal->rights, &r->operation->rule, r->may_change_space, body, why));
    const char *denial = job_requests_admit(r, r->pool, body);
    if (denial) {
        (void)snprintf(why, CLIENT_MESSAGE_MAX, "%s", denial);
        return ERR_DENIED;
    }
    return 0;
}

/* Holds the body back from the operation until it is complete and has passed the rights check. */
static void check_input(struct service_request *r, const struct client_message *m) {
    const struct operation *op = r->operation;
    char why[CLIENT_MESSAGE_MAX] = "the request is too large: the limit is 1 MiB";
    if (m->kind == CLIENT_DATA) {
        buf_append(&r->body, m->u.data.bytes, m->u.data.size);
        return;
    }
    const int rc = check_body(r, why);
    const struct space_bytes body = {r->body.bytes, r->body.size};
    if (rc == ERR_DENIED) {
        log_denial(r->channel, op, why);
    }
    if (rc) {
        op->abandon(r);
        request_refuse(r, rc, rc == ERR_NOMEM ? err_text(rc) : why);
        return;
    }
    if (r->audits_body) {
        audit_steps(r, body);
    }
    if (body.size > 0) {
        op->input(r, &(const struct client_message){.kind = CLIENT_DATA, .u.data = {body.bytes, body.size}});
    }
    buf_release(&r->body);
    op->input(r, m);
}

int channel_receive(struct channel *a, const struct client_message *m) {
    if (a->streams) {
        if (m->kind != CLIENT_DATA && m->kind != CLIENT_END) {
            return ERR_PROTOCOL;
        }
        a->service->params.metrics->client_received_bytes += m->kind == CLIENT_DATA ? m->u.data.size : 0;
        a->streams = m->kind != CLIENT_END;
        if (!a->streams) {
            clients_leave(a);
        }
        if (a->request) {
            (a->request->checks_body ? check_input : a->request->operation->input)(a->request, m);
        }
        return 0;
    }
    if (a->skips_stream && (m->kind == CLIENT_DATA || m->kind == CLIENT_END)) {
        return 0;
    }
    a->skips_stream = m->kind == CLIENT_NOTHING && !a->request;
    if (a->skips_stream) {
        channel_refuse(a, "unknown request", ERR_VERSION,
                       "this node runs release " SHOAL_VERSION
                       ", which is older than the client; upgrade and restart the node");
        return 0;
    }
    const struct operation *op = a->request ? NULL : service_operation(m->kind);
    if (!op) {
        return ERR_PROTOCOL;
    }
    begin(a, op, m);
    return 0;
}

void channel_read_done(struct channel *a, size_t kept) {
    const struct service_request *r = a->request;
    clients_received(a, kept + (a->streams && r ? r->body.size + r->operation->held(r) : 0));
}

void channel_init(struct channel *a, struct service *s, const struct channel_events *events,
                  struct principal *principal, const char *caller) {
    *a = (struct channel){.connection = ++s->channels,
                          .service = s,
                          .events = events,
                          .principal = principal,
                          .caller = caller,
                          .clients = &s->clients};
    clients_flow(a);
}

bool channel_pause(struct channel *c) {
    bool pauses = c->request && c->request->operation->pause;
    if (pauses) {
        c->request->operation->pause(c->request);
    }
    return pauses;
}

void channel_drained(struct channel *a) {
    if (a->request && a->request->operation->drained) {
        a->request->operation->drained(a->request);
    }
}

void channel_close(struct channel *a) {
    struct service_request *r = a->request;
    clients_leave(a);
    a->request = NULL;
    if (r) {
        r->channel = NULL;
        if (r->operation->abandon) {
            r->operation->abandon(r);
            r->status = ERR_ABORTED;
            request_end(r);
        }
    }
}

/* Aborts a stalled upload. The rest of its body is discarded, as after any failed put. */
static void give_up(struct channel *a) {
    struct service_request *r = a->request;
    CHECK(r && r->operation->abandon);
    r->operation->abandon(r);
    request_refuse(r, ERR_TIMEOUT,
                   "timeout: the client sent no data for too long; nothing was stored, so retry the upload");
}

const struct service_params *service_node(const struct service *s) {
    return &s->params;
}

struct authorizer *service_authorizer(struct service *s) {
    return &s->authorizer;
}

void service_stored(void *service) {
    clients_serve(&((struct service *)service)->clients);
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

/* Each named operation adds 4 KiB to a text of at most CLIENT_TEXT_MAX. Those on files and spaces are exported from the
 * start, so that rate() sees their first errors, and the administrative ones after their first request. */
static void register_operations(struct service_params *p) {
    _Static_assert(CLIENT_KINDS <= METRIC_OPERATIONS, "every request has its metrics");
    for (enum client_kind kind = 0; kind < CLIENT_KINDS; kind++) {
        const struct operation *op = service_operation(kind);
        CHECK(!op || op->rule.names != 0);
        p->serves_data[kind] = op && !operation_is_operational(op);
        p->metrics->operation_names[kind] = p->serves_data[kind] ? client_kind_name(kind) : NULL;
    }
}

int service_new(const struct service_params *params, struct service **ret_service) {
    struct service *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->params = *params;
    TAILQ_INIT(&s->requests.list);
    clients_init(&s->clients, &s->params, give_up);
    authorizer_init(&s->authorizer, &s->params);
    register_operations(&s->params);
    *ret_service = s;
    return 0;
}

void service_free(struct service *s) {
    if (s) {
        while (!TAILQ_EMPTY(&s->requests.list)) {
            struct service_request *r = TAILQ_FIRST(&s->requests.list);
            TAILQ_REMOVE(&s->requests.list, r, link);
            if (r->operation->release) {
                r->operation->release(r);
            }
            request_free(r);
        }
        authorizer_release(&s->authorizer);
        clients_release(&s->clients);
        free(s);
    }
}
