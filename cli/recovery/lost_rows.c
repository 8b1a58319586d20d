/* Each member knows only the chunks that it has failed to repair, so the listings of all members are merged. */
#include "cli/recovery/lost_rows.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/fs_access.h"
#include "cli/term/connect.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "node/base/codec.h"

#define BLOCKS_KEY "(blocks)" /* all chunks of a bucket with the layout fs are listed under this name */
#define ROWS_MIN 64

static bool rows_add(struct lost_rows *rows, const struct shoal_lost *lost) {
    if (rows->count == rows->capacity) {
        const size_t capacity = 2 * rows->capacity + ROWS_MIN;
        struct lost_entry *items = reallocarray(rows->items, capacity, sizeof(*items));
        if (!items) {
            return false;
        }
        rows->items = items;
        rows->capacity = capacity;
    }

    struct lost_entry entry = {.lost = *lost};
    entry.name = strdup(lost->name);
    if (!entry.name) {
        return false;
    }
    entry.lost.name = entry.name;
    rows->items[rows->count++] = entry;
    return true;
}

void lost_rows_release(struct lost_rows *rows) {
    for (size_t i = 0; i < rows->count; i++) {
        free(rows->items[i].name);
    }
    free(rows->items);
}

/* Returns SHOAL_DONE if the member's listing is complete. */
static int read_member(struct shoal *shoal, uint32_t node, struct lost_rows *rows) {
    struct shoal_op *op = shoal_lost_list(shoal, node);
    const struct shoal_lost *lost;
    int rc = shoal_lost_next(op, &lost);
    while (rc == 0 && rows_add(rows, lost)) {
        rc = shoal_lost_next(op, &lost);
    }
    if (rc == 0) {
        cli_error("lost: out of memory");
    } else if (rc == SHOAL_ERR_REFUSED) {
        cli_error("lost: node %" PRIu32 " did not respond, so the list is incomplete; keep all old disks", node);
        rows->has_warned = true;
    } else {
        (void)cli_report(op, rc);
    }
    shoal_op_free(op);
    return rc;
}

static int read_swarm(struct shoal *shoal, struct lost_rows *rows) {
    struct shoal_op *op = shoal_status_get(shoal, false);
    const struct shoal_swarm *swarm;
    const int rc = shoal_status_result(op, &swarm);
    int exit_code = cli_report(op, rc);
    if (rc != 0) {
        goto done;
    }

    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->state == SHOAL_NODE_GONE) {
            continue;
        }
        const int listed = read_member(shoal, node->number, rows);
        if (listed == SHOAL_ERR_DENIED) {
            exit_code = CLI_FAILED;
            goto done;
        }
        if (listed != SHOAL_DONE) {
            exit_code = CLI_UNAVAILABLE;
        }
    }
done:
    shoal_op_free(op);
    return exit_code;
}

static int compare_versions(const struct shoal_lost *a, const struct shoal_lost *b) {
    const int order = strcmp(a->name, b->name);
    if (order != 0) {
        return order;
    }
    return memcmp(&a->version, &b->version, sizeof(a->version));
}

static int compare_rows(const void *left, const void *right) {
    const struct shoal_lost *a = &((const struct lost_entry *)left)->lost;
    const struct shoal_lost *b = &((const struct lost_entry *)right)->lost;
    const int order = compare_versions(a, b);
    if (order != 0) {
        return order;
    }
    return memcmp(&a->chunk, &b->chunk, sizeof(a->chunk));
}

/* ---- buckets with the layout fs ---------------------------------------------------------------------------------- */

static void rename_entry(struct lost_entry *entry, const char *name) {
    free(entry->name);
    entry->name = strdup(name);
    CHECK(entry->name);
    entry->lost.name = entry->name;
}

/* The version becomes the inode and its content counter, as in a backup, so that the chunks of a file share a line. */
static void find_inode(struct fs_access *tree, struct lost_entry *entry) {
    char id[HEX_SIZE(sizeof(entry->lost.version.bytes))], name[SHOAL_NAME_MAX];
    struct fs_reply reply = {0};
    hex_encode(entry->lost.version.bytes, sizeof(entry->lost.version.bytes), id);
    const int error = access_call(tree, (struct shoal_fs_call){.kind = SHOAL_FS_LOOKUP, .name = id}, &reply);
    const struct shoal_fs_stat *stat = &reply.r.stat;
    if (error == 0) {
        (void)snprintf(name, sizeof(name), "%s/(inode %" PRIu64 ")", tree->bucket, stat->inode);
        rename_entry(entry, name);
        put_u64(entry->lost.version.bytes, stat->inode);
        put_u64(entry->lost.version.bytes + sizeof(stat->inode), stat->content);
        entry->inode = stat->links > 0 ? stat->inode : 0;
        entry->is_orphan = stat->links == 0;
        entry->state = stat->links > 0 ? "current" : "old";
    } else if (reply.r.status == 0) {
        entry->state = error == ENOENT ? "old" : "unknown";
    }
    shoal_op_free(reply.op);
}

