#include "simnet/world/user.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/client/client_side.h"
#include "simnet/world/content.h"
#include "simnet/world/internal.h"

#define USER_SEND_MAX (64u << 20)

struct user_call {
    struct sim *sim;
    struct sim_client *client; /* NULL once it is gone */
    struct user_request request;
    struct user_result result;
    struct client_side side;
    struct content_reader content;
    struct event timeout;
    struct event next; /* block of a put that comes slowly */
    uint64_t sent;     /* bytes of its content */
    uint32_t pieces;   /* that are stored */
    user_done *done;
    void *ctx;
    struct digest digest; /* that the head announced, */
    bool composed;        /* and that it does not follow from the bytes */
    bool finished;
};

static void call_finish(struct user_call *c, int status, bool answered) {
    if (c->finished) {
        return;
    }
    c->finished = true;
    c->result.status = status;
    c->result.answered = answered;
    events_cancel(&c->sim->events, &c->timeout);
    events_cancel(&c->sim->events, &c->next);
    c->done(c->ctx, &c->result);
    if (c->client) {
        sim_client_close(c->client);
    }
}

static void call_broken(struct user_call *c, const char *what) {
    c->result.broken = true;
    snprintf(c->result.message, sizeof(c->result.message), "%s", what);
    call_finish(c, ERR_PROTOCOL, true);
}

/* ---- asking ------------------------------------------------------------------------------------------------------ */

static void begin_put(struct client_side *side, const struct user_request *q, struct buf *out) {
    struct client_message m = {.kind = CLIENT_PUT};
    m.u.put.name = client_text_of(q->name);
    m.u.put.condition = (uint8_t)q->condition;
    memcpy(m.u.put.match, q->match, sizeof(m.u.put.match));
    m.u.put.size = q->content % 3 == 0 ? CLIENT_SIZE_UNKNOWN : q->size;
    client_ask(side, &m, out);
}

/* The next block from *offset on, or the end; false: that was it. */
static bool go_on_with_put(struct client_side *side, const struct user_request *q, uint64_t *offset, struct buf *out) {
    size_t part = q->size - *offset < USER_BLOCK ? (size_t)(q->size - *offset) : USER_BLOCK;
    if (part == 0) {
        client_ask(side, &(struct client_message){.kind = CLIENT_END}, out);
        return false;
    }
    uint8_t *block = malloc(USER_BLOCK);
    CHECK(block);
    content_fill(q->content, q->from + *offset, block, part);
    client_ask(side, &(struct client_message){.kind = CLIENT_DATA, .u.data = {.bytes = block, .size = part}}, out);
    free(block);
    *offset += part;
    return true;
}

static void ask_compose(struct client_side *side, const struct user_request *q, struct buf *out) {
    struct client_message m = {.kind = CLIENT_COMPOSE};
    m.u.put.name = client_text_of(q->name);
    m.u.put.condition = (uint8_t)q->condition;
    memcpy(m.u.put.match, q->match, sizeof(m.u.put.match));
    client_ask(side, &m, out);
    m = (struct client_message){.kind = CLIENT_DATA, .u.data = {(const uint8_t *)q->after, strlen(q->after)}};
    client_ask(side, &m, out);
    client_ask(side, &(struct client_message){.kind = CLIENT_END}, out);
}

static struct client_text bucket_of(const char *name) {
    const char *slash = strchr(name, '/');
    return slash ? (struct client_text){.bytes = name, .size = (size_t)(slash - name)} : client_text_of("default");
}

static struct client_message swarm_request(const struct user_request *q) {
    struct client_message m;
    memset(&m, 0, sizeof(m));
    switch (q->kind) {
    case USER_STATUS:
        m.kind = CLIENT_STATUS;
        break;
    case USER_INVITE:
        m.kind = CLIENT_INVITE;
        m.u.invite.expires_ms = q->lasts_ms > 0 ? q->lasts_ms : 3600 * 1000;
        m.u.invite.uses = q->uses;
        break;
    case USER_REPLICAS:
        m.kind = CLIENT_REPLICAS_SET;
        m.u.replicas_set.count = q->replicas;
        break;
    case USER_UPGRADE:
        m.kind = CLIENT_UPGRADE;
        m.u.upgrade.action = (uint8_t)q->upgrade;
        break;
    default:
        CHECK(q->kind == USER_MEMBER);
        m.kind = CLIENT_MEMBER;
        m.u.member.action = (uint8_t)q->action;
        m.u.member.node = q->member;
        m.u.member.force = q->force;
        m.u.member.settings = q->settings;
        break;
    }
    return m;
}

