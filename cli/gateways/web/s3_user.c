/* Users who log in with an S3 key. The nodes do not know their rights, so the dashboard enforces them here.
 *
 *   web_s3_become -> dates_arrived -> key_arrived -> the caller's next step
 *   web_s3_authorize -> for each name: check_next_name -> bucket_arrived -> settings_arrived -> [sse_arrived]
 *                    -> names_checked -> [versions_arrived] -> [object_arrived] -> the caller's next step */
#include "cli/gateways/web/s3_user.h"

#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/auth/policy.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/preconditions.h"
#include "cli/lib/shoal_encryption.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "node/base/s3_record.h"

#define SUBJECT_PREFIX "s3:"
#define NAMES_MAX 2 /* of one route */
#define READ_WRITE (S3_RIGHT_READ | S3_RIGHT_WRITE)

struct web_s3_need {
    const char *parameter;
    unsigned rights; /* S3_RIGHT_ANY: the handler filters with web_s3_may_list */
};

enum web_s3_effect {
    EFFECT_OTHER,
    EFFECT_READS_VERSION,
    EFFECT_RESTORES,
    EFFECT_STORES,
    EFFECT_COPIES,
    EFFECT_MOVES,
    EFFECT_CREATES_BUCKET
};

/* A route without a row is refused. One that stores or moves a file does so under its last name. */
static const struct web_s3_rule {
    const char *method, *path;
    struct web_s3_need names[NAMES_MAX];
    enum web_s3_effect effect;
} rules[] = {
    {"GET", "/api/session", {{0}}, EFFECT_OTHER},
    {"DELETE", "/api/session", {{0}}, EFFECT_OTHER},
    {"GET", "/api/buckets", {{0}}, EFFECT_OTHER},
    {"POST", "/api/buckets", {{0}}, EFFECT_CREATES_BUCKET},
    {"GET", "/api/shares", {{0}}, EFFECT_OTHER},
    {"DELETE", "/api/shares", {{0}}, EFFECT_OTHER},
    {"GET", "/api/files", {{"prefix", S3_RIGHT_ANY}}, EFFECT_OTHER},
    {"GET", "/api/zip", {{"prefix", S3_RIGHT_ANY}}, EFFECT_OTHER},
    {"GET", "/api/file", {{"name", S3_RIGHT_READ}}, EFFECT_READS_VERSION},
    {"GET", "/api/public", {{"name", S3_RIGHT_READ}}, EFFECT_OTHER},
    {"GET", "/api/versions", {{"name", S3_RIGHT_READ}}, EFFECT_OTHER},
    {"GET", "/api/content", {{"name", S3_RIGHT_READ}}, EFFECT_READS_VERSION},
    {"PUT", "/api/content", {{"name", S3_RIGHT_WRITE}}, EFFECT_STORES},
    {"DELETE", "/api/file", {{"name", S3_RIGHT_WRITE}}, EFFECT_OTHER},
    {"POST", "/api/undo", {{"name", READ_WRITE}}, EFFECT_RESTORES},
    {"POST", "/api/share", {{"name", READ_WRITE}}, EFFECT_OTHER},
    {"GET", "/share", {{"name", READ_WRITE}}, EFFECT_OTHER},
    {"POST", "/api/copy", {{"from", S3_RIGHT_READ}, {"to", S3_RIGHT_WRITE}}, EFFECT_COPIES},
    {"POST", "/api/move", {{"from", READ_WRITE}, {"to", S3_RIGHT_WRITE}}, EFFECT_MOVES},
};

struct web_granted_date { /* from S3_GRANTED_ROW */
    const struct web_granted_date *next;
    const char *bucket;
    uint64_t granted_ms;
};

struct web_s3_user {
    const struct web_granted_date *dates;
    struct s3_key key; /* in the arena, and without its secrets */
    struct shoal_client client;
    web_step *next;
    const struct web_s3_rule *rule;
    size_t checked; /* names of the rule */
    /* The name that is being checked, or was last: */
    const char *bucket, *name;
    const char *settings; /* the prefix of its bucket's rows */
    bool owns;
    bool has_versioning; /* of its bucket; it may be suspended */
};

/* ---- the key ---------------------------------------------------------------------------------------------------- */

const char *web_s3_subject(struct web_request *r, const struct s3_key *key) {
    const struct digest_part parts[] = {{key->access_key, strlen(key->access_key) + 1},
                                        {key->secret_key, strlen(key->secret_key)}};
    char digits[HEX_SIZE(DIGEST_SIZE)];
    struct digest digest;
    digest_of_parts(parts, 2, &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, digits);
    return http_arena_printf(&r->arena, SUBJECT_PREFIX "%s:%s", key->name, digits);
}

