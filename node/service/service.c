/* Who asks what, and may it: every question and every answer passes here. */
#include "node/service/service.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/service/operation_internal.h"

static const struct family *const families[] = {&files_family, &spaces_family, &commit_family, &swarm_family,
                                                &versions_family};

struct service {
    struct service_params params;
    struct clients clients;
    struct requests requests;
};

/* The other kinds are answers, and parts of streams. */
static const struct operation *find(enum client_kind asked) {
    for (size_t f = 0; f < sizeof(families) / sizeof(families[0]); f++) {
        for (size_t i = 0; i < families[f]->count; i++) {
            if (families[f]->operations[i].asked == asked) {
                return &families[f]->operations[i];
            }
        }
    }
    return NULL;
}

/* ---- questions -------------------------------------------------------------------------------------------------- */

static void begin(struct asker *a, const struct operation *op, const struct client_message *m) {
    struct service *s = a->service;
    bool displaced = a->crowded && !operation_is_keepers(op);
    struct service_request *r = NULL;
    int rc = (op->right & ~a->rights) != 0 ? ERR_AUTH : displaced ? ERR_BUSY : 0;
    rc = rc ? rc : request_new(&s->requests, &s->params, op, a, &r);
    a->streams = op->input != NULL;
    if (rc) {
        s->params.metrics->operations[op->asked][metric_result(rc)]++;
        asker_refuse(a, op->name, rc, err_text(rc));
        if (displaced) {
            a->events->cut_off(a); /* its place is for others */
        }
        return;
    }
    if (a->streams) {
        clients_enter(a);
    }
    op->begin(r, m);
}

int asker_says(struct asker *a, const struct client_message *m) {
    if (a->streams) {
        if (m->kind != CLIENT_DATA && m->kind != CLIENT_END) {
            return ERR_PROTOCOL;
        }
        a->streams = m->kind != CLIENT_END;
        if (!a->streams) {
            clients_leave(a);
        }
        if (a->request) {
            a->request->operation->input(a->request, m);
        }
        return 0;
    }
    if (a->skips_stream && (m->kind == CLIENT_DATA || m->kind == CLIENT_END)) {
        return 0;
    }
    a->skips_stream = m->kind == CLIENT_NOTHING && !a->request;
    if (a->skips_stream) {
        asker_refuse(a, "unknown request", ERR_VERSION,
                     "this node runs release " SHOAL_VERSION
                     ", which is older than the client; upgrade and restart the node");
        return 0;
    }
    const struct operation *op = a->request ? NULL : find(m->kind);
    if (!op) {
        return ERR_PROTOCOL;
    }
    begin(a, op, m);
    return 0;
}

void asker_heard(struct asker *a, size_t kept) {
    const struct service_request *r = a->request;
    clients_heard(a, kept + (a->streams && r ? r->operation->held(r) : 0));
}

void asker_init(struct asker *a, struct service *s, const struct asker_events *events, unsigned rights) {
    *a = (struct asker){.service = s, .events = events, .rights = rights, .clients = &s->clients};
    a->watches_max = SERVICE_WATCHES_OF(SERVICE_REQUESTS_MAX);
    clients_flow(a);
}

void asker_drained(struct asker *a) {
    if (a->request && a->request->operation->drained) {
        a->request->operation->drained(a->request);
    }
}

void asker_gone(struct asker *a) {
    struct service_request *r = a->request;
    clients_leave(a);
    a->request = NULL;
    if (r) {
        r->asker = NULL;
        if (r->operation->abandon) {
            r->operation->abandon(r);
            r->status = ERR_ABORTED;
            request_end(r);
        }
    }
}

/* What is left of its stream is thrown away, as of any put that failed. */
static void give_up(struct asker *a) {
    struct service_request *r = a->request;
    CHECK(r && r->operation->abandon);
    r->operation->abandon(r);
    request_refuse(r, ERR_TIMEOUT,
                   "timeout: the client sent no data for too long; nothing was stored, so retry the upload");
}

struct timers *service_timers(const struct service *s) {
    return s->params.timers;
}

void service_stored(void *service) {
    clients_serve(&((struct service *)service)->clients);
}

/* ---- life ------------------------------------------------------------------------------------------------------- */

static void name_operations(struct metrics *m) {
    _Static_assert(CLIENT_KINDS <= METRIC_OPERATIONS, "every request has its metrics");
    for (unsigned kind = 0; kind < CLIENT_KINDS; kind++) {
        bool asks = find((enum client_kind)kind) != NULL;
        m->operation_names[kind] = asks ? client_kind_name((enum client_kind)kind) : NULL;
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
    name_operations(params->metrics);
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
            free(r);
        }
        clients_release(&s->clients);
        free(s);
    }
}
