/* The leader of an arc adds up the content of its buckets, a second after a change. The sums of all leaders show how
 * much space old versions would give up (node/groups/health/history.h). */
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/files/internal.h"
#include "node/groups/health/history.h"
#include "node/groups/placement/recoding.h"
#include "node/groups/placement/slots.h"

#define COUNT_GROUPS_MAX 4
#define COUNT_DELAY_MS 1000
#define COUNT_PAUSE_MS 20

struct arc_content {
    bool is_led;
    struct history_sums counted, partial; /* of the last walk, and of the running one */
};

static void set_counted(struct files *f, uint32_t group, struct history_sums sums) {
    struct history_sums all = {0};
    if (memcmp(&sums, &f->arc_contents[group].counted, sizeof(sums)) == 0) {
        return;
    }
    f->arc_contents[group].counted = sums;
    for (uint32_t each = GROUPS_ROOT + 1; each < groups_count(f->params.groups); each++) {
        history_sums_add(&all, &f->arc_contents[each].counted);
    }
    history_set_sums(f->params.groups, &all);
}

static bool begin_walk(void *ctx, uint32_t group) {
    struct files *f = ctx;
    f->arc_contents[group].partial = (struct history_sums){0};
    return true;
}

static void build_query(void *ctx, const struct leader_task_page *page, struct query *out) {
    const struct files *f = ctx;
    files_query_arc_buckets(ctx, page, out);
    out->u.buckets.finds_snapshots = groups_has_feature(f->params.groups, FEATURE_HISTORY);
}

static uint64_t least_space(const struct groups *g, uint32_t group, const struct storage_policy *policy,
                            uint64_t bytes) {
    if (policy->compression != COMPRESSION_NONE) {
        return 0;
    }
    if (groups_has_outdated_marks(g, group)) {
        return bytes / SHARD_K_MAX;
    }
    const uint8_t k = policy->storage_class == STORAGE_CODED ? groups_placed_k(g, group) : 0;
    return bytes / MAX(k, 1);
}

static int read_row(void *ctx, struct leader_task_page *page) {
    struct files *f = ctx;
    struct bucket_row row;
    TRY(page_bucket_next(&page->rows, &row));
    page->name = (struct name){.bucket_size = row.bucket_size};
    memcpy(page->name.bucket, row.bucket, row.bucket_size);
    page->position = row.partition;

    const uint64_t undo_bytes = saturating_sub(row.count.old_bytes, row.count.retained_bytes);
    const uint64_t yielding_bytes = bucket_is_automatic(&row.settings) ? undo_bytes : 0;
    const uint64_t kept_bytes = saturating_sub(row.count.bytes + row.count.old_bytes, yielding_bytes);
    const struct history_sums sums = {.yielding_bytes = yielding_bytes,
                                      .coded_bytes = row.storage.storage_class == STORAGE_CODED ? yielding_bytes : 0,
                                      .held_bytes = row.has_snapshots ? yielding_bytes : 0,
                                      .kept_bytes = kept_bytes,
                                      .least_bytes =
                                          least_space(f->params.groups, page->group, &row.storage, kept_bytes)};
    history_sums_add(&f->arc_contents[page->group].partial, &sums);
    return 0;
}

/* A changed count shows a new old version, or an expiry that has left some. Neither may wait a minute on full disks. */
static bool end_page(void *ctx, struct leader_task_page *page, bool is_last) {
    struct files *f = ctx;
    const struct arc_content *arc = &f->arc_contents[page->group];
    if (!is_last || !arc->is_led) {
        return false;
    }
    const bool has_changed = arc->partial.yielding_bytes != arc->counted.yielding_bytes;
    if (has_changed && arc->partial.yielding_bytes > 0 && history_is_scarce(f->params.groups)) {
        leader_task_expedite(f->old_versions, page->group);
    }
    set_counted(f, page->group, arc->partial);
    return false;
}

void history_count_leader(struct files *f, uint32_t group, bool leading) {
    if (group == GROUPS_ROOT) {
        return;
    }
    if (!f->arc_contents) {
        f->arc_contents = calloc(groups_count(f->params.groups), sizeof(*f->arc_contents));
        CHECK(f->arc_contents);
    }
    f->arc_contents[group].is_led = leading;
    set_counted(f, group, (struct history_sums){0});
    history_count_changed(f, group);
}

void history_count_changed(struct files *f, uint32_t group) {
    if (f->arc_contents && f->arc_contents[group].is_led) {
        leader_task_due(f->history_count, group);
    }
}

int history_count_new(struct files *f) {
    const struct leader_task_params params = {.groups = f->params.groups,
                                              .pages_max = COUNT_GROUPS_MAX,
                                              .commands_max = 1,
                                              .pause_ms = COUNT_PAUSE_MS,
                                              .retry_ms = f->params.tuning.old_versions_every_ms,
                                              .delay_ms = COUNT_DELAY_MS,
                                              .wanted = begin_walk,
                                              .build_query = build_query,
                                              .row = read_row,
                                              .rewind = end_page,
                                              .ctx = f};
    return leader_task_new(&params, &f->history_count);
}
