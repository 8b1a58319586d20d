/* An HTTP health check, which passes with a status from 200 to 399. */
#include "cli/coord/http_check.h"

#include <stdio.h>

#include "cli/curl/libcurl.h"

_Static_assert(HTTP_CHECK_REASON_SIZE >= LIBCURL_REASON_SIZE, "a reason from libcurl.c must fit");

bool http_check_accepts(const char *url, char reason[HTTP_CHECK_REASON_SIZE]) {
    return libcurl_check_url(url, reason);
}

/* Only the status matters, and a body may never end. Taking no bytes makes libcurl end the transfer with
 * CURLE_WRITE_ERROR, which is therefore no failure of the check. */
static size_t refuse_body(const char *bytes, size_t size, size_t count, void *ctx) {
    (void)bytes;
    (void)size;
    (void)count;
    (void)ctx;
    return 0;
}

static CURLcode perform(const struct libcurl *curl, CURL *request, bool insecure) {
    CURLcode rc = curl->easy_setopt(request, CURLOPT_SSL_VERIFYPEER, insecure ? 0L : 1L);
    if (rc != CURLE_OK) {
        return rc;
    }
    rc = curl->easy_setopt(request, CURLOPT_SSL_VERIFYHOST, insecure ? 0L : 2L);
    if (rc != CURLE_OK) {
        return rc;
    }
    rc = curl->easy_setopt(request, CURLOPT_WRITEFUNCTION, refuse_body);
    if (rc != CURLE_OK) {
        return rc;
    }
    return curl->easy_perform(request);
}

bool http_check_run(const char *url, bool insecure, uint64_t timeout_ms, char reason[HTTP_CHECK_REASON_SIZE]) {
    struct libcurl curl;
    long status = 0;
    if (!libcurl_load(&curl, reason)) {
        return false;
    }

    CURL *request = curl.easy_init();
    CURLcode rc = libcurl_prepare(&curl, request, url, (long)timeout_ms);
    if (rc == CURLE_OK) {
        rc = perform(&curl, request, insecure);
    }
    if (rc == CURLE_OK || rc == CURLE_WRITE_ERROR) {
        rc = curl.easy_getinfo(request, CURLINFO_RESPONSE_CODE, &status);
    }
    if (rc == CURLE_OK) {
        (void)snprintf(reason, HTTP_CHECK_REASON_SIZE, "HTTP status %ld", status);
    } else {
        (void)snprintf(reason, HTTP_CHECK_REASON_SIZE, "%s", curl.easy_strerror(rc));
    }
    curl.easy_cleanup(request);
    return status >= 200 && status < 400;
}
