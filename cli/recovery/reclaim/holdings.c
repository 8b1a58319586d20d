/* Lists the running swarm into a table of digests; see holdings.h. */
#include "cli/recovery/reclaim/holdings.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/format/fs_access.h"
#include "cli/backup/merge/merge.h"
#include "cli/bucket/description.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/time_units.h"

#define COPIES_MAX 16 /* of one path and size that are compared */

struct digest holdings_fact(enum holding kind, const char *name, const void *detail, size_t size) {
    const uint8_t tag = (uint8_t)kind;
    const struct digest_part parts[] = {{&tag, 1}, {name, strlen(name) + 1}, {detail, size}};
    struct digest fact;
    digest_of_parts(parts, COUNT_OF(parts), &fact);
    return fact;
}

uint64_t holdings_get(const struct holdings *h, enum holding kind, const char *name, const void *detail, size_t size) {
    const struct digest fact = holdings_fact(kind, name, detail, size);
    return digest_map_get(&h->facts, &fact);
}

struct digest holdings_key_digest(const char *key, const void *value, size_t size) {
    return holdings_fact(HOLDS_KEY, key, value, size);
}

static void add_fact(struct holdings *h, enum holding kind, const char *name, const void *detail, size_t size,
                     uint64_t number) {
    const struct digest fact = holdings_fact(kind, name, detail, size);
    if (kind == HOLDS_PATH) {
        digest_map_add(&h->facts, &fact, number);
    } else {
        *digest_map_at(&h->facts, &fact) = number;
    }
}

static void add_with_original(struct holdings *h, enum holding kind, const char *name, const void *detail, size_t size,
                              uint64_t number) {
    char *original = histories_original_name(name);
    add_fact(h, kind, name, detail, size, number);
    if (original) {
        add_fact(h, kind, original, detail, size, number);
    }
    free(original);
}

/* ---- files ---- */

static int read_versions(struct holdings *h, const char *bucket) {
    char prefix[SHOAL_BUCKET_MAX + 2];
    const struct shoal_file *file;
    int status;
    (void)snprintf(prefix, sizeof(prefix), "%s/", bucket);
    struct shoal_op *op = shoal_list(h->shoal, prefix, SHOAL_OPTIONS(shoal_list_options, .old_versions = true));
    while ((status = shoal_file_next(op, &file)) == 0) {
        add_fact(h, HOLDS_VERSION, file->name, &file->version, sizeof(file->version), 1);
        if (file->is_marker) {
            continue;
        }
        add_with_original(h, HOLDS_CONTENT, file->name, &file->digest, DIGEST_SIZE, 1);
        if (!file->is_old) {
            add_with_original(h, HOLDS_CURRENT, file->name, &file->digest, DIGEST_SIZE, 1);
        }
    }
    return cli_end_lookup(op, status == SHOAL_ERR_NO_BUCKET ? SHOAL_ERR_NOT_FOUND : status);
}

struct tree_index {
    struct holdings *holdings;
    struct fs_access access;
};

static void add_inode(void *ctx, const char *name, const struct shoal_fs_stat *stat) {
    const struct tree_index *t = ctx;
    const struct inode_state state = {stat->inode, stat->content, (uint64_t)stat->modified_ns};
    const struct inode_access access = {stat->inode, stat->mode, stat->uid, stat->gid};
    add_fact(t->holdings, HOLDS_INODE, t->access.bucket, &stat->inode, sizeof(stat->inode), 1 + stat->content);
    add_fact(t->holdings, HOLDS_INODE_ACCESS, t->access.bucket, &access, sizeof(access), 1);
    if (S_ISDIR(stat->mode)) {
        add_fact(t->holdings, HOLDS_DIRECTORY, name, "", 0, (uint64_t)stat->gid << 32 | stat->mode);
        add_fact(t->holdings, HOLDS_OWNER, name, &stat->uid, sizeof(stat->uid), 1);
        return;
    }
    add_fact(t->holdings, HOLDS_INODE_STATE, t->access.bucket, &state, sizeof(state),
             1 + (uint64_t)stat->changed_ns / NS_PER_MS);
    add_fact(t->holdings, HOLDS_MODE, name, "", 0, stat->mode);
    add_with_original(t->holdings, HOLDS_PATH, name, &stat->size, sizeof(stat->size), stat->inode);
}

