/* Validates ACLs, and converts between their entries and the bits of a mode. */
#include "node/base/posix_acl.h"

#include <string.h>

#include "crypto/check.h"
#include "node/base/codec.h"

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

bool fs_acl_valid(const uint8_t *acl, size_t size) {
    static const uint8_t version[HEAD_SIZE] = {2};
    unsigned tag = 0, tags = 0;
    if (size > FS_ACL_MAX || size % ENTRY_SIZE != HEAD_SIZE || memcmp(acl, version, HEAD_SIZE) != 0) {
        return false;
    }
    for (size_t at = HEAD_SIZE; at < size; at += ENTRY_SIZE) {
        if (!entry_valid(acl + at, tag)) {
            return false;
        }
        tag = get_u16_le(acl + at);
        tags |= tag;
    }
    const unsigned needed = TAG_OWNER | TAG_OWNING_GROUP | TAG_OTHERS | (tags & NAMED_TAGS ? TAG_MASK : 0u);
    return (tags & needed) == needed;
}

bool fs_acl_is_minimal(size_t size) {
    return size == HEAD_SIZE + CLASSES * ENTRY_SIZE;
}

/* The lowest class of a mode is the last entry. The one before it is the mask, or else the owning group. */
static size_t permissions_at(size_t size, size_t rank) {
    CHECK(size >= HEAD_SIZE + CLASSES * ENTRY_SIZE);
    return (rank == CLASSES - 1 ? HEAD_SIZE : size - (rank + 1) * ENTRY_SIZE) + PERMISSIONS_AT;
}

uint32_t fs_acl_mode(const uint8_t *acl, size_t size) {
    uint32_t mode = 0;
    for (size_t i = 0; i < CLASSES; i++) {
        mode |= (uint32_t)acl[permissions_at(size, i)] << (i * CLASS_BITS);
    }
    return mode;
}

void fs_acl_chmod(uint8_t *acl, size_t size, uint32_t mode) {
    for (size_t i = 0; i < CLASSES; i++) {
        acl[permissions_at(size, i)] = mode >> (i * CLASS_BITS) & CLASS_ALL;
    }
}

void fs_acl_deny_owning_group(uint8_t *acl, size_t size) {
    for (size_t at = HEAD_SIZE; at < size; at += ENTRY_SIZE) {
        if (get_u16_le(acl + at) == TAG_OWNING_GROUP) {
            acl[at + PERMISSIONS_AT] = 0;
        }
    }
}

/* A named entry may also deny. Without it, its users fall to the owning group or to the others. */
uint32_t fs_acl_narrow(const uint8_t *acl, size_t size, uint32_t mode) {
    const uint32_t mask = mode >> CLASS_BITS & CLASS_ALL;
    for (size_t at = HEAD_SIZE; at < size; at += ENTRY_SIZE) {
        const unsigned tag = get_u16_le(acl + at);
        const uint32_t denied = CLASS_ALL & ~(acl[at + PERMISSIONS_AT] & mask);
        if (tag & (TAG_USER | TAG_OWNING_GROUP)) {
            mode &= ~(denied << CLASS_BITS);
        }
        if (tag & NAMED_TAGS) {
            mode &= ~denied;
        }
    }
    return mode;
}

static uint32_t id_of(const uint8_t *entry) {
    return get_u16_le(entry + ID_AT) | get_u16_le(entry + ID_AT + 2) << 16;
}

/* Returns the entry with this tag and ID. A new one grants nothing, and takes its place in the order. */
static uint8_t *find_or_insert(uint8_t *acl, size_t *size, enum acl_tag tag, uint32_t id) {
    uint8_t *at = acl + HEAD_SIZE;
    const uint8_t *end = acl + *size;
    while (at < end && (get_u16_le(at) < tag || (get_u16_le(at) == tag && tag == TAG_GROUP && id_of(at) < id))) {
        at += ENTRY_SIZE;
    }
    if (at == end || get_u16_le(at) != tag || (tag == TAG_GROUP && id_of(at) != id)) {
        const uint8_t entry[ENTRY_SIZE] = {tag, 0, 0, 0, id & 0xff, id >> 8 & 0xff, id >> 16 & 0xff, id >> 24};
        memmove(at + ENTRY_SIZE, at, (size_t)(end - at));
        memcpy(at, entry, ENTRY_SIZE);
        *size += ENTRY_SIZE;
    }
    return at;
}

size_t fs_acl_name_group(const uint8_t *acl, size_t size, uint32_t mode, uint32_t old_group, uint32_t rights,
                         uint8_t out[FS_ACL_MAX]) {
    static const uint8_t empty[HEAD_SIZE] = {2};
    const bool has_only_mode = size == 0;
    if (size + 2 * ENTRY_SIZE > FS_ACL_MAX) {
        return 0;
    }
    size = has_only_mode ? HEAD_SIZE : size;
    memcpy(out, has_only_mode ? empty : acl, size);
    (void)find_or_insert(out, &size, TAG_OWNER, UINT32_MAX);
    (void)find_or_insert(out, &size, TAG_MASK, UINT32_MAX);
    (void)find_or_insert(out, &size, TAG_OTHERS, UINT32_MAX);
    uint8_t *owning = find_or_insert(out, &size, TAG_OWNING_GROUP, UINT32_MAX);
    const uint8_t old_rights = has_only_mode ? mode >> CLASS_BITS & CLASS_ALL : owning[PERMISSIONS_AT];
    owning[PERMISSIONS_AT] = rights & CLASS_ALL;
    find_or_insert(out, &size, TAG_GROUP, old_group)[PERMISSIONS_AT] |= old_rights;
    return size;
}
