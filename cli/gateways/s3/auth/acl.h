/* Access control lists. Pure.
 *
 * An ACL is stored as text: grants such as "alice=1 *all=1", each with a key's ID or a group, and a permission as one
 * hexadecimal digit. The empty text is the private ACL, which grants the owner full control; "-" has no grants. */
#ifndef SHOAL_S3_ACL_H
#define SHOAL_S3_ACL_H

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/s3/xml/document.h"
#include "cli/gateways/http/encoding.h"

#define S3_ACL_TEXT_MAX 2048

enum s3_permission {
    S3_PERMISSION_NONE = 0,
    S3_PERMISSION_READ = 1,
    S3_PERMISSION_WRITE = 2,
    S3_PERMISSION_READ_ACP = 4,
    S3_PERMISSION_WRITE_ACP = 8,
    S3_PERMISSION_FULL_CONTROL = 15
};

struct s3_grant {
    char grantee[S3_USER_MAX + 1]; /* a group begins with '*' */
    unsigned permission;
};
/* Advances *at, which starts as the text. Returns false at the end. */
bool s3_acl_next(const char **at, struct s3_grant *out);
/* The permissions of a user, who is NULL if anonymous. Grants to groups count only `with_public`. */
unsigned s3_acl_permissions(const char *acl, const char *user, bool with_public);
bool s3_acl_is_public(const char *acl);
/* The name of a key, or words for a group. */
const char *s3_acl_grantee_text(const char *grantee);

struct s3_acl_owners {
    const char *resource, *bucket;
};
bool s3_acl_in_headers(const struct http_pair *headers, size_t count);
/* Reads x-amz-acl or the x-amz-grant- headers. Without them the ACL is private. */
bool s3_acl_from_headers(const struct http_pair *headers, size_t count, struct s3_acl_owners owners,
                         char out[S3_ACL_TEXT_MAX], struct s3_refusal *why);
/* Reads an <AccessControlPolicy>. */
bool s3_acl_from_xml(const struct s3_element *root, const char *owner, char out[S3_ACL_TEXT_MAX],
                     struct s3_refusal *why);
/* Writes the children of an <AccessControlPolicy>, with the grants to groups first. */
void s3_acl_write(struct s3_xml *xml, const char *acl, const char *owner);
/* Writes an element such as <Owner> with the ID and the display name of a user. */
void s3_xml_user(struct s3_xml *xml, const char *element, const char *user);

#endif
