/* libcurl, which is loaded on first use, so that other commands neither need it nor wait for it. */
#ifndef SHOAL_LIBCURL_H
#define SHOAL_LIBCURL_H

#include <curl/curl.h>
#include <stdbool.h>

#define LIBCURL_REASON_SIZE 256

#define LIBCURL_FUNCTIONS(X) \
    X(easy_init)             \
    X(easy_setopt) X(easy_perform) X(easy_getinfo) X(easy_cleanup) X(easy_strerror) X(url) X(url_set) X(url_cleanup)

struct libcurl {
#define LIBCURL_DECLARE(name) __typeof__(curl_##name) *name;
    LIBCURL_FUNCTIONS(LIBCURL_DECLARE)
#undef LIBCURL_DECLARE
};

/* The library stays loaded, so child processes inherit it. Returns false with a reason. */
bool libcurl_load(struct libcurl *out, char reason[LIBCURL_REASON_SIZE]);
/* Loads libcurl and parses an HTTP or HTTPS URL. Returns false with a reason if either fails. */
bool libcurl_check_url(const char *url, char reason[LIBCURL_REASON_SIZE]);
/* Sets the options that all requests share: no proxy, and the authorities in SSL_CERT_FILE and SSL_CERT_DIR. */
CURLcode libcurl_prepare(const struct libcurl *curl, CURL *request, const char *url, long timeout_ms);

#endif
