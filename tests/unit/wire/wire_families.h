/*
 * The message families for the unit tests and the fuzzers. Each `pass` decodes its input, walks the result, checks its
 * bounds, and encodes it again. The encoding is canonical, so that must reproduce the input. A pass returns the
 * decoder's error, and aborts if one of these checks fails.
 */
#ifndef SHOAL_WIRE_FAMILIES_H
#define SHOAL_WIRE_FAMILIES_H

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/wire/client.h"
#include "node/wire/enrol.h"
#include "node/wire/peer.h"

#define FAMILY_BUF_MAX (2 * FRAME_MAX)
#define FRAME_PREFIX 4

struct wire_family {
    const char *name;
    int (*pass)(const uint8_t *bytes, size_t size);
};

/* Ends a pass: the re-encoding, after `skip` bytes of prefix, must be the input. */
static inline void family_same(struct buf *again, size_t skip, const uint8_t *bytes, size_t size) {
    CHECK(again->error == 0);
    CHECK(again->size == size + skip);
    CHECK(size == 0 || memcmp(again->bytes + skip, bytes, size) == 0);
    buf_release(again);
}

/* Reads every byte, so that a pointer out of the input is caught. */
static inline void family_touch(const void *bytes, size_t size) {
    const uint8_t *p = bytes;
    volatile uint8_t sum = 0;
    for (size_t i = 0; i < size; i++) {
        sum = (uint8_t)(sum + p[i]);
    }
}

#define FAMILY_BODY(name, type)                                        \
    static inline int name##_pass(const uint8_t *bytes, size_t size) { \
        type message;                                                  \
        int rc = name##_decode(bytes, size, &message);                 \
        if (rc) {                                                      \
            CHECK(rc == ERR_PROTOCOL);                                 \
            return rc;                                                 \
        }                                                              \
        struct buf again;                                              \
        buf_init(&again, FAMILY_BUF_MAX);                              \
        name##_encode(&message, &again);                               \
        family_same(&again, 0, bytes, size);                           \
        return 0;                                                      \
    }

#define FAMILY_FRAME(id, name, type)                                   \
    static inline int name##_pass(const uint8_t *bytes, size_t size) { \
        type message;                                                  \
        int rc = name##_decode(bytes, size, &message);                 \
        if (rc) {                                                      \
            CHECK(rc == ERR_PROTOCOL);                                 \
            return rc;                                                 \
        }                                                              \
        enum peer_kind kind;                                           \
        CHECK(peer_kind_of(bytes, size, &kind) == 0);                  \
        CHECK(kind == PEER_##id);                                      \
        struct buf again;                                              \
        buf_init(&again, FAMILY_BUF_MAX);                              \
        name##_frame(&message, &again);                                \
        family_same(&again, FRAME_PREFIX, bytes, size);                \
        return 0;                                                      \
    }

PEER_BODIES(FAMILY_BODY)
PEER_SIMPLE_FRAMES(FAMILY_FRAME)

static inline int schema_pass(const struct schema *schema, void *message, const uint8_t *bytes, size_t size) {
    int rc = schema_decode(schema, bytes, size, message);
    if (rc) {
        CHECK(rc == ERR_PROTOCOL);
        return rc;
    }
    struct buf again;
    buf_init(&again, FAMILY_BUF_MAX);
    schema_encode(schema, message, &again);
    family_same(&again, 0, bytes, size);
    return 0;
}

static inline int enrol_request_pass(const uint8_t *bytes, size_t size) {
    return schema_pass(&enrol_request_schema, &(struct enrol_request){0}, bytes, size);
}

static inline int enrol_response_pass(const uint8_t *bytes, size_t size) {
    return schema_pass(&enrol_response_schema, &(struct enrol_response){0}, bytes, size);
}

