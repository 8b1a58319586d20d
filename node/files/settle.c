/*
 * Settles references. A put leaves its references pending, whether or not it commits. The leader of a chunk's group
 * later requests a verdict from the name's group. If the version is live, the reference is confirmed. Otherwise the
 * name's group first records the version as aborted, so that it can never become live, and then the reference is
 * deleted (I7).
 *
 * Until then, the chunks of an interrupted put remain, and a retry need not send them. When disk space is scarce they
 * are settled sooner, but not before a running put has had time to send a keepalive.
 *
 * A put that dies after adding a reference but before sending the bytes leaves a chunk that no node has. While it is
 * referenced, no replica is complete and the group cannot move. Such references are settled early, because a running
 * put has its bytes on a majority long before that.
 *
 * Verdicts are cached for other references of the same version, in any group. "Aborted" is final. "Live" is valid for
 * references that existed at the time, because the outbox releases them when the version is removed. A delayed
 * proposal, however, can add a reference after the outbox has finished. A cached verdict therefore expires before any
 * reference added after it is old enough to be settled.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/files/internal.h"
#include "node/groups/recovery/heir.h"
#include "node/machine/losses.h"

#define SETTLE_GROUPS_MAX 4  /* at once */
#define SETTLE_PAGE 64       /* references */
#define SETTLE_WINDOW 32     /* unanswered commands */
#define SETTLE_PAUSE_MS 20   /* between pages of a group */
#define SETTLE_LOST_MS 60000 /* age for settling a reference to a chunk that no node has */
#define VERDICTS_KEPT 1024
#define SLOW_KEPT_MS 600000 /* least time that a keepalive protects a put, even if space is scarce */
#define SLOW_PART 4         /* keepalives per such period */
_Static_assert(LEADER_TASK_VISITS_MAX <= SETTLE_PAGE, "a verdict holds the references of a page");

enum verdict_state { VERDICT_OPEN, VERDICT_REQUESTED, VERDICT_KNOWN, VERDICT_SENT };

/* One version in a page, with its references in that page. */
struct verdict {
    struct leader_task_item item; /* the first member */
    struct name name;
    struct version version;
    enum verdict_state state;
    bool live;
    bool may_be_lost; /* It is dead, but its arc has a pending loss. */
    uint64_t requested_ms;
    uint32_t count;
    struct chunk_ref chunks[SETTLE_PAGE]; /* without sizes */
};

struct kept_verdict {
    bool live;
    uint64_t until_ms;
    struct version version;
};

struct settle {
    struct files *files;
    struct leader_task *task;
    struct kept_verdict kept[VERDICTS_KEPT];
};

/* The age at which a reference is settled. `lost` means that no node has its chunk. */
static uint64_t settled_after_ms(const struct files *f, bool lost) {
    uint64_t after_ms = f->params.tuning.settle_ms;
    if (lost) {
        return MIN(after_ms, SETTLE_LOST_MS);
    }
    if (groups_free_space_low(f->params.groups)) {
        return MIN(after_ms, SLOW_KEPT_MS);
    }
    return after_ms;
}

/* ---- rows ------------------------------------------------------------------------------------------------------- */

/* A put sends no keepalive while it commits its name, which takes longest for a move on slow disks. */
static uint64_t stamp_before(const struct files *f, uint32_t group, bool lost) {
    uint64_t now = groups_stamp_ms(f->params.groups, group);
    uint64_t after_ms = settled_after_ms(f, lost) + FILES_MOVE_REQUESTS * files_slowness_ms(f);
    return now > after_ms ? now - after_ms : 0;
}

/* The time of a key is that at which its reference is settled if no node has its chunk. A reference is noted whenever
 * it is read as pending, so a later visit retries a failure. */
static void note_pending(struct settle *s, uint32_t group, const struct digest *digest, const struct version *version,
                         uint64_t stamp_ms) {
    leader_task_note_ref(s->task, group, digest, version, stamp_ms + settled_after_ms(s->files, true));
}

