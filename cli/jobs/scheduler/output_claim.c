/* Keeps the tasks of a batch from replacing each other's outputs. A claim is a file of the job that is named after the
 * output, and holds the number of the first task that wanted it. The output itself cannot serve as the claim, because a
 * task does replace the file of an earlier job. The claims go with their job, so a resumed list also checks the tag of
 * an existing output. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/jobs/scheduler/txn_internal.h"
#include "cli/lib/core/files/files.h"
#include "crypto/errors.h"

#define CLAIM_NAME_BYTES 16
#define SHOWN_MAX 90 /* bytes of a name, so that the message fits into a task's record */

struct jobs_output_claim {
    struct client_op op;
    struct jobs_claimant claimant;
    char name[CLIENT_NAME_MAX + 1];
    struct client_op *file, *stat;
};

/* The end of a long name differs more than its start. */
static struct jobs_path shown_name(const char *name) {
    const size_t size = strlen(name);
    return size > SHOWN_MAX ? jobs_path("...%s", name + size - SHOWN_MAX) : jobs_path("%s", name);
}

static void check_existing_output(struct jobs_output_claim *c) {
    const struct client_message *response;
    if (c->stat->status == ERR_NOT_FOUND) {
        client_op_finish(&c->op);
        return;
    }
    if (!client_op_await(&c->op, c->stat)) {
        return;
    }
    if (client_file_response(c->stat, &response) != 0 || response->kind != CLIENT_STAT_REPLY) {
        client_op_fail_protocol(&c->op);
        return;
    }
    const struct attributes *attributes = &response->u.stat_reply.attributes;
    if (item_tag_is_of_other(&c->claimant.tag, attributes->user, attributes->user_size)) {
        client_op_fail(&c->op, ERR_EXISTS, "%s is an output of another item; put {} into its name, or remove it",
                       shown_name(c->name).text);
        return;
    }
    client_op_finish(&c->op);
}

static void check_claim(struct jobs_output_claim *c) {
    if (!client_op_await(&c->op, c->file)) {
        return;
    }
    const struct buf *content = jobs_once_content(c->file);
    const uint64_t task = content->size == sizeof(task) ? get_u64(content->bytes) : UINT64_MAX;
    if (task != c->claimant.task) {
        client_op_fail(&c->op, ERR_EXISTS, "%s is also an output of task %" PRIu64 "; put %s into its name",
                       shown_name(c->name).text, task, c->claimant.has_item ? "{}" : "$SHOAL_AGENT");
        return;
    }
    if (!c->claimant.resumes) {
        client_op_finish(&c->op);
        return;
    }
    const struct client_message request = {.kind = CLIENT_STAT, .u.get.name = client_text_of(c->name)};
    (void)client_op_replace(&c->op, &c->stat, client_file_request(c->op.client, &c->op, &request, NULL));
}

static void claim_step(struct client_op *op) {
    struct jobs_output_claim *c = (struct jobs_output_claim *)op;
    if (c->stat) {
        check_existing_output(c);
    } else {
        check_claim(c);
    }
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

    if (strlen(name) > CLIENT_NAME_MAX) {
        client_op_fail(&c->op, ERR_INVALID, "%s: the name is too long", shown_name(name).text);
        return &c->op;
    }

    c->claimant = *claimant;
    memcpy(c->name, name, strlen(name) + 1);
    digest_of(name, strlen(name), &digest);
    hex_encode(digest.bytes, CLAIM_NAME_BYTES, hex);
    put_u64(task, claimant->task);
    const struct jobs_path file = jobs_path("%sclaim/%s", claimant->files.text, hex);
    const struct buf content = {.bytes = task, .size = sizeof(task)};
    (void)client_op_replace(&c->op, &c->file, jobs_once_file(&c->op, file.text, &content));
    return &c->op;
}
