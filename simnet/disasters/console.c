/* The commands through which an operator sees the swarm. They run the shipped client. */
#include <fnmatch.h>
#include <stdarg.h>
#include <string.h>

#include "cli/lib/core/admin.h"
#include "cli/lib/core/link/call.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "simnet/disasters/internal.h"
#include "simnet/world/driver.h"

void console_log(struct disaster *d, const char *format, ...) {
    char line[3 * PHRASE_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    sim_remark(d->stage.swarm.sim, "%s", line);
    if (d->options->schedule) {
        d->options->schedule(d->options->trace_ctx, sim_now_us(d->stage.swarm.sim), line);
    }
}

uint32_t console_host(struct disaster *d) {
    uint32_t chosen = 0, count = 0;
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        if (swarm_node(&d->stage.swarm, host)->ready && prng_below(&d->prng, ++count) == 0) {
            chosen = host;
        }
    }
    return chosen;
}

bool console_wait(struct disaster *d, uint64_t seconds) {
    return stage_run_until(&d->stage, seconds * SIM_SECOND, NULL, NULL);
}

bool console_request(struct disaster *d, struct user_request request) {
    const uint32_t host = console_host(d);
    if (host == 0) {
        return stage_fail(&d->stage, "no node serves");
    }
    return stage_request(&d->stage, host, &request, &d->response);
}

bool console_require(struct disaster *d, struct user_request request) {
    if (!console_request(d, request)) {
        return false;
    }
    if (d->response.status != 0) {
        return stage_fail(&d->stage, "a request fails with %s: %s", err_name(d->response.status), d->response.message);
    }
    return true;
}

static bool has_finished(const void *ctx) {
    return ((const struct client_op *)ctx)->status != CLIENT_PENDING;
}

static void take_text(struct disaster *d, struct client_text text) {
    for (size_t at = 0; at < text.size;) {
        const char *end = memchr(text.bytes + at, '\n', text.size - at);
        CHECK(end);
        snprintf(d->response.message, sizeof(d->response.message), "%.*s", (int)(end - text.bytes - (ptrdiff_t)at),
                 text.bytes + at);
        console_log(d, "%s", d->response.message);
        at = (size_t)(end - text.bytes) + 1;
    }
}

static void take_response(struct disaster *d, const struct client_message *response, void *out) {
    if (response->kind == CLIENT_TEXT) {
        take_text(d, response->u.text);
    } else if (response->kind == CLIENT_BOOKMARK_REPLY) {
        struct bookmark *bookmark = out;
        if (response->u.bookmark.is_rolled_back) {
            console_log(d, "a bookmark reveals a rollback");
        }
        if (memcmp(bookmark, &response->u.bookmark.next, sizeof(*bookmark)) == 0) {
            d->response.status = ERR_UNAVAILABLE;
        }
        *bookmark = response->u.bookmark.next;
    } else if (response->kind == CLIENT_LOSSES_REPLY) {
        struct loss_reading *record = out;
        struct space_bytes rows = response->u.losses.rows;
        for (record->count = 0; rows.size > 0; record->count++) {
            CHECK(record->count < LOSS_EVENTS_MAX && loss_rows_next(&rows, &record->events[record->count]) == 0);
        }
    }
}

static bool call(struct disaster *d, uint32_t host, const struct client_message *request,
                 const struct space_bytes *body, void *out) {
    const struct client_message *response;
    struct sim_driver *driver =
        sim_driver_new(d->stage.swarm.sim, &(const struct sim_driver_params){.hosts = &host, .host_count = 1});
    const struct client_call_params params = {
        .request = request, .verb = "call", .effect = CLIENT_EFFECT_ONCE, .body_bytes = body};
    struct client_op *op = client_call(sim_driver_client(driver), NULL, &params);
    CHECK(op);
    const bool good = stage_run_until(&d->stage, STAGE_CALL_US, has_finished, op);
    d->response.status = op->status;
    if (op->status < 0) {
        snprintf(d->response.message, sizeof(d->response.message), "%s", client_op_error(op));
        console_log(d, "%s", d->response.message);
    } else if (client_call_next(op, &response, NULL) == 0) {
        take_response(d, response, out);
    }
    sim_driver_free(driver);
    return good;
}

