/* Takes a corrupt state out of service until a snapshot replaces it. A state is corrupt if a row fails its checksum, or
 * if it differs from the other replicas. The log and the vote are intact, so the replica continues to vote and
 * acknowledge, but it serves and applies nothing.
 *
 *   RAFT_INTACT ──corruption found──▶ RAFT_CORRUPT ──snapshot──▶ RAFT_INTACT
 *
 * A leader with a corrupt state transfers leadership as soon as a better voter has caught up. If no other replica has
 * an intact state, the leader keeps or resumes using its own, and only the corrupt rows are unavailable.
 *
 * The mark is stored in the APPLIED row, so the state stays out of service after a crash. A snapshot's sender verifies
 * each row. If it finds corruption, it transfers leadership too, and the next leader rebuilds both replicas. */

#include "node/groups/internal.h"
#include "node/groups/storage/stopped.h"

bool rebuild_is_last_copy(const struct replica *r) {
    struct raft_status status;
    if (!replica_is_leader(r)) {
        return false;
    }
    raft_status(r->raft, &status);
    if (status.role != RAFT_LEADER) {
        return false;
    }
    for (uint32_t i = 0; i < status.progress_count; i++) {
        const struct raft_replica *row = raft_config_find(raft_config(r->raft), status.progress[i].id);
        if (roles_is_lasting_learner(r->groups, row)) {
            continue; /* It cannot take over. */
        }
        if (status.progress[i].missing == RAFT_INTACT && !groups_is_gone(r->groups, row->node)) {
            return false;
        }
    }
    return true;
}

static void log_corruption(struct replica *r, enum corruption_kind kind, const char *when, bool alone) {
    struct groups *g = r->groups;
    char name[GROUP_NAME_SIZE];
    groups_name(r->group, name);
    if (alone) {
        corruption_found(
            g->params.corruption, kind,
            "%s: found a corrupt row %s, and there is no other replica; the row's data is lost until it is "
            "put again or removed, and all other data stays readable",
            name, when);
    } else if (kind == CORRUPTION_REPLICA) {
        corruption_found(g->params.corruption, kind,
                         "%s: found that the local replica differs from the others %s; it stops serving and is rebuilt "
                         "from another node",
                         name, when);
    } else {
        corruption_found(g->params.corruption, kind,
                         "%s: found corrupt state %s; the local replica stops serving and is rebuilt from another node",
                         name, when);
    }
}

/* Fails the requests that wait for this replica, so that they are retried elsewhere. */
static void fail_waiting(struct replica *r) {
    defer_apply_cancel(r);
    pending_fail(r, ERR_NOT_LEADER);
    read_ready(r);
}

bool rebuild_begin(struct replica *r, enum raft_missing missing, enum corruption_kind kind, const char *when) {
    if (r->role == REPLICA_REMOVED || r->groups->stopped) {
        return true;
    }
    if (r->missing >= missing || r->install != INSTALL_NONE) {
        return true; /* The state is already out of service, or is about to be replaced. */
    }

    bool alone = missing == RAFT_CORRUPT && r->missing == RAFT_INTACT && rebuild_is_last_copy(r);
    if (r->corrupt == 0) {
        r->corrupt = (uint8_t)(1 + kind);
        log_corruption(r, kind, when, alone);
    }
    if (alone) {
        return false;
    }

    struct raft_event ev = {.kind = RAFT_EV_MISSING, .missing = {.missing = missing}};
    r->missing = missing;
    r->generation++;
    state_mark(r);
    fail_waiting(r);
    (void)replica_step(r, &ev);
    defer_balance(r->groups);
    return true;
}

/* If the state was replaced after the caller read the row, it is needlessly but harmlessly rebuilt again. */
void groups_report_corruption(struct groups *g, uint32_t group, const char *when) {
    CHECK(group < g->count);
    if (g->replicas[group]) {
        (void)rebuild_begin(g->replicas[group], RAFT_CORRUPT, CORRUPTION_STATE, when);
    }
}

void rebuild_loaded(struct replica *r) {
    CHECK(r->missing != RAFT_INTACT);
    r->corrupt = 1 + CORRUPTION_STATE;
    log_corruption(r, CORRUPTION_STATE, "at startup", false);
}

static void count_as_repaired(struct replica *r) {
    char name[GROUP_NAME_SIZE];
    if (r->corrupt != 0) {
        corruption_repaired(r->groups->params.corruption, (enum corruption_kind)(r->corrupt - 1),
                            "%s: all rows are readable again", groups_name(r->group, name));
        r->corrupt = 0;
    }
}

/* The corrupt rows have been overwritten or removed. */
void rebuild_note_intact(struct replica *r) {
    if (r->missing == RAFT_INTACT) {
        count_as_repaired(r);
    }
}

void groups_note_repaired(struct groups *g) {
    for (uint32_t i = 0; i < g->count; i++) {
        if (g->replicas[i] && g->replicas[i]->missing == RAFT_CORRUPT) {
            count_as_repaired(g->replicas[i]);
        }
    }
}

/* ---- transferring leadership ------------------------------------------------------------------------------------- */

static bool is_better_successor(const struct raft_progress *a, const struct raft_progress *b) {
    if (a->missing != b->missing) {
        return a->missing < b->missing;
    }
    return a->match > b->match;
}

/* Returns the best active voter whose state is less corrupt than this one: the most intact, and then the most up to
 * date. Returns 0 if there is none. */
static uint64_t successor(const struct replica *r, const struct raft_status *status) {
    const struct raft_progress *best = NULL;
    for (uint32_t i = 0; i < status->progress_count; i++) {
        const struct raft_progress *progress = &status->progress[i];
        bool fit = (progress->flags & RAFT_VOTER) && progress->active && progress->missing < r->missing;
        if (!fit) {
            continue;
        }
        if (!best || is_better_successor(progress, best)) {
            best = progress;
        }
    }
    return best ? best->id : 0;
}

void rebuild_transfer_leadership(struct replica *r) {
    struct raft_status status;
    CHECK(replica_is_leader(r) && r->missing != RAFT_INTACT);
    raft_status(r->raft, &status);
    if (r->install != INSTALL_NONE || status.handing_over) {
        return;
    }
    if (r->missing == RAFT_CORRUPT && rebuild_is_last_copy(r)) {
        state_resume_corrupt(r);
        return;
    }

    struct raft_event ev = {.kind = RAFT_EV_TRANSFER, .transfer = successor(r, &status)};
    if (ev.transfer != 0) {
        (void)replica_step(r, &ev);
    }
}
