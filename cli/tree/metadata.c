/* Encodes a file's metadata in its stored attributes, and restricts it to what a restore may apply. */
#include "cli/tree/metadata.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "crypto/check.h"
#include "node/base/codec.h"
#include "node/base/posix_acl.h"
#include "node/system/libc.h"

#define MODE_BITS 0xffffu
#define RECORD_FIELDS 5
#define NS_PER_S 1000000000

void metadata_release(struct file_metadata *m) {
    free(m->xattrs);
    m->xattrs = NULL;
    m->xattrs_size = 0;
}

int metadata_encode(const struct file_metadata *m, const struct shoal_attributes *pairs, struct buf *space,
                    struct shoal_attributes *out) {
    bool has_owner = m->flags & METADATA_OWNER, is_linked = m->flags & METADATA_LINKED;
    *out = (struct shoal_attributes){
        .mode = m->mode | m->flags, .mtime_ns = m->mtime_ns, .user = pairs->user, .user_size = pairs->user_size};
    const bool has_other_owner = has_owner && (m->uid != 0 || m->gid != 0);

    /* The flag alone stands for root, so most of root's files need no record. */
    if (!has_other_owner && !is_linked && m->xattrs_size == 0) {
        return 0;
    }

    buf_clear(space);
    if (pairs->user_size > 0) {
        buf_append(space, pairs->user, pairs->user_size);
    } else {
        cbor_put_array(space, 0);
    }

    cbor_put_array(space, RECORD_FIELDS);
    cbor_put_uint(space, has_owner ? m->uid : 0);
    cbor_put_uint(space, has_owner ? m->gid : 0);
    cbor_put_uint(space, m->link_depth);
    cbor_put_bytes(space, m->link_id, sizeof(m->link_id));
    cbor_put_bytes(space, m->xattrs, m->xattrs_size);
    out->mode |= METADATA_RECORD;
    out->user = space->bytes;
    out->user_size = space->size;
    return space->error;
}

static void skip_pairs(const struct shoal_attributes *attributes, struct cbor_reader *out) {
    size_t size = 0;
    cbor_reader_init(out, attributes->user, attributes->user_size);
    for (uint64_t texts = cbor_get_array(out, SHOAL_ATTRIBUTES_MAX); texts > 0; texts--) {
        (void)cbor_get_text(out, SHOAL_ATTRIBUTES_MAX, &size);
    }
}

struct shoal_attributes metadata_pairs(const struct shoal_attributes *attributes) {
    struct cbor_reader reader;
    if (attributes->user_size == 0) {
        return (struct shoal_attributes){0};
    }
    skip_pairs(attributes, &reader);
    return (struct shoal_attributes){.user = attributes->user, .user_size = reader.error ? 0 : reader.offset};
}

static bool decode_record(const struct shoal_attributes *attributes, struct file_metadata *m) {
    struct cbor_reader reader;
    size_t size = 0;
    skip_pairs(attributes, &reader);

    const uint64_t fields = cbor_get_array(&reader, SHOAL_ATTRIBUTES_MAX);
    cbor_require(&reader, fields >= RECORD_FIELDS);
    m->uid = (uint32_t)cbor_get_uint(&reader, UINT32_MAX - 1); /* to chown(2), -1 means "no change" */
    m->gid = (uint32_t)cbor_get_uint(&reader, UINT32_MAX - 1);
    m->link_depth = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
    cbor_get_fixed(&reader, m->link_id, sizeof(m->link_id));

    const uint8_t *xattrs = cbor_get_bytes(&reader, SHOAL_ATTRIBUTES_MAX, &size);
    if (reader.error == 0 && size > 0) {
        m->xattrs = malloc(size);
        CHECK(m->xattrs);
        memcpy(m->xattrs, xattrs, size);
        m->xattrs_size = size;
    }
    return reader.error == 0;
}

