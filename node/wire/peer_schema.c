/* The schemas of the peer messages, with their fields in wire order. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/placement.h"
#include "dht/ring.h"
#include "node/base/chunk_header.h"
#include "node/base/history.h"
#include "node/wire/fields.h"
#include "node/wire/peer.h"

#define CENSUS_LED_BYTES_MAX (((size_t)1 << RING_BITS_MAX) / 8 + 1) /* a bit for every arc, and one for the root */

/* ---- incarnations ------------------------------------------------------------------------------------------------ */

static const struct field incarnation_fields[] = {F_UINT(struct incarnation, number),
                                                  F_UINT(struct incarnation, nonce)};
static const struct schema incarnation_schema = {SCHEMA(struct incarnation, incarnation_fields)};

static const struct field mark_fields[] = {F_PART(struct incarnation_mark, life, incarnation_schema),
                                           F_UINT(struct incarnation_mark, record)};
static const struct schema mark_schema = {SCHEMA(struct incarnation_mark, mark_fields)};

static const struct field span_fields[] = {
    F_NONZERO(struct incarnation_span, node), F_PART(struct incarnation_span, life, incarnation_schema),
    F_UINT(struct incarnation_span, first), F_UINT(struct incarnation_span, last),
    F_BOOL(struct incarnation_span, is_unwitnessed)};
const struct schema incarnation_span_schema = {SCHEMA(struct incarnation_span, span_fields)};

static const struct field spans_fields[] = {F_BYTES(struct peer_spans, list, size, PEER_SPANS_BYTES_MAX),
                                            F_UINT(struct peer_spans, side.nodes),
                                            F_UINT(struct peer_spans, side.steady_nodes)};
const struct schema peer_spans_schema = {SCHEMA(struct peer_spans, spans_fields)};

static const struct field hello_fields[] = {
    F_RANGE(struct hello, role, 0, HELLO_TRIAL),
    F_RANGE(struct hello, lane, 0, LANES - 1),
    F_FIXED(struct hello, id),
    F_PART(struct hello, claim.life, incarnation_schema),
    F_PART(struct hello, claim.from, mark_schema),
    F_RANGE(struct hello, claim.flags, 0, INCARNATION_FLAGS),
    F_UINT(struct hello, protocol_newest),
    F_UINT(struct hello, protocol_active),
    F_UINT(struct hello, callee),
    F_UINT(struct hello, circuit),
};
const struct schema hello_schema = {SCHEMA(struct hello, hello_fields), .later = 4};

static const struct field circuit_fields[] = {F_NONZERO(struct peer_circuit, id),
                                              F_RANGE(struct peer_circuit, lane, 0, LANES - 1)};
const struct schema peer_circuit_schema = {SCHEMA(struct peer_circuit, circuit_fields)};

static const struct field peer_incarnation_fields[] = {
    F_RANGE(struct peer_incarnation, verdict, 0, INCARNATION_VERDICTS - 1),
    F_PART(struct peer_incarnation, life, incarnation_schema), F_PART(struct peer_incarnation, heard, mark_schema)};
const struct schema peer_incarnation_schema = {SCHEMA(struct peer_incarnation, peer_incarnation_fields)};

static const struct field outdated_fields[] = {F_UINT(struct peer_outdated, protocol_active)};
const struct schema peer_outdated_schema = {SCHEMA(struct peer_outdated, outdated_fields)};

static const struct field record_fields[] = {F_UINT(struct peer_record, record)};
const struct schema peer_record_schema = {SCHEMA(struct peer_record, record_fields)};

/* ---- pings, requests and replies --------------------------------------------------------------------------------- */

_Static_assert(SHARD_K_MIN == 2 && SHARD_K_MAX == 4, "each k has a field");
static const struct field coded_fields[] = {F_UINT(struct peer_coded, replicas), F_UINT(struct peer_coded, bytes[2]),
                                            F_UINT(struct peer_coded, bytes[3]), F_UINT(struct peer_coded, bytes[4])};
static const struct schema coded_schema = {SCHEMA(struct peer_coded, coded_fields)};

static const struct field history_fields[] = {F_RANGE(struct peer_history, shortened_ms, 0, HISTORY_MS),
                                              F_UINT(struct peer_history, sums.yielding_bytes),
                                              F_UINT(struct peer_history, sums.coded_bytes),
                                              F_UINT(struct peer_history, sums.held_bytes),
                                              F_UINT(struct peer_history, sums.kept_bytes),
                                              F_UINT(struct peer_history, sums.least_bytes),
                                              F_BOOL(struct peer_history, has_waiting_put),
                                              F_BOOL(struct peer_history, has_shrunk)};
