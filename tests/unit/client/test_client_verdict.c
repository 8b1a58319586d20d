/* The verdict of `status`: a table of node responses, and the lines that each must produce. */
#include <stdio.h>
#include <string.h>

#include "node/base/stall_cause.h"
#include "node/verdict/verdict.h"
#include "crypto/count_of.h"
#include "tests/unit/test.h"

#define MEMBERS_SHOWN 7
#define LINES_MAX 2048

#define UP .state = MEMBER_UP, .alive = true, .replicas = 5
#define MUTE(ms, out) .state = MEMBER_UP, .replicas = 5, .silent_ms = (ms), .out_ms = (out)
#define ARCS(healthy, under, leaderless) \
    .arcs_total = 64, .arcs_healthy = (healthy), .arcs_under = (under), .arcs_leaderless = (leaderless)
#define COPIES .replicas = 3, .copies_count = 4, .copies
#define IF_LOST                                                                                              \
    ". If a machine has died, move its disks (operations.md, \"Replace a dead machine\"). Only if they are " \
    "permanently lost, stop all nodes and combine their directories with 'shoal rescue -d NEW_DIR --from DIR...'"
#define ONE_COPY .replicas = 1, .copies_count = 2, .copies = {0, 64}
#define HOLDS(gib) UP, .capacity = UINT64_C(100) << 30, .used = (uint64_t)(gib) << 30
#define MINUTE 60000
#define AWAY MUTE(MINUTE, CLIENT_NEVER), .role = MEMBER_PART_TIME

struct situation {
    const char *name;
    struct client_message status;
    struct client_member members[MEMBERS_SHOWN]; /* numbered from 1; a zeroed entry ends the list */
    const char *lines;
};

#define STATUS(...) .status = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {__VA_ARGS__}}

