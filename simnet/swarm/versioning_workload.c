/* Clients of a bucket with versioning and object lock. They add versions, and try every way to remove them. The checks:
 * an acknowledged version stays readable until a client removes it by its id, a removed one stays away, a change in
 * place is not lost, and no request removes a locked version or weakens its lock. */
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "simnet/swarm/space_load.h"

#define VERSIONING_WORKLOAD 3
#define VERSIONS_MAX 200
#define CHUNKED_SIZE 40000
#define BUCKET "vault"
#define NAMES 2
#define FOREVER_MS (UINT64_MAX / 2)
#define NEXT_MONTH_MS (SIM_WALL_START_MS + UINT64_C(30) * 24 * 3600 * 1000)
#define YEAR_2000_MS UINT64_C(946684800000)

static const char *const names[NAMES] = {BUCKET "/a", BUCKET "/b"};

enum archive_step {
    ARCHIVE_PUT,
    ARCHIVE_READ,
    ARCHIVE_UPDATE,
    ARCHIVE_MARK,
    ARCHIVE_RESTORE,
    ARCHIVE_REMOVE,
    ARCHIVE_DROP,
    /* These need a locked version, and must fail. */
    ARCHIVE_PURGE,
    ARCHIVE_SHORTEN,
    ARCHIVE_SUSPEND,
    ARCHIVE_STEPS,
    ARCHIVE_CREATE = ARCHIVE_STEPS
};

struct archived {
    uint8_t id[16];
    uint32_t name;
    uint64_t tag; /* Its summary, and the start of its content. */
    bool locked;
    uint64_t until_ms; /* The end of its lock, or 0. */
    bool targeted;     /* A removal was sent, which may be applied at any later time. */
    bool removed;
    uint32_t updates; /* Acknowledged updates. */
};

struct versioning_client {
    struct task task;
    enum archive_step step;
    struct archived *target;
    struct archived before; /* The target when the step began, or the version being stored. */
};

struct versioning_workload {
    struct task_group group;
    struct versioning_client all[VERSIONING_WORKLOAD], auditor;
    bool created;
    uint32_t count, audited;
    struct archived versions[VERSIONS_MAX + VERSIONING_WORKLOAD];
};

