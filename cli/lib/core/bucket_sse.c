/* Changes the SSE mode in a bucket's record, and then the gateways' row.
 *
 *   RECORD ──▶ DATE ──▶ ROW ──a row was removed──▶ RECORD_AGAIN
 *
 * The record comes first, so that its refusal changes nothing. Gateways copy a row into the record, and may have done
 * so just before the removal. An interrupted change leaves the default on. */
#include <stdio.h>

#include "cli/lib/core/files/files.h"
#include "cli/lib/core/spaces/spaces.h"
#include "crypto/errors.h"
#include "node/base/s3_config.h"

enum sse_change_stage { SSE_CHANGE_RECORD, SSE_CHANGE_DATE, SSE_CHANGE_ROW, SSE_CHANGE_RECORD_AGAIN };

struct sse_change {
    struct client_op op;
    struct client_op *child;
    enum sse_change_stage stage;
    char bucket[NAME_BUCKET_MAX + 1];
    uint64_t created_ms;
    bool turns_off;
};

static void begin_stage(struct sse_change *s, enum sse_change_stage stage, struct client_op *child) {
    client_op_free(s->child);
    s->stage = stage;
    s->child = child;
    if (!child) {
        client_op_fail_as(&s->op, NULL);
    }
}

static struct client_op *change_row(struct sse_change *s) {
    char row[SPACE_KEY_MAX];
    (void)snprintf(row, sizeof(row), S3_BUCKET_ROW_FORMAT, s->bucket, s->created_ms, S3_ENCRYPTION_SETTING);
    const struct space_text key = space_text_from(row);
    const struct space_step put = {
        .when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = key, .value = space_bytes_from(S3_ENCRYPTION_DOCUMENT)};
    const struct space_step removal = {.when = SPACE_ELSE, .kind = SPACE_REMOVE, .keys.key = key};
    const struct space_step steps[] = {{.kind = SPACE_IF_CREATED, .keys.key = key}, s->turns_off ? removal : put};
    const struct client_txn_params params = {.space = S3_CONFIG_SPACE, .steps = steps, .count = 2, .idempotent = true};
    return client_txn(s->op.client, &s->op, &params);
}

static struct client_op *turn_off_record(struct sse_change *s) {
    const struct bucket_change change = {.action = BUCKET_UPDATE, .if_created_ms = s->created_ms, .sets_sse = true};
    const struct client_message request = {.kind = CLIENT_BUCKET_CHANGE,
                                           .u.bucket = {.bucket = client_text_of(s->bucket), .change = change}};
    return client_file_request(s->op.client, &s->op, &request, NULL);
}

static void change_step(struct client_op *op) {
    struct sse_change *s = (struct sse_change *)op;
    struct client_bucket found = {0};
    int rc;

    if (s->stage == SSE_CHANGE_DATE) {
        rc = client_buckets_next(s->child, &found);
    } else {
        rc = s->child->status;
    }
    if (rc == CLIENT_PENDING) {
        return;
    }
    if (rc < 0) {
        client_op_fail_as(op, s->child);
        return;
    }
    if (rc != 0) {
        client_op_fail_protocol(op);
        return;
    }

    if (s->stage == SSE_CHANGE_RECORD) {
        begin_stage(s, SSE_CHANGE_DATE, client_bucket_head(op->client, op, s->bucket));
    } else if (s->stage == SSE_CHANGE_DATE) {
        s->created_ms = found.record.created_ms;
        begin_stage(s, SSE_CHANGE_ROW, change_row(s));
    } else if (s->stage == SSE_CHANGE_ROW && s->turns_off && !client_txn_response(s->child, NULL)->held) {
        begin_stage(s, SSE_CHANGE_RECORD_AGAIN, turn_off_record(s));
    } else {
        client_op_finish(op);
    }
}

struct client_op *client_bucket_set_sse(struct client *client, const struct client_message *request) {
    static const struct client_op_type type = {.step = change_step};
    const struct client_text bucket = request->u.bucket.bucket;
    struct sse_change *s = client_op_new(client, NULL, &type, sizeof(*s));
    if (!s) {
        return NULL;
    }
    (void)snprintf(s->bucket, sizeof(s->bucket), "%.*s", (int)bucket.size, bucket.bytes);
    s->turns_off = request->u.bucket.change.kind.sse == BUCKET_SSE_OFF;
    begin_stage(s, SSE_CHANGE_RECORD, client_file_request(client, &s->op, request, NULL));
    return &s->op;
}
