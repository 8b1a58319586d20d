/* The sessions that this dashboard knows, and the login links that they have used up. */
#include "cli/gateways/web/sessions.h"

#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal.h"
#include "crypto/check.h"
#include "crypto/digest.h"

struct web_slot {
    struct web_session session;
    struct digest link, cookie; /* digests of their texts */
    bool ended;
};

struct web_sessions {
    size_t count;
    struct web_slot slots[WEB_SESSIONS_MAX]; /* oldest first */
};

static struct digest digest_of_text(const char *text) {
    struct digest digest;
    digest_of(text, strlen(text), &digest);
    return digest;
}

bool web_secrets_equal(const char *a, const char *b) {
    const struct digest of_a = digest_of_text(a);
    const struct digest of_b = digest_of_text(b);
    return digest_equal(&of_a, &of_b);
}

struct web_sessions *web_sessions_new(void) {
    struct web_sessions *all = calloc(1, sizeof(*all));
    CHECK(all);
    return all;
}

void web_sessions_free(struct web_sessions *all) {
    free(all);
}

static bool is_live(const struct web_slot *slot, uint64_t now_ms) {
    return !slot->ended && now_ms < slot->session.expires_ms;
}

static bool is_recent(const struct web_slot *slot, uint64_t now_ms) {
    return now_ms < slot->session.started_ms + WEB_REMEMBER_MS;
}

/* Frees the slots that are no longer needed, and one of this subject's if it has its share. Returns whether the subject
 * may have another. */
static bool free_slot(struct web_sessions *all, const char *subject, uint64_t now_ms) {
    size_t kept = 0, own = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct web_slot *slot = &all->slots[i];
        if (strcmp(slot->session.subject, subject) == 0 && (is_live(slot, now_ms) || is_recent(slot, now_ms))) {
            own++;
        }
    }

    for (size_t i = 0; i < all->count; i++) {
        const struct web_slot *slot = &all->slots[i];
        const bool yields = own == WEB_SESSIONS_PER_CLIENT && strcmp(slot->session.subject, subject) == 0;
        if (is_recent(slot, now_ms) || (is_live(slot, now_ms) && !yields)) {
            all->slots[kept++] = *slot;
        } else if (yields && is_live(slot, now_ms)) {
            own--;
        }
    }
    all->count = kept;
    return own < WEB_SESSIONS_PER_CLIENT && kept < WEB_SESSIONS_MAX;
}

int web_session_add(struct web_sessions *all, const struct web_session *session, const char *cookie, const char *link,
                    uint64_t now_ms) {
    struct digest id = {0};
    if (link) {
        id = digest_of_text(link);
        for (size_t i = 0; i < all->count; i++) {
            if (digest_equal(&all->slots[i].link, &id)) {
                return SHOAL_ERR_USED_UP;
            }
        }
    }
    if (!free_slot(all, session->subject, now_ms)) {
        return SHOAL_ERR_BUSY;
    }
    all->slots[all->count++] = (struct web_slot){.session = *session, .link = id, .cookie = digest_of_text(cookie)};
    return 0;
}

static struct web_slot *slot_of(struct web_sessions *all, const char *cookie) {
    const struct digest id = digest_of_text(cookie);
    for (size_t i = 0; i < all->count; i++) {
        if (!all->slots[i].ended && digest_equal(&all->slots[i].cookie, &id)) {
            return &all->slots[i];
        }
    }
    return NULL;
}

struct web_session *web_session_find(struct web_sessions *all, const char *cookie, uint64_t now_ms) {
    struct web_slot *slot = slot_of(all, cookie);
    if (!slot || !is_live(slot, now_ms)) {
        return NULL;
    }
    return &slot->session;
}

void web_session_end(struct web_sessions *all, const char *cookie) {
    struct web_slot *slot = slot_of(all, cookie);
    if (slot) {
        slot->ended = true;
    }
}
