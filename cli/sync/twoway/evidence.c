/* Finds out whether the folder still has the history that the base knows. A lost file would otherwise look deleted, and
 * an older version like an edit. */
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/bucket/losses.h"
#include "cli/tree/copy/folder.h"
#include "cli/sync/twoway/internal.h"
#include "crypto/errors.h"
#include "node/base/codec.h"

#define EVENTS_MAX \
    (2 * SHOAL_POSITIONS_MAX * (SHOAL_LOSS_BY_YIELD + 1)) /* pending and accepted, for each arc and cause */

struct evidence {
    struct shoal_digest swarm;
    struct shoal_bookmark_token bookmark;
    struct shoal_cursor cursor;
    uint8_t events[EVENTS_MAX][sizeof(uint64_t)]; /* the ids of the recorded losses, and then zeros */
};

static struct evidence load(const struct sync_base *base) {
    struct evidence e = {0};
    (void)base_get(base, BASE_LAST_SWARM, 0, &e.swarm, sizeof(e.swarm));
    (void)base_get(base, BASE_BOOKMARK, 0, &e.bookmark, sizeof(e.bookmark));
    (void)base_get(base, BASE_CURSOR, 0, &e.cursor, sizeof(e.cursor));
    (void)base_get(base, BASE_LOSS, 0, e.events, sizeof(e.events));
    return e;
}

static void store(struct sync_base *base, const struct evidence *e) {
    base_put(base, BASE_LAST_SWARM, 0, &e->swarm, sizeof(e->swarm));
    base_put(base, BASE_BOOKMARK, 0, &e->bookmark, sizeof(e->bookmark));
    base_put(base, BASE_CURSOR, 0, &e->cursor, sizeof(e->cursor));
    base_put(base, BASE_LOSS, 0, e->events, sizeof(e->events));
}

/* It acts at once, because a later request may fail, and a bookmark reveals a rollback only once. */
static void doubt(struct two_way_pass *pass, const char *cause) {
    struct two_way *sync = pass->sync;
    if (base_count(&sync->base, BASE_AGREED) + base_count(&sync->base, BASE_INTENT) == 0) {
        return;
    }
    home_doubt(sync, cause);
    if (pass->hooks.again) {
        pass->hooks.again(pass->hooks.ctx, "");
    }
}

static int use_bookmark(struct two_way_pass *pass, int action, struct shoal_bookmark_token *token) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    bool is_rolled_back = false;
    TRY(losses_bookmark(pass->up.target_side.shoal, folder_bucket(pass->up.to, bucket), action, token,
                        &is_rolled_back));
    if (is_rolled_back) {
        doubt(pass, "the swarm has been rolled back");
    }
    return CLI_DONE;
}

/* Two directories that move one bookmark could hide a rollback from each other, so a copy only checks it. */
static int move_bookmark(struct two_way_pass *pass, struct shoal_bookmark_token *token) {
    if (pass->sync->params.options->dry_run) {
        return use_bookmark(pass, SHOAL_BOOKMARK_CHECK, token);
    }
    if (pass->sync->is_copy) {
        TRY(use_bookmark(pass, SHOAL_BOOKMARK_CHECK, token));
        *token = (struct shoal_bookmark_token){0};
    }
    return use_bookmark(pass, SHOAL_BOOKMARK_MOVE, token);
}

static int check_cursor(struct two_way_pass *pass, struct shoal_cursor *cursor) {
    bool is_replaced = false;
    const int exit_code = losses_advance_cursor(pass->up.target_side.shoal, pass->up.to, cursor, &is_replaced);
    if (is_replaced) {
        doubt(pass, "the swarm has been rescued, restored or rolled back");
    }
    return exit_code;
}

struct event_reading {
    const struct evidence *known;
    uint8_t ids[EVENTS_MAX][sizeof(uint64_t)];
    size_t count;
    bool has_new;
};

static bool has_id(const void *ids, const uint8_t *id) {
    for (size_t i = 0; i < EVENTS_MAX; i++) {
        if (memcmp((const uint8_t *)ids + i * sizeof(uint64_t), id, sizeof(uint64_t)) == 0) {
            return true;
        }
    }
    return false;
}

static void note_event(void *ctx, const struct shoal_loss *event) {
    struct event_reading *r = ctx;
    uint8_t id[sizeof(uint64_t)];
    put_u64(id, losses_event_id(event));
    r->has_new |= !has_id(r->known->events, id);
    if (!has_id(r->ids, id) && r->count < EVENTS_MAX) {
        memcpy(r->ids[r->count++], id, sizeof(id));
    }
}

/* A machine may sleep until a loss has been accepted. An event moves from the first list to the second, so this order
 * misses none. */
static int read_losses(struct two_way_pass *pass, struct evidence *e) {
    struct shoal *shoal = pass->up.target_side.shoal;
    struct event_reading reading = {.known = e};
    char bucket[SHOAL_BUCKET_MAX + 1];
    TRY(losses_each(shoal, folder_bucket(pass->up.to, bucket), SHOAL_LOSS_PENDING, note_event, &reading));
    TRY(losses_each_accepted(shoal, bucket, note_event, &reading, &pass->merge.may_hide_losses));
    if (reading.has_new) {
        doubt(pass, "the swarm may have lost files");
    }
    memcpy(e->events, reading.ids, sizeof(e->events));
    return CLI_DONE;
}

static int check_swarm(struct two_way_pass *pass, struct evidence *e) {
    struct shoal *shoal = pass->up.target_side.shoal;
    struct shoal_digest swarm;
    TRY(cli_report_last(shoal_swarm_id(shoal, &swarm)));
    if (memcmp(&swarm, &e->swarm, sizeof(swarm)) != 0) {
        doubt(pass, "the folder is in another swarm than before");
        *e = (struct evidence){.swarm = swarm};
    }
    return CLI_DONE;
}

/* A rollback between the listing and the bookmark would go unnoticed, but it ends every connection. */
int evidence_check(struct two_way_pass *pass, uint64_t connections) {
    struct two_way *sync = pass->sync;
    struct evidence e = load(&sync->base);
    TRY(check_swarm(pass, &e));
    TRY(move_bookmark(pass, &e.bookmark));
    TRY(check_cursor(pass, &e.cursor));
    TRY(read_losses(pass, &e));
    store(&sync->base, &e);
    if (sync->is_copy) {
        home_adopt_copy(sync);
    }
    pass->generation = sync->generation;
    if (shoal_connections(pass->up.target_side.shoal) != connections) {
        cli_error("sync: the connection was lost during the listing of %s; retry", pass->up.to);
        return cli_exit_of(SHOAL_ERR_UNAVAILABLE);
    }
    return CLI_DONE;
}

bool evidence_covers_puts(struct two_way_pass *pass, uint64_t connections) {
    struct evidence e = load(&pass->sync->base);
    if (move_bookmark(pass, &e.bookmark) != CLI_DONE) {
        return false;
    }
    store(&pass->sync->base, &e);
    return shoal_connections(pass->up.target_side.shoal) == connections;
}
