/* The order of a restore:
 *
 *   1. Claim the swarm with a key that names the snapshot, and raise the era.
 *   2. Create the buckets with their restrictions, lift their limits, and store the files.
 *   3. Record that the files are complete, because the next step may expire old versions and refuse writes.
 *   4. Set the buckets' settings, the spaces and the fences.
 *   5. Remove the claim. */
#include "cli/backup/restore/load.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/bucket_kinds.h"
#include "cli/backup/restore/era.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/bucket/copy.h"
#include "cli/bucket/keys.h"
#include "cli/term/unsaved_spaces.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define FILES_KEY "files-complete"
#define CLAIM_SIZE 96

/* ---- the claim -------------------------------------------------------------------------------------------------- */

/* Leaves `out` empty if the key does not exist. */
static int read_claim(struct shoal *shoal, const char *key, char out[CLAIM_SIZE]) {
    const struct shoal_key *entry;
    struct shoal_op *op = shoal_kv_get(shoal, LOAD_SPACE, key, NULL);
    int status = shoal_key_next(op, &entry);
    (void)snprintf(out, CLAIM_SIZE, "%s", status == 0 ? entry->value : "");
    return cli_end_lookup(op, status);
}

static int refuse_data(const char *kind, const char *name) {
    cli_error("the swarm is not empty: it has %s%s; to keep its data and add what it lacks, use --merge, first with "
              "--dry-run",
              kind, name);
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
    if (space->keys == 0 || is_unsaved_space(space->name)) {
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

static void warn_if_flattened(const struct catalog_item *item) {
    if (kinds_is_flattened(item->value)) {
        cli_warning("release 0.3.0 has saved the file system %s without its hard links, extended attributes and "
                    "the mode of its root, which is now 1777",
                    item->name);
    }
}

/* An empty bucket of this name may exist with another record. */
static int replace_record(struct shoal *shoal, const struct bucket_description *bucket) {
    const struct shoal_bucket *existing;
    struct shoal_op *op = shoal_bucket_list(shoal, bucket->name);
    const int status = shoal_bucket_next(op, &existing);
    const uint64_t found_ms = status == 0 ? existing->record.created_ms : 0;
    TRY(cli_end_lookup(op, status));
    if (found_ms != 0 && found_ms == bucket->created_ms) {
        return bucket_write_modes(shoal, bucket);
    }
    if (found_ms != 0) {
        TRY(cli_finish(shoal_bucket_delete(shoal, bucket->name, NULL)));
    }
    if (!bucket->has_record) {
        return CLI_DONE;
    }
    return bucket_create_record(shoal, bucket);
}

/* Until the files are complete, the bucket has its restrictions of access, but nothing that would refuse, alter, remove
 * or announce a saved version. The other rules arrive with their space. */
static int open_bucket(struct shoal *shoal, struct bucket_description *bucket) {
    bucket->modes =
        (struct bucket_modes){.versioning = bucket->modes.versioning ? SHOAL_VERSIONING_ENABLED : SHOAL_VERSIONING_OFF,
                              .object_lock = bucket->modes.object_lock,
                              .sse = SHOAL_SSE_OFF};
    (void)json_object_del(bucket->rules, S3_ENCRYPTION_SETTING);
    (void)json_object_del(bucket->rules, BUCKET_RULE_LIFECYCLE);
    (void)json_object_del(bucket->rules, BUCKET_RULE_EVENTS);
    TRY(bucket_write_rules(shoal, bucket));
    TRY(replace_record(shoal, bucket));
    TRY(bucket_write_settings(shoal, bucket->name, &(struct shoal_bucket_settings){.versions = SHOAL_VERSIONS_MAX}));
    return bucket_write_storage(shoal, bucket);
}

/* Restoring the default settings also resets the storage policy. */
static int complete_bucket(struct shoal *shoal, const struct bucket_description *bucket) {
    if (bucket->settings.changed_ms == 0 && bucket_has_default_storage(bucket)) {
        TRY(cli_finish(shoal_bucket_set(shoal, bucket->name, NULL)));
    } else {
        TRY(bucket_write_settings(shoal, bucket->name, &bucket->settings));
    }
    return bucket_write_modes(shoal, bucket);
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
        differs = status == 0 && (existing->record.created_ms != 0 || existing->files + existing->old_versions > 0);
        rc = cli_end_lookup(op, status);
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

static int prepare_bucket(const struct partial_params *params, const struct catalog_item *item,
                          struct bucket_copy *copy) {
    char warning[BUCKET_WARNING_SIZE];
    TRY(bucket_find(copy->shoal, item->name, &copy->target));
    const bool is_missing = bucket_is_missing(&copy->target);
    copy->keeps_access_rules = true; /* A restore deletes nothing. */
    if (params->dry_run && (is_missing || params->updates_buckets)) {
        bucket_copy_preview(copy);
        return CLI_DONE;
    }
    if (is_missing && copy->source->has_record && copy->target.access != SHOAL_ACCESS_ADMIN) {
        cli_error("bucket %s: permission denied: restoring a missing bucket needs admin access", item->name);
        return CLI_FAILED;
    }
    if (is_missing) {
        warn_if_flattened(item);
        TRY(bucket_copy_create(copy));
    }
    if (params->updates_buckets) {
        copy->omits_lifecycle = copy->omits_events = true; /* An old rule must not remove newer files. */
        TRY(bucket_copy_update(copy));
    }
    if (bucket_copy_lacks_storage(copy) && params->updates_buckets) {
        TRY(bucket_write_storage(copy->shoal, copy->source));
    } else if (bucket_copy_lacks_storage(copy) && copy->target.access == SHOAL_ACCESS_ADMIN) {
        cli_warning("the bucket %s lacks its saved class or compression; set them with 'shoal bucket set', or "
                    "use --merge",
                    item->name);
    }
    bucket_copy_review(copy, warning);
    if (warning[0] != '\0') {
        cli_warning("%s", warning);
    }
    return CLI_DONE;
}

int load_selected_bucket(const struct partial_params *params, struct shoal *shoal, const struct catalog_item *item) {
    struct bucket_description saved;
    struct bucket_copy copy = {.shoal = shoal, .source = &saved, .source_holders = saved_holders_load(params->catalog)};
    saved_bucket_load(params->catalog, item, &saved);
    const int rc = prepare_bucket(params, item, &copy);
    json_decref(copy.source_holders);
    bucket_description_release(&copy.target.description);
    bucket_description_release(&saved);
    return rc;
}

/* No client of the old swarm holds a lock in the new one. So the fence rises to the start of the new era, which also
 * refuses the old swarm's last token, and those that it issued after the backup. */
int load_fence(struct shoal *shoal, const struct catalog_item *item, uint64_t era) {
    uint8_t id[CATALOG_FENCE_ID_MAX];
    struct shoal_fence fence;
    CHECK(catalog_get_fence(item->key, item->value, id, &fence));
    fence.token = MAX(fence.token, SHOAL_ERA_START(era));
    int status = shoal_finish(shoal_fence_load(shoal, &fence));
    if (status == SHOAL_ERR_STALE || status == SHOAL_ERR_IN_USE) { /* It has a higher token, or another lock. */
        return CLI_DONE;
    }
    return cli_report_last(status);
}

static int lift_limits(void *ctx, struct shoal *shoal, const struct catalog_item *item) {
    const struct load_params *p = ctx;
    struct bucket_description bucket;
    warn_if_flattened(item);
    saved_bucket_load(p->catalog, item, &bucket);
    const int rc = open_bucket(shoal, &bucket);
    bucket_description_release(&bucket);
    return rc;
}

static int load_entry(void *ctx, struct shoal *shoal, const struct catalog_item *item) {
    const struct load_params *p = ctx;
    if (strcmp(item->kind, "bucket") == 0) {
        struct bucket_description bucket;
        saved_bucket_load(p->catalog, item, &bucket);
        const int rc = complete_bucket(shoal, &bucket);
        bucket_description_release(&bucket);
        return rc;
    }
    if (strcmp(item->kind, "fence") == 0) {
        return load_fence(shoal, item, p->era);
    }
    if (item->part) {
        return CLI_DONE;
    }
    return load_space(shoal, p->catalog, item->name);
}

static int for_each(const struct load_params *p, const char *prefix,
                    int (*work)(void *ctx, struct shoal *shoal, const struct catalog_item *item)) {
    struct load_params ctx = *p;
    struct catalog_work w = {.args = p->args, .workers_max = POOL_WORKERS_PER_HANDLE, .work = work, .ctx = &ctx};
    return catalog_each_item(p->catalog, prefix, &w);
}

/* The steps after the claim. */
static int load_claimed(struct load_params *p, struct load_result *out) {
    char files_complete[CLAIM_SIZE] = "";
    TRY(era_begin(p->shoal, p->archive, p->snapshot, out->resumed, &p->era));
    TRY(read_claim(p->shoal, FILES_KEY, files_complete));
    if (files_complete[0] == '\0') {
        if (out->resumed) {
            load_warn_of_space(p->args, p->catalog, "", true);
        }
        TRY(for_each(p, CATALOG_KIND("bucket"), lift_limits));
        TRY(load_files(p, &out->sent_bytes));
        TRY(cli_finish(shoal_kv_put(p->shoal, LOAD_SPACE, FILES_KEY, "1", 1, NULL)));
    }
    TRY(for_each(p, CATALOG_KIND("bucket"), load_entry));
    TRY(for_each(p, CATALOG_KIND("space"), load_entry));
    TRY(for_each(p, CATALOG_KIND("fence"), load_entry));
    return cli_finish(shoal_space_remove(p->shoal, LOAD_SPACE, true));
}

int load_saved_snapshot(struct load_params *p, struct load_result *out) {
    *out = (struct load_result){0};
    TRY(claim_swarm(p, &out->resumed));
    const int rc = load_claimed(p, out);
    if (rc != CLI_DONE) {
        cli_error("the restore is unfinished; run the command again to resume it");
    }
    return rc;
}
