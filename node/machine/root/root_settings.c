/* The settings that operators control for each member: its name, zone, space allowance and maintenance period. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/wire/peer.h"
#include "node/wire/settings.h"

struct name_search {
    const char *name;
    uint32_t except;
    bool taken;
};

static bool is_free(void *ctx, const struct member *row) {
    struct name_search *n = ctx;
    n->taken = row->node != n->except && row->state != MEMBER_GONE && strcmp(row->name, n->name) == 0;
    return !n->taken;
}

int machine_name_taken(struct apply_context *a, const char *name, uint32_t except, bool *ret_taken) {
    struct name_search n = {.name = name, .except = except};
    int rc = machine_members_walk(a, is_free, &n);
    *ret_taken = n.taken;
    return rc;
}

/* Makes a member's first name unique. Nodes may share a host name, so the member's number is appended if needed. If
 * that is too long or also taken, the member has no name, only its number. */
static int name_first(struct apply_context *a, struct member *row) {
    char numbered[2 * MEMBER_NAME_SIZE];
    bool taken = false;
    int rc = machine_name_taken(a, row->name, row->node, &taken);
    if (rc != 0 || !taken) {
        return rc;
    }
    int size = snprintf(numbered, sizeof(numbered), "%s-%" PRIu32, row->name, row->node);
    memset(row->name, 0, sizeof(row->name));
    if (size >= MEMBER_NAME_SIZE) {
        return 0;
    }
    rc = machine_name_taken(a, numbered, row->node, &taken);
    if (rc == 0 && !taken) {
        memcpy(row->name, numbered, (size_t)size);
    }
    return rc;
}

/* Sets the allowance, but never so low that the node could not start and learn of a higher one. */
static void allow(uint64_t allowed, struct member *row) {
    row->allowed = allowed > 0 && allowed < MEMBER_ALLOWED_MIN ? MEMBER_ALLOWED_MIN : allowed;
    row->capacity = row->allowed > 0 && row->capacity > row->allowed ? row->allowed : row->capacity;
}

int machine_settings_keep(struct apply_context *a, const struct member *now, struct member *row) {
    bool first = now->name[0] == '\0';
    memcpy(row->zone, now->zone, sizeof(row->zone));
    allow(first && now->allowed == 0 ? row->allowed : now->allowed, row);
    row->away_for_ms = now->away_for_ms;
    row->away_until_ms = now->away_until_ms;
    row->replicas = now->replicas;
    row->tight_bounds = row->tight_bounds || now->tight_bounds;
    if (first && row->name[0] != '\0') {
        return name_first(a, row);
    }
    memcpy(row->name, now->name, sizeof(row->name));
    return 0;
}

static void change(const struct member_settings *s, uint64_t stamp_ms, struct member *row) {
    if ((s->which & SETTING_NAME) && row->name[0] == '\0' && row->allowed == 0) {
        /* Once named, the member can no longer report its startup allowance, so keep its current capacity. */
        allow(row->capacity, row);
    }
    if (s->which & SETTING_NAME) {
        memcpy(row->name, s->name, sizeof(row->name));
    }
    if (s->which & SETTING_ZONE) {
        memcpy(row->zone, s->zone, sizeof(row->zone));
    }
    if (s->which & SETTING_ALLOWED) {
        allow(s->allowed, row);
    }
    if (s->which & SETTING_AWAY) {
        row->away_for_ms = s->away_for_ms;
        row->away_until_ms = s->away_for_ms > 0 ? stamp_ms + s->away_for_ms : 0;
    }
}

/* Returns the command's status. Only a member that is up can enter maintenance. */
static int judge(const struct member *now, const struct command *c, bool taken) {
    const struct member_settings *s = &c->u.settings.change;
    bool leaves = (s->which & SETTING_AWAY) && s->away_for_ms > 0;
    if (now->state == MEMBER_GONE || (leaves && now->state != MEMBER_UP)) {
        return ERR_REFUSED;
    }
    if (c->u.settings.seen > 0 && c->u.settings.seen != now->changed) {
        return ERR_STALE;
    }
    return taken ? ERR_EXISTS : 0;
}

static int settings_apply(struct apply_context *a, const struct command *c, struct root_value *root,
                          struct command_result *r) {
    struct member now, row;
    bool taken = false;
    int rc = machine_member_get(a, c->u.settings.node, &now);
    if (rc == 0 && (c->u.settings.change.which & SETTING_NAME)) {
        rc = machine_name_taken(a, c->u.settings.change.name, now.node, &taken);
    }
    if (rc != 0) {
        return rc;
    }
    row = now;
    r->node = now.node;
    r->status = judge(&now, c, taken);
    if (r->status == 0) {
        change(&c->u.settings.change, a->stamp_ms, &row);
        if (!member_fields_equal(&now, &row)) {
            rc = machine_member_put(a, root, &row);
        }
        r->epoch = root->epoch;
    }
    return rc;
}

static int member_settings(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct root_value root;
    CHECK(c->kind == COMMAND_MEMBER_SETTINGS);
    int rc = machine_root_get(a, &root);
    if (rc == 0) {
        r->epoch = root.epoch;
        rc = settings_apply(a, c, &root, r);
    }
    if (rc == ERR_NOT_FOUND) {
        r->status = ERR_NOT_FOUND;
        return 0;
    }
    return rc;
}

/* ---- encoding and command row ---- */

static const struct field settings_fields[] = {F_UINT(struct command, u.settings.node),
                                               F_UINT(struct command, u.settings.seen),
                                               F_STRUCT(struct command, u.settings.change, member_settings_schema)};

const struct command_row command_member_settings = {COMMAND_FIELDS(settings_fields), .apply = member_settings};
