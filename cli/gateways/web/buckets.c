/* The routes of buckets and their settings. */
#include "cli/bucket/text.h"
#include "cli/bucket/warnings.h"
#include "cli/term/fs_call.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/public_access.h"
#include "cli/gateways/web/s3_user.h"

/* Takes the result of shoal_bucket_storage. The policy of a bucket that the user may see only in part stays hidden. */
static bool take_policy(struct web_request *r, struct shoal_storage_policy *out) {
    const struct shoal_storage_policy *policy;
    const int rc = shoal_bucket_storage_result(r->op, &policy);
    if (rc == 0) {
        *out = *policy;
    } else {
        *out = (struct shoal_storage_policy){.size = sizeof(*out)};
    }
    if (rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_DENIED) {
        return true;
    }
    return web_has_result(r, rc);
}

static const char *bucket_name(struct web_request *r) {
    const char *name = web_text(r, "name", "");
    const char *probe = http_arena_printf(&r->arena, "%s/x", name);
    if (name[0] == '\0' || strchr(name, '/') || shoal_check_name(probe, strlen(probe), NULL) != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "name: expected up to %d characters from [a-z0-9.-]", SHOAL_BUCKET_MAX);
    }
    return name;
}

/* ---- listing ---------------------------------------------------------------------------------------------------- */

struct web_bucket_list {
    struct shoal_bucket buckets[WEB_PAGE_MAX];
    size_t count;
    bool more;
};

static void print_next_bucket(struct web_request *r);

static void print_exposure(struct web_request *r) {
    JSON_PUT(&r->json, json_or_null(!r->bucket->unreadable, json_bool("public", s3_bucket_is_exposed(r->bucket))));
    json_close(&r->json);
    print_next_bucket(r);
}

static void policy_arrived(struct web_request *r) {
    const struct shoal_bucket *bucket = &((const struct web_bucket_list *)r->state)->buckets[json_count(&r->json)];
    struct shoal_storage_policy policy;
    if (take_policy(r, &policy)) {
        json_open_object(&r->json, NULL);
        bucket_print_members(&r->json, bucket, &policy);
        bucket_print_settings(&r->json, bucket, &policy);
        web_load_bucket(r, bucket->name, print_exposure);
    }
}

static void print_next_bucket(struct web_request *r) {
    const struct web_bucket_list *list = r->state;
    if (json_count(&r->json) < list->count) {
        web_follow(r, shoal_bucket_storage(r->shoal, list->buckets[json_count(&r->json)].name), policy_arrived);
    } else {
        json_close(&r->json);
        WEB_SEND(r, json_bool("more", list->more));
    }
}

static struct shoal_bucket copy_bucket(struct web_request *r, const struct shoal_bucket *bucket) {
    struct shoal_bucket copy = *bucket;
    copy.name = http_arena_printf(&r->arena, "%s", bucket->name);
    copy.record.owner = http_arena_printf(&r->arena, "%s", bucket->record.owner ? bucket->record.owner : "");
    return copy;
}

static void buckets_arrived(struct web_request *r) {
    struct web_bucket_list *list = r->state;
    const struct shoal_bucket *bucket;
    int rc;
    while ((rc = shoal_bucket_next(r->op, &bucket)) == 0 && list->count < WEB_PAGE_MAX) {
        list->buckets[list->count] = copy_bucket(r, bucket);
        if (web_s3_may_see(r, &list->buckets[list->count])) {
            list->count++;
        }
    }
    if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        list->more = rc == 0;
        print_next_bucket(r);
    }
}

void web_route_buckets(struct web_request *r) {
    const char *name = NULL;
    if (web_text(r, "name", NULL)) {
        name = bucket_name(r);
    }
    (void)web_new_state(r, sizeof(struct web_bucket_list));
    if (!r->over) {
        json_open_array(&r->json, "buckets");
        web_follow(r, shoal_bucket_list(r->shoal, name), buckets_arrived);
    }
}

/* ---- changes ---------------------------------------------------------------------------------------------------- */

void web_route_create_bucket(struct web_request *r) {
    const char *name = bucket_name(r);
    if (!r->over) {
        web_finish(r, shoal_bucket_create(r->shoal, name,
                                          SHOAL_OPTIONS(shoal_bucket_options, .owner = r->s3 ? r->user->name : NULL)));
    }
}

/* A change first reads the bucket and validates all settings: bucket_found -> policy_found -> encryption_found ->
 * layout_found. Only then does send_next_change make up to three updates, one after another. */
struct web_bucket_change {
    struct shoal_bucket bucket;
    struct shoal_storage_policy policy;
    struct shoal_bucket_options record;
    struct bucket_traits traits;
    struct shoal_op *fs;
    bool sets_limits, sets_storage, has_begun;
};

