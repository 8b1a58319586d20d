/* The routes of buckets and their settings. */
#include "cli/bucket/description.h"
#include "cli/bucket/sse.h"
#include "cli/bucket/text.h"
#include "cli/bucket/warnings.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/buckets/effects.h"
#include "cli/gateways/s3/buckets/existence.h"
#include "cli/gateways/s3/buckets/rule_change.h"
#include "cli/term/fs_call.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/public_access.h"
#include "cli/gateways/web/s3_user.h"

#define ELECTION_LOOKUP_MS 1000 /* It is in an arc that a listing does not need otherwise. */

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
    const struct shoal_bucket *current; /* which is being printed */
    size_t count;
    bool more, has_expiry, has_owners;
};

static void print_next_bucket(struct web_request *r);

static void print_effects(struct web_request *r) {
    struct web_bucket_list *list = r->state;
    list->has_expiry |= s3_lifecycle_deletes_files(r->bucket->lifecycle);
    s3_effects_print_json(&r->json, r->bucket, r->user->access == SHOAL_ACCESS_ADMIN);
    json_close(&r->json);
    print_next_bucket(r);
}

static void kind_arrived(struct web_request *r) {
    const struct web_bucket_list *list = r->state;
    int layout, sse;
    const int rc = shoal_bucket_layout_result(r->op, &layout);
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc == 0 && shoal_bucket_sse_result(r->op, &sse) == 0) {
        JSON_PUT(&r->json, json_text("layout", layout == SHOAL_LAYOUT_FS ? "fs" : "flat"),
                 json_text("sse", bucket_sse_name(sse)));
    }
    web_load_bucket(r, list->current->name, print_effects);
}

static void policy_arrived(struct web_request *r) {
    const struct shoal_bucket *bucket = ((const struct web_bucket_list *)r->state)->current;
    struct shoal_storage_policy policy;
    if (take_policy(r, &policy)) {
        json_open_object(&r->json, NULL);
        bucket_print_members(&r->json, bucket, &policy);
        bucket_print_settings(&r->json, bucket, &policy);
        web_s3_put_writable(r, bucket);
        web_follow(r, shoal_bucket_key_id(r->service->shoal, bucket->name), kind_arrived);
    }
}

static void election_arrived(struct web_request *r) {
    const struct shoal_lock_entry *candidate;
    const int rc = shoal_lock_next(r->op, &candidate);
    if (rc != SHOAL_PENDING) {
        WEB_SEND(r, json_bool("expiry_stalled", rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND));
    }
}

static void print_next_bucket(struct web_request *r) {
    struct web_bucket_list *list = r->state;
    if (json_count(&r->json) < list->count) {
        list->current = &list->buckets[json_count(&r->json)];
        web_follow(r, shoal_bucket_storage(r->shoal, list->current->name), policy_arrived);
        return;
    }
    json_close(&r->json);
    JSON_PUT(&r->json, json_bool("more", list->more));
    if (!list->has_expiry) {
        WEB_SEND(r, json_bool("expiry_stalled", false));
        return;
    }
    struct shoal_op *op = shoal_lock_list(r->service->shoal, SHOAL_KIND_ELECTION, S3_LIFECYCLE_ELECTION);
    web_follow_stream(r, shoal_op_set_timeout(op, ELECTION_LOOKUP_MS), election_arrived);
}

static struct shoal_bucket copy_bucket(struct web_request *r, const struct shoal_bucket *bucket) {
    struct shoal_bucket copy = *bucket;
    copy.name = http_arena_printf(&r->arena, "%s", bucket->name);
    copy.record.owner = http_arena_printf(&r->arena, "%s", bucket->record.owner ? bucket->record.owner : "");
    return copy;
}

/* The owners get the names that S3 shows. */
static void name_owners(struct web_request *r, const struct s3_key *key) {
    struct web_bucket_list *list = r->state;
    char name[S3_USER_MAX + 1];
    for (size_t i = 0; key->id[0] != '\0' && i < list->count; i++) {
        if (s3_key_names_user(key, list->buckets[i].record.owner, name)) {
            list->buckets[i].record.owner = http_arena_printf(&r->arena, "%s", name);
        }
    }
}

