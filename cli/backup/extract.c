/* Presents the files of a catalogue as a stored tree, which cli/tree then restores as 'get -r' does. */
#include <stdlib.h>
#include <string.h>

#include "cli/backup/partial.h"
#include "cli/tree/remote_index.h"
#include "cli/tree/transfer.h"
#include "crypto/check.h"

/* Returns the JSON value into which `out` points, for the caller to release. */
static json_t *find_current(const struct partial_params *p, const struct tree_entry *e, struct saved_version *out) {
    char *key = catalog_key("file", e->name, NULL);
    json_t *file = catalog_get_value(p->catalog, key);
    if (!file) { /* it is listed without the default bucket */
        free(key);
        key = catalog_key("file", strchr(e->name, '/') + 1, NULL);
        file = catalog_get_value(p->catalog, key);
    }
    CHECK(catalog_get_version(catalog_current_version(file), out));
    free(key);
    return file;
}

static void read_metadata(const void *ctx, const struct tree_entry *e, struct file_metadata *out) {
    struct saved_version v;
    json_t *file = find_current(ctx, e, &v);
    metadata_decode(&v.attributes, out);
    json_decref(file);
}

static int read_content(const void *ctx, const struct tree_entry *e, tree_sink *sink, void *sink_ctx) {
    const struct partial_params *p = ctx;
    char fault[BLOCK_FAULT_SIZE];
    struct saved_version v;
    json_t *file = find_current(p, e, &v);
    uint64_t total = 0;
    int rc = CLI_DONE;
    for (size_t i = 0, size = 0; rc == CLI_DONE && i < json_array_size(v.blocks); i++) {
        char *bytes = block_read(p->archive, json_array_get(v.blocks, i), &size, fault);
        total += size;
        if (!bytes) {
            cli_error("cannot restore %s: %s/%s", e->name, p->archive->path, fault);
            rc = CLI_FAILED;
        } else if (total <= v.size) {
            rc = sink(sink_ctx, (const uint8_t *)bytes, size);
        }
        free(bytes);
    }
    if (rc == CLI_DONE && total != v.size) {
        cli_error("cannot restore %s: its blocks do not add up to its size", e->name);
        rc = CLI_FAILED;
    }
    json_decref(file);
    return rc;
}

static void add_entry(void *entries, const char *name, const struct saved_version *v, bool is_current) {
    struct shoal_file listed = {.name = name, .size = v->size};
    memcpy(listed.digest.bytes, v->digest.bytes, DIGEST_SIZE);
    listed.attributes.mode = v->attributes.mode;
    if (is_current) {
        struct tree_entry *e = remote_index_add(entries, &listed);
        metadata_decode(&v->attributes, &e->metadata);
        e->has_record = false;
    }
}

int partial_extract(const struct partial_params *p, const char *directory) {
    const struct tree_source source = {.ctx = p, .read_metadata = read_metadata, .read_content = read_content};
    struct tree_entries entries = {0};
    struct tree_options o;
    tree_options_init(&o, p->args, PLAN_RESTORE);
    o.source = &source;
    o.plan.skip_unchanged = o.plan.checksum = true;
    o.plan.keep_existing = !p->overwrite;
    o.dry_run = p->dry_run;
    o.json = p->json;
    catalog_each_version(p->catalog, add_entry, &entries);
    entries_finish(&entries);
    const int rc = tree_restore_entries(&o, &entries, directory);
    tree_options_release(&o);
    return rc;
}
