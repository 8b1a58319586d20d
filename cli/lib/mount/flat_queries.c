/* Answers the mount's queries on a flat bucket with stats, listings and ranged gets. A folder hides a file of the same
 * name, and a key is left out from its first component that is no valid name. */
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "cli/lib/mount/flat_internal.h"
#include "crypto/minmax.h"

#define RETRY_EVERY_MS 250

struct flat_query {
    struct client_op op;
    struct mount *mount;
    struct fs_request request;    /* its name is in `name` */
    char name[NAME_KEY_MAX + 1];  /* FS_READDIR: the cursor, which is the rest of a key after the folder */
    char path[NAME_TEXT_MAX + 1]; /* of the inode, with the bucket */
    size_t key_at, path_size;
    uint8_t version[FLAT_VERSION_SIZE];
    struct client_op *child;
    bool is_second_stage;
    uint64_t retry_at_ms, give_up_ms;
    struct buf page; /* FS_READDIR: struct page_entry */
    size_t listed;   /* also counts invalid names */
    size_t decided;  /* so many entries of the page are in `data`, or hidden */
    struct buf data;
    struct fs_response response;
};

struct page_entry {
    char name[FS_NAME_MAX + 2]; /* terminated; that of a folder ends with a slash */
    struct fs_inode inode;
};

/* The functions that return an int return 0 when they are done, CLIENT_PENDING, or an error. */

static void end_child(struct flat_query *q) {
    client_op_free(q->child);
    q->child = NULL;
}

static int refuse(struct flat_query *q, enum fs_refusal refusal) {
    q->response.refusal = (uint8_t)refusal;
    return 0;
}

/* ---- requests to the swarm ---- */

struct flat_path {
    char bytes[NAME_TEXT_MAX + NAME_KEY_MAX + 2];
    struct client_text name, key;
};

static void path_below(const struct flat_query *q, const char *name, const char *end, struct flat_path *out) {
    const size_t size = (size_t)snprintf(out->bytes, sizeof(out->bytes), "%s%s%s", q->path, name, end);
    out->name = (struct client_text){out->bytes, size};
    out->key = (struct client_text){out->bytes + q->key_at, size - q->key_at};
}

static int list_next(struct flat_query *q, const struct client_list_params *params, struct client_listed *out) {
    if (!q->child) {
        q->child = client_list(q->op.client, &q->op, params);
    }
    if (!q->child) {
        return ERR_NOMEM;
    }
    return client_list_next(q->child, out);
}

static int has_folder(struct flat_query *q, const char *name, bool *ret_has) {
    struct client_listed first;
    struct flat_path path;
    path_below(q, name, "/", &path);
    const struct client_list_params params = {
        .scope = LISTING_FILES, .prefix = path.name, .page_size = 1, .any_one = true};
    int rc = CLIENT_DONE;
    if (path.key.size <= NAME_KEY_MAX) {
        rc = list_next(q, &params, &first);
    }
    if (rc != 0 && rc != CLIENT_DONE) {
        return rc;
    }

    *ret_has = rc == 0;
    end_child(q);
    return 0;
}

/* Sets *ret_file to the current version, or to NULL if there is none. */
static int stat_file(struct flat_query *q, const char *name, uint64_t parent, const struct flat_inode **ret_file) {
    const struct client_message *message = NULL;
    struct flat_path path;
    path_below(q, name, "", &path);
    const struct client_message request = {.kind = CLIENT_STAT, .u.get.name = path.name};
    if (!q->child) {
        q->child = client_file_request(q->op.client, &q->op, &request, NULL);
    }

    *ret_file = NULL;
    if (!q->child) {
        return ERR_NOMEM;
    }
    const int rc = client_file_response(q->child, &message);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }

    struct client_entry entry = {.size = message->u.stat_reply.size,
                                 .modified_ms = message->u.stat_reply.modified_ms,
                                 .attributes = message->u.stat_reply.attributes};
    memcpy(entry.version, message->u.stat_reply.version, sizeof(entry.version));
    *ret_file = flat_inode_add(q->mount, parent, path.key, &entry);
    return *ret_file ? 0 : ERR_NOMEM;
}

