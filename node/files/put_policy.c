/* Finds the storage policy and the layout of a put's bucket, before its first chunk is written. */
#include "node/files/put_internal.h"

/* Blocks and the rows of uploads are stored in the same way in both layouts. */
static bool depends_on_layout(const struct files_put *p) {
    return !put_stores_one_chunk(p) && !name_is_upload(&p->name);
}

void put_continue_in_tree(struct files_put *p) {
    const size_t storing = p->storing;
    p->tree = tree_put_new(p);
    while (!TAILQ_EMPTY(&p->chunks)) {
        struct put_chunk *c = TAILQ_FIRST(&p->chunks);
        CHECK(c->held && p->refs > 1);
        tree_put_data(p->tree, c->held + CHUNK_HEADER_SIZE, c->held_size - CHUNK_HEADER_SIZE);
        put_chunk_free(p, c);
        p->refs--;
    }
    if (p->fill.size > 0) {
        tree_put_data(p->tree, p->fill.bytes + CHUNK_HEADER_SIZE, p->fill.size - CHUNK_HEADER_SIZE);
    }
    if (p->state != PUT_FILLING) {
        tree_put_end(p->tree);
    }

    p->active = 0;
    p->storing = 0;
    put_over(p);
    files_stored(p->files, storing);
}

static void lookup_ended(struct files_put *p) {
    struct put_chunk *c;
    CHECK(p->policy == POLICY_REQUESTED && p->policy_lookups > 0);
    if (--p->policy_lookups > 0) {
        put_unref(p);
        return;
    }
    p->policy = POLICY_KNOWN;
    if (p->is_in_fs && depends_on_layout(p) && p->stays_flat) {
        put_fail(p, ERR_LAYOUT, NULL);
    } else if (p->is_in_fs && depends_on_layout(p) && p->state <= PUT_DRAINING) {
        put_continue_in_tree(p);
    }

    TAILQ_FOREACH(c, &p->chunks, link) {
        if (c->held) {
            chunk_write(&p->writer, &c->ref, c->held, c->held_size);
            c->held = NULL;
        }
    }
    put_reference_stored(p);
    put_unref(p);
}

/* A failure to read the policy does not fail the put. It stores whole copies, which convert.c can code later. */
static void policy_found(void *ctx, int status, const struct storage_policy *policy, bool is_fs) {
    struct files_put *p = ctx;
    (void)status;
    p->writer.policy = *policy;
    p->is_in_fs = is_fs;
    lookup_ended(p);
}

static void early_target_checked(struct files_put *p) {
    put_advance(p); /* Content that is shorter than announced has no chunk whose end would do that. */
    lookup_ended(p);
}

static void plain_checked(void *ctx, int status) {
    struct files_put *p = ctx;
    struct storage_policy policy = {0};
    if (status != 0) {
        put_fail(p, status, NULL);
    }
    if (status != 0 || policy_known(p->files, &p->name, &policy)) {
        policy_found(p, status, &policy, policy_is_of_fs(p->files, &p->name));
    } else {
        policy_fetch(p->files, &p->name, policy_found, p);
    }
}

static void look_up_bucket(struct files_put *p) {
    if (!files_knows_allowed(p->files, &p->name, put_operation(p))) {
        p->policy_lookups++;
        p->refs++;
        files_check_allowed(p->files, &p->name, put_operation(p), plain_checked, p);
        return;
    }

    const bool is_cached = policy_known(p->files, &p->name, &p->writer.policy);
    const bool may_need_tree = policy_is_of_fs(p->files, &p->name) && depends_on_layout(p);
    if (!is_cached || may_need_tree) {
        p->policy_lookups++;
        p->refs++;
        policy_fetch(p->files, &p->name, policy_found, p);
    }
}

bool put_has_policy(struct files_put *p) {
    if (p->policy == POLICY_UNKNOWN) {
        look_up_bucket(p);
        if (p->target == TARGET_UNCHECKED) {
            p->policy_lookups++;
            put_check_target(p, early_target_checked);
        }
        p->policy = p->policy_lookups > 0 ? POLICY_REQUESTED : POLICY_KNOWN;
    }
    return p->policy == POLICY_KNOWN;
}
