/* An owner keeps deleting one bucket and creating it as another kind. Writers with different keys, or with none,
 * each store a file in it, read that back and remove it.
 *
 * A bucket that holds a file cannot be deleted, so the checks need no model of the owner: an acknowledged file can be
 * read, a refused one never appears, and the bucket that holds a file is of a kind that should have accepted it. */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/base/s3_record.h"
#include "simnet/swarm/keyrings.h"
#include "simnet/swarm/space_load.h"
#include "simnet/swarm/storage.h"
#include "simnet/swarm/switches.h"

#define BUCKET KEYRINGS_BUCKET
#define WRITERS (TASK_PROCESSES - 1)
#define PUTS_MAX 250 /* Of each writer. */
#define CHUNKED_SIZE 40000
#define OPEN_US (8 * SIM_SECOND) /* The longest time before the owner tries to delete the bucket. */

enum owner_step { OWNER_SETTINGS, OWNER_CREATE, OWNER_FEED, OWNER_POLICY, OWNER_DELETE };

struct bucket_owner {
    struct task task;
    enum owner_step step;
    uint64_t created_ms; /* Counts the attempts to create the bucket. */
    uint64_t closes_us;
};

enum writer_step { WRITER_PUT, WRITER_KIND, WRITER_READ, WRITER_REMOVE };
enum put_fate { FATE_REFUSED, FATE_UNKNOWN, FATE_STORED };

struct kind_writer {
    struct task task;
    enum writer_step step;
    uint8_t key;
    char name[sizeof(BUCKET "/4294967295")];
    uint8_t puts; /* Each byte of a file is the number of its put, from 1. */
    enum put_fate fates[UINT8_MAX + 1];
    bool has_sse; /* Its last put. */
    uint8_t read, version[16];
};

struct kinds_workload {
    struct task_group group;
    struct bucket_owner owner;
    struct kind_writer writers[WRITERS];
};

static bool draws(struct task *t, enum sim_switch feature, uint32_t one_in) {
    return switch_is_on(t->group->pool->swarm, feature) && prng_below(&t->prng, one_in) == 0;
}

static bool is_refusal(int status) {
    return status == ERR_ENCRYPTED || status == ERR_DENIED || status == ERR_REFUSED || status == ERR_LAYOUT ||
           status == ERR_NO_BUCKET;
}

/* ---- the owner --------------------------------------------------------------------------------------------------- */

static struct bucket_change draw_creation(struct task *t, uint64_t created_ms) {
    struct bucket_change change = {.action = BUCKET_CREATE, .record.created_ms = created_ms};
    if (draws(t, SWITCH_BUCKET_KEYS, 2)) {
        memset(change.kind.key_id, (int)prng_range(&t->prng, 1, KEYRINGS_KEYS), sizeof(change.kind.key_id));
    } else if (draws(t, SWITCH_TREES, 4)) {
        change.kind = (struct bucket_kind){.layout = LAYOUT_FS, .sse = draws(t, SWITCH_SSE, 3)};
        return change;
    } else if (draws(t, SWITCH_SSE, 2)) {
        change.kind.sse = (uint8_t)prng_range(&t->prng, BUCKET_SSE_DEFAULT, BUCKET_SSE_REQUIRED);
    }
    if (draws(t, SWITCH_VERSIONING, 3)) {
        change.record.versioning = (uint8_t)prng_range(&t->prng, VERSIONING_ENABLED, VERSIONING_SUSPENDED);
        change.record.object_lock = change.record.versioning == VERSIONING_ENABLED && draws(t, SWITCH_VERSIONING, 2);
    }
    return change;
}

static struct client_op *start_feed(const struct bucket_owner *owner, struct client *c) {
    const struct client_message m = {
        .kind = CLIENT_FEED,
        .u.feed = {.action = FEED_START, .bucket = BUCKET, .created_ms = owner->created_ms, .serial = 1}};
    return client_call(
        c, NULL, &(const struct client_call_params){.request = &m, .verb = "feed", .effect = CLIENT_EFFECT_IDEMPOTENT});
}

static struct storage_policy draw_policy(struct task *t) {
    struct user_request drawn;
    storage_draw(0, &t->prng, &drawn);
    (void)snprintf(drawn.name, sizeof(drawn.name), BUCKET "/");
    storage_record(t->group->pool->swarm, &drawn, ERR_UNSURE); /* An earlier policy may still arrive. */
    return drawn.storage;
}

