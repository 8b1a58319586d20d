#include "cli/backup/entries.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/inodes.h"
#include "crypto/check.h"

char *catalog_key(const char *kind, const char *name, const char *part) {
    return record_text(record_pack("[sss*]", kind, name, part));
}

json_t *catalog_get_value(struct catalog *c, const char *key) {
    char *text = catalog_get(c, key);
    json_t *value = text ? json_loads(text, 0, NULL) : NULL;
    free(text);
    return value;
}

struct catalog_cursor *catalog_scan_bucket(struct catalog *c, const char *bucket) {
    char prefix[sizeof(CATALOG_KIND("file") "\"/") + SHOAL_BUCKET_MAX];
    (void)snprintf(prefix, sizeof(prefix), CATALOG_KIND("file") "\"%s/", bucket);
    return catalog_scan(c, prefix);
}

/* ---- values ----------------------------------------------------------------------------------------------------- */

void catalog_item_init(struct catalog_item *item, const struct catalog_entry *e) {
    item->key = json_loads(e->key, 0, NULL);
    item->value = json_loads(e->value, 0, NULL);
    item->kind = json_string_value(json_array_get(item->key, 0));
    item->name = json_string_value(json_array_get(item->key, 1));
    item->part = json_string_value(json_array_get(item->key, 2));
}

void catalog_item_release(struct catalog_item *item) {
    json_decref(item->key);
    json_decref(item->value);
}

static bool get_system(const json_t *version, struct saved_version *out) {
    const json_t *summary = json_object_get(version, "summary"), *lock = json_object_get(version, "lock");
    uint64_t retention = 0;
    out->system = (struct shoal_system){.summary = out->summary, .details = out->details};
    out->lock = (struct shoal_object_lock){.legal_hold = json_is_true(json_object_get(lock, "legal_hold"))};
    out->is_marker = json_is_true(json_object_get(version, "marker"));
    bool valid =
        !summary || (record_get_bytes(summary, out->summary, sizeof(out->summary), &out->system.summary_size) &&
                     record_get_bytes(json_object_get(version, "details"), out->details, sizeof(out->details),
                                      &out->system.details_size));
    valid = valid &&
            (!lock || (record_get_number(lock, "retention", &retention) && retention <= SHOAL_RETENTION_COMPLIANCE &&
                       record_get_number(lock, "until_ms", &out->lock.until_ms)));
    out->lock.retention = (int)retention;
    return valid;
}

const json_t *catalog_current_version(const json_t *file) {
    const json_t *versions = json_object_get(file, "versions");
    return json_is_false(json_object_get(file, "removed")) ? json_array_get(versions, json_array_size(versions) - 1)
                                                           : NULL;
}

bool catalog_ends_with_marker(const json_t *versions) {
    return json_is_true(json_object_get(json_array_get(versions, json_array_size(versions) - 1), "marker"));
}

bool catalog_file_is_fs(const json_t *file) {
    return json_object_get(json_array_get(json_object_get(file, "versions"), 0), "inode") != NULL;
}

bool catalog_bucket_is_fs(const json_t *bucket) {
    return json_integer_value(json_object_get(bucket, "layout")) == SHOAL_LAYOUT_FS;
}

bool catalog_get_key_id(const json_t *bucket, struct shoal_key_id *out) {
    const json_t *id = json_object_get(bucket, "key_id");
    size_t size = 0;
    return id && record_get_bytes(id, out->bytes, sizeof(out->bytes), &size) && size == sizeof(out->bytes);
}

static bool get_extents(const json_t *version, struct saved_version *out) {
    out->inode = json_object_get(version, "inode");
    out->extents = json_object_get(version, "extents");
    out->data_size = out->extents ? 0 : out->size;
    bool valid = !out->extents || (out->inode && json_is_array(out->extents) && S_ISREG(out->attributes.mode));
    uint64_t end = 0, offset = 0, size = 0;
    for (size_t i = 0; valid && i < json_array_size(out->extents); i++, end = offset + size) {
        valid = inode_get_extent(out->extents, i, &offset, &size) && offset >= end && offset + size <= out->size;
        out->data_size += size;
    }
    return valid;
}

bool catalog_get_version(const json_t *version, struct saved_version *out) {
    const json_t *composed = json_object_get(version, "composed"), *digest = json_object_get(version, "digest");
    uint64_t mode = 0;
    size_t id_size = 0;
    out->is_lost = json_is_true(json_object_get(version, "lost"));
    out->blocks = json_object_get(version, "blocks");
    bool valid =
        json_is_array(out->blocks) && record_get_number(version, "size", &out->size) &&
        record_get_bytes(json_object_get(version, "version"), &out->id, sizeof(out->id), &id_size) &&
        id_size == sizeof(out->id) && record_get_number(version, "modified_ms", &out->modified_ms) &&
        record_get_digest(digest, &out->digest) &&
        record_get_digest(composed ? composed : digest, &out->swarm_digest) &&
        record_get_number(version, "mode", &mode) && mode <= UINT32_MAX &&
        record_get_number(version, "mtime_ns", &out->attributes.mtime_ns) &&
        record_get_bytes(json_object_get(version, "user"), out->user, sizeof(out->user), &out->attributes.user_size);
    out->attributes.mode = (uint32_t)mode;
    out->attributes.user = out->user;
    return valid && get_system(version, out) && get_extents(version, out);
}

