/* A locked version must refuse the whole purge, and one command of the swarm examines only a few hundred. So the client
 * examines the others, and removes them one by one. The newest stays until the last command, so no older one becomes
 * current. The swarm still checks the lock of each version. */
#include "cli/cmd/files/purge.h"

#include <string.h>

#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/system/system.h"

struct name_purge {
    struct shoal *shoal;
    const char *name;
    bool bypasses_governance;
    bool takes_markers; /* instead of the versions; only requests for objects see them */
};

typedef int version_step(const struct name_purge *purge, const struct shoal_version *version);

static bool is_locked(const struct name_purge *purge, const struct shoal_object_lock *lock) {
    const bool is_bypassed = purge->bypasses_governance && lock->retention == SHOAL_RETENTION_GOVERNANCE;
    return lock->legal_hold || (lock->until_ms > sys_wall_ms() && !is_bypassed);
}

static int check_unlocked(const struct name_purge *purge, const struct shoal_version *version) {
    char id[HEX_SIZE(sizeof(*version))];
    const struct shoal_file *file;
    struct shoal_op *op = shoal_head(purge->shoal, purge->name, version);
    const int status = shoal_file_info(op, &file);
    const bool has_lock = status == 0 && is_locked(purge, &file->lock);
    TRY(cli_end_lookup(op, status));
    if (has_lock) {
        hex_encode(version->bytes, sizeof(*version), id);
        cli_error("rm %s: its version %s is under object lock, so no version was removed", purge->name, id);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static int remove_version(const struct name_purge *purge, const struct shoal_version *version) {
    struct shoal_op *op =
        shoal_remove(purge->shoal, purge->name,
                     SHOAL_OPTIONS(shoal_change_options, .version = *version, .purge = true,
                                   .as_object = purge->takes_markers, .bypass_governance = purge->bypasses_governance));
    return cli_end_lookup(op, shoal_wait(op));
}

static int each_older_version(const struct name_purge *purge, version_step *step) {
    const char *slash = strchr(purge->name, '/');
    const char *key = slash ? slash + 1 : purge->name;
    const struct shoal_file *file;
    bool has_newer = false;
    int status = 0, rc = CLI_DONE;
    struct shoal_op *op =
        shoal_list(purge->shoal, purge->name,
                   SHOAL_OPTIONS(shoal_list_options, .old_versions = true, .as_object = purge->takes_markers));
    while (rc == CLI_DONE && (status = shoal_file_next(op, &file)) == 0) {
        if (strcmp(file->key, key) != 0) {
            continue;
        }
        if (has_newer && (purge->takes_markers ? file->is_marker : file->is_old)) {
            rc = step(purge, &file->version);
        }
        has_newer = true;
    }
    TRY(cli_end_lookup(op, status));
    return rc;
}

struct shoal_op *purge_name(struct shoal *s, const char *name, const struct shoal_change_options *options) {
    struct name_purge purge = {.shoal = s, .name = name, .bypasses_governance = options->bypass_governance};
    struct shoal_op *op = shoal_remove(s, name, options);
    if (shoal_wait(op) != SHOAL_ERR_TOO_LARGE || options->fence_lock) { /* No fence covers a single version. */
        return op;
    }
    if (each_older_version(&purge, check_unlocked) != CLI_DONE) {
        return op;
    }
    if (each_older_version(&purge, remove_version) != CLI_DONE) {
        return op;
    }
    purge.takes_markers = true;
    if (each_older_version(&purge, remove_version) != CLI_DONE) {
        return op;
    }
    shoal_op_free(op);
    return shoal_remove(s, name, options);
}
