/* Merges the description of a bucket. A missing bucket returns as it was saved. An existing one gets only the settings
 * that protect files and the rules that restrict access, so that the added files are as safe as they were. */
#include <stdlib.h>
#include <string.h>

#include "cli/backup/merge/merge.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/bucket/copy.h"
#include "cli/gateways/s3/auth/policy.h"
#include "cli/bucket/keys.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"

#define POLICY "policy"

static const char *const granting_rules[] = {"acl", "minio-mode", "website"}; /* beside the policy */

/* ---- policies --------------------------------------------------------------------------------------------------- */

/* Returns NULL if there is none. */
static json_t *parse_policy(const json_t *rules) {
    const json_t *document = json_object_get(rules, POLICY);
    return document ? json_loadb(json_string_value(document), json_string_length(document), 0, NULL) : NULL;
}

/* A policy may have a single value in place of an array. Returns a new array. */
static json_t *list_of(const json_t *object, const char *member) {
    json_t *value = json_object_get(object, member);
    json_t *list = json_is_array(value) ? json_copy(value) : record_pack("[O*]", value);
    CHECK(list);
    return list;
}

static bool contains(const json_t *list, const json_t *value) {
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_equal(json_array_get(list, i), value)) {
            return true;
        }
    }
    return false;
}

static bool denies(const json_t *statement) {
    const char *effect = json_string_value(json_object_get(statement, "Effect"));
    return effect && strcmp(effect, "Deny") == 0;
}

static bool depends_on_end_of_name(const json_t *statement) {
    json_t *resources = list_of(statement, denies(statement) ? "Resource" : "NotResource");
    bool depends = false;
    for (size_t i = 0; i < json_array_size(resources); i++) {
        const char *pattern = json_string_value(json_array_get(resources, i));
        depends |= pattern && strchr(pattern, '/') && pattern[strlen(pattern) - 1] != '*';
    }
    json_decref(resources);
    return depends;
}

/* A seal includes the file's name, and a longer name must not escape a restriction. */
static bool takes_longer_names(const struct bucket_description *bucket) {
    json_t *policy = parse_policy(bucket->rules);
    json_t *statements = list_of(policy, "Statement");
    bool takes = !bucket_is_encrypted(bucket) && !json_object_get(bucket->rules, "minio-mode");
    for (size_t i = 0; takes && i < json_array_size(statements); i++) {
        takes = !depends_on_end_of_name(json_array_get(statements, i));
    }
    json_decref(statements);
    json_decref(policy);
    return takes;
}

static void note_statement(struct histories *h, enum note_kind kind, const char *bucket, const char *what,
                           const json_t *statement) {
    char *text = json_dumps(statement, JSON_COMPACT | JSON_ENCODE_ANY);
    CHECK(text);
    histories_note(h, kind, "bucket", bucket, "%s %s", what, text);
    free(text);
}

/* `known` may be NULL. */
static void note_grants(struct histories *h, const char *bucket, const char *what, const json_t *statements,
                        const json_t *known) {
    for (size_t i = 0; i < json_array_size(statements); i++) {
        const json_t *statement = json_array_get(statements, i);
        if (!denies(statement) && !contains(known, statement)) {
            note_statement(h, NOTE_REVIEW, bucket, what, statement);
        }
    }
}

/* Appends the saved statements that deny to `rules`, which are the swarm's. */
static int merge_policy(struct histories *h, const struct bucket_description *saved, json_t *rules) {
    json_t *from = parse_policy(saved->rules), *to = parse_policy(rules), *statement;
    json_t *saved_list = list_of(from, "Statement"), *list = list_of(to, "Statement");
    const size_t count = json_array_size(list);
    size_t i;
    int rc = CLI_DONE;
    note_grants(h, saved->name, "only the swarm's S3 policy has", list, saved_list);
    json_array_foreach(saved_list, i, statement) {
        if (contains(list, statement)) {
            continue;
        }
        note_statement(h, denies(statement) ? NOTE_ADDED : NOTE_LEFT_OUT, saved->name, "the S3 policy's", statement);
        if (denies(statement)) {
            CHECK(json_array_append(list, statement) == 0);
        } else {
            histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name,
                           "to replace its S3 policy with the saved one, restore it with --bucket-settings --no-files");
        }
    }

    if (json_array_size(list) > count) {
        json_t *policy = json_is_object(to) ? to : from;
        CHECK(json_object_set(policy, "Statement", list) == 0);
        char *document = json_dumps(policy, JSON_COMPACT);
        CHECK(document && json_object_set_new(rules, POLICY, json_string(document)) == 0);
        if (strlen(document) > S3_POLICY_SIZE_MAX) {
            cli_error("bucket %s is left out: its policy would exceed 20 KiB with the saved denials; shorten it",
                      saved->name);
            rc = CLI_FAILED;
        }
        free(document);
    }
    json_decref(list);
    json_decref(saved_list);
    json_decref(to);
    json_decref(from);
    return rc;
}

