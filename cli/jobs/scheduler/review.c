/* Follows a change of a client's rights through all pools. Agents stop the same jobs by themselves (owners.c), but only
 * while they run and reach the swarm, and nobody would learn which.
 *
 *   the CLIENT ──▶ the SPACES ──▶ for each pool, its JOBS in the order of their names */
#include "cli/jobs/scheduler/control.h"
#include "cli/jobs/scheduler/txn_internal.h"
#include "cli/lib/core/link/remote.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/base/job_grant.h"

#define POOL_SPACES "jobs/"

enum review_state { REVIEW_CLIENT, REVIEW_SPACES, REVIEW_JOBS };

struct jobs_review {
    struct client_op op;
    enum review_state state;
    char owner[ACCESS_NAME_SIZE];
    bool is_preview;
    struct access_record client; /* zeros if no client has that name */
    struct jobs_table pools;     /* those that remain; an entry is only a name */
    struct jobs_pool pool;       /* the first of them */
    uint64_t revision;           /* an older view of it is of no use */
    char last_job[JOBS_NAME_SIZE];
    struct jobs_finding finding; /* for which `request` stops a job */
    struct buf findings;
    struct client_op *request;
};

static void take_client(struct jobs_review *r) {
    struct access_record record;
    int rc = CLIENT_DONE;
    if (r->is_preview && !jobs_await_client(&r->op, &r->request, &r->client)) {
        return;
    }
    while (!r->is_preview && (rc = client_list_access_next(r->request, &record)) == 0) {
        if (strcmp(record.grant.name, r->owner) == 0) {
            r->client = record;
        }
    }

    if (rc < 0) {
        client_op_fail_as(&r->op, r->request);
    } else if (rc == CLIENT_DONE) {
        r->state = REVIEW_SPACES;
        (void)client_op_replace(&r->op, &r->request, client_spaces_current(r->op.client, &r->op));
    }
}

static void open_pool(struct jobs_review *r) {
    client_op_free(r->pool.watch);
    jobs_pool_release(&r->pool);
    r->pool.watch = NULL;
    r->last_job[0] = '\0';
    r->revision = 0;
    r->state = REVIEW_JOBS;
    if (r->pools.count == 0) {
        client_op_finish(&r->op);
    } else if (jobs_pool_init(&r->pool, &r->op, r->pools.entries[0])) {
        client_op_schedule(&r->op);
    }
}

static void note_pool(struct jobs_review *r, struct space_text space) {
    const size_t start = strlen(POOL_SPACES);
    if (space.size <= start || memcmp(space.bytes, POOL_SPACES, start) != 0) {
        return;
    }
    const struct jobs_path name = jobs_path("%.*s", (int)(space.size - start), space.bytes + start);
    if (jobs_name_is_valid(name.text) && !jobs_table_add(&r->pools, name.text, JOBS_NAME_SIZE)) {
        client_op_fail_as(&r->op, NULL);
    }
}

static void take_spaces(struct jobs_review *r) {
    struct client_space space;
    int rc;
    while ((rc = client_spaces_next(r->request, &space)) == 0) {
        note_pool(r, space.name);
    }
    if (rc < 0) {
        client_op_fail_as(&r->op, r->request);
    } else if (rc == CLIENT_DONE) {
        client_op_free(r->request);
        r->request = NULL;
        open_pool(r);
    }
}

/* With a grant for its pool, a job can adopt itself, and so outlast the client that has submitted it. */
static bool may_own_itself(const struct jobs_job *job, const struct jobs_owner_record *owner) {
    return starts_with(owner->name, JOB_GRANT_START) && jobs_setting(&job->job.spec, "grant", NULL);
}

