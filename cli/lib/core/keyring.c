/* The local key alone decides whether to encrypt. The bucket's key id only turns a missing or wrong key into an error,
 * so a node that lies about it gets no plain text from a client that has the key. */
#include "cli/lib/core/keyring.h"

#include <stdio.h>
#include <string.h>

#include "cli/lib/core/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/name_cipher.h"

#define KNOWN_MS 10000 /* how long a bucket's key id is cached */
#define BUSY_MS 1000   /* a slower lookup probably lacks a quorum, and must not delay other operations */

static const uint8_t no_id[BUCKET_KEY_ID_SIZE];

void client_set_keyring(struct client *c, const struct client_keyring *keyring) {
    c->keyring = keyring;
}

bool keyring_has_master_keys(const struct client *c) {
    return c->keyring && c->keyring->master_keys && c->keyring->master_keys->are_set();
}

void client_protect_sse(struct client *c, bool protects) {
    c->protects_sse = protects;
}

void keyring_random(struct client *c, void *out, size_t size) {
    uint8_t fresh[KEYRING_ENTROPY_SIZE] = {0}, *bytes = out;
    CHECK(size <= sizeof(fresh));
    if (c->keyring->get_entropy) {
        c->keyring->get_entropy(fresh);
    }
    client_random(c, out, size);
    for (size_t i = 0; i < size; i++) {
        bytes[i] ^= fresh[i];
    }
    explicit_bzero(fresh, sizeof(fresh));
}

struct client_op *client_bucket_key_id(struct client *c, struct client_op *parent, const char *bucket,
                                       unsigned partition, const char *verb) {
    const struct client_message m = {.kind = CLIENT_BUCKET_KEY,
                                     .u.bucket = {.bucket = client_text_of(bucket), .partition = (uint8_t)partition}};
    return client_call(c, parent, &(const struct client_call_params){.request = &m, .verb = verb, .optional = true});
}

/* Returns false if the bucket cannot be encrypted: it is invalid, or is the default bucket. */
static bool bucket_of(struct client_text name, struct name *out) {
    const char *slash = name.size > 0 ? memchr(name.bytes, '/', name.size) : NULL;
    return slash && name_set_bucket(out, name.bytes, (size_t)(slash - name.bytes)) == 0 &&
           strcmp(out->bucket, "default") != 0;
}

static struct client_known_bucket *slot_of(struct client *c, const char *bucket) {
    size_t hash = 0;
    for (const char *at = bucket; *at != '\0'; at++) {
        hash = hash * 31 + (uint8_t)*at;
    }
    return &c->known_buckets[hash % CLIENT_KNOWN_BUCKETS];
}

static bool is_known(struct client *c, const char *bucket, const uint8_t id[BUCKET_KEY_ID_SIZE]) {
    const struct client_known_bucket *k = slot_of(c, bucket);
    return c->now_ms < k->until_ms && strcmp(k->name, bucket) == 0 && memcmp(k->key_id, id, sizeof(k->key_id)) == 0;
}

static void remember(struct client *c, const struct name *n, const uint8_t id[BUCKET_KEY_ID_SIZE], uint64_t for_ms) {
    struct client_known_bucket *k = slot_of(c, n->bucket);
    memcpy(k->name, n->bucket, n->bucket_size + 1);
    memcpy(k->key_id, id, sizeof(k->key_id));
    k->until_ms = c->now_ms + for_ms;
}

/* Every operation reads its key, and scrypt takes 50 ms. */
static int complete_key(struct client *c, struct bucket_key *key, char error[CLIENT_ERROR_MAX]) {
    for (size_t i = 0; i < c->derived_count && i < CLIENT_DERIVED_KEYS; i++) {
        if (memcmp(c->derived_keys[i].secret, key->secret, sizeof(key->secret)) == 0) {
            *key = c->derived_keys[i];
            return 0;
        }
    }
    struct bucket_key whole;
    const int rc = bucket_key_derive(key->secret, &whole);
    if (rc == 0) {
        *key = c->derived_keys[c->derived_count++ % CLIENT_DERIVED_KEYS] = whole;
    } else {
        (void)snprintf(error, CLIENT_ERROR_MAX, "%s", err_text(rc));
    }
    bucket_key_release(&whole);
    return rc;
}

