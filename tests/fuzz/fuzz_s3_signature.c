/* Any head of a request, through addressing, proxies, routing, credentials, the signature and the declarations about
 * its body. The input is lines: the method, the target, and NAME:VALUE for each header. No signature may be accepted.
 */
#include <string.h>

#include "node/base/utf8.h"
#include "cli/gateways/s3/head.h"
#include "cli/gateways/s3/body/payload.h"
#include "cli/gateways/s3/proxy.h"
#include "cli/gateways/s3/routes.h"
#include "cli/gateways/s3/auth/signature.h"
#include "crypto/check.h"

#define TIME_MS UINT64_C(1369353600000) /* 20130524T000000Z, as in the seeds */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void examine_forwarded(struct s3_request *r) {
    struct s3_proxies proxies = {.count = 1};
    struct http_network client;
    CHECK(http_parse_network("10.0.0.0/9", proxies.trusted));
    r->client_address = "10.0.0.1";
    (void)s3_take_forwarded(r, &proxies);
    CHECK(http_parse_network(r->client_address, &client) && client.bits == 128);
}

static void examine(struct s3_request *r, const char *raw_path) {
    static struct s3_signing_cache cache;
    const char *encoding = s3_header(r, "content-encoding");
    struct s3_credentials c;
    struct s3_payload payload;
    CHECK(!r->key || (r->bucket && r->key[0] && utf8_is_valid(r->key, strlen(r->key))));
    CHECK(!r->on_website || (r->bucket && s3_header(r, "host")));
    examine_forwarded(r);
    (void)s3_route_find(r);
    if (s3_parse_credentials(r, &c).error == S3_OK && c.version != S3_ANONYMOUS) {
        CHECK(s3_verify_signature(r, raw_path, &c, "secret", &cache).error == S3_SignatureDoesNotMatch);
        r->signature = c.version;
        s3_take_presigned_headers(r);
    }
    (void)s3_parse_payload(r, true, &payload);
    if (encoding) {
        s3_replace_header(r, "content-encoding", s3_stored_encoding(&r->arena, encoding));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct s3_hosts hosts = {{{"localhost", "s3.localhost"}, 2}, {{"web.localhost"}, 1}};
    struct http_header headers[HTTP_HEADERS_MAX];
    struct http_request http = {.headers = headers};
    struct s3_request r = {.time_ms = TIME_MS};
    char *rest = http_arena_copy(&r.arena, data, size);
    const char *raw_path;
    r.method = strsep(&rest, "\n");
    http.target = rest ? strsep(&rest, "\n") : "";
    while (rest && http.header_count < HTTP_HEADERS_MAX) {
        char *value = strsep(&rest, "\n");
        const char *name = strsep(&value, ":");
        headers[http.header_count++] = (struct http_header){name, value ? value : ""};
    }
    if (s3_parse_head(&r, &http, &hosts, &raw_path).error == S3_OK) {
        examine(&r, raw_path);
    }
    http_arena_release(&r.arena);
    return 0;
}
