/* Compares the S3 keys of two swarms; see namesakes.h. */
#include "cli/bucket/namesakes.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/key_admin.h"
#include "cli/term/connect.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/s3_record.h"

/* ---- holders ---------------------------------------------------------------------------------------------------- */

static bool has_prefix(const char *row, const char *prefix) {
    return strncmp(row, prefix, strlen(prefix)) == 0;
}

/* A key sorts after the holder of its name, and so replaces it. */
void holders_add_row(json_t *holders, const char *row, const char *value, size_t size) {
    struct http_arena arena = {0};
    struct s3_key key;
    if (!has_prefix(row, S3_KEY_ROW) && !has_prefix(row, S3_KEY_HOLDER_ROW)) {
        return;
    }
    if (s3_key_decode(value, size, &key)) {
        const char *holder =
            has_prefix(row, S3_KEY_ROW) ? s3_key_holder_text(&arena, &key) : http_arena_copy(&arena, value, size);
        CHECK(json_object_set_new(holders, key.name, json_string(holder)) == 0);
    }
    s3_key_release(&key);
    http_arena_release(&arena);
}

int holders_read(struct shoal *shoal, json_t *holders) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(shoal, S3_CONFIG_SPACE, HOLDER_ROWS, NULL);
    int status;
    while ((status = shoal_key_next(op, &row)) == 0) {
        holders_add_row(holders, row->key, row->value, row->value_size);
    }
    return cli_end_lookup(op, status);
}

/* Release `out` in either case. */
static bool decode_holder(const json_t *holder, struct s3_key *out) {
    *out = (struct s3_key){0};
    return holder && s3_key_decode(json_string_value(holder), json_string_length(holder), out);
}

/* A restored key keeps its date, also if one swarm rotates it. An imported one has the same secret. */
static bool is_same_key(const struct s3_key *a, const struct s3_key *b) {
    if (strcmp(a->id, b->id) != 0 || strcmp(a->access_key, b->access_key) != 0) {
        return false;
    }
    return a->created_ms == b->created_ms || strcmp(a->secret_key, b->secret_key) == 0;
}

/* `ids` gets the name of each namesake under its ID. */
static void compare_holders(json_t *source_holders, const json_t *target_holders, json_t *ids) {
    const char *name;
    json_t *holder;
    json_object_foreach(source_holders, name, holder) {
        struct s3_key from, to = {0};
        const bool both_have_name =
            decode_holder(holder, &from) && decode_holder(json_object_get(target_holders, name), &to);
        if (both_have_name && !is_same_key(&from, &to)) {
            CHECK(json_object_set_new(ids, s3_key_id(&to), json_string(name)) == 0);
        }
        s3_key_release(&from);
        s3_key_release(&to);
    }
}

/* ---- grantees --------------------------------------------------------------------------------------------------- */

static bool is_name_character(char c) {
    return isalnum((unsigned char)c) || (c != '\0' && strchr("._@-", c));
}

static bool has_word(const char *text, const char *word) {
    for (const char *at = text ? strstr(text, word) : NULL; at; at = strstr(at + 1, word)) {
        if ((at == text || !is_name_character(at[-1])) && !is_name_character(at[strlen(word)])) {
            return true;
        }
    }
    return false;
}

static bool member_has_word(const json_t *object, const char *member, const char *word) {
    char *text = json_dumps(json_object_get(object, member), JSON_ENCODE_ANY);
    const bool is_found = has_word(text, word);
    free(text);
    return is_found;
}

/* It errs towards true, because a build without the gateway cannot parse conditions. */
static bool statement_may_grant(const json_t *statement, const char *id) {
    const bool denies = member_has_word(statement, "Effect", "Deny");
    return member_has_word(statement, denies ? "NotPrincipal" : "Principal", id) ||
           member_has_word(statement, "Condition", id);
}

static bool policy_may_grant(const json_t *document, const char *id) {
    json_t *policy = document ? json_loads(json_string_value(document), 0, NULL) : NULL;
    json_t *statements = json_object_get(policy, "Statement"), *statement;
    bool may_grant = statement_may_grant(statements, id); /* A single statement needs no array. */
    size_t i;
    json_array_foreach(statements, i, statement) {
        may_grant |= statement_may_grant(statement, id);
    }
    json_decref(policy);
    return may_grant;
}

static bool is_grantee(const struct bucket_description *bucket, const char *id) {
    return has_word(json_string_value(json_object_get(bucket->rules, "acl")), id) ||
           policy_may_grant(json_object_get(bucket->rules, "policy"), id) ||
           policy_may_grant(json_object_get(bucket->rules, "minio-mode"), id);
}

/* ---- files ------------------------------------------------------------------------------------------------------ */

static void add_source_users(json_t *source_holders, const json_t *target_holders, json_t *ids) {
    const char *name;
    json_t *holder;
    json_object_foreach(source_holders, name, holder) {
        struct s3_key key;
        if (decode_holder(holder, &key)) {
            CHECK(json_object_set(ids, s3_key_id(&key), json_object_get(target_holders, name) ? json_true() : holder) ==
                  0);
        }
        s3_key_release(&key);
    }
}

