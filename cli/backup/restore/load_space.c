/* Restores a space: into a new swarm, or over its present keys. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/restore/era.h"
#include "cli/backup/restore/load.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/s3_config.h"

#define BATCH_BYTES ((size_t)64 * 1024) /* of keys and values; with one more of each, a transaction still fits */
#define QUOTA_LIFTED ((uint64_t)1 << 62)

struct key_batch {
    struct shoal_step steps[SHOAL_TXN_STEPS_MAX];
    size_t count, size;
    char bytes[BATCH_BYTES + SHOAL_KEY_MAX + 1 + SHOAL_VALUE_MAX];
};

static void batch_add(struct key_batch *batch, enum shoal_step_kind kind, const struct catalog_entry *entry) {
    struct catalog_item item;
    struct shoal_step *step = &batch->steps[batch->count++];
    catalog_item_init(&item, entry);
    CHECK(item.part && batch->size < BATCH_BYTES);
    const size_t key_size = strlen(item.part) + 1;
    CHECK(key_size <= SHOAL_KEY_MAX + 1);
    char *key = memcpy(batch->bytes + batch->size, item.part, key_size);
    char *value = key + key_size;
    *step = (struct shoal_step){.kind = (int)kind, .key = key, .value = value};
    CHECK(record_get_bytes(json_object_get(item.value, "value"), value, SHOAL_VALUE_MAX, &step->value_size));
    batch->size += key_size + step->value_size;
    catalog_item_release(&item);
}

char *load_keys_prefix(const char *space) {
    char *prefix = catalog_key("space", space, NULL);
    prefix[strlen(prefix) - 1] = ','; /* ["space",NAME] becomes the prefix of ["space",NAME,KEY] */
    return prefix;
}

/* The catalogue sorts keys as JSON text, in which quotes and escapes disturb their order. `out` maps each key of the
 * space, in hexadecimal, to its key in the catalogue. */
