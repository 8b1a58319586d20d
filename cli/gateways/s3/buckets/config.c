/* The watched copy of the configuration space, and the cache of buckets. */
#include "cli/gateways/s3/buckets/config.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "cli/gateways/http/handle.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/auth/policy.h"
#include "cli/term/command.h"
#include "crypto/check.h"

#define WATCH_RETRY_MS 250
#define RECORD_REFRESH_MS 3000 /* then one request reads the record again, while others still use the cached one */
#define RECORD_TRUST_MS 6000
#define CACHED_BUCKETS_MAX 1024

struct cached_key {
    struct s3_key key;
    unsigned references;
    UT_hash_handle by_name, by_id, by_access_key;
};

struct setting_row {
    char *key, *document;
    char bucket[SHOAL_BUCKET_MAX + 1];
    enum s3_setting setting;
    uint64_t revision;
    bool flaw_reported;
    UT_hash_handle hh;
};

struct cached_bucket {
    struct s3_bucket *bucket;
    uint64_t generation;
    uint64_t refresh_at_ms, expires_at_ms;
    UT_hash_handle hh;
};

struct s3_config {
    struct shoal *shoal;
    struct shoal_op *watch;
    uv_timer_t retry;
    int failure; /* the latest one that was reported */
    bool logs;
    bool has_lost_rows, has_format;
    uint64_t revision;
    _Atomic uint64_t trusted_until_ms;
    struct s3_config_progress *progress;
    uint64_t published_revision;
    uint64_t changes, changes_of[S3_SETTINGS];
    struct cached_key *keys_by_name, *keys_by_id, *keys_by_access_key;
    json_t *granted_dates; /* by bucket */
    struct setting_row *rows;
    struct cached_bucket *buckets;
};

/* ---- keys ------------------------------------------------------------------------------------------------------- */

static struct cached_key *cached_key_of(const struct s3_key *key) {
    return (struct cached_key *)(uintptr_t)key; // NOLINT(performance-no-int-to-ptr): only the count is writable
}

void s3_key_ref(const struct s3_key *key) {
    cached_key_of(key)->references++;
}

void s3_key_unref(const struct s3_key *key) {
    struct cached_key *cached = cached_key_of(key);
    if (!cached) {
        return;
    }
    cached->references--;
    if (cached->references == 0) {
        s3_key_release(&cached->key);
        free(cached);
    }
}

static struct cached_key *key_named(const struct s3_config *c, const char *name) {
    struct cached_key *cached;
    HASH_FIND(by_name, c->keys_by_name, name, strlen(name), cached);
    return cached;
}

static struct cached_key *key_with_id(const struct s3_config *c, const char *id) {
    struct cached_key *cached;
    HASH_FIND(by_id, c->keys_by_id, id, strlen(id), cached);
    return cached;
}

bool s3_config_has_user(const struct s3_config *c, const char *id) {
    return key_with_id(c, id) != NULL;
}

const char *s3_config_user_name(void *config, struct http_arena *arena, const char *id) {
    char name[S3_USER_MAX + 1];
    const struct cached_key *cached = key_with_id(config, id);
    if (!cached) {
        cached = key_named(config, id);
    }
    if (!cached || cached->key.id[0] == '\0') {
        return id;
    }
    CHECK(s3_key_names_user(&cached->key, id, name));
    return http_arena_printf(arena, "%s", name);
}

const char *s3_config_user_id(void *config, struct http_arena *arena, const char *name) {
    const struct cached_key *cached = key_named(config, name);
    const char *suffix = strrchr(name, '@');
    if (cached) {
        return http_arena_printf(arena, "%s", s3_key_id(&cached->key));
    }
    if (!suffix || strcmp(suffix, S3_REMOVED_SUFFIX) != 0) {
        return name;
    }
    const char *id = http_arena_copy(arena, name, (size_t)(suffix - name));
    return key_with_id(config, id) ? name : id;
}

const struct s3_key *s3_config_key(const struct s3_config *c, const char *access_key) {
    struct cached_key *cached;
    HASH_FIND(by_access_key, c->keys_by_access_key, access_key, strlen(access_key), cached);
    return cached ? &cached->key : NULL;
}

