/* Generates, stores, removes and prints access keys. */
#include "cli/gateways/s3/auth/key_admin.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/gateways/http/encoding.h"
#include "cli/term/format.h"
#include "cli/term/name_args.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/system/entropy.h"

#define UPPERCASE_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define NEW_ACCESS_KEY_SIZE 20
#define NEW_SECRET_KEY_SIZE 40
#define STORE_STEPS_MAX 9
#define ID_SUFFIX_BYTES 5

/* Rejection sampling keeps the characters uniform. */
static void random_text(const char *alphabet, char *out, size_t size) {
    for (size_t at = 0; at < size;) {
        uint8_t byte;
        entropy_fill(&byte, 1);
        if (byte % 64 < strlen(alphabet)) {
            out[at++] = alphabet[byte % 64];
        }
    }
}

void s3_key_generate(const char *name, struct s3_key *out) {
    *out = (struct s3_key){.access_key = "SH", .created_ms = (uint64_t)time(NULL) * 1000};
    (void)snprintf(out->name, sizeof(out->name), "%s", name);
    random_text(UPPERCASE_AND_DIGITS, out->access_key + 2, NEW_ACCESS_KEY_SIZE - 2);
    random_text(UPPERCASE_AND_DIGITS "abcdefghijklmnopqrstuvwxyz", out->secret_key, NEW_SECRET_KEY_SIZE);
}

bool s3_key_read_target(const char *text, char bucket[SHOAL_BUCKET_MAX + 1], const char **ret_prefix,
                        char why[S3_TARGET_ERROR_SIZE]) {
    char probe[SHOAL_NAME_MAX + 2];
    text = names_without_scheme(text);
    const int size = (int)strcspn(text, "/");
    const char *prefix = text + size;
    if (*prefix == '/') {
        prefix++;
    }

    (void)snprintf(probe, sizeof(probe), "%.*s/%s", size, text, prefix[0] ? prefix : "x");
    if (strcmp(text, S3_ALL_BUCKETS) != 0 && (size == 0 || shoal_check_name(probe, strlen(probe), NULL) != 0)) {
        (void)snprintf(why, S3_TARGET_ERROR_SIZE, "'%.300s' is not BUCKET, BUCKET/PREFIX or '*'", text);
        return false;
    }
    if (prefix[0] && prefix[strlen(prefix) - 1] == '*') {
        (void)snprintf(why, S3_TARGET_ERROR_SIZE, "a prefix is not a pattern; leave out the '*' of '%.300s'", text);
        return false;
    }
    (void)snprintf(bucket, SHOAL_BUCKET_MAX + 1, "%.*s", size, text);
    *ret_prefix = prefix;
    return true;
}

void s3_key_apply(struct s3_key *key, const struct s3_key_change *change) {
    if (change->creates_buckets) {
        key->creates_buckets = change->allows;
    }
    if (change->rights != 0) {
        s3_key_set_rights(key, change->bucket, change->prefix, change->rights, change->allows);
    }
}

/* ---- rows ------------------------------------------------------------------------------------------------------- */

void s3_key_used_row(const char *access_key, const char *secret_key, char out[S3_KEY_USED_ROW_SIZE]) {
    const struct digest_part parts[] = {{S3_KEY_USED_ROW, strlen(S3_KEY_USED_ROW)},
                                        {access_key, strlen(access_key) + 1},
                                        {secret_key, strlen(secret_key)}};
    struct digest digest;
    digest_of_parts(parts, COUNT_OF(parts), &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, stpcpy(out, S3_KEY_USED_ROW));
}

/* ---- the holders of a name -------------------------------------------------------------------------------------- */

static void digest_credentials(const struct s3_key *key, char out[S3_SECRET_KEY_MAX + 1]) {
    char row[S3_KEY_USED_ROW_SIZE];
    s3_key_used_row(key->access_key, key->secret_key, row);
    (void)snprintf(out, S3_SECRET_KEY_MAX + 1, "%s", row + strlen(S3_KEY_USED_ROW));
}

void s3_key_copy_denials(const struct s3_key *from, struct s3_key *to) {
    for (size_t i = 0; i < from->rule_count; i++) {
        const struct s3_key_rule *rule = &from->rules[i];
        if (rule->denied != 0) {
            s3_key_set_rights(to, rule->bucket, rule->prefix, rule->denied, false);
        }
    }
}

const char *s3_key_holder_text(struct http_arena *arena, const struct s3_key *key) {
    struct s3_key holder = *key;
    holder.rules = NULL;
    holder.rule_count = 0;
    digest_credentials(key, holder.secret_key);
    s3_key_copy_denials(key, &holder);
    char *record = s3_key_encode(&holder);
    CHECK(record);
    const char *text = http_arena_printf(arena, "%s", strlen(record) <= SHOAL_VALUE_MAX ? record : "");
    free(record);
    s3_key_release(&holder);
    return text;
}

