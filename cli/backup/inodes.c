#include "cli/backup/inodes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/term/command.h"
#include "crypto/check.h"
#include "node/base/codec.h"

#define NS_PER_MS 1000000

char *inode_key(uint64_t number) {
    char *key = NULL;
    CHECK(asprintf(&key, "%016" PRIx64, number) > 0);
    return key;
}

json_t *inode_describe(const struct shoal_fs_stat *stat, json_t *xattrs) {
    const bool has_content = S_ISREG(stat->mode) || S_ISLNK(stat->mode);
    struct shoal_version id;
    put_u64(id.bytes, stat->inode);
    put_u64(id.bytes + sizeof(stat->inode), stat->content);
    json_t *inode = record_pack("{sososososososo}", "links", record_number(stat->links), "uid",
                                record_number(stat->uid), "gid", record_number(stat->gid), "device",
                                record_number(stat->device), "atime_ns", record_number((uint64_t)stat->accessed_ns),
                                "change", record_number(stat->change), "xattrs", xattrs);
    return record_pack(
        "{sososososossso}", "version", record_hex(&id, sizeof(id)), "size", record_number(has_content ? stat->size : 0),
        "modified_ms", record_number(stat->changed_ns > 0 ? (uint64_t)stat->changed_ns / NS_PER_MS : 0), "mode",
        record_number(stat->mode), "mtime_ns", record_number((uint64_t)stat->modified_ns), "user", "", "inode", inode);
}

static bool get_small(const json_t *object, const char *member, uint32_t *out) {
    uint64_t number = 0;
    const bool valid = record_get_number(object, member, &number) && number <= UINT32_MAX;
    *out = (uint32_t)number;
    return valid;
}

bool inode_get_stat(const struct saved_version *v, struct shoal_fs_stat *out) {
    uint64_t accessed_ns = 0;
    *out = (struct shoal_fs_stat){.inode = get_u64(v->id.bytes),
                                  .content = get_u64(v->id.bytes + sizeof(out->inode)),
                                  .mode = v->attributes.mode,
                                  .size = v->size,
                                  .modified_ns = (int64_t)v->attributes.mtime_ns};
    const bool valid = get_small(v->inode, "links", &out->links) && get_small(v->inode, "uid", &out->uid) &&
                       get_small(v->inode, "gid", &out->gid) && record_get_number(v->inode, "device", &out->device) &&
                       record_get_number(v->inode, "atime_ns", &accessed_ns) &&
                       record_get_number(v->inode, "change", &out->change);
    out->accessed_ns = (int64_t)accessed_ns;
    return valid;
}

bool inode_get_xattr(const struct saved_version *v, size_t index, struct saved_xattr *out) {
    const json_t *pair = json_array_get(json_object_get(v->inode, "xattrs"), index);
    size_t size = 0;
    const bool valid = pair && record_get_bytes(json_array_get(pair, 0), out->name, SHOAL_FS_NAME_MAX, &size) &&
                       record_get_bytes(json_array_get(pair, 1), out->value, sizeof(out->value), &out->size);
    out->name[valid ? size : 0] = '\0';
    return valid;
}

/* No offset in a file exceeds 2^53, so none is a string. */
bool inode_get_extent(const json_t *extents, size_t index, uint64_t *ret_offset, uint64_t *ret_size) {
    json_int_t offset = 0, size = 0;
    const bool valid = json_unpack(json_array_get(extents, index), "[II]", &offset, &size) == 0;
    *ret_offset = (uint64_t)offset;
    *ret_size = (uint64_t)size;
    return valid && offset >= 0 && size > 0;
}

bool inode_is_valid(const char *name, const struct saved_version *v) {
    const json_t *xattrs = json_object_get(v->inode, "xattrs");
    const char *last_slash = strrchr(name, '/');
    struct shoal_fs_stat stat;
    struct saved_xattr xattr;
    size_t count = 0;
    while (inode_get_xattr(v, count, &xattr)) {
        count++;
    }
    return inode_get_stat(v, &stat) && json_is_array(xattrs) && count == json_array_size(xattrs) && last_slash &&
           strcspn(name, "/") <= SHOAL_BUCKET_MAX && (last_slash[1] == '\0') == S_ISDIR(stat.mode);
}

/* The part of a file that the next bytes of its blocks belong to. */
struct extent_cursor {
    const json_t *extents;
    size_t next;
    uint64_t offset, size;
};

static int pass_block(struct extent_cursor *at, const uint8_t *bytes, size_t size, content_sink *sink, void *ctx) {
    int rc = CLI_DONE;
    for (size_t done = 0, part; rc == CLI_DONE && done < size; done += part) {
        CHECK(at->size > 0 || inode_get_extent(at->extents, at->next++, &at->offset, &at->size));
        part = size - done < at->size ? size - done : (size_t)at->size;
        rc = sink(ctx, at->offset, bytes + done, part);
        at->offset += part;
        at->size -= part;
    }
    return rc;
}

int version_read(const struct archive *a, const char *name, const struct saved_version *v, content_sink *sink,
                 void *ctx, bool *ret_corrupt) {
    struct extent_cursor at = {.extents = v->extents, .size = v->extents ? 0 : v->size};
    char fault[BLOCK_FAULT_SIZE];
    uint64_t total = 0;
    int rc = CLI_DONE;
    *ret_corrupt = false;
    for (size_t i = 0, size = 0; rc == CLI_DONE && i < json_array_size(v->blocks); i++) {
        char *bytes = block_read(a, json_array_get(v->blocks, i), &size, fault);
        total += size;
        if (!bytes) {
            cli_error("cannot restore %s: %s/%s", name, a->path, fault);
            *ret_corrupt = true;
            rc = CLI_FAILED;
        } else if (total <= v->data_size) {
            rc = pass_block(&at, (const uint8_t *)bytes, size, sink, ctx);
        }
        free(bytes);
    }
    if (rc == CLI_DONE && total != v->data_size) {
        cli_error("cannot restore %s: its blocks do not add up to its size", name);
        *ret_corrupt = true;
        rc = CLI_FAILED;
    }
    return rc;
}
