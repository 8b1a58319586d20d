/* The operations of files.h with the master keys of SSE-S3. The format is the gateway's (crypto/sse.h). The arguments
 * belong to the parent, which is a gate or a commit. */
#ifndef SHOAL_CLIENT_SSE_H
#define SHOAL_CLIENT_SSE_H

#include "cli/lib/core/stored_internal.h"

/* ---- sse_target.c ---- */

/* Whether this request has to wait for sse_target. */
bool sse_needs_target(struct client *client, const struct client_message *request);
/* Returns the request, or a copy in `space` with which the node checks the replaced file instead of a stat. */
const struct client_message *sse_leave_to_node(struct client *client, const struct client_message *request,
                                               struct client_message *space);
/* Reads the bucket's kind, and the file that the request would replace. It fails if plain text would replace an
 * encrypted object, or would enter a bucket that encrypts. */
struct client_op *sse_target(struct client_op *gate, const struct client_message *request);

enum sse_verdict {
    SSE_AS_IT_IS,
    SSE_ENCRYPT,
    SSE_ONLY_EMPTY /* a PUT of unknown size, which sse_refuse_content must end at its first byte */
};
/* After the success of sse_target. */
enum sse_verdict sse_target_verdict(const struct client_op *op);
/* Fails the gate, and returns its status. */
int sse_refuse_content(struct client_op *gate, const struct client_message *put);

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
