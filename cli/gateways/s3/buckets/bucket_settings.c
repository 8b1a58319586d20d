/* The operations on the documents that configure a bucket, and CORS preflight requests. */
#include <string.h>

#include "cli/bucket/description.h"
#include "cli/gateways/s3/auth/acl.h"
#include "cli/gateways/s3/auth/grantees.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/s3/buckets/cors.h"
#include "cli/gateways/s3/buckets/default_encryption.h"
#include "cli/gateways/s3/buckets/encrypted.h"
#include "cli/gateways/s3/buckets/lookup.h"
#include "cli/gateways/s3/auth/policy.h"
#include "cli/gateways/s3/routes.h"
#include "cli/gateways/s3/objects/tags.h"
#include "crypto/count_of.h"
#include "node/text/text.h"
#include "crypto/check.h"

static const struct setting_route {
    const char *selector;
    enum s3_setting setting;
    enum s3_error missing;
} setting_routes[] = {{"policy", S3_SETTING_POLICY, S3_NoSuchBucketPolicy},
                      {"minioMode", S3_SETTING_MINIO_MODE, S3_NoSuchBucketPolicy},
                      {"publicAccessBlock", S3_SETTING_PUBLIC_ACCESS, S3_NoSuchPublicAccessBlockConfiguration},
                      {"ownershipControls", S3_SETTING_OWNERSHIP, S3_OwnershipControlsNotFoundError},
                      {"cors", S3_SETTING_CORS, S3_NoSuchCORSConfiguration},
                      {"website", S3_SETTING_WEBSITE, S3_NoSuchWebsiteConfiguration},
                      {"lifecycle", S3_SETTING_LIFECYCLE, S3_NoSuchLifecycleConfiguration},
                      {"tagging", S3_SETTING_TAGS, S3_NoSuchTagSet},
                      {"encryption", S3_SETTING_ENCRYPTION, S3_ServerSideEncryptionConfigurationNotFoundError}};

static const struct setting_route *route_of(const struct s3_request *r) {
    size_t i = 0;
    while (strcmp(setting_routes[i].selector, r->route->selector) != 0) {
        i++;
        CHECK(i < COUNT_OF(setting_routes));
    }
    return &setting_routes[i];
}

static bool is_policy(enum s3_setting setting) {
    return setting == S3_SETTING_POLICY || setting == S3_SETTING_MINIO_MODE;
}

static const char *shown_document(struct s3_request *r, enum s3_setting setting) {
    const struct s3_bucket *b = r->settings;
    const char *document = b->documents[setting];
    if (document && is_policy(setting)) {
        return s3_policy_map_grantees(&r->arena, document, s3_config_user_name, r->config);
    }
    if (!document && setting == S3_SETTING_PUBLIC_ACCESS && !b->documents[S3_SETTING_PUBLIC_ACLS]) {
        char *block = s3_alloc(r, BUCKET_BLOCK_SIZE);
        bucket_block_ignoring_acls(NULL, block);
        return block;
    }
    return document;
}

void s3_get_setting(struct s3_request *r) {
    const struct setting_route *route = route_of(r);
    const char *document = shown_document(r, route->setting);
    if (!document) {
        s3_fail(r, route->missing);
        return;
    }
    if (route->setting == S3_SETTING_LIFECYCLE) { /* There are no transitions, but Terraform waits for this default. */
        s3_add_header(r, "x-amz-transition-default-minimum-object-size", "all_storage_classes_128K");
    }
    s3_add_header(r, "Content-Type", is_policy(route->setting) ? "application/json" : "application/xml");
    s3_send_bytes(r, 200, document, strlen(document));
}

/* A policy is stored as UTF-8 without a byte order mark. */
static bool apply_body(struct s3_request *r, struct s3_bucket *draft, enum s3_setting setting, struct s3_refusal *why) {
    if (!is_policy(setting)) {
        return s3_bucket_apply(draft, setting, (const char *)r->body, r->body_size, why);
    }
    struct text text;
    int error = text_decode(r->body, r->body_size, TEXT_EXACT, &text);
    bool applied;
    if (error == 0) {
        applied = s3_bucket_apply(draft, setting, text.bytes, text.size, why);
    } else {
        applied = s3_refuse(why, S3_MalformedPolicy, "Cannot read the policy: %s.", text_strerror(&text, error));
    }
    text_release(&text);
    if (!applied) {
        return false;
    }
    const char *stored = s3_policy_map_grantees(&r->arena, draft->documents[setting], s3_config_user_id, r->config);
    return stored == draft->documents[setting] || s3_bucket_apply(draft, setting, stored, strlen(stored), why);
}

