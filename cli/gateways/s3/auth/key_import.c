/* Imports an access key that another system has issued. */
#include "cli/gateways/s3/auth/key_import.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/http/encoding.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/text/secret_text.h"
#include "node/system/system.h"

#define IMPORT_ATTEMPTS_MAX 100

/* The stored rows that decide an import. */
struct found_keys {
    struct s3_key key; /* the one with the access key */
    uint64_t revision; /* of that key; 0 if there is none */
    uint64_t import_revision;
    bool name_is_taken, name_was_taken;
    struct s3_key holder;                /* the last key of that name; zeros if it is unknown */
    char used_row[S3_KEY_USED_ROW_SIZE]; /* of the imported credentials */
    bool was_used;
};

static bool report_accident(const char *name, const char *text, char out[S3_KEY_PROBLEM_SIZE]) {
    const char *accident = secret_text_accident(text);
    if (!accident) {
        return false;
    }
    (void)snprintf(out, S3_KEY_PROBLEM_SIZE, "invalid %s: %s", name, accident);
    return true;
}

const char *s3_key_import_problem(const char *access_key, const char *secret_key, char space[S3_KEY_PROBLEM_SIZE]) {
    _Static_assert(S3_ACCESS_KEY_MAX == 128 && S3_SECRET_KEY_MAX == 128, "the messages name the limits");
    if (report_accident("access key", access_key, space) || report_accident("secret key", secret_key, space)) {
        return space;
    }
    if (!s3_access_key_is_valid(access_key)) {
        return "an access key has 3 to 128 ASCII characters, without spaces and commas";
    }
    if (!s3_secret_key_is_valid(secret_key)) {
        return "a secret key is one line of UTF-8 text with 8 to 128 bytes";
    }
    return NULL;
}

__attribute__((format(printf, 3, 4))) static int fail(struct s3_key_imported *out, int rc, const char *format, ...) {
    va_list args;
    va_start(args, format);
    (void)vsnprintf(out->why, sizeof(out->why), format, args);
    va_end(args);
    return rc;
}

static void choose_name(const struct s3_key_import *import, char out[S3_USER_MAX + 1]) {
    const char *name = import->name ? import->name : import->access_key;
    const bool is_valid = s3_user_is_valid(name) && strcmp(name, S3_SWARM_USER) != 0;
    (void)snprintf(out, S3_USER_MAX + 1, "%s%s", is_valid ? "" : "key-", name);
    for (char *at = out; *at; at++) {
        /* The 'a' tests the character in second place, where punctuation is allowed. */
        if (!s3_user_is_valid((char[]){'a', *at, '\0'})) {
            *at = '-';
        }
    }
}

static void note_row(const struct shoal_key *row, const char *access_key, const char *name, struct found_keys *found) {
    struct s3_key key;
    if (strcmp(row->key, S3_KEY_IMPORT_ROW) == 0) {
        found->import_revision = row->revision;
    } else if (strcmp(row->key, found->used_row) == 0) {
        found->was_used = true;
    } else if (http_starts_with(row->key, S3_KEY_HOLDER_ROW)) {
        if (strcmp(row->key + strlen(S3_KEY_HOLDER_ROW), name) == 0 && row->value_size > 0) {
            found->name_was_taken = true;
            (void)s3_key_decode(row->value, row->value_size, &found->holder);
        }
    } else if (http_starts_with(row->key, S3_KEY_ROW)) {
        found->name_is_taken |= strcmp(row->key + strlen(S3_KEY_ROW), name) == 0;
        if (s3_key_decode(row->value, row->value_size, &key) && strcmp(key.access_key, access_key) == 0) {
            s3_key_release(&found->key);
            found->key = key;
            found->revision = row->revision;
        } else {
            s3_key_release(&key);
        }
    }
}

/* Lists the keys into `found`. Every import or rotation rewrites the import row, which is listed first. So if the
 * listing misses a concurrent one, it has an old revision of that row, and store_key() fails its condition. */
static int find_keys(struct shoal *shoal, const char *access_key, struct found_keys *found,
                     struct s3_key_imported *out) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(shoal, S3_CONFIG_SPACE, S3_KEY_ROWS, NULL);
    int rc;
    while ((rc = shoal_key_next(op, &row)) == 0) {
        note_row(row, access_key, out->name, found);
    }
    if (rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND) {
        rc = 0;
    } else {
        rc = fail(out, rc, "%s", shoal_op_error(op));
    }
    shoal_op_free(op);
    return rc;
}

