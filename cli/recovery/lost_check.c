/* A member lists a chunk only after several attempts to fetch it, so an early list is empty or partial. An operator who
 * trusted it would discard the disks that have the last copies (I23). A restart empties the list, and nothing
 * shows a loss until the check has found it again, so the check counts even in a swarm that looks healthy. */
#include "cli/recovery/lost_check.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/term/command.h"

#define POLL_MS 1000
#define POLLS_MAX 60

struct check_state {
    bool is_running, is_rebuilding, has_unlisted, lacks_member, lacks_quorum;
};

static bool is_set(const char *metrics, const char *line_start) {
    const char *line = strstr(metrics, line_start);
    return line && strtoull(line + strlen(line_start), NULL, 10) > 0;
}

static void read_member(struct shoal *shoal, const struct shoal_node *node, struct check_state *out) {
    const char *metrics;
    if (!node->reachable) {
        out->lacks_member = true;
        return;
    }
    struct shoal_op *op = shoal_node_metrics(shoal, node->number);
    if (shoal_metrics_result(op, &metrics) == 0) {
        out->is_running |= is_set(metrics, "\nshoal_lost_check_running ");
        out->has_unlisted |= is_set(metrics, "\nshoal_lost_unlisted_files ");
    } else {
        out->lacks_member = true;
    }
    shoal_op_free(op);
}

static struct check_state read_state(struct shoal *shoal, bool awaits_rebuild) {
    struct check_state state = {0};
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(shoal, true);
    if (shoal_status_result(op, &swarm) != 0) {
        state.lacks_member = true;
        goto done;
    }
    for (size_t i = 0; i < swarm->reason_count; i++) {
        state.is_running |= strcmp(swarm->reasons[i].name, "rescue") == 0;
        state.lacks_quorum |= strcmp(swarm->reasons[i].name, "leaderless") == 0;
    }
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (swarm->nodes[i]->state != SHOAL_NODE_GONE) {
            read_member(shoal, swarm->nodes[i], &state);
        } else if (awaits_rebuild && swarm->nodes[i]->replicas > 0) {
            state.is_rebuilding = true;
        }
    }
done:
    shoal_op_free(op);
    return state;
}

/* No check ends while a member that may have the chunk is unreachable. If all run, arcs without a leader elect one. */
static bool may_settle(const struct check_state *state) {
    return !state->lacks_member && (state->is_running || state->is_rebuilding || state->lacks_quorum);
}

static const char *await_check(struct shoal *shoal, bool awaits_rebuild) {
    struct check_state state = read_state(shoal, awaits_rebuild);
    for (int polls = 0; may_settle(&state) && polls < POLLS_MAX; polls++) {
        if (polls == 1) {
            cli_log("waiting for the nodes to check their chunks");
        }
        (void)poll(NULL, 0, POLL_MS);
        state = read_state(shoal, awaits_rebuild);
    }

    if (state.lacks_member) {
        return "a member is unreachable; follow 'shoal status'";
    }
    if (state.is_running) {
        return "the nodes are still checking their chunks, as they do after every start and scrub";
    }
    if (state.lacks_quorum) {
        return "some arcs have no quorum; follow 'shoal status'";
    }
    if (state.is_rebuilding) {
        return "the replicas of a removed node are not rebuilt yet; follow 'shoal status'";
    }
    if (state.has_unlisted) {
        return "only 'shoal status' and the report of the rescue name some unreadable files; to recover them from an "
               "old disk, give it to 'shoal rescue --from'";
    }
    return NULL;
}

const char *lost_check_await(struct shoal *shoal) {
    return await_check(shoal, false);
}

const char *lost_check_await_rebuild(struct shoal *shoal) {
    return await_check(shoal, true);
}

void lost_check_warn(const char *cause) {
    cli_warning("the list of lost data is incomplete, so keep all old disks, and repeat the command later: %s", cause);
}
