/* Requests that wait for a replica. A proposal waits for its entry to be committed or applied. A query waits for a read
 * index, and then for the state to reach it. */
#include <stdlib.h>

#include "node/groups/internal.h"

/* ---- proposals --------------------------------------------------------------------------------------------------- */

void pending_free(struct replica *r, struct pending *p) {
    if (p->index > 0) {
        TAILQ_REMOVE(&r->pending, p, link);
    }
    if (p->early == EARLY_SENT) {
        CHECK(r->groups->known_response_bytes >= p->size);
        r->groups->known_response_bytes -= p->size;
    }
    buf_release(&p->expected);
    free(p);
}

void pending_reply(struct groups *g, struct pending *p, const struct raft_config *config, const uint8_t *result,
                   size_t size) {
    struct propose_reply reply = {.config = *config, .result = result, .result_size = size};
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    propose_reply_encode(&reply, &body);
    peers_reply(p->call, body.error, body.bytes, body.error ? 0 : body.size);
    buf_release(&body);
    p->call = NULL;
    pace_proposed(&g->pace, clock_now_ms(g->params.clock), clock_exact_us(g->params.clock) - p->since_us);
}

/* Returns whether the proposal is still in the log. The message that ends a leadership may also replace its last
 * entries and commit the replacements. */
static bool is_logged(const struct replica *r, const struct pending *p) {
    const struct raft_entry *e = raft_entry_at(r->raft, p->index);
    return e && e->term == p->term;
}

void pending_response_known(struct replica *r) {
    struct groups *g = r->groups;
    struct pending *p;
    TAILQ_FOREACH(p, &r->pending, link) {
        if (p->index > r->commit || !is_logged(r, p)) {
            return;
        }
        if (p->early == EARLY_ALLOWED && g->known_response_bytes + p->size <= GROUPS_EARLY_RESULTS_MAX) {
            CHECK(p->index > r->applied);
            g->known_response_bytes += p->size;
            p->early = EARLY_SENT;
            pending_reply(g, p, raft_config_committed(r->raft), p->expected.bytes, p->expected.size);
        }
    }
}

/* Returns whether another entry was committed at the proposal's index. Until then, a later leader may still commit the
 * proposal. */
static bool is_replaced(const struct replica *r, const struct pending *p) {
    const struct raft_entry *e = p->index <= r->commit ? raft_entry_at(r->raft, p->index) : NULL;
    return e && e->term != p->term;
}

/* Fails all proposals. One that can no longer be committed gets `status`. The others get ERR_TIMEOUT, because their
 * outcome is unknown. */
void pending_fail(struct replica *r, int status) {
    while (!TAILQ_EMPTY(&r->pending)) {
        struct pending *p = TAILQ_FIRST(&r->pending);
        if (p->call) {
            groups_reply_route(r->groups, p->call, is_replaced(r, p) ? status : ERR_TIMEOUT, r->group);
        }
        pending_free(r, p);
    }
}

/* ---- queries ----------------------------------------------------------------------------------------------------- */

void read_free(struct read *rd) {
    buf_release(&rd->query);
    buf_release(&rd->response);
    free(rd);
}

/* Only the writer thread sees applied changes that the store has not committed. Without such changes, reads run in
 * parallel. */
void read_submit(struct read *rd) {
    struct groups *g = rd->groups;
    const struct replica *r = g->replicas[rd->group];
    rd->watch = r && r->applied == r->saved ? WATCH_READS : WATCH_STATE;
    rd->states_changed = g->states_changed;
    watch_begin(g, rd->watch);
    if (rd->watch == WATCH_READS) {
        disk_read(g->params.disk, DISK_META, &rd->op);
    } else {
        disk_read_latest(g->params.disk, DISK_META, &rd->op);
    }
}

void read_fail(struct replica *r, struct read *rd, int status) {
    TAILQ_REMOVE(&r->reads, rd, link);
    groups_reply_route(r->groups, rd->call, status, r->group);
    read_free(rd);
}

void read_indexed(struct replica *r, const struct raft_read *read) {
    struct read *rd = (struct read *)(uintptr_t)read->handle;
    CHECK(rd->replica == r->id);
    rd->index = read->index;
    int rc = read->status ? read->status : r->missing != RAFT_INTACT ? ERR_NOT_LEADER : 0;
    if (rc) {
        read_fail(r, rd, rc);
    } else if (read->index > r->applied) {
        defer_apply(r); /* read_ready resumes the query. */
    } else {
        TAILQ_REMOVE(&r->reads, rd, link);
        read_submit(rd);
    }
}

void read_ready(struct replica *r) {
    struct read *rd, *next;
    for (rd = TAILQ_FIRST(&r->reads); rd; rd = next) {
        next = TAILQ_NEXT(rd, link);
        if (rd->index != 0 && (rd->index <= r->applied || r->missing != RAFT_INTACT)) {
            struct raft_read ready = {.handle = (uint64_t)(uintptr_t)rd, .index = rd->index};
            read_indexed(r, &ready);
        }
    }
}
