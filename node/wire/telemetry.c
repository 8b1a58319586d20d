/* The schemas of a node's activity, its recent events, its view of the arcs and its lost data. */
#include "node/wire/telemetry.h"

#include <string.h>

#include "node/base/log.h"

bool activity_event_needs_admin(const char *kind) {
    return strcmp(kind, log_kind_name(LOG_AUDIT)) == 0 || strcmp(kind, log_kind_name(LOG_CLIENT)) == 0 ||
           strcmp(kind, log_kind_name(LOG_TICKET)) == 0;
}

static const struct field arc_fields[] = {F_UINT(struct arc_view, leader), F_NUMBERS(struct arc_view, nodes, count),
                                          F_UINT(struct arc_view, readable), F_UINT(struct arc_view, copies)};
const struct schema arc_view_schema = {SCHEMA(struct arc_view, arc_fields)};

static void put_latency(const void *member, struct buf *out) {
    cbor_put_array(out, TELEMETRY_LATENCY_BUCKETS);
    for (size_t i = 0; i < TELEMETRY_LATENCY_BUCKETS; i++) {
        cbor_put_uint(out, ((const uint64_t *)member)[i]);
    }
}

static void get_latency(struct cbor_reader *r, void *member) {
    cbor_expect_array(r, TELEMETRY_LATENCY_BUCKETS);
    for (size_t i = 0; i < TELEMETRY_LATENCY_BUCKETS; i++) {
        ((uint64_t *)member)[i] = cbor_get_uint(r, UINT64_MAX);
    }
}

static const struct field_codec latency_codec = {"[requests u64 by duration]", 1, put_latency, get_latency};

static const struct field activity_fields[] = {
    F_UINT(struct activity, started_ms),     F_STRING(struct activity, release),
    F_UINT(struct activity, read_bytes),     F_UINT(struct activity, written_bytes),
    F_UINT(struct activity, repaired_bytes), F_UINT(struct activity, repairs_waiting),
    F_UINT(struct activity, errors),         F_OWN(struct activity, latency, latency_codec),
    F_UINT(struct activity, last_event)};
const struct schema activity_schema = {SCHEMA(struct activity, activity_fields)};

static const struct field event_fields[] = {
    F_UINT(struct activity_event, time_ms), F_STRING(struct activity_event, level),
    F_STRING(struct activity_event, kind),
    F_BYTES(struct activity_event, message, message_size, TELEMETRY_MESSAGE_MAX)};
const struct schema activity_event_schema = {SCHEMA(struct activity_event, event_fields)};

static const struct field lost_fields[] = {F_FIXED(struct lost_row, at.digest), F_FIXED(struct lost_row, at.version),
                                           F_UINT(struct lost_row, size), F_UINT(struct lost_row, part),
                                           F_STRING(struct lost_row, name)};
const struct schema lost_row_schema = {SCHEMA(struct lost_row, lost_fields)};
