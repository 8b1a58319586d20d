/* Creates, lists and deletes buckets, and changes their records. */
#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/auth/acl_request.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/auth/session_policy.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/s3/buckets/lookup.h"
#include "cli/gateways/s3/objects/tags.h"
#include "cli/gateways/s3/routes.h"

#define DEFAULT_REGION "us-east-1"
#define LISTED_BUCKETS_MAX 10000
#define RETENTION_YEARS_MAX 100

static bool may_use(const struct s3_key *key, const char *bucket, const char *owner) {
    return strcmp(s3_key_id(key), owner) == 0 || s3_key_reaches(key, bucket);
}

/* MinIO shows a key the buckets on which it has one of these actions. */
static bool key_policy_shows(const struct s3_request *r, const struct s3_bucket *b) {
    return b->key_policy &&
           (s3_allows(r, b, S3_LIST_BUCKET, "", NULL) || s3_allows(r, b, S3_GET_BUCKET_LOCATION, NULL, NULL));
}

static bool is_signed(struct s3_request *r) {
    if (!r->caller) {
        s3_failf(r, S3_AccessDenied, "This request needs an access key; see 'shoal key new'.");
    }
    return r->caller != NULL;
}

/* For the actions that concern no existing bucket, and so do not pass through s3_allows. */
static struct s3_verdict check_session(struct s3_request *r, enum s3_action action) {
    const struct s3_attempt attempt = {.request = r, .action = action, .bucket = r->bucket ? r->bucket : ""};
    if (s3_session_allows(&attempt)) {
        return S3_ACCEPT;
    }
    return S3_REJECT(AccessDenied,
                     s3_printf(r, "The session policy does not allow s3:%s.", s3_action_info(action)->name));
}

/* ---- ListBuckets ------------------------------------------------------------------------------------------------ */

struct bucket_listing {
    struct s3_xml *xml;
    const char *prefix, *after, *last;
    uint64_t left;
};

static bool is_shown(const struct s3_request *r, const struct shoal_bucket *bucket) {
    const bool is_owner = strcmp(s3_key_id(r->caller), bucket->record.owner) == 0;
    const bool has_rules = s3_config_grants_state(r->config, bucket) != S3_GRANTS_ENDED;
    if (is_owner || s3_key_reaches(r->caller, has_rules ? bucket->name : S3_ALL_BUCKETS)) {
        return true;
    }
    if (!s3_config_has_setting(r->config, bucket, S3_SETTING_MINIO_MODE)) {
        return false;
    }
    struct s3_bucket *b = s3_config_new_bucket(r->config, bucket);
    const bool shown = key_policy_shows(r, b);
    s3_bucket_unref(b);
    return shown;
}

static bool is_selected(const struct s3_request *r, const struct bucket_listing *l, const struct shoal_bucket *bucket) {
    if (l->prefix && !http_starts_with(bucket->name, l->prefix)) {
        return false;
    }
    if (l->after && strcmp(bucket->name, l->after) <= 0) {
        return false;
    }
    return s3_bucket_is_visible(bucket) && is_shown(r, bucket);
}

static void buckets_listed(struct s3_request *r, struct shoal_op *op, int status) {
    struct bucket_listing *l = r->state;
    const struct shoal_bucket *b;
    while ((status = shoal_bucket_next(op, &b)) == 0) {
        if (!is_selected(r, l, b)) {
            continue;
        }
        if (l->left == 0) {
            break;
        }
        l->left--;
        l->last = s3_printf(r, "%s", b->name);
        s3_xml_open(l->xml, "Bucket");
        s3_xml_text(l->xml, "Name", b->name);
        s3_xml_date(l->xml, "CreationDate", b->record.created_ms ? b->record.created_ms : b->settings.changed_ms);
        s3_xml_close(l->xml);
    }
    if (status < 0) {
        s3_fail_op(r, op, status);
    } else if (status != SHOAL_PENDING) {
        s3_xml_close(l->xml);
        s3_xml_text(l->xml, "ContinuationToken", status == 0 ? l->last : NULL);
        s3_xml_text(l->xml, "Prefix", l->prefix);
        s3_send_xml(r, 200);
    }
}

