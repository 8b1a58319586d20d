/* CBOR codecs for the fields that commands, queries, rows and pages share, in addition to those of the wire
 * messages. */
#ifndef SHOAL_MACHINE_FIELDS_H
#define SHOAL_MACHINE_FIELDS_H

#include "node/machine/command.h"
#include "node/wire/fields.h"

/* A field for items that depend on several members. Its codec gets the whole struct. */
#define F_WHOLE(by) \
    { .name = #by, .type = FIELD_OWN, .codec = &(by) }
/* A protocol version above the base. As a later field it may also be 0, and is then omitted. */
#define F_PROTOCOL(owner, member) F_RANGE(owner, member, PROTOCOL_BASE + 1, UINT32_MAX)

/* Two items: bucket, key. */
#define FIELDS_NAME 2
void fields_put_name(struct buf *out, const struct name *name);
void fields_get_any_name(struct cbor_reader *reader, struct name *out); /* A file's name, or that of an upload's row. */
void fields_get_bucket(struct cbor_reader *reader, struct name *out);   /* One item; leaves the key unchanged. */
/* For a member of type struct name. field_name accepts only a file's name. field_prefix accepts a bucket and any text
 * of at most NAME_KEY_MAX bytes, which may be empty. */
extern const struct field_codec field_name, field_any_name, field_prefix, field_bucket;
/* Reads a key into the caller's array, and terminates it. */
void fields_get_key(struct cbor_reader *reader, char out[NAME_KEY_MAX + 1], size_t *ret_size);

void fields_put_version(struct buf *out, const struct version *version);
void fields_get_version(struct cbor_reader *reader, struct version *out);

void fields_put_digest(struct buf *out, const struct digest *digest);
void fields_get_digest(struct cbor_reader *reader, struct digest *out);

/* One item: an array of at most COMMAND_CHUNKS_MAX pairs [digest, size], decoded into `space`. The sizes must add up to
 * `size`, unless that is FIELDS_ANY_SIZE. */
#define FIELDS_ANY_SIZE UINT64_MAX
void fields_put_chunks(struct buf *out, const struct chunk_ref *chunks, uint32_t count);
uint32_t fields_get_chunks(struct cbor_reader *reader, uint64_t size, struct chunk_ref *space);

/* A file's content of `size` bytes, as two items: whether it is inline, and then its bytes or its chunks. */
struct content {
    bool is_inline;
    const uint8_t *bytes; /* If inline. */
    uint32_t chunk_count;
    struct chunk_ref *chunks;
};
#define FIELDS_CONTENT 2
void fields_put_content(struct buf *out, const struct content *content, uint64_t size);
void fields_get_content(struct cbor_reader *reader, uint64_t size, struct chunk_ref *space, struct content *out);

/* One item. */
void fields_put_attributes(struct buf *out, const struct attributes *attributes);
/* The user's attributes point into the input. */
void fields_get_attributes(struct cbor_reader *reader, struct attributes *out);
/* One item, of system_schema; must not be blank. */
void fields_get_system(struct cbor_reader *reader, struct system_part *out);

/* Lacks the protocol version, which is a later field of each enclosing array. */
extern const struct schema swarm_settings_schema;

/* Whether the bytes are an encoded list of at least one lease. */
bool fields_are_leases(struct space_bytes encoded);

#endif
