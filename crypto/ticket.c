/* Encodes and decodes tickets, and proves possession of their secrets; see ticket.h. */
#include "crypto/ticket.h"

#include <sodium.h>
#include <stdbool.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define NAME "shoal"
#define NAME_SIZE (sizeof(NAME) - 1)
#define NODE_DIGIT '2'
#define CLIENT_DIGIT '3'
#define HEAD_SIZE (NAME_SIZE + 1)
#define BASE64 sodium_base64_VARIANT_URLSAFE_NO_PADDING
#define CHECKSUM_SIZE 4
#define FIXED_SIZE (SWARM_ID_SIZE + TICKET_ID_SIZE + TICKET_SECRET_SIZE + 8 + 1)
#define HOST_ID_SIZE 32
#define BODY_MAX (FIXED_SIZE + TICKET_HOSTS_MAX * (HOST_ID_SIZE + TICKET_ADDR_SIZE) + CHECKSUM_SIZE)

_Static_assert(HEAD_SIZE + sodium_base64_ENCODED_LEN(BODY_MAX, BASE64) <= TICKET_TEXT_MAX, "every ticket fits");
_Static_assert(TICKET_ADDR_SIZE <= 256, "an address length is one byte");

/* A body being written: it is large enough for any valid ticket. */
struct text_writer {
    uint8_t *bytes;
    size_t size;
};

/* A body being read. Reading past its end sets `failed`, which stays set. */
struct reader {
    const uint8_t *bytes;
    size_t left;
    bool failed;
};

static void put(struct text_writer *w, const void *bytes, size_t size) {
    CHECK(size <= BODY_MAX - w->size);
    memcpy(w->bytes + w->size, bytes, size);
    w->size += size;
}

static void put_u8(struct text_writer *w, size_t value) {
    CHECK(value <= UINT8_MAX);
    put(w, &(uint8_t){(uint8_t)value}, 1);
}

static void get(struct reader *r, void *out, size_t size) {
    if (r->failed || size > r->left) {
        r->failed = true;
        memset(out, 0, size);
        return;
    }
    memcpy(out, r->bytes, size);
    r->bytes += size;
    r->left -= size;
}

static size_t get_u8(struct reader *r) {
    uint8_t value;
    get(r, &value, 1);
    return value;
}

/* `addr` holds TICKET_ADDR_SIZE bytes. */
static bool addr_valid(const char *addr) {
    size_t length = 0;
    while (length < TICKET_ADDR_SIZE && addr[length] > ' ' && addr[length] <= '~') {
        length++;
    }
    return length > 0 && length < TICKET_ADDR_SIZE && addr[length] == '\0';
}

static bool hosts_valid(const struct ticket *t) {
    if (t->host_count == 0 || t->host_count > TICKET_HOSTS_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < t->host_count; i++) {
        if (!addr_valid(t->hosts[i].addr)) {
            return false;
        }
    }
    return true;
}

static void checksum(const uint8_t *bytes, size_t size, uint8_t out[CHECKSUM_SIZE]) {
    struct digest digest;
    digest_of(bytes, size, &digest);
    memcpy(out, digest.bytes, CHECKSUM_SIZE);
}

static size_t body_encode(const struct ticket *t, uint8_t body[BODY_MAX]) {
    struct text_writer w = {.bytes = body};
    put(&w, t->swarm, sizeof(t->swarm));
    put(&w, t->id, sizeof(t->id));
    put(&w, t->secret, sizeof(t->secret));
    for (unsigned shift = 64; shift > 0; shift -= 8) {
        put_u8(&w, (t->expires_ms >> (shift - 8)) & 0xff);
    }
    put_u8(&w, t->host_count);
    for (uint32_t i = 0; i < t->host_count; i++) {
        const struct ticket_host *host = &t->hosts[i];
        size_t length = strlen(host->addr);
        put(&w, host->id, sizeof(host->id));
        put_u8(&w, length);
        put(&w, host->addr, length);
    }
    uint8_t sum[CHECKSUM_SIZE];
    checksum(body, w.size, sum);
    put(&w, sum, sizeof(sum));
    return w.size;
}

