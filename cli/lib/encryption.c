/* The functions of shoal_encryption.h, and the files of bucket keys. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/lib/core/files/keyring.h"
#include "cli/lib/credentials_internal.h"
#include "cli/lib/files_internal.h"
#include "cli/lib/shoal_encryption.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/entropy.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"
#include "node/text/text.h"

#define SUFFIX_SIZE 32 /* of the name of a temporary or a forgotten file */
#define NO_KEY_HERE "this server holds no key; use the shoal command on a machine that has it"
#define KEY_FILE_MAX 16384
#define KEY_PATH_SIZE (PATH_MAX - SUFFIX_SIZE)

_Static_assert(SHOAL_RECOVERY_KEY_SIZE == BUCKET_RECOVERY_SIZE && sizeof(struct shoal_key_id) == BUCKET_KEY_ID_SIZE,
               "the public sizes are those of the format");

/* ---- reading keys ----------------------------------------------------------------------------------------------- */

static bool find_path(const char *bucket, char out[KEY_PATH_SIZE]) {
    char logins[LOGIN_DIR_SIZE];
    const char *dir = secure_getenv("SHOAL_BUCKET_KEYS");
    int size = -1;
    if (dir && dir[0] != '\0') {
        size = snprintf(out, KEY_PATH_SIZE, "%s/%s.key", dir, bucket);
    } else if (login_find_dir(logins)) {
        size = snprintf(out, KEY_PATH_SIZE, "%s/buckets/%s.key", logins, bucket);
    }
    return size > 0 && size < KEY_PATH_SIZE;
}

/* Returns ERR_ENCRYPTED without a message if the file has no key. The group may read it, as in a mounted Secret. */
static int read_key_file(const char *path, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    struct text text = {0};
    struct stat st = {0};
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    int cause;
    if (fd < 0 || fstat(fd, &st) != 0) {
        cause = errno;
    } else {
        cause = text_read(fd, KEY_FILE_MAX, TEXT_RAW, &text);
    }

    sys_close(fd);
    if (cause == EILSEQ || cause == EFBIG) {
        return ERR_ENCRYPTED;
    }
    if (cause != 0) {
        (void)snprintf(error, CLIENT_ERROR_MAX, "cannot read %.700s: %s", path, strerror(cause));
        return cause == ENOMEM ? ERR_NOMEM : ERR_IO;
    }

    const bool found = bucket_key_parse_file(text.bytes, text.size, out);
    text_release(&text);
    if ((st.st_mode & (S_IWGRP | S_IRWXO)) != 0) {
        (void)snprintf(error, CLIENT_ERROR_MAX,
                       "%.700s holds a secret key, but other users can access it; " SYS_PRIVACY_ADVICE, path);
        return ERR_REFUSED;
    }
    return found ? 0 : ERR_ENCRYPTED;
}

/* A directory that this user cannot search holds none of its keys, as under sudo with another user's $HOME. */
static int load_key(const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    char path[KEY_PATH_SIZE], cause[128];
    struct stat st;

    if (!find_path(bucket, path)) {
        return ERR_NOT_FOUND;
    }
    if (lstat(path, &st) != 0) {
        const bool is_absent =
            errno == ENOENT || errno == ENOTDIR || errno == EACCES || errno == ELOOP || errno == ENAMETOOLONG;
        if (is_absent) {
            return ERR_NOT_FOUND;
        }
        (void)snprintf(error, CLIENT_ERROR_MAX,
                       "cannot look for the key %.600s: %s; to do without its keys, set SHOAL_BUCKET_KEYS to another "
                       "directory",
                       path, sys_error_text(errno, cause, sizeof(cause)));
        return ERR_UNREACHABLE;
    }

    const int rc = read_key_file(path, out, error);
    if (rc == ERR_ENCRYPTED) {
        (void)snprintf(error, CLIENT_ERROR_MAX,
                       "the key file %.700s is corrupt; run 'shoal bucket key forget %s', and import the recovery key",
                       path, bucket);
    }
    return rc;
}

static void get_entropy(uint8_t out[KEYRING_ENTROPY_SIZE]) {
    entropy_fill(out, KEYRING_ENTROPY_SIZE);
}

