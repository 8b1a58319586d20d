/* The administrative requests of shoal.h that have one response. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/internal.h"
#include "cli/lib/shoal_gateway.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"

_Static_assert(SHOAL_REPLICAS_MAX == PLACEMENT_REPLICAS_MAX && SHOAL_MAINTENANCE_MAX_MS == MEMBER_AWAY_MAX_MS,
               "the public limits are those of the protocol");

struct lib_admin_op {
    struct shoal_op base;
    enum client_kind kind;
    const struct client_message *response;
    struct rows_reader rows;
    union {
        struct shoal_replica_forecast forecast;
        struct shoal_upgrade upgrade;
        struct shoal_bandwidth_limits limits;
    };
    struct lib_release {
        struct client_member_versions row;
        struct shoal_node_release release;
    } * releases;
    const struct shoal_node_release **release_pointers;
};

static void admin_release(struct shoal_op *op) {
    free(((struct lib_admin_op *)op)->releases);
    free((void *)((struct lib_admin_op *)op)->release_pointers);
}

static const struct lib_family admin_family = {.size = sizeof(struct lib_admin_op), .release = admin_release};

/* `refusal` is NULL, or the reason why the arguments are invalid. */
static struct shoal_op *request(struct shoal *s, const char *verb, const struct client_message *message,
                                enum client_effect effect, const char *refusal) {
    struct shoal_op *op = lib_begin(s, &admin_family);
    if (!op) {
        return NULL;
    }
    if (refusal) {
        return lib_refuse(op, ERR_INVALID, "%s: %s", verb, refusal);
    }
    ((struct lib_admin_op *)op)->kind = message->kind;
    return lib_started(
        op, client_call(op->handle->core, NULL,
                        &(const struct client_call_params){.request = message, .verb = verb, .effect = effect}));
}

static int take_response(struct shoal_op *op, enum client_kind kind) {
    struct lib_admin_op *a = (struct lib_admin_op *)op;
    if (a->kind != kind) {
        return lib_fail(op, ERR_INVALID, "the operation has no results of this kind");
    }
    if (a->response) {
        return 0;
    }
    return client_call_next(op->core, &a->response, &a->rows);
}

/* ---- nodes ------------------------------------------------------------------------------------------------------ */

static bool fits(const char *text, size_t size) {
    return !text || strlen(text) < size;
}

static const char *read_settings(const struct shoal_node_options *options, struct member_settings *out) {
    const bool texts_fit = fits(options->name, sizeof(out->name)) && fits(options->zone, sizeof(out->zone));
    if (!texts_fit || options->capacity > INT64_MAX || options->maintenance_ms > MEMBER_AWAY_MAX_MS) {
        return "a setting is too large";
    }

    *out = (struct member_settings){.allowed = options->capacity, .away_for_ms = options->maintenance_ms};
    if (options->name) {
        out->which |= SETTING_NAME;
        memcpy(out->name, options->name, strlen(options->name) + 1);
    }
    if (options->zone) {
        out->which |= SETTING_ZONE;
        memcpy(out->zone, options->zone, strlen(options->zone) + 1);
    }
    if (options->role) {
        out->which |= SETTING_ROLE;
        if (member_role_parse(options->role, &out->role) != 0) {
            return "the role must be steady, part-time or witness";
        }
    }
    if (options->set_capacity) {
        out->which |= SETTING_ALLOWED;
    }
    if (options->set_maintenance) {
        out->which |= SETTING_AWAY;
    }
    return NULL;
}

