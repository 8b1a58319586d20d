/* A node's cache of the storage policies of buckets. Entries expire quickly, because nothing notifies a node of a
 * change that was made through another one. */
#include <stdlib.h>

#include "node/files/internal.h"

#define POLICY_CACHED_MS 1000
#define POLICY_TIMEOUT_MS 2000

struct policy_query {
    struct files *files;
    TAILQ_ENTRY(policy_query) link;
    struct name name;
    uint64_t sent_ms;
    policy_cb *done;
    void *ctx;
};

static struct cached_policy *entry_of(struct files *f, const struct name *n) {
    return &f->policies[name_partition_position(n->bucket, n->bucket_size, 0) % POLICIES_CACHED];
}

bool policy_known(struct files *f, const struct name *n, struct storage_policy *out) {
    const struct cached_policy *c = entry_of(f, n);
    if (!groups_has_feature(f->params.groups, FEATURE_CODED_CHUNKS)) {
        *out = (struct storage_policy){0};
        return true;
    }
    if (strcmp(c->bucket, n->bucket) != 0 || clock_now_ms(f->params.clock) >= c->read_ms + POLICY_CACHED_MS) {
        return false;
    }
    *out = c->policy;
    return true;
}

bool policy_is_of_fs(struct files *f, const struct name *n) {
    const struct cached_policy *c = entry_of(f, n);
    return c->is_fs && strcmp(c->bucket, n->bucket) == 0;
}

void policy_forget(struct files *f, const struct name *n) {
    *entry_of(f, n) = (struct cached_policy){.read_ms = clock_now_ms(f->params.clock) + 1};
}

/* A response does not replace the result of a later query, or undo a later policy_forget(). */
static void remember(const struct policy_query *q, const struct bucket_row *row) {
    struct cached_policy *c = entry_of(q->files, &q->name);
    if (q->sent_ms >= c->read_ms) {
        *c = (struct cached_policy){.read_ms = q->sent_ms, .policy = row->storage, .is_fs = row->is_fs};
        memcpy(c->bucket, q->name.bucket, sizeof(c->bucket));
    }
}

static void query_free(struct policy_query *q) {
    TAILQ_REMOVE(&q->files->policy_queries, q, link);
    free(q);
}

static void policy_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct policy_query *q = ctx;
    struct page_reader page;
    struct bucket_row row = {0};
    (void)config;
    int rc = status ? status : page_open(result, size, &page);
    rc = rc ? rc : page_bucket_next(&page, &row);
    rc = rc == ERR_NOT_FOUND ? 0 : rc;
    if (rc == 0) {
        remember(q, &row);
    }
    q->done(q->ctx, rc, &row.storage, row.is_fs);
    query_free(q);
}

/* Every partition of a bucket has its policy. That of the name is read, because a put needs that group anyway. */
void policy_fetch(struct files *f, const struct name *n, policy_cb *done, void *ctx) {
    struct groups *g = f->params.groups;
    const struct query shard = {.kind = QUERY_BUCKET, .name = name_without_upload(n), .shard = name_partition(n)};
    struct policy_query *q = calloc(1, sizeof(*q));
    CHECK(q);
    *q = (struct policy_query){
        .files = f, .name = *n, .sent_ms = clock_now_ms(f->params.clock), .done = done, .ctx = ctx};
    TAILQ_INSERT_TAIL(&f->policy_queries, q, link);
    groups_query(g, groups_of(g, name_position(n)), &shard, POLICY_TIMEOUT_MS, policy_read, q);
}

void policy_release(struct files *f) {
    while (!TAILQ_EMPTY(&f->policy_queries)) {
        query_free(TAILQ_FIRST(&f->policy_queries));
    }
}
