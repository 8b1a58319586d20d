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
    *count -= by < *count ? by : *count;
}

static void count_row(struct bucket_count *c, enum txn_table table, struct slice key, uint64_t size) {
    if (row_key_region(key) == REGION_PARTS) {
        c->bytes += get_u32(key.bytes + key.size - PART_NUMBER_SIZE) == UPLOAD_STATE_PART ? 0 : size;
        return;
    }
    if (table == TABLE_NAMES) {
        c->names++;
        c->bytes += size;
        return;
    }
    c->old_versions++;
    c->old_bytes += size;
    if (old_version_key_is_retained(key)) {
        c->retained++;
        c->retained_bytes += size;
    }
}

static int count_rows(struct apply_context *a, enum txn_table table, const struct row_key *partition,
                      struct bucket_count *c) {
    struct slice key, value;
    int rc = txn_seek(a->t, table, row_key_slice(partition), &key, &value);
    while ((rc == 0 || rc == ERR_DAMAGED) && slice_starts(key, row_key_slice(partition))) {
        struct name_head head = {0};
        if (rc == 0 && name_head_decode(value, &head) != 0) {
            rc = ERR_CORRUPT;
        }
        if (rc != 0 && !apply_tolerates_corruption(a, rc)) {
            return rc;
        }
        count_row(c, table, key, head.size);
        txn_forget(a->t);
        rc = txn_next(a->t, table, key, &key, &value);
    }
    return rc == ERR_DAMAGED || rc == ERR_NOT_FOUND ? 0 : rc;
}

static int recount(struct apply_context *a, struct bucket_partition *s) {
    struct bucket_count *c = &s->value.count;
    *c = (struct bucket_count){0};
    struct row_key parts = s->key;
    parts.bytes[sizeof(uint64_t)] |= REGION_PARTS;
    int rc = count_rows(a, TABLE_NAMES, &s->key, c);
    rc = rc ? rc : count_rows(a, TABLE_NAMES, &parts, c);
    return rc == 0 ? count_rows(a, TABLE_OLD_VERSIONS, &s->key, c) : rc;
}

int machine_partition_get(struct apply_context *a, const char *bucket, size_t size, unsigned partition,
                          struct bucket_partition *out) {
    struct slice value;
    *out = (struct bucket_partition){0};
    row_key_bucket(bucket, size, partition, &out->key);
    int rc = apply_get_row(a, TABLE_BUCKETS, &out->key, &value);
    if (rc == 0 && bucket_value_decode(value, &out->value) != 0) {
        rc = ERR_CORRUPT;
    }
    if (rc == ERR_NOT_FOUND || apply_tolerates_corruption(a, rc)) {
        out->value = (struct bucket_value){.partition = partition, .settings = BUCKET_SETTINGS_DEFAULT};
        out->value.settings = rc == ERR_NOT_FOUND ? out->value.settings : undo_settings_if_corrupt;
        rc = recount(a, out);
    }
    if (rc != 0) {
        return rc;
    }
    return machine_layout_get(a->t, &out->key, &out->value.kind);
}

int machine_partition_of(struct apply_context *a, const struct name *n, struct bucket_partition *out) {
    TRY(machine_partition_get(a, n->bucket, n->bucket_size, name_partition(n), out));
    return feed_open(a, n, out);
}

int machine_partition_put(struct apply_context *a, struct bucket_partition *s) {
    const struct bucket_value *v = &s->value;
    int rc = s->unsure ? recount(a, s) : 0;
    if (rc != 0) {
        return rc;
    }
    if (v->settings.changed_ms == 0 && v->storage.changed_ms == 0 && v->record.created_ms == 0 && v->count.names == 0 &&
        v->count.bytes == 0 && v->count.old_versions == 0) {
        return apply_del_row(a, TABLE_BUCKETS, &s->key);
    }
    bucket_value_encode(v, &a->row);
    return apply_put_row(a, TABLE_BUCKETS, &s->key);
}

/* A change that is older than the stored one has no effect. It succeeds if both are equal, because a client's retry
 * through a node with a slower clock is older than its first attempt. */
static int status_of_older(bool is_equal) {
    return is_equal ? 0 : ERR_STALE;
}