int ticket_encode(const struct ticket *t, char *out, size_t capacity) {
    if (!hosts_valid(t)) {
        return ERR_INVALID;
    }
    uint8_t body[BODY_MAX];
    size_t size = body_encode(t, body);
    int rc = ERR_TOO_LARGE;
    if (HEAD_SIZE + sodium_base64_encoded_len(size, BASE64) > capacity) {
        goto done;
    }
    memcpy(out, NAME, NAME_SIZE);
    out[NAME_SIZE] = t->for_client ? CLIENT_DIGIT : NODE_DIGIT;
    CHECK(sodium_bin2base64(out + HEAD_SIZE, capacity - HEAD_SIZE, body, size, BASE64));
    rc = 0;
done:
    sodium_memzero(body, sizeof(body));
    return rc;
}

/* Decodes a body whose checksum was verified and removed. */
static int body_decode(const uint8_t *body, size_t size, struct ticket *t) {
    struct reader r = {.bytes = body, .left = size};
    memset(t, 0, sizeof(*t));
    get(&r, t->swarm, sizeof(t->swarm));
    get(&r, t->id, sizeof(t->id));
    get(&r, t->secret, sizeof(t->secret));
    for (unsigned i = 0; i < 8; i++) {
        t->expires_ms = t->expires_ms << 8 | get_u8(&r);
    }

    size_t count = get_u8(&r);
    if (count > TICKET_HOSTS_MAX) {
        return ERR_INVALID;
    }
    t->host_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        struct ticket_host *host = &t->hosts[i];
        get(&r, host->id, sizeof(host->id));
        size_t length = get_u8(&r);
        if (length >= TICKET_ADDR_SIZE) {
            return ERR_INVALID;
        }
        get(&r, host->addr, length);
        if (strlen(host->addr) != length) {
            return ERR_INVALID;
        }
    }
    if (r.failed || r.left != 0 || !hosts_valid(t)) {
        return ERR_INVALID;
    }
    return 0;
}

static bool is_space(char c) {
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Checks the prefix. ERR_VERSION: a ticket of another version. ERR_INVALID: not a ticket. */
static int head_decode(const char *text, size_t size) {
    if (size < HEAD_SIZE || memcmp(text, NAME, NAME_SIZE) != 0) {
        return ERR_INVALID;
    }
    char version = text[NAME_SIZE];
    if (version == NODE_DIGIT || version == CLIENT_DIGIT) {
        return 0;
    }
    if (version >= '0' && version <= '9') {
        return ERR_VERSION;
    }
    return ERR_INVALID;
}

int ticket_decode(const char *text, size_t size, struct ticket *out) {
    CHECK(text || size == 0);
    while (size > 0 && is_space(text[0])) {
        text++;
        size--;
    }
    while (size > 0 && is_space(text[size - 1])) {
        size--;
    }
    int rc = head_decode(text, size);
    if (rc != 0) {
        return rc;
    }

    uint8_t body[BODY_MAX];
    uint8_t sum[CHECKSUM_SIZE];
    struct ticket t;
    size_t body_size = 0;
    rc = ERR_INVALID;
    const int failed =
        sodium_base642bin(body, sizeof(body), text + HEAD_SIZE, size - HEAD_SIZE, NULL, &body_size, NULL, BASE64);
    if (failed || body_size < CHECKSUM_SIZE) {
        goto done;
    }
    checksum(body, body_size - CHECKSUM_SIZE, sum);
    if (memcmp(sum, body + body_size - CHECKSUM_SIZE, CHECKSUM_SIZE) != 0) {
        goto done;
    }
    rc = body_decode(body, body_size - CHECKSUM_SIZE, &t);
    if (rc == 0) {
        t.for_client = text[NAME_SIZE] == CLIENT_DIGIT;
        *out = t;
    }
    sodium_memzero(&t, sizeof(t));
done:
    sodium_memzero(body, sizeof(body));
    return rc;
}

/* As ticket_measure, in bytes of the body. For a body that ends early, the result is a lower bound. */
static size_t body_measure(const uint8_t *body, size_t size) {
    size_t at = FIXED_SIZE, count = size >= FIXED_SIZE ? body[FIXED_SIZE - 1] : 1;
    if (count == 0 || count > TICKET_HOSTS_MAX) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        at += HOST_ID_SIZE + 1;
        size_t length = at <= size ? body[at - 1] : 1;
        if (length == 0 || length >= TICKET_ADDR_SIZE) {
            return 0;
        }
        for (size_t end = at + length; at < end; at++) {
            if (at < size && (body[at] <= ' ' || body[at] > '~')) {
                return 0;
            }
        }
    }
    return at + CHECKSUM_SIZE;
}

