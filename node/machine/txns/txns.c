/* Two-phase commit: applies commands in several groups atomically. node/txns is the coordinator.
 *
 *   prepare  Each command but one is validated and stored as an intent, which blocks conflicting commands.
 *   decide   The remaining command is applied at once, and the same entry stores the decision to commit.
 *   resolve  The intents are applied or discarded.
 *
 * A transaction is identified by the client and sequence number of its deciding command. A party that has waited too
 * long sends TXN_PUSH to that command's group. If the command has not been applied, the push stores ERR_ABORTED as its
 * exactly-once result (clients.c), so it can never commit. A decision is deleted only after every part that writes has
 * been resolved, so no such part can mistake a deleted decision for an abort. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/txns/txns_internal.h"

/* ---- the query ---- */

int machine_txns(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page) {
    struct row_key at, last;
    struct slice key, value;
    struct txn_row row;
    machine_range(arc, &at, &last);
    if (!q->from_start && q->after_decision) {
        txn_key_decision(&q->after_txn, &at);
    } else if (!q->from_start) {
        txn_key_intent(&q->after_txn, &at);
    }
    int rc = q->from_start ? txn_seek(t, TABLE_TXNS, row_key_slice(&at), &key, &value)
                           : txn_next(t, TABLE_TXNS, row_key_slice(&at), &key, &value);
    while (rc == 0 && machine_arc_holds(arc, get_u64(key.bytes)) && page_has_space(page)) {
        rc = txn_row_get(value, &row);
        row.command.size = row.claims.size = 0;
        if (rc == 0) {
            page_put_txn(page, &row);
            rc = txn_next(t, TABLE_TXNS, key, &key, &value);
        }
    }
    return rc;
}

/* ---- TXN_PUSH and TXN_FORGET ---- */

/* Sets r->live if the transaction has committed, and aborts it if it is undecided. In the stored ERR_ABORTED result,
 * `live` instead marks an abort by a push, which the coordinator may retry. */
static int txn_push(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct txn_id *id = &c->u.txn.intent.id;
    const struct command decides = {.client = id->client, .seq = id->seq};
    struct row_key key;
    struct slice value;
    struct buf response;
    bool known = false;
    txn_key_decision(&c->u.txn.intent, &key);
    int rc = apply_get_row(a, TABLE_TXNS, &key, &value);
    if (rc != ERR_NOT_FOUND) {
        r->live = rc == 0;
        return rc;
    }
    buf_init(&response, MACHINE_ROW_MAX);
    rc = machine_client_recall(a, &decides, &response, &known);
    if (rc == 0 && known) { /* If no other part writes, the stored result is the only record of the decision. */
        struct command_result was;
        r->live = command_result_decode(response.bytes, response.size, &was) == 0 && was.status == 0;
    } else if (rc == 0) {
        command_result_encode(&(const struct command_result){.status = ERR_ABORTED, .live = true}, &response);
        rc = response.error;
        rc = rc ? rc : machine_client_record(a, &decides, (struct slice){response.bytes, response.size});
    }
    buf_release(&response);
    return rc;
}

static int txn_forget_decision(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct row_key key;
    (void)r;
    txn_key_decision(&c->u.txn.intent, &key);
    return apply_del_row(a, TABLE_TXNS, &key);
}

/* ---- encodings and command rows ---- */

static const struct field txn_fields[] = {
    F_PART(struct command, u.txn.intent, txn_intent_schema), F_BOOL(struct command, u.txn.commits),
    F_BYTES(struct command, u.txn.command.bytes, u.txn.command.size, MACHINE_ROW_MAX),
    F_BYTES(struct command, u.txn.waiting.bytes, u.txn.waiting.size, MACHINE_ROW_MAX)};

static bool txn_valid(const struct command *c) {
    return c->u.txn.intent.id.client != 0;
}

static bool decide_valid(const struct command *c) {
    const struct command_txn *x = &c->u.txn;
    struct txn_part parts[TXN_PARTS_MAX];
    uint32_t count = 0;
    return txn_valid(c) && x->intent.id.client == c->client && x->intent.id.seq == c->seq &&
           (x->waiting.size == 0 || txn_parts_decode(x->waiting, parts, &count) == 0);
}

static bool part_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, c->u.txn.intent.part.position);
}

static bool home_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, c->u.txn.intent.home);
}

/* The first three rows have no `apply`, because participant.c applies them. */
const struct command_row command_txn_prepare = {COMMAND_FIELDS(txn_fields), .valid = txn_valid, .belongs = part_belongs,
                                                .carries = true, .traits = COMMAND_OF_TXN};
const struct command_row command_txn_decide = {COMMAND_FIELDS(txn_fields), .valid = decide_valid,
                                               .belongs = home_belongs, .carries = true, .traits = COMMAND_OF_TXN};
const struct command_row command_txn_resolve = {COMMAND_FIELDS(txn_fields), .valid = txn_valid,
                                                .belongs = part_belongs};
const struct command_row command_txn_push = {COMMAND_FIELDS(txn_fields), .valid = txn_valid, .belongs = home_belongs,
                                             .apply = txn_push};
const struct command_row command_txn_forget = {COMMAND_FIELDS(txn_fields), .valid = txn_valid, .belongs = home_belongs,
                                               .apply = txn_forget_decision};
