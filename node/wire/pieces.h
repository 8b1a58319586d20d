/* How requests name the parts of multipart uploads and the pieces of a composed file. The body of COMPOSE_PIECES is one
 * piece after another, each a CBOR array. */
#ifndef SHOAL_PIECES_H
#define SHOAL_PIECES_H

#include "node/base/schema.h"
#include "node/wire/name.h"

#define PIECES_MAX 10000
#define PIECES_BYTES_MAX (1024 * 1024)
#define PIECE_TO_END UINT64_MAX

struct upload_ref {
    uint8_t id[UPLOAD_ID_SIZE]; /* zeros: none */
    uint32_t part;              /* 0: the upload as a whole */
};
extern const struct schema upload_ref_schema;
bool upload_ref_is_set(const struct upload_ref *u);

struct piece {
    struct {
        const char *bytes;
        size_t size;
    } name;              /* empty exactly if `part` is not 0 */
    uint8_t version[16]; /* zeros: the current one */
    uint64_t offset, length;
    uint32_t part; /* of the upload that the request completes */
};
extern const struct schema piece_schema;

/* Reads the next piece, whose name points into the input. Returns false at the end, and after an error of the reader.
 */
bool piece_next(struct cbor_reader *r, struct piece *out);

#endif
