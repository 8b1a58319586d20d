/* The steps that find and authorize one version of an object, and change its attributes. A change runs s3_find_object
 * -> head_received -> apply_change -> change_stored. Its update is conditional on the revision that was read, and
 * starts again from the lookup if another writer came first. */
#include "cli/gateways/s3/objects/object_lookup.h"

#include <string.h>

#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/buckets/encrypted.h"
#include "cli/gateways/s3/objects/tags.h"

#define CHANGE_ATTEMPTS_MAX 32

struct s3_finding {
    struct s3_address address;
    s3_object_step *found;
    void *state; /* of the handler */
};

struct s3_changing {
    struct s3_address address;
    s3_object_step *change;
    unsigned status, attempts;
    const struct s3_object *object;
    void *state; /* of the handler */
};

bool s3_address_set_version(struct s3_request *r, struct s3_address *address, const char *version_id,
                            enum s3_action action, enum s3_action version_action) {
    address->has_version = version_id != NULL;
    address->action = version_id ? version_action : action;
    if (version_id && !s3_version_id_parse(version_id, &address->version)) {
        s3_failf(r, S3_InvalidArgument, "The version id is invalid.");
        return false;
    }
    return true;
}

bool s3_address_of_request(struct s3_request *r, enum s3_action action, enum s3_action version_action,
                           struct s3_address *out) {
    *out = (struct s3_address){.bucket = r->settings, .key = r->key, .name = r->name};
    return s3_address_set_version(r, out, s3_query(r, "versionId"), action, version_action);
}

void s3_add_version_header(struct s3_request *r, const char *header, const struct s3_bucket *bucket,
                           const struct shoal_version *version, bool is_versioned) {
    char id[S3_VERSION_ID_SIZE];
    if (is_versioned || bucket->record.versioning != SHOAL_VERSIONING_OFF) {
        s3_version_id_text(version, is_versioned, id);
        s3_add_header(r, header, id);
    }
}

/* ---- finding ---------------------------------------------------------------------------------------------------- */

struct s3_object *s3_decode_or_fail(struct s3_request *r, const struct shoal_file *file) {
    struct s3_object *o = s3_alloc(r, sizeof(*o));
    int rc = s3_object_decode(&r->arena, file, o);
    if (rc == SHOAL_ERR_VERSION) {
        s3_failf(r, S3_InternalError, "A later release has stored the object; upgrade this gateway.");
        return NULL;
    }
    if (rc != 0) {
        s3_failf(r, S3_InternalError, "The S3 attributes of the object are corrupt; read it with 'shoal get'.");
        return NULL;
    }
    return o;
}

bool s3_allows_object(struct s3_request *r, const struct s3_address *address, enum s3_action action,
                      const struct s3_object *object) {
    char version_id[S3_VERSION_ID_SIZE];
    s3_version_id_text(&object->version, object->is_versioned, version_id);
    const struct s3_object_facts facts = {.owner = object->summary.owner,
                                          .acl = object->acl,
                                          .tags = s3_tags_text(&r->arena, object->tags, object->tag_count),
                                          .new_tags = address->new_tags,
                                          .version_id = version_id};
    return s3_allows(r, address->bucket, action, address->key, &facts);
}

/* `marker` is the delete marker that the address selects, or NULL. */
static void fail_missing(struct s3_request *r, const struct s3_address *address, const struct shoal_file *marker) {
    char date[HTTP_DATE_SIZE];
    if (!s3_may_know_missing(r, address->bucket, address->key)) {
        s3_fail(r, S3_AccessDenied);
        return;
    }
    if (marker && !address->is_source) {
        s3_add_header(r, "x-amz-delete-marker", "true");
        s3_add_version_header(r, "x-amz-version-id", address->bucket, &marker->version, marker->is_versioned);
    }
    if (address->bucket->is_encrypted && !address->has_version && s3_has_plain_name(address->key)) {
        s3_failf(r, S3_NoSuchKey, S3_ENCRYPTED_NAMES "; use 'shoal get' on a machine that has the key.");
    } else if (!marker || !address->has_version) {
        s3_fail(r, address->has_version ? S3_NoSuchVersion : S3_NoSuchKey);
    } else if (address->is_source) {
        s3_failf(r, S3_InvalidRequest, "The source of a copy cannot be a delete marker.");
    } else {
        http_format_date(marker->modified_ms, date);
        s3_add_header(r, "Last-Modified", date);
        s3_add_header(r, "Allow", "DELETE");
        s3_failf(r, S3_MethodNotAllowed, "The version is a delete marker.");
    }
}