bool catalog_get_fence(const json_t *key, const json_t *v, uint8_t id[CATALOG_FENCE_ID_MAX], struct shoal_fence *out) {
    struct digest lock = {0};
    bool valid = record_get_bytes(json_array_get(key, 1), id, CATALOG_FENCE_ID_MAX, &out->id_size) &&
                 record_get_digest(json_object_get(v, "lock"), &lock) && record_get_number(v, "token", &out->token);
    out->id = id;
    memcpy(out->lock.bytes, lock.bytes, sizeof(lock.bytes));
    return valid;
}

bool catalog_get_bucket(const json_t *v, struct shoal_bucket_settings *out) {
    uint64_t versions = 0;
    bool valid = record_get_number(v, "changed_ms", &out->changed_ms) && record_get_number(v, "versions", &versions) &&
                 versions <= SHOAL_VERSIONS_MAX && record_get_number(v, "keep_ms", &out->keep_ms) &&
                 record_get_number(v, "files_max", &out->files_max) &&
                 record_get_number(v, "bytes_max", &out->bytes_max);
    out->versions = (uint32_t)versions;
    return valid;
}

bool catalog_get_record(const json_t *v, struct shoal_bucket_options *out) {
    const json_t *r = json_object_get(v, "record");
    uint64_t versioning = 0, retention = 0, days = 0, years = 0;
    *out = (struct shoal_bucket_options){.size = sizeof(*out),
                                         .owner = json_string_value(json_object_get(r, "owner")),
                                         .object_lock = json_is_true(json_object_get(r, "object_lock"))};
    bool valid = !r || (out->owner && record_get_number(r, "created_ms", &out->created_ms) &&
                        record_get_number(r, "versioning", &versioning) && versioning <= SHOAL_VERSIONING_SUSPENDED &&
                        record_get_number(r, "retention", &retention) && retention <= SHOAL_RETENTION_COMPLIANCE &&
                        record_get_number(r, "days", &days) && days <= UINT32_MAX &&
                        record_get_number(r, "years", &years) && years <= UINT32_MAX);
    if (json_object_get(v, "sse")) {
        valid = valid && record_get_number(v, "sse", &out->sse) && out->sse <= SHOAL_SSE_REQUIRED;
    }
    out->versioning = (int)versioning;
    out->default_retention = (int)retention;
    out->default_days = (uint32_t)days;
    out->default_years = (uint32_t)years;
    return valid;
}

bool catalog_get_storage(const json_t *v, struct shoal_storage_policy *out) {
    const json_t *s = json_object_get(v, "storage");
    uint64_t storage_class = 0, compression = 0;
    *out = (struct shoal_storage_policy){.size = sizeof(*out)};
    bool valid = !s || (record_get_number(s, "class", &storage_class) && storage_class <= SHOAL_CLASS_CODED &&
                        record_get_number(s, "after_ms", &out->after_ms) &&
                        record_get_number(s, "compression", &compression) && compression <= SHOAL_COMPRESS_ZSTD);
    out->storage_class = (int)storage_class;
    out->compression = (int)compression;
    return valid;
}

bool catalog_storage_is_default(const struct shoal_storage_policy *p) {
    return p->storage_class == SHOAL_CLASS_REPLICATED && p->compression == SHOAL_COMPRESS_NONE;
}

static bool file_is_valid(const struct catalog_item *item) {
    const json_t *versions = json_object_get(item->value, "versions"),
                 *removed = json_object_get(item->value, "removed");
    struct saved_version v;
    const bool is_fs = catalog_file_is_fs(item->value);
    bool valid = (is_fs ? json_is_false(removed) && json_array_size(versions) == 1
                        : shoal_check_name(item->name, strlen(item->name), NULL) == 0) &&
                 json_is_boolean(removed) && json_array_size(versions) > 0;
    for (size_t i = 0; valid && i < json_array_size(versions); i++) {
        valid =
            catalog_get_version(json_array_get(versions, i), &v) && (is_fs ? inode_is_valid(item->name, &v) : !v.inode);
    }
    return valid;
}

/* A restore finds the keys of a space through the space's own entry. */
static bool key_is_valid(struct catalog *c, const struct catalog_item *item) {
    uint8_t value[SHOAL_VALUE_MAX];
    size_t size = 0;
    char *key = catalog_key("space", item->name, NULL), *space = catalog_get(c, key);
    bool valid = space && strlen(item->part) <= SHOAL_KEY_MAX &&
                 record_get_bytes(json_object_get(item->value, "value"), value, sizeof(value), &size);
    free(space);
    free(key);
    return valid;
}

static bool starts_with(const struct catalog_entry *e, const char *prefix) {
    return strncmp(e->key, prefix, strlen(prefix)) == 0;
}

