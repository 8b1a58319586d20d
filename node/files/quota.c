/*
 * Enforces bucket quotas approximately. The first put to a bucket starts a background query for its quota, and does not
 * wait for it. If there is a quota, the node counts the bucket and caches the remaining allowance for a few seconds.
 * The cache can admit a file, but a refusal needs a fresh count. Concurrent puts through several nodes may
 * therefore exceed the quota slightly. Unreachable partitions are left out of a count, so that an outage of one arc
 * neither blocks the names of the others nor lifts the quota.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/files/sequence_internal.h"

#define QUOTA_LEARN_MS 10000  /* between checks whether a bucket has a quota */
#define QUOTA_COUNT_MS 3000   /* lifetime of a cached count */
#define QUOTA_TIMEOUT_MS 2000 /* for each query */

struct quota_query {
    struct files *files;
    TAILQ_ENTRY(quota_query) link;
    struct name name;
    uint64_t size;
    enum quota_use use;
    struct files_bucket bucket; /* the result of the count */
    quota_cb *done;             /* NULL for a background query */
    void *ctx;
    struct leftover leftover;
};

static struct quota_query *request_new(struct files *f, const struct name *name) {
    struct quota_query *q = calloc(1, sizeof(*q));
    CHECK(q);
    q->files = f;
    q->name = *name;
    TAILQ_INSERT_TAIL(&f->quota_queries, q, link);
    return q;
}

static void request_free(struct quota_query *q) {
    leftover_end(&q->leftover);
    TAILQ_REMOVE(&q->files->quota_queries, q, link);
    free(q);
}

static void respond(struct quota_query *q, const char *full) {
    q->done(q->ctx, full);
    request_free(q);
}

static struct known_quota *remember(struct files *f, const struct name *name, bool bounded, uint64_t lasts_ms) {
    struct known_quota *known = quota_known(f, name);
    known->bounded = bounded;
    known->until_ms = clock_now_ms(f->params.clock) + lasts_ms;
    known->names = known->bytes = UINT64_MAX;
    return known;
}

/* ---- discovering a quota ----------------------------------------------------------------------------------------- */

void quota_expect_settings(struct files *f, const struct name *name) {
    if (!quota_known(f, name)->bounded) {
        (void)remember(f, name, false, QUOTA_LEARN_MS);
    }
}

void quota_note_settings(struct files *f, const struct name *name, const struct bucket_settings *settings) {
    const bool has_quota = settings->names_max > 0 || settings->bytes_max > 0;
    if (has_quota && !quota_known(f, name)->bounded) {
        (void)remember(f, name, true, 0); /* The entry expires at once, so the next put counts the bucket. */
    }
}

static void quota_learned(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct quota_query *q = ctx;
    struct bucket_row row = {0};
    (void)config;
    int rc = bucket_row_of_response(status, result, size, &row);
    if (rc == 0) {
        quota_note_settings(q->files, &q->name, &row.settings);
    }
    request_free(q);
}

/* Every partition of a bucket has its settings, so query that of the name. */
static void learn(struct files *f, const struct name *name) {
    struct groups *g = f->params.groups;
    const struct query query = {.kind = QUERY_BUCKET, .name = *name, .partition = name_partition(name)};
    quota_expect_settings(f, name);
    groups_query(g, groups_of(g, name_position(name)), &query, QUOTA_TIMEOUT_MS, quota_learned, request_new(f, name));
}

/* A part of an upload adds bytes, but no file. */
static bool adds_file(const struct name *name) {
    return name->part == 0;
}

bool quota_allows(struct files *f, const struct name *name, uint64_t size, enum quota_use use) {
    const bool adds_name = adds_file(name) && use == QUOTA_ADDS;
    struct known_quota *known = quota_known(f, name);
    bool is_fresh = clock_now_ms(f->params.clock) < known->until_ms;
    if (!known->bounded) {
        if (!is_fresh) {
            learn(f, name);
        }
        return true;
    }

    if (!is_fresh) {
        return false;
    }
    if (use == QUOTA_RENAMES_NULL && !known->has_versioning) {
        return true;
    }
    if ((adds_name && known->names == 0) || known->bytes < size) {
        return false;
    }

    if (adds_name && known->names != UINT64_MAX) {
        known->names--;
    }
    if (known->bytes != UINT64_MAX) {
        known->bytes -= size;
    }
    return true;
}

/* ---- counting a bucket ------------------------------------------------------------------------------------------- */

static uint64_t allowance(uint64_t most, uint64_t held) {
    if (most == 0) {
        return UINT64_MAX;
    }
    if (most <= held) {
        return 0;
    }
    return most - held;
}

