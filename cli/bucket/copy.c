/* Compares a bucket with its source, and creates or updates it; see copy.h. */
#include "cli/bucket/copy.h"

#include <stdio.h>
#include <string.h>

#include "cli/bucket/namesakes.h"
#include "cli/term/connect.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define HOURS_PER_DAY 24
#define HOURS_PER_YEAR 8766
#define WEAKNESSES_SIZE 320

/* ---- comparing -------------------------------------------------------------------------------------------------- */

static bool has_same_name(const struct bucket_copy *copy) {
    return strcmp(copy->source->name, copy->target.description.name) == 0;
}

static uint64_t retention_hours(const struct bucket_modes *modes) {
    return (uint64_t)modes->days * HOURS_PER_DAY + (uint64_t)modes->years * HOURS_PER_YEAR;
}

static bool lacks_versioning(const struct bucket_modes *from, const struct bucket_modes *to) {
    return from->versioning == SHOAL_VERSIONING_ENABLED && to->versioning != SHOAL_VERSIONING_ENABLED;
}

static bool lacks_lock(const struct bucket_modes *from, const struct bucket_modes *to) {
    if (!from->object_lock) {
        return false;
    }
    return !to->object_lock || to->retention < from->retention || retention_hours(to) < retention_hours(from);
}

static bool lacks_sse(const struct bucket_description *from, const struct bucket_description *to) {
    return to->modes.sse < from->modes.sse && !bucket_is_encrypted(to);
}

static bool expires_earlier(const struct shoal_bucket_settings *from, const struct shoal_bucket_settings *to) {
    return to->keep_ms != 0 && (from->keep_ms == 0 || to->keep_ms < from->keep_ms);
}

static bool keeps_less(const struct bucket_description *from, const struct bucket_description *to) {
    if (from->settings.versions == 0 || to->modes.versioning == SHOAL_VERSIONING_ENABLED) {
        return false;
    }
    const uint32_t needed = to->is_fs ? 1 : from->settings.versions; /* A file system does not count versions. */
    return to->settings.versions < needed || expires_earlier(&from->settings, &to->settings);
}

static bool lacks_rule(const struct bucket_copy *copy, const char *rule) {
    const json_t *own = copy->target.description.rules;
    if (strcmp(rule, S3_PUBLIC_ACLS_SETTING) == 0) {
        return false; /* The target is stricter without it. */
    }
    return own && !json_object_get(own, rule) && json_object_get(copy->source->rules, rule);
}

/* A rule that only the target has may be a grant that the source has revoked. */
static bool has_other_rule(const struct bucket_copy *copy, const char *rule) {
    const json_t *from = json_object_get(copy->source->rules, rule);
    const json_t *to = json_object_get(copy->target.description.rules, rule);
    if (!to || !copy->source->rules || !has_same_name(copy) || !copy->source->has_record) {
        return false;
    }
    return from ? !json_equal(from, to) : !copy->keeps_access_rules;
}

bool bucket_copy_lacks_protection(const struct bucket_copy *copy) {
    const struct bucket_description *from = copy->source, *to = &copy->target.description;
    return lacks_versioning(&from->modes, &to->modes) || lacks_lock(&from->modes, &to->modes) || keeps_less(from, to) ||
           lacks_sse(from, to);
}

bool bucket_copy_lacks_storage(const struct bucket_copy *copy) {
    return !bucket_has_default_storage(copy->source) && copy->target.description.storage.changed_ms == 0;
}

static bool may_lack_rules(const struct bucket_copy *copy) {
    const json_t *rules = copy->source->rules;
    const size_t grants = json_object_get(rules, S3_PUBLIC_ACLS_SETTING) ? 1 : 0;
    return !rules || (json_object_size(rules) > grants && !copy->target.description.rules);
}

static void add_weakness(char list[WEAKNESSES_SIZE], bool applies, const char *prefix, const char *name) {
    const size_t size = strlen(list);
    if (applies) {
        (void)snprintf(list + size, WEAKNESSES_SIZE - size, "%s%s%s", size > 0 ? ", " : "", prefix, name);
    }
}