int shoal_set_encryption(struct shoal *s, int encryption) {
    static const struct client_keyring without_threads = {
        .load = load_key, .get_entropy = get_entropy, .master_keys = &lib_master_keys, .hasher = &lib_serial_hasher};
    static const struct client_keyring keyrings[] = {
        [SHOAL_ENCRYPTION_KEYS] = {.load = load_key,
                                   .get_entropy = get_entropy,
                                   .master_keys = &lib_master_keys,
                                   .hasher = &lib_threaded_hasher},
        [SHOAL_ENCRYPTION_NO_KEYS] = {.refusal = NO_KEY_HERE},
        [SHOAL_ENCRYPTION_READ_ONLY] = {.refusal = "this server holds no key, so it only serves the ciphertext; write "
                                                   "with the shoal command on a machine that has the key",
                                        .reads_ciphertext = true},
        [SHOAL_ENCRYPTION_SSE_WRITES] = {.refusal = NO_KEY_HERE,
                                         .master_keys = &lib_master_keys,
                                         .only_encrypts = true,
                                         .get_entropy = get_entropy},
        [SHOAL_ENCRYPTION_SSE] = {.refusal = NO_KEY_HERE, .master_keys = &lib_master_keys, .get_entropy = get_entropy}};

    if (!s || encryption < 0 || encryption > SHOAL_ENCRYPTION_SSE) {
        return lib_set_error(ERR_INVALID, "shoal_set_encryption: give a handle, and a value of enum shoal_encryption");
    }

    pthread_mutex_lock(&s->mutex);
    if (encryption == SHOAL_ENCRYPTION_CIPHERTEXT) {
        client_set_keyring(s->core, NULL);
    } else if (encryption == SHOAL_ENCRYPTION_KEYS && s->no_thread) {
        client_set_keyring(s->core, &without_threads);
    } else {
        client_set_keyring(s->core, &keyrings[encryption]);
    }
    pthread_mutex_unlock(&s->mutex);
    return 0;
}

/* ---- the id in the swarm ---------------------------------------------------------------------------------------- */

struct lib_key_id_op {
    struct shoal_op base;
    bool known;
    struct bucket_kind kind;
};

static const struct lib_family key_id_family = {.size = sizeof(struct lib_key_id_op)};

struct shoal_op *shoal_bucket_key_id(struct shoal *s, const char *bucket) {
    if (!bucket) {
        bucket = "";
    }

    const char *slash = strchr(bucket, '/');
    unsigned partition = NAME_PARTITIONS;
    struct name parsed;
    if (slash && name_set_bucket(&parsed, bucket, (size_t)(slash - bucket)) == 0) {
        if (name_set_key(&parsed, slash + 1, strlen(slash + 1)) == 0) {
            partition = name_partition(&parsed);
        } else {
            partition = 0;
        }
        bucket = parsed.bucket;
    }

    struct shoal_op *op = lib_begin(s, &key_id_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_bucket_key_id(s->core, NULL, bucket, partition, "bucket stat"));
}

static int take_kind(struct shoal_op *op, void *out) {
    struct lib_key_id_op *k = (struct lib_key_id_op *)op;
    if (!k->known) {
        const struct client_message *message;
        TRY(client_call_next(op->core, &message, NULL));
        k->known = true;
        k->kind = message->u.bucket.change.kind;
    }
    *(struct bucket_kind *)out = k->kind;
    return 0;
}

int shoal_bucket_key_id_result(struct shoal_op *op, struct shoal_key_id *out) {
    struct bucket_kind kind = {0};
    const int rc = lib_wait(op, &key_id_family, take_kind, &kind);
    memcpy(out->bytes, kind.key_id, sizeof(out->bytes));
    return rc;
}

int shoal_bucket_sse_result(struct shoal_op *op, int *ret_sse) {
    struct bucket_kind kind = {0};
    const int rc = lib_wait(op, &key_id_family, take_kind, &kind);
    *ret_sse = SHOAL_SSE_OFF + kind.sse;
    return rc;
}

int shoal_bucket_layout_result(struct shoal_op *op, int *ret_layout) {
    struct bucket_kind kind = {0};
    const int rc = lib_wait(op, &key_id_family, take_kind, &kind);
    *ret_layout = kind.layout;
    return rc;
}

struct shoal_op *shoal_check_plain(struct shoal *s, const char *name) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_check_plain(s->core, client_text_of(lib_or_empty(name))));
}

/* ---- managing keys ---------------------------------------------------------------------------------------------- */

static int no_key(const char *bucket) {
    return lib_set_error(ERR_NOT_FOUND, "this machine has no key for bucket %s", bucket);
}

static int checked_path(const char *bucket, char out[KEY_PATH_SIZE]) {
    struct name parsed;
    if (crypto_init() != 0) {
        return lib_set_error(ERR_IO, "cannot initialize libsodium");
    }
    if (!bucket || name_set_bucket(&parsed, bucket, strlen(bucket)) != 0 || strcmp(bucket, "default") == 0) {
        return lib_set_error(ERR_INVALID, "only a bucket with a valid name other than 'default' can be encrypted");
    }
    if (!find_path(bucket, out)) {
        return lib_set_error(ERR_INVALID, "cannot determine the directory of keys; set HOME or SHOAL_BUCKET_KEYS");
    }
    return 0;
}

int shoal_bucket_key_generate(char out[SHOAL_RECOVERY_KEY_SIZE]) {
    uint8_t secret[BUCKET_SECRET_SIZE];
    entropy_fill(secret, sizeof(secret));
    bucket_key_format_recovery(secret, out);
    explicit_bzero(secret, sizeof(secret));
    return 0;
}