static const struct schema history_schema = {SCHEMA(struct peer_history, history_fields)};

static const struct field ping_fields[] = {
    F_UINT(struct peer_ping, epoch),
    F_UINT(struct peer_ping, incarnation),
    F_UINT(struct peer_ping, used),
    F_RANGE(struct peer_ping, wall_ms, 0, PEER_WALL_MAX),
    F_UINT(struct peer_ping, led),
    F_UINT(struct peer_ping, healthy),
    F_UINT(struct peer_ping, under),
    F_UINT(struct peer_ping, damage_found),
    F_UINT(struct peer_ping, damage_mended),
    F_RANGE(struct peer_ping, disk, 0, DISK_STATES_COUNT - 1),
    F_PART(struct peer_ping, scrub, scrubbed_schema),
    F_NUMBERS(struct peer_ping, unheard, unheard_count),
    F_UINT(struct peer_ping, pause_ms),
    F_BOOL(struct peer_ping, apart),
    F_RANGE(struct peer_ping, agreed_ms, 0, PEER_WALL_MAX),
    F_RANGE(struct peer_ping, level, 0, DISK_LEVEL_NO_ENTRIES),
    F_BOOL(struct peer_ping, takes_keys),
    F_UINT(struct peer_ping, majority_ms),
    F_BOOL(struct peer_ping, is_far),
    F_BOOL(struct peer_ping, has_slow_disk),
    F_UINT(struct peer_ping, usable_bytes),
    F_RANGE(struct peer_ping, fork, 0, FORK_YIELDED),
    F_RANGE(struct peer_ping, sync_ms, 0, PEER_SYNC_MS_MAX),
    F_UINT(struct peer_ping, lag_s),
    F_RANGE(struct peer_ping, recovered_ms, 0, PEER_SYNC_MS_MAX),
    F_STRUCT(struct peer_ping, coded, coded_schema),
    F_STRUCT(struct peer_ping, history, history_schema),
};
const struct schema peer_ping_schema = {SCHEMA(struct peer_ping, ping_fields), .later = 13};

static const struct field usage_fields[] = {F_NONZERO(struct peer_usage, node), F_UINT(struct peer_usage, used),
                                            F_RANGE(struct peer_usage, disk, 0, DISK_STATES_COUNT - 1),
                                            F_STRUCT(struct peer_usage, coded, coded_schema),
                                            F_STRUCT(struct peer_usage, history, history_schema)};
const struct schema peer_usage_schema = {SCHEMA(struct peer_usage, usage_fields), .later = 2};

static const struct field request_fields[] = {F_UINT(struct peer_request, id),
                                              F_RANGE(struct peer_request, op, 0, PEER_OPS - 1),
                                              F_BYTES(struct peer_request, body, body_size, PEER_BODY_MAX)};
const struct schema peer_request_schema = {SCHEMA(struct peer_request, request_fields)};

/* Of the errors, only these two may have a body: the sender's route for the group. */
static bool reply_valid(const void *value) {
    const struct peer_reply *r = value;
    return r->status == 0 || r->status == ERR_NOT_LEADER || r->status == ERR_MOVED || r->body_size == 0;
}

static const struct field reply_fields[] = {F_UINT(struct peer_reply, id),
                                            F_OWN(struct peer_reply, status, field_status),
                                            F_BYTES(struct peer_reply, body, body_size, PEER_BODY_MAX)};
const struct schema peer_reply_schema = {SCHEMA(struct peer_reply, reply_fields), .valid = reply_valid};

static const struct field relay_fields[] = {
    F_NONZERO(struct relay_request, to), F_RANGE(struct relay_request, op, 0, PEER_OPS - 1),
    F_UINT(struct relay_request, timeout_ms), F_BYTES(struct relay_request, body, body_size, PEER_RELAYED_MAX)};
const struct schema relay_schema = {SCHEMA(struct relay_request, relay_fields)};

/* ---- groups ----------------------------------------------------------------------------------------------------- */

static const struct field group_request_fields[] = {F_UINT(struct group_request, group),
                                                    F_BOOL(struct group_request, again),
                                                    F_BYTES(struct group_request, bytes, size, PEER_BODY_MAX),
                                                    F_BYTES(struct group_request, guard, guard_size, PEER_BODY_MAX),
                                                    F_BOOL(struct group_request, confirms_leader),
                                                    F_UINT(struct group_request, voter),
                                                    F_UINT(struct group_request, voter_term)};
