/* Removes the files and the records that a job no longer needs, and claims and moves the files of an output directory.
 */
#include <stdio.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "cli/jobs/scheduler/txn_internal.h"

#define REMOVALS_MAX 16    /* in progress at a time */
#define TASKS_PER_PASS 256 /* one transaction removes at most SPACE_REMOVE_BYTES */

/* ---- files ------------------------------------------------------------------------------------------------------ */

struct jobs_purge {
    struct client_op op;
    struct jobs_path before; /* "": no limit */
    /* "", or the prefix to which the files move, in place of their first `from_size` bytes. */
    char to[CLIENT_NAME_MAX + 1];
    size_t from_size;
    bool claims; /* it only claims the new names */
    struct jobs_claimant claimant;
    struct client_op *list; /* NULL after its end */
    struct client_op *removals[REMOVALS_MAX];
};

static struct client_op *remove_file(struct jobs_purge *p, struct client_text name) {
    struct client_message request = {.kind = CLIENT_RM, .u.put = {.name = name, .removal = CLIENT_RM_NOW}};
    char to[2 * sizeof(p->to)];
    if (p->to[0] != '\0' && name.size >= p->from_size) {
        (void)snprintf(to, sizeof(to), "%s%.*s", p->to, (int)(name.size - p->from_size), name.bytes + p->from_size);
        if (p->claims) {
            return jobs_claim_output(&p->op, &p->claimant, to);
        }
        request = (struct client_message){.kind = CLIENT_COPY,
                                          .u.copy = {.from = name, .to = client_text_of(to), .moves = true}};
    }
    return client_file_request(p->op.client, &p->op, &request, NULL);
}

/* Returns NULL if no further name is available now. */
static struct client_op *remove_next(struct jobs_purge *p) {
    struct client_listed listed;
    if (!p->list) {
        return NULL;
    }
    const int rc = client_list_next(p->list, &listed);
    const bool is_selected = rc == 0 && (p->before.text[0] == '\0' ||
                                         client_name_order(listed.entry.name, client_text_of(p->before.text)) < 0);
    if (is_selected) {
        struct client_op *removal = NULL;
        (void)client_op_replace(&p->op, &removal, remove_file(p, listed.entry.name));
        return removal;
    }

    if (rc < 0) {
        client_op_fail_as(&p->op, p->list);
    } else if (rc != CLIENT_PENDING) {
        client_op_free(p->list);
        p->list = NULL;
    }
    return NULL;
}

static void purge_step(struct client_op *op) {
    struct jobs_purge *p = (struct jobs_purge *)op;
    bool is_busy = false;
    for (size_t i = 0; i < REMOVALS_MAX && op->status == CLIENT_PENDING; i++) {
        struct client_op *removal = p->removals[i];
        if (!removal || removal->status == ERR_NOT_FOUND || client_op_await(op, removal)) {
            client_op_free(removal);
            p->removals[i] = remove_next(p);
        }
        is_busy |= p->removals[i] != NULL;
    }
    if (!is_busy && !p->list) {
        client_op_finish(op);
    }
}

struct client_op *jobs_purge(struct client *client, struct client_op *parent, const char *prefix, const char *before) {
    static const struct client_op_type type = {.step = purge_step};
    struct jobs_purge *p = client_op_new(client, parent, &type, sizeof(*p));
    if (!p) {
        return NULL;
    }
    const struct client_list_params params = {.prefix = client_text_of(prefix)};
    p->before = jobs_path("%s", before ? before : "");
    (void)client_op_replace(&p->op, &p->list, client_list(client, &p->op, &params));
    return &p->op;
}

struct client_op *jobs_move_files(struct client_op *parent, const char *from, const char *to) {
    struct jobs_purge *p = (struct jobs_purge *)jobs_purge(parent->client, parent, from, NULL);
    if (!p) {
        return NULL;
    }
    (void)snprintf(p->to, sizeof(p->to), "%s", to);
    p->from_size = strlen(from);
    return &p->op;
}

