/* One S3 request, as its handler sees it.
 *
 * A handler is a chain of steps on the event loop. A step never blocks, and ends in one of three ways: it responds
 * (s3_send..., s3_fail...), it waits for an operation (s3_await, s3_follow), or it waits for the body (body.h).
 *
 *     static void object_removed(struct s3_request *r, struct shoal_op *op, int status) {
 *         if (status < 0) {
 *             s3_fail_op(r, op, status);
 *         } else {
 *             s3_send(r, 204);
 *         }
 *     }
 *     void s3_delete_object(struct s3_request *r) {
 *         s3_await(r, shoal_remove(r->shoal, r->name, NULL), object_removed);
 *     }
 *
 * The request owns its operations and its memory. After a complete response, or when the client has gone, no further
 * step runs; the operations are cancelled and everything is freed, but never during a step. So a handler has no cleanup
 * path. The first response counts, and later ones are ignored. */
#ifndef SHOAL_S3_REQUEST_H
#define SHOAL_S3_REQUEST_H

#include <sys/types.h>

#include "cli/lib/shoal.h"
#include "cli/gateways/s3/errors.h"
#include "cli/gateways/http/encoding.h"
#include "cli/gateways/s3/xml/xml.h"

#define S3_SIZE_UNKNOWN UINT64_MAX

enum s3_signature { S3_ANONYMOUS, S3_SIGV2, S3_SIGV4 };
enum s3_signed_in { S3_IN_HEADER, S3_IN_QUERY, S3_IN_FORM };

struct s3_request {
    struct shoal *shoal;
    struct s3_config *config;     /* config.h */
    struct http_arena arena;      /* freed with the request */
    const struct s3_route *route; /* routes.h */
    const char *id;               /* x-amz-request-id */
    uint64_t time_ms;             /* of its arrival, since 1970 */
    const char *region;           /* that the gateway reports */

    struct s3_keyring *keyring;            /* master_keys.h */
    const struct s3_element *default_cors; /* for a bucket without rules; or NULL */

    const char *method;
    const char *bucket; /* NULL for the service; decoded, and not validated */
    const char *key;    /* NULL for a bucket; decoded, 1 to 1024 bytes of UTF-8 */
    const char *name;   /* "BUCKET/KEY", or NULL */
    /* Names are in lowercase, and repeated headers are joined with commas. Content-Encoding has lost "aws-chunked".
     * The fields of a POST form replace the headers of their names, and its "acl" is also "x-amz-acl". The x-amz-
     * parameters of a presigned URL are also headers. */
    const struct http_pair *headers;
    size_t header_count;
    const struct http_pair *query; /* decoded */
    size_t query_count;
    /* These two describe the client, also behind a trusted proxy. */
    const char *client_address; /* numeric, without a port */
    const char *tls_version;    /* such as "1.3"; NULL without TLS */
    bool virtual_host;          /* the Host header names the bucket */
    bool on_website;            /* and not on the API */
    bool on_sts;                /* sts.h */

    const struct s3_token *token;             /* of temporary credentials, whose issuer is the caller; or NULL */
    struct s3_session_policy *session_policy; /* of that token, or NULL */

    enum s3_signature signature;
    enum s3_signed_in signed_in;
    const struct s3_key *caller;      /* NULL if anonymous; set by s3_load_key */
    const struct s3_bucket *settings; /* NULL if there is no such bucket; set by s3_authorize */
    void *access;                     /* for the functions of access.h */
    struct s3_lookup *lookup;         /* for those of lookup.h */
    struct s3_visit *visit;           /* for those of website_object.h */
    bool has_cors_headers;            /* cors.h has added those that apply */
    /* If it is set, it responds in the place of an error document. */
    void (*send_error)(struct s3_request *r, const struct s3_error_info *error);

    uint64_t body_size;  /* without aws-chunked framing; S3_SIZE_UNKNOWN if it is not declared and not yet received */
    const uint8_t *body; /* once it has been read whole; also terminated */
    void *state;         /* for the handler */
};

typedef void s3_step(struct s3_request *r);

