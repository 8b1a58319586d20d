/* Presents the files of a catalogue as a stored tree, which cli/tree then restores as 'get -r' does. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/inodes.h"
#include "cli/backup/partial.h"
#include "cli/tree/remote_index.h"
#include "cli/tree/transfer.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"
#include "node/base/s3_record.h"

#define OWN_XATTRS "shoal." /* a mount hides them too */

/* Returns the JSON value into which `out` points, for the caller to release. */
static json_t *find_current(const struct partial_params *params, const struct tree_entry *entry,
                            struct saved_version *out) {
    char *key = catalog_key("file", entry->name, NULL);
    json_t *file = catalog_get_value(params->catalog, key);
    if (!file) { /* it is listed without the default bucket */
        free(key);
        key = catalog_key("file", strchr(entry->name, '/') + 1, NULL);
        file = catalog_get_value(params->catalog, key);
    }
    CHECK(catalog_get_version(catalog_current_version(file), out));
    free(key);
    return file;
}

/* Hard links belong together within their bucket. */
static void describe_inode(const char *name, const struct saved_version *version, struct file_metadata *out) {
    struct shoal_fs_stat stat;
    struct saved_xattr xattr;
    struct buf xattrs;
    CHECK(inode_get_stat(version, &stat));
    out->flags = METADATA_ESCAPED | METADATA_OWNER;
    if (version->extents) {
        out->flags |= METADATA_SPARSE;
    }
    if (stat.links > 1 && !S_ISDIR(stat.mode)) {
        out->flags |= METADATA_LINKED;
    }
    out->uid = stat.uid;
    out->gid = stat.gid;
    put_u64(out->link_id, stat.inode);
    for (const char *slash = name; (slash = strchr(slash, '/')); slash++) {
        out->link_depth++;
    }

    buf_init(&xattrs, SIZE_MAX);
    for (size_t i = 0; inode_get_xattr(version, i, &xattr); i++) {
        uint8_t size[sizeof(uint16_t)];
        if (strncmp(xattr.name, OWN_XATTRS, strlen(OWN_XATTRS)) == 0) {
            continue;
        }
        put_u16(size, (uint16_t)xattr.size);
        buf_append(&xattrs, xattr.name, strlen(xattr.name) + 1);
        buf_append(&xattrs, size, sizeof(size));
        buf_append(&xattrs, xattr.value, xattr.size);
    }
    CHECK(!xattrs.error);
    out->xattrs = xattrs.bytes;
    out->xattrs_size = xattrs.size;
}

static void describe(const char *name, const struct saved_version *version, struct file_metadata *out) {
    metadata_decode(&version->attributes, out);
    if (version->inode) {
        describe_inode(name, version, out);
    }
}

static void read_metadata(const void *ctx, const struct tree_entry *entry, struct file_metadata *out) {
    struct saved_version version;
    json_t *file = find_current(ctx, entry, &version);
    describe(entry->name, &version, out);
    json_decref(file);
}

struct extracted_file {
    tree_sink *sink;
    void *ctx;
    uint64_t offset;
};

static int pass_bytes(void *ctx, uint64_t offset, const uint8_t *bytes, size_t size) {
    struct extracted_file *file = ctx;
    while (file->offset < offset) {
        const size_t hole = (size_t)MIN(offset - file->offset, SIZE_MAX);
        TRY(file->sink(file->ctx, NULL, hole));
        file->offset += hole;
    }
    file->offset += size;
    return file->sink(file->ctx, bytes, size);
}

static int read_content(const void *ctx, const struct tree_entry *entry, tree_sink *sink, void *sink_ctx) {
    const struct partial_params *params = ctx;
    struct saved_version version;
    json_t *file = find_current(params, entry, &version);
    const int rc = version_read(params->archive, entry->name, &version, pass_bytes,
                                &(struct extracted_file){sink, sink_ctx, 0}, &(bool){false});
    json_decref(file);
    return rc;
}