static const struct situation situations[] = {
    {"nothing is wrong", STATUS(ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}), {{UP}, {UP}, {UP}}, ""},
    {"a node was killed a moment ago: its arcs are about to have another leader",
     STATUS(ARCS(0, 43, 21), COPIES = {0, 0, 64, 0}, .leaderless_ms = 700),
     {{UP}, {UP}, {MUTE(700, 10 * MINUTE)}},
     "degraded: all 64 arcs have 2 of 3 replicas, because node 3 has been unreachable for 1 s; check that it is "
     "running and reachable. If a machine has died, move its disks (operations.md, \"Replace a dead machine\"). Only "
     "if they are permanently lost, "
     "add a new node with 'shoal invite', then 'shoal remove' the lost one; with 'shoal setup --replace', remove it "
     "first\n"
     "ok: 21 of 64 arcs are electing their leader; wait: an election takes a few seconds at most\n"},
    {"a node of more than there are copies is silent",
     STATUS(ARCS(21, 43, 0), COPIES = {0, 0, 43, 21}),
     {{UP}, {UP}, {UP}, {UP}, {MUTE(42000, 9 * MINUTE)}},
     "degraded: 43 of 64 arcs have 2 of 3 replicas, because node 5 has been unreachable for 42 s; check that it is "
     "running and reachable; otherwise it is marked out in 9 min, and other nodes rebuild the replicas\n"},
    {"a node is away, as somebody said it would be",
     STATUS(ARCS(0, 64, 0), COPIES = {0, 0, 64, 0}),
     {{UP}, {UP}, {MUTE(2 * MINUTE, 60 * MINUTE), .away_ms = 52 * MINUTE}},
     "ok: node 3 is in maintenance, 52 min left; end it with 'shoal maintain NODE --end' when the node is back\n"},
    {"more part-time nodes are away than an arc has replicas",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 0, 40, 24}),
     {{UP}, {UP}, {UP}, {AWAY}, {AWAY}, {AWAY}},
     "ok: nodes 4, 5 and 6 are part-time and away: 40 of 64 arcs have 2 of 3 replicas\n"},
    {"their absence hides no other missing replica",
     STATUS(ARCS(60, 4, 0), COPIES = {0, 0, 44, 20}),
     {{UP}, {UP}, {UP}, {AWAY}},
     "degraded: 4 of 64 arcs are still moving to their assigned nodes, which may need a part-time node to return; "
     "start it again, or remove it with 'shoal remove'\n"
     "ok: node 4 is part-time and away: 44 of 64 arcs have 2 of 3 replicas\n"},
    {"a witness",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}),
     {{UP}, {UP}, {UP, .role = MEMBER_WITNESS}},
     "ok: node 3 is a witness: it counts as a replica, but keeps no copy of large files\n"},
    {"only witnesses",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}),
     {{UP, .role = MEMBER_WITNESS}, {UP, .role = MEMBER_WITNESS}, {UP, .role = MEMBER_WITNESS}},
     "ok: the swarm has only witnesses, so they store all data, as steady nodes do\n"},
    {"one node is in maintenance, and another one is down",
     STATUS(ARCS(4, 60, 0), COPIES = {0, 0, 60, 4}),
     {{UP}, {UP}, {UP}, {MUTE(42000, 9 * MINUTE)}, {MUTE(3 * MINUTE, 60 * MINUTE), .away_ms = 52 * MINUTE}},
     "degraded: 60 of 64 arcs have 2 of 3 replicas, because nodes 4 and 5 have been unreachable for 42 s or longer; "
     "check that they are running and reachable; otherwise the first is marked out in 9 min, and other nodes rebuild "
     "the replicas\n"
     "ok: node 5 is in maintenance, 52 min left; end it with 'shoal maintain NODE --end' when the node is back\n"},
    {"a majority was killed a moment ago",
     STATUS(ARCS(0, 0, 64), COPIES = {0, 64, 0, 0}, .leaderless_ms = 700),
     {{UP}, {MUTE(2000, CLIENT_NEVER)}, {MUTE(5000, CLIENT_NEVER)}},
     "unavailable: all 64 arcs have had no leader for 1 s, because nodes 2 and 3 have been unreachable for 2 s or "
     "longer; check that nodes 2 and 3 are running and reachable; until then these arcs have no quorum, and their "
     "files cannot be read or written" IF_LOST "\n"
     "degraded: all 64 arcs have 1 of 3 replicas\n"},
    {"a node is cut off, or all others are",
     STATUS(ARCS(0, 0, 64), COPIES = {0, 64, 0, 0}, .leaderless_ms = 9000, .self = 1),
     {{UP}, {MUTE(9000, CLIENT_NEVER)}, {MUTE(9000, CLIENT_NEVER)}},
     "unavailable: all 64 arcs have had no leader for 9 s, because all 2 other nodes are unreachable; check that they "
     "are running and that this machine's network works; they may continue without this node" IF_LOST "\n"
     "degraded: all 64 arcs have 1 of 3 replicas\n"},
    {"two of five are silent: most arcs go on",
     STATUS(ARCS(4, 40, 20), COPIES = {0, 20, 40, 4}, .leaderless_ms = 42000),
     {{UP}, {UP}, {UP}, {MUTE(42000, 9 * MINUTE)}, {MUTE(3 * MINUTE, 7 * MINUTE)}},
     "unavailable: 20 of 64 arcs have had no leader for 42 s, because nodes 4 and 5 have been unreachable for 42 s or "
     "longer; check that nodes 4 and 5 are running and reachable; until then these arcs have no quorum, and their "
     "files cannot be read or written" IF_LOST "\n"
     "degraded: 20 of 64 arcs have 1 of 3 replicas, 40 have 2\n"},
    {"two of five are silent, and every arc has a majority",
     STATUS(ARCS(4, 60, 0), COPIES = {0, 0, 60, 4}),
     {{UP}, {UP}, {UP}, {MUTE(42000, 9 * MINUTE)}, {MUTE(3 * MINUTE, 7 * MINUTE)}},
     "degraded: 60 of 64 arcs have 2 of 3 replicas, because nodes 4 and 5 have been unreachable for 42 s or longer; "
     "check that they are running and reachable; otherwise the first is marked out in 7 min, and other nodes rebuild "
     "the replicas\n"},
    {"a single arc without a leader, and everybody is there",
     STATUS(ARCS(63, 0, 1), COPIES = {0, 0, 0, 64}, .leaderless_ms = 7000),
     {{UP}, {UP}, {UP}},
     "unavailable: 1 of 64 arcs has had no leader for 7 s; if this persists, check the logs of the nodes\n"},
    {"all nodes were started a moment ago",
     STATUS(ARCS(24, 0, 40), COPIES = {0, 0, 0, 64}, .leaderless_ms = 700),
     {{UP}, {UP}, {UP}},
     "unavailable: 40 of 64 arcs have had no leader for 1 s; if this persists, check the logs of the nodes\n"},
    {"the founder hands most arcs to new nodes",
     STATUS(ARCS(24, 0, 40), COPIES = {0, 0, 0, 64}),
     {{UP}, {UP}, {UP}},
     "ok: 40 of 64 arcs are electing their leader; wait: an election takes a few seconds at most\n"},
    {"a swarm was founded", STATUS(ARCS(64, 0, 0), COPIES = {0, 64, 0, 0}), {{UP}}, ""},
    {"its second member is still joining",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 64, 0, 0}),
     {{UP}, {.state = MEMBER_JOINING, .alive = true}},
     ""},
    {"its second member has left",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 64, 0, 0}),
     {{UP}, {.state = MEMBER_GONE}},
     "degraded: the swarm has only 1 node, but is set to keep 3 replicas; add 2 more; 'shoal invite' creates a "
     "ticket\n"},
    {"four nodes keep one copy",
     STATUS(ARCS(64, 0, 0), ONE_COPY),
     {{HOLDS(10)}, {HOLDS(10)}, {HOLDS(10)}, {HOLDS(10)}},
     "ok: the swarm has 4 nodes, but keeps only one copy, so a lost disk takes its files with it; run 'shoal set swarm "
     "replicas=3'\n"},
    {"two nodes keep one copy",
     STATUS(ARCS(64, 0, 0), ONE_COPY),
     {{HOLDS(10)}, {HOLDS(10)}},
     "ok: the swarm has 2 nodes, but keeps only one copy, so a lost disk takes its files with it; run 'shoal set swarm "
     "replicas=2'\n"},
    {"they have no space for a second one",
     STATUS(ARCS(64, 0, 0), ONE_COPY),
     {{HOLDS(60)}, {HOLDS(60)}},
     "ok: the swarm has 2 nodes, but keeps only one copy, so a lost disk takes its files with it; raise a capacity, "
     "remove files or add a node\n"},
    {"two nodes of three replicas are not healthy",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 0, 64, 0}),
     {{UP}, {UP}},
     "degraded: the swarm has only 2 nodes, but is set to keep 3 replicas; add 1 more; 'shoal invite' creates a "
     "ticket\n"},
    {"a third has joined, and gets its copies",
     STATUS(ARCS(24, 40, 0), COPIES = {0, 0, 40, 24}),
     {{UP}, {UP}, {UP}},
     "degraded: 40 of 64 arcs have 2 of 3 replicas; wait: the missing replicas are being rebuilt\n"},
    {"the only replica lacks chunks",
     STATUS(ARCS(24, 40, 0), .replicas = 1, .copies_count = 2, .copies = {40, 24}),
     {{UP}},
     "degraded: 40 of 64 arcs have no complete replica within reach; keep all old disks, and run 'shoal lost': the "
     "missing data may be on no other node\n"},
    {"a fourth has joined, and arcs move to it",
     STATUS(ARCS(63, 1, 0), COPIES = {0, 0, 0, 64}),
     {{UP}, {UP}, {UP}, {UP}},
     "degraded: 1 of 64 arcs is still moving to its assigned nodes; wait: rebalancing is automatic\n"},
    {"a move waits for a node that no arc needs for its replicas",
     STATUS(ARCS(60, 4, 0), COPIES = {0, 0, 0, 64}),
     {{UP}, {UP}, {UP}, {MUTE(42000, 9 * MINUTE)}},
     "degraded: 4 of 64 arcs are still moving to their assigned nodes, and node 4 has been unreachable for 42 s; check "
     "that it is running and reachable; otherwise it is marked out in 9 min, and other nodes rebuild the replicas\n"},
    {"disks",
     STATUS(ARCS(0, 64, 0), COPIES = {0, 0, 64, 0}),
     {{UP, .disk = DISK_FULL}, {UP, .disk = DISK_HUNG}, {UP, .disk = DISK_LOST}, {UP, .disk = DISK_FULL}},
     "degraded: all 64 arcs have 2 of 3 replicas\n"
     "degraded: node 3 runs on files that were deleted or replaced; read the node's log before you stop it\n"
     "degraded: node 2 has a disk that does not respond; check the disk, and restart the node when the disk works\n"
     "degraded: nodes 1 and 4 have full disks; raise any limit with 'shoal set NODE capacity=SIZE', free some space "
     "with 'shoal rm --now', "
     "or add a node\n"},
    {"clocks",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}, .clocks_differ_ms = 7200000),
     {{UP}, {UP, .clock_off = true}, {UP}},
     "degraded: node 2 has a wrong clock; set the time there: timedatectl set-ntp true\n"
     "degraded: the clocks of the nodes differ by 2 h, and no majority agrees; set the time on all nodes: timedatectl "
     "set-ntp true\n"},
    {"damage that is not mended, that is, and that a scrub found before the last start",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}),
     {{UP, .damage = {3, 1}, .scrub.found = 1}, {UP, .damage = {2, 2}}, {UP, .scrub.found = 2}},
     "degraded: node 1 has corrupt data that is not repaired yet; if this persists and no chunks are lost, stop node 1 "
     "and run 'shoal rescue --repair' there\n"
     "ok: nodes 2 and 3 found corrupt data earlier; 'shoal scrub --now' there, and then 'shoal lost', show whether any "
     "remains. Deleting a node's files also causes this; without such a cause, replace the disk after more than one "
     "error\n"},
    {"one drains, one is out, one is gone: nothing is missing",
     STATUS(ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}),
     {{UP}, {UP}, {UP}, {.state = MEMBER_DRAINING, .alive = true}, {.state = MEMBER_OUT}, {.state = MEMBER_GONE}},
     "ok: node 4 is draining; wait: a node leaves when other nodes have taken over all its data\n"
     "ok: node 5 is out: it was unreachable for too long; start it again, or remove "
     "it with 'shoal remove'\n"},
    {"more than a line holds",
     STATUS(.replicas = 1),
     {{UP, .clock_off = true},
      {UP, .clock_off = true},
      {UP, .clock_off = true},
      {UP, .clock_off = true},
      {UP, .clock_off = true}},
     "degraded: nodes 1, 2, 3 and 2 others have wrong clocks; set the time there: timedatectl set-ntp true\n"
     "ok: the swarm has 5 nodes, but keeps only one copy, so a lost disk takes its files with it; raise a capacity, "
     "remove files or add a node\n"},
};

