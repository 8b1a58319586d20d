/* Saves a bucket with the layout fs from a snapshot of its own. The names are sorted by their inodes, and so are the
 * saved files. A file is therefore read once for all its links, and not again after a rename (I19). */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/format/fs_access.h"
#include "cli/backup/format/inodes.h"
#include "cli/backup/save/save.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/system.h"
#include "node/base/fs_backup.h"

#define ABANDONED_MS ((uint64_t)7 * 24 * 3600 * 1000) /* for the snapshot of another backup directory */

enum saved_source { SAVED_PREVIOUS, SAVED_RESUMED, SAVED_SOURCES };

struct tree_saver {
    const struct save_context *params;
    struct fs_access access;             /* to the snapshot */
    struct catalog saved[SAVED_SOURCES]; /* an inode's key -> the value of a file */
    struct catalog found;                /* an inode's key and a name -> its stat as in memory, in hexadecimal */
    atomic_int failure;                  /* an exit code; no further file is tried */
};

struct inode_job {
    struct shoal_fs_stat stat;
    json_t *names;
};

/* ---- one inode -------------------------------------------------------------------------------------------------- */

static int read_xattrs(struct tree_saver *s, const struct shoal_fs_stat *stat, const char *name, json_t *out) {
    struct fs_reply list = {0}, value = {0};
    struct shoal_fs_call call = {.kind = SHOAL_FS_LISTXATTR, .inode = stat->inode};
    (void)access_call(&s->access, call, &list);
    int rc = access_report(&list, name);
    if (rc != CLI_DONE) {
        goto done;
    }

    call.kind = SHOAL_FS_GETXATTR;
    for (size_t at = 0; at < list.r.data_size; at += strlen(call.name) + 1) {
        call.name = (const char *)list.r.data + at;
        CHECK(memchr(call.name, '\0', list.r.data_size - at));
        (void)access_call(&s->access, call, &value);
        rc = access_report(&value, name);
        if (rc != CLI_DONE) {
            goto done;
        }
        record_append(out, record_pack("[oo]", record_hex(call.name, strlen(call.name)),
                                       record_hex(value.r.data, value.r.data_size)));
    }
done:
    shoal_op_free(list.op);
    shoal_op_free(value.op);
    return rc;
}

/* Builds the record of an inode, without its content. An unchanged inode takes its extended attributes from the
 * previous snapshot. The root never does: a recreated bucket has the same root number, so an equal change counter
 * proves nothing there. */
static int describe(struct tree_saver *s, const struct shoal_fs_stat *stat, const char *name, const json_t *previous,
                    json_t **ret_version) {
    const json_t *inode = json_object_get(catalog_current_version(previous), "inode");
    uint64_t change = 0;
    const bool may_reuse = !s->params->save->full && !s->params->save->previous_has_gaps;
    const bool is_unchanged = may_reuse && stat->inode != SHOAL_FS_ROOT &&
                              record_get_number(inode, "change", &change) && change == stat->change;
    if (is_unchanged) {
        *ret_version = inode_describe(stat, json_incref(json_object_get(inode, "xattrs")));
        return CLI_DONE;
    }
    json_t *xattrs = record_pack("[]");
    *ret_version = inode_describe(stat, xattrs);
    if (stat->xattr_bytes == 0) {
        return CLI_DONE;
    }
    return read_xattrs(s, stat, name, xattrs);
}

/* Takes the content over if the saved file has it. With `verify`, the blocks are read. */
static bool reuse_content(const struct tree_saver *s, const json_t *file, bool verify, json_t *version) {
    const json_t *known = catalog_current_version(file);
    struct saved_version saved;
    if (!json_equal(json_object_get(known, "version"), json_object_get(version, "version"))) {
        return false;
    }
    if (!catalog_get_version(known, &saved) || saved.is_lost) {
        return false;
    }
    if (!blocks_are_stored(s->params->save->archive, saved.blocks, saved.data_size, verify)) {
        return false;
    }

    record_set(version, "digest", record_hex(&saved.digest, DIGEST_SIZE));
    record_set(version, "blocks", json_incref(json_object_get(known, "blocks")));
    if (saved.extents) {
        record_set(version, "extents", json_incref(json_object_get(known, "extents")));
    }
    return true;
}

