/* The spans of incarnations: their contradictions, their limits and their stored form. */
#include "node/peers/span_list_internal.h"
#include "node/swarm/rescue/side_choice_internal.h"
#include "tests/unit/test.h"

#define NODE 2
#define SPAN(number, nonce, first, last) (&(const struct incarnation_span){NODE, {number, nonce}, first, last, false})
#define LONE(number, nonce, first, last) (&(const struct incarnation_span){NODE, {number, nonce}, first, last, true})
#define CLAIM(number, nonce, first) (&(const struct incarnation_claim){.life = {number, nonce}, .from.record = first})

static struct span_list list_of(const struct incarnation_span *span) {
    struct span_list list = {0};
    assert_true(span_list_merge(&list, span));
    return list;
}

static bool conflict(const struct incarnation_span *a, const struct incarnation_span *b) {
    const struct span_list with_a = list_of(a), with_b = list_of(b);
    assert_int_equal(span_list_conflict(&with_a, b), span_list_conflict(&with_b, a));
    return span_list_conflict(&with_a, b);
}

TEST(a_plain_restart_is_no_conflict) {
    assert_false(conflict(SPAN(5, 55, 10, 100), LONE(6, 66, 100, 200)));
    assert_false(conflict(LONE(5, 55, 10, 90), LONE(9, 99, 300, 300)));
    assert_false(conflict(LONE(5, 55, 10, 90), LONE(5, 55, 10, 100)));
}

TEST(an_unwitnessed_start_conflicts_with_the_records_that_it_lacks) {
    assert_true(conflict(SPAN(5, 55, 10, 101), LONE(6, 66, 100, 900)));
    assert_true(conflict(SPAN(6, 67, 100, 100), LONE(6, 66, 100, 900)));
}

TEST(a_copy_that_a_quorum_has_confirmed_conflicts_with_no_original) {
    assert_false(conflict(LONE(5, 55, 10, 101), SPAN(6, 66, 100, 900)));
}

TEST(the_spans_of_other_nodes_do_not_count) {
    assert_false(conflict(LONE(6, 66, 0, 0), &(const struct incarnation_span){NODE + 1, {6, 67}, 0, 0, true}));
}

TEST(a_claim_must_follow_every_span) {
    const struct span_list list = list_of(SPAN(5, 55, 10, 100));
    assert_null(span_list_refute(&list, NODE, CLAIM(5, 55, 10)));
    assert_null(span_list_refute(&list, NODE, CLAIM(6, 66, 100)));
    assert_null(span_list_refute(&list, NODE + 1, CLAIM(1, 11, 0)));
    assert_non_null(span_list_refute(&list, NODE, CLAIM(6, 66, 99)));
    assert_non_null(span_list_refute(&list, NODE, CLAIM(5, 56, 10)));
    assert_non_null(span_list_refute(&list, NODE, CLAIM(4, 44, 200)));
}

TEST(a_merge_only_adds_knowledge) {
    struct span_list list = list_of(SPAN(5, 55, 10, 100));
    assert_false(span_list_merge(&list, SPAN(5, 55, 10, 99)));
    assert_true(span_list_merge(&list, LONE(5, 55, 10, 10)));
    assert_true(span_list_merge(&list, SPAN(5, 55, 10, 101)));
    assert_int_equal(list.count, 1);
    assert_int_equal(list.spans[0].last, 101);
    assert_true(list.spans[0].is_unwitnessed);
}

TEST(a_node_keeps_its_newest_spans) {
    struct span_list list = {0};
    for (uint64_t number = 1; number <= SPANS_IN_SET_MAX + 1; number++) {
        assert_true(span_list_merge(&list, SPAN(number, number, number, number)));
    }
    assert_int_equal(list.count, SPANS_IN_SET_MAX);
    assert_false(span_list_merge(&list, SPAN(1, 1, 1, 1)));
    assert_int_equal(list.spans[0].life.number, SPANS_IN_SET_MAX + 1);
}

TEST(later_restarts_do_not_erase_a_conflict) {
    struct span_list list = list_of(LONE(6, 66, 100, 900));
    for (uint32_t turn = 0; turn < 40 * PEER_SPANS_MAX; turn++) {
        const uint32_t node = 1 + turn % 100;
        (void)span_list_merge(&list, &(const struct incarnation_span){node, {7 + turn, 1}, 900, 900, false});
    }
    assert_int_equal(list.count, PEER_SPANS_MAX);
    assert_true(span_list_conflict(&list, SPAN(5, 55, 10, 101)));
}

TEST(a_full_list_keeps_a_span_of_every_node_and_fits_its_frame) {
    struct span_list list = {0};
    struct buf encoded;
    for (uint32_t turn = 0; turn < 3 * PEER_SPANS_MAX; turn++) {
        const uint32_t node = UINT32_MAX - turn % PEER_SPANS_MAX;
        (void)span_list_merge(&list, &(const struct incarnation_span){
                                         node, {UINT64_MAX - turn, UINT64_MAX}, UINT64_MAX, UINT64_MAX, true});
    }
    assert_int_equal(list.count, PEER_SPANS_MAX);
    for (uint32_t i = 1; i < list.count; i++) {
        assert_int_equal(list.spans[i].node, list.spans[i - 1].node + 1);
    }
    buf_init(&encoded, PEER_SPANS_BYTES_MAX);
    schema_encode_list(&incarnation_span_schema, list.spans, list.count, &encoded);
    assert_int_equal(encoded.error, 0);
    buf_release(&encoded);
}

TEST(lists_overlap_only_in_a_whole_incarnation) {
    struct span_list known = {0}, reported = {0};
    assert_true(span_list_merge(&known, LONE(3, 23, 10, 20)));
    assert_true(span_list_merge(&reported, LONE(3, 24, 10, 20)));
    assert_true(span_list_merge(&reported, LONE(4, 23, 10, 20)));
    assert_false(span_list_overlaps(&known, &reported));
    assert_true(span_list_merge(&reported, LONE(3, 23, 10, 15)));
    assert_true(span_list_overlaps(&known, &reported));
}

TEST(the_row_keeps_its_layout) {
    static const uint8_t row[] = {0x81, 0x86, 0x02, 0x03, 0x17, 0x0a, 0x14, 0xf5};
    struct buf encoded;
    buf_init(&encoded, PEER_SPANS_BYTES_MAX);
    schema_encode_list(&incarnation_span_schema, LONE(3, 23, 10, 20), 1, &encoded);
    assert_int_equal(encoded.size, sizeof(row));
    assert_memory_equal(encoded.bytes, row, sizeof(row));
    buf_release(&encoded);
}

TEST(exactly_one_of_two_sides_gives_way) {
    for (uint32_t bits = 0; bits < 1u << 6; bits++) {
        const struct history_side a = {1 + (bits & 1), bits >> 1 & 1, bits >> 2 & 1, 1};
        const struct history_side b = {1 + (bits >> 3 & 1), bits >> 4 & 1, bits >> 5 & 1, 2};
        assert_true(side_gives_way(&a, &b) != side_gives_way(&b, &a));
        if (a.steady_nodes != b.steady_nodes) {
            assert_true(side_gives_way(&a, &b) == (a.steady_nodes < b.steady_nodes));
        } else if (a.nodes != b.nodes) {
            assert_true(side_gives_way(&a, &b) == (a.nodes < b.nodes));
        }
    }
}
