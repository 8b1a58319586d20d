/* Finds the operation of a request by its scope, method and subresource. */
#include "cli/gateways/s3/routes.h"

#include <string.h>

#include "crypto/check.h"

#define COPY_SUFFIX "+copy"

static const struct s3_route routes[] = {
#define ROW(operation, method, scope, selector, action, body, handler) \
    {S3_OP_##operation, #operation, method, scope, selector, action, body, handler},
    S3_ROUTES(ROW)
#undef ROW
        {.operation = S3_OPERATIONS},
};

const struct s3_route *s3_route_of(enum s3_operation operation) {
    CHECK(operation < S3_OPERATIONS);
    return &routes[operation];
}

static enum s3_scope scope_of(const struct s3_request *r) {
    if (r->on_website) {
        return S3_ON_WEBSITE;
    }
    if (r->key) {
        return S3_ON_OBJECT;
    }
    return r->bucket ? S3_ON_BUCKET : S3_ON_SERVICE;
}

/* Returns "" without a subresource, and NULL with several. A preflight request only repeats the URL of another one. */
static const char *subresource_of(const struct s3_request *r) {
    const char *found = "";
    if (strcmp(r->method, "OPTIONS") == 0) {
        return found;
    }
    for (size_t i = 0; i < r->query_count; i++) {
        const char *name = r->query[i].name;
        if (!s3_is_subresource(name)) {
            continue;
        }
        if (found[0] && strcmp(found, name) != 0) {
            return NULL;
        }
        found = name;
    }
    return found;
}

static bool has_selector(const struct s3_route *route, const char *subresource, const char *suffix) {
    return http_starts_with(route->selector, subresource) && strcmp(route->selector + strlen(subresource), suffix) == 0;
}

const struct s3_route *s3_route_find(const struct s3_request *r) {
    const enum s3_scope scope = scope_of(r);
    const char *subresource = subresource_of(r);
    if (!subresource) {
        return NULL;
    }
    const char *suffix = "";
    if (strcmp(r->method, "PUT") == 0 && s3_header(r, "x-amz-copy-source")) {
        suffix = COPY_SUFFIX;
    }
    for (const struct s3_route *route = routes; route->name; route++) {
        if (route->scope == scope && strcmp(route->method, r->method) == 0 &&
            has_selector(route, subresource, suffix)) {
            return route;
        }
    }
    return NULL;
}

const struct s3_route *s3_sts_route_named(const char *name) {
    for (const struct s3_route *route = routes; route->name; route++) {
        if (route->scope == S3_ON_STS && strcmp(route->name, name) == 0) {
            return route;
        }
    }
    return NULL;
}
