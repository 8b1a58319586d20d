/* The replicas, votes and chunks that a group keeps for a member that is or was out. */
#include <string.h>

#include "node/groups/placement/absence.h"
#include "tests/unit/test.h"

#define WORD_SIZE 5

struct arc_case {
    struct members *members;
    struct raft_config config;
    uint32_t unlimited[RAFT_REPLICAS_MAX];
    struct absence_view view;
};

/* Each word of four letters and a space is a replica on the next node: its host, its zone, its member's state (up,
 * out, draining, gone, part-time and up, or U and O for a witness), and its part (voter, learner, kept learner, or -
 * for none). The placement without limits has the nodes whose digits are in `placed`. */
static void arc_init(struct arc_case *c, const char *words, unsigned replicas, const char *placed) {
    static const char states[] = "-udog";
    *c = (struct arc_case){0};
    assert_int_equal(members_new(&c->members), 0);
    for (uint8_t i = 0; (size_t)i * WORD_SIZE < strlen(words); i++) {
        const char *word = words + (size_t)i * WORD_SIZE;
        const bool is_witness = word[2] == 'U' || word[2] == 'O';
        const bool is_part_time = word[2] == 'p';
        const enum member_role data_role = is_part_time ? MEMBER_PART_TIME : MEMBER_STEADY;
        const char data_state = (char)(is_part_time ? 'u' : word[2]);
        const char state = (char)(is_witness ? word[2] - 'A' + 'a' : data_state);
        const struct member row = {.node = i + 1u,
                                   .id = {1, i},
                                   .dh = {1, i},
                                   .host = {word[0]},
                                   .zone = {word[1]},
                                   .state = (enum member_state)(strchr(states, state) - states),
                                   .role = is_witness ? MEMBER_WITNESS : data_role};
        assert_int_equal(members_apply(c->members, &row, 1), 0);
        if (word[3] == '-') {
            continue;
        }
        c->config.replicas[c->config.count++] =
            (struct raft_replica){.id = row.node,
                                  .node = row.node,
                                  .flags = word[3] == 'v' ? RAFT_VOTER : RAFT_LEARNER,
                                  .is_kept = word[3] == 'k'};
    }
    const unsigned count = (unsigned)strlen(placed);
    for (unsigned i = 0; i < count; i++) {
        c->unlimited[i] = (uint32_t)(placed[i] - '0');
    }
    c->view = (struct absence_view){.members = c->members,
                                    .config = &c->config,
                                    .replicas = replicas,
                                    .goal = {.voters = c->unlimited, .voter_count = count},
                                    .unlimited = {.voters = c->unlimited, .voter_count = count}};
}

enum question { KEEPS_REPLICA, KEEPS_SHARDS, KEEPS_VOTE, BARS_CODING, BARS_SHARD, BARS_RELEASE };

/* Asks about the last replica. */
static bool decide(enum question question, const char *words, unsigned replicas, const char *placed) {
    struct arc_case c;
    bool result;
    arc_init(&c, words, replicas, placed);
    const struct raft_replica *row = &c.config.replicas[c.config.count - 1];
    c.view.is_coded = question == KEEPS_SHARDS;
    switch (question) {
    case KEEPS_VOTE:
        result = absence_keeps_votes(&c.view);
        break;
    case BARS_CODING:
        result = absence_bars_coding(&c.view);
        break;
    case BARS_SHARD:
        result = absence_bars_shard(&c.view, row->node);
        break;
    case BARS_RELEASE:
        result = absence_bars_release(&c.view, row->node);
        break;
    default:
        result = absence_keeps_replica(&c.view, row);
    }
    members_free(c.members);
    return result;
}

TEST(a_node_that_is_out_stays_on_a_host_or_in_a_zone_that_the_voters_lack) {
    assert_true(decide(KEEPS_REPLICA, "axuv axuv cxuv bxok", 3, "123"));
    assert_true(decide(KEEPS_REPLICA, "axuv bxuv cyuv dzok", 3, "123"));
    assert_false(decide(KEEPS_REPLICA, "axuv axuv bxuv bxok", 3, "123"));
}

TEST(it_stays_only_up_to_the_replica_count) {
    assert_false(decide(KEEPS_REPLICA, "axuv bxuv cxuv dxok", 3, "123"));
    assert_false(decide(KEEPS_REPLICA, "axuv byuv czok", 2, "12"));
    assert_false(decide(KEEPS_REPLICA, "axuv byok", 1, "1"));
}

TEST(a_witness_or_a_voter_that_is_leaving_replaces_no_copy) {
    assert_true(decide(KEEPS_REPLICA, "axuv cxuv bxUv bxok", 3, "123"));
    assert_true(decide(KEEPS_REPLICA, "axuv axuv axuv cxuv bxov bxok", 5, "1234"));
    assert_true(decide(KEEPS_REPLICA, "axuv cxuv dxdv bxok", 3, "12"));
}