static inline int routes_pass(const uint8_t *bytes, size_t size) {
    struct rows_reader rows;
    int rc = peer_routes_open(bytes, size, &rows);
    if (rc) {
        CHECK(rc == ERR_PROTOCOL);
        return rc;
    }
    struct buf again;
    struct raft_batch batch;
    struct group_route route;
    buf_init(&again, FAMILY_BUF_MAX);
    peer_routes_begin(&batch, &again);
    while ((rc = rows_next(&rows, &route)) == 0) {
        CHECK(route.route.count <= ROUTE_NODES_MAX);
        CHECK(peer_routes_add(&batch, &route));
    }
    if (rc == ERR_NOT_FOUND) {
        peer_routes_end(&batch);
        family_same(&again, FRAME_PREFIX, bytes, size);
        return 0;
    }
    CHECK(rc == ERR_PROTOCOL);
    CHECK(rows_next(&rows, &route) == rc);
    buf_release(&again);
    return rc;
}

static inline int led_rows_pass(int rc, struct led_reader rows, bool missing, const uint8_t *bytes, size_t size) {
    if (rc) {
        CHECK(rc == ERR_PROTOCOL);
        return rc;
    }
    struct buf again;
    struct led_batch batch;
    uint32_t group = 0;
    uint64_t term = 0;
    buf_init(&again, FAMILY_BUF_MAX);
    if (missing) {
        peer_missing_chunks_begin(&batch, &again, rows.first);
    } else {
        peer_led_begin(&batch, &again, rows.first);
    }
    while (peer_led_next(&rows, &group, &term) == 0) {
        CHECK(group <= rows.last);
        CHECK(peer_led_add(&batch, group, term));
    }
    peer_led_end(&batch, rows.last);
    family_same(&again, FRAME_PREFIX, bytes, size);
    return 0;
}

static inline int led_pass(const uint8_t *bytes, size_t size) {
    struct led_reader rows = {0};
    int rc = peer_led_open(bytes, size, &rows);
    return led_rows_pass(rc, rows, false, bytes, size);
}

static inline int missing_chunks_pass(const uint8_t *bytes, size_t size) {
    struct led_reader rows = {0};
    int rc = peer_missing_chunks_open(bytes, size, &rows);
    return led_rows_pass(rc, rows, true, bytes, size);
}

