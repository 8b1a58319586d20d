/* The text form of credentials. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/credentials_internal.h"
#include "cli/lib/internal.h"
#include "node/text/secret_text.h"
#include "node/text/text.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define FORMAT_NAME "shoal-credentials-"
#define FORMAT FORMAT_NAME "1"
#define SPACES " \n"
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
static bool strip(struct word *word, const char *start) {
    size_t size = strlen(start);
    bool begins = word->size >= size && memcmp(word->bytes, start, size) == 0;
    if (begins) {
        *word = (struct word){word->bytes + size, word->size - size};
    }
    return begins;
}

static bool parse_key(struct word word, uint8_t out[32]) {
    char hex[HEX_DIGITS + 1];
    bool valid = false;

    const size_t size = (size_t)snprintf(hex, sizeof(hex), "%.*s", (int)word.size, word.bytes);
    if (size == HEX_DIGITS) {
        valid = hex_decode(hex, HEX_DIGITS / 2, out) == 0;
    }
    explicit_bzero(hex, sizeof(hex));
    return valid;
}

static bool parse_identity(struct word word, struct identity *out) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    bool valid = parse_key(word, seed);
    if (valid) {
        valid = identity_from_seed(seed, out) == 0;
    }
    explicit_bzero(seed, sizeof(seed));
    return valid;
}

/* The word is KEY@ADDRESS. */
static bool parse_node(struct word word, struct lib_target *target) {
    if (target->endpoint_count == CLIENT_ENDPOINTS_MAX) {
        return false;
    }
    if (word.size <= HEX_DIGITS + 1 || word.bytes[HEX_DIGITS] != '@') {
        return false;
    }
    if (word.size - HEX_DIGITS > CLIENT_ENDPOINT_SIZE) {
        return false;
    }
    struct client_endpoint *endpoint = &target->endpoints[target->endpoint_count++];
    *endpoint = (struct client_endpoint){.remote = true};
    memcpy(endpoint->address, word.bytes + HEX_DIGITS + 1, word.size - HEX_DIGITS - 1);
    return parse_key((struct word){word.bytes, HEX_DIGITS}, endpoint->id);
}

/* Whether the text is a HOST:PORT of that size. */
static bool is_address(const char *text, size_t size) {
    const char *colon = strrchr(text, ':');
    if (strspn(text, ADDRESS_CHARACTERS) != size || !colon || colon == text) {
        return false;
    }
    const char *port = colon + 1;
    return port[0] != '\0' && port[strspn(port, "0123456789")] == '\0';
}

bool credentials_set_peer(struct lib_target *target, const char *address, size_t size) {
    const bool removes = size == strlen(MEMBER_ADDR_NONE) && memcmp(address, MEMBER_ADDR_NONE, size) == 0;
    struct client_endpoint peer = {.remote = true, .by_hand = true};
    uint32_t kept = 0;
    (void)snprintf(peer.address, sizeof(peer.address), "%.*s", (int)size, address);
    if (!removes && !is_address(peer.address, size)) {
        return false;
    }
    for (uint32_t i = 0; i < target->endpoint_count; i++) {
        if (!target->endpoints[i].by_hand && kept < CLIENT_ENDPOINTS_MAX - 1) {
            target->endpoints[kept++] = target->endpoints[i];
        }
    }

    target->endpoint_count = kept;
    if (!removes) {
        target->endpoint_count++;
        memmove(&target->endpoints[1], &target->endpoints[0], kept * sizeof(peer));
        target->endpoints[0] = peer;
    }
    return true;
}

