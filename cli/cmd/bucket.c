/* shoal bucket: manages buckets. A bucket is the part of a name before the first slash. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/bucket/description.h"
#include "cli/bucket/keys.h"
#include "cli/bucket/sse.h"
#include "cli/bucket/text.h"
#include "cli/bucket/warnings.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/buckets/rule_commands.h"
#include "cli/term/format.h"
#include "cli/term/fs_call.h"
#include "cli/term/json.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/cmd/files/bucket_usage.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/term/connect.h"
#include "cli/tree/list/stored_sum.h"
#include "crypto/minmax.h"

#define OPERANDS_MAX 15
#define KEYS_SIZE 256
#define CODED_REPLICAS_MIN 3
#define TWO_PARITIES_REPLICAS 5
#define FIRST_SETTING 2 /* the operand after the verb and the bucket */

struct bucket_command {
    struct cli_args *args;
    struct shoal *shoal;
    const char *bucket;
    bool json, stored, encrypt, yes;
    bool sets_limits, sets_storage; /* a setting of that kind was given */
    struct shoal_bucket_options record;
    struct bucket_rule_settings rules;
};

/* ---- settings ---------------------------------------------------------------------------------------------------- */

static const struct bucket_setting *setting_of(const char *text, const char **ret_value) {
    const char *equals = strchr(text, '=');
    if (!equals) {
        *ret_value = NULL;
        return NULL;
    }
    *ret_value = equals + 1;
    return bucket_setting_named(text, (size_t)(equals - text));
}

/* Returns NULL if the setting is not given. */
static const char *given_value(const struct bucket_command *c, const char *key) {
    for (int i = FIRST_SETTING; i < c->args->operand_count; i++) {
        const char *value;
        if (strcmp(setting_of(c->args->operands[i], &value)->key, key) == 0) {
            return value;
        }
    }
    return NULL;
}

static bool complete_retention(const struct bucket_command *c, bool was_automatic,
                               struct shoal_bucket_settings *settings) {
    return bucket_retention_complete(was_automatic, given_value(c, "versions"), given_value(c, "keep"), settings);
}

static int take_sse(struct bucket_command *c, const char *text) {
    const uint64_t sse = (uint64_t)bucket_sse_named(text + strlen("sse="));
    const bool contradicts = c->record.sse != SHOAL_SSE_UNCHANGED && c->record.sse != sse;
    if (sse == SHOAL_SSE_UNCHANGED || contradicts) {
        return cli_refuse(c->args, "bucket: '%s': give one of sse=off, sse=default and sse=required", text);
    }
    if (c->encrypt && sse != SHOAL_SSE_OFF) {
        return cli_refuse(c->args, "bucket: '%s' cannot have --encrypt: choose server-side encryption or a bucket key",
                          text);
    }
    c->record.sse = sse;
    return CLI_END;
}

/* Takes layout= and sse= out of the operands. They belong to the bucket's kind, which struct shoal_bucket lacks. */
static int take_kind(struct bucket_command *c, bool creates) {
    int kept = FIRST_SETTING;
    for (int i = FIRST_SETTING; i < c->args->operand_count; i++) {
        char *text = c->args->operands[i];
        const bool is_fs = strcasecmp(text, "layout=fs") == 0;
        if (strncmp(text, "sse=", strlen("sse=")) == 0) {
            if (take_sse(c, text) == CLI_STOP) {
                return CLI_STOP;
            }
        } else if (strncmp(text, "layout=", strlen("layout=")) != 0) {
            c->args->operands[kept++] = text;
        } else if (!creates || (!is_fs && strcasecmp(text, "layout=flat") != 0)) {
            return cli_refuse(c->args, "bucket: '%s': give layout=fs or layout=flat, and only to 'create'", text);
        } else {
            c->record.layout = is_fs ? SHOAL_LAYOUT_FS : SHOAL_LAYOUT_FLAT;
        }
    }
    c->args->operand_count = MIN(kept, c->args->operand_count);
    return CLI_END;
}

static int refuse_setting(const struct bucket_command *c, const char *text) {
    char keys[KEYS_SIZE] = "";
    const bool creates = strcmp(c->args->operands[0], "create") == 0;
    for (size_t i = 0; bucket_setting_key(i); i++) {
        const size_t size = strlen(keys);
        const char *separator = bucket_setting_key(i + 1) ? ", " : " or ";
        (void)snprintf(keys + size, sizeof(keys) - size, "%s%s=", i > 0 ? separator : "", bucket_setting_key(i));
    }
    return cli_refuse(c->args, "bucket: unknown setting '%s': use %s%s", text, creates ? "layout=, " : "", keys);
}

