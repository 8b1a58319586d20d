/* The stored position of a scrub. */
#include "node/chunks/scrub_internal.h"
#include "tests/unit/test.h"

#define STAGE_OFFSET 7        /* after the head of the array and six fields of one byte */
#define STAGE_RELEASED_MAX 11 /* Release 0.4.0 takes a higher number for corruption. */

TEST(a_position_in_any_table_keeps_the_released_format) {
    for (enum scrub_stage stage = 0; stage <= SCRUB_STAGES; stage++) {
        const struct scrub_row row = {.place = {.stage = stage, .key = "a key", .key_size = 5}};
        struct scrub_row decoded;
        struct buf b;
        buf_init(&b, 1024);
        scrub_row_encode(&row, &b);
        assert_in_range(b.bytes[STAGE_OFFSET], stage > 0, STAGE_RELEASED_MAX);
        assert_int_equal(scrub_row_decode((struct slice){b.bytes, b.size}, &decoded), 0);
        assert_int_equal(decoded.place.stage, stage);
        assert_int_equal(decoded.place.key_size, row.place.key_size);
        assert_memory_equal(decoded.place.key, row.place.key, row.place.key_size);
        buf_release(&b);
    }
}
