/* Finds the files that only the unused copies of an arc have; see merge_rivals_internal.h. */
#include "node/runtime/merge_rivals_internal.h"

#include <stdlib.h>
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/salvage.h"

struct rival_file {
    struct version version;
    struct name name;
    UT_hash_handle hh;
};

static bool has_sole_voter(const struct raft_config *config) {
    uint32_t voters = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        voters += (config->replicas[i].flags & RAFT_VOTER) != 0;
    }
    return voters == 1;
}

/* Two histories can reach the same index and term, but hardly in the same millisecond. */
bool rivals_may_diverge(const struct groups_row *chosen, const struct groups_row *other) {
    if (chosen->last == other->last && chosen->last_term == other->last_term && chosen->wall_ms == other->wall_ms) {
        return false;
    }
    return has_sole_voter(&chosen->config) || has_sole_voter(&other->config);
}

static struct rival_file *find_file(const struct rival_files *files, const struct version *version) {
    struct rival_file *found;
    HASH_FIND(hh, files->by_version, version, sizeof(*version), found);
    return found;
}

static int add_file(void *ctx, const struct salvage_file *file) {
    struct rival_files *files = ctx;
    if (!file->is_current || find_file(files, &file->version)) {
        return 0;
    }
    struct rival_file *added = malloc(sizeof(*added));
    if (!added) {
        return ERR_NOMEM;
    }
    *added = (struct rival_file){.version = file->version, .name = file->name};
    HASH_ADD(hh, files->by_version, version, sizeof(added->version), added);
    return 0;
}

static int subtract_file(void *ctx, const struct salvage_file *file) {
    struct rival_files *files = ctx;
    struct rival_file *found = find_file(files, &file->version);
    if (found) {
        HASH_DEL(files->by_version, found);
        free(found);
    }
    return 0;
}

int rivals_add(struct rival_files *files, struct txn *txn, const struct machine_arc *arc) {
    return salvage_each_version(txn, arc, add_file, files);
}

int rivals_subtract(struct rival_files *files, struct txn *txn, const struct machine_arc *arc) {
    if (!files->by_version) {
        return 0;
    }
    return salvage_each_version(txn, arc, subtract_file, files);
}

void rivals_report(const struct rival_files *files, const struct file_audit_events *events) {
    for (const struct rival_file *file = files->by_version; file; file = file->hh.next) {
        events->lost(events->ctx, FILE_LEFT_BEHIND, &file->name);
    }
}

void rivals_clear(struct rival_files *files) {
    struct rival_file *file, *next;
    HASH_ITER(hh, files->by_version, file, next) {
        HASH_DEL(files->by_version, file);
        free(file);
    }
}
