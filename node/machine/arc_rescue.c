/* The commands of a rescue in place for an arc, and the rows that its walk visits. */
#include "node/machine/arc_rescue.h"

#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/old_versions_internal.h"
#include "node/machine/files/upload_internal.h"
#include "node/machine/fs/fs_internal.h"
#include "node/machine/txns/txns_internal.h"

#define BUCKET_AT (sizeof(uint64_t) + 1) /* in a key: after the position and the bucket's length */
#define INODE_GAP (UINT64_C(1) << 26)
#define VOID_AHEAD_MS 10000 /* A mark that is further ahead comes from a wrong clock, and would refuse every put. */

/* Returns the size of the position and the bucket in a key, or 0 if nothing follows them. */
static size_t bucket_end(struct slice key) {
    if (key.size < BUCKET_AT || key.size <= BUCKET_AT + key.bytes[BUCKET_AT - 1]) {
        return 0;
    }
    return BUCKET_AT + key.bytes[BUCKET_AT - 1];
}

/* ---- ARC_RESCUE ---- */

/* A mount may still know inodes that the heir has missed. Their numbers must not come to mean other files. */
static int skip_inodes(struct apply_context *context, const struct row_key *key) {
    struct slice value;
    struct fs_head head;
    TRY(apply_get_row(context, TABLE_FS_IN_HARD, key, &value));
    if (schema_decode(&fs_head_schema, value.bytes, value.size, &head) != 0) {
        return ERR_CORRUPT;
    }
    head.next_inode += INODE_GAP;
    schema_encode(&fs_head_schema, &head, &context->row);
    return apply_put_row(context, TABLE_FS_IN_HARD, key);
}

static int record_loss(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct command add = {.kind = COMMAND_LOSS_ADD,
                                .u.loss = {.kind = LOSS_PENDING,
                                           .cause = LOSS_BY_ABANDON,
                                           .is_whole = true,
                                           .kept_ms = command->u.heir.kept_ms,
                                           .time_ms = command->u.heir.time_ms}};
    if (command->u.heir.time_ms == 0) {
        return 0;
    }
    return apply_ignore_corruption(context, command_loss_add.apply(context, &add, result));
}

static int arc_rescue(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct row_key at, last;
    TRY(record_loss(context, command, result));
    TRY(command_era_raise.apply(context, &(const struct command){.u.era = command->u.heir.era}, result));
    machine_range(context->arc, &at, &last);
    for (;;) {
        struct slice key;
        const int rc = txn_next(context->txn, TABLE_FS_IN_HARD, row_key_slice(&at), &key, NULL);
        if (rc != 0 || !machine_arc_holds(context->arc, get_u64(key.bytes))) {
            return scan_end(rc);
        }
        row_key_set(&at, key);
        const size_t tag_at = bucket_end(key);
        if (tag_at == 0 || at.bytes[tag_at] == UINT8_MAX) {
            continue;
        }
        at.size = tag_at + 1;
        at.bytes[tag_at] = FS_TAG_HEAD;
        TRY(apply_ignore_corruption(context, ignore_not_found(skip_inodes(context, &at))));
        at.bytes[tag_at] = UINT8_MAX;
    }
}

/* ---- PUTS_VOID: its mark is a pin of the zero version, with the time as the reader, and expires like one ---- */

static int puts_void(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct version none = {0};
    struct row_key key;
    result->wall_ms = context->wall_ms;
    row_key_version(context->arc->first, &none, &key);
    put_u64(key.bytes + key.size, MIN(command->u.void_ms, context->wall_ms));
    key.size += PIN_READER_SIZE;
    version_value_encode(&(const struct version_value){.stamp_ms = context->stamp_ms}, &context->row);
    return apply_put_row(context, TABLE_ABORTED, &key);
}

int machine_put_is_void(const struct apply_context *context, uint64_t since_ms, bool *ret_void) {
    struct row_key at;
    struct slice key;
    *ret_void = false;
    if (since_ms == 0 || context->phase == APPLY_COMMIT) {
        return 0;
    }
    row_key_version(context->arc->first, &(const struct version){0}, &at);
    const struct slice prefix = row_key_slice(&at);
    put_u64(at.bytes + at.size, since_ms);
    at.size += PIN_READER_SIZE;
    const int rc = txn_next(context->txn, TABLE_ABORTED, row_key_slice(&at), &key, NULL);
    if (seek_has_row(rc) && key.size == at.size && slice_starts(key, prefix)) {
        *ret_void = get_u64(key.bytes + prefix.size) <= context->wall_ms + VOID_AHEAD_MS;
    }
    return scan_end(rc);
}

/* ---- the users of chunks ---- */

static int read_intent(struct slice key, struct slice value, struct chunk_user *out) {
    struct txn_row row;
    (void)key;
    TRY(txn_row_get(value, &row));
    out->kind = row.decided ? CHUNK_USER_NONE : CHUNK_USER_INTENT;
    out->stamp_ms = row.stamp_ms;
    return 0;
}