size_t ticket_measure(const char *text, size_t size) {
    CHECK(text || size == 0);
    if (head_decode(text, size) != 0) {
        return 0;
    }
    uint8_t body[TICKET_TEXT_MAX / 4 * 3];
    size_t digits = MIN(size, TICKET_TEXT_MAX) - HEAD_SIZE, body_size = 0;
    digits -= digits % 4; /* only whole groups of base64 always decode */
    int rc = sodium_base642bin(body, sizeof(body), text + HEAD_SIZE, digits, NULL, &body_size, NULL, BASE64);
    size_t needed = 0;
    if (rc == 0) {
        needed = body_measure(body, body_size);
    }
    sodium_memzero(body, sizeof(body));
    if (needed == 0) {
        return 0;
    }
    return HEAD_SIZE + sodium_base64_encoded_len(needed, BASE64) - 1;
}

void ticket_release(struct ticket *t) {
    CHECK(t);
    sodium_memzero(t, sizeof(*t));
}

/* The labels keep a signature for one purpose from serving another. */
#define JOIN_LABEL "shoal ticket proof"
#define LOGIN_LABEL "shoal client login"
#define LABEL_SIZE (sizeof(JOIN_LABEL) - 1)

_Static_assert(sizeof(LOGIN_LABEL) == sizeof(JOIN_LABEL), "the labels have one size");
_Static_assert(TICKET_SECRET_SIZE == crypto_sign_SEEDBYTES, "a secret is a seed");
_Static_assert(TICKET_KEY_SIZE == crypto_sign_PUBLICKEYBYTES && TICKET_PROOF_SIZE == crypto_sign_BYTES, "of Ed25519");

struct proved {
    uint8_t bytes[LABEL_SIZE + 32];
};

static struct proved proved_by(const char *label, const uint8_t subject[32]) {
    struct proved p;
    memcpy(p.bytes, label, LABEL_SIZE);
    memcpy(p.bytes + LABEL_SIZE, subject, 32);
    return p;
}

static void sign(const uint8_t secret[TICKET_SECRET_SIZE], struct proved p, uint8_t ret_proof[TICKET_PROOF_SIZE]) {
    uint8_t key[TICKET_KEY_SIZE], signing[crypto_sign_SECRETKEYBYTES];
    CHECK(crypto_sign_seed_keypair(key, signing, secret) == 0);
    CHECK(crypto_sign_detached(ret_proof, NULL, p.bytes, sizeof(p.bytes), signing) == 0);
    sodium_memzero(signing, sizeof(signing));
}

static bool is_signed(const uint8_t key[TICKET_KEY_SIZE], struct proved p, const uint8_t proof[TICKET_PROOF_SIZE]) {
    return crypto_sign_verify_detached(proof, p.bytes, sizeof(p.bytes), key) == 0;
}

void ticket_key(const uint8_t secret[TICKET_SECRET_SIZE], uint8_t ret_key[TICKET_KEY_SIZE]) {
    uint8_t signing[crypto_sign_SECRETKEYBYTES];
    CHECK(crypto_sign_seed_keypair(ret_key, signing, secret) == 0);
    sodium_memzero(signing, sizeof(signing));
}

void ticket_prove(const uint8_t secret[TICKET_SECRET_SIZE], const uint8_t handshake_hash[32],
                  uint8_t ret_proof[TICKET_PROOF_SIZE]) {
    sign(secret, proved_by(JOIN_LABEL, handshake_hash), ret_proof);
}

bool ticket_proves(const uint8_t key[TICKET_KEY_SIZE], const uint8_t handshake_hash[32],
                   const uint8_t proof[TICKET_PROOF_SIZE]) {
    return is_signed(key, proved_by(JOIN_LABEL, handshake_hash), proof);
}

void ticket_prove_login(const uint8_t secret[TICKET_SECRET_SIZE], const uint8_t client_key[32],
                        uint8_t ret_proof[TICKET_PROOF_SIZE]) {
    sign(secret, proved_by(LOGIN_LABEL, client_key), ret_proof);
}

bool ticket_proves_login(const uint8_t key[TICKET_KEY_SIZE], const uint8_t client_key[32],
                         const uint8_t proof[TICKET_PROOF_SIZE]) {
    return is_signed(key, proved_by(LOGIN_LABEL, client_key), proof);
}
