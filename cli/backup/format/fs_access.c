/* Blocking calls on a bucket with the layout fs; see fs_access.h. */
#include "cli/backup/format/fs_access.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/format/inodes.h"
#include "cli/backup/format/listing.h"
#include "cli/term/command.h"
#include "crypto/errors.h"
#include "node/base/name_escape.h"
#include "crypto/check.h"
#include "node/base/buf.h"
#include "node/base/time_units.h"
#include "node/system/system.h"

#define LARGE_READS_MAX 4
#define ENTRIES_MAX 256 /* of one call */
#define ESCAPED_NAME_SIZE (3 * SHOAL_FS_NAME_MAX + 1)

void access_open(struct fs_access *a, struct shoal *shoal, const char *bucket, uint64_t snapshot) {
    a->fs = shoal_fs_open(shoal, bucket, SHOAL_OPTIONS(shoal_fs_options, .snapshot = snapshot));
    a->shoal = shoal;
    a->bucket = bucket;
    CHECK(a->fs);
    sys_semaphore_init(&a->large_reads, LARGE_READS_MAX);
}

void access_close(struct fs_access *a) {
    shoal_op_free(a->fs);
    sys_semaphore_release(&a->large_reads);
}

int access_call(struct fs_access *a, struct shoal_fs_call call, struct fs_reply *reply) {
    const struct shoal_fs_result *result = NULL;
    call.size = sizeof(call);
    call.now_ns = (int64_t)(sys_wall_ms() * NS_PER_MS);
    shoal_op_free(reply->op);
    reply->op = shoal_fs_call(a->fs, &call);
    const int status = shoal_fs_result(reply->op, &result);
    if (status == 0) {
        reply->r = *result;
    } else {
        reply->r = (struct shoal_fs_result){.error = EIO, .status = status, .message = shoal_op_error(reply->op)};
    }
    return reply->r.error;
}

void access_release(struct fs_access *a, struct shoal_fs_handle *handle) {
    struct fs_reply reply = {0};
    if (handle) {
        (void)access_call(a, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE, .handle = handle}, &reply);
    }
    shoal_op_free(reply.op);
}

int access_report(const struct fs_reply *reply, const char *name) {
    if (reply->r.error == 0) {
        return CLI_DONE;
    }
    if (reply->r.status != 0) {
        cli_error("%s: %s", name, reply->r.message);
        return cli_exit_of(reply->r.status);
    }
    cli_error("%s: %s", name, strerror(reply->r.error));
    return CLI_FAILED;
}

int access_do(struct fs_access *a, struct shoal_fs_call call, const char *name) {
    struct fs_reply reply = {0};
    (void)access_call(a, call, &reply);
    const int rc = access_report(&reply, name);
    shoal_op_free(reply.op);
    return rc;
}

/* ---- the walk --------------------------------------------------------------------------------------------------- */

/* A directory that is being read. The levels are on the heap, because a tree may have any depth. */
struct open_level {
    struct open_level *above;
    struct shoal_fs_handle *handle;
    struct fs_reply page;
    uint64_t offset, next; /* of the next entry: in the directory, and in the page */
    size_t path_size;
};

static const char *path_set(struct buf *path, size_t kept, const char *name, bool is_directory) {
    char escaped[ESCAPED_NAME_SIZE];
    CHECK(name_escape(name, escaped, sizeof(escaped)));
    path->size = kept;
    buf_append(path, escaped, strlen(escaped));
    if (is_directory) {
        buf_append(path, "/", 1);
    }
    buf_append(path, "", 1);
    CHECK(!path->error);
    path->size--;
    return (const char *)path->bytes;
}

static struct open_level *descend(struct fs_access *a, struct open_level *above, uint64_t inode, size_t path_size) {
    struct open_level *level = calloc(1, sizeof(*level));
    CHECK(level);
    CHECK(access_call(a, (struct shoal_fs_call){.kind = SHOAL_FS_OPENDIR, .inode = inode}, &level->page) == 0);
    level->above = above;
    level->handle = level->page.r.handle;
    level->path_size = path_size;
    return level;
}

static struct open_level *ascend(struct fs_access *a, struct open_level *level) {
    struct open_level *above = level->above;
    shoal_op_free(level->page.op);
    access_release(a, level->handle);
    free(level);
    return above;
}

