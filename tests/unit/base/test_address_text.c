/* The classes of addresses. */
#include "crypto/count_of.h"
#include "node/base/address_text.h"
#include "tests/unit/test.h"

TEST(an_address_has_one_class_and_a_name_has_none) {
    static const struct {
        const char *addr;
        char class; /* Loopback, pRivate, pUblic or Name */
    } cases[] = {
        {"127.0.0.2:1", 'L'},
        {"[::1]:1", 'L'},
        {"10.0.0.1:1", 'R'},
        {"100.64.0.1:1", 'R'},
        {"100.127.9.9:1", 'R'},
        {"169.254.3.4:1", 'R'},
        {"172.16.0.1:1", 'R'},
        {"172.31.0.1:1", 'R'},
        {"192.168.1.10:7440", 'R'},
        {"[fd00::1]:1", 'R'},
        {"[fe80::1]:1", 'R'},
        {"100.63.0.1:1", 'U'},
        {"100.128.0.1:1", 'U'},
        {"172.15.0.1:1", 'U'},
        {"172.32.0.1:1", 'U'},
        {"192.169.0.1:1", 'U'},
        {"[2001:db8::1]:1", 'U'},
        {"[fd::1]:1", 'U'},
        {"[a00::1]:1", 'U'},
        {"252.0.0.1:1", 'U'},
        {"none", 'N'},
        {"10.example.org:1", 'N'},
        {"127.example:1", 'N'},
        {"", 'N'},
        {"[x y", 'N'},
        {"[::2]:", 'N'},
        {"[::2]:1\n", 'N'},
        {"8.8.8.8:1 x", 'N'},
        {"8.8.8.8:1:2", 'N'},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_int_equal(address_is_loopback(cases[i].addr), cases[i].class == 'L');
        assert_int_equal(address_is_private(cases[i].addr), cases[i].class == 'R');
        assert_int_equal(address_is_public(cases[i].addr), cases[i].class == 'U');
        assert_int_equal(address_is_numeric(cases[i].addr), cases[i].class != 'N');
    }
}