/* ---- inodes and content ---- */

static int lookup(struct flat_query *q) {
    const struct flat_inode *node = NULL;
    struct flat_path path;
    struct name parsed;
    bool is_folder = false;
    path_below(q, q->name, "", &path);
    if (!fs_name_valid(q->request.name) || name_parse(path.name.bytes, path.name.size, &parsed) != 0) {
        return refuse(q, FS_NO_ENTRY);
    }

    if (!q->is_second_stage) {
        TRY(has_folder(q, q->name, &is_folder));
        q->is_second_stage = true;
    }
    if (is_folder) {
        path_below(q, q->name, "/", &path);
        node = flat_inode_add(q->mount, q->request.inode, path.key, NULL);
        if (!node) {
            return ERR_NOMEM;
        }
    } else {
        TRY(stat_file(q, q->name, q->request.inode, &node));
        if (!node) {
            return refuse(q, FS_NO_ENTRY);
        }
    }
    q->response.inode = node->inode;
    return 0;
}

static int read_block(struct flat_query *q) {
    const uint32_t from = (uint32_t)q->request.to_offset;
    q->response.more = q->request.length != 0;
    struct client_message request = {.kind = CLIENT_GET,
                                     .u.get = {.name = {q->path, q->path_size},
                                               .offset = q->request.offset * FS_BLOCK + from,
                                               .length = q->response.more ? q->request.length : FS_BLOCK}};
    const uint8_t *bytes = NULL;
    size_t size = 0;
    int rc;

    if (!q->child) {
        memcpy(request.u.get.version, q->version, sizeof(q->version));
        buf_clear(&q->data);
        q->child = client_get(q->op.client, &q->op, &(const struct client_get_params){.request = &request});
    }
    if (!q->child) {
        return ERR_NOMEM;
    }

    while ((rc = client_get_read(q->child, &bytes, &size)) == 0) {
        const uint32_t end = fs_patches_end(fs_bytes_of(&q->data));
        fs_patches_write(&q->data, MAX(from, end), bytes, (uint32_t)size);
    }
    if (rc == CLIENT_DONE) {
        return 0;
    }
    if (rc == ERR_NOT_FOUND || rc == ERR_STALE) {
        return refuse(q, FS_NO_INODE);
    }
    return rc;
}

/* A version never changes, so only an open has a reason to ask the swarm: its name may have a newer one. */
static int getattr(struct flat_query *q) {
    const struct flat_inode *current = NULL;
    const uint32_t type = q->response.inode.mode & FS_TYPE;
    if (!(q->request.flags & FS_WITH_DATA) || type == FS_DIRECTORY) {
        return 0;
    }
    if (type == FS_SYMLINK) {
        return read_block(q);
    }

    TRY(stat_file(q, "", q->response.inode.parent, &current));
    struct flat_inode *node = flat_inode_find(q->mount, q->request.inode);
    if (!node) {
        return refuse(q, FS_NO_INODE);
    }
    if (node != current) {
        flat_inode_unlink(q->mount, node);
    }
    q->response.inode = node->inode;
    q->response.more = true;
    return 0;
}

static int seek(struct flat_query *q) {
    q->response.number = q->request.flags & FS_TO_HOLE ? q->response.inode.size : q->request.offset;
    if (q->request.offset >= q->response.inode.size) {
        return refuse(q, FS_NO_DATA);
    }
    return 0;
}

static int usage(struct flat_query *q) {
    struct client_bucket bucket = {0};
    if (!q->child) {
        q->child = client_buckets(q->op.client, &q->op, q->mount->bucket);
    }
    if (!q->child) {
        return ERR_NOMEM;
    }
    const int rc = client_buckets_next(q->child, &bucket);
    if (rc != 0 && rc != CLIENT_DONE && rc != ERR_NOT_FOUND) {
        return rc;
    }
    schema_encode(&fs_usage_schema, &(const struct fs_usage){.inodes = bucket.names, .bytes = bucket.bytes}, &q->data);
    return 0;
}