int access_walk(struct fs_access *a, access_visitor *visit, void *ctx) {
    struct fs_reply root = {0};
    struct open_level *level = NULL;
    struct buf path;
    buf_init(&path, SIZE_MAX);
    (void)access_call(a, (struct shoal_fs_call){.kind = SHOAL_FS_GETATTR, .inode = SHOAL_FS_ROOT}, &root);
    int rc = access_report(&root, a->bucket);
    if (rc != CLI_DONE) {
        goto done;
    }

    visit(ctx, path_set(&path, 0, a->bucket, true), &root.r.stat);
    level = descend(a, NULL, SHOAL_FS_ROOT, path.size);
    while (level) {
        if (level->next == level->page.r.number) {
            const struct shoal_fs_call call = {
                .kind = SHOAL_FS_READDIR, .handle = level->handle, .offset = level->offset, .length = ENTRIES_MAX};
            (void)access_call(a, call, &level->page);
            rc = access_report(&level->page, path_set(&path, level->path_size, "", false));
            if (rc != CLI_DONE) {
                goto done;
            }
            level->next = 0;
        }
        if (level->page.r.number == 0) {
            level = ascend(a, level);
            continue;
        }

        const struct shoal_fs_entry *entry = &level->page.r.entries[level->next++];
        level->offset++;
        if (strcmp(entry->name, ".") != 0 && strcmp(entry->name, "..") != 0) {
            CHECK(entry->stat.links > 0); /* only a change through this access leaves the attributes out */
            visit(ctx, path_set(&path, level->path_size, entry->name, S_ISDIR(entry->stat.mode)), &entry->stat);
            if (S_ISDIR(entry->stat.mode)) {
                level = descend(a, level, entry->stat.inode, path.size);
            }
        }
    }
done:
    while (level) {
        level = ascend(a, level);
    }
    shoal_op_free(root.op);
    buf_release(&path);
    return rc;
}

/* ---- content ---------------------------------------------------------------------------------------------------- */

static void add_extent(json_t *extents, uint64_t offset, uint64_t size) {
    const size_t last = json_array_size(extents) - 1;
    uint64_t last_offset = 0, last_size = 0;
    if (inode_get_extent(extents, last, &last_offset, &last_size) && last_offset + last_size == offset) {
        CHECK(json_array_remove(extents, last) == 0);
        offset = last_offset;
        size += last_size;
    }
    record_append(extents, record_pack("[oo]", record_number(offset), record_number(size)));
}

/* The swarm reports only holes of whole blocks, and the extents should depend on the content alone. */
void access_add_extent(json_t *extents, uint64_t offset, const uint8_t *bytes, size_t *first, size_t *end) {
    while (*first < *end && bytes[*end - 1] == 0) {
        --*end;
    }
    while (*first < *end && bytes[*first] == 0) {
        ++*first;
    }
    if (*first < *end) {
        add_extent(extents, offset + *first, *end - *first);
    }
}

static void take_block(struct content_read *content, struct shoal_hasher *hasher, uint64_t offset, const uint8_t *bytes,
                       size_t size) {
    size_t first = 0;
    if (content->extents) {
        access_add_extent(content->extents, offset, bytes, &first, &size);
    }
    if (first == size) {
        return;
    }

    if (content->writer) {
        block_writer_add(content->writer, bytes + first, size - first);
    }
    shoal_hasher_add(hasher, bytes + first, size - first);
    progress_add(content->progress, size - first);
    content->size += size - first;
}

/* Returns 0 or an errno value. */
static int read_blocks(struct fs_access *a, struct shoal_fs_handle *handle, struct content_read *content,
                       struct shoal_hasher *hasher, struct fs_reply *reply) {
    struct shoal_fs_call call = {.handle = handle, .length = SHOAL_FS_BLOCK};
    for (; call.offset < content->stat->size; call.offset += SHOAL_FS_BLOCK) {
        if (content->writer && content->writer->status != CLI_DONE) {
            break;
        }
        if (content->extents) {
            call.kind = SHOAL_FS_SEEK;
            TRY(access_call(a, call, reply));
            call.offset = reply->r.number;
        }
        call.kind = SHOAL_FS_READ;
        TRY(access_call(a, call, reply));
        take_block(content, hasher, call.offset, reply->r.data, reply->r.data_size);
    }
    return 0;
}

static void read_file(struct fs_access *a, struct content_read *content, struct shoal_hasher *hasher,
                      struct fs_reply *reply) {
    int error = access_call(
        a, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .flags = SHOAL_FS_RAW, .inode = content->stat->inode}, reply);
    struct shoal_fs_handle *handle = reply->r.handle;
    if (error == 0) {
        error = read_blocks(a, handle, content, hasher, reply);
    }
    reply->r.error = error == ENXIO ? 0 : error; /* the rest is a hole */
    access_release(a, handle);
}

int access_read(struct fs_access *a, struct content_read *content) {
    const bool is_large = content->stat->stored > SHOAL_FS_BLOCK;
    struct fs_reply reply = {0};
    struct shoal_digest digest;
    if (is_large) {
        sys_semaphore_wait(&a->large_reads);
    }

    struct shoal_hasher *hasher = shoal_hasher_new();
    CHECK(hasher);
    if (S_ISREG(content->stat->mode) && content->stat->size > 0) {
        read_file(a, content, hasher, &reply);
    } else if (S_ISLNK(content->stat->mode)) {
        const struct shoal_fs_call call = {.kind = SHOAL_FS_READLINK, .inode = content->stat->inode};
        if (access_call(a, call, &reply) == 0) {
            take_block(content, hasher, 0, reply.r.data, reply.r.data_size);
        }
    }
    CHECK(shoal_hasher_finish(hasher, &digest) == 0);
    if (is_large) {
        sys_semaphore_post(&a->large_reads);
    }

    memcpy(content->digest.bytes, digest.bytes, DIGEST_SIZE);
    content->is_lost = status_is_corrupt(reply.r.status);
    int rc = CLI_DONE;
    if (!content->is_lost) {
        rc = access_report(&reply, content->name);
    }
    shoal_op_free(reply.op);
    return rc;
}