void s3_list_buckets(struct s3_request *r) {
    struct bucket_listing *l = r->state = s3_alloc(r, sizeof(*l));
    const char *most = s3_query(r, "max-buckets");
    *l = (struct bucket_listing){
        .prefix = s3_query(r, "prefix"), .after = s3_query(r, "continuation-token"), .left = LISTED_BUCKETS_MAX};
    if (most && (!http_parse_number(most, &l->left) || l->left < 1 || l->left > LISTED_BUCKETS_MAX)) {
        s3_failf(r, S3_InvalidArgument, "max-buckets must be from 1 to %d.", LISTED_BUCKETS_MAX);
    } else if (is_signed(r) && !s3_rejected(r, check_session(r, S3_LIST_ALL_MY_BUCKETS))) {
        l->xml = s3_begin_xml(r, "ListAllMyBucketsResult");
        s3_xml_user(l->xml, "Owner", r->caller->name);
        s3_xml_open(l->xml, "Buckets");
        s3_follow(r, shoal_bucket_list(r->shoal, NULL), buckets_listed);
    }
}

/* ---- CreateBucket ----------------------------------------------------------------------------------------------- */

/* [name_counted ->] bucket_created -> store_first_settings -> send_created. The state is the draft of the bucket. */

static void send_created(struct s3_request *r) {
    s3_add_headerf(r, "Location", "/%s", r->bucket);
    s3_send(r, 200);
}

static bool has_settings(const struct s3_bucket *bucket) {
    return bucket->acl[0] != '\0' || bucket->documents[S3_SETTING_OWNERSHIP] || bucket->record.object_lock;
}

/* Clients such as rclone create their bucket before each upload, and accept only success or 409. As in us-east-1, an
 * owner's plain request succeeds again. It never resets an ACL. */
static void report_existing(struct s3_request *r) {
    const struct s3_bucket *draft = r->state, *b = r->settings;
    if (!b) {
        s3_fail(r, S3_OperationAborted);
    } else if (!may_use(r->caller, b->name, b->record.owner) && !key_policy_shows(r, b)) {
        s3_fail(r, S3_BucketAlreadyExists);
    } else if (strcmp(s3_key_id(r->caller), b->record.owner) == 0 && r->body_size == 0 && !has_settings(draft) &&
               !has_settings(b)) {
        send_created(r);
    } else {
        s3_fail(r, S3_BucketAlreadyOwnedByYou);
    }
}

static void store_first_settings(struct s3_request *r) {
    const struct s3_bucket *draft = r->state;
    struct shoal_step steps[S3_SETTINGS + 1];
    size_t count = 0;
    if (!r->settings || strcmp(r->settings->record.owner, s3_key_id(r->caller)) != 0) {
        s3_fail(r, S3_OperationAborted);
        return;
    }
    steps[count++] = s3_bucket_row_step(r, r->settings->record.created_ms, S3_RECORD_SETTING, "");
    for (unsigned i = 0; i < S3_SETTINGS; i++) {
        if (draft->documents[i] && draft->documents[i][0] != '\0') {
            steps[count++] =
                s3_bucket_row_step(r, r->settings->record.created_ms, s3_setting_name(i), draft->documents[i]);
        }
    }
    s3_change_config(r, steps, count, send_created);
}

static void bucket_created(struct s3_request *r, struct shoal_op *op, int status) {
    if (status < 0 && status != SHOAL_ERR_EXISTS) {
        s3_fail_op(r, op, status);
        return;
    }
    s3_config_record_changed(r->config, r->bucket);
    s3_load_bucket(r, r->bucket, &r->settings, status == 0 ? store_first_settings : report_existing);
}

