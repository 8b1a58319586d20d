/* The notes in which commands report the names that they change. Notes are neither stored nor sent. */
#ifndef SHOAL_MACHINE_CHANGE_NOTES_H
#define SHOAL_MACHINE_CHANGE_NOTES_H

#include "node/store/txn.h"
#include "node/wire/changed.h"

struct change_note {
    uint64_t index;    /* Of the log entry. */
    uint8_t partition; /* Of the bucket. */
    struct key_bytes bucket;
    struct changed_row row;
};

void change_note_put(const struct change_note *note, struct buf *notes);
/* Takes the first note off `notes`, into which it points. Returns false at the end. */
bool change_note_next(struct slice *notes, struct change_note *out);

#endif
