/* Converts between the file options and descriptions of shoal.h and the protocol's messages. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/content.h"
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
    int rc = name ? name_parse(name, size, &parsed) : ERR_INVALID;
    if (rc == 0 && out) {
        (void)name_text(&parsed, out);
    }
    return rc;
}

int shoal_compare_names(const char *a, const char *b) {
    return client_name_order(client_text_of(a), client_text_of(b));
}

/* ---- options ---------------------------------------------------------------------------------------------------- */

static bool is_set(const struct shoal_version *v) {
    return memcmp(v, &(const struct shoal_version){0}, sizeof(*v)) != 0;
}

bool lib_version_is_set(const struct shoal_version *v) {
    return v && is_set(v);
}

static bool stores_file(enum client_kind kind) {
    return kind == CLIENT_PUT || kind == CLIENT_COMPOSE || kind == CLIENT_COMPOSE_PIECES || kind == CLIENT_UPLOAD_BEGIN;
}

static const char *apply_fence(const struct shoal_change_options *o, struct fence *out) {
    char space[SPACE_NAME_MAX + 1];
    out->token = o->fence_token;
    if (o->fence_token == 0 || o->fence_token == FENCE_NONE) {
        return o->fence_lock && o->fence_token == 0 ? "a fence needs the lock's token" : NULL;
    }
    int size = o->fence_lock ? snprintf(space, sizeof(space), LOCK_SPACES "%s", o->fence_lock) : -1;
    if (size < 0 || (size_t)size >= sizeof(space)) {
        return "a fence needs the name of a lock";
    }
    space_id_of((struct space_text){space, (size_t)size}, &out->lock);
    return NULL;
}

static struct attributes attributes_of(const struct shoal_attributes *a) {
    return (struct attributes){
        .mode = a->mode, .changed_ns = a->mtime_ns, .user = a->user, .user_size = a->user ? a->user_size : 0};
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
    if (lock->retention < 0 || lock->retention > RETENTION_COMPLIANCE ||
        (lock->retention == RETENTION_NONE) != (lock->until_ms == 0)) {
        return "a retention needs both a mode and a date";
    }
    out->lock = (struct object_lock){(uint8_t)lock->retention, lock->until_ms, lock->legal_hold};
    return NULL;
}

static const char *apply_attributes(const struct shoal_change_options *o, struct attributes *out, struct buf *space) {
    const struct shoal_attributes *a = &o->attributes;
    struct cbor_reader r;
    size_t size;
    *out = attributes_of(a);
    if (o->meta_count == 0) {
        return out->user_size > ATTRIBUTES_USER_MAX ? "the attributes take more than 2048 bytes" : NULL;
    }
    cbor_put_array(space, 2 * (uint64_t)o->meta_count);
    for (size_t i = 0; i < o->meta_count && !space->error; i++) {
        if (!o->meta || !o->meta[i].key || !o->meta[i].value) {
            return "a metadata key or value is NULL";
        }
        cbor_put_text(space, o->meta[i].key, strlen(o->meta[i].key));
        cbor_put_text(space, o->meta[i].value, strlen(o->meta[i].value));
    }
    if (space->error) {
        return "the metadata takes more than 2048 bytes";
    }
    cbor_reader_init(&r, space->bytes, space->size);
    for (uint64_t left = cbor_get_array(&r, ATTRIBUTES_USER_MAX); left > 0; left--) {
        (void)cbor_get_text(&r, ATTRIBUTES_USER_MAX, &size);
    }
    out->user = space->bytes;
    out->user_size = space->size;
    return r.error ? "the metadata is not UTF-8" : NULL;
}

/* An option that a request cannot carry is refused, because ignoring a condition or a fence would be unsafe. */
static bool supports(const struct shoal_change_options *o, enum client_kind kind) {
    bool stores = stores_file(kind), removes = kind == CLIENT_RM;
    bool has_attributes = o->attributes.mode || o->attributes.mtime_ns || o->attributes.user_size || o->meta_count;
    return !(o->if_absent && (removes || is_set(&o->if_version))) && (stores || removes || !is_set(&o->if_version)) &&
           (o->fence_token == 0 || (kind != CLIENT_COMPOSE && kind != CLIENT_RESTORE)) && (stores || !has_attributes) &&
           (removes || !o->purge) && (removes || kind == CLIENT_RESTORE || !is_set(&o->version)) &&
           (o->as_object || !(is_set(&o->version) && is_set(&o->if_version)));
}

static bool supports_object_options(const struct shoal_change_options *o, enum client_kind kind) {
    bool stores = stores_file(kind), removes = kind == CLIENT_RM;
    bool has_system = o->system.summary_size || o->system.details_size || o->lock.retention || o->lock.legal_hold;
    return (stores || removes || !o->as_object) && (stores || !has_system) &&
           (!o->bypass_governance || (removes && (o->as_object || o->purge || !is_set(&o->version))));
}

/* A completion has its upload in `m` already. */
static bool supports_upload_options(const struct shoal_change_options *o, const struct client_message *m) {
    bool is_plain = !o->if_absent && !is_set(&o->if_version) && o->fence_token == 0;
    if (!is_set(&o->upload) && o->part == 0) {
        return is_plain || m->kind != CLIENT_UPLOAD_BEGIN;
    }
    return (m->kind == CLIENT_PUT || (m->kind == CLIENT_COMPOSE_PIECES && !upload_ref_is_set(&m->u.put.upload))) &&
           is_plain;
}

