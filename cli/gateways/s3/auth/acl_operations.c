/* Reads and replaces the ACLs of buckets and objects. */
#include "cli/gateways/s3/auth/acl_request.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/auth/grantees.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/s3/buckets/lookup.h"
#include "cli/gateways/s3/objects/object_lookup.h"
#include "cli/gateways/s3/routes.h"

static void send_acl(struct s3_request *r, const char *acl, const char *owner) {
    bool disabled = r->settings->ownership == S3_BUCKET_OWNER_ENFORCED || r->settings->key_policy;
    const char *shown = s3_acl_map_grantees(&r->arena, acl && !disabled ? acl : "", s3_config_user_name, r->config);
    s3_acl_write(s3_begin_xml(r, "AccessControlPolicy"), shown, s3_user_name(r, owner));
    s3_send_xml(r, 200);
}

/* Returns the ACL in the headers or in the body, or NULL after responding with an error. */
static const char *read_acl(struct s3_request *r, const char *owner) {
    const struct s3_acl_owners owners = {s3_user_name(r, owner), s3_user_name(r, r->settings->record.owner)};
    char *acl = s3_alloc(r, S3_ACL_TEXT_MAX);
    bool in_headers = s3_acl_in_headers(r->headers, r->header_count);
    struct s3_refusal why;
    if (r->settings->ownership == S3_BUCKET_OWNER_ENFORCED) {
        s3_fail(r, S3_AccessControlListNotSupported);
        return NULL;
    }
    if (in_headers == (r->body_size > 0)) {
        s3_failf(r, in_headers ? S3_UnexpectedContent : S3_MissingSecurityHeader,
                 "The request needs an ACL either in its headers or in its body.");
        return NULL;
    }

    bool valid;
    if (in_headers) {
        valid = s3_acl_from_headers(r->headers, r->header_count, owners, acl, &why);
    } else {
        const struct s3_element *root = s3_read_xml(r, "AccessControlPolicy");
        if (!root) {
            return NULL;
        }
        valid = s3_acl_from_xml(root, owners.resource, acl, &why);
    }
    if (!valid) {
        s3_fail_as(r, &why);
        return NULL;
    }

    if (!s3_acl_accept(r, r->settings, acl)) {
        return NULL;
    }
    return acl;
}

void s3_get_bucket_acl(struct s3_request *r) {
    send_acl(r, r->settings->acl, r->settings->record.owner);
}

void s3_put_bucket_acl(struct s3_request *r) {
    const char *acl = read_acl(r, r->settings->record.owner);
    if (acl) {
        s3_store_setting(r, S3_SETTING_ACL, acl[0] != '\0' ? acl : NULL, 200);
    }
}

static void send_object_acl(struct s3_request *r, struct s3_object *object) {
    s3_add_version_header(r, "x-amz-version-id", r->settings, &object->version, object->is_versioned);
    send_acl(r, object->acl, s3_object_owner(r->settings, object->summary.owner));
}

void s3_get_object_acl(struct s3_request *r) {
    struct s3_address *address = s3_alloc(r, sizeof(*address));
    if (s3_address_of_request(r, S3_GET_OBJECT_ACL, S3_GET_OBJECT_VERSION_ACL, address)) {
        s3_find_object(r, address, send_object_acl);
    }
}

static void replace_object_acl(struct s3_request *r, struct s3_object *object) {
    object->acl = read_acl(r, s3_object_owner(r->settings, object->summary.owner));
}

void s3_put_object_acl(struct s3_request *r) {
    s3_change_object(r, S3_PUT_OBJECT_ACL, S3_PUT_OBJECT_VERSION_ACL, replace_object_acl, 200);
}