static void ask(struct client_side *side, const struct user_request *q, struct buf *out) {
    struct client_message m;
    memset(&m, 0, sizeof(m));
    switch (q->kind) {
    case USER_PUT:
        begin_put(side, q, out);
        for (uint64_t offset = 0; q->gap_us == 0 && go_on_with_put(side, q, &offset, out);) {
        }
        return;
    case USER_GET:
        m.kind = CLIENT_GET;
        m.u.get.name = client_text_of(q->name);
        m.u.get.length = CLIENT_SIZE_UNKNOWN;
        break;
    case USER_REMOVE:
        m.kind = CLIENT_RM;
        m.u.put.name = client_text_of(q->name);
        m.u.put.condition = (uint8_t)q->condition;
        memcpy(m.u.put.match, q->match, sizeof(m.u.put.match));
        m.u.put.removal = q->now ? CLIENT_RM_NOW : CLIENT_RM_KEPT;
        break;
    case USER_RESTORE:
        m.kind = CLIENT_RESTORE;
        m.u.get.name = client_text_of(q->name);
        memcpy(m.u.get.version, q->match, sizeof(m.u.get.version));
        break;
    case USER_BUCKET:
        m.kind = CLIENT_BUCKET_SET;
        m.u.bucket.bucket = bucket_of(q->name);
        m.u.bucket.settings = q->bucket;
        break;
    case USER_MOVE:
    case USER_COPY:
        m.kind = CLIENT_COPY;
        m.u.copy.from = client_text_of(q->name);
        m.u.copy.to = client_text_of(q->after);
        m.u.copy.moves = q->kind == USER_MOVE;
        m.u.copy.condition = (uint8_t)q->condition;
        break;
    case USER_COMPOSE:
        ask_compose(side, q, out);
        return;
    case USER_LIST:
        m.kind = CLIENT_LS;
        m.u.ls.prefix = client_text_of(q->name);
        m.u.ls.after = client_text_of(q->after);
        m.u.ls.limit = q->limit;
        break;
    case USER_STAT:
        m.kind = CLIENT_STAT;
        m.u.get.name = client_text_of(q->name);
        break;
    default:
        m = swarm_request(q);
    }
    client_ask(side, &m, out);
}

static void send_out(struct user_call *c, struct buf *out) {
    CHECK(out->error == 0);
    CHECK(c->client);
    (void)sim_client_send(c->client, out->bytes, out->size); /* closed already: `closed` follows */
    buf_release(out);
}

static void name_piece(const struct user_request *q, uint32_t piece, char out[USER_NAME_SIZE]) {
    snprintf(out, USER_NAME_SIZE, "pieces/%016" PRIx64 ".%" PRIu32 ".%" PRIu32, q->content, q->pieces, piece);
}

/* What is asked next: for a file in pieces one after the other, and then for all of it. */
static struct user_request next_request(const struct user_call *c) {
    struct user_request q = c->request;
    if (q.pieces == 0) {
        return q;
    }
    if (c->pieces < q.pieces) {
        q.kind = USER_PUT;
        q.condition = CLIENT_ANY;
        q.from = q.size * c->pieces / q.pieces;
        q.size = q.size * (c->pieces + 1) / q.pieces - q.from;
        name_piece(&c->request, c->pieces, q.name);
        return q;
    }
    q.kind = USER_COMPOSE;
    for (uint32_t i = 0, size = 0; i < q.pieces; i++) {
        char name[USER_NAME_SIZE];
        name_piece(&q, i, name);
        size += (uint32_t)snprintf(q.after + size, sizeof(q.after) - size, "%s\n", name);
        CHECK(size < sizeof(q.after));
    }
    return q;
}

