/* The chunks that a file consists of, in their order. A short sequence is a list of them; of a longer one the list has
 * lists in it, which are chunks themselves (node/machine/chunk_list.h). */
#ifndef SHOAL_SEQUENCE_H
#define SHOAL_SEQUENCE_H

#include "node/files/internal.h"
#include "node/machine/chunk_list.h"
#include "node/wire/file_digest.h"

/* What stands in the row of a name. */
struct sequence {
    struct chunk_ref *chunks;
    uint32_t count;
};
void sequence_release(struct sequence *s);
/* As the answer to QUERY_NAME says it, with the rest of the row. To be released, whatever it returns. */
int sequence_of_answer(const uint8_t *answer, size_t size, struct sequence *out, struct name_row *ret_row);

/* ---- written: one chunk after the other, in order ---- */

struct sequence_writer {
    uint32_t list_max; /* entries of one list, two at least; more when they hold no more than a chunk could */
    struct sequence levels[CHUNK_LISTS_MAX]; /* of each the entries that are in no list yet; the first are no lists */
    uint32_t level_count;
    struct file_sections sections;
    bool is_short; /* the last chunk is, as that of most files; */
    bool composed; /* and one before it was, as only in files that are composed of others */
    /* A list is full, or the last of its kind: it is to be stored. The memory is handed over. */
    void (*list)(struct sequence_writer *w, const struct digest *digest, uint8_t *stored, size_t size);
};
int sequence_add(struct sequence_writer *w, const struct chunk_ref *chunk); /* ERR_NOMEM, ERR_TOO_LARGE */
/* No more chunks follow; one at least did. ERR_NOMEM, ERR_TOO_LARGE */
int sequence_end(struct sequence_writer *w, struct digest *ret_digest);
/* What goes into the row of the name then. */
const struct sequence *sequence_row(const struct sequence_writer *w);
void sequence_writer_release(struct sequence_writer *w);

/* ---- read: from the chunk that holds a byte on ---- */

struct sequence_place {
    struct chunk_ref chunk;
    uint64_t start; /* its first byte */
    uint64_t next;  /* bytes of what stands behind it in its list, a chunk or another list; 0: nothing */
};

struct sequence_reader {
    struct chunks *chunks;
    void (*ready)(struct sequence_reader *r); /* a list has come, or failed to */
    uint64_t at;                              /* the byte that is looked for */
    struct sequence levels[CHUNK_LISTS_MAX];  /* the row's, and the lists that are above that byte as far as known */
    uint64_t starts[CHUNK_LISTS_MAX];         /* first byte of each */
    uint32_t level_count;
    struct fetch *fetch; /* of the next list */
    int status;          /* of the last one */
};
/* Takes the sequence over. */
void sequence_read(struct sequence_reader *r, struct sequence *s);
void sequence_seek(struct sequence_reader *r, uint64_t at);
/* The chunk that is next; sequence_seek to its end goes on. ERR_NOT_FOUND: behind the last one; ERR_BUSY: `ready` will
 * say when to ask again; else a list is not to be had: sequence_seek tries again. */
int sequence_place(struct sequence_reader *r, struct sequence_place *out);
/* After sequence_place has returned 0: appends the path to that chunk, as file_layout.h describes it. */
void sequence_put_path(const struct sequence_reader *r, struct buf *out);
void sequence_reader_release(struct sequence_reader *r);

#endif
