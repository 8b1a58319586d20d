/* Describes the rows of an old disk as the entries of a backup; see old_state.h and cli/backup/FORMAT.md. */
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/fs_access.h"
#include "cli/backup/format/inodes.h"
#include "cli/backup/save/save.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/recovery/reclaim/old_state.h"
#include "cli/term/unsaved_spaces.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/fs_backup.h"
#include "node/base/name_escape.h"
#include "node/machine/contents.h"
#include "node/machine/rows/row_digest.h"
#include "node/wire/fs_patches.h"

struct old_cataloguer {
    struct old_state *state;
    json_t *buckets; /* their values, by name */
    char *key;       /* of the file whose versions are arriving, or NULL */
    json_t *file;
    json_t *xattrs, *pieces; /* of the next inode */
};

static void add_entry(struct old_cataloguer *c, char *key, json_t *value) {
    catalog_set(&c->state->catalog, key, record_text(value));
}

/* `chunk` may be NULL. */
static json_t *describe_piece(struct old_cataloguer *c, uint64_t offset, uint64_t size, const struct digest *chunk,
                              struct space_bytes patches) {
    if (chunk) {
        *digest_map_at(&c->state->disks->marks, chunk) |= CHUNK_OF_SEEN_FILE;
    }
    return record_pack("[IIoo]", (json_int_t)offset, (json_int_t)size, record_hex(chunk, chunk ? DIGEST_SIZE : 0),
                       record_hex(patches.bytes, patches.size));
}

/* ---- buckets ---- */

static void take_record(const struct contents_bucket *partition, struct bucket_description *bucket) {
    const struct bucket_record *record = &partition->record;
    bucket->has_record = true;
    bucket->created_ms = record->created_ms;
    memcpy(bucket->owner, record->owner, sizeof(bucket->owner));
    memcpy(bucket->key_id.bytes, partition->kind.key_id, sizeof(bucket->key_id.bytes));
    bucket->is_fs = partition->kind.layout == LAYOUT_FS;
    bucket->modes = (struct bucket_modes){.versioning = record->versioning,
                                          .object_lock = record->object_lock,
                                          .retention = record->default_retention,
                                          .days = record->default_days,
                                          .years = record->default_years,
                                          .sse = SHOAL_SSE_OFF + partition->kind.sse};
}

/* A change may have reached only some partitions. */
static void add_partition(void *ctx, const struct contents_bucket *partition) {
    struct old_cataloguer *c = ctx;
    const struct bucket_settings *settings = &partition->settings;
    const json_t *known = json_object_get(c->buckets, partition->name);
    struct bucket_description bucket;
    bucket_description_init(&bucket, partition->name);
    if (known) {
        (void)saved_bucket_decode(known, &bucket);
    }
    if (settings->changed_ms > bucket.settings.changed_ms) {
        bucket.settings = (struct shoal_bucket_settings){settings->changed_ms, settings->versions, settings->lasts_ms,
                                                         settings->names_max, settings->bytes_max};
    }
    if (partition->storage.changed_ms != 0) {
        bucket.storage.storage_class = partition->storage.storage_class;
        bucket.storage.after_ms = partition->storage.after_ms;
        bucket.storage.compression = partition->storage.compression;
    }
    if (partition->record.created_ms > bucket.created_ms) {
        take_record(partition, &bucket);
    }
    record_set(c->buckets, bucket.name, saved_bucket_encode(&bucket));
    bucket_description_release(&bucket);
}

/* ---- files ---- */

static json_t *describe_content(struct old_cataloguer *c, const struct name_row *row) {
    json_t *pieces = record_pack("[]");
    if (row->is_inline && row->size > 0) {
        struct buf patches;
        buf_init(&patches, FS_PATCHES_SIZE_MAX);
        fs_patches_write(&patches, 0, row->bytes, (uint32_t)row->size);
        CHECK(!patches.error);
        record_append(pieces, describe_piece(c, 0, 0, NULL, fs_bytes_of(&patches)));
        buf_release(&patches);
    }
    uint64_t offset = 0;
    for (uint32_t i = 0; !row->is_inline && i < row->chunk_count; i++) {
        record_append(pieces,
                      describe_piece(c, offset, row->chunks[i].size, &row->chunks[i].digest, (struct space_bytes){0}));
        offset += row->chunks[i].size;
    }
    return pieces;
}

