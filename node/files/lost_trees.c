/* Finds the file systems whose tree a rescue has lost (I11). Their lost partitions look like those of an ordinary
 * bucket, and would accept files that no listing shows. Only the other partitions know the layout, so the node that
 * receives a put must check, and no replica can.
 *
 *   read all partitions ──one has the layout fs──▶ read that of the tree ──it has not──▶ lost
 *
 * The second read keeps a concurrent creation from passing for a loss. Any other result holds until the next rescue. */
#include <stdlib.h>
#include <string.h>

#include "node/files/tree_internal.h"
#include "node/groups/recovery/heir.h"

#define PARTITIONS_TIMEOUT_MS 2000 /* A put to an ordinary bucket does not need the other partitions. */
#define PARTIAL_RESULT_MS 60000

struct tree_check {
    struct files *files;
    LIST_ENTRY(tree_check) link;
    struct name tree;
    uint32_t loss_epoch;
};

static uint64_t bucket_id(const struct name *name) {
    return name_partition_position(name->bucket, name->bucket_size, 0);
}

bool lost_trees_excludes(const struct files *f, const struct name *name) {
    const uint32_t loss_epoch = groups_loss_epoch(f->params.groups);
    if (loss_epoch == 0) {
        return true;
    }
    const uint64_t id = bucket_id(name);
    const struct checked_bucket *known = &f->checked_buckets[id % CHECKED_BUCKETS];
    return known->id == id && known->loss_epoch == loss_epoch && clock_now_ms(f->params.clock) < known->until_ms;
}

static void finish(struct tree_check *check, int status) {
    LIST_REMOVE(check, link);
    policy_tree_checked(check->files, &check->tree, status);
    free(check);
}

static void pass(struct tree_check *check, bool is_certain) {
    struct files *f = check->files;
    const uint64_t id = bucket_id(&check->tree);
    const uint64_t until_ms = is_certain ? UINT64_MAX : clock_now_ms(f->params.clock) + PARTIAL_RESULT_MS;
    f->checked_buckets[id % CHECKED_BUCKETS] = (struct checked_bucket){id, until_ms, check->loss_epoch};
    finish(check, 0);
}

static void tree_partition_read(void *ctx, const struct files_result *result, const struct files_bucket *bucket,
                                uint32_t count, bool more) {
    (void)more;
    if (count > 0 && bucket->kind.layout == LAYOUT_FS) {
        pass(ctx, true);
    } else if (result->status == 0 || result->status == ERR_NOT_FOUND) {
        finish(ctx, ERR_NO_BUCKET);
    } else if (result->status == ERR_DAMAGED) {
        pass(ctx, false); /* The change itself reports corruption, if it is affected. */
    } else {
        finish(ctx, result->status);
    }
}

static void partitions_read(void *ctx, const struct files_result *result, const struct files_bucket *bucket,
                            uint32_t count, bool more) {
    struct tree_check *check = ctx;
    const struct name *tree = &check->tree;
    (void)more;
    if (count == 0 || bucket->kind.layout != LAYOUT_FS) {
        pass(check, result->status == 0 || result->status == ERR_NOT_FOUND);
        return;
    }
    files_bucket_partition(check->files, tree->bucket, tree->bucket_size, name_partition(tree), NULL,
                           tree_partition_read, check);
}

void lost_trees_check(struct files *f, const struct name *name) {
    struct tree_check *check;
    LIST_FOREACH(check, &f->tree_checks, link) {
        if (strcmp(check->tree.bucket, name->bucket) == 0) {
            return;
        }
    }
    check = malloc(sizeof(*check));
    CHECK(check);
    *check =
        (struct tree_check){.files = f, .tree = tree_name(name), .loss_epoch = groups_loss_epoch(f->params.groups)};
    LIST_INSERT_HEAD(&f->tree_checks, check, link);
    bucket_count(f, name, PARTITIONS_TIMEOUT_MS, partitions_read, check);
}

void lost_trees_release(struct files *f) {
    while (!LIST_EMPTY(&f->tree_checks)) {
        struct tree_check *check = LIST_FIRST(&f->tree_checks);
        LIST_REMOVE(check, link);
        free(check);
    }
}
