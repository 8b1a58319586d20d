/* Reads and writes the settings, the storage policy and the record of a bucket. */
#include "cli/bucket/description.h"

#include <stdio.h>
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/term/connect.h"
#include "cli/term/fs_call.h"
#include "crypto/check.h"
#include "crypto/errors.h"

void bucket_description_init(struct bucket_description *bucket, const char *name) {
    *bucket = (struct bucket_description){.settings = SHOAL_BUCKET_DEFAULTS,
                                          .storage.size = sizeof(bucket->storage),
                                          .modes.sse = SHOAL_SSE_OFF,
                                          .rules = json_object()};
    CHECK(bucket->rules);
    (void)snprintf(bucket->name, sizeof(bucket->name), "%s", name);
}

void bucket_description_release(struct bucket_description *bucket) {
    json_decref(bucket->rules);
    bucket->rules = NULL;
}

bool bucket_is_encrypted(const struct bucket_description *bucket) {
    return memcmp(&bucket->key_id, &(const struct shoal_key_id){0}, sizeof(bucket->key_id)) != 0;
}

bool bucket_has_default_storage(const struct bucket_description *bucket) {
    return bucket->storage.storage_class == SHOAL_CLASS_REPLICATED &&
           bucket->storage.compression == SHOAL_COMPRESS_NONE;
}

