/* A bucket with its parsed settings, and the rules for new buckets. */
#include "cli/gateways/s3/buckets/bucket.h"

#include <arpa/inet.h>
#include <string.h>

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/s3/buckets/cors.h"
#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/s3/buckets/website.h"
#include "cli/gateways/s3/auth/policy.h"
#include "crypto/check.h"

#define BUCKET_NAME_MIN 3

struct s3_bucket *s3_bucket_new(const char *name, const struct shoal_bucket_record *record) {
    struct http_arena arena = {0};
    struct s3_bucket *b = http_arena_alloc(&arena, sizeof(*b));
    *b = (struct s3_bucket){.arena = arena, .references = 1, .record = *record, .acl = ""};
    b->name = http_arena_printf(&b->arena, "%s", name);
    b->record.owner = http_arena_printf(&b->arena, "%s", record->owner[0] ? record->owner : S3_SWARM_USER);
    return b;
}

void s3_bucket_unref(struct s3_bucket *b) {
    if (!b) {
        return;
    }
    b->references--;
    if (b->references == 0) {
        struct http_arena arena = b->arena;
        http_arena_release(&arena);
    }
}

static void drop_reference(void *b) {
    s3_bucket_unref(b);
}

void s3_bucket_keep(struct s3_request *r, struct s3_bucket *b) {
    s3_defer(r, drop_reference, b);
}

struct s3_bucket *s3_bucket_draft(struct s3_request *r, const struct shoal_bucket_record *record) {
    struct s3_bucket *b = s3_bucket_new(r->bucket, record);
    s3_bucket_keep(r, b);
    return b;
}

bool s3_bucket_obeys_public_acls(const struct s3_bucket *b) {
    if (b->key_policy) {
        return false;
    }
    if (b->documents[S3_SETTING_PUBLIC_ACCESS]) {
        return !b->ignores_public_acls;
    }
    return b->documents[S3_SETTING_PUBLIC_ACLS] != NULL;
}

const char *s3_bucket_stored_key(const struct s3_bucket *b, const char *key) {
    const char *rest = key + strspn(key, "/");
    return b->key_policy && rest[0] != '\0' ? rest : key;
}

bool s3_bucket_name_is_valid(const char *name) {
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-");
    if (name[size] != '\0' || size < BUCKET_NAME_MIN || size > SHOAL_BUCKET_MAX) {
        return false;
    }
    const bool has_bad_end = strchr(".-", name[0]) || strchr(".-", name[size - 1]);
    const bool has_bad_dot = strstr(name, "..") || strstr(name, ".-") || strstr(name, "-.");
    const bool is_address = inet_pton(AF_INET, name, &(struct in_addr){0}) == 1;
    return !has_bad_end && !has_bad_dot && !is_address;
}

bool s3_bucket_may_create(const struct s3_key *key, const char *name, struct s3_refusal *why) {
    enum s3_decision by_rule = s3_key_verdict(key, name, "", S3_RIGHT_OWNER);
    if (by_rule == S3_UNDECIDED && s3_key_may_create_again(key, name)) {
        by_rule = S3_ALLOWED;
    }
    if (!s3_bucket_name_is_valid(name)) {
        return s3_refuse(why, S3_InvalidBucketName,
                         "A bucket name has 3 to 63 lowercase letters, digits, dots and hyphens, has a letter "
                         "or a digit at both ends and beside each dot, and is not an IP address.");
    }
    if (by_rule == S3_DENIED || (by_rule == S3_UNDECIDED && !key->creates_buckets)) {
        return s3_refuse(why, S3_AccessDenied,
                         "The key %s may not create this bucket; see 'shoal key allow --create-buckets'.", key->name);
    }
    if (by_rule != S3_ALLOWED && strcmp(name, COMMANDS_BUCKET) == 0) {
        return s3_refuse(why, S3_BucketAlreadyExists,
                         "This bucket holds the files that commands store without a bucket name.");
    }
    if (by_rule != S3_ALLOWED && strcmp(name, JOBS_BUCKET) == 0) {
        return s3_refuse(why, S3_BucketAlreadyExists,
                         "This bucket holds the input, logs and state of the swarm's jobs.");
    }
    return true;
}

