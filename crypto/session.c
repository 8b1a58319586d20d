/* Cipher negotiation, the handshake and the record layer of a session; session.h describes the protocol. */
#include "crypto/session.h"

#include <sodium.h>
#include <stdalign.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/aligned.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define LENGTH_SIZE 2
#define OFFER_SIZE 1
#define CHOICE_SIZE 1
/* The longest message of XX (the second: e, s sealed, payload sealed) with the longest hello. */
#define HANDSHAKE_RECORD_MAX (CHOICE_SIZE + 32 + 32 + NOISE_TAG_SIZE + SESSION_HELLO_MAX + NOISE_TAG_SIZE)
#define STATES 3
#define IN_SMALL 1024 /* enough for pings and most Raft messages */
#define IN_LARGE (LENGTH_SIZE + SESSION_RECORD_MAX)

_Static_assert(SESSION_FIRST_SIZE == LENGTH_SIZE + 32 + OFFER_SIZE, "message 1 is a key and an offer");
_Static_assert(SESSION_HELLO_MAX <= NOISE_PAYLOAD_MAX, "a hello is a handshake payload");
_Static_assert(SESSION_RECORD_MAX <= NOISE_MESSAGE_MAX, "a record is a Noise message");
_Static_assert(NOISE_CHACHAPOLY == 0 && NOISE_AESGCM == 1, "these numbers go over the wire");
_Static_assert(NOISE_CIPHERS <= 8 * OFFER_SIZE, "an offer has a bit for each");

static const bool allowed[STATES][STATES] = {
    [SESSION_HANDSHAKE] = {[SESSION_OPEN] = true, [SESSION_DEAD] = true},
    [SESSION_OPEN] = {[SESSION_DEAD] = true},
};

struct input {
    const uint8_t *bytes;
    size_t size;
};

enum session_directions { SENDS_AND_RECEIVES, ONLY_SENDS, ONLY_RECEIVES };

struct session {
    enum session_state state;
    enum session_directions directions;
    bool started;
    bool opened;    /* has been OPEN: the peer is known */
    bool receiving; /* guards against calls from inside a callback */
    bool sending;
    bool initiator;
    struct noise *candidates[NOISE_CIPHERS]; /* one handshake per supported cipher, until one is chosen */
    struct noise *noise;                     /* the chosen handshake; NULL once open or dead */
    struct noise_key send_key;
    struct noise_key receive_key;
    enum noise_cipher cipher; /* the chosen cipher */
    uint8_t remote_key[32];
    uint8_t hash[NOISE_HASH_SIZE];
    uint8_t hello[SESSION_HELLO_MAX]; /* this side's hello */
    size_t hello_size;
    uint8_t remote_hello[SESSION_HELLO_MAX];
    size_t remote_hello_size;
    size_t in_used; /* bytes of the one partial record, its length prefix included */
    uint8_t *in;    /* the partial record or the last plaintext; between calls, NULL without a partial record */
    size_t in_capacity;
};

static void free_in(struct session *s) {
    if (s->in) {
        sodium_memzero(s->in, s->in_capacity);
        free(s->in);
    }
    s->in = NULL;
    s->in_capacity = 0;
}

static int make_in(struct session *s, size_t size) {
    CHECK(size <= IN_LARGE);
    if (size <= s->in_capacity) {
        return 0;
    }
    size_t capacity = IN_SMALL; /* keep it small: the whole buffer is wiped after each read */
    while (capacity < size) {
        capacity *= 2;
        if (capacity >= SESSION_RECORD_MAX) {
            capacity = IN_LARGE;
        }
    }
    uint8_t *in = malloc(capacity);
    if (!in) {
        return ERR_NOMEM;
    }
    if (s->in_used > 0) {
        memcpy(in, s->in, s->in_used);
    }
    free_in(s);
    s->in = in;
    s->in_capacity = capacity;
    return 0;
}

static void free_candidates(struct session *s) {
    for (unsigned i = 0; i < NOISE_CIPHERS; i++) {
        noise_free(s->candidates[i]);
        s->candidates[i] = NULL;
    }
}

