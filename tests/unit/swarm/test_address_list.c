/* A member's known addresses: the most likely one comes first, and the oldest is dropped. */
#include <string.h>

#include "node/peers/peers.h"
#include "tests/unit/test.h"

static void is(const struct address_list *w, const char *const addrs[PEERS_ADDRS]) {
    for (size_t i = 0; i < PEERS_ADDRS; i++) {
        assert_string_equal(w->addrs[i], addrs[i]);
    }
}

TEST(the_last_that_was_named_is_the_likeliest) {
    struct address_list w = {0};
    (void)state;
    assert_true(address_list_promote(&w, "a:1"));
    assert_false(address_list_promote(&w, "a:1"));
    is(&w, (const char *const[]){"a:1", "", "", ""});
    assert_true(address_list_promote(&w, "b:22"));
    assert_true(address_list_promote(&w, "c:333"));
    is(&w, (const char *const[]){"c:333", "b:22", "a:1", ""});
}

TEST(one_that_is_known_moves_to_the_front) {
    struct address_list w = {.addrs = {"a:1", "b:22", "c:333", "d:4444"}};
    (void)state;
    assert_true(address_list_promote(&w, "c:333"));
    is(&w, (const char *const[]){"c:333", "a:1", "b:22", "d:4444"});
}

TEST(of_too_many_the_last_is_forgotten) {
    struct address_list w = {.addrs = {"a:1", "b:22", "c:333", "d:4444"}};
    (void)state;
    assert_true(address_list_promote(&w, "e:5"));
    is(&w, (const char *const[]){"e:5", "a:1", "b:22", "c:333"});
}