static const char *find_remedy(const struct bucket_copy *copy, bool rules_differ) {
    const struct bucket_description *from = copy->source, *to = &copy->target.description;
    const bool needs_flat = lacks_versioning(&from->modes, &to->modes) || from->modes.sse == SHOAL_SSE_REQUIRED;
    if (to->is_fs ? needs_flat : from->is_fs) {
        return "a layout cannot change, so copy the whole bucket into a new one with --bucket-settings";
    }
    if (rules_differ && !has_same_name(copy)) {
        return "S3 rules name their bucket, so set them through S3";
    }
    if (rules_differ) {
        return "copying S3 rules can widen access, so first see the changes with --dry-run --bucket-settings, which "
               "needs admin access";
    }
    return "to copy these settings, add --bucket-settings, which needs admin access";
}

void bucket_copy_review(const struct bucket_copy *copy, char out[BUCKET_WARNING_SIZE]) {
    const struct bucket_description *from = copy->source, *to = &copy->target.description;
    char list[WEAKNESSES_SIZE] = "", others[WEAKNESSES_SIZE] = "";
    bool rules_differ = false;
    add_weakness(list, from->is_fs && !to->is_fs, "", "layout=fs");
    add_weakness(list, lacks_versioning(&from->modes, &to->modes), "", "versioning");
    add_weakness(list, lacks_lock(&from->modes, &to->modes), "", "object lock");
    add_weakness(list, keeps_less(from, to), "", "retention of old versions");
    add_weakness(list, lacks_sse(from, to), "", "server-side encryption");
    for (const char *const *rule = bucket_access_rules; *rule; rule++) {
        add_weakness(list, lacks_rule(copy, *rule), "S3 ", *rule);
        add_weakness(others, has_other_rule(copy, *rule), "S3 ", *rule);
        rules_differ |= lacks_rule(copy, *rule) || has_other_rule(copy, *rule);
    }

    out[0] = '\0';
    if (list[0] != '\0') {
        (void)snprintf(out, BUCKET_WARNING_SIZE, "the target bucket %s lacks its source's %s%s%s; %s", to->name, list,
                       others[0] != '\0' ? ", and has its own " : "", others, find_remedy(copy, rules_differ));
    } else if (others[0] != '\0') {
        (void)snprintf(out, BUCKET_WARNING_SIZE, "the target bucket %s has its own %s; %s", to->name, others,
                       find_remedy(copy, true));
    } else if (may_lack_rules(copy)) {
        (void)snprintf(out, BUCKET_WARNING_SIZE,
                       "the target bucket %s may lack its source's S3 rules; comparing them needs admin access",
                       to->name);
    }
}

/* ---- the target's next description ------------------------------------------------------------------------------ */

static struct shoal_bucket_settings raised_settings(const struct bucket_description *from,
                                                    const struct found_bucket *target) {
    const struct shoal_bucket_settings automatic = SHOAL_BUCKET_DEFAULTS;
    struct shoal_bucket_settings settings = target->description.settings;
    if (!keeps_less(from, &target->description)) {
        return settings;
    }
    /* The old versions that it has must not end earlier than they would have. */
    if (target->has_old_versions && settings.versions == automatic.versions && settings.keep_ms == automatic.keep_ms) {
        settings.versions = SHOAL_VERSIONS_MAX;
        settings.keep_ms = SHOAL_HISTORY_MS;
    }
    settings.versions = MAX(settings.versions, from->settings.versions);
    if (expires_earlier(&from->settings, &settings)) {
        settings.keep_ms = from->settings.keep_ms;
    }
    return settings;
}

static struct bucket_modes raised_modes(const struct bucket_description *from, const struct bucket_description *to) {
    struct bucket_modes modes = to->modes;
    if (lacks_sse(from, to)) {
        modes.sse = to->is_fs ? SHOAL_SSE_DEFAULT : from->modes.sse;
    }
    if (to->is_fs) {
        return modes;
    }
    if (lacks_versioning(&from->modes, &modes)) {
        modes.versioning = SHOAL_VERSIONING_ENABLED;
    }
    modes.object_lock |= from->modes.object_lock;
    modes.retention = MAX(modes.retention, from->modes.retention);
    if (retention_hours(&modes) < retention_hours(&from->modes)) {
        modes.days = from->modes.days;
        modes.years = from->modes.years;
    }
    return modes;
}