static bool read_first_settings(struct s3_request *r, struct s3_bucket *draft, struct s3_refusal *why) {
    const char *ownership = s3_header(r, "x-amz-object-ownership"),
               *lock = s3_header(r, "x-amz-bucket-object-lock-enabled");
    char acl[S3_ACL_TEXT_MAX];
    draft->record.object_lock = lock && strcasecmp(lock, "true") == 0;
    if (lock && !draft->record.object_lock && strcasecmp(lock, "false") != 0) {
        return s3_refuse(why, S3_InvalidArgument, "x-amz-bucket-object-lock-enabled must be true or false.");
    }

    if (ownership) {
        const char *document =
            s3_printf(r, "<OwnershipControls><Rule><ObjectOwnership>%s</ObjectOwnership></Rule></OwnershipControls>",
                      http_url_encode(&r->arena, ownership, false));
        if (!s3_bucket_apply(draft, S3_SETTING_OWNERSHIP, document, strlen(document), why)) {
            return false;
        }
    }

    if (!s3_acl_from_headers(r->headers, r->header_count, (struct s3_acl_owners){r->caller->name, r->caller->name}, acl,
                             why)) {
        return false;
    }
    if (acl[0] != '\0' && draft->ownership == S3_BUCKET_OWNER_ENFORCED) {
        return s3_refuse(why, S3_InvalidBucketAclWithObjectOwnership, "BucketOwnerEnforced does not allow an ACL.");
    }
    return s3_bucket_apply(draft, S3_SETTING_ACL, acl, strlen(acl), why);
}

/* Any location is accepted, as any region is in a signature. */
static bool read_configuration(struct s3_request *r, struct s3_bucket *draft) {
    const struct s3_element *root = NULL;
    if (r->body_size > 0) {
        root = s3_read_xml(r, "CreateBucketConfiguration");
    }
    const struct s3_element *tags = s3_xml_child(root, "Tags");
    struct s3_refusal why;
    if (!s3_expect_children(root, "LocationConstraint? /Tags?", &why)) {
        s3_failf(r, S3_NotImplemented, "%s", why.message);
    } else if (!s3_expect_children(tags, "/Tag*", &why)) {
        s3_fail_as(r, &why);
    } else if (tags) {
        (void)s3_bucket_tags_from_xml(r, tags, &draft->documents[S3_SETTING_TAGS]);
    }
    return !s3_is_over(r);
}

/* As in AWS, each first setting needs the action that would set it later. */
static struct s3_verdict check_session_creates(struct s3_request *r, const struct s3_bucket *draft) {
    if (draft->acl[0] != '\0') {
        S3_TRY(check_session(r, S3_PUT_BUCKET_ACL));
    }
    if (draft->documents[S3_SETTING_OWNERSHIP]) {
        S3_TRY(check_session(r, S3_PUT_OWNERSHIP_CONTROLS));
    }
    if (draft->documents[S3_SETTING_TAGS]) {
        S3_TRY(check_session(r, S3_PUT_BUCKET_TAGGING));
    }
    if (draft->record.object_lock) {
        S3_TRY(check_session(r, S3_PUT_BUCKET_OBJECT_LOCK));
        S3_TRY(check_session(r, S3_PUT_BUCKET_VERSIONING));
    }
    return check_session(r, S3_CREATE_BUCKET);
}

static bool accept_first_acl(struct s3_request *r, struct s3_bucket *draft) {
    char *acl = s3_alloc(r, S3_ACL_TEXT_MAX);
    (void)snprintf(acl, S3_ACL_TEXT_MAX, "%s", draft->acl);
    draft->acl = draft->documents[S3_SETTING_ACL] = acl;
    return s3_acl_accept(r, draft, acl);
}

static void create_record(struct s3_request *r) {
    const struct s3_bucket *draft = r->state;
    const struct shoal_bucket_options *options =
        SHOAL_OPTIONS(shoal_bucket_options, .owner = s3_key_id(r->caller), .object_lock = draft->record.object_lock);
    s3_await(r, shoal_bucket_create(r->shoal, r->bucket, options), bucket_created);
}

