#include "cli/term/name_args.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "cli/listing.h"
#include "cli/term/name_escape.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/name.h"

#define S3_SCHEME "s3://"
#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"

/* The first rule that a name which cannot be one breaks. */
static const char *names_broken_rule(const char *text) {
    const char *slash = strchr(text, '/');
    size_t bucket_size = slash ? (size_t)(slash - text) : 0;
    if (slash == text) {
        return "there is no bucket before the '/'";
    }
    if (strcspn(text, CAPITALS) < bucket_size) {
        return "a bucket name has no capitals, only a-z, 0-9, '.' and '-'";
    }
    if (strspn(text, LETTERS_AND_DIGITS ".-") < bucket_size) {
        return "a bucket name has only a-z, 0-9, '.' and '-'";
    }
    if (bucket_size > 0 && strspn(text, LETTERS_AND_DIGITS) == 0) {
        return "a bucket name begins with a-z or 0-9";
    }
    const char *key = slash ? slash + 1 : text;
    return key[0] == '\0' ? "there is no key; for everything in a bucket, use the command with -r"
                          : "a key must be UTF-8 without control characters";
}

static const char *without_scheme(const char *text) {
    return strncmp(text, S3_SCHEME, strlen(S3_SCHEME)) == 0 ? text + strlen(S3_SCHEME) : text;
}

bool names_is_folder(const char *text) {
    const char *name = without_scheme(text);
    return (name[0] != '\0' && name[strlen(name) - 1] == '/') || (name != text && !strchr(name, '/'));
}

static int refuse_long(struct cli_args *args, const char *text) {
    (void)cli_refuse(args, "%s: name '%.40s...' is too long: a bucket has at most %d bytes, and a key %d",
                     args->command->name, text, NAME_BUCKET_MAX, NAME_KEY_MAX);
    return CLI_STOP;
}

int names_check(struct cli_args *args, const char *text, struct client_text *ret_name) {
    CHECK(text && ret_name);
    struct name name;
    bool is_bucket = names_is_folder(text) && !strchr(without_scheme(text), '/');
    text = without_scheme(text);
    size_t size = strlen(text);
    if (is_bucket) {
        return cli_refuse(args, "%s: 's3://%s' is a bucket: give s3://BUCKET/KEY", args->command->name, text);
    }
    int rc = name_parse(text, size, &name);
    if (rc == 0) {
        *ret_name = (struct client_text){.bytes = text, .size = size};
        return CLI_END;
    }
    if (rc == ERR_TOO_LARGE) {
        return refuse_long(args, text);
    }
    return cli_refuse(args, "%s: '%s' cannot be a name (BUCKET/KEY or KEY): %s", args->command->name, text,
                      names_broken_rule(text));
}

int names_check_file(struct cli_args *args, const char *text, const char *remedy, struct client_text *ret_name) {
    if (names_is_folder(text)) {
        return cli_refuse(args, "%s: '%s' is a folder: %s", args->command->name, text, remedy);
    }
    return names_check(args, text, ret_name);
}

int names_read(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]) {
    const char *name = without_scheme(text);
    char raw[NAMES_TEXT_SIZE];
    bool needs_slash = names_is_folder(text) && !strchr(name, '/');
    if (strlen(name) > CLIENT_NAME_MAX - 1u * needs_slash) {
        return refuse_long(args, name);
    }
    (void)snprintf(raw, sizeof(raw), "%s%s", name, needs_slash ? "/" : "");
    name_unescape(raw); /* the text may be a stored name, raw bytes, or a stored folder followed by raw bytes */
    if (!name_escape(raw, out, NAMES_TEXT_SIZE - 1)) {
        return refuse_long(args, name);
    }
    struct name parsed;
    if (!needs_slash && name_parse(name, strlen(name), &parsed) == 0) {
        memcpy(out, name, strlen(name) + 1);
    }
    return CLI_END;
}

int names_read_stored(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE],
                      struct client_text *ret_name) {
    return names_read(args, text, out) == CLI_STOP ? CLI_STOP : names_check(args, out, ret_name);
}

int names_read_folder(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]) {
    char below[NAMES_TEXT_SIZE + 1];
    struct client_text checked;
    if (names_read(args, text, out) == CLI_STOP) {
        return CLI_STOP;
    }
    if (out[0] == '\0' || out[0] == '/') {
        return cli_refuse(args, "%s: '%s' is not a stored folder: give BUCKET or BUCKET/PATH", args->command->name,
                          text);
    }
    if (!names_is_folder(out)) {
        memcpy(out + strlen(out), "/", sizeof("/"));
    }
    (void)snprintf(below, sizeof(below), "%s%s", out, strchr(out, '/')[1] == '\0' ? "KEY" : "");
    return names_check(args, below, &checked);
}

