/* The same content under any name repairs a version, so a saved one is found by its digest, even after a rename. A file
 * in a bucket with the layout fs has no digest, and is found by its path. */
#include "cli/recovery/lost_selection.h"

#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/selection.h"
#include "cli/term/connect.h"
#include "crypto/check.h"

struct lost_content {
    char digest[HEX_SIZE(DIGEST_SIZE)]; /* "" if it is unknown */
};

static void read_digest(struct shoal *shoal, const struct lost_entry *row, struct lost_content *out) {
    const struct shoal_file *file;
    struct shoal_op *op = shoal_stat(shoal, row->name, &row->lost.version);
    if (cli_report(op, shoal_file_info(op, &file)) == CLI_DONE) {
        hex_encode(file->digest.bytes, DIGEST_SIZE, out->digest);
    }
    shoal_op_free(op);
}

static void offer(json_t *wanted, const struct digest *digest, json_t *version) {
    char hex[HEX_SIZE(DIGEST_SIZE)];
    hex_encode(digest->bytes, DIGEST_SIZE, hex);
    if (json_is_null(json_object_get(wanted, hex))) {
        CHECK(json_object_set(wanted, hex, version) == 0);
    }
}

/* `wanted` maps digests to null. Replaces each null with a saved version that has this content, if there is one. */
static void find_contents(struct catalog *whole, json_t *wanted) {
    struct catalog_cursor *cursor = catalog_scan(whole, CATALOG_KIND("file"));
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item file;
        struct saved_version saved;
        catalog_item_init(&file, entry);
        const json_t *versions = json_object_get(file.value, "versions");
        for (size_t i = 0; i < json_array_size(versions); i++) {
            json_t *version = json_array_get(versions, i);
            CHECK(catalog_get_version(version, &saved));
            if (!saved.is_marker && !saved.inode) {
                offer(wanted, &saved.swarm_digest, version);
                offer(wanted, &saved.digest, version);
            }
        }
        catalog_item_release(&file);
    }
    catalog_cursor_free(cursor);
}

/* The current version comes last. A file without a lost current version counts as removed. */
static bool select_version(const struct lost_entry *row, json_t *saved, struct catalog *out) {
    if (!json_is_object(saved)) {
        return false;
    }
    char *key = catalog_key("file", row->name, NULL);
    json_t *file = catalog_get_value(out, key);
    if (!file) {
        file = record_pack("{s[]sb}", "versions", "removed", true);
    }
    json_t *versions = json_object_get(file, "versions");
    json_t *version = json_copy(saved);
    CHECK(json_object_set_new(version, "version", record_hex(&row->lost.version, sizeof(row->lost.version))) == 0);
    if (strcmp(row->state, "current") == 0) {
        record_append(versions, version);
        CHECK(json_object_set_new(file, "removed", json_false()) == 0);
    } else {
        CHECK(json_array_insert_new(versions, 0, version) == 0);
    }
    catalog_set(out, key, record_text(file));
    return true;
}

/* The path is checked first, because a selection would otherwise take it for a folder or a prefix. */
static bool select_path(const struct lost_entry *row, struct catalog *whole, struct saved_keys *keys,
                        struct catalog *out) {
    const struct file_selection one = {.names = &row->name, .count = 1, .keys = keys};
    char *key = catalog_key("file", row->name, NULL);
    json_t *file = catalog_get_value(whole, key);
    bool is_selected = false;
    if (catalog_current_version(file) && catalog_file_is_fs(file)) {
        selection_apply(&one, whole, &is_selected, out);
    }
    json_decref(file);
    free(key);
    return is_selected;
}

size_t lost_select(struct shoal *shoal, const struct lost_rows *rows, struct catalog *whole, struct saved_keys *keys,
                   struct catalog *out) {
    struct lost_content *contents = calloc(rows->count + 1, sizeof(*contents));
    json_t *wanted = record_pack("{}");
    size_t missing = 0;
    CHECK(contents);
    for (size_t i = 0; i < rows->count; i++) {
        if (!rows->items[i].is_in_tree && rows->items[i].lost.part == 0) {
            read_digest(shoal, &rows->items[i], &contents[i]);
            CHECK(json_object_set_new(wanted, contents[i].digest, json_null()) == 0);
        }
    }
    find_contents(whole, wanted);

    for (size_t i = 0; i < rows->count; i++) {
        char plain[SHOAL_NAME_MAX + 1];
        const struct lost_entry *row = &rows->items[i];
        const bool is_selected = row->is_in_tree
                                     ? select_path(row, whole, keys, out)
                                     : select_version(row, json_object_get(wanted, contents[i].digest), out);
        if (!is_selected && !row->is_orphan) {
            cli_error("%s (%s) is not repaired: its %s was not found in the snapshot",
                      saved_keys_plain_name(keys, row->name, plain), row->state, row->is_in_tree ? "path" : "content");
            missing++;
        }
    }
    json_decref(wanted);
    free(contents);
    return missing;
}