struct shoal_op *shoal_node_change(struct shoal *s, uint32_t node, int action,
                                   const struct shoal_node_options *options) {
    static const struct {
        const char *verb;
        enum client_action action;
        enum client_effect effect;
    } actions[] = {[SHOAL_NODE_DRAIN] = {"drain", CLIENT_DRAIN, CLIENT_EFFECT_ONCE},
                   [SHOAL_NODE_CANCEL_DRAIN] = {"drain", CLIENT_DRAIN_STOP, CLIENT_EFFECT_ONCE},
                   [SHOAL_NODE_REMOVE] = {"remove", CLIENT_DISMISS, CLIENT_EFFECT_ONCE},
                   [SHOAL_NODE_CHECK_STOP] = {"ok-to-stop", CLIENT_MAY_STOP, CLIENT_EFFECT_NONE},
                   [SHOAL_NODE_CHECK_DRAIN] = {"drain", CLIENT_MAY_DRAIN, CLIENT_EFFECT_NONE},
                   [SHOAL_NODE_SET] = {"set", CLIENT_SET, CLIENT_EFFECT_ONCE},
                   [SHOAL_NODE_CHECK_STOP_HOST] = {"ok-to-stop", CLIENT_MAY_STOP_HOST, CLIENT_EFFECT_NONE},
                   [SHOAL_NODE_CHECK_STOP_ZONE] = {"ok-to-stop", CLIENT_MAY_STOP_ZONE, CLIENT_EFFECT_NONE}};

    struct client_message message = {.kind = CLIENT_MEMBER, .u.member.node = node};
    struct shoal_node_options given;
    const bool lacks_node = node == 0 && s && shoal_is_remote(s);
    if (lacks_node || action < SHOAL_NODE_DRAIN || action > SHOAL_NODE_CHECK_STOP_ZONE) {
        return request(s, "shoal_node_change", &message, CLIENT_EFFECT_NONE, "give a node's number and an action");
    }

    const char *refusal = LIB_BAD_OPTIONS;
    if (lib_options(options, &given, sizeof(given))) {
        refusal = read_settings(&given, &message.u.member.settings);
    }
    message.u.member.action = (uint8_t)actions[action].action;
    message.u.member.force = given.force;
    message.u.member.keep_tickets = given.keep_tickets;
    return request(s, actions[action].verb, &message, actions[action].effect, refusal);
}

struct shoal_op *shoal_node_check_remove(struct shoal *s, uint32_t node, bool force) {
    const struct client_message message = {.kind = CLIENT_MEMBER,
                                           .u.member = {.action = CLIENT_MAY_DISMISS, .node = node, .force = force}};
    return request(s, "remove", &message, CLIENT_EFFECT_NONE, node == 0 ? "give a node's number" : NULL);
}

struct shoal_op *shoal_scrub(struct shoal *s, bool start, uint64_t bytes_per_second) {
    const struct client_message message = {.kind = CLIENT_SCRUB,
                                           .u.scrub = {.now = start, .rate_bytes = bytes_per_second}};
    return request(s, "scrub", &message, CLIENT_EFFECT_ONCE, NULL);
}

struct shoal_op *shoal_bandwidth(struct shoal *s, uint64_t upload, uint64_t background) {
    const struct client_message message = {.kind = CLIENT_BANDWIDTH, .u.bandwidth = {upload, background}};
    return request(s, "bandwidth", &message, CLIENT_EFFECT_ONCE, NULL);
}

static int take_limits(struct shoal_op *op, void *ret_limits) {
    struct lib_admin_op *a = (struct lib_admin_op *)op;
    const struct shoal_bandwidth_limits **out = ret_limits;
    *out = NULL;
    TRY(take_response(op, CLIENT_BANDWIDTH));
    a->limits = (struct shoal_bandwidth_limits){a->response->u.bandwidth.upload, a->response->u.bandwidth.background};
    *out = &a->limits;
    return 0;
}

int shoal_bandwidth_result(struct shoal_op *op, const struct shoal_bandwidth_limits **ret_limits) {
    return lib_wait(op, &admin_family, take_limits, (void *)ret_limits);
}

_Static_assert((int)SHOAL_PRIORITY_CLIENTS == CLIENT_PRIORITY_CLIENTS &&
                   (int)SHOAL_PRIORITY_BACKGROUND == CLIENT_PRIORITY_BACKGROUND,
               "the numbers are sent as they are");

struct shoal_op *shoal_priority(struct shoal *s, enum shoal_priority priority) {
    const struct client_message message = {.kind = CLIENT_PRIORITY, .u.priority = (enum client_priority)priority};
    const char *refusal = message.u.priority < CLIENT_PRIORITIES ? NULL : "the priority is unknown";
    return request(s, "priority", &message, CLIENT_EFFECT_ONCE, refusal);
}

static int take_priority(struct shoal_op *op, void *ret_priority) {
    TRY(take_response(op, CLIENT_PRIORITY));
    *(enum shoal_priority *)ret_priority = (enum shoal_priority)((struct lib_admin_op *)op)->response->u.priority;
    return 0;
}

int shoal_priority_result(struct shoal_op *op, enum shoal_priority *ret_priority) {
    return lib_wait(op, &admin_family, take_priority, ret_priority);
}

struct shoal_op *shoal_vouch(struct shoal *s) {
    const char *refusal = NULL;
    if (s && shoal_is_remote(s)) {
        refusal = "this needs a handle with the node's data directory";
    }
    return request(s, "vouch", &(const struct client_message){.kind = CLIENT_VOUCH}, CLIENT_EFFECT_ONCE, refusal);
}