static void on_next(struct event *e) {
    struct user_call *c = CONTAINER(e, struct user_call, next);
    struct buf out;
    buf_init(&out, USER_SEND_MAX);
    if (go_on_with_put(&c->side, &c->request, &c->sent, &out)) {
        sim_at(c->sim, &c->next, sim_now_us(c->sim) + c->request.gap_us);
    }
    send_out(c, &out);
}

static void ask_next(struct user_call *c) {
    const struct user_request q = next_request(c);
    struct buf out;
    buf_init(&out, USER_SEND_MAX);
    ask(&c->side, &q, &out);
    send_out(c, &out);
}

static void on_connected(void *ctx) {
    struct user_call *c = ctx;
    ask_next(c);
    if (c->request.kind == USER_PUT && c->request.gap_us > 0) {
        sim_at(c->sim, &c->next, sim_now_us(c->sim) + c->request.gap_us);
    }
}

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static void copy_text(char *out, size_t capacity, const struct client_text *text) {
    snprintf(out, capacity, "%.*s", (int)(text->size < capacity ? text->size : capacity - 1), text->bytes);
}

/* A file's time is what a majority's clocks say; of none of them it is the future. */
static bool in_future(struct user_call *c, uint64_t modified_ms) {
    if (modified_ms <= sim_wall_latest_ms(c->sim)) {
        return false;
    }
    call_broken(c, "a file was modified in the future of a majority's clocks");
    return true;
}

static void take_result(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    (void)rows;
    if (m->u.result.status == 0 && in_future(c, m->u.result.modified_ms)) {
        return;
    }
    if (m->u.result.status == 0 && c->pieces < c->request.pieces) {
        c->pieces++;
        ask_next(c);
        return;
    }
    copy_text(c->result.message, sizeof(c->result.message), &m->u.result.message);
    memcpy(c->result.version, m->u.result.version, sizeof(c->result.version));
    c->result.size = m->u.result.size;
    enum user_kind kind = c->request.kind;
    bool says_done = kind == USER_PUT || kind == USER_REMOVE || kind == USER_MEMBER || kind == USER_MOVE ||
                     kind == USER_COPY || kind == USER_COMPOSE || kind == USER_RESTORE || kind == USER_BUCKET;
    if (m->u.result.status == 0 && !says_done) {
        call_broken(c, "a result of 0 where an answer was due");
    } else {
        call_finish(c, m->u.result.status, true);
    }
}

static void take_list(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    struct client_entry row;
    c->result.more = m->u.list.more;
    while (rows_next(rows, &row) == 0) {
        if (c->result.entry_count == USER_LIST_MAX || c->result.entry_count == c->request.limit ||
            row.name.size >= USER_NAME_SIZE) {
            call_broken(c, "more entries than were asked for");
            return;
        }
        if (in_future(c, row.modified_ms)) {
            return;
        }
        struct user_entry *e = &c->result.entries[c->result.entry_count++];
        copy_text(e->name, sizeof(e->name), &row.name);
        memcpy(e->version, row.version, sizeof(e->version));
        e->size = row.size;
    }
    call_finish(c, 0, true);
}

static void take_success(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    (void)m;
    (void)rows;
    call_finish(c, 0, true);
}

static void take_status(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    struct client_member row;
    c->result.arcs_total = m->u.status_reply.arcs_total;
    c->result.arcs_healthy = m->u.status_reply.arcs_healthy;
    c->result.arcs_leaderless = m->u.status_reply.arcs_leaderless;
    while (rows_next(rows, &row) == 0) {
        bool up = row.state == MEMBER_UP;
        c->result.members_up += up;
        c->result.members_alive += up && row.alive;
        c->result.members_between += !up && row.state != MEMBER_GONE;
        c->result.members_full += row.disk == DISK_FULL;
    }
    call_finish(c, 0, true);
}

static void take_data(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    (void)rows;
    content_reader_add(&c->content, m->u.data.bytes, m->u.data.size);
}

