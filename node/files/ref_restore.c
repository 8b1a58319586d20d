/* Makes names and references agree again after a rescue in place (node/swarm/RESCUE.md). This node walks the arcs that
 * it leads, one at a time. If a version or its chunk is in a rescued arc, the version gets its reference again, and a
 * reference whose version is gone is deleted, or kept for the record of loss.
 *
 *   PUTS_VOID ──▶ read a page ──▶ each row's commands ──▶ next page ... ──▶ next arc
 *
 * After a failure, the next request of the root's leader resumes with another arc. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/files/internal.h"
#include "node/files/walk_internal.h"
#include "node/groups/recovery/heir.h"
#include "node/machine/arc_rescue.h"
#include "node/machine/files/chunk_list.h"
#include "node/machine/losses.h"

#define PAGE_ITEMS 16
#define PAGE_ROWS 1024
#define NAMES_REMEMBERED 256 /* so that a lost file is not logged for each of its chunks */

struct restore_item {
    struct ref_restore *restore;
    struct chunk_user user;
    struct walk walk;
};

struct restore_walk {
    uint32_t group;
    struct machine_arc arc;
    uint64_t term;                    /* in which this node must lead throughout */
    uint64_t stamp_ms, void_stamp_ms; /* the arc's time after PUTS_VOID, and at void_ms */
    struct salvage_cursor cursor;
    bool is_at_end, met_corruption, has_failed;
    uint32_t count, pending;
    struct restore_item items[PAGE_ITEMS];
};

struct ref_restore {
    struct files *files;
    struct disk_op op;
    uint32_t era;
    uint64_t void_ms;
    uint32_t last_group;
    bool has_repaired_records;
    bool lacks_space;          /* References then go without sizes, which a full disk accepts. */
    struct restore_walk *walk; /* NULL between walks */
    uint64_t logged[NAMES_REMEMBERED];
    uint8_t *rescued, *walked; /* sets of groups, in `sets` */
    uint8_t sets[];
};

static void read_page(struct ref_restore *r);
static void walk_next_arc(struct ref_restore *r);

static bool has_rescued_name(const struct ref_restore *r, const struct chunk_user *user) {
    return group_set_has(r->rescued, groups_of(r->files->params.groups, name_position(&user->name)));
}

static void end_walk(struct ref_restore *r, bool is_complete) {
    const uint32_t group = r->walk->group;
    groups_delay_returns(r->files->params.groups, GROUPS_ROOT);
    free(r->walk);
    r->walk = NULL;
    if (is_complete) {
        group_set_add(r->walked, group);
        walk_next_arc(r);
    }
}

static void page_advance(struct ref_restore *r) {
    struct restore_walk *w = r->walk;
    CHECK(w->pending > 0);
    if (--w->pending > 0 || r->files->stopped) {
        return;
    }
    if (w->has_failed || w->is_at_end) {
        end_walk(r, !w->has_failed);
    } else {
        read_page(r);
    }
}

static void item_done(struct restore_item *item, int status) {
    walk_release(&item->walk);
    if (status != 0) {
        item->restore->walk->has_failed = true;
    }
    page_advance(item->restore);
}

/* ---- versions ---- */

static void version_continue(struct walk *walk, int status);

static void references_added(void *ctx, int status, const struct raft_config *config,
                             const struct command_result *result) {
    (void)config;
    (void)result;
    if (status == ERR_NO_SPACE) {
        CONTAINER((struct walk *)ctx, struct restore_item, walk)->restore->lacks_space = true;
    }
    version_continue(ctx, status);
}

