/* The BUCKETS row of each bucket partition: its usage counts, settings, storage policy and record, with their commands
 * and queries. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/files/old_versions_internal.h"
#include "node/machine/fs/layout_internal.h"

void machine_count_subtract(uint64_t *count, uint64_t by) {
    *count = saturating_sub(*count, by);
}

static void count_row(struct bucket_count *count, enum txn_table table, struct slice key, uint64_t size) {
    if (row_key_region(key) == REGION_PARTS) {
        if (get_u32(key.bytes + key.size - PART_NUMBER_SIZE) != UPLOAD_STATE_PART) {
            count->bytes += size;
        }
        return;
    }
    if (table == TABLE_NAMES) {
        count->names++;
        count->bytes += size;
        return;
    }
    count->old_versions++;
    count->old_bytes += size;
    if (old_version_key_is_retained(key)) {
        count->retained++;
        count->retained_bytes += size;
    }
}

static int count_rows(struct apply_context *context, enum txn_table table, const struct row_key *partition,
                      struct bucket_count *count) {
    struct slice key, value;
    int rc = txn_seek(context->txn, table, row_key_slice(partition), &key, &value);
    while (seek_has_row(rc) && slice_starts(key, row_key_slice(partition))) {
        struct name_head head = {0};
        if (rc == 0 && name_head_decode(value, &head) != 0) {
            rc = ERR_CORRUPT;
        }
        TRY(apply_ignore_corruption(context, rc));
        count_row(count, table, key, head.size);
        txn_forget(context->txn);
        rc = txn_next(context->txn, table, key, &key, &value);
    }
    return scan_end(rc);
}

int machine_partition_recount(struct apply_context *context, struct bucket_partition *partition) {
    struct bucket_count *count = &partition->value.count;
    *count = (struct bucket_count){0};
    struct row_key parts = partition->key;
    parts.bytes[sizeof(uint64_t)] |= REGION_PARTS;
    TRY(count_rows(context, TABLE_NAMES, &partition->key, count));
    TRY(count_rows(context, TABLE_NAMES, &parts, count));
    return count_rows(context, TABLE_OLD_VERSIONS, &partition->key, count);
}

/* Reads the row with the key in `out`. */
static int partition_read(struct apply_context *context, unsigned partition, struct bucket_partition *out) {
    const int rc = bucket_value_get(context->txn, row_key_slice(&out->key), &out->value);
    if (rc != 0) {
        out->value = (struct bucket_value){.partition = partition, .settings = BUCKET_SETTINGS_DEFAULT};
        if (rc != ERR_NOT_FOUND) {
            TRY(apply_ignore_corruption(context, rc));
            out->value.settings = undo_settings_if_corrupt;
        }
        TRY(machine_partition_recount(context, out));
    }
    return machine_layout_get(context->txn, &out->key, &out->value.kind);
}

int machine_partition_get(struct apply_context *context, const char *bucket, size_t size, unsigned partition,
                          struct bucket_partition *out) {
    CHECK(partition < NAME_PARTITIONS);
    *out = (struct bucket_partition){0};
    row_key_bucket(bucket, size, partition, &out->key);
    return partition_read(context, partition, out);
}

int machine_partition_of(struct apply_context *context, const struct name *name, struct bucket_partition *out) {
    *out = (struct bucket_partition){0};
    row_key_bucket_of(name, &out->key);
    TRY(partition_read(context, name_partition(name), out));
    return feed_open(context, name, out);
}

int machine_partition_put(struct apply_context *context, struct bucket_partition *partition) {
    const struct bucket_value *bucket = &partition->value;
    if (partition->unsure) {
        TRY(machine_partition_recount(context, partition));
    }
    const bool is_configured =
        bucket->settings.changed_ms != 0 || bucket->storage.changed_ms != 0 || bucket->record.created_ms != 0;
    const bool is_empty = bucket->count.names == 0 && bucket->count.bytes == 0 && bucket->count.old_versions == 0;
    if (is_empty && !is_configured) {
        return apply_del_row(context, TABLE_BUCKETS, &partition->key);
    }
    bucket_value_encode(bucket, &context->row);
    return apply_put_row(context, TABLE_BUCKETS, &partition->key);
}

/* A change that is older than the stored one has no effect. It succeeds if both are equal, because a client's retry
 * through a node with a slower clock is older than its first attempt. */
static int status_of_older(bool is_equal) {
    if (!is_equal) {
        return ERR_STALE;
    }
    return 0;
}

