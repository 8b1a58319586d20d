/* Finds the object that a request addresses, authorizes the access to it, and changes it in place. */
#ifndef SHOAL_S3_OBJECT_LOOKUP_H
#define SHOAL_S3_OBJECT_LOOKUP_H

#include "cli/gateways/s3/auth/actions.h"
#include "cli/gateways/s3/objects/object_record.h"
#include "cli/gateways/s3/request.h"

struct s3_address {
    const struct s3_bucket *bucket;
    const char *key, *name;
    bool has_version;
    struct shoal_version version;
    enum s3_action action;
    const char *new_tags; /* that the request sets, for the conditions of a policy */
    bool is_source;       /* of a copy */
};

/* Sets the version, which may be NULL, and the action that suits it. Returns false after responding with an error. */
bool s3_address_set_version(struct s3_request *r, struct s3_address *address, const char *version_id,
                            enum s3_action action, enum s3_action version_action);
/* The same for the key and the versionId of the request. */
bool s3_address_of_request(struct s3_request *r, enum s3_action action, enum s3_action version_action,
                           struct s3_address *out);

/* Decodes a description, or responds with an error and returns NULL. */
struct s3_object *s3_decode_or_fail(struct s3_request *r, const struct shoal_file *file);
/* Takes the description from a head or a get, for which shoal_file_info no longer returns SHOAL_PENDING. Responds with
 * an error and returns NULL if the object is missing, is a delete marker, or is not allowed to the caller. */
struct s3_object *s3_take_object(struct s3_request *r, const struct s3_address *address, struct shoal_op *op);
bool s3_allows_object(struct s3_request *r, const struct s3_address *address, enum s3_action action,
                      const struct s3_object *object);

/* These borrow r->state while they wait, so the request must not wait for anything else meanwhile. */
typedef void s3_object_step(struct s3_request *r, struct s3_object *o);
/* Calls `found`, or responds with an error. */
void s3_find_object(struct s3_request *r, const struct s3_address *address, s3_object_step *found);
/* Lets `change` modify the tags or the ACL of the request's object, stores it, and responds with `status`. `change` may
 * respond with an error instead. It is called again if another request changes the object first. */
void s3_change_object(struct s3_request *r, enum s3_action action, enum s3_action version_action,
                      s3_object_step *change, unsigned status);
void s3_change_object_at(struct s3_request *r, const struct s3_address *address, s3_object_step *change,
                         unsigned status);

/* Adds the id of a version under this header, unless the bucket has never had versioning. */
void s3_add_version_header(struct s3_request *r, const char *header, const struct s3_bucket *bucket,
                           const struct shoal_version *version, bool is_versioned);

#endif
