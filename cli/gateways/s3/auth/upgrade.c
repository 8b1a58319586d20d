/* Converts the configuration space of earlier releases; see upgrade.h. */
#include "cli/gateways/s3/auth/upgrade.h"

#include <stdlib.h>
#include <string.h>

#include "cli/gateways/http/encoding.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/auth/grantees.h"
#include "cli/gateways/s3/auth/key_admin.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"

#define ATTEMPTS_MAX 20

/* The members of the JSON objects are names. */
struct config_survey {
    struct shoal *shoal;
    struct http_arena arena;
    json_t *keys;    /* each with the revision and the value of its row */
    json_t *holders; /* that have a row, and the IDs of the keys */
    json_t *buckets; /* each with the date of its record */
    json_t *users;   /* the owners and the grantees */
    bool has_space, has_format;
};

static int end_listing(struct shoal_op *op, int status) {
    shoal_op_free(op);
    return status == SHOAL_DONE || status == SHOAL_ERR_NOT_FOUND ? 0 : status;
}

static int find_row(struct shoal *shoal, const char *start, bool *ret_exists) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(shoal, S3_CONFIG_SPACE, start, SHOAL_OPTIONS(shoal_read_options, .limit = 1));
    const int status = shoal_key_next(op, &row);
    *ret_exists = status == 0;
    return end_listing(op, status);
}

static void note(json_t *set, const char *name, json_t *value) {
    CHECK(json_object_set_new_nocheck(set, name, value) == 0);
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

static void note_key(struct config_survey *s, const struct shoal_key *row) {
    struct s3_key key;
    note(s->keys, row->key + strlen(S3_KEY_ROW),
         json_pack("[Io]", (json_int_t)row->revision, json_stringn_nocheck(row->value, row->value_size)));
    if (s3_key_decode(row->value, row->value_size, &key) && key.id[0] != '\0') {
        note(s->holders, key.id, json_true());
    }
    s3_key_release(&key);
}

/* The format is read after the keys. If it is missing, they are thus older than any change by this release. */
static int read_keys(struct config_survey *s) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(s->shoal, S3_CONFIG_SPACE, S3_KEY_ROWS, NULL);
    int status;
    while ((status = shoal_key_next(op, &row)) == 0) {
        if (http_starts_with(row->key, S3_KEY_HOLDER_ROW)) {
            note(s->holders, row->key + strlen(S3_KEY_HOLDER_ROW), json_true());
        } else if (http_starts_with(row->key, S3_KEY_ROW)) {
            note_key(s, row);
        }
    }
    s->has_space = status == SHOAL_DONE;
    TRY(end_listing(op, status));
    return find_row(s->shoal, S3_FORMAT_ROW, &s->has_format);
}

static const char *note_user(void *survey, struct http_arena *arena, const char *user) {
    (void)arena;
    note(((struct config_survey *)survey)->users, user, json_true());
    return user;
}

static int read_buckets(struct config_survey *s) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_list(s->shoal, NULL);
    int status;
    while ((status = shoal_bucket_next(op, &bucket)) == 0) {
        note(s->buckets, bucket->name, json_integer((json_int_t)bucket->record.created_ms));
        note(s->users, bucket->record.owner, json_true());
    }
    return end_listing(op, status);
}

/* A policy may name a key before that is created. So only in an unconverted space is such a key taken as removed. */
static void note_grantees(struct config_survey *s, const struct shoal_key *row) {
    const char *path = row->key + strlen(S3_BUCKET_ROW);
    const char *name = http_arena_copy(&s->arena, path, strcspn(path, "/"));
    struct s3_bucket *b = s3_bucket_new(name, &(const struct shoal_bucket_record){.owner = ""});
    const enum s3_setting setting = s3_bucket_take_row(b, row);
    if (setting == S3_SETTING_ACL) {
        (void)s3_acl_map_grantees(&b->arena, b->acl, note_user, s);
    } else if ((b->policy || b->key_policy) && !s->has_format) {
        (void)s3_policy_map_grantees(&b->arena, b->documents[setting], note_user, s);
    }
    s3_bucket_unref(b);
}

static int read_grantees(struct config_survey *s) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(s->shoal, S3_CONFIG_SPACE, S3_BUCKET_ROW, NULL);
    int status;
    while ((status = shoal_key_next(op, &row)) == 0) {
        note_grantees(s, row);
    }
    return end_listing(op, status);
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static bool decode_key(const json_t *row, struct s3_key *out) {
    const json_t *value = json_array_get(row, 1);
    return s3_key_decode(json_string_value(value), json_string_length(value), out);
}

static int reserve_present_keys(struct config_survey *s) {
    const char *name;
    json_t *row;
    json_object_foreach(s->keys, name, row) {
        struct s3_key key;
        if (json_object_get(s->holders, name)) {
            continue;
        }
        const char *holder = decode_key(row, &key) ? s3_key_holder_text(&s->arena, &key) : "";
        s3_key_release(&key);
        TRY(s3_key_reserve_name(s->shoal, name, holder));
    }
    return 0;
}

static int reserve_absent_users(struct config_survey *s) {
    const char *name;
    json_t *value;
    TRY(read_buckets(s));
    TRY(read_grantees(s));
    json_object_foreach(s->users, name, value) {
        if (s3_user_is_valid(name) && !json_object_get(s->holders, name) && !json_object_get(s->keys, name)) {
            TRY(s3_key_reserve_name(s->shoal, name, ""));
        }
    }
    return 0;
}