/* ---- buckets ---------------------------------------------------------------------------------------------------- */

/* A saved public access block must not lift the default one. Returns a new reference. */
static json_t *restriction_of(const char *rule, json_t *document, const json_t *rules) {
    char block[BUCKET_BLOCK_SIZE];
    if (strcmp(rule, "public-access") != 0 || json_object_get(rules, S3_PUBLIC_ACLS_SETTING) ||
        bucket_block_ignores_acls(json_string_value(document))) {
        return json_incref(document);
    }
    bucket_block_ignoring_acls(json_string_value(document), block);
    return json_string(block);
}

static void merge_other_rules(struct histories *h, const struct bucket_description *saved, json_t *rules) {
    const char *rule;
    json_t *document;
    json_object_foreach(saved->rules, rule, document) {
        const json_t *present = json_object_get(rules, rule);
        const bool only_restricts = strcmp(rule, "public-access") == 0 || strcmp(rule, S3_ENCRYPTION_SETTING) == 0;
        if (strcmp(rule, POLICY) == 0 || json_equal(document, present)) {
            continue;
        }
        if (only_restricts && !present) {
            CHECK(json_object_set_new(rules, rule, restriction_of(rule, document, rules)) == 0);
            histories_note(h, NOTE_ADDED, "bucket", saved->name, "its S3 setting '%s'", rule);
        } else {
            histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name, "its saved S3 setting '%s'", rule);
        }
    }
    for (const char *const *access = bucket_access_rules; *access; access++) {
        if (strcmp(*access, POLICY) != 0 && json_object_get(rules, *access) &&
            !json_object_get(saved->rules, *access)) {
            histories_note(h, NOTE_REVIEW, "bucket", saved->name, "only the swarm has its S3 setting '%s'", *access);
        }
    }
}

static void keep_owner_and_quota(struct histories *h, struct bucket_description *saved,
                                 const struct bucket_description *to) {
    if (strcmp(saved->owner, to->owner) != 0 && saved->owner[0] != '\0') {
        histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name, "its owner %s; see 'shoal key allow --owner'",
                       saved->owner);
    }
    memcpy(saved->owner, to->owner, sizeof(saved->owner));
    const bool has_quota = saved->settings.files_max != 0 || saved->settings.bytes_max != 0;
    if (has_quota &&
        (saved->settings.files_max != to->settings.files_max || saved->settings.bytes_max != to->settings.bytes_max)) {
        histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name, "its saved quota");
    }
    saved->settings.files_max = to->settings.files_max;
    saved->settings.bytes_max = to->settings.bytes_max;
}

/* These modes would refuse saved versions, or lock those that had no lock. */
static void postpone_modes(struct bucket_modes *modes) {
    *modes =
        (struct bucket_modes){.versioning = modes->versioning, .object_lock = modes->object_lock, .sse = SHOAL_SSE_OFF};
}

static int update_bucket(struct histories *h, struct bucket_description *saved, struct bucket_copy *copy) {
    struct bucket_description *to = &copy->target.description;
    if (bucket_copy_lacks_protection(copy) || bucket_copy_lacks_storage(copy)) {
        histories_note(h, NOTE_ADDED, "bucket", saved->name,
                       "settings that protect or store its files; see 'shoal bucket stat'");
    }
    if (saved->modes.object_lock && !to->modes.object_lock) {
        histories_note(h, NOTE_REVIEW, "bucket", saved->name, "it gets object lock, which cannot be turned off");
    }
    keep_owner_and_quota(h, saved, to);
    merge_other_rules(h, saved, to->rules);
    TRY(merge_policy(h, saved, to->rules));
    json_decref(saved->rules);
    saved->rules = json_incref(to->rules); /* The update must not copy the other saved rules. */
    if (h->dry_run) {
        return CLI_DONE;
    }

    postpone_modes(&saved->modes);
    if (bucket_copy_lacks_storage(copy)) {
        TRY(bucket_write_storage(copy->shoal, saved));
    }
    return bucket_copy_update(copy);
}

