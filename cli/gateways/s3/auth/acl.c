/* Converts ACLs between headers, XML and their stored text. */
#include "cli/gateways/s3/auth/acl.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "crypto/count_of.h"

#define EVERYONE "*all"
#define ALL_KEYS "*keys"
#define LOG_DELIVERY "*log"
#define GRANTEE_TEXT_MAX 128
#define GRANTEE_OF_TYPE(type) "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"" type "\""

static const struct http_pair groups[] = {{EVERYONE, "http://acs.amazonaws.com/groups/global/AllUsers"},
                                          {ALL_KEYS, "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"},
                                          {LOG_DELIVERY, "http://acs.amazonaws.com/groups/s3/LogDelivery"}};

static const struct permission_name {
    unsigned permission;
    const char *name, *header;
} permissions[] = {{S3_PERMISSION_READ, "READ", "x-amz-grant-read"},
                   {S3_PERMISSION_WRITE, "WRITE", "x-amz-grant-write"},
                   {S3_PERMISSION_READ_ACP, "READ_ACP", "x-amz-grant-read-acp"},
                   {S3_PERMISSION_WRITE_ACP, "WRITE_ACP", "x-amz-grant-write-acp"},
                   {S3_PERMISSION_FULL_CONTROL, "FULL_CONTROL", "x-amz-grant-full-control"}};

/* Each also grants the owner full control. A NULL grantee is the bucket's owner. */
static const struct canned_acl {
    const char *name, *grantee;
    unsigned permissions[2];
} canned_acls[] = {{"private", NULL, {0}},
                   {"aws-exec-read", NULL, {0}},
                   {"public-read", EVERYONE, {S3_PERMISSION_READ}},
                   {"public-read-write", EVERYONE, {S3_PERMISSION_READ, S3_PERMISSION_WRITE}},
                   {"authenticated-read", ALL_KEYS, {S3_PERMISSION_READ}},
                   {"log-delivery-write", LOG_DELIVERY, {S3_PERMISSION_WRITE, S3_PERMISSION_READ_ACP}},
                   {"bucket-owner-read", NULL, {S3_PERMISSION_READ}},
                   {"bucket-owner-full-control", NULL, {S3_PERMISSION_FULL_CONTROL}}};

bool s3_acl_next(const char **at, struct s3_grant *out) {
    const char *grant = *at + strspn(*at, " ");
    size_t size = strcspn(grant, "=");
    if (size > S3_USER_MAX || grant[size] != '=' || grant[size + 1] == '\0') {
        return false;
    }
    memcpy(out->grantee, grant, size);
    out->grantee[size] = '\0';
    out->permission = (unsigned)strtoul((const char[]){grant[size + 1], '\0'}, NULL, 16);
    *at = grant + size + 2;
    return true;
}

unsigned s3_acl_permissions(const char *acl, const char *user, bool with_public) {
    struct s3_grant grant;
    unsigned granted = 0;
    while (s3_acl_next(&acl, &grant)) {
        bool in_group = strcmp(grant.grantee, EVERYONE) == 0 || (user && strcmp(grant.grantee, ALL_KEYS) == 0);
        if ((in_group && with_public) || (user && strcmp(grant.grantee, user) == 0)) {
            granted |= grant.permission;
        }
    }
    return granted;
}

const char *s3_acl_grantee_text(const char *grantee) {
    if (strcmp(grantee, EVERYONE) == 0) {
        return "anyone";
    }
    if (strcmp(grantee, ALL_KEYS) == 0) {
        return "every key";
    }
    return strcmp(grantee, LOG_DELIVERY) == 0 ? "the group LogDelivery" : grantee;
}

