/* HTTP health checks. libcurl is loaded on first use, so that other commands neither need it nor wait for it. */
#ifndef SHOAL_HTTP_CHECK_H
#define SHOAL_HTTP_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#define HTTP_CHECK_REASON_SIZE 256

/* Loads libcurl and parses the URL. Returns false with a reason if either fails. */
bool http_check_prepare(const char *url, char reason[HTTP_CHECK_REASON_SIZE]);
/* Sends a GET request without a proxy, and returns whether the status is from 200 to 399. Redirects are not followed.
 */
bool http_check_run(const char *url, bool insecure, uint64_t timeout_ms, char reason[HTTP_CHECK_REASON_SIZE]);

#endif
