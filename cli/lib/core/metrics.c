/* Reads the metrics of one node page by page. */
#include "cli/lib/core/admin.h"

#define PAGES_MAX 64 /* including those that are read again */

struct client_metrics_op {
    struct client_op op;
    struct client_message request;
    struct client_op *call;
    uint32_t pages;
    uint32_t node; /* This and the next identify the process that sent the first page. */
    uint64_t started_ms;
    struct buf text;
};

static void request_from(struct client_metrics_op *m, uint32_t series) {
    if (series == CLIENT_METRICS_FIRST) {
        buf_clear(&m->text);
    }
    m->request.u.telemetry.series = series;
    const struct client_call_params params = {.request = &m->request, .verb = "metrics"};
    (void)client_op_replace(&m->op, &m->call, client_call(m->op.client, &m->op, &params));
}

static void finish(struct client_metrics_op *m) {
    buf_append(&m->text, "", 1);
    if (m->text.error) {
        client_op_fail_as(&m->op, NULL);
    } else {
        client_op_finish(&m->op);
    }
}

/* After a failover or a restart, the remaining pages would describe another process. */
static void take_page(struct client_metrics_op *m, const struct client_metrics_page *page) {
    if (++m->pages > PAGES_MAX) {
        client_op_fail_protocol(&m->op);
        return;
    }
    if (m->request.u.telemetry.series == CLIENT_METRICS_FIRST) {
        m->node = page->node;
        m->started_ms = page->started_ms;
    } else if (page->node != m->node || page->started_ms != m->started_ms) {
        request_from(m, CLIENT_METRICS_FIRST);
        return;
    }

    buf_append(&m->text, page->text.bytes, page->text.size);
    if (page->next == 0) {
        finish(m);
    } else {
        request_from(m, page->next);
    }
}

static void metrics_step(struct client_op *op) {
    struct client_metrics_op *m = (struct client_metrics_op *)op;
    const struct client_message *response;
    if (!m->call) {
        request_from(m, CLIENT_METRICS_FIRST);
        return;
    }

    const int rc = client_call_next(m->call, &response, NULL);
    if (rc < 0) {
        client_op_fail_as(op, m->call);
    } else if (rc == 0) {
        take_page(m, &response->u.metrics_page);
    }
}

static void metrics_release(struct client_op *op) {
    buf_release(&((struct client_metrics_op *)op)->text);
}

struct client_op *client_metrics(struct client *client, struct client_op *parent, enum client_kind kind,
                                 uint32_t node) {
    static const struct client_op_type type = {.step = metrics_step, .release = metrics_release};
    struct client_metrics_op *m = client_op_new(client, parent, &type, sizeof(*m));
    if (!m) {
        return NULL;
    }
    m->request = (struct client_message){.kind = kind, .u.telemetry.node = node};
    buf_init(&m->text, PAGES_MAX * (size_t)CLIENT_TEXT_MAX + 1);
    return &m->op;
}

const char *client_metrics_text(const struct client_op *op) {
    return (const char *)((const struct client_metrics_op *)op)->text.bytes;
}
