/* The operations of shoal.h on buckets. */
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"

_Static_assert(SHOAL_OWNER_MAX == BUCKET_OWNER_SIZE - 1 && (int)SHOAL_VERSIONING_SUSPENDED == VERSIONING_SUSPENDED,
               "the public constants are those of the protocol");
_Static_assert(SHOAL_HISTORY_MS == HISTORY_MS, "so is the time of history");

struct lib_buckets_op {
    struct shoal_op base;
    struct shoal_bucket bucket;
    char owner[BUCKET_OWNER_SIZE];
};

static const struct lib_family buckets_family = {.size = sizeof(struct lib_buckets_op)};

struct shoal_op *shoal_bucket_list(struct shoal *s, const char *name) {
    struct shoal_op *op = lib_begin(s, &buckets_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_buckets(s->core, NULL, name));
}

struct shoal_op *shoal_bucket_head(struct shoal *s, const char *name) {
    struct shoal_op *op = lib_begin(s, &buckets_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_bucket_head(s->core, NULL, lib_or_empty(name)));
}

static uint64_t automatic_ms_of(const struct client_bucket *row, bool keeps_history) {
    if (keeps_history && row->has_history) {
        return row->history_ms;
    }
    return row->drops_undo ? 0 : HISTORY_HOUR_MS;
}

static uint64_t undo_ms_of(const struct client_bucket *row, bool keeps_history) {
    if (row->record.versioning == VERSIONING_ENABLED) {
        return SHOAL_FOREVER;
    }
    if (bucket_is_automatic(&row->settings)) {
        return automatic_ms_of(row, keeps_history);
    }
    if (row->settings.versions == 0) {
        return 0;
    }
    return row->settings.lasts_ms == 0 ? SHOAL_FOREVER : row->settings.lasts_ms;
}

static int take_bucket(struct shoal_op *op, void *ret_bucket) {
    struct shoal_bucket *bucket = &((struct lib_buckets_op *)op)->bucket;
    char *owner = ((struct lib_buckets_op *)op)->owner;
    struct client_bucket row;

    TRY(lib_scratch_reset(op, CLIENT_NAME_MAX + 1));
    TRY(client_buckets_next(op->core, &row));
    const char *name = lib_scratch_text(op, row.name.bytes, row.name.size);
    memcpy(owner, row.record.owner, sizeof(row.record.owner));
    *bucket = (struct shoal_bucket){.name = name,
                                    .settings = {.changed_ms = row.settings.changed_ms,
                                                 .versions = row.settings.versions,
                                                 .keep_ms = row.settings.lasts_ms,
                                                 .files_max = row.settings.names_max,
                                                 .bytes_max = row.settings.bytes_max},
                                    .files = row.names,
                                    .bytes = row.bytes,
                                    .old_versions = row.past,
                                    .old_bytes = row.past_bytes,
                                    .record = {.created_ms = row.record.created_ms,
                                               .owner = owner,
                                               .versioning = row.record.versioning,
                                               .object_lock = row.record.object_lock,
                                               .default_retention = row.record.default_retention,
                                               .default_days = row.record.default_days,
                                               .default_years = row.record.default_years},
                                    .retained = row.retained,
                                    .is_automatic = bucket_is_automatic(&row.settings),
                                    .undo_ms = undo_ms_of(&row, op->core->keeps_history),
                                    .history_ms = automatic_ms_of(&row, true)};
    *(const struct shoal_bucket **)ret_bucket = bucket;
    return 0;
}

int shoal_bucket_next(struct shoal_op *op, const struct shoal_bucket **ret_bucket) {
    return lib_wait(op, &buckets_family, take_bucket, (void *)ret_bucket);
}

struct shoal_op *shoal_bucket_set(struct shoal *s, const char *name, const struct shoal_bucket_settings *settings) {
    struct client_message request = {.kind = CLIENT_BUCKET_SET, .u.bucket.settings = BUCKET_SETTINGS_DEFAULT};
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    if (!name || (settings && settings->versions > SHOAL_VERSIONS_MAX)) {
        return lib_refuse(op, ERR_INVALID, "bucket set: give a name, and at most %d versions", SHOAL_VERSIONS_MAX);
    }

