/* The operations of the gateway. A request that matches no row gets NotImplemented. */
#ifndef SHOAL_S3_ROUTES_H
#define SHOAL_S3_ROUTES_H

#include "cli/s3/actions.h"
#include "cli/s3/request.h"

enum s3_scope { S3_ON_SERVICE, S3_ON_BUCKET, S3_ON_OBJECT };
enum s3_body_kind {
    S3_BODY_NONE,     /* a body is ignored */
    S3_BODY_DOCUMENT, /* at most 2 MiB; it is verified and in r->body when the handler starts */
    S3_BODY_PARTS,    /* the same, but the x-amz-checksum- headers describe the object and not the body */
    S3_BODY_STREAM,   /* the handler uses body.h */
    S3_BODY_FORM      /* the same for the file of a POST form; the policy is verified, and r->key is set */
};

/* X(operation, method, scope, selector, action, body, handler)
 *
 * The selector is a subresource in the query, or "" for a request without one. It may be followed by "+copy", which
 * requires x-amz-copy-source. "list-type" counts as a subresource; "versionId" and "partNumber" do not. The action is
 * checked by s3_authorize before the handler starts. */
/* clang-format off */
#define S3_BUCKET_ROUTES(X) \
    /* The end of the operations on the service and on buckets. */

#define S3_OBJECT_ROUTES(X) \
    /* The end of the operations on objects. */
/* clang-format on */

#define S3_ROUTES(X) S3_OBJECT_ROUTES(X) S3_BUCKET_ROUTES(X)

#define S3_DECLARE_HANDLER(operation, method, scope, selector, action, body, handler) s3_step handler;
S3_ROUTES(S3_DECLARE_HANDLER)

enum s3_operation {
#define S3_OPERATION_CONSTANT(operation, method, scope, selector, action, body, handler) S3_OP_##operation,
    S3_ROUTES(S3_OPERATION_CONSTANT)
#undef S3_OPERATION_CONSTANT
        S3_OPERATIONS
};

struct s3_route {
    enum s3_operation operation;
    const char *name, *method;
    enum s3_scope scope;
    const char *selector;
    enum s3_action action;
    enum s3_body_kind body;
    s3_step *handler;
};

const struct s3_route *s3_route_of(enum s3_operation operation);
/* Returns NULL if no row matches. OPTIONS ignores the selector. */
const struct s3_route *s3_route_find(const struct s3_request *r);
/* Whether a query parameter selects an operation of S3, supported or not. */
bool s3_is_subresource(const char *name);

#endif
