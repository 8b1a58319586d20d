/* A two-way sync doubts its base once the folder has another history; see cli/sync/evidence.h. */
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/sync/evidence.h"
#include "cli/sync/twoway/internal.h"
#include "crypto/errors.h"

/* It is a copy of the rows, because doubt drops those. */
struct known_history {
    struct evidence evidence;
    struct loss_ids losses;
    bool is_other_swarm;
};

static struct known_history load(const struct two_way_pass *pass) {
    const struct sync_base *base = &pass->sync->base;
    struct known_history h = {.evidence.folder = pass->up.to};
    (void)base_get(base, BASE_LAST_SWARM, 0, &h.evidence.swarm, sizeof(h.evidence.swarm));
    (void)base_get(base, BASE_BOOKMARK, 0, &h.evidence.bookmark, sizeof(h.evidence.bookmark));
    (void)base_get(base, BASE_CURSOR, 0, &h.evidence.cursor, sizeof(h.evidence.cursor));
    (void)base_get(base, BASE_LOSS, 0, &h.losses, sizeof(h.losses));
    return h;
}

static void store(struct sync_base *base, const struct known_history *h) {
    base_put(base, BASE_LAST_SWARM, 0, &h->evidence.swarm, sizeof(h->evidence.swarm));
    base_put(base, BASE_BOOKMARK, 0, &h->evidence.bookmark, sizeof(h->evidence.bookmark));
    base_put(base, BASE_CURSOR, 0, &h->evidence.cursor, sizeof(h->evidence.cursor));
    base_put(base, BASE_LOSS, 0, &h->losses, sizeof(h->losses));
}

static const char *cause_of_doubt(const struct known_history *h) {
    if (h->is_other_swarm) {
        return "the folder is in another swarm than before";
    }
    if (h->evidence.is_rolled_back) {
        return "the swarm has been rolled back";
    }
    if (h->evidence.is_replaced) {
        return "the swarm has been rescued, restored or rolled back";
    }
    return h->evidence.has_new_loss ? "the swarm may have lost files" : NULL;
}

/* A reading that has failed may still have found a cause, and a bookmark reveals a rollback only once. */
static int conclude(struct two_way_pass *pass, const struct known_history *h, int exit_code) {
    struct two_way *sync = pass->sync;
    const char *cause = cause_of_doubt(h);
    if (cause && base_count(&sync->base, BASE_AGREED) + base_count(&sync->base, BASE_INTENT) > 0) {
        home_doubt(sync, cause);
        pass->must_repeat |= pass->merge.omitted > 0; /* Those files have lost their rows too. */
        if (pass->hooks.again) {
            pass->hooks.again(pass->hooks.ctx, "");
        }
    }
    TRY(exit_code);
    store(&sync->base, h);
    return CLI_DONE;
}

/* Two directories that move one bookmark could hide a rollback from each other, so a copy only checks it. */
static int move_bookmark(struct two_way_pass *pass, struct evidence *e) {
    struct shoal *shoal = pass->up.target_side.shoal;
    if (pass->sync->params.options->dry_run) {
        return evidence_use_bookmark(e, shoal, SHOAL_BOOKMARK_CHECK);
    }
    if (pass->sync->is_copy) {
        TRY(evidence_use_bookmark(e, shoal, SHOAL_BOOKMARK_CHECK));
        e->bookmark = (struct shoal_bookmark_token){0};
    }
    return evidence_use_bookmark(e, shoal, SHOAL_BOOKMARK_MOVE);
}

/* The name of a login may have been given to another swarm, whose members must not get these files. */
static int allow_other_swarm(const struct two_way_pass *pass) {
    if (!pass->sync->params.is_recalled || !base_has(&pass->sync->base, BASE_LAST_SWARM, 0)) {
        return CLI_DONE;
    }
    cli_error("sync: %s was synced with another swarm; select that with -s, or name the folder %s to merge the "
              "directory with this one",
              pass->up.from, pass->up.to);
    return CLI_FAILED;
}

static int read_history(struct two_way_pass *pass, struct known_history *h) {
    struct shoal *shoal = pass->up.target_side.shoal;
    struct shoal_digest swarm;
    TRY(cli_report_last(shoal_swarm_id(shoal, &swarm)));
    if (memcmp(&swarm, &h->evidence.swarm, sizeof(swarm)) != 0) {
        TRY(allow_other_swarm(pass));
        *h = (struct known_history){.evidence = {.folder = pass->up.to, .swarm = swarm}, .is_other_swarm = true};
    }
    TRY(move_bookmark(pass, &h->evidence));
    TRY(evidence_advance_cursor(&h->evidence, shoal));
    return evidence_compare_losses(&h->evidence, shoal, &h->losses);
}

/* A rollback between the listing and the bookmark would go unnoticed, but it ends every connection. */
int evidence_check(struct two_way_pass *pass, uint64_t connections) {
    struct two_way *sync = pass->sync;
    struct known_history h = load(pass);
    TRY(conclude(pass, &h, read_history(pass, &h)));
    if (sync->is_copy) {
        home_adopt_base(sync);
    }
    pass->generation = sync->generation;
    if (shoal_connections(pass->up.target_side.shoal) != connections) {
        cli_error("sync: the connection was lost during the listing of %s; retry", pass->up.to);
        return cli_exit_of(SHOAL_ERR_UNAVAILABLE);
    }
    return CLI_DONE;
}

bool evidence_covers_puts(struct two_way_pass *pass, uint64_t connections) {
    struct known_history h = load(pass);
    if (conclude(pass, &h, move_bookmark(pass, &h.evidence)) != CLI_DONE) {
        return false;
    }
    return shoal_connections(pass->up.target_side.shoal) == connections;
}
