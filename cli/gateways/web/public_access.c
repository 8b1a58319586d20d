/* Loads the S3 settings of a bucket, and reports whether a file is public. */
#include "cli/gateways/web/public_access.h"

#include "cli/gateways/s3/objects/object_record.h"
#include "cli/gateways/web/parameters.h"

static void apply_row(struct s3_bucket *bucket, const struct shoal_key *row) {
    for (unsigned setting = 0; setting <= S3_SETTING_OWNERSHIP; setting++) {
        if (strcmp(strrchr(row->key, '/') + 1, s3_setting_name(setting)) == 0) {
            bucket->unreadable |=
                !s3_bucket_apply(bucket, setting, row->value, row->value_size, &(struct s3_refusal){0});
        }
    }
}

static void conclude(struct web_request *r, int rc) {
    if (rc != SHOAL_PENDING) {
        r->bucket_status = rc;
        r->bucket->unreadable |= rc < 0;
        r->bucket_loaded(r);
    }
}

static void settings_arrived(struct web_request *r) {
    const struct shoal_key *row;
    int rc;
    while ((rc = shoal_key_next(r->op, &row)) == 0) {
        apply_row(r->bucket, row);
    }
    conclude(r, rc == SHOAL_ERR_NOT_FOUND ? 0 : rc);
}

/* A bucket that commands have filled has no record. */
static void record_arrived(struct web_request *r) {
    const struct shoal_bucket *found;
    const int rc = shoal_bucket_next(r->op, &found);
    if (rc != 0 && rc != SHOAL_ERR_NO_BUCKET) {
        conclude(r, rc);
        return;
    }
    const uint64_t created_ms = rc == 0 ? found->record.created_ms : 0;
    const char *rows = http_arena_printf(&r->arena, S3_BUCKET_ROW_FORMAT, r->bucket->name, created_ms, "");
    web_follow(r, shoal_kv_list(r->service->shoal, S3_CONFIG_SPACE, rows, NULL), settings_arrived);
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

struct web_public_file {
    const char *key;
    struct s3_object object;
    bool is_decoded;
};

/* A gateway of a later release may understand a setting that this one cannot read, so the result is unknown then. */
static void send_exposure(struct web_request *r) {
    static const char *const names[] = {
        [S3_IN_NO_CASE] = "no", [S3_IN_SOME_CASES] = "conditional", [S3_IN_ALL_CASES] = "yes"};
    const struct web_public_file *f = r->state;
    const char *exposure = "unknown";
    if (!web_has_result(r, r->bucket_status)) {
        return;
    }
    if (f->is_decoded && !r->bucket->unreadable) {
        exposure = names[s3_object_exposure(r->bucket, f->key, f->object.acl)];
    }
    WEB_SEND(r, json_text("public", exposure), json_bool("sharing", web_bucket_allows_sharing(r->bucket)));
}

static void file_found(struct web_request *r) {
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);
    if (web_has_result(r, rc)) {
        struct web_public_file *f = web_new_state(r, sizeof(*f));
        f->key = http_arena_printf(&r->arena, "%s", file->key);
        f->is_decoded = s3_object_decode(&r->arena, file, &f->object) == 0;
        web_load_bucket_of(r, file->name, send_exposure);
    }
}

void web_route_public(struct web_request *r) {
    const char *name = web_file_name(r, "name");
    if (!r->over) {
        web_follow(r, shoal_stat(r->shoal, name, NULL), file_found);
    }
}