bool bucket_is_missing(const struct found_bucket *found) {
    return !found->description.has_record && !found->has_files;
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

/* Leaves `out` unchanged if the bucket is missing. */
static int read_storage(struct shoal *shoal, const char *name, struct shoal_storage_policy *out) {
    const struct shoal_storage_policy *policy;
    struct shoal_op *op = shoal_bucket_storage(shoal, name);
    const int status = shoal_bucket_storage_result(op, &policy);
    if (status == 0) {
        *out = *policy;
    }
    return cli_end_lookup(op, status);
}

static int read_encryption(struct shoal *shoal, struct bucket_description *bucket) {
    int sse;
    struct shoal_op *op = shoal_bucket_key_id(shoal, bucket->name);
    const int rc = cli_report(op, shoal_bucket_key_id_result(op, &bucket->key_id));
    if (rc == CLI_DONE && shoal_bucket_sse_result(op, &sse) == 0) {
        bucket->modes.sse = sse;
    }
    shoal_op_free(op);
    return rc;
}

static int read_layout(struct shoal *shoal, int access, struct bucket_description *bucket) {
    struct fs_history history;
    if (access == SHOAL_ACCESS_ADMIN || fs_may_use_whole_bucket(shoal, bucket->name)) {
        return fs_check_layout(shoal, bucket->name, &bucket->is_fs);
    }
    TRY(fs_read_history(shoal, bucket->name, &history));
    bucket->is_fs = history.is_fs;
    return CLI_DONE;
}

static void take_record(const struct shoal_bucket_record *record, struct bucket_description *bucket) {
    bucket->has_record = record->created_ms != 0;
    bucket->created_ms = record->created_ms;
    (void)snprintf(bucket->owner, sizeof(bucket->owner), "%s", record->owner);
    bucket->modes.versioning = record->versioning;
    bucket->modes.object_lock = record->object_lock;
    bucket->modes.retention = record->default_retention;
    bucket->modes.days = record->default_days;
    bucket->modes.years = record->default_years;
}

int bucket_describe(struct shoal *shoal, const struct shoal_bucket *listed, int access,
                    struct bucket_description *out) {
    bucket_description_init(out, listed->name);
    out->settings = listed->settings;
    take_record(&listed->record, out);
    TRY(read_layout(shoal, access, out));
    TRY(read_storage(shoal, out->name, &out->storage));
    TRY(read_encryption(shoal, out));
    if (!out->has_record) {
        return CLI_DONE;
    }
    if (access == SHOAL_ACCESS_ADMIN) {
        return bucket_read_rules(shoal, out);
    }
    json_decref(out->rules);
    out->rules = NULL;
    return CLI_DONE;
}

int bucket_read_access(struct shoal *shoal, int *ret_access) {
    const struct shoal_client *rights;
    *ret_access = SHOAL_ACCESS_ADMIN;
    if (!shoal_is_remote(shoal)) {
        return CLI_DONE;
    }
    struct shoal_op *op = shoal_rights(shoal);
    const int rc = cli_report(op, shoal_rights_result(op, &rights));
    if (rc == CLI_DONE) {
        *ret_access = rights->access;
    }
    shoal_op_free(op);
    return rc;
}

int bucket_require_admin(struct shoal *shoal, const char *action) {
    int access;
    TRY(bucket_read_access(shoal, &access));
    if (access == SHOAL_ACCESS_ADMIN) {
        return CLI_DONE;
    }
    cli_error("%s: permission denied: this needs admin access; log in with a ticket from 'shoal invite --client "
              "--allow admin'",
              action);
    return CLI_FAILED;
}

static bool exceeds(uint64_t count, uint64_t quota) {
    return quota != 0 && count > quota;
}

int bucket_find(struct shoal *shoal, const char *name, struct found_bucket *out) {
    const struct shoal_bucket *listed;
    *out = (struct found_bucket){0};
    TRY(bucket_read_access(shoal, &out->access));
    struct shoal_op *op = shoal_bucket_list(shoal, name);
    const int status = shoal_bucket_next(op, &listed);
    if (status != 0) {
        bucket_description_init(&out->description, name);
        return cli_end_lookup(op, status);
    }
    out->has_files = listed->files > 0;
    out->exceeds_quota =
        exceeds(listed->files, listed->settings.files_max) || exceeds(listed->bytes, listed->settings.bytes_max);
    out->has_old_versions = listed->old_versions > 0;
    const int rc = bucket_describe(shoal, listed, out->access, &out->description);
    shoal_op_free(op);
    return rc;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

int bucket_write_settings(struct shoal *shoal, const char *name, const struct shoal_bucket_settings *settings) {
    const struct shoal_bucket *existing;
    struct shoal_bucket_settings next = *settings;
    struct shoal_op *op = shoal_bucket_list(shoal, name);
    const int status = shoal_bucket_next(op, &existing);
    next.changed_ms = status == 0 ? existing->settings.changed_ms : 0;
    TRY(cli_end_lookup(op, status));
    return cli_finish(shoal_bucket_set(shoal, name, &next));
}

int bucket_write_storage(struct shoal *shoal, const struct bucket_description *bucket) {
    struct shoal_storage_policy found = {0}, next = bucket->storage;
    TRY(read_storage(shoal, bucket->name, &found));
    if (found.changed_ms == 0 && bucket_has_default_storage(bucket)) {
        return CLI_DONE;
    }
    next.changed_ms = found.changed_ms;
    return cli_finish(shoal_bucket_set_storage(shoal, bucket->name, &next));
}

static struct shoal_bucket_options options_of(const struct bucket_modes *modes) {
    return (struct shoal_bucket_options){.size = sizeof(struct shoal_bucket_options),
                                         .versioning = modes->versioning,
                                         .object_lock = modes->object_lock,
                                         .default_retention = modes->retention,
                                         .default_days = modes->days,
                                         .default_years = modes->years,
                                         .sse =
                                             modes->sse == SHOAL_SSE_OFF ? SHOAL_SSE_UNCHANGED : (uint64_t)modes->sse};
}

int bucket_write_modes(struct shoal *shoal, const struct bucket_description *bucket) {
    if (bucket->modes.versioning == SHOAL_VERSIONING_OFF && bucket->modes.sse == SHOAL_SSE_OFF) {
        return CLI_DONE;
    }
    const struct shoal_bucket_options options = options_of(&bucket->modes);
    return cli_finish(shoal_bucket_update(shoal, bucket->name, &options));
}

/* Several copies into one new bucket may run at once. */
static int accept_equal_record(struct shoal *shoal, const struct bucket_description *bucket) {
    struct found_bucket found;
    const struct bucket_description *other = &found.description;
    const int rc = bucket_find(shoal, bucket->name, &found);
    bucket_description_release(&found.description);
    TRY(rc);
    const bool has_date = other->has_record && (bucket->created_ms == 0 || bucket->created_ms == other->created_ms);
    if (has_date && other->is_fs == bucket->is_fs &&
        memcmp(&other->key_id, &bucket->key_id, sizeof(other->key_id)) == 0) {
        return CLI_DONE;
    }
    cli_error("another client has created bucket %s meanwhile; run the command again", bucket->name);
    return cli_exit_of(SHOAL_ERR_EXISTS);
}

int bucket_create_record(struct shoal *shoal, const struct bucket_description *bucket) {
    struct shoal_bucket_options options = options_of(&bucket->modes);
    CHECK(bucket->has_record);
    options.adopt = !bucket_is_encrypted(bucket);
    options.owner = bucket->owner;
    options.created_ms = bucket->created_ms;
    options.layout = bucket->is_fs ? SHOAL_LAYOUT_FS : SHOAL_LAYOUT_FLAT;
    options.key_id = bucket->key_id;
    const int status = shoal_finish(shoal_bucket_create(shoal, bucket->name, &options));
    if (status == SHOAL_ERR_EXISTS) {
        return accept_equal_record(shoal, bucket);
    }
    return cli_report_last(status);
}