const struct schema group_request_schema = {SCHEMA(struct group_request, group_request_fields), .later = 4};

static bool route_valid(const void *value) {
    const struct route *r = &((const struct group_route *)value)->route;
    return field_are_nodes(r->nodes, r->count);
}

static const struct field route_fields[] = {
    F_UINT(struct group_route, group), F_UINT(struct group_route, route.config), F_UINT(struct group_route, route.term),
    F_UINT(struct group_route, route.leader), F_NUMBERS(struct group_route, route.nodes, route.count)};
const struct schema group_route_schema = {SCHEMA(struct group_route, route_fields), .valid = route_valid};

static const struct field propose_reply_fields[] = {F_OWN(struct propose_reply, config, field_config),
                                                    F_BYTES(struct propose_reply, result, result_size, PEER_BODY_MAX)};
const struct schema propose_reply_schema = {SCHEMA(struct propose_reply, propose_reply_fields)};

static const struct field replica_request_fields[] = {F_UINT(struct replica_request, group),
                                                      F_NONZERO(struct replica_request, replica),
                                                      F_UINT(struct replica_request, index)};
const struct schema replica_request_schema = {SCHEMA(struct replica_request, replica_request_fields)};

static const struct field replica_response_fields[] = {F_NONZERO(struct replica_response, replica),
                                                       F_UINT(struct replica_response, term),
                                                       F_OWN(struct replica_response, config, field_config)};
const struct schema replica_response_schema = {SCHEMA(struct replica_response, replica_response_fields)};

/* A log entry's term never exceeds the current term, and the configuration is part of the snapshot. */
static bool snapshot_valid(const void *value) {
    const struct snapshot_piece *p = value;
    return p->index_term <= p->term && p->config.index <= p->index;
}

static const struct field snapshot_fields[] = {
    F_UINT(struct snapshot_piece, group),
    F_NONZERO(struct snapshot_piece, from),
    F_NONZERO(struct snapshot_piece, to),
    F_UINT(struct snapshot_piece, term),
    F_UINT(struct snapshot_piece, index),
    F_UINT(struct snapshot_piece, index_term),
    F_UINT(struct snapshot_piece, stamp_ms),
    F_RANGE(struct snapshot_piece, wall_ms, 0, PEER_WALL_MAX),
    F_OWN(struct snapshot_piece, config, field_config),
    F_UINT(struct snapshot_piece, number),
    F_BOOL(struct snapshot_piece, last),
    F_BYTES(struct snapshot_piece, bytes, size, PEER_BODY_MAX),
};
const struct schema snapshot_piece_schema = {SCHEMA(struct snapshot_piece, snapshot_fields), .valid = snapshot_valid};

static const struct field backlog_piece_fields[] = {
    F_UINT(struct backlog_piece, group), F_NONZERO(struct backlog_piece, from),
    F_NONZERO(struct backlog_piece, to), F_UINT(struct backlog_piece, term),
    F_UINT(struct backlog_piece, floor), F_BYTES(struct backlog_piece, bytes, size, PEER_BODY_MAX)};
const struct schema backlog_piece_schema = {SCHEMA(struct backlog_piece, backlog_piece_fields)};

static const struct field backlog_reply_fields[] = {F_UINT(struct backlog_reply, commit)};
const struct schema backlog_reply_schema = {SCHEMA(struct backlog_reply, backlog_reply_fields)};

/* ---- chunks ----------------------------------------------------------------------------------------------------- */

static const struct field chunk_put_fields[] = {
    F_UINT(struct chunk_put_request, group),   F_FIXED(struct chunk_put_request, version),
    F_FIXED(struct chunk_put_request, digest), F_BYTES(struct chunk_put_request, bytes, size, PEER_BODY_MAX),
    F_UINT(struct chunk_put_request, form),    F_UINT(struct chunk_put_request, k),
    F_UINT(struct chunk_put_request, slot),    F_UINT(struct chunk_put_request, checksum),
    F_UINT(struct chunk_put_request, source),  F_BOOL(struct chunk_put_request, announces),
    F_UINT(struct chunk_put_request, applied)};
const struct schema chunk_put_schema = {SCHEMA(struct chunk_put_request, chunk_put_fields), .later = 7};

