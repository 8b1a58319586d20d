/* The parts of an object: their checksums, if these fit, and then runs of parts of one size. */
#include "cli/gateways/s3/objects/part_table.h"

#include "node/base/codec.h"

static void put_checksums(struct http_arena *arena, struct buf *buf, const struct s3_part *parts, size_t count,
                          size_t size) {
    uint8_t *all = http_arena_alloc(arena, count * size + 1);
    for (size_t at = 0; at < count * size; at++) {
        all[at] = parts[at / size].checksum[at % size];
    }
    cbor_put_bytes(buf, all, count * size);
}

static void put_runs(struct buf *buf, const struct s3_part *parts, size_t count) {
    for (size_t first = 0, end = 0; first < count; first = end) {
        for (end = first + 1; end < count; end++) {
            if (parts[end].size != parts[first].size || parts[end].number != parts[end - 1].number + 1) {
                break;
            }
        }
        const uint32_t previous = first > 0 ? parts[first - 1].number : 0;
        cbor_put_uint(buf, parts[first].number - previous - 1);
        cbor_put_uint(buf, end - first);
        cbor_put_uint(buf, parts[first].size);
    }
}

bool s3_part_table_encode(struct http_arena *arena, const struct s3_part *parts, size_t count,
                          struct s3_object *object) {
    enum s3_algorithm algorithm = object->summary.checksum.algorithm;
    size_t checksum_size = 0;
    if (algorithm != S3_NO_CHECKSUM && parts[0].checksum) {
        checksum_size = s3_algorithm_info(algorithm)->size;
    }

    struct buf b;
    buf_init(&b, S3_PART_TABLE_MAX);
    put_checksums(arena, &b, parts, count, checksum_size);
    put_runs(&b, parts, count);
    if (b.error) {
        buf_clear(&b);
        put_checksums(arena, &b, parts, count, 0);
        put_runs(&b, parts, count);
    }

    object->part_table_size = 0;
    object->part_table = NULL;
    if (!b.error) {
        object->part_table_size = b.size;
        object->part_table = (const uint8_t *)http_arena_copy(arena, b.bytes, b.size);
    }
    buf_release(&b);
    return object->part_table != NULL;
}

void s3_part_cursor_init(struct s3_part_cursor *c, const struct s3_object *object) {
    enum s3_algorithm algorithm = object->summary.checksum.algorithm;
    size_t checksum_size = 0;
    if (algorithm != S3_NO_CHECKSUM) {
        checksum_size = s3_algorithm_info(algorithm)->size;
    }
    s3_part_cursor_start(c, s3_layout_of(object), checksum_size);
}