/* These return NULL if there is none. The name of a header is in lowercase. A parameter without a value gives "". */
const char *s3_header(const struct s3_request *r, const char *name);
const char *s3_query(const struct s3_request *r, const char *name);
const char *s3_query_text(const struct s3_request *r, const char *name); /* "" in place of NULL */
/* The URL of the request's bucket with this key, or with none, as the client would address it. */
const char *s3_location(struct s3_request *r, const char *key);

/* Returns zeroed memory that lives as long as the request. It is never NULL. */
void *s3_alloc(struct s3_request *r, size_t size);
char *s3_printf(struct s3_request *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Calls `cleanup` when the request is freed: the latest first, and before its operations and memory go. */
void s3_defer(struct s3_request *r, void (*cleanup)(void *ctx), void *ctx);

/* The `window` for a download of this request. A few requests at a time get a large one, which bounds their sum. */
uint32_t s3_read_window(struct s3_request *r);

/* ---- waiting ---------------------------------------------------------------------------------------------------- */

/* Both functions take over `op`, and call `step` from the loop, never at once. Calling either again
 * with the same operation replaces its step. Any number of operations may be in progress. */
typedef void s3_op_step(struct s3_request *r, struct shoal_op *op, int status);
/* Calls `step` once, with the status of shoal_wait. Results stay valid until the request ends, or until s3_drop. */
void s3_await(struct s3_request *r, struct shoal_op *op, s3_op_step *step);
/* For a step of s3_await: returns `status` if it is an error, and else the result of shoal_file_info. */
int s3_file_result(struct shoal_op *op, int status, const struct shoal_file **ret_file);
/* For an operation with a stream of results or of input. Calls `step` with the status 0 whenever it may have a result,
 * may accept input or has ended. The step takes results until it gets SHOAL_PENDING. */
void s3_follow(struct s3_request *r, struct shoal_op *op, s3_op_step *step);
/* Cancels and frees an operation early, also from its own step. NULL is fine. */
void s3_drop(struct s3_request *r, struct shoal_op *op);
/* Calls `step` after this time. It replaces an earlier call that is still waiting. */
void s3_sleep(struct s3_request *r, uint64_t delay_ms, s3_step *step);
/* Continues a sink (body.h) or a source that has had to wait. It does nothing if there is none. */
void s3_resume(struct s3_request *r);
/* Whether the request has its complete response, or has lost its client. Only code that calls steps by itself needs
 * this. */
bool s3_is_over(const struct s3_request *r);

/* ---- responding ------------------------------------------------------------------------------------------------- */

/* Adds a response header, also to an error. Both texts are copied. A NULL value adds nothing, and control characters
 * become spaces. */
void s3_add_header(struct s3_request *r, const char *name, const char *value);
void s3_add_headerf(struct s3_request *r, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

void s3_send(struct s3_request *r, unsigned status);
/* The bytes are copied. */
void s3_send_bytes(struct s3_request *r, unsigned status, const void *bytes, size_t size);
/* Starts the response document, which the request owns. s3_send_xml closes its open elements and sends it. */
struct s3_xml *s3_begin_xml(struct s3_request *r, const char *root);
void s3_send_xml(struct s3_request *r, unsigned status);
/* Writes up to `size` bytes and returns their number. 0 waits for s3_resume, and -1 closes the connection. */
typedef ssize_t s3_source(struct s3_request *r, uint8_t *out, size_t size);
/* Sends `size` bytes as fast as the client reads them. Steps continue to run meanwhile, and s3_fail closes the
 * connection. For HEAD and for the status 304 this only sets Content-Length, and `source` may be NULL. */
void s3_send_stream(struct s3_request *r, unsigned status, uint64_t size, s3_source *source);

/* Sends an error document, with the default message or with this one. */
void s3_fail(struct s3_request *r, enum s3_error error);
void s3_failf(struct s3_request *r, enum s3_error error, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Sends the error, if there is one, and returns whether there is. */
bool s3_rejected(struct s3_request *r, struct s3_verdict verdict);
/* Sends s3_error_of(status) with the message of the operation. */
void s3_fail_op(struct s3_request *r, const struct shoal_op *op, int status);
/* Adds an element to the error document that follows. `name` is a constant. */
void s3_add_error_detail(struct s3_request *r, const char *name, const char *text);

/* Parses r->body. Responds with an error and returns NULL unless it is a document with this root. */
const struct s3_element *s3_read_xml(struct s3_request *r, const char *root);

#endif
