/* Brings the references of an arc in line with the storage class of their buckets, and marks the chunks that may become
 * shards (node/chunks/CODING.md). It is a leader task of the leader of the chunks' group, because a reference names its
 * bucket. The leader walks the references only if its arc has marks, or after a notice (convert_notice.c). */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/files/internal.h"
#include "node/groups/health/coded.h"
#include "node/groups/placement/slots.h"

#define CONVERT_GROUPS_MAX 4 /* at once */
#define CONVERT_WINDOW 8     /* unanswered commands and queries */
#define CONVERT_PAUSE_MS 20  /* between pages of a group */
#define CONVERT_BUCKETS_MAX 16384
#define CONVERT_SOON_MS 1000     /* after a change of a policy, when policy.c has forgotten the old one */
#define CONVERT_NOTICE_PERIODS 3 /* for which a notice keeps the walks going */

enum conversion_step {
    CONVERSION_POLICY, /* the bucket's present policy decides */
    CONVERSION_DECODE,
    CONVERSION_ALLOW, /* the reference stops needing whole copies */
    CONVERSION_MARK,
    CONVERSION_NONE
};

struct conversion {
    struct leader_task_item item; /* the first member */
    struct convert *convert;
    uint32_t group;
    enum conversion_step step;
    struct ref_row ref;
    uint64_t age_ms;
    struct chunk_ref chunk; /* of the command */
};

/* These entries only let a walk skip references, so they may be older than those of policy.c. */
struct seen_policy {
    char bucket[NAME_BUCKET_MAX + 1];
    struct storage_policy policy;
    UT_hash_handle hh;
};

struct convert {
    struct files *files;
    struct leader_task *task;
    struct timer soon;
    struct seen_policy *seen; /* by bucket */
    uint64_t seen_until_ms;
    uint64_t noticed_until_ms;
};

static void seen_clear(struct convert *v) {
    struct seen_policy *seen, *next;
    HASH_ITER(hh, v->seen, seen, next) {
        HASH_DEL(v->seen, seen);
        free(seen);
    }
}

/* All entries expire together, so the policy of a bucket is read at most twice in the time between two walks. */
static struct seen_policy *seen_find(struct convert *v, const struct name *name) {
    const struct files_params *p = &v->files->params;
    struct seen_policy *seen;
    if (clock_now_ms(p->clock) >= v->seen_until_ms) {
        seen_clear(v);
        v->seen_until_ms = clock_now_ms(p->clock) + p->tuning.convert_every_ms / 2;
    }
    HASH_FIND(hh, v->seen, name->bucket, name->bucket_size, seen);
    return seen;
}

static void seen_note(struct convert *v, const struct name *name, const struct storage_policy *policy) {
    struct seen_policy *seen = seen_find(v, name);
    if (!seen) {
        if (HASH_COUNT(v->seen) >= CONVERT_BUCKETS_MAX) {
            return;
        }
        seen = calloc(1, sizeof(*seen));
        if (!seen) {
            return;
        }
        memcpy(seen->bucket, name->bucket, name->bucket_size);
        HASH_ADD(hh, v->seen, bucket, name->bucket_size, seen);
    }
    seen->policy = *policy;
}

/* A code that is too wide for the placed replicas is decoded at once, because the group cannot shrink before that. One
 * that is too narrow only wastes space, so it stays until the new code can be used. */
static bool has_wrong_k(const struct conversion *c) {
    const struct files_params *p = &c->convert->files->params;
    const uint32_t *nodes = NULL;
    const uint8_t k = groups_placed_k(p->groups, c->group);
    if (c->ref.k == 0 || c->ref.k == k) {
        return false;
    }
    if (groups_placed(p->groups, c->group, &nodes) == 0) {
        return false;
    }
    return c->ref.k > k || chunks_can_mark(p->chunks, c->group);
}

/* A group that has lost its parity decodes only if the full copies fit, because only an operator's request
 * checks the space in advance. If decoding filled the disks, the replacement of the lost node would need full copies
 * too, and no chunk could be coded again before it has them all. */
static bool may_decode(const struct conversion *c) {
    const struct groups *g = c->convert->files->params.groups;
    const uint32_t *nodes = NULL;
    for (unsigned i = groups_placed(g, c->group, &nodes); i-- > 0;) {
        if (groups_member_role(g, nodes[i]) == MEMBER_WITNESS) {
            return groups_decoding_fits(g, c->group); /* The join of a witness checks no space either. */
        }
    }
    return groups_has_parity(g, c->group, c->ref.k) || groups_decoding_fits(g, c->group);
}

static enum conversion_step step_for(const struct conversion *c, const struct storage_policy *policy) {
    if (policy->storage_class != STORAGE_CODED) {
        return c->ref.coded ? CONVERSION_DECODE : CONVERSION_NONE;
    }
    if (c->ref.k != 0) {
        return CONVERSION_NONE; /* it is coded already */
    }
    if (c->age_ms < policy->after_ms || !chunks_can_mark(c->convert->files->params.chunks, c->group)) {
        return CONVERSION_NONE;
    }
    return c->ref.coded ? CONVERSION_MARK : CONVERSION_ALLOW;
}

/* ---- rows ---- */

static bool has_notice(const struct convert *v) {
    return clock_now_ms(v->files->params.clock) < v->noticed_until_ms;
}

static bool is_walk_wanted(void *ctx, uint32_t group) {
    const struct convert *v = ctx;
    return has_notice(v) || groups_has_marks(v->files->params.groups, group);
}

static void build_query(void *ctx, const struct leader_task_page *page, struct query *out) {
    const struct convert *v = ctx;
    out->kind = QUERY_REFS;
    out->limit = chunks_page_rows(v->files->params.chunks, CHUNKS_PAGE_MAX);
    out->after_digest = page->digest;
    out->after_version = page->version;
}

