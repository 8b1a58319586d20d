/* Requests that wait for a replica. A proposal waits for its entry to be committed or applied. A query waits for a read
 * index, and then for the state to reach it. */
#include <stdlib.h>

#include "node/groups/internal.h"
#include "node/groups/requests/read_internal.h"

/* ---- proposals --------------------------------------------------------------------------------------------------- */

void pending_free(struct replica *r, struct pending *pending) {
    if (pending->index > 0) {
        TAILQ_REMOVE(&r->pending, pending, link);
        CHECK(r->groups->log.proposed_bytes >= pending->size);
        r->groups->log.proposed_bytes -= pending->size;
    }
    if (pending->early == EARLY_SENT) {
        CHECK(r->groups->early.bytes >= pending->size);
        r->groups->early.bytes -= pending->size;
        r->groups->early.count--;
    }
    buf_release(&pending->expected);
    free(pending);
}

void pending_reply(struct groups *g, struct pending *pending, const struct raft_config *config, const uint8_t *result,
                   size_t size) {
    struct propose_reply reply = {.config = *config, .result = result, .result_size = size};
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    propose_reply_encode(&reply, &body);
    if (pending->tree_group != 0 && !body.error) {
        const struct groups_response response = {.call = pending->call,
                                                 .group = pending->tree_group,
                                                 .tree = pending->tree,
                                                 .body = {body.bytes, body.size},
                                                 .first_index = pending->index,
                                                 .last_index = pending->index};
        g->params.hooks.respond(g->params.hooks.ctx, &response);
    } else {
        groups_reply_body(pending->call, &body);
    }
    buf_release(&body);
    pending->call = NULL;
}

/* Returns whether the proposal is still in the log. The message that ends a leadership may also replace its last
 * entries and commit the replacements. */
static bool is_logged(const struct replica *r, const struct pending *pending) {
    const struct raft_entry *entry = raft_entry_at(r->raft, pending->index);
    return entry && entry->term == pending->term;
}

void pending_response_known(struct replica *r) {
    struct groups *g = r->groups;
    struct pending *pending;
    TAILQ_FOREACH(pending, &r->pending, link) {
        if (pending->early == EARLY_SENT) {
            continue;
        }
        if (pending->index > r->commit || !is_logged(r, pending)) {
            return;
        }
        if (pending->early == EARLY_ALLOWED && early_has_room(g, pending)) {
            CHECK(pending->index > r->applied);
            g->early.bytes += pending->size;
            g->early.count++;
            pending->early = EARLY_SENT;
            pending_reply(g, pending, raft_config_committed(r->raft), pending->expected.bytes, pending->expected.size);
        }
    }
}

/* Returns whether another entry was committed at the proposal's index. Until then, a later leader may still commit the
 * proposal. */
static bool is_replaced(const struct replica *r, const struct pending *pending) {
    if (pending->index > r->commit) {
        return false;
    }
    const struct raft_entry *entry = raft_entry_at(r->raft, pending->index);
    return entry && entry->term != pending->term;
}

/* Fails all proposals. One that can no longer be committed gets `status`. The others get ERR_TIMEOUT, because their
 * outcome is unknown. */
void pending_fail(struct replica *r, int status) {
    while (!TAILQ_EMPTY(&r->pending)) {
        struct pending *pending = TAILQ_FIRST(&r->pending);
        if (pending->call) {
            groups_reply_route(r->groups, pending->call, is_replaced(r, pending) ? status : ERR_TIMEOUT, r->group);
        }
        pending_free(r, pending);
    }
}

/* ---- queries ----------------------------------------------------------------------------------------------------- */

void read_free(struct read *read) {
    CHECK(read->groups->log.proposed_bytes >= read->guarded.command.size);
    read->groups->log.proposed_bytes -= read->guarded.command.size;
    buf_release(&read->query);
    buf_release(&read->response);
    buf_release(&read->inodes);
    buf_release(&read->guarded.command);
    free(read);
}

/* Only the writer thread sees applied changes that the store has not committed. Without such changes, reads run in
 * parallel. */
void read_submit(struct read *read) {
    struct groups *g = read->groups;
    const struct replica *r = g->replicas[read->group];
    read->watch = r && r->applied == r->saved ? WATCH_READS : WATCH_STATE;
    read->states_changed = g->states_changed;
    watch_begin(g, read->watch);
    if (read->watch == WATCH_READS) {
        disk_read(g->params.disk, DISK_META, &read->op);
    } else {
        disk_read_latest(g->params.disk, DISK_META, &read->op);
    }
}

void read_fail(struct replica *r, struct read *read, int status) {
    TAILQ_REMOVE(&r->reads, read, link);
    groups_reply_route(r->groups, read->call, status, r->group);
    read_free(read);
}

void read_indexed(struct replica *r, const struct raft_read *read) {
    struct read *query = (struct read *)(uintptr_t)read->handle;
    CHECK(query->replica == r->id);
    query->index = read->index;
    if (read->status) {
        read_fail(r, query, read->status);
    } else if (r->missing != RAFT_INTACT) {
        read_fail(r, query, ERR_NOT_LEADER);
    } else if (read->index > r->applied) {
        defer_apply(r); /* read_ready resumes the query. */
    } else {
        TAILQ_REMOVE(&r->reads, query, link);
        read_submit(query);
    }
}

void read_ready(struct replica *r) {
    struct read *read, *next;
    for (read = TAILQ_FIRST(&r->reads); read; read = next) {
        next = TAILQ_NEXT(read, link);
        if (read->index != 0 && (read->index <= r->applied || r->missing != RAFT_INTACT)) {
            struct raft_read ready = {.handle = (uint64_t)(uintptr_t)read, .index = read->index};
            read_indexed(r, &ready);
        }
    }
}
