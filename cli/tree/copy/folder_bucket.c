/* Prepares the target's bucket of a copy between two folders: creates it, updates it, or warns that it is weaker. */
#include <stdio.h>
#include <string.h>

#include "cli/bucket/copy.h"
#include "cli/bucket/namesakes.h"
#include "cli/bucket/review.h"
#include "cli/bucket/keys.h"
#include "cli/term/fs_call.h"
#include "cli/tree/copy/folder.h"
#include "crypto/errors.h"
#include "node/system/system.h"

#define CHECK_INTERVAL_MS 60000

struct bucket_check {
    struct tree_options *options;
    struct found_bucket source;
    struct bucket_copy copy;
};

static int find_buckets(struct bucket_check *check, const struct tree_side *from, const struct tree_side *to) {
    char name[SHOAL_BUCKET_MAX + 1];
    check->copy = (struct bucket_copy){.shoal = to->shoal,
                                       .source = &check->source.description,
                                       .omits_lifecycle = !check->options->plan.delete_extra,
                                       .omits_events = true};
    TRY(bucket_find(to->shoal, folder_bucket(to->tree->root, name), &check->copy.target));
    TRY(bucket_find(from->shoal, folder_bucket(from->tree->root, name), &check->source));
    if (check->source.exceeds_quota) { /* That quota would keep some of the files out of the copy. */
        check->source.description.settings.files_max = check->source.description.settings.bytes_max = 0;
    }
    if (check->source.access == SHOAL_ACCESS_ADMIN && check->source.description.has_record) {
        struct access_review review;
        TRY(access_review_load(from->shoal, &review));
        check->copy.keeps_access_rules = review.has_lost_rows; /* The target may have the only copy of a rule. */
        check->copy.source_holders = json_object();
        TRY(holders_read(from->shoal, check->copy.source_holders));
    }
    return CLI_DONE;
}

static void release_buckets(struct bucket_check *check) {
    json_decref(check->copy.source_holders);
    bucket_description_release(&check->source.description);
    bucket_description_release(&check->copy.target.description);
}

/* Describes the source as a bucket that has nothing but its key. */
static int find_target_and_key(struct bucket_check *check, const struct tree_side *from, const struct tree_side *to) {
    struct bucket_description *source = &check->source.description;
    char name[SHOAL_BUCKET_MAX + 1];
    check->copy = (struct bucket_copy){.shoal = to->shoal, .source = source};
    bucket_description_init(source, folder_bucket(from->tree->root, name));
    TRY(bucket_keys_find_id(from->shoal, source->name, &source->key_id, &source->has_record));
    return bucket_find(to->shoal, folder_bucket(to->tree->root, name), &check->copy.target);
}

int folder_create_encrypted(struct tree_options *options, const struct tree_side *from, const struct tree_side *to,
                            bool *ret_is_new) {
    struct bucket_check check = {.options = options};
    int rc;
    if (options->bucket.updates) {
        rc = find_buckets(&check, from, to);
    } else {
        rc = find_target_and_key(&check, from, to);
    }
    *ret_is_new = bucket_is_missing(&check.copy.target) && !check.copy.target.has_old_versions;
    if (rc == CLI_DONE && *ret_is_new && !options->dry_run) {
        rc = bucket_copy_create(&check.copy);
    }
    release_buckets(&check);
    return rc;
}

/* A target that keeps the source's key has been created by folder_create_encrypted. */
static int create_plain(struct bucket_check *check) {
    struct tree *target = check->options->bucket.target;
    check->source.description.key_id = (struct shoal_key_id){0};
    const int rc = bucket_copy_create(&check->copy);
    if (rc != CLI_DONE) {
        cli_error("%s: cannot create the bucket of %s like its source; retry, or create it with 'shoal bucket create'",
                  check->options->command, target->root);
        return rc;
    }
    target->is_file_system = check->copy.target.description.is_fs;
    return CLI_DONE;
}

static void warn_once(const struct bucket_check *check, const char *warning) {
    struct digest digest;
    digest_of(warning, strlen(warning), &digest);
    if (warning[0] != '\0' && !digest_equal(&digest, &check->options->bucket.last_warning)) {
        cli_warning("%s", warning);
    }
    check->options->bucket.last_warning = digest;
}