static int check_settings(struct bucket_command *c) {
    struct shoal_bucket_settings settings = SHOAL_BUCKET_DEFAULTS;
    struct shoal_storage_policy policy = {0};
    for (int i = FIRST_SETTING; i < c->args->operand_count; i++) {
        const char *value = NULL, *text = c->args->operands[i];
        const struct bucket_setting *setting = setting_of(text, &value);
        if (!setting) {
            return refuse_setting(c, text);
        }
        for (int k = FIRST_SETTING; k < i; k++) {
            const char *other = c->args->operands[k];
            if (strncmp(other, text, (size_t)(value - text)) == 0 && strcmp(other, text) != 0) {
                return cli_refuse(c->args, "bucket: '%s' contradicts '%s': give each setting once", text, other);
            }
        }

        int rc;
        if (setting->take) {
            c->sets_limits = true;
            rc = setting->take(value, &settings);
        } else if (setting->take_record) {
            rc = setting->take_record(value, &c->record);
        } else if (setting->take_rule) {
            rc = setting->take_rule(value, &c->rules);
        } else {
            c->sets_storage = true;
            rc = setting->take_storage(value, &policy);
        }
        if (rc != 0) {
            return cli_refuse(c->args, "bucket: '%s': %s", text, setting->remedy);
        }
    }

    if (!complete_retention(c, true, &settings)) {
        return cli_refuse(c->args, "bucket: " BUCKET_AUTOMATIC_ALONE);
    }
    if (!bucket_record_complete(&c->record)) {
        return cli_refuse(c->args, "bucket: object-lock= needs versioning=enabled");
    }
    if (c->encrypt && (c->rules.is_public || c->rules.expire_days > 0)) {
        return cli_refuse(c->args, "bucket: " BUCKET_RULES_NEED_PLAIN);
    }
    return CLI_END;
}

static void take_settings(const struct bucket_command *c, struct shoal_bucket *bucket) {
    for (int i = FIRST_SETTING; i < c->args->operand_count; i++) {
        const char *value = NULL;
        const struct bucket_setting *setting = setting_of(c->args->operands[i], &value);
        if (setting->take) {
            (void)setting->take(value, &bucket->settings);
        }
    }
    (void)complete_retention(c, bucket->is_automatic, &bucket->settings);
}

