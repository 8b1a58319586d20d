/* Makes an old version current again, unless an expiry rule would delete it at once.
 *
 *   rules_loaded -> [latest_found] -> version_found -> restore */
#include "cli/gateways/s3/buckets/effects.h"
#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/public_access.h"
#include "node/system/system.h"

struct web_undo {
    const char *name;
    struct shoal_change_options options;
};

static void restore(struct web_request *r) {
    const struct web_undo *undo = r->state;
    web_finish(r, shoal_restore(r->shoal, undo->name, &undo->options));
}

static void version_found(struct web_request *r) {
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);
    if (!web_has_result(r, rc)) {
        return;
    }
    if (s3_has_expired(r->bucket, file, sys_wall_ms())) {
        web_fail(r, SHOAL_ERR_REFUSED,
                 "this version has expired, so a rule of bucket %s would delete it again; download it instead, or have "
                 "an admin change the bucket's expiry first",
                 r->bucket->name);
        return;
    }
    restore(r);
}

static void find_version(struct web_request *r) {
    const struct web_undo *undo = r->state;
    web_follow(r, shoal_stat(r->shoal, undo->name, &undo->options.version), version_found);
}

/* The name is listed as a prefix, so longer names follow its versions. */
static void latest_found(struct web_request *r) {
    struct web_undo *undo = r->state;
    const struct shoal_file *file;
    int rc;
    while ((rc = shoal_file_next(r->op, &file)) == 0 && strcmp(file->name, undo->name) == 0) {
        if (file->is_old && !file->is_marker) {
            undo->options.version = file->version;
            find_version(r);
            return;
        }
    }
    if (web_has_result(r, rc)) {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "the bucket keeps no old version of %s", undo->name);
    }
}

/* Rules that cannot be read must not prevent a recovery. */
static void rules_loaded(struct web_request *r) {
    const struct web_undo *undo = r->state;
    if (!s3_lifecycle_deletes_files(r->bucket->lifecycle)) {
        restore(r);
    } else if (web_version_is_set(&undo->options.version)) {
        find_version(r);
    } else {
        web_follow(r, shoal_list(r->shoal, undo->name, SHOAL_OPTIONS(shoal_list_options, .old_versions = true)),
                   latest_found);
    }
}

void web_route_undo(struct web_request *r) {
    struct web_undo *undo = web_new_state(r, sizeof(*undo));
    undo->name = web_file_name(r, "name");
    undo->options = (struct shoal_change_options){
        .size = sizeof(undo->options), .version = web_version(r), .if_absent = web_flag(r, "if_absent")};
    if (!r->over) {
        web_load_bucket_of(r, undo->name, rules_loaded);
    }
}