bool web_is_s3_subject(const char *subject) {
    return http_starts_with(subject, SUBJECT_PREFIX);
}

static bool may_write_anywhere(const struct s3_key *key) {
    for (size_t i = 0; i < key->rule_count; i++) {
        if (key->rules[i].allowed & (S3_RIGHT_WRITE | S3_RIGHT_OWNER)) {
            return true;
        }
    }
    return key->creates_buckets;
}

/* Returns false unless the record is that of the subject's key. */
static bool take_key(struct web_request *r, const struct shoal_key *row, struct s3_key *out) {
    struct s3_key key;
    const bool is_decoded = s3_key_decode(row->value, row->value_size, &key);
    const bool same = is_decoded && strcmp(web_s3_subject(r, &key), r->subject) == 0;

    memcpy(out->name, key.name, sizeof(key.name));
    memcpy(out->id, key.id, sizeof(key.id));
    out->creates_buckets = key.creates_buckets;
    out->rule_count = key.rule_count;
    out->rules = http_arena_alloc(&r->arena, (key.rule_count + 1) * sizeof(*key.rules));
    for (size_t i = 0; i < key.rule_count; i++) {
        out->rules[i] = key.rules[i];
        out->rules[i].bucket = http_arena_printf(&r->arena, "%s", key.rules[i].bucket);
        out->rules[i].prefix = http_arena_printf(&r->arena, "%s", key.rules[i].prefix);
    }
    s3_key_release(&key);
    return same;
}

static void key_arrived(struct web_request *r) {
    struct web_s3_user *u = r->s3;
    const struct shoal_key *row;
    const int rc = shoal_key_next(r->op, &row);
    if (rc == SHOAL_ERR_NOT_FOUND || (rc == 0 && !take_key(r, row, &u->key))) {
        web_fail(r, SHOAL_ERR_AUTH, "the S3 key behind this login or link was removed, or has a new secret");
    } else if (web_has_result(r, rc)) {
        u->client = (struct shoal_client){
            .name = u->key.name, .access = may_write_anywhere(&u->key) ? SHOAL_ACCESS_WRITE : SHOAL_ACCESS_READ};
        r->user = &u->client;
        r->shoal = r->service->shoal;
        u->next(r);
    }
}

/* A sweep changes the keys before the date, so a key that is read later has no older rights than that date. */
static void dates_arrived(struct web_request *r) {
    const char *name = r->subject + strlen(SUBJECT_PREFIX);
    const struct shoal_key *row;
    int rc;
    while ((rc = shoal_key_next(r->op, &row)) == 0) {
        struct web_granted_date *date = http_arena_alloc(&r->arena, sizeof(*date));
        *date =
            (struct web_granted_date){.next = r->s3->dates,
                                      .bucket = http_arena_printf(&r->arena, "%s", row->key + strlen(S3_GRANTED_ROW)),
                                      .granted_ms = s3_granted_date(row)};
        r->s3->dates = date;
    }
    if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        const char *key_row = http_arena_printf(&r->arena, S3_KEY_ROW "%.*s", (int)strcspn(name, ":"), name);
        web_follow(r, shoal_kv_get(r->service->shoal, S3_CONFIG_SPACE, key_row, NULL), key_arrived);
    }
}

void web_s3_become(struct web_request *r, web_step *next) {
    r->s3 = http_arena_alloc(&r->arena, sizeof(*r->s3));
    r->s3->next = next;
    web_follow(r, shoal_kv_list(r->service->shoal, S3_CONFIG_SPACE, S3_GRANTED_ROW, NULL), dates_arrived);
}

/* ---- rights ----------------------------------------------------------------------------------------------------- */

/* Changes only the request's copy of the key. */
static void drop_ended_rights(struct web_s3_user *u, const struct shoal_bucket *bucket) {
    const struct web_granted_date *date = u->dates;
    while (date && strcmp(date->bucket, bucket->name) != 0) {
        date = date->next;
    }
    if (!date || !s3_grants_have_ended(date->granted_ms, bucket->record.created_ms)) {
        return;
    }
    for (size_t i = 0; i < u->key.rule_count; i++) {
        if (strcmp(u->key.rules[i].bucket, bucket->name) == 0) {
            u->key.rules[i].allowed = 0;
        }
    }
}

