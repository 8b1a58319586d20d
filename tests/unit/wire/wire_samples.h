/* One encoded message of every kind, and the extremes of each. They seed the fuzzers (tests/fuzz/corpus) and pin the
 * wire format: test_wire_golden compares them with the files checked in. */
#ifndef SHOAL_WIRE_SAMPLES_H
#define SHOAL_WIRE_SAMPLES_H

#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "tests/unit/wire/schema_fill.h"
#include "tests/unit/wire/wire_families.h"

/* `family` is the index in the families of `corpus` ("peer", "raft", "client"); the bytes are without frame prefix. */
typedef void sample_sink(void *ctx, const char *corpus, uint8_t family, const char *name, const uint8_t *bytes,
                         size_t size);

struct samples {
    sample_sink *sink;
    void *ctx;
    struct buf buf;
};

static inline void sample_done(struct samples *s, const char *corpus, const char *family, const char *name,
                               size_t skip) {
    const struct wire_family *table = peer_families;
    size_t count = FAMILY_COUNT(peer_families);
    if (strcmp(corpus, "raft") == 0) {
        table = raft_families;
        count = FAMILY_COUNT(raft_families);
    } else if (strcmp(corpus, "client") == 0) {
        table = client_families;
        count = FAMILY_COUNT(client_families);
    }
    size_t i = 0;
    while (i < count && strcmp(table[i].name, family) != 0) {
        i++;
    }
    CHECK(i < count);
    CHECK(s->buf.error == 0);
    CHECK(s->buf.size > skip);
    s->sink(s->ctx, corpus, (uint8_t)i, name, s->buf.bytes + skip, s->buf.size - skip);
    buf_clear(&s->buf);
}

static inline void sample_fill(void *out, size_t size, uint8_t first) {
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)out)[i] = (uint8_t)(first + i);
    }
}

/* A joint configuration in the midst of replacing one voter. */
static inline struct raft_config sample_config(uint64_t index) {
    return (struct raft_config){.index = index,
                                .next_id = 6,
                                .count = 4,
                                .replicas = {{.id = 1, .node = 11, .flags = RAFT_VOTER | RAFT_VOTER_OLD},
                                             {.id = 2, .node = 12, .flags = RAFT_VOTER | RAFT_VOTER_OLD},
                                             {.id = 4, .node = 14, .flags = RAFT_VOTER_OLD},
                                             {.id = 5, .node = 15, .flags = RAFT_VOTER}}};
}

static inline struct raft_config sample_config_max(uint64_t index) {
    struct raft_config c = {.index = index, .next_id = UINT64_MAX, .count = RAFT_REPLICAS_MAX};
    for (uint32_t i = 0; i < c.count; i++) {
        c.replicas[i] = (struct raft_replica){
            .id = UINT64_MAX - c.count + i, .node = UINT32_MAX - c.count + i, .flags = RAFT_VOTER};
    }
    return c;
}

static inline struct group_route sample_route(void) {
    return (struct group_route){
        .group = 1023, .route = {.config = 70000, .term = 9, .leader = 3, .count = 3, .nodes = {3, 300, 70000}}};
}

static inline struct group_route sample_route_max(void) {
    struct group_route r = {
        .group = UINT32_MAX,
        .route = {.config = UINT64_MAX, .term = UINT64_MAX, .leader = UINT32_MAX, .count = ROUTE_NODES_MAX}};
    for (uint32_t i = 0; i < ROUTE_NODES_MAX; i++) {
        r.route.nodes[i] = UINT32_MAX - i;
    }
    return r;
}

static inline struct member sample_member(uint32_t node) {
    struct member m = {.node = node,
                       .state = MEMBER_UP,
                       .capacity = 1ULL << 40,
                       .changed = 5,
                       .addr = "10.0.0.1:7400",
                       .zone = "rack-1"};
    sample_fill(m.id, sizeof(m.id), (uint8_t)node);
    sample_fill(m.dh, sizeof(m.dh), (uint8_t)(0x80 + node));
    return m;
}

