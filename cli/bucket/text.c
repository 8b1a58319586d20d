/* The settings of a bucket as text: one table of how each is parsed and shown. */
#include "cli/bucket/text.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define PERIOD_DIGITS_MAX 5
#define DAYS_MAX 36500
#define YEARS_MAX 100
#define DAY_MS ((uint64_t)24 * 3600 * 1000)
#define AFTER_MS_MAX (DAYS_MAX * DAY_MS)

static const char *const versioning_names[] = {"off", "enabled", "suspended"};
static const char *const retention_names[] = {"none", "governance", "compliance"};
static const char *const class_names[] = {"replicated", "coded"};
static const char *const compression_names[] = {"none", "zstd"};

static bool is_automatic(const char *text) {
    return text && (strcasecmp(text, "automatic") == 0 || strcasecmp(text, "auto") == 0);
}

static int take_versions(const char *text, struct shoal_bucket_settings *settings) {
    uint64_t count;
    if (is_automatic(text)) {
        return 0;
    }
    TRY(parse_count(text, 0, SHOAL_VERSIONS_MAX, &count));
    settings->versions = (uint32_t)count;
    return 0;
}

static int take_keep(const char *text, struct shoal_bucket_settings *settings) {
    if (is_automatic(text)) {
        return 0;
    }
    if (strcasecmp(text, "forever") == 0) {
        settings->keep_ms = 0;
        return 0;
    }
    uint64_t ms = 0;
    TRY(parse_duration(text, &ms));
    settings->keep_ms = ms;
    return ms == 0 ? ERR_INVALID : 0;
}

static int take_files(const char *text, struct shoal_bucket_settings *settings) {
    return parse_count(text, 0, INT64_MAX, &settings->files_max);
}

static int take_size(const char *text, struct shoal_bucket_settings *settings) {
    return parse_size(text, &settings->bytes_max);
}

static int take_versioning(const char *text, struct shoal_bucket_options *options) {
    if (strcasecmp(text, "enabled") == 0 || strcasecmp(text, "on") == 0) {
        options->versioning = SHOAL_VERSIONING_ENABLED;
    } else if (strcasecmp(text, "suspended") == 0) {
        options->versioning = SHOAL_VERSIONING_SUSPENDED;
    } else {
        options->versioning = SHOAL_VERSIONING_OFF;
        return ERR_INVALID;
    }
    return 0;
}

/* Accepts the first letter, the singular and the plural. */
static bool is_unit(const char *text, const char *plural) {
    const size_t size = strlen(text);
    return (size == 1 || size + 1 >= strlen(plural)) && strncasecmp(text, plural, size) == 0;
}

/* S3 keeps the unit of a period, so it is a whole number of days or of years, and not a duration. */
static int take_period(const char *text, struct shoal_bucket_options *options) {
    const size_t size = strspn(text, "0123456789");
    const char *unit = text + size;
    if (*unit == ' ') {
        unit++;
    }
    const bool years = is_unit(unit, "years");
    char digits[PERIOD_DIGITS_MAX + 1];
    uint64_t period = 0;
    if (size > PERIOD_DIGITS_MAX || (!years && !is_unit(unit, "days"))) {
        return ERR_INVALID;
    }

    (void)snprintf(digits, sizeof(digits), "%.*s", (int)size, text);
    int rc = parse_count(digits, 1, years ? YEARS_MAX : DAYS_MAX, &period);
    if (years) {
        options->default_years = (uint32_t)period;
    } else {
        options->default_days = (uint32_t)period;
    }
    return rc;
}

/* "on", or MODE:PERIOD */
static int take_object_lock(const char *text, struct shoal_bucket_options *options) {
    options->object_lock = true;
    for (int mode = SHOAL_RETENTION_GOVERNANCE; mode <= SHOAL_RETENTION_COMPLIANCE; mode++) {
        const size_t size = strlen(retention_names[mode]);
        if (strncasecmp(text, retention_names[mode], size) == 0 && text[size] == ':') {
            options->default_retention = mode;
            return take_period(text + size + 1, options);
        }
    }
    return strcasecmp(text, "on") == 0 ? 0 : ERR_INVALID;
}

static int take_class(const char *text, struct shoal_storage_policy *policy) {
    policy->storage_class = strcasecmp(text, "coded") == 0 ? SHOAL_CLASS_CODED : SHOAL_CLASS_REPLICATED;
    return strcasecmp(text, class_names[policy->storage_class]) == 0 ? 0 : ERR_INVALID;
}

static int take_after(const char *text, struct shoal_storage_policy *policy) {
    policy->after_ms = 0;
    if (strcmp(text, "0") == 0) {
        return 0;
    }
    TRY(parse_duration(text, &policy->after_ms));
    return policy->after_ms > AFTER_MS_MAX ? ERR_INVALID : 0;
}