static void remove_key(struct s3_config *c, struct cached_key *cached) {
    CHECK(c->keys_by_name && c->keys_by_id && c->keys_by_access_key);
    HASH_DELETE(by_id, c->keys_by_id, cached);
    HASH_DELETE(by_name, c->keys_by_name, cached);
    HASH_DELETE(by_access_key, c->keys_by_access_key, cached);
    s3_key_unref(&cached->key);
}

static void key_changed(struct s3_config *c, const char *name, const struct shoal_key *row) {
    struct cached_key *cached = key_named(c, name);
    if (cached) {
        remove_key(c, cached);
    }
    if (row->version == 0) {
        return;
    }

    cached = calloc(1, sizeof(*cached));
    CHECK(cached);
    cached->references = 1;
    if (!s3_key_decode(row->value, row->value_size, &cached->key) || strcmp(cached->key.name, name) != 0) {
        if (c->logs) {
            cli_error("s3: the key %s is corrupt or from a later release, and is ignored; upgrade this gateway", name);
        }
        s3_key_unref(&cached->key);
        return;
    }
    HASH_ADD(by_name, c->keys_by_name, key.name, strlen(name), cached);
    const char *id = s3_key_id(&cached->key);
    HASH_ADD_KEYPTR(by_id, c->keys_by_id, id, strlen(id), cached);
    HASH_ADD(by_access_key, c->keys_by_access_key, key.access_key, strlen(cached->key.access_key), cached);
}

/* ---- buckets ---------------------------------------------------------------------------------------------------- */

static void evict(struct s3_config *c, struct cached_bucket *entry) {
    HASH_DELETE(hh, c->buckets, entry);
    s3_bucket_unref(entry->bucket);
    free(entry);
}

static void forget_bucket(struct s3_config *c, const char *name) {
    struct cached_bucket *entry;
    HASH_FIND_STR(c->buckets, name, entry);
    if (entry) {
        evict(c, entry);
    }
}

/* The count also keeps the records that are being read out of the cache. */
static void forget_buckets(struct s3_config *c) {
    while (c->buckets) {
        evict(c, c->buckets);
    }
    c->changes++;
}

static unsigned hash_text(const char *text) {
    unsigned hash;
    HASH_VALUE(text, strlen(text), hash);
    return hash;
}

static struct s3_record_slot *slot_of(const struct s3_config *c, const char *name) {
    return &c->progress->records[hash_text(name) % S3_KNOWN_RECORDS];
}

void s3_config_record_changed(struct s3_config *c, const char *name) {
    slot_of(c, name)->generation++;
}

static void remove_row(struct s3_config *c, struct setting_row *row) {
    c->changes_of[row->setting]++;
    HASH_DELETE(hh, c->rows, row);
    free(row->key);
    free(row->document);
    free(row);
}

static void bucket_changed(struct s3_config *c, const char *path, const struct shoal_key *changed) {
    char name[SHOAL_BUCKET_MAX + 1];
    struct setting_row *row;
    (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(path, "/"), path);
    forget_bucket(c, name);
    c->changes++;
    HASH_FIND_STR(c->rows, changed->key, row);
    if (row) {
        remove_row(c, row);
    }
    if (changed->version == 0) {
        return;
    }

    for (unsigned i = 0; i < S3_SETTINGS; i++) {
        if (strcmp(strrchr(changed->key, '/') + 1, s3_setting_name(i)) == 0) {
            row = malloc(sizeof(*row));
            CHECK(row);
            *row = (struct setting_row){.key = strdup(changed->key),
                                        .document = strdup(changed->value),
                                        .setting = i,
                                        .revision = changed->revision};
            CHECK(row->key && row->document);
            memcpy(row->bucket, name, sizeof(name));
            HASH_ADD_KEYPTR(hh, c->rows, row->key, strlen(row->key), row);
            c->changes_of[i]++;
        }
    }
}

struct s3_bucket *s3_config_bucket(struct s3_config *c, const char *name) {
    if (!s3_config_is_latest(c)) {
        return NULL;
    }

    struct cached_bucket *entry;
    uint64_t now_ms = shoal_now_ms();
    HASH_FIND_STR(c->buckets, name, entry);
    if (!entry || now_ms >= entry->expires_at_ms || entry->generation != slot_of(c, name)->generation) {
        return NULL;
    }
    if (now_ms >= entry->refresh_at_ms) {
        entry->refresh_at_ms = entry->expires_at_ms;
        return NULL;
    }
    entry->bucket->references++;
    return entry->bucket;
}

