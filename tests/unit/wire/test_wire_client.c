/* Client messages survive a round trip, and those that no correct program sends are refused. */
#include "node/base/codec.h"
#include "tests/unit/wire/wire_samples.h"
#include "tests/unit/wire/wire_sweep.h"

static struct buf scratch(void) {
    struct buf b;
    buf_init(&b, FAMILY_BUF_MAX);
    return b;
}

static void assert_text(struct client_text text, const char *expected) {
    assert_int_equal(text.size, strlen(expected));
    assert_memory_equal(text.bytes, expected, text.size);
}

/* Encodes and decodes. The result's texts point into *b, which the caller releases. */
static struct client_message again(const struct client_message *m, struct buf *b) {
    struct client_message out;
    *b = scratch();
    client_encode(m, b);
    assert_int_equal(b->error, 0);
    assert_int_equal(get_u32(b->bytes), b->size - 4);
    assert_int_equal(client_decode(b->bytes + 4, b->size - 4, &out, NULL), 0);
    assert_int_equal(out.kind, m->kind);
    return out;
}

TEST(test_put_and_rm) {
    struct buf b;
    for (int condition = CLIENT_ANY; condition <= CLIENT_MATCH; condition++) {
        struct client_message m = {.kind = CLIENT_PUT};
        m.u.put.name = client_text_of("photos/caf\xc3\xa9.jpg");
        m.u.put.condition = (uint8_t)condition;
        sample_fill(m.u.put.match, sizeof(m.u.put.match), 9);
        m.u.put.size = CLIENT_SIZE_UNKNOWN;
        struct client_message out = again(&m, &b);
        assert_text(out.u.put.name, "photos/caf\xc3\xa9.jpg");
        assert_int_equal(out.u.put.condition, condition);
        assert_memory_equal(out.u.put.match, m.u.put.match, 16);
        assert_int_equal(out.u.put.size, CLIENT_SIZE_UNKNOWN);
        buf_release(&b);
        m.kind = CLIENT_RM;
        if (condition != CLIENT_ABSENT) {
            out = again(&m, &b);
            assert_text(out.u.put.name, "photos/caf\xc3\xa9.jpg");
            assert_int_equal(out.u.put.condition, condition);
            assert_memory_equal(out.u.put.match, m.u.put.match, 16);
            buf_release(&b);
        }
    }
}

TEST(test_rm_with_an_absence_condition_is_refused) {
    struct buf b = scratch();
    struct client_message out;
    static const uint8_t zeros[16];
    cbor_put_array(&b, 4);
    cbor_put_uint(&b, CLIENT_RM);
    cbor_put_text(&b, "a", 1);
    cbor_put_uint(&b, CLIENT_ABSENT);
    cbor_put_bytes(&b, zeros, sizeof(zeros));
    assert_int_equal(client_decode(b.bytes, b.size, &out, NULL), ERR_PROTOCOL);
    buf_release(&b);
}

TEST(test_data_up_to_its_limit) {
    static const size_t sizes[] = {0, 1, 65536, CLIENT_DATA_MAX};
    uint8_t *bytes = malloc(CLIENT_DATA_MAX + 1);
    assert_non_null(bytes);
    sample_fill(bytes, CLIENT_DATA_MAX + 1, 5);
    for (size_t i = 0; i < 4; i++) {
        struct buf b;
        struct client_message m = {.kind = CLIENT_DATA, .u.data = {bytes, sizes[i]}};
        struct client_message out = again(&m, &b);
        assert_int_equal(out.u.data.size, sizes[i]);
        assert_memory_equal(out.u.data.bytes, bytes, sizes[i]);
        buf_release(&b);
    }
    struct buf over = scratch();
    struct client_message out;
    cbor_put_array(&over, 2);
    cbor_put_uint(&over, CLIENT_DATA);
    cbor_put_bytes(&over, bytes, CLIENT_DATA_MAX + 1);
    assert_int_equal(client_decode(over.bytes, over.size, &out, NULL), ERR_PROTOCOL);
    buf_release(&over);
    free(bytes);
}

