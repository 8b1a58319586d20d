/* Applies one command: decodes it, detects repeats and conflicts with prepared transactions, and runs its handler. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"

/* Returns whether the command is valid for this arc. This depends only on the command and the arc, so a repeat of a
 * rejected command needs no stored result. */
static bool belongs(const struct machine_arc *arc, const struct command *command) {
    const struct command_row *row = command_row(command->kind);
    if (command->client != 0 && command->ack_below > command->seq) {
        return false;
    }
    if (!row->belongs) {
        return arc->root;
    }
    return row->belongs(arc, command);
}

/* Checks for a conflict with a prepared transaction. Most arcs have none, so that is tested first. */
static int claim(struct apply_context *context, const struct command_row *row, const struct command *command,
                 struct command_result *result) {
    struct claims claims;
    bool has_transactions;
    TRY(machine_has_rows(context->txn, context->arc, TABLE_TXNS, &has_transactions));
    if (!has_transactions) {
        return 0;
    }
    context->effects->generalizes = false; /* The transaction may have claimed another name. */
    row->claims(command, &claims);
    return machine_claim(context, &claims, result);
}

/* Sets *ret_waits if a transaction blocked the command. Its result is then not stored, because it will be retried. */
static int apply_command(struct apply_context *context, const struct command *command, struct buf *result,
                         bool *ret_waits) {
    const struct command_row *row = command_row(command->kind);
    machine_handler *handler = row->apply ? row->apply : machine_two_phase;
    struct command_result outcome = {0};
    if (row->claims) {
        TRY(claim(context, row, command, &outcome));
    }
    if (outcome.status == 0) {
        TRY(handler(context, command, &outcome));
    }

    *ret_waits = outcome.status == ERR_BUSY;
    command_result_encode(&outcome, result);
    buf_clear(&context->row); /* The response may have pointed into it. */
    return result->error;
}

static int apply_once(struct apply_context *context, const struct command *command, struct buf *result) {
    bool known = false, waits = false;
    size_t mark = result->size;
    int rc = machine_client_recall(context, command, result, &known);
    if (rc != 0 || known) {
        context->effects->verdict = VERDICT_REPEAT;
        return rc;
    }
    TRY(apply_command(context, command, result, &waits));
    if (waits) {
        return 0;
    }
    CHECK(result->size > mark);
    return machine_client_record(context, command, (struct slice){result->bytes + mark, result->size - mark});
}

int machine_apply(struct txn *txn, const struct machine_arc *arc, struct machine_time at, struct machine_place in,
                  const uint8_t *command, size_t size, struct buf *result, struct machine_effects *effects) {
    struct apply_context context = {.txn = txn,
                                    .arc = arc,
                                    .stamp_ms = at.stamp_ms,
                                    .wall_ms = at.wall_ms,
                                    .index = in.index,
                                    .term = in.term,
                                    .config_index = in.config_index,
                                    .may_thin = in.may_thin,
                                    .effects = effects};
    struct command decoded;
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
    CHECK(arc->root || arc->first <= arc->last);
    effects->verdict = VERDICT_PARTICULAR;
    if (command_decode(command, size, space, &decoded) != 0 || !belongs(arc, &decoded)) {
        command_result_encode(&(struct command_result){.status = ERR_INVALID}, result);
        return result->error;
    }

    buf_init(&context.row, MACHINE_ROW_MAX);
    size_t mark = result->size;
    bool waits = false;
    txn_bound_scans(txn, arc->root ? UINT64_MAX : arc->last);
    int rc;
    if (decoded.client != 0) {
        rc = apply_once(&context, &decoded, result);
    } else {
        rc = apply_command(&context, &decoded, result, &waits);
    }
    txn_bound_scans(txn, UINT64_MAX);
    buf_release(&context.row);

    if (apply_tolerates_corruption(&context, rc)) {
        result->size = mark;
        command_result_encode(&(struct command_result){.status = ERR_DAMAGED}, result);
        rc = result->error;
    }
    return rc;
}

bool machine_expected_result(const struct machine_arc *arc, struct machine_time at, const uint8_t *command, size_t size,
                             struct machine_likeness *ret_likeness, struct buf *result) {
    struct command decoded;
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
    struct command_result expected = {.modified_ms = at.wall_ms};
    if (command_decode(command, size, space, &decoded) != 0 || !belongs(arc, &decoded)) {
        return false;
    }
    const struct command_row *row = command_row(decoded.kind);
    if (!row->likeness || !row->likeness(&decoded, ret_likeness, &expected.version)) {
        return false;
    }
    command_result_encode(&expected, result);
    return result->error == 0;
}