static json_t *describe_row(struct old_cataloguer *c, const struct name_row *row) {
    const struct attributes *attributes = &row->attributes;
    const struct system_part *system = &attributes->system;
    struct shoal_file file = {
        .size = row->size,
        .modified_ms = row->modified_ms,
        .attributes = {attributes->mode, attributes->changed_ns, attributes->user, attributes->user_size},
        .composed = name_row_composed(row),
        .system = {system->summary, system->summary_size, system->details, system->details_size},
        .lock = {system->lock.retention, system->lock.until_ms, system->lock.legal_hold},
        .revision = system->revision,
        .is_marker = (system->flags & SYSTEM_MARKER) != 0};
    memcpy(&file.version, &row->version, sizeof(file.version));
    memcpy(&file.digest, &row->digest, sizeof(file.digest));
    json_t *version = save_describe_version(&file);
    record_set(version, "pieces", describe_content(c, row));
    return version;
}

static void end_file(struct old_cataloguer *c) {
    if (c->key) {
        add_entry(c, c->key, c->file);
    }
    c->key = NULL;
    c->file = NULL;
}

static void add_version(void *ctx, const struct name *name, const struct name_row *row, enum contents_age age) {
    struct old_cataloguer *c = ctx;
    char text[NAME_TEXT_MAX + 1];
    if (!json_object_get(c->buckets, name->bucket)) {
        add_partition(c, &(const struct contents_bucket){.name = name->bucket});
    }
    const json_t *record = json_object_get(json_object_get(c->buckets, name->bucket), "record");
    if (age == CONTENTS_UNDO && json_integer_value(json_object_get(record, "versioning")) != SHOAL_VERSIONING_OFF) {
        return; /* It was deleted for good, and a merge would make it a retained version. */
    }

    name_text(name, text);
    char *key = catalog_key("file", text, NULL);
    if (c->key && strcmp(c->key, key) != 0) {
        end_file(c);
    }
    free(c->key);
    c->key = key;
    if (!c->file && age != CONTENTS_CURRENT) {
        c->file = catalog_get_value(&c->state->catalog, key);
    }
    if (!c->file) {
        const bool is_removed = age != CONTENTS_CURRENT || (row->attributes.system.flags & SYSTEM_MARKER);
        c->file = record_pack("{s[]sb}", "versions", "removed", is_removed);
    }
    CHECK(json_array_insert_new(json_object_get(c->file, "versions"), 0, describe_row(c, row)) == 0);
}

/* ---- file systems ---- */

static void add_xattr(void *ctx, const char *name, struct slice value) {
    struct old_cataloguer *c = ctx;
    record_append(c->xattrs, record_pack("[oo]", record_hex(name, strlen(name)), record_hex(value.bytes, value.size)));
}

static void add_block(void *ctx, uint64_t index, const struct fs_block *block) {
    struct old_cataloguer *c = ctx;
    const struct digest *chunk = block->chunk.size > 0 ? &block->chunk.digest : NULL;
    record_append(c->pieces, describe_piece(c, index * FS_BLOCK, block->valid, chunk, block->patches));
}

static void add_inode(void *ctx, const struct contents_inode *item) {
    struct old_cataloguer *c = ctx;
    const struct fs_inode *inode = &item->inode;
    const bool is_aside = item->age != CONTENTS_CURRENT;
    const struct shoal_fs_stat stat = {.inode = inode->number,
                                       .mode = inode->mode,
                                       .links = is_aside ? 1 : inode->links,
                                       .uid = inode->uid,
                                       .gid = inode->gid,
                                       .device = inode->device,
                                       .size = inode->size,
                                       .accessed_ns = inode->accessed_ns,
                                       .modified_ns = inode->modified_ns,
                                       .changed_ns = inode->changed_ns,
                                       .change = inode->change,
                                       .content = inode->content};
    if ((inode->mode & FS_TYPE) == FS_DIRECTORY) {
        (void)json_array_clear(c->pieces); /* An error may have ended the previous tree within a file. */
    }
    json_t *version = inode_describe(&stat, c->xattrs);
    record_set(version, "digest", record_hex(&(const struct digest){0}, DIGEST_SIZE));
    record_set(version, "blocks", record_pack("[]"));
    record_set(version, "pieces", c->pieces);
    c->xattrs = record_pack("[]");
    c->pieces = record_pack("[]");
    if ((inode->mode & FS_TYPE) == FS_FILE && inode->stored < inode->size) {
        record_set(version, "extents", record_pack("[]"));
    }
    if (is_aside) {
        record_set(version, "aside", json_true());
    }
    if (item->snapshot) {
        record_set(version, "modified_ms", record_number(item->snapshot->created_ms));
    }

    const size_t size = NAME_ESCAPE_SIZE * strlen(item->path) + 1;
    char *name = malloc(size);
    CHECK(name && name_escape(item->path, name, size));
    add_entry(c, catalog_key("file", name, NULL), record_pack("{s[o]sb}", "versions", version, "removed", false));
    free(name);
}