/* Longest texts, largest numbers. */
static inline struct member sample_member_max(void) {
    struct member m = {.node = UINT32_MAX, .state = MEMBER_GONE, .capacity = UINT64_MAX, .changed = UINT64_MAX};
    memset(m.id, 0xff, sizeof(m.id));
    memset(m.dh, 0xfe, sizeof(m.dh));
    memset(m.addr, 'h', MEMBER_ADDR_SIZE - 1);
    memcpy(m.addr + MEMBER_ADDR_SIZE - 7, ":65535", 6);
    memset(m.zone, 'z', MEMBER_ZONE_SIZE - 1);
    memset(m.name, 'n', MEMBER_NAME_SIZE - 1);
    m.allowed = INT64_MAX;
    m.away_until_ms = UINT64_MAX;
    m.away_for_ms = MEMBER_AWAY_MAX_MS;
    return m;
}

static inline void sample_pings(struct samples *s) {
    struct peer_ping ping = {3,
                             0x123456789abcdef0,
                             1 << 20,
                             1700000000000,
                             341,
                             340,
                             1,
                             2,
                             1,
                             DISK_WORKS,
                             {1700000000000, 9, 8, 0, 415},
                             {2, 5},
                             2,
                             1000,
                             true,
                             0,
                             DISK_LEVEL_NORMAL,
                             false,
                             0,
                             false,
                             false,
                             0,
                             FORK_NONE,
                             0,
                             0,
                             0,
                             {0},
                             {0}};
    peer_ping_frame(&ping, &s->buf);
    sample_done(s, "peer", "ping", "usual", FRAME_PREFIX);
    ping = (struct peer_ping){UINT64_MAX,
                              UINT64_MAX,
                              UINT64_MAX,
                              PEER_WALL_MAX,
                              UINT32_MAX,
                              UINT32_MAX,
                              UINT32_MAX,
                              UINT64_MAX,
                              UINT64_MAX,
                              DISK_FULL,
                              {UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, SCRUBBED_WHOLE},
                              {0},
                              0,
                              UINT32_MAX,
                              false,
                              0,
                              DISK_LEVEL_NORMAL,
                              false,
                              0,
                              false,
                              false,
                              0,
                              FORK_NONE,
                              0,
                              0,
                              0,
                              {0},
                              {0}};
    peer_ping_frame(&ping, &s->buf);
    sample_done(s, "peer", "ping", "max", FRAME_PREFIX);
    peer_ping_frame(&(const struct peer_ping){.wall_ms = 1700000000000, .agreed_ms = 1700000000123}, &s->buf);
    sample_done(s, "peer", "ping", "observer", FRAME_PREFIX);
    peer_usage_frame(&(const struct peer_usage){.node = 7, .used = 1 << 30, .disk = DISK_FULL}, &s->buf);
    sample_done(s, "peer", "usage", "usual", FRAME_PREFIX);
    peer_spans_frame(&(const struct peer_spans){(const uint8_t *)"\x81\x86\x02\x03\x17\x0a\x14\xf5", 8, {3, 2}},
                     &s->buf);
    sample_done(s, "peer", "spans", "usual", FRAME_PREFIX);
}

