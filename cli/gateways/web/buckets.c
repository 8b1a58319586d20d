/* The routes of buckets and their settings. */
#include "cli/term/bucket_text.h"
#include "cli/term/bucket_warnings.h"
#include "cli/term/fs_call.h"
#include "cli/gateways/web/parameters.h"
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
    const char *name = web_text(r, "name", ""), *probe = http_arena_printf(&r->arena, "%s/x", name);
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

static void policy_arrived(struct web_request *r) {
    const struct shoal_bucket *b = &((const struct web_bucket_list *)r->state)->buckets[json_count(&r->json)];
    struct shoal_storage_policy policy;
    if (take_policy(r, &policy)) {
        json_open_object(&r->json, NULL);
        bucket_print_members(&r->json, b, &policy);
        bucket_print_settings(&r->json, b, &policy);
        json_close(&r->json);
        print_next_bucket(r);
    }
}

static void print_next_bucket(struct web_request *r) {
    const struct web_bucket_list *l = r->state;
    if (json_count(&r->json) < l->count) {
        web_follow(r, shoal_bucket_storage(r->shoal, l->buckets[json_count(&r->json)].name), policy_arrived);
    } else {
        json_close(&r->json);
        WEB_SEND(r, json_bool("more", l->more));
    }
}

static struct shoal_bucket copy_bucket(struct web_request *r, const struct shoal_bucket *bucket) {
    struct shoal_bucket copy = *bucket;
    copy.name = http_arena_printf(&r->arena, "%s", bucket->name);
    copy.record.owner = http_arena_printf(&r->arena, "%s", bucket->record.owner ? bucket->record.owner : "");
    return copy;
}

static void buckets_arrived(struct web_request *r) {
    struct web_bucket_list *l = r->state;
    const struct shoal_bucket *b;
    int rc;
    while ((rc = shoal_bucket_next(r->op, &b)) == 0 && l->count < WEB_PAGE_MAX) {
        l->buckets[l->count] = copy_bucket(r, b);
        if (web_s3_may_see(r, &l->buckets[l->count])) {
            l->count++;
        }
    }
    if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        l->more = rc == 0;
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

/* All settings are read before the first of up to three requests changes anything. */
struct web_bucket_change {
    struct shoal_bucket bucket;
    struct shoal_storage_policy policy;
    struct shoal_bucket_options record;
    struct bucket_traits traits;
    struct shoal_op *fs;
    bool sets_limits, sets_storage, has_begun;
};

static void read_setting(struct web_request *r, struct web_bucket_change *c, const char *key, const char *text) {
    const struct bucket_setting *setting = bucket_setting_named(key, strlen(key));
    if (!setting) {
        web_fail(r, SHOAL_ERR_INVALID, "unknown setting '%.64s'; see 'shoal help bucket'", key);
        return;
    }
    int rc;
    if (!text) {
        rc = SHOAL_ERR_INVALID;
    } else if (setting->take) {
        rc = setting->take(text, &c->bucket.settings);
    } else if (setting->take_record) {
        rc = setting->take_record(text, &c->record);
    } else {
        rc = setting->take_storage(text, &c->policy);
    }
    if (rc != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "%s: %s", key, setting->remedy);
    }
    c->sets_limits |= setting->take != NULL;
    c->sets_storage |= setting->take_storage != NULL;
}

static void read_settings(struct web_request *r, struct web_bucket_change *c) {
    json_t *settings = json_object_get(r->parameters, "settings"), *value;
    const char *key;
    if (json_object_size(settings) == 0) {
        web_fail(r, SHOAL_ERR_INVALID, "settings: expected an object such as {\"size\": \"2 GB\"}");
    }
    json_object_foreach(settings, key, value) {
        read_setting(r, c, key, web_value_text(r, value));
    }
    if (!bucket_record_complete(&c->record)) {
        web_fail(r, SHOAL_ERR_INVALID, "object-lock needs versioning to be enabled");
    }
    if (c->policy.storage_class != SHOAL_CLASS_CODED) {
        if (c->policy.after_ms > 0 && json_object_get(settings, "after")) {
            web_fail(r, SHOAL_ERR_INVALID, "after needs the class coded");
        }
        c->policy.after_ms = 0;
    }
}