static bool swarm_lacks_snapshot(void *ctx, const char *bucket, const struct fs_snapshot *snapshot) {
    const struct old_cataloguer *c = ctx;
    struct fs_reply list = {0};
    struct fs_access access;
    bool is_found = false;
    if (fs_snapshot_is_of_backup(snapshot->name, strlen(snapshot->name))) {
        return false;
    }
    access_open(&access, c->state->disks->shoal, bucket, 0);
    const int error = access_call(&access, (struct shoal_fs_call){.kind = SHOAL_FS_SNAPSHOTS}, &list);
    for (uint64_t i = 0; error == 0 && !is_found && i < list.r.number; i++) {
        is_found = list.r.snapshots[i].created_ms == snapshot->created_ms &&
                   strcmp(list.r.snapshots[i].name, snapshot->name) == 0;
    }
    shoal_op_free(list.op);
    access_close(&access);
    return !is_found;
}

/* ---- spaces, fences and transactions ---- */

static void add_space(void *ctx, const char *name, const struct space_state *state) {
    const struct space_history most = space_history_in_effect(&state->history);
    const struct shoal_space space = {.quota_bytes = state->bytes_max,
                                      .history_ms_max = most.ms,
                                      .history_changes_max = most.changes,
                                      .history_bytes_max = most.bytes,
                                      .has_history_settings = !schema_is_blank(&space_history_schema, &state->history)};
    if (!is_unsaved_space(name)) {
        add_entry(ctx, catalog_key("space", name, NULL), save_describe_space(&space, state->revision));
    }
}

static void add_key(void *ctx, const char *space, struct space_text key, struct space_bytes value, uint64_t revision) {
    if (!is_unsaved_space(space)) {
        add_entry(
            ctx, record_text(record_pack("[sss%]", "space", space, key.bytes, key.size)),
            record_pack("{soso}", "value", record_hex(value.bytes, value.size), "revision", record_number(revision)));
    }
}

static void add_fence(void *ctx, const struct fence_entry *entry) {
    add_entry(ctx, record_text(record_pack("[so]", "fence", record_hex(entry->id.bytes, entry->id.size))),
              record_pack("{soso}", "lock", record_hex(&entry->fence.lock, DIGEST_SIZE), "token",
                          record_number(entry->fence.token)));
}

static void add_intent(void *ctx, uint64_t position) {
    uint8_t bytes[sizeof(position)];
    put_u64(bytes, position);
    add_entry(ctx, record_text(record_pack("[so]", "intent", record_hex(bytes, sizeof(bytes)))), record_pack("{}"));
}

int old_catalog_read(struct txn *txn, struct old_state *state) {
    struct old_cataloguer c = {
        .state = state, .buckets = record_pack("{}"), .xattrs = record_pack("[]"), .pieces = record_pack("[]")};
    const struct contents_visitor visitor = {.bucket = add_partition,
                                             .version = add_version,
                                             .xattr = add_xattr,
                                             .block = add_block,
                                             .inode = add_inode,
                                             .wants_snapshot = swarm_lacks_snapshot,
                                             .space = add_space,
                                             .key = add_key,
                                             .fence = add_fence,
                                             .intent = add_intent,
                                             .ctx = &c};
    const char *name;
    json_t *bucket;
    const int rc = contents_each(txn, &visitor);
    end_file(&c);
    json_object_foreach(c.buckets, name, bucket) {
        add_entry(&c, catalog_key("bucket", name, NULL), json_incref(bucket));
    }
    char *key = catalog_key("space", S3_CONFIG_SPACE, S3_REVIEW_LOST_ROW);
    char *mark = catalog_get(&state->catalog, key);
    state->snapshot.lacks_keys = mark != NULL;
    free(mark);
    free(key);
    json_decref(c.pieces);
    json_decref(c.xattrs);
    json_decref(c.buckets);
    return rc;
}