static int check_conflicts(const struct s3_key_import *import, const struct found_keys *found,
                           struct s3_key_imported *out) {
    const struct s3_key *key = &found->key;
    if (found->revision == 0 && found->name_is_taken) {
        return fail(out, SHOAL_ERR_PRECONDITION,
                    "a key named %s exists with another access key; remove it with 'shoal key rm', or use another name",
                    out->name);
    }
    if (found->revision != 0 && import->name && strcmp(import->name, key->name) != 0) {
        return fail(out, SHOAL_ERR_PRECONDITION, "the access key %s belongs to the key %s; use that name",
                    key->access_key, key->name);
    }
    if (found->revision != 0 && !import->replaces && strcmp(import->secret_key, key->secret_key) != 0) {
        return fail(out, SHOAL_ERR_PRECONDITION, "the key %s has another secret; use --replace to change it",
                    key->name);
    }
    return 0;
}

static bool has_same_rules(const struct s3_key *a, const struct s3_key *b) {
    bool same = a->rule_count == b->rule_count;
    for (size_t i = 0; same && i < a->rule_count; i++) {
        const struct s3_key_rule *x = &a->rules[i], *y = &b->rules[i];
        same = strcmp(x->bucket, y->bucket) == 0 && strcmp(x->prefix, y->prefix) == 0 && x->allowed == y->allowed;
    }
    return same;
}

/* Returns whether the rules have changed. */
static bool replace_grants(struct s3_key *key, const struct s3_key_grants *grants) {
    struct s3_key old = *key;
    key->rules = NULL;
    key->rule_count = 0;
    for (size_t i = 0; i < grants->count; i++) {
        s3_key_apply(key, &grants->items[i]);
    }
    s3_key_copy_denials(&old, key);
    const bool changed = !has_same_rules(key, &old);
    s3_key_release(&old);
    return changed;
}

static bool renew_grants(struct s3_key *key, const struct s3_key_grants *grants) {
    bool changed = false;
    for (size_t i = 0; i < grants->count; i++) {
        const struct s3_key_change *grant = &grants->items[i];
        if (grant->renews) {
            changed |= s3_key_fill_rights(key, grant->bucket, grant->prefix, grant->rights);
        }
    }
    return changed;
}

/* An owner has all rights without a rule, so a key that loses the rule must stop being the owner. */
static int disown_if_demoted(struct shoal *shoal, const struct s3_key_grants *grants, struct s3_key *key,
                             struct s3_key_imported *out) {
    const struct shoal_bucket *bucket;
    struct s3_key next = {0};
    int rc = 0;
    (void)replace_grants(&next, grants);
    bool had_owner_rule = false;
    for (size_t i = 0; i < key->rule_count; i++) {
        had_owner_rule |= (key->rules[i].allowed & S3_RIGHT_OWNER) != 0;
    }
    struct shoal_op *op = had_owner_rule ? shoal_bucket_list(shoal, NULL) : NULL;
    while (op && !out->is_disowned && (rc = shoal_bucket_next(op, &bucket)) == 0) {
        const bool had_rule = s3_key_verdict(key, bucket->name, "", S3_RIGHT_OWNER) == S3_ALLOWED ||
                              s3_key_may_create_again(key, bucket->name);
        out->is_disowned = had_rule && strcmp(bucket->record.owner, s3_key_id(key)) == 0 &&
                           s3_key_verdict(&next, bucket->name, "", S3_RIGHT_OWNER) != S3_ALLOWED;
    }
    if (out->is_disowned) {
        s3_key_renew_id(key);
    }
    rc = rc < 0 ? fail(out, rc, "%s", shoal_op_error(op)) : 0;
    shoal_op_free(op);
    s3_key_release(&next);
    return rc;
}

/* The same credentials continue a removed key. So does any import if that key is unknown, because a copy of a bucket
 * may arrive before its owner. */
static void follow_holder(const struct s3_key_import *import, struct found_keys *found) {
    struct s3_key *key = &found->key;
    const struct s3_key *holder = &found->holder;
    if (s3_key_was_holder(key, holder)) {
        memcpy(key->id, holder->id, sizeof(key->id));
        if (import->once) {
            s3_key_copy_denials(holder, key);
        }
    } else if (strcmp(key->access_key, holder->access_key) == 0 || strcmp(key->access_key, key->name) == 0) {
        s3_key_renew_id(key);
    } else {
        s3_key_derive_id(key);
    }
}

