/* DeleteObject and DeleteObjects. The first is a batch of one key.
 *
 *   start_more -> admit -> begin_deletion -> [version_read] -> remove_version -> version_removed -> start_more
 *
 * Up to RUNNING_MAX keys are in progress. A version is read first only if a condition or the policy depends on it. If
 * it is replaced before the removal, the key returns to begin_deletion. start_more responds after the last key. */
#include <string.h>

#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/auth/session_policy.h"
#include "cli/gateways/s3/objects/conditions.h"
#include "cli/gateways/s3/xml/document.h"
#include "cli/gateways/s3/objects/object_lock.h"
#include "cli/gateways/s3/routes.h"
#include "crypto/check.h"

#define KEYS_MAX 1000
#define RUNNING_MAX 64
#define ATTEMPTS_MAX 8

struct s3_deletion {
    const char *key, *version_id;
    const char *etag, *size, *modified; /* conditions; each may be NULL */
    const char *name;
    struct shoal_version version;
    bool spares_null; /* the policy protects the null version, which the id in a listing's marker also selects */
    unsigned attempts;
    /* The result: */
    struct s3_effect *effect;
    enum s3_error error;
    const char *message; /* NULL: that of the error */
    bool is_marker;
    char affected_id[S3_VERSION_ID_SIZE]; /* of the new marker or the removed version; empty without versioning */
};

struct s3_batch {
    struct s3_deletion *deletions;
    size_t count, started, running;
    struct {
        const struct shoal_op *op;
        struct s3_deletion *deletion; /* NULL: the slot is free */
    } slots[RUNNING_MAX];
    s3_step *respond;
};

/* ---- one key ---------------------------------------------------------------------------------------------------- */

static void start_more(struct s3_request *r);

static void await_for(struct s3_request *r, struct s3_deletion *d, struct shoal_op *op, s3_op_step *step) {
    struct s3_batch *b = r->state;
    size_t i = 0;
    CHECK(b->running < RUNNING_MAX);
    while (b->slots[i].deletion) {
        i++;
    }
    b->slots[i].op = op;
    b->slots[i].deletion = d;
    b->running++;
    s3_await(r, op, step);
}

static struct s3_deletion *take_slot(struct s3_batch *b, const struct shoal_op *op) {
    size_t i = 0;
    while (!b->slots[i].deletion || b->slots[i].op != op) {
        i++;
        CHECK(i < RUNNING_MAX);
    }
    struct s3_deletion *d = b->slots[i].deletion;
    b->slots[i].deletion = NULL;
    b->running--;
    return d;
}

/* Deleting a key or a version that does not exist succeeds, unless it must have an ETag. */
static void note_failure(struct s3_request *r, struct s3_deletion *d, const struct shoal_op *op, int status) {
    if (status != SHOAL_ERR_NOT_FOUND) {
        d->error = s3_error_of(status);
        d->message = s3_printf(r, "%s", shoal_op_error(op));
    } else if (d->etag) {
        d->error = d->version_id ? S3_NoSuchVersion : S3_NoSuchKey;
    }
}

static void begin_deletion(struct s3_request *r, struct s3_deletion *d);

static struct s3_effect effect_of(const struct s3_deletion *d, int status, const struct shoal_file *file) {
    if (status == 0) {
        const bool adds_marker = file->is_marker && !d->version_id;
        return (struct s3_effect){adds_marker ? S3_EFFECT_MARKED : S3_EFFECT_REMOVED, d->name, file->version};
    }
    const bool was_refused = s3_error_info(s3_error_of(status))->status < 500;
    return (struct s3_effect){.kind = was_refused ? S3_EFFECT_NONE : S3_EFFECT_UNSURE, .name = d->name};
}

static void version_removed(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_deletion *d = take_slot(r->state, op);
    const struct shoal_file *file = NULL;
    int rc = s3_file_result(op, status, &file);
    *d->effect = effect_of(d, rc, file);
    if (rc == SHOAL_ERR_PRECONDITION) {
        d->attempts++;
        if (d->attempts < ATTEMPTS_MAX) {
            begin_deletion(r, d);
        } else {
            d->error = S3_ConditionalRequestConflict;
        }
    } else if (rc != 0) {
        note_failure(r, d, op, rc);
    } else {
        d->is_marker = file->is_marker;
        if (file->is_marker || d->version_id) {
            s3_version_id_text(&file->version, file->is_versioned, d->affected_id);
        }
    }
    s3_drop(r, op);
    start_more(r);
}