static int take_compress(const char *text, struct shoal_storage_policy *policy) {
    bool on = strcasecmp(text, "zstd") == 0 || strcasecmp(text, "on") == 0;
    policy->compression = on ? SHOAL_COMPRESS_ZSTD : SHOAL_COMPRESS_NONE;
    const bool off = strcasecmp(text, "none") == 0 || strcasecmp(text, "off") == 0;
    return on || off ? 0 : ERR_INVALID;
}

static int take_public(const char *text, struct bucket_rule_settings *rules) {
    rules->sets_public = true;
    return parse_switch(text, &rules->is_public);
}

/* A lifecycle rule counts whole days. Rounding down would delete files early, and rounding up would keep them. */
static int take_expire(const char *text, struct bucket_rule_settings *rules) {
    uint64_t ms = 0;
    bool is_on = true;
    rules->sets_expiry = true;
    rules->expire_days = 0;
    if (strcasecmp(text, "never") == 0 || strcasecmp(text, "none") == 0) {
        return 0;
    }
    if (parse_switch(text, &is_on) == 0 && !is_on) {
        return 0;
    }
    TRY(parse_duration(text, &ms));
    if (ms == 0 || ms % DAY_MS != 0 || ms > AFTER_MS_MAX) {
        return ERR_INVALID;
    }
    rules->expire_days = (uint32_t)(ms / DAY_MS);
    return 0;
}

static void show_duration(FILE *out, uint64_t ms, const char *zero) {
    char text[FORMAT_DURATION_MAX];
    format_duration(ms, text);
    fputs(ms > 0 ? text : zero, out);
}

static void show_versions(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)policy;
    if (bucket->is_automatic) {
        fputs("automatic", out);
    } else {
        fprintf(out, "%" PRIu32, bucket->settings.versions);
    }
}

static void show_keep(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)policy;
    if (bucket->is_automatic) {
        fputs("automatic", out);
    } else {
        show_duration(out, bucket->settings.keep_ms, "forever");
    }
}

static void show_files(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)policy;
    fprintf(out, "%" PRIu64, bucket->settings.files_max);
}

/* Uses the largest unit that loses nothing. */
static void show_size(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)policy;
    static const struct {
        uint64_t bytes;
        const char *name;
    } units[] = {{UINT64_C(1) << 40, " TiB"},
                 {1000000000000, " TB"},
                 {1 << 30, " GiB"},
                 {1000000000, " GB"},
                 {1 << 20, " MiB"},
                 {1000000, " MB"},
                 {1, ""}};
    size_t i = 0;
    while (units[i].bytes > 1 &&
           (bucket->settings.bytes_max == 0 || bucket->settings.bytes_max % units[i].bytes != 0)) {
        i++;
    }
    fprintf(out, "%" PRIu64 "%s", bucket->settings.bytes_max / units[i].bytes, units[i].name);
}

static void show_versioning(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)policy;
    fputs(versioning_names[bucket->record.versioning], out);
}

static void show_object_lock(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)policy;
    const struct shoal_bucket_record *record = &bucket->record;
    if (record->default_retention == SHOAL_RETENTION_NONE) {
        fputs(record->object_lock ? "on" : "off", out);
    } else {
        fprintf(out, "%s:%" PRIu32 "%c", retention_names[record->default_retention],
                record->default_days + record->default_years, record->default_years > 0 ? 'y' : 'd');
    }
}

static void show_class(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)bucket;
    fputs(class_names[policy->storage_class], out);
}

static void show_after(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)bucket;
    show_duration(out, policy->after_ms, "0");
}

static void show_compress(FILE *out, const struct shoal_bucket *bucket, const struct shoal_storage_policy *policy) {
    (void)bucket;
    fputs(compression_names[policy->compression], out);
}

static const struct bucket_setting settings[] = {
    {"versions", "give the number of old versions to keep, from 0 to 100, or automatic", show_versions,
     .take = take_versions},
    {"keep", "give the time to keep old versions, such as 12h, 30d, forever or automatic", show_keep,
     .take = take_keep},
    {"files", "give the maximum number of files, or 0 for no limit", show_files, .take = take_files},
    {"size", "give a quota in whole bytes, such as 500GB, or 0 for no limit", show_size, .take = take_size},
    {"versioning", "give enabled or suspended; versioning cannot be turned off", show_versioning,
     .take_record = take_versioning},
    {"object-lock", "give on, or a default retention of up to 100 years, such as governance:30d or compliance:7y",
     show_object_lock, .take_record = take_object_lock},
    {"class", "give replicated or coded", show_class, .take_storage = take_class},
    {"after", "give the age at which files are coded, such as 12h or 30d, or 0 to code them as they are written",
     show_after, .take_storage = take_after},
    {"compress", "give zstd or none", show_compress, .take_storage = take_compress},
    {"public", "give yes or no", NULL, .take_rule = take_public},
    {"expire", "give the age at which files are deleted, in whole days, such as 7d, 4w or 1y, or never", NULL,
     .take_rule = take_expire},
};

