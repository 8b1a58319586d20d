/* Presents the files of a catalogue as a source for cli/tree. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/format/inodes.h"
#include "cli/backup/restore/partial.h"
#include "cli/backup/format/saved_sse.h"
#include "cli/local/mount_point.h"
#include "cli/tree/copy/kind.h"
#include "cli/tree/list/remote_index.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"
#include "node/base/name_escape.h"

/* The current version of a name, as its user has stored it. */
struct saved_file {
    struct saved_version version;
    const struct bucket_key *key; /* NULL unless it has been unsealed */
    struct seal seal;
    struct shoal_attributes put; /* in a file system: those of its put, if it had one */
    struct saved_xattr object;   /* `put` and the system part of such a version point into it */
};

/* ---- descriptions ------------------------------------------------------------------------------------------------ */

/* Completes a file that has its saved version. Returns false if its seal is invalid. */
static bool interpret(const struct partial_params *params, const char *name, struct saved_file *file) {
    file->put = (struct shoal_attributes){0};
    inode_get_put(&file->version, &file->object, &file->put, &file->version.system);
    file->key = saved_keys_find(params->keys, name);
    return !file->key || version_unseal(file->key, name, &file->version, &file->seal);
}

/* Loads a listed file. Returns the JSON value into which its blocks and its inode point, for the caller to release. */
static json_t *find_current(const struct partial_params *params, const struct tree_entry *entry,
                            struct saved_file *out) {
    char stored[SHOAL_NAME_MAX + 1];
    const char *name = entry->saved_name ? entry->saved_name : entry->name;
    char *key = catalog_key(entry->listed.is_only_parent ? "parent" : "file",
                            saved_keys_stored_name(params->keys, name, stored), NULL);
    json_t *value = catalog_get_value(params->catalog, key);
    if (!value) { /* it is listed without the default bucket */
        free(key);
        key = catalog_key("file", strchr(name, '/') + 1, NULL);
        value = catalog_get_value(params->catalog, key);
    }
    CHECK(catalog_get_version(catalog_current_version(value), &out->version));
    CHECK(interpret(params, name, out));
    free(key);
    return value;
}

/* The inode overrides the record of a put, as in node/machine/fs/records.c. */
static void describe_inode(const char *name, const struct saved_version *version, struct file_metadata *out) {
    struct shoal_fs_stat stat;
    struct saved_xattr xattr;
    struct buf xattrs;
    if (out->flags & METADATA_UNDER_ACL) { /* The inode has the ACL, unless a mount has removed it. */
        file_xattrs_remove(out->xattrs, &out->xattrs_size, XATTR_ACCESS_ACL);
    }
    CHECK(inode_get_stat(version, &stat));
    out->mode = version->attributes.mode;
    out->mtime_ns = version->attributes.mtime_ns;
    out->flags =
        (out->flags & (METADATA_LINKED | METADATA_SPARSE | METADATA_MORE_XATTRS)) | METADATA_ESCAPED | METADATA_OWNER;
    if (version->extents) {
        out->flags |= METADATA_SPARSE;
    }
    if (stat.links > 1 && !S_ISDIR(stat.mode)) {
        out->flags |= METADATA_LINKED;
        const char *key = strchr(name, '/') ? strchr(name, '/') + 1 : name;
        out->link = file_link_of_inode(stat.inode, key, strlen(key));
    }
    out->uid = stat.uid;
    out->gid = stat.gid;

    buf_init(&xattrs, SIZE_MAX);
    buf_append(&xattrs, out->xattrs, out->xattrs_size);
    for (size_t i = 0; inode_get_xattr(version, i, &xattr); i++) {
        if (strncmp(xattr.name, INODE_OWN_XATTRS, strlen(INODE_OWN_XATTRS)) != 0) {
            file_xattrs_set(&xattrs, &(const struct file_xattr){xattr.name, xattr.value, xattr.size});
        }
    }
    CHECK(!xattrs.error);
    metadata_release(out);
    buf_detach(&xattrs, &out->xattrs, &out->xattrs_size);
}

