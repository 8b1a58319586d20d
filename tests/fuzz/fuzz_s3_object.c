/* Any bytes as the system part of a file, as a Range or If-Match header, and as a file of master keys. The first byte
 * is the size of the summary. Neither the parts of an object that is accepted nor a range may lie outside it. */
#include "cli/gateways/s3/objects/conditions.h"
#include "cli/gateways/s3/objects/master_keys.h"
#include "crypto/check.h"

#define FILE_SIZE 12

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_record(struct http_arena *arena, const struct shoal_file *file) {
    struct s3_part_cursor parts;
    struct s3_object o;
    if (s3_object_decode(arena, file, &o) != 0) {
        return;
    }
    (void)s3_checksum_text(arena, &o.summary);
    for (s3_part_cursor_init(&parts, &o); s3_part_cursor_next(&parts);) {
        CHECK(parts.index <= S3_PARTS_MAX && parts.offset + parts.part.size <= FILE_SIZE);
        if (parts.part.checksum) {
            (void)http_arena_copy(arena, parts.part.checksum, s3_algorithm_info(o.summary.checksum.algorithm)->size);
        }
    }
}

static void check_key_file(const char *text) {
    struct s3_master_keys keys;
    char error[S3_KEYS_ERROR_SIZE];
    if (s3_master_keys_parse(text, &keys, error)) {
        const struct s3_master_key *current = &keys.at[keys.current];
        CHECK(s3_master_name_is_valid(current->name) && s3_master_key_find(&keys, current->name) == current);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct http_arena arena = {0};
    struct http_range_spec spec;
    struct http_range range;
    if (size == 0) {
        return 0;
    }
    if (data[0] < size) {
        const struct shoal_system system = {data + 1, data[0], data + 1 + data[0], size - 1 - data[0]};
        check_record(&arena, &(const struct shoal_file){.size = FILE_SIZE, .system = system});
    }
    const char *header = http_arena_copy(&arena, data, size);
    if (http_parse_range(header, &spec) && http_resolve_range(&spec, FILE_SIZE, &range)) {
        CHECK(range.length > 0 && range.offset < FILE_SIZE && range.length <= FILE_SIZE - range.offset);
    }
    (void)s3_etag_matches(header, &(const struct s3_summary){0}, true);
    check_key_file(header);
    http_arena_release(&arena);
    return 0;
}
