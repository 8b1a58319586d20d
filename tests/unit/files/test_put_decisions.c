/* Decisions of a put that only rare races reach. */
#include "crypto/errors.h"
#include "node/chunks/copies_internal.h"
#include "node/files/put_internal.h"
#include "tests/unit/test.h"

TEST(a_write_follows_a_move_if_one_voter_leaves_and_another_is_full) {
    const struct raft_config config = {.count = 3,
                                       .replicas = {{.id = 1, .node = 1, .flags = RAFT_VOTER},
                                                    {.id = 2, .node = 2, .flags = RAFT_VOTER},
                                                    {.id = 3, .node = 3, .flags = RAFT_VOTER}}};
    const struct route before = {.count = 3, .nodes = {1, 2, 3}}, after = {.count = 3, .nodes = {1, 2, 4}};
    struct copies copies = {0};
    copies_plan(&copies, &before);
    copies_set_config(&copies, &config);
    assert_false(copies_outdated(&copies, &after));

    assert_int_equal(copies.all[1].node, 2);
    copies.all[1].state = COPY_REFUSED;
    assert_false(copies_outdated(&copies, &before));
    assert_true(copies_outdated(&copies, &after));
}

TEST(only_the_first_attempt_of_a_part_reports_its_upload_as_missing) {
    static struct files_put put = {.name = {.upload = {1}, .part = 1}};
    assert_false(put_was_withdrawn(&put, ERR_NOT_FOUND));
    put.params.key.retry = true;
    assert_true(put_was_withdrawn(&put, ERR_NOT_FOUND));
}