static int compare_inodes(const void *left, const void *right) {
    const uint64_t a = ((const struct lost_entry *)left)->inode;
    const uint64_t b = ((const struct lost_entry *)right)->inode;
    return (a > b) - (a < b);
}

/* The last of several hard links stays. */
static void note_path(void *ctx, const char *name, const struct shoal_fs_stat *stat) {
    const struct lost_rows *rows = ctx;
    const struct lost_entry wanted = {.inode = stat->inode};
    struct lost_entry *entry = bsearch(&wanted, rows->items, rows->count, sizeof(wanted), compare_inodes);
    if (!entry) {
        return;
    }
    while (entry > rows->items && entry[-1].inode == stat->inode) {
        entry--;
    }
    for (; entry < rows->items + rows->count && entry->inode == stat->inode; entry++) {
        rename_entry(entry, name);
    }
}

/* `rows` have one name. An inode does not know its names, so this walks the tree. */
static void find_paths(struct shoal *shoal, struct lost_rows *rows) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    struct fs_access tree;
    (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)strcspn(rows->items->name, "/"), rows->items->name);
    access_open(&tree, shoal, strchr(rows->items->name, '/') ? bucket : "default", 0);
    for (size_t i = 0; i < rows->count; i++) {
        rows->items[i].is_in_tree = true;
        find_inode(&tree, &rows->items[i]);
    }
    qsort(rows->items, rows->count, sizeof(rows->items[0]), compare_inodes);
    if (rows->items[rows->count - 1].inode != 0) {
        (void)access_walk(&tree, note_path, rows);
    }
    cli_warning("in the file system %s, copies and snapshots of these files can share the lost data; "
                "'shoal backup' names every unreadable file",
                tree.bucket);
    access_close(&tree);
}

static void sort_rows(struct shoal *shoal, struct lost_rows *rows) {
    qsort(rows->items, rows->count, sizeof(rows->items[0]), compare_rows);
    for (size_t first = 0, end = 0; first < rows->count; first = end) {
        const char *name = rows->items[first].name;
        const char *slash = strchr(name, '/');
        while (end < rows->count && strcmp(rows->items[end].name, name) == 0) {
            end++;
        }
        if (strcmp(slash ? slash + 1 : name, BLOCKS_KEY) == 0) {
            find_paths(shoal, &(struct lost_rows){.items = rows->items + first, .count = end - first});
        }
    }
    qsort(rows->items, rows->count, sizeof(rows->items[0]), compare_rows);
}

/* ---- versions ---------------------------------------------------------------------------------------------------- */

static const char *state_of(struct shoal *shoal, const struct shoal_lost *lost) {
    if (lost->part != 0) {
        return "upload";
    }
    struct shoal_op *op = shoal_stat(shoal, lost->name, NULL);
    const struct shoal_file *file;
    const int rc = shoal_file_info(op, &file);
    const bool current = rc == 0 && memcmp(&file->version, &lost->version, sizeof(lost->version)) == 0;
    shoal_op_free(op);
    if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        return "unknown";
    }
    return current ? "current" : "old";
}

/* Keeps the first of the sorted rows of each version. Several members list the same chunk. */
static void join_chunks(struct lost_rows *rows) {
    size_t kept = 0;
    for (size_t i = 0; i < rows->count; i++) {
        struct lost_entry row = rows->items[i];
        struct lost_entry *last = kept > 0 ? &rows->items[kept - 1] : NULL;
        if (!last || compare_versions(&last->lost, &row.lost) != 0) {
            row.bytes = row.lost.size;
            rows->items[kept++] = row;
            continue;
        }
        if (compare_rows(last, &row) != 0) {
            last->bytes += row.lost.size;
            last->lost.chunk = row.lost.chunk;
        }
        free(row.name);
    }
    rows->count = kept;
}

int lost_rows_read(struct shoal *shoal, struct lost_rows *rows) {
    const int exit_code = read_swarm(shoal, rows);
    if (rows->count > 0) {
        sort_rows(shoal, rows);
    }
    join_chunks(rows);
    for (size_t i = 0; i < rows->count; i++) {
        if (!rows->items[i].state) {
            rows->items[i].state = state_of(shoal, &rows->items[i].lost);
        }
    }
    return exit_code;
}