/* Returns false if a delay other than 0 is given for a bucket that is not coded. */
static bool take_storage(const struct bucket_command *c, struct shoal_storage_policy *policy) {
    bool has_delay = false;
    for (int i = FIRST_SETTING; i < c->args->operand_count; i++) {
        const char *value = NULL;
        const struct bucket_setting *setting = setting_of(c->args->operands[i], &value);
        if (setting->take_storage) {
            (void)setting->take_storage(value, policy);
        }
        if (strcmp(setting->key, "after") == 0) {
            has_delay = true;
        }
    }
    if (policy->storage_class == SHOAL_CLASS_CODED) {
        return true;
    }

    const bool valid = !has_delay || policy->after_ms == 0;
    policy->after_ms = 0;
    return valid;
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

static void print_record(const struct shoal_bucket_record *record) {
    char created[FORMAT_TIME_MAX];
    const uint32_t period = record->default_days + record->default_years;
    if (record->created_ms == 0) {
        return;
    }

    format_time(record->created_ms, created);
    printf("created   %s%s", created, record->owner[0] ? " by " : "");
    format_name(stdout, record->owner, strlen(record->owner));
    putchar('\n');
    if (record->default_retention != SHOAL_RETENTION_NONE) {
        printf("locks     new versions in %s mode for %" PRIu32 " %s%s\n",
               bucket_retention_name(record->default_retention), period, record->default_days ? "day" : "year",
               period == 1 ? "" : "s");
    } else if (record->object_lock) {
        puts("locks     versions on request (object lock without a default retention)");
    }
}

/* The facts that only 'stat' reads. */
struct bucket_details {
    const char *layout; /* NULL: unknown */
    bool encrypted;
    int sse;
    int access; /* of the client */
    uint64_t stored_bytes;
};

/* `w` is NULL for text. Unknown rules are null in JSON, so that no program takes them for none. */
static void print_rules(const struct bucket_command *c, const struct shoal_bucket *bucket,
                        const struct bucket_details *details, struct json_writer *w) {
    const bool is_admin = details->access == SHOAL_ACCESS_ADMIN;
    if (is_admin && s3_rules_print(c->shoal, bucket, w)) {
        return;
    }
    if (w) {
        JSON_PUT(w, json_text("rules", NULL));
    } else {
        printf("unknown   its S3 rules, such as public access and expiry, which %s\n",
               is_admin ? "cannot be read now" : "need admin access");
    }
}

static void print_json(const struct bucket_command *c, const struct shoal_bucket *bucket,
                       const struct shoal_storage_policy *policy, const struct bucket_details *details) {
    struct json_writer writer = json_begin_object(stdout);
    bucket_print_members(&writer, bucket, policy);
    if (details->layout) {
        JSON_PUT(&writer, json_text("layout", details->layout));
    }
    JSON_PUT(&writer, json_if(details->encrypted, json_bool("encrypted", true)),
             json_if(c->stored, json_uint("stored_size", details->stored_bytes)),
             json_text("sse", bucket_sse_name(details->sse)));
    print_rules(c, bucket, details, &writer);
    json_end(&writer);
}

/* Returns an exit code. A missing bucket has the default policy. */
static int find_storage(struct bucket_command *c, const char *name, struct shoal_storage_policy *out) {
    struct shoal_op *op = shoal_bucket_storage(c->shoal, name);
    const struct shoal_storage_policy *policy;
    const int rc = shoal_bucket_storage_result(op, &policy);
    *out = (struct shoal_storage_policy){.size = sizeof(*out)};
    if (rc == 0) {
        *out = *policy;
    }
    return cli_end_lookup(op, rc);
}

/* Replaces the owner's ID with the name that S3 shows, in `space`. Only an admin can read the keys. */
static void name_owner(const struct bucket_command *c, struct shoal_bucket_record *record,
                       char space[S3_USER_MAX + 1]) {
    char start[sizeof(S3_KEY_ROW) + SHOAL_OWNER_MAX];
    const struct shoal_key *row;
    if (record->created_ms == 0 || record->owner[0] == '\0') {
        return;
    }
    (void)snprintf(start, sizeof(start), S3_KEY_ROW "%.*s", (int)strcspn(record->owner, "@"), record->owner);
    struct shoal_op *op = shoal_kv_list(c->shoal, S3_CONFIG_SPACE, start, NULL);
    while (record->owner != space && shoal_key_next(op, &row) == 0) {
        struct s3_key key;
        if (s3_key_decode(row->value, row->value_size, &key) && s3_key_names_user(&key, record->owner, space)) {
            record->owner = space;
        }
        s3_key_release(&key);
    }
    shoal_op_free(op);
}

static int print_line(struct bucket_command *c, struct json_writer *list, const struct shoal_bucket *bucket) {
    if (c->json) {
        struct shoal_storage_policy policy;
        int exit_code = find_storage(c, bucket->name, &policy);
        if (exit_code != CLI_DONE) {
            return exit_code;
        }
        json_open_object(list, NULL);
        bucket_print_members(list, bucket, &policy);
        json_close(list);
    } else {
        char size[FORMAT_SIZE_MAX];
        format_size(bucket->bytes, size);
        printf("%12" PRIu64 "  %10s  %s\n", bucket->files, size, bucket->name);
    }
    return CLI_DONE;
}

static int bucket_ls(struct bucket_command *c) {
    int access = SHOAL_ACCESS_READ; /* Only JSON has the owners. */
    if (c->json) {
        TRY(bucket_read_access(c->shoal, &access));
    }
    struct shoal_op *op = shoal_bucket_list(c->shoal, NULL);
    const struct shoal_bucket *bucket;
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    int rc;
    while ((rc = shoal_bucket_next(op, &bucket)) == 0) {
        char owner[S3_USER_MAX + 1];
        struct shoal_bucket counted = *bucket;
        TRY(bucket_usage_complete(c->shoal, &counted));
        if (access == SHOAL_ACCESS_ADMIN) {
            name_owner(c, &counted.record, owner);
        }
        TRY(print_line(c, &list, &counted));
    }
    if (rc == SHOAL_DONE && c->json) {
        json_end(&list);
    }
    return cli_report(op, rc);
}

/* Returns an exit code. If `ret_exists` is NULL, a missing bucket is an error. The name lasts as long as the handle. */
static int find_bucket(struct bucket_command *c, bool *ret_exists, struct shoal_bucket *out) {
    struct shoal_op *op = shoal_bucket_list(c->shoal, c->bucket);
    const struct shoal_bucket *bucket;
    int rc = shoal_bucket_next(op, &bucket);
    if (rc == 0) {
        *out = *bucket;
    } else {
        *out = (struct shoal_bucket){.name = c->bucket, .settings = SHOAL_BUCKET_DEFAULTS, .is_automatic = true};
    }
    if (ret_exists) {
        *ret_exists = rc == 0;
    }
    if (ret_exists && rc == SHOAL_ERR_NOT_FOUND) {
        return CLI_DONE;
    }
    return cli_report(op, rc);
}

static void print_automatic(const struct shoal_bucket *bucket) {
    const struct shoal_bucket_settings of_programs = SHOAL_BUCKET_DEFAULTS;
    char lasts[FORMAT_DURATION_MAX];
    format_rough_duration(bucket->history_ms, lasts);
    printf("keeps     automatic: old versions for %s at present%s\n", lasts,
           bucket->history_ms > of_programs.keep_ms ? ", or for 1h after a change by a program" : "");
}

static void print_kept(const struct shoal_bucket *bucket, bool is_fs) {
    const struct shoal_bucket_settings *settings = &bucket->settings;
    char lasts[FORMAT_DURATION_MAX];
    format_duration(settings->keep_ms, lasts);
    if (bucket->is_automatic) {
        print_automatic(bucket);
    } else if (settings->versions == 0) {
        puts("keeps     no old versions");
    } else if (is_fs) {
        printf("keeps     all old versions, %s%s\n", settings->keep_ms ? "each for " : "forever",
               settings->keep_ms ? lasts : "");
    } else {
        printf("keeps     the last %" PRIu32 " old version%s of a file, %s%s\n", settings->versions,
               settings->versions == 1 ? "" : "s", settings->keep_ms ? "each for " : "forever",
               settings->keep_ms ? lasts : "");
    }
}

static void print_storage(const struct shoal_storage_policy *policy) {
    char after[FORMAT_DURATION_MAX];
    format_duration(policy->after_ms, after);
    if (policy->storage_class == SHOAL_CLASS_CODED) {
        printf("class     coded, %s%s\n", policy->after_ms ? "after " : "as files are written",
               policy->after_ms ? after : "");
    }
    if (policy->compression != SHOAL_COMPRESS_NONE) {
        printf("compress  %s\n", bucket_compression_name(policy->compression));
    }
}

static int find_details(struct bucket_command *c, struct bucket_details *out) {
    struct shoal_key_id key_id;
    TRY(bucket_keys_find_id(c->shoal, c->bucket, &key_id, &out->encrypted));
    TRY(bucket_sse_find(c->shoal, c->bucket, &out->sse));
    TRY(bucket_read_access(c->shoal, &out->access));
    out->layout = fs_layout_name(c->shoal, c->bucket);
    if (!c->stored) {
        return CLI_DONE;
    }
    return stored_sum_of_bucket(c->shoal, c->bucket, &out->stored_bytes);
}

static void print_kind(const struct bucket_details *details) {
    if (details->layout) {
        printf("layout    %s\n", details->layout);
    }
    if (details->encrypted) {
        puts("encrypted by its clients");
    } else if (details->sse == SHOAL_SSE_DEFAULT) {
        puts("encrypted with SSE-S3 by default (sse=default)");
    } else if (details->sse == SHOAL_SSE_REQUIRED) {
        puts("encrypted with SSE-S3, and plain text is refused (sse=required)");
    }
}

static bool is_file_system(const struct bucket_details *details) {
    return details->layout && strcmp(details->layout, "fs") == 0;
}

static const char *counted_noun(const struct bucket_details *details, uint64_t count) {
    if (is_file_system(details)) {
        return count == 1 ? "file or directory" : "files and directories";
    }
    return count == 1 ? "file" : "files";
}

static int bucket_stat(struct bucket_command *c) {
    struct shoal_storage_policy policy;
    struct shoal_bucket bucket;
    struct bucket_details details = {0};
    char size[FORMAT_SIZE_MAX], kept[FORMAT_SIZE_MAX], most[FORMAT_SIZE_MAX], owner[S3_USER_MAX + 1];
    TRY(find_bucket(c, NULL, &bucket));
    TRY(bucket_usage_complete(c->shoal, &bucket));
    TRY(find_storage(c, c->bucket, &policy));
    TRY(find_details(c, &details));
    if (details.access == SHOAL_ACCESS_ADMIN) {
        name_owner(c, &bucket.record, owner);
    }
    if (c->json) {
        print_json(c, &bucket, &policy, &details);
        return 0;
    }

    format_size(bucket.bytes, size);
    format_size(bucket.old_bytes, kept);
    format_size(bucket.settings.bytes_max, most);
    printf("name      %s\nholds     %" PRIu64 " %s, %s\nkept      %" PRIu64
           " version%s that %s replaced or removed, %s\n",
           bucket.name, bucket.files, counted_noun(&details, bucket.files), size, bucket.old_versions,
           bucket.old_versions == 1 ? "" : "s", bucket.old_versions == 1 ? "was" : "were", kept);
    if (bucket.record.versioning == SHOAL_VERSIONING_OFF) {
        print_kept(&bucket, is_file_system(&details));
    } else if (bucket.record.versioning == SHOAL_VERSIONING_ENABLED) {
        puts("keeps     all versions: versioning is enabled");
    } else {
        puts("keeps     the versions from before versioning was suspended");
    }

    print_kind(&details);
    print_record(&bucket.record);
    print_storage(&policy);
    if (c->stored) {
        format_size(details.stored_bytes, size);
        printf("stored    %s on all nodes together, without kept versions\n", size);
    }
    if (bucket.settings.files_max > 0) {
        printf("at most   %" PRIu64 " files\n", bucket.settings.files_max);
    }
    if (bucket.settings.bytes_max > 0) {
        printf("at most   %s\n", most);
    }
    print_rules(c, &bucket, &details, NULL);
    return 0;
}

/* ---- changing ---------------------------------------------------------------------------------------------------- */

static int send_settings(struct bucket_command *c, const struct shoal_bucket_settings *settings) {
    return cli_finish(shoal_bucket_set(c->shoal, c->bucket, settings));
}

static int refuse(struct bucket_command *c, int status, const char *why) {
    cli_error("bucket %s %s: %s", c->args->operands[0], c->bucket, why);
    return cli_exit_of(status);
}

static bool sets_record(const struct bucket_command *c) {
    return c->record.versioning != SHOAL_VERSIONING_OFF || c->record.sse != SHOAL_SSE_UNCHANGED;
}

/* A partition that has lost the record, in a rescue for example, gets it back with the same date and owner. */
static int send_record(struct bucket_command *c, const struct shoal_bucket_record *has) {
    const struct shoal_bucket_options change = bucket_record_change(&c->record, has);
    return cli_finish(shoal_bucket_update(c->shoal, c->bucket, &change));
}

/* An arc has no more replicas than the swarm has nodes. */
static uint32_t replicas_placed(const struct shoal_swarm *swarm) {
    uint32_t nodes = 0;
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (swarm->nodes[i]->state == SHOAL_NODE_UP) {
            nodes++;
        }
    }
    return MIN(nodes, swarm->replicas);
}