static bool has_rights(const struct s3_key *key, const char *bucket, bool owns, const char *name, unsigned rights) {
    if (rights == S3_RIGHT_ANY && !owns && !s3_key_reaches(key, bucket)) {
        return false;
    }
    for (unsigned right = S3_RIGHT_READ; right <= S3_RIGHT_WRITE; right <<= 1) {
        const enum s3_decision verdict = s3_key_verdict(key, bucket, name, right);
        const bool is_granted = verdict == S3_ALLOWED || (verdict == S3_UNDECIDED && owns);
        if ((rights & right) && !is_granted) {
            return false;
        }
    }
    return true;
}

static bool is_owner(const struct web_s3_user *u, const struct shoal_bucket *bucket) {
    return bucket->record.owner && strcmp(bucket->record.owner, s3_key_id(&u->key)) == 0;
}

const char *web_s3_owner(const struct web_request *r) {
    return r->s3 ? s3_key_id(&r->s3->key) : NULL;
}

bool web_s3_may_inherit(const struct web_request *r, const char *bucket) {
    return !r->s3 || s3_key_verdict(&r->s3->key, bucket, "", S3_RIGHT_OWNER) == S3_ALLOWED;
}

struct shoal_op *web_s3_list(struct web_request *r, const char *prefix, struct shoal_list_options *options) {
    if (r->s3 && options->old_versions) {
        options->old_versions = options->as_object = r->s3->has_versioning;
    }
    return shoal_list(r->shoal, prefix, options);
}

/* A folder is also shown if it leads to a readable prefix. */
bool web_s3_may_list(const struct web_request *r, const struct shoal_file *entry) {
    const struct web_s3_user *u = r->s3;
    if (!u) {
        return true;
    }
    if (has_rights(&u->key, u->bucket, u->owns, entry->key, S3_RIGHT_READ)) {
        return true;
    }
    if (!entry->is_folder) {
        return false;
    }

    for (size_t i = 0; i < u->key.rule_count; i++) {
        const char *prefix = u->key.rules[i].prefix;
        if (http_starts_with(prefix, entry->key) && has_rights(&u->key, u->bucket, u->owns, prefix, S3_RIGHT_READ)) {
            return true;
        }
    }
    return false;
}

bool web_s3_may_see(const struct web_request *r, struct shoal_bucket *bucket) {
    struct web_s3_user *u = r->s3;
    if (!u) {
        return true;
    }
    if (!s3_bucket_is_visible(bucket)) {
        return false;
    }

    drop_ended_rights(u, bucket);
    if (!has_rights(&u->key, bucket->name, is_owner(u, bucket), "", S3_RIGHT_READ)) {
        bucket->files = bucket->bytes = bucket->retained = 0;
    }
    bucket->old_versions = bucket->retained;
    if (bucket->retained == 0) {
        bucket->old_bytes = 0;
    }
    return has_rights(&u->key, bucket->name, is_owner(u, bucket), "", S3_RIGHT_ANY);
}

static void put_writable_prefix(struct web_request *r, const struct shoal_bucket *bucket, const char *prefix) {
    const bool writes = has_rights(&r->s3->key, bucket->name, is_owner(r->s3, bucket), prefix, S3_RIGHT_WRITE);
    JSON_PUT_OBJECT(&r->json, NULL, json_text("prefix", http_arena_printf(&r->arena, "%s/%s", bucket->name, prefix)),
                    json_bool("write", writes));
}

void web_s3_put_writable(struct web_request *r, const struct shoal_bucket *bucket) {
    if (!r->s3) {
        return;
    }
    json_open_array(&r->json, "writable");
    put_writable_prefix(r, bucket, "");
    for (size_t i = 0; i < r->s3->key.rule_count; i++) {
        const struct s3_key_rule *rule = &r->s3->key.rules[i];
        const bool applies = strcmp(rule->bucket, bucket->name) == 0 || strcmp(rule->bucket, S3_ALL_BUCKETS) == 0;
        if (applies && rule->prefix[0] != '\0') {
            put_writable_prefix(r, bucket, rule->prefix);
        }
    }
    json_close(&r->json);
}

bool web_s3_creates_buckets(const struct web_request *r) {
    const struct s3_key *key = &r->s3->key;
    for (size_t i = 0; i < key->rule_count; i++) {
        if (key->rules[i].allowed & S3_RIGHT_OWNER) {
            return true;
        }
    }
    return key->creates_buckets;
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

static const struct web_s3_rule *rule_of(const struct web_route *route) {
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        if (strcmp(rules[i].method, route->method) == 0 && strcmp(rules[i].path, route->path) == 0) {
            return &rules[i];
        }
    }
    return NULL;
}

bool web_s3_may_use(const struct web_route *route) {
    return rule_of(route) != NULL;
}