/* Ignores unknown words, which later releases may add. */
static bool parse_words(const char *text, struct lib_target *target) {
    struct client_credentials *credentials = &target->credentials;
    bool valid = true;
    bool has_swarm = false;
    bool has_key = false;
    bool has_node = false;

    for (struct word word; valid && next_word(&text, &word);) {
        if (strip(&word, "swarm=")) {
            has_swarm = true;
            valid = parse_key(word, credentials->swarm);
        } else if (strip(&word, "key=")) {
            has_key = true;
            valid = parse_identity(word, &credentials->identity);
        } else if (strip(&word, "txn-ids=")) {
            valid = (size_t)snprintf(credentials->txn_ids, sizeof(credentials->txn_ids), "%.*s", (int)word.size,
                                     word.bytes) < sizeof(credentials->txn_ids);
        } else if (strip(&word, "node=")) {
            has_node = true;
            valid = parse_node(word, target);
        } else if (strip(&word, "peer=")) {
            valid = credentials_set_peer(target, word.bytes, word.size);
        }
    }
    return valid && has_swarm && has_key && credentials->txn_ids[0] != '\0' && has_node;
}

static int parse_text(const char *text, const char *source, struct lib_target *out) {
    struct word first;
    (void)next_word(&text, &first);
    if (!strip(&first, FORMAT_NAME)) {
        return lib_set_error(ERR_INVALID,
                             "%s: no credentials found; they start with '" FORMAT "' and are printed by "
                             "'shoal login --print TICKET'",
                             source);
    }
    if (!strip(&first, "1") || first.size > 0) {
        return lib_set_error(ERR_VERSION, "%s: the credentials are from a newer release; upgrade this program", source);
    }

    out->remote = true;
    if (!parse_words(text, out)) {
        return lib_set_error(
            ERR_INVALID, "%s: the credentials are incomplete or corrupt; copy them again, or log in with a new ticket",
            source);
    }
    return 0;
}

/* A variable that was filled from a file has the byte order mark of that file. */
int credentials_parse(const char *text, const char *source, struct lib_target *out) {
    struct text plain;
    int error = text_decode(text, strlen(text), TEXT_LINES, &plain);
    int rc;
    if (error) {
        rc = lib_set_error(error == ENOMEM ? ERR_NOMEM : ERR_INVALID, "%s: %s", source, text_strerror(&plain, error));
    } else {
        secret_text_clean(plain.bytes);
        rc = parse_text(plain.bytes, source, out);
    }
    text_release(&plain);
    return rc;
}

void credentials_format(const struct lib_target *target, char separator, char out[CREDENTIALS_TEXT_SIZE]) {
    char swarm[HEX_DIGITS + 1], hex[HEX_DIGITS + 1];
    hex_encode(target->credentials.swarm, SWARM_ID_SIZE, swarm);
    hex_encode(target->credentials.identity.seed, IDENTITY_SEED_SIZE, hex);

    size_t size = (size_t)snprintf(out, CREDENTIALS_TEXT_SIZE, FORMAT "%cswarm=%s%ckey=%s%ctxn-ids=%s", separator,
                                   swarm, separator, hex, separator, target->credentials.txn_ids);
    for (uint32_t i = 0; i < target->endpoint_count; i++) {
        const struct client_endpoint *endpoint = &target->endpoints[i];
        hex_encode(endpoint->id, IDENTITY_PUBLIC_SIZE, hex);
        if (endpoint->by_hand) {
            size +=
                (size_t)snprintf(out + size, CREDENTIALS_TEXT_SIZE - size, "%cpeer=%s", separator, endpoint->address);
        } else {
            size += (size_t)snprintf(out + size, CREDENTIALS_TEXT_SIZE - size, "%cnode=%s@%s", separator, hex,
                                     endpoint->address);
        }
    }
    explicit_bzero(hex, sizeof(hex));
}

void credentials_of_client(const struct client *client, struct lib_target *out) {
    CHECK(client_credentials(client));
    out->remote = true;
    out->credentials = *client_credentials(client);
    out->endpoint_count = client_endpoints(client, out->endpoints);
}

void lib_target_free(struct lib_target *target) {
    if (target) {
        explicit_bzero(&target->credentials, sizeof(target->credentials));
        free(target);
    }
}
