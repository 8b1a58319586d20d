/* Identifies the user of a request. Login links, tokens and share links are attestations (shoal_gateway.h) with
 * different purposes, so none of them can serve as another. */
#ifndef SHOAL_WEB_AUTH_H
#define SHOAL_WEB_AUTH_H

#include "cli/gateways/web/request.h"

#define WEB_PURPOSE_LOGIN "web login "                 /* followed by the normalized host */
#define WEB_PURPOSE_OFFLINE_LOGIN "web offline login " /* likewise */
#define WEB_PURPOSE_TOKEN "web token"
#define WEB_PURPOSE_SHARE "web share " /* followed by the version, a space and the name */

/* A client of a node's socket cannot be revoked, so its token must expire soon. */
#define WEB_LOCAL_TOKEN_MAX_MS WEB_DAY_MS

/* Takes the user from the request's token or cookie, and then calls `next`. Otherwise it sends an error. */
void web_authenticate(struct web_request *r, web_step *next);
/* Sets `r->shoal` and `r->user` for the client with this key, and then calls `next`. NULL is a client of a socket. */
void web_become(struct web_request *r, const char *client_key, web_step *next);

#endif
