/* Drops a follower's state to make space for a snapshot (I21). Its log, its vote and its chunks stay.
 *
 * First, a quorum of other voters must each report an intact state that is newer than the local one (I10, I23).
 * Followers that do this at the same time need no lock: the one with the newest state cannot count any of the others,
 * so its quorum stays intact. */
#include "node/groups/recovery/snapshot_in_internal.h"

#define POLLS_MAX 10        /* A voter may still be applying entries, or fetching chunks. */
#define CONFIRMATIONS_MIN 2 /* The sender's report never suffices, also for the learner of a sole voter. */

bool state_is_droppable(const struct replica *r, uint64_t index) {
    if (r->group == GROUPS_ROOT) {
        return false; /* The node reads the members and the clients' rights from it. */
    }
    if (r->role != REPLICA_FOLLOWER || r->activity == REPLICA_PASSIVE || r->missing != RAFT_INTACT) {
        return false;
    }
    return r->applied > 0 && r->commit < index && !admission_is_indispensable(r);
}

static void voter_responded(void *ctx, int status, const uint8_t *body, size_t size) {
    struct replica_query *query = ctx;
    const struct replica *r = query->groups->replicas[query->group];
    (void)body;
    (void)size;
    if (status == 0 && r && r->in && r->in->index == query->index) {
        const struct raft_replica *row = raft_config_find(&r->in->config, query->target);
        if (row && row->node == query->node) {
            r->in->confirmed[row - r->in->config.replicas] = true;
        }
    }
    replica_query_free(query);
}

/* A replica confirms OP_REPLICA_CHUNKS only if its state is intact, and has reached the index. */
static void poll_voters(struct replica *r) {
    struct groups *g = r->groups;
    const struct snapshot_in *in = r->in;
    for (uint32_t i = 0; i < in->config.count; i++) {
        const struct raft_replica *row = &in->config.replicas[i];
        if (in->confirmed[i] || row->node == g->self || !(row->flags & (RAFT_VOTER | RAFT_VOTER_OLD))) {
            continue;
        }
        struct replica_query *query = replica_query_new(g, r->group, row->id, OP_REPLICA_CHUNKS);
        if (!query) {
            return;
        }
        query->node = row->node;
        query->index = in->index;
        const struct replica_request req = {.group = r->group, .replica = row->id, .index = in->index};
        (void)replica_query_send(g, row->node, OP_REPLICA_CHUNKS, &req, GROUPS_ATTEMPT_MS, voter_responded, query);
    }
}

static bool has_confirmed(void *ctx, uint64_t id) {
    const struct snapshot_in *in = ctx;
    return in->confirmed[raft_config_find(&in->config, id) - in->config.replicas];
}

static bool is_confirmed(struct snapshot_in *in) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < in->config.count; i++) {
        count += in->confirmed[i];
    }
    return count >= CONFIRMATIONS_MIN && raft_config_quorum(&in->config, has_confirmed, in);
}

static void wipe_state(struct replica *r) {
    struct raft_event ev = {.kind = RAFT_EV_MISSING, .missing = {.missing = RAFT_EMPTY}};
    CHECK(r->install == INSTALL_NONE && r->apply == APPLY_IDLE);
    r->missing = RAFT_EMPTY;
    r->generation++;
    state_job_start(&(const struct state_job){.groups = r->groups,
                                              .group = r->group,
                                              .left = MACHINE_WIPE,
                                              .row = {.replica = r->id,
                                                      .index = r->applied,
                                                      .term = r->applied_term,
                                                      .stamp_ms = r->applied_time.stamp_ms,
                                                      .wall_ms = r->applied_time.wall_ms,
                                                      .config = r->applied_config,
                                                      .missing = RAFT_EMPTY}});
    defer_apply_cancel(r);
    read_ready(r);
    (void)replica_step(r, &ev);
}

int state_drop(struct replica *r) {
    struct snapshot_in *in = r->in;
    char name[GROUP_NAME_SIZE];
    if (!state_is_droppable(r, in->index) || raft_config_check(&in->config) != 0 || in->polls == POLLS_MAX) {
        return ERR_NO_SPACE;
    }
    if (!is_confirmed(in) || r->apply != APPLY_IDLE) {
        in->polls++;
        poll_voters(r);
        return ERR_BUSY;
    }

    log_event(r->groups->params.log, LOG_SNAPSHOT, LOG_FIELDS({"node", in->node}),
              "%s: deleting the outdated local state to make space for the current one, which a quorum of other nodes "
              "holds",
              groups_name(r->group, name));
    wipe_state(r);
    return 0;
}