/* A rescued arc gets a demand for whole copies, because only decoding shows whether enough shards are left. */
static void add_references(struct restore_item *item, const struct walk_batch *batch) {
    const struct command add = {.kind = COMMAND_REF_ADD,
                                .u.refs = {.version = item->user.version,
                                           .name = item->user.name,
                                           .chunk_count = batch->count,
                                           .chunks = batch->chunks,
                                           .coded = !group_set_has(item->restore->rescued, batch->group)}};
    for (uint32_t i = 0; i < batch->count; i++) {
        if (chunk_ref_is_list(&batch->chunks[i]) || item->restore->lacks_space) {
            batch->chunks[i].size = 0; /* The entry of a list has the size of the listed content. */
        }
    }
    groups_command(item->restore->files->params.groups, batch->group, &add, FILES_TIMEOUT_MS, references_added,
                   &item->walk);
}

static void version_continue(struct walk *walk, int status) {
    struct restore_item *item = CONTAINER(walk, struct restore_item, walk);
    const struct ref_restore *r = item->restore;
    struct walk_batch batch;
    enum walk_step step;
    if (status != 0 || r->files->stopped) {
        item_done(item, status);
        return;
    }
    while ((step = walk_next(walk, false, &batch)) == WALK_BATCH) {
        if (group_set_has(r->rescued, batch.group) || group_set_has(r->rescued, r->walk->group)) {
            add_references(item, &batch);
            return;
        }
    }
    if (step == WALK_OVER) {
        item_done(item, 0);
    }
}

static void restore_version(struct restore_item *item) {
    const size_t size = item->user.chunk_count * sizeof(item->user.chunks[0]);
    struct chunk_ref *chunks = malloc(size);
    if (!chunks) {
        item_done(item, ERR_NOMEM);
        return;
    }
    memcpy(chunks, item->user.chunks, size);
    item->walk = (struct walk){.files = &item->restore->files->params, .skips_lost = true, .ready = version_continue};
    walk_begin(&item->walk, chunks, item->user.chunk_count);
    version_continue(&item->walk, 0);
}

/* ---- references ---- */

static void log_lost_name(struct ref_restore *r, const struct name *name) {
    char text[NAME_TEXT_MAX + 1], shown[NAME_SHOWN_SIZE];
    struct digest digest;
    const size_t size = name_text(name, text);
    digest_of(text, size, &digest);
    const uint64_t id = get_u64(digest.bytes);
    if (r->logged[id % NAMES_REMEMBERED] == id) {
        return;
    }
    r->logged[id % NAMES_REMEMBERED] = id;
    name_show(text, size, shown);
    log_event(r->files->params.log, LOG_RESCUE, NULL, "no surviving replica knows a version of %s", shown);
}

static void reference_deleted(void *ctx, int status, const struct raft_config *config,
                              const struct command_result *result) {
    (void)config;
    (void)result;
    item_done(ctx, status);
}

/* A full disk refuses the name, and must not stop the rescue (I21). The log has it too. */
static void name_recorded(void *ctx, int status, const struct raft_config *config,
                          const struct command_result *result) {
    reference_deleted(ctx, status == ERR_NO_SPACE ? 0 : status, config, result);
}

static void reference_kept(void *ctx, int status, const struct raft_config *config,
                           const struct command_result *result) {
    struct restore_item *item = ctx;
    struct groups *g = item->restore->files->params.groups;
    char text[NAME_TEXT_MAX + 1];
    (void)config;
    if (status != 0 || !result->was_kept) {
        item_done(item, status);
        return;
    }
    const struct command add = {.kind = COMMAND_LOSS_ADD, .u.loss = loss_row_of_name(&item->user.name, text)};
    groups_command(g, groups_of(g, name_position(&item->user.name)), &add, FILES_TIMEOUT_MS, name_recorded, item);
}