static int bucket_set(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.bucket.bucket;
    const struct bucket_settings *to = &c->u.bucket.settings;
    struct bucket_partition s;
    CHECK(c->kind == COMMAND_BUCKET_SET);
    int rc = machine_partition_get(a, n->bucket, n->bucket_size, c->u.bucket.partition, &s);
    if (rc != 0) {
        return rc;
    }
    bool forgets = to->changed_ms == 0;
    const struct bucket_settings *has = &s.value.settings;
    if (!forgets && to->changed_ms < has->changed_ms) {
        r->status = status_of_older(to->versions == has->versions && to->lasts_ms == has->lasts_ms &&
                                    to->names_max == has->names_max && to->bytes_max == has->bytes_max);
        return 0;
    }
    s.value.settings = forgets ? BUCKET_SETTINGS_DEFAULT : *to;
    s.value.storage = forgets ? (struct storage_policy){0} : s.value.storage;
    return machine_partition_put(a, &s);
}

static int bucket_storage(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.bucket.bucket;
    struct bucket_partition s;
    CHECK(c->kind == COMMAND_BUCKET_STORAGE);
    int rc = machine_partition_get(a, n->bucket, n->bucket_size, c->u.bucket.partition, &s);
    if (rc != 0) {
        return rc;
    }
    const struct storage_policy *to = &c->u.bucket.storage, *has = &s.value.storage;
    if (to->changed_ms < has->changed_ms) {
        r->status = status_of_older(to->storage_class == has->storage_class && to->after_ms == has->after_ms &&
                                    to->compression == has->compression);
        return 0;
    }
    s.value.storage = *to;
    return machine_partition_put(a, &s);
}

/* ---- the record ---- */

