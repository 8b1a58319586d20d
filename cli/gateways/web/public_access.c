/* Loads the S3 settings of a bucket, and reports whether a file is public. */
#include "cli/gateways/web/public_access.h"

#include "cli/gateways/s3/objects/object_record.h"
#include "cli/gateways/web/parameters.h"
#include "cli/term/connect.h"

static void conclude(struct web_request *r, int rc) {
    if (rc != SHOAL_PENDING) {
        r->bucket_status = rc;
        r->bucket->unreadable |= rc < 0;
        r->bucket->is_unparsed[S3_SETTING_LIFECYCLE] |= rc < 0;
        r->bucket_loaded(r);
    }
}

static int read_settings(struct shoal_op *list, struct s3_bucket *bucket) {
    const struct shoal_key *row;
    int rc;
    while ((rc = shoal_key_next(list, &row)) == 0) {
        (void)s3_bucket_take_row(bucket, row);
    }
    return rc == SHOAL_ERR_NOT_FOUND ? 0 : rc;
}

static void settings_arrived(struct web_request *r) {
    conclude(r, read_settings(r->op, r->bucket));
}

/* A bucket that commands have filled has no record. */
static int find_rows(struct shoal_op *head, struct http_arena *arena, const char *bucket, const char **ret_prefix) {
    const struct shoal_bucket *found;
    const int rc = shoal_bucket_next(head, &found);
    const uint64_t created_ms = rc == 0 ? found->record.created_ms : 0;
    *ret_prefix = http_arena_printf(arena, S3_BUCKET_ROW_FORMAT, bucket, created_ms, "");
    return rc == SHOAL_ERR_NO_BUCKET ? 0 : rc;
}

static void record_arrived(struct web_request *r) {
    const char *rows;
    const int rc = find_rows(r->op, &r->arena, r->bucket->name, &rows);
    if (rc != 0) {
        conclude(r, rc);
        return;
    }
    web_follow(r, shoal_kv_list(r->service->shoal, S3_CONFIG_SPACE, rows, NULL), settings_arrived);
}

int web_find_sharing_now(struct shoal *shoal, struct http_arena *arena, const char *name, bool *ret_is_allowed) {
    struct s3_bucket *bucket = s3_bucket_new(name, &(const struct shoal_bucket_record){.owner = ""});
    struct shoal_op *op = shoal_bucket_head(shoal, name);
    const char *rows;
    int rc = find_rows(op, arena, name, &rows);
    if (rc == 0) {
        shoal_op_free(op);
        op = shoal_kv_list(shoal, S3_CONFIG_SPACE, rows, NULL);
        rc = read_settings(op, bucket);
    }
    *ret_is_allowed = web_bucket_allows_sharing(bucket);
    const int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    s3_bucket_unref(bucket);
    return exit_code;
}

void web_load_bucket(struct web_request *r, const char *bucket, web_step *next) {
    s3_bucket_unref(r->bucket);
    r->bucket = s3_bucket_new(bucket, &(const struct shoal_bucket_record){.owner = ""});
    r->bucket_loaded = next;
    web_follow(r, shoal_bucket_head(r->service->shoal, bucket), record_arrived);
}

void web_load_bucket_of(struct web_request *r, const char *name, web_step *next) {
    const char *bucket = "default";
    if (strchr(name, '/')) {
        bucket = http_arena_copy(&r->arena, name, strcspn(name, "/"));
    }
    web_load_bucket(r, bucket, next);
}

/* A bucket that blocks only ACLs can still be public. */
bool web_bucket_allows_sharing(const struct s3_bucket *bucket) {
    return !bucket->blocks_public_policy && !bucket->restricts_public_policy && !bucket->unreadable;
}

/* ---- the route -------------------------------------------------------------------------------------------------- */

#define VERSIONS_MAX 100 /* Each takes a request, because a listing has no ACLs. */