static bool item_is_valid(struct catalog *c, const struct catalog_entry *e, const struct catalog_item *item) {
    uint8_t id[CATALOG_FENCE_ID_MAX];
    uint64_t quota = 0;
    if (!item->name || !item->value) {
        return false;
    }
    if (starts_with(e, CATALOG_KIND("space"))) {
        return item->part ? key_is_valid(c, item) : record_get_number(item->value, "quota_bytes", &quota);
    }
    if (starts_with(e, CATALOG_KIND("fence"))) {
        return catalog_get_fence(item->key, item->value, id, &(struct shoal_fence){0});
    }
    if (starts_with(e, CATALOG_KIND("bucket"))) {
        return catalog_get_bucket(item->value, &(struct shoal_bucket_settings){0}) &&
               catalog_get_storage(item->value, &(struct shoal_storage_policy){0}) &&
               catalog_get_record(item->value, &(struct shoal_bucket_options){0});
    }
    return starts_with(e, CATALOG_KIND("file")) && file_is_valid(item);
}

/* ---- whole catalogues ------------------------------------------------------------------------------------------- */

static void count_item(const struct catalog_item *item, struct catalog_totals *t) {
    const json_t *versions = strcmp(item->kind, "file") == 0 ? json_object_get(item->value, "versions") : NULL;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *v = json_array_get(versions, i);
        const bool is_current = v == catalog_current_version(item->value);
        uint64_t size = 0;
        CHECK(record_get_number(v, "size", &size));
        if (json_is_true(json_object_get(v, "lost"))) {
            t->lost_versions++;
        } else {
            *(is_current ? &t->files : &t->old_versions) += 1;
            *(is_current ? &t->bytes : &t->old_bytes) += size;
        }
    }
    t->buckets += strcmp(item->kind, "bucket") == 0;
    t->trees += strcmp(item->kind, "bucket") == 0 && catalog_bucket_is_fs(item->value);
    t->sse_buckets += strcmp(item->kind, "bucket") == 0 &&
                      json_integer_value(json_object_get(item->value, "sse")) == SHOAL_SSE_REQUIRED;
    t->fences += strcmp(item->kind, "fence") == 0;
    *(item->part ? &t->keys : &t->spaces) += strcmp(item->kind, "space") == 0;
}

/* Parsing is most of the cost, so the validation counts too. */
static bool count_all(struct catalog *c, bool validate) {
    struct catalog_cursor *cursor = catalog_scan(c, "");
    c->totals = (struct catalog_totals){0};
    c->is_counted = true;
    for (const struct catalog_entry *e; c->is_counted && (e = catalog_next(cursor));) {
        struct catalog_item item;
        catalog_item_init(&item, e);
        c->is_counted = !validate || item_is_valid(c, e, &item);
        if (c->is_counted) {
            count_item(&item, &c->totals);
        }
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
    return c->is_counted;
}

bool catalog_is_valid(struct catalog *c) {
    return count_all(c, true);
}

void catalog_count(struct catalog *c, struct catalog_totals *out) {
    CHECK(c->is_counted || count_all(c, false));
    *out = c->totals;
}

void catalog_each_version(struct catalog *c, catalog_visitor *visit, void *ctx) {
    struct catalog_cursor *cursor = catalog_scan(c, CATALOG_KIND("file"));
    for (const struct catalog_entry *e; (e = catalog_next(cursor));) {
        struct catalog_item file;
        struct saved_version v;
        catalog_item_init(&file, e);
        const json_t *versions = json_object_get(file.value, "versions");
        for (size_t i = 0; i < json_array_size(versions); i++) {
            CHECK(catalog_get_version(json_array_get(versions, i), &v));
            visit(ctx, file.name, &v, json_array_get(versions, i) == catalog_current_version(file.value));
        }
        catalog_item_release(&file);
    }
    catalog_cursor_free(cursor);
}

/* A job is a key and a value, each with its terminator. */
static int run_job(void *ctx, struct pool_worker *worker, void *job) {
    const struct catalog_work *w = ctx;
    struct catalog_item item;
    catalog_item_init(&item, &(const struct catalog_entry){job, strchr(job, '\0') + 1});
    free(job);
    const int rc = w->work(w->ctx, worker->shoal, &item);
    catalog_item_release(&item);
    return rc;
}

int catalog_each_item(struct catalog *c, const char *prefix, struct catalog_work *w) {
    struct catalog_cursor *cursor = catalog_scan(c, prefix);
    struct worker_pool pool;
    pool_start(&pool, &(const struct pool_params){
                          .args = w->args, .interrupt_fd = -1, .work = run_job, .drop = free, .ctx = w});
    pool.workers_max = pool.workers_max < w->workers_max ? pool.workers_max : w->workers_max;
    bool more = true;
    for (const struct catalog_entry *e; more && (e = catalog_next(cursor));) {
        char *job = NULL;
        CHECK(asprintf(&job, "%s%c%s", e->key, '\0', e->value) > 0);
        more = pool_submit(&pool, job);
    }
    catalog_cursor_free(cursor);
    const int rc = pool_finish(&pool);
    w->failed = pool.failed;
    return rc;
}