void metadata_decode(const struct shoal_attributes *attributes, struct file_metadata *out) {
    *out = (struct file_metadata){.mode = attributes->mode & MODE_BITS,
                                  .flags = attributes->mode & ~(MODE_BITS | METADATA_RECORD),
                                  .mtime_ns = attributes->mtime_ns};
    if (!(attributes->mode & METADATA_RECORD)) {
        out->flags &= ~(uint32_t)METADATA_LINKED;
    } else if (attributes->user_size == 0 || !decode_record(attributes, out)) {
        out->flags = (out->flags & ~(uint32_t)(METADATA_OWNER | METADATA_LINKED)) | METADATA_NO_XATTRS;
    }
}

bool metadata_next_xattr(const struct file_metadata *m, size_t *offset, struct metadata_xattr *out) {
    if (*offset >= m->xattrs_size) {
        return false;
    }
    size_t left = m->xattrs_size - *offset;
    const uint8_t *at = m->xattrs + *offset;
    size_t head = strnlen((const char *)at, left) + 1 + sizeof(uint16_t);
    if (head > left) {
        return false;
    }
    if (get_u16(at + head - sizeof(uint16_t)) > left - head) {
        return false;
    }

    *out = (struct metadata_xattr){
        .name = (const char *)at, .value = at + head, .size = get_u16(at + head - sizeof(uint16_t))};
    *offset += head + out->size;
    return true;
}

bool metadata_has_xattr(const struct file_metadata *m, const char *name) {
    struct metadata_xattr xattr;
    for (size_t at = 0; metadata_next_xattr(m, &at, &xattr);) {
        if (strcmp(xattr.name, name) == 0) {
            return true;
        }
    }
    return false;
}

static bool find_acl(const struct file_metadata *m, struct metadata_xattr *out) {
    for (size_t at = 0; metadata_knows_xattrs(m) && metadata_next_xattr(m, &at, out);) {
        if (strcmp(out->name, "system.posix_acl_access") == 0) {
            return fs_acl_valid(out->value, out->size);
        }
    }
    return false;
}

uint32_t metadata_mode_without_acl(const struct file_metadata *m) {
    struct metadata_xattr acl;
    return find_acl(m, &acl) ? fs_acl_narrow(acl.value, acl.size, m->mode) : m->mode;
}

bool metadata_same_under_acl(const struct file_metadata *from, const struct file_metadata *to) {
    struct metadata_xattr acl;
    uint32_t compared = S_IFMT | S_IRWXU;
    const bool brings_acl = find_acl(from, &acl);
    if (brings_acl && !find_acl(to, &acl)) {
        return false;
    }
    if (brings_acl || !(to->flags & METADATA_KEEPS_ACL)) { /* Only a default ACL limits the put. */
        const bool same_owner = !(from->flags & METADATA_OWNER) || (from->uid == to->uid && from->gid == to->gid);
        if (!same_owner || (to->mode & ~from->mode) != 0) {
            return false;
        }
        compared |= S_ISVTX;
    }
    if (!(from->mode & S_IRWXG)) {
        compared |= S_IRWXG;
    }
    if (!(from->mode & S_IRWXO)) {
        compared |= S_IRWXO;
    }
    return ((from->mode ^ to->mode) & compared) == 0;
}

bool metadata_xattr_allowed(const char *name, const struct metadata_policy *policy) {
    static const char user[] = "user.", acl[] = "system.posix_acl_";
    if (!policy->xattrs) {
        return false;
    }
    if (!policy->setuid && strcmp(name, "security.capability") == 0) {
        return false;
    }
    return policy->privileged || strncmp(name, user, sizeof(user) - 1) == 0 || strncmp(name, acl, sizeof(acl) - 1) == 0;
}

static bool restrict_xattrs(struct file_metadata *m, const struct metadata_policy *policy) {
    struct metadata_xattr xattr;
    size_t kept = 0, before = m->xattrs_size;
    for (size_t at = 0, from = 0; metadata_next_xattr(m, &at, &xattr); from = at) {
        if (metadata_xattr_allowed(xattr.name, policy)) {
            memmove(m->xattrs + kept, m->xattrs + from, at - from);
            kept += at - from;
        }
    }

    m->xattrs_size = kept;
    if (!policy->xattrs) {
        m->flags |= METADATA_NO_XATTRS;
        return false;
    }
    return kept < before;
}

