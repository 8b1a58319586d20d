/* Decodes, validates and counts the entries of a catalogue. FORMAT.md defines them. */
#include "cli/backup/format/entries.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/format/inodes.h"
#include "cli/backup/format/saved_bucket.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "cli/backup/format/plain_file.h"

/* The size of the start of `text` that JSON writes as it is (RFC 8259 §7). */
static size_t unescaped_size(const char *text) {
    size_t size = 0;
    while ((uint8_t)text[size] >= ' ' && text[size] != '"' && text[size] != '\\') {
        size++;
    }
    return size;
}

char *catalog_key(const char *kind, const char *name, const char *part) {
    if (part || name[unescaped_size(name)] != '\0') {
        return record_text(record_pack("[sss*]", kind, name, part));
    }
    /* A backup makes five keys for each file, and asprintf takes several times as long. */
    const char *const pieces[] = {"[\"", kind, "\",\"", name, "\"]"};
    char *key = malloc(sizeof("[\"\",\"\"]") + strlen(kind) + strlen(name));
    CHECK(key);
    char *end = key;
    for (size_t i = 0; i < COUNT_OF(pieces); i++) {
        end = stpcpy(end, pieces[i]);
    }
    return key;
}

char *catalog_file_name(const char *key) {
    static const char start[] = CATALOG_KIND("file") "\"";
    if (strncmp(key, start, strlen(start)) != 0) {
        return NULL;
    }
    const char *text = key + strlen(start);
    size_t size = unescaped_size(text);
    json_t *parsed = NULL;
    if (strcmp(text + size, "\"]") != 0) {
        parsed = json_loads(key, 0, NULL);
        if (!parsed) {
            return NULL;
        }
        text = json_string_value(json_array_get(parsed, 1));
        size = strlen(text);
    }

    char *name = strndup(text, size);
    CHECK(name);
    json_decref(parsed);
    return name;
}

json_t *catalog_get_value(struct catalog *c, const char *key) {
    char *text = catalog_get(c, key);
    if (!text) {
        return NULL;
    }
    json_t *value = json_loads(text, 0, NULL);
    free(text);
    return value;
}

bool catalog_has_space(struct catalog *c, const char *name) {
    char *key = catalog_key("space", name, NULL);
    char *value = catalog_get(c, key);
    const bool exists = value != NULL;
    free(value);
    free(key);
    return exists;
}

struct catalog_cursor *catalog_scan_bucket(struct catalog *c, const char *bucket) {
    char prefix[sizeof(CATALOG_KIND("file") "\"/") + SHOAL_BUCKET_MAX];
    (void)snprintf(prefix, sizeof(prefix), CATALOG_KIND("file") "\"%s/", bucket);
    return catalog_scan(c, prefix);
}

/* ---- values ----------------------------------------------------------------------------------------------------- */

void catalog_item_init(struct catalog_item *item, const struct catalog_entry *entry) {
    item->key = json_loads(entry->key, 0, NULL);
    item->value = json_loads(entry->value, 0, NULL);
    item->kind = json_string_value(json_array_get(item->key, 0));
    item->name = json_string_value(json_array_get(item->key, 1));
    item->part = json_string_value(json_array_get(item->key, 2));
}

void catalog_item_release(struct catalog_item *item) {
    json_decref(item->key);
    json_decref(item->value);
}

static bool get_system(const json_t *version, struct saved_version *out) {
    const json_t *summary = json_object_get(version, "summary");
    const json_t *lock = json_object_get(version, "lock");
    uint64_t retention = 0;
    out->system = (struct shoal_system){.summary = out->summary, .details = out->details};
    out->lock = (struct shoal_object_lock){.legal_hold = json_is_true(json_object_get(lock, "legal_hold"))};
    out->is_marker = json_is_true(json_object_get(version, "marker"));

    if (summary && !record_get_bytes(summary, out->summary, sizeof(out->summary), &out->system.summary_size)) {
        return false;
    }
    if (summary && !record_get_bytes(json_object_get(version, "details"), out->details, sizeof(out->details),
                                     &out->system.details_size)) {
        return false;
    }

    if (!lock) {
        return true;
    }
    const bool valid = record_get_number(lock, "retention", &retention) && retention <= SHOAL_RETENTION_COMPLIANCE &&
                       record_get_number(lock, "until_ms", &out->lock.until_ms);
    out->lock.retention = (int)retention;
    return valid;
}