void s3_put_setting(struct s3_request *r) {
    enum s3_setting setting = route_of(r)->setting;
    struct s3_bucket *draft = s3_bucket_draft(r, &r->settings->record);
    struct s3_refusal why;
    if (!apply_body(r, draft, setting, &why)) {
        s3_fail_as(r, &why);
        return;
    }

    const struct s3_policy *policy = draft->key_policy ? draft->key_policy : draft->policy;
    if (r->settings->is_encrypted && !s3_suits_encrypted_bucket(draft, &why)) {
        s3_fail_as(r, &why);
    } else if (policy && s3_policy_flaw(policy)) {
        s3_failf(r, S3_MalformedPolicy, "%s", s3_policy_flaw(policy));
    } else if (policy && s3_policy_is_public(policy) && r->settings->blocks_public_policy) {
        s3_failf(r, S3_AccessDenied, "The public access block of the bucket does not allow a public policy.");
    } else if (draft->ownership == S3_BUCKET_OWNER_ENFORCED && r->settings->acl[0] != '\0') {
        s3_failf(r, S3_InvalidBucketAclWithObjectOwnership, "Make the bucket's ACL private first.");
    } else if (setting == S3_SETTING_ENCRYPTION) {
        s3_change_default_encryption(r, draft->documents[setting]);
    } else {
        s3_store_setting(r, setting, draft->documents[setting], is_policy(setting) ? 204 : 200);
    }
}

static void block_lifted(struct s3_request *r) {
    s3_send(r, 204);
}

static void lift_block(struct s3_request *r) {
    const uint64_t created_ms = r->settings->record.created_ms;
    const struct shoal_step steps[] = {
        s3_bucket_row_step(r, created_ms, s3_setting_name(S3_SETTING_PUBLIC_ACCESS), NULL),
        s3_bucket_row_step(r, created_ms, S3_PUBLIC_ACLS_SETTING, S3_PUBLIC_ACLS_DOCUMENT)};
    s3_change_config(r, steps, COUNT_OF(steps), block_lifted);
}

void s3_delete_setting(struct s3_request *r) {
    const enum s3_setting setting = route_of(r)->setting;
    if (setting == S3_SETTING_ENCRYPTION) {
        s3_change_default_encryption(r, NULL);
    } else if (setting == S3_SETTING_PUBLIC_ACCESS) {
        lift_block(r);
    } else {
        s3_store_setting(r, setting, NULL, 204);
    }
}

void s3_get_policy_status(struct s3_request *r) {
    const struct s3_bucket *b = r->settings;
    bool is_public =
        (b->policy && s3_policy_is_public(b->policy)) || (s3_acl_is_public(b->acl) && s3_bucket_obeys_public_acls(b));
    s3_xml_bool(s3_begin_xml(r, "PolicyStatus"), "IsPublic", is_public);
    s3_send_xml(r, 200);
}

void s3_get_bucket_tagging(struct s3_request *r) {
    const char *text = r->settings->documents[S3_SETTING_TAGS];
    struct http_pair *tags;
    size_t count;
    if (text && http_parse_query(&r->arena, text, S3_BUCKET_TAGS_MAX, &tags, &count)) {
        s3_send_tags(r, tags, count);
    } else {
        s3_fail(r, S3_NoSuchTagSet);
    }
}

void s3_put_bucket_tagging(struct s3_request *r) {
    const struct s3_element *root = s3_read_xml(r, "Tagging");
    const char *tags;
    if (root && s3_bucket_tags_from_xml(r, s3_xml_child(root, "TagSet"), &tags)) {
        s3_store_setting(r, S3_SETTING_TAGS, tags, 204);
    }
}

/* s3cmd and Terraform read this setting of every bucket. */
void s3_get_request_payment(struct s3_request *r) {
    s3_xml_text(s3_begin_xml(r, "RequestPaymentConfiguration"), "Payer", "BucketOwner");
    s3_send_xml(r, 200);
}

void s3_preflight(struct s3_request *r) {
    const char *origin = s3_header(r, "origin"), *method = s3_header(r, "access-control-request-method");
    if (!origin || !origin[0] || !method || !s3_cors_knows_method(method)) {
        s3_failf(r, S3_BadRequest,
                 "A preflight request needs an Origin, and a method of S3 in Access-Control-Request-Method.");
    } else if (s3_cors_add_headers(r, r->settings)) {
        s3_send(r, 200);
    } else if (!r->settings) {
        s3_fail(r, S3_NoSuchBucket);
    } else if (!r->settings->cors) {
        s3_failf(r, S3_AccessForbidden,
                 "The bucket has no CORS rules; put some, or name this origin in the gateway's --cors-origin.");
    } else {
        s3_fail(r, S3_AccessForbidden);
    }
}
