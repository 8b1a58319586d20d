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
        cbor_put_uint(b, parts[first].number - (first > 0 ? parts[first - 1].number : 0) - 1);
        cbor_put_uint(b, end - first);
        cbor_put_uint(b, parts[first].size);
    }
}

bool s3_part_table_encode(struct http_arena *a, const struct s3_part *parts, size_t count, struct s3_object *o) {
    enum s3_algorithm algorithm = o->summary.checksum.algorithm;
    size_t checksum_size = algorithm != S3_NO_CHECKSUM && parts[0].checksum ? s3_algorithm_info(algorithm)->size : 0;
    struct buf b;
    buf_init(&b, S3_PART_TABLE_MAX);
    put_checksums(a, &b, parts, count, checksum_size);
    put_runs(&b, parts, count);
    if (b.error) {
        buf_clear(&b);
        put_checksums(a, &b, parts, count, 0);
        put_runs(&b, parts, count);
    }
    o->part_table_size = b.error ? 0 : b.size;
    o->part_table = b.error ? NULL : (const uint8_t *)http_arena_copy(a, b.bytes, b.size);
    buf_release(&b);
    return o->part_table != NULL;
}

void s3_part_cursor_init(struct s3_part_cursor *c, const struct s3_object *o) {
    enum s3_algorithm algorithm = o->summary.checksum.algorithm;
    struct cbor_reader table;
    size_t size = 0;
    *c = (struct s3_part_cursor){.object = o};
    if (!o->part_table) {
        return;
    }
    cbor_reader_init(&table, o->part_table, o->part_table_size);
    const uint8_t *checksums = cbor_get_bytes(&table, table.size, &size);
    c->table_offset = table.error ? table.size : table.offset;
    c->checksum_size = algorithm == S3_NO_CHECKSUM ? 0 : s3_algorithm_info(algorithm)->size;
    if (!table.error && size > 0 && size == c->checksum_size * o->summary.part_count) {
        c->checksums = checksums;
    }
}

static bool begin_run(struct s3_part_cursor *c) {
    const struct s3_object *o = c->object;
    struct cbor_reader table;
    cbor_reader_init(&table, o->part_table + c->table_offset, o->part_table_size - c->table_offset);
    c->part.number += (uint32_t)cbor_get_uint(&table, S3_PARTS_MAX);
    c->run_left = cbor_get_uint(&table, S3_PARTS_MAX);
    c->part.size = cbor_get_uint(&table, o->summary.size);
    c->table_offset += table.offset;
    return !table.error && c->run_left > 0;
}

bool s3_part_cursor_next(struct s3_part_cursor *c) {
    const struct s3_object *o = c->object;
    if (c->index >= (o->part_table ? o->summary.part_count : 1)) {
        return false;
    }
    c->offset += c->part.size;
    if (!o->part_table) {
        c->part.size = o->summary.size;
        c->index = 1;
        return true;
    }
    if ((c->run_left == 0 && !begin_run(c)) || c->part.size > o->summary.size - c->offset) {
        c->index = o->summary.part_count;
        return false;
    }
    c->run_left--;
    c->part.number++;
    c->part.checksum = c->checksums ? c->checksums + c->index * c->checksum_size : NULL;
    c->index++;
    return true;
}