static struct client_op *owner_start(struct task *t, struct client *c) {
    struct bucket_owner *owner = (struct bucket_owner *)t;
    struct client_message m = {.kind = CLIENT_BUCKET_CHANGE, .u.bucket.bucket = client_text_of(BUCKET)};
    if (owner->step == OWNER_FEED && !draws(t, SWITCH_FEEDS, 4)) {
        owner->step = OWNER_POLICY;
    }
    if (owner->step == OWNER_POLICY && !draws(t, SWITCH_STORAGE_POLICIES, 3)) {
        owner->step = OWNER_DELETE;
    }
    switch (owner->step) {
    case OWNER_SETTINGS: /* The final audit allows no removed files in a tree, so the bucket keeps none. */
        m.kind = CLIENT_BUCKET_SET;
        m.u.bucket.settings = (struct bucket_settings){.changed_ms = 1, .names_max = draws(t, SWITCH_QUOTAS, 4)};
        break;
    case OWNER_CREATE:
        m.u.bucket.change = draw_creation(t, ++owner->created_ms);
        break;
    case OWNER_FEED:
        return start_feed(owner, c);
    case OWNER_POLICY:
        m.kind = CLIENT_BUCKET_STORAGE_SET;
        m.u.bucket.storage = draw_policy(t);
        break;
    case OWNER_DELETE:
        if (task_now_us(t) < owner->closes_us) {
            return NULL;
        }
        m.u.bucket.change.action = BUCKET_DELETE;
        break;
    }
    return client_file_request(c, NULL, &m, NULL);
}

static void owner_ended(struct task *t, int status) {
    struct bucket_owner *owner = (struct bucket_owner *)t;
    if (status != 0 && status != ERR_EXISTS && status != ERR_IN_USE && status != ERR_STALE && !is_refusal(status)) {
        task_expect_fault(t, status);
    }
    if (owner->step == OWNER_CREATE && status == 0) {
        owner->closes_us = task_now_us(t) + prng_below(&t->prng, OPEN_US);
    }
    if (owner->step == OWNER_DELETE) {
        owner->step = status == ERR_IN_USE ? OWNER_DELETE : OWNER_CREATE;
    } else if (owner->step != OWNER_SETTINGS || status == 0) {
        owner->step++;
    }
}

/* ---- the writers ------------------------------------------------------------------------------------------------- */

/* Most writers pause while the owner replaces the bucket, which would otherwise rarely be empty. */
static bool may_put(struct kind_writer *w) {
    const struct bucket_owner *owner = &((struct kinds_workload *)w->task.group)->owner;
    if (owner->step == OWNER_SETTINGS || w->puts == PUTS_MAX) {
        return false;
    }
    return task_now_us(&w->task) < owner->closes_us || prng_below(&w->task.prng, 8) == 0;
}

/* An interrupted upload into a tree leaves an inode for longer than a run lasts. */
static size_t draw_size(struct task *t) {
    const bool may_cut = !switch_is_on(t->group->pool->swarm, SWITCH_TREES);
    return may_cut && prng_below(&t->prng, 4) == 0 ? CHUNKED_SIZE : 1;
}

static struct client_op *start_put(struct kind_writer *w, struct client *c) {
    uint8_t content[CHUNKED_SIZE];
    struct buf summary;
    const struct buf body = {.bytes = content, .size = draw_size(&w->task)};
    struct client_message m = {.kind = CLIENT_PUT, .u.put = {.name = client_text_of(w->name), .size = body.size}};
    w->fates[++w->puts] = FATE_UNKNOWN;
    memset(content, w->puts, body.size);
    buf_init(&summary, SYSTEM_SUMMARY_MAX);
    w->has_sse = w->key == 0 && draws(&w->task, SWITCH_SSE, 2);
    if (w->has_sse) {
        s3_record_summary_encode(&(const struct s3_record_summary){.encrypted = true}, &summary);
        m.u.put.attributes.system = (struct system_part){.summary = summary.bytes, .summary_size = summary.size};
    }
    client_protect_sse(c, draws(&w->task, SWITCH_SSE, 2));
    struct client_op *op = client_file_request(c, NULL, &m, &body);
    client_protect_sse(c, false); /* Other workloads share the client. */
    buf_release(&summary);
    return op;
}

/* A removal names its version, so one that arrives late cannot remove a later file. */
static struct client_op *writer_start(struct task *t, struct client *c) {
    struct kind_writer *w = (struct kind_writer *)t;
    const struct client_text name = client_text_of(w->name);
    if (w->step == WRITER_PUT) {
        return may_put(w) ? start_put(w, c) : NULL;
    }
    if (w->step == WRITER_KIND) {
        return client_bucket_key_id(c, NULL, BUCKET, 0, "bucket");
    }
    if (w->step == WRITER_READ) {
        const struct client_message m = {.kind = CLIENT_GET, .u.get = {.name = name, .length = CLIENT_SIZE_UNKNOWN}};
        w->read = 0;
        return client_get(c, NULL, &(const struct client_get_params){.request = &m, .raw = w->key == 0});
    }
    struct client_message m = {.kind = CLIENT_RM,
                               .u.put = {.name = name, .condition = CLIENT_MATCH, .removal = CLIENT_RM_NOW}};
    memcpy(m.u.put.match, w->version, sizeof(w->version));
    return client_file_request(c, NULL, &m, NULL);
}