bool s3_acl_is_public(const char *acl) {
    return strstr(acl, EVERYONE "=") || strstr(acl, ALL_KEYS "=");
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

static bool add_grant(char acl[S3_ACL_TEXT_MAX], const char *grantee, unsigned permission, struct s3_refusal *why) {
    size_t used = strlen(acl);
    size_t size = (size_t)snprintf(acl + used, S3_ACL_TEXT_MAX - used, "%s%s=%x", used ? " " : "", grantee, permission);
    if (used + size >= S3_ACL_TEXT_MAX) {
        return s3_refuse(why, S3_MalformedACLError, "The ACL has too many grants; use a bucket policy.");
    }
    return true;
}

/* `type` is spelled as in a header. */
static bool add_grantee(char acl[S3_ACL_TEXT_MAX], const char *type, const char *value, unsigned permission,
                        struct s3_refusal *why) {
    if (strcasecmp(type, "emailAddress") == 0) {
        return s3_refuse(why, S3_UnresolvableGrantByEmailAddress, "Grant rights by ID, which is the name of a key.");
    }
    if (strcasecmp(type, "id") == 0 && s3_user_is_valid(value)) {
        return add_grant(acl, value, permission, why);
    }
    for (size_t i = 0; i < COUNT_OF(groups) && strcasecmp(type, "uri") == 0; i++) {
        if (strcmp(value, groups[i].value) == 0) {
            return add_grant(acl, groups[i].name, permission, why);
        }
    }
    return s3_refuse(why, S3_InvalidArgument, "The grantee '%s' is neither the name of a key nor a group.", value);
}

/* An ACL that only grants the owner full control is the default, and is stored as the empty text. */
static void shorten_private(char acl[S3_ACL_TEXT_MAX], const char *owner) {
    size_t size = strlen(owner);
    if (strncmp(acl, owner, size) == 0 && strcmp(acl + size, "=f") == 0) {
        acl[0] = '\0';
    }
}

static bool add_canned(char acl[S3_ACL_TEXT_MAX], const char *name, struct s3_acl_owners owners,
                       struct s3_refusal *why) {
    for (const struct canned_acl *c = canned_acls; c < canned_acls + COUNT_OF(canned_acls); c++) {
        if (strcmp(name, c->name) == 0) {
            const char *grantee = c->grantee ? c->grantee : owners.bucket;
            for (size_t i = 0; i < 2 && c->permissions[i] != 0 && strcmp(grantee, owners.resource) != 0; i++) {
                if (!add_grant(acl, grantee, c->permissions[i], why)) {
                    return false;
                }
            }
            return add_grant(acl, owners.resource, S3_PERMISSION_FULL_CONTROL, why);
        }
    }
    return s3_refuse(why, S3_InvalidArgument, "'%s' is not a canned ACL.", name);
}

/* Reads a list such as: id="alice", uri="http://..." */
static bool add_listed(char acl[S3_ACL_TEXT_MAX], const char *list, unsigned permission, struct s3_refusal *why) {
    do {
        char type[GRANTEE_TEXT_MAX], value[GRANTEE_TEXT_MAX];
        list += strspn(list, ", ");
        size_t size = strcspn(list, "= ,");
        (void)snprintf(type, sizeof(type), "%.*s", (int)size, list);
        list += size + strspn(list + size, "= \"");
        size = strcspn(list, "\" ,");
        (void)snprintf(value, sizeof(value), "%.*s", (int)size, list);
        list += size + strspn(list + size, "\" ,");
        if (!add_grantee(acl, type, value, permission, why)) {
            return false;
        }
    } while (*list != '\0');
    return true;
}

static const char *header_value(const struct http_pair *headers, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++) {
        if (strcmp(headers[i].name, name) == 0 && headers[i].value[0] != '\0') {
            return headers[i].value;
        }
    }
    return NULL;
}

bool s3_acl_in_headers(const struct http_pair *headers, size_t count) {
    bool found = header_value(headers, count, "x-amz-acl") != NULL;
    for (size_t i = 0; i < COUNT_OF(permissions); i++) {
        found = found || header_value(headers, count, permissions[i].header);
    }
    return found;
}

bool s3_acl_from_headers(const struct http_pair *headers, size_t count, struct s3_acl_owners owners,
                         char out[S3_ACL_TEXT_MAX], struct s3_refusal *why) {
    const char *canned = header_value(headers, count, "x-amz-acl");
    out[0] = '\0';
    for (size_t i = 0; i < COUNT_OF(permissions); i++) {
        const char *list = header_value(headers, count, permissions[i].header);
        if (list && canned) {
            return s3_refuse(why, S3_InvalidRequest, "A request cannot have both a canned ACL and grants.");
        }
        if (list && !add_listed(out, list, permissions[i].permission, why)) {
            return false;
        }
    }
    if (canned && !add_canned(out, canned, owners, why)) {
        return false;
    }
    shorten_private(out, owners.resource);
    return true;
}