/* Witnesses without any other node act as steady ones. */
static bool has_voting_witness(const struct shoal_swarm *swarm) {
    bool has_witness = false, has_other = false;
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->state != SHOAL_NODE_UP) {
            continue;
        }
        if (strcmp(node->role, "witness") != 0) {
            has_other = true;
        } else if (node->replicas > 0) {
            has_witness = true;
        }
    }
    return has_witness && has_other;
}

/* The class is already set, so a failure to read the status only makes the note more general. */
static void print_coded_note(struct bucket_command *c) {
    struct shoal_op *op = shoal_status_get(c->shoal, true);
    const struct shoal_swarm *swarm;
    const bool has_status = shoal_status_result(op, &swarm) == 0;
    if (has_status && has_voting_witness(swarm)) {
        cli_note("bucket %s has class=coded, but nothing will be coded while a witness votes", c->bucket);
    } else if (has_status && replicas_placed(swarm) < CODED_REPLICAS_MIN) {
        cli_note("bucket %s has class=coded, but nothing will be coded until there are %d replicas, and the "
                 "swarm keeps %" PRIu32 "; %s",
                 c->bucket, CODED_REPLICAS_MIN, replicas_placed(swarm),
                 swarm->replicas < CODED_REPLICAS_MIN ? "run 'shoal set swarm replicas=3' once it has 3 nodes"
                                                      : "add nodes with 'shoal invite'");
    } else if (!has_status || replicas_placed(swarm) < TWO_PARITIES_REPLICAS) {
        cli_note("bucket %s is coded. With 3 replicas, 'shoal rescue' needs 2 of the 3 disks for its files, and "
                 "one lost disk plus one bad sector loses a chunk; see 'shoal bucket --help'",
                 c->bucket);
    }
    shoal_op_free(op);
}