/* `checked` is the version that has met the conditions, or NULL. */
static void remove_version(struct s3_request *r, struct s3_deletion *d, const struct shoal_version *checked) {
    struct shoal_change_options o = {.size = sizeof(o), .as_object = true, .version = d->version};
    o.bypass_governance = d->version_id && s3_bypasses_governance(r, d->key);
    if (checked && d->version_id) {
        o.version = *checked;
    } else if (checked) {
        o.if_version = *checked;
    }
    *d->effect = (struct s3_effect){.kind = S3_EFFECT_UNSURE, .name = d->name};
    await_for(r, d, shoal_remove(r->shoal, d->name, &o), version_removed);
}

static bool has_conditions(const struct s3_deletion *d) {
    return d->etag || d->size || d->modified;
}

static bool meets_conditions(const struct s3_deletion *d, const struct shoal_file *file) {
    struct s3_summary summary;
    uint64_t size = 0, time_ms = 0;
    if (file->is_marker || s3_summary_decode(file, &summary) != 0) {
        return false;
    }
    if (d->etag && !s3_etag_matches(d->etag, &summary, false)) {
        return false;
    }
    if (d->size && (!http_parse_number(d->size, &size) || size != summary.size)) {
        return false;
    }
    if (!d->modified) {
        return true;
    }
    if (!http_parse_date(d->modified, &time_ms) && !http_parse_iso_date(d->modified, &time_ms)) {
        return false;
    }
    return time_ms / 1000 == file->modified_ms / 1000;
}

static void version_read(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_deletion *d = take_slot(r->state, op);
    const struct shoal_file *file = NULL;
    int rc = s3_file_result(op, status, &file);
    if (rc != 0) {
        note_failure(r, d, op, rc);
    } else if (d->spares_null && !file->is_versioned) {
        d->error = S3_AccessDenied;
    } else if (!has_conditions(d) || meets_conditions(d, file)) {
        remove_version(r, d, &file->version);
    } else {
        d->error = S3_PreconditionFailed;
    }
    s3_drop(r, op);
    start_more(r);
}

static void begin_deletion(struct s3_request *r, struct s3_deletion *d) {
    if (has_conditions(d) || d->spares_null) {
        await_for(r, d, shoal_head(r->shoal, d->name, d->version_id ? &d->version : NULL), version_read);
    } else {
        remove_version(r, d, NULL);
    }
}

static bool may_delete(struct s3_request *r, const struct s3_deletion *d, const char *version_id) {
    struct s3_object_facts facts = {.if_match = d->etag};
    if (!version_id) {
        return s3_allows(r, r->settings, S3_DELETE_OBJECT, d->key, &facts);
    }
    facts.version_id = http_lowercase(&r->arena, version_id, strlen(version_id));
    return s3_allows(r, r->settings, S3_DELETE_OBJECT_VERSION, d->key, &facts);
}

static bool admit(struct s3_request *r, struct s3_deletion *d) {
    d->key = s3_bucket_stored_key(r->settings, d->key);
    if (!d->key[0]) {
        d->error = S3_InvalidArgument;
        d->message = "The key is empty.";
    } else if (strlen(d->key) > SHOAL_FILE_KEY_MAX) {
        d->error = S3_KeyTooLongError;
    } else if (!may_delete(r, d, d->version_id)) {
        d->error = S3_AccessDenied;
    } else if (d->version_id && !s3_version_id_parse(d->version_id, &d->version)) {
        d->error = S3_InvalidArgument;
        d->message = "The version id is invalid.";
    } else {
        d->name = s3_printf(r, "%s/%s", r->bucket, d->key);
        d->spares_null = d->version_id && !may_delete(r, d, "null");
    }
    if (s3_session_overrun(r)) {
        d->error = S3_AccessDenied;
        d->message = s3_session_overrun(r);
    }
    return d->error == S3_OK;
}

static void start_more(struct s3_request *r) {
    struct s3_batch *b = r->state;
    while (b->started < b->count && b->running < RUNNING_MAX) {
        struct s3_deletion *d = &b->deletions[b->started++];
        if (admit(r, d)) {
            begin_deletion(r, d);
        }
    }
    if (b->running == 0) {
        b->respond(r);
    }
}

static const char *message_of(const struct s3_deletion *d) {
    if (d->message) {
        return d->message;
    }
    return s3_error_info(d->error)->message;
}

/* ---- DeleteObject ----------------------------------------------------------------------------------------------- */