/* ---- settings --------------------------------------------------------------------------------------------------- */

static bool read_public_access(struct s3_bucket *b, const struct s3_element *root, struct s3_refusal *why) {
    if (!s3_expect_children(root, "BlockPublicAcls? IgnorePublicAcls? BlockPublicPolicy? RestrictPublicBuckets?",
                            why)) {
        return false;
    }
    if (!s3_child_bool(root, "BlockPublicAcls", &b->blocks_public_acls, why)) {
        return false;
    }
    if (!s3_child_bool(root, "IgnorePublicAcls", &b->ignores_public_acls, why)) {
        return false;
    }
    if (!s3_child_bool(root, "BlockPublicPolicy", &b->blocks_public_policy, why)) {
        return false;
    }
    return s3_child_bool(root, "RestrictPublicBuckets", &b->restricts_public_policy, why);
}

static bool read_ownership(struct s3_bucket *b, const struct s3_element *root, struct s3_refusal *why) {
    static const char *const names[] = {"ObjectWriter", "BucketOwnerPreferred", "BucketOwnerEnforced"};
    const struct s3_element *rule = s3_xml_child(root, "Rule");
    if (!s3_expect_children(root, "/Rule", why) || !s3_expect_children(rule, "ObjectOwnership", why)) {
        return false;
    }
    for (unsigned i = 0; i <= S3_BUCKET_OWNER_ENFORCED; i++) {
        if (strcmp(s3_xml_child_text(rule, "ObjectOwnership"), names[i]) == 0) {
            b->ownership = i;
            return true;
        }
    }
    return s3_refuse(why, S3_InvalidArgument, "The object ownership must be %s, %s or %s.", names[0], names[1],
                     names[2]);
}

static bool read_cors(struct s3_bucket *b, const struct s3_element *root, struct s3_refusal *why) {
    bool valid = s3_cors_check(root, why);
    b->cors = valid ? root : NULL;
    return valid;
}

static bool read_website(struct s3_bucket *b, const struct s3_element *root, struct s3_refusal *why) {
    b->website = s3_website_parse(&b->arena, root, why);
    return b->website != NULL;
}

static bool read_lifecycle(struct s3_bucket *b, const struct s3_element *root, struct s3_refusal *why) {
    b->lifecycle = s3_lifecycle_parse(&b->arena, root, why);
    return b->lifecycle != NULL;
}

/* A bucket key saves requests to a KMS, so it has no effect on AES256. */
static bool read_encryption(struct s3_bucket *b, const struct s3_element *root, struct s3_refusal *why) {
    const struct s3_element *rule = s3_xml_child(root, "Rule");
    const struct s3_element *applied = s3_xml_child(rule, "ApplyServerSideEncryptionByDefault");
    (void)b;
    if (!s3_expect_children(root, "/Rule", why)) {
        return false;
    }
    if (!s3_expect_children(rule, "/ApplyServerSideEncryptionByDefault BucketKeyEnabled?", why)) {
        return false;
    }
    if (!s3_expect_children(applied, "SSEAlgorithm KMSMasterKeyID?", why)) {
        return false;
    }
    if (!s3_child_bool(rule, "BucketKeyEnabled", &(bool){false}, why)) {
        return false;
    }

    const char *algorithm = s3_xml_child_text(applied, "SSEAlgorithm");
    const char *kms_key = s3_xml_child_text(applied, "KMSMasterKeyID");
    if (http_starts_with(algorithm, "aws:kms")) {
        return s3_refuse(why, S3_NotImplemented, S3_NO_KMS);
    }
    if (strcmp(algorithm, "AES256") != 0 || (kms_key && kms_key[0])) {
        return s3_refuse(why, S3_InvalidArgument, "<SSEAlgorithm> must be AES256, without a <KMSMasterKeyID>.");
    }
    return true;
}