/* An encrypted operation ends only when its result has been taken. */
static void writer_progress(struct task *t) {
    struct kind_writer *w = (struct kind_writer *)t;
    const struct client_message *m;
    const uint8_t *bytes;
    size_t size;
    if (w->step == WRITER_PUT || w->step == WRITER_REMOVE) {
        (void)client_file_response(t->op, &m);
    }
    if (w->step != WRITER_READ || client_get_head(t->op, &m) != 0) {
        return;
    }
    memcpy(w->version, m->u.head.version, sizeof(w->version));
    while (client_get_read(t->op, &bytes, &size) == 0) {
        w->read = size > 0 ? bytes[0] : w->read;
    }
}

static void put_ended(struct kind_writer *w, int status) {
    w->step = WRITER_READ;
    if (status == 0) {
        w->fates[w->puts] = FATE_STORED;
        w->task.group->completed++;
        w->step = WRITER_KIND;
    } else if (is_refusal(status)) {
        w->fates[w->puts] = FATE_REFUSED;
    } else if (status != ERR_FULL && status != ERR_ABORTED) {
        task_expect_fault(&w->task, status);
    }
}

static void kind_read(struct kind_writer *w, int status) {
    const struct client_message *m;
    w->step = WRITER_READ;
    if (status != 0 || client_call_next(w->task.op, &m, NULL) != 0) {
        task_expect_fault(&w->task, status);
        return;
    }
    const struct bucket_kind *kind = &m->u.bucket.change.kind;
    if (kind->key_id[0] != w->key) {
        task_group_fail(w->task.group, "a put with key %u succeeded in a bucket with key %u", w->key, kind->key_id[0]);
    }
    if (kind->sse == BUCKET_SSE_REQUIRED && !w->has_sse) {
        task_group_fail(w->task.group, "a put of plain text succeeded in a bucket that requires encryption");
    }
}

/* Any put with an unknown outcome may have arrived late. */
static void file_read(struct kind_writer *w, int status) {
    const bool is_stored = w->fates[w->puts] == FATE_STORED;
    if (status == 0) {
        w->step = WRITER_REMOVE;
        if (w->fates[w->read] == FATE_REFUSED) {
            task_group_fail(w->task.group, "put %u of %s was refused, but is stored", w->read, w->name);
        } else if (is_stored && w->read != w->puts && w->fates[w->read] != FATE_UNKNOWN) {
            task_group_fail(w->task.group, "put %u of %s succeeded, but an earlier one is stored", w->puts, w->name);
        }
    } else if (status == ERR_STALE) {
        return; /* A late put has replaced the file. */
    } else if (status != ERR_NOT_FOUND && !is_refusal(status)) {
        task_expect_fault(&w->task, status);
    } else if (is_stored) {
        task_group_fail(w->task.group, "put %u succeeded, but is not stored: %s", w->puts, client_op_error(w->task.op));
    } else {
        w->step = WRITER_PUT;
    }
}

static void writer_ended(struct task *t, int status) {
    struct kind_writer *w = (struct kind_writer *)t;
    switch (w->step) {
    case WRITER_PUT:
        put_ended(w, status);
        break;
    case WRITER_KIND:
        kind_read(w, status);
        break;
    case WRITER_READ:
        file_read(w, status);
        break;
    case WRITER_REMOVE:
        if (status != 0 && status != ERR_PRECONDITION && status != ERR_NOT_FOUND && !is_refusal(status)) {
            task_expect_fault(t, status);
        }
        w->step = WRITER_PUT;
        break;
    }
}

static void kinds_workload_init(struct task_group *g) {
    static const struct task_type owner = {.start = owner_start, .ended = owner_ended, .pause_us = SIM_SECOND / 3};
    static const struct task_type writer = {
        .start = writer_start, .progress = writer_progress, .ended = writer_ended, .pause_us = SIM_SECOND / 3};
    struct kinds_workload *l = (struct kinds_workload *)g;
    const struct swarm *swarm = g->pool->swarm;
    const bool has_keys = switch_is_on(swarm, SWITCH_BUCKET_KEYS);
    task_add_to(g, &l->owner.task, &owner, 0);
    for (uint32_t i = 0; i < WRITERS; i++) {
        struct kind_writer *w = &l->writers[i];
        task_add_to(g, &w->task, &writer, i);
        (void)snprintf(w->name, sizeof(w->name), BUCKET "/%u", (unsigned)i);
        w->key = has_keys && i <= KEYRINGS_KEYS ? (uint8_t)i : 0;
        w->task.process->keyring = keyring_with(w->key);
    }
}

const struct task_group_type kinds_workload_type = {
    .name = "kinds", .size = sizeof(struct kinds_workload), .chance = 400000, .init = kinds_workload_init};
