/* The default host name of a node, from files like /etc/machine-id. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "node/datadir/machine_id.h"
#include "crypto/errors.h"
#include "tests/unit/test.h"

#define ID "0123456789abcdef0123456789abcdef"

/* The first path never exists, so the second is the fallback. */
static int host_of(const char *text, char out[MEMBER_HOST_SIZE]) {
    char path[] = "/tmp/shoal-machine-id.XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    assert_int_equal(close(fd), 0);
    int rc = machine_id_host_from((const char *const[]){"", path, NULL}, out);
    assert_int_equal(unlink(path), 0);
    return rc;
}

/* The expected value is the start of Python's hashlib.blake2b(id, key=b"shoal host v1".ljust(32, b"\0"),
 * digest_size=32). */
TEST(the_name_is_a_keyed_hash_that_never_changes) {
    char host[MEMBER_HOST_SIZE];
    assert_int_equal(host_of(ID "\n", host), 0);
    assert_string_equal(host, "abe9e7cfa1d6ec5b");
    assert_int_equal(host_of(ID, host), 0);
    assert_string_equal(host, "abe9e7cfa1d6ec5b");
}

TEST(placeholders_of_images_name_no_host) {
    static const char *const texts[] = {"", "\n", "uninitialized\n", "00000000000000000000000000000000\n", (ID ID ID)};
    char host[MEMBER_HOST_SIZE];
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        assert_int_equal(host_of(texts[i], host), ERR_NOT_FOUND);
    }
}