TEST(test_get_head_stat) {
    struct buf b;
    struct client_message m = {.kind = CLIENT_GET, .u.get = {client_text_of("a"), 4096, CLIENT_SIZE_UNKNOWN}};
    struct client_message out = again(&m, &b);
    assert_text(out.u.get.name, "a");
    assert_int_equal(out.u.get.offset, 4096);
    assert_int_equal(out.u.get.length, CLIENT_SIZE_UNKNOWN);
    buf_release(&b);
    m = (struct client_message){.kind = CLIENT_HEAD, .u.head = {UINT64_MAX, 5, {1, 2, 3}, {4, 5}}};
    out = again(&m, &b);
    assert_int_equal(out.u.head.size, UINT64_MAX);
    assert_int_equal(out.u.head.modified_ms, 5);
    assert_memory_equal(out.u.head.version, m.u.head.version, 16);
    assert_memory_equal(out.u.head.digest, m.u.head.digest, 32);
    buf_release(&b);
    m = (struct client_message){.kind = CLIENT_STAT, .u.get = {client_text_of("b/c")}};
    out = again(&m, &b);
    assert_text(out.u.get.name, "b/c");
    buf_release(&b);
}

TEST(test_stat_reply) {
    struct buf b;
    struct client_message m = {.kind = CLIENT_STAT_REPLY};
    m.u.stat_reply.name = client_text_of("b/c");
    m.u.stat_reply.size = UINT64_MAX;
    m.u.stat_reply.modified_ms = 6;
    sample_fill(m.u.stat_reply.version, 16, 7);
    sample_fill(m.u.stat_reply.digest, 32, 8);
    m.u.stat_reply.chunks = 8;
    m.u.stat_reply.is_inline = true;
    m.u.stat_reply.arc = 9;
    m.u.stat_reply.leader = 10;
    m.u.stat_reply.replica_count = ROUTE_NODES_MAX;
    for (uint32_t i = 0; i < ROUTE_NODES_MAX; i++) {
        m.u.stat_reply.replicas[i] = UINT32_MAX - i;
    }
    m.u.stat_reply.chunk_replicas_min = 255;
    struct client_message out = again(&m, &b);
    assert_text(out.u.stat_reply.name, "b/c");
    assert_int_equal(out.u.stat_reply.size, UINT64_MAX);
    assert_int_equal(out.u.stat_reply.modified_ms, 6);
    assert_memory_equal(out.u.stat_reply.version, m.u.stat_reply.version, 16);
    assert_memory_equal(out.u.stat_reply.digest, m.u.stat_reply.digest, 32);
    assert_int_equal(out.u.stat_reply.chunks, 8);
    assert_true(out.u.stat_reply.is_inline);
    assert_int_equal(out.u.stat_reply.arc, 9);
    assert_int_equal(out.u.stat_reply.leader, 10);
    assert_int_equal(out.u.stat_reply.replica_count, ROUTE_NODES_MAX);
    assert_memory_equal(out.u.stat_reply.replicas, m.u.stat_reply.replicas, sizeof(m.u.stat_reply.replicas));
    assert_int_equal(out.u.stat_reply.chunk_replicas_min, 255);
    buf_release(&b);
}

TEST(test_ls_invite_text) {
    struct buf b;
    struct client_message m = {.kind = CLIENT_LS,
                               .u.ls = {client_text_of("p"), client_text_of("p/q"), CLIENT_LIST_MAX}};
    struct client_message out = again(&m, &b);
    assert_text(out.u.ls.prefix, "p");
    assert_text(out.u.ls.after, "p/q");
    assert_int_equal(out.u.ls.limit, CLIENT_LIST_MAX);
    buf_release(&b);
    m = (struct client_message){.kind = CLIENT_INVITE, .u.invite = {UINT64_MAX, UINT32_MAX}};
    out = again(&m, &b);
    assert_int_equal(out.u.invite.expires_ms, UINT64_MAX);
    assert_int_equal(out.u.invite.uses, UINT32_MAX);
    buf_release(&b);
    m = (struct client_message){.kind = CLIENT_TEXT, .u.text = client_text_of("shoal2abc")};
    out = again(&m, &b);
    assert_text(out.u.text, "shoal2abc");
    buf_release(&b);
}