const struct bucket_setting *bucket_setting_named(const char *key, size_t size) {
    for (size_t i = 0; i < COUNT_OF(settings); i++) {
        if (size == strlen(settings[i].key) && memcmp(key, settings[i].key, size) == 0) {
            return &settings[i];
        }
    }
    return NULL;
}

/* The command parses sse= itself, because struct shoal_bucket lacks it. */
const char *bucket_setting_key(size_t index) {
    if (index < COUNT_OF(settings)) {
        return settings[index].key;
    }
    return index == COUNT_OF(settings) ? "sse" : NULL;
}

bool bucket_retention_complete(bool was_automatic, const char *versions, const char *keep,
                               struct shoal_bucket_settings *out) {
    const struct shoal_bucket_settings automatic = SHOAL_BUCKET_DEFAULTS;
    if (!versions && !keep) {
        return true;
    }
    if (is_automatic(versions) || is_automatic(keep)) {
        out->versions = automatic.versions;
        out->keep_ms = automatic.keep_ms;
        return !versions || !keep || is_automatic(versions) == is_automatic(keep);
    }

    /* One value alone must not bring a limit that the user has never chosen. */
    if (was_automatic && !versions) {
        out->versions = SHOAL_VERSIONS_MAX;
    }
    if (was_automatic && !keep) {
        out->keep_ms = 0;
    }
    if (out->keep_ms == automatic.keep_ms || out->keep_ms == SHOAL_CHOSEN_HOUR_MS) {
        out->keep_ms = out->versions == automatic.versions ? SHOAL_CHOSEN_HOUR_MS : automatic.keep_ms;
    }
    return true;
}

bool bucket_record_complete(struct shoal_bucket_options *given) {
    if (given->object_lock && given->versioning == SHOAL_VERSIONING_SUSPENDED) {
        return false;
    }
    if (given->object_lock) {
        given->versioning = SHOAL_VERSIONING_ENABLED;
    }
    return true;
}

struct shoal_bucket_options bucket_record_change(const struct shoal_bucket_options *given,
                                                 const struct shoal_bucket_record *has) {
    struct shoal_bucket_options change = *given;
    change.size = sizeof(change);
    change.adopt = true;
    change.created_ms = has->created_ms;
    change.owner = has->owner;
    if (change.versioning == SHOAL_VERSIONING_OFF) {
        change.versioning = has->versioning;
    }
    if (has->object_lock && !change.object_lock) {
        change.object_lock = true;
        change.default_retention = has->default_retention;
        change.default_days = has->default_days;
        change.default_years = has->default_years;
    }
    return change;
}

const char *bucket_retention_name(int retention) {
    return retention_names[retention];
}

const char *bucket_compression_name(int compression) {
    return compression_names[compression];
}

static void print_retention(struct json_writer *w, const struct shoal_bucket *bucket) {
    uint32_t versions = bucket->settings.versions;
    uint64_t keep_seconds = bucket->settings.keep_ms / 1000;
    if (bucket->is_automatic) {
        versions = SHOAL_VERSIONS_MAX;
        keep_seconds = MAX(bucket->history_ms / 1000, 1); /* 0 means for ever */
    }
    JSON_PUT(w, json_bool("automatic", bucket->is_automatic), json_uint("versions", versions),
             json_uint("keep_seconds", keep_seconds));
}

void bucket_print_members(struct json_writer *w, const struct shoal_bucket *bucket,
                          const struct shoal_storage_policy *policy) {
    const struct shoal_bucket_settings *limits = &bucket->settings;
    const struct shoal_bucket_record *record = &bucket->record;
    JSON_PUT(w, json_text("name", bucket->name), json_uint("files", bucket->files), json_uint("size", bucket->bytes),
             json_uint("kept_versions", bucket->old_versions), json_uint("kept_size", bucket->old_bytes));
    print_retention(w, bucket);
    JSON_PUT(w, json_uint("files_max", limits->files_max), json_uint("size_max", limits->bytes_max),
             json_text("class", class_names[policy->storage_class]),
             json_uint("after_seconds", policy->after_ms / 1000),
             json_text("compress", compression_names[policy->compression]));
    if (record->created_ms == 0) {
        return;
    }

    JSON_PUT(w, json_time("created", record->created_ms), json_text("owner", record->owner),
             json_text("versioning", versioning_names[record->versioning]),
             json_bool("object_lock", record->object_lock));
    if (record->default_retention != SHOAL_RETENTION_NONE) {
        JSON_PUT(w, json_text("retention", retention_names[record->default_retention]),
                 json_uint("retention_days", record->default_days),
                 json_uint("retention_years", record->default_years));
    }
}

void bucket_print_settings(struct json_writer *w, const struct shoal_bucket *bucket,
                           const struct shoal_storage_policy *policy) {
    json_open_object(w, "settings");
    for (size_t i = 0; i < COUNT_OF(settings); i++) {
        if (!settings[i].show) {
            continue;
        }
        putc('"', json_start_value(w, settings[i].key));
        settings[i].show(w->out, bucket, policy); /* No value has a character to escape. */
        putc('"', w->out);
    }
    json_close(w);
}