const char *lib_apply_change_options(const struct shoal_change_options *o, struct client_message *m,
                                     struct buf *space) {
    uint8_t condition = o->if_absent ? CLIENT_ABSENT : is_set(&o->if_version) ? CLIENT_MATCH : CLIENT_ANY;
    if (!supports(o, m->kind) || !supports_object_options(o, m->kind) || !supports_upload_options(o, m)) {
        return "an option does not apply to this operation, or conflicts with another";
    }
    if (m->kind == CLIENT_RESTORE) {
        memcpy(m->u.get.version, o->version.bytes, sizeof(m->u.get.version));
        m->u.get.if_gone = o->if_absent;
        return NULL;
    }
    if (m->kind == CLIENT_COPY) {
        m->u.copy.condition = condition;
        return apply_fence(o, &m->u.copy.fence);
    }
    if (is_set(&o->upload) || o->part > 0) {
        if (!is_set(&o->upload) || o->part == 0 || o->part > SHOAL_PARTS_MAX) {
            return "a part needs the id of an upload, and a number from 1 to 10000";
        }
        memcpy(m->u.put.upload.id, o->upload.bytes, sizeof(m->u.put.upload.id));
        m->u.put.upload.part = o->part;
    }
    m->u.put.condition = condition;
    bool forgets = is_set(&o->version) && !o->as_object && !o->purge;
    m->u.put.removal = o->purge ? CLIENT_RM_NOW : forgets ? CLIENT_RM_VERSION : CLIENT_RM_KEPT;
    memcpy(m->u.put.match, forgets ? o->version.bytes : o->if_version.bytes, sizeof(m->u.put.match));
    if (!forgets) {
        memcpy(m->u.put.version, o->version.bytes, sizeof(m->u.put.version));
    }
    m->u.put.as_object = o->as_object;
    m->u.put.bypass_governance = o->bypass_governance;
    const char *reason = apply_fence(o, &m->u.put.fence);
    reason = reason ? reason : apply_attributes(o, &m->u.put.attributes, space);
    return reason ? reason : lib_apply_system(&o->system, &o->lock, &m->u.put.attributes.system);
}

const char *lib_apply_update_options(const struct shoal_update_options *o, struct client_message *m) {
    struct attributes_update *u = &m->u.update.change;
    memcpy(m->u.update.version, o->version.bytes, sizeof(m->u.update.version));
    m->u.update.as_object = o->as_object;
    *u = (struct attributes_update){
        .parts = (uint8_t)((o->attributes ? UPDATE_ATTRIBUTES : 0) | (o->system ? UPDATE_SYSTEM : 0) |
                           (o->retention ? UPDATE_RETENTION : 0) | (o->legal_hold ? UPDATE_LEGAL_HOLD : 0)),
        .to = o->attributes ? attributes_of(o->attributes) : (struct attributes){0},
        .if_revision = o->if_revision,
        .bypass_governance = o->bypass_governance};
    if (u->parts == 0 || u->to.user_size > ATTRIBUTES_USER_MAX) {
        return u->parts == 0 ? "the update changes nothing" : "the attributes take more than 2048 bytes";
    }
    const char *reason =
        lib_apply_system(o->system ? o->system : &(const struct shoal_system){0}, o->retention, &u->to.system);
    u->to.system.lock.legal_hold = o->legal_hold && *o->legal_hold;
    u->to.system.revision = o->revision;
    return reason;
}

/* ---- descriptions ----------------------------------------------------------------------------------------------- */

struct shoal_attributes lib_attributes(const struct attributes *a) {
    return (struct shoal_attributes){a->mode, a->changed_ns, a->user, a->user_size};
}

void lib_describe_system(struct client_op *op, struct shoal_file *f, const struct system_part *system) {
    const struct client_content content = client_content_of(op->client, f->size, system);
    f->raw_size = f->size;
    f->size = content.size;
    f->is_sealed = client_file_is_sealed(op);
    f->has_sse = content.has_sse;
    f->has_customer_key = content.has_customer_key;
    f->system = (struct shoal_system){system->summary, system->summary_size, system->details, system->details_size};
    f->lock = (struct shoal_object_lock){system->lock.retention, system->lock.until_ms, system->lock.legal_hold};
    _Static_assert(SHOAL_RETURN_STEP == SYSTEM_RETURN_STEP, "the revision is passed on unchanged");
    f->revision = system->revision;
    f->is_versioned = (system->flags & SYSTEM_VERSIONED) != 0;
    f->is_marker = (system->flags & SYSTEM_MARKER) != 0;
}

/* A terminated text is no longer than its encoding. Nodes do not validate the pairs, so a malformed one ends them. */
int lib_describe_file(struct shoal_op *op, struct shoal_file *f, struct client_text name) {
    struct cbor_reader r;
    size_t user_size = f->attributes.user_size, key_size = 0, value_size = 0;
    cbor_reader_init(&r, f->attributes.user, user_size);
    size_t count = user_size > 0 ? (size_t)cbor_get_array(&r, user_size) / 2 : 0;
    if (lib_scratch_reset(op, count * sizeof(struct shoal_meta) + user_size + name.size + 2) != 0) {
        return ERR_NOMEM;
    }
    struct shoal_meta *meta = count > 0 ? (void *)buf_extend(&op->scratch, count * sizeof(*meta)) : NULL;
    f->name = lib_scratch_text(op, name.bytes, name.size);
    f->key = strchr(f->name, '/') ? strchr(f->name, '/') + 1 : f->name;
    f->meta = meta;
    for (f->meta_count = 0; f->meta_count < count; f->meta_count++) {
        const char *key = cbor_get_text(&r, user_size, &key_size), *value = cbor_get_text(&r, user_size, &value_size);
        if (r.error) {
            break;
        }
        meta[f->meta_count].key = lib_scratch_text(op, key, key_size);
        meta[f->meta_count].value = lib_scratch_text(op, value, value_size);
    }
    return 0;
}
