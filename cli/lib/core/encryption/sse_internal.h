/* The operations of files.h with the master keys of SSE-S3. The format is the gateway's (crypto/sse.h). The arguments
 * belong to the parent, which is a gate or a commit. */
#ifndef SHOAL_CLIENT_SSE_H
#define SHOAL_CLIENT_SSE_H

#include "cli/lib/core/files/stored_internal.h"

/* ---- sse_target.c ---- */

/* Whether this request has to wait for sse_target. */
bool sse_needs_target(struct client *client, const struct client_message *request);
/* Returns true if the node can check the target instead. `out` is then the request to send. */
bool sse_leaves_to_node(struct client *client, const struct client_message *request, struct client_message *out);
/* Reads the bucket's default, and the file that the request would replace. It fails if plain text would replace an
 * encrypted object, or if a client with master keys cannot follow the default. */
struct client_op *sse_target(struct client_op *gate, const struct client_message *request);
/* After its success: whether the request is a PUT that must be encrypted. */
bool sse_target_encrypts(const struct client_op *op);

/* ---- sse_put.c ---- */

/* With a body, the operation writes and ends by itself. */
struct client_op *sse_put(struct client_op *gate, const struct client_message *request, const struct buf *body,
                          bool rewindable);
int sse_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size);
int sse_put_end(struct client_op *op, const struct system_part *system);
int sse_put_result(struct client_op *op, const struct client_message **ret_result);
/* Encrypts a file of at most INLINE_MAX bytes for a commit, and sends nothing. The operation has ended on return. After
 * a success, the part points into it. */
struct client_op *sse_put_part(struct client_op *parent, const struct client_message *request,
                               struct client_part *part);

/* ---- sse_commit.c ---- */

/* Whether a commit with these files has to wait for sse_commit. */
bool sse_commit_is_needed(struct client *client, const struct client_part *files, uint32_t count);
/* Treats each file in the encoded parts as a put: it is encrypted, left as it is, or refused. It copies `body`. */
struct client_op *sse_commit(struct client_op *commit, const struct buf *body);
/* After its success: appends the parts to send, and returns whether one of them is encrypted. */
bool sse_commit_encode(const struct client_op *op, struct buf *out);

/* ---- sse_get.c. It also reads plain files. The HEAD has the stored size (content.h). ---- */

struct client_op *sse_get(struct client_op *gate, const struct client_get_params *params);
int sse_get_head(struct client_op *op, const struct client_message **ret_head);
int sse_get_have(struct client_op *op, const uint8_t *bytes, size_t size);
int sse_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size);

#endif