static void take_end(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    (void)m;
    (void)rows;
    c->result.content = content_reader_finish(&c->content);
    if (c->content.torn) {
        call_broken(c, "the bytes that were read are torn");
        sim_note(c->sim, "torn: %" PRIu64 " of %" PRIu64 " bytes, first wrong one at %" PRIu64, c->content.got,
                 c->content.size, c->content.torn_at);
        return;
    }
    struct digest actual;
    content_digest(c->content.number, c->content.size, &actual);
    if (c->composed || digest_equal(&actual, &c->digest)) {
        call_finish(c, 0, true);
    } else {
        call_broken(c, "the digest that was announced is not that of the bytes");
    }
}

static void take_head(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    (void)rows;
    if (in_future(c, m->u.head.modified_ms)) {
        return;
    }
    c->result.size = m->u.head.size;
    memcpy(c->result.version, m->u.head.version, sizeof(c->result.version));
    memcpy(c->digest.bytes, m->u.head.digest, sizeof(c->digest.bytes));
    c->composed = m->u.head.composed;
    content_reader_init(&c->content, m->u.head.size);
}

static void take_stat(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    (void)rows;
    c->result.size = m->u.stat_reply.size;
    memcpy(c->result.version, m->u.stat_reply.version, sizeof(c->result.version));
    call_finish(c, 0, true);
}

static void take_ticket(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    (void)rows;
    copy_text(c->result.ticket, sizeof(c->result.ticket), &m->u.text);
    call_finish(c, 0, true);
}

static void (*const takes[CLIENT_KINDS])(struct user_call *, const struct client_message *,
                                         struct rows_reader *) = {[CLIENT_RESULT] = take_result,
                                                                  [CLIENT_HEAD] = take_head,
                                                                  [CLIENT_DATA] = take_data,
                                                                  [CLIENT_END] = take_end,
                                                                  [CLIENT_LIST] = take_list,
                                                                  [CLIENT_STAT_REPLY] = take_stat,
                                                                  [CLIENT_TEXT] = take_ticket,
                                                                  [CLIENT_UPGRADE_REPLY] = take_success,
                                                                  [CLIENT_REPLICAS_REPLY] = take_success,
                                                                  [CLIENT_STATUS_REPLY] = take_status};

static void on_received(void *ctx, const uint8_t *bytes, size_t size) {
    struct user_call *c = ctx;
    while (size > 0 && !c->finished) {
        struct client_message m;
        struct rows_reader rows;
        size_t part;
        uint8_t *room = client_room(&c->side, &part);
        CHECK(room);
        part = part < size ? part : size;
        memcpy(room, bytes, part);
        client_received(&c->side, part);
        bytes += part;
        size -= part;
        int rc = 0;
        while (!c->finished && (rc = client_next(&c->side, &m, &rows)) == 0) {
            CHECK(takes[m.kind]); /* what answers a question of a user */
            takes[m.kind](c, &m, &rows);
        }
        if (rc == ERR_PROTOCOL) {
            call_broken(c, "an answer of the wrong form");
        }
    }
}

static void on_closed(void *ctx, int status) {
    struct user_call *c = ctx;
    c->client = NULL;
    call_finish(c, status == 0 ? ERR_CLOSED : status, false);
    client_side_release(&c->side);
    free(c);
}

static void on_timeout(struct event *e) {
    call_finish(CONTAINER(e, struct user_call, timeout), ERR_TIMEOUT, false);
}

void user_call(struct sim_host *h, const struct user_request *request, user_done *done, void *ctx) {
    CHECK(request->timeout_us > 0);
    CHECK(request->limit <= USER_LIST_MAX);
    struct user_call *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->sim = sim_host_sim(h);
    c->request = *request;
    c->done = done;
    c->ctx = ctx;
    client_side_init(&c->side);
    sim_event_init(&c->timeout, on_timeout, 0);
    sim_event_init(&c->next, on_next, 0);
    const struct sim_client_events events = {
        .connected = on_connected, .received = on_received, .closed = on_closed, .ctx = c};
    c->client = sim_client_open(h, &events);
    sim_at(c->sim, &c->timeout, sim_now_us(c->sim) + request->timeout_us);
}
