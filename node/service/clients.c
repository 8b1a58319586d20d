/* Applies the decisions of the intake (intake.h) to the channels of all clients. */
#include "node/service/clients_internal.h"

#include "crypto/minmax.h"
#include "node/base/container.h"

#define FEW_UPLOADS 10                       /* many clients need the memory for their connections and requests */
#define CLIENTS_SPARE (4 * CHUNK_STORED_MAX) /* lets uploads finish their chunks when the budget is exhausted */

static struct channel *channel_of(struct intake_source *source) {
    return CONTAINER(source, struct channel, source);
}

size_t clients_leftover_bytes(const struct clients *c) {
    return *groups_leftover_bytes(c->node->groups);
}

/* A transaction that has taken turns is charged in full at its end, even beyond the limit. */
static size_t excess_body_bytes(const struct clients *c) {
    return saturating_sub(c->usage.used[RESOURCE_BODY_BYTES] + clients_leftover_bytes(c), SERVICE_BODY_BYTES_MAX);
}

void clients_serve(struct clients *c) {
    struct intake_source *source;
    if (c->node->files) {
        c->intake.passed_on = files_storing(c->node->files) + excess_body_bytes(c);
    } else {
        c->intake.passed_on = 0;
    }
    c->intake.capacity = c->node->tuning.intake_bytes;
    if (c->intake.count <= FEW_UPLOADS) {
        c->intake.capacity = MAX(c->intake.capacity, c->node->tuning.few_intake_bytes);
    }
    while ((source = intake_next(&c->intake)) != NULL) {
        struct channel *channel = channel_of(source);
        channel->events->turn_begun(channel);
    }
    c->node->metrics->clients_bytes = c->intake.held + c->intake.passed_on;
}

/* ---- the timer --------------------------------------------------------------------------------------------------- */

static void schedule_tick(struct clients *c) {
    if (c->timer.slot == 0 && c->intake.count > 0) {
        timer_start(c->node->timers, &c->timer, clock_now_ms(c->node->clock) + INTAKE_TICK_MS);
    }
}

static void clients_fire(struct timer *t) {
    struct clients *c = CONTAINER(t, struct clients, timer);
    struct intake_source *source;
    intake_tick(&c->intake);
    intake_end_unused_turns(&c->intake);
    clients_serve(c);
    while ((source = intake_overdue(&c->intake)) != NULL) {
        c->node->metrics->clients_given_up++;
        channel_give_up(channel_of(source)); /* this removes it from the intake */
    }
    schedule_tick(c);
}

/* ---- one channel ------------------------------------------------------------------------------------------------- */

void clients_enter(struct channel *channel) {
    intake_enter(&channel->clients->intake, &channel->source);
    schedule_tick(channel->clients);
}

void clients_leave(struct channel *channel) {
    intake_leave(&channel->clients->intake, &channel->source);
    clients_serve(channel->clients);
}

void clients_received(struct channel *channel, size_t held) {
    if (channel->source.state != INTAKE_NONE) {
        intake_received(&channel->clients->intake, &channel->source, held);
        clients_serve(channel->clients);
    }
}

void clients_pause(struct channel *channel, bool is_paused) {
    intake_pause(&channel->clients->intake, &channel->source, is_paused);
    clients_serve(channel->clients);
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

void clients_init(struct clients *c, const struct service_params *node) {
    *c = (struct clients){.node = node, .timer = {.fire = clients_fire}};
    c->usage.limit[RESOURCE_REQUESTS] = SERVICE_REQUESTS_MAX - SERVICE_REQUESTS_KEPT;
    c->usage.limit[RESOURCE_WATCHES] = SERVICE_WATCHES_MAX;
    c->usage.limit[RESOURCE_PINS] = SERVICE_PINS_MAX;
    c->usage.limit[RESOURCE_BODY_BYTES] = SERVICE_BODY_BYTES_MAX;
    c->usage.limit[RESOURCE_UNSENT_BYTES] = SERVICE_UNSENT_BYTES_MAX;
    intake_init(&c->intake, node->tuning.intake_bytes, CLIENTS_SPARE, CHUNK_STORED_MAX);
}

void clients_release(struct clients *c) {
    timer_stop(c->node->timers, &c->timer);
}
