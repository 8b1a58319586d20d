/* The asking side of the client protocol: answers in their order, however the bytes come. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/client/client_side.h"
#include "tests/unit/schema_fill.h"

static void ask(struct client_side *c, enum client_kind kind) {
    struct buf out;
    struct client_message m;
    memset(&m, 0, sizeof(m));
    schema_fill(client_schema(kind), &m, false);
    m.kind = kind;
    buf_init(&out, FRAME_MAX);
    client_ask(c, &m, &out);
    assert_int_equal(out.error, 0);
    buf_release(&out);
}

static void feed(struct client_side *c, const uint8_t *bytes, size_t size) {
    size_t most;
    uint8_t *room = client_room(c, &most);
    assert_true(room && most >= size);
    memcpy(room, bytes, size);
    client_received(c, size);
}

static void get_answers(struct buf *out) {
    buf_init(out, FRAME_MAX);
    client_encode(&(const struct client_message){.kind = CLIENT_HEAD, .u.head.size = 3}, out);
    client_encode(&(const struct client_message){.kind = CLIENT_DATA, .u.data = {(const uint8_t *)"abc", 3}}, out);
    client_encode(&(const struct client_message){.kind = CLIENT_END}, out);
}

static void test_bytes_one_by_one(void **state) {
    (void)state;
    struct client_side c;
    struct buf answers;
    struct client_message m;
    enum client_kind seen[3] = {0};
    uint32_t count = 0;
    client_side_init(&c);
    get_answers(&answers);
    ask(&c, CLIENT_GET);
    for (size_t i = 0; i < answers.size; i++) {
        assert_false(client_is_over(&c));
        feed(&c, answers.bytes + i, 1);
        int rc = client_next(&c, &m, NULL);
        assert_true(rc == 0 || rc == ERR_NOT_FOUND);
        if (rc == 0) {
            assert_true(count < 3);
            seen[count++] = m.kind;
        }
    }
    assert_int_equal(count, 3);
    assert_true(seen[0] == CLIENT_HEAD && seen[1] == CLIENT_DATA && seen[2] == CLIENT_END);
    assert_true(client_is_over(&c));
    buf_release(&answers);
    client_side_release(&c);
}

static int answer_with(enum client_kind asked, enum client_kind got) {
    struct client_side c;
    struct buf out;
    struct client_message m;
    memset(&m, 0, sizeof(m)); /* the whole union */
    m.kind = got;
    client_side_init(&c);
    buf_init(&out, FRAME_MAX);
    ask(&c, asked);
    if (client_schema(got)->rows) {
        client_encode_rows(&m, NULL, 0, &out);
    } else {
        client_encode(&m, &out);
    }
    feed(&c, out.bytes, out.size);
    int rc = client_next(&c, &m, NULL);
    buf_release(&out);
    client_side_release(&c);
    return rc;
}

static void test_only_what_answers_the_question(void **state) {
    (void)state;
    for (int asked = 0; asked < CLIENT_KINDS; asked++) {
        enum client_kind answer = client_answer((enum client_kind)asked);
        if (answer == CLIENT_NOTHING) {
            continue;
        }
        assert_int_equal(answer_with((enum client_kind)asked, answer), 0);
        assert_int_equal(answer_with((enum client_kind)asked, CLIENT_RESULT), 0);
        assert_int_equal(answer_with((enum client_kind)asked, CLIENT_DATA), ERR_PROTOCOL);
        assert_int_equal(answer_with((enum client_kind)asked, CLIENT_END), ERR_PROTOCOL);
    }
}

static void test_nothing_after_the_end(void **state) {
    (void)state;
    struct client_side c;
    struct buf answers;
    struct client_message m;
    client_side_init(&c);
    get_answers(&answers);
    ask(&c, CLIENT_GET);
    feed(&c, answers.bytes, answers.size);
    while (!client_is_over(&c)) {
        assert_int_equal(client_next(&c, &m, NULL), 0);
    }
    feed(&c, answers.bytes, answers.size);
    assert_int_equal(client_next(&c, &m, NULL), ERR_PROTOCOL);
    buf_release(&answers);
    client_side_release(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bytes_one_by_one),
        cmocka_unit_test(test_only_what_answers_the_question),
        cmocka_unit_test(test_nothing_after_the_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
