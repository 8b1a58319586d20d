/* The steps that all writes of an object share: its description, its conditions and its result. */
#include "cli/gateways/s3/objects/object_target.h"

#include <stdio.h>
#include <string.h>

#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/auth/acl_request.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/objects/conditions.h"
#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/objects/object_lock.h"
#include "cli/gateways/s3/routes.h"
#include "cli/gateways/s3/objects/tags.h"
#include "crypto/count_of.h"

#define ATTEMPTS_MAX 8

/* ---- the new object --------------------------------------------------------------------------------------------- */

/* A swarm has one kind of storage. The classes of S3 are accepted, so that configured clients work unchanged. */
static bool check_storage_class(struct s3_request *r) {
    static const char *const classes[] = {"STANDARD",   "REDUCED_REDUNDANCY",  "STANDARD_IA", "ONEZONE_IA",
                                          "GLACIER_IR", "INTELLIGENT_TIERING", "GLACIER",     "DEEP_ARCHIVE"};
    const char *name = s3_header(r, "x-amz-storage-class");
    bool is_known = !name;
    for (size_t i = 0; !is_known && i < COUNT_OF(classes); i++) {
        is_known = strcmp(name, classes[i]) == 0;
    }
    if (!is_known) {
        s3_fail(r, S3_InvalidStorageClass);
    }
    return is_known;
}

/* A POST form has its tags as an XML document in a field. */
static bool read_tags(struct s3_request *r, struct s3_object *object) {
    const char *text = s3_header(r, "x-amz-tagging"), *cause = NULL;
    const char *document = NULL;
    if (r->route->body == S3_BODY_FORM) {
        document = s3_header(r, "tagging");
    }
    if (document) {
        const struct s3_element *root = s3_xml_parse(&r->arena, document, strlen(document), &cause);
        return s3_tags_from_xml(r, s3_xml_child(root, "TagSet"), S3_OBJECT_TAGS_MAX, &object->tags, &object->tag_count);
    }
    if (text) {
        return s3_tags_from_text(r, text, &object->tags, &object->tag_count);
    }
    return true;
}

bool s3_target_is_allowed(struct s3_request *r, const struct s3_object *object) {
    struct s3_object_facts facts = {.new_tags = ""};
    if (object->tag_count > 0) {
        facts.new_tags = s3_tags_text(&r->arena, object->tags, object->tag_count);
    }
    enum s3_action refused = S3_ACTION_NONE;
    if (!s3_allows(r, r->settings, S3_PUT_OBJECT, r->key, &facts)) {
        refused = S3_PUT_OBJECT;
    } else if (object->acl[0] != '\0' && !s3_put_may_also(r, S3_PUT_OBJECT_ACL, &facts)) {
        refused = S3_PUT_OBJECT_ACL;
    } else if (object->tag_count > 0 && !s3_put_may_also(r, S3_PUT_OBJECT_TAGGING, &facts)) {
        refused = S3_PUT_OBJECT_TAGGING;
    }
    if (refused != S3_ACTION_NONE) {
        s3_failf(r, S3_AccessDenied, "A policy does not allow s3:%s with this ACL and these tags.",
                 s3_action_info(refused)->name);
    }
    return refused == S3_ACTION_NONE;
}

bool s3_target_from_request(struct s3_request *r, struct s3_target *t) {
    struct s3_object *o = &t->object;
    char *acl = s3_alloc(r, S3_ACL_TEXT_MAX);
    o->acl = acl;
    if (!check_storage_class(r)) {
        return false;
    }
    if (!s3_metadata_from_request(r, o)) {
        return false;
    }
    if (!read_tags(r, o)) {
        return false;
    }
    if (!s3_acl_from_request(r, acl)) {
        return false;
    }
    if (!s3_target_is_allowed(r, o)) {
        return false;
    }
    if (!s3_lock_from_request(r, &o->lock)) {
        return false;
    }
    if (!s3_cipher_create(r, o, &t->cipher)) {
        return false;
    }
    (void)snprintf(o->summary.owner, sizeof(o->summary.owner), "%s", s3_new_object_owner(r));
    return true;
}

/* The parts of an encrypted upload get no default checksum, because the completion would then need the key. */
enum s3_algorithm s3_target_default_checksum(const struct s3_target *t) {
    return t->cipher && t->options.part > 0 ? S3_NO_CHECKSUM : S3_CRC64NVME;
}

void s3_target_set_content(struct s3_target *t, uint64_t size, const uint8_t md5[S3_MD5_SIZE],
                           const struct s3_checksum *checksum) {
    struct s3_summary *summary = &t->object.summary;
    summary->size = size;
    summary->checksum = *checksum;
    memcpy(summary->md5, md5, sizeof(summary->md5));
    s3_cipher_hide_md5(t->cipher, summary);
}

