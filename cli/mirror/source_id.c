/* Ties a mirror to the swarm of its source, also across restarts. A rescued, restored or replaced swarm has another id,
 * and may lack files of which the target has the only copy. */
#include <errno.h>
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/mirror/internal.h"
#include "cli/term/connect.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/system/system.h"

#define ID_TEXT_SIZE HEX_SIZE(DIGEST_SIZE) /* in the file, a newline replaces the final zero */

/* ---- the file ---- */

static bool read_id(const char *file, struct shoal_digest *out) {
    char text[ID_TEXT_SIZE] = "";
    if (sys_read_file(AT_FDCWD, file, 0, text, sizeof(text) - 1) < 0) {
        return false;
    }
    return hex_decode(text, sizeof(out->bytes), out->bytes) == 0;
}

static bool write_id(const char *path, const struct shoal_digest *id) {
    char text[ID_TEXT_SIZE];
    hex_encode(id->bytes, sizeof(id->bytes), text);
    text[sizeof(text) - 1] = '\n';
    return state_write(path, text, sizeof(text));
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
    if (!read_id(known->file, &known->id)) {
        cli_error("sync: cannot read the id of the source's swarm from %s; if the source has lost no files, give "
                  "its id with --source-id",
                  known->file);
        return CLI_FAILED;
    }
    known->state = SOURCE_ID_SETTLED;
    return CLI_DONE;
}

static void remember(struct mirror_source_id *known) {
    const bool has_file = known->file[0] != '\0';
    const bool is_stored = has_file && write_id(known->file, &known->id);
    if (!is_stored && known->state != SOURCE_ID_GIVEN) {
        const char *cause = has_file ? strerror(errno) : "neither it nor $HOME is an absolute path";
        char text[ID_TEXT_SIZE];
        hex_encode(known->id.bytes, sizeof(known->id.bytes), text);
        cli_error("warning: cannot remember the source's swarm in %s: %s; a restart after a rescue could delete the "
                  "only copy of lost files, so add --source-id %s",
                  has_file ? known->file : "$XDG_STATE_HOME", cause, text);
    }
    known->state = SOURCE_ID_SETTLED;
}

/* It does not exit: a supervisor would restart it, and another candidate of an election may not know the old id. */
void mirror_halt(struct mirror *mirror, struct shoal *source) {
    char text[ID_TEXT_SIZE] = "ID";
    struct shoal_digest id;
    if (atomic_exchange(&mirror->is_halted, true)) {
        return;
    }
    if (shoal_swarm_id(source, &id) == 0) {
        hex_encode(id.bytes, sizeof(id.bytes), text);
    }
    cli_error("sync: the swarm of %s has been rescued, restored or replaced, and may have lost files, so nothing more "
              "is copied or deleted; first copy them back from the target with 'sync --update%s', and then accept "
              "this swarm by restarting with --source-id %s",
              mirror->source->root, mirror->options->bucket.updates ? " --bucket-settings" : "", text);
}

int mirror_source_check(void *ctx, struct shoal *source) {
    struct mirror *mirror = ctx;
    struct mirror_source_id *known = &mirror->source_id;
    struct shoal_digest id;
    TRY(cli_report_last(shoal_swarm_id(source, &id)));
    if (known->state == SOURCE_ID_UNKNOWN) {
        known->id = id;
    }
    if (memcmp(&id, &known->id, sizeof(id)) != 0) {
        mirror_halt(mirror, source);
    }
    if (mirror->is_halted) {
        return CLI_FAILED;
    }
    if (known->state != SOURCE_ID_SETTLED) {
        remember(known);
    }
    return CLI_DONE;
}
