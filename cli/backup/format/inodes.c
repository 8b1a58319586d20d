/* Encodes and decodes the saved inodes of a file system, and reads a saved version's content; see inodes.h. */
#include "cli/backup/format/inodes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"
#include "node/base/s3_record.h"
#include "node/base/time_units.h"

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

bool inode_get_stat(const struct saved_version *version, struct shoal_fs_stat *out) {
    uint64_t accessed_ns = 0;
    *out = (struct shoal_fs_stat){.inode = get_u64(version->id.bytes),
                                  .content = get_u64(version->id.bytes + sizeof(out->inode)),
                                  .mode = version->attributes.mode,
                                  .size = version->size,
                                  .modified_ns = (int64_t)version->attributes.mtime_ns};
    const bool valid = get_small(version->inode, "links", &out->links) && get_small(version->inode, "uid", &out->uid) &&
                       get_small(version->inode, "gid", &out->gid) &&
                       record_get_number(version->inode, "device", &out->device) &&
                       record_get_number(version->inode, "atime_ns", &accessed_ns) &&
                       record_get_number(version->inode, "change", &out->change);
    out->accessed_ns = (int64_t)accessed_ns;
    return valid;
}

bool inode_get_xattr(const struct saved_version *version, size_t index, struct saved_xattr *out) {
    const json_t *pair = json_array_get(json_object_get(version->inode, "xattrs"), index);
    size_t size = 0;
    const bool valid = pair && record_get_bytes(json_array_get(pair, 0), out->name, SHOAL_FS_NAME_MAX, &size) &&
                       record_get_bytes(json_array_get(pair, 1), out->value, sizeof(out->value), &out->size);
    out->name[valid ? size : 0] = '\0';
    return valid;
}

/* Decodes a struct fs_description (node/machine/fs): {standing, time, digest}, the attributes and the system part.
 * Returns the offset of the summary, or 0 if this is another attribute or is malformed. */
static size_t decode_put(const struct saved_xattr *object, struct shoal_attributes *ret_put,
                         struct shoal_system *ret_system) {
    const size_t size = object->size;
    struct shoal_attributes put = {0};
    struct shoal_system system = {0};
    struct cbor_reader reader;
    if (strcmp(object->name, INODE_OWN_XATTRS "object") != 0) {
        return 0;
    }
    cbor_reader_init(&reader, object->value, size);
    for (int group = 0; group < 2; group++) {
        (void)cbor_get_array(&reader, size);
        put.mode = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
        put.mtime_ns = cbor_get_uint(&reader, UINT64_MAX);
        put.user = cbor_get_bytes(&reader, size, &put.user_size);
    }

    (void)cbor_get_array(&reader, size);
    (void)cbor_get_uint(&reader, UINT64_MAX); /* the flags */
    const size_t offset = reader.offset;
    system.summary = cbor_get_bytes(&reader, size, &system.summary_size);
    system.details = cbor_get_bytes(&reader, size, &system.details_size);
    if (reader.error) {
        return 0;
    }
    *ret_put = put;
    *ret_system = system;
    return offset;
}

void inode_get_put(const struct saved_version *version, struct saved_xattr *space, struct shoal_attributes *ret_put,
                   struct shoal_system *ret_system) {
    for (size_t i = 0; version->inode && inode_get_xattr(version, i, space); i++) {
        if (decode_put(space, ret_put, ret_system) != 0) {
            return;
        }
    }
}

bool xattr_get_system(const struct saved_xattr *xattr, struct shoal_system *out) {
    return decode_put(xattr, &(struct shoal_attributes){0}, out) != 0;
}