static bool is_walk_due(void *ctx, uint32_t group, uint64_t deadline_ms) {
    const struct files *f = ((const struct settle *)ctx)->files;
    const uint64_t now_ms = groups_stamp_ms(f->params.groups, group);
    if (now_ms <= deadline_ms) {
        return false;
    }
    const uint64_t age_ms = now_ms - deadline_ms + settled_after_ms(f, true);
    return age_ms > settled_after_ms(f, false) || chunks_has_stalled_pull(f->params.chunks, group);
}

static void build_query(void *ctx, const struct leader_task_page *page, struct query *out) {
    const struct settle *s = ctx;
    out->kind = QUERY_PENDING;
    out->limit = chunks_page_rows(s->files->params.chunks, SETTLE_PAGE);
    out->u.refs.before_ms = UINT64_MAX; /* The younger references give the keys. */
    out->u.refs.after_digest = page->digest;
    out->u.refs.after_version = page->version;
}

static void add_reference(struct leader_task_page *page, const struct ref_row *row) {
    struct verdict *v = (struct verdict *)TAILQ_FIRST(&page->items);
    while (v && !version_equal(&v->version, &row->version)) {
        v = (struct verdict *)TAILQ_NEXT(&v->item, link);
    }
    if (!v) {
        v = calloc(1, sizeof(*v));
        CHECK(v);
        v->name = row->name;
        v->version = row->version;
        TAILQ_INSERT_TAIL(&page->items, &v->item, link);
    }
    CHECK(v->count < SETTLE_PAGE);
    v->chunks[v->count++] = (struct chunk_ref){.digest = row->digest};
}

static bool is_due(const struct files *f, uint32_t group, const struct ref_row *row) {
    if (!row->pending || row->stamp_ms >= stamp_before(f, group, true)) {
        return false;
    }
    return row->stamp_ms < stamp_before(f, group, false) || chunks_pull_stalled(f->params.chunks, &row->digest);
}

static int read_row(void *ctx, struct leader_task_page *page) {
    struct settle *s = ctx;
    struct ref_row row;
    TRY(page_ref_next(&page->rows, &row));
    if (row.pending) {
        note_pending(s, page->group, &row.digest, &row.version, row.stamp_ms);
    }
    if (is_due(s->files, page->group, &row)) {
        add_reference(page, &row);
    }
    page->digest = row.digest;
    page->version = row.version;
    return 0;
}

/* ---- one version ------------------------------------------------------------------------------------------------ */

/* Versions are random, so any of their bytes will do. */
static struct kept_verdict *kept_of(struct settle *s, const struct version *v) {
    return &s->kept[get_u32(v->bytes) % VERDICTS_KEPT];
}

/* A lost file looks like a failed put here. Outside a rescue, only a missing chunk marks it as the second. */
static enum command_kind command_for(const struct files *f, const struct verdict *v) {
    if (v->live || version_equal(&v->version, &VERSION_KEPT)) {
        return COMMAND_REF_CONFIRM;
    }
    if (!v->may_be_lost) {
        return COMMAND_REF_DEL;
    }
    if (groups_rescue_runs(f->params.groups)) {
        return COMMAND_REF_KEEP;
    }
    for (uint32_t i = 0; i < v->count; i++) {
        if (chunks_pull_stalled(f->params.chunks, &v->chunks[i].digest)) {
            return COMMAND_REF_DEL;
        }
    }
    return COMMAND_REF_KEEP;
}