struct web_public_file {
    const char *name, *key;
    struct s3_object object;
    bool is_decoded, has_customer_key;               /* of that object */
    struct shoal_version old_versions[VERSIONS_MAX]; /* that remain to be examined */
    size_t old_count;
    bool is_incomplete; /* a version cannot be examined */
};

static void send_exposure(struct web_request *r, const char *exposure) {
    WEB_SEND(r, json_text("public", exposure), json_bool("sharing", web_bucket_allows_sharing(r->bucket)));
}

static void decode_version(struct web_request *r, const struct shoal_file *file) {
    struct web_public_file *f = r->state;
    f->is_decoded = s3_object_decode(&r->arena, file, &f->object) == 0;
    f->has_customer_key = file->has_customer_key;
}

static enum s3_certainty exposure_of_version(const struct web_request *r) {
    const struct web_public_file *f = r->state;
    if (f->has_customer_key) {
        return S3_IN_NO_CASE;
    }
    return s3_object_exposure(r->bucket, f->key, f->object.acl);
}

static void old_version_found(struct web_request *r);

static void examine_next_version(struct web_request *r) {
    struct web_public_file *f = r->state;
    if (f->old_count == 0) {
        send_exposure(r, f->is_incomplete ? "unknown" : "no");
        return;
    }
    web_follow(r, shoal_head(r->shoal, f->name, &f->old_versions[--f->old_count]), old_version_found);
}

static void old_version_found(struct web_request *r) {
    struct web_public_file *f = r->state;
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        examine_next_version(r);
        return;
    }
    if (!web_has_result(r, rc)) {
        return;
    }
    decode_version(r, file);
    if (!f->is_decoded) {
        f->is_incomplete = true;
    } else if (exposure_of_version(r) != S3_IN_NO_CASE) {
        send_exposure(r, "conditional");
        return;
    }
    examine_next_version(r);
}

/* The name is listed as a prefix, so longer names follow its versions. */
static void old_versions_arrived(struct web_request *r) {
    struct web_public_file *f = r->state;
    const struct shoal_file *file;
    int rc;
    while ((rc = shoal_file_next(r->op, &file)) == 0 && strcmp(file->name, f->name) == 0) {
        if (f->old_count == VERSIONS_MAX) {
            f->is_incomplete = true;
            break;
        }
        if (file->is_old && !file->is_marker) {
            f->old_versions[f->old_count++] = file->version;
        }
    }
    if (web_has_result(r, rc)) {
        examine_next_version(r);
    }
}

/* A gateway of a later release may understand a setting that this one cannot read, so the result is unknown then. An
 * old version keeps its own ACL. */
static void examine_current_version(struct web_request *r) {
    const struct web_public_file *f = r->state;
    if (!web_has_result(r, r->bucket_status)) {
        return;
    }
    if (!f->is_decoded || r->bucket->unreadable) {
        send_exposure(r, "unknown");
        return;
    }
    const enum s3_certainty exposure = exposure_of_version(r);
    if (exposure != S3_IN_NO_CASE) {
        send_exposure(r, exposure == S3_IN_ALL_CASES ? "yes" : "conditional");
        return;
    }
    const struct shoal_list_options *options =
        SHOAL_OPTIONS(shoal_list_options, .old_versions = true, .as_object = true, .page_size = VERSIONS_MAX + 2);
    web_follow(r, shoal_list(r->shoal, f->name, options), old_versions_arrived);
}

static void file_found(struct web_request *r) {
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);
    if (web_has_result(r, rc)) {
        struct web_public_file *f = web_new_state(r, sizeof(*f));
        f->name = http_arena_printf(&r->arena, "%s", file->name);
        f->key = http_arena_printf(&r->arena, "%s", file->key);
        decode_version(r, file);
        web_load_bucket_of(r, f->name, examine_current_version);
    }
}

void web_route_public(struct web_request *r) {
    const char *name = web_file_name(r, "name");
    if (!r->over) {
        web_follow(r, shoal_stat(r->shoal, name, NULL), file_found);
    }
}
