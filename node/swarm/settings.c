/*
 * This node's settings: name, zone, role and capacity. The startup values apply until the member table has them. From
 * then on the table is authoritative, including changes that were made while the node was down.
 */
#include <inttypes.h>
#include <string.h>

#include "node/swarm/internal.h"

/* A new capacity moves data, and the size of a file system in a shared pool changes all the time. */
#define GROWTH_PARTS 32

/* One row selects the bounds for all. They need no forecast, because no node's upper bound rises. */
static bool selects_tight_bounds(const struct roster *r) {
    struct groups_info root;
    groups_info(r->params.groups, GROUPS_ROOT, &root);
    return root.here && groups_has_feature(r->params.groups, FEATURE_TIGHT_BOUNDS) && !members_tight_bounds(r->members);
}

struct member settings_wanted(const struct roster *r) {
    const struct member *row = members_find(r->members, r->swarm.self);
    struct member want = r->own;

    bool publishes = groups_has_feature(r->params.groups, FEATURE_HOSTS);
    const char *host = row ? row->host : NULL;
    if (publishes && host_check_passed(r)) {
        host = r->params.host;
    }
    if (host) {
        memcpy(want.host, host, strnlen(host, sizeof(want.host) - 1));
    }
    want.tight_bounds = (row && row->tight_bounds) || selects_tight_bounds(r);
    if (!groups_has_feature(r->params.groups, FEATURE_ROLES)) {
        want.role = MEMBER_STEADY;
    }
    if (!row) {
        return want;
    }

    if (!peers_reached(r->params.peers)) {
        memcpy(want.addr, row->addr, sizeof(want.addr)); /* publish only an address that a peer has verified (I12) */
    }
    if (row->name[0] != '\0' || r->introduced) {
        memcpy(want.name, row->name, sizeof(want.name));
        want.allowed = row->allowed;
    }
    if (want.allowed > 0 && want.capacity > want.allowed) {
        want.capacity = want.allowed;
    }

    memcpy(want.zone, row->zone, sizeof(want.zone));
    want.away_for_ms = row->away_for_ms;
    want.away_until_ms = row->away_until_ms;
    want.replicas = row->replicas;
    want.rescue = row->rescue;
    want.role = row->role;
    want.seed = row->seed;
    want.strict_bound = row->strict_bound;
    want.state = row->state == MEMBER_DRAINING ? MEMBER_DRAINING : MEMBER_UP;
    return want;
}

static uint64_t limit_disk(const struct roster *r) {
    return disk_set_limit(r->params.disk, r->own.allowed);
}

bool settings_follow_disk(struct roster *r) {
    const uint64_t capacity = limit_disk(r);
    const bool grown = capacity > r->own.capacity + r->own.capacity / GROWTH_PARTS;
    if (grown) {
        log_event_as(r->params.log, LOG_DISK, LOG_INFO, LOG_FIELDS({"capacity_bytes", capacity}),
                     "the file system has grown: the capacity is now %" PRIu64 " MiB", capacity >> 20);
        r->own.capacity = capacity;
    }
    return grown;
}

void settings_take(struct roster *r) {
    const struct member *row = members_find(r->members, r->swarm.self);
    if (!row || row->name[0] == '\0') {
        return; /* the table does not have the settings yet */
    }
    if (row->allowed != r->own.allowed) {
        r->own.allowed = row->allowed;
        r->own.capacity = limit_disk(r);
    }
    r->params.settled(r->params.ctx, row);
}

/* The command names the row that it changes, so a delayed copy of it cannot undo a later 'shoal set'. */
bool settings_change_due(const struct roster *r, struct command *out) {
    const struct member *row = members_find(r->members, r->swarm.self);
    if (r->params.change.which == 0 || !row || (row->name[0] == '\0' && !r->introduced)) {
        return false;
    }
    if ((r->params.change.which & SETTING_ROLE) && !groups_has_feature(r->params.groups, FEATURE_ROLES)) {
        return false; /* The change stays pending until the upgrade is finalized (I16). */
    }
    *out = (struct command){.kind = COMMAND_MEMBER_SETTINGS,
                            .u.settings = {.node = row->node, .seen = row->changed, .change = r->params.change}};
    return true;
}
