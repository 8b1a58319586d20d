/* Decides whether the stored bytes of a file are the ciphertext of server-side encryption (SSE-S3 or SSE-C). */
#ifndef SHOAL_CLIENT_CONTENT_H
#define SHOAL_CLIENT_CONTENT_H

#include "cli/lib/core/link/core.h"

struct client_content {
    bool has_sse;
    bool has_customer_key; /* It is SSE-C. The entry of a listing does not show that. */
    uint64_t size;         /* of the plain text, unless this client sees files as they are stored (keyring.h) */
};

/* The size and the system part are those of a HEAD, a STAT_REPLY or an entry. */
struct client_content client_content_of(const struct client *client, uint64_t stored_size,
                                        const struct system_part *system);
/* The cause and the remedy for a client that cannot decrypt it. */
const char *client_content_refusal(struct client_content content);
/* Whether this operation of files.h uses the key of an encrypted bucket (gate.c). */
bool client_file_is_sealed(struct client_op *op);

#endif