/* Reads the summary from a struct fs_description (node/machine/fs). */
static bool describes_encrypted(const struct saved_xattr *xattr) {
    struct cbor_reader reader;
    size_t size = 0;
    cbor_reader_init(&reader, xattr->value, xattr->size);
    for (int group = 0; group < 2; group++) { /* {standing, time, digest}, then {mode, time, user} */
        (void)cbor_get_array(&reader, xattr->size);
        (void)cbor_get_uint(&reader, UINT64_MAX);
        (void)cbor_get_uint(&reader, UINT64_MAX);
        (void)cbor_get_bytes(&reader, xattr->size, &size);
    }

    (void)cbor_get_array(&reader, xattr->size);
    (void)cbor_get_uint(&reader, UINT64_MAX); /* the flags */
    const uint8_t *summary = cbor_get_bytes(&reader, xattr->size, &size);
    return !reader.error && s3_record_is_encrypted(summary, size);
}

/* A file system keeps the system part in an extended attribute. */
static bool is_encrypted(const struct saved_version *version) {
    struct saved_xattr xattr;
    for (size_t i = 0; version->inode && inode_get_xattr(version, i, &xattr); i++) {
        if (strcmp(xattr.name, OWN_XATTRS "object") == 0) {
            return describes_encrypted(&xattr);
        }
    }
    return s3_record_is_encrypted(version->system.summary, version->system.summary_size);
}

/* Returns NULL unless 'get -r' cannot write such a file. */
static const char *find_obstacle(const char *name, const struct saved_version *version, bool is_current) {
    const uint32_t mode = version->attributes.mode;
    struct saved_xattr xattr;
    if (is_current && version->size > 0 && is_encrypted(version)) {
        return "an object with server-side encryption";
    }
    if (!version->inode) {
        return NULL;
    }
    for (size_t i = 0; inode_get_xattr(version, i, &xattr); i++) {
        if (xattr.size > UINT16_MAX) {
            return "an extended attribute of 64 KiB";
        }
    }
    if (strlen(name) > SHOAL_NAME_MAX) {
        return "such a long path";
    }
    if (!S_ISREG(mode) && !S_ISDIR(mode) && !S_ISLNK(mode)) {
        return "a device, socket or named pipe";
    }
    return NULL;
}

struct extraction {
    struct tree_entries entries;
    bool is_incomplete;
};

static void add_entry(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    struct extraction *extraction = ctx;
    struct shoal_file listed = {.name = name, .size = version->size};
    const char *obstacle = find_obstacle(name, version, is_current);
    memcpy(listed.digest.bytes, version->digest.bytes, DIGEST_SIZE);
    listed.attributes.mode = version->attributes.mode | (version->inode ? METADATA_ESCAPED : 0);
    if (obstacle) {
        cli_error("%s is left out: --to does not write %s; restore it into a swarm", name, obstacle);
        extraction->is_incomplete = true;
    } else if (is_current) {
        struct tree_entry *entry = remote_index_add(&extraction->entries, &listed);
        describe(name, version, &entry->metadata);
        entry->has_record = false;
    }
}

int partial_extract(const struct partial_params *params, const char *directory) {
    const struct tree_source source = {.ctx = params, .read_metadata = read_metadata, .read_content = read_content};
    struct extraction extraction = {0};
    struct tree_options options;
    tree_options_init(&options, params->args, PLAN_RESTORE);
    options.source = &source;
    options.plan.skip_unchanged = options.plan.checksum = true;
    options.plan.keep_existing = !params->overwrite;
    options.dry_run = params->dry_run;
    options.json = params->json;

    catalog_each_version(params->catalog, add_entry, &extraction);
    entries_finish(&extraction.entries);
    const int rc = tree_restore_entries(&options, &extraction.entries, directory);
    tree_options_release(&options);
    return rc == CLI_DONE && extraction.is_incomplete ? CLI_FAILED : rc;
}