/* A lost file has no known digest, so it gets one that matches no content (I18). */
static void describe_lost(const char *name, json_t *version) {
    char *text = record_text(record_pack("[sO]", name, json_object_get(version, "version")));
    struct digest digest;
    digest_of(text, strlen(text), &digest);
    free(text);
    record_set(version, "digest", record_hex(&digest, DIGEST_SIZE));
    record_set(version, "blocks", record_pack("[]"));
    record_set(version, "lost", json_true());
}

static int download(struct tree_saver *s, const struct shoal_fs_stat *stat, const char *name, const json_t *previous,
                    json_t *version) {
    struct block_writer writer;
    json_t *blocks = record_pack("[]");
    struct content_read content = {.name = name, .stat = stat, .writer = &writer, .progress = s->params->progress};
    if (S_ISREG(stat->mode) && stat->stored < stat->size) {
        content.extents = record_pack("[]");
    }
    block_writer_init(&writer, s->params->save->archive, blocks);
    const int rc = access_read(&s->access, &content);
    const int written = block_writer_finish(&writer, rc == CLI_DONE && !content.is_lost);
    *s->params->read_bytes += content.size;

    if (!content.is_lost) {
        record_set(version, "digest", record_hex(&content.digest, DIGEST_SIZE));
        record_set(version, "blocks", json_incref(blocks));
        if (content.extents) {
            CHECK(json_object_set(version, "extents", content.extents) == 0);
        }
    } else if (reuse_content(s, previous, true, version)) {
        cli_warning("the swarm cannot read %s, so the snapshot takes it from the previous one; "
                    "'shoal restore BACKUP NAME' repairs it",
                    name);
    } else {
        describe_lost(name, version);
    }
    json_decref(blocks);
    json_decref(content.extents);
    if (rc != CLI_DONE) {
        return rc;
    }
    return written;
}

static void record_names(const struct tree_saver *s, const json_t *names, json_t *version, bool is_new) {
    for (size_t i = 0; i < json_array_size(names); i++) {
        char *key = catalog_key("file", json_string_value(json_array_get(names, i)), NULL);
        char *value = record_text(record_pack("{s[O]sb}", "versions", version, "removed", false));
        if (is_new && i == 0) {
            s->params->journal(s->params->ctx, key, value);
        }
        catalog_set(s->params->out, key, value);
    }
}

static void free_job(void *job) {
    json_decref(((struct inode_job *)job)->names);
    free(job);
}

/* The blocks of an interrupted run were not synced, so they are verified. */
static int save_inode(void *ctx, struct pool_worker *worker, void *job) {
    struct tree_saver *s = ctx;
    const struct inode_job *j = job;
    const char *name = json_string_value(json_array_get(j->names, 0));
    char *key = inode_key(j->stat.inode);
    json_t *previous = catalog_get_value(&s->saved[SAVED_PREVIOUS], key);
    json_t *resumed = catalog_get_value(&s->saved[SAVED_RESUMED], key);
    json_t *version = NULL;
    (void)worker;
    int rc = s->failure;
    if (rc != CLI_DONE) {
        goto done;
    }
    rc = describe(s, &j->stat, name, previous, &version);
    if (rc != CLI_DONE) {
        goto done;
    }

    bool is_reused = false;
    if (!s->params->save->full) {
        is_reused = reuse_content(s, previous, false, version);
    }
    if (!is_reused) {
        is_reused = reuse_content(s, resumed, true, version);
    }
    if (!is_reused) {
        rc = download(s, &j->stat, name, previous, version);
        if (rc != CLI_DONE) {
            goto done;
        }
    }
    record_names(s, j->names, version, !is_reused);
    progress_finish(s->params->progress,
                    (struct progress_amount){!S_ISDIR(j->stat.mode), S_ISDIR(j->stat.mode) ? 0 : j->stat.size});
done:
    if (rc != CLI_DONE) {
        s->failure = rc;
    }
    json_decref(version);
    json_decref(previous);
    json_decref(resumed);
    free(key);
    free_job(job);
    return rc;
}

