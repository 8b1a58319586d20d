/* Keeps the tasks of a batch from replacing each other's outputs. A claim is a file of the job that is named after the
 * output, and holds the number of the first task that wanted it. The output itself cannot serve as the claim, because a
 * task does replace the file of an earlier job. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/jobs/scheduler/txn_internal.h"
#include "crypto/errors.h"

#define CLAIM_NAME_BYTES 16
#define SHOWN_MAX 90 /* bytes of a name, so that the message fits into a task's record */

struct jobs_output_claim {
    struct client_op op;
    struct jobs_claimant claimant;
    struct jobs_path shown;
    struct client_op *file;
};

/* The end of a long name differs more than its start. */
static struct jobs_path shown_name(const char *name) {
    const size_t size = strlen(name);
    return size > SHOWN_MAX ? jobs_path("...%s", name + size - SHOWN_MAX) : jobs_path("%s", name);
}

static void claim_step(struct client_op *op) {
    const struct jobs_output_claim *c = (struct jobs_output_claim *)op;
    if (!client_op_await(op, c->file)) {
        return;
    }
    const struct buf *content = jobs_once_content(c->file);
    const uint64_t task = content->size == sizeof(task) ? get_u64(content->bytes) : UINT64_MAX;
    if (task == c->claimant.task) {
        client_op_finish(op);
        return;
    }
    client_op_fail(op, ERR_EXISTS, "%s is also an output of task %" PRIu64 "; put %s into its name", c->shown.text,
                   task, c->claimant.has_item ? "{}" : "$SHOAL_AGENT");
}

struct client_op *jobs_claim_output(struct client_op *parent, const struct jobs_claimant *claimant, const char *name) {
    static const struct client_op_type type = {.step = claim_step};
    struct jobs_output_claim *c = client_op_new(parent->client, parent, &type, sizeof(*c));
    char hex[HEX_SIZE(CLAIM_NAME_BYTES)];
    uint8_t task[sizeof(uint64_t)];
    struct digest digest;
    if (!c) {
        return NULL;
    }
    if (name[0] == '\0' || name[strlen(name) - 1] == '/') {
        client_op_finish(&c->op); /* tasks may share a directory */
        return &c->op;
    }

    c->claimant = *claimant;
    c->shown = shown_name(name);
    digest_of(name, strlen(name), &digest);
    hex_encode(digest.bytes, CLAIM_NAME_BYTES, hex);
    put_u64(task, claimant->task);
    const struct jobs_path file = jobs_path("%sclaim/%s", claimant->files.text, hex);
    const struct buf content = {.bytes = task, .size = sizeof(task)};
    (void)client_op_replace(&c->op, &c->file, jobs_once_file(&c->op, file.text, &content));
    return &c->op;
}
