/* The text codec of plain files must agree with the JSON library, which handles all other entries. */
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/plain_file.h"
#include "tests/unit/test.h"

static const struct digest block = {{0xab, 0x09}};
static const struct shoal_file empty = {.modified_ms = 1};
static const struct shoal_file object = {.raw_size = 4096,
                                         .modified_ms = RECORD_EXACT_MAX,
                                         .version = {{0xf0, 2}},
                                         .digest = {{3, 0x9a}},
                                         .attributes = {0100644, RECORD_EXACT_MAX + 1, (const uint8_t *)"user", 4},
                                         .system = {(const uint8_t *)"etag", 4, (const uint8_t *)"\xff", 1}};

static void assert_bytes(const void *a, size_t a_size, const void *b, size_t b_size) {
    assert_int_equal(a_size, b_size);
    assert_memory_equal(a, b, a_size);
}

/* Returns whether the text is that of a plain file. */
static bool compare_decoders(const char *text) {
    struct saved_version plain, parsed;
    json_t *blocks = plain_file_decode(text, &plain);
    if (!blocks) {
        return false;
    }
    json_t *file = json_loads(text, 0, NULL);
    assert_true(catalog_get_version(catalog_current_version(file), &parsed));
    assert_true(json_equal(blocks, parsed.blocks));
    assert_memory_equal(&plain.id, &parsed.id, sizeof(plain.id));
    assert_true(digest_equal(&plain.swarm_digest, &parsed.swarm_digest));
    assert_int_equal(plain.data_size, parsed.data_size);
    assert_int_equal(plain.modified_ms, parsed.modified_ms);
    assert_int_equal(plain.attributes.mode, parsed.attributes.mode);
    assert_int_equal(plain.attributes.mtime_ns, parsed.attributes.mtime_ns);
    assert_bytes(plain.user, plain.attributes.user_size, parsed.user, parsed.attributes.user_size);
    assert_bytes(plain.summary, plain.system.summary_size, parsed.summary, parsed.system.summary_size);
    assert_bytes(plain.details, plain.system.details_size, parsed.details, parsed.system.details_size);

    char *canonical = record_text(file);
    assert_string_equal(canonical, text);
    free(canonical);
    json_decref(blocks);
    return true;
}

TEST(a_plain_file_is_canonical_json) {
    char *texts[] = {plain_file_encode(&empty, NULL), plain_file_encode(&object, &block)};
    (void)state;
    assert_non_null(strstr(texts[1], "\"details\":\"ff\""));
    assert_non_null(strstr(texts[1], "\"size\":4096,\"summary\":\"65746167\",\"user\":\"75736572\""));
    for (size_t i = 0; i < 2; i++) {
        assert_true(compare_decoders(texts[i]));
        free(texts[i]);
    }
}

TEST(a_changed_text_is_refused_or_read_alike) {
    static const char replacements[] = "09aAg\",]} -\\"; /* and the terminator */
    char *text = plain_file_encode(&object, &block);
    (void)state;
    for (char *at = text; *at; at++) {
        const char original = *at;
        for (size_t i = 0; i < sizeof(replacements); i++) {
            *at = replacements[i];
            (void)compare_decoders(text);
        }
        *at = original;
    }
    free(text);
}

TEST(a_key_is_canonical_json) {
    for (int c = 1; c <= INT8_MAX; c++) {
        const char name[] = {'b', '/', (char)c, ']', '\xc3', '\xa9', '\0'};
        char *key = catalog_key("file", name, NULL);
        char *canonical = record_text(record_pack("[ss]", "file", name));
        char *decoded = catalog_file_name(key);
        assert_string_equal(key, canonical);
        assert_string_equal(decoded, name);
        free(key);
        free(canonical);
        free(decoded);
    }
    assert_null(catalog_file_name("[\"file\",\"b/k"));
    assert_null(catalog_file_name("[\"space\",\"s\"]"));
}