int file_users_read(struct shoal *shoal, json_t *source_holders, bool is_same_swarm, struct file_users *out) {
    *out = (struct file_users){.ids = json_object(), .is_same_swarm = is_same_swarm, .lock = PTHREAD_MUTEX_INITIALIZER};
    CHECK(json_object_set_new(out->ids, S3_SWARM_USER, json_true()) == 0);
    if (json_object_size(source_holders) == 0) {
        return CLI_DONE;
    }
    json_t *target_holders = json_object(), *namesakes = json_object(), *name;
    const char *id;
    const int rc = holders_read(shoal, target_holders);
    add_source_users(source_holders, target_holders, out->ids);
    compare_holders(source_holders, target_holders, namesakes);
    json_object_foreach(namesakes, id, name) {
        CHECK(json_object_set_new(out->ids, id, json_false()) == 0);
    }
    json_decref(namesakes);
    json_decref(target_holders);
    return rc;
}

void file_users_release(struct file_users *users) {
    json_decref(users->ids);
}

static int reserve_holder(struct shoal *shoal, const json_t *holder) {
    struct s3_key key;
    CHECK(decode_holder(holder, &key));
    const int rc = cli_report_last(s3_key_reserve_name(shoal, key.name, json_string_value(holder)));
    s3_key_release(&key);
    return rc;
}

/* `text` is an owner, or an ACL (cli/gateways/s3/auth/acl.h). */
static int admit_users(struct file_users *users, struct shoal *shoal, struct s3_record_bytes text, bool *keeps) {
    for (size_t start = 0, end = 0; *keeps && start < text.size; start = ++end) {
        const char *word = (const char *)text.bytes + start;
        while (end < text.size && text.bytes[end] != ' ') {
            end++;
        }
        if (!isalnum((unsigned char)word[0])) {
            continue; /* a group, or no grant */
        }
        const char *permission = memchr(word, '=', end - start);
        char id[S3_USER_MAX + 2];
        (void)snprintf(id, sizeof(id), "%.*s", (int)(permission ? (size_t)(permission - word) : end - start), word);
        const json_t *verdict = json_object_get(users->ids, id);
        *keeps = verdict ? !json_is_false(verdict) : users->is_same_swarm;
        if (json_is_string(verdict)) {
            TRY(reserve_holder(shoal, verdict));
            CHECK(json_object_set_new(users->ids, id, json_true()) == 0);
        }
    }
    return CLI_DONE;
}

int file_users_admit(struct file_users *users, struct shoal *shoal, const struct shoal_system *system,
                     bool *ret_keeps) {
    struct s3_record_summary summary;
    struct s3_record_details details;
    int rc = CLI_DONE;
    *ret_keeps = true;
    pthread_mutex_lock(&users->lock);
    if (s3_record_summary_decode(system->summary, system->summary_size, &summary) == 0) {
        rc = admit_users(users, shoal, summary.owner, ret_keeps);
    }
    if (rc == CLI_DONE && s3_record_details_decode(system->details, system->details_size, &details) == 0) {
        rc = admit_users(users, shoal, details.acl, ret_keeps);
    }
    pthread_mutex_unlock(&users->lock);
    return rc;
}

/* ---- a copy ----------------------------------------------------------------------------------------------------- */

static int exclude_namesake(const char *id, const char *name, const struct bucket_description *present,
                            struct bucket_description *next) {
    if (is_grantee(next, id) && !is_grantee(present, id)) {
        cli_error("bucket %s: its S3 rules give rights to the key %s, but the target swarm knows another key by that "
                  "name; replace that key with 'shoal key rm' and 'shoal key new', which gives it another id",
                  next->name, name);
        return CLI_FAILED;
    }
    if (!present->has_record && strcmp(next->owner, id) == 0) {
        cli_warning("bucket %s: the copy gets no owner, because the target swarm knows another key by the name %s; to "
                    "hand the bucket over, run 'shoal key allow --owner' there",
                    next->name, name);
        next->owner[0] = '\0';
    }
    return CLI_DONE;
}

static int exclude_namesakes(json_t *source_holders, const json_t *target_holders,
                             const struct bucket_description *present, struct bucket_description *next) {
    json_t *ids = json_object(), *name;
    const char *id;
    int rc = CLI_DONE;
    compare_holders(source_holders, target_holders, ids);
    json_object_foreach(ids, id, name) {
        rc = exclude_namesake(id, json_string_value(name), present, next);
        if (rc != CLI_DONE) {
            break;
        }
    }
    json_decref(ids);
    return rc;
}

static int reserve_names(struct shoal *shoal, json_t *source_holders, const json_t *target_holders,
                         const struct bucket_description *next) {
    const char *name;
    json_t *holder;
    json_object_foreach(source_holders, name, holder) {
        const bool is_named = strcmp(next->owner, name) == 0 || is_grantee(next, name);
        if (is_named && !json_object_get(target_holders, name)) {
            TRY(cli_report_last(s3_key_reserve_name(shoal, name, json_string_value(holder))));
        }
    }
    return CLI_DONE;
}

int namesakes_exclude(struct shoal *shoal, json_t *source_holders, const struct bucket_description *present,
                      struct bucket_description *next) {
    if (!next->rules || json_object_size(source_holders) == 0) {
        return CLI_DONE;
    }
    json_t *target_holders = json_object();
    int rc = holders_read(shoal, target_holders);
    if (rc != CLI_DONE) {
        goto done;
    }
    rc = exclude_namesakes(source_holders, target_holders, present, next);
    if (rc != CLI_DONE) {
        goto done;
    }
    rc = reserve_names(shoal, source_holders, target_holders, next);
done:
    json_decref(target_holders);
    return rc;
}
