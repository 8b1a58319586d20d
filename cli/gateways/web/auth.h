/* Identifies the user of a request. Login links, tokens and the share links of release 0.3.0 are attestations
 * (shoal_gateway.h) with different purposes, so none of them can serve as another.
 *
 * A subject names a user: it is "" for a client of a node's socket, the key of a remote client in hexadecimal, or the
 * text of web_s3_subject. */
#ifndef SHOAL_WEB_AUTH_H
#define SHOAL_WEB_AUTH_H

#include "cli/gateways/web/request.h"
#include "crypto/attestation.h"

#define WEB_PURPOSE_LOGIN "web login "                 /* followed by the normalized host */
#define WEB_PURPOSE_OFFLINE_LOGIN "web offline login " /* likewise */
#define WEB_PURPOSE_TOKEN ATTESTATION_PURPOSE_TOKEN
#define WEB_PURPOSE_SHARE "web share " /* followed by the version, a space and the name */

#define WEB_NEW_LINK "run 'shoal web login', and open the link that it prints"

/* A client of a node's socket cannot be revoked, so its token must expire soon. */
#define WEB_LOCAL_TOKEN_MAX_MS WEB_DAY_MS

/* Takes the user from the request's token or cookie, and then calls `next`. Otherwise it sends an error. */
void web_authenticate(struct web_request *r, web_step *next);
/* Sets `r->shoal` and `r->user` for this subject, and then calls `next`. NULL is the same as "". */
void web_become(struct web_request *r, const char *subject, web_step *next);

uint64_t web_session_lifetime_ms(const char *subject);
void web_set_cookie(struct web_request *r, const char *value, uint64_t lifetime_ms);
/* The key of a session's record, which does not reveal the cookie. */
const char *web_session_key(struct web_request *r, const char *cookie);
/* Whether the identified user may read files with SSE-S3. Its handle decrypts only then. */
bool web_may_decrypt(const struct web_request *r);

#endif