/* ---- directories ---- */

/* Moves the cursor to the entry, and adds it to the page if it has a valid name. */
static int take_listed(struct flat_query *q, const struct client_listed *listed) {
    const struct client_text name = listed->entry.name;
    const char *slash = memchr(name.bytes, '/', name.size); /* names in the default bucket may have none */
    const size_t key_at = slash ? (size_t)(slash + 1 - name.bytes) : 0;
    const size_t folder_size = q->path_size - q->key_at;
    const struct client_text key = {name.bytes + key_at, name.size - key_at};
    const size_t slash_size = listed->is_folder ? 1 : 0;
    if (key.size < folder_size + slash_size || key.size > NAME_KEY_MAX) {
        return ERR_PROTOCOL;
    }

    const size_t size = key.size - folder_size;
    memcpy(q->name, key.bytes + folder_size, size);
    q->name[size] = '\0';
    q->listed++;
    if (!fs_name_valid((struct space_bytes){(const uint8_t *)q->name, size - slash_size})) {
        return 0;
    }

    const struct flat_inode *node =
        flat_inode_add(q->mount, q->request.inode, key, listed->is_folder ? NULL : &listed->entry);
    if (!node) {
        return ERR_NOMEM;
    }
    struct page_entry entry = {.inode = node->inode};
    memcpy(entry.name, q->name, size);
    buf_append(&q->page, &entry, sizeof(entry));
    return q->page.error;
}

static int list_page(struct flat_query *q) {
    struct client_listed listed;
    struct flat_path after;
    int rc;

    path_below(q, q->name, "", &after);
    const struct client_list_params params = {.scope = LISTING_FILES,
                                              .prefix = {q->path, q->path_size},
                                              .delimiter = {"/", 1},
                                              .after = {after.key.bytes, q->name[0] ? after.key.size : 0},
                                              .page_size = FS_PAGE_MAX + 1};
    while ((rc = list_next(q, &params, &listed)) == 0 && q->listed < FS_PAGE_MAX) {
        rc = take_listed(q, &listed);
        if (rc != 0) {
            break;
        }
    }

    q->response.more = rc == 0;
    q->response.name = space_bytes_from(q->name);
    return rc == CLIENT_DONE ? 0 : rc;
}

/* Whether the folder `name`/ sorts after this later entry. Names such as "a.txt" lie between "a" and "a/". */
static bool folder_may_follow(const char *name, const char *later) {
    const size_t size = strlen(name);
    return strncmp(name, later, size) == 0 && (uint8_t)later[size] < '/';
}

/* Sets *ret_is if a folder has the file's name. If that folder could sort beyond this page, it takes a request. */
static int is_hidden(struct flat_query *q, const struct page_entry *file, const struct page_entry *end, bool *ret_is) {
    const size_t size = strlen(file->name);
    const struct page_entry *next = file + 1;
    while (next < end && folder_may_follow(file->name, next->name)) {
        next++;
    }
    *ret_is = next < end && strncmp(file->name, next->name, size) == 0 && next->name[size] == '/';
    if (!q->response.more || !folder_may_follow(file->name, q->name)) {
        return 0;
    }
    return has_folder(q, file->name, ret_is);
}

static int read_folder(struct flat_query *q) {
    if (!q->is_second_stage) {
        TRY(list_page(q));
        end_child(q);
        q->is_second_stage = true;
    }

    const struct page_entry *entries = (const void *)q->page.bytes;
    for (const size_t count = q->page.size / sizeof(*entries); q->decided < count; q->decided++) {
        const struct page_entry *entry = &entries[q->decided];
        const bool is_folder = (entry->inode.mode & FS_TYPE) == FS_DIRECTORY;
        const size_t slash_size = is_folder ? 1 : 0;
        const struct fs_entry row = {.name = {(const uint8_t *)entry->name, strlen(entry->name) - slash_size},
                                     .inode = entry->inode};
        bool hidden = false;
        if (!is_folder) {
            TRY(is_hidden(q, entry, entries + count, &hidden));
        }
        if (!hidden) {
            schema_encode(&fs_entry_schema, &row, &q->data);
            q->response.number++;
        }
    }
    return 0;
}