const json_t *catalog_current_version(const json_t *file) {
    const json_t *versions = json_object_get(file, "versions");
    if (!json_is_false(json_object_get(file, "removed"))) {
        return NULL;
    }
    return json_array_get(versions, json_array_size(versions) - 1);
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
    if (!out->extents) {
        out->data_size = out->size;
        return true;
    }
    out->data_size = 0;
    if (!out->inode || !json_is_array(out->extents) || !S_ISREG(out->attributes.mode)) {
        return false;
    }

    uint64_t end = 0;
    for (size_t i = 0; i < json_array_size(out->extents); i++) {
        uint64_t offset = 0, size = 0;
        if (!inode_get_extent(out->extents, i, &offset, &size) || offset < end || offset + size > out->size) {
            return false;
        }
        out->data_size += size;
        end = offset + size;
    }
    return true;
}

static bool get_identity(const json_t *version, struct saved_version *out) {
    const json_t *composed = json_object_get(version, "composed");
    const json_t *digest = json_object_get(version, "digest");
    size_t id_size = 0;
    if (!record_get_bytes(json_object_get(version, "version"), &out->id, sizeof(out->id), &id_size)) {
        return false;
    }
    if (id_size != sizeof(out->id)) {
        return false;
    }
    if (!record_get_number(version, "modified_ms", &out->modified_ms)) {
        return false;
    }
    if (!record_get_digest(digest, &out->digest)) {
        return false;
    }
    return record_get_digest(composed ? composed : digest, &out->swarm_digest);
}

static bool get_attributes(const json_t *version, struct saved_version *out) {
    uint64_t mode = 0;
    if (!record_get_number(version, "mode", &mode) || mode > UINT32_MAX) {
        return false;
    }
    out->attributes.mode = (uint32_t)mode;
    if (!record_get_number(version, "mtime_ns", &out->attributes.mtime_ns)) {
        return false;
    }
    out->attributes.user = out->user;
    return record_get_bytes(json_object_get(version, "user"), out->user, sizeof(out->user), &out->attributes.user_size);
}

bool catalog_get_version(const json_t *version, struct saved_version *out) {
    out->is_lost = json_is_true(json_object_get(version, "lost"));
    out->blocks = json_object_get(version, "blocks");
    if (!json_is_array(out->blocks) || !record_get_number(version, "size", &out->size)) {
        return false;
    }
    return get_identity(version, out) && get_attributes(version, out) && get_system(version, out) &&
           get_extents(version, out);
}

bool catalog_get_fence(const json_t *key, const json_t *value, uint8_t id[CATALOG_FENCE_ID_MAX],
                       struct shoal_fence *out) {
    struct digest lock = {0};
    bool valid = record_get_bytes(json_array_get(key, 1), id, CATALOG_FENCE_ID_MAX, &out->id_size) &&
                 record_get_digest(json_object_get(value, "lock"), &lock) &&
                 record_get_number(value, "token", &out->token);
    out->id = id;
    memcpy(out->lock.bytes, lock.bytes, sizeof(lock.bytes));
    return valid;
}

bool catalog_get_space(const json_t *value, struct shoal_space_options *out) {
    const json_t *history = json_object_get(value, "history");
    *out = (struct shoal_space_options){.size = sizeof(*out)};
    if (!record_get_number(value, "quota_bytes", &out->quota_bytes)) {
        return false;
    }
    return !history || (record_get_number(history, "ms", &out->history_ms) &&
                        record_get_number(history, "changes", &out->history_changes) &&
                        record_get_number(history, "bytes", &out->history_bytes));
}

