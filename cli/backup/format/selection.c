/* Selects the files of a snapshot by name, prefix and version, and prints them; see selection.h. */
#include "cli/backup/format/selection.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/saved_bucket.h"
#include "cli/term/format.h"
#include "cli/term/name_args.h"
#include "node/base/name_escape.h"
#include "crypto/check.h"

const char *selection_full_name(const char *name, char out[FULL_NAME_SIZE]) {
    (void)snprintf(out, FULL_NAME_SIZE, "%s%s", strchr(name, '/') ? "" : "default/", name);
    return out;
}

static json_t *find_version(const json_t *file, const struct shoal_version *id) {
    const json_t *versions = json_object_get(file, "versions");
    struct saved_version version;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        CHECK(catalog_get_version(json_array_get(versions, i), &version));
        if (memcmp(&version.id, id, sizeof(*id)) == 0 && !version.is_marker) {
            return json_array_get(versions, i);
        }
    }
    return NULL;
}

static void add_parents(struct catalog *catalog, const char *name, struct catalog *out) {
    char *path = strdup(name);
    bool is_known = false;
    CHECK(path);
    for (char *slash; !is_known && (slash = strrchr(path, '/')); *slash = '\0') {
        slash[1] = '\0';
        char *key = catalog_key("parent", path, NULL);
        char *known = catalog_get(out, key);
        char *file = catalog_key("file", path, NULL);
        is_known = known != NULL;
        if (is_known) {
            catalog_set(out, key, known);
        } else {
            catalog_set(out, key, catalog_get(catalog, file));
        }
        free(file);
    }
    free(path);
}

/* Takes `text`, the value of the file. Returns false if that is NULL, or lacks the selected version.
 * The files of one prefix have the same unselected parents, so a flat bucket needs only those of the first. */
static bool add_file(const struct file_selection *s, struct catalog *catalog, const char *name, char *text,
                     bool is_first, struct catalog *out) {
    char full[FULL_NAME_SIZE];
    if (text && memcmp(&s->version, &(const struct shoal_version){0}, sizeof(s->version)) != 0) {
        json_t *file = json_loads(text, 0, NULL);
        json_t *version = find_version(file, &s->version);
        free(text);
        if (version) {
            text = record_text(record_pack("{s[O]sb}", "versions", version, "removed", false));
        } else {
            text = NULL;
        }
        json_decref(file);
    }
    if (!text) {
        return false;
    }

    catalog_set(out, catalog_key("file", name, NULL), text);
    full[strcspn(selection_full_name(name, full), "/")] = '\0';
    char *bucket = catalog_key("bucket", full, NULL);
    json_t *settings = catalog_get_value(catalog, bucket);
    if (is_first || catalog_bucket_is_fs(settings)) {
        add_parents(catalog, name, out);
    }
    json_decref(settings);
    catalog_set(out, bucket, catalog_get(catalog, bucket));
    return true;
}

static bool add_named_file(const struct file_selection *s, struct catalog *catalog, const char *name,
                           struct catalog *out) {
    char *key = catalog_key("file", name, NULL);
    char *text = catalog_get(catalog, key);
    free(key);
    return add_file(s, catalog, name, text, true, out);
}

static bool has_plain_prefix(const struct file_selection *s, const char *name, const char *prefix, size_t size) {
    char plain[SHOAL_NAME_MAX + 1];
    const struct bucket_key *key = saved_keys_find(s->keys, prefix);
    if (!key || key != saved_keys_find(s->keys, name)) {
        return false;
    }
    return strncmp(saved_keys_plain_name(s->keys, name, plain), prefix, size) == 0;
}

/* A name in the default bucket matches with and without its bucket. */
static bool add_prefix(const struct file_selection *s, struct catalog *catalog, const char *prefix, size_t size,
                       struct catalog *out) {
    struct catalog_cursor *cursor = catalog_scan(catalog, CATALOG_KIND("file"));
    char full[FULL_NAME_SIZE];
    bool any = false;
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        json_t *key = json_loads(entry->key, 0, NULL);
        const char *name = json_string_value(json_array_get(key, 1));
        CHECK(name);
        if (strncmp(name, prefix, size) == 0 || strncmp(selection_full_name(name, full), prefix, size) == 0 ||
            has_plain_prefix(s, name, prefix, size)) {
            char *text = strdup(entry->value);
            CHECK(text);
            if (add_file(s, catalog, name, text, !any, out)) {
                any = true;
            }
        }
        json_decref(key);
    }
    catalog_cursor_free(cursor);
    return any;
}