static void report_flaw(const struct s3_config *c, struct setting_row *row, const char *flaw) {
    const uint64_t id = row->revision << 32 | row->hh.hashv;
    row->flaw_reported = true;
    if (atomic_exchange(&c->progress->reported_flaws[id % S3_REPORTED_FLAWS], id) != id) {
        cli_error("s3: bucket %s: replace its policy, which may refuse more requests than it states: %s", row->bucket,
                  flaw);
    }
}

static struct setting_row *find_row(const struct s3_config *c, const char *bucket, uint64_t created_ms,
                                    enum s3_setting setting) {
    char key[SHOAL_KEY_MAX];
    struct setting_row *row;
    (void)snprintf(key, sizeof(key), S3_BUCKET_ROW_FORMAT, bucket, created_ms, s3_setting_name(setting));
    HASH_FIND_STR(c->rows, key, row);
    return row;
}

bool s3_config_has_setting(const struct s3_config *c, const struct shoal_bucket *found, enum s3_setting setting) {
    return find_row(c, found->name, found->record.created_ms, setting) != NULL;
}

static void granted_date_changed(struct s3_config *c, const char *bucket, const struct shoal_key *row) {
    if (row->version == 0) {
        (void)json_object_del(c->granted_dates, bucket);
    } else {
        CHECK(json_object_set_new_nocheck(c->granted_dates, bucket, json_integer((json_int_t)s3_granted_date(row))) ==
              0);
    }
}

enum s3_grants_state s3_config_grants_state(const struct s3_config *c, const struct shoal_bucket *found) {
    const json_t *date = json_object_get(c->granted_dates, found->name);
    const uint64_t granted_ms = (uint64_t)json_integer_value(date);
    if (s3_grants_have_ended(granted_ms, found->record.created_ms)) {
        return S3_GRANTS_ENDED;
    }
    return date && granted_ms == 0 ? S3_GRANTS_WAITING : S3_GRANTS_CURRENT;
}

static void apply_rows(const struct s3_config *c, struct s3_bucket *bucket) {
    for (unsigned i = 0; i < S3_SETTINGS; i++) {
        struct setting_row *row = find_row(c, bucket->name, bucket->record.created_ms, i);
        struct s3_refusal why;
        if (!row) {
            continue;
        }
        if (!s3_bucket_apply(bucket, i, row->document, strlen(row->document), &why)) {
            cli_error("s3: bucket %s: cannot read its %s; set it again, or upgrade this gateway: %s", bucket->name,
                      s3_setting_name(i), why.message);
            bucket->unreadable = bucket->unreadable || i <= S3_SETTING_OWNERSHIP;
        } else if (i == S3_SETTING_POLICY && s3_policy_flaw(bucket->policy) && !row->flaw_reported) {
            report_flaw(c, row, s3_policy_flaw(bucket->policy));
        }
    }
}

struct s3_bucket *s3_config_new_bucket(const struct s3_config *c, const struct shoal_bucket *found) {
    struct s3_bucket *b = s3_bucket_new(found->name, &found->record);
    b->unreadable = c->has_lost_rows;
    apply_rows(c, b);
    if (c->keys_by_name && !c->has_format) { /* The upgrade will store this. */
        b->documents[S3_SETTING_PUBLIC_ACLS] = S3_PUBLIC_ACLS_DOCUMENT;
    }
    return b;
}

/* A removed bucket may have left its rows, so the row that was written last counts. */
static const struct setting_row *latest_row(const struct s3_config *c, const char *bucket, enum s3_setting setting) {
    const struct setting_row *latest = NULL;
    for (const struct setting_row *row = c->rows; row; row = row->hh.next) {
        if (row->setting == setting && strcmp(row->bucket, bucket) == 0 &&
            (!latest || row->revision > latest->revision)) {
            latest = row;
        }
    }
    return latest;
}

