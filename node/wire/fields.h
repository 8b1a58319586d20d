/*
 * Field codecs that several message families share, in addition to those of schema.h. Only this folder and node/machine
 * use them.
 */
#ifndef SHOAL_FIELDS_H
#define SHOAL_FIELDS_H

#include "node/base/schema.h"
#include "node/raft/raft.h"

uint32_t field_get_u32(struct cbor_reader *r);

/* A status is 0 or an error code of errors.h. */
void field_put_status(struct buf *b, int status);
int field_get_status(struct cbor_reader *r);

extern const struct field_codec field_status; /* for an int member */

/* Whether the node numbers are distinct and not 0. */
bool field_are_nodes(const uint32_t *nodes, uint32_t count);

/* For a struct raft_config: its index, then a byte string with the output of raft_config_encode(). */
extern const struct field_codec field_config;
extern const struct field_codec field_any_config; /* It may be empty. */

/* The head of a byte string whose `size` bytes the caller appends next. */
void field_put_bytes_head(struct buf *b, size_t size);
/*
 * Turn the bytes from offset `at` on into a byte string, or into the items of an array, by inserting the CBOR head. Its
 * length depends on the count (RFC 8949 §4.2.1), so it cannot be reserved in advance.
 */
void field_wrap_bytes(struct buf *b, size_t at);
void field_wrap_array(struct buf *b, size_t at, uint64_t count);

#endif
