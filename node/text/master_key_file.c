/* Reads the master keys of SSE-S3 that the environment names. */
#include "node/text/master_key_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/text/secret_text.h"
#include "node/text/text.h"

static const char *variable(const char *name) {
    const char *value = secure_getenv(name);
    return value && value[0] != '\0' ? value : NULL;
}

bool master_keys_are_set(void) {
    return variable(S3_KEYS_FILE_VARIABLE) || variable(S3_KEYS_VARIABLE);
}

bool master_keys_parse(const char *given, struct s3_master_keys *out, char error[S3_KEYS_ERROR_SIZE]) {
    struct text text;
    const int cause = text_decode(given, strlen(given), TEXT_RAW_LINES, &text);
    if (cause != 0) {
        (void)snprintf(error, S3_KEYS_ERROR_SIZE, "%s", text_strerror(&text, cause));
        return false;
    }
    secret_text_clean(text.bytes);
    const bool parsed = s3_master_keys_parse(text.bytes, out, error);
    text_release(&text);
    return parsed;
}

int master_keys_read(const char *path, struct s3_master_keys *out, char error[S3_KEYS_ERROR_SIZE]) {
    struct text text;
    const int cause = text_load(path, S3_KEY_FILE_MAX, &text);
    if (cause != 0) {
        (void)snprintf(error, S3_KEYS_ERROR_SIZE, "cannot read the file: %s", text_strerror(&text, cause));
        return cause == ENOMEM ? ERR_NOMEM : ERR_DENIED;
    }
    const bool parsed = master_keys_parse(text.bytes, out, error);
    text_release(&text);
    return parsed ? 0 : ERR_DENIED;
}

/* An error omits the path, which may be a key, given by mistake. */
static int read_keys(struct s3_master_keys *out, char error[MASTER_KEY_ERROR_SIZE]) {
    const char *path = variable(S3_KEYS_FILE_VARIABLE);
    const char *given = variable(S3_KEYS_VARIABLE);
    if (!given == !path) {
        (void)snprintf(error, MASTER_KEY_ERROR_SIZE,
                       "set exactly one of " S3_KEYS_FILE_VARIABLE " and " S3_KEYS_VARIABLE);
        return ERR_DENIED;
    }

    char cause[S3_KEYS_ERROR_SIZE];
    int rc = 0;
    if (path) {
        rc = master_keys_read(path, out, cause);
    } else if (!master_keys_parse(given, out, cause)) {
        rc = ERR_DENIED;
    }
    if (rc != 0) {
        (void)snprintf(error, MASTER_KEY_ERROR_SIZE, "%s: %s", path ? S3_KEYS_FILE_VARIABLE : S3_KEYS_VARIABLE, cause);
    }
    return rc;
}

int master_key_load(struct s3_master_key *out, char error[MASTER_KEY_ERROR_SIZE]) {
    struct s3_master_keys keys;
    TRY(read_keys(&keys, error));
    *out = keys.at[keys.current];
    explicit_bzero(&keys, sizeof(keys));
    return 0;
}

int master_key_unwrap(const struct s3_encryption *e, struct s3_layout layout, uint8_t out[S3_KEY_SIZE],
                      char error[MASTER_KEY_ERROR_SIZE]) {
    struct s3_master_keys keys;
    int rc = ERR_DENIED;
    TRY(read_keys(&keys, error));
    if (!s3_master_key_find(&keys, e->master)) {
        (void)snprintf(error, MASTER_KEY_ERROR_SIZE,
                       "it is encrypted with the master key '%s', which this client lacks; " S3_KEYS_REMEDY,
                       s3_master_name_is_valid(e->master) ? e->master : "?");
    } else if (!sse_unwrap(&keys, e, layout, false, out)) {
        (void)snprintf(error, MASTER_KEY_ERROR_SIZE,
                       "it is corrupt, or was encrypted with another master key named '%s'; " S3_KEYS_REMEDY,
                       e->master);
    } else {
        rc = 0;
    }
    explicit_bzero(&keys, sizeof(keys));
    return rc;
}
