/* Takes a request from its head to its handler: the host, the route, the user, the rights and the parameters. */
#include "cli/gateways/web/dispatch.h"

#include "cli/term/client_print.h"
#include "cli/gateways/web/auth.h"
#include "cli/gateways/web/origin.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/s3_user.h"
#include "crypto/count_of.h"

static const struct web_route routes[] = {
#define WEB_ROUTE_ROW(method, path, need, handler, parameters) \
    {#method, path, WEB_##need, web_route_##handler, parameters},
    WEB_ROUTES(WEB_ROUTE_ROW)
#undef WEB_ROUTE_ROW
};

static bool has_path(const struct web_route *route, const char *path) {
    const size_t size = strcspn(route->path, "*");
    if (route->path[size] == '*') {
        return strncmp(route->path, path, size) == 0;
    }
    return strcmp(route->path, path) == 0;
}

static const struct web_route *find_route(const char *method, const char *path) {
    if (strcmp(method, "HEAD") == 0) {
        method = "GET";
    }
    for (size_t i = 0; i < COUNT_OF(routes); i++) {
        if (has_path(&routes[i], path) && strcmp(routes[i].method, method) == 0) {
            return &routes[i];
        }
    }
    return NULL;
}

static void refuse_route(struct web_request *r) {
    const char *allowed = NULL;
    for (size_t i = 0; i < COUNT_OF(routes); i++) {
        if (has_path(&routes[i], r->path)) {
            if (allowed) {
                allowed = http_arena_printf(&r->arena, "%s, %s", allowed, routes[i].method);
            } else {
                allowed = routes[i].method;
            }
        }
    }

    if (allowed) {
        http_add_header(r->http, "Allow", allowed);
        web_fail_as(r, 405, SHOAL_ERR_INVALID, http_arena_printf(&r->arena, "this path takes only %s", allowed));
    } else {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "the dashboard has no such path");
    }
}

/* ---- parameters ------------------------------------------------------------------------------------------------- */

static size_t collect_body(struct web_request *r, const uint8_t *bytes, size_t size) {
    buf_append(&r->body, bytes, size);
    if (r->body.error) {
        web_fail(r, SHOAL_ERR_TOO_LARGE, "the body exceeds 64 KiB");
    }
    return size;
}

static void body_collected(struct web_request *r) {
    if (web_parse_body(r)) {
        web_s3_authorize(r, r->route->handler);
    }
}

/* A change must not ignore its condition. */
static bool takes_conditions(const struct web_route *route) {
    return strcmp(route->method, "GET") == 0 || route->handler == web_route_upload ||
           route->handler == web_route_remove_file;
}

static void run_route(struct web_request *r) {
    if (web_is_conditional(r) && !takes_conditions(r->route)) {
        web_fail(r, SHOAL_ERR_INVALID, "this route does not support If-Match and If-None-Match");
    } else if (web_header(r, "If-Unmodified-Since") && strcmp(r->route->method, "GET") != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "the dashboard does not support If-Unmodified-Since; use If-Match");
    } else if (strcmp(r->route->method, "POST") == 0 || strcmp(r->route->method, "PATCH") == 0) {
        r->sink = collect_body;
        r->body_ended = body_collected;
        http_read_body(r->http);
    } else if (web_parse_query(r)) {
        web_s3_authorize(r, r->route->handler);
    }
}

/* ---- rights ----------------------------------------------------------------------------------------------------- */

