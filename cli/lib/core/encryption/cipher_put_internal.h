/* The part of an upload that both kinds of encryption share: it passes ciphertext to a stored upload, which is the
 * child. The content may differ after CLIENT_RESTART, so that attempt is encrypted anew. A retry that the stored upload
 * makes by itself repeats the same ciphertext. */
#ifndef SHOAL_CLIENT_CIPHER_PUT_H
#define SHOAL_CLIENT_CIPHER_PUT_H

#include "cli/lib/core/files/stored_internal.h"

#define CIPHER_PUT_WRITE_MAX ((size_t)256 * 1024) /* encrypted at a time */

/* The first three may fail the operation. */
struct cipher_put_type {
    void (*begin)(struct client_op *op);                                  /* an attempt */
    void (*add)(struct client_op *op, const uint8_t *bytes, size_t size); /* may append to `out` */
    void (*end)(struct client_op *op, const struct system_part *callers); /* the same, and sets `system` */
    void (*fail_as_child)(struct client_op *op);
    uint64_t (*plain_size)(uint64_t stored_size);
};

/* The operation sets the first four members. */
struct cipher_put {
    const struct cipher_put_type *type;
    struct client_op *op, *child;
    const struct buf *body; /* unless it is NULL, the operation writes and ends by itself */
    uint64_t size;          /* of the plain text that this attempt has accepted */
    struct buf out;
    size_t sent;               /* of `out` */
    struct system_part system; /* for the END */
    bool ended, end_sent, rewind_due;
    struct client_message result;
};

void cipher_put_start(struct cipher_put *p);
void cipher_put_step(struct cipher_put *p);
void cipher_put_release(struct cipher_put *p);
/* As the functions of files.h. */
int cipher_put_write(struct cipher_put *p, const uint8_t *bytes, size_t size, size_t *ret_size);
int cipher_put_end(struct cipher_put *p, const struct system_part *system);
int cipher_put_result(struct cipher_put *p, const struct client_message **ret_result);

#endif
