/* Presents an inode as a file with a version, a digest and attributes, and stores those of a put.
 *
 * The inode has the last word on permissions, owner and time, since a mount may change them. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"

#define DESCRIPTION_NAME "shoal.object"
#define NS_PER_MS 1000000
#define SET_IDS 06000u

/* How clients record an owner in attributes (cli/tree/metadata.h). */
#define MODE_BITS 0xffffu
#define MODE_HAS_RECORD (1u << 17)
#define MODE_HAS_OWNER (1u << 18)
#define MODE_NO_XATTRS (1u << 21)
#define RECORD_ITEMS 5
#define RECORD_LINK_ID_SIZE 16

/* ---- descriptions ---- */

static const struct field description_fields[] = {
    F_RANGE(struct fs_description, standing, 0, FS_UNNAMED), F_UINT(struct fs_description, stored_ms),
    F_FIXED(struct fs_description, digest), F_STRUCT(struct fs_description, attributes, attributes_schema),
    F_STRUCT(struct fs_description, attributes.system, system_schema)};
static const struct schema description_schema = {SCHEMA(struct fs_description, description_fields)};

static int description_row(const struct fs_tree *x, const struct fs_inode *inode, struct row_key *ret_key,
                           struct slice *ret_value) {
    fs_key_of(x, FS_TAG_XATTR, inode->number, ret_key);
    fs_key_add(ret_key, DESCRIPTION_NAME, strlen(DESCRIPTION_NAME));
    return inode->xattr_bytes > 0 ? fs_row_get(x, ret_key, ret_value) : ERR_NOT_FOUND;
}

/* A client can set the attribute to anything, so a malformed one counts as absent. */
int fs_description_get(const struct fs_tree *x, const struct fs_inode *inode, struct fs_description *out) {
    struct row_key key;
    struct slice value;
    int rc = description_row(x, inode, &key, &value);
    const bool exists = rc == 0 && schema_decode(&description_schema, value.bytes, value.size, out) == 0;
    *out = exists ? *out : (struct fs_description){0};
    out->exists = exists;
    return rc == ERR_NOT_FOUND || (x->a && apply_tolerates_corruption(x->a, rc)) ? 0 : rc;
}

static uint32_t description_cost(size_t size) {
    return (uint32_t)(FS_XATTR_OVERHEAD + strlen(DESCRIPTION_NAME) + size);
}

int fs_description_clear(struct fs_tree *x, struct fs_inode *inode) {
    struct row_key key;
    struct slice value = {0};
    int rc = description_row(x, inode, &key, &value);
    if (rc != 0 && !apply_tolerates_corruption(x->a, rc)) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    const uint32_t cost = description_cost(rc == 0 ? value.size : 0);
    inode->xattr_bytes -= cost < inode->xattr_bytes ? cost : inode->xattr_bytes;
    return fs_row_delete(x, &key);
}

int fs_description_set(struct fs_tree *x, struct fs_inode *inode, const struct fs_description *d) {
    struct row_key key;
    struct buf value; /* `d` may point into the row that is replaced. */
    buf_init(&value, FS_XATTR_VALUE_MAX);
    schema_encode(&description_schema, d, &value);
    fs_key_of(x, FS_TAG_XATTR, inode->number, &key);
    fs_key_add(&key, DESCRIPTION_NAME, strlen(DESCRIPTION_NAME));
    int rc = value.error ? value.error : fs_description_clear(x, inode);
    if (rc == 0) {
        inode->xattr_bytes += description_cost(value.size);
        buf_append(fs_row_begin(x), value.bytes, value.size);
        rc = apply_put_row(x->a, TABLE_FS, &key);
    }
    buf_release(&value);
    return rc;
}

int fs_description_adopt(struct fs_tree *x, struct fs_inode *directory) {
    struct fs_description d;
    int rc = fs_description_get(x, directory, &d);
    const bool is_named = rc != 0 || d.standing == FS_NAMED;
    d.standing = FS_NAMED;
    return is_named ? rc : fs_description_set(x, directory, &d);
}

/* ---- encryption ---- */

static int form_get(const struct fs_tree *x, const struct fs_inode *inode, enum bucket_form *ret_form) {
    struct fs_description d;
    TRY(fs_description_get(x, inode, &d));
    *ret_form = bucket_file_of(&d.attributes.system, inode->size).form;
    return 0;
}

int fs_check_replacement(struct fs_tree *x, const struct fs_inode *replaced, enum bucket_form form,
                         enum fs_refusal refusal) {
    enum bucket_form before;
    if (fs_is_directory(replaced)) {
        return 0;
    }
    TRY(form_get(x, replaced, &before));
    if (bucket_kind_replace_refusal(&x->partition.value.kind, before, form) != 0) {
        return fs_refuse(x, refusal);
    }
    return 0;
}

