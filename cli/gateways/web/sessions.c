#include "cli/gateways/web/sessions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

struct web_slot {
    struct web_session session;
    struct digest link, cookie; /* digests of their texts */
    bool ended;
};

struct web_sessions {
    uint8_t seed[32];
    size_t count;
    struct web_slot slots[WEB_SESSIONS_MAX]; /* oldest first */
};

static struct digest digest_of_text(const char *text) {
    struct digest d;
    digest_of(text, strlen(text), &d);
    return d;
}

bool web_secrets_equal(const char *a, const char *b) {
    const struct digest x = digest_of_text(a), y = digest_of_text(b);
    return digest_equal(&x, &y);
}

struct web_sessions *web_sessions_new(const uint8_t seed[32]) {
    struct web_sessions *all = calloc(1, sizeof(*all));
    CHECK(all);
    memcpy(all->seed, seed, sizeof(all->seed));
    return all;
}

void web_sessions_free(struct web_sessions *all) {
    explicit_bzero(all->seed, sizeof(all->seed));
    free(all);
}

static bool is_live(const struct web_slot *s, uint64_t now_ms) {
    return !s->ended && now_ms < s->session.started_ms + WEB_SESSION_MS;
}

static bool is_recent(const struct web_slot *s, uint64_t now_ms) {
    return now_ms < s->session.started_ms + WEB_REMEMBER_MS;
}

/* Frees the slots that are no longer needed, and one of this client's if it has its share. Returns whether the client
 * may have another. */
static bool free_slot(struct web_sessions *all, const char *key, uint64_t now_ms) {
    size_t kept = 0, own = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct web_slot *s = &all->slots[i];
        own += strcmp(s->session.client_key, key) == 0 && (is_live(s, now_ms) || is_recent(s, now_ms));
    }
    for (size_t i = 0; i < all->count; i++) {
        const struct web_slot *s = &all->slots[i];
        const bool yields = own == WEB_SESSIONS_PER_CLIENT && strcmp(s->session.client_key, key) == 0;
        if (is_recent(s, now_ms) || (is_live(s, now_ms) && !yields)) {
            all->slots[kept++] = *s;
        } else {
            own -= yields && is_live(s, now_ms);
        }
    }
    all->count = kept;
    return own < WEB_SESSIONS_PER_CLIENT && kept < WEB_SESSIONS_MAX;
}

/* Each link is accepted once, so a keyed digest of it is a fresh secret. */
static void derive_secret(const struct web_sessions *all, struct digest link, uint8_t use, char out[WEB_SECRET_SIZE]) {
    uint8_t input[DIGEST_SIZE + 1] = {use};
    struct digest secret;
    memcpy(input + 1, link.bytes, DIGEST_SIZE);
    digest_keyed(all->seed, input, sizeof(input), &secret);
    hex_encode(secret.bytes, DIGEST_SIZE, out);
}

int web_session_start(struct web_sessions *all, const struct shoal_attestation *link, uint64_t now_ms,
                      char out_cookie[WEB_SECRET_SIZE]) {
    const struct digest id = digest_of_text(link->text);
    const char *key = link->client_key ? link->client_key : "";
    if (link->expires_ms - link->issued_ms > WEB_LINK_MS) {
        return SHOAL_ERR_INVALID;
    }
    for (size_t i = 0; i < all->count; i++) {
        if (digest_equal(&all->slots[i].link, &id)) {
            return SHOAL_ERR_USED_UP;
        }
    }
    if (!free_slot(all, key, now_ms)) {
        return SHOAL_ERR_BUSY;
    }
    struct web_slot *s = &all->slots[all->count++];
    derive_secret(all, id, 0, out_cookie);
    *s = (struct web_slot){
        .session = {.signer = link->signer, .started_ms = now_ms}, .link = id, .cookie = digest_of_text(out_cookie)};
    derive_secret(all, id, 1, s->session.csrf);
    (void)snprintf(s->session.client_key, sizeof(s->session.client_key), "%s", key);
    return 0;
}

static struct web_slot *slot_of(struct web_sessions *all, const char *cookie) {
    const struct digest id = digest_of_text(cookie);
    for (size_t i = 0; i < all->count; i++) {
        if (digest_equal(&all->slots[i].cookie, &id)) {
            return &all->slots[i];
        }
    }
    return NULL;
}

const struct web_session *web_session_find(struct web_sessions *all, const char *cookie, uint64_t now_ms) {
    const struct web_slot *s = slot_of(all, cookie);
    return s && is_live(s, now_ms) ? &s->session : NULL;
}

void web_session_end(struct web_sessions *all, const char *cookie) {
    struct web_slot *s = slot_of(all, cookie);
    if (s) {
        s->ended = true;
    }
}