static enum conversion_step first_step(struct conversion *c) {
    const struct files_params *p = &c->convert->files->params;
    if (has_wrong_k(c) && may_decode(c)) {
        return CONVERSION_DECODE;
    }
    if (c->ref.k == 0 && !chunks_codes_size(p->chunks, c->ref.size)) {
        return CONVERSION_NONE;
    }
    const struct seen_policy *seen = seen_find(c->convert, &c->ref.name);
    if (seen && step_for(c, &seen->policy) == CONVERSION_NONE) {
        return CONVERSION_NONE;
    }
    return CONVERSION_POLICY;
}

static int read_row(void *ctx, struct leader_task_page *page) {
    struct conversion c = {.convert = ctx, .group = page->group};
    TRY(page_ref_next(&page->rows, &c.ref));
    const uint64_t now_ms = groups_stamp_ms(c.convert->files->params.groups, page->group);
    c.convert->files->params.metrics->conversion_references++;
    page->digest = c.ref.digest;
    page->version = c.ref.version;

    c.age_ms = now_ms > c.ref.stamp_ms ? now_ms - c.ref.stamp_ms : 0;
    c.step = first_step(&c);
    if (c.step != CONVERSION_NONE) {
        struct conversion *item = malloc(sizeof(*item));
        CHECK(item);
        *item = c;
        TAILQ_INSERT_TAIL(&page->items, &item->item, link);
    }
    return 0;
}

/* ---- one reference ---- */

static void decide(struct conversion *c, const struct storage_policy *policy) {
    seen_note(c->convert, &c->ref.name, policy);
    c->step = step_for(c, policy);
}

static void policy_read(void *ctx, int status, const struct storage_policy *policy, bool is_fs) {
    struct conversion *c = ctx;
    (void)is_fs;
    c->step = CONVERSION_NONE;
    if (status == 0) {
        decide(c, policy);
    }
    leader_task_resume(&c->item);
}

/* After a failure, the next walk tries again. */
static void chunk_marked(void *ctx, int status) {
    struct conversion *c = ctx;
    (void)status;
    leader_task_resume(&c->item);
}

static bool next_command(void *ctx, struct leader_task_item *item, struct command *out, uint32_t *group) {
    struct files *f = ((struct convert *)ctx)->files;
    struct conversion *c = (struct conversion *)item;
    struct storage_policy policy;
    *group = c->group;
    if (item->waiting > 0) {
        return false;
    }

    if (c->step == CONVERSION_POLICY && policy_known(f, &c->ref.name, &policy)) {
        decide(c, &policy);
    }

    if (c->step == CONVERSION_POLICY) {
        leader_task_wait(item);
        policy_fetch(f, &c->ref.name, policy_read, c);
    } else if (c->step == CONVERSION_MARK) {
        c->step = CONVERSION_NONE;
        leader_task_wait(item);
        chunk_mark(f->params.chunks, &c->ref.digest, &c->ref.version, chunk_marked, c);
    } else if (c->step != CONVERSION_NONE) {
        const bool coded = c->step == CONVERSION_ALLOW;
        c->step = coded ? CONVERSION_MARK : CONVERSION_NONE;
        c->chunk.digest = c->ref.digest;
        *out = (struct command){
            .kind = COMMAND_REF_CLASS,
            .u.refs = {.version = c->ref.version, .chunk_count = 1, .chunks = &c->chunk, .coded = coded}};
        return true;
    }
    return false;
}

/* ---- notices ---- */

static void soon_fire(struct timer *t) {
    struct convert *v = CONTAINER(t, struct convert, soon);
    seen_clear(v);
    leader_task_expedite(v->task, GROUPS_ROOT);
}

void files_serve_notice(struct files *f, struct peers_call *call, enum peer_op op) {
    struct convert *v = f->convert;
    const uint64_t soon_ms = clock_now_ms(f->params.clock) + CONVERT_SOON_MS;
    if ((op == OP_POLICY_CHANGED || !has_notice(v)) && v->soon.slot == 0) {
        timer_start(f->params.timers, &v->soon, soon_ms);
    }
    v->noticed_until_ms = soon_ms + CONVERT_NOTICE_PERIODS * f->params.tuning.convert_every_ms;
    peers_reply(call, 0, NULL, 0);
}

/* ---- entry points ---- */

void files_must_decode(struct files *f, uint32_t group) {
    CHECK(group != GROUPS_ROOT);
    leader_task_expedite(f->convert->task, group);
}

void convert_due(struct convert *v, uint32_t group) {
    leader_task_due(v->task, group);
}

int convert_new(struct files *f) {
    struct convert *v = calloc(1, sizeof(*v));
    if (!v) {
        return ERR_NOMEM;
    }
    v->files = f;
    v->soon.fire = soon_fire;
    f->convert = v;

    const struct leader_task_params params = {.groups = f->params.groups,
                                              .pages_max = CONVERT_GROUPS_MAX,
                                              .commands_max = CONVERT_WINDOW,
                                              .pause_ms = CONVERT_PAUSE_MS,
                                              .retry_ms = f->params.tuning.convert_every_ms,
                                              .every_ms = f->params.tuning.convert_every_ms,
                                              .wanted = is_walk_wanted,
                                              .build_query = build_query,
                                              .row = read_row,
                                              .next = next_command,
                                              .ctx = v};
    return leader_task_new(&params, &v->task);
}

void convert_free(struct convert *v) {
    if (v) {
        timer_stop(v->files->params.timers, &v->soon);
        leader_task_free(v->task);
        seen_clear(v);
        free(v);
    }
}