/* Sets `finding`, and returns whether the job is one. An agent may have stopped it already. */
static bool examine(struct jobs_review *r, const struct jobs_job *job) {
    const struct jobs_owner_record *owner = jobs_owner_of(job);
    const struct jobs_spec *spec = &job->job.spec;
    r->finding = (struct jobs_finding){.kind = (enum jobs_kind)spec->kind};
    memcpy(r->finding.pool, r->pool.name, sizeof(r->finding.pool));
    memcpy(r->finding.name, job->name, sizeof(r->finding.name));
    if (!owner) {
        return !r->is_preview && !job->finished && jobs_needs_rights(spec);
    }
    if (!jobs_owner_is_remote(owner)) {
        return false;
    }

    const bool has_key = memcmp(owner->key, r->client.key, sizeof(owner->key)) == 0;
    if (r->is_preview) {
        return has_key && !job->finished && jobs_explain_excess(spec, owner->name, NULL, r->finding.reason);
    }
    if (strcmp(owner->name, r->owner) != 0) {
        return !job->finished && may_own_itself(job, owner);
    }
    if (job->finished && !jobs_is_disowned(job)) {
        return false;
    }
    return jobs_explain_excess(spec, owner->name, has_key ? &r->client.grant.rights : NULL, r->finding.reason);
}

static void add_finding(struct jobs_review *r) {
    memcpy(r->last_job, r->finding.name, sizeof(r->last_job));
    buf_append(&r->findings, &r->finding, sizeof(r->finding));
    if (r->findings.error) {
        client_op_fail_as(&r->op, NULL);
    }
}

/* Returns whether the job that was being stopped is done with, or must be examined again. */
static bool take_stop(struct jobs_review *r) {
    if (r->request->status == ERR_PRECONDITION) {
        r->revision++;
    } else if (client_op_await(&r->op, r->request)) {
        add_finding(r);
    } else {
        return false;
    }
    client_op_free(r->request);
    r->request = NULL;
    return true;
}

static void take_jobs(struct jobs_review *r) {
    const int rc = jobs_pool_update(&r->pool, &r->op);
    if (rc < 0) {
        client_op_fail_as(&r->op, rc == ERR_NOMEM ? NULL : r->pool.watch);
        return;
    }
    if (r->request && !take_stop(r)) {
        return;
    }
    if (!r->pool.complete || r->pool.revision < r->revision) {
        return;
    }

    JOBS_EACH(struct jobs_job, job, r->pool.jobs) {
        if (!job->readable || strcmp(job->name, r->last_job) <= 0 || !examine(r, job)) {
            continue;
        }
        if (!r->is_preview && r->finding.reason[0] != '\0') {
            r->revision = r->pool.revision;
            (void)client_op_replace(&r->op, &r->request, jobs_disown(&r->op, &r->pool, job, r->finding.reason));
            return;
        }
        add_finding(r);
    }
    jobs_table_remove(&r->pools, r->pool.name);
    open_pool(r);
}

static void review_step(struct client_op *op) {
    struct jobs_review *r = (struct jobs_review *)op;
    if (r->state == REVIEW_CLIENT) {
        take_client(r);
    } else if (r->state == REVIEW_SPACES) {
        take_spaces(r);
    } else {
        take_jobs(r);
    }
}

static void review_release(struct client_op *op) {
    struct jobs_review *r = (struct jobs_review *)op;
    jobs_table_release(&r->pools);
    jobs_pool_release(&r->pool);
    buf_release(&r->findings);
}

struct client_op *jobs_review(struct client *client, struct client_op *parent, const char *owner) {
    static const struct client_op_type type = {.step = review_step, .release = review_release};
    struct jobs_review *r = client_op_new(client, parent, &type, sizeof(*r));
    if (!r) {
        return NULL;
    }
    buf_init(&r->findings, SIZE_MAX);
    jobs_copy_text(r->owner, sizeof(r->owner), owner);
    r->is_preview = owner == NULL;
    if (r->is_preview) {
        (void)client_op_replace(&r->op, &r->request, jobs_whoami(&r->op));
    } else {
        (void)client_op_replace(&r->op, &r->request, client_list_access(client, &r->op, CLIENT_RECORDS));
    }
    return &r->op;
}

const struct jobs_finding *jobs_review_finding(const struct client_op *op, size_t index) {
    const struct buf *findings = &((const struct jobs_review *)op)->findings;
    if (index >= findings->size / sizeof(struct jobs_finding)) {
        return NULL;
    }
    return (const struct jobs_finding *)findings->bytes + index;
}
