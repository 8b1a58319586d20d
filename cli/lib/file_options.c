/* Converts between the file options and descriptions of shoal.h and the protocol's messages. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/wire/name.h"

#define LOCK_SPACES "lock/"

_Static_assert(SHOAL_NAME_MAX == NAME_TEXT_MAX && SHOAL_BUCKET_MAX == NAME_BUCKET_MAX &&
                   SHOAL_FILE_KEY_MAX == NAME_KEY_MAX && SHOAL_ATTRIBUTES_MAX == ATTRIBUTES_USER_MAX &&
                   SHOAL_VERSIONS_MAX == BUCKET_VERSIONS_MAX && SHOAL_FENCE_NONE == FENCE_NONE,
               "the public limits are those of the protocol");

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

static const char *apply_attributes(const struct shoal_change_options *o, struct attributes *out, struct buf *space) {
    const struct shoal_attributes *a = &o->attributes;
    struct cbor_reader r;
    size_t size;
    *out = (struct attributes){a->mode, a->mtime_ns, a->user, a->user ? a->user_size : 0};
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
    bool stores = kind == CLIENT_PUT || kind == CLIENT_COMPOSE, removes = kind == CLIENT_RM;
    bool has_attributes = o->attributes.mode || o->attributes.mtime_ns || o->attributes.user_size || o->meta_count;
    int selections = o->purge + is_set(&o->version);
    return !(o->if_absent && (removes || is_set(&o->if_version))) && (stores || removes || !is_set(&o->if_version)) &&
           (o->fence_token == 0 || (kind != CLIENT_COMPOSE && kind != CLIENT_RESTORE)) && (stores || !has_attributes) &&
           (removes || !o->purge) && (removes || kind == CLIENT_RESTORE || !is_set(&o->version)) && selections <= 1 &&
           !(is_set(&o->version) && is_set(&o->if_version));
}

const char *lib_apply_change_options(const struct shoal_change_options *o, struct client_message *m,
                                     struct buf *space) {
    uint8_t condition = o->if_absent ? CLIENT_ABSENT : is_set(&o->if_version) ? CLIENT_MATCH : CLIENT_ANY;
    if (!supports(o, m->kind)) {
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
    m->u.put.condition = condition;
    m->u.put.removal = o->purge ? CLIENT_RM_NOW : is_set(&o->version) ? CLIENT_RM_VERSION : CLIENT_RM_KEPT;
    memcpy(m->u.put.match, is_set(&o->version) ? o->version.bytes : o->if_version.bytes, sizeof(m->u.put.match));
    const char *reason = apply_fence(o, &m->u.put.fence);
    return reason ? reason : apply_attributes(o, &m->u.put.attributes, space);
}

/* ---- descriptions ----------------------------------------------------------------------------------------------- */

struct shoal_attributes lib_attributes(const struct attributes *a) {
    return (struct shoal_attributes){a->mode, a->changed_ns, a->user, a->user_size};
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