bool s3_key_was_holder(const struct s3_key *key, const struct s3_key *holder) {
    char digits[S3_SECRET_KEY_MAX + 1];
    digest_credentials(key, digits);
    return strcmp(digits, holder->secret_key) == 0;
}

static void set_id(struct s3_key *key, const uint8_t suffix[ID_SUFFIX_BYTES]) {
    char digits[HEX_SIZE(ID_SUFFIX_BYTES)];
    hex_encode(suffix, ID_SUFFIX_BYTES, digits);
    (void)snprintf(key->id, sizeof(key->id), "%.*s@%s", (int)(S3_USER_MAX - sizeof(digits)), key->name, digits);
}

void s3_key_renew_id(struct s3_key *key) {
    uint8_t suffix[ID_SUFFIX_BYTES];
    entropy_fill(suffix, sizeof(suffix));
    set_id(key, suffix);
}

void s3_key_derive_id(struct s3_key *key) {
    struct digest digest;
    digest_of(key->access_key, strlen(key->access_key), &digest);
    set_id(key, digest.bytes);
}

struct shoal_op *s3_key_find_holder(struct shoal *shoal, const char *name) {
    char row[sizeof(S3_KEY_HOLDER_ROW) + S3_USER_MAX];
    (void)snprintf(row, sizeof(row), S3_KEY_HOLDER_ROW "%s", name);
    return shoal_kv_get(shoal, S3_CONFIG_SPACE, row, NULL);
}

int s3_key_reserve_name(struct shoal *shoal, const char *name, const char *holder) {
    char row[sizeof(S3_KEY_HOLDER_ROW) + S3_USER_MAX];
    (void)snprintf(row, sizeof(row), S3_KEY_HOLDER_ROW "%s", name);
    const struct shoal_write_options *options = SHOAL_OPTIONS(shoal_write_options, .if_absent = true);
    const int rc = shoal_finish(shoal_kv_put(shoal, S3_CONFIG_SPACE, row, holder, strlen(holder), options));
    return rc == SHOAL_ERR_PRECONDITION ? 0 : rc;
}

/* ---- changes ---------------------------------------------------------------------------------------------------- */

static const char *summarize(struct http_arena *arena, const struct s3_key_change *change) {
    if (change->summary) {
        return change->summary;
    }
    if (change->rotates) {
        return "new secret";
    }
    if (change->grants) {
        return http_arena_printf(arena, "import, allow only %s", change->grants);
    }
    if (change->rights == 0 && !change->creates_buckets) {
        return change->imports ? "import" : "no rights";
    }
    const char *text;
    if (change->imports) {
        text = "import, allow";
    } else if (change->allows) {
        text = "allow";
    } else {
        text = "deny";
    }

    for (unsigned right = 1; right < S3_RIGHTS_ALL; right <<= 1) {
        if (change->rights & right) {
            text = http_arena_printf(arena, "%s%s%s", text, change->rights & (right - 1) ? "," : " ",
                                     s3_right_name(right));
        }
    }
    if (change->rights != 0) {
        text = http_arena_printf(arena, "%s on %s%s%s", text, change->bucket, change->prefix[0] ? "/" : "",
                                 change->prefix);
    }
    if (change->creates_buckets) {
        return http_arena_printf(arena, "%s%s creating buckets", text, change->rights ? ", and" : "");
    }
    return text;
}

static struct shoal_step put_step(struct http_arena *arena, const char *row, const char *name, const char *value) {
    return (struct shoal_step){.kind = SHOAL_STEP_PUT,
                               .key = http_arena_printf(arena, "%s%s", row, name),
                               .value = value,
                               .value_size = strlen(value)};
}

static struct shoal_op *store(struct shoal *shoal, const struct s3_key *key, const char *record,
                              const struct s3_key_change *change, uint64_t revision, const char *creator) {
    struct http_arena arena = {0};
    struct shoal_step steps[STORE_STEPS_MAX] = {
        {.kind = SHOAL_IF_REVISION, .key = http_arena_printf(&arena, S3_KEY_ROW "%s", key->name), .number = revision}};
    size_t count = 1;
    if (change->guard_row) {
        steps[count++] =
            (struct shoal_step){.kind = SHOAL_IF_REVISION, .key = change->guard_row, .number = change->guard_revision};
    }
    if (change->imports || change->rotates) {
        steps[count++] = put_step(&arena, S3_KEY_IMPORT_ROW, "", key->name);
    }
    if (change->retired_row[0] != '\0') {
        steps[count++] = put_step(&arena, change->retired_row, "", "");
    }
    if (revision == 0) {
        steps[count++] = put_step(&arena, S3_FORMAT_ROW, "", S3_FORMAT);
    }
    steps[count++] = put_step(&arena, S3_KEY_HOLDER_ROW, key->name, s3_key_holder_text(&arena, key));
    steps[count++] = put_step(&arena, S3_KEY_ROW, key->name, record);
    steps[count++] = put_step(&arena, S3_KEY_CHANGE_ROW, key->name, summarize(&arena, change));
    if (revision == 0) {
        const char *value = http_arena_printf(&arena, "%s%s", key->access_key, creator);
        steps[count++] = put_step(&arena, S3_KEY_CREATOR_ROW, key->name, value);
    }

    struct shoal_op *op = shoal_txn(shoal, S3_CONFIG_SPACE, steps, count, NULL);
    http_arena_release(&arena);
    return op;
}

