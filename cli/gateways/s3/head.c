/* Reads the bucket, the key, the query and the headers of a request. */
#include "cli/gateways/s3/head.h"

#include <string.h>
#include <strings.h>

#include "node/base/utf8.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"

#define QUERY_PAIRS_MAX 128

static void read_headers(struct s3_request *r, const struct http_request *http) {
    struct http_pair *headers = s3_alloc(r, http->header_count * sizeof(*headers));
    for (size_t i = 0; i < http->header_count; i++) {
        const struct http_header *h = &http->headers[i];
        headers[i] = (struct http_pair){http_lowercase(&r->arena, h->name, strlen(h->name)),
                                        http_trim(&r->arena, h->value, strlen(h->value))};
    }
    r->headers = headers;
    r->header_count = http_join_pairs(&r->arena, headers, http->header_count);
}

static bool is_in_domain(const char *host, size_t host_size, const char *domain) {
    const size_t size = strlen(domain);
    if (size > host_size) {
        return false;
    }
    const char *suffix = host + host_size - size;
    const bool begins_label = suffix == host || suffix[-1] == '.';
    return begins_label && strncasecmp(suffix, domain, size) == 0;
}

/* Returns the size of the longest domain in which the host lies, or 0. */
static size_t match_domain(const struct s3_domains *domains, const char *host, size_t host_size) {
    size_t best = 0;
    for (size_t i = 0; i < domains->count; i++) {
        size_t size = strlen(domains->names[i]);
        if (size > best && is_in_domain(host, host_size, domains->names[i])) {
            best = size;
        }
    }
    return best;
}

/* The longest domain decides, so that one domain may lie within another. */
static void read_host(struct s3_request *r, const struct s3_hosts *hosts) {
    const char *host = s3_header(r, "host");
    if (!host) {
        host = "";
    }
    const size_t size = strcspn(host, ":");
    const size_t api = match_domain(&hosts->api, host, size), website = match_domain(&hosts->websites, host, size);
    const size_t domain = MAX(api, website);
    r->on_website = r->on_website || website > api;
    if (domain > 0 && size > domain + 1) {
        r->bucket = http_lowercase(&r->arena, host, size - domain - 1);
    } else if (r->on_website) {
        r->bucket = http_lowercase(&r->arena, host, size);
    }
    r->virtual_host = r->bucket != NULL;
}

/* A website's redirects repeat the Host header, so its port must be numeric. "NAME:@OTHER" would redirect to the host
 * OTHER, and a cache that ignores the port would serve that redirect to other visitors. */
static bool has_valid_port(const struct s3_request *r) {
    const char *host = s3_header(r, "host");
    if (!host) {
        return true;
    }
    const char *colon = strchr(host, ':');
    return !colon || colon[1 + strspn(colon + 1, "0123456789")] == '\0';
}

struct s3_verdict s3_set_key(struct s3_request *r, const char *key) {
    size_t size = strlen(key);
    if (size > SHOAL_FILE_KEY_MAX) {
        return S3_REJECT(KeyTooLongError, NULL);
    }
    if (!utf8_is_valid(key, size)) {
        return S3_REJECT(InvalidURI, "The key is not UTF-8.");
    }
    r->key = key;
    r->name = s3_printf(r, "%s/%s", r->bucket, key);
    return S3_ACCEPT;
}

static struct s3_verdict read_path(struct s3_request *r, const char *raw_path) {
    const char *path = http_url_decode(&r->arena, raw_path, strlen(raw_path), false);
    if (raw_path[0] != '/') {
        return S3_REJECT(InvalidURI, NULL);
    }
    if (!path) {
        if (!r->virtual_host) { /* The bucket's CORS rules apply to this error too. */
            r->bucket = http_url_decode(&r->arena, raw_path + 1, strcspn(raw_path + 1, "/"), false);
        }
        return S3_REJECT(InvalidURI, NULL);
    }
    path++;
    if (!r->virtual_host && path[0]) {
        size_t size = strcspn(path, "/");
        r->bucket = http_arena_copy(&r->arena, path, size);
        path += size;
        if (*path == '/') {
            path++;
        }
    }
    if (r->bucket && (!r->bucket[0] || strchr(r->bucket, '/'))) {
        return S3_REJECT(InvalidBucketName, NULL);
    }
    if (path[0]) {
        return s3_set_key(r, path);
    }
    return S3_ACCEPT;
}