/* Returns NULL if there is none. */
static const char *find_missing_bucket(struct config_survey *s, const struct s3_key *key) {
    for (const struct s3_key_rule *rule = key->rules; rule < key->rules + key->rule_count; rule++) {
        const bool is_plain = strcmp(rule->bucket, S3_ALL_BUCKETS) != 0 && strcmp(rule->bucket, S3_NEW_BUCKET) != 0;
        if (rule->allowed != 0 && is_plain && !s3_bucket_is_reserved(rule->bucket) &&
            !json_object_get(s->buckets, rule->bucket)) {
            return http_arena_printf(&s->arena, "%s", rule->bucket);
        }
    }
    return NULL;
}

static int leave_missing_buckets(struct config_survey *s, struct s3_key *key, uint64_t revision) {
    const char *list = "";
    for (const char *bucket; (bucket = find_missing_bucket(s, key)) != NULL;) {
        (void)s3_key_leave_bucket(key, bucket);
        list = http_arena_printf(&s->arena, "%s%s%s", list, list[0] != '\0' ? ", " : "", bucket);
    }
    if (list[0] == '\0') {
        return 0;
    }
    const struct s3_key_change change = {.summary = http_arena_printf(&s->arena, "no rights on the missing %s", list)};
    char *record = s3_key_encode(key);
    CHECK(record);
    const int rc = shoal_finish(s3_key_update(s->shoal, key, record, &change, revision));
    free(record);
    if (rc == 0) {
        cli_note("the upgrade has taken from the key %s its rights on buckets that do not exist: %s", key->name, list);
    }
    return rc;
}

static int end_stale_grants(struct config_survey *s) {
    const char *name;
    json_t *row;
    json_object_foreach(s->keys, name, row) {
        struct s3_key key;
        int rc = 0;
        if (decode_key(row, &key)) {
            rc = leave_missing_buckets(s, &key, (uint64_t)json_integer_value(json_array_get(row, 0)));
        }
        s3_key_release(&key);
        TRY(rc);
    }
    return 0;
}

/* The condition keeps a slow process from opening a bucket that was created after another's conversion. */
static int put_unless_converted(struct shoal *shoal, const char *row, const char *value) {
    const struct shoal_step steps[] = {
        {.kind = SHOAL_IF_REVISION, .key = S3_FORMAT_ROW},
        {.kind = SHOAL_STEP_PUT, .key = row, .value = value, .value_size = strlen(value)}};
    return shoal_finish(shoal_txn(shoal, S3_CONFIG_SPACE, steps, COUNT_OF(steps), NULL));
}

static int keep_public_acls(struct config_survey *s) {
    const char *name;
    json_t *date;
    json_object_foreach(s->buckets, name, date) {
        const uint64_t created_ms = (uint64_t)json_integer_value(date);
        const char *row = http_arena_printf(&s->arena, S3_BUCKET_ROW_FORMAT, name, created_ms, S3_PUBLIC_ACLS_SETTING);
        if (created_ms != 0) {
            TRY(put_unless_converted(s->shoal, row, S3_PUBLIC_ACLS_DOCUMENT));
        }
    }
    return 0;
}

/* If rows are lost, the format may be among them, so no bucket is opened. */
static int convert(struct config_survey *s) {
    bool has_lost_rows;
    TRY(reserve_present_keys(s));
    if (s->has_format || json_object_size(s->keys) == 0) {
        return 0;
    }
    TRY(reserve_absent_users(s));
    TRY(end_stale_grants(s));
    TRY(s3_date_grants(s->shoal));
    TRY(find_row(s->shoal, S3_REVIEW_LOST_ROW, &has_lost_rows));
    if (!has_lost_rows) {
        TRY(keep_public_acls(s));
    }
    return put_unless_converted(s->shoal, S3_FORMAT_ROW, S3_FORMAT);
}

/* A missing space stays missing, because that shows its loss (cli/bucket/review.h). */
static int survey(struct shoal *shoal, int (*action)(struct config_survey *s)) {
    struct config_survey s = {.shoal = shoal,
                              .keys = json_object(),
                              .holders = json_object(),
                              .buckets = json_object(),
                              .users = json_object()};
    int rc = read_keys(&s);
    if (rc == 0 && s.has_space) {
        rc = action(&s);
    }
    json_decref(s.keys);
    json_decref(s.holders);
    json_decref(s.buckets);
    json_decref(s.users);
    http_arena_release(&s.arena);
    return rc;
}

int s3_upgrade_is_due(struct shoal *shoal, bool *out) {
    bool has_keys, has_format;
    *out = false;
    TRY(find_row(shoal, S3_FORMAT_ROW, &has_format));
    if (has_format) {
        return 0;
    }
    TRY(find_row(shoal, S3_KEY_ROW, &has_keys));
    *out = has_keys;
    return 0;
}

int s3_upgrade_run(struct shoal *shoal) {
    int rc = SHOAL_ERR_PRECONDITION;
    for (int attempt = 0; rc == SHOAL_ERR_PRECONDITION && attempt < ATTEMPTS_MAX; attempt++) {
        rc = survey(shoal, convert);
    }
    return rc;
}

int s3_reserve_absent_users(struct shoal *shoal) {
    return survey(shoal, reserve_absent_users);
}
