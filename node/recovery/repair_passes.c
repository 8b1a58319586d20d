/* See repair_passes_internal.h. */
#include "node/recovery/repair_passes_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"

#define TREE_TABLES TABLE_BIT(TABLE_FS_IN_HARD)

struct repair_loss {
    struct repair_loss *next;
    enum file_loss kind;
    struct name name;
};

bool repair_has_lost(const struct repair_walk *walk, uint32_t tables) {
    return (walk->report->tables & tables) != 0;
}

int repair_note_loss(struct repair_walk *walk, enum file_loss kind, const struct name *name) {
    struct repair_loss *loss = malloc(sizeof(*loss));
    if (!loss) {
        return ERR_NOMEM;
    }
    *loss = (struct repair_loss){walk->losses, kind, *name};
    walk->losses = loss;
    walk->loss_count++;
    return 0;
}

void repair_flush_losses(struct repair_walk *walk, const struct file_audit_events *events) {
    while (walk->losses) {
        struct repair_loss *loss = walk->losses;
        walk->losses = loss->next;
        if (events) {
            loss_notes_add(&walk->notes, &walk->scope, loss->kind, &loss->name);
            events->lost(events->ctx, loss->kind, &loss->name);
        }
        free(loss);
    }
    walk->loss_count = 0;
}

/* ---- buckets and names ---- */

static struct repair_bucket *find_bucket(const struct repair_report *report, const struct name *bucket) {
    for (size_t i = 0; i < report->bucket_count; i++) {
        if (strcmp(report->buckets[i].name, bucket->bucket) == 0) {
            return &report->buckets[i];
        }
    }
    return NULL;
}

static struct repair_bucket *add_bucket(struct repair_report *report, const struct name *bucket) {
    struct repair_bucket *grown = realloc(report->buckets, (report->bucket_count + 1) * sizeof(*grown));
    if (!grown) {
        return NULL;
    }
    report->buckets = grown;
    struct repair_bucket *entry = &grown[report->bucket_count++];
    *entry = (struct repair_bucket){0};
    memcpy(entry->name, bucket->bucket, sizeof(entry->name));
    return entry;
}

int repair_find_short_partition(struct repair_walk *walk, struct txn *txn) {
    struct salvage_partition partition;
    TRY(salvage_next_partition(txn, &walk->cursor, &partition));
    const bool lost_settings = !partition.has_row && repair_has_lost(walk, TABLE_BIT(TABLE_BUCKETS));
    if (!salvage_covers(&walk->scope, partition.position) || (!lost_settings && partition.names_missing == 0)) {
        return 0;
    }
    struct repair_bucket *entry = find_bucket(walk->report, &partition.bucket);
    if (!entry) {
        entry = add_bucket(walk->report, &partition.bucket);
    }
    if (!entry) {
        return ERR_NOMEM;
    }
    entry->names_missing += partition.names_missing;
    entry->lost_settings |= lost_settings;
    entry->partitions |= 1u << partition.number;
    return 0;
}

static bool is_in_short_partition(const struct repair_walk *walk, const struct name *name) {
    const struct repair_bucket *entry = find_bucket(walk->report, name);
    return entry && (entry->partitions & 1u << name_partition(name));
}

bool repair_is_orphan(const struct repair_walk *walk, struct txn *txn, const struct salvage_ref *ref) {
    return salvage_covers(&walk->scope, name_position(&ref->name)) && salvage_ref_is_orphan(txn, ref);
}

int repair_find_referenced_name(struct repair_walk *walk, struct txn *txn) {
    struct salvage_ref ref;
    if (!repair_has_lost(walk, FILE_TABLES)) {
        return ERR_NOT_FOUND;
    }
    TRY(salvage_next_ref(txn, &walk->cursor, &ref));
    /* A pending reference belongs to a recent file, or to a put that has failed. */
    const bool may_have_existed = !ref.is_pending || is_in_short_partition(walk, &ref.name);
    if (!may_have_existed || !repair_is_orphan(walk, txn, &ref)) {
        return 0;
    }
    return repair_note_loss(walk, FILE_ROW_LOST, &ref.name);
}

int repair_find_old_name(struct repair_walk *walk, struct txn *txn) {
    struct name name;
    bool is_bare;
    if (!repair_has_lost(walk, TABLE_BIT(TABLE_NAMES))) {
        return ERR_NOT_FOUND;
    }
    TRY(salvage_next_old_name(txn, &walk->cursor, &name, &is_bare));
    if (!is_bare || !is_in_short_partition(walk, &name)) {
        return 0;
    }
    return repair_note_loss(walk, FILE_ONLY_OLD, &name);
}

int repair_restore_partition(struct repair_walk *walk, struct txn *txn) {
    struct salvage_partition partition;
    if (!repair_has_lost(walk, FILE_TABLES | TREE_TABLES | TABLE_BIT(TABLE_BUCKETS))) {
        return ERR_NOT_FOUND;
    }
    TRY(salvage_next_partition(txn, &walk->cursor, &partition));
    if (!salvage_covers(&walk->scope, partition.position)) {
        return 0;
    }
    return salvage_restore_partition(txn, &partition);
}

/* ---- trees and spaces ---- */

int repair_check_tree_row(struct repair_walk *walk, struct txn *txn) {
    struct name name;
    if (!repair_has_lost(walk, TREE_TABLES)) {
        return ERR_NOT_FOUND;
    }
    const int rc = salvage_check_tree(txn, &walk->scope, &walk->cursor, &name);
    if (rc != ERR_DAMAGED) {
        return rc;
    }
    if (walk->scope.repairs) {
        return 0;
    }
    return repair_note_loss(walk, FILE_ROW_LOST, &name);
}

int repair_relink_tree(struct repair_walk *walk, struct txn *txn) {
    if (!repair_has_lost(walk, TREE_TABLES)) {
        return ERR_NOT_FOUND;
    }
    return salvage_relink_tree(txn, &walk->scope, &walk->cursor);
}

int repair_restore_markers(struct repair_walk *walk, struct txn *txn) {
    if (!repair_has_lost(walk, TREE_TABLES)) {
        return ERR_NOT_FOUND;
    }
    return salvage_restore_markers(txn, &walk->scope, &walk->cursor);
}

int repair_check_space(struct repair_walk *walk, struct txn *txn) {
    struct salvage_space space;
    if (!repair_has_lost(walk, TABLE_BIT(TABLE_SPACES))) {
        return ERR_NOT_FOUND;
    }
    TRY(salvage_check_space(txn, &walk->scope, &walk->cursor, &space));
    if (space.loss == SALVAGE_SPACE_INTACT || walk->scope.repairs) {
        return 0;
    }
    return repair_note_loss(walk, space.loss == SALVAGE_SPACE_SHORT ? SPACE_KEYS_LOST : SPACE_NAME_LOST, &space.name);
}
