/* A note is a head, followed by its bucket and its subject. */
#include "node/machine/change_notes.h"

#include <string.h>

#include "crypto/check.h"

struct note_head {
    uint64_t index;
    uint16_t partition, kind, bucket_size, subject_size;
};

void change_note_put(const struct change_note *note, struct buf *notes) {
    CHECK(note->bucket.size <= NAME_BUCKET_MAX && note->row.subject.size <= NAME_KEY_MAX);
    const struct note_head head = {note->index, note->partition, note->row.kind, (uint16_t)note->bucket.size,
                                   (uint16_t)note->row.subject.size};
    buf_append(notes, &head, sizeof(head));
    buf_append(notes, note->bucket.bytes, note->bucket.size);
    buf_append(notes, note->row.subject.bytes, note->row.subject.size);
}

bool change_note_next(struct slice *notes, struct change_note *out) {
    struct note_head head;
    if (notes->size == 0) {
        return false;
    }
    memcpy(&head, notes->bytes, sizeof(head));
    const char *bucket = (const char *)notes->bytes + sizeof(head);
    const size_t size = sizeof(head) + head.bucket_size + head.subject_size;
    CHECK(size <= notes->size);
    *out = (struct change_note){.index = head.index,
                                .partition = (uint8_t)head.partition,
                                .bucket = {bucket, head.bucket_size},
                                .row = {(uint8_t)head.kind, {bucket + head.bucket_size, head.subject_size}}};
    *notes = (struct slice){notes->bytes + size, notes->size - size};
    return true;
}