static void describe(const char *name, const struct saved_file *file, struct file_metadata *out) {
    if (!file->version.inode) {
        metadata_decode(&file->version.attributes, out);
        return;
    }
    metadata_decode(&file->put, out);
    describe_inode(name, &file->version, out);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static int open_file(struct tree_file *file) {
    struct transfer *t = file->side->transfer;
    const char *name = file->entry->name;
    struct saved_file *saved = file->ctx = malloc(sizeof(*saved));
    CHECK(saved);
    json_t *value = find_current(file->side->tree->ctx, file->entry, saved);
    const bool has_inode = saved->version.inode != NULL;
    describe(name, saved, &file->metadata);
    file->size = saved_sse_plain_size(&saved->version);
    file->attributes = saved->version.attributes;
    file->system = saved->version.system;
    file->has_plain_digest = !saved->version.extents;
    json_decref(value);
    if (!has_inode || t->options->plan.direction == PLAN_RESTORE) {
        return CLI_DONE;
    }

    const struct shoal_attributes pairs = metadata_pairs(&saved->put);
    metadata_fit(&file->metadata, &pairs);
    file->entry->metadata.flags |= file->metadata.flags & METADATA_MORE_XATTRS;
    if (metadata_encode(&file->metadata, &pairs, &file->space, &file->attributes) != 0) {
        return transfer_error(t, "", name, "its metadata exceeds 2000 bytes; restore it with --to");
    }
    return CLI_DONE;
}

struct extracted_file {
    tree_sink *sink;
    void *ctx;
    uint64_t offset;
};

static int pass_hole(struct extracted_file *file, uint64_t offset) {
    while (file->offset < offset) {
        const size_t hole = (size_t)MIN(offset - file->offset, SIZE_MAX);
        TRY(file->sink(file->ctx, NULL, hole));
        file->offset += hole;
    }
    return CLI_DONE;
}

static int pass_bytes(void *ctx, uint64_t offset, const uint8_t *bytes, size_t size) {
    struct extracted_file *file = ctx;
    TRY(pass_hole(file, offset));
    file->offset += size;
    return file->sink(file->ctx, bytes, size);
}

static int read_file(struct tree_file *file, tree_sink *sink, void *ctx) {
    const struct partial_params *params = file->side->tree->ctx;
    const char *name = file->entry->name;
    struct saved_file *saved = file->ctx;
    struct extracted_file out = {sink, ctx, 0};
    json_t *value = find_current(params, file->entry, saved);
    int rc;
    if (saved->key) {
        rc = version_read_sealed(params->archive, name, &saved->version, saved->key, &saved->seal, pass_bytes, &out);
    } else if (saved_sse_is_ciphertext(&saved->version)) {
        rc = saved_sse_read(params->archive, name, &saved->version, pass_bytes, &out);
    } else {
        rc = version_read(params->archive, name, &saved->version, pass_bytes, &out, &(bool){false});
    }
    if (rc == CLI_DONE && saved->version.extents) {
        rc = pass_hole(&out, file->size);
    }
    json_decref(value);
    return rc;
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

/* Returns NULL unless the target cannot hold such a file. */
static const char *find_obstacle(const char *name, const struct saved_version *version, bool to_directory) {
    const uint32_t mode = version->attributes.mode;
    struct saved_xattr xattr;
    if (!to_directory && saved_sse_is_ciphertext(version)) {
        return "an object with server-side encryption";
    }
    if (!to_directory && seal_is_present(version->system.summary, version->system.summary_size, NULL)) {
        return "an encrypted file without its key";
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

/* A backup escapes each path of a file system, also one that a put has escaped already. Writes the name of that put.
 * The file system has decoded the bytes that are not UTF-8, so those have only one layer. */
static bool find_put_name(const struct saved_file *file, const char *name, char put_name[SHOAL_NAME_MAX + 1]) {
    char path[SHOAL_NAME_MAX + 1];
    if (!(file->put.mode & METADATA_ESCAPED)) {
        return false;
    }
    (void)snprintf(path, sizeof(path), "%s", name);
    name_unescape(path);
    name_unescape(path);
    return name_escape(path, put_name, SHOAL_NAME_MAX + 1) && strcmp(put_name, name) != 0;
}

struct extraction {
    struct tree_side *side;
    struct tree_entries *entries;
    struct saved_file file;
    bool adds_parents;
};

static void add_entry(void *ctx, const char *stored, const struct saved_version *version, bool is_current) {
    struct extraction *x = ctx;
    struct transfer *t = x->side->transfer;
    const struct partial_params *params = x->side->tree->ctx;
    const bool to_directory = t->options->plan.direction == PLAN_RESTORE;
    char plain[SHOAL_NAME_MAX + 1];
    if (!is_current) {
        return;
    }

    const char *name = saved_keys_plain_name(params->keys, stored, plain);
    x->file.version = *version;
    if (!interpret(params, name, &x->file) || (x->file.key && name == stored)) {
        cli_error("%s is left out: its seal is invalid, so it was changed, cut or renamed without the key", name);
        t->failed++;
        return;
    }
    version = &x->file.version;
    const char *obstacle = find_obstacle(name, version, to_directory);
    if (obstacle) {
        cli_error("%s is left out: %s does not write %s; restore it into a swarm under its own name", name,
                  to_directory ? "--to" : "--to-folder", obstacle);
        t->failed++;
        return;
    }

    char put_name[SHOAL_NAME_MAX + 1];
    const bool is_respelled = find_put_name(&x->file, name, put_name);
    struct shoal_file listed = {.name = is_respelled ? put_name : name, .size = saved_sse_plain_size(version)};
    memcpy(listed.digest.bytes, version->digest.bytes, DIGEST_SIZE);
    if (saved_sse_is_ciphertext(version) && saved_sse_check_key(name, version) != CLI_DONE) {
        t->failed++;
        return;
    }
    listed.attributes.mode = version->attributes.mode | (version->inode ? METADATA_ESCAPED : 0);
    struct tree_entry *entry = remote_index_add(x->entries, "", to_directory, &listed);
    describe(name, &x->file, &entry->metadata);
    entry->stored_ms = version->modified_ms;
    entry->has_digest = !to_directory || !(version->extents || saved_sse_is_ciphertext(version));
    entry->listed.has_record = false;
    entry->listed.is_only_parent = x->adds_parents;
    if (is_respelled) {
        entry->saved_name = strdup(name);
        CHECK(entry->saved_name);
    }
}

bool partial_needs_parent(const struct partial_params *params, const struct catalog_item *parent,
                          struct saved_version *out) {
    const uint32_t open_to_all = S_IRGRP | S_IXGRP | S_IROTH | S_IXOTH;
    const json_t *current = catalog_current_version(parent->value);
    char plain[SHOAL_NAME_MAX + 1];
    char *key = catalog_key("file", parent->name, NULL), *selected = catalog_get(params->catalog, key);
    const bool is_selected = selected != NULL;
    free(selected);
    free(key);
    if (is_selected || !current || !catalog_get_version(current, out) || out->is_lost) {
        return false;
    }
    const char *name = saved_keys_plain_name(params->keys, parent->name, plain);
    struct saved_file file = {.version = *out};
    struct file_metadata m;
    if (!interpret(params, name, &file)) {
        return false;
    }
    describe(name, &file, &m);
    const uint32_t mode = metadata_mode_without_acl(&m);
    metadata_release(&m);
    return S_ISDIR(mode) && (mode & open_to_all) != open_to_all;
}

static void add_parents(struct extraction *x, const struct partial_params *params) {
    struct catalog_cursor *cursor = catalog_scan(params->catalog, CATALOG_KIND("parent"));
    x->adds_parents = true;
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item parent;
        struct saved_version version;
        catalog_item_init(&parent, entry);
        if (partial_needs_parent(params, &parent, &version)) {
            add_entry(x, parent.name, &version, true);
        }
        catalog_item_release(&parent);
    }
    catalog_cursor_free(cursor);
}

/* An existing parent stays as it is. A new one must fail neither this restore nor that of another file. */
static void fit_parent(struct tree_entry *parent, const struct tree_entry *existing) {
    if (existing && !existing->is_implied) {
        metadata_release(&parent->metadata);
        parent->metadata = (struct file_metadata){0};
        parent->is_implied = true;
    } else {
        parent->metadata.mode |= S_IRWXU;
        parent->metadata = volume_reduce(&parent->volume, &parent->metadata);
    }
}

static int hash_bytes(void *hasher, const uint8_t *bytes, size_t size) {
    shoal_hasher_add(hasher, bytes, size);
    return CLI_DONE;
}

static void complete_digest(struct tree_side *side, struct tree_entry *entry) {
    struct saved_file saved;
    struct tree_file file = {.side = side, .entry = entry, .size = entry->size, .ctx = &saved};
    struct shoal_digest digest;
    struct shoal_hasher *hasher = shoal_hasher_new();
    CHECK(hasher);
    entry->has_digest = tree_file_read(&file, hash_bytes, hasher) == CLI_DONE;
    CHECK(shoal_hasher_finish(hasher, &digest) == 0);
    memcpy(entry->digest.bytes, digest.bytes, DIGEST_SIZE);
}

/* The saved digest covers neither holes nor the plain text of an object with server-side encryption. The digest of such
 * a file costs a second reading, which is needed only if the directory has a file of its size. */
static void complete_entries(struct transfer *t) {
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        if (entry->listed.is_only_parent) {
            fit_parent(entry, entries_find(&t->destination, entry->path, true));
        }
        if (entry->is_directory || entry->has_digest) {
            continue;
        }
        const struct tree_entry *local = entries_find(&t->destination, entry->path, false);
        if (local && local->size == entry->size) {
            complete_digest(&t->source_side, entry);
        }
    }
}

static int list_files(struct tree_side *side, const struct tree_scope *scope, struct tree_entries *out) {
    const struct partial_params *params = side->tree->ctx;
    struct extraction extraction = {.side = side, .entries = out};
    CHECK(scope_is_whole(scope));
    catalog_each_version(params->catalog, add_entry, &extraction);
    add_parents(&extraction, params);
    entries_finish(out);
    if (side->transfer->options->plan.direction == PLAN_RESTORE) {
        remote_index_make_restorable(out);
    }
    return CLI_DONE;
}

static int extract(const struct partial_params *params, struct tree target) {
    static const struct tree_kind_ops kind = {
        .list = list_files, .open = open_file, .read = read_file, .complete = complete_entries};
    struct tree source = {.kind = &kind, .root = "", .ctx = params};
    struct tree_options options;
    tree_options_init(&options, params->args, target.swarm ? PLAN_COPY : PLAN_RESTORE);
    options.plan.skip_unchanged = options.plan.checksum = true;
    options.plan.keep_existing = !params->overwrite;
    options.policy.owners &= !params->no_owners;
    options.policy.xattrs &= !params->no_xattrs;
    options.no_ignore = true; /* A restore from a backup is complete. */
    options.dry_run = params->dry_run;
    options.json = params->json;

    int rc = CLI_DONE;
    if (target.swarm) {
        rc = tree_pair_folders(&options, &source, &target);
    }
    if (rc == CLI_DONE && target.swarm && !target.is_sealed && saved_keys_are_used(params->keys)) {
        cli_error("restore: encrypted files would become plain text in %s; choose an encrypted bucket, or use --to",
                  target.root);
        rc = CLI_FAILED;
    }
    if (rc == CLI_DONE) {
        rc = tree_sync(&options, &source, &target, NULL);
    }
    tree_options_release(&options);
    return rc;
}

int partial_extract(const struct partial_params *params, const char *directory) {
    char fault[MOUNT_POINT_TEXT_SIZE];
    if (mount_point_refuse(directory, fault)) {
        cli_error("%s", fault);
        return CLI_FAILED;
    }
    return extract(params, tree_of_directory(directory));
}

int partial_copy(const struct partial_params *params, const char *folder) {
    struct cli_command with_keys = *params->args->command;
    struct cli_args swarm = *params->args;
    with_keys.encryption = SHOAL_ENCRYPTION_KEYS;
    swarm.command = &with_keys;
    return extract(params, tree_of_folder(&swarm, folder));
}
