/* Validates CORS rules, and applies them to responses. */
#include "cli/gateways/s3/buckets/cors.h"

#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/buckets/config.h"
#include "crypto/check.h"
#include "crypto/count_of.h"

#define CORS_RULES_MAX 100
#define SCHEME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-.*"
#define HOST_CHARACTERS SCHEME_CHARACTERS "_:[]"
/* A browser ignores the wildcard for a request with cookies, so the headers that transfers need are also named. */
#define EXPOSED_HEADERS "ETag, Location, Date, Accept-Ranges, Content-Range, Content-Encoding, Content-Disposition, *"

static const char *const methods[] = {"GET", "HEAD", "PUT", "POST", "DELETE"};

static bool check_patterns(const struct s3_element *rule, const char *name, struct s3_refusal *why) {
    for (const struct s3_element *e = s3_xml_child(rule, name); e; e = s3_xml_next(e)) {
        if (strchr(e->text, '*') != strrchr(e->text, '*')) {
            return s3_refuse(why, S3_InvalidRequest, "The %s '%s' has more than one wildcard.", name, e->text);
        }
    }
    return true;
}

bool s3_cors_knows_method(const char *method) {
    for (size_t i = 0; i < COUNT_OF(methods); i++) {
        if (strcmp(method, methods[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool check_methods(const struct s3_element *rule, struct s3_refusal *why) {
    for (const struct s3_element *e = s3_xml_child(rule, "AllowedMethod"); e; e = s3_xml_next(e)) {
        if (!s3_cors_knows_method(e->text)) {
            return s3_refuse(why, S3_InvalidRequest, "The method '%s' is not GET, HEAD, PUT, POST or DELETE.", e->text);
        }
    }
    return true;
}

static bool check_rule(const struct s3_element *rule, struct s3_refusal *why) {
    if (!s3_expect_children(rule, "ID? AllowedOrigin+ AllowedMethod+ AllowedHeader* ExposeHeader* MaxAgeSeconds?",
                            why)) {
        return false;
    }
    if (!check_patterns(rule, "AllowedOrigin", why) || !check_patterns(rule, "AllowedHeader", why)) {
        return false;
    }
    if (!check_methods(rule, why)) {
        return false;
    }
    return s3_child_number(rule, "MaxAgeSeconds", 0, INT32_MAX, &(uint64_t){0}, why);
}

bool s3_cors_check(const struct s3_element *root, struct s3_refusal *why) {
    if (!s3_expect_children(root, "/CORSRule+", why)) {
        return false;
    }
    if (s3_count_children(root, "CORSRule") > CORS_RULES_MAX) {
        return s3_refuse(why, S3_InvalidRequest, "A bucket can have at most %d CORS rules.", CORS_RULES_MAX);
    }
    for (const struct s3_element *rule = root->children; rule; rule = rule->next) {
        if (!check_rule(rule, why)) {
            return false;
        }
    }
    return true;
}

bool s3_cors_is_origin_pattern(const char *text) {
    if (strcmp(text, "*") == 0) {
        return true;
    }
    const char *separator = text + strspn(text, SCHEME_CHARACTERS);
    if (separator == text || !http_starts_with(separator, "://") || strchr(text, '*') != strrchr(text, '*')) {
        return false;
    }
    const char *host = separator + strlen("://");
    return host[0] != '\0' && host[strspn(host, HOST_CHARACTERS)] == '\0';
}

static struct s3_element *prepend_child(struct http_arena *arena, struct s3_element *parent, const char *name,
                                        const char *text) {
    struct s3_element *child = http_arena_alloc(arena, sizeof(*child));
    *child = (struct s3_element){.name = name, .text = text, .next = parent->children};
    parent->children = child;
    return child;
}

const struct s3_element *s3_cors_for_origins(struct http_arena *arena, const char *const *origins, size_t count) {
    struct s3_element *root = prepend_child(arena, &(struct s3_element){0}, "CORSConfiguration", "");
    struct s3_element *rule = prepend_child(arena, root, "CORSRule", "");
    for (size_t i = count; i > 0; i--) {
        (void)prepend_child(arena, rule, "AllowedOrigin", origins[i - 1]);
    }
    for (size_t i = 0; i < COUNT_OF(methods); i++) {
        (void)prepend_child(arena, rule, "AllowedMethod", methods[i]);
    }
    (void)prepend_child(arena, rule, "AllowedHeader", "*");
    (void)prepend_child(arena, rule, "ExposeHeader", EXPOSED_HEADERS);
    CHECK(s3_cors_check(root, &(struct s3_refusal){0}));
    return root;
}

/* A pattern has at most one '*'. */
static bool pattern_matches(const char *pattern, const char *text, size_t size) {
    const size_t head_size = strcspn(pattern, "*");
    if (size < head_size || strncasecmp(text, pattern, head_size) != 0) {
        return false;
    }
    if (pattern[head_size] == '\0') {
        return size == head_size;
    }
    const char *tail = pattern + head_size + 1;
    const size_t tail_size = strlen(tail);
    return size >= head_size + tail_size && strncasecmp(text + size - tail_size, tail, tail_size) == 0;
}

/* Returns the first of the rule's patterns with this name that matches the text. */
static const char *find_match(const struct s3_element *rule, const char *name, const char *text, size_t size) {
    for (const struct s3_element *e = s3_xml_child(rule, name); e; e = s3_xml_next(e)) {
        if (pattern_matches(e->text, text, size)) {
            return e->text;
        }
    }
    return NULL;
}

static bool allows_headers(const struct s3_element *rule, const char *list) {
    if (!list) {
        return true;
    }
    for (list += strspn(list, ", \t"); *list != '\0'; list += strspn(list, ", \t")) {
        size_t size = strcspn(list, ", \t");
        if (!find_match(rule, "AllowedHeader", list, size)) {
            return false;
        }
        list += size;
    }
    return true;
}

static void add_list(struct s3_request *r, const char *header, const struct s3_element *first) {
    struct buf list;
    buf_init(&list, SHOAL_VALUE_MAX);
    for (const struct s3_element *e = first; e; e = s3_xml_next(e)) {
        buf_append(&list, e->text, strlen(e->text));
        if (s3_xml_next(e)) {
            buf_append(&list, ", ", 2);
        } else {
            buf_append(&list, "", 1);
        }
    }
    if (!list.error) {
        s3_add_header(r, header, (const char *)list.bytes);
    }
    buf_release(&list);
}

bool s3_cors_add_headers(struct s3_request *r, const struct s3_bucket *bucket) {
    const struct s3_element *root = bucket && bucket->cors ? bucket->cors : r->default_cors;
    r->has_cors_headers = true;
    if (!root) {
        return false;
    }
    const char *origin = s3_header(r, "origin"), *requested = s3_header(r, "access-control-request-method");
    const char *method = requested ? requested : r->method, *headers = s3_header(r, "access-control-request-headers");
    /* A cache must not reuse even a response without CORS headers for another origin. */
    s3_add_header(r, "Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
    for (const struct s3_element *rule = root->children; origin && rule; rule = rule->next) {
        const char *pattern = find_match(rule, "AllowedOrigin", origin, strlen(origin));
        if (pattern && find_match(rule, "AllowedMethod", method, strlen(method)) && allows_headers(rule, headers)) {
            if (strcmp(pattern, "*") == 0) {
                s3_add_header(r, "Access-Control-Allow-Origin", "*");
            } else {
                s3_add_header(r, "Access-Control-Allow-Origin", origin);
                s3_add_header(r, "Access-Control-Allow-Credentials", "true");
            }
            if (headers && headers[0]) {
                s3_add_header(r, "Access-Control-Allow-Headers", http_lowercase(&r->arena, headers, strlen(headers)));
            }
            s3_add_header(r, "Access-Control-Max-Age", s3_xml_child_text(rule, "MaxAgeSeconds"));
            add_list(r, "Access-Control-Allow-Methods", s3_xml_child(rule, "AllowedMethod"));
            add_list(r, "Access-Control-Expose-Headers", s3_xml_child(rule, "ExposeHeader"));
            return true;
        }
    }
    return false;
}

void s3_cors_add_to_error(struct s3_request *r) {
    if (r->has_cors_headers || strcmp(r->method, "OPTIONS") == 0 || !s3_header(r, "origin")) {
        return;
    }
    struct s3_bucket *bucket = NULL;
    if (r->bucket) {
        bucket = s3_config_presumed_bucket(r->config, r->bucket, S3_SETTING_CORS);
    }
    (void)s3_cors_add_headers(r, bucket);
    s3_bucket_unref(bucket);
}
