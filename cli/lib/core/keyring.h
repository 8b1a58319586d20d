/* Decides whether a bucket is encrypted, before any of its names is sent. A client without a keyring sees every bucket
 * as it is stored. */
#ifndef SHOAL_CLIENT_KEYRING_H
#define SHOAL_CLIENT_KEYRING_H

#include "cli/lib/core/files.h"
#include "crypto/bucket_key.h"

struct client_keyring {
    /* Returns 0, ERR_NOT_FOUND, or another error with its message, which is ERR_UNREACHABLE if it cannot tell whether
     * there is a key. NULL: the client has no keys. */
    int (*load)(const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]);
    const struct client_hasher *hasher; /* with `load`; it must accept CLIENT_SIZE_UNKNOWN */
    const char *refusal;                /* without `load`: the cause and the remedy for an encrypted bucket */
    bool reads_ciphertext;              /* only changes are refused */
};

/* The keyring must outlive the client, and may be NULL. */
void client_set_keyring(struct client *c, const struct client_keyring *keyring);
/* Requests the id of a bucket's key from one partition, or from all with NAME_PARTITIONS. */
struct client_op *client_bucket_key_id(struct client *c, struct client_op *parent, const char *bucket,
                                       unsigned partition, const char *verb);

/* Reads this machine's key for a bucket. Returns 0, ERR_NOT_FOUND, or another error with its message. */
int keyring_load(struct client *c, const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]);

/* A result of keyring_load that the client uses instead of reading the key again. Starts as all zeros. */
struct key_pin {
    char bucket[NAME_BUCKET_MAX + 1];
    int status;
    struct bucket_key key;
    LIST_ENTRY(key_pin) link;
};
void keyring_pin(struct client *c, const char *bucket, struct key_pin *pin);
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
void key_lookup_release(struct key_lookup *l);
/* Until this time, a driver should keep running to send the requests that wait for a lookup. 0: there are none. */
uint64_t keyring_busy_until_ms(const struct client *c);

/* Whether the bucket of this name or prefix is known not to be encrypted, so that no lookup is needed. */
bool keyring_knows_plain(struct client *c, struct client_text name);
/* For the step of `owner`. Returns 0 when `has_key` tells whether the name's bucket is encrypted, or CLIENT_PENDING. It
 * fails the owner and returns the error if the key is missing or is not the bucket's. */
int keyring_lookup(struct client_op *owner, struct key_lookup *l, const char *verb, struct client_text name);

/* Names that a request would send as they are. */
struct plain_names {
    struct buf names; /* each is terminated */
    size_t checked;
    struct key_lookup lookup;
};
void plain_names_init(struct plain_names *p);
void plain_names_add(struct plain_names *p, struct client *c, struct client_text name);
/* As keyring_lookup for each name, but fails with this remedy if one is in an encrypted bucket. */
int plain_names_check(struct plain_names *p, struct client_op *owner, const char *verb, const char *remedy);
void plain_names_release(struct plain_names *p);
/* An operation that only checks one name. */
struct client_op *client_check_plain(struct client *c, struct client_text name);

#endif
