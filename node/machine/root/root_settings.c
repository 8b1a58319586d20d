/* The settings that operators control for each member: its name, zone, role, space allowance and maintenance. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/wire/peer.h"
#include "node/wire/settings.h"
#include "crypto/minmax.h"

struct name_search {
    const char *name;
    uint32_t except;
    bool taken;
};

static bool is_free(void *ctx, const struct member *row) {
    struct name_search *search = ctx;
    search->taken = row->node != search->except && row->state != MEMBER_GONE && strcmp(row->name, search->name) == 0;
    return !search->taken;
}

int machine_name_taken(struct apply_context *context, const char *name, uint32_t except, bool *ret_taken) {
    struct name_search search = {.name = name, .except = except};
    int rc = machine_members_walk(context, is_free, &search);
    *ret_taken = search.taken;
    return rc;
}

/* Makes a member's first name unique. Nodes may share a host name, so the member's number is appended if needed. If
 * that is too long or also taken, the member has no name, only its number. */
static int make_name_unique(struct apply_context *context, struct member *row) {
    char numbered[2 * MEMBER_NAME_SIZE];
    bool taken = false;
    TRY(machine_name_taken(context, row->name, row->node, &taken));
    if (!taken) {
        return 0;
    }

    int size = snprintf(numbered, sizeof(numbered), "%s-%" PRIu32, row->name, row->node);
    memset(row->name, 0, sizeof(row->name));
    if (size >= MEMBER_NAME_SIZE) {
        return 0;
    }
    TRY(machine_name_taken(context, numbered, row->node, &taken));
    if (!taken) {
        memcpy(row->name, numbered, (size_t)size);
    }
    return 0;
}

/* Sets the allowance, but never so low that the node could not start and learn of a higher one. */
static void set_allowance(uint64_t allowed, struct member *row) {
    if (allowed == 0) {
        row->allowed = 0;
        return;
    }
    row->allowed = MAX(allowed, MEMBER_ALLOWED_MIN);
    row->capacity = MIN(row->capacity, row->allowed);
}

int machine_settings_keep(struct apply_context *context, const struct member *now, struct member *row) {
    bool is_first_report = now->name[0] == '\0';
    memcpy(row->zone, now->zone, sizeof(row->zone));
    const bool takes_own_allowance = is_first_report && now->allowed == 0;
    set_allowance(takes_own_allowance ? row->allowed : now->allowed, row);
    row->away_for_ms = now->away_for_ms;
    row->away_until_ms = now->away_until_ms;
    row->replicas = now->replicas;
    row->rescue = now->rescue;
    row->role = now->role;
    row->seed = now->seed;
    row->strict_bound = now->strict_bound;
    row->tight_bounds = row->tight_bounds || now->tight_bounds;
    if (is_first_report && row->name[0] != '\0') {
        return make_name_unique(context, row);
    }
    memcpy(row->name, now->name, sizeof(row->name));
    return 0;
}

static void apply_change(const struct member_settings *settings, uint64_t stamp_ms, struct member *row) {
    if ((settings->which & SETTING_NAME) && row->name[0] == '\0' && row->allowed == 0) {
        /* Once named, the member can no longer report its startup allowance, so keep its current capacity. */
        set_allowance(row->capacity, row);
    }
    if (settings->which & SETTING_NAME) {
        memcpy(row->name, settings->name, sizeof(row->name));
    }
    if (settings->which & SETTING_ZONE) {
        memcpy(row->zone, settings->zone, sizeof(row->zone));
    }
    if (settings->which & SETTING_ROLE) {
        row->role = settings->role;
    }
    if (settings->which & SETTING_ALLOWED) {
        set_allowance(settings->allowed, row);
    }
    if (settings->which & SETTING_AWAY) {
        row->away_for_ms = settings->away_for_ms;
        row->away_until_ms = settings->away_for_ms > 0 ? stamp_ms + settings->away_for_ms : 0;
    }
}

/* Returns the command's status. Only a member that is up can enter maintenance. */
static int change_refusal(const struct member *current, const struct command *command, bool taken) {
    const struct member_settings *settings = &command->u.settings.change;
    bool enters_maintenance = (settings->which & SETTING_AWAY) && settings->away_for_ms > 0;
    if (current->state == MEMBER_GONE) {
        return ERR_REFUSED;
    }
    if (enters_maintenance && current->state != MEMBER_UP) {
        return ERR_REFUSED;
    }
    if (command->u.settings.seen > 0 && command->u.settings.seen != current->changed) {
        return ERR_STALE;
    }
    if (taken) {
        return ERR_EXISTS;
    }
    return 0;
}

static int settings_apply(struct apply_context *context, const struct command *command, struct root_value *root,
                          struct command_result *result) {
    const struct member_settings *settings = &command->u.settings.change;
    struct member current;
    bool taken = false;
    TRY(machine_member_get(context, command->u.settings.node, &current));
    if (settings->which & SETTING_NAME) {
        TRY(machine_name_taken(context, settings->name, current.node, &taken));
    }
    result->node = current.node;
    result->status = change_refusal(&current, command, taken);
    if (result->status != 0) {
        return 0;
    }

    struct member row = current;
    apply_change(settings, context->stamp_ms, &row);
    if (!member_fields_equal(&current, &row)) {
        TRY(machine_member_put(context, root, &row));
    }
    result->epoch = root->epoch;
    return 0;
}

static int member_settings(struct apply_context *context, const struct command *command,
                           struct command_result *result) {
    struct root_value root;
    CHECK(command->kind == COMMAND_MEMBER_SETTINGS);
    TRY(machine_root_begin(context, &root, result));
    if (result->status != 0) {
        return 0;
    }
    const int rc = settings_apply(context, command, &root, result);
    if (rc == ERR_NOT_FOUND) {
        result->status = ERR_NOT_FOUND;
        return 0;
    }
    return rc;
}

/* ---- encoding and command row ---- */

static const struct field settings_fields[] = {F_UINT(struct command, u.settings.node),
                                               F_UINT(struct command, u.settings.seen),
                                               F_STRUCT(struct command, u.settings.change, member_settings_schema)};

const struct command_row command_member_settings = {COMMAND_FIELDS(settings_fields), .apply = member_settings};
