/* The local key alone decides whether to encrypt. The bucket's key id only turns a missing or wrong key into an error,
 * so a node that lies about it gets no plain text from a client that has the key. */
#include "cli/lib/core/files/keyring.h"

#include <stdio.h>
#include <string.h>

#include "cli/lib/core/link/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/name_cipher.h"

#define KNOWN_MS 10000 /* how long a bucket's key id is cached */
#define BUSY_MS 1000   /* a slower lookup probably lacks a quorum, and must not delay other operations */

static const uint8_t no_id[BUCKET_KEY_ID_SIZE];

void client_set_keyring(struct client *client, const struct client_keyring *keyring) {
    client->keyring = keyring;
}

bool keyring_has_master_keys(const struct client *client) {
    return client->keyring && client->keyring->master_keys && client->keyring->master_keys->are_set();
}

void client_protect_sse(struct client *client, bool protects) {
    client->protects_sse = protects;
}

int client_stage_for(struct client *client, const char *staged_prefix, const char *final_prefix) {
    if (strlen(staged_prefix) > CLIENT_NAME_MAX || strlen(final_prefix) > CLIENT_NAME_MAX) {
        return ERR_TOO_LARGE;
    }
    (void)snprintf(client->staged_prefix, sizeof(client->staged_prefix), "%s", staged_prefix);
    (void)snprintf(client->final_prefix, sizeof(client->final_prefix), "%s", final_prefix);
    return 0;
}

void keyring_random(struct client *client, void *out, size_t size) {
    uint8_t fresh[KEYRING_ENTROPY_SIZE] = {0}, *bytes = out;
    CHECK(size <= sizeof(fresh));
    if (client->keyring->get_entropy) {
        client->keyring->get_entropy(fresh);
    }
    client_random(client, out, size);
    for (size_t i = 0; i < size; i++) {
        bytes[i] ^= fresh[i];
    }
    explicit_bzero(fresh, sizeof(fresh));
}

struct client_op *client_bucket_key_id(struct client *client, struct client_op *parent, const char *bucket,
                                       unsigned partition, const char *verb) {
    const struct client_message request = {
        .kind = CLIENT_BUCKET_KEY, .u.bucket = {.bucket = client_text_of(bucket), .partition = (uint8_t)partition}};
    return client_call(client, parent, &(const struct client_call_params){.request = &request, .verb = verb});
}

/* Returns false if the bucket cannot be encrypted: it is invalid, or is the default bucket. */
static bool bucket_of(struct client_text name, struct name *out) {
    if (name.size == 0) {
        return false;
    }
    const char *slash = memchr(name.bytes, '/', name.size);
    if (!slash) {
        return false;
    }
    if (name_set_bucket(out, name.bytes, (size_t)(slash - name.bytes)) != 0) {
        return false;
    }
    return strcmp(out->bucket, "default") != 0;
}

static struct client_known_bucket *slot_of(struct client *client, const char *bucket) {
    size_t hash = 0;
    for (const char *at = bucket; *at != '\0'; at++) {
        hash = hash * 31 + (uint8_t)*at;
    }
    return &client->known_buckets[hash % CLIENT_KNOWN_BUCKETS];
}

static bool is_known(struct client *client, const char *bucket, const uint8_t id[BUCKET_KEY_ID_SIZE]) {
    const struct client_known_bucket *known = slot_of(client, bucket);
    return client->now_ms < known->until_ms && strcmp(known->name, bucket) == 0 &&
           memcmp(known->key_id, id, sizeof(known->key_id)) == 0;
}

static void remember(struct client *client, const struct name *parsed, const uint8_t id[BUCKET_KEY_ID_SIZE],
                     uint64_t for_ms) {
    struct client_known_bucket *known = slot_of(client, parsed->bucket);
    memcpy(known->name, parsed->bucket, parsed->bucket_size + 1);
    memcpy(known->key_id, id, sizeof(known->key_id));
    known->until_ms = client->now_ms + for_ms;
}

/* Derives the rest of a key from its secret. Results are cached, because every operation loads its key and scrypt takes
 * 50 ms. */
