/* The master keys of SSE-S3, from the variables that a gateway uses. They are read for each encrypted object, so a
 * program that runs for long follows a rotation. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/keyring.h"
#include "cli/lib/files_internal.h"
#include "cli/lib/shoal_encryption.h"
#include "crypto/errors.h"
#include "node/text/text.h"

static const char *variable(const char *name) {
    const char *value = secure_getenv(name);
    return value && value[0] != '\0' ? value : NULL;
}

static bool are_set(void) {
    return variable(S3_KEYS_FILE_VARIABLE) || variable(S3_KEYS_VARIABLE);
}

static int parse_keys(const char *source, const char *text, struct s3_master_keys *out, char error[CLIENT_ERROR_MAX]) {
    char cause[S3_KEYS_ERROR_SIZE];
    if (!s3_master_keys_parse(text, out, cause)) {
        (void)snprintf(error, CLIENT_ERROR_MAX, "%s: %s", source, cause);
        return ERR_DENIED;
    }
    return 0;
}

/* An error omits the path, which may be a key, given by mistake. */
static int read_keys(struct s3_master_keys *out, char error[CLIENT_ERROR_MAX]) {
    const char *path = variable(S3_KEYS_FILE_VARIABLE);
    const char *given = variable(S3_KEYS_VARIABLE);
    struct text text;

    if (given && !path) {
        return parse_keys(S3_KEYS_VARIABLE, given, out, error);
    }
    if (given || !path) {
        (void)snprintf(error, CLIENT_ERROR_MAX, "set exactly one of " S3_KEYS_FILE_VARIABLE " and " S3_KEYS_VARIABLE);
        return ERR_DENIED;
    }
    const int cause = text_load(path, S3_KEY_FILE_MAX, &text);
    if (cause != 0) {
        (void)snprintf(error, CLIENT_ERROR_MAX, S3_KEYS_FILE_VARIABLE ": cannot read the file: %s",
                       text_strerror(cause));
        return cause == ENOMEM ? ERR_NOMEM : ERR_DENIED;
    }

    const int rc = parse_keys(S3_KEYS_FILE_VARIABLE, text.bytes, out, error);
    text_release(&text);
    return rc;
}

static int load_key(const char *name, struct s3_master_key *out, char error[CLIENT_ERROR_MAX]) {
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
        (void)snprintf(error, CLIENT_ERROR_MAX,
                       "it is encrypted with the master key '%s', which this client lacks; use the gateways' key file",
                       s3_master_name_is_valid(name) ? name : "?");
    }
    explicit_bzero(&keys, sizeof(keys));
    return key ? 0 : ERR_DENIED;
}

const struct client_master_keys lib_master_keys = {.are_set = are_set, .load = load_key};

void shoal_protect_sse(struct shoal *s, bool protects) {
    if (!s) {
        return;
    }
    pthread_mutex_lock(&s->mutex);
    client_protect_sse(s->core, protects);
    pthread_mutex_unlock(&s->mutex);
}

bool shoal_has_master_keys(struct shoal *s) {
    if (!s) {
        return false;
    }
    pthread_mutex_lock(&s->mutex);
    const bool has_keys = keyring_has_master_keys(s->core);
    pthread_mutex_unlock(&s->mutex);
    return has_keys;
}

int shoal_stage_for(struct shoal *s, const char *staged_prefix, const char *final_prefix) {
    if (!s) {
        return lib_set_error(ERR_INVALID, "shoal_stage_for: give a handle");
    }
    pthread_mutex_lock(&s->mutex);
    const int rc = client_stage_for(s->core, lib_or_empty(staged_prefix), lib_or_empty(final_prefix));
    pthread_mutex_unlock(&s->mutex);
    if (rc != 0) {
        return lib_set_error(rc, "shoal_stage_for: a prefix has more than %d bytes", CLIENT_NAME_MAX);
    }
    return 0;
}