static void enter(struct session *s, enum session_state next) {
    CHECK(allowed[s->state][next]);
    s->state = next;
    free_candidates(s);
    noise_free(s->noise);
    s->noise = NULL;
    if (next == SESSION_DEAD) {
        noise_key_release(&s->send_key);
        noise_key_release(&s->receive_key);
    }
}

/* Any error kills the session. With nested calls, the innermost one has done that already. */
static int fail_on(struct session *s, int rc) {
    if (rc != 0 && s->state != SESSION_DEAD) {
        enter(s, SESSION_DEAD);
    }
    return rc;
}

static int new_candidates(struct session *s, const struct session_params *params) {
    for (unsigned i = 0; i < NOISE_CIPHERS; i++) {
        if (i == NOISE_AESGCM && !params->aesgcm) {
            continue;
        }
        const struct noise_params noise = {
            .pattern = NOISE_XX,
            .cipher = (enum noise_cipher)i,
            .initiator = params->initiator,
            .prologue = params->prologue,
            .prologue_size = params->prologue_size,
            .static_secret = params->self->dh_secret,
            .static_public = params->self->dh_public,
            .ephemeral_secret = params->ephemeral_secret,
        };
        TRY(noise_new(&noise, &s->candidates[i]));
    }
    return 0;
}

int session_new(const struct session_params *params, struct session **ret_session) {
    CHECK(params->hello || params->hello_size == 0);
    if (params->hello_size > SESSION_HELLO_MAX) {
        return ERR_TOO_LARGE;
    }
    struct session *s = aligned_new(alignof(struct session), sizeof(*s)); /* aligned for its keys; see noise_new */
    if (!s) {
        return ERR_NOMEM;
    }
    memset(s, 0, sizeof(*s));
    int rc = new_candidates(s, params);
    if (rc != 0) {
        session_free(s);
        return rc;
    }
    s->state = SESSION_HANDSHAKE;
    s->initiator = params->initiator;
    if (params->hello_size > 0) {
        memcpy(s->hello, params->hello, params->hello_size);
    }
    s->hello_size = params->hello_size;
    *ret_session = s;
    return 0;
}

void session_free(struct session *s) {
    if (s) {
        CHECK(!s->receiving && !s->sending);
        free_candidates(s);
        noise_free(s->noise);
        free_in(s);
        sodium_memzero(s, sizeof(*s));
        aligned_free(s);
    }
}

enum session_state session_state(const struct session *s) {
    bool handshaking = s->noise || s->candidates[NOISE_CHACHAPOLY];
    CHECK((s->state == SESSION_HANDSHAKE) == handshaking);
    return s->state;
}

/* Returns the place of the record. */
static uint8_t *put_length(uint8_t *at, size_t size) {
    at[0] = (uint8_t)(size >> 8);
    at[1] = (uint8_t)size;
    return at + LENGTH_SIZE;
}

/* Allocates output for a record of this size, and writes its length prefix. */
static int reserve_record(struct session *s, size_t size, session_reserve *reserve, void *ctx, uint8_t **ret_record) {
    uint8_t *at = NULL;
    CHECK(size > 0 && size <= SESSION_RECORD_MAX);
    CHECK(!s->sending);
    s->sending = true;
    int rc = reserve(ctx, LENGTH_SIZE + size, &at);
    s->sending = false;
    if (rc != 0) {
        return rc;
    }
    CHECK(at);
    *ret_record = put_length(at, size);
    return 0;
}

static int emit(struct session *s, const uint8_t *record, size_t size, session_reserve *reserve, void *ctx) {
    uint8_t *at;
    TRY(reserve_record(s, size, reserve, ctx, &at));
    memcpy(at, record, size);
    return 0;
}

/*
 * Writes message 1. It is the same for all candidates, because they share the ephemeral key and nothing is encrypted
 * yet. Only the chosen candidate continues, so that key is used with one cipher only.
 */
static int write_offer(struct session *s, session_reserve *reserve, void *ctx) {
    uint8_t offer = 0;
    uint8_t message[HANDSHAKE_RECORD_MAX];
    size_t size = 0;
    for (unsigned i = 0; i < NOISE_CIPHERS; i++) {
        if (s->candidates[i]) {
            offer |= (uint8_t)(1U << i);
        }
    }
    for (unsigned i = 0; i < NOISE_CIPHERS; i++) {
        if (s->candidates[i]) {
            CHECK(noise_write(s->candidates[i], &offer, sizeof(offer), message, sizeof(message), &size) == 0);
        }
    }
    return emit(s, message, size, reserve, ctx);
}