size_t chunk_put_encode_apart(const struct chunk_put_request *request, struct buf *out) {
    const unsigned count = chunk_put_schema.count - schema_omitted(&chunk_put_schema, request);
    size_t bytes_at = 0;
    cbor_put_array(out, count);
    for (const struct field *field = chunk_put_fields; field < chunk_put_fields + count; field++) {
        if (field->type == FIELD_BYTES) {
            field_put_bytes_head(out, request->size);
            bytes_at = out->size;
        } else {
            schema_put(&(const struct schema){.fields = field, .count = 1}, request, out);
        }
    }
    return bytes_at;
}

static const struct field chunk_stored_fields[] = {F_BOOL(struct chunk_stored, before)};
const struct schema chunk_stored_schema = {SCHEMA(struct chunk_stored, chunk_stored_fields)};

static bool chunk_get_valid(const void *value) {
    const struct chunk_get_request *get = value;
    if (get->stored_size == 0) {
        return get->start == 0 && get->end == 0;
    }
    if (get->doubt || get->stored_size > CHUNK_STORED_MAX) {
        return false;
    }
    return get->start >= CHUNK_HEADER_SIZE && get->start < get->end && get->end <= get->stored_size;
}

static const struct field chunk_get_fields[] = {
    F_FIXED(struct chunk_get_request, digest),    F_BOOL(struct chunk_get_request, doubt),
    F_BOOL(struct chunk_get_request, may_wait),   F_BOOL(struct chunk_get_request, wants_verdict),
    F_UINT(struct chunk_get_request, start),      F_UINT(struct chunk_get_request, end),
    F_UINT(struct chunk_get_request, stored_size)};
const struct schema chunk_get_schema = {SCHEMA(struct chunk_get_request, chunk_get_fields), .later = 5,
                                        .valid = chunk_get_valid};

/* ---- members ---------------------------------------------------------------------------------------------------- */

/* The row of a joining node has no number yet, but must otherwise be valid. */
static bool row_valid(const void *value) {
    struct member numbered = *(const struct member *)value;
    if (!numbered.node) {
        numbered.node = 1;
    }
    return member_check(&numbered) == 0;
}

static bool numbered_valid(const void *value) {
    return member_check(value) == 0;
}

static const struct field row_fields[] = {F_UINT(struct member, node),
                                          F_FIXED(struct member, id),
                                          F_FIXED(struct member, dh),
                                          F_RANGE(struct member, state, 0, MEMBER_GONE),
                                          F_UINT(struct member, capacity),
                                          F_UINT(struct member, changed),
                                          F_STRING(struct member, addr),
                                          F_STRING(struct member, zone),
                                          F_STRING(struct member, name),
                                          F_RANGE(struct member, allowed, 0, INT64_MAX),
                                          F_UINT(struct member, away_for_ms),
                                          F_UINT(struct member, away_until_ms),
                                          F_STRING(struct member, host),
                                          F_RANGE(struct member, replicas.count, 0, MEMBER_REPLICAS_MAX),
                                          F_UINT(struct member, replicas.epoch),
                                          F_BOOL(struct member, tight_bounds),
                                          F_RANGE(struct member, role, 0, MEMBER_ROLES - 1),
                                          F_RANGE(struct member, rescue.begun, 0, RESCUE_ERA_MAX),
                                          F_RANGE(struct member, rescue.ended, 0, RESCUE_ERA_MAX),
                                          F_UINT(struct member, rescue.epoch),
                                          F_UINT(struct member, seed),
                                          F_BOOL(struct member, strict_bound),
                                          F_UINT(struct member, fit.space),
                                          F_BOOL(struct member, fit.is_limited),
                                          F_UINT(struct member, fit.arcs_max),
                                          F_BOOL(struct member, fit.keeps_metadata),
                                          F_UINT(struct member, fit.host_strength),
                                          F_UINT(struct member, fit.zone_strength),
                                          F_UINT(struct member, fit.swarm_bytes)};
#define ROW_LATER 21 /* from the name on */
const struct schema member_row_schema = {SCHEMA(struct member, row_fields), .later = ROW_LATER, .valid = row_valid};
static const struct schema numbered_schema = {SCHEMA(struct member, row_fields), .later = ROW_LATER,
                                              .valid = numbered_valid};

static bool removal_notice_valid(const void *value) {
    const struct peer_removal_notice *f = value;
    return f->row.state == MEMBER_GONE && f->row.changed <= f->epoch;
}

static const struct field removal_notice_fields[] = {F_UINT(struct peer_removal_notice, epoch),
                                                     F_STRUCT(struct peer_removal_notice, row, numbered_schema)};
