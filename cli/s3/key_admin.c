#include "cli/s3/key_admin.h"

#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "cli/term/format.h"

#define UPPERCASE_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

/* Rejection sampling keeps the characters uniform. */
static bool random_text(const char *alphabet, char *out, size_t size) {
    for (size_t at = 0; at < size;) {
        uint8_t byte;
        if (getrandom(&byte, 1, 0) != 1) {
            return false;
        }
        if (byte % 64 < strlen(alphabet)) {
            out[at++] = alphabet[byte % 64];
        }
    }
    return true;
}

bool s3_key_generate(const char *name, bool creates_buckets, struct s3_key *out) {
    *out = (struct s3_key){
        .access_key = "SH", .created_ms = (uint64_t)time(NULL) * 1000, .creates_buckets = creates_buckets};
    (void)snprintf(out->name, sizeof(out->name), "%s", name);
    return random_text(UPPERCASE_AND_DIGITS, out->access_key + 2, S3_ACCESS_KEY_SIZE - 2) &&
           random_text(UPPERCASE_AND_DIGITS "abcdefghijklmnopqrstuvwxyz", out->secret_key, S3_SECRET_KEY_SIZE);
}

bool s3_key_read_target(const char *text, char bucket[SHOAL_BUCKET_MAX + 1], const char **ret_prefix,
                        char why[S3_TARGET_ERROR_SIZE]) {
    char probe[SHOAL_NAME_MAX + 2];
    text += strncmp(text, "s3://", 5) == 0 ? 5 : 0;
    const int size = (int)strcspn(text, "/");
    const char *prefix = text + size + (text[size] == '/');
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

void s3_print_rights(FILE *out, unsigned rights, const char *quote) {
    for (unsigned right = 1; right < S3_RIGHTS_ALL; right <<= 1) {
        if (rights & right) {
            fprintf(out, "%s%s%s%s", rights & (right - 1) ? "," : "", quote, s3_right_name(right), quote);
        }
    }
}

void s3_key_print_json(FILE *out, const struct s3_key *key, bool with_secret) {
    char created[FORMAT_TIME_MAX];
    format_time(key->created_ms, created);
    fprintf(out, "{\"name\":\"%s\",", key->name);
    format_json_pair(out, "access_key", key->access_key, S3_ACCESS_KEY_SIZE);
    if (with_secret) {
        putc(',', out);
        format_json_pair(out, "secret_key", key->secret_key, S3_SECRET_KEY_SIZE);
    }
    fprintf(out, ",\"created\":\"%s\",\"create_buckets\":%s,\"rights\":[", created,
            key->creates_buckets ? "true" : "false");
    for (size_t i = 0; i < key->rule_count; i++) {
        const struct s3_key_rule *rule = &key->rules[i];
        fputs(i > 0 ? ",{" : "{", out);
        format_json_pair(out, "bucket", rule->bucket, strlen(rule->bucket));
        putc(',', out);
        format_json_pair(out, "prefix", rule->prefix, strlen(rule->prefix));
        fputs(",\"allow\":[", out);
        s3_print_rights(out, rule->allowed, "\"");
        fputs("],\"deny\":[", out);
        s3_print_rights(out, rule->denied, "\"");
        fputs("]}", out);
    }
    fputs("]}", out);
}
