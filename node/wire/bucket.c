/* The schemas of a bucket's settings, storage policy and record. */
#include "node/wire/bucket.h"

#define DAY_MS ((uint64_t)24 * 3600 * 1000)
#define YEAR_MS (DAY_MS * 1461 / 4) /* 365.25 days */

static const struct field fields[] = {
    F_UINT(struct bucket_settings, changed_ms), F_RANGE(struct bucket_settings, versions, 0, BUCKET_VERSIONS_MAX),
    F_UINT(struct bucket_settings, lasts_ms), F_UINT(struct bucket_settings, names_max),
    F_UINT(struct bucket_settings, bytes_max)};
const struct schema bucket_settings_schema = {SCHEMA(struct bucket_settings, fields)};

static const struct field storage_fields[] = {F_UINT(struct storage_policy, changed_ms),
                                              F_RANGE(struct storage_policy, storage_class, 0, STORAGE_CODED),
                                              F_RANGE(struct storage_policy, after_ms, 0, STORAGE_AFTER_MS_MAX),
                                              F_RANGE(struct storage_policy, compression, 0, COMPRESSION_ZSTD)};
const struct schema storage_policy_schema = {SCHEMA(struct storage_policy, storage_fields)};

bool bucket_record_valid(const struct bucket_record *r) {
    const bool has_days = r->default_days > 0;
    const bool has_years = r->default_years > 0;
    if (r->default_retention == RETENTION_NONE) {
        return !has_days && !has_years;
    }
    return has_days != has_years && r->object_lock;
}

uint64_t bucket_retention_ms(const struct bucket_record *r) {
    return r->default_days * DAY_MS + r->default_years * YEAR_MS;
}

static const struct field record_fields[] = {
    F_UINT(struct bucket_record, created_ms),
    F_STRING(struct bucket_record, owner),
    F_RANGE(struct bucket_record, versioning, 0, VERSIONING_SUSPENDED),
    F_BOOL(struct bucket_record, object_lock),
    F_RANGE(struct bucket_record, default_retention, 0, RETENTION_COMPLIANCE),
    F_RANGE(struct bucket_record, default_days, 0, BUCKET_RETENTION_DAYS_MAX),
    F_RANGE(struct bucket_record, default_years, 0, BUCKET_RETENTION_YEARS_MAX)};
const struct schema bucket_record_schema = {SCHEMA(struct bucket_record, record_fields)};

static const struct field change_fields[] = {F_RANGE(struct bucket_change, action, 0, BUCKET_DELETE),
                                             F_BOOL(struct bucket_change, adopt),
                                             F_UINT(struct bucket_change, if_created_ms),
                                             F_STRUCT(struct bucket_change, record, bucket_record_schema),
                                             F_RANGE(struct bucket_change, kind.layout, 0, LAYOUT_FS),
                                             F_FIXED(struct bucket_change, kind.key_id),
                                             F_RANGE(struct bucket_change, kind.sse, 0, BUCKET_SSE_REQUIRED),
                                             F_BOOL(struct bucket_change, sets_sse)};
const struct schema bucket_change_schema = {SCHEMA(struct bucket_change, change_fields), .later = 4};