static uint32_t restored_type(const struct file_metadata *m, bool is_directory) {
    if (is_directory) {
        return S_IFDIR;
    }
    return S_ISLNK(m->mode) ? S_IFLNK : S_IFREG;
}

/* Without its owner, a set-ID program would run with the rights of the user who restored it. */
static uint32_t unsafe_mode_bits(const struct file_metadata *m, const struct metadata_policy *policy) {
    if (S_ISDIR(m->mode)) {
        return 0;
    }
    if (!(m->flags & METADATA_OWNER)) {
        return S_ISUID | S_ISGID;
    }
    return policy->setuid ? 0 : S_ISUID;
}

/* A file system may have changed the mode since the ACL was recorded. */
static void apply_mode_to_acl(struct file_metadata *m) {
    struct metadata_xattr acl;
    if (m->mode != 0 && find_acl(m, &acl)) {
        fs_acl_chmod(m->xattrs + (acl.value - m->xattrs), acl.size, m->mode);
    }
}

bool metadata_restrict(struct file_metadata *m, bool is_directory, const struct metadata_policy *policy) {
    if (m->mode != 0) {
        m->mode = (m->mode & ALLPERMS) | restored_type(m, is_directory);
    }
    if (policy->nothing) {
        bool is_link = S_ISLNK(m->mode);
        metadata_release(m);
        *m = (struct file_metadata){.mode = is_link ? m->mode : 0,
                                    .mtime_ns = is_link ? m->mtime_ns : 0,
                                    .flags = m->flags & (METADATA_ESCAPED | METADATA_SPARSE)};
        return false;
    }

    apply_mode_to_acl(m);
    if (!policy->xattrs) {
        m->mode = metadata_mode_without_acl(m);
    }
    bool withheld = restrict_xattrs(m, policy);
    if (!policy->owners) {
        m->flags &= ~(uint32_t)METADATA_OWNER;
    }
    bool has_owner = m->flags & METADATA_OWNER;
    uint32_t cleared = unsafe_mode_bits(m, policy);
    withheld |= has_owner && (m->mode & cleared) != 0;
    m->mode &= ~cleared;
    return withheld;
}

bool metadata_knows_xattrs(const struct file_metadata *m) {
    return !(m->flags & METADATA_NO_XATTRS) && (m->xattrs_size > 0 || (m->flags & (METADATA_OWNER | METADATA_LINKED)));
}

static bool next_compared_xattr(const struct file_metadata *m, size_t *offset, struct metadata_xattr *out) {
    while (metadata_next_xattr(m, offset, out)) {
        if (strcmp(out->name, "security.selinux") != 0) {
            return true;
        }
    }
    return false;
}

bool metadata_same_xattrs(const struct file_metadata *a, const struct file_metadata *b) {
    struct metadata_xattr of_a, of_b;
    size_t in_a = 0, in_b = 0;
    while (next_compared_xattr(a, &in_a, &of_a)) {
        if (!next_compared_xattr(b, &in_b, &of_b)) {
            return false;
        }
        if (strcmp(of_a.name, of_b.name) != 0 || of_a.size != of_b.size ||
            memcmp(of_a.value, of_b.value, of_a.size) != 0) {
            return false;
        }
    }
    return !next_compared_xattr(b, &in_b, &of_b);
}

uint64_t metadata_time_of(const struct timespec *t) {
    return (uint64_t)t->tv_sec * NS_PER_S + (uint64_t)t->tv_nsec;
}

struct timespec metadata_timespec(uint64_t ns) {
    int64_t seconds = (int64_t)ns / NS_PER_S, part = (int64_t)ns % NS_PER_S;
    /* Division rounds a time before 1970 upwards. */
    if (part < 0) {
        seconds--;
        part += NS_PER_S;
    }
    return (struct timespec){.tv_sec = seconds, .tv_nsec = part};
}