TEST(test_result_carries_every_status) {
    for (int status = 0; err_known(status); status--) {
        struct buf b;
        struct client_message m = {.kind = CLIENT_RESULT, .u.result = {status, client_text_of("why"), {1}, 2, 3, 4}};
        struct client_message out = again(&m, &b);
        assert_int_equal(out.u.result.status, status);
        assert_text(out.u.result.message, "why");
        assert_memory_equal(out.u.result.version, m.u.result.version, 16);
        assert_int_equal(out.u.result.size, 2);
        assert_int_equal(out.u.result.modified_ms, 3);
        assert_int_equal(out.u.result.before, 4);
        buf_release(&b);
    }
}

TEST(test_list) {
    struct buf b = scratch();
    struct client_message m;
    struct rows_reader rows;
    struct client_entry *in = calloc(CLIENT_LIST_MAX, sizeof(*in));
    struct client_entry out;
    char name[CLIENT_NAME_MAX];
    assert_non_null(in);
    memset(name, 'n', sizeof(name));
    for (uint32_t i = 0; i < CLIENT_LIST_MAX; i++) {
        in[i] = (struct client_entry){.name = {name, CLIENT_NAME_MAX - i},
                                      .size = UINT64_MAX - i,
                                      .modified_ms = i,
                                      .version = {(uint8_t)i},
                                      .digest = {(uint8_t)i, 1},
                                      .attributes = {.mode = i, .changed_ns = UINT64_MAX - i}};
    }
    client_encode_rows(&(const struct client_message){.kind = CLIENT_LIST, .u.list.more = true}, in, CLIENT_LIST_MAX,
                       &b);
    assert_int_equal(b.error, 0);
    assert_int_equal(client_decode(b.bytes + 4, b.size - 4, &m, &rows), 0);
    assert_int_equal(m.kind, CLIENT_LIST);
    assert_true(m.u.list.more);
    assert_int_equal(rows.left, CLIENT_LIST_MAX);
    for (uint32_t i = 0; i < CLIENT_LIST_MAX; i++) {
        assert_int_equal(rows_next(&rows, &out), 0);
        assert_int_equal(out.name.size, CLIENT_NAME_MAX - i);
        assert_memory_equal(out.name.bytes, name, out.name.size);
        assert_int_equal(out.size, UINT64_MAX - i);
        assert_int_equal(out.modified_ms, i);
        assert_memory_equal(out.version, in[i].version, 16);
        assert_memory_equal(out.digest, in[i].digest, 32);
        assert_int_equal(out.attributes.mode, i);
        assert_int_equal(out.attributes.changed_ns, UINT64_MAX - i);
    }
    assert_int_equal(rows_next(&rows, &out), ERR_NOT_FOUND);
    free(in);
    buf_release(&b);
}

static void check_corruption(const struct corruption_tally *a, const struct corruption_tally *b) {
    assert_int_equal(a->found, b->found);
    assert_int_equal(a->mended, b->mended);
}

static void check_scrub(const struct scrubbed *a, const struct scrubbed *b) {
    assert_int_equal(a->ended_ms, b->ended_ms);
    assert_int_equal(a->rows, b->rows);
    assert_int_equal(a->chunks, b->chunks);
    assert_int_equal(a->found, b->found);
    assert_int_equal(a->permille, b->permille);
}

static void check_health(const struct client_member *a, const struct client_member *b) {
    check_corruption(&a->damage, &b->damage);
    check_scrub(&a->scrub, &b->scrub);
}