static void refuse(struct quota_query *q, bool adds_name) {
    const struct bucket_settings *settings = &q->bucket.settings;
    const struct bucket_count *count = &q->bucket.count;
    char text[FILES_MESSAGE_MAX / 2];
    if (adds_name && allowance(settings->names_max, count->names) == 0) {
        (void)snprintf(text, sizeof(text),
                       "the bucket %s is full: %" PRIu64 " of %" PRIu64
                       " files; remove files, or raise the quota with 'shoal bucket set'",
                       q->name.bucket, count->names, settings->names_max);
    } else {
        (void)snprintf(text, sizeof(text),
                       "the bucket %s is full: %" PRIu64 " of %" PRIu64 " bytes used, and this file needs %" PRIu64
                       "; remove files, or raise the quota with 'shoal bucket set'",
                       q->name.bucket, count->bytes, settings->bytes_max, q->size);
    }
    respond(q, text);
}

/* A file that replaces another needs quota only for its growth, unless versioning retains the old one. */
static void current_version_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                                 size_t size) {
    struct quota_query *q = ctx;
    struct name_row row = {0};
    struct sequence chunks = {0};
    (void)config;
    int rc = sequence_of_response(status, result, size, &chunks, &row);

    bool is_retained = adds_file(&q->name) && (q->bucket.record.versioning == VERSIONING_ENABLED ||
                                               (row.attributes.system.flags & SYSTEM_VERSIONED));
    uint64_t growth = q->size;
    if (rc == 0 && !is_retained) {
        growth -= MIN(row.size, growth);
    }
    bool adds_name = rc != 0 && adds_file(&q->name) && q->use == QUOTA_ADDS;
    sequence_release(&chunks);

    const bool query_failed = rc != 0 && rc != ERR_NOT_FOUND;
    if (query_failed || bucket_within_quota(&q->bucket.settings, &q->bucket.count, adds_name, growth)) {
        respond(q, NULL);
    } else {
        refuse(q, adds_name);
    }
}

static void quota_counted(void *ctx, const struct files_result *result, const struct files_bucket *buckets,
                          uint32_t count, bool more) {
    struct quota_query *q = ctx;
    struct files *f = q->files;
    struct groups *g = f->params.groups;
    (void)more;
    if (count == 0) {
        (void)remember(f, &q->name, result->status != ERR_NOT_FOUND, QUOTA_COUNT_MS);
        respond(q, NULL);
        return;
    }

    q->bucket = *buckets;
    q->bucket.count.bytes += buckets->count.retained_bytes;
    const struct bucket_settings *settings = &buckets->settings;
    struct known_quota *known =
        remember(f, &q->name, settings->names_max > 0 || settings->bytes_max > 0, QUOTA_COUNT_MS);
    known->has_versioning = buckets->record.versioning == VERSIONING_ENABLED;
    known->names = allowance(settings->names_max, buckets->count.names);
    known->bytes = allowance(settings->bytes_max, q->bucket.count.bytes);
    if (quota_allows(f, &q->name, q->size, q->use)) {
        respond(q, NULL);
        return;
    }

    /* The file may still fit if it replaces another. */
    struct query query = {.kind = QUERY_NAME, .name = q->name};
    if (adds_file(&q->name)) {
        query.name = name_without_upload(&q->name);
    }
    groups_query(g, groups_of(g, name_position(&q->name)), &query, QUOTA_TIMEOUT_MS, current_version_read, q);
}

void quota_fetch(struct files *f, const struct name *name, uint64_t size, enum quota_use use, quota_cb *done,
                 void *ctx) {
    struct quota_query *q = request_new(f, name);
    q->size = size;
    q->use = use;
    q->done = done;
    q->ctx = ctx;
    bucket_count(f, name, QUOTA_TIMEOUT_MS, quota_counted, q);
}

bool files_quota_allows(struct files *f, const struct name *name, uint64_t size) {
    return quota_allows(f, name, size, QUOTA_ADDS);
}

void files_quota_check(struct files *f, const struct name *name, uint64_t size,
                       void (*done)(void *ctx, const char *full), void *ctx) {
    quota_fetch(f, name, size, QUOTA_ADDS, done, ctx);
}

static void ignore_verdict(void *ctx, const char *full) {
    (void)ctx;
    (void)full;
}

void files_quota_cancel(struct files *f, const void *ctx) {
    struct quota_query *q;
    TAILQ_FOREACH(q, &f->quota_queries, link) {
        if (q->ctx == ctx) {
            q->done = ignore_verdict;
            leftover_begin(&q->leftover, groups_leftover_bytes(f->params.groups), 0);
        }
    }
}

void quota_release(struct files *f) {
    while (!TAILQ_EMPTY(&f->quota_queries)) {
        request_free(TAILQ_FIRST(&f->quota_queries));
    }
}
