/* The schemas of a bucket's change feed. */
#include "node/wire/feed.h"

#include <string.h>

static const struct field request_fields[] = {F_RANGE(struct feed_request, action, 0, FEED_STOP),
                                              F_STRING(struct feed_request, bucket),
                                              F_UINT(struct feed_request, created_ms),
                                              F_UINT(struct feed_request, serial),
                                              F_RANGE(struct feed_request, partition, 0, NAME_PARTITIONS - 1),
                                              F_UINT(struct feed_request, sequence)};
const struct schema feed_request_schema = {SCHEMA(struct feed_request, request_fields)};

bool feed_request_valid(const struct feed_request *q) {
    struct name name;
    return q->created_ms != 0 && name_set_bucket(&name, q->bucket, strlen(q->bucket)) == 0;
}

uint64_t feed_request_position(const struct feed_request *q) {
    return name_partition_position(q->bucket, strlen(q->bucket), q->partition);
}

static const struct field state_fields[] = {F_UINT(struct feed_state, serial), F_BOOL(struct feed_state, started),
                                            F_BOOL(struct feed_state, ended), F_UINT(struct feed_state, count)};
const struct schema feed_state_schema = {SCHEMA(struct feed_state, state_fields)};

static const struct field change_fields[] = {F_UINT(struct feed_change, sequence),
                                             F_UINT(struct feed_change, time_ms),
                                             F_RANGE(struct feed_change, kind, 0, FEED_MARKED),
                                             F_TEXT(struct feed_change, key, NAME_KEY_MAX),
                                             F_FIXED(struct feed_change, version),
                                             F_UINT(struct feed_change, size),
                                             F_FIXED(struct feed_change, digest),
                                             F_PART(struct feed_change, attributes, attributes_schema),
                                             F_STRUCT(struct feed_change, attributes.system, system_schema)};
const struct schema feed_change_schema = {SCHEMA(struct feed_change, change_fields)};
