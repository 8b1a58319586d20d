/* The operations of files.h in an encrypted bucket. Each translates for one stored operation at a time, which is its
 * child. The key and the arguments belong to the parent, which is a gate. */
#ifndef SHOAL_CLIENT_SEALED_H
#define SHOAL_CLIENT_SEALED_H

#include "cli/lib/core/files/stored_internal.h"
#include "crypto/sealed_file.h"

#define SEALED_FORGED "its seal is missing or invalid, so it was changed, cut or renamed without the key"
#define SEALED_NO_UPLOADS "an encrypted bucket has no multipart uploads; put the file in one stream"
#define SEALED_NO_SYSTEM "the seal takes the place of the system part in an encrypted bucket; use the metadata"

struct sealed_name {
    char plain[NAME_TEXT_MAX + 1], stored[NAME_TEXT_MAX + 1]; /* both with the bucket */
    size_t key_at;
};

/* The first member of each sealed operation. */
struct sealed {
    struct client_op op;
    struct client_op *child;
    const struct bucket_key *key;
    const char *verb;
    struct sealed_name name;
};

/* ---- sealed.c. A function that returns false has failed the operation. ---- */

bool sealed_fail(struct sealed *s, int status, const char *cause);
/* For an error of name_cipher.h other than ERR_CORRUPT. */
bool sealed_fail_for_name(struct sealed *s, int status);
/* As client_op_fail_as for the child, with plain names in the message. */
bool sealed_fail_as_child(struct sealed *s);
bool sealed_set_name(struct sealed *s, struct client_text name, struct sealed_name *out);
/* Replaces the child, and checks the new one. */
bool sealed_set_child(struct sealed *s, struct client_op *child);

/* The members of a response that describe a version. */
struct sealed_description {
    uint64_t *size;
    uint8_t *digest;
    struct attributes *attributes;
};
/* Verifies the seal of the file with this plain key, and replaces the description with the plain one. `user` receives
 * the metadata, and is NULL for a listing, which has none. It fails no operation. */
bool sealed_describe(const struct bucket_key *key, const char *name, struct sealed_description description,
                     uint8_t user[ATTRIBUTES_USER_MAX], struct seal *ret_seal);

/* ---- sealed_request.c ---- */

struct client_op *sealed_request(struct client_op *gate, const struct bucket_key *key,
                                 const struct client_message *request);
int sealed_request_response(struct client_op *op, const struct client_message **ret_response);

/* ---- sealed_put.c ---- */

/* With a body, the operation writes and ends by itself. */
struct client_op *sealed_put(struct client_op *gate, const struct bucket_key *key, const struct client_message *request,
                             const struct buf *body, bool rewindable);
int sealed_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size);
int sealed_put_end(struct client_op *op, const struct system_part *system);
int sealed_put_result(struct client_op *op, const struct client_message **ret_result);

/* ---- sealed_get.c ---- */

struct client_op *sealed_get(struct client_op *gate, const struct bucket_key *key,
                             const struct client_get_params *params);
int sealed_get_head(struct client_op *op, const struct client_message **ret_head);
int sealed_get_have(struct client_op *op, const uint8_t *bytes, size_t size);
int sealed_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size);

/* ---- sealed_list.c ---- */

struct client_op *sealed_list(struct client_op *gate, const struct bucket_key *key,
                              const struct client_list_params *params);
int sealed_list_next(struct client_op *op, struct client_listed *out);

#endif