static int send_storage(struct bucket_command *c, const struct shoal_storage_policy *policy, bool was_coded) {
    TRY(cli_finish(shoal_bucket_set_storage(c->shoal, c->bucket, policy)));
    if (!was_coded && policy->storage_class == SHOAL_CLASS_CODED) {
        print_coded_note(c);
    }
    return CLI_DONE;
}

/* The settings are already stored, so a failure to read the bucket's kind only loses a warning. */
static void warn_of_settings(struct bucket_command *c, const struct shoal_bucket *bucket,
                             const struct shoal_storage_policy *policy) {
    struct bucket_traits traits = bucket_traits_of(bucket, &c->record, policy);
    if (c->sets_limits) {
        const char *layout = fs_layout_name(c->shoal, c->bucket);
        traits.is_fs = layout && strcmp(layout, "fs") == 0;
    }
    if (traits.compresses) {
        (void)bucket_encrypts_result(shoal_bucket_key_id(c->shoal, c->bucket), &traits.encrypts);
    }
    for (int i = FIRST_SETTING; i < c->args->operand_count; i++) {
        const char *value, *text = c->args->operands[i];
        const char *warning = bucket_setting_warning(&traits, setting_of(text, &value)->key);
        if (warning) {
            cli_warning("bucket %s: %s %s", c->bucket, text, warning);
        }
    }
}

static int apply_settings(struct bucket_command *c, struct shoal_bucket *bucket, bool creates) {
    const bool creates_fs = c->record.layout == SHOAL_LAYOUT_FS;
    const bool sets_rules = c->rules.sets_public || c->rules.sets_expiry;
    struct shoal_storage_policy policy = {0};
    if (c->sets_storage) {
        TRY(find_storage(c, c->bucket, &policy));
    }
    const bool was_coded = policy.storage_class == SHOAL_CLASS_CODED;
    if (!take_storage(c, &policy)) {
        return cli_refuse(c->args, "bucket: after= needs class=coded");
    }
    take_settings(c, bucket);
    c->record.size = sizeof(c->record);
    if (sets_rules) {
        TRY(s3_rules_check(c->shoal, c->bucket, c->rules, c->yes));
    }
    if (c->encrypt) {
        TRY(bucket_keys_create(c->shoal, c->bucket));
    }

    /* The record comes first, because the bucket's kind may refuse it. */
    if (creates_fs) {
        TRY(cli_finish(shoal_bucket_create(c->shoal, c->bucket, &c->record)));
    } else if (sets_record(c)) {
        TRY(send_record(c, &bucket->record));
    }
    if (c->sets_storage) {
        TRY(send_storage(c, &policy, was_coded));
    }
    if (creates || c->sets_limits) {
        TRY(send_settings(c, &bucket->settings));
    }
    if (creates && !creates_fs && !c->encrypt && !sets_record(c)) {
        TRY(send_record(c, &bucket->record));
    }
    if (sets_rules) { /* They come last, so that versioning or keep= of the same command protects expired files. */
        TRY(s3_rules_apply(c->shoal, c->bucket, c->rules, c->yes));
    }
    warn_of_settings(c, bucket, &policy);
    return CLI_DONE;
}

