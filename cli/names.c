#include "cli/names.h"

#include <stdio.h>
#include <string.h>

#include "cli/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/name.h"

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
        return "a bucket has no capitals, only a-z, 0-9, '.' and '-'";
    }
    if (strspn(text, LETTERS_AND_DIGITS ".-") < bucket_size) {
        return "a bucket has only a-z, 0-9, '.' and '-'";
    }
    if (bucket_size > 0 && strspn(text, LETTERS_AND_DIGITS) == 0) {
        return "a bucket begins with a-z or 0-9";
    }
    const char *key = slash ? slash + 1 : text;
    return key[0] == '\0' ? "there is no key" : "a key is UTF-8 without control characters";
}

int names_check(struct cli_args *args, const char *text, struct client_text *ret_name) {
    CHECK(text && ret_name);
    struct name name;
    size_t size = strlen(text);
    int rc = name_parse(text, size, &name);
    if (rc == 0) {
        *ret_name = (struct client_text){.bytes = text, .size = size};
        return CLI_END;
    }
    if (rc == ERR_TOO_LARGE) {
        return cli_refuse(args, "%s: '%.40s...' is too long a name: a bucket has at most %d bytes, a key %d",
                          args->command->name, text, NAME_BUCKET_MAX, NAME_KEY_MAX);
    }
    return cli_refuse(args, "%s: '%s' cannot be a name, BUCKET/KEY or KEY: %s", args->command->name, text,
                      names_broken_rule(text));
}

static bool ends_in_slash(const char *text) {
    return text[0] != '\0' && text[strlen(text) - 1] == '/';
}

int names_check_file(struct cli_args *args, const char *text, const char *remedy, struct client_text *ret_name) {
    if (ends_in_slash(text)) {
        return cli_refuse(args, "%s: '%s' is a folder: %s", args->command->name, text, remedy);
    }
    return names_check(args, text, ret_name);
}

int names_check_folder(struct cli_args *args, const char *text) {
    char below[CLIENT_NAME_MAX + 2];
    struct client_text checked;
    if (!ends_in_slash(text)) {
        return cli_refuse(args, "%s: '%s' does not end in a slash, as what is below a name does", args->command->name,
                          text);
    }
    (void)snprintf(below, sizeof(below), "%sx", text);
    return names_check(args, below, &checked);
}

int names_check_version(struct cli_args *args, const char *text, uint8_t ret_version[16]) {
    CHECK(text);
    if (parse_version(text, ret_version) == 0) {
        return CLI_END;
    }
    return cli_refuse(args, "%s: '%s' is no version: give the 32 digits that 'shoal ls --versions' shows",
                      args->command->name, text);
}

int names_check_fence(struct cli_args *args, const char *text, struct fence *ret_fence) {
    char space[SPACE_NAME_MAX + 1];
    const char *colon = strrchr(text, ':');
    if (strcmp(text, "none") == 0) {
        ret_fence->token = FENCE_NONE;
        return CLI_END;
    }
    int size = colon ? snprintf(space, sizeof(space), "lock/%.*s", (int)(colon - text), text) : 0;
    if (size <= 5 || size > SPACE_NAME_MAX || parse_count(colon + 1, 1, INT64_MAX, &ret_fence->token) != 0) {
        return cli_refuse(args, "%s: '%s' is no LOCK:TOKEN: 'shoal lock' gives both, as \"$SHOAL_LOCK:$SHOAL_FENCE\"",
                          args->command->name, text);
    }
    space_id_of((struct space_text){space, (size_t)size}, &ret_fence->lock);
    return CLI_END;
}