int fs_check_replacement_by(struct fs_tree *x, const struct fs_inode *replaced, const struct fs_inode *by,
                            enum fs_refusal refusal) {
    enum bucket_form form;
    TRY(form_get(x, by, &form));
    return fs_check_replacement(x, replaced, form, refusal);
}

/* ---- attributes ---- */

/* `user` of the attributes, cut around the owner. */
struct owner_record {
    struct space_bytes pairs, rest;
    uint64_t items;
    uint32_t uid, gid;
};

static bool owner_read(const struct attributes *a, struct owner_record *out) {
    struct cbor_reader r;
    size_t size = 0;
    *out = (struct owner_record){.pairs = {a->user, a->user_size}, .items = RECORD_ITEMS};
    if (!(a->mode & MODE_HAS_OWNER) || !(a->mode & MODE_HAS_RECORD) || a->user_size == 0) {
        return (a->mode & (MODE_HAS_OWNER | MODE_HAS_RECORD)) == MODE_HAS_OWNER;
    }
    cbor_reader_init(&r, a->user, a->user_size);
    for (uint64_t texts = cbor_get_array(&r, ATTRIBUTES_USER_MAX); texts > 0; texts--) {
        (void)cbor_get_text(&r, ATTRIBUTES_USER_MAX, &size);
    }
    out->pairs.size = r.offset;
    out->items = cbor_get_array(&r, ATTRIBUTES_USER_MAX);
    out->uid = (uint32_t)cbor_get_uint(&r, UINT32_MAX - 1);
    out->gid = (uint32_t)cbor_get_uint(&r, UINT32_MAX - 1);
    out->rest = (struct space_bytes){a->user + r.offset, a->user_size - r.offset};
    return r.error == 0 && out->items >= RECORD_ITEMS;
}

static void owner_write(const struct owner_record *o, const struct fs_inode *inode, struct buf *out) {
    static const uint8_t no_link[RECORD_LINK_ID_SIZE];
    if (o->pairs.size > 0) {
        buf_append(out, o->pairs.bytes, o->pairs.size);
    } else {
        cbor_put_array(out, 0);
    }
    cbor_put_array(out, o->items);
    cbor_put_uint(out, inode->uid);
    cbor_put_uint(out, inode->gid);
    if (o->rest.size > 0) {
        buf_append(out, o->rest.bytes, o->rest.size);
        return;
    }
    cbor_put_uint(out, 0);
    cbor_put_bytes(out, no_link, sizeof(no_link));
    cbor_put_bytes(out, no_link, 0);
}

bool fs_attributes_owner(const struct attributes *a, struct fs_inode *out) {
    struct owner_record o;
    const bool is_known = owner_read(a, &o);
    out->uid = is_known ? o.uid : out->uid;
    out->gid = is_known ? o.gid : out->gid;
    return is_known;
}

/* Without its owner, a set-ID program would run with the rights of the directory's owner. */
void fs_attributes_apply(const struct attributes *a, struct fs_inode *inode) {
    const uint32_t withheld = fs_attributes_owner(a, inode) || fs_is_directory(inode) ? 0 : SET_IDS;
    if (a->mode & MODE_BITS) {
        inode->mode = (inode->mode & FS_TYPE) | (a->mode & FS_PERMISSIONS & ~withheld);
    }
    if ((a->mode & MODE_BITS) || a->changed_ns != 0) {
        inode->modified_ns = (int64_t)a->changed_ns;
    }
}

/* A directory keeps the time of its put, which the puts of its files would otherwise replace. */
void fs_attributes_of(struct fs_tree *x, const struct fs_inode *inode, const struct fs_description *d,
                      struct attributes *out) {
    struct owner_record o;
    *out = d->exists ? d->attributes : (struct attributes){.mode = MODE_HAS_OWNER | MODE_NO_XATTRS};
    const bool had_mode = out->mode & MODE_BITS;
    if (d->exists && !had_mode && (inode->mode == FS_DEFAULT_FILE || inode->mode == FS_DEFAULT_DIRECTORY)) {
        return;
    }
    out->mode = (out->mode & ~MODE_BITS) | inode->mode;
    out->changed_ns = had_mode && fs_is_directory(inode) ? out->changed_ns : (uint64_t)inode->modified_ns;
    if (!owner_read(out, &o) || (o.uid == inode->uid && o.gid == inode->gid)) {
        return;
    }
    buf_clear(&x->patches);
    owner_write(&o, inode, &x->patches);
    if (x->patches.error || x->patches.size > ATTRIBUTES_USER_MAX) {
        out->mode &= ~MODE_HAS_OWNER;
        return;
    }
    out->mode |= MODE_HAS_RECORD;
    out->user = x->patches.bytes;
    out->user_size = x->patches.size;
}

/* ---- objects ---- */