struct s3_bucket *s3_config_presumed_bucket(struct s3_config *c, const char *name, enum s3_setting setting) {
    struct cached_bucket *entry;
    HASH_FIND_STR(c->buckets, name, entry);
    if (entry) {
        entry->bucket->references++;
        return entry->bucket;
    }
    const struct setting_row *row = latest_row(c, name, setting);
    if (!row) {
        return NULL;
    }
    struct s3_bucket *b = s3_bucket_new(name, &(struct shoal_bucket_record){.owner = ""});
    (void)s3_bucket_apply(b, setting, row->document, strlen(row->document), &(struct s3_refusal){0});
    return b;
}

static unsigned hash_record(const struct s3_bucket *bucket) {
    const struct shoal_bucket_record *record = &bucket->record;
    char text[SHOAL_KEY_MAX];
    (void)snprintf(text, sizeof(text), "%" PRIu64 " %d %d %d %" PRIu32 " %" PRIu32 " %d %d %s", record->created_ms,
                   record->versioning, record->object_lock, record->default_retention, record->default_days,
                   record->default_years, bucket->encrypts, bucket->is_encrypted, record->owner);
    return hash_text(text);
}

/* Commands change a record without a row. The first thread that reads such a change reports it to the others. If two
 * names share a slot, those may have to wait for their own refresh. */
static void note_record(struct s3_config *c, const char *name, unsigned record_hash) {
    const uint64_t name_hash = hash_text(name);
    const uint64_t entry = name_hash << 32 | record_hash;
    const uint64_t before = atomic_exchange(&slot_of(c, name)->last_read, entry);
    if (before >> 32 == name_hash && before != entry) {
        s3_config_record_changed(c, name);
    }
}

void s3_config_note_missing(struct s3_config *c, const char *name) {
    note_record(c, name, 0);
    forget_bucket(c, name);
}

void s3_config_add_bucket(struct s3_config *c, struct s3_bucket *bucket, uint64_t changes) {
    note_record(c, bucket->name, hash_record(bucket));
    forget_bucket(c, bucket->name);
    const uint64_t generation = slot_of(c, bucket->name)->generation;
    if (changes != s3_config_changes(c, bucket->name)) { /* the record may be older than one of those changes */
        return;
    }
    if (HASH_COUNT(c->buckets) >= CACHED_BUCKETS_MAX) {
        evict(c, c->buckets); /* the oldest */
    }
    struct cached_bucket *entry = malloc(sizeof(*entry));
    CHECK(entry);
    *entry = (struct cached_bucket){.bucket = bucket,
                                    .generation = generation,
                                    .refresh_at_ms = shoal_now_ms() + RECORD_REFRESH_MS,
                                    .expires_at_ms = shoal_now_ms() + RECORD_TRUST_MS};
    HASH_ADD_KEYPTR(hh, c->buckets, bucket->name, strlen(bucket->name), entry);
    bucket->references++;
}

bool s3_config_next_with(const struct s3_config *c, enum s3_setting setting, char name[SHOAL_BUCKET_MAX + 1]) {
    const struct setting_row *first = NULL;
    for (const struct setting_row *row = c->rows; row; row = row->hh.next) {
        if (row->setting == setting && strcmp(row->bucket, name) > 0 &&
            (!first || strcmp(row->bucket, first->bucket) < 0)) {
            first = row;
        }
    }
    if (first) {
        memcpy(name, first->bucket, sizeof(first->bucket));
    }
    return first != NULL;
}

uint64_t s3_config_changes(const struct s3_config *c, const char *name) {
    return c->changes + slot_of(c, name)->generation;
}

uint64_t s3_config_changes_of(const struct s3_config *c, enum s3_setting setting) {
    return c->changes_of[setting];
}

/* ---- the watch -------------------------------------------------------------------------------------------------- */

static void clear(struct s3_config *c) {
    while (c->keys_by_name) {
        remove_key(c, c->keys_by_name);
    }
    forget_buckets(c);
    while (c->rows) {
        remove_row(c, c->rows);
    }
    (void)json_object_clear(c->granted_dates);
    c->has_lost_rows = c->has_format = false;
    c->revision = 0;
    c->trusted_until_ms = 0;
}

static void loss_changed(struct s3_config *c, const struct shoal_key *row) {
    c->has_lost_rows = row->version != 0;
    forget_buckets(c);
    if (c->logs && c->has_lost_rows) {
        cli_error("s3: some keys or bucket policies are lost, so requests for objects are refused; "
                  "run 'shoal key review'");
    }
}

