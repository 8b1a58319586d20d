#include "tests/unit/test.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/identity.h"

#define TESTS_MAX 512

static struct CMUnitTest tests[TESTS_MAX];
static size_t test_count;

void tests_add(const struct CMUnitTest *added, size_t count) {
    CHECK(test_count + count <= TESTS_MAX);
    for (size_t i = 0; i < count; i++) {
        tests[test_count++] = added[i];
    }
}

int tests_run(CMFixtureFunction set_up, CMFixtureFunction tear_down) {
    CHECK(test_count > 0);
    if (crypto_init() != 0) {
        return EXIT_FAILURE;
    }
    cmocka_set_test_filter(getenv("TEST_FILTER"));
    const int failed = _cmocka_run_group_tests("tests", tests, test_count, set_up, tear_down);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
