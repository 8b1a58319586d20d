/* shoal_status_get, shoal_health_check and shoal_peer_list. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/internal.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "cli/lib/core/admin.h"

#define PEER_ADDRESSES (sizeof(((struct client_peer *)0)->known) / CLIENT_ADDR_SIZE)

_Static_assert((int)SHOAL_NODE_JOINING == MEMBER_JOINING && (int)SHOAL_NODE_UP == MEMBER_UP &&
                   (int)SHOAL_NODE_DRAINING == MEMBER_DRAINING && (int)SHOAL_NODE_OUT == MEMBER_OUT &&
                   (int)SHOAL_NODE_GONE == MEMBER_GONE && (int)SHOAL_HEALTHY == VERDICT_OK &&
                   (int)SHOAL_DEGRADED == VERDICT_DEGRADED && (int)SHOAL_UNAVAILABLE == VERDICT_UNAVAILABLE,
               "the public states are those of the protocol");

struct lib_status_op {
    struct shoal_op base;
    struct shoal_swarm swarm;
    struct shoal_node *nodes;
    const struct shoal_node **node_pointers;
    struct shoal_reason reasons[VERDICT_REASONS_MAX];
    struct shoal_corruption corruption[CORRUPTION_KINDS_COUNT];
};

struct lib_peers_op {
    struct shoal_op base;
    struct client_peer row;
    struct shoal_peer peer;
    const char *addresses[PEER_ADDRESSES];
};

static void status_release(struct shoal_op *op) {
    free(((struct lib_status_op *)op)->nodes);
    free((void *)((struct lib_status_op *)op)->node_pointers);
}

static const struct lib_family status_family = {.size = sizeof(struct lib_status_op), .release = status_release};
static const struct lib_family peers_family = {.size = sizeof(struct lib_peers_op)};

/* ---- the status ------------------------------------------------------------------------------------------------- */

struct shoal_op *shoal_status_get(struct shoal *s, bool with_health) {
    struct shoal_op *op = lib_begin(s, &status_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_status(s->core, NULL, with_health));
}

static const char *role_of(const struct facts *facts, uint32_t node) {
    const struct fact *role = facts_find(facts, FACT_ROLE, node);
    if (!role) {
        return member_role_name(MEMBER_STEADY);
    }
    return role->value < MEMBER_ROLES ? member_role_name((enum member_role)role->value) : "unknown";
}

static void describe_node(const struct client_member *member, const struct facts *facts, struct shoal_node *out) {
    const struct fact *host = facts_find(facts, FACT_HOST, member->node);
    const struct fact *usable = facts_find(facts, FACT_USABLE, member->node);
    const struct fact *metadata = facts_find(facts, FACT_METADATA_SPACE, member->node);

    *out = (struct shoal_node){.number = member->node,
                               .name = member->name,
                               .address = member->addr,
                               .zone = member->zone,
                               .host = host ? host->text : NULL,
                               .state = member->state,
                               .state_name = member_state_name((enum member_state)member->state),
                               .reachable = member->alive,
                               .disk = disk_state_name(member->disk),
                               .capacity = member->capacity,
                               .used = member->used,
                               .usable = usable ? usable->value : SHOAL_USABLE_UNKNOWN,
                               .metadata_size = metadata ? metadata->other : 0,
                               .metadata_free = metadata ? metadata->value : 0,
                               .is_needed = facts_find(facts, FACT_NEEDED, member->node) != NULL,
                               .leaders = member->leaders,
                               .replicas = member->replicas,
                               .clock_offset_ms = member->clock_ms,
                               .clock_ignored = member->clock_off,
                               .corruption_found = member->damage.found,
                               .corruption_repaired = member->damage.mended,
                               .unreachable_ms = member->silent_ms,
                               .maintenance_ms = member->away_ms,
                               .out_after_ms = member->out_ms,
                               .scrubbing = member->scrub.permille < SCRUBBED_WHOLE,
                               .scrub_permille = member->scrub.permille,
                               .scrub_rows = member->scrub.rows,
                               .scrub_chunks = member->scrub.chunks,
                               .scrub_corrupt = member->scrub.found,
                               .scrubbed_ms = member->scrub.ended_ms};
    memcpy(out->id, member->id, sizeof(out->id));
}