static int read_tree(struct holdings *h, const char *bucket) {
    struct tree_index t = {.holdings = h};
    access_open(&t.access, h->shoal, bucket, 0);
    const int rc = access_walk(&t.access, add_inode, &t);
    access_close(&t.access);
    return rc;
}

static int read_bucket(struct holdings *h, const struct catalog_item *item) {
    struct found_bucket found = {0};
    if (holdings_get(h, HOLDS_BUCKET, item->name, "", 0)) {
        return CLI_DONE;
    }
    const int rc = bucket_find(h->shoal, item->name, &found);
    bucket_description_release(&found.description);
    TRY(rc);
    add_fact(h, HOLDS_BUCKET, item->name, "", 0, bucket_is_missing(&found) ? BUCKET_IS_MISSING : BUCKET_IS_PRESENT);
    if (found.description.is_fs && catalog_bucket_is_fs(item->value)) {
        return read_tree(h, item->name);
    }
    return read_versions(h, item->name);
}

static bool has_content(struct fs_access *access, uint64_t inode, const char *path, const struct saved_version *saved) {
    struct fs_reply found = {0};
    struct progress progress;
    struct content_read content = {.name = path, .stat = &found.r.stat, .progress = &progress};
    const int error = access_call(access, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR, .inode = inode}, &found);
    shoal_op_free(found.op);
    if (error != 0 || (found.r.stat.mode & S_IFMT) != (saved->attributes.mode & S_IFMT)) {
        return false;
    }
    if (saved->extents) {
        content.extents = record_pack("[]");
    }
    progress_init(&progress, "compare", PROGRESS_SIZE_UNKNOWN);
    const bool is_read = access_read(access, &content) == CLI_DONE && !content.is_lost;
    const bool has_same_holes = !saved->extents || json_equal(content.extents, saved->extents);
    progress_clear(&progress);
    json_decref(content.extents);
    return is_read && has_same_holes && digest_equal(&content.digest, &saved->digest);
}

bool holdings_have_file(const struct holdings *h, const char *bucket, const char *path,
                        const struct saved_version *saved) {
    const struct digest fact = holdings_fact(HOLDS_PATH, path, &saved->size, sizeof(saved->size));
    uint64_t inodes[COPIES_MAX];
    struct fs_access access;
    bool is_found = false;
    const size_t count = digest_map_find(&h->facts, &fact, COUNT_OF(inodes), inodes);
    access_open(&access, h->shoal, bucket, 0);
    for (size_t i = 0; i < count && !is_found; i++) {
        is_found = has_content(&access, inodes[i], path, saved);
    }
    access_close(&access);
    return is_found;
}

/* ---- spaces ---- */

static int read_keys(struct holdings *h, const struct shoal_space *space) {
    const struct shoal_key *key;
    int status;
    struct shoal_op *op = shoal_kv_list(h->shoal, space->name, "", NULL);
    while ((status = shoal_key_next(op, &key)) == 0) {
        const struct digest digest = holdings_key_digest(key->key, key->value, key->value_size);
        add_with_original(h, HOLDS_KEY, space->name, &digest, sizeof(digest), 1);
    }
    add_fact(h, HOLDS_SPACE, space->name, "", 0, space->incarnation);
    return cli_end_lookup(op, status);
}

static int read_spaces(struct holdings *h) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_list_current(h->shoal);
    int status = 0, rc = CLI_DONE;
    while (rc == CLI_DONE && (status = shoal_space_next(op, &space)) == 0) {
        if (!holdings_get(h, HOLDS_SPACE, space->name, "", 0)) {
            rc = read_keys(h, space);
        }
    }
    TRY(cli_end_lookup(op, status));
    return rc;
}

int holdings_read(struct holdings *h, struct catalog *catalog) {
    struct catalog_cursor *cursor = catalog_scan(catalog, CATALOG_KIND("bucket"));
    int rc = read_spaces(h);
    for (const struct catalog_entry *entry; rc == CLI_DONE && (entry = catalog_next(cursor));) {
        struct catalog_item bucket;
        catalog_item_init(&bucket, entry);
        rc = read_bucket(h, &bucket);
        catalog_item_release(&bucket);
    }
    catalog_cursor_free(cursor);
    return rc;
}

void holdings_clear(struct holdings *h) {
    digest_map_clear(&h->facts);
}
