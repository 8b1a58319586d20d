#include "cli/backup/catalog.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/command.h"
#include "crypto/check.h"

#define LOG_APPENDS_MAX 256 /* short blocks in a log, before it is written anew */

/* ---- the map ---------------------------------------------------------------------------------------------------- */

char *catalog_key(const char *kind, const char *name, const char *part) {
    return record_text(record_pack("[sss*]", kind, name, part));
}

bool catalog_is_kind(const struct catalog_entry *e, const char *kind) {
    size_t size = strlen(kind);
    return strncmp(e->key, "[\"", 2) == 0 && strncmp(e->key + 2, kind, size) == 0 && e->key[2 + size] == '"';
}

static struct catalog_entry *find(const struct catalog *c, const char *key) {
    struct catalog_entry *e = NULL;
    HASH_FIND_STR(c->entries, key, e);
    return e;
}

const char *catalog_get(const struct catalog *c, const char *key) {
    const struct catalog_entry *e = find(c, key);
    return e ? e->value : NULL;
}

static void entry_free(struct catalog_entry *e) {
    free(e->key);
    free(e->value);
    free(e);
}

void catalog_set(struct catalog *c, char *key, char *value) {
    struct catalog_entry *e = find(c, key);
    if (!e && value) {
        e = calloc(1, sizeof(*e));
        CHECK(e);
        e->key = key;
        e->value = value;
        HASH_ADD_KEYPTR(hh, c->entries, key, strlen(key), e);
        return;
    }
    if (e && value) {
        free(e->value);
        e->value = value;
    } else if (e) {
        HASH_DEL(c->entries, e);
        entry_free(e);
    }
    free(key);
}

void catalog_move(struct catalog *to, struct catalog *from) {
    for (struct catalog_entry *e = from->entries; e; e = e->hh.next) {
        catalog_set(to, e->key, e->value);
        e->key = e->value = NULL;
    }
    catalog_clear(from);
}

void catalog_clear(struct catalog *c) {
    struct catalog_entry *e = c->entries;
    HASH_CLEAR(hh, c->entries);
    for (struct catalog_entry *next; e; e = next) {
        next = e->hh.next;
        entry_free(e);
    }
    c->log_bytes = 0;
}

static int compare_keys(const struct catalog_entry *a, const struct catalog_entry *b) {
    return strcmp(a->key, b->key);
}

static void sort(struct catalog *c) {
    HASH_SORT(c->entries, compare_keys);
}

/* ---- values ----------------------------------------------------------------------------------------------------- */

void catalog_item_init(struct catalog_item *item, const struct catalog_entry *e) {
    item->key = json_loads(e->key, 0, NULL);
    item->value = json_loads(e->value, 0, NULL);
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
    return valid && get_system(version, out);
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
    bool valid = shoal_check_name(item->name, strlen(item->name), NULL) == 0 && json_is_boolean(removed) &&
                 json_array_size(versions) > 0;
    for (size_t i = 0; valid && i < json_array_size(versions); i++) {
        valid = catalog_get_version(json_array_get(versions, i), &v);
    }
    return valid;
}

/* A restore finds the keys of a space through the space's own entry. */
static bool key_is_valid(const struct catalog *c, const struct catalog_item *item) {
    uint8_t value[SHOAL_VALUE_MAX];
    size_t size = 0;
    char *space = catalog_key("space", item->name, NULL);
    bool valid = catalog_get(c, space) && strlen(item->part) <= SHOAL_KEY_MAX &&
                 record_get_bytes(json_object_get(item->value, "value"), value, sizeof(value), &size);
    free(space);
    return valid;
}

static bool item_is_valid(const struct catalog *c, const struct catalog_entry *e, const struct catalog_item *item) {
    uint8_t id[CATALOG_FENCE_ID_MAX];
    uint64_t quota = 0;
    if (!item->name || !item->value) {
        return false;
    }
    if (catalog_is_kind(e, "space")) {
        return item->part ? key_is_valid(c, item) : record_get_number(item->value, "quota_bytes", &quota);
    }
    if (catalog_is_kind(e, "fence")) {
        return catalog_get_fence(item->key, item->value, id, &(struct shoal_fence){0});
    }
    if (catalog_is_kind(e, "bucket")) {
        return catalog_get_bucket(item->value, &(struct shoal_bucket_settings){0}) &&
               catalog_get_storage(item->value, &(struct shoal_storage_policy){0}) &&
               catalog_get_record(item->value, &(struct shoal_bucket_options){0});
    }
    return catalog_is_kind(e, "file") && file_is_valid(item);
}

void catalog_each_version(const struct catalog *c, catalog_visitor *visit, void *ctx) {
    for (const struct catalog_entry *e = c->entries; e; e = e->hh.next) {
        struct catalog_item file;
        struct saved_version v;
        if (!catalog_is_kind(e, "file")) {
            continue;
        }
        catalog_item_init(&file, e);
        const json_t *versions = json_object_get(file.value, "versions");
        for (size_t i = 0; i < json_array_size(versions); i++) {
            CHECK(catalog_get_version(json_array_get(versions, i), &v));
            visit(ctx, file.name, &v, json_array_get(versions, i) == catalog_current_version(file.value));
        }
        catalog_item_release(&file);
    }
}