static int bucket_set(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct name *name = &command->u.bucket.bucket;
    const struct bucket_settings *to = &command->u.bucket.settings;
    struct bucket_partition partition;
    CHECK(command->kind == COMMAND_BUCKET_SET);
    TRY(machine_partition_get(context, name->bucket, name->bucket_size, command->u.bucket.partition, &partition));
    bool resets = to->changed_ms == 0;
    const struct bucket_settings *stored = &partition.value.settings;
    if (!resets && to->changed_ms < stored->changed_ms) {
        result->status = status_of_older(to->versions == stored->versions && to->lasts_ms == stored->lasts_ms &&
                                         to->names_max == stored->names_max && to->bytes_max == stored->bytes_max);
        return 0;
    }

    if (resets) {
        partition.value.settings = BUCKET_SETTINGS_DEFAULT;
        partition.value.storage = (struct storage_policy){0};
    } else {
        partition.value.settings = *to;
    }
    TRY(machine_old_versions_announce(context, 0));
    return machine_partition_put(context, &partition);
}

static int bucket_storage(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct name *name = &command->u.bucket.bucket;
    struct bucket_partition partition;
    CHECK(command->kind == COMMAND_BUCKET_STORAGE);
    TRY(machine_partition_get(context, name->bucket, name->bucket_size, command->u.bucket.partition, &partition));
    const struct storage_policy *to = &command->u.bucket.storage, *stored = &partition.value.storage;
    if (to->changed_ms < stored->changed_ms) {
        result->status = status_of_older(to->storage_class == stored->storage_class &&
                                         to->after_ms == stored->after_ms && to->compression == stored->compression);
        return 0;
    }
    partition.value.storage = *to;
    return machine_partition_put(context, &partition);
}

/* ---- the record ---- */

/* Applies versioning and object lock, and returns the command's status. Object lock needs versioning: ERR_LOCKED
 * refuses to suspend versioning under it, and ERR_PRECONDITION refuses to enable it without. */
static int apply_modes(const struct bucket_record *to, struct bucket_record *record) {
    if (to->versioning != VERSIONING_OFF) {
        record->versioning = to->versioning;
    }
    if (record->versioning != VERSIONING_ENABLED && (record->object_lock || to->object_lock)) {
        if (record->object_lock) {
            return ERR_LOCKED;
        }
        return ERR_PRECONDITION;
    }
    if (to->object_lock) {
        record->object_lock = true;
        record->default_retention = to->default_retention;
        record->default_days = to->default_days;
        record->default_years = to->default_years;
    }
    return 0;
}

/* Returns the command's status. A partition may have lost its copy of the record to corruption or in a rescue, so a
 * deletion accepts a missing one. */
static int change_record(const struct bucket_change *change, struct bucket_value *bucket) {
    struct bucket_record *record = &bucket->record;
    const bool exists = record->created_ms != 0;
    const bool empty = bucket->count.names == 0 && bucket->count.retained == 0;
    if (change->action == BUCKET_CREATE && (exists || !(empty || change->adopt))) {
        return ERR_EXISTS;
    }
    const bool creates_encrypted = change->action == BUCKET_CREATE && bucket_key_id_is_set(change->kind.key_id);
    if (creates_encrypted && (!empty || bucket->count.old_versions > 0)) {
        return ERR_EXISTS; /* plain files would remain */
    }
    if (exists && change->if_created_ms != 0 && change->if_created_ms != record->created_ms) {
        return ERR_NO_BUCKET;
    }
    if (!exists && change->action == BUCKET_UPDATE && !change->adopt) {
        return ERR_NO_BUCKET;
    }

    if (change->action == BUCKET_DELETE) {
        *record = (struct bucket_record){0};
        bucket->kind = (struct bucket_kind){0};
        if (!empty) {
            return ERR_IN_USE;
        }
        return 0;
    }

    if (!exists) {
        record->created_ms = change->record.created_ms;
        memcpy(record->owner, change->record.owner, sizeof(record->owner));
        memcpy(bucket->kind.key_id, change->kind.key_id, sizeof(bucket->kind.key_id));
    }
    if (!exists || change->sets_sse) {
        bucket->kind.sse = change->kind.sse;
    }
    TRY(apply_modes(&change->record, record));
    if (change->kind.layout == LAYOUT_FS) {
        if (bucket->kind.layout != LAYOUT_FS && !empty) {
            return ERR_EXISTS; /* the tree would hide the files */
        }
        bucket->kind.layout = LAYOUT_FS;
    }

    if (record->versioning != VERSIONING_OFF) {
        TRY(bucket_kind_refusal(&bucket->kind, BUCKET_OP_VERSIONING));
    }
    return bucket_kind_refusal(&bucket->kind, BUCKET_OP_EXIST);
}