static int complete_key(struct client *client, struct bucket_key *key, char error[CLIENT_ERROR_MAX]) {
    for (size_t i = 0; i < client->derived_count && i < CLIENT_DERIVED_KEYS; i++) {
        if (memcmp(client->derived_keys[i].secret, key->secret, sizeof(key->secret)) == 0) {
            *key = client->derived_keys[i];
            return 0;
        }
    }

    struct bucket_key whole;
    const int rc = bucket_key_derive(key->secret, &whole);
    if (rc == 0) {
        client->derived_keys[client->derived_count % CLIENT_DERIVED_KEYS] = whole;
        client->derived_count++;
        *key = whole;
    } else {
        (void)snprintf(error, CLIENT_ERROR_MAX, "%s", err_text(rc));
    }
    bucket_key_release(&whole);
    return rc;
}

int keyring_load(struct client *client, const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    const struct client_known_bucket *known = slot_of(client, bucket);
    const struct key_pin *pin;
    LIST_FOREACH(pin, &client->pins, link) {
        if (strcmp(pin->bucket, bucket) == 0) {
            *out = pin->key;
            return pin->status;
        }
    }
    if (!client->keyring || !client->keyring->load) {
        return ERR_NOT_FOUND;
    }

    const int rc = client->keyring->load(bucket, out, error);
    if (rc == 0 && !bucket_key_id_is_set(out->id)) {
        return complete_key(client, out, error);
    }
    /* An unreachable key directory may hold a key, and ignoring that could send plain text. It is therefore an error,
     * unless this client has found no key for the bucket before. */
    const bool was_plain = strcmp(known->name, bucket) == 0 && !bucket_key_id_is_set(known->key_id);
    if (rc != ERR_UNREACHABLE) {
        return rc;
    }
    if (was_plain) {
        return ERR_NOT_FOUND;
    }
    return ERR_IO;
}

void keyring_pin(struct client *client, const char *bucket, struct key_pin *pin) {
    (void)snprintf(pin->bucket, sizeof(pin->bucket), "%s", bucket);
    LIST_INSERT_HEAD(&client->pins, pin, link);
}

void key_pin_release(struct key_pin *pin) {
    if (pin->bucket[0] != '\0') {
        LIST_REMOVE(pin, link);
    }
    bucket_key_release(&pin->key);
}

int keyring_fail(struct client_op *owner, int status, const char *verb, struct client_text name, const char *cause) {
    char shown[NAME_SHOWN_SIZE];
    name_show(name.bytes, name.size, shown);
    client_op_fail(owner, status, "%s %s: %s", verb, shown, cause);
    return status;
}

/* Returns as keyring_load. Keys are not cached, so one that was stored a moment ago is used. */
static int find_key(struct client *client, struct client_text name, char error[CLIENT_ERROR_MAX]) {
    struct bucket_key key;
    struct name parsed;
    if (!client->keyring || !bucket_of(name, &parsed)) {
        return ERR_NOT_FOUND;
    }
    const int rc = keyring_load(client, parsed.bucket, &key, error);
    bucket_key_release(&key);
    if (rc == ERR_NOT_FOUND && !is_known(client, parsed.bucket, no_id)) {
        remember(client, &parsed, no_id, 0); /* only for keyring_load, because no node has confirmed it */
    }
    return rc;
}

bool keyring_lacks_key(struct client *client, struct client_text name) {
    char error[CLIENT_ERROR_MAX];
    return find_key(client, name, error) == ERR_NOT_FOUND;
}

void keyring_require_no_key(struct client_op *op, const char *verb, struct client_text name, const char *remedy) {
    char error[CLIENT_ERROR_MAX];
    const int rc = find_key(op->client, name, error);
    if (rc == 0) {
        (void)keyring_fail(op, ERR_ENCRYPTED, verb, name, remedy);
    } else if (rc != ERR_NOT_FOUND) {
        (void)keyring_fail(op, rc, verb, name, error);
    }
}

/* ---- a lookup --------------------------------------------------------------------------------------------------- */

static const uint8_t *local_id(const struct key_lookup *lookup) {
    return lookup->has_key ? lookup->key.id : no_id;
}

