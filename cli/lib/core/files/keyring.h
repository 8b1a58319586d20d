/* Decides whether to encrypt for a bucket. Without a key for it, requests are sent at once with `plain_only`
 * (node/wire/multiplex.h). A client without a keyring sees every bucket as it is stored. */
#ifndef SHOAL_CLIENT_KEYRING_H
#define SHOAL_CLIENT_KEYRING_H

#include <stdio.h>
#include <string.h>

#include "cli/lib/core/files/files.h"
#include "crypto/bucket_key.h"
#include "crypto/sse.h"

#define KEYRING_ENTROPY_SIZE 32

/* The source of the master keys of SSE-S3. */
struct client_master_keys {
    bool (*are_set)(void);
    /* These two return 0, or an error with its message. They read the current key, and unwrap that of an object. */
    int (*load)(struct s3_master_key *out, char error[CLIENT_ERROR_MAX]);
    int (*unwrap)(const struct s3_encryption *e, struct s3_layout layout, uint8_t out[S3_KEY_SIZE],
                  char error[CLIENT_ERROR_MAX]);
};

struct client_keyring {
    /* Returns 0, ERR_NOT_FOUND, or another error with its message, which is ERR_UNREACHABLE if it cannot tell whether
     * there is a key. A key whose id is zero has only its secret. NULL: the client has no keys. */
    int (*load)(const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]);
    const struct client_hasher *hasher;           /* with `load`; it must accept CLIENT_SIZE_UNKNOWN */
    const char *refusal;                          /* without `load`: the cause and the remedy for an encrypted bucket */
    bool reads_ciphertext;                        /* only changes are refused */
    const struct client_master_keys *master_keys; /* may be NULL */
    bool only_encrypts;                           /* downloads do not use the master keys */
    /* Supplies fresh random bytes. NULL: nonces follow from the client's seed, as in the simulator. */
    void (*get_entropy)(uint8_t out[KEYRING_ENTROPY_SIZE]);
};

/* Writes the error for a name in an encrypted bucket whose key this client lacks. */
static inline void keyring_explain_missing(const struct client_keyring *k, struct client_text name, char *out,
                                           size_t size) {
    const char *slash = memchr(name.bytes, '/', name.size);
    const int length = (int)(slash ? (size_t)(slash - name.bytes) : name.size);
    if (k->refusal) {
        (void)snprintf(out, size, "bucket %.*s is encrypted, and %s", length, name.bytes, k->refusal);
    } else {
        (void)snprintf(out, size,
                       "bucket %.*s is encrypted, and its key is missing on this machine; run 'shoal bucket key import "
                       "%.*s' with the recovery key",
                       length, name.bytes, length, name.bytes);
    }
}

/* The keyring must outlive the client, and may be NULL. */
void client_set_keyring(struct client *client, const struct client_keyring *keyring);
/* Requests the id of a bucket's key from one partition, or from all with NAME_PARTITIONS. */
struct client_op *client_bucket_key_id(struct client *client, struct client_op *parent, const char *bucket,
                                       unsigned partition, const char *verb);

bool keyring_has_master_keys(const struct client *client);
/* As shoal_protect_sse. */
void client_protect_sse(struct client *client, bool protects);
/* As shoal_stage_for. ERR_TOO_LARGE. */
int client_stage_for(struct client *client, const char *staged_prefix, const char *final_prefix);

/* Both fail an operation on this name, and return the status. The call is a lookup that the operation has needed. */
int keyring_fail(struct client_op *owner, int status, const char *verb, struct client_text name, const char *cause);
int keyring_fail_as_call(struct client_op *owner, const struct client_op *call, const char *verb,
                         struct client_text name);

/* As client_random, for keys and nonces: a clone of this process or of its virtual machine gets other bytes. */
void keyring_random(struct client *client, void *out, size_t size);

/* Reads this machine's key for a bucket. Returns 0, ERR_NOT_FOUND, or another error with its message. */
int keyring_load(struct client *client, const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]);

/* A result of keyring_load that the client uses instead of reading the key again. Starts as all zeros. */
struct key_pin {
    char bucket[NAME_BUCKET_MAX + 1];
    int status;
    struct bucket_key key;
    LIST_ENTRY(key_pin) link;
};
void keyring_pin(struct client *client, const char *bucket, struct key_pin *pin);
void key_pin_release(struct key_pin *pin);

/* Starts as all zeros, and can be used again after a result. */
struct key_lookup {
    struct client_op *owner; /* while it waits */
    TAILQ_ENTRY(key_lookup) link;
    uint64_t started_ms;
    struct client_op *call; /* NULL once its response has confirmed the key */
    bool reads_all;         /* partitions */
    bool has_key;
    struct bucket_key key;
};
void key_lookup_release(struct key_lookup *lookup);
/* Until this time, a driver should keep running to send the requests that wait for a lookup. 0: there are none. */
uint64_t keyring_busy_until_ms(const struct client *client);

/* Whether this machine certainly has no key for the bucket of this name or prefix. */
bool keyring_lacks_key(struct client *client, struct client_text name);
/* For a name that a request would send as it is. Fails `op` with this remedy if there is a key for its bucket. */
void keyring_require_no_key(struct client_op *op, const char *verb, struct client_text name, const char *remedy);
/* For the step of `owner`. Returns 0 when `has_key` tells whether the name's bucket is encrypted, or CLIENT_PENDING. It
 * fails the owner and returns the error if the key is missing or is not the bucket's. */
int keyring_lookup(struct client_op *owner, struct key_lookup *lookup, const char *verb, struct client_text name);

/* An operation that fails if the name's bucket is encrypted. It does not send the name. */
struct client_op *client_check_plain(struct client *client, struct client_text name);

#endif
