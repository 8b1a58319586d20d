/* The outbox lists deleted versions whose chunk references must still be dropped. The leader drops them in the chunks'
 * groups, and then deletes the row with OUTBOX_DONE. */
#include "crypto/check.h"
#include "node/machine/command_row_internal.h"

int machine_outbox_add(struct apply_context *a, const struct name *n, const struct version *v, struct slice chunks) {
    struct row_key key;
    CHECK(chunks.size > 0);
    row_key_version(name_position(n), v, &key);
    outbox_value_encode(n, chunks, &a->row);
    int rc = apply_put_row(a, TABLE_OUTBOX, &key);
    return rc == 0 ? apply_add_effect(a, EFFECT_OUTBOX, NULL, v) : rc;
}

static int outbox_done(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct row_key key;
    CHECK(c->kind == COMMAND_OUTBOX_DONE);
    CHECK(r->status == 0);
    row_key_version(name_position(&c->u.version.name), &c->u.version.version, &key);
    int rc = machine_pins_clear(a, name_position(&c->u.version.name), &c->u.version.version);
    return rc ? rc : apply_del_row(a, TABLE_OUTBOX, &key);
}

/* ---- the command's row ---- */

static bool belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.version.name));
}

static const struct field done_fields[] = {F_OWN(struct command, u.version.name, field_any_name),
                                           F_FIXED(struct command, u.version.version)};

const struct command_row command_outbox_done = {COMMAND_FIELDS(done_fields), .valid = command_has_version,
                                                .belongs = belongs, .apply = outbox_done,
                                                .traits = COMMAND_KEEPS_PRECEDENTS};
