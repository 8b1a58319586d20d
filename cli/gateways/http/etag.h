/* Lists of entity tags, as in If-Match and If-None-Match (RFC 9110 §13.1). */
#ifndef SHOAL_HTTP_ETAG_H
#define SHOAL_HTTP_ETAG_H

#include <stdbool.h>

/* Whether `list` is "*" or contains the ETag. Clients send ETags with and without quotes. Weak ones match only if
 * `weakly`. */
bool http_etag_is_listed(const char *list, const char *quoted_etag, bool weakly);

#endif