static inline void sample_frames(struct samples *s) {
    struct hello hello = {.role = HELLO_JOINING, .lane = LANE_BULK};
    sample_fill(hello.id, sizeof(hello.id), 1);
    hello_encode(&hello, &s->buf);
    sample_done(s, "peer", "hello", "guest", 0);
    hello.role = HELLO_MEMBER;
    hello.claim = (struct incarnation_claim){.life = {8, UINT64_MAX},
                                             .from = {{7, 0x123456789abcdef0}, 1000000},
                                             .flags = INCARNATION_CLEAN | INCARNATION_COPY};
    hello_encode(&hello, &s->buf);
    sample_done(s, "peer", "hello", "member", 0);

    struct peer_incarnation incarnation = {INCARNATION_ACCEPTED, {8, 12345}, {{8, 12345}, 1000000}};
    peer_incarnation_frame(&incarnation, &s->buf);
    sample_done(s, "peer", "life", "noted", FRAME_PREFIX);
    incarnation = (struct peer_incarnation){INCARNATION_DUPLICATE, {8, 12345}, {{UINT64_MAX, UINT64_MAX}, UINT64_MAX}};
    peer_incarnation_frame(&incarnation, &s->buf);
    sample_done(s, "peer", "life", "elsewhere", FRAME_PREFIX);
    peer_record_frame(&(const struct peer_record){300}, &s->buf);
    sample_done(s, "peer", "record", "usual", FRAME_PREFIX);
    struct peer_address address = {.node = 3, .life = 8, .count = 2, .addr = "10.0.0.1:7400"};
    sample_fill(address.signature, sizeof(address.signature), 7);
    peer_address_frame(&address, &s->buf);
    sample_done(s, "peer", "address", "usual", FRAME_PREFIX);
    peer_met_frame(&(const struct peer_met){"10.0.0.1:7400"}, &s->buf);
    sample_done(s, "peer", "met", "usual", FRAME_PREFIX);

    struct peer_request request = {UINT64_MAX, OP_CHUNK_GET, (const uint8_t *)"body", 4};
    peer_request_frame(&request, &s->buf);
    sample_done(s, "peer", "request", "usual", FRAME_PREFIX);
    request = (struct peer_request){0, OP_JOIN, NULL, 0};
    peer_request_frame(&request, &s->buf);
    sample_done(s, "peer", "request", "empty", FRAME_PREFIX);

    struct peer_reply reply = {24, 0, (const uint8_t *)"answer", 6};
    peer_reply_frame(&reply, &s->buf);
    sample_done(s, "peer", "reply", "usual", FRAME_PREFIX);
    reply = (struct peer_reply){256, ERR_MOVED, (const uint8_t *)"route", 5};
    peer_reply_frame(&reply, &s->buf);
    sample_done(s, "peer", "reply", "moved", FRAME_PREFIX);
    reply = (struct peer_reply){65536, ERR_STALE, NULL, 0};
    peer_reply_frame(&reply, &s->buf);
    sample_done(s, "peer", "reply", "error", FRAME_PREFIX);
}

static inline void sample_group_bodies(struct samples *s) {
    struct relay_request relay = {3, OP_QUERY, 5000, (const uint8_t *)"question", 8};
    relay_encode(&relay, &s->buf);
    sample_done(s, "peer", "relay", "usual", 0);
    struct group_request request = {.group = 1024, .again = true, .bytes = (const uint8_t *)"command", .size = 7};
    group_request_encode(&request, &s->buf);
    sample_done(s, "peer", "group-request", "usual", 0);

    struct group_route route = sample_route();
    group_route_encode(&route, &s->buf);
    sample_done(s, "peer", "group-route", "usual", 0);
    route = sample_route_max();
    group_route_encode(&route, &s->buf);
    sample_done(s, "peer", "group-route", "max", 0);
    route = (struct group_route){0};
    group_route_encode(&route, &s->buf);
    sample_done(s, "peer", "group-route", "unknown", 0);

    struct propose_reply reply = {sample_config(40), (const uint8_t *)"result", 6};
    propose_reply_encode(&reply, &s->buf);
    sample_done(s, "peer", "propose-reply", "joint", 0);
    reply = (struct propose_reply){sample_config_max(UINT64_MAX), NULL, 0};
    propose_reply_encode(&reply, &s->buf);
    sample_done(s, "peer", "propose-reply", "max", 0);

    struct replica_request replica = {1024, 7, 900};
    replica_request_encode(&replica, &s->buf);
    sample_done(s, "peer", "replica-request", "usual", 0);

    struct replica_response response = {7, 12, sample_config(40)};
    replica_response_encode(&response, &s->buf);
    sample_done(s, "peer", "replica-answer", "joint", 0);

    struct snapshot_piece piece = {.group = 5, .from = 1, .to = 5, .term = 8, .index = 900, .index_term = 7};
    piece.stamp_ms = 1700000000000;
    piece.wall_ms = 1600000000000;
    piece.config = sample_config(800);
    piece.number = 2;
    piece.last = true;
    piece.bytes = (const uint8_t *)"rows";
    piece.size = 4;
    snapshot_piece_encode(&piece, &s->buf);
    sample_done(s, "peer", "snapshot-piece", "last", 0);

    backlog_piece_encode(&(const struct backlog_piece){5, 1, 5, 8, 700, (const uint8_t *)"frames", 6}, &s->buf);
    sample_done(s, "peer", "backlog-piece", "some", 0);
    backlog_reply_encode(&(const struct backlog_reply){900}, &s->buf);
    sample_done(s, "peer", "backlog-reply", "some", 0);

    struct chunk_put_request put = {.group = 77, .bytes = (const uint8_t *)"stored bytes", .size = 12};
    sample_fill(put.version, sizeof(put.version), 0x40);
    sample_fill(put.digest.bytes, sizeof(put.digest.bytes), 0x60);
    chunk_put_encode(&put, &s->buf);
    sample_done(s, "peer", "chunk-put", "usual", 0);
    put.size = 0;
    chunk_put_encode(&put, &s->buf);
    sample_done(s, "peer", "chunk-put", "claim", 0);
    chunk_stored_encode(&(const struct chunk_stored){.before = true}, &s->buf);
    sample_done(s, "peer", "chunk-stored", "usual", 0);
    chunk_get_encode(&(struct chunk_get_request){.digest = put.digest, .doubt = true}, &s->buf);
    sample_done(s, "peer", "chunk-get", "usual", 0);
    chunk_get_encode(&(struct chunk_get_request){.digest = put.digest, .start = 16, .end = 4112, .stored_size = 70000},
                     &s->buf);
    sample_done(s, "peer", "chunk-get", "range", 0);
}

