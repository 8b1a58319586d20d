/* The schemas of a bucket's change feed, and its filter. */
#include "node/wire/feed.h"

#include <string.h>

#include "crypto/errors.h"

static const struct field request_fields[] = {F_RANGE(struct feed_request, action, 0, FEED_STOP),
                                              F_STRING(struct feed_request, bucket),
                                              F_UINT(struct feed_request, created_ms),
                                              F_UINT(struct feed_request, serial),
                                              F_RANGE(struct feed_request, partition, 0, NAME_PARTITIONS - 1),
                                              F_UINT(struct feed_request, sequence)};
const struct schema feed_request_schema = {SCHEMA(struct feed_request, request_fields)};

bool feed_request_valid(const struct feed_request *q) {
    struct name name;
    if (q->filter.size > 0 && (q->action != FEED_START || !feed_filter_valid(q->filter))) {
        return false;
    }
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

static const struct field rule_fields[] = {F_RANGE(struct feed_rule, kinds, 0, FEED_ALL_KINDS),
                                           F_BYTES(struct feed_rule, prefix.bytes, prefix.size, NAME_KEY_MAX),
                                           F_BYTES(struct feed_rule, suffix.bytes, suffix.size, NAME_KEY_MAX)};
const struct schema feed_rule_schema = {SCHEMA(struct feed_rule, rule_fields)};

static bool has_at(struct space_text key, size_t offset, struct space_bytes part) {
    return part.size == 0 || memcmp(key.bytes + offset, part.bytes, part.size) == 0;
}

static bool rule_matches(const struct feed_rule *rule, struct space_text key) {
    if (rule->prefix.size > key.size || rule->suffix.size > key.size) {
        return false;
    }
    return has_at(key, 0, rule->prefix) && has_at(key, key.size - rule->suffix.size, rule->suffix);
}

int feed_filter_kinds(struct space_bytes filter, struct space_text key, unsigned *ret_kinds) {
    struct feed_rule rules[FEED_RULES_MAX];
    uint32_t count;
    TRY(schema_decode_list(&feed_rule_schema, filter.bytes, filter.size, FEED_RULES_MAX, rules, &count));
    *ret_kinds = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (rule_matches(&rules[i], key)) {
            *ret_kinds |= rules[i].kinds;
        }
    }
    return 0;
}

bool feed_filter_valid(struct space_bytes filter) {
    unsigned kinds;
    return filter.size <= FEED_FILTER_MAX && feed_filter_kinds(filter, (struct space_text){"", 0}, &kinds) == 0;
}
