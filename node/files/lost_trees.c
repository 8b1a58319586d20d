/* Finds the file systems whose tree a rescue has lost (I11). Their lost partitions look like those of an ordinary
 * bucket, and would accept files that no listing shows. Only the other partitions know the layout, so the node that
 * receives a put must check, and no replica can.
 *
 *   read all partitions ──one has the layout fs──▶ read that of the tree ──it has not──▶ lost
 *     └──some are unreachable──▶ find one of the others whose arc has had no loss ──there is none──▶ unavailable
 *
 * The second read keeps a concurrent creation from passing for a loss. Any other result holds until the next rescue.
 *
 * An unreachable partition may be the last that knows the layout. One that has never lost anything would know it too,
 * so it lets puts pass, and the check repeats in the background. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/files/tree_internal.h"
#include "node/groups/recovery/heir.h"

#define PARTITIONS_TIMEOUT_MS 2000               /* A put to an ordinary bucket seldom needs the other partitions. */
#define NEEDED_TIMEOUT_MS (FILES_TIMEOUT_MS / 2) /* If it does, they get this long. */
#define REPEAT_MS 50000
#define PARTIAL_RESULT_MS 60000 /* outlasts the repeat */
#define SET_SIZE 16             /* A bucket may use any slot of one set of the cache. */

struct partition_read {
    struct tree_check *check;
    bool has_responded;
};

struct tree_check {
    struct files *files;
    LIST_ENTRY(tree_check) link;
    struct name tree;
    uint32_t loss_epoch;
    bool is_reading;
    struct timer repeat;
    struct check_round {
        uint64_t timeout_ms;
        struct partition_read reads[NAME_PARTITIONS];
        uint32_t open; /* reads without a result */
        unsigned next; /* the partitions before this one have had a loss, or have not responded */
        bool has_fs, has_unreachable, has_corrupt_row;
    } round;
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

static uint32_t group_of(const struct tree_check *check, unsigned partition) {
    const struct name *tree = &check->tree;
    return groups_of(check->files->params.groups, name_partition_position(tree->bucket, tree->bucket_size, partition));
}

static void begin_round(struct tree_check *check, uint64_t timeout_ms);
static void find_intact_partition(struct tree_check *check);

static void losses_read_done(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                             size_t size) {
    struct loss_page page;
    (void)config;
    if (status == 0 && schema_decode(&loss_page_schema, result, size, &page) == 0 && page.rows.size == 0) {
        pass(ctx, false);
        return;
    }
    find_intact_partition(ctx);
}

/* An accepted loss counts too, because the acceptance brings no tree back. */
static void find_intact_partition(struct tree_check *check) {
    const struct query query = {.kind = QUERY_LOSSES, .u.losses.last_kind = LOSS_ACCEPTED};
    struct groups *g = check->files->params.groups;
    struct check_round *round = &check->round;
    while (round->next < NAME_PARTITIONS) {
        const unsigned partition = round->next++;
        if (round->reads[partition].has_responded) {
            groups_query(g, group_of(check, partition), &query, PARTITIONS_TIMEOUT_MS, losses_read_done, check);
            return;
        }
    }
    if (round->timeout_ms < NEEDED_TIMEOUT_MS) {
        begin_round(check, NEEDED_TIMEOUT_MS);
        return;
    }
    finish(check, ERR_UNAVAILABLE);
}

static void end_round(struct tree_check *check) {
    const struct name *tree = &check->tree;
    if (check->round.has_fs) {
        files_bucket_partition(check->files, tree->bucket, tree->bucket_size, name_partition(tree), NULL,
                               tree_partition_read, check);
    } else if (check->round.has_unreachable) {
        find_intact_partition(check);
    } else {
        pass(check, !check->round.has_corrupt_row); /* Such a row must not block the whole bucket (I18). */
    }
}

static void partition_read_done(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                                size_t size) {
    struct partition_read *read = ctx;
    struct check_round *round = &read->check->round;
    struct bucket_row row;
    (void)config;
    const int rc = bucket_row_of_response(status, result, size, &row);
    if (rc == 0 || rc == ERR_NOT_FOUND) {
        read->has_responded = true;
        round->has_fs |= rc == 0 && row.kind.layout == LAYOUT_FS;
    } else if (rc == ERR_DAMAGED || rc == ERR_CORRUPT) {
        round->has_corrupt_row = true;
    } else {
        round->has_unreachable = true;
    }
    CHECK(round->open > 0);
    if (--round->open == 0) {
        end_round(read->check);
    }
}

static void begin_round(struct tree_check *check, uint64_t timeout_ms) {
    struct groups *g = check->files->params.groups;
    check->loss_epoch = groups_loss_epoch(g);
    check->round = (struct check_round){.timeout_ms = timeout_ms, .open = NAME_PARTITIONS};
    for (unsigned partition = 0; partition < NAME_PARTITIONS; partition++) {
        const struct query query = {.kind = QUERY_BUCKET, .name = check->tree, .partition = partition};
        struct partition_read *read = &check->round.reads[partition];
        read->check = check;
        groups_query(g, group_of(check, partition), &query, timeout_ms, partition_read_done, read);
    }
}

static void read_partitions(struct tree_check *check) {
    if (check->is_reading) {
        return;
    }
    timer_stop(check->files->params.timers, &check->repeat);
    check->is_reading = true;
    begin_round(check, PARTITIONS_TIMEOUT_MS);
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