struct s3_object *s3_take_object(struct s3_request *r, const struct s3_address *address, struct shoal_op *op) {
    const struct shoal_file *file = NULL;
    int rc = shoal_file_info(op, &file);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        fail_missing(r, address, NULL);
        return NULL;
    }
    if (rc != 0) {
        s3_fail_op(r, op, rc);
        return NULL;
    }
    if (file->is_marker) {
        fail_missing(r, address, file);
        return NULL;
    }
    struct s3_object *o = s3_decode_or_fail(r, file);
    if (!o) {
        return NULL;
    }
    if (!s3_allows_object(r, address, address->action, o)) {
        s3_fail(r, S3_AccessDenied);
        return NULL;
    }
    if (address->is_source || strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0) {
        s3_log_read(r, address->name, &o->version);
    }
    return o;
}

static void head_received(struct s3_request *r, struct shoal_op *op, int status) {
    const struct s3_finding *f = r->state;
    struct s3_object *o = s3_take_object(r, &f->address, op);
    (void)status;
    s3_drop(r, op);
    r->state = f->state;
    if (o) {
        f->found(r, o);
    }
}

void s3_find_object(struct s3_request *r, const struct s3_address *address, s3_object_step *found) {
    struct s3_finding *f = s3_alloc(r, sizeof(*f));
    *f = (struct s3_finding){.address = *address, .found = found, .state = r->state};
    r->state = f;
    s3_await(r, shoal_head(r->shoal, address->name, address->has_version ? &address->version : NULL), head_received);
}

/* ---- changing --------------------------------------------------------------------------------------------------- */

static s3_object_step apply_change;

static void change_stored(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_changing *c = r->state;
    bool lost_race = status == SHOAL_ERR_PRECONDITION || status == SHOAL_ERR_NOT_FOUND;
    if (lost_race) {
        c->attempts++;
    }
    if (lost_race && c->attempts < CHANGE_ATTEMPTS_MAX) {
        s3_drop(r, op);
        s3_find_object(r, &c->address, apply_change);
    } else if (lost_race) {
        s3_fail(r, S3_OperationAborted);
    } else if (status < 0) {
        s3_fail_op(r, op, status);
    } else {
        s3_log_change(r, S3_EFFECT_CHANGED, &c->object->version);
        s3_add_version_header(r, "x-amz-version-id", r->settings, &c->object->version, c->object->is_versioned);
        s3_send(r, c->status);
    }
}

static void apply_change(struct s3_request *r, struct s3_object *object) {
    struct s3_changing *c = r->state;
    struct shoal_system system;
    r->state = c->state;
    c->change(r, object);
    r->state = c;
    if (s3_is_over(r)) {
        return;
    }
    if (!s3_object_encode(&r->arena, object, &system)) {
        s3_failf(r, S3_MetadataTooLarge, "The headers, tags and ACL of the object exceed %d bytes.", SHOAL_DETAILS_MAX);
        return;
    }
    c->object = object;
    s3_log_attempt(r);
    s3_await(r,
             shoal_update(r->shoal, r->name,
                          SHOAL_OPTIONS(shoal_update_options, .version = object->version, .as_object = true,
                                        .if_revision = true, .revision = object->revision, .system = &system)),
             change_stored);
}

void s3_change_object_at(struct s3_request *r, const struct s3_address *address, s3_object_step *change,
                         unsigned status) {
    struct s3_changing *c = s3_alloc(r, sizeof(*c));
    *c = (struct s3_changing){.address = *address, .change = change, .status = status, .state = r->state};
    r->state = c;
    s3_find_object(r, address, apply_change);
}

void s3_change_object(struct s3_request *r, enum s3_action action, enum s3_action version_action,
                      s3_object_step *change, unsigned status) {
    struct s3_address address;
    if (s3_address_of_request(r, action, version_action, &address)) {
        s3_change_object_at(r, &address, change, status);
    }
}