static void name_counted(struct s3_request *r, struct shoal_op *op, int status) {
    const struct shoal_bucket *b;
    status = shoal_bucket_next(op, &b);
    if (status == SHOAL_PENDING) {
        return;
    }
    if (status < 0 && status != SHOAL_ERR_NOT_FOUND) {
        s3_fail_op(r, op, status);
        return;
    }
    if (status == 0 && s3_bucket_has_only_history(b)) {
        s3_failf(r, S3_BucketAlreadyExists, S3_HISTORY_REFUSAL);
        return;
    }
    s3_drop(r, op);
    create_record(r);
}

static void create_if_unused(struct s3_request *r) {
    if (s3_key_verdict(r->caller, r->bucket, "", S3_RIGHT_OWNER) == S3_ALLOWED) {
        create_record(r);
        return;
    }
    s3_follow(r, shoal_bucket_list(r->shoal, r->bucket), name_counted);
}

void s3_create_bucket(struct s3_request *r) {
    struct s3_refusal why;
    if (!is_signed(r)) {
        return;
    }
    struct s3_bucket *draft = r->state =
        s3_bucket_draft(r, &(struct shoal_bucket_record){.owner = s3_key_id(r->caller)});
    if (!read_configuration(r, draft)) {
        return;
    }
    if (!read_first_settings(r, draft, &why)) {
        s3_fail_as(r, &why);
        return;
    }
    if (s3_rejected(r, check_session_creates(r, draft))) {
        return;
    }
    if (r->settings) {
        report_existing(r);
    } else if (!s3_bucket_may_create(r->caller, r->bucket, &why)) {
        s3_fail_as(r, &why);
    } else if (accept_first_acl(r, draft)) {
        create_if_unused(r);
    }
}

/* ---- DeleteBucket ----------------------------------------------------------------------------------------------- */

/* bucket_deleted -> grants_swept -> abort_next_upload, for each upload -> send_deleted */
struct bucket_deletion {
    struct s3_grant_sweep grants;
    struct shoal_op *listing;
    bool aborting;
};

static void send_deleted(struct s3_request *r) {
    s3_send(r, 204);
}

static void abort_next_upload(struct s3_request *r, struct shoal_op *listing, int status);

static void upload_aborted(struct s3_request *r, struct shoal_op *op, int status) {
    struct bucket_deletion *deletion = r->state;
    (void)status; /* the node sweeps an upload that remains */
    s3_drop(r, op);
    deletion->aborting = false;
    abort_next_upload(r, deletion->listing, 0);
}

static void abort_next_upload(struct s3_request *r, struct shoal_op *listing, int status) {
    struct bucket_deletion *deletion = r->state;
    const struct shoal_file *upload;
    if (deletion->aborting) {
        return;
    }
    status = shoal_file_next(listing, &upload);
    if (status == 0) {
        deletion->aborting = true;
        s3_await(r, shoal_upload_abort(r->shoal, upload->name, &upload->version), upload_aborted);
    } else if (status != SHOAL_PENDING) {
        const struct shoal_step step = s3_bucket_row_step(r, r->settings->record.created_ms, "", NULL);
        s3_drop(r, listing);
        s3_change_config(r, &step, 1, send_deleted);
    }
}

static void grants_swept(struct s3_request *r, struct shoal_op *op, int status) {
    struct bucket_deletion *deletion = r->state;
    status = s3_grant_sweep_step(&deletion->grants, op);
    if (status < 0) {
        s3_fail_op(r, op, status);
    } else if (status == 0) {
        s3_drop(r, op);
        s3_follow(r, deletion->grants.next, grants_swept);
    } else if (status == SHOAL_DONE) {
        s3_drop(r, op);
        deletion->listing =
            shoal_list(r->shoal, s3_printf(r, "%s/", r->bucket), SHOAL_OPTIONS(shoal_list_options, .uploads = true));
        s3_follow(r, deletion->listing, abort_next_upload);
    }
}