/* ---- the tree --------------------------------------------------------------------------------------------------- */

static void index_files(struct catalog *catalog, const char *bucket, struct catalog *out) {
    struct catalog_cursor *cursor = catalog_scan_bucket(catalog, bucket);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        json_t *file = json_loads(entry->value, 0, NULL);
        struct saved_version saved;
        struct shoal_fs_stat stat;
        if (catalog_get_version(catalog_current_version(file), &saved) && saved.inode &&
            inode_get_stat(&saved, &stat)) {
            char *value = strdup(entry->value);
            CHECK(value);
            catalog_set(out, inode_key(stat.inode), value);
        }
        json_decref(file);
    }
    catalog_cursor_free(cursor);
}

static void note_name(void *found, const char *name, const struct shoal_fs_stat *stat) {
    char *key = NULL;
    char *value = malloc(HEX_SIZE(sizeof(*stat)));
    CHECK(value);
    CHECK(asprintf(&key, "%016" PRIx64 "%s", stat->inode, name) > 0);
    hex_encode((const uint8_t *)stat, sizeof(*stat), value);
    catalog_set(found, key, value);
}

static int save_inodes(struct tree_saver *s) {
    struct catalog_cursor *cursor = catalog_scan(&s->found, "");
    const struct catalog_entry *entry = catalog_next(cursor);
    struct worker_pool pool;
    pool_start(&pool, &(const struct pool_params){.interrupt_fd = -1, .work = save_inode, .drop = free_job, .ctx = s});
    pool.workers_max = MIN(pool.workers_max, ACCESS_WORKERS);
    while (entry && !s->failure) {
        char inode[INODE_KEY_SIZE - 1];
        struct inode_job *j = malloc(sizeof(*j));
        CHECK(j);
        CHECK(hex_decode(entry->value, sizeof(j->stat), (uint8_t *)&j->stat) == 0);
        j->names = record_pack("[]");
        memcpy(inode, entry->key, sizeof(inode));
        for (; entry && memcmp(entry->key, inode, sizeof(inode)) == 0; entry = catalog_next(cursor)) {
            record_append(j->names, json_string(entry->key + sizeof(inode)));
        }
        if (!pool_submit(&pool, j)) {
            break;
        }
    }
    catalog_cursor_free(cursor);
    const int rc = pool_finish(&pool);
    return s->failure ? s->failure : rc;
}

static int save_fs_snapshot(const struct save_context *params, const char *bucket, uint64_t snapshot) {
    struct tree_saver s = {.params = params};
    struct catalog *const sources[SAVED_SOURCES] = {
        [SAVED_PREVIOUS] = params->save->previous, [SAVED_RESUMED] = params->resumed};
    access_open(&s.access, params->save->shoal, bucket, snapshot);
    catalog_init(&s.found, params->save->archive);
    for (size_t i = 0; i < SAVED_SOURCES; i++) {
        catalog_init(&s.saved[i], params->save->archive);
        index_files(sources[i], bucket, &s.saved[i]);
    }

    int rc = access_walk(&s.access, note_name, &s.found);
    if (rc == CLI_DONE) {
        rc = save_inodes(&s);
    }
    for (size_t i = 0; i < SAVED_SOURCES; i++) {
        catalog_clear(&s.saved[i]);
    }
    catalog_clear(&s.found);
    access_close(&s.access);
    return rc;
}

