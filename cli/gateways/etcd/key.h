/* etcd's keys are any bytes, and those of a space are UTF-8 without NUL. The stored form of a key keeps the order of
 * all keys, and equals the key if that is ordinary text:
 *
 *   the bytes 0 and 1     become 1 1 and 1 2
 *   bytes that are not    become the greatest character that sorts before them, then ETCD_HIDDEN, then the rest of the
 * key in UTF-8, or U+10FFFF    hexadecimal
 *
 * No stored form begins with ETCD_HIDDEN, so the gateway's own keys do, and sort after all others. */
#ifndef SHOAL_ETCD_KEY_H
#define SHOAL_ETCD_KEY_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "cli/gateways/http/arena.h"
#include "cli/lib/shoal.h"

#define ETCD_HIDDEN "\xf4\x8f\xbf\xbf"           /* U+10FFFF */
#define ETCD_ABSENT_KEY ETCD_HIDDEN "absent"     /* is never written */
#define ETCD_MEMBER_PREFIX ETCD_HIDDEN "member/" /* the running gateways */
/* Of a stored form. A bound of a range is cut at SHOAL_KEY_MAX, and must then still be longer than every key. */
#define ETCD_KEY_MAX 380

/* A set of stored keys. */
struct etcd_span {
    const char *key; /* NULL: the set is empty */
    const char *end; /* exclusive; NULL: only `key` */
};

/* Returns the stored form, or NULL if it would exceed ETCD_KEY_MAX. */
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

#endif