static void bucket_deleted(struct s3_request *r, struct shoal_op *op, int status) {
    struct bucket_deletion *deletion = r->state;
    s3_config_record_changed(r->config, r->bucket);
    if (status == SHOAL_ERR_IN_USE) {
        s3_fail(r, S3_BucketNotEmpty);
    } else if (status < 0) {
        s3_fail_op(r, op, status);
    } else {
        s3_follow(r, s3_grant_sweep_start(&deletion->grants, r->shoal, r->bucket, S3_SWEEP_AFTER_DELETION),
                  grants_swept);
    }
}

void s3_delete_bucket(struct s3_request *r) {
    const uint64_t created_ms = r->settings->record.created_ms;
    r->state = s3_alloc(r, sizeof(struct bucket_deletion));
    s3_await(r,
             shoal_bucket_delete(r->shoal, r->bucket, SHOAL_OPTIONS(shoal_bucket_options, .if_created_ms = created_ms)),
             bucket_deleted);
}

/* ---- the record ------------------------------------------------------------------------------------------------- */

void s3_head_bucket(struct s3_request *r) {
    s3_add_header(r, "x-amz-bucket-region", r->region);
    s3_send(r, 200);
}

void s3_get_bucket_location(struct s3_request *r) {
    s3_xml_content(s3_begin_xml(r, "LocationConstraint"), strcmp(r->region, DEFAULT_REGION) == 0 ? "" : r->region);
    s3_send_xml(r, 200);
}

static void send_updated(struct s3_request *r) {
    s3_send(r, 200);
}

static void record_updated(struct s3_request *r, struct shoal_op *op, int status) {
    const struct shoal_step step = s3_bucket_row_step(r, r->settings->record.created_ms, S3_RECORD_SETTING, "");
    s3_config_record_changed(r->config, r->bucket);
    if (status == SHOAL_ERR_LOCKED || status == SHOAL_ERR_PRECONDITION) {
        s3_failf(r, S3_InvalidBucketState, "A bucket with object lock must have versioning enabled.");
    } else if (status < 0) {
        s3_fail_op(r, op, status);
    } else {
        s3_change_config(r, &step, 1, send_updated);
    }
}

static void update_record(struct s3_request *r, struct shoal_bucket_options *options) {
    options->size = sizeof(*options);
    options->if_created_ms = r->settings->record.created_ms;
    s3_await(r, shoal_bucket_update(r->shoal, r->bucket, options), record_updated);
}

void s3_get_bucket_versioning(struct s3_request *r) {
    int mode = r->settings->record.versioning;
    struct s3_xml *x = s3_begin_xml(r, "VersioningConfiguration");
    if (mode == SHOAL_VERSIONING_ENABLED) {
        s3_xml_text(x, "Status", "Enabled");
    } else if (mode == SHOAL_VERSIONING_SUSPENDED) {
        s3_xml_text(x, "Status", "Suspended");
    }
    s3_send_xml(r, 200);
}

static bool has_text(const struct s3_element *parent, const char *name, const char *text) {
    const char *actual = s3_xml_child_text(parent, name);
    return actual && strcmp(actual, text) == 0;
}

void s3_put_bucket_versioning(struct s3_request *r) {
    const struct s3_element *root = s3_read_xml(r, "VersioningConfiguration");
    bool enables = has_text(root, "Status", "Enabled");
    struct s3_refusal why;
    if (!root) {
        return;
    }
    if (!s3_expect_children(root, "Status? MfaDelete?", &why)) {
        s3_fail_as(r, &why);
    } else if (s3_xml_child(root, "MfaDelete") && !has_text(root, "MfaDelete", "Disabled")) {
        s3_failf(r, S3_NotImplemented, "MFA delete is not supported; use object lock.");
    } else if (!enables && !has_text(root, "Status", "Suspended")) {
        s3_failf(r, s3_xml_child(root, "Status") ? S3_MalformedXML : S3_IllegalVersioningConfigurationException,
                 "The <Status> must be Enabled or Suspended.");
    } else if (enables) {
        update_record(r, &(struct shoal_bucket_options){.versioning = SHOAL_VERSIONING_ENABLED});
    } else {
        update_record(r, &(struct shoal_bucket_options){.versioning = SHOAL_VERSIONING_SUSPENDED});
    }
}