/* A revision falls only if the space has been replaced, as by a rescue. No copy would reach the old one then. */
static void publish_revision(struct s3_config *c) {
    const bool has_fallen = c->revision < c->published_revision;
    uint64_t highest = c->progress->revision;
    c->published_revision = c->revision;
    while (has_fallen || highest < c->revision) {
        if (atomic_compare_exchange_weak(&c->progress->revision, &highest, c->revision)) {
            return;
        }
    }
}

static void take_event(struct s3_config *c, const struct shoal_watch_event *event) {
    if (event->kind == SHOAL_WATCH_RESET) {
        clear(c);
    } else if (event->kind == SHOAL_WATCH_KEY && http_starts_with(event->key->key, S3_KEY_ROW)) {
        key_changed(c, event->key->key + strlen(S3_KEY_ROW), event->key);
    } else if (event->kind == SHOAL_WATCH_KEY && http_starts_with(event->key->key, S3_BUCKET_ROW)) {
        bucket_changed(c, event->key->key + strlen(S3_BUCKET_ROW), event->key);
    } else if (event->kind == SHOAL_WATCH_KEY && http_starts_with(event->key->key, S3_GRANTED_ROW)) {
        granted_date_changed(c, event->key->key + strlen(S3_GRANTED_ROW), event->key);
    } else if (event->kind == SHOAL_WATCH_KEY && strcmp(event->key->key, S3_REVIEW_LOST_ROW) == 0) {
        loss_changed(c, event->key);
    } else if (event->kind == SHOAL_WATCH_KEY && strcmp(event->key->key, S3_FORMAT_ROW) == 0) {
        c->has_format = event->key->version != 0;
        forget_buckets(c);
    } else if (event->kind == SHOAL_WATCH_PROGRESS && !event->listing) {
        c->revision = event->revision;
        publish_revision(c);
        if (c->logs && c->failure != 0) {
            cli_log("s3: reading the access keys again");
        }
        c->failure = 0;
        if (event->age_ms < S3_CONFIG_TRUST_MS) {
            c->trusted_until_ms = shoal_now_ms() + S3_CONFIG_TRUST_MS - event->age_ms;
        }
    }
}

static void start_watch(uv_timer_t *timer);

static void watch_ready(struct shoal_op *op, void *ctx) {
    struct s3_config *c = ctx;
    const struct shoal_watch_event *event;
    int rc;
    while ((rc = shoal_watch_next(op, &event)) == 0) {
        take_event(c, event);
    }
    if (rc == SHOAL_PENDING) {
        return;
    }

    if (c->logs && rc != c->failure) {
        cli_error("s3: cannot read the access keys, and will retry: %s", shoal_op_error(op));
    }
    c->failure = rc;
    c->trusted_until_ms = 0;
    shoal_op_free(op);
    c->watch = NULL;
    (void)uv_timer_start(&c->retry, start_watch, WATCH_RETRY_MS, 0);
}

static void start_watch(uv_timer_t *timer) {
    struct s3_config *c = timer->data;
    c->watch = shoal_op_notify(shoal_watch(c->shoal, S3_CONFIG_SPACE, "", NULL), watch_ready, c);
    CHECK(c->watch);
}

bool s3_config_is_current(const struct s3_config *c) {
    return shoal_now_ms() < c->trusted_until_ms;
}

bool s3_config_includes(const struct s3_config *c, uint64_t revision) {
    return c->revision >= revision && s3_config_is_current(c);
}

bool s3_config_is_latest(const struct s3_config *c) {
    return s3_config_includes(c, c->progress->revision);
}

struct s3_config *s3_config_open(struct shoal *shoal, uv_loop_t *loop, struct s3_config_progress *progress, bool logs) {
    struct s3_config *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->shoal = shoal;
    c->progress = progress;
    c->logs = logs;
    c->granted_dates = json_object();
    CHECK(c->granted_dates);
    (void)uv_timer_init(loop, &c->retry);
    c->retry.data = c;
    start_watch(&c->retry);
    return c;
}

void s3_config_close(struct s3_config *c) {
    shoal_op_free(c->watch);
    clear(c);
    json_decref(c->granted_dates);
    uv_close((uv_handle_t *)&c->retry, handle_free_owner);
}