/* Without the keys, the list still has the owners' IDs. */
static void keys_arrived(struct web_request *r) {
    const struct shoal_key *row;
    int rc;
    while ((rc = shoal_key_next(r->op, &row)) == 0) {
        struct s3_key key;
        if (s3_key_decode(row->value, row->value_size, &key)) {
            name_owners(r, &key);
        }
        s3_key_release(&key);
    }
    if (rc != SHOAL_PENDING) {
        print_next_bucket(r);
    }
}

static void buckets_arrived(struct web_request *r) {
    struct web_bucket_list *list = r->state;
    const struct shoal_bucket *bucket;
    int rc;
    while ((rc = shoal_bucket_next(r->op, &bucket)) == 0 && list->count < WEB_PAGE_MAX) {
        list->buckets[list->count] = copy_bucket(r, bucket);
        if (web_s3_may_see(r, &list->buckets[list->count])) {
            list->count++;
            list->has_owners |= bucket->record.created_ms != 0 && bucket->record.owner[0] != '\0';
        }
    }
    if (rc != SHOAL_ERR_NOT_FOUND && !web_has_result(r, rc)) {
        return;
    }
    list->more = rc == 0;
    if (list->has_owners) {
        web_follow(r, shoal_kv_list(r->service->shoal, S3_CONFIG_SPACE, S3_KEY_ROW, NULL), keys_arrived);
    } else {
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

static void create_record(struct web_request *r) {
    const struct shoal_bucket_options *options = SHOAL_OPTIONS(shoal_bucket_options, .owner = web_s3_owner(r));
    web_finish(r, shoal_bucket_create(r->shoal, bucket_name(r), options));
}

static void name_counted(struct web_request *r) {
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(r->op, &bucket);
    if (rc == 0 && s3_bucket_has_only_history(bucket)) {
        web_fail(r, SHOAL_ERR_EXISTS, S3_HISTORY_REFUSAL);
    } else if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        create_record(r);
    }
}

void web_route_create_bucket(struct web_request *r) {
    const char *name = bucket_name(r);
    if (r->over) {
        return;
    }
    if (web_s3_may_inherit(r, name)) {
        create_record(r);
    } else {
        web_follow(r, shoal_bucket_list(r->shoal, name), name_counted);
    }
}

/* A change first reads the bucket and validates all settings: bucket_found -> policy_found -> encryption_found ->
 * layout_found -> [rules_checked]. Only then does send_next_change make up to four updates, one after another. */
struct web_bucket_change {
    struct shoal_bucket bucket;
    struct shoal_storage_policy policy;
    struct shoal_bucket_options record;
    struct bucket_traits traits;
    struct bucket_rule_settings rules;
    struct s3_rule_change check, update; /* of those */
    struct shoal_op *fs;
    bool sets_limits, sets_storage, sets_rules, has_begun;
    bool is_confirmed, is_dry_run;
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
    } else if (setting->take_rule) {
        rc = setting->take_rule(text, &change->rules);
    } else {
        rc = setting->take_storage(text, &change->policy);
    }
    if (rc != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "%s: %s", key, setting->remedy);
    }
    change->sets_limits |= setting->take != NULL;
    change->sets_storage |= setting->take_storage != NULL;
    change->sets_rules |= setting->take_rule != NULL;
}

