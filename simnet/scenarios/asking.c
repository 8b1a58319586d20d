#include "simnet/scenarios/asking.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"

#define SETTLED_MS 15000

struct drill *ask_drill(struct script *s, uint32_t nodes) {
    struct drill *d = drill_new(
        s, &(const struct drill_options){.nodes = nodes, .bits = ASK_BITS, .replicas = nodes < 3 ? nodes : 3});
    drill_pass(d, SETTLED_MS);
    return d;
}

struct space_text ask_text(const char *text) {
    return (struct space_text){text, strlen(text)};
}

uint32_t ask_group_of(struct drill *d, const char *space) {
    struct digest id;
    space_id_of(ask_text(space), &id);
    return 1 + ring_arc(ring_position(&id), d->stage.swarm.bits);
}

struct space_step step_put(const char *key, const char *value, uint64_t lease) {
    return (struct space_step){.when = SPACE_THEN,
                               .kind = SPACE_PUT,
                               .keys.key = ask_text(key),
                               .value = {(const uint8_t *)value, strlen(value)},
                               .number = lease};
}

struct space_step step_add(const char *key, int64_t amount) {
    return (struct space_step){.when = SPACE_THEN,
                               .kind = SPACE_ADD,
                               .keys.key = ask_text(key),
                               .add = amount,
                               .least = INT64_MIN,
                               .most = INT64_MAX};
}

struct space_step step_of(enum space_done kind, const char *prefix, uint64_t number) {
    return (struct space_step){.when = SPACE_THEN,
                               .kind = (uint8_t)kind,
                               .keys = {.span = SPACE_PREFIX, .key = ask_text(prefix)},
                               .number = number};
}

/* ---- responses --------------------------------------------------------------------------------------------------- */

static void note_answer(struct question *q, const struct space_answer *a, struct rows_reader *rows) {
    struct space_row row;
    if (q->kind == CLIENT_WATCH && a->held && a->since == 0) {
        (void)snprintf(q->text, sizeof(q->text), "reset ");
        q->resets++;
    } else if (q->kind == CLIENT_WATCH) {
        script_expect(q->drill->script, a->since == q->answer.revision && a->revision >= a->since,
                      "a watch response does not start where the previous one ended");
    }
    while (rows_next(rows, &row) == 0) {
        char value[24] = "";
        size_t at = strlen(q->text);
        memcpy(value, row.value.bytes, row.value.size < sizeof(value) ? row.value.size : sizeof(value) - 1);
        (void)snprintf(q->text + at, sizeof(q->text) - at, row.version > 0 ? "%.*s=%s " : "-%.*s%s ", (int)row.key.size,
                       row.key.bytes, value);
        q->rows++;
        q->created = row.created;
        if (q->answers < ASK_SPACES_MAX) {
            q->values[q->answers] = strtoll(value, NULL, 10);
        }
    }
    q->answer = *a;
    q->answers++;
}

static void question_heard(void *ctx, const struct client_message *m, struct rows_reader *rows) {
    struct question *q = ctx;
    struct client_space first = {0};
    if (m->kind == CLIENT_RESULT) {
        q->status = m->u.result.status;
        (void)snprintf(q->text, sizeof(q->text), "%.*s", (int)m->u.result.message.size, m->u.result.message.bytes);
    } else if (m->kind == CLIENT_SPACES_REPLY) {
        q->status = rows_next(rows, &first);
        q->state = first.state;
    } else {
        note_answer(q, &m->u.answer, rows);
        q->status = q->kind == CLIENT_COMMIT ? q->status : m->u.answer.status;
    }
    if (m->kind == CLIENT_RESULT || (q->kind != CLIENT_WATCH && q->kind != CLIENT_COMMIT)) {
        talk_close(q->talk);
    }
}