TEST(every_situation_has_its_verdict) {
    for (size_t i = 0; i < COUNT_OF(situations); i++) {
        struct client_member members[MEMBERS_SHOWN];
        struct swarm_verdict verdict;
        char lines[LINES_MAX] = "";
        uint32_t count = 0;
        for (; count < MEMBERS_SHOWN && situations[i].members[count].state != MEMBER_JOINING; count++) {
            members[count] = situations[i].members[count];
            members[count].node = count + 1;
        }
        verdict_reach(&situations[i].status, members, count, &(struct facts){0}, &verdict);
        for (uint32_t k = 0; k < verdict.count; k++) {
            const struct verdict_reason *r = &verdict.reasons[k];
            size_t at = strlen(lines);
            snprintf(lines + at, sizeof(lines) - at, "%s: %s%s%s\n", verdict_name(r->state), r->problem,
                     r->remedy[0] != '\0' ? "; " : "", r->remedy);
        }
        if (strcmp(lines, situations[i].lines) != 0) {
            fail_msg("%s:\n%s, not\n%s", situations[i].name, lines, situations[i].lines);
        }
        assert_int_equal(verdict.state, verdict.count > 0 ? verdict.reasons[0].state : VERDICT_OK);
    }
}

static void expect_first_reason(struct client_member members[3], uint32_t leaderless, struct facts facts,
                                enum swarm_health state, const char *description) {
    const struct client_message status = {.kind = CLIENT_STATUS_REPLY,
                                          .u.status_reply = {ARCS(64 - leaderless, 0, leaderless),
                                                             COPIES = {0, leaderless, 0, 64 - leaderless}, .self = 2}};
    struct swarm_verdict verdict;
    for (uint32_t i = 0; i < 3; i++) {
        members[i].node = i + 1;
    }
    verdict_reach(&status, members, 3, &facts, &verdict);
    assert_int_equal(verdict.state, state);
    assert_string_equal(verdict.count > 0 ? verdict.reasons[0].problem : "", description);
}

