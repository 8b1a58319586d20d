/* The commands on chunk references. A reference records that a version needs a chunk. It is pending until the version
 * is confirmed as live, and the chunk is dropped with its last reference. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/marks_internal.h"
#include "node/machine/losses.h"
#include "node/store/chunk_files/chunks.h"

static int ref_put(struct apply_context *context, const struct row_key *key, const struct ref_value *ref) {
    ref_value_encode(ref, &context->row);
    return apply_put_row(context, TABLE_REFS, key);
}

static int ref_get(struct apply_context *context, const struct row_key *key, struct ref_value *out) {
    struct slice value;
    TRY(apply_get_row(context, TABLE_REFS, key, &value));
    if (ref_value_decode(value, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

/* Returns the chunk's k and the reference's coded index to the writer, in the result fields `node` and `epoch`. */
static int report_coded(struct apply_context *context, const struct digest *digest, const struct ref_value *ref,
                        struct command_result *result) {
    uint8_t k = 0;
    TRY(machine_chunk_mark(context->txn, digest, &k));
    result->marked_k = k;
    result->coded_index = ref->coded_index;
    return 0;
}

/* An existing reference does not become pending again, unless its row is corrupt: the name's group then decides whether
 * its version lives. Nor does it become coded, because this command may be a late copy of one that the writer has
 * replaced with a demand for whole copies. */
static int ref_add(struct apply_context *context, const struct command *command, const struct chunk_ref *chunk,
                   struct command_result *result) {
    const bool coded = command->u.refs.coded;
    struct row_key key;
    struct ref_value ref;
    row_key_ref(&chunk->digest, &command->u.refs.version, &key);
    int rc = ref_get(context, &key, &ref);
    TRY(apply_ignore_corruption(context, ignore_not_found(rc)));
    if (rc != 0) {
        ref = (struct ref_value){.size = (uint32_t)chunk->size,
                                 .pending = true,
                                 .stamp_ms = context->stamp_ms,
                                 .name = command->u.refs.name,
                                 .coded_index = coded ? context->index : 0};
        TRY(ref_put(context, &key, &ref));
    } else if (!coded && ref.coded_index > 0) {
        ref.coded_index = 0;
        TRY(ref_put(context, &key, &ref));
    }
    if (ref.coded_index > 0) {
        TRY(report_coded(context, &chunk->digest, &ref, result));
    } else {
        TRY(mark_remove(context, &chunk->digest, true));
    }
    return apply_add_effect(context, EFFECT_REF_ADDED, &chunk->digest, &command->u.refs.version);
}

static int refs_add(struct apply_context *context, const struct command *command, struct command_result *result) {
    CHECK(command->kind == COMMAND_REF_ADD);
    CHECK(result->status == 0);

    result->wall_ms = context->wall_ms;
    for (uint32_t i = 0; i < command->u.refs.chunk_count; i++) {
        TRY(ref_add(context, command, &command->u.refs.chunks[i], result));
    }
    return 0;
}

static int ref_del(struct apply_context *context, const struct command *command, const struct digest *digest) {
    struct row_key key;
    struct slice found;
    row_key_ref(digest, &command->u.refs.version, &key);
    TRY(apply_del_row(context, TABLE_REFS, &key));
    row_key_digest(digest, &key);
    int rc = txn_seek(context->txn, TABLE_REFS, row_key_slice(&key), &found, NULL);
    TRY(ignore_not_found(rc));
    const bool is_referenced = rc == 0 && slice_starts(found, row_key_slice(&key));
    if (is_referenced) {
        return apply_add_effect(context, EFFECT_REF_CHANGED, digest, NULL);
    }
    TRY(mark_remove(context, digest, false));
    return apply_add_effect(context, EFFECT_CHUNK_DROPPED, digest, NULL);
}

static int refs_del(struct apply_context *context, const struct command *command, struct command_result *result) {
    CHECK(command->kind == COMMAND_REF_DEL);
    CHECK(result->status == 0);

    for (uint32_t i = 0; i < command->u.refs.chunk_count; i++) {
        TRY(ref_del(context, command, &command->u.refs.chunks[i].digest));
    }
    return 0;
}

static int refs_keep(struct apply_context *context, const struct command *command, struct command_result *result) {
    for (uint32_t i = 0; i < command->u.refs.chunk_count; i++) {
        const struct digest *digest = &command->u.refs.chunks[i].digest;
        const int rc = losses_keep_ref(context->txn, context->arc, digest, &command->u.refs.version);
        TRY(apply_ignore_corruption(context, ignore_not_found(rc)));
        if (rc == 0) {
            result->was_kept = true;
            TRY(apply_add_effect(context, EFFECT_REF_CHANGED, digest, &VERSION_KEPT));
        }
    }
    return 0;
}

