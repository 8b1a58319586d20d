/* Any bytes as an aws-chunked body. The result must not depend on how the body is cut into pieces, or on how much the
 * sink takes. The first byte selects the mode and the size of the pieces. */
#include <string.h>

#include "cli/gateways/s3/body/chunked.h"
#include "crypto/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct decoded {
    struct buf bytes;
    size_t step;
    enum s3_error error;
};

static size_t take(void *ctx, const uint8_t *bytes, size_t size) {
    struct decoded *out = ctx;
    size = size < out->step ? size : out->step;
    buf_append(&out->bytes, bytes, size);
    return size;
}

static struct decoded decode(uint8_t mode, const uint8_t *data, size_t size, size_t piece) {
    static const struct s3_credentials credentials = {.signature = "seed", .date = "date", .scope = "scope"};
    struct decoded out = {.bytes.limit = SIZE_MAX, .step = piece / 2 + 1};
    struct s3_chunked d;
    s3_chunked_init(&d, mode & 1 ? &credentials : NULL, mode & 2 ? "x-amz-checksum-crc32" : NULL);
    for (size_t at = 0; at < size && !d.verdict.error;) {
        at += s3_chunked_feed(&d, data + at, size - at < piece ? size - at : piece, take, &out);
    }
    out.error = s3_chunked_finish(&d).error;
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) {
        return 0;
    }
    struct decoded whole = decode(data[0], data + 1, size - 1, SIZE_MAX);
    struct decoded cut = decode(data[0], data + 1, size - 1, (size_t)(data[0] >> 2) + 1);
    CHECK(whole.error == cut.error && whole.bytes.size == cut.bytes.size && whole.bytes.size < size);
    CHECK(whole.bytes.size == 0 || memcmp(whole.bytes.bytes, cut.bytes.bytes, cut.bytes.size) == 0);
    buf_release(&whole.bytes);
    buf_release(&cut.bytes);
    return 0;
}