/* Writes message 2, preceded by the chosen cipher, or message 3. Both carry this side's hello. */
static int write_handshake(struct session *s, session_reserve *reserve, void *ctx) {
    uint8_t message[HANDSHAKE_RECORD_MAX];
    size_t prefix = s->initiator ? 0 : CHOICE_SIZE, size;
    message[0] = (uint8_t)s->cipher;
    TRY(noise_write(s->noise, s->hello, s->hello_size, message + prefix, sizeof(message) - prefix, &size));
    return emit(s, message, prefix + size, reserve, ctx);
}

int session_start(struct session *s, session_reserve *reserve, void *ctx) {
    CHECK(!s->started && s->state == SESSION_HANDSHAKE);
    s->started = true;
    if (s->initiator) {
        return fail_on(s, write_offer(s, reserve, ctx));
    }
    return 0;
}

/* Continues with this cipher's candidate alone. Returns ERR_PROTOCOL if there is none. */
static int take_cipher(struct session *s, unsigned cipher) {
    CHECK(!s->noise);
    if (cipher >= NOISE_CIPHERS || !s->candidates[cipher]) {
        return ERR_PROTOCOL;
    }
    s->noise = s->candidates[cipher];
    s->cipher = (enum noise_cipher)cipher;
    s->candidates[cipher] = NULL;
    free_candidates(s);
    return 0;
}

/* The responder reads message 1 and chooses the highest-numbered common cipher. It ignores unknown bits. */
static int read_offer(struct session *s, struct input message) {
    uint8_t payload[NOISE_PAYLOAD_MAX];
    unsigned taken = NOISE_CIPHERS;
    for (unsigned i = 0; i < NOISE_CIPHERS; i++) {
        if (!s->candidates[i]) {
            continue;
        }
        size_t size;
        TRY(noise_read(s->candidates[i], message.bytes, message.size, payload, &size));
        if (size != OFFER_SIZE) {
            return ERR_PROTOCOL;
        }
        if ((payload[0] >> i & 1) != 0) {
            taken = i;
        }
    }
    return take_cipher(s, taken);
}

static int respond_to_offer(struct session *s, struct input message, const struct session_callbacks *cb) {
    TRY(read_offer(s, message));
    return write_handshake(s, cb->reserve, cb->ctx);
}

/* Reads message 2 or 3, which carries the peer's encrypted hello. */
static int read_handshake(struct session *s, struct input message) {
    uint8_t payload[NOISE_PAYLOAD_MAX];
    size_t size;
    TRY(noise_read(s->noise, message.bytes, message.size, payload, &size));
    if (size > SESSION_HELLO_MAX) {
        return ERR_PROTOCOL;
    }
    memcpy(s->remote_hello, payload, size);
    s->remote_hello_size = size;
    return 0;
}

static void finish_handshake(struct session *s) {
    CHECK(noise_done(s->noise));
    CHECK(noise_remote_static(s->noise));
    memcpy(s->remote_key, noise_remote_static(s->noise), sizeof(s->remote_key));
    noise_split(s->noise, &s->send_key, &s->receive_key, s->hash);
    s->opened = true;
    enter(s, SESSION_OPEN);
}

/* The initiator reads message 2 and writes message 3; the responder reads message 3. The session is then open. */
static int receive_last(struct session *s, struct input message, const struct session_callbacks *cb) {
    if (s->initiator) {
        CHECK(message.size >= CHOICE_SIZE);
        TRY(take_cipher(s, message.bytes[0]));
        message.bytes += CHOICE_SIZE;
        message.size -= CHOICE_SIZE;
    }
    TRY(read_handshake(s, message));
    if (s->initiator) {
        TRY(write_handshake(s, cb->reserve, cb->ctx));
    }
    finish_handshake(s);
    if (!cb->opened) {
        return 0;
    }
    return cb->opened(cb->ctx);
}

