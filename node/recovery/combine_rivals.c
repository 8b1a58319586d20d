/* Finds the files and keys that only the unused copies of an arc have; see combine_rivals_internal.h. */
#include "node/recovery/combine_rivals_internal.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/base/s3_config.h"
#include "node/machine/salvage.h"

struct rival_file {
    struct version version;
    UT_hash_handle hh;
    uint64_t sources; /* a bit for each rival that has it; 0 if the chosen copy has it */
    bool is_key, is_s3_row;
    char bucket[NAME_BUCKET_MAX + 1];
    char key[];
};

_Static_assert(COMBINE_SOURCES_MAX <= 64, "each source needs a bit");

static bool ends_at(const struct groups_row *row, struct groups_mark mark) {
    return row->last_term == mark.term && row->stamp_ms == mark.stamp_ms && row->wall_ms == mark.wall_ms;
}

bool rivals_may_diverge(const struct groups_row *chosen, const struct groups_row *other) {
    if (other->last == chosen->last) {
        return !ends_at(other, (struct groups_mark){chosen->last_term, chosen->stamp_ms, chosen->wall_ms});
    }
    if (other->last > chosen->last || chosen->last - other->last >= chosen->mark_count) {
        return true;
    }
    return !ends_at(other, chosen->marks[chosen->mark_count - 1 - (chosen->last - other->last)]);
}

static struct rival_file *find_file(const struct rival_files *files, const struct version *version) {
    struct rival_file *found;
    HASH_FIND(hh, files->by_version, version, sizeof(*version), found);
    return found;
}

static bool is_s3_row(const struct salvage_version *file) {
    const char *row = file->name.key;
    if (!file->is_key || !file->is_current) {
        return false;
    }
    if (starts_with(row, S3_CONFIG_SPACE "/" S3_BUCKET_ROW)) {
        return strcmp(strrchr(row, '/') + 1, S3_RECORD_SETTING) != 0;
    }
    return starts_with(row, S3_CONFIG_SPACE "/" S3_KEY_ROW);
}

static int insert_file(struct rival_files *files, const struct salvage_version *file, uint64_t sources) {
    struct rival_file *added = calloc(1, sizeof(*added) + file->name.key_size + 1);
    if (!added) {
        return ERR_NOMEM;
    }
    added->version = file->id;
    added->sources = sources;
    added->is_key = file->is_key;
    added->is_s3_row = is_s3_row(file);
    memcpy(added->bucket, file->name.bucket, file->name.bucket_size);
    memcpy(added->key, file->name.key, file->name.key_size);
    HASH_ADD(hh, files->by_version, version, sizeof(added->version), added);
    return 0;
}

static int add_file(void *ctx, const struct salvage_version *file) {
    struct rival_files *files = ctx;
    if (!file->is_current && (file->is_key || !files->with_old_versions)) {
        return 0;
    }
    struct rival_file *found = find_file(files, &file->id);
    if (found) {
        found->sources |= UINT64_C(1) << files->source;
        return 0;
    }
    return insert_file(files, file, UINT64_C(1) << files->source);
}

static int subtract_file(void *ctx, const struct salvage_version *file) {
    struct rival_files *files = ctx;
    struct rival_file *found = find_file(files, &file->id);
    const bool is_in_all_copies = found && found->sources == files->sources;
    if (found) {
        HASH_DEL(files->by_version, found);
        free(found);
    }
    return is_s3_row(file) && !is_in_all_copies ? insert_file(files, file, 0) : 0;
}

static int visit_all(struct txn *txn, const struct machine_arc *arc, salvage_visitor *visit, void *ctx) {
    TRY(salvage_each_version(txn, arc, visit, ctx));
    TRY(salvage_each_tree_file(txn, arc, visit, ctx));
    return salvage_each_key(txn, arc, visit, ctx);
}

int rivals_add(struct rival_files *files, uint32_t source, struct txn *txn, const struct machine_arc *arc) {
    files->source = source;
    files->sources |= UINT64_C(1) << source;
    return visit_all(txn, arc, add_file, files);
}

int rivals_subtract(struct rival_files *files, struct txn *txn, const struct machine_arc *arc) {
    if (files->sources == 0) {
        return 0;
    }
    return visit_all(txn, arc, subtract_file, files);
}

void rivals_report(const struct rival_files *files, const struct combine_params *params, struct loss_notes *notes) {
    for (const struct rival_file *file = files->by_version; file; file = file->hh.next) {
        struct name name = {.bucket_size = strlen(file->bucket), .key_size = strlen(file->key)};
        memcpy(name.bucket, file->bucket, name.bucket_size);
        memcpy(name.key, file->key, name.key_size);
        if (!file->is_key && file->sources != 0) {
            loss_notes_add(notes, NULL, FILE_LEFT_BEHIND, &name);
        }
        if (file->is_s3_row) {
            params->events.lost(params->events.ctx, SPACE_S3_ROW_DIFFERS, &name);
        }
        for (uint32_t source = 0; source < params->source_count; source++) {
            if (file->sources & UINT64_C(1) << source) {
                params->left_behind(params->events.ctx, source, file->is_key ? SPACE_KEY_LEFT_BEHIND : FILE_LEFT_BEHIND,
                                    &name);
            }
        }
    }
}

void rivals_clear(struct rival_files *files) {
    struct rival_file *file, *next;
    HASH_ITER(hh, files->by_version, file, next) {
        HASH_DEL(files->by_version, file);
        free(file);
    }
    files->sources = 0;
}
