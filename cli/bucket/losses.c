/* See losses.h. */
#include "cli/bucket/losses.h"

#include "cli/term/connect.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/base/codec.h"

static int end_request(struct shoal_op *op, int status) {
    const int exit_code = cli_report(op, status);
    shoal_op_free(op);
    return exit_code;
}

static int end_silently(struct shoal_op *op, int status) {
    shoal_op_free(op);
    return status == SHOAL_DONE ? 0 : status;
}

struct loss_query {
    const char *bucket;
    int last_kind;
    uint64_t timeout_ms; /* of each page; 0: the default */
    int (*end)(struct shoal_op *op, int status);
};

static int each_loss(struct shoal *shoal, const struct loss_query *query, loss_visitor *visit, void *ctx) {
    struct shoal_loss_page last = {.more = true};
    while (last.more) {
        const struct shoal_loss_page *page;
        const struct shoal_loss *loss;
        struct shoal_op *op = shoal_losses(shoal, query->bucket, query->last_kind, &last.cursor);
        if (query->timeout_ms > 0) {
            op = shoal_op_set_timeout(op, query->timeout_ms);
        }
        int status = shoal_losses_result(op, &page);
        if (status != 0) {
            return query->end(op, status);
        }
        last = *page;
        while ((status = shoal_loss_next(op, &loss)) == 0) {
            visit(ctx, loss);
        }
        TRY(query->end(op, status));
    }
    return 0;
}

int losses_each(struct shoal *shoal, const char *bucket, int last_kind, loss_visitor *visit, void *ctx) {
    const struct loss_query query = {.bucket = bucket, .last_kind = last_kind, .end = end_request};
    return each_loss(shoal, &query, visit, ctx);
}

int losses_each_accepted(struct shoal *shoal, const char *bucket, loss_visitor *visit, void *ctx) {
    const struct shoal_loss_page *page;
    const struct shoal_loss *loss;
    struct shoal_op *op = shoal_losses_accepted(shoal, bucket);
    int status = shoal_losses_result(op, &page);
    while (status == 0 && (status = shoal_loss_next(op, &loss)) == 0) {
        visit(ctx, loss);
    }
    return end_request(op, status);
}

static void add_to_stamp(void *ctx, const struct shoal_loss *event) {
    uint64_t *stamp = ctx;
    const uint64_t numbers[] = {*stamp, event->first, (uint64_t)event->cause, event->time_ms, event->repeats};
    uint8_t bytes[sizeof(numbers)];
    struct digest digest;
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        put_u64(bytes + i * sizeof(numbers[0]), numbers[i]);
    }
    digest_of(bytes, sizeof(bytes), &digest);
    *stamp = get_u64(digest.bytes) | 1;
}

uint64_t losses_event_id(const struct shoal_loss *event) {
    uint64_t id = 0;
    add_to_stamp(&id, event);
    return id;
}

int losses_stamp(struct shoal *shoal, const char *bucket, uint64_t *ret_stamp) {
    *ret_stamp = 0;
    return losses_each(shoal, bucket, SHOAL_LOSS_PENDING, add_to_stamp, ret_stamp);
}

static void add_if_rollback(void *stamp, const struct shoal_loss *event) {
    if (event->cause == SHOAL_LOSS_BY_ROLLBACK) {
        add_to_stamp(stamp, event);
    }
}

int losses_rollback_stamp(struct shoal *shoal, uint64_t timeout_ms, uint64_t *ret_stamp) {
    const struct loss_query query = {.last_kind = SHOAL_LOSS_PENDING, .timeout_ms = timeout_ms, .end = end_silently};
    *ret_stamp = 0;
    return each_loss(shoal, &query, add_if_rollback, ret_stamp);
}

bool losses_are_pending(struct shoal *shoal, const char *bucket, uint64_t timeout_ms) {
    const struct loss_query query = {
        .bucket = bucket, .last_kind = SHOAL_LOSS_PENDING, .timeout_ms = timeout_ms, .end = end_silently};
    uint64_t stamp = 0;
    (void)each_loss(shoal, &query, add_to_stamp, &stamp);
    return stamp != 0;
}

int losses_bookmark(struct shoal *shoal, const char *bucket, int action, struct shoal_bookmark_token *token,
                    bool *ret_rolled_back) {
    const struct shoal_bookmark_check *check;
    struct shoal_op *op = shoal_bookmark(shoal, bucket, token, action);
    const int status = shoal_bookmark_result(op, &check);
    if (status == 0) {
        *token = check->token;
        *ret_rolled_back = check->is_rolled_back;
    }
    return end_request(op, status);
}
