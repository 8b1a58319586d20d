/* HTTP health checks. */
#ifndef SHOAL_HTTP_CHECK_H
#define SHOAL_HTTP_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#define HTTP_CHECK_REASON_SIZE 256

/* Returns false with a reason if the URL is invalid, or if this program cannot send HTTP requests. */
bool http_check_accepts(const char *url, char reason[HTTP_CHECK_REASON_SIZE]);
/* Sends a GET request without a proxy, and returns whether the status is from 200 to 399. Redirects are not followed.
 */
bool http_check_run(const char *url, bool insecure, uint64_t timeout_ms, char reason[HTTP_CHECK_REASON_SIZE]);

#endif