/* A node without a limit of its own may be waiting for a source that has one. */
static const char *find_repair_limit(const struct facts *facts, uint32_t slowest) {
    const struct fact *own = facts_find(facts, FACT_REPAIR_LIMIT, slowest);
    if (!own) {
        return NULL;
    }
    for (uint32_t i = 0; i < facts->count && own->value == 0; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->kind == FACT_REPAIR_LIMIT && fact->value != 0) {
            return fact->text;
        }
    }
    return own->text;
}

/* The nodes work in parallel, so the slowest decides. A paused rebuild has no end, and recoding stores more than
 * the bytes that are left. */
static void describe_repair(const struct facts *facts, struct shoal_swarm *out) {
    const struct fact sum = facts_sum(facts, FACT_REPAIR);
    out->repair_left_bytes = sum.value;
    out->repair_bytes_per_second = sum.other;
    if (sum.other == 0 || facts_find(facts, FACT_REBUILD_PAUSED, 0) || facts_find(facts, FACT_DECODING, 0)) {
        return;
    }
    uint64_t seconds = 0;
    uint32_t slowest = 0;
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->kind == FACT_REPAIR && fact->other > 0 && fact->value / fact->other >= seconds) {
            seconds = fact->value / fact->other;
            slowest = fact->node;
        }
    }
    seconds = MAX(seconds, sum.value / sum.other);
    out->repair_limit = find_repair_limit(facts, slowest);
    out->repair_left_ms = (MIN(seconds, UINT32_MAX) + 1) * 1000;
}

static void describe_swarm(struct lib_status_op *s, const struct client_status *status) {
    const struct client_message *message = &status->reply;
    s->swarm = (struct shoal_swarm){.health = SHOAL_HEALTHY,
                                    .reasons = s->reasons,
                                    .usable = SHOAL_USABLE_UNKNOWN,
                                    .self = message->u.status_reply.self,
                                    .epoch = message->u.status_reply.epoch,
                                    .replicas = message->u.status_reply.replicas,
                                    .arcs = message->u.status_reply.arcs_total,
                                    .arcs_healthy = message->u.status_reply.arcs_healthy,
                                    .arcs_under_replicated = message->u.status_reply.arcs_under,
                                    .arcs_leaderless = message->u.status_reply.arcs_leaderless,
                                    .copies = message->u.status_reply.copies,
                                    .copies_count = message->u.status_reply.copies_count,
                                    .clocks_differ_ms = message->u.status_reply.clocks_differ_ms,
                                    .corruption = s->corruption,
                                    .corruption_count = CORRUPTION_KINDS_COUNT,
                                    .nodes = s->node_pointers,
                                    .node_count = status->member_count};

    memcpy(s->swarm.id, message->u.status_reply.swarm, sizeof(s->swarm.id));
    if (status->verdict) {
        s->swarm.health = (int)status->verdict->state;
        s->swarm.reason_count = status->verdict->count;
    }

    for (size_t i = 0; i < s->swarm.reason_count; i++) {
        const struct verdict_reason *reason = &status->verdict->reasons[i];
        s->reasons[i] = (struct shoal_reason){reason->name, (int)reason->state, reason->problem, reason->remedy};
    }
    describe_repair(&status->facts, &s->swarm);
    const struct fact coded = facts_sum(&status->facts, FACT_CODED);
    s->swarm.coded_chunks = coded.value;
    s->swarm.coded_bytes = coded.other;
    const struct fact *fit = facts_find(&status->facts, FACT_FILES_FIT, 0);
    if (fit) {
        s->swarm.usable = fit->value;
        s->swarm.first_full = (uint32_t)fit->other;
    }
    const struct fact *tolerance = facts_find(&status->facts, FACT_TOLERANCE, 0);
    const struct fact *remedy = facts_find(&status->facts, FACT_TOLERANCE_REMEDY, 0);
    if (tolerance) {
        s->swarm.tolerance = tolerance->text;
        s->swarm.tolerance_remedy = remedy ? remedy->text : "";
        s->swarm.spare_nodes = (uint32_t)tolerance->value;
    }
    const struct fact *of_hosts = facts_find(&status->facts, FACT_HOST_TOLERANCE, 0);
    if (of_hosts) {
        s->swarm.host_tolerance = of_hosts->text;
        s->swarm.has_spare_host = of_hosts->value > 0;
    }

    for (int kind = 0; kind < CORRUPTION_KINDS_COUNT; kind++) {
        const struct corruption_tally *count = &message->u.status_reply.damage[kind];
        s->corruption[kind] =
            (struct shoal_corruption){corruption_kind_name((enum corruption_kind)kind), count->found, count->mended};
    }
    for (uint32_t i = 0; i < status->member_count; i++) {
        describe_node(&status->members[i], &status->facts, &s->nodes[i]);
        if (status->verdict) {
            s->nodes[i].role = role_of(&status->facts, status->members[i].node);
        }
        s->node_pointers[i] = &s->nodes[i];
    }
}