static bool grants_more(const struct bucket_description *to, const struct bucket_description *saved) {
    json_t *policy = parse_policy(to->rules), *saved_policy = parse_policy(saved->rules);
    json_t *statements = list_of(policy, "Statement"), *known = list_of(saved_policy, "Statement");
    bool grants = to->owner[0] != '\0' && strcmp(to->owner, saved->owner) != 0;
    for (size_t i = 0; i < json_array_size(statements); i++) {
        grants |= !denies(json_array_get(statements, i)) && !contains(known, json_array_get(statements, i));
    }
    for (size_t i = 0; i < COUNT_OF(granting_rules); i++) {
        const json_t *rule = json_object_get(to->rules, granting_rules[i]);
        grants |= rule && !json_equal(rule, json_object_get(saved->rules, granting_rules[i]));
    }
    json_decref(known);
    json_decref(statements);
    json_decref(saved_policy);
    json_decref(policy);
    return grants;
}

/* A grant may have been revoked after the source's time. */
static int drop_grants(struct histories *h, struct bucket_description *saved) {
    json_t *rules = json_copy(saved->rules);
    CHECK(rules);
    for (size_t i = 0; i < COUNT_OF(granting_rules); i++) {
        if (json_object_del(rules, granting_rules[i]) == 0) {
            histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name, "its saved S3 setting '%s'", granting_rules[i]);
        }
    }
    (void)json_object_del(rules, POLICY);
    const int rc = merge_policy(h, saved, rules);
    struct bucket_description narrowed = *saved;
    narrowed.rules = rules;
    if (grants_more(saved, &narrowed)) {
        histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name,
                       "its grants, which return with the bucket only under --accept-grants; --save-to keeps them");
        h->is_incomplete = true;
    }
    json_decref(saved->rules);
    saved->rules = rules;
    return rc;
}

static int create_bucket(struct histories *h, struct bucket_description *saved, struct bucket_copy *copy) {
    if (h->is_reclaim && !h->accepts_grants) {
        TRY(drop_grants(h, saved));
    }
    json_t *policy = parse_policy(saved->rules);
    json_t *statements = list_of(policy, "Statement");
    note_grants(h, saved->name, "it returns with the S3 policy's", statements, NULL);
    json_decref(statements);
    json_decref(policy);
    if (json_object_get(saved->rules, "acl")) {
        histories_note(h, NOTE_REVIEW, "bucket", saved->name, "it returns with its S3 ACL");
    }
    if (saved->has_record) {
        histories_note(h, NOTE_ADDED, "bucket", saved->name, "with its settings and rules");
    }
    if (copy->target.has_old_versions && json_object_del(saved->rules, BUCKET_RULE_LIFECYCLE) == 0) {
        histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name,
                       "its lifecycle rules, which could expire the old versions that the swarm has");
    }
    if (h->dry_run) {
        return CLI_DONE;
    }

    if (copy->target.description.settings.changed_ms == 0) {
        CHECK(json_object_set_new(h->created, saved->name, json_true()) == 0);
    }
    postpone_modes(&saved->modes);
    saved->settings.files_max = saved->settings.bytes_max = 0;
    return bucket_copy_create(copy);
}

static bool has_other_kind(const struct bucket_description *saved, const struct found_bucket *target) {
    const struct bucket_description *to = &target->description;
    if (!bucket_is_encrypted(saved) && bucket_keys_may_have(saved->name)) {
        return true;
    }
    if (bucket_is_missing(target)) {
        return false;
    }
    return saved->is_fs != to->is_fs || memcmp(&saved->key_id, &to->key_id, sizeof(to->key_id)) != 0;
}

/* The names in the default bucket need not begin with it. */
static bool may_have_files(const struct histories *h, const char *bucket) {
    struct catalog_cursor *cursor = catalog_scan_bucket(h->params->catalog, bucket);
    const bool has_files = catalog_next(cursor) != NULL;
    catalog_cursor_free(cursor);
    return has_files || strcmp(bucket, "default") == 0;
}

/* If the arc of its tree has started empty, a file system has only its record left, and takes no files (I11). */
static int renew_lost_tree(struct histories *h, const struct bucket_description *saved, struct bucket_copy *copy) {
    struct bucket_description *to = &copy->target.description;
    if (!saved->is_fs || to->is_fs || !to->has_record || to->created_ms != saved->created_ms) {
        return CLI_DONE;
    }
    to->is_fs = true;
    histories_note(h, NOTE_ADDED, "bucket", saved->name, "its file system, which was lost as a whole");
    if (h->dry_run) {
        return CLI_DONE;
    }
    TRY(cli_finish(shoal_bucket_delete(copy->shoal, to->name, NULL)));
    TRY(bucket_create_record(copy->shoal, to));
    if (to->settings.changed_ms != 0) {
        TRY(bucket_write_settings(copy->shoal, to->name, &to->settings));
    }
    return bucket_write_storage(copy->shoal, to);
}

