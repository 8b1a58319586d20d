/* Applies server-side encryption to the files of a transaction, with the decision and the cipher of a put. */
#include "cli/lib/core/encryption/sse_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define TARGETS_MAX 16 /* that are read at a time */

struct sse_commit_file {
    struct client_message put;
    struct client_op *target; /* NULL if the part needs none */
};

struct sse_commit {
    struct client_op op;
    struct buf body;
    struct client_part parts[CLIENT_PARTS_MAX]; /* they point into `body`, or into a child that has encrypted them */
    uint32_t count, started, finished;
    struct sse_commit_file files[TARGETS_MAX]; /* a ring, of the parts from `finished` to `started` */
    bool has_encrypted;
};

static struct client_message put_of(const struct client_part *part) {
    return (struct client_message){
        .kind = CLIENT_PUT, .u.put = {.name = part->name, .condition = part->condition, .size = part->bytes.size}};
}

/* The node refuses a larger file before it stores anything. */
static bool needs_target(struct client *client, const struct client_part *part) {
    const struct client_message put = put_of(part);
    return part->kind == CLIENT_PART_PUT && part->bytes.size <= INLINE_MAX && sse_needs_target(client, &put);
}

bool sse_commit_is_needed(struct client *client, const struct client_part *files, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        if (needs_target(client, &files[i])) {
            return true;
        }
    }
    return false;
}

static void start_part(struct sse_commit *c, uint32_t index) {
    struct sse_commit_file *file = &c->files[index % TARGETS_MAX];
    CHECK(!file->target);
    if (!needs_target(c->op.client, &c->parts[index])) {
        return;
    }
    file->put = put_of(&c->parts[index]);
    file->target = sse_target(&c->op, &file->put);
    if (!file->target) {
        client_op_fail_as(&c->op, NULL);
    }
}

/* Returns false while the part waits for its target, and after a failure. */
static bool finish_part(struct sse_commit *c, uint32_t index) {
    struct sse_commit_file *file = &c->files[index % TARGETS_MAX];
    if (!file->target) {
        return true;
    }
    if (file->target->status == CLIENT_PENDING) {
        return false;
    }
    if (file->target->status < 0) {
        client_op_fail_as(&c->op, file->target);
        return false;
    }

    if (sse_target_encrypts(file->target)) {
        const struct client_op *cipher = sse_put_part(&c->op, &file->put, &c->parts[index]);
        if (!cipher || cipher->status < 0) {
            client_op_fail_as(&c->op, cipher);
            return false;
        }
        c->has_encrypted = true;
    }
    client_op_free(file->target);
    file->target = NULL;
    return true;
}

static void commit_step(struct client_op *op) {
    struct sse_commit *c = (struct sse_commit *)op;
    while (op->status == CLIENT_PENDING && c->finished < c->count) {
        if (c->started < c->count && c->started - c->finished < TARGETS_MAX) {
            start_part(c, c->started);
            c->started++;
            continue;
        }
        if (!finish_part(c, c->finished)) {
            return;
        }
        c->finished++;
    }
    client_op_finish(op);
}

static void commit_release(struct client_op *op) {
    buf_release(&((struct sse_commit *)op)->body);
}

struct client_op *sse_commit(struct client_op *commit, const struct buf *body) {
    static const struct client_op_type type = {.step = commit_step, .release = commit_release};
    struct sse_commit *c = client_op_new(commit->client, commit, &type, sizeof(*c));
    if (!c) {
        return NULL;
    }

    buf_init(&c->body, CLIENT_DATA_MAX);
    buf_append(&c->body, body->bytes, body->size);
    if (c->body.error) {
        client_op_fail_as(&c->op, NULL);
    } else if (client_parts_decode((struct space_bytes){c->body.bytes, c->body.size}, c->parts, &c->count) != 0) {
        client_op_fail(&c->op, ERR_INVALID, "txn: a name is too long or not UTF-8");
    }
    return &c->op;
}

bool sse_commit_encode(const struct client_op *op, struct buf *out) {
    const struct sse_commit *c = (const struct sse_commit *)op;
    CHECK(op->status == 0);
    client_parts_encode(c->parts, c->count, out);
    return c->has_encrypted;
}
