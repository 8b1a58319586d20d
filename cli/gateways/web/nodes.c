/* The routes that change the membership. */
#include <stdlib.h>

#include "cli/status/node_print.h"
#include "cli/gateways/web/parameters.h"
#include "crypto/check.h"
#include "dht/members.h"

#define MAINTENANCE_DEFAULT_MS ((uint64_t)3600 * 1000)

struct web_node_change {
    uint32_t node;
    bool dry_run, removes, force;
    const char *message; /* for a success */
    web_step *describe;  /* optional: sends the result of a safe dry run, from the status in `r->op` */
};

static void send_outcome(struct web_request *r, const char *message, bool safe) {
    const struct web_node_change *c = r->state;
    WEB_SEND(r, json_text("message", message), json_if(c->dry_run, json_bool("safe", safe)));
}

static void change_decided(struct web_request *r) {
    const struct web_node_change *c = r->state;
    const int rc = shoal_wait(r->op);
    if (c->dry_run && (rc == SHOAL_ERR_REFUSED || rc == SHOAL_ERR_NO_SPACE)) {
        send_outcome(r, shoal_op_error(r->op), false);
    } else if (rc == 0 && c->describe) {
        web_follow(r, shoal_status_get(r->shoal, true), c->describe);
    } else if (web_has_result(r, rc)) {
        send_outcome(r, c->message, true);
    }
}

static struct web_node_change *read_change(struct web_request *r) {
    struct web_node_change *c = web_new_state(r, sizeof(*c));
    c->node = (uint32_t)web_count(r, "node", 0, 1, UINT32_MAX);
    c->dry_run = web_flag(r, "dry_run");
    return c;
}

/* Returns NULL while the status is pending, or after sending an error. */
static const struct shoal_node *node_of_status(struct web_request *r, const struct shoal_swarm **ret_swarm) {
    const struct web_node_change *c = r->state;
    const int rc = shoal_status_result(r->op, ret_swarm);
    if (!web_has_result(r, rc)) {
        return NULL;
    }
    for (size_t i = 0; i < (*ret_swarm)->node_count; i++) {
        if ((*ret_swarm)->nodes[i]->number == c->node) {
            return (*ret_swarm)->nodes[i];
        }
    }
    web_fail(r, SHOAL_ERR_NOT_FOUND, "the swarm has no node %" PRIu32, c->node);
    return NULL;
}

/* For a step that has no check without the change. */
static void describe_harmless(struct web_request *r) {
    const struct shoal_swarm *swarm;
    if (node_of_status(r, &swarm)) {
        send_outcome(r, ((const struct web_node_change *)r->state)->message, true);
    }
}

void web_route_maintain(struct web_request *r) {
    struct web_node_change *c = read_change(r);
    const bool ends = web_flag(r, "end");
    uint64_t ms = 0;
    if (!ends) {
        ms = web_duration(r, "for", MAINTENANCE_DEFAULT_MS, SHOAL_MAINTENANCE_MAX_MS);
    }
    char span[FORMAT_DURATION_MAX];
    if (ends && web_text(r, "for", NULL)) {
        web_fail(r, SHOAL_ERR_INVALID, "give either 'for' or 'end'");
    }
    if (r->over) {
        return;
    }

    format_duration(ms, span);
    if (c->dry_run && ends) {
        c->message =
            http_arena_printf(&r->arena, "node %" PRIu32 " would leave maintenance, and lead arcs again", c->node);
        web_follow(r, shoal_status_get(r->shoal, false), describe_harmless);
    } else if (c->dry_run) {
        c->message = http_arena_printf(&r->arena,
                                       "node %" PRIu32 " may stop: every arc keeps a quorum. For %s, it would lead "
                                       "no arcs, and other nodes would not rebuild its replicas",
                                       c->node, span);
        web_follow(r, shoal_node_change(r->shoal, c->node, SHOAL_NODE_CHECK_STOP, NULL), change_decided);
    } else {
        if (ends) {
            c->message = http_arena_printf(&r->arena, "node %" PRIu32 " is not in maintenance", c->node);
        } else {
            c->message = http_arena_printf(&r->arena, "node %" PRIu32 " is in maintenance for %s", c->node, span);
        }
        web_follow(r,
                   shoal_node_change(r->shoal, c->node, SHOAL_NODE_SET,
                                     SHOAL_OPTIONS(shoal_node_options, .set_maintenance = true, .maintenance_ms = ms)),
                   change_decided);
    }
}