TEST(the_only_relay_is_a_note_and_its_loss_a_cause) {
    struct client_member working[] = {{UP, .addr = "a:1"}, {UP, .addr = "none"}, {UP, .addr = "none"}};
    struct client_member cut[] = {
        {MUTE(9000, 0), .addr = "a:1"}, {UP, .addr = "none"}, {MUTE(9000, 0), .addr = "none"}};
    struct fact alone = {.kind = FACT_NO_CONTACT, .node = 2};
    (void)state;
    expect_first_reason(working, 0, (struct facts){0}, VERDICT_OK,
                        "nodes 2 and 3 are behind a firewall or NAT, so node 1 is their only relay, and they cannot "
                        "reach each other without it");
    expect_first_reason(cut, 64, (struct facts){&alone, 1, 1, 0}, VERDICT_UNAVAILABLE,
                        "all 64 arcs have had no leader for 1 s, because no relay is reachable");
}

TEST(lost_data_is_reported_and_unknown_facts_are_ignored) {
    struct client_member members[] = {{UP}, {UP}, {UP}};
    struct fact files[] = {{FACT_UNREADABLE_FILES, 1, .value = 7}, {FACT_UNREADABLE_FILE, 1, .text = "docs/a"}};
    struct fact chunks[] = {{FACT_LOST_CHUNKS, 1, .value = 2},
                            {FACT_LOST_FILE, 1, .text = "docs/a"},
                            {FACT_LOST_CHUNKS, 3, .value = 3},
                            {FACT_LOST_FILE, 3, .text = "docs/a"},
                            {FACT_LOST_FILE, 3, .text = "docs/b"}};
    struct fact unknown = {FACT_KINDS_COUNT, 1, .value = 1};
    (void)state;
    expect_first_reason(members, 0, (struct facts){files, 2, 2, 0}, VERDICT_DEGRADED,
                        "7 files are unreadable, because a rescue lost some of their data: docs/a and 6 more");
    expect_first_reason(
        members, 0, (struct facts){chunks, 5, 5, 0}, VERDICT_DEGRADED,
        "data is lost: no replica can supply at least 3 chunks, so some files are unreadable, such as docs/a, docs/b");
    expect_first_reason(members, 0, (struct facts){&unknown, 1, 1, 0}, VERDICT_OK, "");
}