static int change_settings(struct bucket_command *c, bool creates) {
    struct shoal_bucket bucket;
    bool exists;
    TRY(find_bucket(c, &exists, &bucket));
    if (exists && c->encrypt) {
        const bool has_key = bucket_keys_print_if_used(c->shoal, c->bucket);
        if (has_key) {
            return refuse(c, ERR_EXISTS,
                          "the bucket already exists, and is encrypted with this machine's key: keep a copy of that "
                          "recovery key, and change settings with 'shoal bucket set'");
        }
        return refuse(c, ERR_EXISTS,
                      "the bucket already exists, and only a new one can be encrypted: choose another name");
    }
    if (exists && creates) {
        return refuse(c, ERR_EXISTS, "the bucket already exists: change it with 'shoal bucket set'");
    }
    if (!exists && !creates) {
        return refuse(c, ERR_NOT_FOUND, "no such bucket: use 'shoal bucket create' with the same settings");
    }
    if (!creates) {
        return apply_settings(c, &bucket, false);
    }
    TRY(bucket_require_admin(c->shoal, "bucket create")); /* A writer could create the record, but not the settings. */
    s3_rules_convert_old(c->shoal);
    TRY(apply_settings(c, &bucket, true));
    (void)s3_grant_sweep_run(c->shoal, c->bucket, S3_SWEEP_BEFORE_USE); /* Otherwise a gateway does it. */
    return CLI_DONE;
}

static int bucket_create(struct bucket_command *c) {
    return change_settings(c, true);
}

static int bucket_set(struct bucket_command *c) {
    return change_settings(c, false);
}

/* Otherwise the next owner of the bucket's name could list and complete them. */
static int abort_uploads(struct bucket_command *c) {
    char prefix[SHOAL_BUCKET_MAX + 2];
    (void)snprintf(prefix, sizeof(prefix), "%s/", c->bucket);
    struct shoal_op *op = shoal_list(c->shoal, prefix, SHOAL_OPTIONS(shoal_list_options, .uploads = true));
    const struct shoal_file *upload;
    int rc;
    while ((rc = shoal_file_next(op, &upload)) == 0) {
        rc = shoal_finish(shoal_upload_abort(c->shoal, upload->name, &upload->version));
        if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
            return cli_report_last(rc);
        }
    }
    return cli_report(op, rc);
}

/* A client that may not read the keys has deleted no record, and so no bucket on which a key has rights. */
static int end_grants(const struct bucket_command *c) {
    const int rc = s3_grant_sweep_run(c->shoal, c->bucket, S3_SWEEP_AFTER_DELETION);
    if (rc == 0 || rc == SHOAL_ERR_DENIED) {
        return CLI_DONE;
    }
    cli_error("bucket %s: cannot remove the rules of S3 keys on it: %s", c->bucket, err_text(rc));
    return cli_exit_of(rc);
}

static int refuse_not_empty(struct bucket_command *c, const struct shoal_bucket *bucket, const char *why) {
    const bool is_configured = bucket->record.created_ms != 0 || bucket->settings.changed_ms != 0;
    cli_error("bucket rm %s: %s: remove them permanently with 'shoal rm -r --now', %s", c->bucket, why,
              is_configured ? "and then retry" : "which also removes the bucket");
    return cli_exit_of(ERR_PRECONDITION);
}

static int bucket_rm(struct bucket_command *c) {
    bool exists, is_fs = false;
    struct shoal_bucket bucket;
    TRY(find_bucket(c, &exists, &bucket));
    if (!exists) {
        return refuse(c, ERR_NOT_FOUND,
                      "no such bucket; a bucket without settings disappears with its last file; see 'shoal bucket ls'");
    }
    TRY(fs_check_layout(c->shoal, c->bucket, &is_fs));
    if (bucket.files > 0) {
        return refuse_not_empty(c, &bucket, "there are files in it");
    }
    if (bucket.old_versions > 0 && !is_fs) {
        return refuse_not_empty(c, &bucket, "it holds kept versions");
    }

    int rc = 0;
    if (bucket.record.created_ms != 0) {
        rc = shoal_finish(shoal_bucket_delete(c->shoal, c->bucket, NULL));
    }
    if (rc == SHOAL_ERR_IN_USE && is_fs) {
        return refuse(c, ERR_PRECONDITION,
                      "it has snapshots: list them with 'shoal snapshot ls', and remove them with 'shoal snapshot rm'");
    }
    TRY(cli_report_last(rc));
    struct shoal_op *removal = NULL; /* It shares the next round trip. After a failure, the handle frees it. */
    if (bucket.record.created_ms != 0) {
        removal = bucket_remove_rules(c->shoal, c->bucket, bucket.record.created_ms);
    }
    TRY(end_grants(c));
    TRY(abort_uploads(c));
    TRY(send_settings(c, NULL));
    if (removal) {
        (void)shoal_finish(removal);
    }
    return CLI_DONE;
}

/* ---- keys -------------------------------------------------------------------------------------------------------- */

static int key_export(struct bucket_command *c) {
    return bucket_keys_export(c->bucket);
}

static int key_import(struct bucket_command *c) {
    return bucket_keys_import(c->shoal, c->bucket);
}