static bool add_name(const struct file_selection *s, struct catalog *catalog, const char *text, struct catalog *out) {
    char name[SHOAL_NAME_MAX + 2], full[FULL_NAME_SIZE];
    const bool has_scheme = names_has_scheme(text);
    text = names_without_scheme(text);
    const size_t size = strlen(text);
    if (size == 0 || size > SHOAL_NAME_MAX) {
        return false;
    }

    const bool is_folder = text[size - 1] == '/' || (has_scheme && !strchr(text, '/'));
    if (!is_folder && shoal_check_name(text, size, name) == 0 && add_named_file(s, catalog, name, out)) {
        return true;
    }
    if (!is_folder && saved_keys_stored_name(s->keys, text, name) == name && add_named_file(s, catalog, name, out)) {
        return true;
    }
    /* With the layout fs, a name keeps even the bucket "default". */
    if (!is_folder && name_is_plain(text) && add_named_file(s, catalog, selection_full_name(text, full), out)) {
        return true;
    }

    (void)snprintf(name, sizeof(name), "%s%s", text, text[size - 1] == '/' ? "" : "/");
    if (add_prefix(s, catalog, name, strlen(name), out)) {
        return true;
    }
    if (text[size - 1] != '*') {
        return false;
    }
    return add_prefix(s, catalog, text, size - 1, out);
}

/* The tree commands store a local name with escapes, and the library stores control characters as they are. */
static bool add_either_spelling(const struct file_selection *s, struct catalog *catalog, const char *text,
                                struct catalog *out) {
    char raw[FULL_NAME_SIZE], escaped[FULL_NAME_SIZE];
    if (add_name(s, catalog, text, out)) {
        return true;
    }
    if (name_is_plain(text) || (size_t)snprintf(raw, sizeof(raw), "%s", text) >= sizeof(raw)) {
        return false;
    }
    name_unescape(raw);
    return name_escape(raw, escaped, sizeof(escaped)) && add_name(s, catalog, escaped, out);
}

void selection_apply(const struct file_selection *s, struct catalog *catalog, bool *matched, struct catalog *out) {
    if (s->count == 0) {
        (void)add_prefix(s, catalog, "", 0, out);
    }
    for (size_t i = 0; i < s->count; i++) {
        if (add_either_spelling(s, catalog, s->names[i], out)) {
            matched[i] = true;
        }
    }
}

void selection_add_rules(struct catalog *catalog, struct catalog *selected) {
    struct catalog rules;
    catalog_init(&rules, catalog->files.archive);
    struct catalog_cursor *cursor = catalog_scan(selected, CATALOG_KIND("bucket"));
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item item;
        struct bucket_description bucket;
        catalog_item_init(&item, entry);
        saved_bucket_load(catalog, &item, &bucket);
        saved_bucket_add_rules(&rules, &bucket);
        bucket_description_release(&bucket);
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
    saved_holders_copy(catalog, &rules);
    catalog_move(selected, &rules);
}

struct version_printer {
    const struct saved_keys *keys;
    uint64_t snapshot;
    struct json_writer *json;
};

static const char *state_name(const struct saved_version *version, bool is_current) {
    if (version->is_lost) {
        return "lost";
    }
    if (version->is_marker) {
        return "marker";
    }
    return is_current ? "current" : "old";
}

static void print_version(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    const struct version_printer *printer = ctx;
    char id[HEX_SIZE(sizeof(version->id))], modified[FORMAT_TIME_MAX];
    const char *state = state_name(version, is_current);
    const struct bucket_key *key = saved_keys_find(printer->keys, name);
    struct saved_version unsealed;
    char plain[SHOAL_NAME_MAX + 1];
    if (key) {
        name = saved_keys_plain_name(printer->keys, name, plain);
        unsealed = *version;
        (void)version_unseal(key, name, &unsealed, &(struct seal){0}); /* a marker has no seal */
        version = &unsealed;
    }

    hex_encode(version->id.bytes, sizeof(version->id), id);
    format_time(version->modified_ms, modified);
    if (printer->json) {
        JSON_PUT_OBJECT(printer->json, NULL, json_uint("snapshot", printer->snapshot), json_text("name", name),
                        json_big_uint("size", version->size), json_text("modified", modified), json_text("version", id),
                        json_hex("digest", version->digest.bytes, DIGEST_SIZE), json_text("state", state));
    } else {
        printf("%-4" PRIu64 "%14" PRIu64 "  %-20s  %s  %-7s  ", printer->snapshot, version->size, modified, id, state);
        format_name(stdout, name, strlen(name));
        putchar('\n');
    }
}

void selection_print(struct catalog *catalog, const struct saved_keys *keys, uint64_t snapshot,
                     struct json_writer *json) {
    catalog_each_version(catalog, print_version,
                         &(struct version_printer){.keys = keys, .snapshot = snapshot, .json = json});
}