static bool file_is_valid(const struct catalog_item *item) {
    const json_t *versions = json_object_get(item->value, "versions");
    const json_t *removed = json_object_get(item->value, "removed");
    struct saved_version version;
    if (!json_is_boolean(removed) || json_array_size(versions) == 0) {
        return false;
    }
    if (catalog_file_is_fs(item->value)) {
        if (json_is_true(removed) || json_array_size(versions) != 1) {
            return false;
        }
        return catalog_get_version(json_array_get(versions, 0), &version) && inode_is_valid(item->name, &version);
    }
    if (shoal_check_name(item->name, strlen(item->name), NULL) != 0) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(versions); i++) {
        if (!catalog_get_version(json_array_get(versions, i), &version) || version.inode) {
            return false;
        }
    }
    return true;
}

/* A key is valid only if its space has an entry too, because a restore finds the keys through that entry. */
static bool key_is_valid(struct catalog *c, const struct catalog_item *item) {
    uint8_t value[SHOAL_VALUE_MAX];
    size_t size = 0;
    return catalog_has_space(c, item->name) && strlen(item->part) <= SHOAL_KEY_MAX &&
           record_get_bytes(json_object_get(item->value, "value"), value, sizeof(value), &size);
}

static bool starts_with(const struct catalog_entry *entry, const char *prefix) {
    return strncmp(entry->key, prefix, strlen(prefix)) == 0;
}

static bool item_is_valid(struct catalog *c, const struct catalog_entry *entry, const struct catalog_item *item) {
    uint8_t id[CATALOG_FENCE_ID_MAX];
    if (!item->name || !item->value) {
        return false;
    }
    if (starts_with(entry, CATALOG_KIND("space"))) {
        if (item->part) {
            return key_is_valid(c, item);
        }
        return catalog_get_space(item->value, &(struct shoal_space_options){0});
    }
    if (starts_with(entry, CATALOG_KIND("fence"))) {
        return catalog_get_fence(item->key, item->value, id, &(struct shoal_fence){0});
    }
    if (starts_with(entry, CATALOG_KIND("bucket"))) {
        return strlen(item->name) <= SHOAL_BUCKET_MAX &&
               saved_bucket_decode(item->value, &(struct bucket_description){0});
    }
    return starts_with(entry, CATALOG_KIND("file")) && file_is_valid(item);
}

/* ---- whole catalogues ------------------------------------------------------------------------------------------- */

static void count_versions(const struct catalog_item *item, struct catalog_totals *totals) {
    const json_t *versions = json_object_get(item->value, "versions");
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *version = json_array_get(versions, i);
        const bool is_current = version == catalog_current_version(item->value);
        uint64_t size = 0;
        CHECK(record_get_number(version, "size", &size));
        if (json_is_true(json_object_get(version, "lost"))) {
            totals->lost_versions++;
        } else if (is_current) {
            totals->files++;
            totals->bytes += size;
        } else {
            totals->old_versions++;
            totals->old_bytes += size;
        }
    }
}

static void count_item(const struct catalog_item *item, struct catalog_totals *totals) {
    if (strcmp(item->kind, "file") == 0) {
        count_versions(item, totals);
    } else if (strcmp(item->kind, "bucket") == 0) {
        totals->buckets++;
        if (catalog_bucket_is_fs(item->value)) {
            totals->trees++;
        }
        if (json_integer_value(json_object_get(item->value, "sse")) == SHOAL_SSE_REQUIRED) {
            totals->sse_buckets++;
        }
    } else if (strcmp(item->kind, "fence") == 0) {
        totals->fences++;
    } else if (strcmp(item->kind, "space") == 0) {
        if (item->part) {
            totals->keys++;
        } else {
            totals->spaces++;
            totals->history_spaces += json_object_get(item->value, "history") != NULL;
        }
    }
}

