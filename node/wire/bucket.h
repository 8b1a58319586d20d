/* The configuration of a bucket: retention of old versions, quotas, storage policy, and its S3 record. */
#ifndef SHOAL_BUCKET_H
#define SHOAL_BUCKET_H

#include "node/base/history.h"
#include "node/wire/bucket_kind.h"

#define BUCKET_VERSIONS_MAX 100 /* old versions of one name */

struct bucket_settings {
    uint64_t changed_ms; /* time of the last change, since 1970; 0: the defaults apply */
    uint32_t versions;   /* old versions to keep per name; at most BUCKET_VERSIONS_MAX */
    uint64_t lasts_ms;   /* how long to keep each after it is replaced or removed; 0: for ever */
    uint64_t names_max;  /* quota of files; 0: none */
    uint64_t bytes_max;  /* quota of bytes; 0: none */
};
#define BUCKET_SETTINGS_DEFAULT ((struct bucket_settings){.versions = 1, .lasts_ms = HISTORY_HOUR_MS})
extern const struct schema bucket_settings_schema;
/* The retention of the defaults means "automatic"; see node/files/HISTORY.md. Any other is obeyed exactly. */
static inline bool bucket_is_automatic(const struct bucket_settings *settings) {
    const struct bucket_settings usual = BUCKET_SETTINGS_DEFAULT;
    return settings->versions == usual.versions && settings->lasts_ms == usual.lasts_ms;
}

enum storage_class { STORAGE_REPLICATED, STORAGE_CODED };
enum compression { COMPRESSION_NONE, COMPRESSION_ZSTD };
#define STORAGE_AFTER_MS_MAX ((uint64_t)36525 * 24 * 3600 * 1000)

/*
 * How a bucket stores its chunks; all zeros are the defaults.
 */
struct storage_policy {
    uint64_t changed_ms;   /* since 1970; 0: never */
    uint8_t storage_class; /* enum storage_class */
    uint64_t after_ms;     /* STORAGE_CODED: the age at which a file is coded; 0: while it is written */
    uint8_t compression;   /* enum compression */
};
extern const struct schema storage_policy_schema;

#define BUCKET_OWNER_SIZE 128
#define BUCKET_RETENTION_DAYS_MAX 36500
#define BUCKET_RETENTION_YEARS_MAX 100

enum versioning { VERSIONING_OFF, VERSIONING_ENABLED, VERSIONING_SUSPENDED };

/* Every partition of the bucket has a copy, and one transaction changes them all. */
struct bucket_record {
    uint64_t created_ms; /* since 1970; 0: the bucket has no record */
    char owner[BUCKET_OWNER_SIZE];
    uint8_t versioning;        /* enum versioning; it never returns to OFF */
    bool object_lock;          /* permanent, and keeps versioning enabled */
    uint8_t default_retention; /* enum retention; it has either days or years */
    uint32_t default_days, default_years;
};
extern const struct schema bucket_record_schema;
bool bucket_record_valid(const struct bucket_record *r); /* the schema does not check this */
uint64_t bucket_retention_ms(const struct bucket_record *r);

enum bucket_action { BUCKET_CREATE, BUCKET_UPDATE, BUCKET_DELETE };

struct bucket_change {
    uint8_t action;         /* enum bucket_action */
    bool adopt;             /* CREATE: the bucket may have files. UPDATE: it may lack a record */
    uint64_t if_created_ms; /* UPDATE, DELETE: only the record with this date; 0: any */
    /* UPDATE sets the versioning unless that is OFF, and the default retention with `object_lock`. */
    struct bucket_record record;
    struct bucket_kind kind; /* of a new record */
    bool sets_sse;           /* kind.sse also replaces that of an existing record */
};
extern const struct schema bucket_change_schema;

#endif
