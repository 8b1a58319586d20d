/* NAME_PUT: the rules that may refuse a put, and the storing of its version. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/files/upload_internal.h"

/* The system part of a new version. */
static struct system_part system_of(const struct apply_context *context, const struct command *command,
                                    const struct bucket_record *record) {
    struct system_part system = command->u.put.attributes.system;
    system.flags = versioning_flags(record);
    system.revision = 0;
    if (system.lock.retention == RETENTION_NONE && record->default_retention != RETENTION_NONE) {
        system.lock.retention = record->default_retention;
        system.lock.until_ms = context->wall_ms + bucket_retention_ms(record);
    }
    return system;
}

static int write_name(struct apply_context *context, const struct command *command, const struct system_part *system,
                      const struct row_key *key) {
    const struct name *name = &command->u.put.name;
    struct name_row row = {
        .key_size = name->key_size,
        .version = command->u.put.version,
        .size = command->u.put.size,
        .modified_ms = context->wall_ms,
        .digest = command->u.put.digest,
        .is_inline = command->u.put.is_inline,
        .bytes = command->u.put.bytes,
        .chunk_count = command->u.put.chunk_count,
        .chunks = command->u.put.chunks,
        .attributes = command->u.put.attributes,
    };
    row.attributes.system = *system;
    memcpy(row.key, name->key, name->key_size);
    name_row_encode(&row, &context->row);
    apply_note_name(context, name);
    return apply_put_row(context, TABLE_NAMES, key);
}

static bool completes_upload(const struct command *command) {
    return !version_is_zero(&command->u.put.completes.upload);
}

static struct bucket_file file_of(const struct command *command) {
    struct bucket_file file = bucket_file_of(&command->u.put.attributes.system, command->u.put.size);
    file.needs_key = command->u.put.needs_key;
    return file;
}

/* ---- the rules of a put ---- */

/* A put, and the state that it has found. */
struct name_put {
    struct apply_context *context;
    const struct command *command;
    struct bucket_partition partition;
    struct row_key key;
    struct current now;
};

static int check_version(const struct name_put *put, int *ret_status) {
    const struct command *command = put->command;
    bool closed = false;
    if (!command->u.put.is_inline) { /* An inline version has no references, so it cannot have been aborted. */
        TRY(machine_version_close(put->context, &command->u.put.name, &command->u.put.version, &closed));
    }
    if (!closed) {
        TRY(machine_put_is_void(put->context, command->u.put.since_ms, &closed));
    }
    if (closed || machine_version_is_late(put->context, command->u.put.since_ms)) {
        *ret_status = ERR_ABORTED;
    }
    return 0;
}

static int check_record(const struct name_put *put, int *ret_status) {
    const struct command *command = put->command;
    const struct bucket_record *record = &put->partition.value.record;
    if (command->u.put.as_object && record->created_ms == 0) {
        *ret_status = ERR_NO_BUCKET;
    } else if (object_lock_is_set(&command->u.put.attributes.system.lock) && !record->object_lock) {
        *ret_status = ERR_INVALID;
    }
    return 0;
}

static int check_condition(const struct name_put *put, int *ret_status) {
    *ret_status = current_refusal(&put->now, put->command->u.put.condition, &put->command->u.put.match);
    return 0;
}

static int check_fence(const struct name_put *put, int *ret_status) {
    return machine_fence_check(put->context, &put->command->u.put.name, &put->command->u.put.fence, ret_status);
}

static bool has_no_fences(const struct name_put *put) {
    bool has = true;
    return machine_has_rows(put->context->txn, put->context->arc, TABLE_FENCES, &has) == 0 && !has;
}

/* The parts of an upload may have any content, because a restore repairs chunks through them. */
static int check_kind(const struct name_put *put, int *ret_status) {
    const struct bucket_kind *kind = &put->partition.value.kind;
    if (name_is_upload(&put->command->u.put.name)) {
        return 0;
    }
    const struct bucket_file file = file_of(put->command);
    const struct bucket_file replaced = bucket_file_of(&put->now.head.attributes.system, put->now.head.size);
    *ret_status = bucket_kind_put_refusal(kind, &file);
    if (*ret_status == 0) {
        *ret_status = bucket_kind_replace_refusal(kind, replaced.form, file.form);
    }
    return 0;
}

static bool may_replace_any(const struct name_put *put) {
    return bucket_kind_replace_refusal(&put->partition.value.kind, FORM_SSE, file_of(put->command).form) == 0;
}

static enum feed_kind feed_kind_of(const struct command *command) {
    return completes_upload(command) ? FEED_COMPLETED : FEED_STORED;
}

static int check_feed(const struct name_put *put, int *ret_status) {
    *ret_status = feed_refusal(put->context, &put->partition, FEED_KIND_BIT(feed_kind_of(put->command)));
    return 0;
}