static struct versioning_workload *versioning_workload_of(const struct task *t) {
    return (struct versioning_workload *)t->group;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static struct client_op *change_bucket(struct client *c, enum versioning versioning) {
    const struct bucket_change change = {
        .action = BUCKET_UPDATE,
        .adopt = versioning == VERSIONING_ENABLED,
        .record = {.versioning = (uint8_t)versioning, .object_lock = versioning == VERSIONING_ENABLED}};
    return client_file_request(
        c, NULL,
        &(const struct client_message){.kind = CLIENT_BUCKET_CHANGE,
                                       .u.bucket = {.bucket = client_text_of(BUCKET), .change = change}},
        NULL);
}

/* Returns a date for a lock that must hold throughout the run. If possible, a boot with a wrong clock will pass it. */
static uint64_t lasting_lock_ms(const struct task *t) {
    const struct swarm *w = t->group->pool->swarm;
    return sim_wall_latest_ms(w->sim) < NEXT_MONTH_MS ? NEXT_MONTH_MS : FOREVER_MS;
}

static struct client_op *put_version(struct versioning_client *x, struct client *c) {
    struct prng *p = &x->task.prng;
    uint8_t content[CHUNKED_SIZE] = {0};
    x->before = (struct archived){.name = (uint32_t)prng_below(p, NAMES), .tag = prng_u64(p)};
    x->before.locked = prng_chance(p, PRNG_MILLION / 3);
    put_u64(content, x->before.tag);
    const struct buf body = {.bytes = content,
                             .size = prng_chance(p, PRNG_MILLION / 2) ? sizeof(content) : sizeof(uint64_t)};
    struct client_message m = {
        .kind = CLIENT_PUT,
        .u.put = {.name = client_text_of(names[x->before.name]), .size = body.size, .as_object = true}};
    m.u.put.attributes.system = (struct system_part){.summary = content, .summary_size = sizeof(uint64_t)};
    if (x->before.locked) {
        x->before.until_ms = lasting_lock_ms(&x->task);
        m.u.put.attributes.system.lock = (struct object_lock){RETENTION_COMPLIANCE, x->before.until_ms, false};
    }
    return client_file_request(c, NULL, &m, &body);
}

static struct client_op *read_version(const struct archived *v, struct client *c) {
    struct client_message m = {
        .kind = CLIENT_GET,
        .u.get = {.name = client_text_of(names[v->name]), .length = CLIENT_SIZE_UNKNOWN, .as_object = true}};
    memcpy(m.u.get.version, v->id, sizeof(v->id));
    return client_get(c, NULL, &(const struct client_get_params){.request = &m});
}

static struct client_op *change_version(struct versioning_client *x, struct client *c) {
    struct archived *v = x->target;
    const struct client_text name = client_text_of(names[v->name]);
    struct client_message m = {.kind = CLIENT_RM, .u.put.name = name};
    uint8_t *id = NULL;
    if (x->step == ARCHIVE_UPDATE || x->step == ARCHIVE_SHORTEN) {
        m = (struct client_message){.kind = CLIENT_UPDATE, .u.update = {.name = name, .as_object = true}};
        m.u.update.change = (struct attributes_update){
            .parts = x->step == ARCHIVE_UPDATE ? UPDATE_ATTRIBUTES : UPDATE_RETENTION, .bypass_governance = true};
        id = m.u.update.version;
    } else if (x->step == ARCHIVE_RESTORE) {
        m = (struct client_message){.kind = CLIENT_RESTORE, .u.get.name = name};
        id = m.u.get.version;
    } else if (x->step == ARCHIVE_REMOVE) {
        m.u.put.as_object = m.u.put.bypass_governance = v->targeted = true;
        id = m.u.put.version;
    } else if (x->step == ARCHIVE_DROP) {
        m.u.put.removal = CLIENT_RM_VERSION;
        v->targeted = true;
        id = m.u.put.match;
    } else if (x->step == ARCHIVE_PURGE) {
        m.u.put.removal = CLIENT_RM_NOW;
    }
    if (id) {
        memcpy(id, v->id, sizeof(v->id));
    }
    return client_file_request(c, NULL, &m, NULL);
}

static struct client_op *begin_step(struct versioning_client *x, struct client *c, enum archive_step step,
                                    struct archived *target) {
    x->step = step;
    x->target = target;
    x->before = *target;
    switch (step) {
    case ARCHIVE_CREATE:
        return change_bucket(c, VERSIONING_ENABLED);
    case ARCHIVE_SUSPEND:
        return change_bucket(c, VERSIONING_SUSPENDED);
    case ARCHIVE_PUT:
        return put_version(x, c);
    case ARCHIVE_READ:
        return read_version(target, c);
    default:
        return change_version(x, c);
    }
}

static struct client_op *versioning_client_start(struct task *t, struct client *c) {
    struct versioning_workload *a = versioning_workload_of(t);
    struct archived *target = &a->versions[a->count > 0 ? prng_below(&t->prng, a->count) : 0];
    enum archive_step step = (enum archive_step)prng_below(&t->prng, target->locked ? ARCHIVE_STEPS : ARCHIVE_PURGE);
    if (a->count == 0 || prng_chance(&t->prng, PRNG_MILLION / 5)) {
        step = ARCHIVE_PUT;
    }
    step = step == ARCHIVE_PUT && a->count >= VERSIONS_MAX ? ARCHIVE_READ : step;
    return begin_step((struct versioning_client *)t, c, a->created ? step : ARCHIVE_CREATE, target);
}

/* ---- checks ------------------------------------------------------------------------------------------------------ */

static void versioning_client_progress(struct task *t) {
    const uint8_t *bytes;
    size_t size;
    while (((struct versioning_client *)t)->step == ARCHIVE_READ && client_get_read(t->op, &bytes, &size) == 0) {
    }
}

static void check_read(const struct versioning_client *x) {
    const struct client_message *head;
    (void)client_get_head(x->task.op, &head);
    const struct system_part *s = &head->u.head.attributes.system;
    if (x->before.removed) {
        task_group_fail(x->task.group, "a removed version has returned");
    } else if (s->summary_size != sizeof(uint64_t) || get_u64(s->summary) != x->before.tag ||
               s->revision < x->before.updates || s->lock.until_ms != x->before.until_ms) {
        task_group_fail(x->task.group, "a version has lost its system part, its lock or a change in place");
    }
}

static void version_stored(struct versioning_client *x, const struct client_message *result) {
    struct versioning_workload *a = versioning_workload_of(&x->task);
    const uint64_t date_ms = result->u.result.modified_ms;
    if (date_ms != 0 && date_ms < YEAR_2000_MS) {
        task_group_fail(&a->group, "a version is dated by a clock that was not set");
    }
    if (x->before.locked && x->before.until_ms != lasting_lock_ms(&x->task)) {
        return; /* The clocks have jumped during the put, so the version may be younger than the end of its lock. */
    }
    memcpy(x->before.id, result->u.result.version, sizeof(x->before.id));
    a->versions[a->count++] = x->before;
    a->group.completed++;
}

static void step_succeeded(struct versioning_client *x) {
    struct versioning_workload *a = versioning_workload_of(&x->task);
    const struct client_message *result;
    bool removes = x->step == ARCHIVE_REMOVE || x->step == ARCHIVE_DROP;
    if (x->step == ARCHIVE_CREATE) {
        a->created = true;
    } else if (x->step == ARCHIVE_PUT && client_call_next(x->task.op, &result, NULL) == 0) {
        version_stored(x, result);
    } else if (x->step == ARCHIVE_READ) {
        check_read(x);
    } else if (x->step >= ARCHIVE_PURGE || (removes && x->target->locked)) {
        task_group_fail(&a->group, "step %d has overridden an object lock", (int)x->step);
    } else {
        x->target->removed = x->target->removed || removes;
        x->target->updates += x->step == ARCHIVE_UPDATE;
    }
}

static bool is_expected(const struct versioning_client *x, int status) {
    const bool may_be_locked = x->target->locked && x->step >= ARCHIVE_REMOVE;
    switch (status) {
    case ERR_LOCKED:
        return may_be_locked;
    case ERR_TOO_LARGE:
        return x->step == ARCHIVE_PURGE;
    case ERR_ABORTED:
        return x->step == ARCHIVE_PUT;
    case ERR_NOT_FOUND:
    case ERR_STALE:
        return x->step == ARCHIVE_MARK || x->step == ARCHIVE_DROP ||
               (x->step != ARCHIVE_PUT && x->target->targeted && !x->target->locked);
    default:
        return false;
    }
}

static void versioning_client_ended(struct task *t, int status) {
    struct versioning_client *x = (struct versioning_client *)t;
    if (status == 0) {
        step_succeeded(x);
    } else if (!is_expected(x, status)) {
        task_expect_fault(t, status);
    }
}

/* ---- the end: every version is read ------------------------------------------------------------------------------ */

static struct client_op *audit_start(struct task *t, struct client *c) {
    struct versioning_workload *a = versioning_workload_of(t);
    bool due = !a->group.working && a->group.busy == 0 && a->audited < a->count;
    return due ? begin_step(&a->auditor, c, ARCHIVE_READ, &a->versions[a->audited]) : NULL;
}

static void audit_ended(struct task *t, int status) {
    versioning_client_ended(t, status);
    versioning_workload_of(t)->audited += status == 0 || status == ERR_NOT_FOUND;
}

static const char *versioning_workload_awaited(const struct task_group *g) {
    const struct versioning_workload *a = (const struct versioning_workload *)g;
    return a->audited < a->count ? "all versions to be read" : NULL;
}

static void versioning_workload_init(struct task_group *g) {
    static const struct task_type versioning_client = {.start = versioning_client_start,
                                                       .progress = versioning_client_progress,
                                                       .ended = versioning_client_ended,
                                                       .pause_us = SIM_SECOND};
    static const struct task_type auditor = {.start = audit_start,
                                             .progress = versioning_client_progress,
                                             .ended = audit_ended,
                                             .pause_us = SIM_SECOND / 10,
                                             .background = true};
    struct versioning_workload *a = (struct versioning_workload *)g;
    for (uint32_t i = 0; i < VERSIONING_WORKLOAD; i++) {
        task_add(g, &a->all[i].task, &versioning_client);
    }
    task_add(g, &a->auditor.task, &auditor);
}

const struct task_group_type versioning_workload_type = {.name = "versions",
                                                         .size = sizeof(struct versioning_workload),
                                                         .chance = 350000,
                                                         .init = versioning_workload_init,
                                                         .awaited = versioning_workload_awaited};
