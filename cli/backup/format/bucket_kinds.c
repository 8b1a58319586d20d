/* Recovers the properties of buckets that earlier releases did not save; see bucket_kinds.h. */
#include "cli/backup/format/bucket_kinds.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/digest_map.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/lib/shoal_encryption.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/sealed_file.h"
#include "node/base/codec.h"
#include "node/base/s3_config.h"

#define INODES_TRIED 16384
#define CHANGES_TRIED 8 /* of an inode's content */

/* Returns whether the survey must continue. */
typedef bool version_visitor(void *ctx, const struct saved_version *version);

static void survey_versions(struct catalog *catalog, const char *bucket, version_visitor *visit, void *ctx) {
    struct catalog_cursor *cursor = catalog_scan_bucket(catalog, bucket);
    bool continues = true;
    for (const struct catalog_entry *entry; continues && (entry = catalog_next(cursor));) {
        json_t *file = json_loads(entry->value, 0, NULL);
        const json_t *versions = json_object_get(file, "versions");
        for (size_t i = 0; continues && i < json_array_size(versions); i++) {
            struct saved_version version;
            CHECK(catalog_get_version(json_array_get(versions, i), &version));
            if (!version.is_marker && !version.is_lost) {
                continues = visit(ctx, &version);
            }
        }
        json_decref(file);
    }
    catalog_cursor_free(cursor);
}

/* ---- encrypted buckets ------------------------------------------------------------------------------------------ */

struct seal_survey {
    struct shoal_key_id id;
    bool has_seal, has_other;
};

static bool note_seal(void *ctx, const struct saved_version *version) {
    struct seal_survey *survey = ctx;
    if (!seal_is_present(version->summary, version->system.summary_size, survey->has_seal ? survey->id.bytes : NULL)) {
        survey->has_other = true;
        return false;
    }
    survey->has_seal = seal_key_id(version->summary, version->system.summary_size, survey->id.bytes);
    return true;
}

static bool find_local_key(const char *bucket, struct shoal_key_id *out) {
    char key[SHOAL_RECOVERY_KEY_SIZE];
    const bool exists = shoal_bucket_key_export(bucket, key) == 0 && shoal_bucket_key_parse(key, strlen(key), out) == 0;
    explicit_bzero(key, sizeof(key));
    return exists;
}

/* Every seal names its key. An empty bucket has no seal, so only a key on this machine can show its kind. Later formats
 * are examined too, because their swarm may have been restored from format 1 by an earlier release. */
static bool find_key_id(struct catalog *catalog, const char *bucket, uint64_t format, struct shoal_key_id *out) {
    struct seal_survey survey = {0};
    survey_versions(catalog, bucket, note_seal, &survey);
    if (survey.has_other) {
        return false;
    }
    *out = survey.id;
    if (survey.has_seal) {
        return true;
    }
    return format == ARCHIVE_FORMAT_LOG && find_local_key(bucket, out);
}

/* ---- file systems ----------------------------------------------------------------------------------------------- */

/* The ids of flat versions are random. In a file system, release 0.4.0 derives them from the inode's number and its
 * count of changes, and derives the digest of a file from a mount from its id. One such version proves the layout. */
struct layout_survey {
    struct digest_map inode_ids;
    const char *bucket;
    bool is_fs;
};

static struct digest padded_id(const uint8_t *id) {
    struct digest digest = {0};
    memcpy(digest.bytes, id, sizeof(struct shoal_version));
    return digest;
}

static void add_inode_ids(struct digest_map *ids) {
    for (uint64_t inode = 0; inode < INODES_TRIED; inode++) {
        for (uint64_t changes = 0; changes < CHANGES_TRIED; changes++) {
            uint8_t numbers[2 * sizeof(uint64_t)];
            struct digest digest;
            put_u64(numbers, inode);
            put_u64(numbers + sizeof(inode), changes);
            digest_of(numbers, sizeof(numbers), &digest);
            digest = padded_id(digest.bytes);
            digest_map_add(ids, &digest, 1);
        }
    }
}

static bool note_layout(void *ctx, const struct saved_version *version) {
    static const char label[] = "shoal fs version";
    struct layout_survey *survey = ctx;
    const struct digest_part parts[] = {
        {label, strlen(label)}, {&version->id, sizeof(version->id)}, {survey->bucket, strlen(survey->bucket)}};
    const struct digest id = padded_id(version->id.bytes);
    struct digest from_mount;
    digest_of_parts(parts, COUNT_OF(parts), &from_mount);
    survey->is_fs = digest_equal(&from_mount, &version->swarm_digest) || digest_map_get(&survey->inode_ids, &id) != 0;
    return !survey->is_fs;
}

static bool was_file_system(struct catalog *catalog, const char *bucket, struct layout_survey *survey) {
    survey->bucket = bucket;
    survey->is_fs = false;
    survey_versions(catalog, bucket, note_layout, survey);
    return survey->is_fs;
}

bool kinds_is_flattened(const json_t *bucket) {
    return json_is_true(json_object_get(bucket, "flattened"));
}