const struct schema peer_removal_notice_schema = {SCHEMA(struct peer_removal_notice, removal_notice_fields),
                                                  .valid = removal_notice_valid};

static const struct field stance_fields[] = {F_BOOL(struct stance, has_given_up), F_BOOL(struct stance, has_yielded)};
const struct schema stance_schema = {SCHEMA(struct stance, stance_fields)};

static bool address_valid(const void *value) {
    const struct peer_address *a = value;
    struct member row = {.node = 1, .id = {1}, .dh = {1}};
    memcpy(row.addr, a->addr, sizeof(row.addr));
    return member_check(&row) == 0;
}

static const struct field address_fields[] = {F_NONZERO(struct peer_address, node), F_UINT(struct peer_address, life),
                                              F_UINT(struct peer_address, count), F_STRING(struct peer_address, addr),
                                              F_FIXED(struct peer_address, signature)};
const struct schema peer_address_schema = {SCHEMA(struct peer_address, address_fields), .valid = address_valid};

static const struct field met_fields[] = {F_STRING(struct peer_met, addr)};
const struct schema peer_met_schema = {SCHEMA(struct peer_met, met_fields)};

/* Validates the row as it would be after admission. The id stands in for the session's static key. */
static bool join_valid(const void *value) {
    struct member admitted = ((const struct join_request *)value)->row;
    memcpy(admitted.dh, admitted.id, sizeof(admitted.dh));
    admitted.state = MEMBER_JOINING;
    return row_valid(&admitted);
}

static const struct field join_fields[] = {
    F_FIXED(struct join_request, ticket),         F_FIXED(struct join_request, proof),
    F_FIXED(struct join_request, row.id),         F_UINT(struct join_request, row.capacity),
    F_STRING(struct join_request, row.addr),      F_STRING(struct join_request, row.zone),
    F_STRING(struct join_request, row.name),      F_RANGE(struct join_request, row.allowed, 0, INT64_MAX),
    F_UINT(struct join_request, protocol_newest), F_RANGE(struct join_request, row.role, 0, MEMBER_ROLES - 1)};
const struct schema join_request_schema = {SCHEMA(struct join_request, join_fields), .later = 2, .valid = join_valid};

static const struct field join_reply_fields[] = {
    F_NONZERO(struct join_reply, node),
    F_RANGE(struct join_reply, bits, 0, RING_BITS_MAX),
    F_RANGE(struct join_reply, replicas, 1, PLACEMENT_REPLICAS_MAX),
    F_UINT(struct join_reply, epoch),
    F_BYTES(struct join_reply, members, members_size, PEER_BODY_MAX),
    F_UINT(struct join_reply, protocol_active),
};
const struct schema join_reply_schema = {SCHEMA(struct join_reply, join_reply_fields), .later = 1};

static const struct field versions_fields[] = {
    F_UINT(struct node_versions, oldest),      F_UINT(struct node_versions, newest),
    F_UINT(struct node_versions, required),    F_UINT(struct node_versions, active),
    F_UINT(struct node_versions, hold_serial), F_BOOL(struct node_versions, held),
    F_STRING(struct node_versions, release)};
const struct schema node_versions_schema = {SCHEMA(struct node_versions, versions_fields)};

static const struct field members_request_fields[] = {F_UINT(struct members_request, since_epoch)};
const struct schema members_request_schema = {SCHEMA(struct members_request, members_request_fields)};

static const struct field delta_fields[] = {F_UINT(struct members_delta, epoch),
                                            F_RANGE(struct members_delta, bits, 0, RING_BITS_MAX),
                                            F_RANGE(struct members_delta, replicas, 1, PLACEMENT_REPLICAS_MAX)};
const struct schema members_delta_schema = {SCHEMA(struct members_delta, delta_fields), .rows = &numbered_schema,
                                            .rows_max = MEMBERS_MAX};

static const struct field proof_request_fields[] = {F_UINT(struct proof_request, epoch),
                                                    F_UINT(struct proof_request, after)};
const struct schema proof_request_schema = {SCHEMA(struct proof_request, proof_request_fields)};

static bool proof_valid(const void *value) {
    return ((const struct table_proof *)value)->signatures_size % PROOF_SIGNATURE_SIZE == 0;
}

#define PROOF_SIGNATURES_BYTES_MAX ((size_t)PROOF_SIGNATURES_MAX * PROOF_SIGNATURE_SIZE)
static const struct field proof_fields[] = {
    F_UINT(struct table_proof, epoch), F_UINT(struct table_proof, through),
    F_BYTES(struct table_proof, table, table_size, PEER_BODY_MAX),
    F_BYTES(struct table_proof, signatures, signatures_size, PROOF_SIGNATURES_BYTES_MAX)};