static void sort_keys(struct catalog *catalog, const char *space, struct catalog *out) {
    char *prefix = load_keys_prefix(space);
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

/* Puts or removes the keys in their order, so that a reader that sees one change also sees all earlier ones. */
static int change_keys(struct shoal *shoal, struct catalog *catalog, const char *space, enum shoal_step_kind kind) {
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
            batch_add(batch, kind, &(const struct catalog_entry){.key = entry->value, .value = value});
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

static struct shoal_space_options saved_settings(struct catalog *catalog, const char *name) {
    struct shoal_space_options settings;
    char *key = catalog_key("space", name, NULL);
    json_t *value = catalog_get_value(catalog, key);
    CHECK(catalog_get_space(value, &settings));
    json_decref(value);
    free(key);
    return settings;
}

/* Loads the keys with the quota lifted and then sets the saved quota, which may be below the size of the space. */
int load_space(struct shoal *shoal, struct catalog *catalog, const char *name) {
    const struct shoal_space_options settings = saved_settings(catalog, name);
    TRY(cli_finish(shoal_space_set_quota(shoal, name, QUOTA_LIFTED)));
    TRY(change_keys(shoal, catalog, name, SHOAL_STEP_PUT));
    TRY(cli_finish(shoal_space_set(shoal, name, &settings)));
    if (settings.history_ms == 0) {
        return CLI_DONE; /* The default history soon expires. */
    }
    return drop_history(shoal, name);
}

/* ---- over a present space. It is changed in place, because a space with leases cannot be removed. --------------- */

/* The parts of the present space that must go. */
struct space_surplus {
    struct catalog keys;
    size_t lease_count;
    uint64_t leases[SHOAL_LEASES_MAX];
};

static void add_lease(struct space_surplus *surplus, uint64_t lease) {
    for (size_t i = 0; i < surplus->lease_count; i++) {
        if (surplus->leases[i] == lease) {
            return;
        }
    }
    if (surplus->lease_count < SHOAL_LEASES_MAX) {
        surplus->leases[surplus->lease_count++] = lease;
    }
}

static void compare_key(struct catalog *catalog, const struct shoal_key *present, struct space_rollback *rollback,
                        struct space_surplus *surplus) {
    char *key = catalog_key("space", rollback->name, present->key);
    json_t *saved = catalog_get_value(catalog, key);
    if (present->lease != 0) {
        add_lease(surplus, present->lease);
    }
    if (!saved) {
        rollback->removed++;
        catalog_set(&surplus->keys, key, record_text(record_pack("{ss}", "value", "")));
        return;
    }
    json_t *value = record_hex(present->value, present->value_size);
    if (present->lease != 0 || !json_equal(value, json_object_get(saved, "value"))) {
        rollback->replaced++;
    }
    json_decref(value);
    json_decref(saved);
    free(key);
}

static int compare_space(const struct load_params *params, struct space_rollback *rollback,
                         struct space_surplus *surplus) {
    char *prefix = load_keys_prefix(rollback->name);
    struct catalog_cursor *saved = catalog_scan(params->catalog, prefix);
    while (catalog_next(saved)) {
        rollback->saved++;
    }
    catalog_cursor_free(saved);
    free(prefix);

    const struct shoal_key *key;
    struct shoal_op *op = shoal_kv_list(params->shoal, rollback->name, "", NULL);
    int status;
    while ((status = shoal_key_next(op, &key)) == 0) {
        compare_key(params->catalog, key, rollback, surplus);
    }
    return cli_end_lookup(op, status);
}

static int find_origin(const struct load_params *params, const char *space, bool *ret_is_foreign) {
    struct digest swarm;
    uint32_t era = 0;
    TRY(era_read(params->shoal, &era, &swarm));
    const struct digest of_space = archive_id_of_space(&swarm, space);
    *ret_is_foreign =
        !digest_equal(&params->snapshot->swarm, &swarm) && !digest_equal(&params->snapshot->swarm, &of_space);
    return CLI_DONE;
}

/* The rights of the restored S3 keys are meant for this swarm's buckets, which may have other dates. */
static void drop_dates_of_grants(struct catalog *catalog) {
    json_t *keys = record_pack("[]"), *key;
    size_t i;
    struct catalog_cursor *cursor =
        catalog_scan(catalog, CATALOG_KIND("space") "\"" S3_CONFIG_SPACE "\",\"" S3_GRANTED_ROW);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        CHECK(json_array_append_new(keys, json_string(entry->key)) == 0);
    }
    catalog_cursor_free(cursor);
    json_array_foreach(keys, i, key) {
        char *copy = strdup(json_string_value(key));
        CHECK(copy);
        catalog_set(catalog, copy, record_text(record_pack("{so}", "value", record_hex("0", 1))));
    }
    json_decref(keys);
}

static int revoke_lease(struct shoal *shoal, const char *space, uint64_t lease) {
    const struct shoal_step step = {.kind = SHOAL_STEP_REVOKE, .number = lease};
    const int status = shoal_finish(shoal_txn(shoal, space, &step, 1, NULL));
    return cli_report_last(status == SHOAL_ERR_EXPIRED ? 0 : status);
}

/* Removals come last (I17). A saved key has lost its present lease by then, so it outlasts the revocation. */
static int replace_space(const struct load_params *params, const char *name, struct space_surplus *surplus) {
    TRY(load_space(params->shoal, params->catalog, name));
    for (size_t i = 0; i < surplus->lease_count; i++) {
        TRY(revoke_lease(params->shoal, name, surplus->leases[i]));
    }
    TRY(change_keys(params->shoal, &surplus->keys, name, SHOAL_STEP_REMOVE));
    return drop_history(params->shoal, name);
}

/* The history may have the only copy of values that were written after the snapshot, and then removed (I23). */
static int refuse_to_drop_history(struct shoal *shoal, const char *name) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_stat(shoal, name);
    const int status = shoal_space_next(op, &space);
    const uint64_t changes = status == 0 ? space->history_changes : 0;
    TRY(cli_end_lookup(op, status));
    if (changes > 0) {
        cli_error("space %s would lose the %" PRIu64 " changes in its history, which may have newer values than the "
                  "snapshot; read them with 'shoal kv get --at', stop its clients, and add --overwrite",
                  name, changes);
        return CLI_PRECONDITION;
    }
    return CLI_DONE;
}

static int roll_back(const struct load_params *params, struct space_rollback *rollback, struct space_surplus *surplus) {
    bool is_foreign;
    TRY(find_origin(params, rollback->name, &is_foreign));
    if (is_foreign) {
        drop_dates_of_grants(params->catalog);
    }
    TRY(compare_space(params, rollback, surplus));
    if (rollback->replaced + rollback->removed > 0 && !rollback->overwrite) {
        cli_error("space %s differs from the snapshot, which would replace %" PRIu64 " and remove %" PRIu64
                  " of its keys; save them with 'shoal backup --space', stop its clients, and add --overwrite. To "
                  "keep both sides, run 'shoal restore --merge' without --space",
                  rollback->name, rollback->replaced, rollback->removed);
        return CLI_PRECONDITION;
    }
    if (!rollback->overwrite) {
        TRY(refuse_to_drop_history(params->shoal, rollback->name));
    }
    if (rollback->dry_run) {
        return CLI_DONE;
    }
    if (is_foreign) { /* Revisions rise by themselves within a swarm, but exceed another's only in a later era (I15). */
        TRY(cli_finish(shoal_era(params->shoal, era_after(params->snapshot))));
    }
    const int rc = replace_space(params, rollback->name, surplus);
    if (rc != CLI_DONE) {
        cli_error("space %s may be restored in part; run the command again with --overwrite before its clients start",
                  rollback->name);
    }
    return rc;
}

int load_space_over(const struct load_params *params, struct space_rollback *rollback) {
    struct space_surplus *surplus = calloc(1, sizeof(*surplus));
    CHECK(surplus);
    catalog_init(&surplus->keys, params->archive);
    const int rc = roll_back(params, rollback, surplus);
    catalog_clear(&surplus->keys);
    free(surplus);
    return rc;
}