TEST(shards_are_counted_over_all_leaders) {
    struct client_member members[] = {{UP}, {UP}, {UP}};
    struct fact at_k[] = {{FACT_FEW_SHARDS, 1, .value = 2}, {FACT_FEW_SHARDS, 3, .value = 3}};
    struct fact below_k[] = {{FACT_FEW_SHARDS, 1, .value = 2}, {FACT_FEW_SHARDS, 3, .other = 1}};
    struct fact coded[] = {{FACT_CODED, 1, .value = 5}, {FACT_DECODING, 1, .value = 5}, {FACT_DECODING, 2, .value = 4}};
    (void)state;
    expect_first_reason(members, 0, (struct facts){at_k, 2, 2, 0}, VERDICT_DEGRADED,
                        "5 of 64 arcs have no shard to spare, so one more failure makes coded files unreadable");
    expect_first_reason(members, 0, (struct facts){below_k, 2, 2, 0}, VERDICT_DEGRADED,
                        "1 of 64 arcs has too few shards within reach, so some coded files may be unreadable");
    expect_first_reason(members, 0, (struct facts){coded, 1, 1, 0}, VERDICT_OK, "");
    expect_first_reason(members, 0, (struct facts){coded, 3, 3, 0}, VERDICT_OK,
                        "9 coded chunks wait to be recoded, because the number of replicas has changed");
    coded[1].other = 3;
    expect_first_reason(members, 0, (struct facts){coded, 3, 3, 0}, VERDICT_OK,
                        "9 coded chunks wait to be recoded, because the number of replicas has changed, and recoding "
                        "is paused to leave space for writes on node 3");
}

static enum remedy_kind first_remedy(struct client_member members[4], uint32_t short_arcs, struct fact *fact) {
    const struct client_message status = {.kind = CLIENT_STATUS_REPLY,
                                          .u.status_reply = {ARCS(64 - short_arcs, short_arcs, 0),
                                                             COPIES = {0, 0, short_arcs, 64 - short_arcs}, .self = 2}};
    struct swarm_verdict verdict;
    for (uint32_t i = 0; i < 4; i++) {
        members[i].node = i + 1;
    }
    verdict_reach(&status, members, 4, &(struct facts){fact, 1, 1, 0}, &verdict);
    assert_true(verdict.count > 0);
    return verdict.reasons[0].advice.kind;
}