TEST(a_drain_or_a_removal_ends_it) {
    assert_false(decide(KEEPS_REPLICA, "axuv axuv cxuv bxdk", 3, "123"));
    assert_false(decide(KEEPS_REPLICA, "axuv axuv cxuv bxgk", 3, "123"));
}

TEST(it_leaves_a_row_for_a_rebuild) {
    const char *words = "axuv axuv axuv bxok bxok bxok bxok bxok bxok bxok bxok bxok bxok bxok bxok bxok";
    assert_false(decide(KEEPS_REPLICA, words, 3, "123"));
    assert_true(decide(KEEPS_REPLICA, words + WORD_SIZE, 3, "12"));
}

TEST(its_shards_stay_if_the_loss_of_a_zone_would_need_them) {
    const char *words = "axuv bxuv cxuv dyuv ezuv fyok";
    assert_true(decide(KEEPS_SHARDS, words, 5, "12345"));
    assert_false(decide(KEEPS_REPLICA, words, 5, "12345"));
    assert_false(decide(KEEPS_SHARDS, "axuv bxuv cyuv dyuv ezuv fyok", 5, "12345"));
}

TEST(a_returned_node_stays_until_the_voters_are_as_strong_as_the_placement) {
    assert_true(decide(KEEPS_REPLICA, "axuv axuv cxuv bxuk", 3, "134"));
    assert_true(decide(KEEPS_REPLICA, "axuv axuv axuv bxuv cxuv bxuk", 5, "12456"));
    assert_false(decide(KEEPS_REPLICA, "axuv bxuv cxuv bxuk", 3, "134"));
    assert_false(decide(KEEPS_REPLICA, "axuv axuv cxuv bxul", 3, "134"));
}

TEST(a_node_that_has_ceded_its_seat_stays_while_a_member_is_out_and_a_copy_is_missing) {
    assert_true(decide(KEEPS_REPLICA, "axok bxuv cxpv axUv bxuk", 3, "234"));
    assert_false(decide(KEEPS_REPLICA, "axg- bxuv cxpv axUv bxuk", 3, "234"));
    assert_true(decide(KEEPS_REPLICA, "axg- bxuv cxpv axUv bxuk", 4, "234"));
    assert_false(decide(KEEPS_REPLICA, "axok bxuv cxpv dxuv bxuk", 3, "234"));
}

TEST(a_witness_stays_if_it_or_a_data_node_is_out) {
    assert_true(decide(KEEPS_REPLICA, "axuv axuv bxuv cxOl", 3, "123"));
    assert_true(decide(KEEPS_REPLICA, "axuv axuv axuv bxok cxUl", 3, "123"));
    assert_true(decide(KEEPS_REPLICA, "axuv axuv bxuv bxOl", 3, "123"));
    assert_false(decide(KEEPS_REPLICA, "axuv axuv axuv cxUl", 3, "123"));
    assert_false(decide(KEEPS_REPLICA, "axuv bxuv dxuv cxOl", 3, "123"));
}

TEST(a_part_time_node_stays_after_the_replica_of_the_absent_node_has_gone) {
    assert_true(decide(KEEPS_REPLICA, "axuv axuv bxpv bxok cxpl", 3, "123"));
    assert_true(decide(KEEPS_REPLICA, "axuv axuv bxpv bxo- cxpl", 3, "123"));
    assert_false(decide(KEEPS_REPLICA, "axuv axuv bxpv bxo- bxpl", 3, "123"));
    assert_false(decide(KEEPS_REPLICA, "axuv axuv bxpv bxu- cxpl", 3, "123"));
}

TEST(a_vote_stays_if_the_quorum_would_be_as_large_without_it) {
    assert_true(decide(KEEPS_VOTE, "axuv bxuv cxov", 3, "12"));
    assert_true(decide(KEEPS_VOTE, "axuv bxuv cxOv", 3, "12"));
    assert_true(decide(KEEPS_VOTE, "axuv bxuv cxuv dxuv exov", 5, "1234"));
    assert_false(decide(KEEPS_VOTE, "axuv bxuv cxuv dxov", 5, "123"));
    assert_false(decide(KEEPS_VOTE, "axuv bxuv cxuv dxov exov", 5, "123"));
}

TEST(a_witness_keeps_its_vote_too_unless_a_loss_would_spare_the_smaller_group) {
    assert_true(decide(KEEPS_VOTE, "axuv byuv cyuv dzUv exov", 5, "123"));
    assert_false(decide(KEEPS_VOTE, "axuv byuv cyuv dxUv exov", 5, "123"));
    assert_false(decide(KEEPS_VOTE, "axuv byUv czov", 3, "1"));
    assert_false(decide(KEEPS_VOTE, "axuv bxuv cxuv dxuv exov", 5, "123"));
}

