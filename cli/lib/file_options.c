/* Converts between the file options and descriptions of shoal.h and the protocol's messages. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/files/content.h"
#include "cli/lib/files_internal.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/wire/name.h"

#define LOCK_SPACES "lock/"

#define SAME_LIMIT(public, own) _Static_assert((public) == (own), "the public limits are those of the protocol")
SAME_LIMIT(SHOAL_NAME_MAX, NAME_TEXT_MAX);
SAME_LIMIT(SHOAL_BUCKET_MAX, NAME_BUCKET_MAX);
SAME_LIMIT(SHOAL_FILE_KEY_MAX, NAME_KEY_MAX);
SAME_LIMIT(SHOAL_ATTRIBUTES_MAX, ATTRIBUTES_USER_MAX);
SAME_LIMIT(SHOAL_VERSIONS_MAX, BUCKET_VERSIONS_MAX);
SAME_LIMIT(SHOAL_FENCE_NONE, FENCE_NONE);
SAME_LIMIT(SHOAL_PARTS_MAX, UPLOAD_PARTS_MAX);
SAME_LIMIT(SHOAL_TO_END, PIECE_TO_END);
SAME_LIMIT(SHOAL_PIECES_MAX, PIECES_MAX);
SAME_LIMIT(SHOAL_SUMMARY_MAX, SYSTEM_SUMMARY_MAX);
SAME_LIMIT(SHOAL_DETAILS_MAX, SYSTEM_DETAILS_MAX);
SAME_LIMIT((int)SHOAL_RETENTION_COMPLIANCE, RETENTION_COMPLIANCE);

int shoal_check_name(const char *name, size_t size, char out[SHOAL_NAME_MAX + 1]) {
    struct name parsed;
    if (!name) {
        return ERR_INVALID;
    }
    TRY(name_parse(name, size, &parsed));
    if (out) {
        (void)name_text(&parsed, out);
    }
    return 0;
}

int shoal_compare_names(const char *a, const char *b) {
    return client_name_order(client_text_of(a), client_text_of(b));
}

/* ---- options ---------------------------------------------------------------------------------------------------- */

static bool is_set(const struct shoal_version *version) {
    return memcmp(version, &(const struct shoal_version){0}, sizeof(*version)) != 0;
}

bool lib_version_is_set(const struct shoal_version *version) {
    return version && is_set(version);
}

static bool stores_file(enum client_kind kind) {
    return kind == CLIENT_PUT || kind == CLIENT_COMPOSE || kind == CLIENT_COMPOSE_PIECES || kind == CLIENT_UPLOAD_BEGIN;
}

static const char *apply_fence(const struct shoal_change_options *options, struct fence *out) {
    char space[SPACE_NAME_MAX + 1];
    out->token = options->fence_token;
    if (options->fence_lock && options->fence_token == 0) {
        return "a fence needs the lock's token";
    }
    if (options->fence_token == 0 || options->fence_token == FENCE_NONE) {
        return NULL;
    }

    int size = -1;
    if (options->fence_lock) {
        size = snprintf(space, sizeof(space), LOCK_SPACES "%s", options->fence_lock);
    }
    if (size < 0 || (size_t)size >= sizeof(space)) {
        return "a fence needs the name of a lock";
    }
    space_id_of((struct space_text){space, (size_t)size}, &out->lock);
    return NULL;
}

static struct attributes attributes_of(const struct shoal_attributes *attributes) {
    return (struct attributes){.mode = attributes->mode,
                               .changed_ns = attributes->mtime_ns,
                               .user = attributes->user,
                               .user_size = attributes->user ? attributes->user_size : 0};
}

const char *lib_apply_system(const struct shoal_system *system, const struct shoal_object_lock *lock,
                             struct system_part *out) {
    *out = (struct system_part){.summary = system->summary,
                                .summary_size = system->summary ? system->summary_size : 0,
                                .details = system->details,
                                .details_size = system->details ? system->details_size : 0};
    if (out->summary_size > SYSTEM_SUMMARY_MAX || out->details_size > SYSTEM_DETAILS_MAX) {
        return "the system part is too large: the limits are 512 bytes for the summary and 15872 for the details";
    }
    if (!lock) {
        return NULL;
    }

    const bool is_unknown = lock->retention < 0 || lock->retention > RETENTION_COMPLIANCE;
    const bool is_incomplete = (lock->retention == RETENTION_NONE) != (lock->until_ms == 0);
    if (is_unknown || is_incomplete) {
        return "a retention needs both a mode and a date";
    }
    out->lock = (struct object_lock){(uint8_t)lock->retention, lock->until_ms, lock->legal_hold};
    return NULL;
}

