/* Halts a mirror whose source has another history than before, also across restarts. A rescued, restored or replaced
 * swarm has another id, and a cursor or a bookmark reveals the other cases. A rescue in place halts nothing while its
 * record protects the target. The file "halt" exists from a halt until its swarm is accepted with --source-id. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/mirror/internal.h"
#include "cli/term/connect.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/system/system.h"

#define CURSOR_STORE_MS 5000

/* ---- the files ---- */

static void load_cursor(struct mirror *mirror) {
    char file[PATH_MAX];
    struct shoal_cursor cursor;
    state_find_swarm_file(mirror->source, mirror->target, &mirror->source_id.id, "cursor", file);
    if (sys_read_file(AT_FDCWD, file, 0, &cursor, sizeof(cursor)) == (ssize_t)sizeof(cursor)) {
        mirror->source_id.cursor = cursor;
    }
}

/* An older cursor only reveals less, so a failure is no error. */
void mirror_source_store_cursor(struct mirror *mirror, bool is_last) {
    struct mirror_source_id *known = &mirror->source_id;
    char file[PATH_MAX];
    const bool has_news =
        known->has_new_cursor || (mirror->guard.has_unsaved && !mirror->is_halted && known->state == SOURCE_ID_SETTLED);
    if (!has_news || (!is_last && sys_boot_ms() < known->cursor_due_ms)) {
        return;
    }
    state_find_swarm_file(mirror->source, mirror->target, &known->id, "cursor", file);
    (void)state_write(file, &known->cursor, sizeof(known->cursor));
    loss_guard_save(&mirror->guard);
    known->has_new_cursor = false;
    known->cursor_due_ms = sys_boot_ms() + CURSOR_STORE_MS;
}

/* ---- the comparison ---- */

int mirror_source_load(struct mirror *mirror, const struct mirror_options *options) {
    struct mirror_source_id *known = &mirror->source_id;
    state_find_file(mirror->source, mirror->target, "", known->file);
    if (options->has_source_id) {
        known->id = options->source_id;
        known->state = SOURCE_ID_GIVEN;
        return CLI_DONE;
    }
    if (state_is_absent(known->file)) {
        return CLI_DONE;
    }
    if (!state_read_id(known->file, &known->id)) {
        cli_error("sync: cannot read the id of the source's swarm from %s; if the source has lost no files, give "
                  "its id with --source-id",
                  known->file);
        return CLI_FAILED;
    }
    known->state = SOURCE_ID_SETTLED;
    load_cursor(mirror);
    return CLI_DONE;
}

static void remember(struct mirror_source_id *known) {
    const bool has_file = known->file[0] != '\0';
    const bool is_stored = has_file && state_write_id(known->file, &known->id);
    if (!is_stored && known->state != SOURCE_ID_GIVEN) {
        const char *cause = has_file ? strerror(errno) : "neither it nor $HOME is an absolute path";
        char text[ID_TEXT_SIZE];
        hex_encode(known->id.bytes, sizeof(known->id.bytes), text);
        cli_warning("cannot remember the source's swarm in %s: %s; a restart after a rescue could delete the "
                    "only copy of lost files, so add --source-id %s",
                    has_file ? known->file : "$XDG_STATE_HOME", cause, text);
    }
    known->state = SOURCE_ID_SETTLED;
}

/* It does not exit: a supervisor would restart it, and another candidate of an election may not know the old id. */
static void halt_this_run(struct mirror *mirror, const struct shoal_digest *id /* or NULL */) {
    char text[ID_TEXT_SIZE] = "ID";
    if (atomic_exchange(&mirror->is_halted, true)) {
        return;
    }
    if (id) {
        hex_encode(id->bytes, sizeof(id->bytes), text);
    }
    cli_error("sync: the swarm of %s has been rescued, restored, rolled back or replaced, and may have lost files, so "
              "nothing more is copied or deleted; first copy them back from the target with 'sync --update%s', and "
              "then accept this swarm by restarting with --source-id %s",
              mirror->source->root, option_to_copy_back(mirror->options), text);
}

static void mirror_halt(struct mirror *mirror, struct shoal *source) {
    char file[PATH_MAX];
    struct shoal_digest id;
    const bool has_id = shoal_swarm_id(source, &id) == 0;
    if (has_id) {
        state_find_swarm_file(mirror->source, mirror->target, &id, "halt", file);
        (void)state_write(file, "", 0); /* `remember` has warned of a directory that cannot be written. */
    }
    halt_this_run(mirror, has_id ? &id : NULL);
}

static bool was_halted(struct mirror *mirror) {
    char file[PATH_MAX];
    state_find_swarm_file(mirror->source, mirror->target, &mirror->source_id.id, "halt", file);
    if (mirror->source_id.state == SOURCE_ID_GIVEN) {
        (void)unlink(file);
        return false;
    }
    return access(file, F_OK) == 0;
}

/* The guard protects files, but an older S3 policy would still reach the target. */
static bool must_halt(const struct mirror *mirror, bool is_replaced) {
    if (mirror->guard.is_rolled_back && mirror->source_id.state != SOURCE_ID_GIVEN) {
        return true;
    }
    return is_replaced && (mirror->guard.stamp == 0 || mirror->options->bucket.updates);
}

/* Moves the cursor to the present. The follower takes the changes, with a cursor of its own. */
static int advance_cursor(struct mirror *mirror, struct shoal *source) {
    struct mirror_source_id *known = &mirror->source_id;
    struct shoal_changed_page last = {.cursor = known->cursor, .more = true};
    while (last.more && !last.is_replaced) {
        const struct shoal_changed_page *page;
        struct shoal_op *op = shoal_changed_since(source, mirror->source->root, &last.cursor);
        const int exit_code = cli_report(op, shoal_changed_result(op, &page));
        if (exit_code == CLI_DONE) {
            last = *page;
        }
        shoal_op_free(op);
        TRY(exit_code);
    }
    loss_guard_read(&mirror->guard, source, false);
    if (mirror->guard.is_stamp_new) {
        mirror_mark(mirror, MARK_TREE, "");
    }
    if (must_halt(mirror, last.is_replaced)) {
        mirror_halt(mirror, source);
        return CLI_FAILED;
    }
    mirror->guard.is_rolled_back = false;
    known->has_new_cursor |= memcmp(&known->cursor, &last.cursor, sizeof(last.cursor)) != 0;
    known->cursor = last.cursor;
    return CLI_DONE;
}

int mirror_source_check(void *ctx, struct shoal *source) {
    struct mirror *mirror = ctx;
    struct mirror_source_id *known = &mirror->source_id;
    struct shoal_digest id;
    TRY(cli_report_last(shoal_swarm_id(source, &id)));
    if (known->state == SOURCE_ID_UNKNOWN) {
        known->id = id;
    }
    if (memcmp(&id, &known->id, sizeof(id)) != 0 || was_halted(mirror)) {
        halt_this_run(mirror, &id);
    }
    if (mirror->is_halted) {
        return CLI_FAILED;
    }
    TRY(advance_cursor(mirror, source));
    if (known->state != SOURCE_ID_SETTLED) {
        mirror_source_store_cursor(mirror, true); /* at once, because it may replace one from before a rollback */
        remember(known);
    }
    return CLI_DONE;
}