static void drop_old_versions(struct catalog *catalog, const char *bucket, struct catalog *changes) {
    struct catalog_cursor *cursor = catalog_scan_bucket(catalog, bucket);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item file;
        catalog_item_init(&file, entry);
        const json_t *current = catalog_current_version(file.value);
        char *value = NULL;
        if (current) {
            value = record_text(record_pack("{sbs[O]}", "removed", false, "versions", current));
        }
        catalog_set(changes, catalog_key("file", file.name, NULL), value);
        catalog_item_release(&file);
    }
    catalog_cursor_free(cursor);
}

void kinds_drop_old_paths(struct catalog *catalog) {
    struct catalog_cursor *cursor = catalog_scan(catalog, CATALOG_KIND("bucket"));
    struct catalog changes;
    catalog_init(&changes, catalog->files.archive);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item bucket;
        catalog_item_init(&bucket, entry);
        if (kinds_is_flattened(bucket.value)) {
            drop_old_versions(catalog, bucket.name, &changes);
        }
        catalog_item_release(&bucket);
    }
    catalog_cursor_free(cursor);
    catalog_move(catalog, &changes);
}

/* ---- all kinds -------------------------------------------------------------------------------------------------- */

/* Release 0.4.0 keeps the default encryption only among the settings of the S3 gateways. */
static bool has_gateway_encryption(struct catalog *catalog, const char *bucket, uint64_t created_ms) {
    char row[SHOAL_KEY_MAX + 1];
    (void)snprintf(row, sizeof(row), S3_BUCKET_ROW_FORMAT, bucket, created_ms, S3_ENCRYPTION_SETTING);
    char *key = catalog_key("space", S3_CONFIG_SPACE, row);
    char *value = catalog_get(catalog, key);
    const bool exists = value != NULL;
    free(value);
    free(key);
    return exists;
}

/* Returns the members that the bucket's entry lacks. Only a bucket with a record has a kind. */
static json_t *find_missing(struct catalog *catalog, const struct catalog_item *bucket, uint64_t format,
                            struct layout_survey *layouts) {
    struct bucket_description saved = {.modes.sse = SHOAL_SSE_OFF};
    struct shoal_key_id id;
    CHECK(saved_bucket_decode(bucket->value, &saved));
    if (saved.created_ms == 0 || bucket_is_encrypted(&saved)) {
        return record_pack("{}");
    }
    if (find_key_id(catalog, bucket->name, format, &id)) {
        return record_pack("{so}", "key_id", record_hex(id.bytes, sizeof(id.bytes)));
    }
    const bool is_flattened = format == ARCHIVE_FORMAT_LOG && was_file_system(catalog, bucket->name, layouts);
    const bool lacks_sse =
        saved.modes.sse == SHOAL_SSE_OFF && has_gateway_encryption(catalog, bucket->name, saved.created_ms);
    return record_pack("{so*so*}", "flattened", is_flattened ? json_true() : NULL, "sse",
                       lacks_sse ? record_number(SHOAL_SSE_DEFAULT) : NULL);
}

static bool has_config_row(struct catalog *catalog, const char *start) {
    char *prefix = catalog_key("space", S3_CONFIG_SPACE, start);
    prefix[strlen(prefix) - strlen("\"]")] = '\0';
    struct catalog_cursor *cursor = catalog_scan(catalog, prefix);
    const bool exists = catalog_next(cursor) != NULL;
    catalog_cursor_free(cursor);
    free(prefix);
    return exists;
}

/* Up to release 0.9.0, a bucket obeys public ACLs without a setting. */
static void add_public_acls(const struct catalog_item *bucket, struct catalog *changes) {
    struct bucket_description saved;
    bucket_description_init(&saved, bucket->name);
    CHECK(saved_bucket_decode(bucket->value, &saved));
    if (saved.created_ms != 0) {
        CHECK(json_object_set_new(saved.rules, S3_PUBLIC_ACLS_SETTING, json_string(S3_PUBLIC_ACLS_DOCUMENT)) == 0);
        saved_bucket_add_rules(changes, &saved);
    }
    bucket_description_release(&saved);
}

void kinds_recover(const struct saved_snapshot *snapshot, struct catalog *catalog) {
    const bool obeys_acls = has_config_row(catalog, S3_KEY_ROW) && !has_config_row(catalog, S3_FORMAT_ROW);
    struct catalog_cursor *cursor = catalog_scan(catalog, CATALOG_KIND("bucket"));
    struct layout_survey layouts = {0};
    struct catalog changes;
    catalog_init(&changes, catalog->files.archive);
    if (snapshot->format == ARCHIVE_FORMAT_LOG) {
        add_inode_ids(&layouts.inode_ids);
    }
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item bucket;
        catalog_item_init(&bucket, entry);
        json_t *missing = find_missing(catalog, &bucket, snapshot->format, &layouts);
        if (json_object_size(missing) > 0) {
            CHECK(json_object_update(bucket.value, missing) == 0);
            catalog_set(&changes, catalog_key("bucket", bucket.name, NULL), record_text(json_incref(bucket.value)));
        }
        json_decref(missing);
        if (obeys_acls) {
            add_public_acls(&bucket, &changes);
        }
        catalog_item_release(&bucket);
    }
    catalog_cursor_free(cursor);
    digest_map_clear(&layouts.inode_ids);
    catalog_move(catalog, &changes);
}