static int key_forget(struct bucket_command *c) {
    return bucket_keys_forget(c->bucket);
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static const struct bucket_verb {
    const char *name;
    const char *wanted; /* the operands that follow it */
    int least, most;    /* operands, with the verb */
    int (*run)(struct bucket_command *c);
    bool on_key, offline; /* it follows the word "key"; it needs no node */
} verbs[] = {{"ls", "", 1, 1, bucket_ls, false, false},
             {"stat", "BUCKET", 2, 2, bucket_stat, false, false},
             {"create", "BUCKET", 2, OPERANDS_MAX, bucket_create, false, false},
             {"set", "BUCKET SETTING=VALUE...", 3, OPERANDS_MAX, bucket_set, false, false},
             {"rm", "BUCKET", 2, 2, bucket_rm, false, false},
             {"export", "BUCKET", 2, 2, key_export, true, true},
             {"import", "BUCKET", 2, 2, key_import, true, false},
             {"forget", "BUCKET", 2, 2, key_forget, true, true}};

static const struct bucket_verb *verb_of(const char *name, bool on_key) {
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        if (strcmp(verbs[i].name, name) == 0 && verbs[i].on_key == on_key) {
            return &verbs[i];
        }
    }
    return NULL;
}

/* Accepts the name with or without a scheme and a final slash. */
static int check_name(struct bucket_command *c, char name[SHOAL_BUCKET_MAX + 3]) {
    c->args->operands[1] += names_without_scheme(c->args->operands[1]) - c->args->operands[1];
    size_t size = strlen(c->args->operands[1]);
    if (size > 0 && c->args->operands[1][size - 1] == '/') {
        size--;
    }

    /* The library checks only whole names, so append a key. */
    int length = snprintf(name, SHOAL_BUCKET_MAX + 3, "%.*s/x", (int)size, c->args->operands[1]);
    if (length > SHOAL_BUCKET_MAX + 2 || shoal_check_name(name, (size_t)length, NULL) != 0 ||
        strcspn(name, "/") != size) {
        return cli_refuse(c->args, "bucket: '%.70s' is not a bucket name: use at most 63 of a-z, 0-9, '.' and '-'",
                          c->args->operands[1]);
    }
    name[size] = '\0';
    c->bucket = name;
    return CLI_END;
}

static int bucket_run(struct cli_args *args) {
    struct bucket_command c = {.args = args};
    char name[SHOAL_BUCKET_MAX + 3];
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    if (cli_need_operands(args, 1, OPERANDS_MAX, "ls, stat, create, set, rm or key") == CLI_STOP) {
        return args->exit;
    }

    const bool on_key = strcmp(args->operands[0], "key") == 0;
    if (on_key && args->operand_count > 1) {
        args->operands++;
        args->operand_count--;
    }

    const struct bucket_verb *verb = verb_of(args->operands[0], on_key);
    if (on_key && (!verb || args->operand_count != 2)) { /* a further operand may be a key, so it is not printed */
        return cli_refuse(
            args, "bucket key: give export, import or forget, and a bucket; import reads the key from standard input");
    }

    if (!verb) {
        return cli_refuse(args, "bucket: unknown action '%s': use ls, stat, create, set, rm or key", args->operands[0]);
    }
    if (c.encrypt && verb->run != bucket_create) {
        return cli_refuse(args, "bucket: --encrypt applies only to create: sync the files into a new bucket");
    }
    if (c.stored && verb->run != bucket_stat) {
        return cli_refuse(args, "bucket: --stored applies only to stat");
    }
    if (c.yes && verb->run != bucket_create && verb->run != bucket_set) {
        return cli_refuse(args, "bucket: --yes applies only to create and set");
    }
    if (cli_need_operands(args, verb->least, verb->most, verb->wanted) == CLI_STOP) {
        return args->exit;
    }
    if (verb->most > 1 && check_name(&c, name) == CLI_STOP) {
        return args->exit;
    }
    if (take_kind(&c, verb->run == bucket_create) == CLI_STOP) {
        return args->exit;
    }
    if (check_settings(&c) == CLI_STOP) {
        return args->exit;
    }
    if (c.encrypt && c.record.layout == SHOAL_LAYOUT_FS) {
        return cli_refuse(args, "bucket: layout=fs cannot have --encrypt, because nodes must read its blocks: run "
                                "gocryptfs over the mount");
    }

    if (!verb->offline) {
        TRY(cli_connect(args, NULL, -1, &c.shoal));
    }
    int exit_code = verb->run(&c);
    if (exit_code == CLI_DONE) {
        exit_code = cli_finish_output();
    }
    shoal_close(c.shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"json", 0, NULL,
     "Print {name, files, size, kept_versions, kept_size, automatic, versions, keep_seconds, files_max, size_max, "
     "class, after_seconds, compress} for each bucket. One that was created explicitly adds {created, owner, "
     "versioning, "
     "object_lock}, and a default retention {retention, retention_days, retention_years}. stat adds {layout, sse}, and "
     "{encrypted} for an encrypted bucket. It also adds {public, all_public, expires, expire_days, expiry_stalled, "
     "share_links, rules: [{kind, text}]}, or only rules: null if those are unknown.",
     CLI_FLAG(struct bucket_command, json)},
    {"encrypt", 0, NULL,
     "Encrypt the names and the content of the new bucket on its clients, and print its recovery key.",
     CLI_FLAG(struct bucket_command, encrypt)},
    {"stored", 0, NULL,
     "Add the files' disk space on all nodes together, or the field stored_size. This takes a request per file.",
     CLI_FLAG(struct bucket_command, stored)},
    {"yes", 0, NULL, "Confirm that expire= deletes the bucket's existing files.", CLI_FLAG(struct bucket_command, yes)},
    {0}};