static bool encode(struct s3_request *r, struct s3_target *t, bool is_provisional) {
    struct s3_object stored = t->object;
    if (r->route->operation == S3_OP_CopyObject) {
        stored.summary.copy_mark = s3_copy_mark(r->name);
        stored.summary.copies_content = !t->edits_in_place;
    }
    s3_cipher_mask_checksum(t->cipher, &stored.summary);
    s3_cipher_wrap(r, t->cipher, is_provisional, &stored);
    t->options.size = sizeof(t->options);
    t->options.as_object = true;
    t->options.attributes = stored.attributes;
    t->options.lock = stored.lock;
    if (!s3_object_encode(&r->arena, &stored, &t->options.system)) {
        s3_failf(r, S3_MetadataTooLarge, "The headers, tags and ACL of the object exceed %d bytes.", SHOAL_DETAILS_MAX);
        return false;
    }
    return true;
}

bool s3_target_encode(struct s3_request *r, struct s3_target *t) {
    const bool is_part = t->options.part > 0;
    if (!is_part) {
        s3_log_attempt(r);
    }
    return encode(r, t, is_part);
}

bool s3_target_encode_provisional(struct s3_request *r, struct s3_target *t) {
    return encode(r, t, true);
}

/* ---- conditions ------------------------------------------------------------------------------------------------- */

static void fail_condition(struct s3_request *r, const char *header) {
    s3_add_error_detail(r, "Condition", header);
    s3_fail(r, S3_PreconditionFailed);
}

static bool requires_only_absence(const struct s3_request *r) {
    const char *none_match = s3_header(r, "if-none-match");
    return none_match && strcmp(none_match, "*") == 0 && !s3_header(r, "if-match");
}

/* `current` is NULL if the key does not exist. A comparison of ETags reveals content, so it needs the right to read. */
static void evaluate_conditions(struct s3_request *r, const struct s3_object *current) {
    struct s3_target *t = r->state;
    const char *match = s3_header(r, "if-match"), *none_match = s3_header(r, "if-none-match");
    const struct s3_address address = {.bucket = r->settings, .key = r->key};
    if (!current && match) {
        s3_fail(r, S3_NoSuchKey);
    } else if (current && !s3_allows_object(r, &address, S3_GET_OBJECT, current)) {
        s3_failf(r, S3_AccessDenied, "A condition on the ETag needs the right to read the object.");
    } else if (match && !s3_etag_matches(match, &current->summary, false)) {
        fail_condition(r, "If-Match");
    } else if (current && none_match && s3_etag_matches(none_match, &current->summary, true)) {
        fail_condition(r, "If-None-Match");
    } else {
        t->options.if_absent = !current;
        if (current) {
            t->options.if_version = current->version;
        } else {
            t->options.if_version = (struct shoal_version){0};
        }
        t->next(r);
    }
}

static void current_version_read(struct s3_request *r, struct shoal_op *op, int status) {
    const struct shoal_file *file = NULL;
    int rc = s3_file_result(op, status, &file);
    if (rc == SHOAL_ERR_NOT_FOUND || (rc == 0 && file->is_marker)) {
        evaluate_conditions(r, NULL);
    } else if (rc != 0) {
        s3_fail_op(r, op, rc);
    } else {
        const struct s3_object *current = s3_decode_or_fail(r, file);
        if (current) {
            evaluate_conditions(r, current);
        }
    }
}

void s3_target_check_conditions(struct s3_request *r, s3_step *next) {
    struct s3_target *t = r->state;
    t->next = next;
    t->options.if_absent = requires_only_absence(r);
    if (t->options.if_absent || (!s3_header(r, "if-match") && !s3_header(r, "if-none-match"))) {
        next(r);
    } else {
        s3_await(r, shoal_head(r->shoal, r->name, NULL), current_version_read);
    }
}

/* ---- the result ------------------------------------------------------------------------------------------------- */

static void report_conflict(struct s3_request *r) {
    s3_fail(r, S3_ConditionalRequestConflict);
}

void s3_target_failed(struct s3_request *r, struct shoal_op *op, int status, s3_step *retry) {
    struct s3_target *t = r->state;
    if (status == SHOAL_ERR_NOT_FOUND && t->options.part > 0) {
        s3_fail(r, S3_NoSuchUpload);
    } else if (status != SHOAL_ERR_PRECONDITION) {
        s3_fail_op(r, op, status);
    } else if (requires_only_absence(r)) {
        fail_condition(r, "If-None-Match");
    } else {
        s3_drop(r, op);
        if (retry) {
            t->attempts++;
        }
        bool may_retry = retry && t->attempts < ATTEMPTS_MAX;
        s3_target_check_conditions(r, may_retry ? retry : report_conflict);
    }
}

void s3_target_stored(struct s3_request *r, struct shoal_op *op) {
    struct s3_target *t = r->state;
    struct s3_object *o = &t->object;
    const struct shoal_file *file = NULL;
    if (op && shoal_file_info(op, &file) == 0) {
        o->version = file->version;
        o->modified_ms = file->modified_ms;
        o->is_versioned = file->is_versioned;
    }
    s3_add_encryption_headers(r, o);
    if (t->options.part > 0) {
        return;
    }
    if (!t->is_repeated) {
        s3_log_change(r, S3_EFFECT_WROTE, &o->version);
    }
    if (o->is_versioned) {
        s3_add_version_header(r, "x-amz-version-id", r->settings, &o->version, true);
    }
    s3_lifecycle_add_header(r, r->key, o->summary.size, o->modified_ms, s3_tags_text(&r->arena, o->tags, o->tag_count));
}