static inline void sample_members(struct samples *s) {
    struct join_request join = {.row = sample_member(0)};
    sample_fill(join.ticket, sizeof(join.ticket), 1);
    sample_fill(join.proof, sizeof(join.proof), 2);
    join_request_encode(&join, &s->buf);
    sample_done(s, "peer", "join-request", "usual", 0);
    struct member row = sample_member(2);
    member_row_encode(&row, &s->buf);
    sample_done(s, "peer", "member-row", "usual", 0);
    row = sample_member_max();
    member_row_encode(&row, &s->buf);
    sample_done(s, "peer", "member-row", "max", 0);
    row = sample_member(2);
    row.fit = (struct member_fit){.space = 1 << 30,
                                  .is_limited = true,
                                  .arcs_max = 9,
                                  .host_strength = 2,
                                  .zone_strength = 1,
                                  .swarm_bytes = 1 << 20};
    member_row_encode(&row, &s->buf);
    sample_done(s, "peer", "member-row", "fit", 0);
    members_request_encode(&(const struct members_request){UINT64_MAX}, &s->buf);
    sample_done(s, "peer", "members-request", "max", 0);
    row = sample_member(2);
    row.state = MEMBER_GONE;
    peer_removal_notice_frame(&(const struct peer_removal_notice){6, row}, &s->buf);
    sample_done(s, "peer", "farewell", "usual", FRAME_PREFIX);
    row = sample_member_max();
    peer_removal_notice_frame(&(const struct peer_removal_notice){UINT64_MAX, row}, &s->buf);
    sample_done(s, "peer", "farewell", "max", FRAME_PREFIX);

    struct members *table = NULL;
    CHECK(members_new(&table) == 0);
    for (uint32_t node = 1; node <= 3; node++) {
        row = sample_member(node);
        CHECK(members_apply(table, &row, 5) == 0);
    }
    members_delta_encode(table, 10, 3, 0, &s->buf);
    sample_done(s, "peer", "members-delta", "three", 0);
    struct buf delta;
    buf_init(&delta, PEER_BODY_MAX);
    members_delta_encode(table, 10, 3, 0, &delta);
    struct join_reply reply = {4, 10, 3, 5, delta.bytes, delta.size, 0};
    join_reply_encode(&reply, &s->buf);
    sample_done(s, "peer", "join-reply", "usual", 0);
    buf_release(&delta);
    members_delta_encode(table, 20, 7, 5, &s->buf);
    sample_done(s, "peer", "members-delta", "nothing-newer", 0);
    members_free(table);

    struct raft_batch batch;
    struct group_route routes[] = {sample_route(), sample_route_max()};
    peer_routes_begin(&batch, &s->buf);
    CHECK(peer_routes_add(&batch, &routes[0]));
    CHECK(peer_routes_add(&batch, &routes[1]));
    peer_routes_end(&batch);
    sample_done(s, "peer", "routes", "two", FRAME_PREFIX);
    peer_routes_begin(&batch, &s->buf);
    for (int i = 0; i < 30; i++) {
        routes[0].group++;
        CHECK(peer_routes_add(&batch, &routes[0]));
    }
    peer_routes_end(&batch);
    sample_done(s, "peer", "routes", "thirty", FRAME_PREFIX);

    struct led_batch led;
    peer_led_begin(&led, &s->buf, 0);
    peer_led_end(&led, 1024);
    sample_done(s, "peer", "led", "nothing", FRAME_PREFIX);
    peer_led_begin(&led, &s->buf, 5);
    CHECK(peer_led_add(&led, 5, 1));
    CHECK(peer_led_add(&led, 300, UINT64_MAX));
    CHECK(peer_led_add(&led, 301, 24));
    peer_led_end(&led, 1024);
    sample_done(s, "peer", "led", "three", FRAME_PREFIX);
}

