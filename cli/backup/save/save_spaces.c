/* Saves the spaces and the fences. */
#include <string.h>

#include "cli/backup/save/save.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/term/unsaved_spaces.h"
#include "crypto/errors.h"

#define SPACE_ATTEMPTS_MAX 10

json_t *save_describe_space(const struct shoal_space *space, uint64_t revision) {
    json_t *history = NULL;
    if (space->has_history_settings) {
        history =
            record_pack("{sososo}", "ms", record_number(space->history_ms_max), "changes",
                        record_number(space->history_changes_max), "bytes", record_number(space->history_bytes_max));
    }
    return record_pack("{sososo*}", "quota_bytes", record_number(space->quota_bytes), "revision",
                       record_number(revision), "history", history);
}

/* Returns a status of libshoal. */
static int read_keys(struct shoal_op *op, const struct shoal_space *space, struct catalog *out, uint64_t *ret_leased) {
    const struct shoal_key *key;
    uint64_t revision = 0, age_ms = 0;
    int rc;
    *ret_leased = 0;
    while ((rc = shoal_key_next(op, &key)) == 0) {
        if (key->lease != 0) {
            ++*ret_leased;
        } else {
            catalog_set(out, catalog_key("space", space->name, key->key),
                        record_text(record_pack("{so}", "value", record_hex(key->value, key->value_size))));
        }
    }
    if (rc != SHOAL_DONE) {
        return rc;
    }

    TRY(shoal_kv_revision(op, &revision, &age_ms));
    catalog_set(out, catalog_key("space", space->name, NULL), record_text(save_describe_space(space, revision)));
    return 0;
}

/* A busy space may forget the revision before its last page is read. A space that is gone was empty. */
static int save_space(struct shoal *shoal, const struct shoal_space *space, struct catalog *out,
                      uint64_t *leased_keys) {
    int status = SHOAL_ERR_STALE, rc = CLI_DONE;
    for (int attempt = 1; status == SHOAL_ERR_STALE && rc == CLI_DONE; attempt++) {
        struct catalog keys;
        uint64_t leased = 0;
        catalog_init(&keys, out->files.archive);
        struct shoal_op *op = shoal_kv_list(shoal, space->name, "", NULL);
        status = read_keys(op, space, &keys, &leased);
        if (status == 0) {
            catalog_move(out, &keys);
            *leased_keys += leased;
        } else if (status == SHOAL_ERR_STALE && attempt == SPACE_ATTEMPTS_MAX) {
            cli_error("backup: space %s was compacted during each of %d attempts to read it; let its clients compact "
                      "less often, or keep more history with 'shoal space set', and run the backup again",
                      space->name, attempt);
            rc = cli_exit_of(status);
        } else if (status != SHOAL_ERR_STALE && status != SHOAL_ERR_NOT_FOUND) {
            cli_error("backup: space %s: %s", space->name, shoal_op_error(op));
            rc = cli_exit_of(status);
        }
        catalog_clear(&keys);
        shoal_op_free(op);
    }
    return rc;
}

int save_spaces(const struct save_params *params, const char *only, struct catalog *out, uint64_t *ret_leased_keys) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_list_current(params->shoal);
    int status = 0, rc = CLI_DONE;
    *ret_leased_keys = 0;
    while ((status = shoal_space_next(op, &space)) == 0) {
        if (is_unsaved_space(space->name) || (only && strcmp(space->name, only) != 0)) {
            continue;
        }
        save_end_part(params, "list of", "spaces");
        rc = save_space(params->shoal, space, out, ret_leased_keys);
        save_end_part(params, "space", space->name);
        if (rc != CLI_DONE) {
            goto done;
        }
    }
    rc = cli_report(op, status);
    save_end_part(params, "list of", "spaces");
done:
    shoal_op_free(op);
    return rc;
}

static int add_rules_if_deleted(struct shoal *shoal, const struct bucket_description *saved, struct catalog *out) {
    const struct shoal_bucket *present;
    if (json_object_size(saved->rules) == 0) {
        return CLI_DONE;
    }
    struct shoal_op *op = shoal_bucket_head(shoal, saved->name);
    const int status = shoal_bucket_next(op, &present);
    if (status != 0 || present->record.created_ms != saved->created_ms) {
        saved_bucket_add_rules(out, saved);
    }
    return cli_end_lookup(op, status == SHOAL_ERR_NO_BUCKET ? SHOAL_ERR_NOT_FOUND : status);
}

int save_deleted_rules(const struct save_params *params, struct catalog *out) {
    struct catalog deleted;
    int rc = CLI_DONE;
    if (!catalog_has_space(out, S3_CONFIG_SPACE)) {
        return CLI_DONE;
    }
    catalog_init(&deleted, params->archive);
    struct catalog_cursor *cursor = catalog_scan(out, CATALOG_KIND("bucket"));
    for (const struct catalog_entry *entry; rc == CLI_DONE && (entry = catalog_next(cursor));) {
        struct catalog_item item;
        struct bucket_description saved;
        catalog_item_init(&item, entry);
        saved_bucket_load(params->rules, &item, &saved);
        rc = add_rules_if_deleted(params->shoal, &saved, &deleted);
        bucket_description_release(&saved);
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
    catalog_move(out, &deleted);
    return rc;
}

static bool has_fallen(const struct catalog_entry *entry, struct catalog *previous) {
    struct catalog_item item;
    uint64_t now = 0, before = 0;
    catalog_item_init(&item, entry);
    if (!item.part && record_get_number(item.value, "revision", &now)) {
        json_t *earlier = catalog_get_value(previous, entry->key);
        (void)record_get_number(earlier, "revision", &before);
        json_decref(earlier);
    }
    catalog_item_release(&item);
    return now < before;
}

bool save_shows_rollback(struct catalog *previous, struct catalog *saved) {
    bool is_found = false;
    struct catalog_cursor *cursor = catalog_scan(saved, CATALOG_KIND("space"));
    for (const struct catalog_entry *entry; !is_found && (entry = catalog_next(cursor));) {
        is_found = has_fallen(entry, previous);
    }
    catalog_cursor_free(cursor);
    return is_found;
}

int save_fences(struct shoal *shoal, struct catalog *out) {
    const struct shoal_fence *fence;
    struct shoal_op *op = shoal_fence_list(shoal);
    int rc;
    while ((rc = shoal_fence_next(op, &fence)) == 0) {
        catalog_set(out, record_text(record_pack("[so]", "fence", record_hex(fence->id, fence->id_size))),
                    record_text(record_pack("{soso}", "lock", record_hex(&fence->lock, DIGEST_SIZE), "token",
                                            record_number(fence->token))));
    }
    rc = cli_report(op, rc);
    shoal_op_free(op);
    return rc;
}
