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

const struct s3_route *s3_route_find(const struct s3_request *r) {
    enum s3_scope scope;
    if (r->on_website) {
        scope = S3_ON_WEBSITE;
    } else if (r->key) {
        scope = S3_ON_OBJECT;
    } else if (r->bucket) {
        scope = S3_ON_BUCKET;
    } else {
        scope = S3_ON_SERVICE;
    }
    const char *selector = "";
    for (size_t i = 0; i < r->query_count && strcmp(r->method, "OPTIONS") != 0; i++) {
        if (s3_is_subresource(r->query[i].name)) {
            if (selector[0] && strcmp(selector, r->query[i].name) != 0) {
                return NULL;
            }
            selector = r->query[i].name;
        }
    }
    const char *suffix = "";
    if (strcmp(r->method, "PUT") == 0 && s3_header(r, "x-amz-copy-source")) {
        suffix = COPY_SUFFIX;
    }
    for (const struct s3_route *route = routes; route->name; route++) {
        if (route->scope == scope && strcmp(route->method, r->method) == 0 &&
            http_starts_with(route->selector, selector) && strcmp(route->selector + strlen(selector), suffix) == 0) {
            return route;
        }
    }
    return NULL;
}