TEST(a_remedy_needs_no_node_that_is_not_there_and_no_space_that_is_missing) {
    struct client_member all_up[] = {{UP}, {UP}, {UP}, {UP}};
    struct client_member one_down[] = {{UP}, {UP}, {UP}, {MUTE(9000, 1000)}};
    struct fact below_k = {FACT_FEW_SHARDS, 3, .other = 1}, paused = {FACT_REBUILD_PAUSED, 3, .value = 1};
    struct fact coded = {FACT_CODED, 1, .value = 5};
    (void)state;
    assert_int_equal(first_remedy(all_up, 0, &below_k), REMEDY_AWAIT_SHARDS);
    assert_int_equal(first_remedy(one_down, 0, &below_k), REMEDY_START_SHARD_HOLDERS);
    assert_int_equal(first_remedy(one_down, 8, &coded), REMEDY_START_OR_AWAIT_OUT);
    assert_int_equal(first_remedy(one_down, 8, &paused), REMEDY_START_OR_REPLACE);
}

TEST(a_lost_quorum_is_explained) {
    struct client_member out[] = {{UP}, {UP}, {.state = MEMBER_OUT}};
    struct client_member removed[] = {{UP}, {UP}, {.state = MEMBER_GONE}};
    struct fact stranded[] = {{FACT_NO_QUORUM, 1, .value = 5}, {.kind = FACT_STRANDED}};
    struct fact root = {.kind = FACT_NO_ROOT_QUORUM};
    expect_first_reason(out, 0, (struct facts){stranded, 1, 1, 0}, VERDICT_UNAVAILABLE,
                        "5 of 64 arcs have no quorum, because node 3 has been unreachable for 1 s");
    expect_first_reason(removed, 0, (struct facts){stranded, 1, 1, 0}, VERDICT_UNAVAILABLE,
                        "5 of 64 arcs have no quorum");
    expect_first_reason(removed, 0, (struct facts){stranded, 2, 2, 0}, VERDICT_UNAVAILABLE,
                        "5 of 64 arcs have no quorum, because too many replicas were on nodes that have been removed");
    expect_first_reason(out, 0, (struct facts){&root, 1, 1, 0}, VERDICT_DEGRADED,
                        "the member table has no quorum, so no node can join, leave or be replaced");
}

TEST(a_voter_that_is_out_is_preferred_to_a_rescue_from_an_old_copy) {
    struct client_member members[] = {{UP}, {UP}, {.state = MEMBER_OUT, .replicas = 5}};
    struct fact stale[] = {{.kind = FACT_LOST_WRITES, .node = 2}, {FACT_NO_QUORUM, 2, .value = 64}};
    expect_first_reason(members, 0, (struct facts){stale, 2, 2, 0}, VERDICT_UNAVAILABLE,
                        "all 64 arcs have no quorum, because node 2 runs on an old copy of its data "
                        "directory, or lost writes, and node 3 is unreachable");
}

/* A server and its laptop. */
static void judge_pair(uint32_t incomplete_arcs, struct facts facts, struct swarm_verdict *out) {
    const struct client_message status = {.kind = CLIENT_STATUS_REPLY,
                                          .u.status_reply = {ARCS(0, 64, 0), .replicas = 2, .copies_count = 3,
                                                             .copies = {incomplete_arcs, 64 - incomplete_arcs},
                                                             .self = 1}};
    const struct client_member members[] = {{UP, .node = 1}, {MUTE(MINUTE, CLIENT_NEVER), .node = 2}};
    verdict_reach(&status, members, 2, &facts, out);
}

TEST(a_restored_copy_that_is_alone_is_told_to_vouch) {
    struct fact facts[] = {{.kind = FACT_NO_CONTACT, .node = 1},
                           {.kind = FACT_UNCONFIRMED, .node = 1, .value = 65, .other = 2},
                           {.kind = FACT_NO_QUORUM, .node = 1, .value = 64}};
    struct swarm_verdict verdict;
    judge_pair(0, (struct facts){.items = facts, .count = COUNT_OF(facts)}, &verdict);
    assert_int_equal(verdict.reasons[0].advice.kind, REMEDY_START_OR_VOUCH);
}