static bool next_command(void *ctx, struct leader_task_item *item, struct command *out, uint32_t *group) {
    struct settle *s = ctx;
    struct verdict *v = (struct verdict *)item;
    const struct kept_verdict *cached = kept_of(s, &v->version);
    uint64_t now = clock_now_ms(s->files->params.clock);
    if (v->state == VERDICT_OPEN && now < cached->until_ms && version_equal(&cached->version, &v->version)) {
        v->state = VERDICT_KNOWN;
        v->live = cached->live;
    }

    if (v->state == VERDICT_OPEN) {
        v->state = VERDICT_REQUESTED;
        v->requested_ms = now;
        *group = groups_of(s->files->params.groups, name_position(&v->name));
        out->kind = COMMAND_VERSION_SETTLE;
        out->u.version.name = v->name;
        out->u.version.version = v->version;
        return true;
    }

    if (v->state != VERDICT_KNOWN) {
        return false;
    }
    v->state = VERDICT_SENT;
    out->kind = command_for(s->files, v);
    out->u.refs.version = v->version;
    out->u.refs.chunk_count = v->count;
    out->u.refs.chunks = v->chunks;
    return true;
}

static void verdict_received(void *ctx, struct leader_task_item *item, const struct command_result *result) {
    struct settle *s = ctx;
    struct verdict *v = (struct verdict *)item;
    if (v->state != VERDICT_REQUESTED) {
        return;
    }
    v->state = VERDICT_KNOWN;
    v->live = result->is_stored;
    v->may_be_lost = result->losses != 0;
    if (!v->may_be_lost) {
        *kept_of(s, &v->version) = (struct kept_verdict){
            .live = v->live, .until_ms = v->requested_ms + settled_after_ms(s->files, true), .version = v->version};
    }
}

/* ---- keepalives of slow puts ------------------------------------------------------------------------------------- */

/* Uses the shortest period, because a leader may be short of space even if this node is not. */
bool slow_version_due(const struct files *f, const struct slow_version *v) {
    const uint64_t least_ms = MIN(f->params.tuning.settle_ms, SLOW_KEPT_MS);
    return clock_now_ms(f->params.clock) >= v->keepalive_ms + least_ms / SLOW_PART;
}

static void send_keep(struct files *f, const struct slow_version *v, uint64_t lasts_ms, slow_version_cb *done,
                      void *ctx) {
    struct groups *g = f->params.groups;
    const struct command c = {.kind = COMMAND_VERSION_KEEP,
                              .u.version = {.name = *v->name, .version = *v->version, .lasts_ms = lasts_ms}};
    groups_command(g, groups_of(g, name_position(v->name)), &c, FILES_CLEANUP_MS, done, ctx);
}

void slow_version_keepalive(struct files *f, struct slow_version *v, slow_version_cb *done, void *ctx) {
    v->kept = true;
    v->keepalive_ms = clock_now_ms(f->params.clock);
    send_keep(f, v, settled_after_ms(f, false), done, ctx);
}

void slow_version_end(struct files *f, struct slow_version *v) {
    if (v->kept) {
        send_keep(f, v, 0, groups_ignore_result, NULL);
    }
    v->kept = false;
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

void settle_due(struct settle *s, uint32_t group) {
    leader_task_due(s->task, group);
}

void settle_referenced(struct settle *s, uint32_t group, const struct machine_effect *added) {
    note_pending(s, group, &added->digest, &added->version, groups_stamp_ms(s->files->params.groups, group));
}

int settle_new(struct files *f) {
    const struct files_tuning *t = &f->params.tuning;
    struct settle *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->files = f;
    f->settle = s;

    const struct leader_task_params params = {.groups = f->params.groups,
                                              .pages_max = SETTLE_GROUPS_MAX,
                                              .commands_max = SETTLE_WINDOW,
                                              .pause_ms = SETTLE_PAUSE_MS,
                                              .retry_ms = t->settle_every_ms,
                                              .every_ms = t->settle_every_ms,
                                              .keys = LEADER_TASK_REFS,
                                              .keys_bytes_max = t->due_keys_bytes,
                                              .is_due = is_walk_due,
                                              .build_query = build_query,
                                              .row = read_row,
                                              .next = next_command,
                                              .on_result = verdict_received,
                                              .ctx = s};
    return leader_task_new(&params, &s->task);
}

void settle_free(struct settle *s) {
    if (s) {
        leader_task_free(s->task);
        free(s);
    }
}
