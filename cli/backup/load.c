/* The order of a restore:
 *
 *   1. Claim the swarm with a key that names the snapshot, and raise the era.
 *   2. Create the buckets' records, lift their limits, and store the files.
 *   3. Record that the files are complete, because the next step may expire old versions and refuse writes.
 *   4. Set the buckets' settings, the spaces and the fences.
 *   5. Remove the claim. */
#include "cli/backup/load.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/bucket_kinds.h"
#include "cli/term/bucket_keys.h"
#include "cli/term/web_spaces.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define FILES_KEY "files-complete"
#define CLAIM_SIZE 96
#define BATCH_BYTES ((size_t)64 * 1024) /* of keys and values; with one more of each, a transaction still fits */
#define QUOTA_LIFTED ((uint64_t)1 << 62)

/* ---- the claim -------------------------------------------------------------------------------------------------- */

/* Frees the operation. It is no error if nothing was found. */
static int end_lookup(struct shoal_op *op, int status) {
    int rc = CLI_DONE;
    if (status != SHOAL_ERR_NOT_FOUND) {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

/* Leaves `out` empty if the key does not exist. */
static int read_claim(struct shoal *shoal, const char *key, char out[CLAIM_SIZE]) {
    const struct shoal_key *entry;
    struct shoal_op *op = shoal_kv_get(shoal, LOAD_SPACE, key, NULL);
    int status = shoal_key_next(op, &entry);
    (void)snprintf(out, CLAIM_SIZE, "%s", status == 0 ? entry->value : "");
    return end_lookup(op, status);
}

static int refuse_data(const char *kind, const char *name) {
    cli_error("the swarm is not empty: it has %s%s; restore into a new swarm", kind, name);
    return CLI_PRECONDITION;
}

/* Ends a listing that stops at the first item with data. */
static int end_search(struct shoal_op *op, int status, const char *kind, const char *name) {
    int rc;
    if (status == 0) {
        rc = refuse_data(kind, name);
    } else {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

/* Keys with a lease belong to running programs, such as an etcd gateway that starts with its node. They are not data,
 * and neither are the dashboard's spaces, because an operator may open it before the restore. */
static int check_empty_space(struct shoal *shoal, const struct shoal_space *space) {
    const struct shoal_key *key;
    int status;
    if (space->keys == 0 || is_web_space(space->name)) {
        return CLI_DONE;
    }
    struct shoal_op *op = shoal_kv_list(shoal, space->name, "", NULL);
    do {
        status = shoal_key_next(op, &key);
    } while (status == 0 && key->lease != 0);
    return end_search(op, status, "keys in the space ", space->name);
}

static int check_empty_spaces(struct shoal *shoal) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_list_current(shoal);
    int status, rc = CLI_DONE;
    while (rc == CLI_DONE && (status = shoal_space_next(op, &space)) == 0) {
        rc = check_empty_space(shoal, space);
    }
    if (rc == CLI_DONE) {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

static int check_empty(struct shoal *shoal) {
    const struct shoal_bucket *bucket = NULL;
    const struct shoal_fence *fence;
    int status;
    struct shoal_op *op = shoal_bucket_list(shoal, NULL);
    do {
        status = shoal_bucket_next(op, &bucket);
    } while (status == 0 && bucket->files == 0 && bucket->old_versions == 0);
    TRY(end_search(op, status, "files in the bucket ", status == 0 ? bucket->name : ""));

    TRY(check_empty_spaces(shoal));

    op = shoal_fence_list(shoal);
    return end_search(op, shoal_fence_next(op, &fence), "a guarded name", "");
}

static int claim_swarm(const struct load_params *p, bool *ret_resumed) {
    char id[HEX_SIZE(DIGEST_SIZE)], claim[CLAIM_SIZE], found[CLAIM_SIZE];
    hex_encode(p->snapshot->id.bytes, DIGEST_SIZE, id);
    (void)snprintf(claim, sizeof(claim), "%" PRIu64 " %s", p->snapshot->number, id);
    const int rc = read_claim(p->shoal, LOAD_KEY, found);
    *ret_resumed = found[0] != '\0';
    if (rc != CLI_DONE) {
        return rc;
    }
    if (*ret_resumed && strcmp(found, claim) != 0) {
        cli_error("the swarm has an unfinished restore of another snapshot; resume it with its backup and --snapshot "
                  "%.*s, or restore into a new swarm",
                  (int)strcspn(found, " "), found);
        return CLI_PRECONDITION;
    }
    if (*ret_resumed) {
        return load_check_keys(p->args, p->catalog, true);
    }

    TRY(check_empty(p->shoal));
    TRY(load_check_keys(p->args, p->catalog, true));
    if (!p->force) {
        TRY(load_check_space(p));
    }
    return cli_finish(shoal_kv_put(p->shoal, LOAD_SPACE, LOAD_KEY, claim, strlen(claim),
                                   SHOAL_OPTIONS(shoal_write_options, .if_absent = true)));
}

/* ---- buckets, spaces and fences --------------------------------------------------------------------------------- */

/* NULL selects the defaults. */
static int set_bucket(struct shoal *shoal, const char *name, struct shoal_bucket_settings *settings) {
    const struct shoal_bucket *existing;
    struct shoal_op *op = shoal_bucket_list(shoal, name);
    int status = shoal_bucket_next(op, &existing);
    if (settings) {
        settings->changed_ms = status == 0 ? existing->settings.changed_ms : 0;
    }
    TRY(end_lookup(op, status));
    return cli_finish(shoal_bucket_set(shoal, name, settings));
}

/* The policy is set before the files are loaded, so that they take no more space than they did. */
static int set_storage(struct shoal *shoal, const struct catalog_item *item) {
    const struct shoal_storage_policy *found;
    struct shoal_storage_policy saved;
    CHECK(catalog_get_storage(item->value, &saved));
    struct shoal_op *op = shoal_bucket_storage(shoal, item->name);
    int status = shoal_bucket_storage_result(op, &found);
    saved.changed_ms = status == 0 ? found->changed_ms : 0;
    TRY(end_lookup(op, status == SHOAL_ERR_VERSION ? SHOAL_ERR_NOT_FOUND : status));
    if (saved.changed_ms == 0 && catalog_storage_is_default(&saved)) {
        return CLI_DONE;
    }
    return cli_finish(shoal_bucket_set_storage(shoal, item->name, &saved));
}

static bool has_default_settings(const struct catalog_item *item) {
    struct shoal_bucket_settings settings;
    struct shoal_storage_policy policy;
    CHECK(catalog_get_bucket(item->value, &settings));
    CHECK(catalog_get_storage(item->value, &policy));
    return settings.changed_ms == 0 && catalog_storage_is_default(&policy);
}

/* Restoring the defaults also resets the storage policy. */
static int restore_settings(struct shoal *shoal, const struct catalog_item *item) {
    struct shoal_bucket_settings settings;
    CHECK(catalog_get_bucket(item->value, &settings));
    return set_bucket(shoal, item->name, has_default_settings(item) ? NULL : &settings);
}

static int create_file_system(struct shoal *shoal, const struct catalog_item *item,
                              const struct shoal_bucket_options *saved) {
    if (kinds_is_flattened(item->value)) {
        cli_error("warning: release 0.3.0 has saved the file system %s without its hard links, extended attributes and "
                  "the mode of its root, which is now 1777",
                  item->name);
    }
    return cli_finish(shoal_bucket_create(shoal, item->name,
                                          SHOAL_OPTIONS(shoal_bucket_options, .adopt = true, .owner = saved->owner,
                                                        .created_ms = saved->created_ms, .layout = SHOAL_LAYOUT_FS)));
}

/* Gateways bind a bucket's policy to the date of its record, so that date is restored. Until the files are complete,
 * versioning is not suspended, and there is no default retention or encryption. */
static int create_record(struct shoal *shoal, const struct catalog_item *item) {
    const struct shoal_bucket *existing;
    struct shoal_bucket_options saved;
    CHECK(catalog_get_record(item->value, &saved));
    struct shoal_op *op = shoal_bucket_list(shoal, item->name);
    int status = shoal_bucket_next(op, &existing);
    const uint64_t found_ms = status == 0 ? existing->record.created_ms : 0;
    TRY(end_lookup(op, status));

    const bool is_restored = found_ms != 0 && found_ms == saved.created_ms;
    if (found_ms != 0 && !is_restored) {
        TRY(cli_finish(shoal_bucket_delete(shoal, item->name, NULL)));
    }

    const bool is_fs = catalog_bucket_is_fs(item->value) || kinds_is_flattened(item->value);
    if (!is_restored && is_fs) {
        return create_file_system(shoal, item, &saved);
    }
    struct shoal_key_id key_id;
    if (!is_restored && catalog_get_key_id(item->value, &key_id)) {
        TRY(cli_finish(shoal_bucket_create(shoal, item->name,
                                           SHOAL_OPTIONS(shoal_bucket_options, .owner = saved.owner,
                                                         .created_ms = saved.created_ms, .key_id = key_id))));
    }
    if (saved.created_ms == 0) {
        return CLI_DONE;
    }
    return cli_finish(shoal_bucket_update(
        shoal, item->name,
        SHOAL_OPTIONS(shoal_bucket_options, .adopt = true, .owner = saved.owner, .created_ms = saved.created_ms,
                      .versioning = saved.versioning ? SHOAL_VERSIONING_ENABLED : SHOAL_VERSIONING_OFF,
                      .object_lock = saved.object_lock)));
}

/* Before protocol version 11, a default exists only among the gateways' settings, which a whole restore loads. */
static int restore_sse(struct shoal *shoal, const char *bucket, uint64_t sse) {
    const int status =
        shoal_finish(shoal_bucket_update(shoal, bucket, SHOAL_OPTIONS(shoal_bucket_options, .sse = sse)));
    if (status == SHOAL_ERR_VERSION && sse == SHOAL_SSE_DEFAULT) {
        cli_error("warning: this swarm cannot record the default encryption of bucket %s; upgrade it, and run 'shoal "
                  "bucket set %s sse=default'",
                  bucket, bucket);
        return CLI_DONE;
    }
    return cli_report_last(status);
}

static int complete_record(struct shoal *shoal, const struct catalog_item *item) {
    struct shoal_bucket_options saved;
    CHECK(catalog_get_record(item->value, &saved));
    if (saved.sse > SHOAL_SSE_OFF) {
        TRY(restore_sse(shoal, item->name, saved.sse));
    }
    saved.sse = SHOAL_SSE_UNCHANGED;
    bool differs = saved.versioning == SHOAL_VERSIONING_SUSPENDED || saved.default_retention != SHOAL_RETENTION_NONE;
    if (differs) {
        return cli_finish(shoal_bucket_update(shoal, item->name, &saved));
    }
    return CLI_DONE;
}

static int check_key(void *ctx, struct shoal *shoal, const struct catalog_item *bucket) {
    const bool *replaces_records = ctx;
    struct shoal_key_id saved = {0}, found;
    const bool was_encrypted = catalog_get_key_id(bucket->value, &saved);
    bool is_encrypted = false;
    if (!was_encrypted && bucket_keys_may_have(bucket->name)) {
        cli_error("bucket %s is not encrypted in the backup, but this machine has a key for it; restore with --to, and "
                  "then sync the files",
                  bucket->name);
        return CLI_FAILED;
    }

    int rc = bucket_keys_find_id(shoal, bucket->name, &found, &is_encrypted);
    bool differs = is_encrypted && memcmp(&saved, &found, sizeof(found)) != 0;
    if (rc == CLI_DONE && was_encrypted && !is_encrypted && !*replaces_records) {
        const struct shoal_bucket *existing;
        struct shoal_op *op = shoal_bucket_list(shoal, bucket->name);
        const int status = shoal_bucket_next(op, &existing);
        differs = status == 0;
        rc = end_lookup(op, status);
    }
    if (differs) {
        cli_error("bucket %s is not encrypted with the same key in the backup and in the swarm; restore into a swarm "
                  "without that bucket",
                  bucket->name);
        return CLI_FAILED;
    }
    return rc;
}

int load_check_keys(const struct cli_args *args, struct catalog *catalog, bool replaces_records) {
    struct catalog_work w = {
        .args = args, .workers_max = POOL_WORKERS_PER_HANDLE, .work = check_key, .ctx = &replaces_records};
    return catalog_each_item(catalog, CATALOG_KIND("bucket"), &w);
}

int load_missing_bucket(struct shoal *shoal, const struct catalog_item *bucket) {
    const struct shoal_bucket *existing;
    struct shoal_op *op = shoal_bucket_list(shoal, bucket->name);
    const int status = shoal_bucket_next(op, &existing);
    TRY(end_lookup(op, status));
    if (status == 0) {
        return CLI_DONE;
    }
    TRY(create_record(shoal, bucket));
    TRY(complete_record(shoal, bucket));
    if (!has_default_settings(bucket)) {
        TRY(restore_settings(shoal, bucket));
    }
    return set_storage(shoal, bucket);
}

struct key_batch {
    struct shoal_step steps[SHOAL_TXN_STEPS_MAX];
    size_t count, size;
    char bytes[BATCH_BYTES + SHOAL_KEY_MAX + 1 + SHOAL_VALUE_MAX];
};

static void batch_add(struct key_batch *batch, const struct catalog_entry *entry) {
    struct catalog_item item;
    struct shoal_step *step = &batch->steps[batch->count++];
    catalog_item_init(&item, entry);
    CHECK(item.part && batch->size < BATCH_BYTES);
    const size_t key_size = strlen(item.part) + 1;
    CHECK(key_size <= SHOAL_KEY_MAX + 1);
    char *key = memcpy(batch->bytes + batch->size, item.part, key_size);
    char *value = key + key_size;
    *step = (struct shoal_step){.kind = SHOAL_STEP_PUT, .key = key, .value = value};
    CHECK(record_get_bytes(json_object_get(item.value, "value"), value, SHOAL_VALUE_MAX, &step->value_size));
    batch->size += key_size + step->value_size;
    catalog_item_release(&item);
}

/* The catalogue sorts keys as JSON text, in which quotes and escapes disturb their order. `out` maps each key of the
 * space, in hexadecimal, to its key in the catalogue. */
static void sort_keys(struct catalog *catalog, const char *space, struct catalog *out) {
    char *prefix = catalog_key("space", space, NULL);
    prefix[strlen(prefix) - 1] = ','; /* ["space",NAME] becomes the prefix of ["space",NAME,KEY] */
    struct catalog_cursor *keys = catalog_scan(catalog, prefix);
    for (const struct catalog_entry *entry = catalog_next(keys); entry; entry = catalog_next(keys)) {
        json_t *parts = json_loads(entry->key, 0, NULL);
        const char *key = json_string_value(json_array_get(parts, 2));
        char *copy = strdup(entry->key);
        CHECK(key && copy);
        catalog_set(out, record_text(record_pack("[o]", record_hex(key, strlen(key)))), copy);
        json_decref(parts);
    }
    catalog_cursor_free(keys);
    free(prefix);
}

/* Writes the keys in their order, so that a reader that sees one of them also sees all earlier ones. */
static int load_keys(struct shoal *shoal, struct catalog *catalog, const char *space) {
    struct key_batch *batch = malloc(sizeof(*batch));
    struct catalog sorted;
    CHECK(batch);
    catalog_init(&sorted, catalog->files.archive);
    sort_keys(catalog, space, &sorted);

    struct catalog_cursor *keys = catalog_scan(&sorted, "");
    const struct catalog_entry *entry = catalog_next(keys);
    int rc = CLI_DONE;
    while (rc == CLI_DONE && entry) {
        batch->count = batch->size = 0;
        for (; entry && batch->count < SHOAL_TXN_STEPS_MAX && batch->size < BATCH_BYTES; entry = catalog_next(keys)) {
            char *value = catalog_get(catalog, entry->value);
            CHECK(value);
            batch_add(batch, &(const struct catalog_entry){.key = entry->value, .value = value});
            free(value);
        }
        rc = cli_finish(shoal_txn(shoal, space, batch->steps, batch->count, NULL));
    }

    catalog_cursor_free(keys);
    catalog_clear(&sorted);
    free(batch);
    return rc;
}

/* The history of a restore shows states that the space never had, such as a large value of etcd without its parts. */
static int drop_history(struct shoal *shoal, const char *name) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_stat(shoal, name);
    const int status = shoal_space_next(op, &space);
    int rc = cli_report(op, status);
    if (status == 0 && space->oldest_revision < space->revision) {
        rc = cli_finish(shoal_space_compact(shoal, name, space->revision));
    }
    shoal_op_free(op);
    return rc;
}

/* Loads the keys with the quota lifted and then sets the saved quota, which may be below the size of the space. */
static int load_space(struct shoal *shoal, struct catalog *catalog, const struct catalog_item *item) {
    struct shoal_space_options settings;
    CHECK(catalog_get_space(item->value, &settings));
    TRY(cli_finish(shoal_space_set_quota(shoal, item->name, QUOTA_LIFTED)));
    TRY(load_keys(shoal, catalog, item->name));
    if (settings.history_ms == 0) {
        return cli_finish(shoal_space_set_quota(shoal, item->name, settings.quota_bytes)); /* needs no protocol 11 */
    }
    TRY(cli_finish(shoal_space_set(shoal, item->name, &settings)));
    return drop_history(shoal, item->name);
}

/* No client of the old swarm holds a lock in the new one. So the fence rises to the start of the new era, which also
 * refuses the old swarm's last token, and those that it issued after the backup. */
static int load_fence(struct shoal *shoal, const struct catalog_item *item, uint64_t era) {
    uint8_t id[CATALOG_FENCE_ID_MAX];
    struct shoal_fence fence;
    CHECK(catalog_get_fence(item->key, item->value, id, &fence));
    fence.token = MAX(fence.token, SHOAL_ERA_START(era));
    int status = shoal_finish(shoal_fence_load(shoal, &fence));
    if (status == SHOAL_ERR_STALE) {
        return CLI_DONE;
    }
    return cli_report_last(status);
}

static uint32_t new_era(const struct load_params *p) {
    return (uint32_t)p->snapshot->era + 1;
}

static int lift_limits(void *ctx, struct shoal *shoal, const struct catalog_item *item) {
    (void)ctx;
    TRY(create_record(shoal, item));
    TRY(set_bucket(shoal, item->name, &(struct shoal_bucket_settings){.versions = SHOAL_VERSIONS_MAX}));
    return set_storage(shoal, item);
}

static int load_entry(void *ctx, struct shoal *shoal, const struct catalog_item *item) {
    const struct load_params *p = ctx;
    if (strcmp(item->kind, "bucket") == 0) {
        TRY(restore_settings(shoal, item));
        return complete_record(shoal, item);
    }
    if (strcmp(item->kind, "fence") == 0) {
        return load_fence(shoal, item, new_era(p));
    }
    if (item->part) {
        return CLI_DONE;
    }
    return load_space(shoal, p->catalog, item);
}

static int for_each(const struct load_params *p, const char *prefix,
                    int (*work)(void *ctx, struct shoal *shoal, const struct catalog_item *item)) {
    struct load_params ctx = *p;
    struct catalog_work w = {.args = p->args, .workers_max = POOL_WORKERS_PER_HANDLE, .work = work, .ctx = &ctx};
    return catalog_each_item(p->catalog, prefix, &w);
}

/* The steps after the claim. */
static int load_claimed(const struct load_params *p, struct load_result *out) {
    char files_complete[CLAIM_SIZE] = "";
    TRY(cli_finish(shoal_era(p->shoal, new_era(p))));
    TRY(read_claim(p->shoal, FILES_KEY, files_complete));
    if (files_complete[0] == '\0') {
        TRY(for_each(p, CATALOG_KIND("bucket"), lift_limits));
        TRY(load_files(p, &out->sent_bytes));
        TRY(cli_finish(shoal_kv_put(p->shoal, LOAD_SPACE, FILES_KEY, "1", 1, NULL)));
    }
    TRY(for_each(p, CATALOG_KIND("bucket"), load_entry));
    TRY(for_each(p, CATALOG_KIND("space"), load_entry));
    TRY(for_each(p, CATALOG_KIND("fence"), load_entry));
    return cli_finish(shoal_space_remove(p->shoal, LOAD_SPACE, true));
}

int load_snapshot(const struct load_params *p, struct load_result *out) {
    *out = (struct load_result){0};
    TRY(claim_swarm(p, &out->resumed));
    const int rc = load_claimed(p, out);
    if (rc != CLI_DONE) {
        cli_error("the restore is unfinished; run the command again to resume it");
    }
    return rc;
}
