/* Halts a mirror whose source has another history than before, also across restarts. A rescued, restored or replaced
 * swarm has another id, and a cursor or a bookmark reveals the other cases. A rescue in place halts nothing while its
 * record protects the target. A halt lasts until its swarm is accepted with --source-id. */
#include <errno.h>
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/sync/watch/internal.h"
#include "cli/term/connect.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

#define ID_TEXT_SIZE HEX_SIZE(DIGEST_SIZE)

int mirror_source_load(struct mirror *mirror, const struct mirror_options *options) {
    const struct sync_base *base = &mirror->pair.past.base;
    struct mirror_source_id *known = &mirror->source_id;
    struct shoal_cursor *cursor = &mirror->pair.evidence.cursor;
    if (options->has_source_id) {
        known->id = options->source_id;
        known->state = SOURCE_ID_GIVEN;
        return CLI_DONE;
    }
    if (!base_has(base, BASE_MIRRORED_SWARM, 0)) {
        return CLI_DONE;
    }
    if (!base_get(base, BASE_MIRRORED_SWARM, 0, &known->id, sizeof(known->id))) {
        cli_error("sync: cannot read the id of the source's swarm from %s; if the source has lost no files, give "
                  "its id with --source-id",
                  mirror->pair.file);
        return CLI_FAILED;
    }
    known->state = SOURCE_ID_SETTLED;
    (void)base_get(base, BASE_CURSOR, get_u64(known->id.bytes), cursor, sizeof(*cursor));
    return CLI_DONE;
}

static void remember(struct mirror *mirror) {
    struct mirror_source_id *known = &mirror->source_id;
    const bool has_file = mirror->pair.file[0] != '\0';
    base_put(&mirror->pair.past.base, BASE_MIRRORED_SWARM, 0, &known->id, sizeof(known->id));
    if (!pair_save(&mirror->pair) && known->state != SOURCE_ID_GIVEN) {
        const char *cause = has_file ? strerror(errno) : "neither it nor $HOME is an absolute path";
        char text[ID_TEXT_SIZE];
        hex_encode(known->id.bytes, sizeof(known->id.bytes), text);
        cli_warning("cannot remember the source's swarm in %s: %s; a restart after a rescue could delete the "
                    "only copy of lost files, so add --source-id %s",
                    has_file ? mirror->pair.file : "$XDG_STATE_HOME", cause, text);
    }
    known->state = SOURCE_ID_SETTLED;
}

/* It does not exit: a supervisor would restart it, and another candidate of an election may not know the old id. */
static void halt_this_run(struct mirror *mirror, const struct shoal_digest *id) {
    char text[ID_TEXT_SIZE];
    if (atomic_exchange(&mirror->is_halted, true)) {
        return;
    }
    hex_encode(id->bytes, sizeof(id->bytes), text);
    cli_error("sync: the swarm of %s has been rescued, restored, rolled back or replaced, and may have lost files, so "
              "nothing more is copied or deleted; first copy them back from the target with 'sync --update%s', and "
              "then accept this swarm by restarting with --source-id %s",
              mirror->source->root, option_to_copy_back(mirror->options), text);
}

/* A pending loss protects files, but an older S3 policy would still reach the target. */
static bool must_halt(const struct mirror *mirror) {
    const struct evidence *e = &mirror->pair.evidence;
    if (e->is_rolled_back && mirror->source_id.state != SOURCE_ID_GIVEN) {
        return true;
    }
    return e->is_replaced && (mirror->pair.past.loss.stamp == 0 || mirror->options->bucket.updates);
}

/* This cursor is from after the listing, so the target has nothing newer. The follower has a cursor of its own. */
static int check_cursor(struct mirror *mirror, struct shoal *source) {
    struct mirror_source_id *known = &mirror->source_id;
    struct evidence *e = &mirror->pair.evidence;
    const int exit_code = evidence_advance_cursor(e, source);
    if (exit_code != CLI_DONE && !e->is_replaced) {
        return exit_code;
    }
    pair_read_losses(&mirror->pair, source);
    if (mirror->pair.past.loss.is_new) {
        mirror_mark(mirror, MARK_TREE, "");
    }
    if (must_halt(mirror)) {
        base_put(&mirror->pair.past.base, BASE_HALT, get_u64(known->id.bytes), "", 0);
        (void)pair_save(&mirror->pair); /* `remember` has warned of a file that cannot be written. */
        halt_this_run(mirror, &known->id);
        return CLI_FAILED;
    }
    e->is_rolled_back = e->is_replaced = false;
    base_put(&mirror->pair.past.base, BASE_CURSOR, get_u64(known->id.bytes), &e->cursor, sizeof(e->cursor));
    return exit_code;
}

int mirror_source_check(void *ctx, struct shoal *source) {
    struct mirror *mirror = ctx;
    struct mirror_source_id *known = &mirror->source_id;
    struct shoal_digest id;
    TRY(cli_report_last(shoal_swarm_id(source, &id)));
    if (known->state == SOURCE_ID_UNKNOWN) {
        known->id = id;
    }
    const bool is_same = memcmp(&id, &known->id, sizeof(id)) == 0;
    if (is_same && known->state == SOURCE_ID_GIVEN) {
        base_drop(&mirror->pair.past.base, BASE_HALT, get_u64(id.bytes));
    }
    if (!is_same || base_has(&mirror->pair.past.base, BASE_HALT, get_u64(id.bytes))) {
        halt_this_run(mirror, &id);
    }
    if (mirror->is_halted) {
        return CLI_FAILED;
    }
    TRY(check_cursor(mirror, source));
    if (known->state != SOURCE_ID_SETTLED) {
        remember(mirror);
    }
    return CLI_DONE;
}