static int ref_confirm(struct apply_context *context, const struct command *command, const struct digest *digest) {
    struct row_key key;
    struct ref_value ref;
    row_key_ref(digest, &command->u.refs.version, &key);
    int rc = ref_get(context, &key, &ref);
    if (rc == ERR_NOT_FOUND) {
        return 0; /* Already deleted: a version may be replaced before its confirmation arrives. */
    }
    if (rc != 0) {
        return rc;
    }
    if (!ref.pending) {
        return 0;
    }
    ref.pending = false;
    return ref_put(context, &key, &ref);
}

static int refs_confirm(struct apply_context *context, const struct command *command, struct command_result *result) {
    CHECK(command->kind == COMMAND_REF_CONFIRM);
    CHECK(result->status == 0);

    for (uint32_t i = 0; i < command->u.refs.chunk_count; i++) {
        TRY(ref_confirm(context, command, &command->u.refs.chunks[i].digest));
    }
    return 0;
}

static int ref_class(struct apply_context *context, const struct command *command, const struct digest *digest) {
    struct row_key key;
    struct ref_value ref;
    row_key_ref(digest, &command->u.refs.version, &key);
    int rc = ref_get(context, &key, &ref);
    if (rc != 0 || (ref.coded_index > 0) == command->u.refs.coded) {
        return ignore_not_found(rc);
    }
    ref.coded_index = command->u.refs.coded ? context->index : 0;
    TRY(ref_put(context, &key, &ref));
    TRY(apply_add_effect(context, EFFECT_REF_CHANGED, digest, &command->u.refs.version));
    if (command->u.refs.coded) {
        return 0;
    }
    return mark_remove(context, digest, true);
}

static int refs_class(struct apply_context *context, const struct command *command, struct command_result *result) {
    CHECK(command->kind == COMMAND_REF_CLASS);
    CHECK(result->status == 0);

    for (uint32_t i = 0; i < command->u.refs.chunk_count; i++) {
        TRY(ref_class(context, command, &command->u.refs.chunks[i].digest));
    }
    return 0;
}

/* ---- encodings and command rows ---- */

static void put_refs(const struct command *command, struct buf *out) {
    fields_put_version(out, &command->u.refs.version);
    fields_put_chunks(out, command->u.refs.chunks, command->u.refs.chunk_count);
    if (command->kind == COMMAND_REF_ADD) {
        fields_put_name(out, &command->u.refs.name);
    }
}

static void get_refs(struct cbor_reader *reader, struct chunk_ref *space, struct command *out) {
    fields_get_version(reader, &out->u.refs.version);
    cbor_require(reader, !version_is_zero(&out->u.refs.version));
    out->u.refs.chunk_count = fields_get_chunks(reader, FIELDS_ANY_SIZE, space);
    cbor_require(reader, out->u.refs.chunk_count > 0);
    for (uint32_t i = 0; i < out->u.refs.chunk_count; i++) {
        cbor_require(reader, space[i].size <= CHUNK_PLAIN_MAX);
    }
    out->u.refs.chunks = space;
    if (out->kind == COMMAND_REF_ADD) {
        fields_get_any_name(reader, &out->u.refs.name);
    }
}

static const struct command_optional coded_later_fields[] = {{F_BOOL(struct command, u.refs.coded), NULL},
                                                             COMMAND_LATER_END};

static bool refs_belong(const struct machine_arc *arc, const struct command *command) {
    for (uint32_t i = 0; i < command->u.refs.chunk_count; i++) {
        if (!machine_arc_holds(arc, ring_position(&command->u.refs.chunks[i].digest))) {
            return false;
        }
    }
    return true;
}

/* A rescue restores references without sizes if the disks are full, because it frees no space before that (I21). */
static bool announces_bytes(const struct command *command) {
    return command->u.refs.chunks[0].size > 0;
}

const struct command_row command_ref_add = {.items = 2 + FIELDS_NAME,
                                            .later = coded_later_fields,
                                            .put = put_refs,
                                            .get = get_refs,
                                            .belongs = refs_belong,
                                            .apply = refs_add,
                                            .adds_bytes = announces_bytes,
                                            .traits = COMMAND_KEEPS_PRECEDENTS};
const struct command_row command_ref_del = {.items = 2,
                                            .put = put_refs,
                                            .get = get_refs,
                                            .belongs = refs_belong,
                                            .apply = refs_del,
                                            .traits = COMMAND_KEEPS_PRECEDENTS};
const struct command_row command_ref_keep = {
    .items = 2, .put = put_refs, .get = get_refs, .belongs = refs_belong, .apply = refs_keep};
const struct command_row command_ref_confirm = {.items = 2,
                                                .put = put_refs,
                                                .get = get_refs,
                                                .belongs = refs_belong,
                                                .apply = refs_confirm,
                                                .traits = COMMAND_KEEPS_PRECEDENTS};
const struct command_row command_ref_class = {.items = 2,
                                              .later = coded_later_fields,
                                              .put = put_refs,
                                              .get = get_refs,
                                              .belongs = refs_belong,
                                              .apply = refs_class,
                                              .traits = COMMAND_KEEPS_PRECEDENTS};