/* One with the least of everything, and one with the most. */
static const struct client_member status_members[2] = {
    {.node = 1,
     .id = {1},
     .addr = "127.0.0.1:7400",
     .state = MEMBER_UP,
     .alive = true,
     .capacity = 2,
     .used = 3,
     .leaders = 4,
     .replicas = 5,
     .clock_ms = -7,
     .clock_off = true,
     .damage = {6, 7},
     .scrub = {1, 2, 3, 4, 5},
     .out_ms = CLIENT_NEVER},
    {.node = UINT32_MAX,
     .id = {2},
     .addr = "[::1]:7400",
     .zone = "z",
     .state = MEMBER_GONE,
     .disk = DISK_FULL,
     .capacity = UINT64_MAX,
     .used = UINT64_MAX,
     .leaders = UINT32_MAX,
     .clock_ms = INT64_MAX,
     .damage = {UINT64_MAX, 0},
     .scrub = {UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, SCRUBBED_WHOLE},
     .silent_ms = 42000,
     .out_ms = 558000},
};

TEST(test_status_reply) {
    struct buf b = scratch();
    struct client_message m = {.kind = CLIENT_STATUS_REPLY};
    struct client_message out;
    struct rows_reader rows;
    struct client_member row;
    sample_fill(m.u.status_reply.swarm, 32, 1);
    m.u.status_reply.self = 2;
    m.u.status_reply.epoch = UINT64_MAX;
    m.u.status_reply.replicas = 3;
    m.u.status_reply.arcs_total = 4;
    m.u.status_reply.arcs_healthy = 5;
    m.u.status_reply.arcs_under = 6;
    m.u.status_reply.arcs_leaderless = 7;
    for (unsigned kind = 0; kind < CORRUPTION_KINDS_COUNT; kind++) {
        m.u.status_reply.damage[kind] = (struct corruption_tally){UINT64_MAX - kind, kind};
    }
    m.u.status_reply.clocks_differ_ms = 8;
    m.u.status_reply.leaderless_ms = 9;
    m.u.status_reply.copies_count = 4;
    m.u.status_reply.copies[2] = 10;
    client_encode_rows(&m, status_members, 2, &b);
    assert_int_equal(client_decode(b.bytes + 4, b.size - 4, &out, &rows), 0);
    assert_memory_equal(out.u.status_reply.swarm, m.u.status_reply.swarm, 32);
    assert_int_equal(out.u.status_reply.self, 2);
    assert_int_equal(out.u.status_reply.epoch, UINT64_MAX);
    assert_int_equal(out.u.status_reply.replicas, 3);
    assert_int_equal(out.u.status_reply.arcs_total, 4);
    assert_int_equal(out.u.status_reply.arcs_healthy, 5);
    assert_int_equal(out.u.status_reply.arcs_under, 6);
    assert_int_equal(out.u.status_reply.arcs_leaderless, 7);
    assert_memory_equal(out.u.status_reply.damage, m.u.status_reply.damage, sizeof(m.u.status_reply.damage));
    assert_int_equal(out.u.status_reply.clocks_differ_ms, 8);
    assert_int_equal(out.u.status_reply.leaderless_ms, 9);
    assert_int_equal(out.u.status_reply.copies_count, 4);
    assert_memory_equal(out.u.status_reply.copies, m.u.status_reply.copies, sizeof(m.u.status_reply.copies));
    assert_int_equal(rows.left, 2);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(rows_next(&rows, &row), 0);
        assert_int_equal(row.node, status_members[i].node);
        assert_memory_equal(row.id, status_members[i].id, 32);
        assert_string_equal(row.addr, status_members[i].addr);
        assert_string_equal(row.zone, status_members[i].zone);
        assert_int_equal(row.state, status_members[i].state);
        assert_int_equal(row.alive, status_members[i].alive);
        assert_int_equal(row.disk, status_members[i].disk);
        assert_int_equal(row.capacity, status_members[i].capacity);
        assert_int_equal(row.used, status_members[i].used);
        assert_int_equal(row.leaders, status_members[i].leaders);
        assert_int_equal(row.replicas, status_members[i].replicas);
        check_health(&row, &status_members[i]);
        assert_int_equal(row.clock_ms, status_members[i].clock_ms);
        assert_int_equal(row.clock_off, status_members[i].clock_off);
        assert_int_equal(row.silent_ms, status_members[i].silent_ms);
        assert_int_equal(row.out_ms, status_members[i].out_ms);
    }
    assert_int_equal(rows_next(&rows, &row), ERR_NOT_FOUND);
    buf_release(&b);
}