static void keep_own_rule(json_t *rules, const struct bucket_description *target, const char *rule) {
    json_t *own = json_object_get(target->rules, rule);
    (void)json_object_del(rules, rule);
    if (own) {
        CHECK(json_object_set(rules, rule, own) == 0);
    }
}

/* Returns new rules for the target, or NULL if the source's cannot travel. */
static json_t *next_rules(const struct bucket_copy *copy) {
    const struct bucket_description *to = &copy->target.description;
    if (!copy->source->has_record) {
        return NULL; /* A put may have created it again after its loss, and the target must stay restricted. */
    }
    if (!copy->source->rules || !has_same_name(copy) || copy->target.access != SHOAL_ACCESS_ADMIN) {
        return NULL;
    }
    json_t *rules = json_copy(copy->source->rules);
    CHECK(rules);
    for (const char *const *rule = bucket_access_rules; *rule; rule++) {
        if (copy->keeps_access_rules && !json_object_get(rules, *rule)) {
            keep_own_rule(rules, to, *rule);
        }
    }
    if (copy->omits_lifecycle) {
        keep_own_rule(rules, to, BUCKET_RULE_LIFECYCLE);
    }
    if (copy->omits_events || to->is_fs) {
        keep_own_rule(rules, to, BUCKET_RULE_EVENTS);
    }
    if (bucket_is_encrypted(to) || json_object_get(to->rules, S3_ENCRYPTION_SETTING)) {
        keep_own_rule(rules, to, S3_ENCRYPTION_SETTING);
    }
    return rules;
}

static const char *name_change(const json_t *before, const json_t *after) {
    if (!before) {
        return "add";
    }
    return after ? "replace" : "remove";
}

/* The log may then have the only copy of a replaced rule. */
static void print_changes(const struct bucket_copy *copy, const json_t *next, const char *mood) {
    const struct bucket_description *to = &copy->target.description;
    for (const char *const *rule = bucket_access_rules; next && *rule; rule++) {
        const json_t *before = json_object_get(to->rules, *rule);
        const json_t *after = json_object_get(next, *rule);
        if ((before || after) && !json_equal(before, after)) {
            cli_warning("this %s %s the S3 %s of the target bucket %s, which may change who has access", mood,
                        name_change(before, after), *rule, to->name);
            bucket_print_rule(stderr, "old", before);
            bucket_print_rule(stderr, "new", after);
        }
    }
}