static const char *given_value(struct web_request *r, const json_t *settings, const char *key) {
    json_t *value = json_object_get(settings, key);
    return value ? web_value_text(r, value) : NULL;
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

    if (!bucket_retention_complete(change->bucket.is_automatic, given_value(r, settings, "versions"),
                                   given_value(r, settings, "keep"), &change->bucket.settings)) {
        web_fail(r, SHOAL_ERR_INVALID, BUCKET_AUTOMATIC_ALONE);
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
    for (const char *const *warning = change->update.warnings; *warning; warning++) {
        text =
            http_arena_printf(&r->arena, "%s%sBucket %s: %s.", text, text[0] ? " " : "", change->bucket.name, *warning);
    }
    WEB_SEND(r, json_if(text[0] != '\0', json_text("warning", text)));
}

/* Returns true when the last step has succeeded. */
static bool advance_rules(struct web_request *r, struct s3_rule_change *rules) {
    const int rc = s3_rule_change_step(rules, r->op);
    if (rc == 0) {
        web_follow_stream(r, rules->next, r->step);
    } else if (rc < 0) {
        web_fail(r, rc, "bucket %s: %s", rules->name, rules->error);
    }
    return rc == SHOAL_DONE;
}

static void start_rules(struct web_request *r, struct s3_rule_change *rules, enum s3_rule_mode mode, web_step *step) {
    const struct web_bucket_change *change = r->state;
    *rules = (struct s3_rule_change){.shoal = r->shoal,
                                     .name = change->bucket.name,
                                     .wanted = change->rules,
                                     .mode = mode,
                                     .is_confirmed = change->is_confirmed && !change->is_dry_run,
                                     .awaits_gateway = mode == S3_RULES_APPLY};
    web_follow_stream(r, s3_rule_change_start(rules), step);
}

static void rules_updated(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    if (advance_rules(r, &change->update)) {
        send_warnings(r, change);
    }
}

/* The record comes first, because the bucket's kind may refuse it. The rules come last, so that versioning or `keep`
 * of the same request protects expired files. */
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
    } else if (change->sets_rules) {
        start_rules(r, &change->update, S3_RULES_APPLY, rules_updated);
    } else {
        send_warnings(r, change);
    }
}

static void begin_changes(struct web_request *r) {
    const struct web_bucket_change *change = r->state;
    if (change->is_dry_run) {
        WEB_SEND(r, json_text("deletion", change->check.deletion));
    } else if (change->check.deletion) {
        web_fail(r, SHOAL_ERR_REFUSED, "expire needs the parameter confirm: %s", change->check.deletion);
    } else {
        send_next_change(r);
    }
}

static void rules_checked(struct web_request *r) {
    if (advance_rules(r, &((struct web_bucket_change *)r->state)->check)) {
        begin_changes(r);
    }
}

static void layout_found(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    const int rc = fs_probe_result(r->op, &change->traits.is_fs);
    if (!web_has_result(r, rc)) {
        return;
    }
    if (change->sets_rules) {
        start_rules(r, &change->check, S3_RULES_CHECK, rules_checked);
    } else {
        begin_changes(r);
    }
}

static void release_change(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    shoal_op_free(change->fs);
    s3_rule_change_release(&change->check);
    s3_rule_change_release(&change->update);
}

static void encryption_found(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    const int rc = bucket_encrypts_result(r->op, &change->traits.encrypts);
    if (web_has_result(r, rc)) {
        change->fs = shoal_fs_open(r->shoal, change->bucket.name, NULL);
        r->release = release_change;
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

/* Takes the result of shoal_bucket_list. */
static bool take_bucket(struct web_request *r, struct shoal_bucket *out) {
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(r->op, &bucket);
    if (rc == SHOAL_DONE) {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "there is no such bucket");
    } else if (web_has_result(r, rc)) {
        *out = copy_bucket(r, bucket);
    }
    return rc == 0;
}

static void bucket_found(struct web_request *r) {
    struct web_bucket_change *change = r->state;
    if (take_bucket(r, &change->bucket)) {
        web_follow(r, shoal_bucket_storage(r->shoal, change->bucket.name), policy_found);
    }
}

void web_route_set_bucket(struct web_request *r) {
    const char *name = bucket_name(r);
    struct web_bucket_change *change = web_new_state(r, sizeof(*change));
    change->is_confirmed = web_flag(r, "confirm");
    change->is_dry_run = web_flag(r, "dry_run");
    if (!r->over) {
        web_follow(r, shoal_bucket_list(r->shoal, name), bucket_found);
    }
}

/* ---- removal ---------------------------------------------------------------------------------------------------- */

/* These are the steps of 'shoal bucket rm': removed_bucket_found -> removed_layout_found -> [record_deleted] ->
 * grants_swept -> upload_found, for each upload -> settings_removed -> rules_removed. */
struct web_bucket_removal {
    struct shoal_bucket bucket; /* It is first, so that most steps take the state as a bucket. */
    struct s3_grant_sweep grants;
};

static void rules_removed(struct web_request *r) {
    if (shoal_wait(r->op) != SHOAL_PENDING) {
        web_send(r);
    }
}

static void settings_removed(struct web_request *r) {
    const struct shoal_bucket *bucket = r->state;
    if (web_has_result(r, shoal_wait(r->op))) {
        web_follow_stream(r, bucket_remove_rules(r->shoal, bucket->name, bucket->record.created_ms), rules_removed);
    }
}

static void find_upload(struct web_request *r);

static void upload_aborted(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        find_upload(r);
    }
}