static int receive_handshake(struct session *s, struct input message, const struct session_callbacks *cb) {
    bool first = !s->initiator && !s->noise;
    if (first) {
        return respond_to_offer(s, message, cb);
    }
    return receive_last(s, message, cb);
}

/* The nonce counts the records, so both sides rekey at the same one. */
static void rekey_when_due(struct noise_key *key) {
    CHECK(key->nonce > 0);
    if (key->nonce % SESSION_REKEY_RECORDS == 0) {
        noise_rekey(key);
    }
}

static int receive_sealed(struct session *s, struct input record, const struct session_callbacks *cb) {
    uint8_t *plain = NULL;
    if (cb->place) {
        plain = cb->place(cb->ctx, record.size - NOISE_TAG_SIZE);
    }
    CHECK(s->in_used == 0);
    if (!plain) {
        TRY(make_in(s, LENGTH_SIZE + record.size));
        plain = s->in + LENGTH_SIZE; /* a record that arrived in pieces is decrypted in place */
    }
    TRY(noise_open(&s->receive_key, record.bytes, record.size, plain));
    rekey_when_due(&s->receive_key);
    return cb->plain(cb->ctx, plain, record.size - NOISE_TAG_SIZE);
}

/*
 * An oversized record is rejected by its length alone. A sender never encrypts empty plaintext, so that is invalid too.
 */
static bool size_acceptable(const struct session *s, size_t size) {
    if (s->state == SESSION_HANDSHAKE) {
        return size > 0 && size <= HANDSHAKE_RECORD_MAX;
    }
    return size > NOISE_TAG_SIZE;
}

static size_t record_size(const uint8_t *prefix) {
    return (size_t)prefix[0] << 8 | prefix[1]; // NOLINT(clang-analyzer-core.UndefinedBinaryOperatorResult): see take()
}

static int take(struct session *s, struct input *input, size_t until) {
    TRY(make_in(s, until));
    size_t wanted = until - MIN(s->in_used, until);
    size_t taken = MIN(wanted, input->size);
    if (taken > 0) {
        memcpy(s->in + s->in_used, input->bytes, taken);
        s->in_used += taken;
        input->bytes += taken;
        input->size -= taken;
    }
    return 0;
}

/*
 * Finds the next complete record: in the input if all of it is there, and otherwise assembled in s->in.
 * ret_record->bytes is NULL if more input is needed.
 */
static int next_record(struct session *s, struct input *input, struct input *ret_record) {
    *ret_record = (struct input){NULL, 0};
    if (s->in_used == 0 && input->size >= LENGTH_SIZE) {
        size_t size = record_size(input->bytes);
        if (!size_acceptable(s, size)) {
            return ERR_PROTOCOL;
        }
        if (input->size - LENGTH_SIZE >= size) {
            *ret_record = (struct input){input->bytes + LENGTH_SIZE, size};
            input->bytes += LENGTH_SIZE + size;
            input->size -= LENGTH_SIZE + size;
            return 0;
        }
    }
    TRY(take(s, input, LENGTH_SIZE));
    if (s->in_used < LENGTH_SIZE) {
        return 0;
    }
    size_t size = record_size(s->in);
    if (!size_acceptable(s, size)) {
        return ERR_PROTOCOL;
    }
    TRY(take(s, input, LENGTH_SIZE + size));
    if (s->in_used == LENGTH_SIZE + size) {
        *ret_record = (struct input){s->in + LENGTH_SIZE, size};
        s->in_used = 0;
    }
    return 0;
}

static int receive_records(struct session *s, struct input input, const struct session_callbacks *cb) {
    while (input.size > 0) {
        struct input record;
        TRY(next_record(s, &input, &record));
        if (!record.bytes) {
            CHECK(input.size == 0);
            break;
        }
        if (s->state == SESSION_HANDSHAKE) {
            TRY(receive_handshake(s, record, cb));
        } else {
            TRY(receive_sealed(s, record, cb));
        }
        if (s->state == SESSION_DEAD) {
            return ERR_CLOSED; /* a send from a callback has failed */
        }
    }
    return 0;
}