static const char *apply_attributes(const struct shoal_change_options *options, struct attributes *out,
                                    struct buf *space) {
    const struct shoal_attributes *attributes = &options->attributes;
    struct cbor_reader reader;
    size_t size;
    *out = attributes_of(attributes);
    if (options->meta_count == 0) {
        if (out->user_size > ATTRIBUTES_USER_MAX) {
            return "the attributes take more than 2048 bytes";
        }
        return NULL;
    }

    cbor_put_array(space, 2 * (uint64_t)options->meta_count);
    for (size_t i = 0; i < options->meta_count && !space->error; i++) {
        if (!options->meta || !options->meta[i].key || !options->meta[i].value) {
            return "a metadata key or value is NULL";
        }
        cbor_put_text(space, options->meta[i].key, strlen(options->meta[i].key));
        cbor_put_text(space, options->meta[i].value, strlen(options->meta[i].value));
    }
    if (space->error) {
        return "the metadata takes more than 2048 bytes";
    }

    /* The decoder checks that each text is UTF-8. */
    cbor_reader_init(&reader, space->bytes, space->size);
    for (uint64_t left = cbor_get_array(&reader, ATTRIBUTES_USER_MAX); left > 0; left--) {
        (void)cbor_get_text(&reader, ATTRIBUTES_USER_MAX, &size);
    }
    out->user = space->bytes;
    out->user_size = space->size;
    return reader.error ? "the metadata is not UTF-8" : NULL;
}

/* An option that a request cannot carry is refused, because ignoring a condition or a fence would be unsafe. */
static bool supports(const struct shoal_change_options *options, enum client_kind kind) {
    bool stores = stores_file(kind);
    bool removes = kind == CLIENT_RM;
    bool has_attributes = options->attributes.mode || options->attributes.mtime_ns || options->attributes.user_size ||
                          options->meta_count;
    const bool has_version = is_set(&options->version);

    const bool has_condition = is_set(&options->if_version);
    if (options->if_absent && (removes || has_condition)) {
        return false;
    }
    if (has_condition && !stores && !removes) {
        return false;
    }
    if (options->fence_token != 0 && (kind == CLIENT_COMPOSE || kind == CLIENT_RESTORE)) {
        return false;
    }
    if (has_attributes && !stores) {
        return false;
    }
    if (options->purge && !removes) {
        return false;
    }
    if (has_version && !removes && kind != CLIENT_RESTORE) {
        return false;
    }
    return options->as_object || !(has_version && has_condition);
}

static bool supports_object_options(const struct shoal_change_options *options, enum client_kind kind) {
    bool stores = stores_file(kind);
    bool removes = kind == CLIENT_RM;
    bool has_system = options->system.summary_size || options->system.details_size || options->lock.retention ||
                      options->lock.legal_hold;

    if (options->as_object && !stores && !removes) {
        return false;
    }
    if (has_system && !stores) {
        return false;
    }
    if (options->bypass_governance) {
        return removes && (options->as_object || options->purge || !is_set(&options->version));
    }
    return true;
}

/* A completion has its upload in `message` already. */
static bool supports_upload_options(const struct shoal_change_options *options, const struct client_message *message) {
    bool is_plain = !options->if_absent && !is_set(&options->if_version) && options->fence_token == 0;
    if (!is_set(&options->upload) && options->part == 0) {
        return is_plain || message->kind != CLIENT_UPLOAD_BEGIN;
    }
    const bool composes_part = message->kind == CLIENT_COMPOSE_PIECES && !upload_ref_is_set(&message->u.put.upload);
    return (message->kind == CLIENT_PUT || composes_part) && is_plain;
}

const char *lib_apply_change_options(const struct shoal_change_options *options, struct client_message *message,
                                     struct buf *space) {
    uint8_t condition = CLIENT_ANY;
    if (options->if_absent) {
        condition = CLIENT_ABSENT;
    } else if (is_set(&options->if_version)) {
        condition = CLIENT_MATCH;
    }
    if (!supports(options, message->kind) || !supports_object_options(options, message->kind) ||
        !supports_upload_options(options, message)) {
        return "an option does not apply to this operation, or conflicts with another";
    }
    if (message->kind == CLIENT_RESTORE) {
        memcpy(message->u.get.version, options->version.bytes, sizeof(message->u.get.version));
        message->u.get.if_gone = options->if_absent;
        return NULL;
    }
    if (message->kind == CLIENT_COPY) {
        message->u.copy.condition = condition;
        return apply_fence(options, &message->u.copy.fence);
    }

    if (is_set(&options->upload) || options->part > 0) {
        if (!is_set(&options->upload) || options->part == 0 || options->part > SHOAL_PARTS_MAX) {
            return "a part needs the id of an upload, and a number from 1 to 10000";
        }
        memcpy(message->u.put.upload.id, options->upload.bytes, sizeof(message->u.put.upload.id));
        message->u.put.upload.part = options->part;
    }

    message->u.put.condition = condition;
    bool forgets = is_set(&options->version) && !options->as_object && !options->purge;
    if (forgets) {
        message->u.put.removal = CLIENT_RM_VERSION;
        memcpy(message->u.put.match, options->version.bytes, sizeof(message->u.put.match));
    } else {
        message->u.put.removal = options->purge ? CLIENT_RM_NOW : CLIENT_RM_KEPT;
        memcpy(message->u.put.match, options->if_version.bytes, sizeof(message->u.put.match));
        memcpy(message->u.put.version, options->version.bytes, sizeof(message->u.put.version));
    }

    message->u.put.as_object = options->as_object;
    message->u.put.bypass_governance = options->bypass_governance;
    const char *reason = apply_fence(options, &message->u.put.fence);
    if (reason) {
        return reason;
    }
    reason = apply_attributes(options, &message->u.put.attributes, space);
    if (reason) {
        return reason;
    }
    return lib_apply_system(&options->system, &options->lock, &message->u.put.attributes.system);
}

