/* The sessions of browsers, and the login links that this dashboard has used. Both are only in memory, so a restart
 * ends all sessions. No function here does IO. */
#ifndef SHOAL_WEB_SESSIONS_H
#define SHOAL_WEB_SESSIONS_H

#include "cli/gateways/web/handles.h"
#include "crypto/digest.h"

#define WEB_LINK_MS ((uint64_t)10 * 60 * 1000)
/* A used link is remembered for this long. The factor allows for the difference between clocks. */
#define WEB_REMEMBER_MS (2 * WEB_LINK_MS)
#define WEB_SESSION_MS ((uint64_t)12 * 3600 * 1000)
#define WEB_SESSIONS_MAX 4096
#define WEB_SESSIONS_PER_CLIENT 64
#define WEB_SECRET_SIZE HEX_SIZE(DIGEST_SIZE)

struct web_session {
    char client_key[WEB_KEY_SIZE]; /* "": a client of a node's socket */
    char csrf[WEB_SECRET_SIZE];
    uint32_t signer;     /* of its link */
    uint64_t started_ms; /* since 1970, as are all times here */
};

/* `seed` is secret. */
struct web_sessions *web_sessions_new(const uint8_t seed[32]);
void web_sessions_free(struct web_sessions *all);

/* Uses up a verified link. The errors are SHOAL_ERR_USED_UP, SHOAL_ERR_INVALID for one that lasts too long, and
 * SHOAL_ERR_BUSY. A client's oldest session makes way for its new one. */
int web_session_start(struct web_sessions *all, const struct shoal_attestation *link, uint64_t now_ms,
                      char out_cookie[WEB_SECRET_SIZE]);
/* Returns NULL if there is none. The result is valid until the next call of these functions. */
const struct web_session *web_session_find(struct web_sessions *all, const char *cookie, uint64_t now_ms);
void web_session_end(struct web_sessions *all, const char *cookie);

/* Its duration does not depend on where two texts differ. */
bool web_secrets_equal(const char *a, const char *b);

#endif