/* ---- the operation ---- */

static int run_query(struct flat_query *q) {
    const bool is_folder = (q->response.inode.mode & FS_TYPE) == FS_DIRECTORY;
    if (q->response.inode.number == 0) {
        return refuse(q, FS_NO_INODE);
    }

    switch (q->request.op) {
    case FS_LOOKUP:
        if (!is_folder) {
            return refuse(q, FS_NOT_DIRECTORY);
        }
        return lookup(q);
    case FS_READDIR:
        if (!is_folder) {
            return refuse(q, FS_NOT_DIRECTORY);
        }
        return read_folder(q);
    case FS_GETATTR:
        return getattr(q);
    case FS_READ:
        return read_block(q);
    case FS_SEEK:
        return seek(q);
    case FS_USAGE:
        return usage(q);
    case FS_GETXATTR:
        return refuse(q, FS_NO_XATTR);
    case FS_LISTXATTR:
        return 0;
    default:
        return refuse(q, FS_INVALID);
    }
}

static void query_step(struct client_op *op) {
    struct flat_query *q = (struct flat_query *)op;
    const uint64_t now = client_now_ms(op->client);
    if (now < q->retry_at_ms) {
        return;
    }
    int rc = run_query(q);
    if (rc == 0) {
        rc = q->data.error;
    }
    if (rc > 0) {
        return;
    }

    if (rc == 0) {
        end_child(q);
        q->response.data = fs_bytes_of(&q->data);
        client_op_finish(op);
    } else if (client_is_node_failure(rc) && now < q->give_up_ms) {
        end_child(q);
        q->retry_at_ms = now + RETRY_EVERY_MS;
        client_op_schedule_at(op, q->retry_at_ms);
    } else if (q->child && q->child->status < 0) {
        client_op_fail_as(op, q->child);
    } else {
        client_op_fail(op, rc, "%s: %s", q->path, err_text(rc));
    }
}

static void query_release(struct client_op *op) {
    buf_release(&((struct flat_query *)op)->page);
    buf_release(&((struct flat_query *)op)->data);
}

struct client_op *flat_request(struct mount *mount, struct client_op *parent, const struct fs_request *request,
                               uint64_t retry_ms) {
    static const struct client_op_type type = {.step = query_step, .release = query_release};
    const struct flat_inode *node = flat_inode_find(mount, request->op == FS_USAGE ? FS_ROOT : request->inode);
    struct flat_query *q = client_op_new(mount->op.client, parent, &type, sizeof(*q));
    if (!q) {
        return NULL;
    }

    q->mount = mount;
    q->request = *request;
    q->give_up_ms = mount_now_ms(mount) + retry_ms;
    buf_init(&q->page, FS_PAGE_MAX * sizeof(struct page_entry));
    buf_init(&q->data, FS_PATCHES_SIZE_MAX);
    CHECK(request->name.size < sizeof(q->name));
    if (request->name.size > 0) {
        q->request.name.bytes = memcpy(q->name, request->name.bytes, request->name.size);
    }
    if (node) {
        q->response.inode = node->inode;
        q->key_at = strlen(mount->bucket) + 1;
        q->path_size =
            (size_t)snprintf(q->path, sizeof(q->path), "%s/%.*s", mount->bucket, (int)node->key_size, node->key);
        memcpy(q->version, node->version, sizeof(q->version));
    }
    return &q->op;
}

const struct fs_response *flat_response(const struct client_op *request) {
    return &((const struct flat_query *)request)->response;
}