void bucket_copy_preview(const struct bucket_copy *copy) {
    json_t *next = next_rules(copy);
    print_changes(copy, next, "would");
    json_decref(next);
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static int find_target_again(struct bucket_copy *copy) {
    struct bucket_description before = copy->target.description;
    bucket_description_release(&before);
    return bucket_find(copy->shoal, before.name, &copy->target);
}

static int change_settings(const struct bucket_copy *copy, struct shoal_bucket_settings next) {
    const struct bucket_description *to = &copy->target.description;
    next.files_max = copy->source->settings.files_max;
    next.bytes_max = copy->source->settings.bytes_max;
    if (next.versions == to->settings.versions && next.keep_ms == to->settings.keep_ms &&
        next.files_max == to->settings.files_max && next.bytes_max == to->settings.bytes_max) {
        return CLI_DONE;
    }
    return bucket_write_settings(copy->shoal, to->name, &next);
}

/* Settings that the missing bucket has been given stay, and its removed files do not expire earlier. */
static int write_first_settings(const struct bucket_copy *copy, const struct bucket_description *next) {
    const struct bucket_description *to = &copy->target.description;
    if (to->storage.changed_ms == 0) {
        TRY(bucket_write_storage(copy->shoal, next));
    }
    if (to->settings.changed_ms != 0 || next->settings.changed_ms == 0) {
        return CLI_DONE;
    }
    if (copy->target.has_old_versions) {
        return change_settings(copy, raised_settings(next, &copy->target));
    }
    return bucket_write_settings(copy->shoal, to->name, &next->settings);
}

/* A gateway writes this row too. An owner in a swarm without any row would count as a loss of all rules (review.h). */
static int announce_owner(struct shoal *shoal, const struct bucket_description *bucket) {
    char row[SHOAL_KEY_MAX + 1];
    if (bucket->owner[0] == '\0') {
        return CLI_DONE;
    }
    return cli_finish(
        shoal_kv_put(shoal, S3_CONFIG_SPACE, bucket_rule_row(bucket, S3_RECORD_SETTING, row), "", 0, NULL));
}

/* The owner has every right that the policy does not deny, so it does not travel without the rules. */
static void take_identity(const struct bucket_copy *copy, struct bucket_description *next) {
    next->created_ms = 0;
    next->owner[0] = '\0';
    if (next->rules) {
        next->created_ms = copy->source->created_ms;
        memcpy(next->owner, copy->source->owner, sizeof(next->owner));
    }
}

/* It precedes every write, so that a refusal changes nothing. */
static int prepare_rules(const struct bucket_copy *copy, struct bucket_description *next) {
    next->rules = next_rules(copy);
    if (!copy->target.description.has_record) {
        take_identity(copy, next);
    }
    TRY(namesakes_exclude(copy->shoal, copy->source_holders, &copy->target.description, next));
    print_changes(copy, next->rules, "will");
    return CLI_DONE;
}

static int add_record(const struct bucket_copy *copy, struct bucket_description *next) {
    next->has_record = true;

    /* The gateways discard the notifications of a bucket without a record. */
    struct bucket_description early = *next;
    early.rules = json_copy(next->rules);
    CHECK(early.rules || !next->rules);
    (void)json_object_del(early.rules, BUCKET_RULE_EVENTS);
    const int rc = bucket_write_rules(copy->shoal, &early);
    bucket_description_release(&early);
    TRY(rc);
    TRY(announce_owner(copy->shoal, next));
    TRY(bucket_create_record(copy->shoal, next));
    return bucket_write_rules(copy->shoal, next);
}

static int create_target(const struct bucket_copy *copy, struct bucket_description *next) {
    TRY(prepare_rules(copy, next));
    if (copy->target.access == SHOAL_ACCESS_ADMIN) {
        TRY(write_first_settings(copy, next));
    } else {
        next->modes = copy->target.description.modes;
        next->has_record = bucket_is_encrypted(next) || (next->is_fs && copy->target.access == SHOAL_ACCESS_WRITE);
    }
    if (!next->has_record) {
        return CLI_DONE;
    }
    return add_record(copy, next);
}

int bucket_copy_create(struct bucket_copy *copy) {
    struct bucket_description next = *copy->source;
    CHECK(bucket_is_missing(&copy->target));
    memcpy(next.name, copy->target.description.name, sizeof(next.name));
    const int rc = create_target(copy, &next);
    bucket_description_release(&next);
    TRY(rc);
    return find_target_again(copy);
}

static int update_target(const struct bucket_copy *copy, struct bucket_description *next) {
    const struct bucket_description *to = &copy->target.description;
    TRY(prepare_rules(copy, next));
    TRY(change_settings(copy, raised_settings(copy->source, &copy->target)));
    if (!to->has_record && copy->source->has_record) {
        return add_record(copy, next);
    }
    if (!to->has_record) {
        return CLI_DONE;
    }
    if (lacks_versioning(&next->modes, &to->modes) || lacks_lock(&next->modes, &to->modes) || lacks_sse(next, to)) {
        TRY(bucket_write_modes(copy->shoal, next));
    }
    return bucket_write_rules(copy->shoal, next);
}

int bucket_copy_update(struct bucket_copy *copy) {
    struct bucket_description next = copy->target.description;
    if (!copy->source->rules || copy->target.access != SHOAL_ACCESS_ADMIN) {
        cli_error("bucket %s: permission denied: --bucket-settings needs admin access to the %s", next.name,
                  copy->source->rules ? "target" : "source");
        return CLI_FAILED;
    }
    next.modes = raised_modes(copy->source, &next);
    const int rc = update_target(copy, &next);
    bucket_description_release(&next);
    TRY(rc);
    return find_target_again(copy);
}