void web_route_set_role(struct web_request *r) {
    struct web_node_change *c = read_change(r);
    const char *name = web_text(r, "role", "");
    enum member_role role;
    if (r->over) {
        return;
    }
    if (member_role_parse(name, &role) != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "'role' must be steady, part-time or witness");
        return;
    }

    if (c->dry_run) {
        c->message = http_arena_printf(
            &r->arena,
            "node %" PRIu32
            " would have the role %s; that can move data, and change the failures that the swarm survives",
            c->node, name);
        web_follow(r, shoal_status_get(r->shoal, false), describe_harmless);
        return;
    }
    c->message = http_arena_printf(&r->arena, "node %" PRIu32 " has the role %s", c->node, name);
    web_follow(r, shoal_node_change(r->shoal, c->node, SHOAL_NODE_SET, SHOAL_OPTIONS(shoal_node_options, .role = name)),
               change_decided);
}

static void describe_departure(struct web_request *r) {
    const struct web_node_change *c = r->state;
    const struct shoal_swarm *swarm;
    const struct shoal_node *node = node_of_status(r, &swarm);
    char *text = NULL;
    size_t size = 0;
    if (!node) {
        return;
    }

    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    if (c->removes) {
        removal_print_forecast(out, swarm, node, c->force);
    } else {
        drain_print_forecast(out, swarm, node);
    }
    CHECK(fclose(out) == 0);
    if (!shoal_is_remote(r->service->shoal) && swarm->self == c->node) {
        JSON_PUT(&r->json, json_text("warning", "this dashboard uses that node, and stops working when it leaves; "
                                                "run 'shoal web' on another node first, and continue there"));
    }
    send_outcome(r, text, true);
    free(text);
}

void web_route_drain(struct web_request *r) {
    struct web_node_change *c = read_change(r);
    const bool cancels = web_flag(r, "cancel");
    if (r->over) {
        return;
    }

    const char *outcome = "is draining";
    if (cancels) {
        outcome = c->dry_run ? "would stay, and get its arcs back" : "stays";
    }
    c->message = http_arena_printf(&r->arena, "node %" PRIu32 " %s", c->node, outcome);
    if (c->dry_run && cancels) {
        web_follow(r, shoal_status_get(r->shoal, false), describe_harmless);
        return;
    }

    int action;
    if (cancels) {
        action = SHOAL_NODE_CANCEL_DRAIN;
    } else if (c->dry_run) {
        action = SHOAL_NODE_CHECK_DRAIN;
    } else {
        action = SHOAL_NODE_DRAIN;
    }
    c->describe = c->dry_run ? describe_departure : NULL;
    web_follow(r, shoal_node_change(r->shoal, c->node, action, NULL), change_decided);
}

void web_route_remove_node(struct web_request *r) {
    struct web_node_change *c = read_change(r);
    const bool force = web_flag(r, "force");
    if (r->over) {
        return;
    }

    if (c->dry_run) {
        c->removes = true;
        c->force = force;
        c->describe = describe_departure;
        web_follow(r, shoal_node_check_remove(r->shoal, c->node, force), change_decided);
    } else {
        c->message = http_arena_printf(&r->arena, "node %" PRIu32 " is no longer a member", c->node);
        web_follow(
            r,
            shoal_node_change(r->shoal, c->node, SHOAL_NODE_REMOVE, SHOAL_OPTIONS(shoal_node_options, .force = force)),
            change_decided);
    }
}
