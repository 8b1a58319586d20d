/* Encodes a file's metadata in its stored attributes, and restricts it to what a restore may apply. */
#include "cli/tree/plan/metadata.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "crypto/check.h"
#include "crypto/prefix.h"
#include "node/base/posix_acl.h"
#include "node/base/time_units.h"
#include "node/system/libc.h"

void metadata_release(struct file_metadata *m) {
    free(m->xattrs);
    m->xattrs = NULL;
    m->xattrs_size = 0;
}

static struct file_record record_of(const struct file_metadata *m, const struct shoal_attributes *pairs) {
    const bool has_owner = m->flags & METADATA_OWNER;
    return (struct file_record){.pairs = pairs->user,
                                .pairs_size = pairs->user_size,
                                .uid = has_owner ? m->uid : 0,
                                .gid = has_owner ? m->gid : 0,
                                .link = m->link,
                                .xattrs = m->xattrs,
                                .xattrs_size = m->xattrs_size};
}

void metadata_fit(struct file_metadata *m, const struct shoal_attributes *pairs) {
    const struct file_record record = record_of(m, pairs);
    const size_t space = file_record_xattr_space(&record);
    if (m->xattrs_size <= space) {
        return;
    }
    m->flags |= METADATA_MORE_XATTRS;
    (void)file_xattrs_fit(m->xattrs, &m->xattrs_size, space);
    if (m->xattrs_size > space) { /* Only the access ACL is left. */
        m->mode = metadata_mode_without_acl(m);
        metadata_release(m);
    }
}

int metadata_encode(const struct file_metadata *m, const struct shoal_attributes *pairs, struct buf *space,
                    struct shoal_attributes *out) {
    const struct file_record record = record_of(m, pairs);
    *out = (struct shoal_attributes){
        .mode = m->mode | m->flags, .mtime_ns = m->mtime_ns, .user = pairs->user, .user_size = pairs->user_size};

    /* The flag alone stands for root, so most of root's files need no record. */
    if (record.uid == 0 && record.gid == 0 && !(m->flags & METADATA_LINKED) && m->xattrs_size == 0) {
        return 0;
    }

    buf_clear(space);
    file_record_encode(&record, space);
    out->mode |= METADATA_RECORD;
    out->user = space->bytes;
    out->user_size = space->size;
    return space->error;
}

struct shoal_attributes metadata_pairs(const struct shoal_attributes *attributes) {
    struct file_record record;
    (void)file_record_decode(0, attributes->user, attributes->user_size, &record);
    return (struct shoal_attributes){.user = record.pairs, .user_size = record.pairs_size};
}

static bool decode_record(const struct shoal_attributes *attributes, struct file_metadata *m) {
    struct file_record record;
    if (!file_record_decode(attributes->mode, attributes->user, attributes->user_size, &record)) {
        return false;
    }
    m->uid = record.uid;
    m->gid = record.gid;
    m->link = record.link;
    if (record.xattrs_size > 0) {
        m->xattrs = malloc(record.xattrs_size);
        CHECK(m->xattrs);
        memcpy(m->xattrs, record.xattrs, record.xattrs_size);
        m->xattrs_size = record.xattrs_size;
    }
    return true;
}

void metadata_decode(const struct shoal_attributes *attributes, struct file_metadata *out) {
    *out = (struct file_metadata){.mode = attributes->mode & METADATA_MODE_BITS,
                                  .flags = attributes->mode & ~(METADATA_MODE_BITS | METADATA_RECORD),
                                  .mtime_ns = attributes->mtime_ns};
    if (!(attributes->mode & METADATA_RECORD)) {
        out->flags &= ~(uint32_t)METADATA_LINKED;
    } else if (!decode_record(attributes, out)) {
        out->flags = (out->flags & ~(uint32_t)(METADATA_OWNER | METADATA_LINKED)) | METADATA_NO_XATTRS;
    }
}

bool metadata_next_xattr(const struct file_metadata *m, size_t *offset, struct file_xattr *out) {
    return file_xattrs_next(m->xattrs, m->xattrs_size, offset, out);
}

bool metadata_has_xattr(const struct file_metadata *m, const char *name) {
    return file_xattrs_find(m->xattrs, m->xattrs_size, name, &(struct file_xattr){0});
}

static bool find_acl(const struct file_metadata *m, struct file_xattr *out) {
    return metadata_knows_xattrs(m) && file_xattrs_find(m->xattrs, m->xattrs_size, XATTR_ACCESS_ACL, out) &&
           fs_acl_valid(out->value, out->size);
}

uint32_t metadata_mode_without_acl(const struct file_metadata *m) {
    struct file_xattr acl;
    return find_acl(m, &acl) ? fs_acl_narrow(acl.value, acl.size, m->mode) : m->mode;
}

bool metadata_same_under_acl(const struct file_metadata *from, const struct file_metadata *to) {
    struct file_xattr acl;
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
    if (!policy->xattrs) {
        return false;
    }
    if (!policy->setuid && strcmp(name, "security.capability") == 0) {
        return false;
    }
    return policy->privileged || starts_with(name, "user.") || starts_with(name, "system.posix_acl_");
}

static bool restrict_xattrs(struct file_metadata *m, const struct metadata_policy *policy) {
    struct file_xattr xattr;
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
    struct file_xattr acl;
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

static bool includes_xattrs(const struct file_metadata *whole, const struct file_metadata *part) {
    struct file_xattr wanted, found;
    for (size_t at = 0; metadata_next_xattr(part, &at, &wanted);) {
        if (strcmp(wanted.name, "security.selinux") == 0) {
            continue;
        }
        if (!file_xattrs_find(whole->xattrs, whole->xattrs_size, wanted.name, &found)) {
            return false;
        }
        if (found.size != wanted.size || memcmp(found.value, wanted.value, found.size) != 0) {
            return false;
        }
    }
    return true;
}

bool metadata_same_xattrs(const struct file_metadata *a, const struct file_metadata *b) {
    return includes_xattrs(a, b) && includes_xattrs(b, a);
}

bool metadata_has_xattrs_of(const struct file_metadata *local, const struct file_metadata *from) {
    if (!metadata_knows_xattrs(from)) {
        return true;
    }
    return includes_xattrs(local, from) && ((from->flags & METADATA_MORE_XATTRS) || includes_xattrs(from, local));
}

bool metadata_same_link(const struct file_metadata *from, const struct file_metadata *to, bool to_file_system) {
    const bool same_id = memcmp(from->link.id, to->link.id, sizeof(to->link.id)) == 0;
    if (file_link_is_of_inode(&to->link)) {
        return same_id || to_file_system; /* A copy has its own depth. */
    }
    return same_id && from->link.depth == to->link.depth;
}

uint64_t metadata_time_of(const struct timespec *t) {
    return (uint64_t)t->tv_sec * NS_PER_SECOND + (uint64_t)t->tv_nsec;
}

struct timespec metadata_timespec(uint64_t ns) {
    int64_t seconds = (int64_t)ns / NS_PER_SECOND, part = (int64_t)ns % NS_PER_SECOND;
    /* Division rounds a time before 1970 upwards. */
    if (part < 0) {
        seconds--;
        part += NS_PER_SECOND;
    }
    return (struct timespec){.tv_sec = seconds, .tv_nsec = part};
}