static inline void sample_missing_chunks(struct samples *s) {
    struct led_batch missing;
    peer_missing_chunks_begin(&missing, &s->buf, 0);
    CHECK(peer_led_add(&missing, 17, 1));
    CHECK(peer_led_add(&missing, 18, 1));
    peer_led_end(&missing, 1024);
    sample_done(s, "peer", "lacks", "two", FRAME_PREFIX);
}

static inline void sample_fork(struct samples *s) {
    stance_encode(&(const struct stance){.has_given_up = true}, &s->buf);
    sample_done(s, "peer", "stance", "usual", 0);
    peer_ping_frame(&(const struct peer_ping){.fork = FORK_YIELDED}, &s->buf);
    sample_done(s, "peer", "ping", "yielded", FRAME_PREFIX);
    peer_ping_frame(&(const struct peer_ping){.sync_ms = 3000}, &s->buf);
    sample_done(s, "peer", "ping", "slow", FRAME_PREFIX);
    peer_ping_frame(&(const struct peer_ping){.sync_ms = 9000, .recovered_ms = 30}, &s->buf);
    sample_done(s, "peer", "ping", "recovered", FRAME_PREFIX);
    peer_ping_frame(&(const struct peer_ping){.coded = {8, {[2] = 1 << 20}}}, &s->buf);
    sample_done(s, "peer", "ping", "coded", FRAME_PREFIX);
    peer_usage_frame(&(const struct peer_usage){.node = 7, .coded = {8, {[4] = 1 << 20}}}, &s->buf);
    sample_done(s, "peer", "usage", "coded", FRAME_PREFIX);
}

static inline void sample_versions(struct samples *s) {
    const struct node_versions versions = {6, 9, 8, 7, 300, true, "0.2.0"};
    const struct hello hello = {.claim.life = {1, 2}, .protocol_newest = 8, .protocol_active = 7};
    const struct join_request request = {.row = {.id = {1}, .addr = "a:1", .capacity = 1}, .protocol_newest = 7};
    const struct join_reply reply = {.node = 2, .replicas = 3, .protocol_active = 7};
    node_versions_encode(&versions, &s->buf);
    sample_done(s, "peer", "node-versions", "usual", 0);
    peer_outdated_frame(&(const struct peer_outdated){7}, &s->buf);
    sample_done(s, "peer", "outdated", "usual", FRAME_PREFIX);
    hello_encode(&hello, &s->buf);
    sample_done(s, "peer", "hello", "versioned", 0);
    hello_encode(&(const struct hello){.role = HELLO_CIRCUIT, .protocol_newest = 8, .protocol_active = 8, .callee = 3},
                 &s->buf);
    sample_done(s, "peer", "hello", "circuit", 0);
    peer_circuit_frame(&(const struct peer_circuit){.id = 300, .lane = LANE_BULK}, &s->buf);
    sample_done(s, "peer", "circuit", "usual", FRAME_PREFIX);
    join_request_encode(&request, &s->buf);
    sample_done(s, "peer", "join-request", "versioned", 0);
    join_reply_encode(&reply, &s->buf);
    sample_done(s, "peer", "join-reply", "versioned", 0);
}

static inline void sample_proof(struct samples *s) {
    const uint8_t signature[PROOF_SIGNATURE_SIZE] = {0, 0, 0, 4, 0, 0, 0, 1, 0xee};
    const struct table_proof proof = {
        .epoch = 7, .through = 4, .signatures = signature, .signatures_size = sizeof(signature)};
    proof_request_encode(&(const struct proof_request){.epoch = 7, .after = 3}, &s->buf);
    sample_done(s, "peer", "proof-request", "usual", 0);
    table_proof_encode(&proof, &s->buf);
    sample_done(s, "peer", "table-proof", "usual", 0);
}