/* The names are stored in the swarm, so they must not change. */
static const struct setting_kind {
    const char *name, *root; /* NULL: the document is not XML */
    bool (*read)(struct s3_bucket *b, const struct s3_element *root, struct s3_refusal *why);
} kinds[S3_SETTINGS] = {
    [S3_SETTING_ACL] = {"acl", NULL, NULL},
    [S3_SETTING_POLICY] = {"policy", NULL, NULL},
    [S3_SETTING_PUBLIC_ACCESS] = {"public-access", "PublicAccessBlockConfiguration", read_public_access},
    [S3_SETTING_PUBLIC_ACLS] = {S3_PUBLIC_ACLS_SETTING, NULL, NULL},
    [S3_SETTING_MINIO_MODE] = {"minio-mode", NULL, NULL},
    [S3_SETTING_OWNERSHIP] = {"ownership", "OwnershipControls", read_ownership},
    [S3_SETTING_CORS] = {"cors", "CORSConfiguration", read_cors},
    [S3_SETTING_WEBSITE] = {"website", "WebsiteConfiguration", read_website},
    [S3_SETTING_LIFECYCLE] = {"lifecycle", "LifecycleConfiguration", read_lifecycle},
    [S3_SETTING_TAGS] = {"tags", NULL, NULL},
    [S3_SETTING_ENCRYPTION] = {S3_ENCRYPTION_SETTING, "ServerSideEncryptionConfiguration", read_encryption},
};

const char *s3_setting_name(enum s3_setting setting) {
    CHECK(setting < S3_SETTINGS);
    return kinds[setting].name;
}

/* Some SDKs prefix the root with "Bucket". */
static const char *root_name(const struct s3_element *root) {
    if (http_starts_with(root->name, "Bucket")) {
        return root->name + strlen("Bucket");
    }
    return root->name;
}

static bool apply_xml(struct s3_bucket *b, enum s3_setting setting, const char *document, size_t size,
                      struct s3_refusal *why) {
    const struct setting_kind *kind = &kinds[setting];
    const char *cause = NULL;
    const struct s3_element *root = s3_xml_parse(&b->arena, document, size, &cause);
    struct s3_xml x;
    if (!root) {
        return s3_refuse(why, S3_MalformedXML, "The body is not a valid <%s>: %s.", kind->root, cause);
    }
    if (strcmp(root_name(root), kind->root) != 0) {
        return s3_refuse(why, S3_MalformedXML, "The body is not a valid <%s>: it has another root.", kind->root);
    }
    if (!kind->read(b, root, why)) {
        return false;
    }

    s3_xml_init(&x, kind->root);
    if (setting == S3_SETTING_LIFECYCLE) {
        s3_lifecycle_write(&x, b->lifecycle);
    } else {
        s3_copy_children(&x, root);
    }
    b->documents[setting] = s3_finish_document(&b->arena, &x, kind->root, why);
    return b->documents[setting] != NULL;
}

bool s3_bucket_apply(struct s3_bucket *b, enum s3_setting setting, const char *document, size_t size,
                     struct s3_refusal *why) {
    CHECK(setting < S3_SETTINGS && b->references == 1);
    if (setting == S3_SETTING_ENCRYPTION) {
        b->encrypts = true; /* An unreadable document must not turn encryption off. */
    }
    if (kinds[setting].root) {
        return apply_xml(b, setting, document, size, why);
    }
    if (setting == S3_SETTING_POLICY) {
        b->policy = s3_policy_parse(&b->arena, b->name, document, size, why);
        if (!b->policy) {
            return false;
        }
    }
    if (setting == S3_SETTING_MINIO_MODE) {
        b->key_policy = s3_policy_parse(&b->arena, b->name, document, size, why);
        if (!b->key_policy) {
            return false;
        }
    }
    b->documents[setting] = http_arena_copy(&b->arena, document, size);
    if (setting == S3_SETTING_ACL) {
        b->acl = b->documents[setting];
    }
    return true;
}

enum s3_setting s3_bucket_take_row(struct s3_bucket *b, const struct shoal_key *row) {
    unsigned setting = 0;
    while (setting < S3_SETTINGS && strcmp(strrchr(row->key, '/') + 1, kinds[setting].name) != 0) {
        setting++;
    }
    if (setting < S3_SETTINGS && !s3_bucket_apply(b, setting, row->value, row->value_size, &(struct s3_refusal){0})) {
        b->is_unparsed[setting] = true;
        b->unreadable |= setting <= S3_SETTING_OWNERSHIP;
    }
    return setting;
}
