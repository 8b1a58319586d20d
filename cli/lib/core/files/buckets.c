/* A listing of buckets. */
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "cli/lib/core/link/pager_internal.h"
#include "node/wire/name.h"

struct client_buckets {
    struct client_op op;
    struct client_pager pager;
    char last[NAME_BUCKET_MAX];
};

int client_buckets_next(struct client_op *op, struct client_bucket *out) {
    struct client_buckets *b = (struct client_buckets *)op;
    struct client_text *last = &b->pager.request.u.bucket.bucket;
    int rc = client_pager_next(&b->pager, out);
    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    }
    if (rc != 0) {
        return rc;
    }
    if (b->pager.request.u.bucket.one) {
        return 0;
    }

    /* The name is the cursor of the next page. A name out of order could make the listing endless. */
    if (out->name.size > sizeof(b->last) ||
        name_key_order(out->name.bytes, out->name.size, last->bytes, last->size) <= 0) {
        client_op_fail_protocol(op);
        return op->status;
    }
    memcpy(b->last, out->name.bytes, out->name.size);
    last->size = out->name.size;
    return 0;
}

static void buckets_step(struct client_op *op) {
    client_pager_step(&((struct client_buckets *)op)->pager);
}

struct client_op *client_buckets(struct client *client, struct client_op *parent, const char *name) {
    static const struct client_op_type type = {.step = buckets_step};
    size_t size = name ? strlen(name) : 0;
    struct client_buckets *b = client_op_new(client, parent, &type, sizeof(*b));
    if (!b) {
        return NULL;
    }
    b->pager = (struct client_pager){.owner = &b->op, .verb = "bucket"};
    if (size > sizeof(b->last)) {
        client_op_fail(&b->op, ERR_TOO_LARGE, "bucket: a name has at most %d bytes", NAME_BUCKET_MAX);
        return &b->op;
    }

    if (name) {
        memcpy(b->last, name, size);
    }
    b->pager.request =
        (struct client_message){.kind = CLIENT_BUCKETS, .u.bucket = {.bucket = {b->last, size}, .one = name != NULL}};
    return &b->op;
}

struct client_op *client_bucket_head(struct client *client, struct client_op *parent, const char *name) {
    struct client_op *op = client_buckets(client, parent, name);
    if (op) {
        ((struct client_buckets *)op)->pager.request.u.bucket.record_only = true;
    }
    return op;
}