static bool has_no_feed(const struct name_put *put) {
    return !put->partition.feed.started;
}

/* The is_general of a rule that cannot refuse a put with a likeness, because the fields that it tests are blank. */
static bool always(const struct name_put *put) {
    (void)put;
    return true;
}

static const struct put_rule {
    int (*check)(const struct name_put *put, int *ret_status); /* Leaves the status 0 unless it refuses. */
    /* Whether it accepts any number of puts of the likeness of one that it has accepted. NULL means no. */
    bool (*is_general)(const struct name_put *put);
} put_rules[] = {
    {check_version, always},      {check_record, always},        {check_condition, always},
    {check_fence, has_no_fences}, {check_kind, may_replace_any}, {check_feed, has_no_feed},
};
#define PUT_RULES COUNT_OF(put_rules)

static int check_rules(const struct name_put *put, int *ret_status) {
    for (size_t i = 0; i < PUT_RULES && *ret_status == 0; i++) {
        TRY(put_rules[i].check(put, ret_status));
    }
    return 0;
}

static bool rules_are_general(const struct name_put *put) {
    for (size_t i = 0; i < PUT_RULES; i++) {
        if (!put_rules[i].is_general || !put_rules[i].is_general(put)) {
            return false;
        }
    }
    return true;
}

/* Computes the likeness: the properties that similar puts share, so that the leader can predict their results
 * (groups/requests/early.c). Returns false unless this is an unconditional put of an inline file. */
static bool put_likeness(const struct command *command, struct machine_likeness *ret_likeness,
                         struct version *ret_version) {
    const struct name *name = &command->u.put.name;
    const bool is_conditional =
        command->u.put.since_ms != 0 || command->u.put.condition != CONDITION_ANY || command->u.put.fence.token != 0;
    const bool needs_record = command->u.put.as_object || object_lock_is_set(&command->u.put.attributes.system.lock);
    const bool is_multipart = name_is_upload(name) || completes_upload(command);
    if (!command->u.put.is_inline || is_conditional || needs_record || is_multipart) {
        return false;
    }
    *ret_likeness = (struct machine_likeness){.partition = (uint8_t)name_partition(name), .file = file_of(command)};
    memcpy(ret_likeness->bucket, name->bucket, name->bucket_size);
    *ret_version = command->u.put.version;
    return true;
}

/* ---- storing ---- */

/* The record or a part of an upload has no old versions, and its lock has no effect. */
static int put_upload_row(struct apply_context *context, const struct command *command, const struct row_key *key,
                          struct bucket_partition *partition) {
    struct system_part system = command->u.put.attributes.system;
    system.flags = 0;
    system.revision = 0;
    TRY(machine_upload_add(context, command, partition));
    TRY(write_name(context, command, &system, key));
    return machine_partition_put(context, partition);
}

static int store_version(struct name_put *put, const struct system_part *system, struct command_result *result) {
    struct apply_context *context = put->context;
    const struct command *command = put->command;
    const struct name *name = &command->u.put.name;
    struct bucket_partition *partition = &put->partition;
    struct retained null;
    struct row_key key;
    CHECK(result->status == 0 && context->phase != APPLY_PREPARE);
    TRY(retained_find_replaced(context, name, partition, &null));
    TRY(current_replace(context, name, &put->now, command->keeps_history, partition));
    if (null.exists) {
        TRY(retained_drop(context, name, &null, partition));
    }

    TRY(write_name(context, command, system, &put->key));
    partition->value.count.names++;
    partition->value.count.bytes += command->u.put.size;
    if (completes_upload(command)) {
        TRY(machine_upload_complete(context, command, result, partition));
    }
    TRY(machine_partition_put(context, partition));

    TRY(feed_add_current(context, name, feed_kind_of(command), partition));
    TRY(machine_fence_see(context, name, &command->u.put.fence));
    if (command->u.put.is_inline) {
        return 0;
    }
    row_key_version(name_position(name), &command->u.put.version, &key);
    return machine_aborted_forget(context, &key);
}