static int decode_stat_of(const char *name, size_t size) {
    struct buf b = scratch();
    struct client_message out;
    cbor_put_array(&b, 3);
    cbor_put_uint(&b, CLIENT_STAT);
    cbor_put_text(&b, name, size);
    cbor_put_bytes(&b, (const uint8_t[16]){0}, 16);
    int rc = client_decode(b.bytes, b.size, &out, NULL);
    buf_release(&b);
    return rc;
}

TEST(test_names_are_checked) {
    char longest[CLIENT_NAME_MAX + 1];
    memset(longest, 'a', sizeof(longest));
    assert_int_equal(decode_stat_of("", 0), 0);
    assert_int_equal(decode_stat_of(longest, CLIENT_NAME_MAX), 0);
    assert_int_equal(decode_stat_of(longest, CLIENT_NAME_MAX + 1), ERR_PROTOCOL);
    assert_int_equal(decode_stat_of("a\0b", 3), ERR_PROTOCOL);
    assert_int_equal(decode_stat_of("\xc0\x80", 2), ERR_PROTOCOL);
    assert_int_equal(decode_stat_of("\xff", 1), ERR_PROTOCOL);
}

TEST(test_counts_and_limits_are_checked) {
    struct client_message out;
    struct rows_reader rows;
    struct client_entry entry;
    static const uint8_t list_2_60[] = {0x83, CLIENT_LIST, 0xf4, 0x9b, 0x10, 0, 0, 0, 0, 0, 0, 0};
    static const uint8_t list_over[] = {0x83, CLIENT_LIST, 0xf4, 0x99, 0x01, 0xf5};
    static const uint8_t list_none[] = {0x83, CLIENT_LIST, 0xf4, 0x99, 0x01, 0xf4};
    static const uint8_t list_more[] = {0x83, CLIENT_LIST, 0xf4, 0x80, 0x00};
    static const uint8_t ls_zero[] = {0x84, CLIENT_LS, 0x60, 0x60, 0x00};
    static const uint8_t ls_over[] = {0x84, CLIENT_LS, 0x60, 0x60, 0x19, 0x01, 0xf5};
    static const uint8_t kind_over[] = {0x81, CLIENT_KINDS};
    static const uint8_t wrong_fields[] = {0x82, CLIENT_END, 0};
    assert_int_equal(client_decode(list_2_60, sizeof(list_2_60), &out, &rows), ERR_PROTOCOL);
    assert_int_equal(client_decode(list_over, sizeof(list_over), &out, &rows), ERR_PROTOCOL);
    assert_int_equal(client_decode(list_none, sizeof(list_none), &out, &rows), 0);
    assert_int_equal(rows_next(&rows, &entry), ERR_PROTOCOL);
    assert_int_equal(rows_next(&rows, &entry), ERR_PROTOCOL);
    assert_int_equal(client_decode(list_more, sizeof(list_more), &out, &rows), 0);
    assert_int_equal(rows_next(&rows, &entry), ERR_PROTOCOL);
    assert_int_equal(client_decode(ls_zero, sizeof(ls_zero), &out, NULL), ERR_PROTOCOL);
    assert_int_equal(client_decode(ls_over, sizeof(ls_over), &out, NULL), ERR_PROTOCOL);
    assert_int_equal(client_decode(kind_over, sizeof(kind_over), &out, NULL), ERR_PROTOCOL);
    assert_int_equal(client_decode(wrong_fields, sizeof(wrong_fields), &out, NULL), ERR_PROTOCOL);
    assert_int_equal(client_decode((const uint8_t[]){0}, 0, &out, NULL), ERR_PROTOCOL);
}
