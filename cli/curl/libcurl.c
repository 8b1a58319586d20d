/* Loads libcurl on first use, and sets the options that all HTTP requests share. */
#include "cli/curl/libcurl.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "crypto/library.h"

#define DEFAULT_CERTIFICATES (CURLINFO_STRING + 61) /* CURLINFO_CAINFO, which headers before 7.84 lack */

bool libcurl_load(struct libcurl *out, char reason[LIBCURL_REASON_SIZE]) {
#define FUNCTION(name) {"curl_" #name, &out->name},
    const struct library_function list[] = {LIBCURL_FUNCTIONS(FUNCTION){0}};
    const char *failure = library_load("libcurl.so.4", LIBRARY_LAZY, list);
    if (!failure) {
        return true;
    }
    char cause[LIBCURL_REASON_SIZE]; /* The next load ends `failure`. */
    (void)snprintf(cause, sizeof(cause), "%s", failure);
    if (!library_load("libcurl-gnutls.so.4", LIBRARY_LAZY, list)) {
        return true;
    }
    (void)snprintf(reason, LIBCURL_REASON_SIZE, "HTTP requests need libcurl 7.62 or later; install libcurl4 (%.190s)",
                   cause);
    return false;
}

bool libcurl_check_url(const char *url, char reason[LIBCURL_REASON_SIZE]) {
    struct libcurl curl;
    if (!libcurl_load(&curl, reason)) {
        return false;
    }
    CURLU *parsed = curl.url();
    const bool is_http =
        strncasecmp(url, "http://", strlen("http://")) == 0 || strncasecmp(url, "https://", strlen("https://")) == 0;
    bool valid = false;
    if (is_http && parsed) {
        valid = curl.url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK;
    }
    curl.url_cleanup(parsed);
    (void)snprintf(reason, LIBCURL_REASON_SIZE, "invalid URL; expected http[s]://HOST[:PORT][/PATH] without spaces");
    return valid;
}

/* The program curl reads OpenSSL's variables, but libcurl does not. */
static CURLcode set_from_variable(const struct libcurl *curl, CURL *request, CURLoption option, const char *name) {
    const char *value = getenv(name);
    if (!value || value[0] == '\0') {
        return CURLE_OK;
    }
    return curl->easy_setopt(request, option, value);
}

static bool lacks_certificates(const struct libcurl *curl, CURL *request) {
    const char *path = NULL;
    (void)curl->easy_getinfo(request, DEFAULT_CERTIFICATES, &path);
    return path && access(path, F_OK) != 0;
}

/* The tarball's libcurl knows only Debian's path. These are those of Red Hat, SUSE and Alpine. */
static CURLcode set_system_certificates(const struct libcurl *curl, CURL *request) {
    static const char *const paths[] = {"/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
                                        "/etc/ssl/cert.pem"};
    if (!lacks_certificates(curl, request)) {
        return CURLE_OK;
    }
    for (size_t i = 0; i < COUNT_OF(paths); i++) {
        if (access(paths[i], F_OK) == 0) {
            return curl->easy_setopt(request, CURLOPT_CAINFO, paths[i]);
        }
    }
    return CURLE_OK;
}

CURLcode libcurl_prepare(const struct libcurl *curl, CURL *request, const char *url, long timeout_ms) {
    if (!request) {
        return CURLE_FAILED_INIT;
    }
    CURLcode rc = curl->easy_setopt(request, CURLOPT_URL, url);
    if (rc != CURLE_OK) {
        return rc;
    }
    rc = curl->easy_setopt(request, CURLOPT_PROXY, "");
    if (rc != CURLE_OK) {
        return rc;
    }

    rc = curl->easy_setopt(request, CURLOPT_USERAGENT, "shoal");
    if (rc != CURLE_OK) {
        return rc;
    }
    rc = curl->easy_setopt(request, CURLOPT_TIMEOUT_MS, timeout_ms);
    if (rc != CURLE_OK) {
        return rc;
    }

    rc = set_system_certificates(curl, request);
    if (rc != CURLE_OK) {
        return rc;
    }
    rc = set_from_variable(curl, request, CURLOPT_CAINFO, "SSL_CERT_FILE");
    if (rc != CURLE_OK) {
        return rc;
    }
    return set_from_variable(curl, request, CURLOPT_CAPATH, "SSL_CERT_DIR");
}
