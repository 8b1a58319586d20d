/* Ties a mirror to the swarm of its source, also across restarts. A rescued, restored or replaced swarm has another id,
 * and may lack files of which the target has the only copy. */
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/mirror/internal.h"
#include "cli/term/connect.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/system/system.h"

#define ID_TEXT_SIZE HEX_SIZE(DIGEST_SIZE) /* in the file, a newline replaces the final zero */

/* ---- the file ---- */

/* Adds the components from last to first. The result is the same before and after the directory is created. */
static void add_directory(struct digest_state *key, const char *directory) {
    char given[PATH_MAX], real[PATH_MAX];
    (void)snprintf(given, sizeof(given), "%s", directory);
    for (char *path = given;; path = dirname(path)) {
        if (realpath(path, real)) {
            path = memcpy(given, real, strlen(real) + 1);
        }
        if (strcmp(path, "/") == 0 || strcmp(path, ".") == 0) {
            return;
        }
        const char *name = basename(path);
        digest_add(key, name, strlen(name) + 1);
    }
}

/* The source's login or data directory is no part of the name, because a rescue or a restore often changes it. */
static void format_file_name(const struct mirror *mirror, char out[ID_TEXT_SIZE]) {
    const struct tree *target = mirror->target;
    struct digest_state key;
    struct digest digest;
    digest_begin(&key);
    digest_add(&key, mirror->source->root, strlen(mirror->source->root) + 1);
    if (target->swarm) {
        const char *login = target->swarm->swarm ? target->swarm->swarm : "";
        digest_add(&key, target->root, strlen(target->root) + 1);
        digest_add(&key, login, strlen(login));
    } else {
        add_directory(&key, target->root);
    }
    digest_end(&key, &digest);
    hex_encode(digest.bytes, sizeof(digest.bytes), out);
}

static void find_file(const struct mirror *mirror, char out[PATH_MAX]) {
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    char name[ID_TEXT_SIZE];
    int size = -1;
    format_file_name(mirror, name);
    if (state && state[0] == '/') {
        size = snprintf(out, PATH_MAX, "%s/shoal/mirrors/%s", state, name);
    } else if (home && home[0] == '/') {
        size = snprintf(out, PATH_MAX, "%s/.local/state/shoal/mirrors/%s", home, name);
    }
    if (size < 0 || size >= PATH_MAX) {
        out[0] = '\0';
    }
}

static bool read_id(const char *file, struct shoal_digest *out) {
    char text[ID_TEXT_SIZE] = "";
    if (sys_read_file(AT_FDCWD, file, 0, text, sizeof(text) - 1) < 0) {
        return false;
    }
    return hex_decode(text, sizeof(out->bytes), out->bytes) == 0;
}

static bool write_id(const char *path, const struct shoal_digest *id) {
    char text[ID_TEXT_SIZE], temporary[PATH_MAX + 16];
    const struct sys_file content = {.bytes = text, .size = sizeof(text), .mode = 0600};
    hex_encode(id->bytes, sizeof(id->bytes), text);
    text[sizeof(text) - 1] = '\n';
    (void)snprintf(temporary, sizeof(temporary), "%s.%d", path, (int)getpid());
    if (!sys_make_parents(path, 0700) || !sys_replace_file(AT_FDCWD, temporary, path, &content)) {
        return false;
    }
    /* The directories may be new as well. An older one above them may be unreadable or read-only. */
    for (char *slash = strrchr(temporary, '/'); slash != temporary; slash = strrchr(temporary, '/')) {
        *slash = '\0';
        (void)sys_sync_parent(AT_FDCWD, temporary);
    }
    return true;
}

/* ---- the comparison ---- */

int mirror_source_load(struct mirror *mirror, const struct mirror_options *options) {
    struct mirror_source_id *known = &mirror->source_id;
    find_file(mirror, known->file);
    if (options->has_source_id) {
        known->id = options->source_id;
        known->state = SOURCE_ID_GIVEN;
        return CLI_DONE;
    }
    if (access(known->file, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR || errno == EACCES)) {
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
              "is copied or deleted; first copy them back from the target, and then accept this swarm by restarting "
              "with --source-id %s",
              mirror->source->root, text);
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
