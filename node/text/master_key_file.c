/* Reads the master keys of SSE-S3 that the environment names. */
#include "node/text/master_key_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/text/text.h"

static const char *variable(const char *name) {
    const char *value = secure_getenv(name);
    return value && value[0] != '\0' ? value : NULL;
}

bool master_keys_are_set(void) {
    return variable(S3_KEYS_FILE_VARIABLE) || variable(S3_KEYS_VARIABLE);
}

static int parse_keys(const char *source, const char *text, struct s3_master_keys *out,
                      char error[MASTER_KEY_ERROR_SIZE]) {
    char cause[S3_KEYS_ERROR_SIZE];
    if (!s3_master_keys_parse(text, out, cause)) {
        (void)snprintf(error, MASTER_KEY_ERROR_SIZE, "%s: %s", source, cause);
        return ERR_DENIED;
    }
    return 0;
}

/* An error omits the path, which may be a key, given by mistake. */
static int read_keys(struct s3_master_keys *out, char error[MASTER_KEY_ERROR_SIZE]) {
    const char *path = variable(S3_KEYS_FILE_VARIABLE);
    const char *given = variable(S3_KEYS_VARIABLE);
    struct text text;

    if (given && !path) {
        return parse_keys(S3_KEYS_VARIABLE, given, out, error);
    }
    if (given || !path) {
        (void)snprintf(error, MASTER_KEY_ERROR_SIZE,
                       "set exactly one of " S3_KEYS_FILE_VARIABLE " and " S3_KEYS_VARIABLE);
        return ERR_DENIED;
    }
    const int cause = text_load(path, S3_KEY_FILE_MAX, &text);
    if (cause != 0) {
        (void)snprintf(error, MASTER_KEY_ERROR_SIZE, S3_KEYS_FILE_VARIABLE ": cannot read the file: %s",
                       text_strerror(cause));
        return cause == ENOMEM ? ERR_NOMEM : ERR_DENIED;
    }

    const int rc = parse_keys(S3_KEYS_FILE_VARIABLE, text.bytes, out, error);
    text_release(&text);
    return rc;
}

int master_key_load(const char *name, struct s3_master_key *out, char error[MASTER_KEY_ERROR_SIZE]) {
    struct s3_master_keys keys;
    TRY(read_keys(&keys, error));
    const struct s3_master_key *key;
    if (name) {
        key = s3_master_key_find(&keys, name);
    } else {
        key = &keys.at[keys.current];
    }
    if (key) {
        *out = *key;
    } else {
        (void)snprintf(error, MASTER_KEY_ERROR_SIZE,
                       "it is encrypted with the master key '%s', which this client lacks; use the gateways' key file",
                       s3_master_name_is_valid(name) ? name : "?");
    }
    explicit_bzero(&keys, sizeof(keys));
    return key ? 0 : ERR_DENIED;
}
