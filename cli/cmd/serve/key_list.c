/* Parses the list of keys that 'shoal serve' declares for applications. */
#include "node/base/utf8.h"
#include "cli/cmd/serve/key_list_internal.h"

#include <string.h>

#include "cli/gateways/http/encoding.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "node/text/text.h"

#define BLANKS " \t"
#define GRANTS_MAX 100
#define GRANTS_TEXT_MAX 8192

/* The rights are those of 'shoal key allow'; 0 is an unknown one. */
static unsigned rights_named(const char *name) {
    for (unsigned right = 1; right < S3_RIGHTS_ALL; right <<= 1) {
        if (strcmp(name, s3_right_name(right)) == 0) {
            return right == S3_RIGHT_OWNER ? S3_RIGHTS_ALL : right;
        }
    }
    return 0;
}

/* Cuts off the suffix. */
static unsigned take_rights(char *grant) {
    char *colon = strrchr(grant, ':');
    if (!colon) {
        return S3_RIGHT_READ | S3_RIGHT_WRITE;
    }
    *colon = '\0';
    return rights_named(colon + 1);
}

static const char *parse_grant(struct http_arena *arena, char *text, struct s3_key_change *out) {
    if (rights_named(text) != 0) { /* "wiki:read,write" would create and grant a bucket "write". */
        return "a bucket takes one right, or none to read and write; end a bucket named like a right with a slash";
    }
    char *bucket = http_arena_alloc(arena, SHOAL_BUCKET_MAX + 1);
    char why[S3_TARGET_ERROR_SIZE];
    *out = (struct s3_key_change){.allows = true, .rights = take_rights(text), .bucket = bucket};
    if (out->rights == 0) {
        return "expected read, write or owner after a colon";
    }
    if (!utf8_is_valid(text, strlen(text)) || !s3_key_read_target(text, bucket, &out->prefix, why)) {
        return "expected BUCKET, BUCKET/PREFIX or '*' in the third word";
    }
    if (strcmp(bucket, S3_ALL_BUCKETS) != 0 && !s3_bucket_name_is_valid(bucket)) {
        return "a bucket name has 3 to 63 lowercase letters, digits, dots and hyphens";
    }
    if (out->prefix[0] != '\0' && out->rights == S3_RIGHTS_ALL) {
        return "owner applies to a whole bucket; leave out the prefix";
    }
    return NULL;
}

static const char *parse_grants(struct http_arena *arena, char *text, struct s3_key_grants *out) {
    out->text = http_arena_printf(arena, "%s", text);
    out->items = http_arena_alloc(arena, GRANTS_MAX * sizeof(*out->items));
    while (text) {
        if (out->count == GRANTS_MAX || strlen(text) > GRANTS_TEXT_MAX) {
            return http_arena_printf(arena, "a key can have %d buckets in %d bytes", GRANTS_MAX, GRANTS_TEXT_MAX);
        }
        const char *problem = parse_grant(arena, strsep(&text, ","), &out->items[out->count++]);
        if (problem) {
            return problem;
        }
    }
    return NULL;
}

static bool is_repeated(const struct serve_key *key, const char *reserved) {
    for (const struct serve_key *other = key->next; other; other = other->next) {
        if (strcmp(key->access_key, other->access_key) == 0) {
            return true;
        }
    }
    return reserved && strcmp(key->access_key, reserved) == 0;
}

static const char *parse_line(struct http_arena *arena, char *line, const char *reserved, struct serve_key *key) {
    char *rest;
    key->access_key = strtok_r(line, BLANKS, &rest);
    key->secret_key = strtok_r(NULL, BLANKS, &rest);
    char *grants = strtok_r(NULL, BLANKS, &rest);
    if (!grants || strtok_r(NULL, BLANKS, &rest)) {
        return "expected three words: ACCESS_KEY SECRET_KEY BUCKET,...";
    }
    char *space = http_arena_alloc(arena, S3_KEY_PROBLEM_SIZE);
    const char *problem = s3_key_import_problem(key->access_key, key->secret_key, space);
    if (problem) {
        return problem;
    }
    if (is_repeated(key, reserved)) {
        return "this access key is declared twice";
    }
    return parse_grants(arena, grants, &key->grants);
}

const char *serve_key_list_parse(struct http_arena *arena, const char *text, const char *reserved,
                                 const struct serve_key **ret_first) {
    char *rest = http_arena_printf(arena, "%s", text);
    *ret_first = NULL;
    for (unsigned number = 1; rest; number++) {
        char *line = text_trim(strsep(&rest, "\n"));
        if (line[0] == '\0' || line[0] == '#') {
            continue;
        }
        struct serve_key *key = http_arena_alloc(arena, sizeof(*key));
        *key = (struct serve_key){.next = *ret_first};
        const char *problem = parse_line(arena, line, reserved, key);
        if (problem) {
            return http_arena_printf(arena, "line %u: %s", number, problem);
        }
        *ret_first = key;
    }
    return NULL;
}