static void count_version(void *ctx, const char *name, const struct saved_version *v, bool is_current) {
    struct catalog_totals *t = ctx;
    (void)name;
    if (v->is_lost) {
        t->lost_versions++;
    } else {
        *(is_current ? &t->files : &t->old_versions) += 1;
        *(is_current ? &t->bytes : &t->old_bytes) += v->size;
    }
}

void catalog_count(const struct catalog *c, struct catalog_totals *out) {
    *out = (struct catalog_totals){0};
    catalog_each_version(c, count_version, out);
    for (const struct catalog_entry *e = c->entries; e; e = e->hh.next) {
        struct catalog_item item;
        if (catalog_is_kind(e, "file")) {
            continue;
        }
        catalog_item_init(&item, e);
        out->buckets += catalog_is_kind(e, "bucket");
        out->fences += catalog_is_kind(e, "fence");
        *(item.part ? &out->keys : &out->spaces) += catalog_is_kind(e, "space");
        catalog_item_release(&item);
    }
}

/* ---- the log ---------------------------------------------------------------------------------------------------- */

bool catalog_apply(struct catalog *c, const char *line) {
    const char *tab = strchr(line, '\t');
    if (!tab) {
        return false;
    }
    char *key = strndup(line, (size_t)(tab - line)), *value = tab[1] ? strdup(tab + 1) : NULL;
    CHECK(key && (value || !tab[1]));
    catalog_set(c, key, value);
    return true;
}

/* The line that is being read; it may span blocks. */
struct log_line {
    char *text;
    size_t size;
};

static bool apply_block(struct catalog *c, struct log_line *line, const char *bytes, size_t size) {
    bool valid = true;
    c->log_bytes += size;
    for (size_t at = 0, count; valid && at < size; at += count + 1) {
        const char *newline = memchr(bytes + at, '\n', size - at);
        count = newline ? (size_t)(newline - bytes) - at : size - at;
        char *text = realloc(line->text, line->size + count + 1);
        CHECK(text);
        line->text = text;
        memcpy(text + line->size, bytes + at, count);
        line->size += count;
        text[line->size] = '\0';
        if (newline) {
            valid = catalog_apply(c, text);
            line->size = 0;
        }
    }
    return valid;
}

int catalog_load(const struct archive *a, const struct saved_snapshot *s, struct catalog *out) {
    char fault[BLOCK_FAULT_SIZE] = "an entry is malformed";
    struct log_line line = {0};
    bool valid = true;
    *out = (struct catalog){0};
    for (size_t i = 0, size = 0; valid && i < json_array_size(s->catalog); i++) {
        char *bytes = block_read(a, json_array_get(s->catalog, i), &size, fault);
        valid = bytes && apply_block(out, &line, bytes, size);
        free(bytes);
    }
    valid = valid && line.size == 0;
    free(line.text);
    for (const struct catalog_entry *e = out->entries; valid && e; e = e->hh.next) {
        struct catalog_item item;
        catalog_item_init(&item, e);
        valid = item_is_valid(out, e, &item);
        catalog_item_release(&item);
    }
    if (!valid) {
        cli_error("%s: cannot read the catalogue of snapshot %" PRIu64 ": %s", a->path, s->number, fault);
        catalog_clear(out);
        return CLI_FAILED;
    }
    sort(out);
    return CLI_DONE;
}

/* Without a writer it only measures. */
static uint64_t write_line(struct block_writer *w, const char *key, const char *value) {
    if (w) {
        block_writer_add(w, key, strlen(key));
        block_writer_add(w, "\t", 1);
        block_writer_add(w, value, strlen(value));
        block_writer_add(w, "\n", 1);
    }
    return strlen(key) + strlen(value) + 2;
}

static uint64_t write_changes(struct block_writer *w, const struct catalog *c, const struct catalog *previous) {
    uint64_t size = 0;
    for (const struct catalog_entry *e = previous->entries; e; e = e->hh.next) {
        size += find(c, e->key) ? 0 : write_line(w, e->key, "");
    }
    for (const struct catalog_entry *e = c->entries; e; e = e->hh.next) {
        const char *before = catalog_get(previous, e->key);
        size += before && strcmp(before, e->value) == 0 ? 0 : write_line(w, e->key, e->value);
    }
    return size;
}

int catalog_store(struct archive *a, struct catalog *c, const struct catalog *previous, json_t *blocks) {
    const struct catalog empty = {0};
    struct block_writer w;
    sort(c);
    const uint64_t whole = write_changes(NULL, c, &empty);
    if (previous->log_bytes + write_changes(NULL, c, previous) > 2 * whole ||
        json_array_size(blocks) > LOG_APPENDS_MAX + whole / BLOCK_MIN) {
        previous = &empty;
        CHECK(json_array_clear(blocks) == 0);
    }
    block_writer_init(&w, a, blocks);
    (void)write_changes(&w, c, previous);
    return block_writer_finish(&w, true);
}
