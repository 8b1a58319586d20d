/* Converts between the kinds of ACLs and their names. */
#include "node/wire/fs_acl.h"

#include <string.h>

#include "crypto/check.h"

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
