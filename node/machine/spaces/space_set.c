/* The command that sets a space's size limit or removes the space. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/spaces/space_internal.h"

#define ROWS_AT_ONCE 4096

static int write_head(struct apply_context *a, const struct digest *id, const struct space_head *head) {
    struct row_key key;
    space_key_of(id, SPACE_TAG_HEAD, &key);
    schema_encode(&space_head_schema, head, &a->row);
    int rc = apply_put_row(a, TABLE_SPACES, &key);
    return rc ? rc : apply_add_effect(a, EFFECT_SPACE, id, NULL);
}

/* Deletes the history in batches, and then the head. Sets r->live if the command must be repeated to finish. */
static int remove_space(struct apply_context *a, const struct digest *id, struct space_text name,
                        const struct space_head *head, struct command_result *r) {
    struct row_key all;
    size_t deleted = 0;
    int rc = 0;
    if (head->state.keys > 0 || head->state.leases > 0) {
        r->status = ERR_PRECONDITION;
        return 0;
    }
    /* Delete the old items before the changes that refer to them. */
    for (int i = 0; i < 2 && rc == 0 && !r->live; i++) {
        space_key_of(id, i == 0 ? SPACE_TAG_OLD_VERSION : SPACE_TAG_HISTORY, &all);
        rc = txn_del_range(a->t, TABLE_SPACES, row_key_slice(&all), row_key_slice(&all), ROWS_AT_ONCE, &deleted);
        r->live = deleted == ROWS_AT_ONCE;
    }
    if (rc != 0) {
        return rc;
    }
    if (!r->live) {
        space_key_of(id, SPACE_TAG_HEAD, &all);
        rc = apply_del_row(a, TABLE_SPACES, &all);
        return rc ? rc : apply_add_effect(a, EFFECT_SPACE, id, NULL);
    }
    struct space_head left = *head; /* The space must stay usable until the removal finishes. */
    left.name = name;
    left.state.trimmed = left.state.revision;
    left.state.changes = left.state.past_bytes = 0;
    return write_head(a, id, &left);
}

static int space_set(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct digest id;
    struct space_head head;
    space_id_of(c->u.space_set.name, &id);
    int rc = space_revision_load(a);
    rc = rc ? rc : space_head_get(a->t, &id, &head);
    if (rc == 0 && c->u.space_set.removes) {
        return remove_space(a, &id, c->u.space_set.name, &head, r);
    }
    if (rc == ERR_NOT_FOUND && !c->u.space_set.removes) {
        head.state = (struct space_state){.incarnation = a->revision, .revision = a->revision};
        rc = 0;
    }
    if (rc != 0) {
        r->status = rc == ERR_NOT_FOUND ? rc : 0;
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    head.name = c->u.space_set.name;
    head.state.bytes_max = c->u.space_set.bytes_max;
    return write_head(a, &id, &head);
}

static const struct field set_fields[] = {F_TEXT(struct command, u.space_set.name, SPACE_NAME_MAX),
                                          F_UINT(struct command, u.space_set.bytes_max),
                                          F_BOOL(struct command, u.space_set.removes)};

static bool set_valid(const struct command *c) {
    return c->u.space_set.name.size > 0;
}

static bool set_belongs(const struct machine_arc *arc, const struct command *c) {
    struct digest id;
    space_id_of(c->u.space_set.name, &id);
    return machine_arc_holds(arc, ring_position(&id));
}

static void claim_set(const struct command *c, struct claims *out) {
    struct digest id;
    space_id_of(c->u.space_set.name, &id);
    out->position = ring_position(&id);
    out->count = 1;
    out->of[0] = (struct claim){.keys = {.span = SPACE_PREFIX}, .changes = true};
}

const struct command_row command_space_set = {COMMAND_FIELDS(set_fields), .valid = set_valid, .belongs = set_belongs,
                                              .apply = space_set, .claims = claim_set};
