/* Long reads of the state, for snapshots and comparisons. A view pins the pages that any group frees, so even a
 * deletion takes space while one is open. A view is therefore closed before it can fill the disk (I21). */
#include "node/groups/internal.h"

/* Fractions of the free space at the opening of a view. */
#define HURRY_SHARE 8 /* Once this much is gone, its reader should no longer pause. */
#define ABORT_SHARE 2 /* Once this much is gone and space is low, it is closed. */

static uint64_t local_free_bytes(const struct groups *g) {
    struct metrics metrics = {0};
    disk_measure(g->params.disk, &metrics);
    return metrics.disk_free_bytes;
}

static bool has_lost_space(const struct state_view *v, uint64_t share) {
    return local_free_bytes(v->groups) < v->free_bytes - v->free_bytes / share;
}

bool state_view_open(struct groups *g, struct state_view *v) {
    CHECK(!v->disk_view);
    struct disk_view *opened = disk_view_open(g->params.disk, DISK_META);
    if (!opened) {
        return false;
    }
    *v = (struct state_view){.groups = g, .disk_view = opened, .free_bytes = local_free_bytes(g)};
    LIST_INSERT_HEAD(&g->views, v, link);
    return true;
}

void state_view_close(struct state_view *v) {
    if (!v->disk_view) {
        return;
    }
    disk_view_close(v->disk_view);
    v->disk_view = NULL;
    LIST_REMOVE(v, link);
}

void state_view_read(struct state_view *v, struct disk_op *op) {
    CHECK(v->disk_view && !v->is_reading);
    v->is_reading = true;
    disk_view_read(v->disk_view, op);
}

void state_view_read_ended(struct state_view *v) {
    CHECK(v->is_reading);
    v->is_reading = false;
}

bool state_view_is_urgent(const struct state_view *v) {
    return has_lost_space(v, HURRY_SHARE);
}

bool state_view_review(struct state_view *v) {
    if (!v->disk_view) {
        return false;
    }
    if (v->is_reading) {
        return true;
    }
    if (disk_space_low(v->groups->params.disk) && has_lost_space(v, ABORT_SHARE)) {
        state_view_close(v);
    }
    return v->disk_view != NULL;
}

void state_views_review(struct groups *g) {
    struct state_view *v, *next;
    if (g->stopped) {
        return;
    }
    LIST_FOREACH_SAFE(v, &g->views, link, next) {
        (void)state_view_review(v);
    }
}