static inline void sample_enrolment(struct samples *s) {
    const struct enrol_request request = {ENROL_PROPOSE, {1}, "shoal-0:7440", "shoal-1:7440", {2}};
    schema_encode(&enrol_request_schema, &request, &s->buf);
    sample_done(s, "peer", "enrol-request", "usual", 0);
    schema_encode(&enrol_response_schema, &(const struct enrol_response){ENROL_WAIT, {3}, "no quorum"}, &s->buf);
    sample_done(s, "peer", "enrol-response", "usual", 0);
}

static inline void sample_census(struct samples *s) {
    struct census census = {.epoch = 7, .heard = true, .named = 300, .stuck = 2, .stranded = 3, .listed = 2};
    census.groups[0] = 1;
    census.groups[1] = 1024;
    census.led = (const uint8_t *)"\x01\x80";
    census.led_size = 2;
    census_encode(&census, &s->buf);
    sample_done(s, "peer", "census", "usual", 0);
    census.unreadable = 4;
    census_encode(&census, &s->buf);
    sample_done(s, "peer", "census", "unreadable", 0);
    census_encode(&(struct census){0}, &s->buf);
    sample_done(s, "peer", "census", "nothing", 0);
    census_request_encode(&(const struct census_request){.node = UINT32_MAX}, &s->buf);
    sample_done(s, "peer", "census-request", "max", 0);
}

/* One message of every kind, and an append of a no-op, a command and a configuration. */
static inline void sample_raft(struct samples *s) {
    struct raft_batch batch;
    peer_raft_begin(&batch, &s->buf);
    for (int kind = 0; kind < RAFT_MESSAGE_KINDS; kind++) {
        struct raft_message m = {.kind = (enum raft_message_kind)kind, .from = 1, .to = 2, .term = 7, .index = 1000};
        m.log_term = 6;
        m.commit = 990;
        m.context = 55;
        m.reject = kind % 2 == 1;
        m.missing = kind == RAFT_HEARTBEAT_REPLY ? RAFT_CORRUPT : RAFT_INTACT;
        CHECK(peer_raft_add(&batch, (uint32_t)kind * 100, &m));
    }
    peer_raft_end(&batch);
    sample_done(s, "raft", "batch", "every-kind", FRAME_PREFIX);

    struct buf config_bytes;
    struct raft_config config = sample_config(0);
    buf_init(&config_bytes, 1024);
    raft_config_encode(&config, &config_bytes);
    struct raft_entry *entries[] = {raft_entry_new(31, 6, RAFT_ENTRY_NOOP, NULL, 0),
                                    raft_entry_new(32, 6, RAFT_ENTRY_COMMAND, "command", 7),
                                    raft_entry_new(33, 7, RAFT_ENTRY_CONFIG, config_bytes.bytes, config_bytes.size)};
    struct raft_message append = {.kind = RAFT_APPEND, .from = 1, .to = 2, .term = 7, .index = 30, .log_term = 5};
    append.entries = entries;
    append.entry_count = 3;
    peer_raft_begin(&batch, &s->buf);
    CHECK(peer_raft_add(&batch, 12, &append));
    peer_raft_end(&batch);
    sample_done(s, "raft", "batch", "append", FRAME_PREFIX);
    for (size_t i = 0; i < 3; i++) {
        raft_entry_unref(entries[i]);
    }

    struct raft_message max = {.kind = RAFT_APPEND_REPLY, .reject = true, .from = UINT64_MAX, .to = UINT64_MAX};
    max.term = max.index = max.log_term = max.commit = max.context = UINT64_MAX;
    peer_raft_begin(&batch, &s->buf);
    for (int i = 0; i < 30; i++) {
        CHECK(peer_raft_add(&batch, UINT32_MAX, &max));
    }
    peer_raft_end(&batch);
    sample_done(s, "raft", "batch", "max", FRAME_PREFIX);

    raft_config_encode(&config, &s->buf);
    sample_done(s, "raft", "config", "joint", 0);
    config = sample_config_max(0);
    raft_config_encode(&config, &s->buf);
    sample_done(s, "raft", "config", "max", 0);
    buf_release(&config_bytes);
}

static inline void clear_later_fields(const struct schema *schema, void *value) {
    for (unsigned i = (unsigned)schema->count - schema->later; i < schema->count; i++) {
        memset((uint8_t *)value + schema->fields[i].at, 0, schema->fields[i].size);
        memset((uint8_t *)value + schema->fields[i].count_at, 0, schema->fields[i].count_size);
    }
}

