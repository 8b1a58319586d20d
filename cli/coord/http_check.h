/* HTTP health checks. */
#ifndef SHOAL_HTTP_CHECK_H
#define SHOAL_HTTP_CHECK_H

#include <stdint.h>

#include "cli/term/libcurl.h"

/* Sends a GET request without a proxy, and returns whether the status is from 200 to 399. Redirects are not followed.
 */
bool http_check_run(const char *url, bool insecure, uint64_t timeout_ms, char reason[LIBCURL_REASON_SIZE]);

#endif