TEST(an_absent_node_is_not_the_only_cause_of_an_incomplete_arc) {
    struct swarm_verdict verdict;
    judge_pair(1, (struct facts){0}, &verdict);
    assert_string_equal(verdict.reasons[0].problem,
                        "1 of 64 arcs has no complete replica within reach, 63 have 1 of 2 replicas, because some data "
                        "is corrupt or missing, and node 2 has been unreachable for 60 s");
}

TEST(every_remedy_fits_with_its_longest_fields) {
    const struct node_list nodes = {MEMBERS_MAX, {MEMBERS_MAX, MEMBERS_MAX, MEMBERS_MAX, MEMBERS_MAX}};
    for (enum remedy_kind kind = REMEDY_NONE + 1; kind < REMEDY_KINDS; kind++) {
        char text[PHRASE_SIZE] = "";
        remedy_print(text,
                     (struct remedy){kind, nodes, nodes, UINT64_MAX, UINT64_MAX, "log/, meta/ and chunks/", false});
        assert_in_range(strlen(text), 1, PHRASE_SIZE - 2);
        assert_null(strpbrk(text, "{|}"));
    }
}

TEST(no_remedy_advises_a_new_node_before_a_change_of_the_present_ones) {
    static const char *const cheap[] = {"capacity", "open ", "--host", "role=steady", "start ", "check "};
    for (enum remedy_kind kind = REMEDY_NONE + 1; kind < REMEDY_KINDS; kind++) {
        const char *text = remedy_template(kind), *addition = strstr(text, "add ");
        for (size_t i = 0; addition && i < COUNT_OF(cheap); i++) {
            assert_null(strstr(addition, cheap[i]));
        }
    }
}

TEST(a_withheld_host_is_a_note) {
    struct client_member members[] = {{UP}, {UP}, {UP}};
    struct fact small = {FACT_HOST_TOO_SMALL, 1, .other = 3};
    (void)state;
    expect_first_reason(members, 0, (struct facts){&small, 1, 1, 0}, VERDICT_OK,
                        "replicas are not moved to separate hosts yet, because node 3 has too little space");
}

TEST(a_stalled_node_is_the_cure_of_arcs_that_seem_to_elect) {
    const struct client_message status = {.kind = CLIENT_STATUS_REPLY,
                                          .u.status_reply = {ARCS(62, 0, 2), COPIES = {0, 0, 0, 64}, .self = 1}};
    const struct client_member members[] = {{UP, .node = 1}, {UP, .node = 2}, {UP, .node = 3}};
    struct fact stalled = {FACT_STALLED, 3, .value = STALL_LINK, .text = "node 3 loses large messages"};
    struct swarm_verdict verdict;
    (void)state;
    verdict_reach(&status, members, 3, &(struct facts){&stalled, 1, 1, 0}, &verdict);
    assert_int_equal(verdict.count, 2);
    assert_string_equal(verdict.reasons[1].name, "electing");
    assert_int_equal(verdict.reasons[1].advice.kind, REMEDY_CHECK_LINK);
}

TEST(a_status_at_its_size_limit_says_so) {
    struct client_member members[] = {{UP}, {UP}, {UP}};
    struct facts facts = {0};
    (void)state;
    facts_note_omissions(&facts, 0);
    assert_int_equal(facts.count, 0);
    for (uint32_t node = 1; node <= FACTS_MAX + 6; node++) {
        facts_add(&facts, &(const struct fact){.kind = FACT_HOST, .node = node});
    }
    facts_note_omissions(&facts, 20);
    expect_first_reason(members, 0, facts, VERDICT_OK,
                        "the status has reached its size limit, and omits 20 members and 7 details");
    facts_release(&facts);
}

TEST(a_full_disk_names_the_directories_that_block_removals) {
    const struct client_message status = {.kind = CLIENT_STATUS_REPLY,
                                          .u.status_reply = {ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}, .self = 2}};
    const struct client_member members[] = {
        {UP, .node = 1, .disk = DISK_FULL}, {UP, .node = 2}, {UP, .node = 3, .disk = DISK_FULL}};
    struct fact full[] = {{FACT_FULL_STORES, 1, .text = "chunks/"}, {FACT_FULL_STORES, 3, .value = 1, .text = "log/"}};
    struct swarm_verdict verdict;
    (void)state;
    verdict_reach(&status, members, 3, &(struct facts){full, 1, 1, 0}, &verdict);
    assert_non_null(strstr(verdict.reasons[0].remedy,
                           "capacity=SIZE', free some space under chunks/ on node 1 with 'shoal rm --now'"));
    verdict_reach(&status, members, 3, &(struct facts){full, 2, 2, 0}, &verdict);
    assert_non_null(strstr(verdict.reasons[0].remedy, "under log/ on node 3: delete other programs' files"));
}

