/* The retention and the legal hold of an object: their headers and operations. */
#include "cli/gateways/s3/objects/object_lock.h"

#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/xml/document.h"
#include "cli/gateways/s3/routes.h"

#define MODE_HEADER "x-amz-object-lock-mode"
#define DATE_HEADER "x-amz-object-lock-retain-until-date"
#define HOLD_HEADER "x-amz-object-lock-legal-hold"

static const char *mode_name(int retention) {
    return retention == SHOAL_RETENTION_COMPLIANCE ? "COMPLIANCE" : "GOVERNANCE";
}

static bool require_lock_bucket(struct s3_request *r) {
    if (!r->settings->record.object_lock) {
        s3_failf(r, S3_InvalidRequest, "The bucket has no object lock; enable it with PutObjectLockConfiguration.");
    }
    return r->settings->record.object_lock;
}

/* Without a mode and a date there is no retention. `malformed` is the error for values that are not understood. */
static bool parse_retention(struct s3_request *r, const char *mode, const char *date, enum s3_error malformed,
                            struct shoal_object_lock *out) {
    if (!mode && !date) {
        return true;
    }
    if (mode && strcmp(mode, "COMPLIANCE") == 0) {
        out->retention = SHOAL_RETENTION_COMPLIANCE;
    } else {
        out->retention = SHOAL_RETENTION_GOVERNANCE;
    }
    if (!mode || strcmp(mode, mode_name(out->retention)) != 0) {
        s3_failf(r, malformed, "A retention needs the mode GOVERNANCE or COMPLIANCE.");
    } else if (!date || !http_parse_iso_date(date, &out->until_ms)) {
        s3_failf(r, malformed, "A retention needs a date such as 2040-01-31T00:00:00Z.");
    } else if (out->until_ms <= r->time_ms) {
        s3_failf(r, S3_InvalidArgument, "The retain-until date must be in the future.");
    }
    return !s3_is_over(r);
}

static bool parse_hold(struct s3_request *r, const char *status, enum s3_error malformed, bool *ret_hold) {
    *ret_hold = status && strcmp(status, "ON") == 0;
    if (!*ret_hold && (!status || strcmp(status, "OFF") != 0)) {
        s3_failf(r, malformed, "The status of a legal hold must be ON or OFF.");
        return false;
    }
    return true;
}

bool s3_lock_from_request(struct s3_request *r, struct shoal_object_lock *out) {
    const char *mode = s3_header(r, MODE_HEADER), *date = s3_header(r, DATE_HEADER), *hold = s3_header(r, HOLD_HEADER);
    *out = (struct shoal_object_lock){0};
    if (!mode && !date && !hold) {
        return true;
    }
    const bool may_retain = !mode || s3_allows(r, r->settings, S3_PUT_OBJECT_RETENTION, r->key, NULL);
    const bool may_hold = !hold || s3_allows(r, r->settings, S3_PUT_OBJECT_LEGAL_HOLD, r->key, NULL);
    if (!may_retain || !may_hold) {
        s3_fail(r, S3_AccessDenied);
        return false;
    }
    if (!parse_retention(r, mode, date, S3_InvalidArgument, out)) {
        return false;
    }
    if (hold && !parse_hold(r, hold, S3_InvalidArgument, &out->legal_hold)) {
        return false;
    }
    return require_lock_bucket(r);
}

void s3_add_lock_headers(struct s3_request *r, const struct s3_address *address, const struct s3_object *object) {
    char date[HTTP_DATE_SIZE];
    if (object->lock.retention != SHOAL_RETENTION_NONE &&
        s3_allows_object(r, address, S3_GET_OBJECT_RETENTION, object)) {
        http_format_iso_date(object->lock.until_ms, date);
        s3_add_header(r, MODE_HEADER, mode_name(object->lock.retention));
        s3_add_header(r, DATE_HEADER, date);
    }
    if (object->lock.legal_hold && s3_allows_object(r, address, S3_GET_OBJECT_LEGAL_HOLD, object)) {
        s3_add_header(r, HOLD_HEADER, "ON");
    }
}

bool s3_bypasses_governance(const struct s3_request *r, const char *key) {
    const char *bypass = s3_header(r, "x-amz-bypass-governance-retention");
    return r->settings->record.object_lock && bypass && strcasecmp(bypass, "true") == 0 &&
           s3_allows(r, r->settings, S3_BYPASS_GOVERNANCE_RETENTION, key, NULL);
}