static int take_status(struct shoal_op *op, void *ret_swarm) {
    struct lib_status_op *s = (struct lib_status_op *)op;
    const struct client_status *status = client_status_result(op->core);
    if (op->core->status != 0) {
        return op->core->status;
    }

    if (!s->nodes) {
        s->nodes = calloc(status->member_count + 1, sizeof(*s->nodes));
    }
    if (!s->node_pointers) {
        s->node_pointers = (const struct shoal_node **)calloc(status->member_count + 1, sizeof(struct shoal_node *));
    }
    if (!s->nodes || !s->node_pointers) {
        return ERR_NOMEM;
    }
    describe_swarm(s, status);
    *(const struct shoal_swarm **)ret_swarm = &s->swarm;
    return 0;
}

int shoal_status_result(struct shoal_op *op, const struct shoal_swarm **ret_swarm) {
    return lib_wait(op, &status_family, take_status, (void *)ret_swarm);
}

struct shoal_op *shoal_health_check(struct shoal *s) {
    static const struct lib_family family = {.size = sizeof(struct shoal_op)};
    const struct client_message request = {.kind = CLIENT_HEALTH};
    const struct client_call_params call = {.request = &request, .verb = "health"};
    struct shoal_op *op = lib_begin(s, &family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_call(s->core, NULL, &call));
}

const char *shoal_health_name(int health) {
    if (health < SHOAL_HEALTHY || health > SHOAL_UNAVAILABLE) {
        return "unknown";
    }
    return verdict_name((enum swarm_health)health);
}

/* ---- peers ------------------------------------------------------------------------------------------------------ */

struct shoal_op *shoal_peer_list(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &peers_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_peers(s->core, NULL));
}

static int take_peer(struct shoal_op *op, void *ret_peer) {
    static const char *const states[CLIENT_WAYS] = {[CLIENT_AWAY] = "nobody",
                                                    [CLIENT_DIALLED] = "dialled",
                                                    [CLIENT_CONNECTED] = "connected",
                                                    [CLIENT_APART] = "resting"};
    static const char *const paths[CLIENT_PATHS] = {
        [CLIENT_PATH_DIRECT] = "direct", [CLIENT_PATH_CALLBACK] = "callback", [CLIENT_PATH_RELAYED] = "relayed"};
    struct lib_peers_op *p = (struct lib_peers_op *)op;
    const struct client_peer *row = &p->row;

    TRY(client_peers_next(op->core, &p->row));
    p->peer = (struct shoal_peer){.number = row->node,
                                  .name = row->name,
                                  .state = states[row->way],
                                  .path = paths[row->path],
                                  .relay = row->relay,
                                  .reachable = row->heard,
                                  .silent_ms = row->silent_ms,
                                  .last_address = row->tried,
                                  .listed_address = row->listed,
                                  .reported_address = row->said,
                                  .addresses = p->addresses};

    for (size_t i = 0; i < PEER_ADDRESSES && row->known[i][0] != '\0'; i++) {
        p->addresses[p->peer.address_count++] = row->known[i];
    }
    *(const struct shoal_peer **)ret_peer = &p->peer;
    return 0;
}

int shoal_peer_next(struct shoal_op *op, const struct shoal_peer **ret_peer) {
    return lib_wait(op, &peers_family, take_peer, (void *)ret_peer);
}
