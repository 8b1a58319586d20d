/* A request, as handlers see it.
 *
 * A handler reads its parameters, starts an operation, and names the step that takes the results:
 *
 *     static void spaces_arrived(struct web_request *r) {
 *         while ((rc = shoal_space_next(r->op, &space)) == 0) {
 *             space_format_json(&r->json, space);
 *         }
 *         if (web_has_result(r, rc)) {
 *             web_send(r);
 *         }
 *     }
 *     ...
 *     json_open_array(&r->json, "spaces");
 *     web_follow(r, shoal_space_list(r->shoal), spaces_arrived);
 *
 * The request owns its memory and its operation, so a handler has no cleanup path. Only the first response counts. */
#ifndef SHOAL_WEB_REQUEST_H
#define SHOAL_WEB_REQUEST_H

#include <bsd/sys/queue.h>
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "cli/gateways/http/server.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/gateways/http/encoding.h"
#include "cli/term/format.h"
#include "cli/gateways/web/routes.h"
#include "cli/term/json.h"
#include "node/base/buf.h"

#define WEB_DAY_MS ((uint64_t)24 * 3600 * 1000)
#define WEB_BODY_MAX 65536
#define WEB_PAGE_DEFAULT 200 /* entries of a listing */
#define WEB_PAGE_MAX 1000
#define WEB_HOST_SIZE 264

/* Parts of the server; see server.c. */
struct web_service {
    struct shoal *shoal; /* has admin access */
    struct web_handles *handles;
    struct web_sessions *sessions;
    struct web_attempts *attempts;
    struct web_monitor *monitor;
    struct web_scraper *scraper;
    const char *const *hosts; /* besides localhost and numeric addresses */
    size_t host_count;
    const char *base_path;
    const char *s3_url; /* or NULL */
    bool open_metrics, sse_for_clients;
    const char *assets_dir; /* or NULL */
    uint64_t started_ms;    /* since 1970, by the swarm's clock */
    uint32_t own_node;      /* whose socket the dashboard uses; 0 with a login */
    size_t zip_count;       /* likewise */
};

struct web_request {
    struct web_service *service;
    struct http_request *http;
    struct http_arena arena;
    const struct web_route *route; /* NULL: there is none */
    const char *path;              /* without the base path */
    char host[WEB_HOST_SIZE];      /* normalized */
    json_t *parameters;            /* an object */

    /* The user. These are NULL until the request has been authenticated. */
    const char *subject; /* see auth.h */
    struct shoal *shoal;
    const struct shoal_client *user;
    struct web_s3_user *s3;    /* NULL unless the user is an S3 key */
    struct web_handle *handle; /* NULL if `shoal` is that of the service */
    struct shoal_op *user_op;
    web_step *identified;
    const char *cookie, *csrf; /* of its session; NULL with a token */
    uint64_t expires_ms;       /* of the login, since 1970 */

    struct shoal_change_options condition; /* see preconditions.h */
    web_step *checked;
    struct web_new_record *record; /* see records.h */
    struct s3_bucket *bucket;      /* see public_access.h */
    web_step *bucket_loaded;
    int bucket_status;

    struct shoal_op *op;
    web_step *step;
    void *state;       /* the handler's */
    web_step *release; /* optional: frees what the state holds outside the arena */

    FILE *out;               /* the body of the response */
    struct json_writer json; /* writes the members of that body */
    char *text;
    size_t size;
    bool over; /* it has a response */

    /* A body or a streamed response; see struct http_handlers. */
    struct buf body;
    size_t (*sink)(struct web_request *r, const uint8_t *bytes, size_t size);
    web_step *body_ended;
    ssize_t (*source)(struct web_request *r, uint8_t *out, size_t size);
    size_t source_offset; /* for the source to use */

    bool waits;
    LIST_ENTRY(web_request) link;
};

struct web_request *web_request_new(struct web_service *service, struct http_request *http);
void web_request_free(struct web_request *r);
/* The value of the first header with this name, or NULL. */
const char *web_header(const struct web_request *r, const char *name);
/* Whether the request has If-Match or If-None-Match. SHOAL_ERR_PRECONDITION then has the status 412. */
bool web_is_conditional(const struct web_request *r);
/* "https" if the client uses TLS, directly or with a proxy, and otherwise "http". */
const char *web_scheme(const struct web_request *r);
/* Allocates `r->state`, zeroed. */
void *web_new_state(struct web_request *r, size_t size);

/* ---- operations ------------------------------------------------------------------------------------------------- */

/* Frees the previous operation, and calls `step` whenever this one may have a result. It fails after 30 seconds. */
void web_follow(struct web_request *r, struct shoal_op *op, web_step *step);
/* The same without a timeout, for a transfer. */
void web_follow_stream(struct web_request *r, struct shoal_op *op, web_step *step);
/* Responds with {} when the operation has succeeded. */
void web_finish(struct web_request *r, struct shoal_op *op);
/* Returns false if `rc` is SHOAL_PENDING, or an error of the operation, which it then sends. */
bool web_has_result(struct web_request *r, int rc);

/* Requests that wait for shared work. A request leaves the list when it is freed. */
LIST_HEAD(web_waiters, web_request);
void web_wait(struct web_request *r, struct web_waiters *list, web_step *step);
void web_wake_all(struct web_waiters *list);

/* ---- responses -------------------------------------------------------------------------------------------------- */

/* Closes `r->json`, and sends it with status 200. Bytes that are not UTF-8 become U+FFFD. */
void web_send(struct web_request *r);
/* The same after adding members. */
#define WEB_SEND(r, ...) (JSON_PUT(&(r)->json, __VA_ARGS__), web_send(r))
/* Sends a copy of the bytes. */
void web_send_bytes(struct web_request *r, unsigned status, const char *type, const void *bytes, size_t size);
/* Sends an error of libshoal with its usual HTTP status, or with the given one. */
void web_fail(struct web_request *r, int error, const char *format, ...) __attribute__((format(printf, 3, 4)));
void web_fail_as(struct web_request *r, unsigned status, int error, const char *message);
/* Adds the headers of every response. `policy` is its content security policy, and `caching` its Cache-Control. */
void web_add_policy(struct web_request *r, const char *policy, const char *caching);
#define WEB_POLICY_NOTHING "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

#endif