/* The source table of a delta is not available, so its rows are compared one by one. */
static inline int members_delta_pass(const uint8_t *bytes, size_t size) {
    struct members_delta delta;
    struct rows_reader rows;
    int rc = members_delta_open(bytes, size, &delta, &rows);
    if (rc) {
        CHECK(rc == ERR_PROTOCOL);
        return rc;
    }
    CHECK(rows.left <= MEMBERS_MAX);
    struct member row;
    size_t from = rows.offset;
    while ((rc = rows_next(&rows, &row)) == 0) {
        struct buf again;
        CHECK(member_check(&row) == 0);
        buf_init(&again, FAMILY_BUF_MAX);
        member_row_encode(&row, &again);
        family_same(&again, 0, bytes + from, rows.offset - from);
        from = rows.offset;
    }
    CHECK(rc == ERR_NOT_FOUND || rc == ERR_PROTOCOL);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline void raft_message_bounds(const struct raft_message *m) {
    CHECK(m->kind < RAFT_MESSAGE_KINDS);
    CHECK(m->entry_count <= RAFT_APPEND_ENTRIES_MAX);
    for (uint32_t i = 0; i < m->entry_count; i++) {
        CHECK(m->entries[i]->index == m->index + 1 + i);
        CHECK(m->entries[i]->size <= RAFT_ENTRY_MAX);
        CHECK(m->entries[i]->term >= 1 && m->entries[i]->term <= m->term);
        family_touch(m->entries[i]->data, m->entries[i]->size);
    }
}

static inline int raft_batch_pass(const uint8_t *bytes, size_t size) {
    struct raft_batch_reader *reader = NULL;
    int rc = raft_batch_open(bytes, size, &reader);
    if (rc) {
        CHECK(rc == ERR_PROTOCOL);
        return rc;
    }
    struct buf again;
    struct raft_batch batch;
    struct raft_message *message = NULL;
    uint32_t group = 0;
    bool fits = true;
    buf_init(&again, FAMILY_BUF_MAX);
    peer_raft_begin(&batch, &again);
    while ((rc = raft_batch_next(reader, &group, &message)) == 0) {
        raft_message_bounds(message);
        fits = fits && peer_raft_add(&batch, group, message);
    }
    CHECK(raft_batch_next(reader, &group, &message) == rc);
    raft_batch_close(reader);
    peer_raft_end(&batch);
    if (rc == ERR_NOT_FOUND && fits) {
        family_same(&again, FRAME_PREFIX, bytes, size);
    }
    buf_release(&again);
    CHECK(rc == ERR_NOT_FOUND || rc == ERR_PROTOCOL);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Decodes a configuration with an arbitrary entry index. */
static inline int raft_config_pass(const uint8_t *bytes, size_t size) {
    struct raft_config config;
    if (raft_config_decode(bytes, size, 7, &config)) {
        return ERR_PROTOCOL;
    }
    CHECK(config.index == 7);
    CHECK(config.count == 0 || raft_config_check(&config) == 0);
    struct buf again;
    buf_init(&again, FAMILY_BUF_MAX);
    raft_config_encode(&config, &again);
    family_same(&again, 0, bytes, size);
    return 0;
}

static inline int client_pass(const uint8_t *bytes, size_t size) {
    struct client_message m;
    struct rows_reader rows = {0};
    struct buf again;
    int rc = client_decode(bytes, size, &m, &rows);
    if (rc) {
        CHECK(rc == ERR_PROTOCOL);
        return rc;
    }
    buf_init(&again, FAMILY_BUF_MAX);
    if (!rows.row) {
        client_encode(&m, &again);
        family_same(&again, FRAME_PREFIX, bytes, size);
        return 0;
    }
    /* Every row takes more than one byte: a larger claim fails before the array is full. */
    size_t capacity = rows.left < size ? rows.left : size, count = 0;
    uint8_t *list = calloc(capacity + 1, rows.row->size);
    CHECK(list && rows.left <= client_schema(m.kind)->rows_max);
    while (count < capacity && (rc = rows_next(&rows, list + count * rows.row->size)) == 0) {
        count++;
    }
    rc = rc ? rc : rows_next(&rows, list + count * rows.row->size);
    if (rc == ERR_NOT_FOUND) {
        client_encode_rows(&m, list, (uint32_t)count, &again);
        family_same(&again, FRAME_PREFIX, bytes, size);
        rc = 0;
    }
    CHECK(rc == 0 || rc == ERR_PROTOCOL);
    free(list);
    return rc;
}

/* The order is that of the selector bytes in the seed corpora: new families go to the end. */
static const struct wire_family peer_families[] = {
    {"hello", hello_pass},
    {"ping", peer_ping_pass},
    {"request", peer_request_pass},
    {"reply", peer_reply_pass},
    {"group-request", group_request_pass},
    {"group-route", group_route_pass},
    {"propose-reply", propose_reply_pass},
    {"replica-request", replica_request_pass},
    {"snapshot-piece", snapshot_piece_pass},
    {"chunk-put", chunk_put_pass},
    {"chunk-get", chunk_get_pass},
    {"join-request", join_request_pass},
    {"join-reply", join_reply_pass},
    {"member-row", member_row_pass},
    {"members-request", members_request_pass},
    {"members-delta", members_delta_pass},
    {"routes", routes_pass},
    {"farewell", peer_removal_notice_pass},
    {"census-request", census_request_pass},
    {"census", census_pass},
    {"led", led_pass},
    {"life", peer_incarnation_pass},
    {"record", peer_record_pass},
    {"replica-answer", replica_response_pass},
    {"lacks", missing_chunks_pass},
    {"address", peer_address_pass},
    {"met", peer_met_pass},
    {"relay", relay_pass},
    {"chunk-stored", chunk_stored_pass},
    {"node-versions", node_versions_pass},
    {"outdated", peer_outdated_pass},
    {"proof-request", proof_request_pass},
    {"table-proof", table_proof_pass},
    {"circuit", peer_circuit_pass},
    {"backlog-piece", backlog_piece_pass},
    {"backlog-reply", backlog_reply_pass},
    {"usage", peer_usage_pass},
    {"enrol-request", enrol_request_pass},
    {"enrol-response", enrol_response_pass},
    {"stance", stance_pass},
    {"spans", peer_spans_pass},
};
static const struct wire_family raft_families[] = {{"batch", raft_batch_pass}, {"config", raft_config_pass}};
static const struct wire_family client_families[] = {{"client", client_pass}};

#define FAMILY_COUNT(table) COUNT_OF(table)

#endif
