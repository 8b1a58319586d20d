/* Walks the run-length encoded part table of an S3 object, and checks content against the object's ETag. */
#include "node/base/s3_parts.h"

#include <string.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"

void s3_part_cursor_start(struct s3_part_cursor *c, struct s3_layout layout, size_t checksum_size) {
    struct cbor_reader table;
    size_t size = 0;
    *c = (struct s3_part_cursor){.layout = layout, .checksum_size = checksum_size};
    if (!layout.part_table) {
        return;
    }
    cbor_reader_init(&table, layout.part_table, layout.part_table_size);
    const uint8_t *checksums = cbor_get_bytes(&table, table.size, &size);
    c->table_offset = table.error ? table.size : table.offset;
    if (!table.error && size > 0 && size == checksum_size * layout.part_count) {
        c->checksums = checksums;
    }
}

static bool begin_run(struct s3_part_cursor *c) {
    const struct s3_layout *layout = &c->layout;
    struct cbor_reader table;
    cbor_reader_init(&table, layout->part_table + c->table_offset, layout->part_table_size - c->table_offset);
    c->part.number += (uint32_t)cbor_get_uint(&table, S3_PARTS_MAX);
    c->run_left = cbor_get_uint(&table, S3_PARTS_MAX);
    c->part.size = cbor_get_uint(&table, layout->size);
    c->table_offset += table.offset;
    return !table.error && c->run_left > 0;
}

bool s3_part_cursor_next(struct s3_part_cursor *c) {
    const struct s3_layout *layout = &c->layout;
    const uint32_t part_count = layout->part_table ? layout->part_count : 1;
    if (c->index >= part_count) {
        return false;
    }
    c->offset += c->part.size;
    if (!layout->part_table) {
        c->part.size = layout->size;
        c->index = 1;
        return true;
    }

    bool has_run = c->run_left > 0;
    if (!has_run) {
        has_run = begin_run(c);
    }
    if (!has_run || c->part.size > layout->size - c->offset) {
        c->index = layout->part_count;
        return false;
    }

    c->run_left--;
    c->part.number++;
    if (c->checksums) {
        c->part.checksum = c->checksums + c->index * c->checksum_size;
    } else {
        c->part.checksum = NULL;
    }
    c->index++;
    return true;
}

/* ---- the ETag ---------------------------------------------------------------------------------------------------- */

int s3_etag_check_init(struct s3_etag_check *e, struct s3_layout layout) {
    *e = (struct s3_etag_check){0};
    s3_part_cursor_start(&e->parts, layout, 0);
    e->has_part = s3_part_cursor_next(&e->parts);
    TRY(sse_md5_new(&e->of_part));
    return sse_md5_new(&e->of_parts);
}

static void end_complete_parts(struct s3_etag_check *e) {
    while (e->has_part && e->position == e->parts.part.size) {
        if (!sse_md5_finish(e->of_part, e->md5)) {
            e->is_broken = true;
        }
        sse_md5_add(e->of_parts, e->md5, sizeof(e->md5));
        e->position = 0;
        e->has_part = s3_part_cursor_next(&e->parts);
    }
}

void s3_etag_check_add(struct s3_etag_check *e, const uint8_t *bytes, size_t size) {
    while (size > 0 && e->has_part) {
        const uint64_t rest = e->parts.part.size - e->position;
        const size_t taken = (size_t)MIN(size, rest);
        sse_md5_add(e->of_part, bytes, taken);
        e->position += taken;
        bytes += taken;
        size -= taken;
        end_complete_parts(e);
    }
    if (size > 0) {
        e->is_broken = true;
    }
}

bool s3_etag_check_matches(struct s3_etag_check *e, const uint8_t md5[SSE_MD5_SIZE]) {
    end_complete_parts(e);
    if (e->parts.layout.part_count > 0 && !sse_md5_finish(e->of_parts, e->md5)) {
        return false;
    }
    return !e->has_part && !e->is_broken && memcmp(e->md5, md5, sizeof(e->md5)) == 0;
}

void s3_etag_check_release(struct s3_etag_check *e) {
    sse_md5_free(e->of_part);
    sse_md5_free(e->of_parts);
}
