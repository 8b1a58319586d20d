/* Validates ACLs, and converts between their entries and the bits of a mode. */
#include "node/wire/fs_acl.h"

#include <string.h>

#include "crypto/check.h"

#define HEAD_SIZE 4
#define ENTRY_SIZE 8
#define PERMISSIONS_AT 2
#define ID_AT 4
#define CLASSES 3 /* owner, group and others */
#define CLASS_BITS 3
#define CLASS_ALL 7u

/* Entries are sorted by their tags. */
enum acl_tag { TAG_OWNER = 1, TAG_USER = 2, TAG_OWNING_GROUP = 4, TAG_GROUP = 8, TAG_MASK = 16, TAG_OTHERS = 32 };
#define NAMED_TAGS (TAG_USER | TAG_GROUP)

struct space_bytes fs_acl_name(uint32_t kind) {
    CHECK(kind == FS_ACCESS_ACL || kind == FS_DEFAULT_ACL);
    const char *name = kind == FS_ACCESS_ACL ? "system.posix_acl_access" : "system.posix_acl_default";
    return (struct space_bytes){(const uint8_t *)name, strlen(name)};
}

static bool is_name_of(uint32_t kind, struct space_bytes name) {
    return name.size == fs_acl_name(kind).size && memcmp(name.bytes, fs_acl_name(kind).bytes, name.size) == 0;
}

uint32_t fs_acl_kind(struct space_bytes name) {
    if (is_name_of(FS_ACCESS_ACL, name)) {
        return FS_ACCESS_ACL;
    }
    return is_name_of(FS_DEFAULT_ACL, name) ? FS_DEFAULT_ACL : 0;
}

static unsigned get_u16_le(const uint8_t *bytes) {
    return bytes[0] | (unsigned)bytes[1] << 8;
}

static bool entry_valid(const uint8_t *entry, unsigned previous_tag) {
    const unsigned tag = get_u16_le(entry);
    const bool is_known = tag != 0 && tag <= TAG_OTHERS && (tag & (tag - 1)) == 0;
    if (!is_known || get_u16_le(entry + PERMISSIONS_AT) > CLASS_ALL) {
        return false;
    }
    if (tag & NAMED_TAGS) {
        return tag >= previous_tag && get_u32(entry + ID_AT) != UINT32_MAX;
    }
    return tag > previous_tag;
}

bool fs_acl_valid(struct space_bytes acl) {
    static const uint8_t version[HEAD_SIZE] = {2};
    unsigned tag = 0, tags = 0;
    if (acl.size > FS_ACL_MAX || acl.size % ENTRY_SIZE != HEAD_SIZE || memcmp(acl.bytes, version, HEAD_SIZE) != 0) {
        return false;
    }
    for (size_t at = HEAD_SIZE; at < acl.size; at += ENTRY_SIZE) {
        if (!entry_valid(acl.bytes + at, tag)) {
            return false;
        }
        tag = get_u16_le(acl.bytes + at);
        tags |= tag;
    }
    const unsigned needed = TAG_OWNER | TAG_OWNING_GROUP | TAG_OTHERS | (tags & NAMED_TAGS ? TAG_MASK : 0u);
    return (tags & needed) == needed;
}

bool fs_acl_is_minimal(struct space_bytes acl) {
    return acl.size == HEAD_SIZE + CLASSES * ENTRY_SIZE;
}

/* The lowest class of a mode is the last entry. The one before it is the mask, or else the owning group. */
static size_t permissions_at(size_t size, size_t rank) {
    CHECK(size >= HEAD_SIZE + CLASSES * ENTRY_SIZE);
    return (rank == CLASSES - 1 ? HEAD_SIZE : size - (rank + 1) * ENTRY_SIZE) + PERMISSIONS_AT;
}

uint32_t fs_acl_mode(struct space_bytes acl) {
    uint32_t mode = 0;
    for (size_t i = 0; i < CLASSES; i++) {
        mode |= (uint32_t)acl.bytes[permissions_at(acl.size, i)] << (i * CLASS_BITS);
    }
    return mode;
}

void fs_acl_chmod(uint8_t *acl, size_t size, uint32_t mode) {
    for (size_t i = 0; i < CLASSES; i++) {
        acl[permissions_at(size, i)] = mode >> (i * CLASS_BITS) & CLASS_ALL;
    }
}