/* `text` is empty, or begins with the question mark. */
static struct s3_verdict read_query(struct s3_request *r, const char *text) {
    struct http_pair *query;
    size_t count;
    if (text[0] == '\0') {
        return S3_ACCEPT;
    }
    if (!http_parse_query(&r->arena, text + 1, QUERY_PAIRS_MAX, &query, &count)) {
        return S3_REJECT(InvalidURI, "The query has a zero byte, or more than 128 parameters.");
    }
    r->query = query;
    r->query_count = count;
    return S3_ACCEPT;
}

/* A client of a proxy sends the whole URL (RFC 9112 §3.2.2). */
static const char *skip_authority(const char *target) {
    if (strncasecmp(target, "http://", strlen("http://")) != 0 &&
        strncasecmp(target, "https://", strlen("https://")) != 0) {
        return target;
    }
    target = strchr(target, '/') + 2;
    return target + strcspn(target, "/?");
}

struct s3_verdict s3_parse_head(struct s3_request *r, const struct http_request *http, const struct s3_hosts *hosts,
                                const char **ret_raw_path) {
    const char *target = skip_authority(http->target);
    size_t path_size = strcspn(target, "?");
    if (http->head_too_large) {
        return S3_REJECT(RequestHeaderSectionTooLarge, "The request's head exceeds 32 KiB or 256 headers.");
    }

    read_headers(r, http);
    read_host(r, hosts);
    if (r->on_website && !has_valid_port(r)) {
        return S3_REJECT(InvalidRequest, "The Host header of a website must be NAME or NAME:PORT.");
    }

    if (path_size > 0) {
        *ret_raw_path = http_arena_copy(&r->arena, target, path_size);
    } else {
        *ret_raw_path = "/";
    }
    S3_TRY(read_path(r, *ret_raw_path));
    return read_query(r, target + path_size);
}

/* ---- other sources of headers ----------------------------------------------------------------------------------- */

static void add_new(struct s3_request *r, struct http_pair *headers, const char *name, const char *value) {
    if (value && !http_pair_value(headers, r->header_count, name)) {
        headers[r->header_count++] = (struct http_pair){name, value};
    }
    r->headers = headers;
}

void s3_take_presigned_headers(struct s3_request *r) {
    struct http_pair *headers = s3_alloc(r, (r->header_count + r->query_count) * sizeof(*headers));
    memcpy(headers, r->headers, r->header_count * sizeof(*headers));
    for (size_t i = 0; i < r->query_count; i++) {
        const char *name = http_lowercase(&r->arena, r->query[i].name, strlen(r->query[i].name));
        if (http_starts_with(name, "x-amz-")) {
            add_new(r, headers, name, r->query[i].value);
        }
    }
}

/* The policy covers only the fields, so no header that affects the object may remain. */
void s3_take_form_headers(struct s3_request *r, const struct http_pair *fields, size_t count) {
    static const char *const kept[] = {"host", "origin", "referer", "user-agent"};
    const size_t kept_count = COUNT_OF(kept), sent_count = r->header_count;
    const struct http_pair *sent = r->headers;
    struct http_pair *headers = s3_alloc(r, (kept_count + count + 1) * sizeof(*headers));
    r->header_count = 0;
    for (size_t i = 0; i < kept_count; i++) {
        add_new(r, headers, kept[i], http_pair_value(sent, sent_count, kept[i]));
    }
    add_new(r, headers, "x-amz-acl", http_pair_value(fields, count, "acl"));
    for (size_t i = 0; i < count; i++) {
        add_new(r, headers, fields[i].name, fields[i].value);
    }
}

void s3_replace_header(struct s3_request *r, const char *name, const char *value) {
    struct http_pair *headers = s3_alloc(r, (r->header_count + 1) * sizeof(*headers));
    size_t count = 0;
    for (size_t i = 0; i < r->header_count; i++) {
        if (strcmp(r->headers[i].name, name) != 0) {
            headers[count++] = r->headers[i];
        }
    }
    r->header_count = count;
    add_new(r, headers, name, value);
}

bool s3_is_listed(const char *list, const char *name) {
    while (*list) {
        size_t size = strcspn(list, " ");
        if (strncasecmp(name, list, size) == 0 && (list[size - 1] == '-' || name[size] == '\0')) {
            return true;
        }
        list += size;
        if (*list == ' ') {
            list++;
        }
    }
    return false;
}

void s3_keep_headers(struct s3_request *r, const char *list) {
    struct http_pair *headers = s3_alloc(r, (r->header_count + 1) * sizeof(*headers));
    size_t count = 0;
    for (size_t i = 0; i < r->header_count; i++) {
        if (s3_is_listed(list, r->headers[i].name)) {
            headers[count++] = r->headers[i];
        }
    }
    r->headers = headers;
    r->header_count = count;
}
