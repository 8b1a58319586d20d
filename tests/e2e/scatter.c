/* scatter DIR FIRST COUNT: stores small files whose names are the digests of these numbers, 128 at a time. Three of
 * them fill a leaf of the state. It prints the error of each put that fails. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/lib/shoal.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/identity.h"

#define AT_ONCE 128
#define FILE_SIZE 700

static struct shoal_op *put_numbered(struct shoal *s, unsigned long number) {
    static const uint8_t content[FILE_SIZE];
    char name[HEX_SIZE(DIGEST_SIZE)];
    struct digest digest;
    digest_of_parts(&(const struct digest_part){&number, sizeof(number)}, 1, &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, name);
    return shoal_put_bytes(s, name, content, sizeof(content), NULL);
}

int main(int argc, char **argv) {
    struct shoal_op *puts_under_way[AT_ONCE];
    struct shoal *s;
    int status = 0;
    CHECK(argc == 4);
    const char *dir = argv[1];
    const unsigned long first = strtoul(argv[2], NULL, 10), count = strtoul(argv[3], NULL, 10);
    CHECK(shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = &dir, .dir_count = 1), &s) == 0);
    for (unsigned long i = 0; i < count + AT_ONCE; i++) {
        if (i >= AT_ONCE && shoal_finish(puts_under_way[i % AT_ONCE]) != 0) {
            (void)fprintf(stderr, "%s\n", shoal_error());
            status = 1;
        }
        if (i < count) {
            puts_under_way[i % AT_ONCE] = put_numbered(s, first + i);
        }
    }
    shoal_close(s);
    return status;
}