/* Returns 1 if a name has the prefix, 0 if none has, or an error, which the listing that follows will report. */
static int has_names(const struct cli_args *args, const char *prefix, bool kept) {
    struct local l;
    struct name_listing listing;
    struct client_entry first;
    int rc = local_open(&l, args->command->name, args->dir, -1);
    if (rc == 0) {
        listing_begin(&listing, &l, prefix, kept);
        listing.request.u.ls.limit = 1;
        rc = listing_next(&listing, &first);
    }
    local_close(&l);
    return rc == 0 ? 1 : rc == ERR_NOT_FOUND ? 0 : rc;
}

static bool is_bucket_name(const char *word, size_t size) {
    struct name name;
    char text[NAME_BUCKET_MAX + sizeof("/x")];
    return size <= NAME_BUCKET_MAX &&
           name_parse(text, (size_t)snprintf(text, sizeof(text), "%.*s/x", (int)size, word), &name) == 0;
}

bool names_exist(const struct cli_args *args, const char *prefix) {
    return has_names(args, prefix, false) == 1;
}

static bool is_in_use(const struct cli_args *args, const char *prefix) {
    return names_exist(args, prefix) || has_names(args, prefix, true) == 1;
}

int names_find_folder(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]) {
    char typed[NAMES_TEXT_SIZE + sizeof("default/")], other[NAMES_TEXT_SIZE];
    size_t size = strcspn(text, "/");
    if (size == 0 || size > NAME_MAX || text[size + strspn(text + size, "/")] != '\0') {
        return names_read_folder(args, text, out);
    }
    (void)snprintf(typed, sizeof(typed), "default/%.*s/", (int)size, text);
    if (names_read_folder(args, typed, other) == CLI_STOP) {
        return CLI_STOP;
    }
    (void)snprintf(out, NAMES_TEXT_SIZE, "%.*s/", (int)size, text);
    if (!is_bucket_name(text, size) ||
        (has_names(args, out, false) == 0 && has_names(args, out, true) == 0 && is_in_use(args, other))) {
        memcpy(out, other, sizeof(other));
    }
    return CLI_END;
}

int names_find_prefix(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]) {
    char bucket[NAME_BUCKET_MAX + 2];
    if (names_read(args, text, out) == CLI_STOP) {
        return CLI_STOP;
    }
    if (!strchr(out, '/') && is_bucket_name(out, strlen(out)) && has_names(args, out, false) == 0) {
        (void)snprintf(bucket, sizeof(bucket), "%.*s/", NAME_BUCKET_MAX, out);
        if (is_in_use(args, bucket) && has_names(args, out, true) == 0) {
            memcpy(out, bucket, sizeof(bucket));
        }
    }
    return CLI_END;
}

void names_warn_of_dots(const char *name) {
    size_t size = strlen(name);
    if (strstr(name, "/../") || (size >= 3 && strcmp(name + size - 3, "/..") == 0)) {
        cli_error(
            "warning: %s contains '..': 'shoal get' can fetch it, but 'get -r' never writes outside its directory",
            name);
    }
}

int names_complain_of_empty_folder(const char *command, const char *folder) {
    cli_error("%s: there is nothing below '%s': 'shoal ls /' lists the buckets, and 'shoal ls' the default bucket",
              command, folder);
    return CLI_NOT_FOUND;
}

int names_check_version(struct cli_args *args, const char *text, uint8_t ret_version[16]) {
    CHECK(text);
    static const uint8_t none[VERSION_SIZE]; /* on the wire, zeros mean that no version was given */
    if (memcmp(ret_version, none, sizeof(none)) != 0) {
        return cli_refuse(args, "%s: give only one version", args->command->name);
    }
    if (parse_version(text, ret_version) == 0 && memcmp(ret_version, none, sizeof(none)) != 0) {
        return CLI_END;
    }
    return cli_refuse(args, "%s: '%s' is not a version: give the 32 hex digits that 'shoal ls --versions' shows",
                      args->command->name, text);
}

int names_check_fence(struct cli_args *args, const char *text, struct fence *ret_fence) {
    char space[SPACE_NAME_MAX + 1];
    const char *colon = strrchr(text, ':');
    if (ret_fence->token != 0) {
        return cli_refuse(args, "%s: give --fence only once: a name has one guard", args->command->name);
    }
    if (strcmp(text, "none") == 0) {
        ret_fence->token = FENCE_NONE;
        return CLI_END;
    }
    int size = colon ? snprintf(space, sizeof(space), "lock/%.*s", (int)(colon - text), text) : 0;
    if (size <= 5 || size > SPACE_NAME_MAX || parse_count(colon + 1, 1, INT64_MAX, &ret_fence->token) != 0) {
        return cli_refuse(args, "%s: '%s' is not LOCK:TOKEN: under 'shoal lock', use \"$SHOAL_LOCK:$SHOAL_FENCE\"",
                          args->command->name, text);
    }
    space_id_of((struct space_text){space, (size_t)size}, &ret_fence->lock);
    return CLI_END;
}