static int name_put(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct name *name = &command->u.put.name;
    struct name_put put = {.context = context, .command = command};
    CHECK(command->kind == COMMAND_NAME_PUT);
    TRY(machine_partition_of(context, name, &put.partition));
    TRY(current_get(context, name, &put.key, &put.now));
    if (!name_is_upload(name)) { /* Multipart uploads are flat in any bucket. */
        result->status = bucket_kind_refusal(&put.partition.value.kind, BUCKET_OP_FLAT_NAMES);
    }
    if (result->status != 0) {
        return 0;
    }

    current_report(&put.now, result);
    bool repeats = current_is(&put.now, &command->u.put.version);
    if (!repeats && (name_is_upload(name) || completes_upload(command))) {
        TRY(machine_upload_check(context, command, result, &repeats));
    }
    if (repeats) {
        context->effects->verdict = VERDICT_REPEAT;
        return 0;
    }
    /* A prepared put has passed the rules, and must not be refused once its transaction has committed. */
    if (context->phase != APPLY_COMMIT) {
        TRY(check_rules(&put, &result->status));
    }
    if (result->status != 0) {
        return 0;
    }

    result->version = command->u.put.version;
    result->modified_ms = context->wall_ms;
    if (name_is_upload(name)) {
        return put_upload_row(context, command, &put.key, &put.partition);
    }
    const struct system_part system = system_of(context, command, &put.partition.value.record);
    result->flags = command->u.put.as_object ? system.flags : 0;
    if (context->phase == APPLY_PREPARE) {
        return 0;
    }

    TRY(store_version(&put, &system, result));
    if (context->effects->generalizes && context->effects->verdict == VERDICT_PARTICULAR && rules_are_general(&put)) {
        context->effects->verdict = VERDICT_GENERAL;
    }
    return 0;
}

/* ---- encodings and command rows ---- */

static void put_name_put(const struct command *command, struct buf *out) {
    const struct content content = {
        .is_inline = command->u.put.is_inline,
        .bytes = command->u.put.bytes,
        .chunk_count = command->u.put.chunk_count,
        .chunks = command->u.put.chunks,
    };
    fields_put_name(out, &command->u.put.name);
    fields_put_version(out, &command->u.put.version);
    cbor_put_uint(out, command->u.put.size);
    fields_put_digest(out, &command->u.put.digest);
    cbor_put_uint(out, command->u.put.condition);
    fields_put_version(out, &command->u.put.match);
    fields_put_content(out, &content, command->u.put.size);
}

static void get_name_put(struct cbor_reader *reader, struct chunk_ref *space, struct command *out) {
    struct content content;
    fields_get_any_name(reader, &out->u.put.name);
    fields_get_version(reader, &out->u.put.version);
    cbor_require(reader, !version_is_zero(&out->u.put.version));
    out->u.put.size = cbor_get_uint(reader, UINT64_MAX);
    fields_get_digest(reader, &out->u.put.digest);
    out->u.put.condition = (enum name_condition)cbor_get_uint(reader, CONDITION_MATCH);
    fields_get_version(reader, &out->u.put.match);
    fields_get_content(reader, out->u.put.size, space, &content);
    out->u.put.is_inline = content.is_inline;
    out->u.put.bytes = content.bytes;
    out->u.put.chunk_count = content.chunk_count;
    out->u.put.chunks = content.chunks;

    const struct name *name = &out->u.put.name;
    cbor_require(reader, name->part <= UPLOAD_PARTS_MAX);
    if (name_is_upload(name) && name->part == 0) { /* The record of an upload is empty, and has its id. */
        cbor_require(reader, out->u.put.size == 0);
        cbor_require(reader, memcmp(name->upload, &out->u.put.version, sizeof(name->upload)) == 0);
    }
}

static bool has_fence(const struct command *command) {
    return command->u.put.fence.token > 0;
}

static const struct field completion_fields[] = {F_FIXED(struct upload_completion, upload),
                                                 F_FIXED(struct upload_completion, pieces)};
static const struct schema completion_schema = {SCHEMA(struct upload_completion, completion_fields)};

static bool put_valid(const struct command *command) {
    return !completes_upload(command) || !name_is_upload(&command->u.put.name);
}

static bool put_belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, name_position(&command->u.put.name));
}

static void claim_put(const struct command *command, struct claims *out) {
    claims_name(&command->u.put.name, true, out);
}

static const struct command_optional put_later_fields[] = {
    {F_STRUCT(struct command, u.put.attributes, attributes_schema), NULL},
    {F_UINT(struct command, u.put.since_ms), NULL},
    {F_STRUCT(struct command, u.put.fence, fence_schema), has_fence},
    {F_BOOL(struct command, u.put.as_object), NULL},
    {F_STRUCT(struct command, u.put.attributes.system, system_schema), NULL},
    {F_STRUCT(struct command, u.put.completes, completion_schema), completes_upload},
    {F_BOOL(struct command, u.put.needs_key), NULL},
    {F_BOOL(struct command, keeps_history), NULL},
    COMMAND_LATER_END};

static uint64_t put_since_ms(const struct command *command) {
    return command->u.put.since_ms;
}

const struct command_row command_name_put = {
    .items = FIELDS_NAME + 5 + FIELDS_CONTENT,
    .put = put_name_put,
    .get = get_name_put,
    .later = put_later_fields,
    .valid = put_valid,
    .belongs = put_belongs,
    .apply = name_put,
    .traits = COMMAND_ADDS_BYTES | COMMAND_DEFERRABLE,
    .since_ms = put_since_ms,
    .likeness = put_likeness,
    .claims = claim_put,
};