static int read_version(struct slice key, struct slice value, struct chunk_user *out) {
    struct name_row row;
    TRY(name_row_decode(value.bytes, value.size, out->chunks, &row));
    if (row.is_inline || row.chunk_count == 0) {
        return 0;
    }
    out->kind = CHUNK_USER_VERSION;
    out->version = row.version;
    out->chunk_count = row.chunk_count;
    out->name = (struct name){0};
    if (row_key_region(key) != REGION_FILES) {
        return upload_name_of(key, value, &out->name);
    }
    if (bucket_end(key) == 0) {
        return ERR_CORRUPT;
    }
    TRY(name_set_bucket(&out->name, (const char *)key.bytes + BUCKET_AT, bucket_end(key) - BUCKET_AT));
    return name_set_key(&out->name, row.key, row.key_size);
}

/* Unlike a block, a hold keeps its key through snapshots and rollbacks. */
static int read_hold(struct slice key, struct slice value, struct chunk_user *out) {
    const size_t tag_at = bucket_end(key);
    struct fs_hold hold;
    if (tag_at == 0 || key.bytes[tag_at] != FS_TAG_HOLD || key.size != tag_at + 1 + VERSION_SIZE) {
        return 0;
    }
    TRY(schema_decode(&fs_hold_schema, value.bytes, value.size, &hold));
    if (digest_equal(&hold.digest, &(const struct digest){0})) {
        return 0; /* It stands for a lost block. */
    }
    out->kind = CHUNK_USER_VERSION;
    memcpy(out->version.bytes, key.bytes + tag_at + 1, VERSION_SIZE);
    out->chunks[0] = (struct chunk_ref){hold.digest, hold.size};
    out->chunk_count = 1;
    return fs_name_of((const char *)key.bytes + BUCKET_AT, tag_at - BUCKET_AT, &out->name);
}

static int read_reference(struct slice key, struct slice value, struct chunk_user *out) {
    struct ref_value ref;
    if (key.size != DIGEST_SIZE + VERSION_SIZE) {
        return ERR_CORRUPT;
    }
    TRY(ref_value_decode(value, &ref));
    out->kind = CHUNK_USER_REFERENCE;
    out->name = ref.name;
    out->stamp_ms = ref.stamp_ms;
    out->is_pending = ref.pending;
    memcpy(out->version.bytes, key.bytes + DIGEST_SIZE, VERSION_SIZE);
    memcpy(out->chunks[0].digest.bytes, key.bytes, DIGEST_SIZE);
    out->chunks[0].size = 0;
    out->chunk_count = 1;
    return 0;
}

static const struct {
    enum txn_table table;
    int (*read)(struct slice key, struct slice value, struct chunk_user *out);
} stages[] = {
    {TABLE_TXNS, read_intent},     {TABLE_NAMES, read_version},  {TABLE_OLD_VERSIONS, read_version},
    {TABLE_FS_IN_HARD, read_hold}, {TABLE_REFS, read_reference},
};

int machine_next_chunk_user(struct txn *txn, const struct machine_arc *arc, struct salvage_cursor *cursor,
                            struct chunk_user *out) {
    struct slice key = {0}, value = {0};
    out->kind = CHUNK_USER_NONE;
    if (cursor->stage == COUNT_OF(stages)) {
        return ERR_NOT_FOUND;
    }
    if (cursor->key_size == 0) {
        put_u64(cursor->key, arc->first);
        cursor->key_size = sizeof(arc->first);
    }
    txn_forget(txn);
    const int rc =
        txn_next(txn, stages[cursor->stage].table, (struct slice){cursor->key, cursor->key_size}, &key, &value);
    TRY(scan_end(rc));
    if (rc == ERR_NOT_FOUND || key.size < sizeof(arc->first) || !machine_arc_holds(arc, get_u64(key.bytes))) {
        cursor->stage++;
        cursor->key_size = 0;
        return 0;
    }
    memcpy(cursor->key, key.bytes, key.size);
    cursor->key_size = key.size;
    if (rc != 0 || stages[cursor->stage].read(key, value, out) != 0) {
        return ERR_DAMAGED;
    }
    return 0;
}

/* ---- encodings and command rows ---- */

static bool is_arc(const struct machine_arc *arc, const struct command *command) {
    (void)command;
    return !arc->root;
}

static const struct field rescue_fields[] = {F_RANGE(struct command, u.heir.era, 1, RESCUE_ERA_MAX)};
static const struct command_optional rescue_later[] = {
    {F_UINT(struct command, u.heir.time_ms), NULL}, {F_UINT(struct command, u.heir.kept_ms), NULL}, COMMAND_LATER_END};
static const struct field void_fields[] = {F_UINT(struct command, u.void_ms)};

const struct command_row command_arc_rescue = {COMMAND_FIELDS(rescue_fields), .later = rescue_later, .belongs = is_arc,
                                               .apply = arc_rescue, .traits = COMMAND_OFFLINE};
const struct command_row command_puts_void = {COMMAND_FIELDS(void_fields), .belongs = is_arc, .apply = puts_void};
