/*
 * Expires old versions. The leader of a name's group looks for those that the bucket's settings no longer keep, and the
 * outbox then releases their chunks. With automatic retention they expire sooner as the disks fill up (HISTORY.md).
 */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/base/job_copy.h"
#include "node/files/internal.h"
#include "node/groups/health/history.h"

#define OLD_VERSIONS_GROUPS_MAX 4 /* at once */
#define OLD_VERSIONS_WINDOW 16
#define OLD_VERSIONS_PAGE 256 /* names */
#define OLD_VERSIONS_PAUSE_MS 20

/* The range of names in one page that have expired versions. One command expires them all. Each visited
 * name has its own, because a command reads its whole range. */
struct expiry {
    struct leader_task_item item; /* the first member */
    struct name first, last;
    bool given;
};

static void scan_all(struct files *f) {
    for (uint32_t group = 0; group < groups_count(f->params.groups); group++) {
        leader_task_advance(f->old_versions, group, 0);
    }
}

/* Returns whether space is low. When it becomes so, the times of all keys are too late, and every group needs a scan.
 */
static bool review_space(struct files *f) {
    const bool was_low = f->expires_early;
    f->expires_early = history_drops_undo(f->params.groups);
    if (f->expires_early && !was_low) {
        scan_all(f);
    }
    return f->expires_early;
}

static bool is_walk_wanted(void *ctx, uint32_t group) {
    (void)group;
    (void)review_space(ctx);
    return true;
}

static bool is_due(void *ctx, uint32_t group, uint64_t deadline_ms) {
    const struct files *f = ctx;
    return groups_stamp_ms(f->params.groups, group) >= deadline_ms;
}

static void build_query(void *ctx, const struct leader_task_page *page, struct query *out) {
    struct files *f = ctx;
    out->kind = QUERY_EXPIRED;
    out->limit = OLD_VERSIONS_PAGE;
    out->u.due.now_ms = groups_stamp_ms(f->params.groups, page->group);
    out->u.due.no_room = review_space(f);
    out->u.due.shortened_ms = history_shortened_ms(f->params.groups);
    out->u.due.before_ms = page->deadline_ms;
    out->u.due.after = page->name;
}

static int read_row(void *ctx, struct leader_task_page *page) {
    const struct files *f = ctx;
    struct old_version_row row;
    TRY(page_old_version_next(&page->rows, &row));
    leader_task_note_row(f->old_versions, page->group, &row);
    struct expiry *e = (struct expiry *)TAILQ_FIRST(&page->items);
    if (row.over && (!e || page->is_visit)) {
        e = calloc(1, sizeof(*e));
        CHECK(e);
        e->first = row.name;
        TAILQ_INSERT_TAIL(&page->items, &e->item, link);
    }
    if (row.over) {
        e->last = row.name;
    }
    page->name = row.name;
    return 0;
}

static bool next_command(void *ctx, struct leader_task_item *item, struct command *out, uint32_t *group) {
    const struct files *f = ctx;
    struct expiry *e = (struct expiry *)item;
    *group = item->page->group;
    if (e->given) {
        return false;
    }
    e->given = true;
    out->kind = COMMAND_OLD_VERSIONS_EXPIRE;
    out->u.old_versions.first = e->first;
    out->u.old_versions.last = e->last;
    out->u.old_versions.no_room = history_drops_undo(f->params.groups);
    out->u.old_versions.shortened_ms = history_shortened_ms(f->params.groups);
    return true;
}

uint64_t files_undo_ms(const struct files *f, bool keeps_history) {
    if (keeps_history) {
        return HISTORY_MS - history_shortened_ms(f->params.groups);
    }
    return history_drops_undo(f->params.groups) ? 0 : HISTORY_HOUR_MS;
}

/* The times of all keys are too late now. */
void files_history_fell(struct files *f) {
    if (history_is_scarce(f->params.groups)) {
        leader_task_expedite(f->old_versions, GROUPS_ROOT);
    } else {
        scan_all(f);
    }
}

/* A job publishes an output by moving it. A version of the staged name would keep the content after 'rm --now' of the
 * published file. */
enum name_removal old_versions_removal(const struct files *f, const struct name *name, bool keeps_history) {
    char text[NAME_TEXT_MAX + 1];
    const size_t size = name_text(name, text);
    if (files_undo_ms(f, keeps_history) == 0 || job_copy_of(text, size).kind == JOB_COPY_OUTPUT) {
        return REMOVAL_LOW_SPACE;
    }
    return REMOVAL_KEEPS;
}

void old_versions_announced(struct files *f, uint32_t group, const struct machine_effect *expiry) {
    const uint64_t latest_ms = groups_stamp_ms(f->params.groups, group) + files_undo_ms(f, true);
    const uint64_t stamp_ms = f->expires_early ? 0 : MIN(get_u64(expiry->version.bytes), latest_ms);
    history_note_ended(f->params.groups);
    if (expiry->name) {
        leader_task_note_name(f->old_versions, group, expiry->name, stamp_ms);
    } else {
        leader_task_advance(f->old_versions, group, stamp_ms);
    }
}

int old_versions_new(struct files *f) {
    const struct files_tuning *t = &f->params.tuning;
    const struct leader_task_params params = {.groups = f->params.groups,
                                              .pages_max = OLD_VERSIONS_GROUPS_MAX,
                                              .commands_max = OLD_VERSIONS_WINDOW,
                                              .pause_ms = OLD_VERSIONS_PAUSE_MS,
                                              .retry_ms = t->old_versions_every_ms,
                                              .every_ms = t->old_versions_every_ms,
                                              .keys = LEADER_TASK_NAMES,
                                              .keys_bytes_max = t->due_keys_bytes,
                                              .wanted = is_walk_wanted,
                                              .is_due = is_due,
                                              .build_query = build_query,
                                              .row = read_row,
                                              .next = next_command,
                                              .ctx = f};
    return leader_task_new(&params, &f->old_versions);
}
