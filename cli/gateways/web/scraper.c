/* Collects the metrics of all nodes. Concurrent requests share one scrape. */
#include "cli/gateways/web/scraper.h"

#include <stdlib.h>

#include "cli/gateways/web/exposition.h"
#include "cli/gateways/web/request.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define FRESH_MS 1000
#define TIMEOUT_MS 4000
#define PARALLEL_MAX 16

struct web_scrape_slot {
    struct web_scraper *scraper;
    struct shoal_op *op;
    uint32_t node;
};

/* A result lives as long as a request is sending it. */
struct web_scrape {
    char *text;
    size_t size;
    uint64_t ended_at_ms;
    bool failed;
    size_t references;
};

struct web_scraper {
    struct shoal *shoal;
    struct web_waiters waiters;
    struct web_scrape *last; /* or NULL */
    /* The scrape in progress. */
    struct shoal_op *status;
    const struct shoal_swarm *swarm;
    struct web_exposition *exposition;
    struct web_scrape_slot slots[PARALLEL_MAX];
    size_t next, pending; /* the index of the next node, and the slots in use */
};

static void scrape_release(struct web_scrape *scrape) {
    if (!scrape) {
        return;
    }
    CHECK(scrape->references > 0);
    scrape->references--;
    if (scrape->references == 0) {
        free(scrape->text);
        free(scrape);
    }
}

static void end_scrape(struct web_scraper *s) {
    struct web_scrape *scrape = calloc(1, sizeof(*scrape));
    CHECK(scrape);
    *scrape = (struct web_scrape){.ended_at_ms = shoal_now_ms(), .failed = !s->exposition, .references = 1};
    FILE *out = open_memstream(&scrape->text, &scrape->size);
    CHECK(out);
    if (s->exposition) {
        web_exposition_print(s->exposition, s->swarm, out);
    }

    CHECK(fclose(out) == 0);
    scrape_release(s->last);
    s->last = scrape;
    web_exposition_free(s->exposition);
    shoal_op_free(s->status);
    s->exposition = NULL;
    s->status = NULL;
    web_wake_all(&s->waiters);
}

static shoal_callback metrics_arrived;

static void fill_slot(struct web_scrape_slot *slot) {
    struct web_scraper *s = slot->scraper;
    while (!slot->op && s->next < s->swarm->node_count) {
        const struct shoal_node *node = s->swarm->nodes[s->next++];
        if (node->reachable && node->state != SHOAL_NODE_GONE) {
            slot->node = node->number;
            slot->op = shoal_op_set_timeout(shoal_node_metrics(s->shoal, node->number), TIMEOUT_MS);
            if (shoal_op_notify(slot->op, metrics_arrived, slot)) {
                s->pending++;
            }
        }
    }
}

/* A node that does not respond has no samples in this scrape. */
static void metrics_arrived(struct shoal_op *op, void *ctx) {
    struct web_scrape_slot *slot = ctx;
    struct web_scraper *s = slot->scraper;
    const char *text;
    int rc = shoal_metrics_result(op, &text);
    if (rc == SHOAL_PENDING) {
        return;
    }

    if (rc == 0) {
        web_exposition_add(s->exposition, slot->node, text);
    }
    shoal_op_free(op);
    slot->op = NULL;
    s->pending--;
    fill_slot(slot);
    if (s->pending == 0) {
        end_scrape(s);
    }
}

static void status_arrived(struct shoal_op *op, void *ctx) {
    struct web_scraper *s = ctx;
    if (s->exposition) {
        return;
    }
    int rc = shoal_status_result(op, &s->swarm);
    if (rc == SHOAL_PENDING) {
        return;
    }

    s->next = 0;
    if (rc == 0) {
        s->exposition = web_exposition_new();
        for (size_t i = 0; i < PARALLEL_MAX; i++) {
            s->slots[i].scraper = s;
            fill_slot(&s->slots[i]);
        }
    }
    if (s->pending == 0) {
        end_scrape(s);
    }
}

/* ---- the route -------------------------------------------------------------------------------------------------- */

static ssize_t fill_metrics(struct web_request *r, uint8_t *out, size_t size) {
    const struct web_scrape *scrape = r->state;
    size = MIN(size, scrape->size - r->source_offset);
    memcpy(out, scrape->text + r->source_offset, size);
    r->source_offset += size;
    return (ssize_t)size;
}

static void metrics_sent(struct web_request *r) {
    scrape_release(r->state);
}

static void send_metrics(struct web_request *r) {
    struct web_scrape *scrape = r->service->scraper->last;
    if (scrape->failed) {
        web_fail(r, SHOAL_ERR_UNAVAILABLE, "no node is reachable");
        return;
    }
    scrape->references++;
    r->state = scrape;
    r->release = metrics_sent;
    r->source = fill_metrics;
    r->over = true;
    web_add_policy(r, WEB_POLICY_NOTHING, "no-store");
    http_add_header(r->http, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    http_respond_stream(r->http, 200, scrape->size);
}

void web_route_metrics(struct web_request *r) {
    struct web_scraper *s = r->service->scraper;
    web_scraper_sweep(s);
    if (s->last) {
        send_metrics(r);
        return;
    }
    if (!s->status) {
        s->status =
            shoal_op_notify(shoal_op_set_timeout(shoal_status_get(s->shoal, true), TIMEOUT_MS), status_arrived, s);
        CHECK(s->status);
    }
    web_wait(r, &s->waiters, send_metrics);
}

/* ---- lifetime ---------------------------------------------------------------------------------------------------- */

void web_scraper_sweep(struct web_scraper *s) {
    if (s->last && shoal_now_ms() >= s->last->ended_at_ms + FRESH_MS) {
        scrape_release(s->last);
        s->last = NULL;
    }
}

struct web_scraper *web_scraper_new(struct shoal *shoal) {
    struct web_scraper *scraper = calloc(1, sizeof(*scraper));
    CHECK(scraper);
    scraper->shoal = shoal;
    return scraper;
}

void web_scraper_free(struct web_scraper *s) {
    for (size_t i = 0; i < PARALLEL_MAX; i++) {
        shoal_op_free(s->slots[i].op);
    }
    web_exposition_free(s->exposition);
    shoal_op_free(s->status);
    scrape_release(s->last);
    free(s);
}
