#include "node/datadir/descriptors.h"

#include <string.h>

#include "crypto/errors.h"
#include "node/service/local.h"
#include "node/peers/peers.h"
#include "node/port/net.h"
#include "tests/unit/test.h"

/* The lowest limit with which a node starts if it inherits this many descriptors. */
static uint64_t fewest(uint32_t inherited) {
    struct descriptors d;
    uint64_t limit = 0;
    while (descriptors_share(limit, inherited, &d) != 0) {
        assert_true(++limit < 1000);
    }
    return limit;
}

TEST(too_few_are_refused_with_numbers) {
    struct descriptors d;
    char text[DESCRIPTORS_TEXT_MAX];
    assert_int_equal(descriptors_share(64, 3, &d), ERR_NO_FILES);
    descriptors_text(&d, text);
    assert_non_null(strstr(text, "64 open files is too low: a node needs 76 (3 already open"));
    assert_non_null(strstr(text, "ulimit -n"));
    assert_int_equal(fewest(3), 76);
    assert_int_equal(fewest(103), 176); /* inherited descriptors count */
}

TEST(each_share_is_within_what_there_is) {
    for (uint64_t limit = 76; limit < 20000; limit++) {
        struct descriptors d;
        assert_int_equal(descriptors_share(limit, 3, &d), 0);
        assert_true(d.conns + 3 <= limit);
        assert_true(d.clients >= 8 && d.strangers >= 4);
        assert_true(d.clients + 2 * d.strangers + 12 <= d.conns); /* the rest is for members */
        assert_true(d.conns <= NET_CONNS_MAX && d.strangers <= PEERS_UNAUTHENTICATED_MAX);
    }
}

TEST(plenty_is_what_a_node_wants) {
    struct descriptors d;
    char text[DESCRIPTORS_TEXT_MAX];
    assert_int_equal(descriptors_share(65536, 3, &d), 0);
    assert_int_equal(d.conns, NET_CONNS_MAX);
    assert_int_equal(d.clients, LOCAL_CONNS_MAX);
    assert_int_equal(d.strangers, PEERS_UNAUTHENTICATED_MAX);
    assert_false(descriptors_scarce(&d));
    assert_int_equal(descriptors_share(1024, 3, &d), 0);
    assert_true(descriptors_scarce(&d));
    descriptors_text(&d, text);
    assert_non_null(strstr(text, "1024 open files allows 858 connections, at most 423 from local clients"));
    assert_int_equal(descriptors_share(UINT64_MAX, 3, &d), 0); /* RLIM_INFINITY */
    assert_int_equal(d.conns, NET_CONNS_MAX);
}
