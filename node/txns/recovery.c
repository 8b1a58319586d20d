/* Recovers transactions whose coordinator has crashed or is unreachable. Each group's leader resolves the rows in its
 * TXNS table that have waited too long.
 *
 * - An intent: push the transaction in its deciding group, which aborts it if it is undecided; then resolve the intent.
 * - A decision: resolve all parts that wait for it; then delete it. */
#include <stdlib.h>

#include "node/txns/internal.h"

#define RECOVERY_DELAY_MS 1000 /* Delay from a new intent or decision to the first scan. */
#define RECOVERY_RETRY_MS 200  /* Interval between scans while rows remain. */
/* The age at which a row is recovered. With the next scan, two commits and a blocked operation's next retry, the total
 * stays within TXNS_WAIT_MAX_MS. */
#define RECOVERY_AGE_MS 1400
#define RECOVERY_GROUPS_MAX 8
#define RECOVERY_COMMANDS_MAX 256

enum recovery_step { RECOVERY_PUSH, RECOVERY_PUSHING, RECOVERY_RESOLVE, RECOVERY_DONE };

struct txn_recovery {
    struct leader_task_item item; /* Must be the first member. */
    struct txn_intent intent;
    bool decided; /* The row is a decision, not an intent. */
    bool commits;
    enum recovery_step step;
    uint32_t resolves_sent, count;
    struct txn_part parts[TXN_PARTS_MAX];
};

static void recovery_query(void *ctx, const struct leader_task_page *page, struct query *out) {
    (void)ctx;
    out->kind = QUERY_TXNS;
    out->u.txns.after = page->txn;
    out->u.txns.after_decision = page->decided;
}

/* A row that is still too young is marked as failed, so that the leader task scans it again. */
static int recovery_row(void *ctx, struct leader_task_page *page) {
    const struct txns *txns = ctx;
    struct txn_row row;
    TRY(page_txn_next(&page->rows, &row));

    struct txn_recovery *recovery = calloc(1, sizeof(*recovery));
    CHECK(recovery);
    recovery->intent = row.intent;
    recovery->decided = recovery->commits = row.decided;
    recovery->step = row.decided ? RECOVERY_RESOLVE : RECOVERY_PUSH;
    const uint64_t age_ms = groups_client_timeout_ms(txns->params.groups, row.intent.id.client, RECOVERY_AGE_MS);
    recovery->item.failed = groups_stamp_ms(txns->params.groups, page->group) < row.stamp_ms + age_ms;
    if (!row.decided) {
        recovery->count = 1;
        recovery->parts[0] = row.intent.part;
    } else if (txn_parts_decode(row.waiting, recovery->parts, &recovery->count) != 0) {
        free(recovery);
        return ERR_PROTOCOL;
    }
    TAILQ_INSERT_TAIL(&page->items, &recovery->item, link);
    page->position = row.intent.part.position;
    page->txn = row.intent;
    page->decided = row.decided;
    return 0;
}

static bool recovery_next(void *ctx, struct leader_task_item *item, struct command *out, uint32_t *group) {
    const struct txns *txns = ctx;
    struct txn_recovery *recovery = (struct txn_recovery *)item;
    if (recovery->step == RECOVERY_PUSH) {
        out->kind = COMMAND_TXN_PUSH;
        out->u.txn.intent = recovery->intent;
        *group = groups_of(txns->params.groups, recovery->intent.home);
        recovery->step = RECOVERY_PUSHING;
        return true;
    }
    if (recovery->step == RECOVERY_RESOLVE && recovery->resolves_sent < recovery->count) {
        out->kind = COMMAND_TXN_RESOLVE;
        out->u.txn = (struct command_txn){
            .intent = {.id = recovery->intent.id, .part = recovery->parts[recovery->resolves_sent]},
            .commits = recovery->commits};
        *group = groups_of(txns->params.groups, recovery->parts[recovery->resolves_sent].position);
        recovery->resolves_sent++;
        return true;
    }

    /* Only a decision is deleted, and only after all its parts are resolved. */
    const bool all_resolved = recovery->step == RECOVERY_RESOLVE && item->waiting == 0;
    if (!recovery->decided || !all_resolved) {
        return false;
    }

    out->kind = COMMAND_TXN_FORGET;
    out->u.txn.intent = recovery->intent;
    recovery->step = RECOVERY_DONE;
    txns->params.metrics->txns_late++;
    return true;
}

static void recovery_command_done(void *ctx, struct leader_task_item *item, const struct command_result *result) {
    struct txn_recovery *recovery = (struct txn_recovery *)item;
    (void)ctx;
    if (recovery->step == RECOVERY_PUSHING) {
        recovery->commits = result->has_committed;
        recovery->step = RECOVERY_RESOLVE;
    }
}

int recovery_new(struct txns *txns) {
    const struct leader_task_params params = {.groups = txns->params.groups,
                                              .pages_max = RECOVERY_GROUPS_MAX,
                                              .commands_max = RECOVERY_COMMANDS_MAX,
                                              .retry_ms = RECOVERY_RETRY_MS,
                                              .delay_ms = RECOVERY_DELAY_MS,
                                              .build_query = recovery_query,
                                              .row = recovery_row,
                                              .next = recovery_next,
                                              .on_result = recovery_command_done,
                                              .ctx = txns};
    return leader_task_new(&params, &txns->txn_recovery);
}