static void read_setting(struct web_request *r, struct web_bucket_change *change, const char *key, const char *text) {
    const struct bucket_setting *setting = bucket_setting_named(key, strlen(key));
    if (!setting) {
        web_fail(r, SHOAL_ERR_INVALID, "unknown setting '%.64s'; see 'shoal help bucket'", key);
        return;
    }

    int rc;
    if (!text) {
        rc = SHOAL_ERR_INVALID;
    } else if (setting->take) {
        rc = setting->take(text, &change->bucket.settings);
    } else if (setting->take_record) {
        rc = setting->take_record(text, &change->record);
    } else {
        rc = setting->take_storage(text, &change->policy);
    }
    if (rc != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "%s: %s", key, setting->remedy);
    }
    change->sets_limits |= setting->take != NULL;
    change->sets_storage |= setting->take_storage != NULL;
}

static void read_settings(struct web_request *r, struct web_bucket_change *change) {
    json_t *settings = json_object_get(r->parameters, "settings");
    json_t *value;
    const char *key;
    if (json_object_size(settings) == 0) {
        web_fail(r, SHOAL_ERR_INVALID, "settings: expected an object such as {\"size\": \"2 GB\"}");
    }
    json_object_foreach(settings, key, value) {
        read_setting(r, change, key, web_value_text(r, value));
    }

    if (!bucket_record_complete(&change->record)) {
        web_fail(r, SHOAL_ERR_INVALID, "object-lock needs versioning to be enabled");
    }
    if (change->policy.storage_class != SHOAL_CLASS_CODED) {
        if (change->policy.after_ms > 0 && json_object_get(settings, "after")) {
            web_fail(r, SHOAL_ERR_INVALID, "after needs the class coded");
        }
        change->policy.after_ms = 0;
    }
}

static void send_warnings(struct web_request *r, const struct web_bucket_change *change) {
    json_t *settings = json_object_get(r->parameters, "settings");
    json_t *value;
    const char *key, *text = "";
    json_object_foreach(settings, key, value) {
        const char *warning = bucket_setting_warning(&change->traits, key);
        if (warning) {
            text = http_arena_printf(&r->arena, "%s%sThe setting %s %s.", text, text[0] ? " " : "", key, warning);
        }
    }
    WEB_SEND(r, json_if(text[0] != '\0', json_text("warning", text)));
}

/* The record comes first, because the bucket's kind may refuse it. */
static void send_next_change(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    if (r->over) {
        return;
    }

    if (change->has_begun) {
        const int rc = shoal_wait(r->op);
        if (!web_has_result(r, rc)) {
            return;
        }
    }

    change->has_begun = true;
    if (change->record.versioning != SHOAL_VERSIONING_OFF) {
        const struct shoal_bucket_options options = bucket_record_change(&change->record, &change->bucket.record);
        change->record.versioning = SHOAL_VERSIONING_OFF;
        web_follow(r, shoal_bucket_update(r->shoal, change->bucket.name, &options), send_next_change);
    } else if (change->sets_storage) {
        change->sets_storage = false;
        web_follow(r, shoal_bucket_set_storage(r->shoal, change->bucket.name, &change->policy), send_next_change);
    } else if (change->sets_limits) {
        change->sets_limits = false;
        web_follow(r, shoal_bucket_set(r->shoal, change->bucket.name, &change->bucket.settings), send_next_change);
    } else {
        send_warnings(r, change);
    }
}

static void layout_found(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    const int rc = fs_probe_result(r->op, &change->traits.is_fs);
    if (web_has_result(r, rc)) {
        send_next_change(r);
    }
}

static void close_file_system(struct web_request *r) {
    shoal_op_free(((struct web_bucket_change *)r->state)->fs);
}

static void encryption_found(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    const int rc = bucket_encrypts_result(r->op, &change->traits.encrypts);
    if (web_has_result(r, rc)) {
        change->fs = shoal_fs_open(r->shoal, change->bucket.name, NULL);
        r->release = close_file_system;
        web_follow(r, fs_probe(change->fs), layout_found);
    }
}

static void policy_found(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    if (!take_policy(r, &change->policy)) {
        return;
    }
    read_settings(r, change);
    if (!r->over) {
        change->traits = bucket_traits_of(&change->bucket, &change->record, &change->policy);
        web_follow(r, shoal_bucket_key_id(r->shoal, change->bucket.name), encryption_found);
    }
}

static void bucket_found(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(r->op, &bucket);
    if (rc == SHOAL_DONE) {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "there is no such bucket");
    } else if (web_has_result(r, rc)) {
        change->bucket = copy_bucket(r, bucket);
        web_follow(r, shoal_bucket_storage(r->shoal, change->bucket.name), policy_found);
    }
}

void web_route_set_bucket(struct web_request *r) {
    const char *name = bucket_name(r);
    (void)web_new_state(r, sizeof(struct web_bucket_change));
    if (!r->over) {
        web_follow(r, shoal_bucket_list(r->shoal, name), bucket_found);
    }
}
