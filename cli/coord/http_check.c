#include "cli/coord/http_check.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CURL_FUNCTIONS(X) \
    X(easy_init)          \
    X(easy_setopt) X(easy_perform) X(easy_getinfo) X(easy_cleanup) X(easy_strerror) X(url) X(url_set) X(url_cleanup)

struct libcurl {
#define DECLARE(name) __typeof__(curl_##name) *name;
    CURL_FUNCTIONS(DECLARE)
#undef DECLARE
};

/* The library stays loaded, so checks in child processes inherit it. */
static bool load(struct libcurl *out, char reason[HTTP_CHECK_REASON_SIZE]) {
    void *library = dlopen("libcurl.so.4", RTLD_LAZY);
    library = library ? library : dlopen("libcurl-gnutls.so.4", RTLD_LAZY);
    bool loaded = library != NULL;
#define RESOLVE(name) loaded = loaded && (out->name = dlsym(library, "curl_" #name)) != NULL;
    CURL_FUNCTIONS(RESOLVE)
#undef RESOLVE
    if (!loaded) {
        (void)snprintf(reason, HTTP_CHECK_REASON_SIZE, "HTTP checks need libcurl 7.62 or later; install libcurl4 (%s)",
                       dlerror());
    }
    return loaded;
}

bool http_check_prepare(const char *url, char reason[HTTP_CHECK_REASON_SIZE]) {
    struct libcurl curl;
    if (!load(&curl, reason)) {
        return false;
    }
    CURLU *parsed = curl.url();
    bool valid = parsed && curl.url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK;
    curl.url_cleanup(parsed);
    (void)snprintf(reason, HTTP_CHECK_REASON_SIZE, "invalid URL; expected http[s]://HOST[:PORT][/PATH] without spaces");
    return valid;
}

/* Only the status matters, and a body may never end. */
static size_t refuse_body(const char *bytes, size_t size, size_t count, void *ctx) {
    (void)bytes, (void)size, (void)count, (void)ctx;
    return 0;
}

/* The program curl reads OpenSSL's variables, but libcurl does not. */
static CURLcode set_from_variable(const struct libcurl *curl, CURL *request, CURLoption option, const char *name) {
    const char *value = getenv(name);
    return value && value[0] != '\0' ? curl->easy_setopt(request, option, value) : CURLE_OK;
}

bool http_check_run(const char *url, bool insecure, uint64_t timeout_ms, char reason[HTTP_CHECK_REASON_SIZE]) {
    struct libcurl curl;
    long status = 0;
    if (!load(&curl, reason)) {
        return false;
    }
    CURL *request = curl.easy_init();
    CURLcode rc = request ? curl.easy_setopt(request, CURLOPT_URL, url) : CURLE_FAILED_INIT;
    rc = rc ? rc : curl.easy_setopt(request, CURLOPT_PROXY, "");
    rc = rc ? rc : curl.easy_setopt(request, CURLOPT_USERAGENT, "shoal");
    rc = rc ? rc : curl.easy_setopt(request, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    rc = rc ? rc : curl.easy_setopt(request, CURLOPT_SSL_VERIFYPEER, insecure ? 0L : 1L);
    rc = rc ? rc : curl.easy_setopt(request, CURLOPT_SSL_VERIFYHOST, insecure ? 0L : 2L);
    rc = rc ? rc : set_from_variable(&curl, request, CURLOPT_CAINFO, "SSL_CERT_FILE");
    rc = rc ? rc : set_from_variable(&curl, request, CURLOPT_CAPATH, "SSL_CERT_DIR");
    rc = rc ? rc : curl.easy_setopt(request, CURLOPT_WRITEFUNCTION, refuse_body);
    rc = rc ? rc : curl.easy_perform(request);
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