static int apply_modes(const struct bucket_record *to, struct bucket_record *record) {
    record->versioning = to->versioning != VERSIONING_OFF ? to->versioning : record->versioning;
    if (record->versioning != VERSIONING_ENABLED && (record->object_lock || to->object_lock)) {
        return record->object_lock ? ERR_LOCKED : ERR_PRECONDITION;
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
static int change_record(const struct bucket_change *change, struct bucket_value *v) {
    struct bucket_record *record = &v->record;
    bool exists = record->created_ms != 0, empty = v->count.names == 0 && v->count.retained == 0;
    if (change->action == BUCKET_CREATE && (exists || !(empty || change->adopt))) {
        return ERR_EXISTS;
    }
    if (change->action == BUCKET_CREATE && bucket_key_id_is_set(change->kind.key_id) &&
        (!empty || v->count.old_versions > 0)) {
        return ERR_EXISTS; /* plain files would remain */
    }
    if (exists ? change->if_created_ms != 0 && change->if_created_ms != record->created_ms
               : change->action == BUCKET_UPDATE && !change->adopt) {
        return ERR_NO_BUCKET;
    }
    if (change->action == BUCKET_DELETE) {
        *record = (struct bucket_record){0};
        v->kind = (struct bucket_kind){0};
        return empty ? 0 : ERR_IN_USE;
    }
    if (!exists) {
        record->created_ms = change->record.created_ms;
        memcpy(record->owner, change->record.owner, sizeof(record->owner));
        memcpy(v->kind.key_id, change->kind.key_id, sizeof(v->kind.key_id));
    }
    if (!exists || change->sets_sse) {
        v->kind.sse = change->kind.sse;
    }
    TRY(apply_modes(&change->record, record));
    if (change->kind.layout == LAYOUT_FS) {
        if (v->kind.layout != LAYOUT_FS && !empty) {
            return ERR_EXISTS; /* the tree would hide the files */
        }
        v->kind.layout = LAYOUT_FS;
    }
    if (record->versioning != VERSIONING_OFF) {
        TRY(bucket_kind_refusal(&v->kind, BUCKET_OP_VERSIONING));
    }
    return bucket_kind_refusal(&v->kind, BUCKET_OP_EXIST);
}

/* The claim keeps the partition unchanged between the two phases, so a prepared change cannot be refused later. */
static int bucket_change(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.bucket.bucket;
    struct bucket_partition s;
    CHECK(c->kind == COMMAND_BUCKET_CHANGE);
    int rc = machine_partition_get(a, n->bucket, n->bucket_size, c->u.bucket.partition, &s);
    if (rc != 0) {
        return rc;
    }
    r->modified_ms = s.value.record.created_ms;
    r->status = change_record(&c->u.bucket.change, &s.value);
    rc = r->status ? 0 : fs_layout_check(a, c, &s, r);
    if (rc != 0 || r->status != 0 || a->prepares) {
        return rc;
    }
    rc = fs_layout_apply(a, c, &s);
    return rc ? rc : machine_partition_put(a, &s);
}

bool bucket_within_quota(const struct bucket_settings *s, const struct bucket_count *held, bool one_more,
                         uint64_t bytes) {
    bool names = !one_more || s->names_max == 0 || held->names < s->names_max;
    return names &&
           (bytes == 0 || s->bytes_max == 0 || (held->bytes < s->bytes_max && bytes <= s->bytes_max - held->bytes));
}

/* ---- queries ---- */

static int add_bucket(struct page *page, struct slice key, struct slice value) {
    size_t size = key.size > sizeof(uint64_t) ? key.bytes[sizeof(uint64_t)] : 0;
    if (size == 0 || key.size != sizeof(uint64_t) + 1 + size) {
        return ERR_CORRUPT;
    }
    page_put_bucket(page, (struct slice){key.bytes + sizeof(uint64_t) + 1, size}, value);
    return 0;
}

int machine_bucket(struct txn *t, const struct query *q, struct page *page) {
    struct row_key key;
    struct slice value;
    row_key_bucket(q->name.bucket, q->name.bucket_size, q->partition, &key);
    struct bucket_kind kind;
    TRY(machine_layout_get(t, &key, &kind));
    const int rc = txn_get(t, TABLE_BUCKETS, row_key_slice(&key), &value);
    if (rc == 0 && kind.layout == LAYOUT_FS && page_has_space(page)) {
        page_put_fs_bucket(page, (struct slice){(const uint8_t *)q->name.bucket, q->name.bucket_size}, value);
        return 0;
    }
    return rc == 0 && page_has_space(page) ? add_bucket(page, row_key_slice(&key), value) : rc;
}

/* Moves past the rows of feeds, if the last read has found one. `rc` is the result of that read. */
static int skip_feeds(struct txn *t, const struct machine_arc *arc, int rc, struct slice *key, struct slice *value) {
    struct row_key behind;
    if ((rc != 0 && rc != ERR_DAMAGED) || !feed_is_key(*key) || get_u64(key->bytes) != arc->first) {
        return rc;
    }
    feed_key_behind(arc, &behind);
    return txn_seek(t, TABLE_BUCKETS, row_key_slice(&behind), key, value);
}

int machine_buckets(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page) {
    struct row_key at, last;
    struct slice key, value;
    machine_range(arc, &at, &last);
    if (!q->from_start) {
        row_key_bucket(q->name.bucket, q->name.bucket_size, q->partition, &at);
    }
    int rc = q->from_start ? txn_seek(t, TABLE_BUCKETS, row_key_slice(&at), &key, &value)
                           : txn_next(t, TABLE_BUCKETS, row_key_slice(&at), &key, &value);
    rc = skip_feeds(t, arc, rc, &key, &value);
    while (rc == 0 && key.size > sizeof(uint64_t) && machine_arc_holds(arc, get_u64(key.bytes)) &&
           page_has_space(page)) {
        rc = add_bucket(page, key, value);
        rc = rc ? rc : skip_feeds(t, arc, txn_next(t, TABLE_BUCKETS, key, &key, &value), &key, &value);
    }
    return rc;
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

static bool storage_valid(const struct command *c) {
    return c->u.bucket.storage.changed_ms != 0;
}

static bool change_valid(const struct command *c) {
    const struct bucket_change *change = &c->u.bucket.change;
    return change->record.created_ms != 0 && bucket_record_valid(&change->record) &&
           (change->kind.layout == LAYOUT_FLAT || change->action == BUCKET_CREATE) &&
           (!bucket_key_id_is_set(change->kind.key_id) ||
            ((change->action == BUCKET_CREATE || change->adopt) && change->kind.layout == LAYOUT_FLAT));
}

static void claim_change(const struct command *c, struct claims *out) {
    claims_bucket(&c->u.bucket.bucket, c->u.bucket.partition, true, out);
}

static bool change_adds_bytes(const struct command *c) {
    return c->u.bucket.change.action == BUCKET_CREATE;
}

static bool set_belongs(const struct machine_arc *arc, const struct command *c) {
    const struct name *n = &c->u.bucket.bucket;
    return machine_arc_holds(arc, name_partition_position(n->bucket, n->bucket_size, c->u.bucket.partition));
}

const struct command_row command_bucket_set = {COMMAND_FIELDS(set_fields), .belongs = set_belongs, .apply = bucket_set};
const struct command_row command_bucket_storage = {COMMAND_FIELDS(storage_fields), .valid = storage_valid,
                                                   .belongs = set_belongs, .apply = bucket_storage};
const struct command_row command_bucket_change = {COMMAND_FIELDS(change_fields),   .valid = change_valid,
                                                  .belongs = set_belongs,          .apply = bucket_change,
                                                  .adds_bytes = change_adds_bytes, .claims = claim_change};
