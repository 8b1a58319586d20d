/* Presents the files of a catalogue as a stored tree, which cli/tree then restores as 'get -r' does. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/inodes.h"
#include "cli/backup/partial.h"
#include "cli/tree/remote_index.h"
#include "cli/tree/transfer.h"
#include "crypto/check.h"
#include "node/base/codec.h"
#include "node/base/s3_record.h"

#define OWN_XATTRS "shoal." /* a mount hides them too */

/* Returns the JSON value into which `out` points, for the caller to release. */
static json_t *find_current(const struct partial_params *p, const struct tree_entry *e, struct saved_version *out) {
    char *key = catalog_key("file", e->name, NULL);
    json_t *file = catalog_get_value(p->catalog, key);
    if (!file) { /* it is listed without the default bucket */
        free(key);
        key = catalog_key("file", strchr(e->name, '/') + 1, NULL);
        file = catalog_get_value(p->catalog, key);
    }
    CHECK(catalog_get_version(catalog_current_version(file), out));
    free(key);
    return file;
}

/* Hard links belong together within their bucket. */
static void describe_inode(const char *name, const struct saved_version *v, struct file_metadata *out) {
    struct shoal_fs_stat stat;
    struct saved_xattr x;
    struct buf xattrs;
    CHECK(inode_get_stat(v, &stat));
    out->flags = METADATA_ESCAPED | METADATA_OWNER | (v->extents ? METADATA_SPARSE : 0) |
                 (stat.links > 1 && !S_ISDIR(stat.mode) ? METADATA_LINKED : 0);
    out->uid = stat.uid;
    out->gid = stat.gid;
    put_u64(out->link_id, stat.inode);
    for (const char *slash = name; (slash = strchr(slash, '/')); slash++) {
        out->link_depth++;
    }
    buf_init(&xattrs, SIZE_MAX);
    for (size_t i = 0; inode_get_xattr(v, i, &x); i++) {
        uint8_t size[sizeof(uint16_t)];
        if (strncmp(x.name, OWN_XATTRS, strlen(OWN_XATTRS)) == 0) {
            continue;
        }
        put_u16(size, (uint16_t)x.size);
        buf_append(&xattrs, x.name, strlen(x.name) + 1);
        buf_append(&xattrs, size, sizeof(size));
        buf_append(&xattrs, x.value, x.size);
    }
    CHECK(!xattrs.error);
    out->xattrs = xattrs.bytes;
    out->xattrs_size = xattrs.size;
}

static void describe(const char *name, const struct saved_version *v, struct file_metadata *out) {
    metadata_decode(&v->attributes, out);
    if (v->inode) {
        describe_inode(name, v, out);
    }
}

static void read_metadata(const void *ctx, const struct tree_entry *e, struct file_metadata *out) {
    struct saved_version v;
    json_t *file = find_current(ctx, e, &v);
    describe(e->name, &v, out);
    json_decref(file);
}

struct extracted_file {
    tree_sink *sink;
    void *ctx;
    uint64_t offset;
};

static int pass_bytes(void *ctx, uint64_t offset, const uint8_t *bytes, size_t size) {
    struct extracted_file *f = ctx;
    int rc = CLI_DONE;
    for (size_t hole; rc == CLI_DONE && f->offset < offset; f->offset += hole) {
        hole = offset - f->offset < SIZE_MAX ? (size_t)(offset - f->offset) : SIZE_MAX;
        rc = f->sink(f->ctx, NULL, hole);
    }
    f->offset += size;
    return rc ? rc : f->sink(f->ctx, bytes, size);
}

static int read_content(const void *ctx, const struct tree_entry *e, tree_sink *sink, void *sink_ctx) {
    const struct partial_params *p = ctx;
    struct saved_version v;
    json_t *file = find_current(p, e, &v);
    const int rc =
        version_read(p->archive, e->name, &v, pass_bytes, &(struct extracted_file){sink, sink_ctx, 0}, &(bool){false});
    json_decref(file);
    return rc;
}

/* A file system keeps the system part in an extended attribute (struct fs_description in node/machine/fs). */
static bool is_encrypted(const struct saved_version *v) {
    struct saved_xattr x;
    for (size_t i = 0; v->inode && inode_get_xattr(v, i, &x); i++) {
        if (strcmp(x.name, OWN_XATTRS "object") == 0) {
            struct cbor_reader r;
            size_t size = 0;
            cbor_reader_init(&r, x.value, x.size);
            for (int group = 0; group < 2; group++) { /* {standing, time, digest}, then {mode, time, user} */
                (void)cbor_get_array(&r, x.size);
                (void)cbor_get_uint(&r, UINT64_MAX);
                (void)cbor_get_uint(&r, UINT64_MAX);
                (void)cbor_get_bytes(&r, x.size, &size);
            }
            (void)cbor_get_array(&r, x.size);
            (void)cbor_get_uint(&r, UINT64_MAX); /* the flags */
            const uint8_t *summary = cbor_get_bytes(&r, x.size, &size);
            return !r.error && s3_record_is_encrypted(summary, size);
        }
    }
    return s3_record_is_encrypted(v->system.summary, v->system.summary_size);
}

/* Returns NULL unless 'get -r' cannot write such a file. */
static const char *find_obstacle(const char *name, const struct saved_version *v) {
    const uint32_t mode = v->attributes.mode;
    struct saved_xattr x;
    for (size_t i = 0; inode_get_xattr(v, i, &x); i++) {
        if (x.size > UINT16_MAX) {
            return "an extended attribute of 64 KiB";
        }
    }
    return strlen(name) > SHOAL_NAME_MAX                     ? "such a long path"
           : S_ISREG(mode) || S_ISDIR(mode) || S_ISLNK(mode) ? NULL
                                                             : "a device, socket or named pipe";
}

struct extraction {
    struct tree_entries entries;
    bool is_incomplete;
};

static void add_entry(void *ctx, const char *name, const struct saved_version *v, bool is_current) {
    struct extraction *x = ctx;
    struct shoal_file listed = {.name = name, .size = v->size};
    const char *obstacle = is_current && v->size > 0 && is_encrypted(v) ? "an object with server-side encryption"
                           : v->inode                                   ? find_obstacle(name, v)
                                                                        : NULL;
    memcpy(listed.digest.bytes, v->digest.bytes, DIGEST_SIZE);
    listed.attributes.mode = v->attributes.mode | (v->inode ? METADATA_ESCAPED : 0);
    if (obstacle) {
        cli_error("%s is left out: --to does not write %s; restore it into a swarm", name, obstacle);
        x->is_incomplete = true;
    } else if (is_current) {
        struct tree_entry *e = remote_index_add(&x->entries, &listed);
        describe(name, v, &e->metadata);
        e->has_record = false;
    }
}

int partial_extract(const struct partial_params *p, const char *directory) {
    const struct tree_source source = {.ctx = p, .read_metadata = read_metadata, .read_content = read_content};
    struct extraction x = {0};
    struct tree_options o;
    tree_options_init(&o, p->args, PLAN_RESTORE);
    o.source = &source;
    o.plan.skip_unchanged = o.plan.checksum = true;
    o.plan.keep_existing = !p->overwrite;
    o.dry_run = p->dry_run;
    o.json = p->json;
    catalog_each_version(p->catalog, add_entry, &x);
    entries_finish(&x.entries);
    const int rc = tree_restore_entries(&o, &x.entries, directory);
    tree_options_release(&o);
    return rc == CLI_DONE && x.is_incomplete ? CLI_FAILED : rc;
}
