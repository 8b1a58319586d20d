#include "cli/gateways/s3/objects/part_table.h"

#include "node/base/codec.h"

static void put_checksums(struct http_arena *a, struct buf *b, const struct s3_part *parts, size_t count, size_t size) {
    uint8_t *all = http_arena_alloc(a, count * size + 1);
    for (size_t at = 0; at < count * size; at++) {
        all[at] = parts[at / size].checksum[at % size];
    }
    cbor_put_bytes(b, all, count * size);
}

static void put_runs(struct buf *b, const struct s3_part *parts, size_t count) {
    for (size_t first = 0, end = 0; first < count; first = end) {
        for (end = first + 1; end < count; end++) {
            if (parts[end].size != parts[first].size || parts[end].number != parts[end - 1].number + 1) {
                break;
            }
        }
        const uint32_t previous = first > 0 ? parts[first - 1].number : 0;
        cbor_put_uint(b, parts[first].number - previous - 1);
        cbor_put_uint(b, end - first);
        cbor_put_uint(b, parts[first].size);
    }
}

bool s3_part_table_encode(struct http_arena *a, const struct s3_part *parts, size_t count, struct s3_object *o) {
    enum s3_algorithm algorithm = o->summary.checksum.algorithm;
    size_t checksum_size = 0;
    if (algorithm != S3_NO_CHECKSUM && parts[0].checksum) {
        checksum_size = s3_algorithm_info(algorithm)->size;
    }
    struct buf b;
    buf_init(&b, S3_PART_TABLE_MAX);
    put_checksums(a, &b, parts, count, checksum_size);
    put_runs(&b, parts, count);
    if (b.error) {
        buf_clear(&b);
        put_checksums(a, &b, parts, count, 0);
        put_runs(&b, parts, count);
    }
    o->part_table_size = 0;
    o->part_table = NULL;
    if (!b.error) {
        o->part_table_size = b.size;
        o->part_table = (const uint8_t *)http_arena_copy(a, b.bytes, b.size);
    }
    buf_release(&b);
    return o->part_table != NULL;
}

void s3_part_cursor_init(struct s3_part_cursor *c, const struct s3_object *o) {
    enum s3_algorithm algorithm = o->summary.checksum.algorithm;
    size_t checksum_size = 0;
    if (algorithm != S3_NO_CHECKSUM) {
        checksum_size = s3_algorithm_info(algorithm)->size;
    }
    s3_part_cursor_start(c, s3_layout_of(o), checksum_size);
}
