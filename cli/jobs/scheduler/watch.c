/* An operation that only watches a pool, or one job of it.
 *
 * A watch has one range of keys, and two watches would show an agent and its claims at different revisions. The view of
 * one job therefore lists two ranges at one revision, and then follows the whole space from there. */
#include "cli/lib/core/spaces/watch.h"

#include "cli/jobs/scheduler/pool.h"
#include "crypto/errors.h"

enum jobs_watch_state { WATCH_LISTS_AGENTS, WATCH_LISTS_JOB, WATCH_HAS_LISTED, WATCH_FOLLOWS };

struct jobs_watch {
    struct client_op op;
    enum jobs_watch_state state;
    struct jobs_pool pool;
    struct client_op *listing;
};

static void list(struct jobs_watch *w, enum jobs_watch_state state, struct space_keys keys, uint64_t revision) {
    const struct client_keys_params params = {.space = w->pool.space.text, .keys = keys, .revision = revision};
    w->state = state;
    (void)client_op_replace(&w->op, &w->listing, client_keys(w->op.client, &w->op, &params));
}

static void follow_from(struct jobs_watch *w, const struct space_response *listed) {
    const struct client_watch_params params = {.space = w->pool.space.text,
                                               .keys.span = SPACE_PREFIX,
                                               .revision = listed->revision,
                                               .incarnation = listed->incarnation};
    w->pool.revision = w->pool.newest_revision = listed->revision;
    w->state = WATCH_HAS_LISTED;
    (void)client_op_replace(&w->op, &w->pool.watch, client_watch(w->op.client, &w->op, &params));
}

/* After a failure the watch lists all keys, because it outlasts an outage and a missing space. */
static void continue_listing(struct jobs_watch *w) {
    struct space_row row;
    int rc;
    while ((rc = client_keys_next(w->listing, &row)) == 0) {
        if (jobs_pool_apply(&w->pool, &row, client_now_ms(w->op.client)) != 0) {
            client_op_fail_as(&w->op, NULL);
            return;
        }
    }

    if (rc < 0) {
        w->state = WATCH_FOLLOWS;
    } else if (rc == CLIENT_DONE && w->state == WATCH_LISTS_AGENTS) {
        const struct jobs_path job = jobs_key(w->pool.only_job, "");
        const struct space_keys keys = {.span = SPACE_PREFIX, .key = space_text_from(job.text)};
        list(w, WATCH_LISTS_JOB, keys, client_keys_response(w->listing)->revision);
    } else if (rc == CLIENT_DONE) {
        follow_from(w, client_keys_response(w->listing));
    }
}

static void watch_step(struct client_op *op) {
    struct jobs_watch *w = (struct jobs_watch *)op;
    if (w->state < WATCH_HAS_LISTED) {
        continue_listing(w);
    }
    client_op_notify(op);
}

static void watch_release(struct client_op *op) {
    jobs_pool_release(&((struct jobs_watch *)op)->pool);
}

static const struct client_op_type watch_type = {.step = watch_step, .release = watch_release};

struct client_op *jobs_watch(struct client *client, struct client_op *parent, const char *pool) {
    struct jobs_watch *w = client_op_new(client, parent, &watch_type, sizeof(*w));
    if (!w) {
        return NULL;
    }
    w->state = WATCH_FOLLOWS;
    if (jobs_pool_init(&w->pool, &w->op, pool)) {
        (void)jobs_watch_update(&w->op);
    }
    return &w->op;
}

struct client_op *jobs_watch_job(struct client *client, struct client_op *parent, const char *pool, const char *job) {
    /* The keys of agents, their drains and their faults sort before those of jobs. */
    const struct space_keys agents = {SPACE_UNTIL, space_text_from("agent/"), space_text_from("job/")};
    struct jobs_watch *w = client_op_new(client, parent, &watch_type, sizeof(*w));
    if (!w) {
        return NULL;
    }
    if (!jobs_pool_init(&w->pool, &w->op, pool)) {
        return &w->op;
    }
    if (!jobs_name_is_valid(job)) {
        client_op_fail(&w->op, ERR_INVALID, "invalid name of a job: " JOBS_NAME_RULE);
        return &w->op;
    }
    jobs_copy_text(w->pool.only_job, sizeof(w->pool.only_job), job);
    list(w, WATCH_LISTS_AGENTS, agents, 0);
    return &w->op;
}

int jobs_watch_update(struct client_op *op) {
    struct jobs_watch *w = (struct jobs_watch *)op;
    if (op->status != CLIENT_PENDING || w->state < WATCH_HAS_LISTED) {
        return op->status;
    }
    if (w->state == WATCH_HAS_LISTED) {
        w->state = WATCH_FOLLOWS;
        w->pool.complete = true;
        jobs_pool_derive(&w->pool, client_now_ms(op->client));
        client_op_schedule(op); /* changes may have arrived already */
        return 0;
    }

    const int rc = jobs_pool_update(&w->pool, op);
    if (rc < 0) {
        client_op_fail_as(op, rc == ERR_NOMEM ? NULL : w->pool.watch);
    }
    return rc;
}

const struct jobs_pool *jobs_watch_pool(const struct client_op *op) {
    return &((const struct jobs_watch *)op)->pool;
}