void xattr_shrink_system(struct saved_xattr *xattr, const struct shoal_system *system) {
    struct shoal_system old;
    struct buf value;
    const size_t start = decode_put(xattr, &(struct shoal_attributes){0}, &old);
    CHECK(start != 0);
    const size_t end = (size_t)((const uint8_t *)old.details - xattr->value) + old.details_size;
    buf_init(&value, sizeof(xattr->value));
    buf_append(&value, xattr->value, start);
    cbor_put_bytes(&value, system->summary, system->summary_size);
    cbor_put_bytes(&value, system->details, system->details_size);
    buf_append(&value, xattr->value + end, xattr->size - end);
    CHECK(!value.error);
    memcpy(xattr->value, value.bytes, value.size);
    xattr->size = value.size;
    buf_release(&value);
}

bool version_has_sse(const struct saved_version *version) {
    struct saved_xattr space;
    struct shoal_attributes put;
    struct shoal_system system = version->system;
    inode_get_put(version, &space, &put, &system);
    return s3_record_is_encrypted(system.summary, system.summary_size);
}

/* No offset in a file exceeds 2^53, so none is a string. */
bool inode_get_extent(const json_t *extents, size_t index, uint64_t *ret_offset, uint64_t *ret_size) {
    json_int_t offset = 0, size = 0;
    const bool valid = json_unpack(json_array_get(extents, index), "[II]", &offset, &size) == 0;
    *ret_offset = (uint64_t)offset;
    *ret_size = (uint64_t)size;
    return valid && offset >= 0 && size > 0;
}

bool inode_is_valid(const char *name, const struct saved_version *version) {
    const json_t *xattrs = json_object_get(version->inode, "xattrs");
    struct shoal_fs_stat stat;
    struct saved_xattr xattr;
    if (!inode_get_stat(version, &stat) || !json_is_array(xattrs)) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(xattrs); i++) {
        if (!inode_get_xattr(version, i, &xattr)) {
            return false;
        }
    }

    const char *last_slash = strrchr(name, '/');
    const bool has_bucket = last_slash && strcspn(name, "/") <= SHOAL_BUCKET_MAX;
    if (!has_bucket) {
        return false;
    }
    const bool names_directory = last_slash[1] == '\0';
    return names_directory == S_ISDIR(stat.mode);
}

/* The part of a file that the next bytes of its blocks belong to. */
struct extent_cursor {
    const json_t *extents;
    size_t next;
    uint64_t offset, size;
};

static int pass_block(struct extent_cursor *at, const uint8_t *bytes, size_t size, content_sink *sink, void *ctx) {
    for (size_t done = 0; done < size;) {
        if (at->size == 0) {
            CHECK(inode_get_extent(at->extents, at->next++, &at->offset, &at->size));
        }
        const size_t part = (size_t)MIN(size - done, at->size);
        TRY(sink(ctx, at->offset, bytes + done, part));
        done += part;
        at->offset += part;
        at->size -= part;
    }
    return CLI_DONE;
}

int version_read(const struct archive *archive, const char *name, const struct saved_version *version,
                 content_sink *sink, void *ctx, bool *ret_corrupt) {
    struct extent_cursor at = {.extents = version->extents, .size = version->extents ? 0 : version->size};
    char fault[BLOCK_FAULT_SIZE];
    uint64_t total = 0;
    *ret_corrupt = false;
    for (size_t i = 0, size = 0; i < json_array_size(version->blocks); i++) {
        char *bytes = block_read(archive, json_array_get(version->blocks, i), &size, fault);
        total += size;
        if (!bytes) {
            cli_error("cannot restore %s: %s/%s; " BLOCK_REMEDY, name, archive->path, fault);
            *ret_corrupt = true;
            return CLI_FAILED;
        }
        int rc = CLI_DONE;
        if (total <= version->data_size) {
            rc = pass_block(&at, (const uint8_t *)bytes, size, sink, ctx);
        }
        free(bytes);
        if (rc != CLI_DONE) {
            return rc;
        }
    }

    if (total != version->data_size) {
        cli_error("cannot restore %s: its blocks do not add up to its size", name);
        *ret_corrupt = true;
        return CLI_FAILED;
    }
    return CLI_DONE;
}