static int take_text(struct shoal_op *op, enum client_kind kind, void *ret_text) {
    const struct lib_admin_op *a = (const struct lib_admin_op *)op;
    TRY(take_response(op, kind));
    TRY(lib_scratch_reset(op, a->response->u.text.size + 1));
    *(const char **)ret_text = lib_scratch_text(op, a->response->u.text.bytes, a->response->u.text.size);
    return 0;
}

/* ---- lost nodes ------------------------------------------------------------------------------------------------- */

_Static_assert(SHOAL_ABANDON_MAX == CLIENT_ABANDON_MAX, "the public limit is that of the protocol");

struct shoal_op *shoal_abandon(struct shoal *s, const uint32_t *nodes, size_t count, bool confirms) {
    struct client_message message = {.kind = CLIENT_ABANDON, .u.abandon.confirms = confirms};
    if (count > SHOAL_ABANDON_MAX) {
        return request(s, "abandon", &message, CLIENT_EFFECT_NONE, "too many nodes");
    }
    for (size_t i = 0; i < count; i++) {
        message.u.abandon.nodes[message.u.abandon.count++] = nodes[i];
    }
    return request(s, "abandon", &message, confirms ? CLIENT_EFFECT_ONCE : CLIENT_EFFECT_NONE, NULL);
}

static int take_report(struct shoal_op *op, void *ret_report) {
    return take_text(op, CLIENT_ABANDON, ret_report);
}

int shoal_abandon_result(struct shoal_op *op, const char **ret_report) {
    return lib_wait(op, &admin_family, take_report, (void *)ret_report);
}

struct shoal_op *shoal_losses_accept(struct shoal *s) {
    return request(s, "accept", &(const struct client_message){.kind = CLIENT_LOSS_ACCEPT}, CLIENT_EFFECT_ONCE, NULL);
}

/* A remote handle may reach either side. */
struct shoal_op *shoal_yield(struct shoal *s, bool cancels) {
    const struct client_message message = {.kind = CLIENT_YIELD, .u.yield.cancels = cancels};
    const char *refusal = s && shoal_is_remote(s) ? "this needs a handle with the node's data directory" : NULL;
    return request(s, "yield", &message, CLIENT_EFFECT_ONCE, refusal);
}

static struct shoal_op *request_with_chunk(struct shoal *s, const struct client_message *message, const void *bytes,
                                           size_t size) {
    struct shoal_op *op = lib_begin(s, &admin_family);
    if (!op) {
        return NULL;
    }
    ((struct lib_admin_op *)op)->kind = message->kind;
    const struct client_call_params params = {.request = message,
                                              .verb = "reclaim",
                                              .effect = CLIENT_EFFECT_NONE,
                                              .body_bytes = &(const struct space_bytes){bytes, size}};
    return lib_started(op, client_call(op->handle->core, NULL, &params));
}

struct shoal_op *shoal_lost_return(struct shoal *s, const struct shoal_lost *lost, const void *bytes, size_t size,
                                   uint8_t shards) {
    struct client_message message = {.kind = CLIENT_CHUNK_RETURN, .u.chunk_return.shards = shards};
    memcpy(&message.u.chunk_return.chunk.digest, &lost->chunk, sizeof(lost->chunk));
    memcpy(message.u.chunk_return.chunk.version, &lost->version, sizeof(lost->version));
    return request_with_chunk(s, &message, bytes, size);
}

struct shoal_op *shoal_chunk_find(struct shoal *s, const struct shoal_digest *chunk, const void *bytes, size_t size,
                                  uint8_t shards) {
    struct client_message message = {.kind = CLIENT_CHUNK_FIND, .u.chunk_return.shards = shards};
    memcpy(&message.u.chunk_return.chunk.digest, chunk, sizeof(*chunk));
    return request_with_chunk(s, &message, bytes, size);
}

static int take_chunk(struct shoal_op *op, void *out) {
    TRY(take_response(op, CLIENT_CHUNK_FIND));
    const struct client_message *response = ((struct lib_admin_op *)op)->response;
    *(struct space_bytes *)out = (struct space_bytes){response->u.data.bytes, response->u.data.size};
    return 0;
}

int shoal_chunk_find_result(struct shoal_op *op, const uint8_t **ret_bytes, size_t *ret_size) {
    struct space_bytes chunk;
    TRY(lib_wait(op, &admin_family, take_chunk, &chunk));
    *ret_bytes = chunk.bytes;
    *ret_size = chunk.size;
    return 0;
}