const char *lib_apply_update_options(const struct shoal_update_options *options, struct client_message *message) {
    struct attributes_update *update = &message->u.update.change;
    memcpy(message->u.update.version, options->version.bytes, sizeof(message->u.update.version));
    message->u.update.as_object = options->as_object;
    *update = (struct attributes_update){.if_revision = options->if_revision,
                                         .bypass_governance = options->bypass_governance};
    if (options->attributes) {
        update->parts |= UPDATE_ATTRIBUTES;
        update->to = attributes_of(options->attributes);
    }
    if (options->system) {
        update->parts |= UPDATE_SYSTEM;
    }
    if (options->retention) {
        update->parts |= UPDATE_RETENTION;
    }
    if (options->legal_hold) {
        update->parts |= UPDATE_LEGAL_HOLD;
    }
    if (update->parts == 0) {
        return "the update changes nothing";
    }
    if (update->to.user_size > ATTRIBUTES_USER_MAX) {
        return "the attributes take more than 2048 bytes";
    }

    const char *reason = lib_apply_system(options->system ? options->system : &(const struct shoal_system){0},
                                          options->retention, &update->to.system);
    update->to.system.lock.legal_hold = options->legal_hold && *options->legal_hold;
    update->to.system.revision = options->revision;
    return reason;
}

/* ---- descriptions ----------------------------------------------------------------------------------------------- */

struct shoal_attributes lib_attributes(const struct attributes *attributes) {
    return (struct shoal_attributes){attributes->mode, attributes->changed_ns, attributes->user, attributes->user_size};
}

void lib_describe_system(struct client_op *op, struct shoal_file *file, const struct system_part *system) {
    const struct client_content content = client_content_of(op->client, file->size, system);
    file->raw_size = file->size;
    file->size = content.size;
    file->is_sealed = client_file_is_sealed(op);
    file->has_sse = content.has_sse;
    file->has_customer_key = content.has_customer_key;
    file->system = (struct shoal_system){system->summary, system->summary_size, system->details, system->details_size};
    file->lock = (struct shoal_object_lock){system->lock.retention, system->lock.until_ms, system->lock.legal_hold};
    _Static_assert(SHOAL_RETURN_STEP == SYSTEM_RETURN_STEP, "the revision is passed on unchanged");
    file->revision = system->revision;
    file->is_versioned = (system->flags & SYSTEM_VERSIONED) != 0;
    file->is_marker = (system->flags & SYSTEM_MARKER) != 0;
}

/* Copies the name and the metadata pairs into the operation's scratch buffer. `user_size` bytes suffice for the texts,
 * because each terminator replaces a CBOR head. Nodes do not validate the pairs, so the list ends at a malformed
 * one. */
int lib_describe_file(struct shoal_op *op, struct shoal_file *file, struct client_text name) {
    struct cbor_reader reader;
    size_t user_size = file->attributes.user_size;
    size_t key_size = 0;
    size_t value_size = 0;
    cbor_reader_init(&reader, file->attributes.user, user_size);
    size_t count = 0;
    if (user_size > 0) {
        count = (size_t)cbor_get_array(&reader, user_size) / 2;
    }
    if (lib_scratch_reset(op, count * sizeof(struct shoal_meta) + user_size + name.size + 2) != 0) {
        return ERR_NOMEM;
    }

    struct shoal_meta *meta = NULL;
    if (count > 0) {
        meta = (void *)buf_extend(&op->scratch, count * sizeof(*meta));
    }
    file->name = lib_scratch_text(op, name.bytes, name.size);

    const char *slash = strchr(file->name, '/');
    file->key = slash ? slash + 1 : file->name;
    file->meta = meta;
    for (file->meta_count = 0; file->meta_count < count; file->meta_count++) {
        const char *key = cbor_get_text(&reader, user_size, &key_size);
        const char *value = cbor_get_text(&reader, user_size, &value_size);
        if (reader.error) {
            break;
        }
        meta[file->meta_count].key = lib_scratch_text(op, key, key_size);
        meta[file->meta_count].value = lib_scratch_text(op, value, value_size);
    }
    return 0;
}
