/*
 * The ordered chunks of a file. A short sequence is a flat list. A longer one is a tree whose inner lists are stored as
 * chunks themselves (node/machine/files/chunk_list.h).
 */
#ifndef SHOAL_SEQUENCE_H
#define SHOAL_SEQUENCE_H

#include "node/chunks/stripes.h"
#include "node/files/internal.h"
#include "node/machine/files/chunk_list.h"
#include "node/base/file_digest.h"

/* One list of chunk references, such as that in a name's row. */
struct sequence {
    struct chunk_ref *chunks;
    uint32_t count;
};
void sequence_release(struct sequence *s);
/* Decodes the response to QUERY_NAME into the row and its list. Returns the query's `status` if that is an error.
 * Release `out` even after an error. */
int sequence_of_response(int status, const uint8_t *response, size_t size, struct sequence *out,
                         struct name_row *ret_row);

/* ---- writing: one chunk at a time, in order ---- */

struct sequence_writer {
    uint32_t list_max; /* entries per list, at least 2; exceeded until their content fills more than a chunk */
    struct sequence levels[CHUNK_LISTS_MAX]; /* by level, the entries not yet in a list; level 0 holds data chunks */
    uint32_t level_count;
    struct file_sections sections;
    bool is_short; /* the last chunk added is short */
    bool composed; /* an earlier chunk was short, which happens only in composed files */
    /* Stores a list that is full, or is the last of its level. Takes ownership of `stored`. */
    void (*list)(struct sequence_writer *w, const struct digest *digest, uint8_t *stored, size_t size);
};
int sequence_add(struct sequence_writer *w, const struct chunk_ref *chunk); /* ERR_NOMEM, ERR_TOO_LARGE */
/* Ends the sequence, which must have at least one chunk, and returns the file's digest. ERR_NOMEM, ERR_TOO_LARGE. */
int sequence_end(struct sequence_writer *w, struct digest *ret_digest);
/* After sequence_end(): the list for the name's row. */
const struct sequence *sequence_row(const struct sequence_writer *w);
void sequence_writer_release(struct sequence_writer *w);

/* ---- reading: from any byte offset ---- */

struct sequence_place {
    struct chunk_ref chunk;
    uint64_t start; /* offset of its first byte in the file */
    uint64_t next;  /* content size of the next entry in its list; 0 if there is none */
};

struct sequence_reader {
    struct chunks *chunks;
    void (*ready)(struct sequence_reader *r); /* the fetch of a list has succeeded or failed */
    uint64_t at;                              /* the current offset */
    struct sequence levels[CHUNK_LISTS_MAX];  /* the row's list, then the loaded lists on the path to that offset */
    uint64_t starts[CHUNK_LISTS_MAX];         /* offset at which each begins */
    uint32_t level_count;
    struct fetch *fetch; /* of the next list, or NULL */
    int status;          /* result of the last fetch */
};
/* Starts reading `s`, and takes ownership of it. */
void sequence_read(struct sequence_reader *r, struct sequence *s);
void sequence_seek(struct sequence_reader *r, uint64_t at);
/*
 * Returns the chunk at the current offset; seek to its end to continue. ERR_NOT_FOUND: the offset is past the end.
 * ERR_BUSY: a list is being fetched, so call again after `ready`. After a failed fetch, returns its error until
 * sequence_seek() is called.
 */
int sequence_place(struct sequence_reader *r, struct sequence_place *out);
/* After sequence_place has returned 0: appends the path to that chunk, as file_layout.h describes it. */
void sequence_put_path(const struct sequence_reader *r, struct buf *out);
/* These two use only the deepest list that is loaded. The first returns the end of its data chunks, or 0. */
uint64_t sequence_known_end(const struct sequence_reader *r);
void sequence_fill_stripe(const struct sequence_reader *r, struct stripe *stripe);
void sequence_reader_release(struct sequence_reader *r);

#endif