/* Release 0.4.0 has frozen the samples of these messages. */
static inline void clear_fields_of_kinds(struct client_message *m) {
    if (m->kind == CLIENT_OPEN) {
        m->u.open.protocol = 0;
        m->u.open.as_stored = false;
        m->u.open.trusts_checksums = false;
        m->u.open.stale = false;
    } else if (m->kind == CLIENT_BUCKET_CHANGE) {
        m->u.bucket.change.kind.sse = BUCKET_SSE_OFF;
        m->u.bucket.change.sets_sse = false;
    } else if (m->kind == CLIENT_FS_REPLY && m->u.fs_response.refusal > FS_FOLD) {
        m->u.fs_response.refusal = FS_FOLD;
    }
}

/* Release 0.9.0 has frozen the samples of these messages; see sample_history. */
static inline void clear_history_of_row(enum client_kind kind, void *row) {
    if (kind == CLIENT_TIMES_LIST) {
        ((struct client_entry *)row)->is_history = false;
    } else if (kind == CLIENT_BUCKETS_REPLY) {
        struct client_bucket *bucket = row;
        bucket->drops_undo = bucket->has_history = false;
        bucket->history_ms = 0;
    }
}

static inline void sample_history(struct samples *s) {
    const struct peer_history history = {HISTORY_MS, {1 << 20, 1 << 10, 1 << 9, 1 << 30, 1 << 29}, true, true};
    const struct client_entry entry = {.name = {"a", 1}, .ended_ms = 5, .is_history = true};
    const struct client_bucket bucket = {.name = {"b", 1}, .drops_undo = true, .has_history = true, .history_ms = 7};
    peer_ping_frame(&(const struct peer_ping){.history = history}, &s->buf);
    sample_done(s, "peer", "ping", "history", FRAME_PREFIX);
    peer_usage_frame(&(const struct peer_usage){.node = 7, .history = history}, &s->buf);
    sample_done(s, "peer", "usage", "history", FRAME_PREFIX);
    client_encode(&(const struct client_message){.kind = CLIENT_OPEN, .u.open = {.id = 1, .keeps_history = true}},
                  &s->buf);
    sample_done(s, "client", "client", "OPEN.history", FRAME_PREFIX);
    client_encode_rows(&(const struct client_message){.kind = CLIENT_TIMES_LIST}, &entry, 1, &s->buf);
    sample_done(s, "client", "client", "TIMES_LIST.history", FRAME_PREFIX);
    client_encode_rows(&(const struct client_message){.kind = CLIENT_BUCKETS_REPLY}, &bucket, 1, &s->buf);
    sample_done(s, "client", "client", "BUCKETS_REPLY.history", FRAME_PREFIX);
}