static void upload_found(struct web_request *r) {
    const struct shoal_bucket *bucket = r->state;
    const struct shoal_file *upload;
    const int rc = shoal_file_next(r->op, &upload);
    if (rc == 0) {
        web_follow(r, shoal_upload_abort(r->shoal, upload->name, &upload->version), upload_aborted);
    } else if (web_has_result(r, rc)) {
        web_follow(r, shoal_bucket_set(r->shoal, bucket->name, NULL), settings_removed);
    }
}

static void find_upload(struct web_request *r) {
    const char *prefix = http_arena_printf(&r->arena, "%s/", ((const struct shoal_bucket *)r->state)->name);
    web_follow(r, shoal_list(r->shoal, prefix, SHOAL_OPTIONS(shoal_list_options, .uploads = true, .page_size = 1)),
               upload_found);
}

static void grants_swept(struct web_request *r) {
    struct web_bucket_removal *removal = r->state;
    const int rc = s3_grant_sweep_step(&removal->grants, r->op);
    if (rc == 0) {
        web_follow(r, removal->grants.next, grants_swept);
    } else if (web_has_result(r, rc)) {
        find_upload(r);
    }
}

static void sweep_grants(struct web_request *r) {
    struct web_bucket_removal *removal = r->state;
    web_follow(r,
               s3_grant_sweep_start(&removal->grants, r->service->shoal, removal->bucket.name, S3_SWEEP_AFTER_DELETION),
               grants_swept);
}

static void record_deleted(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (rc == SHOAL_ERR_IN_USE) {
        web_fail(r, rc, "the bucket has snapshots or new files; remove them first, and see 'shoal snapshot ls'");
    } else if (web_has_result(r, rc)) {
        sweep_grants(r);
    }
}

static void removed_layout_found(struct web_request *r) {
    const struct shoal_bucket *bucket = r->state;
    const struct shoal_bucket_options *same_record =
        SHOAL_OPTIONS(shoal_bucket_options, .if_created_ms = bucket->record.created_ms);
    int layout;
    if (!web_has_result(r, shoal_bucket_layout_result(r->op, &layout))) {
        return;
    }
    if (bucket->files > 0) {
        web_fail(r, SHOAL_ERR_IN_USE, "the bucket has files; remove them first");
    } else if (bucket->old_versions > 0 && layout != SHOAL_LAYOUT_FS) {
        web_fail(r, SHOAL_ERR_IN_USE,
                 "the bucket still keeps old versions of removed files; retry when they have expired, or delete them "
                 "permanently with 'shoal rm -r --now %s/'",
                 bucket->name);
    } else if (bucket->record.created_ms != 0) {
        web_follow(r, shoal_bucket_delete(r->shoal, bucket->name, same_record), record_deleted);
    } else {
        sweep_grants(r);
    }
}

static void removed_bucket_found(struct web_request *r) {
    struct shoal_bucket *bucket = r->state;
    if (take_bucket(r, bucket)) {
        web_follow(r, shoal_bucket_key_id(r->shoal, bucket->name), removed_layout_found);
    }
}

void web_route_remove_bucket(struct web_request *r) {
    const char *name = bucket_name(r);
    (void)web_new_state(r, sizeof(struct web_bucket_removal));
    if (!r->over) {
        web_follow(r, shoal_bucket_list(r->shoal, name), removed_bucket_found);
    }
}