static void version_settled(void *ctx, int status, const struct raft_config *config,
                            const struct command_result *result) {
    struct restore_item *item = ctx;
    struct ref_restore *r = item->restore;
    const bool keeps = result->losses != 0;
    const struct command release = {
        .kind = keeps ? COMMAND_REF_KEEP : COMMAND_REF_DEL,
        .u.refs = {.version = item->user.version, .chunk_count = 1, .chunks = item->user.chunks}};
    (void)config;
    if (status == ERR_IN_USE || status == ERR_DAMAGED) {
        item_done(item, 0);
        return;
    }
    if (status != 0 || result->is_stored) {
        item_done(item, status);
        return;
    }
    if (has_rescued_name(r, &item->user)) {
        log_lost_name(r, &item->user.name);
    }
    groups_command(r->files->params.groups, r->walk->group, &release, FILES_TIMEOUT_MS,
                   keeps ? reference_kept : reference_deleted, item);
}

static void settle_reference(struct restore_item *item) {
    struct groups *g = item->restore->files->params.groups;
    const struct command settle = {.kind = COMMAND_VERSION_SETTLE,
                                   .u.version = {.name = item->user.name, .version = item->user.version}};
    groups_command(g, groups_of(g, name_position(&item->user.name)), &settle, FILES_TIMEOUT_MS, version_settled, item);
}

/* ---- pages ---- */

static bool needs_work(const struct ref_restore *r, const struct chunk_user *user) {
    if (user->kind != CHUNK_USER_REFERENCE) {
        return user->kind == CHUNK_USER_VERSION;
    }
    if (user->is_pending && user->stamp_ms >= r->walk->void_stamp_ms) {
        return false; /* Its put may still succeed. */
    }
    return group_set_has(r->rescued, r->walk->group) || has_rescued_name(r, user);
}

static int page_run(struct txn *txn, struct disk_op *op) {
    const struct ref_restore *r = CONTAINER(op, struct ref_restore, op);
    struct restore_walk *w = r->walk;
    for (uint32_t rows = 0; rows < PAGE_ROWS && w->count < PAGE_ITEMS; rows++) {
        struct chunk_user *user = &w->items[w->count].user;
        const int rc = machine_next_chunk_user(txn, &w->arc, &w->cursor, user);
        if (rc == ERR_DAMAGED) {
            w->met_corruption = true;
            continue;
        }
        TRY(rc);
        if (user->kind == CHUNK_USER_INTENT && user->stamp_ms <= w->stamp_ms) {
            return ERR_BUSY; /* It may have been prepared before PUTS_VOID. */
        }
        if (needs_work(r, user)) {
            w->count++;
        }
    }
    return 0;
}

static void page_loaded(struct disk_op *op, int status) {
    struct ref_restore *r = CONTAINER(op, struct ref_restore, op);
    struct restore_walk *w = r->walk;
    struct groups_info info;
    if (r->files->stopped) {
        return;
    }
    if (w->met_corruption) {
        groups_report_corruption(r->files->params.groups, w->group, "during a rescue");
    }
    groups_info(r->files->params.groups, w->group, &info);
    if (!info.leading || info.term != w->term || !info.recovered) {
        end_walk(r, false);
        return;
    }
    w->is_at_end = status == ERR_NOT_FOUND;
    if (status != 0 && !w->is_at_end) {
        end_walk(r, false);
        return;
    }
    w->pending = w->count + 1;
    for (struct restore_item *item = w->items; item < w->items + w->count; item++) {
        item->restore = r;
        if (item->user.kind == CHUNK_USER_VERSION) {
            restore_version(item);
        } else {
            settle_reference(item);
        }
    }
    page_advance(r);
}

static void read_page(struct ref_restore *r) {
    r->walk->count = 0;
    r->walk->met_corruption = false;
    r->op = (struct disk_op){.run = page_run, .done = page_loaded};
    disk_read_latest(r->files->params.disk, DISK_META, &r->op);
}

/* ---- arcs ---- */

static void puts_voided(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct ref_restore *r = ctx;
    struct restore_walk *w = r->walk;
    (void)config;
    if (status != 0 || r->files->stopped) {
        end_walk(r, false);
        return;
    }
    w->stamp_ms = groups_stamp_ms(r->files->params.groups, w->group);
    const uint64_t age_ms = result->wall_ms - MIN(r->void_ms, result->wall_ms);
    w->void_stamp_ms = w->stamp_ms - MIN(age_ms, w->stamp_ms);
    read_page(r);
}

