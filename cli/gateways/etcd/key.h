/* etcd's keys are any bytes, and those of a space are UTF-8 without NUL. The stored form of a key keeps the order of
 * all keys, and equals the key if that is ordinary text:
 *
 *   - The bytes 0 and 1 become 1 1 and 1 2.
 *   - From the first bytes that are not UTF-8, or are U+10FFFF, the rest of the key becomes the greatest character that
 *     sorts before it, then ETCD_HIDDEN, and then that rest in hexadecimal.
 *
 * No stored form begins with ETCD_HIDDEN, so the gateway's own keys do, and sort after all others.
 *
 * A key's slot is its key in the space. That is the stored form, unless this is long: over ETCD_KEY_MAX bytes. The slot
 * of a long key is its head, a mark and its digest, and the slot's value has the whole key (value.h). A head is the
 * shortest prefix of at least ETCD_HEAD_MIN bytes that ends with a character. Slots are therefore in the order of their
 * keys, except among the keys that continue one head. */
#ifndef SHOAL_ETCD_KEY_H
#define SHOAL_ETCD_KEY_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "cli/gateways/etcd/hidden_keys.h"
#include "cli/gateways/http/arena.h"
#include "cli/lib/shoal.h"

#define ETCD_KEY_MAX 380
#define ETCD_HEAD_MIN 340

/* A set of stored keys. */
struct etcd_span {
    const char *key; /* NULL: the set is empty */
    const char *end; /* exclusive; NULL: only `key` */
};

/* Returns the stored form. */
const char *etcd_key_encode(struct http_arena *arena, ProtobufCBinaryData key);
/* The result may point into `stored`. Escapes that the gateway would not have written stand for themselves. */
ProtobufCBinaryData etcd_key_decode(struct http_arena *arena, char *stored);
bool etcd_key_is_hidden(const char *stored);
int etcd_bytes_compare(ProtobufCBinaryData a, ProtobufCBinaryData b);

/* An empty `range_end` selects only the key, and a single zero byte all keys from it on. */
struct etcd_span etcd_span_of(struct http_arena *arena, ProtobufCBinaryData key, ProtobufCBinaryData range_end);
/* The hidden keys with this prefix, which ends with a slash. */
struct etcd_span etcd_span_under(struct http_arena *arena, const char *prefix);
bool etcd_span_contains(struct etcd_span span, const char *stored);
bool etcd_spans_overlap(struct etcd_span a, struct etcd_span b);

/* ---- slots ------------------------------------------------------------------------------------------------------- */

bool etcd_key_is_long(const char *stored);
const char *etcd_slot_of(struct http_arena *arena, const char *stored);
/* Whether this key of the space is the slot of a long key. */
bool etcd_is_long_slot(const char *slot);
/* Whether both continue the same head. */
bool etcd_keys_share_head(const char *a, const char *b);
/* All keys and slots with the head that this one continues; empty if it is too short for that. */
struct etcd_span etcd_span_of_head(struct http_arena *arena, const char *stored);
/* The slots of all keys of the span. Those of other keys are included only if the span has an edge. */
struct etcd_span etcd_slots_of(struct http_arena *arena, struct etcd_span span);

/* A bound that the space accepts, and that divides all but the long keys as this one does. */
const char *etcd_bound_cut(struct http_arena *arena, const char *bound);

/* A span in three consecutive parts, of which any may be empty. An edge has the keys that share a head with a bound.
 * The inner part of a range contains exactly the slots of its keys. */
struct etcd_split_span {
    struct etcd_span low_edge, inner, high_edge;
};
struct etcd_split_span etcd_span_split(struct http_arena *arena, struct etcd_span span);
/* The slots of all long keys with the head of this edge, and no others. */
struct etcd_span etcd_long_slots_of_edge(struct http_arena *arena, struct etcd_span edge);

#endif