TEST(witnesses_are_not_taken_for_data_nodes) {
    const struct client_message status = {.kind = CLIENT_STATUS_REPLY,
                                          .u.status_reply = {ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}}};
    struct client_member members[] = {{UP}, {UP}, {UP, .role = MEMBER_WITNESS, .capacity = 40 << 20}};
    struct fact space[] = {{FACT_USABLE, 3, .value = 1}, {FACT_FILES_FIT, .value = 1 << 30, .other = 1}};
    struct fact full = {FACT_FULL_STORES, 3, .text = "chunks/"};
    struct swarm_verdict verdict;
    (void)state;
    expect_first_reason(members, 0, (struct facts){space, 2, 2, 0}, VERDICT_OK, "node 3 is low on space");

    members[1].role = MEMBER_WITNESS;
    expect_first_reason(members, 0, (struct facts){0}, VERDICT_DEGRADED,
                        "only one node keeps data, because the others are witnesses");

    members[2].disk = DISK_FULL;
    verdict_reach(&status, members, 3, &(struct facts){&full, 1, 1, 0}, &verdict);
    assert_non_null(strstr(verdict.reasons[0].remedy, "free some space with 'shoal rm --now'"));
}

TEST(members_with_an_old_program_need_an_upgrade_and_no_rescue) {
    struct client_message status = {.kind = CLIENT_STATUS_REPLY, .u.status_reply = {ARCS(0, 0, 64)}};
    struct client_member members[] = {
        {UP, .node = 1}, {MUTE(MINUTE, MINUTE), .node = 2}, {MUTE(MINUTE, MINUTE), .node = 3}};
    struct fact outdated[] = {{.kind = FACT_OUTDATED, .node = 3}, {.kind = FACT_OUTDATED, .node = 2}};
    struct swarm_verdict verdict;
    (void)state;
    verdict_reach(&status, members, 3, &(struct facts){outdated, 2, 2, 0}, &verdict);
    assert_int_equal(verdict.state, VERDICT_UNAVAILABLE);
    assert_int_equal(verdict.count, 1);
    assert_string_equal(verdict.reasons[0].name, "upgrade");
    assert_non_null(strstr(verdict.reasons[0].remedy, "upgrade nodes 2 and 3"));

    status =
        (struct client_message){.kind = CLIENT_STATUS_REPLY, .u.status_reply = {ARCS(0, 64, 0), COPIES = {0, 0, 64}}};
    members[1] = (struct client_member){UP, .node = 2};
    verdict_reach(&status, members, 3, &(struct facts){outdated, 1, 1, 0}, &verdict);
    assert_int_equal(verdict.state, VERDICT_DEGRADED);
    assert_string_equal(verdict.reasons[0].problem, "node 3 runs an older release, with which this node cannot work");
}

TEST(a_member_at_the_address_of_a_dead_one_is_no_other_swarm) {
    const struct client_message status = {.kind = CLIENT_STATUS_REPLY,
                                          .u.status_reply = {ARCS(64, 0, 0), COPIES = {0, 0, 0, 64}}};
    struct client_member members[] = {{UP, .node = 1},
                                      {MUTE(MINUTE, MINUTE), .node = 2, .addr = "b:1"},
                                      {UP, .node = 3},
                                      {UP, .node = 4, .addr = "b:1"}};
    struct fact foreign = {.kind = FACT_FOREIGN, .node = 2, .text = "b:1"};
    struct swarm_verdict verdict;
    (void)state;
    verdict_reach(&status, members, 4, &(struct facts){&foreign, 1, 1, 0}, &verdict);
    assert_string_equal(verdict.reasons[0].problem, "node 2 seems to have been replaced (node 4 has its address b:1)");
    assert_non_null(strstr(verdict.reasons[0].remedy, "'shoal remove'"));

    members[3].addr[0] = 'c';
    verdict_reach(&status, members, 4, &(struct facts){&foreign, 1, 1, 0}, &verdict);
    assert_non_null(strstr(verdict.reasons[0].problem, "another swarm or program"));
}