TEST(a_vote_yields_to_an_operator) {
    assert_false(decide(KEEPS_VOTE, "axuv bxuv cxov", 2, "12"));
    assert_false(decide(KEEPS_VOTE, "axuv bxuv cxgv", 3, "12"));
    assert_false(decide(KEEPS_VOTE, "axuv bxdv cxov", 3, "1"));
}

/* The first three replicas vote. */
static bool bars_move(const char *words, const char *placed) {
    struct arc_case c;
    arc_init(&c, words, 3, placed);
    const struct arc_nodes present = {.voters = (const uint32_t[]){1, 2, 3}, .voter_count = 3};
    const bool result = absence_bars_move(c.members, present, c.view.unlimited);
    members_free(c.members);
    return result;
}

TEST(an_arc_does_not_move_to_fewer_zones_while_a_member_is_out) {
    assert_true(bars_move("axuv byuv czuv dzul exol", "234"));
    assert_false(bars_move("axuv byuv czuv dzul exgl", "234"));
    assert_false(bars_move("axuv byuv czuv dzul exol", "124"));
    assert_false(bars_move("axdv byuv czuv dzul exol", "234"));
    assert_false(bars_move("axuv byuv czuv dzul exol", "23"));
}

TEST(an_arc_stays_whole_while_its_witness_has_no_vote) {
    assert_true(decide(BARS_CODING, "axuv axuv bxuv cxOl", 3, "123"));
    assert_true(decide(BARS_CODING, "axuv bxuv cxuv dxok exUl", 5, "123"));
}

TEST(a_narrower_code_is_barred_only_where_a_loss_would_need_the_old_shards) {
    assert_true(decide(BARS_CODING, "axuv axuv cxuv bxov bxov", 5, "123"));
    assert_true(decide(BARS_CODING, "axuv axuv cxuv bxuk bxuk", 5, "12345"));
    assert_false(decide(BARS_CODING, "axuv bxuv cxuv dxok exok", 5, "123"));
    assert_false(decide(BARS_CODING, "axuv axuv axuv bxok bxok", 5, "123"));
    assert_false(decide(BARS_CODING, "axuv axuv cxuv bxok", 3, "123"));
    assert_false(decide(BARS_CODING, "axuv axuv bxuv bxuv cxov", 5, "1234"));
}

static uint32_t excused_voter(const char *words, unsigned replicas, const char *placed) {
    struct arc_case c;
    arc_init(&c, words, replicas, placed);
    const uint32_t node = absence_excused_voter(&c.view);
    members_free(c.members);
    return node;
}

TEST(chunks_are_coded_without_a_voter_that_is_out_if_the_others_have_a_shard_to_spare) {
    assert_int_equal(excused_voter("axuv bxov cxuv dxuv exuv", 5, "1345"), 2);
    assert_int_equal(excused_voter("axuv bxuv cxuv dxuv exuv fxuv gxov", 7, "123456"), 7);
    assert_int_equal(excused_voter("axuv bxuv cxov", 3, "12"), 0);
    assert_int_equal(excused_voter("axuv axuv axov", 3, "12"), 0);
    assert_int_equal(excused_voter("axuv bxuv cxuv dxov exov", 5, "123"), 0);
    assert_int_equal(excused_voter("axuv bxuv cxuv dxUv exov", 5, "1234"), 0);
}

TEST(a_voter_that_is_being_replaced_is_not_excused) {
    assert_int_equal(excused_voter("axuv bxuv cxuv dxuv exov fxul", 5, "12346"), 0);
}

TEST(nor_is_one_whose_shard_the_loss_of_a_host_or_zone_would_need) {
    assert_int_equal(excused_voter("axuv axuv bxuv cxuv dxov", 5, "1234"), 0);
    assert_int_equal(excused_voter("axuv bxuv cyuv dyuv ezov", 5, "1234"), 0);
    assert_int_equal(excused_voter("axuv bxuv cxuv dxuv axov", 5, "1234"), 5);
    assert_int_equal(excused_voter("axuv axuv axuv axuv bxov", 5, "1234"), 5);
}

TEST(a_kept_learner_cuts_its_copy_only_if_its_shard_suffices) {
    assert_true(decide(BARS_SHARD, "axuv axuv axuv bxuk", 3, "124"));
    assert_false(decide(BARS_SHARD, "axuv axuv cxuv bxuk", 3, "134"));
    assert_false(decide(BARS_SHARD, "axuv axuv axuv bxul", 3, "124"));
}

TEST(a_witness_keeps_chunks_only_beside_a_single_host_and_an_absent_one) {
    assert_true(decide(BARS_RELEASE, "axuv axuv bxok cxUv", 3, "124"));
    assert_false(decide(BARS_RELEASE, "axuv dxuv bxok cxUv", 3, "124"));
    assert_false(decide(BARS_RELEASE, "axuv axuv cxUv", 3, "123"));
}
