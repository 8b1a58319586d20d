/* Converts between the description of a bucket and its entries in a catalogue. FORMAT.md defines them. */
#include "cli/backup/format/saved_bucket.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/bucket_kinds.h"
#include "cli/bucket/namesakes.h"
#include "crypto/check.h"

#define SAVED_HOLDERS CATALOG_KIND("space") "\"" S3_CONFIG_SPACE "\",\"" HOLDER_ROWS

json_t *saved_bucket_encode(const struct bucket_description *bucket) {
    const struct shoal_bucket_settings *settings = &bucket->settings;
    const struct bucket_modes *modes = &bucket->modes;
    json_t *value =
        record_pack("{sososososo}", "changed_ms", record_number(settings->changed_ms), "versions",
                    record_number(settings->versions), "keep_ms", record_number(settings->keep_ms), "files_max",
                    record_number(settings->files_max), "bytes_max", record_number(settings->bytes_max));
    if (bucket->is_fs) {
        record_set(value, "layout", record_number(SHOAL_LAYOUT_FS));
    }
    if (bucket->has_record) {
        record_set(value, "record",
                   record_pack("{sosssisbsisoso}", "created_ms", record_number(bucket->created_ms), "owner",
                               bucket->owner, "versioning", modes->versioning, "object_lock", modes->object_lock,
                               "retention", modes->retention, "days", record_number(modes->days), "years",
                               record_number(modes->years)));
    }
    if (!bucket_has_default_storage(bucket)) {
        record_set(value, "storage",
                   record_pack("{sisosi}", "class", bucket->storage.storage_class, "after_ms",
                               record_number(bucket->storage.after_ms), "compression", bucket->storage.compression));
    }
    if (bucket_is_encrypted(bucket)) {
        record_set(value, "key_id", record_hex(bucket->key_id.bytes, sizeof(bucket->key_id.bytes)));
    }
    if (modes->sse != SHOAL_SSE_OFF) {
        record_set(value, "sse", record_number((uint64_t)modes->sse));
    }
    return value;
}

/* ---- decoding --------------------------------------------------------------------------------------------------- */

static bool get_count(const json_t *object, const char *member, uint32_t most, uint32_t *out) {
    uint64_t number = 0;
    const bool is_valid = record_get_number(object, member, &number) && number <= most;
    *out = (uint32_t)number;
    return is_valid;
}

static bool get_choice(const json_t *object, const char *member, uint32_t last, int *out) {
    uint32_t number;
    const bool is_valid = get_count(object, member, last, &number);
    *out = (int)number;
    return is_valid;
}

static bool get_settings(const json_t *value, struct shoal_bucket_settings *out) {
    return record_get_number(value, "changed_ms", &out->changed_ms) &&
           get_count(value, "versions", SHOAL_VERSIONS_MAX, &out->versions) &&
           record_get_number(value, "keep_ms", &out->keep_ms) &&
           record_get_number(value, "files_max", &out->files_max) &&
           record_get_number(value, "bytes_max", &out->bytes_max);
}

static bool get_storage(const json_t *storage, struct shoal_storage_policy *out) {
    return get_choice(storage, "class", SHOAL_CLASS_CODED, &out->storage_class) &&
           record_get_number(storage, "after_ms", &out->after_ms) &&
           get_choice(storage, "compression", SHOAL_COMPRESS_ZSTD, &out->compression);
}

static bool get_record(const json_t *record, struct bucket_description *out) {
    struct bucket_modes *modes = &out->modes;
    const char *owner = json_string_value(json_object_get(record, "owner"));
    if (!owner || strlen(owner) > SHOAL_OWNER_MAX) {
        return false;
    }
    (void)snprintf(out->owner, sizeof(out->owner), "%s", owner);
    modes->object_lock = json_is_true(json_object_get(record, "object_lock"));
    return record_get_number(record, "created_ms", &out->created_ms) &&
           get_choice(record, "versioning", SHOAL_VERSIONING_SUSPENDED, &modes->versioning) &&
           get_choice(record, "retention", SHOAL_RETENTION_COMPLIANCE, &modes->retention) &&
           get_count(record, "days", UINT32_MAX, &modes->days) && get_count(record, "years", UINT32_MAX, &modes->years);
}

bool saved_bucket_decode(const json_t *value, struct bucket_description *out) {
    const json_t *record = json_object_get(value, "record"), *storage = json_object_get(value, "storage");
    if (record && !get_record(record, out)) {
        return false;
    }
    if (storage && !get_storage(storage, &out->storage)) {
        return false;
    }
    if (json_object_get(value, "sse") && !get_choice(value, "sse", SHOAL_SSE_REQUIRED, &out->modes.sse)) {
        return false;
    }
    out->is_fs = catalog_bucket_is_fs(value) || kinds_is_flattened(value);
    const bool is_encrypted = catalog_get_key_id(value, &out->key_id);
    out->has_record = out->created_ms != 0 || out->is_fs || is_encrypted;
    return get_settings(value, &out->settings);
}

/* ---- rules ------------------------------------------------------------------------------------------------------ */

static void load_rows(struct catalog *catalog, const char *start, struct bucket_description *bucket) {
    char document[SHOAL_VALUE_MAX];
    char *prefix = catalog_key("space", S3_CONFIG_SPACE, start);
    prefix[strlen(prefix) - strlen("\"]")] = '\0';
    struct catalog_cursor *cursor = catalog_scan(catalog, prefix);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item row;
        size_t size;
        catalog_item_init(&row, entry);
        CHECK(record_get_bytes(json_object_get(row.value, "value"), document, sizeof(document), &size));
        bucket_add_row(bucket, row.part, document, size);
        catalog_item_release(&row);
    }
    catalog_cursor_free(cursor);
    free(prefix);
}

void saved_bucket_load(struct catalog *catalog, const struct catalog_item *item, struct bucket_description *out) {
    char start[SHOAL_KEY_MAX + 1];
    bucket_description_init(out, item->name);
    CHECK(saved_bucket_decode(item->value, out));
    load_rows(catalog, bucket_rule_row(out, "", start), out);
    load_rows(catalog, bucket_rule_row(out, BUCKET_RULE_EVENTS, start), out);
}

json_t *saved_holders_load(struct catalog *catalog) {
    char value[SHOAL_VALUE_MAX];
    json_t *holders = record_pack("{}");
    struct catalog_cursor *cursor = catalog_scan(catalog, SAVED_HOLDERS);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item item;
        size_t size;
        catalog_item_init(&item, entry);
        if (record_get_bytes(json_object_get(item.value, "value"), value, sizeof(value), &size)) {
            holders_add_row(holders, item.part, value, size);
        }
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
    return holders;
}

void saved_holders_copy(struct catalog *from, struct catalog *to) {
    struct catalog_cursor *cursor = catalog_scan(from, SAVED_HOLDERS);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        char *key = strdup(entry->key), *value = strdup(entry->value);
        CHECK(key && value);
        catalog_set(to, key, value);
    }
    catalog_cursor_free(cursor);
}

void saved_bucket_add_rules(struct catalog *catalog, const struct bucket_description *bucket) {
    char row[SHOAL_KEY_MAX + 1];
    const char *rule;
    json_t *document;
    json_object_foreach(bucket->rules, rule, document) {
        json_t *value = record_hex(json_string_value(document), json_string_length(document));
        catalog_set(catalog, catalog_key("space", S3_CONFIG_SPACE, bucket_rule_row(bucket, rule, row)),
                    record_text(record_pack("{so}", "value", value)));
    }
}