static void respond_for_one(struct s3_request *r) {
    const struct s3_deletion *d = ((const struct s3_batch *)r->state)->deletions;
    if (d->error != S3_OK) {
        s3_failf(r, d->error, "%s", message_of(d));
        return;
    }
    if (d->is_marker) {
        s3_add_header(r, "x-amz-delete-marker", "true");
    }
    s3_add_header(r, "x-amz-version-id", d->affected_id[0] ? d->affected_id : d->version_id);
    s3_send(r, 204);
}

void s3_delete_object(struct s3_request *r) {
    struct s3_batch *b = r->state = s3_alloc(r, sizeof(*b));
    b->deletions = s3_alloc(r, sizeof(*b->deletions));
    b->deletions[0] = (struct s3_deletion){.effect = s3_log_deletions(r, 1),
                                           .key = r->key,
                                           .version_id = s3_query(r, "versionId"),
                                           .etag = s3_header(r, "if-match"),
                                           .size = s3_header(r, "x-amz-if-match-size"),
                                           .modified = s3_header(r, "x-amz-if-match-last-modified-time")};
    b->count = 1;
    b->respond = respond_for_one;
    start_more(r);
}

/* ---- DeleteObjects ---------------------------------------------------------------------------------------------- */

static void write_results(struct s3_request *r, bool errors_only) {
    const struct s3_batch *b = r->state;
    struct s3_xml *x = s3_begin_xml(r, "DeleteResult");
    for (const struct s3_deletion *d = b->deletions; d < b->deletions + b->count; d++) {
        if (d->error == S3_OK && errors_only) {
            continue;
        }
        s3_xml_open(x, d->error == S3_OK ? "Deleted" : "Error");
        s3_xml_text(x, "Key", d->key);
        s3_xml_text(x, "VersionId", d->version_id);
        if (d->error != S3_OK) {
            s3_xml_text(x, "Code", s3_error_info(d->error)->code);
            s3_xml_text(x, "Message", message_of(d));
        } else if (d->is_marker) {
            s3_xml_bool(x, "DeleteMarker", true);
            s3_xml_text(x, "DeleteMarkerVersionId", d->affected_id);
        }
        s3_xml_close(x);
    }
    s3_send_xml(r, 200);
}

static void respond_with_all(struct s3_request *r) {
    write_results(r, false);
}

static void respond_with_errors(struct s3_request *r) {
    write_results(r, true);
}

/* Some clients send empty elements for the members that they do not set. */
static const char *optional_text(const struct s3_element *parent, const char *name) {
    const char *text = s3_xml_child_text(parent, name);
    return text && text[0] ? text : NULL;
}

void s3_delete_objects(struct s3_request *r) {
    struct s3_batch *b = r->state = s3_alloc(r, sizeof(*b));
    const struct s3_element *root = s3_read_xml(r, "Delete"), *first = s3_xml_child(root, "Object");
    const char *quiet = s3_xml_child_text(root, "Quiet");
    struct s3_refusal why;
    if (!root) {
        return;
    }
    for (const struct s3_element *e = first; e; e = s3_xml_next(e), b->count++) {
        /* Refuse an unknown element: it may be a condition, and ignoring it could delete a wanted object. */
        if (!s3_expect_children(e, "Key VersionId? ETag? Size? LastModifiedTime?", &why)) {
            s3_fail_as(r, &why);
            return;
        }
    }
    if (b->count == 0 || b->count > KEYS_MAX) {
        s3_failf(r, S3_MalformedXML, "Delete needs 1 to %d Object elements.", KEYS_MAX);
        return;
    }

    struct s3_deletion *d = b->deletions = s3_alloc(r, b->count * sizeof(*d));
    struct s3_effect *effect = s3_log_deletions(r, b->count);
    for (const struct s3_element *e = first; e; e = s3_xml_next(e)) {
        *d++ = (struct s3_deletion){.effect = effect++,
                                    .key = s3_xml_child_text(e, "Key"),
                                    .version_id = optional_text(e, "VersionId"),
                                    .etag = optional_text(e, "ETag"),
                                    .size = optional_text(e, "Size"),
                                    .modified = optional_text(e, "LastModifiedTime")};
    }

    if (quiet && (strcmp(quiet, "true") == 0 || strcmp(quiet, "1") == 0)) {
        b->respond = respond_with_errors;
    } else {
        b->respond = respond_with_all;
    }
    start_more(r);
}
