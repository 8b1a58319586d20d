/* A file that is written once. Of several writers, and of the retries of one, all end with the first content. */
#include "cli/jobs/scheduler/txn_internal.h"
#include "cli/lib/core/files/files.h"
#include "crypto/check.h"
#include "crypto/errors.h"

struct jobs_once_file {
    struct client_op op;
    struct jobs_path name;
    struct buf content;
    struct client_op *put, *get;
};

static void begin_reading(struct jobs_once_file *f) {
    const struct client_message request = {
        .kind = CLIENT_GET, .u.get = {.name = client_text_of(f->name.text), .length = CLIENT_SIZE_UNKNOWN}};
    const struct client_get_params params = {.request = &request};
    buf_clear(&f->content);
    (void)client_op_replace(&f->op, &f->get, client_get(f->op.client, &f->op, &params));
}

static void continue_reading(struct jobs_once_file *f) {
    const uint8_t *bytes;
    size_t size;
    int rc;
    while ((rc = client_get_read(f->get, &bytes, &size)) == 0 && !f->content.error) {
        buf_append(&f->content, bytes, size);
    }

    if (f->content.error) {
        client_op_fail(&f->op, f->content.error, "%s: %s", f->name.text, err_text(f->content.error));
    } else if (rc == CLIENT_DONE) {
        client_op_finish(&f->op);
    } else if (rc != CLIENT_PENDING) {
        client_op_fail_as(&f->op, f->get);
    }
}

static void once_step(struct client_op *op) {
    struct jobs_once_file *f = (struct jobs_once_file *)op;
    if (f->get) {
        continue_reading(f);
    } else if (f->put->status == ERR_PRECONDITION) {
        begin_reading(f);
    } else if (client_op_await(op, f->put)) {
        client_op_finish(op);
    }
}

static void once_release(struct client_op *op) {
    buf_release(&((struct jobs_once_file *)op)->content);
}

struct client_op *jobs_once_file(struct client_op *parent, const char *name, const struct buf *content) {
    static const struct client_op_type type = {.step = once_step, .release = once_release};
    struct jobs_once_file *f = client_op_new(parent->client, parent, &type, sizeof(*f));
    if (!f) {
        return NULL;
    }
    f->name = jobs_path("%s", name);
    buf_init(&f->content, JOBS_LIST_MAX);
    if (!content) {
        begin_reading(f);
        return &f->op;
    }

    const struct client_message request = {
        .kind = CLIENT_PUT, .u.put = {.name = client_text_of(name), .condition = CLIENT_ABSENT, .size = content->size}};
    buf_append(&f->content, content->bytes, content->size);
    (void)client_op_replace(&f->op, &f->put, client_file_request(parent->client, &f->op, &request, &f->content));
    return &f->op;
}

const struct buf *jobs_once_content(const struct client_op *op) {
    CHECK(op->status == 0);
    return &((const struct jobs_once_file *)op)->content;
}