struct shoal_op *shoal_chunk_used(struct shoal *s, const struct shoal_digest *chunk) {
    struct client_message message = {.kind = CLIENT_CHUNK_USED};
    memcpy(&message.u.chunk_return.chunk.digest, chunk, sizeof(*chunk));
    return request(s, "reclaim", &message, CLIENT_EFFECT_NONE, NULL);
}

/* ---- the replica count ------------------------------------------------------------------------------------------ */

struct shoal_op *shoal_replicas_set(struct shoal *s, uint32_t count, bool dry_run) {
    const struct client_message message = {.kind = CLIENT_REPLICAS_SET,
                                           .u.replicas_set = {.count = count, .dry_run = dry_run}};
    const char *refusal = NULL;
    if (count == 0 || count > SHOAL_REPLICAS_MAX) {
        refusal = "the replica count must be from 1 to 7";
    }
    return request(s, "set", &message, dry_run ? CLIENT_EFFECT_NONE : CLIENT_EFFECT_ONCE, refusal);
}

static int take_forecast(struct shoal_op *op, void *ret_forecast) {
    struct lib_admin_op *a = (struct lib_admin_op *)op;
    TRY(take_response(op, CLIENT_REPLICAS_SET));
    const struct client_replicas_forecast *forecast = &a->response->u.forecast;
    a->forecast = (struct shoal_replica_forecast){forecast->count_before, forecast->host_limit, forecast->bytes_before,
                                                  forecast->bytes_after};
    *(const struct shoal_replica_forecast **)ret_forecast = &a->forecast;
    return 0;
}

int shoal_replicas_set_result(struct shoal_op *op, const struct shoal_replica_forecast **ret_forecast) {
    return lib_wait(op, &admin_family, take_forecast, (void *)ret_forecast);
}

/* ---- upgrades --------------------------------------------------------------------------------------------------- */

_Static_assert((int)SHOAL_UPGRADE_SHOW == CLIENT_UPGRADE_SHOW && (int)SHOAL_UPGRADE_HOLD == CLIENT_UPGRADE_HOLD &&
                   (int)SHOAL_UPGRADE_RESUME == CLIENT_UPGRADE_RESUME &&
                   (int)SHOAL_UPGRADE_FINALIZE == CLIENT_UPGRADE_FINALIZE,
               "the public actions are those of the protocol");

struct shoal_op *shoal_upgrade(struct shoal *s, int action) {
    const struct client_message message = {.kind = CLIENT_UPGRADE, .u.upgrade.action = (uint8_t)action};
    const char *refusal = NULL;
    if (action < 0 || action >= CLIENT_UPGRADE_ACTIONS) {
        refusal = "unknown action";
    }
    return request(s, "upgrade", &message, action == SHOAL_UPGRADE_SHOW ? CLIENT_EFFECT_NONE : CLIENT_EFFECT_ONCE,
                   refusal);
}

static int read_releases(struct lib_admin_op *a) {
    struct rows_reader rows = a->rows;
    size_t count = 0;
    int rc;
    admin_release(&a->base);
    a->releases = calloc(rows.left + 1, sizeof(*a->releases));
    a->release_pointers =
        (const struct shoal_node_release **)calloc(rows.left + 1, sizeof(struct shoal_node_release *));
    if (!a->releases || !a->release_pointers) {
        return ERR_NOMEM;
    }

    while ((rc = rows_next(&rows, &a->releases[count].row)) == 0) {
        const struct client_member_versions *row = &a->releases[count].row;
        a->releases[count].release =
            (struct shoal_node_release){.number = row->node,
                                        .name = row->name,
                                        .reachable = row->reachable,
                                        .release = row->versions.release,
                                        .oldest = row->versions.oldest,
                                        .newest = row->versions.newest,
                                        .can_roll_back = row->versions.required < row->versions.newest};
        a->release_pointers[count] = &a->releases[count].release;
        count++;
    }

    const struct node_versions *own = &a->response->u.versions.node;
    a->upgrade = (struct shoal_upgrade){
        .active = own->active, .held = own->held, .nodes = a->release_pointers, .node_count = count};
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int take_upgrade(struct shoal_op *op, void *ret_upgrade) {
    struct lib_admin_op *a = (struct lib_admin_op *)op;
    const struct shoal_upgrade **out = ret_upgrade;
    *out = NULL;
    TRY(take_response(op, CLIENT_UPGRADE));
    TRY(read_releases(a));
    *out = &a->upgrade;
    return 0;
}

int shoal_upgrade_result(struct shoal_op *op, const struct shoal_upgrade **ret_upgrade) {
    return lib_wait(op, &admin_family, take_upgrade, (void *)ret_upgrade);
}