/* The lookup reads the partition that the request needs anyway, so an unavailable arc affects no further names. */
static unsigned partition_of(const struct key_lookup *lookup, struct name *parsed, struct client_text name) {
    char stored[NAME_CIPHER_MAX + 1];
    struct client_text key = {name.bytes + parsed->bucket_size + 1, name.size - parsed->bucket_size - 1};
    if (lookup->has_key) {
        if (name_cipher_encrypt(&lookup->key, key.bytes, key.size, stored) != 0) {
            stored[0] = '\0';
        }
        key = client_text_of(stored);
    }
    if (name_set_key(parsed, key.bytes, key.size) != 0) {
        return 0;
    }
    return name_partition(parsed);
}

static int request_id(struct client_op *owner, struct key_lookup *lookup, const char *bucket, unsigned partition,
                      const char *verb) {
    client_op_free(lookup->call);
    lookup->reads_all = partition == NAME_PARTITIONS;
    lookup->call = client_bucket_key_id(owner->client, owner, bucket, partition, verb);
    if (!lookup->call || lookup->call->status < 0) {
        client_op_fail_as(owner, lookup->call);
    }
    return owner->status;
}

static int fail_for_id(struct client_op *owner, const struct key_lookup *lookup, const char *bucket,
                       const uint8_t *id) {
    char error[CLIENT_ERROR_MAX];
    if (!lookup->has_key) {
        keyring_explain_missing(owner->client->keyring, client_text_of(bucket), error, sizeof(error));
        client_op_fail(owner, ERR_ENCRYPTED, "%s", error);
    } else if (bucket_key_id_is_set(id)) {
        client_op_fail(owner, ERR_ENCRYPTED,
                       "this machine has the wrong key for bucket %s; run 'shoal bucket key forget %s', and import the "
                       "right one",
                       bucket, bucket);
    } else {
        client_op_fail(owner, ERR_ENCRYPTED,
                       "this machine has a key for bucket %s, but the swarm has no encrypted bucket of that name; if "
                       "you expect that, run 'shoal bucket key forget %s'",
                       bucket, bucket);
    }
    return ERR_ENCRYPTED;
}

/* The node's message names the lookup, which the user has not requested. */
int keyring_fail_as_call(struct client_op *owner, const struct client_op *call, const char *verb,
                         struct client_text name) {
    const char *cause = NULL;
    if (client_call_refusal(call)) {
        cause = strstr(client_op_error(call), ": ");
    }
    if (cause && (client_is_node_failure(call->status) || call->status == ERR_ENCRYPTED)) {
        return keyring_fail(owner, call->status, verb, name, cause + strlen(": "));
    }
    client_op_fail_as(owner, call);
    return call->status;
}

/* The first response for a bucket serves all its requests, and they continue in the order in which they began. Each has
 * sent its own query, because a shared one would make them all depend on one arc. */
static void resume_in_order(struct client *client) {
    const struct key_lookup *lookup;
    TAILQ_FOREACH(lookup, &client->lookups, link) {
        if (lookup->owner->runnable) {
            TAILQ_REMOVE(&client->runnable, lookup->owner, run_link);
            TAILQ_INSERT_TAIL(&client->runnable, lookup->owner, run_link);
        }
        client_op_schedule(lookup->owner);
    }
}

/* Compares the bucket's key id with the local one. Returns 0 if the request may proceed, CLIENT_PENDING or an error. A
 * match also returns CLIENT_PENDING, so that this lookup continues in order with the others. */
