/* The keys of client-encrypted buckets: creating such a bucket, and exporting, importing and forgetting its key. */
#include "cli/bucket/keys.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/connect.h"
#include "crypto/errors.h"

#define INPUT_MAX 16384

int bucket_keys_find_id(struct shoal *s, const char *bucket, struct shoal_key_id *out, bool *ret_is_encrypted) {
    struct shoal_op *op = shoal_bucket_key_id(s, bucket);
    *out = (struct shoal_key_id){0};
    const int rc = shoal_bucket_key_id_result(op, out);
    const int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    *ret_is_encrypted = memcmp(out, &(const struct shoal_key_id){0}, sizeof(*out)) != 0;
    return exit_code;
}

bool bucket_keys_may_have(const char *name) {
    char bucket[SHOAL_BUCKET_MAX + 1], key[SHOAL_RECOVERY_KEY_SIZE];
    (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)strcspn(name, "/"), name);
    const int rc = shoal_bucket_key_export(bucket, key);
    explicit_bzero(key, sizeof(key));
    return rc != SHOAL_ERR_NOT_FOUND && rc != SHOAL_ERR_INVALID;
}

/* Returns 0 if the bucket is encrypted with this key, SHOAL_ERR_PRECONDITION if it is not, or another error. */
static int compare_key(struct shoal *s, const char *bucket, const char *key) {
    struct shoal_key_id mine, its;
    struct shoal_op *op = shoal_bucket_key_id(s, bucket);
    int rc = shoal_bucket_key_id_result(op, &its);
    shoal_op_free(op);
    if (rc != 0) {
        return rc;
    }
    TRY(shoal_bucket_key_parse(key, strlen(key), &mine));
    if (memcmp(&mine, &its, sizeof(its)) != 0) {
        return SHOAL_ERR_PRECONDITION;
    }
    return 0;
}

static int find_or_store_key(const char *bucket, char out[SHOAL_RECOVERY_KEY_SIZE], bool *ret_is_new) {
    int rc = shoal_bucket_key_export(bucket, out);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        TRY(shoal_bucket_key_generate(out));
        rc = shoal_bucket_key_import(bucket, out, strlen(out));
        *ret_is_new = rc == 0;
    }
    if (rc == SHOAL_ERR_EXISTS) { /* a concurrent command was first */
        return shoal_bucket_key_export(bucket, out);
    }
    return rc;
}

/* The key is durable before the bucket exists. It stays if the outcome is unknown, and a retry then uses it. After a
 * failure the bucket may have it all the same, from this request or from a concurrent command. */
int bucket_keys_create(struct shoal *s, const char *bucket) {
    struct shoal_bucket_options options = {.size = sizeof(options)};
    char key[SHOAL_RECOVERY_KEY_SIZE];
    bool is_new = false;
    int rc = find_or_store_key(bucket, key, &is_new);
    if (rc == 0) {
        rc = shoal_bucket_key_parse(key, strlen(key), &options.key_id);
    }
    if (rc != 0) {
        explicit_bzero(key, sizeof(key));
        return cli_report_last(rc);
    }

    struct shoal_op *op = shoal_bucket_create(s, bucket, &options);
    rc = shoal_wait(op);
    int compared = 0;
    if (rc != 0) {
        compared = compare_key(s, bucket, key);
    }

    int exit_code = CLI_DONE;
    if (compared != 0) {
        exit_code = cli_report(op, rc);
    }
    shoal_op_free(op);
    if (compared == 0) {
        cli_error("bucket %s is encrypted with %s. Keep a copy of this recovery key elsewhere: without it, nobody can "
                  "read the files",
                  bucket, is_new ? "a new key" : "the key that this machine already had for that name");
        puts(key);
    } else if (is_new && !shoal_status_is_transient(rc) && !shoal_status_is_transient(compared)) {
        (void)shoal_bucket_key_forget(bucket);
    }
    explicit_bzero(key, sizeof(key));
    return exit_code;
}

bool bucket_keys_print_if_used(struct shoal *s, const char *bucket) {
    char key[SHOAL_RECOVERY_KEY_SIZE];
    bool is_used = false;
    if (shoal_bucket_key_export(bucket, key) == 0) {
        is_used = compare_key(s, bucket, key) == 0;
    }
    if (is_used) {
        puts(key);
    }
    explicit_bzero(key, sizeof(key));
    return is_used;
}

int bucket_keys_export(const char *bucket) {
    char key[SHOAL_RECOVERY_KEY_SIZE];
    const int rc = shoal_bucket_key_export(bucket, key);
    if (rc == 0) {
        puts(key);
    }
    explicit_bzero(key, sizeof(key));
    return cli_report_last(rc);
}

/* A terminal sends no end of file after a paste, so the input also ends with the key, or there with an empty line. */
static ssize_t read_key(char out[INPUT_MAX]) {
    const bool is_terminal = isatty(STDIN_FILENO);
    size_t size = 0;
    if (is_terminal) {
        fputs("Recovery key (an empty line ends it): ", stderr);
    }

    while (size < INPUT_MAX && shoal_bucket_key_parse(out, size, NULL) != 0) {
        const ssize_t got = read(STDIN_FILENO, out + size, INPUT_MAX - size);
        if (got < 0 && errno != EINTR) {
            return -1;
        }
        const bool is_empty_line = is_terminal && got == 1 && out[size] == '\n';
        if (got == 0 || is_empty_line) {
            break;
        }
        if (got > 0) {
            size += (size_t)got;
        }
    }
    return (ssize_t)size;
}

static int store_if_right(const char *bucket, const struct shoal_key_id *expected, const char *text, size_t size) {
    struct shoal_key_id id;
    const int rc = shoal_bucket_key_parse(text, size, &id);
    if (rc != 0) {
        return cli_report_last(rc);
    }
    if (memcmp(&id, expected, sizeof(id)) != 0) {
        cli_error("this is the wrong key for bucket %s: it is valid, but belongs to another bucket", bucket);
        return CLI_FAILED;
    }
    return cli_report_last(shoal_bucket_key_import(bucket, text, size));
}

int bucket_keys_import(struct shoal *s, const char *bucket) {
    char text[INPUT_MAX] = "";
    struct shoal_key_id expected;
    bool is_encrypted = false;
    int exit_code = bucket_keys_find_id(s, bucket, &expected, &is_encrypted);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    if (!is_encrypted) {
        cli_error("the swarm has no encrypted bucket %s; see 'shoal bucket ls'", bucket);
        return CLI_NOT_FOUND;
    }

    const ssize_t size = read_key(text);
    if (size < 0) {
        cli_error("cannot read the recovery key from standard input: %s", strerror(errno));
        exit_code = CLI_FAILED;
    } else {
        exit_code = store_if_right(bucket, &expected, text, (size_t)size);
    }
    explicit_bzero(text, sizeof(text));
    return exit_code;
}

int bucket_keys_forget(const char *bucket) {
    return cli_report_last(shoal_bucket_key_forget(bucket));
}