static void check_next_name(struct web_request *r);

static bool has_source(const struct web_s3_rule *rule) {
    return rule->effect == EFFECT_COPIES || rule->effect == EFFECT_MOVES;
}

/* Whether the request stores a file under the name that is being checked. */
static bool stores(const struct web_s3_user *u) {
    return u->rule->effect == EFFECT_STORES || (has_source(u->rule) && u->checked > 0);
}

/* Returns NULL, or the reason why only an S3 gateway can apply this setting of the bucket. */
static const char *obstacle_in(struct web_request *r, const struct shoal_key *row) {
    const char *setting = strrchr(row->key, '/') + 1;
    if (strcmp(setting, s3_setting_name(S3_SETTING_POLICY)) == 0 ||
        strcmp(setting, s3_setting_name(S3_SETTING_MINIO_MODE)) == 0) {
        const struct s3_policy *policy =
            s3_policy_parse(&r->arena, r->s3->bucket, row->value, row->value_size, &(struct s3_refusal){0});
        if (!policy || s3_policy_has_deny(policy)) {
            return "has a policy that denies requests";
        }
        return NULL;
    }
    if (stores(r->s3) && strcmp(setting, s3_setting_name(S3_SETTING_ENCRYPTION)) == 0) {
        return "encrypts new objects";
    }
    return NULL;
}

static void refuse_bucket(struct web_request *r, const char *obstacle) {
    web_fail(r, SHOAL_ERR_DENIED, "permission denied: bucket %s %s; use an S3 client, or log in as a client",
             r->s3->bucket, obstacle);
}

static void accept_name(struct web_request *r) {
    r->s3->checked++;
    check_next_name(r);
}

/* An interrupted change can leave the encryption mode in the bucket's record without the setting that obstacle_in
 * checks. Gateways still encrypt then, so the dashboard must refuse to store the file. */
static void sse_arrived(struct web_request *r) {
    int sse = SHOAL_SSE_OFF;
    const int rc = shoal_bucket_sse_result(r->op, &sse);
    if (!web_has_result(r, rc)) {
        return;
    }
    if (sse == SHOAL_SSE_OFF) {
        accept_name(r);
    } else {
        refuse_bucket(r, "encrypts new objects");
    }
}

static void settings_arrived(struct web_request *r) {
    const struct shoal_key *row;
    const char *obstacle = NULL;
    int rc = 0;
    while (!obstacle && (rc = shoal_key_next(r->op, &row)) == 0) {
        obstacle = obstacle_in(r, row);
    }
    if (obstacle) {
        refuse_bucket(r, obstacle);
        return;
    }
    if (!web_has_result(r, rc)) {
        return;
    }

    if (stores(r->s3)) {
        web_follow(r, shoal_bucket_key_id(r->shoal, r->s3->bucket), sse_arrived);
    } else {
        accept_name(r);
    }
}

static void loss_arrived(struct web_request *r) {
    const struct shoal_key *row;
    const int rc = shoal_key_next(r->op, &row);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        web_follow(r, shoal_kv_list(r->shoal, S3_CONFIG_SPACE, r->s3->settings, NULL), settings_arrived);
    } else if (web_has_result(r, rc)) {
        web_fail(r, SHOAL_ERR_DENIED,
                 "permission denied: bucket policies are lost; an admin must run 'shoal key review'");
    }
}

static void bucket_arrived(struct web_request *r) {
    struct web_s3_user *u = r->s3;
    const struct shoal_bucket *bucket = NULL;
    const int rc = shoal_bucket_next(r->op, &bucket);
    if (rc != SHOAL_ERR_NOT_FOUND && !web_has_result(r, rc)) {
        return;
    }

    if (rc == 0) {
        drop_ended_rights(u, bucket);
    }
    u->owns = rc == 0 && is_owner(u, bucket);
    u->has_versioning = rc == 0 && bucket->record.versioning != SHOAL_VERSIONING_OFF;
    if (!has_rights(&u->key, u->bucket, u->owns, u->name, u->rule->names[u->checked].rights)) {
        web_fail(r, SHOAL_ERR_DENIED, "permission denied: the S3 key %s lacks this right on %s/%s", u->key.name,
                 u->bucket, u->name);
    } else if (rc != 0 || !s3_bucket_is_visible(bucket)) {
        web_fail(r, SHOAL_ERR_NO_BUCKET, "there is no bucket %s", u->bucket);
    } else {
        u->settings = http_arena_printf(&r->arena, S3_BUCKET_ROW_FORMAT, u->bucket, bucket->record.created_ms, "");
        web_follow(r, shoal_kv_get(r->shoal, S3_CONFIG_SPACE, S3_REVIEW_LOST_ROW, NULL), loss_arrived);
    }
}

