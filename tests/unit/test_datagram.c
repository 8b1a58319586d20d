#include "crypto/datagram.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "crypto/errors.h"

static const uint8_t nonce[DATAGRAM_NONCE_SIZE] = "any twenty-four bytes..";

static void who_knows_the_secret_hears_it(void **state) {
    (void)state;
    static const size_t sizes[] = {0, 1, 200, DATAGRAM_MESSAGE_MAX};
    uint8_t key[DATAGRAM_KEY_SIZE], whisper[DATAGRAM_SIZE], said[DATAGRAM_MESSAGE_MAX], heard[DATAGRAM_MESSAGE_MAX];
    memset(said, 'x', sizeof(said));
    datagram_key("secret", 6, key);
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        size_t size = 999;
        datagram_seal(key, nonce, said, sizes[i], whisper);
        assert_int_equal(datagram_open(key, whisper, sizeof(whisper), heard, &size), 0);
        assert_int_equal(size, sizes[i]);
        assert_memory_equal(heard, said, size);
    }
}

static void to_others_it_is_noise(void **state) {
    (void)state;
    uint8_t key[DATAGRAM_KEY_SIZE], other[DATAGRAM_KEY_SIZE], whisper[DATAGRAM_SIZE], heard[DATAGRAM_MESSAGE_MAX];
    size_t size;
    datagram_key("secret", 6, key);
    datagram_key("secreu", 6, other);
    datagram_seal(key, nonce, "here", 4, whisper);
    assert_int_equal(datagram_open(other, whisper, sizeof(whisper), heard, &size), ERR_AUTH);
    assert_int_equal(datagram_open(key, whisper, sizeof(whisper) - 1, heard, &size), ERR_AUTH);
    assert_int_equal(datagram_open(key, whisper, 0, heard, &size), ERR_AUTH);
    for (size_t i = 0; i < sizeof(whisper); i++) {
        whisper[i] ^= 1;
        assert_int_equal(datagram_open(key, whisper, sizeof(whisper), heard, &size), ERR_AUTH);
        whisper[i] ^= 1;
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_knows_the_secret_hears_it),
        cmocka_unit_test(to_others_it_is_noise),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
