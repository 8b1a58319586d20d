/* See loss_notes_internal.h. */
#include "node/recovery/loss_notes_internal.h"

#include <string.h>

#include "crypto/errors.h"
#include "dht/ring.h"

#define NOTES_BYTES_MAX ((size_t)16 << 20)

struct machine_arc loss_arc_at(uint64_t position, unsigned bits) {
    struct machine_arc arc = {0};
    ring_arc_range(ring_arc(position, bits), bits, &arc.first, &arc.last);
    return arc;
}

void loss_notes_init(struct loss_notes *notes) {
    buf_init(&notes->rows, NOTES_BYTES_MAX);
    notes->stored_size = 0;
}

void loss_notes_release(struct loss_notes *notes) {
    buf_release(&notes->rows);
}

static void add_row(struct loss_notes *notes, uint64_t position, struct loss_row row) {
    row.first = position;
    schema_encode(&loss_row_schema, &row, &notes->rows);
}

static void add_space(struct loss_notes *notes, const struct name *name) {
    const struct loss_row row = {.kind = LOSS_SPACE, .name = {name->key, name->key_size}};
    struct digest id;
    space_id_of(row.name, &id);
    add_row(notes, ring_position(&id), row);
}

static bool is_in_scope(const struct salvage_scope *scope, const struct name *name) {
    return !scope || salvage_covers(scope, name_position(name));
}

/* A path in a tree does not give the tree's position. */
static void add_file(struct loss_notes *notes, const struct salvage_scope *scope, const struct name *name) {
    char text[NAME_TEXT_MAX + 1];
    struct name placed = *name;
    const bool is_placed = name_set_key(&placed, name->key, name->key_size) == 0 && is_in_scope(scope, &placed);
    if (!is_placed && fs_name_of(name->bucket, name->bucket_size, &placed) != 0) {
        return;
    }
    if (is_in_scope(scope, &placed)) {
        add_row(notes, name_position(&placed), loss_row_of_name(name, text));
    }
}

/* `shoal lost` finds unreadable files by itself, and the audit records the names of lost arcs. */
void loss_notes_add(struct loss_notes *notes, const struct salvage_scope *scope, enum file_loss kind,
                    const struct name *name) {
    if (kind == FILE_LEFT_BEHIND || kind == FILE_ROW_LOST || kind == FILE_ONLY_OLD) {
        add_file(notes, scope, name);
    } else if (kind == SPACE_KEYS_LOST) {
        add_space(notes, name);
    }
}

void loss_notes_add_buckets(struct loss_notes *notes, const struct repair_report *report) {
    for (size_t i = 0; i < report->bucket_count; i++) {
        const struct repair_bucket *bucket = &report->buckets[i];
        const struct space_text name = {bucket->name, strlen(bucket->name)};
        const unsigned partition = (unsigned)__builtin_ctz(bucket->partitions);
        add_row(notes, name_partition_position(name.bytes, name.size, partition),
                (struct loss_row){.kind = LOSS_BUCKET, .name = name, .missing = bucket->names_missing});
    }
}

int loss_notes_store(struct loss_notes *notes, struct txn *txn, unsigned bits) {
    struct loss_row row;
    if (notes->rows.size == 0) {
        return ERR_NOT_FOUND;
    }
    struct space_bytes rest = {notes->rows.bytes + notes->stored_size, notes->rows.size - notes->stored_size};
    if (loss_rows_next(&rest, &row) != 0) { /* The last row of a full buffer is incomplete. */
        notes->stored_size = 0;
        return ERR_NOT_FOUND;
    }
    notes->stored_size = notes->rows.size - rest.size;
    const struct machine_arc arc = loss_arc_at(row.first, bits);
    row.first = 0;
    return losses_add(txn, &arc, &row);
}
