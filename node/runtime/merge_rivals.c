/* Finds the files and keys that only the unused copies of an arc have; see merge_rivals_internal.h. */
#include "node/runtime/merge_rivals_internal.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/salvage.h"

struct rival_file {
    struct version version;
    UT_hash_handle hh;
    bool is_key;
    char bucket[NAME_BUCKET_MAX + 1];
    char key[];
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

static int add_file(void *ctx, const struct salvage_version *file) {
    struct rival_files *files = ctx;
    if (!file->is_current || find_file(files, &file->id)) {
        return 0;
    }
    struct rival_file *added = calloc(1, sizeof(*added) + file->name.key_size + 1);
    if (!added) {
        return ERR_NOMEM;
    }
    added->version = file->id;
    added->is_key = file->is_key;
    memcpy(added->bucket, file->name.bucket, file->name.bucket_size);
    memcpy(added->key, file->name.key, file->name.key_size);
    HASH_ADD(hh, files->by_version, version, sizeof(added->version), added);
    return 0;
}

static int subtract_file(void *ctx, const struct salvage_version *file) {
    struct rival_files *files = ctx;
    struct rival_file *found = find_file(files, &file->id);
    if (found) {
        HASH_DEL(files->by_version, found);
        free(found);
    }
    return 0;
}

static int visit_all(struct txn *txn, const struct machine_arc *arc, salvage_visitor *visit, void *ctx) {
    TRY(salvage_each_version(txn, arc, visit, ctx));
    TRY(salvage_each_tree_file(txn, arc, visit, ctx));
    return salvage_each_key(txn, arc, visit, ctx);
}

int rivals_add(struct rival_files *files, struct txn *txn, const struct machine_arc *arc) {
    return visit_all(txn, arc, add_file, files);
}

int rivals_subtract(struct rival_files *files, struct txn *txn, const struct machine_arc *arc) {
    if (!files->by_version) {
        return 0;
    }
    return visit_all(txn, arc, subtract_file, files);
}

void rivals_report(const struct rival_files *files, const struct file_audit_events *events) {
    for (const struct rival_file *file = files->by_version; file; file = file->hh.next) {
        struct name name = {.bucket_size = strlen(file->bucket), .key_size = strlen(file->key)};
        memcpy(name.bucket, file->bucket, name.bucket_size);
        memcpy(name.key, file->key, name.key_size);
        events->lost(events->ctx, file->is_key ? SPACE_KEY_LEFT_BEHIND : FILE_LEFT_BEHIND, &name);
    }
}

void rivals_clear(struct rival_files *files) {
    struct rival_file *file, *next;
    HASH_ITER(hh, files->by_version, file, next) {
        HASH_DEL(files->by_version, file);
        free(file);
    }
}
