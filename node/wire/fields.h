/* Fields that several families of messages share, beside what schema.h has. Private to this folder and
 * node/machine. */
#ifndef SHOAL_FIELDS_H
#define SHOAL_FIELDS_H

#include "node/base/schema.h"
#include "node/raft/raft.h"

uint32_t field_get_u32(struct cbor_reader *r);

/* 0 or an error of errors.h. */
void field_put_status(struct buf *b, int status);
int field_get_status(struct cbor_reader *r);

extern const struct field_codec field_status; /* of an int */

/* Distinct node numbers, none 0. */
bool field_are_nodes(const uint32_t *nodes, uint32_t count);

/* Of a struct raft_config: index, and the rest as raft_config_encode writes it in a byte string. */
extern const struct field_codec field_config;

/* The head of a byte string whose `size` bytes the caller appends next. */
void field_put_bytes_head(struct buf *b, size_t size);
/* What was appended from `at` on becomes a byte string, or the items of an array. Canonical heads vary in length
 * (RFC 8949 §4.2.1), so one that depends on what follows it can only be put in afterwards. */
void field_wrap_bytes(struct buf *b, size_t at);
void field_wrap_array(struct buf *b, size_t at, uint64_t count);

#endif