static int take_id(struct client_op *owner, struct key_lookup *lookup, const struct name *parsed, const char *verb,
                   struct client_text name) {
    const struct client_message *message = NULL;
    const int rc = client_call_next(lookup->call, &message, NULL);
    if (rc == ERR_DAMAGED || rc == ERR_CORRUPT || rc == ERR_DENIED) {
        return 0; /* the request itself reports this, if it is affected */
    }
    if (rc > 0) {
        return rc;
    }
    if (rc < 0) {
        return keyring_fail_as_call(owner, lookup->call, verb, name);
    }

    const uint8_t *id = message->u.bucket.change.kind.key_id;
    if (memcmp(id, local_id(lookup), BUCKET_KEY_ID_SIZE) == 0) {
        remember(owner->client, parsed, id, KNOWN_MS);
        client_op_free(lookup->call);
        lookup->call = NULL;
        resume_in_order(owner->client);
        return CLIENT_PENDING;
    }

    /* One partition may have lost its record in a rescue, so a missing id counts only after all have been read. */
    if (bucket_key_id_is_set(id) || lookup->reads_all) {
        return fail_for_id(owner, lookup, parsed->bucket, id);
    }
    return request_id(owner, lookup, parsed->bucket, NAME_PARTITIONS, verb);
}

static void stop_waiting(struct key_lookup *lookup) {
    if (lookup->owner) {
        TAILQ_REMOVE(&lookup->owner->client->lookups, lookup, link);
        lookup->owner = NULL;
    }
}

void key_lookup_release(struct key_lookup *lookup) {
    stop_waiting(lookup);
    bucket_key_release(&lookup->key);
}

uint64_t keyring_busy_until_ms(const struct client *client) {
    const struct key_lookup *lookup;
    TAILQ_FOREACH_REVERSE(lookup, &client->lookups, key_lookups, link) {
        if (lookup->owner->status == CLIENT_PENDING) {
            return lookup->started_ms + BUSY_MS;
        }
    }
    return 0;
}

static int continue_lookup(struct client_op *owner, struct key_lookup *lookup, const struct name *parsed,
                           const char *verb, struct client_text name) {
    const bool is_confirmed = !lookup->call || is_known(owner->client, parsed->bucket, local_id(lookup));
    int rc = 0;

    if (!is_confirmed) {
        rc = take_id(owner, lookup, parsed, verb, name);
    }
    if (rc != CLIENT_PENDING) {
        client_op_free(lookup->call);
        lookup->call = NULL;
        stop_waiting(lookup);
    }
    return rc;
}

int keyring_lookup(struct client_op *owner, struct key_lookup *lookup, const char *verb, struct client_text name) {
    char error[CLIENT_ERROR_MAX];
    struct client *client = owner->client;
    struct name parsed;

    if (!client->keyring || !bucket_of(name, &parsed)) {
        lookup->has_key = false;
        return 0;
    }
    if (lookup->owner) {
        return continue_lookup(owner, lookup, &parsed, verb, name);
    }

    const int rc = keyring_load(client, parsed.bucket, &lookup->key, error);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        return keyring_fail(owner, rc, verb, name, error);
    }
    lookup->has_key = rc == 0;
    if (is_known(client, parsed.bucket, local_id(lookup))) {
        return 0;
    }
    lookup->owner = owner;
    lookup->started_ms = client->now_ms;
    TAILQ_INSERT_TAIL(&client->lookups, lookup, link);
    return request_id(owner, lookup, parsed.bucket, partition_of(lookup, &parsed, name), verb);
}

/* ---- a check without a request ---------------------------------------------------------------------------------- */

struct plain_check {
    struct client_op op;
    struct key_lookup lookup;
    size_t size;
    char name[];
};

static void check_step(struct client_op *op) {
    struct plain_check *check = (struct plain_check *)op;
    const struct client_text name = {check->name, check->size};
    if (keyring_lookup(op, &check->lookup, "check", name) != 0) {
        return;
    }
    if (check->lookup.has_key) {
        (void)keyring_fail(op, ERR_ENCRYPTED, "check", name, "the bucket is encrypted");
    } else {
        client_op_finish(op);
    }
}

static void check_release(struct client_op *op) {
    key_lookup_release(&((struct plain_check *)op)->lookup);
}

struct client_op *client_check_plain(struct client *client, struct client_text name) {
    static const struct client_op_type type = {.step = check_step, .release = check_release};
    struct plain_check *check = client_op_new(client, NULL, &type, sizeof(*check) + name.size);
    if (!check) {
        return NULL;
    }
    check->size = name.size;
    memcpy(check->name, name.bytes, name.size);
    return &check->op;
}
