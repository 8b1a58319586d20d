/* The text form of credentials. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/credentials_internal.h"
#include "cli/lib/internal.h"
#include "node/text/text.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define FORMAT_NAME "shoal-credentials-"
#define FORMAT FORMAT_NAME "1"
#define SPACES " \t\r\n\"'"
#define ADDRESS_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]%"
#define HEX_DIGITS ((size_t)64) /* of a key or an id */

_Static_assert(CREDENTIALS_TEXT_SIZE > 512 + CLIENT_ENDPOINTS_MAX * (8 + HEX_DIGITS + CLIENT_ENDPOINT_SIZE),
               "the longest credentials fit");

struct word {
    const char *bytes;
    size_t size;
};

static bool next_word(const char **text, struct word *out) {
    out->bytes = *text + strspn(*text, SPACES);
    out->size = strcspn(out->bytes, SPACES);
    *text = out->bytes + out->size;
    return out->size > 0;
}

/* Removes `start` from the word if it begins with it. */
static bool strip(struct word *w, const char *start) {
    size_t size = strlen(start);
    bool begins = w->size >= size && memcmp(w->bytes, start, size) == 0;
    *w = begins ? (struct word){w->bytes + size, w->size - size} : *w;
    return begins;
}

static bool parse_key(struct word w, uint8_t out[32]) {
    char hex[HEX_DIGITS + 1];
    bool valid =
        (size_t)snprintf(hex, sizeof(hex), "%.*s", (int)w.size, w.bytes) == HEX_DIGITS && hex_decode(hex, 32, out) == 0;
    explicit_bzero(hex, sizeof(hex));
    return valid;
}

static bool parse_node(struct word w, struct lib_target *t) {
    if (t->endpoint_count == CLIENT_ENDPOINTS_MAX || w.size <= HEX_DIGITS + 1 || w.bytes[HEX_DIGITS] != '@' ||
        w.size - HEX_DIGITS > CLIENT_ENDPOINT_SIZE) {
        return false;
    }
    struct client_endpoint *e = &t->endpoints[t->endpoint_count++];
    *e = (struct client_endpoint){.remote = true};
    memcpy(e->address, w.bytes + HEX_DIGITS + 1, w.size - HEX_DIGITS - 1);
    return parse_key((struct word){w.bytes, HEX_DIGITS}, e->id);
}

bool credentials_set_peer(struct lib_target *t, const char *address, size_t size) {
    const bool removes = size == strlen(MEMBER_ADDR_NONE) && memcmp(address, MEMBER_ADDR_NONE, size) == 0;
    struct client_endpoint peer = {.remote = true, .by_hand = true};
    uint32_t kept = 0;
    (void)snprintf(peer.address, sizeof(peer.address), "%.*s", (int)size, address);
    const char *colon = strrchr(peer.address, ':');
    if (!removes && (strspn(peer.address, ADDRESS_CHARACTERS) != size || !colon || colon == peer.address ||
                     colon[1] == '\0' || colon[1 + strspn(colon + 1, "0123456789")] != '\0')) {
        return false;
    }
    for (uint32_t i = 0; i < t->endpoint_count; i++) {
        if (!t->endpoints[i].by_hand && kept < CLIENT_ENDPOINTS_MAX - 1) {
            t->endpoints[kept++] = t->endpoints[i];
        }
    }
    t->endpoint_count = kept + !removes;
    if (!removes) {
        memmove(&t->endpoints[1], &t->endpoints[0], kept * sizeof(peer));
        t->endpoints[0] = peer;
    }
    return true;
}

/* Ignores unknown words, which later releases may add. */
static bool parse_words(const char *text, struct lib_target *t) {
    struct client_credentials *c = &t->credentials;
    uint8_t seed[IDENTITY_SEED_SIZE];
    bool valid = true, has_swarm = false, has_key = false, has_node = false;
    for (struct word w; valid && next_word(&text, &w);) {
        if (strip(&w, "swarm=")) {
            valid = has_swarm = parse_key(w, c->swarm);
        } else if (strip(&w, "key=")) {
            valid = has_key = parse_key(w, seed) && identity_from_seed(seed, &c->identity) == 0;
        } else if (strip(&w, "txn-ids=")) {
            valid = (size_t)snprintf(c->txn_ids, sizeof(c->txn_ids), "%.*s", (int)w.size, w.bytes) < sizeof(c->txn_ids);
        } else if (strip(&w, "node=")) {
            valid = has_node = parse_node(w, t);
        } else if (strip(&w, "peer=")) {
            valid = credentials_set_peer(t, w.bytes, w.size);
        }
    }
    explicit_bzero(seed, sizeof(seed));
    return valid && has_swarm && has_key && c->txn_ids[0] != '\0' && has_node;
}

static int parse_text(const char *text, const char *source, struct lib_target *out) {
    struct word first;
    if (!next_word(&text, &first) || !strip(&first, FORMAT_NAME)) {
        return lib_set_error(ERR_INVALID,
                             "%s: no credentials found; they start with '" FORMAT "' and are printed by "
                             "'shoal login --print TICKET'",
                             source);
    }
    if (!strip(&first, "1") || first.size > 0) {
        return lib_set_error(ERR_VERSION, "%s: the credentials are from a newer release; upgrade this program", source);
    }
    out->remote = true;
    return parse_words(text, out)
               ? 0
               : lib_set_error(
                     ERR_INVALID,
                     "%s: the credentials are incomplete or corrupt; copy them again, or log in with a new ticket",
                     source);
}

/* A variable that was filled from a file has the byte order mark of that file. */
int credentials_parse(const char *text, const char *source, struct lib_target *out) {
    struct text plain;
    int error = text_decode(text, strlen(text), TEXT_LINES, &plain);
    int rc = error ? lib_set_error(error == ENOMEM ? ERR_NOMEM : ERR_INVALID, "%s: %s", source, text_strerror(error))
                   : parse_text(text_trim(plain.bytes), source, out);
    text_release(&plain);
    return rc;
}

void credentials_format(const struct lib_target *t, char separator, char out[CREDENTIALS_TEXT_SIZE]) {
    char swarm[HEX_DIGITS + 1], hex[HEX_DIGITS + 1];
    hex_encode(t->credentials.swarm, SWARM_ID_SIZE, swarm);
    hex_encode(t->credentials.identity.seed, IDENTITY_SEED_SIZE, hex);
    size_t size = (size_t)snprintf(out, CREDENTIALS_TEXT_SIZE, FORMAT "%cswarm=%s%ckey=%s%ctxn-ids=%s", separator,
                                   swarm, separator, hex, separator, t->credentials.txn_ids);
    for (uint32_t i = 0; i < t->endpoint_count; i++) {
        const struct client_endpoint *e = &t->endpoints[i];
        hex_encode(e->id, IDENTITY_PUBLIC_SIZE, hex);
        size +=
            (size_t)snprintf(out + size, CREDENTIALS_TEXT_SIZE - size, "%c%s%s%s%s", separator,
                             e->by_hand ? "peer=" : "node=", e->by_hand ? "" : hex, e->by_hand ? "" : "@", e->address);
    }
    explicit_bzero(hex, sizeof(hex));
}

void credentials_of_client(const struct client *c, struct lib_target *out) {
    CHECK(client_credentials(c));
    out->remote = true;
    out->credentials = *client_credentials(c);
    out->endpoint_count = client_endpoints(c, out->endpoints);
}

void lib_target_free(struct lib_target *target) {
    if (target) {
        explicit_bzero(&target->credentials, sizeof(target->credentials));
        free(target);
    }
}