/* Without `later`, the sample is one that the message's first release could send. */
static inline void sample_client(struct samples *s, enum client_kind kind, bool most, bool later) {
    const struct schema *schema = client_schema(kind);
    struct client_message m = {.kind = kind};
    char name[64];
    (void)snprintf(name, sizeof(name), "%s%s", client_kind_name(kind), later ? ".later" : most ? ".most" : "");
    schema_fill(schema, &m, most);
    clear_fields_of_kinds(&m);
    if (kind == CLIENT_MEMBER && !later) {
        m.u.member.settings.which &= (uint8_t)~SETTING_ROLE;
    }
    if (!later) {
        clear_later_fields(schema, &m);
    }
    if (kind == CLIENT_STATUS_REPLY) { /* set by name, so that their order on the wire is pinned */
        m.u.status_reply.damage[CORRUPTION_STATE] = (struct corruption_tally){11, 1};
        m.u.status_reply.damage[CORRUPTION_CHUNK] = (struct corruption_tally){12, 2};
        m.u.status_reply.damage[CORRUPTION_JOURNAL] = (struct corruption_tally){13, 3};
        m.u.status_reply.damage[CORRUPTION_REPLICA] = (struct corruption_tally){14, 4};
        m.u.status_reply.damage[CORRUPTION_LOCAL] = (struct corruption_tally){15, 5};
    } else if (kind == CLIENT_RESULT) {
        m.u.result.status = most ? ERR_DAMAGED : ERR_NOT_FOUND;
    } else if (kind == CLIENT_MEMBER && most) {
        m.u.member.action = CLIENT_SET;                 /* the last one of its first release */
    } else if (kind == CLIENT_BUCKET_CHANGE && !most) { /* the pinned values */
        m.u.bucket.change.action = BUCKET_CREATE;
        m.u.bucket.change.if_created_ms = 5;
    } else if (kind == CLIENT_PUT) { /* release 0.3.0 has frozen these two samples; see sample_newest_fields */
        m.u.put.offered = false;
        m.u.put.protects_sse = false;
    } else if (kind == CLIENT_OPEN) {
        m.u.open.plain_only = false;
        m.u.open.keeps_history = false;
        m.u.open.skips_corrupt = false;
    } else if (kind == CLIENT_SPACE_CHANGES) { /* release 0.6.0 has frozen its later sample */
        m.u.space.stale = false;
    } else if (kind == CLIENT_FS_REPLY) { /* release 0.4.0 had no wide locks */
        m.u.fs_response.lock.mode = most ? FS_EXCLUSIVE : FS_UNLOCKED;
    } else if (client_response_kind(kind) == CLIENT_FS_REPLY) {
        m.u.fs.request.lock.mode = most ? FS_EXCLUSIVE : FS_UNLOCKED;
    }
    if (schema->rows) {
        uint8_t *rows = calloc(2, schema->rows->size);
        CHECK(rows);
        schema_fill(schema->rows, rows, false);
        schema_fill(schema->rows, rows + schema->rows->size, true);
        clear_history_of_row(kind, rows);
        clear_history_of_row(kind, rows + schema->rows->size);
        for (size_t i = 0; i < 2 && !later; i++) {
            clear_later_fields(schema->rows, rows + i * schema->rows->size);
        }
        client_encode_rows(&m, rows, most ? 2 : 0, &s->buf);
        free(rows);
    } else {
        client_encode(&m, &s->buf);
    }
    sample_done(s, "client", "client", name, FRAME_PREFIX);
}

static inline void sample_newest_fields(struct samples *s, enum client_kind kind, bool with_kinds) {
    struct client_message m = {.kind = kind};
    char name[64];
    (void)snprintf(name, sizeof(name), "%s.%s", client_kind_name(kind), with_kinds ? "kinds" : "newest");
    schema_fill(client_schema(kind), &m, true);
    if (!with_kinds) {
        clear_fields_of_kinds(&m);
    }
    if (kind == CLIENT_PUT) {
        m.u.put.protects_sse = false; /* release 0.4.0 has frozen this sample */
    } else if (kind == CLIENT_OPEN) {
        m.u.open.skips_corrupt = false; /* likewise 0.6.0 */
        m.u.open.keeps_history = false;
    }
    client_encode(&m, &s->buf);
    sample_done(s, "client", "client", name, FRAME_PREFIX);
}

static inline void samples_each(sample_sink *sink, void *ctx) {
    struct samples s = {.sink = sink, .ctx = ctx};
    buf_init(&s.buf, FAMILY_BUF_MAX);
    sample_frames(&s);
    sample_pings(&s);
    sample_group_bodies(&s);
    sample_members(&s);
    sample_census(&s);
    sample_proof(&s);
    sample_enrolment(&s);
    sample_versions(&s);
    sample_fork(&s);
    sample_missing_chunks(&s);
    sample_raft(&s);
    sample_history(&s);
    for (int kind = 0; kind < CLIENT_KINDS; kind++) {
        const struct schema *schema = client_schema((enum client_kind)kind);
        if (strstr(client_kind_name((enum client_kind)kind), "RETIRED")) {
            continue;
        }
        sample_client(&s, (enum client_kind)kind, false, false);
        sample_client(&s, (enum client_kind)kind, true, false);
        if (schema->later > 0 || (schema->rows && schema->rows->later > 0)) {
            sample_client(&s, (enum client_kind)kind, true, true);
        }
    }
    sample_newest_fields(&s, CLIENT_PUT, false);
    sample_newest_fields(&s, CLIENT_OPEN, false);
    sample_newest_fields(&s, CLIENT_SPACE_CHANGES, false);
    sample_newest_fields(&s, CLIENT_OPEN, true);
    sample_newest_fields(&s, CLIENT_BUCKET_CHANGE, true);
    buf_release(&s.buf);
}

#endif