/* Such a source may have been lost and created again, and its rules would expose or expire the earlier files. */
static bool source_is_younger(const struct bucket_check *check) {
    const struct bucket_description *target = &check->copy.target.description;
    return target->has_record && target->created_ms < check->source.description.created_ms;
}

static bool lacks_earlier_files(const struct bucket_check *check, const struct transfer *t) {
    for (size_t i = 0; i < t->destination.count; i++) {
        const struct tree_entry *entry = t->destination.all[i];
        const bool is_earlier = !entry->is_directory && entry->stored_ms < check->source.description.created_ms;
        if (is_earlier && !entries_find_key(&t->source, entry)) {
            return true;
        }
    }
    return false;
}

static bool keeps_own_settings(const struct bucket_check *check, const struct transfer *t) {
    char warning[BUCKET_WARNING_SIZE];
    if (!source_is_younger(check)) {
        return false;
    }
    if (t->is_partial) {
        return true; /* The next rescan decides. */
    }
    if (!lacks_earlier_files(check, t)) {
        return false;
    }
    (void)snprintf(
        warning, sizeof(warning),
        "the target bucket %s keeps its settings, because it has the only copy of files that are older than "
        "its source bucket; copy them back with 'sync --update --bucket-settings', or delete them and sync again",
        check->copy.target.description.name);
    warn_once(check, warning);
    return true;
}

static int prepare_target(struct bucket_check *check, const struct transfer *t) {
    char warning[BUCKET_WARNING_SIZE];
    struct tree_bucket *state = &check->options->bucket;
    const bool creates =
        state->updates && bucket_is_missing(&check->copy.target) && !bucket_keys_may_have(state->target->root);
    if (bucket_is_missing(&check->source)) {
        return CLI_DONE;
    }
    if (state->updates && keeps_own_settings(check, t)) {
        state->due_ms = sys_boot_ms() + CHECK_INTERVAL_MS;
        return CLI_DONE;
    }
    if (check->options->dry_run && state->updates) {
        bucket_copy_preview(&check->copy);
        return CLI_DONE;
    }
    if (creates) {
        TRY(create_plain(check));
    }
    if (state->updates) {
        TRY(bucket_copy_update(&check->copy));
    }
    bucket_copy_review(&check->copy, warning);
    warn_once(check, warning);
    state->due_ms = sys_boot_ms() + CHECK_INTERVAL_MS;
    return CLI_DONE;
}

static bool covers_bucket(const struct tree_side *side) {
    char name[SHOAL_BUCKET_MAX + 1];
    return fs_may_use_whole_bucket(side->shoal, folder_bucket(side->tree->root, name));
}

static bool is_due(const struct transfer *t) {
    const struct tree_bucket *state = &t->options->bucket;
    const bool is_one_swarm = t->source_side.tree->swarm == t->target_side.tree->swarm;
    if (!state->target || (is_one_swarm && folder_is_one_bucket(t))) {
        return false;
    }
    if (t->is_partial && sys_boot_ms() < state->due_ms) {
        return false;
    }
    return state->updates || (covers_bucket(&t->source_side) && covers_bucket(&t->target_side));
}

int folder_prepare_bucket(const struct transfer *t) {
    struct bucket_check check = {.options = t->options};
    if (!is_due(t)) {
        return CLI_DONE;
    }
    t->options->bucket.due_ms = 0;

    int rc = find_buckets(&check, &t->source_side, &t->target_side);
    if (rc == CLI_DONE) {
        rc = prepare_target(&check, t);
    } else if (!t->options->bucket.updates) {
        /* The rules are in an arc that the files do not need, and files must be able to leave a failing swarm. */
        cli_warning("the settings of the two buckets were not compared");
        t->options->bucket.due_ms = sys_boot_ms() + CHECK_INTERVAL_MS;
        rc = CLI_DONE;
    } else {
        cli_error("%s: cannot read the settings of the buckets; to copy only the files, omit --bucket-settings",
                  t->options->command);
    }
    release_buckets(&check);
    return rc;
}