static bool add_element(char acl[S3_ACL_TEXT_MAX], const struct s3_element *grant, struct s3_refusal *why) {
    static const char *const types[] = {"ID", "URI", "EmailAddress"};
    const struct s3_element *grantee = s3_xml_child(grant, "Grantee");
    if (!s3_expect_children(grant, "/Grantee Permission", why) ||
        !s3_expect_children(grantee, "ID? DisplayName? URI? EmailAddress? Type?", why)) {
        return false;
    }
    for (size_t i = 0; i < COUNT_OF(permissions); i++) {
        if (strcmp(s3_xml_child_text(grant, "Permission"), permissions[i].name) != 0) {
            continue;
        }
        for (size_t k = 0; k < COUNT_OF(types); k++) {
            const char *value = s3_xml_child_text(grantee, types[k]);
            if (value && value[0] != '\0') {
                return add_grantee(acl, types[k], value, permissions[i].permission, why);
            }
        }
    }
    return s3_refuse(why, S3_MalformedACLError, "A grant has no grantee, or an unknown permission.");
}

bool s3_acl_from_xml(const struct s3_element *root, const char *owner, char out[S3_ACL_TEXT_MAX],
                     struct s3_refusal *why) {
    const struct s3_element *list = s3_xml_child(root, "AccessControlList");
    const char *named_owner = s3_xml_child_text(s3_xml_child(root, "Owner"), "ID");
    bool valid =
        s3_expect_children(root, "/Owner? /AccessControlList?", why) && s3_expect_children(list, "/Grant*", why);
    out[0] = '\0';
    for (const struct s3_element *grant = s3_xml_child(list, "Grant"); valid && grant; grant = s3_xml_next(grant)) {
        valid = add_element(out, grant, why);
    }
    if (!valid) {
        if (why->error == S3_MalformedXML) {
            why->error = S3_MalformedACLError;
        }
        return false;
    }

    if (named_owner && named_owner[0] != '\0' && strcmp(named_owner, owner) != 0) {
        return s3_refuse(why, S3_AccessDenied, "An ACL cannot change the owner, which is '%s'.", owner);
    }
    if (out[0] == '\0') {
        /* The empty text means "private", so an ACL without any grant needs another spelling. */
        memcpy(out, "-", 2);
    }
    shorten_private(out, owner);
    return true;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static void write_user(struct s3_xml *xml, const char *user) {
    s3_xml_text(xml, "ID", user);
    s3_xml_text(xml, "DisplayName", user);
}

void s3_xml_user(struct s3_xml *xml, const char *element, const char *user) {
    s3_xml_open(xml, element);
    write_user(xml, user);
    s3_xml_close(xml);
}

static void write_grant(struct s3_xml *xml, const char *grantee, unsigned permission) {
    s3_xml_open(xml, "Grant");
    if (grantee[0] == '*') {
        s3_xml_open_with(xml, "Grantee", GRANTEE_OF_TYPE("Group"));
    } else {
        s3_xml_open_with(xml, "Grantee", GRANTEE_OF_TYPE("CanonicalUser"));
        write_user(xml, grantee);
    }
    for (size_t i = 0; i < COUNT_OF(groups); i++) {
        if (strcmp(grantee, groups[i].name) == 0) {
            s3_xml_text(xml, "URI", groups[i].value);
        }
    }
    s3_xml_close(xml);
    for (size_t i = 0; i < COUNT_OF(permissions); i++) {
        if (permission == permissions[i].permission) {
            s3_xml_text(xml, "Permission", permissions[i].name);
        }
    }
    s3_xml_close(xml);
}

static void write_grants(struct s3_xml *xml, const char *acl, bool to_groups) {
    struct s3_grant grant;
    while (s3_acl_next(&acl, &grant)) {
        const bool is_group = grant.grantee[0] == '*';
        if (is_group == to_groups) {
            write_grant(xml, grant.grantee, grant.permission);
        }
    }
}

void s3_acl_write(struct s3_xml *xml, const char *acl, const char *owner) {
    s3_xml_user(xml, "Owner", owner);
    s3_xml_open(xml, "AccessControlList");
    if (acl[0] == '\0') {
        write_grant(xml, owner, S3_PERMISSION_FULL_CONTROL);
    }
    write_grants(xml, acl, true);
    write_grants(xml, acl, false);
    s3_xml_close(xml);
}