/* A chosen retention is obeyed, except in a file system, whose deletion has always ended its old versions. */
static int erase_undo(struct apply_context *context, const struct command *command, struct bucket_partition *partition,
                      struct command_result *result) {
    struct bucket_value deleted = partition->value;
    result->status = change_record(&command->u.bucket.change, &deleted);
    const bool may_erase = bucket_is_automatic(&partition->value.settings) || partition->value.kind.layout == LAYOUT_FS;
    if (result->status != 0 || !may_erase || context->phase != APPLY_STANDALONE) {
        return 0;
    }
    TRY(machine_old_versions_erase(context, partition, &result->must_repeat));
    return machine_partition_put(context, partition);
}

/* The next owner of the name must not find old versions (I28). */
static int check_no_undo(struct apply_context *context, const struct bucket_partition *partition, int *ret_status) {
    bool exist;
    TRY(machine_old_versions_exist(context, partition, &exist));
    *ret_status = exist ? ERR_IN_USE : 0;
    return 0;
}

/* The claim keeps the partition unchanged between the two phases, so a prepared change cannot be refused later. */
static int bucket_change(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct name *name = &command->u.bucket.bucket;
    struct bucket_partition partition;
    CHECK(command->kind == COMMAND_BUCKET_CHANGE);
    TRY(machine_partition_get(context, name->bucket, name->bucket_size, command->u.bucket.partition, &partition));
    result->created_ms = partition.value.record.created_ms;
    if (command->u.bucket.undo == DELETION_ERASES_UNDO) {
        return erase_undo(context, command, &partition, result);
    }
    result->status = change_record(&command->u.bucket.change, &partition.value);
    if (result->status == 0 && command->u.bucket.undo == DELETION_NEEDS_NO_UNDO) {
        TRY(check_no_undo(context, &partition, &result->status));
    }
    if (result->status == 0) {
        TRY(fs_layout_check(context, command, &partition, result));
    }
    if (result->status != 0 || context->phase == APPLY_PREPARE) {
        return 0;
    }
    TRY(fs_layout_apply(context, command, &partition));
    return machine_partition_put(context, &partition);
}

bool bucket_within_quota(const struct bucket_settings *settings, const struct bucket_count *held, bool one_more,
                         uint64_t bytes) {
    if (one_more && settings->names_max != 0 && held->names >= settings->names_max) {
        return false;
    }
    return settings->bytes_max == 0 || bytes <= saturating_sub(settings->bytes_max, held->bytes);
}

/* ---- queries ---- */

static int add_bucket(struct page *page, struct slice key, struct slice value) {
    CHECK(key.size > sizeof(uint64_t));
    const size_t size = key.bytes[sizeof(uint64_t)];
    if (size == 0 || key.size != sizeof(uint64_t) + 1 + size) {
        return ERR_CORRUPT;
    }
    page_put_bucket(page, (struct slice){key.bytes + sizeof(uint64_t) + 1, size}, value);
    return 0;
}

int machine_bucket(struct txn *txn, const struct query *query, struct page *page) {
    struct row_key key;
    struct slice value;
    row_key_bucket(query->name.bucket, query->name.bucket_size, query->partition, &key);
    struct bucket_kind kind;
    TRY(machine_layout_get(txn, &key, &kind));
    TRY(txn_get(txn, TABLE_BUCKETS, row_key_slice(&key), &value));
    if (!page_has_space(page)) {
        return 0;
    }
    if (kind.layout == LAYOUT_FS) {
        page_put_fs_bucket(page, (struct slice){(const uint8_t *)query->name.bucket, query->name.bucket_size}, value,
                           false);
        return 0;
    }
    return add_bucket(page, row_key_slice(&key), value);
}

/* Moves past the rows of feeds, if the last read has found one. `rc` is the result of that read. */
static int skip_feeds(struct txn *txn, const struct machine_arc *arc, int rc, struct slice *key, struct slice *value) {
    struct row_key behind;
    if (!seek_has_row(rc) || !feed_is_key(*key) || get_u64(key->bytes) != arc->first) {
        return rc;
    }
    feed_key_behind(arc, &behind);
    return txn_seek(txn, TABLE_BUCKETS, row_key_slice(&behind), key, value);
}

