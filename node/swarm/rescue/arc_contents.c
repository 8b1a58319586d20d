/* The step for an arc lists its buckets, and then its spaces. Intact arcs are read too, because only they know the
 * buckets of an empty one. */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/swarm/rescue/arc_contents_internal.h"

#define READ_TIMEOUT_MS 5000

static struct arc_contents *contents_of(struct fan_out *fan) {
    return CONTAINER(fan, struct arc_contents, fan);
}

static void add_name(struct content_names *list, const char *name) {
    uint32_t at = 0;
    while (at < list->count && strcmp(list->names[at], name) < 0) {
        at++;
    }
    if (at < list->count && strcmp(list->names[at], name) == 0) {
        return;
    }
    list->has_more = list->count == CONTENTS_NAMES_MAX;
    if (at == CONTENTS_NAMES_MAX) {
        return;
    }
    list->count = MIN(list->count + 1, CONTENTS_NAMES_MAX);
    memmove(list->names + at + 1, list->names + at, (list->count - 1 - at) * sizeof(list->names[0]));
    (void)snprintf(list->names[at], sizeof(list->names[at]), "%s", name);
}

static void read_arc(struct fan_lane *lane, const struct query *query, groups_cb *cb) {
    struct arc_contents *c = contents_of(lane->fan);
    groups_read(c->groups, lane->number, query, &c->staleness, READ_TIMEOUT_MS, cb, lane);
}

/* A page has more spaces than the list, so one suffices. */
static void spaces_listed(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct fan_lane *lane = ctx;
    struct page_reader page;
    struct space_entry space;
    (void)config;
    if (status == 0) {
        status = page_open(result, size, &page);
    }
    while (status == 0 && page_space_next(&page, &space) == 0) {
        add_name(&contents_of(lane->fan)->stale_spaces, space.name);
    }
    fan_out_step_done(lane, status);
}

static void add_bucket(struct arc_contents *c, const struct bucket_row *row) {
    uint8_t worst = ARC_INTACT;
    for (unsigned i = 0; i < NAME_PARTITIONS; i++) {
        const uint32_t group = groups_of(c->groups, name_partition_position(row->bucket, row->bucket_size, i));
        worst = MAX(worst, c->outlooks[group]);
    }
    if (worst != ARC_INTACT) {
        add_name(worst == ARC_EMPTY ? &c->emptied_buckets : &c->stale_buckets, row->bucket);
    }
}

static void buckets_listed(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                           size_t size) {
    struct fan_lane *lane = ctx;
    struct arc_contents *c = contents_of(lane->fan);
    struct query next = {.kind = QUERY_BUCKETS};
    struct page_reader page;
    struct bucket_row row;
    (void)config;
    if (status == 0) {
        status = page_open(result, size, &page);
    }
    while (status == 0 && page_bucket_next(&page, &row) == 0) {
        add_bucket(c, &row);
        next.u.buckets.after_partition = row.partition;
        status = name_set_bucket(&next.u.buckets.after, row.bucket, row.bucket_size);
    }
    if (status == 0 && page.more && next.u.buckets.after.bucket_size > 0) {
        read_arc(lane, &next, buckets_listed);
    } else if (status == 0 && c->outlooks[lane->number] == ARC_STALE) {
        read_arc(lane, &(const struct query){.kind = QUERY_SPACES, .from_start = true}, spaces_listed);
    } else {
        fan_out_step_done(lane, status);
    }
}

static bool list_buckets(struct fan_lane *lane) {
    if (contents_of(lane->fan)->outlooks[lane->number] == ARC_EMPTY) {
        return false;
    }
    read_arc(lane, &(const struct query){.kind = QUERY_BUCKETS, .from_start = true}, buckets_listed);
    return true;
}

static void arcs_listed(struct fan_out *fan, int status) {
    contents_of(fan)->done(contents_of(fan), status);
}

void arc_contents_find(struct arc_contents *c) {
    c->staleness.is_allowed = true;
    c->fan = (struct fan_out){
        .next = GROUPS_ROOT + 1, .end = groups_count(c->groups), .begin = list_buckets, .done = arcs_listed};
    fan_out_start(&c->fan);
}