struct shoal_op *s3_key_create(struct shoal *shoal, const struct s3_key *key, const char *record,
                               const struct s3_key_change *change, const char *creator) {
    return store(shoal, key, record, change, 0, creator);
}

struct shoal_op *s3_key_update(struct shoal *shoal, const struct s3_key *key, const char *record,
                               const struct s3_key_change *change, uint64_t revision) {
    return store(shoal, key, record, change, revision, "");
}

struct shoal_op *s3_key_remove(struct shoal *shoal, const char *name) {
    struct http_arena arena = {0};
    const char *row = http_arena_printf(&arena, S3_KEY_ROW "%s", name);
    const struct shoal_step steps[] = {
        {.kind = SHOAL_IF_REVISION, .relation = SHOAL_GREATER, .key = row},
        {.kind = SHOAL_STEP_REMOVE, .key = row},
        {.kind = SHOAL_STEP_REMOVE, .key = http_arena_printf(&arena, S3_KEY_CHANGE_ROW "%s", name)},
        {.kind = SHOAL_STEP_REMOVE, .key = http_arena_printf(&arena, S3_KEY_CREATOR_ROW "%s", name)}};
    struct shoal_op *op = shoal_txn(shoal, S3_CONFIG_SPACE, steps, COUNT_OF(steps), NULL);
    http_arena_release(&arena);
    return op;
}

bool s3_key_note_creator(json_t *creators, const struct shoal_key *row) {
    if (http_starts_with(row->key, S3_KEY_CREATOR_ROW)) {
        (void)json_object_set_new(creators, row->key + strlen(S3_KEY_CREATOR_ROW), json_string(row->value));
    }
    return !http_starts_with(row->key, S3_KEY_ROW);
}

/* An earlier release may have replaced a key and left the row of its creator, so the access key links the two. */
const char *s3_key_creator(const json_t *creators, const struct s3_key *key) {
    const char *value = json_string_value(json_object_get(creators, key->name));
    return value && http_starts_with(value, key->access_key) ? value + strlen(key->access_key) : NULL;
}

/* ---- output ----------------------------------------------------------------------------------------------------- */

void s3_print_rights(FILE *out, unsigned rights) {
    for (unsigned right = 1; right < S3_RIGHTS_ALL; right <<= 1) {
        if (rights & right) {
            fprintf(out, "%s%s", rights & (right - 1) ? "," : "", s3_right_name(right));
        }
    }
}

static void put_rights(struct json_writer *writer, const char *key, unsigned rights) {
    json_open_array(writer, key);
    for (unsigned right = 1; right < S3_RIGHTS_ALL; right <<= 1) {
        JSON_PUT(writer, json_if((rights & right) != 0, json_text(NULL, s3_right_name(right))));
    }
    json_close(writer);
}

void s3_key_print_json(struct json_writer *writer, const struct s3_key *key, const char *creator, bool with_secret) {
    json_open_object(writer, NULL);
    JSON_PUT(writer, json_text("name", key->name), json_text("id", s3_key_id(key)),
             json_sized_text("access_key", key->access_key, strlen(key->access_key)),
             json_if(with_secret, json_sized_text("secret_key", key->secret_key, strlen(key->secret_key))),
             json_time("created", key->created_ms), json_text("created_by", creator),
             json_bool("create_buckets", key->creates_buckets));
    json_open_array(writer, "rights");
    for (size_t i = 0; i < key->rule_count; i++) {
        const struct s3_key_rule *rule = &key->rules[i];
        json_open_object(writer, NULL);
        if (strcmp(rule->bucket, S3_NEW_BUCKET) == 0) {
            JSON_PUT(writer, json_text("bucket", rule->prefix), json_text("prefix", ""),
                     json_texts("allow", (const char *const[]){"create"}, 1));
        } else {
            JSON_PUT(writer, json_text("bucket", rule->bucket), json_text("prefix", rule->prefix));
            put_rights(writer, "allow", rule->allowed);
        }
        put_rights(writer, "deny", rule->denied);
        json_close(writer);
    }
    json_close(writer);
    json_close(writer);
}
