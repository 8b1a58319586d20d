/* A bucket with its settings in parsed form.
 *
 * The node keeps the record, because it enforces versioning and object lock. The other settings concern only gateways,
 * and are documents in the configuration space (config.h). */
#ifndef SHOAL_S3_BUCKET_H
#define SHOAL_S3_BUCKET_H

#include "cli/lib/shoal.h"
#include "cli/gateways/s3/buckets/existence.h"
#include "cli/gateways/s3/xml/document.h"

/* Those up to S3_SETTING_OWNERSHIP control access. Tags are stored as in x-amz-tagging. */
enum s3_setting {
    S3_SETTING_ACL,
    S3_SETTING_POLICY,
    S3_SETTING_PUBLIC_ACCESS,
    S3_SETTING_PUBLIC_ACLS,
    S3_SETTING_MINIO_MODE,
    S3_SETTING_OWNERSHIP,
    S3_SETTING_CORS,
    S3_SETTING_WEBSITE,
    S3_SETTING_LIFECYCLE,
    S3_SETTING_TAGS,
    S3_SETTING_ENCRYPTION,
    S3_SETTINGS
};
enum s3_ownership { S3_OBJECT_WRITER, S3_BUCKET_OWNER_PREFERRED, S3_BUCKET_OWNER_ENFORCED };

struct s3_bucket {
    struct http_arena arena; /* holds the bucket itself */
    unsigned references;
    const char *name;
    struct shoal_bucket_record record; /* its owner is never empty */

    const char *documents[S3_SETTINGS]; /* NULL if not set */
    bool unreadable;                    /* a setting that controls access is corrupt, lost, or from a later release */
    bool is_unparsed[S3_SETTINGS];      /* s3_bucket_take_row has failed */
    const char *acl;                    /* never NULL */
    const struct s3_policy *policy;
    /* Not NULL in MinIO mode. It replaces `policy` for signed requests, ACLs have no effect, and keys lose their
     * leading slashes. */
    const struct s3_policy *key_policy;
    /* As the public access block states them, if there is one. */
    bool blocks_public_acls, ignores_public_acls, blocks_public_policy, restricts_public_policy;
    enum s3_ownership ownership;
    const struct s3_element *cors;
    const struct s3_website *website;
    const struct s3_lifecycle *lifecycle;
    bool encrypts;     /* new objects get SSE-S3 by default; also if that document is unreadable */
    bool is_encrypted; /* by its clients, so the gateway sees only ciphertext */
    bool is_fs;        /* it has the layout fs */
};

/* Returns a bucket without settings, with one reference. */
struct s3_bucket *s3_bucket_new(const char *name, const struct shoal_bucket_record *record);
void s3_bucket_unref(struct s3_bucket *b); /* NULL is fine */
/* Validates a document and adds it to a bucket that is not yet shared. b->documents then has its normalized form. */
bool s3_bucket_apply(struct s3_bucket *b, enum s3_setting setting, const char *document, size_t size,
                     struct s3_refusal *why);
/* The same for one of its rows in the configuration space. Returns the row's setting, or S3_SETTINGS if it is none. */
enum s3_setting s3_bucket_take_row(struct s3_bucket *b, const struct shoal_key *row);
/* Returns a bucket with the request's name and no settings, on which to try a document. */
struct s3_bucket *s3_bucket_draft(struct s3_request *r, const struct shoal_bucket_record *record);
/* Passes a reference, which may be NULL, to the request. */
void s3_bucket_keep(struct s3_request *r, struct s3_bucket *b);
/* The last part of the setting's key in the configuration space. */
const char *s3_setting_name(enum s3_setting setting);

/* Whether grants to AllUsers and AuthenticatedUsers have an effect. They have none in a bucket without settings. */
bool s3_bucket_obeys_public_acls(const struct s3_bucket *b);

/* The key under which the bucket stores an object. It points into `key`, and is empty only if that is. */
const char *s3_bucket_stored_key(const struct s3_bucket *b, const char *key);

/* Whether the name follows the rules of S3 for new buckets, which are stricter than the swarm's. */
bool s3_bucket_name_is_valid(const char *name);
struct s3_key;
/* Whether the key may create a bucket of this name, and so own it. */
bool s3_bucket_may_create(const struct s3_key *key, const char *name, struct s3_refusal *why);

#endif
