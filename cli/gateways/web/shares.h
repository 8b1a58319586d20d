/* The address and the record of a share link, which the dashboard and `shoal share` both create. */
#ifndef SHOAL_WEB_SHARES_H
#define SHOAL_WEB_SHARES_H

#include "cli/gateways/web/request.h"

#define SHARE_DEFAULT_MS WEB_DAY_MS
#define SHARE_MAX_MS (30 * WEB_DAY_MS)

struct web_share {
    const char *name, *version, *code;
    uint64_t returns, lifetime_ms;
    size_t others; /* links of the same subject */
};

/* Gives the link its code, and returns its record for web_record_add. */
json_t *web_share_issue(struct http_arena *arena, struct web_share *s, const char *subject, const char *creator);
/* Returns the part of the link that follows the dashboard's address. */
const char *web_share_path(struct http_arena *arena, const struct web_share *s);

#endif
