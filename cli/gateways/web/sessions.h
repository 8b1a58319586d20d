/* The sessions that this dashboard knows, and the login links that it has used. The swarm has a record of each session
 * except those from offline links; this copy serves while the swarm is unavailable. No function here does IO. */
#ifndef SHOAL_WEB_SESSIONS_H
#define SHOAL_WEB_SESSIONS_H

#include <stdbool.h>
#include <stdint.h>

#define WEB_LINK_MS ((uint64_t)10 * 60 * 1000)
/* A used link is remembered for this long. The factor allows for the difference between clocks. */
#define WEB_REMEMBER_MS (2 * WEB_LINK_MS)
#define WEB_SESSION_MS ((uint64_t)30 * 24 * 3600 * 1000)
#define WEB_LOCAL_SESSION_MS ((uint64_t)12 * 3600 * 1000) /* a client of a node's socket cannot be revoked */
#define WEB_SESSIONS_MAX 4096
#define WEB_SESSIONS_PER_CLIENT 64
#define WEB_SUBJECT_SIZE 136

struct web_session {
    char subject[WEB_SUBJECT_SIZE]; /* see auth.h */
    uint32_t signer;                /* of its link, or 0 */
    bool offline;                   /* the swarm has no record of it */
    uint64_t started_ms;            /* since 1970, as are all times here; 0 if it was read from its record */
    uint64_t checked_ms;            /* when its record was last looked up */
    uint64_t expires_ms;
};

struct web_sessions *web_sessions_new(void);
void web_sessions_free(struct web_sessions *all);

/* Uses up `link`, unless it is NULL. The errors are SHOAL_ERR_USED_UP and SHOAL_ERR_BUSY. A subject's oldest session
 * makes way for its new one. */
int web_session_add(struct web_sessions *all, const struct web_session *session, const char *cookie, const char *link,
                    uint64_t now_ms);
/* Returns NULL if there is none. The result is valid until the next call of these functions. */
struct web_session *web_session_find(struct web_sessions *all, const char *cookie, uint64_t now_ms);
void web_session_end(struct web_sessions *all, const char *cookie);

/* Its duration does not depend on where two texts differ. */
bool web_secrets_equal(const char *a, const char *b);

#endif