static void send_warnings(struct web_request *r, const struct web_bucket_change *c) {
    json_t *settings = json_object_get(r->parameters, "settings"), *value;
    const char *key, *text = "";
    json_object_foreach(settings, key, value) {
        const char *warning = bucket_setting_warning(&c->traits, key);
        if (warning) {
            text = http_arena_printf(&r->arena, "%s%sThe setting %s %s.", text, text[0] ? " " : "", key, warning);
        }
    }
    WEB_SEND(r, json_if(text[0] != '\0', json_text("warning", text)));
}

/* The record comes first, because the bucket's kind may refuse it. */
static void send_next_change(struct web_request *r) {
    struct web_bucket_change *c = r->state;
    if (r->over) {
        return;
    }
    if (c->has_begun && !web_has_result(r, shoal_wait(r->op))) {
        return;
    }
    c->has_begun = true;
    if (c->record.versioning != SHOAL_VERSIONING_OFF) {
        const struct shoal_bucket_options options = bucket_record_change(&c->record, &c->bucket.record);
        c->record.versioning = SHOAL_VERSIONING_OFF;
        web_follow(r, shoal_bucket_update(r->shoal, c->bucket.name, &options), send_next_change);
    } else if (c->sets_storage) {
        c->sets_storage = false;
        web_follow(r, shoal_bucket_set_storage(r->shoal, c->bucket.name, &c->policy), send_next_change);
    } else if (c->sets_limits) {
        c->sets_limits = false;
        web_follow(r, shoal_bucket_set(r->shoal, c->bucket.name, &c->bucket.settings), send_next_change);
    } else {
        send_warnings(r, c);
    }
}

static void layout_found(struct web_request *r) {
    struct web_bucket_change *c = r->state;
    if (web_has_result(r, fs_probe_result(r->op, &c->traits.is_fs))) {
        send_next_change(r);
    }
}

static void close_file_system(struct web_request *r) {
    shoal_op_free(((struct web_bucket_change *)r->state)->fs);
}

static void encryption_found(struct web_request *r) {
    struct web_bucket_change *c = r->state;
    if (web_has_result(r, bucket_encrypts_result(r->op, &c->traits.encrypts))) {
        c->fs = shoal_fs_open(r->shoal, c->bucket.name, NULL);
        r->release = close_file_system;
        web_follow(r, fs_probe(c->fs), layout_found);
    }
}

static void policy_found(struct web_request *r) {
    struct web_bucket_change *c = r->state;
    if (!take_policy(r, &c->policy)) {
        return;
    }
    read_settings(r, c);
    if (!r->over) {
        c->traits = bucket_traits_of(&c->bucket, &c->record, &c->policy);
        web_follow(r, shoal_bucket_key_id(r->shoal, c->bucket.name), encryption_found);
    }
}

static void bucket_found(struct web_request *r) {
    struct web_bucket_change *c = r->state;
    const struct shoal_bucket *b;
    const int rc = shoal_bucket_next(r->op, &b);
    if (rc == SHOAL_DONE) {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "there is no such bucket");
    } else if (web_has_result(r, rc)) {
        c->bucket = copy_bucket(r, b);
        web_follow(r, shoal_bucket_storage(r->shoal, c->bucket.name), policy_found);
    }
}

void web_route_set_bucket(struct web_request *r) {
    const char *name = bucket_name(r);
    (void)web_new_state(r, sizeof(struct web_bucket_change));
    if (!r->over) {
        web_follow(r, shoal_bucket_list(r->shoal, name), bucket_found);
    }
}
