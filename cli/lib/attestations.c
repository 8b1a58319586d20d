/* The attestations of shoal_gateway.h. */
#include <string.h>

#include "cli/lib/internal.h"
#include "cli/lib/shoal_gateway.h"
#include "crypto/attestation.h"
#include "crypto/errors.h"
#include "cli/lib/core/call.h"

struct lib_attestation_op {
    struct shoal_op base;
    struct shoal_attestation result;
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
    digest_of(purpose, strlen(purpose), &message->u.attestation.purpose);
    return lib_started(
        op, client_call(s->core, NULL, &(const struct client_call_params){.request = message, .verb = verb}));
}

struct shoal_op *shoal_attest(struct shoal *s, const char *purpose, uint64_t lifetime_ms) {
    struct client_message m = {.kind = CLIENT_ATTEST, .u.attestation.lifetime_ms = lifetime_ms};
    const bool valid = lifetime_ms > 0 && lifetime_ms <= ACCESS_LIFETIME_MAX_MS;
    return request(s, &m, purpose, valid ? NULL : "the lifetime must be above zero, and at most 10 years");
}

struct shoal_op *shoal_verify(struct shoal *s, const char *purpose, const char *text) {
    struct client_message m = {.kind = CLIENT_VERIFY, .u.attestation.text = client_text_of(lib_or_empty(text))};
    struct attestation a;
    const bool valid = attestation_decode(m.u.attestation.text.bytes, m.u.attestation.text.size, &a) == 0;
    return request(s, &m, purpose, valid ? NULL : "the text is not a whole attestation");
}

static int take_attestation(struct shoal_op *op, void *ret_attestation) {
    static const uint8_t local[ACCESS_KEY_SIZE];
    struct lib_attestation_op *o = (struct lib_attestation_op *)op;
    const struct client_message *m;
    struct attestation a;
    if (!o->result.text) {
        int rc = client_call_next(op->core, &m, NULL);
        if (rc < 0 || rc == CLIENT_PENDING) {
            return rc;
        }
        if (rc != 0 || m->kind != CLIENT_TEXT || attestation_decode(m->u.text.bytes, m->u.text.size, &a) != 0) {
            return lib_fail(op, ERR_PROTOCOL, "the node's attestation is malformed");
        }
        attestation_encode(&a, o->text);
        hex_encode(a.client, sizeof(a.client), o->key);
        o->result = (struct shoal_attestation){.text = o->text,
                                               .client_key = memcmp(a.client, local, sizeof(local)) ? o->key : NULL,
                                               .issued_ms = a.issued_ms,
                                               .expires_ms = a.expires_ms,
                                               .signer = a.node};
    }
    *(const struct shoal_attestation **)ret_attestation = &o->result;
    return 0;
}

int shoal_attestation_result(struct shoal_op *op, const struct shoal_attestation **ret_attestation) {
    return lib_wait(op, &attestation_family, take_attestation, (void *)ret_attestation);
}
