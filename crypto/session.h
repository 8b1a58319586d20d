/*
 * An encrypted byte stream between two nodes. It does no I/O: bytes from the network go in, and plaintext and bytes for
 * the network come out.
 *
 * Each record on the wire is a 2-byte big-endian length and that many bytes. The three handshake messages of Noise XX
 * come first, then transport messages. Each direction rekeys every SESSION_REKEY_RECORDS, so one key encrypts at most 4
 * GiB, far below the limit of either cipher.
 *
 *   HANDSHAKE ──last message──▶ OPEN ──any error──▶ DEAD (final)
 *
 * The handshake negotiates the cipher without an extra message. Nothing is encrypted before message 2, so message 1 is
 * the same for every cipher:
 *
 *   1 ->  e, with a cleartext payload of one byte: bit c for every cipher c that the initiator supports
 *   2 <-  one byte with the responder's choice, then the standard Noise message
 *   3 ->  the standard Noise message
 *
 * The ends use AESGCM if both support it, and otherwise ChaChaPoly. An attacker cannot force a downgrade: the handshake
 * hash begins with the name of the chosen cipher, and covers the payload of message 1. Changing the offer or the choice
 * makes the two hashes differ, so message 2 fails authentication.
 */
#ifndef SHOAL_SESSION_H
#define SHOAL_SESSION_H

#include "crypto/identity.h"
#include "crypto/noise.h"

#define SESSION_RECORD_MAX 65535 /* bytes after the length prefix */
#define SESSION_PLAIN_MAX (SESSION_RECORD_MAX - NOISE_TAG_SIZE)
#define SESSION_REKEY_RECORDS 65536
#define SESSION_HELLO_MAX 512
#define SESSION_FIRST_SIZE 35 /* message 1 with its length prefix; the same for all initiators */

enum session_state { SESSION_HANDSHAKE, SESSION_OPEN, SESSION_DEAD };

struct session; /* opaque */

struct session_params {
    bool initiator;
    bool aesgcm; /* AESGCM may be used; requires noise_aesgcm_available() */
    const struct identity *self;
    const uint8_t *prologue; /* protocol version and swarm id */
    size_t prologue_size;
    uint8_t ephemeral_secret[32]; /* fresh random bytes; copied */
    const void *hello;            /* sent encrypted: by the responder in message 2, by the initiator in message 3 */
    size_t hello_size;            /* <= SESSION_HELLO_MAX */
};

/*
 * The callbacks of a session's owner. Each returns 0 or an error, which kills the session. `plain` and `opened` may
 * call session_send. No callback may call session_receive or session_free, and `reserve` may call no session function
 * at all.
 *
 * `reserve` provides `size` bytes of output buffer for one record, so that records are encrypted directly into the send
 * buffer. The session fills all of it before it requests more, and before the current call returns.
 */
typedef int session_reserve(void *ctx, size_t size, uint8_t **ret_buffer);
/* Delivers decrypted bytes, which are valid only during the call. */
typedef int session_plain(void *ctx, const uint8_t *bytes, size_t size);

/* Copies the parameters. Errors: ERR_NOMEM, ERR_TOO_LARGE (the hello), ERR_INVALID (AESGCM is unavailable). */
int session_new(const struct session_params *params, struct session **ret_session);
void session_free(struct session *s); /* wipes the secrets; accepts NULL */
enum session_state session_state(const struct session *s);
/* Call once after session_new, on both sides. The initiator writes message 1. Returns any error from `reserve`. */
int session_start(struct session *s, session_reserve *reserve, void *ctx);
/*
 * session_receive consumes bytes from the network. Handshake responses go to `reserve`, and decrypted bytes go to
 * `plain` in order. It buffers at most one partial record, and rejects a record by its length before any of its
 * contents arrive. ERR_AUTH, ERR_PROTOCOL and a callback's error kill the session; later calls return ERR_CLOSED. If
 * the session opens during the call, the rest of the input is delivered after `opened` (may be NULL) has returned 0.
 */
struct session_callbacks {
    session_reserve *reserve;
    session_plain *plain;
    int (*opened)(void *ctx);
    void *ctx;
    /*
     * May be NULL, or return NULL. Otherwise the next `size` bytes are decrypted to the returned address and then
     * passed to `plain`. Those bytes must not be used unless `plain` is called.
     */
    uint8_t *(*place)(void *ctx, size_t size);
};
int session_receive(struct session *s, const uint8_t *bytes, size_t size, const struct session_callbacks *cb);
/*
 * Encrypts any amount of plaintext into records, calling `reserve` for each. Errors: ERR_PRECONDITION before OPEN,
 * ERR_CLOSED once dead, or an error from `reserve`, which kills the session.
 */
int session_send(struct session *s, const uint8_t *plain, size_t size, session_reserve *reserve, void *ctx);

/* The next two kinds of object share nothing with their OPEN session, so another thread may use them.
 *
 * session_records_new takes the place of a session_send of `size` > 0 bytes, which are encrypted later. The owner must
 * send the records in that place of the stream. ERR_NOMEM leaves the session unchanged. */
struct session_records;
int session_records_new(struct session *s, size_t size, struct session_records **ret_records);
size_t session_records_size(const struct session_records *r);                                /* of the output */
void session_records_encrypt(struct session_records *r, const uint8_t *plain, uint8_t *out); /* at most once */
void session_records_free(struct session_records *r);
/* Moves the receiving direction to a new session, which cannot send. `s` cannot receive any more. ERR_NOMEM. */
int session_detach_receiver(struct session *s, struct session **ret_receiver);

/* Valid once the session has been OPEN: the peer's X25519 static key, its hello, the handshake hash and the cipher. */
const uint8_t *session_remote_key(const struct session *s);
const uint8_t *session_remote_hello(const struct session *s, size_t *ret_size);
const uint8_t *session_hash(const struct session *s);
enum noise_cipher session_cipher(const struct session *s);

#endif