/* ---- operations ------------------------------------------------------------------------------------------------- */

/* The bucket's configuration is checked after the object, so only an authorized caller learns about it. */
static void find_for(struct s3_request *r, enum s3_action action, s3_object_step *found) {
    struct s3_address address;
    if (s3_address_of_request(r, action, action, &address)) {
        s3_find_object(r, &address, found);
    }
}

static void send_retention(struct s3_request *r, struct s3_object *object) {
    if (!require_lock_bucket(r)) {
        return;
    }
    if (object->lock.retention == SHOAL_RETENTION_NONE) {
        s3_fail(r, S3_NoSuchObjectLockConfiguration);
        return;
    }
    struct s3_xml *x = s3_begin_xml(r, "Retention");
    s3_xml_text(x, "Mode", mode_name(object->lock.retention));
    s3_xml_date(x, "RetainUntilDate", object->lock.until_ms);
    s3_send_xml(r, 200);
}

void s3_get_object_retention(struct s3_request *r) {
    find_for(r, S3_GET_OBJECT_RETENTION, send_retention);
}

static void send_legal_hold(struct s3_request *r, struct s3_object *object) {
    if (require_lock_bucket(r)) {
        s3_xml_text(s3_begin_xml(r, "LegalHold"), "Status", object->lock.legal_hold ? "ON" : "OFF");
        s3_send_xml(r, 200);
    }
}

void s3_get_object_legal_hold(struct s3_request *r) {
    find_for(r, S3_GET_OBJECT_LEGAL_HOLD, send_legal_hold);
}

static void lock_stored(struct s3_request *r, struct shoal_op *op, int status) {
    const struct s3_object *object = r->state;
    if (status < 0) {
        s3_fail_op(r, op, status);
    } else {
        s3_log_change(r, S3_EFFECT_CHANGED, &object->version);
        s3_send(r, 200);
    }
}

static void store_lock(struct s3_request *r, struct s3_object *object, const struct shoal_update_options *options) {
    r->state = object;
    s3_log_attempt(r);
    s3_await(r, shoal_update(r->shoal, r->name, options), lock_stored);
}

/* An unknown element may ask for a protection that the gateway does not give. */
static const struct s3_element *read_lock(struct s3_request *r, const char *name, const char *children) {
    if (!require_lock_bucket(r)) {
        return NULL;
    }
    const struct s3_element *root = s3_read_xml(r, name);
    struct s3_refusal why;
    if (!s3_expect_children(root, children, &why)) {
        s3_fail_as(r, &why);
        return NULL;
    }
    return root;
}

static void store_retention(struct s3_request *r, struct s3_object *object) {
    const struct s3_element *root = read_lock(r, "Retention", "Mode? RetainUntilDate?");
    struct shoal_object_lock lock = {0};
    if (!root) {
        return;
    }
    if (parse_retention(r, s3_xml_child_text(root, "Mode"), s3_xml_child_text(root, "RetainUntilDate"), S3_MalformedXML,
                        &lock)) {
        const struct shoal_update_options *options =
            SHOAL_OPTIONS(shoal_update_options, .version = object->version, .as_object = true, .retention = &lock,
                          .bypass_governance = s3_bypasses_governance(r, r->key));
        store_lock(r, object, options);
    }
}

void s3_put_object_retention(struct s3_request *r) {
    find_for(r, S3_PUT_OBJECT_RETENTION, store_retention);
}

static void store_legal_hold(struct s3_request *r, struct s3_object *object) {
    const struct s3_element *root = read_lock(r, "LegalHold", "Status");
    bool hold = false;
    if (!root) {
        return;
    }
    if (parse_hold(r, s3_xml_child_text(root, "Status"), S3_MalformedXML, &hold)) {
        const struct shoal_update_options *options =
            SHOAL_OPTIONS(shoal_update_options, .version = object->version, .as_object = true, .legal_hold = &hold);
        store_lock(r, object, options);
    }
}

void s3_put_object_legal_hold(struct s3_request *r) {
    find_for(r, S3_PUT_OBJECT_LEGAL_HOLD, store_legal_hold);
}
