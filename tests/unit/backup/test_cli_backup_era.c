/* The era of a restored swarm, against the eras that a rescue of the old swarm can begin. */
#include "cli/backup/restore/era.h"
#include "cli/backup/format/record.h"
#include "cli/lib/shoal_admin.h"
#include "dht/members.h"
#include "node/wire/client.h"
#include "tests/unit/test.h"

static uint32_t after(uint64_t era, uint64_t last_node) {
    return era_after(&(const struct saved_snapshot){.era = era, .last_node = last_node});
}

TEST(it_exceeds_the_largest_rescue) {
    for (uint32_t used = 0; used <= 4000; used++) {
        const uint32_t rescued = used + 2 + CLIENT_ABANDON_MAX;
        assert_true(after(used, 1) > rescued);
        assert_true(after(0, used) > rescued);
    }
}

TEST(it_exceeds_every_saved_era) {
    for (uint32_t era = 0; era < MEMBERS_MAX; era++) {
        assert_in_range(after(era, 1), era + 1, MEMBERS_MAX);
    }
}

TEST(revisions_stay_exact_in_json_for_many_generations) {
    uint32_t era = 0;
    for (int generation = 0; generation < 150; generation++) {
        era = after(era, 3);
    }
    assert_true(SHOAL_ERA_START(era + 1) <= RECORD_EXACT_MAX);
}

TEST(a_full_member_table_leaves_eras_for_the_new_swarm) {
    assert_true(SHOAL_ERA_START(after(0, MEMBERS_MAX) + 1) <= RECORD_EXACT_MAX);
}
