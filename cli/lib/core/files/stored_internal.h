/* The operations of files.h on names and bytes as the nodes store them. Only gate.c and the sealed operations use them.
 */
#ifndef SHOAL_CLIENT_STORED_H
#define SHOAL_CLIENT_STORED_H

#include "cli/lib/core/files/files.h"

/* ---- files.c; the result is a call ---- */

struct client_op *stored_request(struct client *client, struct client_op *parent, const struct client_message *request,
                                 const struct buf *body);
const char *stored_verb(const struct client_message *request); /* also of a GET */
/* The first name in the request, or NULL if it concerns a whole bucket. */
struct client_text *stored_name_of(struct client_message *request);

/* ---- put.c ---- */

struct client_op *stored_put(struct client *client, struct client_op *parent, const struct client_message *request,
                             bool rewindable);
int stored_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size);
int stored_put_end(struct client_op *op, const struct system_part *system);
int stored_put_result(struct client_op *op, const struct client_message **ret_result);

/* ---- get.c ---- */

struct client_op *stored_get(struct client *client, struct client_op *parent, const struct client_get_params *params);
int stored_get_head(struct client_op *op, const struct client_message **ret_head);
int stored_get_have(struct client_op *op, const uint8_t *bytes, size_t size);
int stored_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size);
/* For a caller that verifies the content by itself, and has just read wrong bytes. Requests the rest of the range
 * again, so that the node verifies the digest of each chunk and finds an intact copy. The download then delivers whole
 * chunks: it returns the start of the one with `offset`, and may pass the end of the range. */
uint64_t stored_get_repeat(struct client_op *op, uint64_t offset);

/* ---- list.c ---- */

struct client_op *stored_list(struct client *client, struct client_op *parent, const struct client_list_params *params);
int stored_list_next(struct client_op *op, struct client_listed *out);

#endif
