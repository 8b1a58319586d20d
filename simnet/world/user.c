#include "simnet/world/user.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "cli/lib/core/files/files.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"

#define WRITE_SIZE ((size_t)64 * 1024)
#define CUT_CHANCE 200000
#define INTERRUPTED_WINDOW 16 /* Bytes. So small that the node sends one response at a time. */

struct user_call {
    struct sim *sim;
    struct sim_driver *driver;
    struct client_op *op;
    struct user_request request;
    struct user_request current; /* `request` itself, the put of one piece, or the final compose. */
    struct user_result result;
    struct content_reader content;
    struct event timeout;
    struct event next;  /* Releases the next block of a slow put. */
    uint64_t sent, due; /* Content bytes written, and available to write. */
    bool ended, interrupted;
    uint32_t pieces; /* Pieces stored so far. */
    user_done *done;
    void *ctx;
    const struct client_message *head;
};

static void call_free(struct user_call *c) {
    sim_cancel(c->sim, &c->timeout);
    sim_cancel(c->sim, &c->next);
    free(c);
}

/* Reports the result and frees the call. */
static void call_finish(struct user_call *c, int status, bool responded) {
    c->result.status = status;
    c->result.responded = responded;
    if (c->driver && c->request.stale) {
        c->result.stale_age_ms = client_stale_age_ms(sim_driver_client(c->driver));
    }
    sim_driver_free(c->driver);
    c->done(c->ctx, &c->result);
    call_free(c);
}

static void call_broken(struct user_call *c, const char *description) {
    c->result.broken = true;
    snprintf(c->result.message, sizeof(c->result.message), "%s", description);
    call_finish(c, ERR_PROTOCOL, true);
}