/* Without `out`, it only checks the text. */
static int parse_key(const char *text, size_t size, struct bucket_key *out) {
    uint8_t secret[BUCKET_SECRET_SIZE];
    if (crypto_init() != 0 || !text || !bucket_key_parse_recovery(text, size, secret)) {
        return lib_set_error(ERR_INVALID, "the recovery key is incomplete or mistyped; it is '" BUCKET_KEY_PREFIX
                                          "' and 16 groups of 4 characters");
    }

    int rc = 0;
    if (out) {
        rc = bucket_key_derive(secret, out);
    }
    explicit_bzero(secret, sizeof(secret));
    if (rc != 0) {
        return lib_set_error(rc, "%s", err_text(rc));
    }
    return 0;
}

int shoal_bucket_key_parse(const char *text, size_t size, struct shoal_key_id *out) {
    struct bucket_key key;
    const int rc = parse_key(text, size, out ? &key : NULL);
    if (rc == 0 && out) {
        memcpy(out->bytes, key.id, sizeof(out->bytes));
    }
    bucket_key_release(&key);
    return rc;
}

/* The random part keeps concurrent processes, and several forgotten keys of a bucket, apart. */
static void unique_path(const char *path, const char *suffix, char out[PATH_MAX]) {
    uint64_t number;
    entropy_fill(&number, sizeof(number));
    (void)snprintf(out, PATH_MAX, "%s.%016llx.%s", path, (unsigned long long)number, suffix);
}

/* link(2) never replaces a key that another process has just stored. Returns ERR_EXISTS without a message. */
static int create_key_file(const char *path, const struct sys_file *file) {
    char temporary[PATH_MAX];
    if (!sys_make_parents(path, S_IRWXU)) {
        return lib_file_failed("write", path);
    }
    unique_path(path, "new", temporary);
    if (!sys_create_file(AT_FDCWD, temporary, file)) {
        return lib_file_failed("write", path);
    }

    int rc = 0;
    if (link(temporary, path) != 0 || !sys_sync_parent(AT_FDCWD, path)) {
        if (errno == EEXIST) {
            rc = ERR_EXISTS;
        } else {
            rc = lib_file_failed("write", path);
        }
    }
    (void)unlink(temporary);
    return rc;
}

static int store_key(const char *path, const struct bucket_key *key) {
    char text[BUCKET_KEY_FILE_SIZE];
    bucket_key_format_file(key, text);
    const struct sys_file file = {.bytes = text, .size = strlen(text), .mode = S_IRUSR | S_IWUSR};
    const int rc = create_key_file(path, &file);
    explicit_bzero(text, sizeof(text));
    return rc;
}

static bool is_same_key(const struct bucket_key *stored, const struct bucket_key *key) {
    if (bucket_key_id_is_set(stored->id)) {
        return memcmp(stored->id, key->id, sizeof(key->id)) == 0;
    }
    return memcmp(stored->secret, key->secret, sizeof(key->secret)) == 0;
}

int shoal_bucket_key_import(const char *bucket, const char *text, size_t size) {
    char path[KEY_PATH_SIZE], error[CLIENT_ERROR_MAX];
    struct bucket_key key, stored;
    TRY(checked_path(bucket, path));
    int rc = parse_key(text, size, &key);
    if (rc != 0) {
        goto done;
    }

    rc = store_key(path, &key);
    if (rc != ERR_EXISTS) {
        goto done;
    }
    const int load_status = load_key(bucket, &stored, error);
    if (load_status == 0 && is_same_key(&stored, &key)) {
        rc = 0;
    } else {
        (void)lib_set_error(rc, "%s holds another key; run 'shoal bucket key forget %s' first", path, bucket);
    }

done:
    bucket_key_release(&key);
    bucket_key_release(&stored);
    return rc;
}

int shoal_bucket_key_export(const char *bucket, char out[SHOAL_RECOVERY_KEY_SIZE]) {
    char path[KEY_PATH_SIZE], error[CLIENT_ERROR_MAX];
    struct bucket_key key;

    TRY(checked_path(bucket, path));
    const int rc = load_key(bucket, &key, error);
    if (rc == 0) {
        bucket_key_format_recovery(key.secret, out);
    }
    bucket_key_release(&key);
    if (rc == ERR_NOT_FOUND) {
        return no_key(bucket);
    }
    if (rc != 0) {
        return lib_set_error(rc == ERR_UNREACHABLE ? ERR_IO : rc, "%s", error);
    }
    return 0;
}

/* Sets errno if it returns false. */
static bool set_aside(const char *path) {
    char forgotten[PATH_MAX];
    unique_path(path, "forgotten", forgotten);
    if (rename(path, forgotten) != 0) {
        return false;
    }
    return sys_sync_parent(AT_FDCWD, path);
}

int shoal_bucket_key_forget(const char *bucket) {
    char path[KEY_PATH_SIZE];
    TRY(checked_path(bucket, path));
    if (set_aside(path)) {
        return 0;
    }
    if (errno != ENOENT) {
        return lib_file_failed("rename", path);
    }
    return no_key(bucket);
}
