/* Finds the file systems whose tree a rescue has lost (I11). Their lost partitions look like those of an ordinary
 * bucket, and would accept files that no listing shows. Only the other partitions know the layout, so the node that
 * receives a put must check, and no replica can.
 *
 *   read all partitions ──one has the layout fs──▶ read that of the tree ──it has not──▶ lost
 *
 * The second read keeps a concurrent creation from passing for a loss. Any other result holds until the next rescue.
 * A check that has missed a partition lets puts pass, and repeats in the background. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/files/tree_internal.h"
#include "node/groups/recovery/heir.h"

#define PARTITIONS_TIMEOUT_MS 2000 /* A put to an ordinary bucket does not need the other partitions. */
#define REPEAT_MS 50000
#define PARTIAL_RESULT_MS 60000 /* outlasts the repeat */
#define SET_SIZE 16             /* A bucket may use any slot of one set of the cache. */

struct tree_check {
    struct files *files;
    LIST_ENTRY(tree_check) link;
    struct name tree;
    uint32_t loss_epoch;
    bool is_reading;
    struct timer repeat;
};

static uint64_t bucket_id(const struct name *name) {
    return name_partition_position(name->bucket, name->bucket_size, 0);
}

static size_t first_slot(uint64_t id) {
    return id % (CHECKED_BUCKETS / SET_SIZE) * SET_SIZE;
}

/* Returns the slot of the bucket, or else the last of its set, which has the oldest result. */
static size_t find_slot(const struct files *f, uint64_t id) {
    size_t slot = first_slot(id);
    while (slot < first_slot(id) + SET_SIZE - 1 && f->checked_buckets[slot].id != id) {
        slot++;
    }
    return slot;
}

static void remember(const struct tree_check *check, uint64_t until_ms) {
    const uint64_t id = bucket_id(&check->tree);
    struct checked_bucket *set = &check->files->checked_buckets[first_slot(id)];
    memmove(set + 1, set, (find_slot(check->files, id) - first_slot(id)) * sizeof(*set));
    set[0] = (struct checked_bucket){id, until_ms, check->loss_epoch};
}

bool lost_trees_excludes(const struct files *f, const struct name *name) {
    const uint32_t loss_epoch = groups_loss_epoch(f->params.groups);
    if (loss_epoch == 0) {
        return true;
    }
    const uint64_t id = bucket_id(name);
    const struct checked_bucket *known = &f->checked_buckets[find_slot(f, id)];
    return known->id == id && known->loss_epoch == loss_epoch && clock_now_ms(f->params.clock) < known->until_ms;
}

static void check_free(struct tree_check *check) {
    timer_stop(check->files->params.timers, &check->repeat);
    LIST_REMOVE(check, link);
    free(check);
}

static void finish(struct tree_check *check, int status) {
    remember(check, status == 0 ? UINT64_MAX : 0);
    LIST_REMOVE(check, link);
    policy_tree_checked(check->files, &check->tree, status);
    free(check);
}

static void pass(struct tree_check *check, bool is_certain) {
    struct files *f = check->files;
    const uint64_t now_ms = clock_now_ms(f->params.clock);
    if (is_certain) {
        finish(check, 0);
        return;
    }
    remember(check, now_ms + PARTIAL_RESULT_MS);
    check->is_reading = false;
    timer_start(f->params.timers, &check->repeat, now_ms + REPEAT_MS);
    policy_tree_checked(f, &check->tree, 0);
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

static void read_partitions(struct tree_check *check) {
    if (check->is_reading) {
        return;
    }
    timer_stop(check->files->params.timers, &check->repeat);
    check->is_reading = true;
    check->loss_epoch = groups_loss_epoch(check->files->params.groups);
    bucket_count(check->files, &check->tree, PARTITIONS_TIMEOUT_MS, partitions_read, check);
}

/* Only a cached result is renewed, which bounds the number of checks. */
static void repeat_check(struct timer *timer) {
    struct tree_check *check = CONTAINER(timer, struct tree_check, repeat);
    if (lost_trees_excludes(check->files, &check->tree)) {
        read_partitions(check);
    } else {
        check_free(check);
    }
}

void lost_trees_check(struct files *f, const struct name *name) {
    struct tree_check *check;
    LIST_FOREACH(check, &f->tree_checks, link) {
        if (strcmp(check->tree.bucket, name->bucket) == 0) {
            read_partitions(check);
            return;
        }
    }
    check = malloc(sizeof(*check));
    CHECK(check);
    *check = (struct tree_check){.files = f, .tree = tree_name(name), .repeat.fire = repeat_check};
    LIST_INSERT_HEAD(&f->tree_checks, check, link);
    read_partitions(check);
}

void lost_trees_release(struct files *f) {
    struct tree_check *next;
    for (struct tree_check *check = LIST_FIRST(&f->tree_checks); check; check = next) {
        next = LIST_NEXT(check, link);
        check_free(check);
    }
}