static void call_failed(struct user_call *c) {
    int status = c->op->status;
    snprintf(c->result.message, sizeof(c->result.message), "%s", client_op_error(c->op));
    c->result.broken = status == ERR_PROTOCOL || strstr(c->result.message, "its digest differs");
    call_finish(c, status, status != ERR_CLOSED && status != ERR_TIMEOUT && status != ERR_UNREACHABLE);
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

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
    case USER_STATUS_DETAILS:
        m.kind = CLIENT_STATUS_DETAILS;
        break;
    case USER_SCRUB:
        m.kind = CLIENT_SCRUB;
        m.u.scrub.now = true;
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

static struct client_message file_request(const struct user_request *q) {
    struct client_message m;
    memset(&m, 0, sizeof(m));
    switch (q->kind) {
    case USER_PUT:
    case USER_COMPOSE:
    case USER_REMOVE:
        m.kind = q->kind == USER_PUT ? CLIENT_PUT : q->kind == USER_COMPOSE ? CLIENT_COMPOSE : CLIENT_RM;
        m.u.put.name = client_text_of(q->name);
        m.u.put.condition = (uint8_t)q->condition;
        memcpy(m.u.put.match, q->match, sizeof(m.u.put.match));
        m.u.put.size = q->content % 3 == 0 ? CLIENT_SIZE_UNKNOWN : q->size;
        m.u.put.removal = q->now ? CLIENT_RM_NOW : CLIENT_RM_KEPT;
        break;
    case USER_GET:
    case USER_STAT:
        m.kind = q->kind == USER_GET ? CLIENT_GET : CLIENT_STAT;
        m.u.get.name = client_text_of(q->name);
        m.u.get.length = CLIENT_SIZE_UNKNOWN;
        memcpy(m.u.get.version, q->version, sizeof(m.u.get.version));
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
    case USER_STORAGE:
        m.kind = CLIENT_BUCKET_STORAGE_SET;
        m.u.bucket.bucket = bucket_of(q->name);
        m.u.bucket.storage = q->storage;
        break;
    case USER_MOVE:
    case USER_COPY:
        m.kind = CLIENT_COPY;
        m.u.copy.from = client_text_of(q->name);
        m.u.copy.to = client_text_of(q->after);
        m.u.copy.moves = q->kind == USER_MOVE;
        m.u.copy.condition = (uint8_t)q->condition;
        break;
    case USER_LIST:
        m.kind = CLIENT_LS;
        m.u.ls.prefix = client_text_of(q->name);
        m.u.ls.after = client_text_of(q->after);
        m.u.ls.limit = q->limit;
        break;
    default:
        m.kind = CLIENT_NOTHING;
    }
    return m;
}

static void name_piece(const struct user_request *q, uint32_t piece, char out[USER_NAME_SIZE]) {
    snprintf(out, USER_NAME_SIZE, "pieces/%016" PRIx64 ".%" PRIu32 ".%" PRIu32, q->content, q->pieces, piece);
}

/* A file with `pieces` is stored as one put per piece, followed by a compose. */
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

static struct client_op *start_op(struct client *client, const struct user_request *q) {
    char parts[USER_NAME_SIZE];
    struct client_message m = file_request(q);
    client_keep_history(client, q->keeps_history);
    switch (m.kind) {
    case CLIENT_PUT:
        return client_put(client, NULL, &m, q->content % 2 == 0 || q->size > CLIENT_PUT_KEPT_MAX);
    case CLIENT_GET:
        return client_get(client, NULL,
                          &(const struct client_get_params){.request = &m,
                                                            .window = q->interruption_us > 0 ? INTERRUPTED_WINDOW : 0});
    case CLIENT_COMPOSE:
        memcpy(parts, q->after, sizeof(parts));
        return client_file_request(client, NULL, &m,
                                   &(const struct buf){.bytes = (uint8_t *)parts, .size = strlen(parts)});
    case CLIENT_LS:
        return client_call(client, NULL, &(const struct client_call_params){.request = &m, .verb = "ls"});
    case CLIENT_NOTHING:
        m = swarm_request(q);
        return client_call(
            client, NULL,
            &(const struct client_call_params){.request = &m, .verb = "admin", .effect = CLIENT_EFFECT_ONCE});
    default:
        return client_file_request(client, NULL, &m, NULL);
    }
}

static void start_next(struct user_call *c) {
    c->current = next_request(c);
    c->sent = 0;
    c->due = c->current.gap_us > 0 ? 0 : UINT64_MAX;
    c->ended = false;
    client_op_free(c->op);
    c->op = start_op(sim_driver_client(c->driver), &c->current);
    CHECK(c->op);
    if (c->current.kind == USER_PUT && c->current.gap_us > 0) {
        sim_at(c->sim, &c->next, sim_now_us(c->sim) + c->current.gap_us);
    }
}

/* ---- responses --------------------------------------------------------------------------------------------------- */

static void copy_text(char *out, size_t capacity, const struct client_text *text) {
    snprintf(out, capacity, "%.*s", (int)(text->size < capacity ? text->size : capacity - 1), text->bytes);
}

/* Fails the call if a modification time is later than the majority's clocks allow. */
static bool in_future(struct user_call *c, uint64_t modified_ms) {
    if (modified_ms <= sim_wall_latest_ms(c->sim)) {
        return false;
    }
    call_broken(c, "a file's modification time is ahead of the majority's clocks");
    return true;
}

static void take_result(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    (void)rows;
    if (in_future(c, m->u.result.modified_ms)) {
        return;
    }
    if (c->pieces < c->request.pieces) {
        c->pieces++;
        start_next(c);
        return;
    }
    memcpy(c->result.version, m->u.result.version, sizeof(c->result.version));
    c->result.size = m->u.result.size;
    call_finish(c, 0, true);
}

static void take_list(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    struct client_entry row;
    c->result.more = m->u.list.more;
    while (rows_next(rows, &row) == 0) {
        if (c->result.entry_count == USER_LIST_MAX || c->result.entry_count == c->request.limit ||
            row.name.size >= USER_NAME_SIZE) {
            call_broken(c, "the listing has more entries than its limit");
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
    c->result.self = m->u.status_reply.self;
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

static void take_facts(struct user_call *c, const struct client_message *m, struct rows_reader *rows) {
    struct fact fact;
    (void)m;
    while (rows_next(rows, &fact) == 0) {
        c->result.coded_chunks += fact.kind == FACT_CODED ? fact.value : 0;
        c->result.fact_kinds |= UINT64_C(1) << fact.kind % 64;
        if (fact.kind == FACT_TOLERANCE) {
            c->result.spare_nodes = (uint32_t)fact.value;
        } else if (fact.kind == FACT_NEEDED) {
            c->result.needed |= UINT64_C(1) << fact.node % 64;
        }
    }
    call_finish(c, 0, true);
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

static void (*const takes[CLIENT_KINDS])(struct user_call *, const struct client_message *, struct rows_reader *) = {
    [CLIENT_RESULT] = take_result,         [CLIENT_LIST] = take_list,
    [CLIENT_STAT_REPLY] = take_stat,       [CLIENT_TEXT] = take_ticket,
    [CLIENT_UPGRADE_REPLY] = take_success, [CLIENT_REPLICAS_REPLY] = take_success,
    [CLIENT_STATUS_REPLY] = take_status,   [CLIENT_STATUS_DETAILS_REPLY] = take_facts};

static void advance_call(struct user_call *c) {
    const struct client_message *m;
    struct rows_reader rows;
    if (client_call_next(c->op, &m, &rows) == 0) {
        CHECK(takes[m->kind]);
        takes[m->kind](c, m, &rows);
    }
}

/* ---- streams ----------------------------------------------------------------------------------------------------- */

/* Returns whether the transfer was interrupted now. */
static bool interrupt_once(struct user_call *c) {
    if (c->request.interruption_us == 0 || c->interrupted) {
        return false;
    }
    c->interrupted = true;
    sim_driver_disconnect(c->driver);
    sim_driver_suspend(c->driver, sim_now_us(c->sim) + c->request.interruption_us);
    return true;
}

/* Returns as client_put_write. */
static int write_content(struct user_call *c) {
    const struct user_request *q = &c->current;
    uint64_t until = c->due < q->size ? c->due : q->size;
    uint8_t *block = malloc(WRITE_SIZE);
    int rc = 0;
    CHECK(block);
    while (rc == 0 && c->sent < until) {
        size_t size = until - c->sent < WRITE_SIZE ? (size_t)(until - c->sent) : WRITE_SIZE, written;
        content_fill(q->content, q->from + c->sent, block, size);
        rc = client_put_write(c->op, block, size, &written);
        c->sent += written;
    }
    free(block);
    if (rc == 0 && c->due >= q->size + USER_BLOCK) {
        rc = client_put_end(c->op, NULL);
        c->ended = rc == 0;
    }
    return rc;
}

static void advance_put(struct user_call *c) {
    const struct client_message *m;
    int rc;
    do {
        rc = c->ended ? 0 : write_content(c);
        rc = rc ? rc : client_put_result(c->op, &m);
        if (rc == CLIENT_RESTART) {
            c->sent = 0;
            c->ended = false;
        }
    } while (rc == CLIENT_RESTART);
    if (rc == 0) {
        take_result(c, m, NULL);
    }
}

static void block_due(struct event *e) {
    struct user_call *c = CONTAINER(e, struct user_call, next);
    if (c->sent > 0 && !c->ended && interrupt_once(c)) {
        sim_at(c->sim, &c->next, sim_now_us(c->sim) + c->request.interruption_us + c->current.gap_us);
        return;
    }
    c->due += USER_BLOCK;
    if (c->due < c->current.size + USER_BLOCK) {
        sim_at(c->sim, &c->next, sim_now_us(c->sim) + c->current.gap_us);
    }
    (void)sim_driver_client(c->driver);
    advance_put(c);
}

/* The client has verified the digest. This check shares no code with it. */
static void check_content(struct user_call *c) {
    struct digest actual;
    c->result.content = content_reader_finish(&c->content);
    if (c->content.torn) {
        sim_note(c->sim, "torn: %" PRIu64 " of %" PRIu64 " bytes, first wrong one at %" PRIu64, c->content.got,
                 c->content.size, c->content.torn_at);
        call_broken(c, "the content that was read is corrupt");
        return;
    }
    content_digest(c->content.number, c->content.size, &actual);
    if (c->head->u.head.composed || memcmp(actual.bytes, c->head->u.head.digest, sizeof(actual.bytes)) == 0) {
        call_finish(c, 0, true);
    } else {
        call_broken(c, "the file's digest does not match its content");
    }
}

static void advance_get(struct user_call *c) {
    const struct client_message *head;
    const uint8_t *bytes;
    size_t size;
    int rc;
    if (!c->head && client_get_head(c->op, &head) == 0) {
        if (in_future(c, head->u.head.modified_ms)) {
            return;
        }
        c->head = head;
        c->result.size = head->u.head.size;
        memcpy(c->result.version, head->u.head.version, sizeof(c->result.version));
        content_reader_init(&c->content, head->u.head.size);
        if (c->request.interrupts_early) {
            (void)interrupt_once(c);
        }
    }
    while ((rc = client_get_read(c->op, &bytes, &size)) == 0) {
        content_reader_add(&c->content, bytes, size);
        (void)interrupt_once(c);
    }
    if (rc == CLIENT_DONE) {
        check_content(c);
    }
}

/* ---- the call ---------------------------------------------------------------------------------------------------- */

static void op_ready(void *ctx, struct client_op *op) {
    struct user_call *c = ctx;
    CHECK(op == c->op);
    if (op->status < 0) {
        call_failed(c);
    } else if (c->current.kind == USER_PUT) {
        advance_put(c);
    } else if (c->current.kind == USER_GET) {
        advance_get(c);
    } else {
        advance_call(c);
    }
}

static void timed_out(struct event *e) {
    call_finish(CONTAINER(e, struct user_call, timeout), ERR_TIMEOUT, false);
}

static void world_ended(void *ctx) {
    struct user_call *c = ctx;
    c->driver = NULL;
    call_finish(c, ERR_CLOSED, false);
}

void user_call(struct sim_host *h, const struct user_request *request, user_done *done, void *ctx) {
    CHECK(request->timeout_us > 0);
    CHECK(request->limit <= USER_LIST_MAX);
    const uint32_t hosts[] = {sim_host_number(h), request->failover};
    struct user_call *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->sim = sim_host_sim(h);
    c->request = *request;
    c->done = done;
    c->ctx = ctx;
    c->driver =
        sim_driver_new(c->sim, &(const struct sim_driver_params){.hosts = hosts,
                                                                 .host_count = request->failover ? 2 : 1,
                                                                 .retry_ms = request->failover ? CLIENT_RETRY_MS : 0,
                                                                 .stale = request->stale,
                                                                 .ready = op_ready,
                                                                 .ended = world_ended,
                                                                 .ctx = c});
    sim_driver_cut(c->driver, CUT_CHANCE, request->cuts);
    sim_event_init(&c->timeout, timed_out, 0);
    sim_event_init(&c->next, block_due, 0);
    sim_at(c->sim, &c->timeout, sim_now_us(c->sim) + request->timeout_us);
    start_next(c);
}