const struct cli_command command_bucket = {
    .name = "bucket",
    .summary = "list buckets, and set their quotas, public access, expiry and storage",
    .synopsis = "  shoal bucket [-d DIR] [--json] ls\n"
                "  shoal bucket [-d DIR] [--json] [--stored] stat BUCKET\n"
                "  shoal bucket [-d DIR] create [--encrypt] BUCKET [SETTING=VALUE...]\n"
                "  shoal bucket [-d DIR] set [--yes] BUCKET SETTING=VALUE...\n"
                "  shoal bucket [-d DIR] rm BUCKET\n"
                "  shoal bucket [-d DIR] key export|import|forget BUCKET\n",
    .options = options,
    .description =
        "A bucket is the part of a name before the first slash. Names without a slash are in bucket default.\n"
        "A bucket exists as soon as it has a file; use 'create' to choose its settings first. 'rm' removes\n"
        "an empty bucket, and aborts its multipart uploads.\n\n"
        "'ls' prints each bucket's number of files, size and name. That number includes the directories of a\n"
        "file system and other stored folders, which 'shoal get -r' does not count.\n\n"
        "layout=fs, with 'create', makes the bucket a file system for 'shoal mount'. It cannot be changed.\n\n"
        "With --encrypt, no node can read the bucket's files. The key is stored in ~/.config/shoal/buckets,\n"
        "or in $SHOAL_BUCKET_KEYS, and the files are lost without it. 'key export' prints the recovery key,\n"
        "'key import' reads it from standard input on another machine, and 'key forget' stops using it.\n\n"
        "sse=default lets S3 gateways, and clients with $SHOAL_S3_SSE_KEYS_FILE, encrypt new files with\n"
        "SSE-S3; see 'shoal sse-key'. Other clients cannot store files there. sse=required also refuses to\n"
        "copy or restore plain files, and S3 clients cannot lift it. The default is sse=off.\n\n"
        "public=yes lets anyone read the files through an S3 gateway, but not list them. The default is no.\n\n"
        "expire=TIME deletes each file TIME after its upload, such as 7d or 1y, while an S3 gateway runs. The\n"
        "default is never. In a bucket with files, a new or shorter TIME prints how many are already due, and\n"
        "needs --yes. Neither setting changes the rules of S3 clients; 'stat' shows those too.\n\n"
        "keep=automatic is the default. A file that a command, a sync or the dashboard replaces or removes\n"
        "stays for 30 days. S3, the mount, jobs and the libraries keep one old version for an hour. Both\n"
        "times fall when a disk is over 70% full; 'stat' shows the present time.\n\n"
        "keep=TIME, such as 12h, 30d or forever, and versions=N, from 0 to 100, keep exactly that for all\n"
        "clients, even if the disks fill up. In an automatic bucket, versions= alone implies keep=forever,\n"
        "and keep= alone implies versions=100. With 100 versions and a TIME, the 32 newest stay, and the\n"
        "others are thinned so that they cover TIME.\n\n"
        "files=N and size=SIZE set quotas, such as size=500GB; 0 means no limit. Usage is counted every few\n"
        "seconds, so a bucket can exceed its quota briefly.\n\n"
        "versioning=enabled keeps every version until it is removed explicitly, as in S3, whatever\n"
        "versions= and keep= say. versioning=suspended stops adding such versions.\n\n"
        "object-lock=on enables versioning, and lets S3 clients lock versions. It cannot be turned off.\n"
        "object-lock=MODE:PERIOD, such as governance:30d or compliance:7y, also locks every new version.\n"
        "Nobody can remove a version in compliance mode before its date.\n\n"
        "class=coded stores large files as erasure-coded shards: 1.5 times their size with 3 replicas, and\n"
        "1.67 times with 5. They survive as many node failures as with class=replicated, the default. But\n"
        "'shoal rescue' needs a majority of a chunk's disks instead of one, and with 3 replicas, one lost\n"
        "disk plus one bad sector loses a chunk. A change of class converts the existing files.\n\n"
        "after=TIME keeps the files of a coded bucket as full copies for TIME, such as 7d. The default, 0,\n"
        "codes them as they are written.\n\n"
        "compress=zstd compresses the files that are written from now on, where that saves at least an\n"
        "eighth. The default is none. Sizes, digests and quotas refer to the uncompressed content.\n\n"
        "Examples:\n\n"
        "    shoal bucket set backup keep=90d\n"
        "    shoal bucket create downloads public=yes expire=7d\n"
        "    shoal bucket create video class=coded\n",
    .encryption = SHOAL_ENCRYPTION_CIPHERTEXT,
    .run = bucket_run,
};