static void begin_walk(struct ref_restore *r, uint32_t group, uint64_t term) {
    struct groups *g = r->files->params.groups;
    const struct command command = {.kind = COMMAND_PUTS_VOID, .u.void_ms = r->void_ms};
    r->walk = calloc(1, sizeof(*r->walk));
    if (!r->walk) {
        return;
    }
    r->walk->group = group;
    r->walk->term = term;
    groups_arc(g, group, &r->walk->arc);
    groups_delay_returns(g, group); /* An old version that became current could pass the cursor unseen. */
    groups_command(g, group, &command, FILES_TIMEOUT_MS, puts_voided, r);
}

static void walk_next_arc(struct ref_restore *r) {
    const uint32_t arcs = groups_count(r->files->params.groups) - 1;
    for (uint32_t i = 0; i < arcs && !r->walk; i++) {
        struct groups_info info;
        r->last_group = r->last_group % arcs + 1;
        groups_info(r->files->params.groups, r->last_group, &info);
        if (info.leading && !group_set_has(r->walked, r->last_group)) {
            begin_walk(r, r->last_group, info.term);
        }
    }
}

/* ---- requests ---- */

static int adopt_request(struct files *f, const struct rescue_walk *request) {
    const size_t size = group_set_size(groups_count(f->params.groups));
    struct ref_restore *r = f->ref_restore;
    if (request->rescued.size != size || request->walked.size != size) {
        return ERR_INVALID;
    }
    if (!groups_rescue_runs(f->params.groups) || request->era != groups_rescue(f->params.groups).begun) {
        return ERR_STALE;
    }
    if (r && r->era == request->era && r->void_ms == request->void_ms &&
        memcmp(r->rescued, request->rescued.bytes, size) == 0) {
        return 0;
    }
    if (r && r->walk) {
        r->walk->has_failed = true;
        return ERR_BUSY;
    }
    ref_restore_release(f);
    r = f->ref_restore = calloc(1, sizeof(*r) + 2 * size);
    if (!r) {
        return ERR_NOMEM;
    }
    *r = (struct ref_restore){
        .files = f, .era = request->era, .void_ms = request->void_ms, .rescued = r->sets, .walked = r->sets + size};
    memcpy(r->rescued, request->rescued.bytes, size);
    return 0;
}

void files_serve_rescue(struct files *f, struct peers_call *call, const uint8_t *body, size_t size) {
    struct rescue_walk request;
    int rc = schema_decode(&rescue_walk_schema, body, size, &request);
    if (rc == 0) {
        rc = adopt_request(f, &request);
    }
    if (rc != 0) {
        peers_reply(call, rc, NULL, 0);
        return;
    }
    struct ref_restore *r = f->ref_restore;
    for (size_t i = 0; i < request.walked.size; i++) {
        r->walked[i] |= request.walked.bytes[i];
    }
    /* The root's leader repairs the records of the buckets, and reports that as the walk of the root group. */
    if (call->from == groups_self(f->params.groups) && !f->record_repair) {
        if (r->has_repaired_records) {
            group_set_add(r->walked, GROUPS_ROOT);
        } else {
            r->has_repaired_records = true;
            files_repair_records(f);
        }
    }
    walk_next_arc(r);
    peers_reply(call, 0, r->walked, request.walked.size);
}

void ref_restore_release(struct files *f) {
    struct ref_restore *r = f->ref_restore;
    if (!r) {
        return;
    }
    for (uint32_t i = 0; r->walk && i < PAGE_ITEMS; i++) {
        walk_release(&r->walk->items[i].walk);
    }
    free(r->walk);
    free(r);
    f->ref_restore = NULL;
}