/* Returns SHOAL_PENDING if the keys have changed since they were read. */
static int store_key(struct shoal *shoal, const struct s3_key_import *import, struct found_keys *found,
                     struct s3_key_imported *out) {
    TRY(check_conflicts(import, found, out));
    struct s3_key *key = &found->key;
    const bool is_new = found->revision == 0;
    const bool has_new_secret = strcmp(key->secret_key, import->secret_key) != 0;
    const bool grants = import->grants && (has_new_secret || import->regrants);
    struct s3_key_change change = {.allows = true,
                                   .creates_buckets = import->creates_buckets && !key->creates_buckets,
                                   .rights = is_new ? import->rights : 0,
                                   .bucket = S3_ALL_BUCKETS,
                                   .prefix = "",
                                   .imports = true,
                                   .guard_row = S3_KEY_IMPORT_ROW,
                                   .guard_revision = found->import_revision,
                                   .grants = grants ? import->grants->text : NULL};
    if (is_new) {
        key->created_ms = sys_wall_ms();
        memcpy(key->name, out->name, sizeof(key->name));
        (void)snprintf(key->access_key, sizeof(key->access_key), "%s", import->access_key);
    }
    memcpy(out->name, key->name, sizeof(out->name));
    out->created = is_new;
    const bool renews = import->grants && !grants && renew_grants(key, import->grants);
    if (renews) {
        change.summary = "allow its declared buckets that are created again";
    }
    out->changed = change.creates_buckets || has_new_secret || grants || renews;
    if (!out->changed) {
        memcpy(out->id, s3_key_id(key), sizeof(out->id));
        if (import->grants) {
            out->keeps_other_rules = replace_grants(key, import->grants); /* only in memory */
        }
        return 0;
    }

    if (!is_new && has_new_secret) {
        s3_key_used_row(key->access_key, key->secret_key, change.retired_row);
    }
    (void)snprintf(key->secret_key, sizeof(key->secret_key), "%s", import->secret_key);
    s3_key_apply(key, &change);
    if (grants) {
        TRY(disown_if_demoted(shoal, import->grants, key, out));
        (void)replace_grants(key, import->grants);
    }
    if (is_new && found->name_was_taken) {
        follow_holder(import, found);
    }
    memcpy(out->id, s3_key_id(key), sizeof(out->id));
    if (key->rule_count > S3_KEY_RULES_MAX) {
        return fail(out, SHOAL_ERR_PRECONDITION, "a key can have %d rules; use fewer buckets", S3_KEY_RULES_MAX);
    }
    char *record = s3_key_encode(key);
    CHECK(record);
    int rc;
    if (is_new) {
        rc = shoal_finish(s3_key_create(shoal, key, record, &change, import->creator));
    } else {
        rc = shoal_finish(s3_key_update(shoal, key, record, &change, found->revision));
    }
    free(record);

    if (rc == SHOAL_ERR_PRECONDITION) {
        return SHOAL_PENDING;
    }
    if (rc != 0) {
        return fail(out, rc, "%s", shoal_error());
    }
    return 0;
}

static int mark_used(struct shoal *shoal, const struct s3_key *key, struct s3_key_imported *out) {
    char row[S3_KEY_USED_ROW_SIZE];
    s3_key_used_row(key->access_key, key->secret_key, row);
    const int rc = shoal_finish(shoal_kv_put(shoal, S3_CONFIG_SPACE, row, "", 0, NULL));
    if (rc != 0) {
        return fail(out, rc, "%s", shoal_error());
    }
    return 0;
}

/* Credentials are marked only after they were stored, and a listing has the marks before the keys. So marked
 * credentials that the listing lacks were retired, and are not those of a concurrent or interrupted import. */
static int store_key_once(struct shoal *shoal, const struct s3_key_import *import, struct found_keys *found,
                          struct s3_key_imported *out) {
    const bool is_current = strcmp(found->key.secret_key, import->secret_key) == 0;
    if (found->was_used && !is_current) {
        out->retired = true;
        memcpy(out->name, found->key.name, sizeof(out->name));
        memcpy(out->id, s3_key_id(&found->key), sizeof(out->id));
        return 0;
    }
    TRY(store_key(shoal, import, found, out));
    if (found->was_used) {
        return 0;
    }
    const int rc = mark_used(shoal, &found->key, out);
    return rc == SHOAL_ERR_NO_SPACE ? 0 : rc; /* The key works, and the next import marks it. */
}

static int try_import(struct shoal *shoal, const struct s3_key_import *import, struct s3_key_imported *out) {
    struct found_keys found = {0};
    *out = (struct s3_key_imported){0};
    choose_name(import, out->name);
    s3_key_used_row(import->access_key, import->secret_key, found.used_row);
    int rc = find_keys(shoal, import->access_key, &found, out);
    if (rc != 0) {
        goto done;
    }
    if (import->once) {
        rc = store_key_once(shoal, import, &found, out);
    } else {
        rc = store_key(shoal, import, &found, out);
    }
done:
    s3_key_release(&found.key);
    s3_key_release(&found.holder);
    return rc;
}

int s3_key_import(struct shoal *shoal, const struct s3_key_import *import, struct s3_key_imported *out) {
    CHECK(s3_access_key_is_valid(import->access_key) && s3_secret_key_is_valid(import->secret_key));
    for (int attempt = 0; attempt < IMPORT_ATTEMPTS_MAX; attempt++) {
        int rc = try_import(shoal, import, out);
        if (rc != SHOAL_PENDING) {
            return rc;
        }
    }
    return fail(out, SHOAL_ERR_PRECONDITION, "other commands keep changing the keys; retry");
}
