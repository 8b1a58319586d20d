/* Applies one command: decodes it, detects repeats and conflicts with prepared transactions, and runs its handler. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"

/* This depends only on the command and the arc, so a repeat of a rejected command needs no stored result. */
static bool belongs(const struct machine_arc *arc, const struct command *c) {
    const struct command_row *row = command_row(c->kind);
    if (c->client != 0 && c->ack_below > c->seq) {
        return false;
    }
    return row->belongs ? row->belongs(arc, c) : arc->root;
}

/* Checks for a conflict with a prepared transaction. Most arcs have none, so that is tested first. */
static int claim(struct apply_context *a, const struct command_row *row, const struct command *c,
                 struct command_result *r) {
    struct claims mine;
    bool has = false;
    int rc = machine_has_rows(a->t, a->arc, TABLE_TXNS, &has);
    if (rc == 0 && has) {
        a->effects->generalizes = false; /* The transaction may have claimed another name. */
        row->claims(c, &mine);
        rc = machine_claim(a, &mine, r);
    }
    return rc;
}

/* Sets *ret_waits if a transaction blocked the command. Its result is then not stored, because it will be retried. */
static int apply_command(struct apply_context *a, const struct command *c, struct buf *result, bool *ret_waits) {
    const struct command_row *row = command_row(c->kind);
    struct command_result r = {0};
    int rc = row->claims ? claim(a, row, c, &r) : 0;
    if (rc == 0 && r.status == 0) {
        rc = row->apply ? row->apply(a, c, &r) : machine_two_phase(a, c, &r);
    }
    *ret_waits = r.status == ERR_BUSY;
    if (rc == 0) {
        command_result_encode(&r, result);
        buf_clear(&a->row); /* r.response may have pointed into it. */
        rc = result->error;
    }
    return rc;
}

static int apply_once(struct apply_context *a, const struct command *c, struct buf *result) {
    bool known = false, waits = false;
    size_t mark = result->size;
    int rc = machine_client_recall(a, c, result, &known);
    if (rc != 0 || known) {
        a->effects->verdict = VERDICT_REPEAT;
        return rc;
    }
    rc = apply_command(a, c, result, &waits);
    if (rc == 0 && !waits) {
        CHECK(result->size > mark);
        rc = machine_client_record(a, c, (struct slice){result->bytes + mark, result->size - mark});
    }
    return rc;
}

int machine_apply(struct txn *t, const struct machine_arc *arc, struct machine_time at, struct machine_place in,
                  const uint8_t *command, size_t size, struct buf *result, struct machine_effects *effects) {
    struct apply_context a = {.t = t,
                              .arc = arc,
                              .stamp_ms = at.stamp_ms,
                              .wall_ms = at.wall_ms,
                              .index = in.index,
                              .term = in.term,
                              .config_index = in.config_index,
                              .effects = effects};
    struct command c;
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
    CHECK(arc->root || arc->first <= arc->last);
    effects->verdict = VERDICT_PARTICULAR;
    if (command_decode(command, size, space, &c) != 0 || !belongs(arc, &c)) {
        command_result_encode(&(struct command_result){.status = ERR_INVALID}, result);
        return result->error;
    }
    buf_init(&a.row, MACHINE_ROW_MAX);
    size_t mark = result->size;
    bool waits = false;
    txn_bound_scans(t, arc->root ? UINT64_MAX : arc->last);
    int rc = c.client != 0 ? apply_once(&a, &c, result) : apply_command(&a, &c, result, &waits);
    txn_bound_scans(t, UINT64_MAX);
    buf_release(&a.row);
    if (apply_tolerates_corruption(&a, rc)) {
        result->size = mark;
        command_result_encode(&(struct command_result){.status = ERR_DAMAGED}, result);
        rc = result->error;
    }
    return rc;
}

bool machine_expected_result(const struct machine_arc *arc, struct machine_time at, const uint8_t *command, size_t size,
                             struct machine_likeness *ret_likeness, struct buf *result) {
    struct command c;
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
    struct command_result r = {.modified_ms = at.wall_ms};
    if (command_decode(command, size, space, &c) != 0 || !belongs(arc, &c)) {
        return false;
    }
    const struct command_row *row = command_row(c.kind);
    if (!row->likeness || !row->likeness(&c, ret_likeness, &r.version)) {
        return false;
    }
    command_result_encode(&r, result);
    return result->error == 0;
}