    request.u.bucket.bucket = client_text_of(name);
    if (settings) {
        request.u.bucket.settings = (struct bucket_settings){.changed_ms = settings->changed_ms + 1,
                                                             .versions = settings->versions,
                                                             .lasts_ms = settings->keep_ms,
                                                             .names_max = settings->files_max,
                                                             .bytes_max = settings->bytes_max};
    }
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

/* ---- records ---------------------------------------------------------------------------------------------------- */

static const char *apply_options(const struct shoal_bucket_options *options, struct bucket_change *change) {
    struct bucket_record *record = &change->record;
    const char *owner = lib_or_empty(options->owner);
    const size_t owner_size = strlen(owner);
    if (owner_size > SHOAL_OWNER_MAX || !cbor_is_text((const uint8_t *)owner, owner_size)) {
        return "the owner must be UTF-8 of at most 127 bytes";
    }

    const bool knows_versioning = options->versioning >= 0 && options->versioning <= VERSIONING_SUSPENDED;
    const bool knows_retention = options->default_retention >= 0 && options->default_retention <= RETENTION_COMPLIANCE;
    if (!knows_versioning || !knows_retention) {
        return "the versioning or retention mode is unknown";
    }
    const bool excludes_fs = change->action != BUCKET_CREATE || options->versioning || options->object_lock;
    if (options->layout > LAYOUT_FS || (options->layout == LAYOUT_FS && excludes_fs)) {
        return "the layout fs is only for a new bucket, without versioning or object lock";
    }

    const bool excludes_key = change->action != BUCKET_CREATE || options->layout != LAYOUT_FLAT;
    if (bucket_key_id_is_set(options->key_id.bytes) && excludes_key) {
        return "only a new, ordinary bucket can be encrypted";
    }
    if (options->sse > SHOAL_SSE_REQUIRED) {
        return "the mode of server-side encryption is unknown";
    }
    if (options->sse != SHOAL_SSE_UNCHANGED) {
        change->sets_sse = true;
        change->kind.sse = (uint8_t)(options->sse - SHOAL_SSE_OFF);
    }

    memcpy(change->kind.key_id, options->key_id.bytes, sizeof(change->kind.key_id));
    change->kind.layout = (uint8_t)options->layout;

    /* Object lock implies versioning, as in S3. */
    bool enables = change->action == BUCKET_CREATE && options->object_lock && options->versioning == VERSIONING_OFF;
    change->adopt = options->adopt;
    change->if_created_ms = options->if_created_ms;
    *record = (struct bucket_record){.created_ms = options->created_ms,
                                     .versioning = enables ? VERSIONING_ENABLED : (uint8_t)options->versioning,
                                     .object_lock = options->object_lock,
                                     .default_retention = (uint8_t)options->default_retention,
                                     .default_days = options->default_days,
                                     .default_years = options->default_years};
    memcpy(record->owner, owner, owner_size);

    bool valid = bucket_record_valid(record) && record->default_days <= BUCKET_RETENTION_DAYS_MAX &&
                 record->default_years <= BUCKET_RETENTION_YEARS_MAX;
    if (!valid) {
        return "a default retention needs object lock, a mode, and either 1 to 36500 days or 1 to 100 years";
    }
    return NULL;
}

static struct shoal_op *change_record(struct shoal *s, const char *name, enum bucket_action action,
                                      const struct shoal_bucket_options *options) {
    struct client_message request = {
        .kind = CLIENT_BUCKET_CHANGE,
        .u.bucket = {.bucket = client_text_of(lib_or_empty(name)), .change.action = (uint8_t)action}};
    struct shoal_bucket_options given;
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }

    const char *reason = LIB_BAD_OPTIONS;
    if (lib_options(options, &given, sizeof(given))) {
        reason = apply_options(&given, &request.u.bucket.change);
    }
    if (reason) {
        return lib_refuse(op, ERR_INVALID, "bucket: %s", reason);
    }
    if (request.u.bucket.change.sets_sse && action != BUCKET_DELETE) {
        return lib_started(op, client_bucket_set_sse(s->core, &request));
    }
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

struct shoal_op *shoal_bucket_create(struct shoal *s, const char *name, const struct shoal_bucket_options *options) {
    return change_record(s, name, BUCKET_CREATE, options);
}

struct shoal_op *shoal_bucket_update(struct shoal *s, const char *name, const struct shoal_bucket_options *options) {
    return change_record(s, name, BUCKET_UPDATE, options);
}

struct shoal_op *shoal_bucket_delete(struct shoal *s, const char *name, const struct shoal_bucket_options *options) {
    return change_record(s, name, BUCKET_DELETE, options);
}