int session_receive(struct session *s, const uint8_t *bytes, size_t size, const struct session_callbacks *cb) {
    CHECK(s->started && s->directions != ONLY_SENDS);
    CHECK(!s->receiving);
    CHECK(bytes || size == 0);
    if (s->state == SESSION_DEAD) {
        return ERR_CLOSED;
    }
    s->receiving = true;
    int rc = fail_on(s, receive_records(s, (struct input){bytes, size}, cb));
    if (s->in_used == 0) {
        free_in(s); /* a node has several sessions per peer, and most are idle */
    }
    s->receiving = false;
    return rc;
}

int session_send(struct session *s, const uint8_t *plain, size_t size, session_reserve *reserve, void *ctx) {
    CHECK(plain || size == 0);
    CHECK(!s->sending && s->directions != ONLY_RECEIVES);
    if (s->state == SESSION_DEAD) {
        return ERR_CLOSED;
    }
    if (s->state != SESSION_OPEN) {
        return ERR_PRECONDITION;
    }
    while (size > 0) {
        size_t piece = MIN(size, SESSION_PLAIN_MAX);
        uint8_t *record;
        int rc = reserve_record(s, piece + NOISE_TAG_SIZE, reserve, ctx, &record);
        if (rc != 0) {
            return fail_on(s, rc);
        }
        noise_seal(&s->send_key, plain, piece, record);
        rekey_when_due(&s->send_key);
        plain += piece;
        size -= piece;
    }
    return 0;
}

struct session_records {
    struct noise_key key;
    size_t plain_size, count;
    bool encrypted;
};

int session_records_new(struct session *s, size_t size, struct session_records **ret_records) {
    CHECK(s->state == SESSION_OPEN && s->directions != ONLY_RECEIVES && !s->sending && size > 0);
    struct session_records *r = aligned_new(alignof(struct session_records), sizeof(*r));
    if (!r) {
        return ERR_NOMEM;
    }
    r->key = s->send_key;
    r->plain_size = size;
    r->count = (size - 1) / SESSION_PLAIN_MAX + 1;
    r->encrypted = false;

    /* The session skips their nonces. */
    for (size_t i = 0; i < r->count; i++) {
        s->send_key.nonce++;
        rekey_when_due(&s->send_key);
    }
    *ret_records = r;
    return 0;
}

size_t session_records_size(const struct session_records *r) {
    return r->plain_size + r->count * (LENGTH_SIZE + NOISE_TAG_SIZE);
}

void session_records_encrypt(struct session_records *r, const uint8_t *plain, uint8_t *out) {
    CHECK(!r->encrypted); /* The following nonces belong to the session. */
    r->encrypted = true;
    for (size_t at = 0; at < r->plain_size; at += SESSION_PLAIN_MAX) {
        const size_t piece = MIN(r->plain_size - at, SESSION_PLAIN_MAX);
        out = put_length(out, piece + NOISE_TAG_SIZE);
        noise_seal(&r->key, plain + at, piece, out);
        rekey_when_due(&r->key);
        out += piece + NOISE_TAG_SIZE;
    }
}

void session_records_free(struct session_records *r) {
    noise_key_release(&r->key);
    aligned_free(r);
}

int session_detach_receiver(struct session *s, struct session **ret_receiver) {
    CHECK(s->state == SESSION_OPEN && s->directions == SENDS_AND_RECEIVES && !s->receiving);
    struct session *receiver = aligned_new(alignof(struct session), sizeof(*receiver));
    if (!receiver) {
        return ERR_NOMEM;
    }
    *receiver = *s;
    receiver->directions = ONLY_RECEIVES;
    noise_key_release(&receiver->send_key);

    s->directions = ONLY_SENDS;
    noise_key_release(&s->receive_key);
    s->in = NULL;
    s->in_used = s->in_capacity = 0;
    *ret_receiver = receiver;
    return 0;
}

const uint8_t *session_remote_key(const struct session *s) {
    CHECK(s->opened);
    return s->remote_key;
}

const uint8_t *session_remote_hello(const struct session *s, size_t *ret_size) {
    CHECK(s->opened);
    *ret_size = s->remote_hello_size;
    return s->remote_hello;
}

const uint8_t *session_hash(const struct session *s) {
    CHECK(s->opened);
    return s->hash;
}

enum noise_cipher session_cipher(const struct session *s) {
    CHECK(s->opened);
    return s->cipher;
}
