/* Recovers transactions whose coordinator has crashed or is unreachable. Each group's leader resolves the rows in its
 * TXNS table that have waited too long.
 *
 *   an intent    push the transaction in its deciding group, which aborts it if it is undecided; then resolve the
 * intent a decision   resolve all parts that wait for it; then delete it */
#include <stdlib.h>

#include "node/txns/internal.h"

#define LATE_LOOK_MS 1000 /* Delay from a new intent or decision to the first scan. */
#define LATE_AGAIN_MS 200 /* Interval between scans while rows remain. */
/* The age at which a row is recovered. With the next scan, two commits and a blocked operation's next retry, the total
 * stays within TXNS_WAIT_MAX_MS. */
#define LATE_AFTER_MS 1400
#define LATE_GROUPS_MAX 8
#define LATE_COMMANDS_MAX 256

enum recovery_step { RECOVERY_PUSH, RECOVERY_PUSHING, RECOVERY_RESOLVE, RECOVERY_DONE };

struct txn_recovery {
    struct leader_task_item item; /* Must be the first member. */
    struct txn_intent intent;
    bool decided; /* The row is a decision, not an intent. */
    bool commits;
    enum recovery_step step;
    uint32_t reported, count;
    struct txn_part parts[TXN_PARTS_MAX];
};

static void recovery_query(void *ctx, const struct leader_task_page *p, struct query *out) {
    (void)ctx;
    out->kind = QUERY_TXNS;
    out->after_txn = p->txn;
    out->after_decision = p->decided;
}

/* A row that is still too young is marked as failed, so that the leader task scans it again. */
static int recovery_row(void *ctx, struct leader_task_page *p) {
    const struct txns *t = ctx;
    struct txn_row row;
    int rc = page_txn_next(&p->rows, &row);
    struct txn_recovery *l = rc ? NULL : calloc(1, sizeof(*l));
    if (rc) {
        return rc;
    }
    CHECK(l);
    l->intent = row.intent;
    l->decided = l->commits = row.decided;
    l->step = row.decided ? RECOVERY_RESOLVE : RECOVERY_PUSH;
    l->item.failed = groups_stamp_ms(t->params.groups, p->group) < row.stamp_ms + LATE_AFTER_MS;
    if (!row.decided) {
        l->count = 1;
        l->parts[0] = row.intent.part;
    } else if (txn_parts_decode(row.waiting, l->parts, &l->count) != 0) {
        free(l);
        return ERR_PROTOCOL;
    }
    TAILQ_INSERT_TAIL(&p->items, &l->item, link);
    p->position = row.intent.part.position;
    p->txn = row.intent;
    p->decided = row.decided;
    return 0;
}

static bool recovery_next(void *ctx, struct leader_task_item *i, struct command *out, uint32_t *group) {
    const struct txns *t = ctx;
    struct txn_recovery *l = (struct txn_recovery *)i;
    if (l->step == RECOVERY_PUSH) {
        out->kind = COMMAND_TXN_PUSH;
        out->u.txn.intent = l->intent;
        *group = groups_of(t->params.groups, l->intent.home);
        l->step = RECOVERY_PUSHING;
        return true;
    }
    if (l->step == RECOVERY_RESOLVE && l->reported < l->count) {
        out->kind = COMMAND_TXN_RESOLVE;
        out->u.txn =
            (struct command_txn){.intent = {.id = l->intent.id, .part = l->parts[l->reported]}, .commits = l->commits};
        *group = groups_of(t->params.groups, l->parts[l->reported].position);
        l->reported++;
        return true;
    }
    if (l->step != RECOVERY_RESOLVE || !l->decided || i->waiting > 0) {
        return false;
    }
    out->kind = COMMAND_TXN_FORGET;
    out->u.txn.intent = l->intent;
    l->step = RECOVERY_DONE;
    t->params.metrics->txns_late++;
    return true;
}

static void recovery_command_done(void *ctx, struct leader_task_item *i, const struct command_result *result) {
    struct txn_recovery *l = (struct txn_recovery *)i;
    (void)ctx;
    if (l->step == RECOVERY_PUSHING) {
        l->commits = result->live;
        l->step = RECOVERY_RESOLVE;
    }
}

int recovery_new(struct txns *t) {
    const struct leader_task_params params = {.groups = t->params.groups,
                                              .pages_max = LATE_GROUPS_MAX,
                                              .commands_max = LATE_COMMANDS_MAX,
                                              .retry_ms = LATE_AGAIN_MS,
                                              .delay_ms = LATE_LOOK_MS,
                                              .build_query = recovery_query,
                                              .row = recovery_row,
                                              .next = recovery_next,
                                              .on_result = recovery_command_done,
                                              .ctx = t};
    return leader_task_new(&params, &t->txn_recovery);
}