/* An unreachable directory may hold a key, unless this client has found none there before. */
int keyring_load(struct client *c, const char *bucket, struct bucket_key *out, char error[CLIENT_ERROR_MAX]) {
    const struct client_known_bucket *k = slot_of(c, bucket);
    const struct key_pin *pin;
    LIST_FOREACH(pin, &c->pins, link) {
        if (strcmp(pin->bucket, bucket) == 0) {
            *out = pin->key;
            return pin->status;
        }
    }
    const int rc = c->keyring && c->keyring->load ? c->keyring->load(bucket, out, error) : ERR_NOT_FOUND;
    if (rc == 0 && !bucket_key_id_is_set(out->id)) {
        return complete_key(c, out, error);
    }
    const bool was_plain = strcmp(k->name, bucket) == 0 && !bucket_key_id_is_set(k->key_id);
    return rc != ERR_UNREACHABLE ? rc : was_plain ? ERR_NOT_FOUND : ERR_IO;
}

void keyring_pin(struct client *c, const char *bucket, struct key_pin *pin) {
    (void)snprintf(pin->bucket, sizeof(pin->bucket), "%s", bucket);
    LIST_INSERT_HEAD(&c->pins, pin, link);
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
static int find_key(struct client *c, struct client_text name, char error[CLIENT_ERROR_MAX]) {
    struct bucket_key key;
    struct name n;
    if (!c->keyring || !bucket_of(name, &n)) {
        return ERR_NOT_FOUND;
    }
    const int rc = keyring_load(c, n.bucket, &key, error);
    bucket_key_release(&key);
    if (rc == ERR_NOT_FOUND && !is_known(c, n.bucket, no_id)) {
        remember(c, &n, no_id, 0); /* only for keyring_load, because no node has confirmed it */
    }
    return rc;
}

bool keyring_lacks_key(struct client *c, struct client_text name) {
    char error[CLIENT_ERROR_MAX];
    return find_key(c, name, error) == ERR_NOT_FOUND;
}

void keyring_require_no_key(struct client_op *op, const char *verb, struct client_text name, const char *remedy) {
    char error[CLIENT_ERROR_MAX];
    const int rc = find_key(op->client, name, error);
    if (rc != ERR_NOT_FOUND) {
        (void)keyring_fail(op, rc ? rc : ERR_ENCRYPTED, verb, name, rc ? error : remedy);
    }
}

/* ---- a lookup --------------------------------------------------------------------------------------------------- */

/* The lookup reads the partition that the request needs anyway, so an unavailable arc affects no further names. */
static unsigned partition_of(const struct key_lookup *l, struct name *n, struct client_text name) {
    char stored[NAME_CIPHER_MAX + 1];
    struct client_text key = {name.bytes + n->bucket_size + 1, name.size - n->bucket_size - 1};
    if (l->has_key) {
        key = client_text_of(name_cipher_encrypt(&l->key, key.bytes, key.size, stored) == 0 ? stored : "");
    }
    return name_set_key(n, key.bytes, key.size) == 0 ? name_partition(n) : 0;
}

static int request_id(struct client_op *owner, struct key_lookup *l, const char *bucket, unsigned partition,
                      const char *verb) {
    client_op_free(l->call);
    l->reads_all = partition == NAME_PARTITIONS;
    l->call = client_bucket_key_id(owner->client, owner, bucket, partition, verb);
    if (!l->call || l->call->status < 0) {
        client_op_fail_as(owner, l->call);
    }
    return owner->status;
}

static int fail_for_id(struct client_op *owner, const struct key_lookup *l, const char *bucket, const uint8_t *id) {
    char error[CLIENT_ERROR_MAX];
    if (!l->has_key) {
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
    const char *cause = client_call_refusal(call) ? strstr(client_op_error(call), ": ") : NULL;
    if (cause && (client_is_node_failure(call->status) || call->status == ERR_ENCRYPTED)) {
        return keyring_fail(owner, call->status, verb, name, cause + strlen(": "));
    }
    client_op_fail_as(owner, call);
    return call->status;
}

/* The first response for a bucket serves all its requests, and they continue in the order in which they began. Each has
 * sent its own query, because a shared one would make them all depend on one arc. */
static void resume_in_order(struct client *c) {
    const struct key_lookup *l;
    TAILQ_FOREACH(l, &c->lookups, link) {
        if (l->owner->runnable) {
            TAILQ_REMOVE(&c->runnable, l->owner, run_link);
            TAILQ_INSERT_TAIL(&c->runnable, l->owner, run_link);
        }
        client_op_schedule(l->owner);
    }
}

static int take_id(struct client_op *owner, struct key_lookup *l, const struct name *n, const char *verb,
                   struct client_text name) {
    const struct client_message *m = NULL;
    const int rc = client_call_next(l->call, &m, NULL);
    if (rc == ERR_DAMAGED || rc == ERR_CORRUPT || rc == ERR_DENIED) {
        return 0; /* the request itself reports this, if it is affected */
    }
    if (rc != 0 && rc != ERR_VERSION) {
        return rc < 0 ? keyring_fail_as_call(owner, l->call, verb, name) : rc;
    }
    const uint8_t *id = rc == 0 ? m->u.bucket.change.kind.key_id : no_id;
    if (memcmp(id, l->has_key ? l->key.id : no_id, BUCKET_KEY_ID_SIZE) == 0) {
        remember(owner->client, n, id, KNOWN_MS);
        owner->client->has_seen_protocol_10 |= l->has_key; /* a plain connection would carry no seals */
        client_op_free(l->call);
        l->call = NULL;
        resume_in_order(owner->client);
        return CLIENT_PENDING;
    }
    /* One partition may have lost its record in a rescue. */
    return bucket_key_id_is_set(id) || l->reads_all ? fail_for_id(owner, l, n->bucket, id)
                                                    : request_id(owner, l, n->bucket, NAME_PARTITIONS, verb);
}

static void stop_waiting(struct key_lookup *l) {
    if (l->owner) {
        TAILQ_REMOVE(&l->owner->client->lookups, l, link);
        l->owner = NULL;
    }
}

void key_lookup_release(struct key_lookup *l) {
    stop_waiting(l);
    bucket_key_release(&l->key);
}

uint64_t keyring_busy_until_ms(const struct client *c) {
    const struct key_lookup *l;
    TAILQ_FOREACH_REVERSE(l, &c->lookups, key_lookups, link) {
        if (l->owner->status == CLIENT_PENDING) {
            return l->started_ms + BUSY_MS;
        }
    }
    return 0;
}

int keyring_lookup(struct client_op *owner, struct key_lookup *l, const char *verb, struct client_text name) {
    char error[CLIENT_ERROR_MAX];
    struct client *c = owner->client;
    struct name n;
    int rc;
    if (!c->keyring || !bucket_of(name, &n)) {
        l->has_key = false;
        return 0;
    }
    if (l->owner) {
        const bool is_confirmed = !l->call || is_known(c, n.bucket, l->has_key ? l->key.id : no_id);
        rc = is_confirmed ? 0 : take_id(owner, l, &n, verb, name);
        if (rc != CLIENT_PENDING) {
            client_op_free(l->call);
            l->call = NULL;
            stop_waiting(l);
        }
        return rc;
    }
    rc = keyring_load(c, n.bucket, &l->key, error);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        return keyring_fail(owner, rc, verb, name, error);
    }
    l->has_key = rc == 0;
    if (is_known(c, n.bucket, l->has_key ? l->key.id : no_id)) {
        return 0;
    }
    l->owner = owner;
    l->started_ms = c->now_ms;
    TAILQ_INSERT_TAIL(&c->lookups, l, link);
    return request_id(owner, l, n.bucket, partition_of(l, &n, name), verb);
}

/* ---- a check without a request ---------------------------------------------------------------------------------- */

struct plain_check {
    struct client_op op;
    struct key_lookup lookup;
    size_t size;
    char name[];
};

static void check_step(struct client_op *op) {
    struct plain_check *p = (struct plain_check *)op;
    const struct client_text name = {p->name, p->size};
    if (keyring_lookup(op, &p->lookup, "check", name) != 0) {
        return;
    }
    if (p->lookup.has_key) {
        (void)keyring_fail(op, ERR_ENCRYPTED, "check", name, "the bucket is encrypted");
    } else {
        client_op_finish(op);
    }
}

static void check_release(struct client_op *op) {
    key_lookup_release(&((struct plain_check *)op)->lookup);
}

struct client_op *client_check_plain(struct client *c, struct client_text name) {
    static const struct client_op_type type = {.step = check_step, .release = check_release};
    struct plain_check *p = client_op_new(c, NULL, &type, sizeof(*p) + name.size);
    if (p) {
        p->size = name.size;
        memcpy(p->name, name.bytes, name.size);
    }
    return p ? &p->op : NULL;
}