/* Returns false unless the entry is a valid plain file. */
static bool visit_if_plain(const struct catalog_entry *entry, catalog_visitor *visit, void *ctx) {
    struct saved_version version;
    json_t *blocks = plain_file_decode(entry->value, &version);
    if (!blocks) {
        return false;
    }
    char *name = catalog_file_name(entry->key);
    const bool is_valid = name && shoal_check_name(name, strlen(name), NULL) == 0;
    if (is_valid) {
        visit(ctx, name, &version, true);
    }
    free(name);
    json_decref(blocks);
    return is_valid;
}

static void count_plain(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    struct catalog_totals *totals = ctx;
    (void)name;
    (void)is_current;
    totals->files++;
    totals->bytes += version->size;
}

/* Fills c->totals. With `validate`, returns false at the first invalid entry. Both jobs share one scan, because parsing
 * the entries is most of their cost. */
static bool count_all(struct catalog *c, bool validate) {
    struct catalog_cursor *cursor = catalog_scan(c, "");
    c->totals = (struct catalog_totals){0};
    c->is_counted = true;
    for (const struct catalog_entry *entry; c->is_counted && (entry = catalog_next(cursor));) {
        if (visit_if_plain(entry, count_plain, &c->totals)) {
            continue;
        }
        struct catalog_item item;
        catalog_item_init(&item, entry);
        c->is_counted = !validate || item_is_valid(c, entry, &item);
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
    if (!c->is_counted) {
        CHECK(count_all(c, false));
    }
    *out = c->totals;
}

static struct progress_amount amount_of(const struct catalog_totals *totals) {
    return (struct progress_amount){totals->files, totals->bytes + totals->old_bytes};
}

void catalog_begin_progress(struct catalog *c, struct progress *progress) {
    struct catalog_totals totals;
    if (progress->enabled) {
        catalog_count(c, &totals);
        progress_begin(progress, amount_of(&totals));
    }
}

void catalog_each_version(struct catalog *c, catalog_visitor *visit, void *ctx) {
    struct catalog_cursor *cursor = catalog_scan(c, CATALOG_KIND("file"));
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        if (visit_if_plain(entry, visit, ctx)) {
            continue;
        }
        struct catalog_item file;
        struct saved_version version;
        catalog_item_init(&file, entry);
        const json_t *versions = json_object_get(file.value, "versions");
        for (size_t i = 0; i < json_array_size(versions); i++) {
            CHECK(catalog_get_version(json_array_get(versions, i), &version));
            visit(ctx, file.name, &version, json_array_get(versions, i) == catalog_current_version(file.value));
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
    if (w->progress && w->progress->enabled && strcmp(item.kind, "file") == 0 && !catalog_file_is_fs(item.value)) {
        struct catalog_totals totals = {0};
        count_versions(&item, &totals);
        progress_finish(w->progress, amount_of(&totals));
    }
    catalog_item_release(&item);
    return rc;
}

int catalog_each_item(struct catalog *c, const char *prefix, struct catalog_work *work) {
    struct catalog_cursor *cursor = catalog_scan(c, prefix);
    struct worker_pool pool;
    pool_start(&pool, &(const struct pool_params){
                          .args = work->args, .interrupt_fd = -1, .work = run_job, .drop = free, .ctx = work});
    pool.workers_max = MIN(pool.workers_max, work->workers_max);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        char *job = NULL;
        CHECK(asprintf(&job, "%s%c%s", entry->key, '\0', entry->value) > 0);
        if (!pool_submit(&pool, job)) {
            break;
        }
    }
    catalog_cursor_free(cursor);
    const int rc = pool_finish(&pool);
    work->failed = pool.failed;
    return rc;
}

bool saved_version_matches(const struct saved_version *version, const struct shoal_file *file) {
    return memcmp(file->digest.bytes, version->digest.bytes, DIGEST_SIZE) == 0 ||
           memcmp(file->digest.bytes, version->swarm_digest.bytes, DIGEST_SIZE) == 0;
}