/* ---- the snapshot ----------------------------------------------------------------------------------------------- */

/* Derives the snapshot's name from the backup directory. This run holds that directory's lock, so an existing snapshot
 * of this name is a leftover, and can be removed. */
static int name_fs_snapshot(const struct archive *archive, char out[FS_SNAPSHOT_NAME_SIZE]) {
    char *path = realpath(archive->path, NULL);
    struct stat st;
    struct digest tag;
    if (!path || fstat(archive->fd, &st) != 0) {
        const int rc = archive_fail(archive, "read", ".");
        free(path);
        return rc;
    }
    digest_of_parts((const struct digest_part[]){{&st.st_ino, sizeof(st.st_ino)}, {path, strlen(path)}}, 2, &tag);
    hex_encode(tag.bytes, FS_SNAPSHOT_TAG_SIZE, stpcpy(out, FS_SNAPSHOT_START));
    free(path);
    return CLI_DONE;
}

static int remove_fs_snapshot(struct fs_access *access, const char *name) {
    struct fs_reply reply = {0};
    const int error =
        access_call(access, (struct shoal_fs_call){.kind = SHOAL_FS_SNAPSHOT_REMOVE, .name = name}, &reply);
    int rc = CLI_DONE;
    if (error != ENOENT) {
        rc = access_report(&reply, access->bucket);
    }
    shoal_op_free(reply.op);
    return rc;
}

static int remove_leftovers(struct fs_access *access, const char *own) {
    struct fs_reply list = {0};
    (void)access_call(access, (struct shoal_fs_call){.kind = SHOAL_FS_SNAPSHOTS}, &list);
    int rc = access_report(&list, access->bucket);
    if (rc != CLI_DONE) {
        goto done;
    }
    for (uint64_t i = 0; i < list.r.number; i++) {
        const struct shoal_fs_snapshot *snapshot = &list.r.snapshots[i];
        const bool is_of_backup = fs_snapshot_is_of_backup(snapshot->name, strlen(snapshot->name));
        if (is_of_backup && (strcmp(snapshot->name, own) == 0 || snapshot->created_ms + ABANDONED_MS < sys_wall_ms())) {
            rc = remove_fs_snapshot(access, snapshot->name);
            if (rc != CLI_DONE) {
                goto done;
            }
        }
    }
done:
    shoal_op_free(list.op);
    return rc;
}

static int take_fs_snapshot(const struct archive *archive, struct fs_access *present, char name[FS_SNAPSHOT_NAME_SIZE],
                            struct fs_reply *reply) {
    TRY(name_fs_snapshot(archive, name));
    TRY(remove_leftovers(present, name));
    (void)access_call(present, (struct shoal_fs_call){.kind = SHOAL_FS_SNAPSHOT, .name = name}, reply);
    return access_report(reply, present->bucket);
}

int save_tree(const struct save_context *params, const char *bucket) {
    char name[FS_SNAPSHOT_NAME_SIZE] = "";
    struct fs_access present;
    struct fs_reply taken = {0};
    access_open(&present, params->save->shoal, bucket, 0);
    int rc = take_fs_snapshot(params->save->archive, &present, name, &taken);
    if (taken.r.status == ERR_DAMAGED) {
        cli_error("the snapshot omits the bucket %s, because the head of its file system is corrupt", bucket);
        rc = CLI_DONE;
    } else if (rc != CLI_DONE) {
        cli_error("cannot take a snapshot of the bucket %s; see 'shoal snapshot ls %s'", bucket, bucket);
    } else {
        rc = save_fs_snapshot(params, bucket, taken.r.number);
        if (remove_fs_snapshot(&present, name) != CLI_DONE) {
            cli_warning("the bucket %s keeps its snapshot %s until the next backup", bucket, name);
        }
    }
    shoal_op_free(taken.op);
    access_close(&present);
    return rc;
}