static int add_listed_bucket(struct txn *txn, const struct query *query, struct slice key, struct slice value,
                             struct page *page) {
    const size_t name_at = sizeof(uint64_t) + 1;
    bool has_snapshots = false;
    if (query->u.buckets.finds_snapshots) {
        TRY(fs_has_snapshots(txn, key, &has_snapshots));
    }
    if (!has_snapshots) {
        return add_bucket(page, key, value);
    }
    page_put_fs_bucket(page, (struct slice){key.bytes + name_at, key.size - name_at}, value, true);
    return 0;
}

int machine_buckets(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page) {
    struct row_key at, last;
    struct slice key, value;
    int rc;
    if (query->from_start) {
        machine_range(arc, &at, &last);
        rc = txn_seek(txn, TABLE_BUCKETS, row_key_slice(&at), &key, &value);
    } else {
        row_key_bucket(query->u.buckets.after.bucket, query->u.buckets.after.bucket_size,
                       query->u.buckets.after_partition, &at);
        rc = txn_next(txn, TABLE_BUCKETS, row_key_slice(&at), &key, &value);
    }

    for (;;) {
        TRY(skip_feeds(txn, arc, rc, &key, &value));
        const bool is_in_arc = key.size > sizeof(uint64_t) && machine_arc_holds(arc, get_u64(key.bytes));
        if (!is_in_arc || !page_has_space(page)) {
            return 0;
        }
        TRY(add_listed_bucket(txn, query, key, value, page));
        rc = txn_next(txn, TABLE_BUCKETS, key, &key, &value);
    }
}

/* ---- encodings and command rows ---- */

static const struct field set_fields[] = {F_OWN(struct command, u.bucket.bucket, field_bucket),
                                          F_RANGE(struct command, u.bucket.partition, 0, NAME_PARTITIONS - 1),
                                          F_STRUCT(struct command, u.bucket.settings, bucket_settings_schema)};
static const struct field storage_fields[] = {F_OWN(struct command, u.bucket.bucket, field_bucket),
                                              F_RANGE(struct command, u.bucket.partition, 0, NAME_PARTITIONS - 1),
                                              F_STRUCT(struct command, u.bucket.storage, storage_policy_schema)};
static const struct field change_fields[] = {F_OWN(struct command, u.bucket.bucket, field_bucket),
                                             F_RANGE(struct command, u.bucket.partition, 0, NAME_PARTITIONS - 1),
                                             F_STRUCT(struct command, u.bucket.change, bucket_change_schema)};

static const struct command_optional change_later_fields[] = {
    {F_RANGE(struct command, u.bucket.undo, 0, DELETION_ERASES_UNDO), NULL}, COMMAND_LATER_END};

static bool storage_valid(const struct command *command) {
    return command->u.bucket.storage.changed_ms != 0;
}

static bool change_valid(const struct command *command) {
    const struct bucket_change *change = &command->u.bucket.change;
    const bool creates = change->action == BUCKET_CREATE;
    const bool is_flat = change->kind.layout == LAYOUT_FLAT;
    if (change->record.created_ms == 0 || !bucket_record_valid(&change->record)) {
        return false;
    }
    if (command->u.bucket.undo != DELETION_IGNORES_UNDO && change->action != BUCKET_DELETE) {
        return false;
    }
    if (bucket_key_id_is_set(change->kind.key_id)) {
        return is_flat && (creates || change->adopt);
    }
    return is_flat || creates;
}

static void claim_change(const struct command *command, struct claims *out) {
    claims_bucket(&command->u.bucket.bucket, command->u.bucket.partition, true, out);
}

static bool change_adds_bytes(const struct command *command) {
    return command->u.bucket.change.action == BUCKET_CREATE;
}

static bool set_belongs(const struct machine_arc *arc, const struct command *command) {
    const struct name *name = &command->u.bucket.bucket;
    return machine_arc_holds(arc,
                             name_partition_position(name->bucket, name->bucket_size, command->u.bucket.partition));
}

const struct command_row command_bucket_set = {COMMAND_FIELDS(set_fields), .belongs = set_belongs, .apply = bucket_set};
const struct command_row command_bucket_storage = {COMMAND_FIELDS(storage_fields), .valid = storage_valid,
                                                   .belongs = set_belongs, .apply = bucket_storage};
const struct command_row command_bucket_change = {
    COMMAND_FIELDS(change_fields), .later = change_later_fields,    .valid = change_valid, .belongs = set_belongs,
    .apply = bucket_change,        .adds_bytes = change_adds_bytes, .claims = claim_change};