/* The report follows the files, so these warnings leave time to interrupt a merge. */
static void warn_of_present_rules(const struct histories *h, const struct bucket_description *saved,
                                  const struct bucket_description *to) {
    const json_t *lifecycle = json_object_get(to->rules, BUCKET_RULE_LIFECYCLE);
    if (!may_have_files(h, saved->name)) {
        return;
    }
    if (!h->is_reclaim && grants_more(to, saved)) {
        cli_warning("the S3 rules or the owner of bucket %s grant more access than in the backup, also to the added "
                    "files; check them with 'shoal key review'",
                    saved->name);
    }
    if (lifecycle && !json_equal(lifecycle, json_object_get(saved->rules, BUCKET_RULE_LIFECYCLE))) {
        cli_warning("bucket %s has other lifecycle rules than in the %s, and they may remove the added files; check "
                    "them before you erase the %s",
                    saved->name, histories_source(h), histories_source(h));
    }
}

static int merge_bucket(struct histories *h, struct bucket_description *saved, struct bucket_copy *copy) {
    if (h->is_reclaim) {
        TRY(renew_lost_tree(h, saved, copy));
    }
    if (has_other_kind(saved, &copy->target)) {
        histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name,
                       "all its files, because it has another layout or encryption key here; restore it with --to, or "
                       "copy its present files elsewhere, remove them with 'shoal rm -r --now' and any settings with "
                       "'shoal bucket rm', and merge again");
        h->is_incomplete = true;
        return CLI_DONE;
    }
    if (h->is_reclaim && !h->accepts_grants && may_have_files(h, saved->name) &&
        grants_more(&copy->target.description, saved)) {
        histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name,
                       "all its files, because its S3 rules or owner now grant more access; check them with 'shoal key "
                       "review', and remove the grants or add --accept-grants");
        h->is_incomplete = h->awaits_grants = true;
        return CLI_DONE;
    }
    if (h->is_reclaim && !h->accepts_grants && h->params->snapshot->lacks_keys && bucket_is_missing(&copy->target)) {
        histories_note(h, NOTE_LEFT_OUT, "bucket", saved->name,
                       "all its files, because the source may have lost its S3 policy; add --accept-grants, and then "
                       "run 'shoal key review'");
        h->is_incomplete = h->awaits_grants = true;
        return CLI_DONE;
    }
    const int versioning = copy->target.description.modes.versioning;
    if (versioning == SHOAL_VERSIONING_SUSPENDED ||
        (versioning == SHOAL_VERSIONING_OFF && saved->modes.versioning == SHOAL_VERSIONING_SUSPENDED)) {
        saved->modes.versioning = SHOAL_VERSIONING_ENABLED; /* Each saved version would replace the one before it. */
        histories_note(h, NOTE_ADDED, "bucket", saved->name, "versioning, which was suspended");
    }
    if (bucket_is_missing(&copy->target)) {
        TRY(create_bucket(h, saved, copy));
    } else {
        warn_of_present_rules(h, saved, &copy->target.description);
        TRY(update_bucket(h, saved, copy));
    }
    CHECK(json_object_set_new(h->buckets, saved->name, json_boolean(takes_longer_names(saved))) == 0);
    return CLI_DONE;
}

static int complete_bucket(struct histories *h, struct bucket_description *saved, struct bucket_copy *copy) {
    const struct bucket_description *to = &copy->target.description;
    if (!json_object_get(h->created, saved->name)) {
        saved->settings.files_max = to->settings.files_max;
        saved->settings.bytes_max = to->settings.bytes_max;
    }
    saved->has_record = false; /* The update then leaves the rules alone. */
    return bucket_copy_update(copy);
}

static int with_bucket(struct histories *h, const struct catalog_item *item,
                       int (*step)(struct histories *h, struct bucket_description *saved, struct bucket_copy *copy)) {
    struct bucket_description saved;
    struct bucket_copy copy = {.shoal = h->params->shoal, .source = &saved};
    saved_bucket_load(h->params->catalog, item, &saved);
    int rc = bucket_find(copy.shoal, saved.name, &copy.target);
    if (rc == CLI_DONE) {
        rc = step(h, &saved, &copy);
    }
    bucket_description_release(&copy.target.description);
    bucket_description_release(&saved);
    return rc;
}

int histories_merge_bucket(struct histories *h, const struct catalog_item *item) {
    return with_bucket(h, item, merge_bucket);
}

int histories_complete_bucket(struct histories *h, const struct catalog_item *item) {
    if (h->dry_run || !json_object_get(h->buckets, item->name)) {
        return CLI_DONE;
    }
    return with_bucket(h, item, complete_bucket);
}