static void question_closed(void *ctx, int status) {
    (void)status;
    ((struct question *)ctx)->talk = NULL;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static struct question *question_new(struct drill *d, uint32_t node, enum client_kind kind) {
    struct question *q = drill_alloc(d, sizeof(*q));
    const struct talk_events events = {.heard = question_heard, .closed = question_closed, .ctx = q};
    *q = (struct question){.drill = d, .kind = kind, .status = ERR_CLOSED};
    q->talk = d->script->failed ? NULL : talk_open(drill_host(d, node), &events);
    return q;
}

struct question *ask_message(struct drill *d, uint32_t node, const struct client_message *m) {
    struct question *q = question_new(d, node, m->kind);
    q->answer.revision = m->kind == CLIENT_WATCH ? m->u.space.revision : 0;
    if (q->talk) {
        talk_say(q->talk, m);
    }
    return q;
}

static void send_body(const struct question *q, const struct buf *body) {
    CHECK(body->error == 0);
    if (q->talk) {
        talk_say(q->talk, &(const struct client_message){.kind = CLIENT_DATA, .u.data = {body->bytes, body->size}});
        talk_say(q->talk, &(const struct client_message){.kind = CLIENT_END});
    }
}

struct question *ask_steps(struct drill *d, uint32_t node, const char *space, uint64_t once,
                           const struct space_step *steps, uint32_t count) {
    const struct client_message m = {.kind = CLIENT_TRANSACT, .u.space = {.name = ask_text(space), .once = once}};
    struct question *q = ask_message(d, node, &m);
    struct buf encoded;
    buf_init(&encoded, CLIENT_DATA_MAX);
    space_steps_encode(steps, count, &encoded);
    CHECK(!space_steps_refusal(steps, count));
    send_body(q, &encoded);
    buf_release(&encoded);
    return q;
}

struct question *ask_step(struct drill *d, uint32_t node, const char *space, struct space_step step) {
    return ask_steps(d, node, space, 0, &step, 1);
}

struct question *ask_joint(struct drill *d, uint32_t node, const char *const *spaces, const struct space_step *steps,
                           uint32_t count) {
    struct question *q = ask_message(d, node, &(const struct client_message){.kind = CLIENT_COMMIT});
    struct client_part parts[ASK_SPACES_MAX] = {0};
    struct buf encoded[ASK_SPACES_MAX], all;
    CHECK(count <= ASK_SPACES_MAX);
    buf_init(&all, CLIENT_DATA_MAX);
    for (uint32_t i = 0; i < count; i++) {
        buf_init(&encoded[i], CLIENT_DATA_MAX);
        space_steps_encode(&steps[i], 1, &encoded[i]);
        parts[i] = (struct client_part){
            .kind = CLIENT_PART_SPACE, .name = client_text_of(spaces[i]), .bytes = {encoded[i].bytes, encoded[i].size}};
    }
    client_parts_encode(parts, count, &all);
    send_body(q, &all);
    for (uint32_t i = 0; i < count; i++) {
        buf_release(&encoded[i]);
    }
    buf_release(&all);
    return q;
}

struct question *ask_keys(struct drill *d, uint32_t node, const char *space, uint64_t revision) {
    const struct client_message m = {
        .kind = CLIENT_KEYS, .u.space = {.name = ask_text(space), .keys.span = SPACE_PREFIX, .revision = revision}};
    return ask_message(d, node, &m);
}

struct question *ask_watch(struct drill *d, uint32_t node, const char *space, const char *prefix, uint64_t revision) {
    const struct space_keys keys = {.span = SPACE_PREFIX, .key = ask_text(prefix)};
    const struct client_message m = {.kind = CLIENT_WATCH,
                                     .u.space = {.name = ask_text(space), .keys = keys, .revision = revision}};
    return ask_message(d, node, &m);
}

struct question *ask_renewal(struct drill *d, uint32_t node, const char *space, uint64_t lease) {
    const struct client_message m = {.kind = CLIENT_RENEW, .u.space = {.name = ask_text(space), .lease = lease}};
    return ask_message(d, node, &m);
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

static bool is_over(const void *ctx) {
    return !((const struct question *)ctx)->talk;
}

bool question_over(const struct question *q, uint64_t ms) {
    return is_over(q) || drill_until(q->drill, ms, is_over, q);
}

int question_status(const struct question *q) {
    (void)question_over(q, ASK_ANSWER_MS);
    return q->status;
}

uint64_t question_done(const struct question *q) {
    int status = question_status(q);
    script_expect(q->drill->script, status == 0, "%s is refused: %s", client_kind_name(q->kind), err_name(status));
    return q->answer.revision;
}

struct wanted_text {
    const struct question *question;
    const char *text;
};

static bool has_text(const void *ctx) {
    const struct wanted_text *w = ctx;
    return w->question->answers > 0 && strcmp(w->question->text, w->text) == 0;
}

void question_tells(const struct question *q, const char *text) {
    bool told = drill_until(q->drill, ASK_ANSWER_MS, has_text, &(const struct wanted_text){q, text});
    script_expect(q->drill->script, told, "%s returns '%.60s' instead of '%s'", client_kind_name(q->kind), q->text,
                  text);
}

uint64_t ask_put(struct drill *d, uint32_t node, const char *space, const char *key, const char *value) {
    return question_done(ask_step(d, node, space, step_put(key, value, 0)));
}

uint64_t ask_lease(struct drill *d, uint32_t node, const char *space, uint64_t lasts_ms) {
    const struct space_step steps[] = {step_put("key", "held", LEASE_NEW), step_of(SPACE_GRANT, "", lasts_ms)};
    return question_done(ask_steps(d, node, space, 0, steps, 2));
}

void ask_removal(struct drill *d, uint32_t node, const char *space) {
    const struct client_message m = {.kind = CLIENT_SPACE_SET, .u.space = {.name = ask_text(space), .removes = true}};
    (void)question_done(ask_step(d, node, space, step_of(SPACE_REMOVE, "", 0)));
    (void)question_done(ask_message(d, node, &m));
}