static void select_version(struct web_request *r, const struct shoal_file *file) {
    CHECK(json_object_set_new(r->parameters, "version", json_string(web_version_text(r, &file->version))) == 0);
}

static void object_arrived(struct web_request *r) {
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);
    if (rc == SHOAL_ERR_NO_BUCKET) { /* The bucket has files, but no record. */
        web_fail(r, SHOAL_ERR_NOT_FOUND, "there is no such file or version");
    } else if (rc == 0 && file->has_customer_key) {
        web_fail(r, SHOAL_ERR_DENIED, S3_RECORD_ENCRYPTED);
    } else if (web_has_result(r, rc)) {
        if (json_object_get(r->parameters, "version")) { /* It may be an alias, such as the `null` version. */
            select_version(r, file);
        }
        r->s3->next(r);
    }
}

/* The key must be able to read the object through S3. That excludes versions that are kept only for undo, and without
 * the customer's key even the metadata of SSE-C. */
static void check_object(struct web_request *r) {
    const char *name = web_file_name(r, r->s3->rule->names[0].parameter);
    const struct shoal_version version = web_version(r);
    if (!r->over) {
        web_follow(r, shoal_head(r->shoal, name, &version), object_arrived);
    }
}

/* An undo without a version gets the latest old one as its parameter, so that no concurrent change selects another. */
static void versions_arrived(struct web_request *r) {
    const struct shoal_file *file;
    int rc;
    while ((rc = shoal_file_next(r->op, &file)) == 0 && strcmp(file->key, r->s3->name) == 0) {
        if (file->is_old && !file->is_marker) {
            select_version(r, file);
            check_object(r);
            return;
        }
    }
    if (web_has_result(r, rc)) {
        web_fail(r, SHOAL_ERR_NOT_FOUND,
                 "there is no such version; an S3 key restores only those that versioning keeps");
    }
}

static void check_undo(struct web_request *r) {
    const char *name = web_file_name(r, "name");
    const struct shoal_version version = web_version(r);
    if (web_version_is_set(&version)) {
        check_object(r);
    } else if (!r->over) {
        web_follow(r, web_s3_list(r, name, SHOAL_OPTIONS(shoal_list_options, .old_versions = true)), versions_arrived);
    }
}

static void names_checked(struct web_request *r) {
    const struct web_s3_rule *rule = r->s3->rule;
    if (rule->effect == EFFECT_RESTORES) {
        check_undo(r);
    } else if (rule->effect == EFFECT_READS_VERSION || has_source(rule)) {
        check_object(r);
    } else {
        r->s3->next(r);
    }
}

static void check_next_name(struct web_request *r) {
    struct web_s3_user *u = r->s3;
    if (u->checked == NAMES_MAX || !u->rule->names[u->checked].parameter) {
        names_checked(r);
        return;
    }

    const char *name = web_text(r, u->rule->names[u->checked].parameter, "");
    const char *slash = strchr(name, '/');
    if (slash) {
        u->bucket = http_arena_copy(&r->arena, name, (size_t)(slash - name));
        u->name = slash + 1;
    } else {
        u->bucket = "default";
        u->name = name;
    }
    if (u->bucket[0] == '\0') {
        web_fail(r, SHOAL_ERR_INVALID, "a name begins with its bucket");
    }

    /* A file system renames a directory with all its files, whatever the rights on those are. */
    if (u->rule->effect == EFFECT_MOVES && u->name[0] != '\0' && u->name[strlen(u->name) - 1] == '/') {
        web_fail(r, SHOAL_ERR_DENIED, "permission denied: an S3 key moves a folder file by file");
    }
    if (!r->over) {
        web_follow(r, shoal_bucket_list(r->shoal, u->bucket), bucket_arrived);
    }
}

void web_s3_authorize(struct web_request *r, web_step *next) {
    struct web_s3_user *u = r->s3;
    struct s3_refusal why;
    if (!u) {
        next(r);
    } else if (rule_of(r->route)->effect == EFFECT_CREATES_BUCKET &&
               !s3_bucket_may_create(&u->key, web_text(r, "name", ""), &why)) {
        web_fail(r, why.error == S3_InvalidBucketName ? SHOAL_ERR_INVALID : SHOAL_ERR_DENIED, "%s", why.message);
    } else {
        u->rule = rule_of(r->route);
        u->next = next;
        check_next_name(r);
    }
}
