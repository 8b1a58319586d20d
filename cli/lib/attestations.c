/* The attestations of shoal_gateway.h. */
#include <string.h>

#include "cli/lib/internal.h"
#include "cli/lib/shoal_gateway.h"
#include "crypto/attestation.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/link/remote.h"
#include "node/system/system.h"

#define CLOCK_SLACK_MS 600000

struct lib_attestation_op {
    struct shoal_op base;
    struct shoal_attestation result;
    struct digest purpose;
    uint64_t lifetime_ms; /* 0 for a verification */
    char text[ATTESTATION_TEXT_SIZE], key[HEX_SIZE(ACCESS_KEY_SIZE)];
};

static const struct lib_family attestation_family = {.size = sizeof(struct lib_attestation_op)};

/* `refusal` is NULL, or the reason why the arguments are invalid. */
static struct shoal_op *request(struct shoal *s, struct client_message *message, const char *purpose,
                                const char *refusal) {
    const char *verb = message->kind == CLIENT_ATTEST ? "attest" : "verify";
    struct shoal_op *op = lib_begin(s, &attestation_family);
    if (!op) {
        return NULL;
    }
    if (refusal) {
        return lib_refuse(op, ERR_INVALID, "%s: %s", verb, refusal);
    }
    if (!purpose) {
        return lib_refuse(op, ERR_INVALID, "%s: give a purpose", verb);
    }

    struct lib_attestation_op *o = (struct lib_attestation_op *)op;
    digest_of(purpose, strlen(purpose), &o->purpose);
    o->lifetime_ms = message->u.attestation.lifetime_ms;
    message->u.attestation.purpose = o->purpose;
    return lib_started(
        op, client_call(s->core, NULL, &(const struct client_call_params){.request = message, .verb = verb}));
}

struct shoal_op *shoal_attest(struct shoal *s, const char *purpose, uint64_t lifetime_ms) {
    struct client_message message = {.kind = CLIENT_ATTEST, .u.attestation.lifetime_ms = lifetime_ms};
    const bool valid = lifetime_ms > 0 && lifetime_ms <= ACCESS_LIFETIME_MAX_MS;
    return request(s, &message, purpose, valid ? NULL : "the lifetime must be above zero, and at most 10 years");
}

struct shoal_op *shoal_verify(struct shoal *s, const char *purpose, const char *text) {
    struct client_message message = {.kind = CLIENT_VERIFY, .u.attestation.text = client_text_of(lib_or_empty(text))};
    struct attestation attestation;
    const bool valid =
        attestation_decode(message.u.attestation.text.bytes, message.u.attestation.text.size, &attestation) == 0;
    return request(s, &message, purpose, valid ? NULL : "the text is not a whole attestation");
}

static int read_attestation(struct lib_attestation_op *o) {
    static const uint8_t local[ACCESS_KEY_SIZE];
    const struct client_message *message;
    struct attestation attestation;

    const int rc = client_call_next(o->base.core, &message, NULL);
    if (rc < 0 || rc == CLIENT_PENDING) {
        return rc;
    }
    const bool is_text = rc == 0 && message->kind == CLIENT_TEXT;
    if (!is_text || attestation_decode(message->u.text.bytes, message->u.text.size, &attestation) != 0) {
        return lib_fail(&o->base, ERR_PROTOCOL, "the node's attestation is malformed");
    }

    /* The client's signature outlasts the node's membership, so the node must not choose a later expiry for it. */
    if (o->lifetime_ms > 0 && attestation.expires_ms <= sys_wall_ms() + o->lifetime_ms + CLOCK_SLACK_MS) {
        client_sign_token(o->base.core->client, &o->purpose, &attestation);
    }
    const bool is_local = memcmp(attestation.client, local, sizeof(local)) == 0;
    attestation_encode(&attestation, o->text);
    hex_encode(attestation.client, sizeof(attestation.client), o->key);
    o->result = (struct shoal_attestation){.text = o->text,
                                           .client_key = is_local ? NULL : o->key,
                                           .issued_ms = attestation.issued_ms,
                                           .expires_ms = attestation.expires_ms,
                                           .signer = attestation.node};
    return 0;
}

static int take_attestation(struct shoal_op *op, void *ret_attestation) {
    struct lib_attestation_op *o = (struct lib_attestation_op *)op;
    if (!o->result.text) {
        TRY(read_attestation(o));
    }
    *(const struct shoal_attestation **)ret_attestation = &o->result;
    return 0;
}

int shoal_attestation_result(struct shoal_op *op, const struct shoal_attestation **ret_attestation) {
    return lib_wait(op, &attestation_family, take_attestation, (void *)ret_attestation);
}
