#include "node/service/clients_internal.h"

#include "node/base/container.h"

#define CLIENTS_SPARE (4 * CHUNK_STORED_MAX) /* lets uploads finish their chunks when the budget is exhausted */

static struct channel *channel_of(struct intake_source *s) {
    return CONTAINER(s, struct channel, source);
}

/*
 * A channel without a body is read in small pieces, so that many clients cannot fill the memory before their requests
 * are known.
 */
void clients_flow(struct channel *a) {
    bool taken = a->source.state != INTAKE_NONE;
    size_t most = taken ? intake_read_limit(&a->source) : a->streams ? SIZE_MAX : INTAKE_SMALL;
    if (a->most != most) {
        a->most = most;
        a->events->read(a, most);
    }
}

void clients_serve(struct clients *c) {
    struct intake_source *s;
    c->intake.passed_on = c->node->files ? files_storing(c->node->files) : 0;
    while ((s = intake_next(&c->intake)) != NULL) {
        clients_flow(channel_of(s));
    }
    c->node->metrics->clients_bytes = c->intake.held + c->intake.passed_on;
}

/* ---- the timer --------------------------------------------------------------------------------------------------- */

static void look_later(struct clients *c) {
    if (c->timer.slot == 0 && c->intake.count > 0) {
        timer_start(c->node->timers, &c->timer, clock_now_ms(c->node->clock) + INTAKE_TICK_MS);
    }
}

static void clients_fire(struct timer *t) {
    struct clients *c = CONTAINER(t, struct clients, timer);
    struct intake_source *s;
    intake_tick(&c->intake);
    while ((s = intake_unused(&c->intake)) != NULL) {
        clients_flow(channel_of(s));
    }
    clients_serve(c);
    while ((s = intake_overdue(&c->intake)) != NULL) {
        c->node->metrics->clients_given_up++;
        c->give_up(channel_of(s)); /* this removes it from the intake */
    }
    look_later(c);
}

/* ---- one channel ------------------------------------------------------------------------------------------------- */

void clients_enter(struct channel *a) {
    intake_enter(&a->clients->intake, &a->source);
    look_later(a->clients);
}

void clients_leave(struct channel *a) {
    intake_leave(&a->clients->intake, &a->source);
    clients_serve(a->clients);
    clients_flow(a);
}

void clients_received(struct channel *a, size_t held) {
    if (a->source.state != INTAKE_NONE) {
        intake_received(&a->clients->intake, &a->source, held);
        clients_serve(a->clients);
    }
    clients_flow(a);
}

void clients_pause(struct channel *a, bool rests) {
    intake_pause(&a->clients->intake, &a->source, rests);
    clients_serve(a->clients);
    clients_flow(a);
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

void clients_init(struct clients *c, const struct service_params *node, void (*give_up)(struct channel *a)) {
    *c = (struct clients){.node = node, .give_up = give_up, .timer = {.fire = clients_fire}};
    c->usage.limit[RESOURCE_REQUESTS] = SERVICE_REQUESTS_MAX - SERVICE_REQUESTS_KEPT;
    c->usage.limit[RESOURCE_WATCHES] = SERVICE_WATCHES_MAX;
    c->usage.limit[RESOURCE_BODY_BYTES] = SERVICE_BODY_BYTES_MAX;
    c->usage.limit[RESOURCE_UNSENT_BYTES] = SERVICE_UNSENT_BYTES_MAX;
    intake_init(&c->intake, node->tuning.intake_bytes, CLIENTS_SPARE, CHUNK_STORED_MAX);
}

void clients_release(struct clients *c) {
    timer_stop(c->node->timers, &c->timer);
}