static void user_identified(struct web_request *r) {
    r->http->admitted = true;
    if (!r->route) {
        refuse_route(r);
        return;
    }

    const enum web_need need = r->route->need;
    enum shoal_access access;
    if (need == WEB_ADMIN) {
        access = SHOAL_ACCESS_ADMIN;
    } else if (need == WEB_WRITE) {
        access = SHOAL_ACCESS_WRITE;
    } else {
        access = SHOAL_ACCESS_READ;
    }

    const bool is_status = need == WEB_MONITOR || need == WEB_METRICS;
    const bool writes_somewhere = need == WEB_WRITE && r->user->write_prefix_count > 0;
    const bool lacks_access = r->user->access < access && !writes_somewhere;
    const bool shows_whole_swarm = need == WEB_SWARM || is_status;
    if (r->s3 && !web_s3_may_use(r->route)) {
        web_fail(r, SHOAL_ERR_DENIED, "permission denied: an S3 key gives access only to files");
    } else if (lacks_access || (r->user->monitor && !is_status)) {
        web_fail(r, SHOAL_ERR_DENIED, "permission denied: this needs %s access, and client %s has %s access",
                 shoal_access_name(access), r->user->name, client_access_name(r->user));
    } else if (shows_whole_swarm && r->user->prefix_count > 0 && !r->user->monitor) {
        web_fail(r, SHOAL_ERR_DENIED,
                 "permission denied: this shows the whole swarm, and client %s is limited to prefixes", r->user->name);
    } else {
        run_route(r);
    }
}

static bool needs_user(const struct web_request *r) {
    if (!r->route) {
        return true;
    }
    if (r->route->need == WEB_METRICS) {
        return !r->service->open_metrics;
    }
    return r->route->need != WEB_NOTHING && r->route->need != WEB_CODE;
}

/* ---- events of the server --------------------------------------------------------------------------------------- */

/* A proxy may pass the base path on, or remove it. */
static const char *without_base(const char *path, const char *base) {
    if (http_starts_with(path, base) && path[strlen(base)] == '/') {
        return path + strlen(base);
    }
    return path;
}

/* Redirects BASE to BASE/, because the relative addresses in the pages need the final slash. */
static void add_slash(struct web_request *r) {
    http_add_header(r->http, "Location", http_arena_printf(&r->arena, "%s/", r->path));
    web_send_bytes(r, 308, "text/plain", "", 0);
}

static bool accept_host(struct web_request *r) {
    const char *host = web_header(r, "Host");
    if (!host) {
        return false;
    }
    if (!web_normalize_host(host, r->host)) {
        return false;
    }
    return web_host_is_allowed(r->host, r->service->hosts, r->service->host_count);
}

static void head_arrived(struct http_request *http, void *ctx) {
    struct web_service *service = ctx;
    struct web_request *r = web_request_new(service, http);
    http->data = r;

    r->path = without_base(http_arena_copy(&r->arena, http->target, strcspn(http->target, "?")), service->base_path);
    r->route = find_route(http->method, r->path);
    if (http->head_too_large) {
        web_fail_as(r, 431, SHOAL_ERR_TOO_LARGE, "the address and the headers exceed 32 KiB");
    } else if (!accept_host(r)) {
        web_fail_as(r, 421, SHOAL_ERR_DENIED,
                    "the dashboard does not serve this host name; add it with 'shoal web --host NAME'");
    } else if (!r->route && r->path[0] != '\0' && strcmp(r->path, service->base_path) == 0) {
        add_slash(r);
    } else if (needs_user(r)) {
        web_authenticate(r, user_identified);
    } else {
        run_route(r);
    }
}

static size_t body_arrived(struct http_request *http, const uint8_t *bytes, size_t size) {
    struct web_request *r = http->data;
    return r->sink(r, bytes, size);
}

static void body_ended(struct http_request *http) {
    struct web_request *r = http->data;
    r->body_ended(r);
}

static ssize_t response_wanted(struct http_request *http, uint8_t *out, size_t size) {
    struct web_request *r = http->data;
    return r->source(r, out, size);
}

static void request_finished(struct http_request *http) {
    web_request_free(http->data);
}

const struct http_handlers web_http_handlers = {.head = head_arrived,
                                                .body = body_arrived,
                                                .body_end = body_ended,
                                                .fill = response_wanted,
                                                .finished = request_finished};