bool console_call(struct disaster *d, uint32_t host, const struct client_message *request,
                  const struct space_bytes *body) {
    return call(d, host, request, body, NULL);
}

static bool try_call(struct disaster *d, const struct client_message *request, void *out) {
    const uint32_t host = console_host(d);
    return host != 0 && call(d, host, request, NULL, out) && d->response.status == 0;
}

bool console_read_losses(struct disaster *d, const char *bucket, struct loss_reading *out) {
    CHECK(1u << d->stage.swarm.bits <= LOSS_PAGE_ARCS);
    return try_call(d, &(const struct client_message){.kind = CLIENT_LOSSES, .u.bucket.bucket = client_text_of(bucket)},
                    out);
}

bool console_move_bookmark(struct disaster *d, const char *bucket, struct bookmark *bookmark) {
    const struct client_message request = {
        .kind = CLIENT_BOOKMARK,
        .u.bucket = {.bucket = client_text_of(bucket), .loss = {.bookmark = *bookmark, .action = BOOKMARK_MOVE}}};
    return try_call(d, &request, bookmark);
}

bool console_may_continue(const struct disaster *d) {
    return d->stage.result->reason[0] == '\0';
}

static void note_lost_chunk(struct disaster *d, const struct lost_cursor *chunk) {
    for (uint32_t i = 0; i < d->lost_count; i++) {
        if (digest_equal(&d->lost[i].digest, &chunk->digest)) {
            return;
        }
    }
    CHECK(d->lost_count < COUNT_OF(d->lost));
    d->lost[d->lost_count++] = *chunk;
}

static void lost_rows_received(void *ctx, struct client_op *op) {
    struct lost_row row;
    while (op->status == CLIENT_PENDING && client_list_lost_next(op, &row) == 0) {
        inventory_report(ctx, row.name);
        note_lost_chunk(ctx, &row.at);
    }
}

static bool list_lost_of(struct disaster *d, uint32_t host) {
    const struct sim_driver_params params = {.hosts = &host, .host_count = 1, .ready = lost_rows_received, .ctx = d};
    struct sim_driver *driver = sim_driver_new(d->stage.swarm.sim, &params);
    const uint32_t node = swarm_node(&d->stage.swarm, host)->number;
    const struct client_op *op = client_list_lost(sim_driver_client(driver), NULL, node);
    CHECK(op);
    const bool good = stage_run_until(&d->stage, STAGE_CALL_US, has_finished, op);
    sim_driver_free(driver);
    return good;
}

bool console_list_lost(struct disaster *d) {
    d->lost_count = 0;
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        if (!list_lost_of(d, host)) {
            return false;
        }
    }
    return true;
}

static bool ends_with_remedy(const char *message, enum remedy_kind kind) {
    char pattern[PHRASE_SIZE] = "*";
    for (const char *at = remedy_template(kind); *at != '\0'; at++) {
        if (*at == '{') {
            phrase_add(pattern, "*");
            at += strcspn(at, "}");
        } else {
            phrase_add(pattern, "%c", *at);
        }
    }
    return fnmatch(pattern, message, 0) == 0;
}

/* One remedy may end with the words of another, so the longest wins. */
enum remedy_kind console_remedy_in(const char *message) {
    enum remedy_kind found = REMEDY_NONE;
    for (enum remedy_kind kind = 0; kind < REMEDY_KINDS; kind++) {
        if (strlen(remedy_template(kind)) > strlen(remedy_template(found)) && ends_with_remedy(message, kind)) {
            found = kind;
        }
    }
    return found;
}