/* It is a digest, because clients tell versions apart by their first bytes. */
struct fs_version fs_version_of(const struct fs_inode *inode) {
    uint8_t numbers[2 * sizeof(uint64_t)];
    struct digest d;
    struct fs_version v;
    put_u64(numbers, inode->number);
    put_u64(numbers + sizeof(uint64_t), fs_is_directory(inode) ? 0 : inode->content);
    digest_of(numbers, sizeof(numbers), &d);
    memcpy(v.bytes, d.bytes, sizeof(v.bytes));
    return v;
}

bool fs_version_is(const struct fs_version *v, const struct fs_inode *inode) {
    const struct fs_version own = fs_version_of(inode);
    return memcmp(v, &own, sizeof(own)) == 0;
}

bool fs_version_is_blank(const struct fs_version *v) {
    const uint64_t first = get_u64(v->bytes);
    return first == get_u64(v->bytes + sizeof(first)) && (first == 0 || first == UINT64_MAX);
}

/* `sync` compares symbolic links by their digests. */
static int find_digest(struct fs_tree *x, const struct fs_inode *inode, struct fs_object *o) {
    const struct digest_part parts[] = {
        {"shoal fs version", 16}, {&o->version, sizeof(o->version)}, {x->name->bucket, x->name->bucket_size}};
    struct fs_block b = {0};
    struct fs_patch target = {0};
    int rc = (inode->mode & FS_TYPE) == FS_SYMLINK ? fs_block_get(x, inode->number, 0, &b) : 0;
    (void)fs_patches_next(&b.patches, &target);
    o->is_composed = target.size != o->size;
    if (o->is_composed) {
        digest_of_parts(parts, sizeof(parts) / sizeof(parts[0]), &o->digest);
    } else {
        file_digest_inline(target.bytes, target.size, &o->digest);
    }
    return rc;
}

/* Without a put, the date is that of the last change of the inode. Its modification time may be set to anything, and a
 * lifecycle rule must not expire a file that has just arrived. */
int fs_object_add(struct fs_tree *x, const struct fs_inode *inode, struct fs_object o, bool is_whole) {
    const uint32_t type = inode->mode & FS_TYPE;
    const uint64_t changed_ms = inode->changed_ns > 0 ? (uint64_t)inode->changed_ns / NS_PER_MS : 0;
    struct fs_description d;
    int rc = fs_description_get(x, inode, &d);
    o.version = fs_version_of(inode);
    o.inode = is_whole ? inode->number : 0;
    o.content = is_whole ? inode->content : 0;
    o.size = fs_is_directory(inode) ? 0 : inode->size;
    o.modified_ms = d.exists ? d.stored_ms : changed_ms;
    o.digest = d.digest;
    o.is_special = type != FS_FILE && type != FS_DIRECTORY && type != FS_SYMLINK;
    rc = rc == 0 && digest_equal(&d.digest, &(const struct digest){0}) ? find_digest(x, inode, &o) : rc;
    fs_attributes_of(x, inode, &d, &o.attributes);
    o.attributes.user_size = is_whole ? o.attributes.user_size : 0;
    o.attributes.system.details_size = is_whole ? o.attributes.system.details_size : 0;
    o.attributes.system.flags = 0;
    o.attributes.system.lock = (struct object_lock){0};
    schema_encode(&fs_object_schema, &o, &x->data);
    x->response.number++;
    return rc;
}

int fs_description_copy(struct fs_tree *x, const struct fs_inode *inode, struct buf *space,
                        struct fs_description *out) {
    struct fs_object o;
    int rc = fs_description_get(x, inode, out);
    rc = rc ? rc : fs_object_add(x, inode, (struct fs_object){0}, true);
    buf_append(space, x->data.bytes, x->data.size);
    rc = rc ? rc : x->data.error ? x->data.error : space->error;
    buf_clear(&x->data);
    rc = rc ? rc : schema_decode(&fs_object_schema, space->bytes, space->size, &o);
    if (rc == 0) {
        out->stored_ms = o.modified_ms;
        out->attributes = o.attributes;
    }
    return rc;
}

int fs_is_empty(const struct fs_tree *x, const struct fs_inode *directory, bool *ret_empty) {
    struct row_key at;
    fs_key_of(x, FS_TAG_ENTRY, directory->number, &at);
    int rc = fs_row_seek(x, at.size, &at);
    *ret_empty = rc == ERR_NOT_FOUND;
    return *ret_empty ? 0 : rc;
}

int fs_is_key(const struct fs_tree *x, const struct fs_inode *inode, bool *ret_is) {
    struct fs_description d = {0};
    int rc = fs_is_directory(inode) ? fs_description_get(x, inode, &d) : 0;
    *ret_is = true;
    return rc == 0 && d.standing != FS_NAMED ? fs_is_empty(x, inode, ret_is) : rc;
}