struct client_op *jobs_claim_files(struct client_op *parent, const struct jobs_claimant *claimant, const char *from,
                                   const char *to) {
    struct jobs_purge *p = (struct jobs_purge *)jobs_move_files(parent, from, to);
    if (!p) {
        return NULL;
    }
    p->claims = true;
    p->claimant = *claimant;
    return &p->op;
}

/* ---- a whole job ------------------------------------------------------------------------------------------------ */

/* The specification goes first, so that the job cannot resume. The progress goes last: it reserves the name, and lets
 * an agent complete an interrupted removal. */
enum erase_state { ERASE_SPEC, ERASE_FILES, ERASE_RECORDS, ERASE_DONE };

struct jobs_erase {
    struct client_op op;
    enum erase_state state;
    char name[JOBS_NAME_SIZE];
    struct jobs_path space, files;
    uint64_t progress_revision;
    struct buf bounds; /* the number of the first task that each pass leaves, as 8 bytes */
    struct client_op *request;
};

static struct client_op *remove_records(struct jobs_erase *e) {
    struct jobs_txn txn;
    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(e->name, "spec"), 0);
    jobs_txn_if(&txn, jobs_key(e->name, "progress"), e->progress_revision);
    if (e->bounds.size > 0) {
        jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_UNTIL, jobs_key(e->name, "task/"),
                      jobs_task_key(e->name, get_u64(e->bounds.bytes)).text);
        buf_drop_front(&e->bounds, sizeof(uint64_t));
        e->state = ERASE_RECORDS;
    } else {
        jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_PREFIX, jobs_key(e->name, ""), NULL);
        e->state = ERASE_DONE;
    }
    return jobs_txn_send(&txn, &e->op, e->space.text);
}

static void erase_step(struct client_op *op) {
    struct jobs_erase *e = (struct jobs_erase *)op;
    if (!client_op_await(op, e->request)) {
        return;
    }

    if (e->state == ERASE_SPEC && !client_txn_response(e->request, NULL)->held) {
        client_op_fail(op, ERR_PRECONDITION, "job %s was changed during its removal; retry", e->name);
    } else if (e->state == ERASE_SPEC) {
        e->state = ERASE_FILES;
        (void)client_op_replace(op, &e->request, jobs_purge(op->client, op, e->files.text, NULL));
    } else if (e->state != ERASE_DONE) {
        (void)client_op_replace(op, &e->request, remove_records(e));
    } else {
        client_op_finish(op);
    }
}

static void erase_release(struct client_op *op) {
    buf_release(&((struct jobs_erase *)op)->bounds);
}

struct client_op *jobs_erase(struct client_op *parent, const struct jobs_pool *pool, const struct jobs_job *job) {
    static const struct client_op_type type = {.step = erase_step, .release = erase_release};
    struct jobs_erase *e = client_op_new(parent->client, parent, &type, sizeof(*e));
    struct jobs_txn txn;
    if (!e) {
        return NULL;
    }

    memcpy(e->name, job->name, sizeof(e->name));
    e->space = pool->space;
    e->files = jobs_files(pool->name, job->name, job->progress.id);
    e->progress_revision = job->progress_revision;
    buf_init(&e->bounds, SIZE_MAX);
    for (size_t i = TASKS_PER_PASS; i < job->tasks.count; i += TASKS_PER_PASS) {
        uint8_t number[sizeof(uint64_t)];
        put_u64(number, ((const struct jobs_task *)job->tasks.entries[i])->number);
        buf_append(&e->bounds, number, sizeof(number));
    }

    jobs_txn_init(&txn);
    jobs_txn_if_job(&txn, job);
    jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_ONE, jobs_key(job->name, "spec"), NULL);
    if (!txn.data.error) {
        txn.data.error = e->bounds.error;
    }
    (void)client_op_replace(&e->op, &e->request, jobs_txn_send(&txn, &e->op, e->space.text));
    return &e->op;
}

uint64_t jobs_erase_revision(const struct client_op *op) {
    CHECK(op->status == 0);
    return client_txn_response(((const struct jobs_erase *)op)->request, NULL)->revision;
}