const struct schema table_proof_schema = {SCHEMA(struct table_proof, proof_fields), .valid = proof_valid};

/* ---- census ----------------------------------------------------------------------------------------------------- */

static const struct field census_request_fields[] = {F_NONZERO(struct census_request, node),
                                                     F_RANGE(struct census_request, domain, 0, DOMAIN_KINDS - 1)};
const struct schema census_request_schema = {SCHEMA(struct census_request, census_request_fields), .later = 1};

static bool census_valid(const void *value) {
    const struct census *c = value;
    return c->stuck <= c->named && c->stranded <= c->named && c->unreadable <= c->named && c->listed <= c->stranded;
}

static const struct field census_fields[] = {F_UINT(struct census, epoch),
                                             F_BOOL(struct census, heard),
                                             F_UINT(struct census, named),
                                             F_UINT(struct census, stuck),
                                             F_UINT(struct census, stranded),
                                             F_UINT(struct census, halting),
                                             F_NUMBERS(struct census, groups, listed),
                                             F_BYTES(struct census, led, led_size, CENSUS_LED_BYTES_MAX),
                                             F_UINT(struct census, unreadable)};
const struct schema census_schema = {SCHEMA(struct census, census_fields), .later = 1, .valid = census_valid};

/* ---- encoders and decoders --------------------------------------------------------------------------------------- */

#define BODY_DEFINE(name, type)                                       \
    void name##_encode(const type *m, struct buf *out) {              \
        schema_encode(&name##_schema, m, out);                        \
    }                                                                 \
    int name##_decode(const uint8_t *bytes, size_t size, type *out) { \
        type m = {0};                                                 \
        TRY(schema_decode(&name##_schema, bytes, size, &m));          \
        *out = m;                                                     \
        return 0;                                                     \
    }
PEER_BODIES(BODY_DEFINE)

static void frame_encode(enum peer_kind kind, const struct schema *s, const void *m, struct buf *out) {
    size_t mark = frame_begin(out);
    unsigned omitted = schema_omitted(s, m);
    cbor_put_array(out, 1 + schema_items(s) - omitted);
    cbor_put_uint(out, kind);
    schema_put_without(s, m, omitted, out);
    frame_end(out, mark);
}

static int frame_decode(enum peer_kind kind, const struct schema *s, const uint8_t *frame, size_t size, void *out) {
    struct cbor_reader r;
    cbor_reader_init(&r, frame, size);
    uint64_t items = cbor_get_array(&r, 1 + schema_items(s));
    cbor_require(&r, cbor_get_uint(&r, PEER_KINDS - 1) == kind);
    schema_get_without(s, &r, 1 + schema_items(s) - (unsigned)items, out);
    return cbor_finish(&r);
}

#define FRAME_DEFINE(id, name, type)                                   \
    void name##_frame(const type *m, struct buf *out) {                \
        frame_encode(PEER_##id, &name##_schema, m, out);               \
    }                                                                  \
    int name##_decode(const uint8_t *frame, size_t size, type *out) {  \
        type m = {0};                                                  \
        TRY(frame_decode(PEER_##id, &name##_schema, frame, size, &m)); \
        *out = m;                                                      \
        return 0;                                                      \
    }
PEER_SIMPLE_FRAMES(FRAME_DEFINE)

int peer_kind_of(const uint8_t *frame, size_t size, enum peer_kind *ret_kind) {
    struct cbor_reader r;
    cbor_reader_init(&r, frame, size);
    cbor_get_array(&r, PEER_FIELDS_MAX);
    uint64_t kind = cbor_get_uint(&r, PEER_KINDS - 1);
    if (r.error) {
        return r.error;
    }
    *ret_kind = (enum peer_kind)kind;
    return 0;
}

void peer_frame_announce(struct buf *out, size_t mark, size_t body_size) {
    if (!out->error && body_size > PEER_BODY_MAX) {
        out->error = ERR_TOO_LARGE;
    }
    if (!out->error) {
        CHECK(out->size > mark + FRAME_PREFIX_SIZE);
        out->size--; /* the head of the empty body */
        field_put_bytes_head(out, body_size);
        put_u32(out->bytes + mark, (uint32_t)(out->size - mark - FRAME_PREFIX_SIZE + body_size));
    }
}