void s3_get_bucket_object_lock(struct s3_request *r) {
    const struct shoal_bucket_record *record = &r->settings->record;
    if (!record->object_lock) {
        s3_fail(r, S3_ObjectLockConfigurationNotFoundError);
        return;
    }
    struct s3_xml *x = s3_begin_xml(r, "ObjectLockConfiguration");
    s3_xml_text(x, "ObjectLockEnabled", "Enabled");
    if (record->default_retention != SHOAL_RETENTION_NONE) {
        s3_xml_open(x, "Rule");
        s3_xml_open(x, "DefaultRetention");
        s3_xml_text(x, "Mode", record->default_retention == SHOAL_RETENTION_GOVERNANCE ? "GOVERNANCE" : "COMPLIANCE");
        s3_xml_number(x, record->default_days > 0 ? "Days" : "Years", record->default_days + record->default_years);
    }
    s3_send_xml(r, 200);
}

static bool read_default_retention(const struct s3_element *retention, struct shoal_bucket_options *out,
                                   struct s3_refusal *why) {
    uint64_t days = 0, years = 0;
    if (!s3_expect_children(retention, "Mode Days? Years?", why)) {
        return false;
    }
    bool governance = has_text(retention, "Mode", "GOVERNANCE");
    const bool has_mode = governance || has_text(retention, "Mode", "COMPLIANCE");
    const bool has_days = s3_xml_child(retention, "Days") != NULL;
    const bool has_years = s3_xml_child(retention, "Years") != NULL;
    if (!has_mode || has_days == has_years) {
        return s3_refuse(why, S3_MalformedXML,
                         "A default retention has the mode GOVERNANCE or COMPLIANCE, and either days or years.");
    }

    if (!s3_child_number(retention, "Days", 1, UINT64_C(365) * RETENTION_YEARS_MAX, &days, why) ||
        !s3_child_number(retention, "Years", 1, RETENTION_YEARS_MAX, &years, why)) {
        if (why->error == S3_InvalidArgument) {
            why->error = S3_InvalidRetentionPeriod;
        }
        return false;
    }
    out->default_retention = governance ? SHOAL_RETENTION_GOVERNANCE : SHOAL_RETENTION_COMPLIANCE;
    out->default_days = (uint32_t)days;
    out->default_years = (uint32_t)years;
    return true;
}

static bool read_lock_configuration(const struct s3_element *root, struct shoal_bucket_options *out,
                                    struct s3_refusal *why) {
    const struct s3_element *rule = s3_xml_child(root, "Rule");
    if (!s3_expect_children(root, "ObjectLockEnabled /Rule?", why)) {
        return false;
    }
    if (!rule) {
        return true;
    }
    if (!s3_expect_children(rule, "/DefaultRetention", why)) {
        return false;
    }
    return read_default_retention(rule->children, out, why);
}

void s3_put_bucket_object_lock(struct s3_request *r) {
    const struct s3_element *root = s3_read_xml(r, "ObjectLockConfiguration");
    struct shoal_bucket_options options = {.object_lock = true};
    struct s3_refusal why;
    if (!root) {
        return;
    }
    if (!read_lock_configuration(root, &options, &why)) {
        s3_fail_as(r, &why);
    } else if (!has_text(root, "ObjectLockEnabled", "Enabled")) {
        s3_failf(r, S3_MalformedXML, "<ObjectLockEnabled> must be Enabled; object lock cannot be turned off.");
    } else {
        update_record(r, &options);
    }
}
