/* Creates the access keys and the buckets that the settings of 'shoal serve' declare, and ends those that they
 * no longer do. */
#include "cli/cmd/serve/declared.h"

#include <string.h>

#include "cli/bucket/review.h"
#include "cli/gateways/s3/auth/declarations.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/auth/upgrade.h"
#include "cli/gateways/s3/buckets/rule_change.h"
#include "cli/cmd/serve/key_list_internal.h"
#include "cli/term/connect.h"
#include "cli/term/member_args.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

/* Rows of S3_CONFIG_SPACE, with a key's grants as their value. An access key has no spaces. */
#define APPLIED_ROW_FORMAT "declared/%s applied/%s" /* an access key, and the digest of grants that it has had */
#define NODE_ROW_FORMAT "declared/%s node/%" PRIu32 /* an access key, and the node that last started with them */
#define UNFINISHED_ROW_FORMAT "declared/ bucket/%s" /* a new bucket that may lack its settings; it has no value */

enum row_state { ROW_MISSING, ROW_SAME, ROW_DIFFERENT };

struct serve_bucket {
    const char *name;
    const char *words; /* its settings as they were given, each after a blank */
    struct bucket_rule_settings rules;
    struct serve_bucket *next;
};

static int read_setting(struct serve_declared *d, struct serve_bucket *bucket, const char *word) {
    const size_t size = strcspn(word, "=");
    const struct bucket_setting *setting = bucket_setting_named(word, size);
    if (!bucket || !setting || !setting->take_rule) {
        return cli_refuse(d->args, "serve: '%s': only public= and expire= can follow the name of a bucket", word);
    }
    if (strstr(bucket->words, setting->key)) {
        return cli_refuse(d->args, "serve: bucket %s: give %s= once", bucket->name, setting->key);
    }
    if (setting->take_rule(word + size + 1, &bucket->rules) != 0) {
        return cli_refuse(d->args, "serve: bucket %s: '%s': %s", bucket->name, word, setting->remedy);
    }
    bucket->words = http_arena_printf(&d->settings->arena, "%s %s", bucket->words, word);
    return CLI_END;
}

static int read_buckets(struct serve_declared *d) {
    struct http_arena *arena = &d->settings->arena;
    struct serve_bucket *last = NULL, **link = &d->buckets;
    const char *list = d->settings->buckets ? d->settings->buckets : "";
    for (const char *word = serve_next_item(arena, &list); word; word = serve_next_item(arena, &list)) {
        if (strchr(word, '=')) {
            if (read_setting(d, last, word) == CLI_STOP) {
                return CLI_STOP;
            }
            continue;
        }
        if (!s3_bucket_name_is_valid(word)) {
            return cli_refuse(d->args,
                              "serve: '%s' is not a bucket name; use 3 to 63 lowercase letters, digits, dots and "
                              "hyphens, with a letter or a digit at both ends",
                              word);
        }
        last = *link = http_arena_alloc(arena, sizeof(*last));
        *last = (struct serve_bucket){.name = word, .words = ""};
        link = &last->next;
    }
    return CLI_END;
}

int serve_declared_check(struct serve_declared *d) {
    struct serve_settings *settings = d->settings;
    const char *problem = NULL;
    char space[S3_KEY_PROBLEM_SIZE];
    if (settings->access_key) {
        problem = s3_key_import_problem(settings->access_key, settings->secret_key, space);
    }
    if (problem) {
        return cli_refuse(d->args, "serve: %s", problem);
    }
    if (settings->keys) {
        problem = serve_key_list_parse(&settings->arena, settings->keys, settings->access_key, &d->keys);
    }
    if (problem) {
        return cli_refuse(d->args, "serve: SHOAL_KEYS%s: %s", settings->keys_file ? "_FILE" : "", problem);
    }
    return read_buckets(d);
}

/* A node that joins a full swarm must still start. */
static int report_unless_full(const char *action, int rc) {
    if (rc == SHOAL_ERR_NO_SPACE) {
        cli_warning_for("serve", "cannot %s: %s; restart when there is space", action, err_text(rc));
        return CLI_DONE;
    }
    if (rc != 0) {
        cli_error("serve: cannot %s: %s", action, err_text(rc));
    }
    return cli_exit_of(rc);
}

static int record(struct shoal *shoal, const struct serve_declared *d, const char *subject) {
    CHECK(json_object_set_new(d->subjects, subject, json_true()) == 0);
    return report_unless_full("record this member's declarations", s3_declare(shoal, subject));
}

/* A new secret replaces the stored one: an operator who changes it expects the old one to stop working for good. */
static int declare_key(struct shoal *shoal, const struct serve_declared *d, struct s3_key_import import,
                       struct s3_key_imported *out) {
    TRY(record(shoal, d, http_arena_printf(&d->settings->arena, S3_DECLARED_KEY "%s", import.access_key)));
    import.creator = S3_KEY_DECLARER;
    import.replaces = import.once = true;
    const int rc = s3_key_import(shoal, &import, out);
    if (rc != 0) {
        cli_error("serve: cannot create the key %s: %s", import.access_key, out->why);
    } else if (out->retired) {
        cli_warning_for("serve",
                        "ignoring the declared key %s, whose secret was replaced or removed; "
                        "declare the current secret or a new one, or delete it from the settings to end the key",
                        import.access_key);
    } else if (out->is_disowned) {
        cli_note("the key %s has only its declared rights now; it owns no bucket, and no ACL or policy grants it any",
                 import.access_key);
    } else if (out->keeps_other_rules) {
        cli_warning_for("serve",
                        "the key %s has other rules than the declared ones, which seem outdated; "
                        "to apply them, declare a new secret",
                        import.access_key);
    }
    return rc == SHOAL_ERR_PRECONDITION ? CLI_FAILED : cli_exit_of(rc);
}

static int compare_row(struct shoal *shoal, const char *name, const char *value, enum row_state *out) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_get(shoal, S3_CONFIG_SPACE, name, NULL);
    const int rc = shoal_key_next(op, &row);
    *out = ROW_MISSING;
    if (rc == 0) {
        *out = strcmp(row->value, value) == 0 ? ROW_SAME : ROW_DIFFERENT;
    }
    const int exit_code = cli_report(op, rc == SHOAL_ERR_NOT_FOUND ? 0 : rc);
    shoal_op_free(op);
    return exit_code;
}

/* A node that joins a full swarm must still start. */
static int update_row(struct shoal *shoal, const char *name, const char *value, enum row_state state) {
    if (state == ROW_SAME) {
        return CLI_DONE;
    }
    const int rc = shoal_finish(shoal_kv_put(shoal, S3_CONFIG_SPACE, name, value, strlen(value), NULL));
    return cli_report_last(rc == SHOAL_ERR_NO_SPACE ? 0 : rc);
}

static int find_if_new(struct shoal *shoal, const char *name, bool *ret_is_new) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_head(shoal, name);
    int status = shoal_bucket_next(op, &bucket);
    if (status == SHOAL_ERR_NO_BUCKET) { /* Commands may have stored files without a record. */
        shoal_op_free(op);
        op = shoal_bucket_list(shoal, name);
        status = shoal_bucket_next(op, &bucket);
    }
    *ret_is_new = status != 0 || !s3_bucket_is_visible(bucket);
    return cli_end_lookup(op, status);
}

/* The deletion of a bucket takes the rights on it. They return only if this start creates the bucket again. */
static int mark_missing_buckets(struct shoal *shoal, const struct s3_key_grants *grants) {
    for (struct s3_key_change *grant = grants->items; grant < grants->items + grants->count; grant++) {
        if (strcmp(grant->bucket, S3_ALL_BUCKETS) != 0) {
            TRY(find_if_new(shoal, grant->bucket, &grant->renews));
        }
        TRY(report_unless_full("end the rights on a deleted bucket",
                               s3_grant_sweep_run(shoal, grant->bucket, S3_SWEEP_BEFORE_USE)));
    }
    return CLI_DONE;
}

/* Grants apply if they are new to the swarm, or differ from those of this node's last start. Outdated settings thus
 * change nothing, but an operator can return to earlier grants. */
static int declare_granted_key(struct shoal *shoal, const struct serve_declared *d, uint32_t node,
                               const struct serve_key *key, struct s3_key_imported *out) {
    struct http_arena *arena = &d->settings->arena;
    const char *grants = key->grants.text;
    char digits[HEX_SIZE(DIGEST_SIZE)];
    struct digest digest;
    digest_of(grants, strlen(grants), &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, digits);
    const char *applied_row = http_arena_printf(arena, APPLIED_ROW_FORMAT, key->access_key, digits);
    const char *node_row = http_arena_printf(arena, NODE_ROW_FORMAT, key->access_key, node);

    enum row_state in_swarm, on_node;
    TRY(compare_row(shoal, applied_row, grants, &in_swarm));
    TRY(compare_row(shoal, node_row, grants, &on_node));
    const struct s3_key_import import = {.access_key = key->access_key,
                                         .secret_key = key->secret_key,
                                         .grants = &key->grants,
                                         .regrants = in_swarm == ROW_MISSING || on_node == ROW_DIFFERENT};
    TRY(mark_missing_buckets(shoal, &key->grants));
    TRY(declare_key(shoal, d, import, out));
    if (out->retired) {
        return CLI_DONE;
    }
    if (out->created && (in_swarm != ROW_MISSING || on_node != ROW_MISSING)) {
        cli_warning_for("serve",
                        "the removed key %s is back, because it is declared; to end it, delete it from the settings",
                        key->access_key);
    }
    TRY(update_row(shoal, applied_row, grants, in_swarm));
    return update_row(shoal, node_row, grants, on_node);
}

/* Most starts only read, so they also succeed on a full disk. */
static int declare_bucket(struct shoal *shoal, const char *name, const char *owner) {
    const struct shoal_bucket *bucket;
    struct shoal_op *head = shoal_bucket_head(shoal, name);
    int rc = shoal_bucket_next(head, &bucket);
    if (rc != SHOAL_ERR_NO_BUCKET) {
        const int exit_code = cli_report(head, rc);
        shoal_op_free(head);
        return exit_code;
    }
    shoal_op_free(head);
    rc = shoal_finish(
        shoal_bucket_create(shoal, name, SHOAL_OPTIONS(shoal_bucket_options, .owner = owner, .adopt = true)));
    return cli_report_last(rc == SHOAL_ERR_EXISTS ? 0 : rc);
}

static bool is_unused(struct shoal *shoal, const char *name) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_list(shoal, name);
    const bool is_empty = shoal_bucket_next(op, &bucket) == 0 && bucket->files == 0 && bucket->old_versions == 0;
    shoal_op_free(op);
    return is_empty;
}

/* Only a new bucket gets its settings. Nobody watches a restart, so it must neither delete existing files, nor publish
 * a bucket again that an operator has closed. No result keeps the gateway from starting. */
static void declare_rules(struct shoal *shoal, const struct serve_declared *d, const struct serve_bucket *bucket,
                          bool is_new) {
    struct s3_rule_change change = {.shoal = shoal,
                                    .name = bucket->name,
                                    .wanted = bucket->rules,
                                    .mode = is_new ? S3_RULES_APPLY : S3_RULES_COMPARE};
    if (s3_rule_change_run(&change) != 0) {
        cli_warning_for("serve", "bucket %s lacks its declared settings: %s; then run 'shoal bucket set %s%s'",
                        bucket->name, change.error, bucket->name, bucket->words);
    } else if (!is_new && change.differs) {
        cli_warning_for("serve",
                        "bucket %s exists, and keeps other settings than the declared ones; to apply those, run 'shoal "
                        "bucket set %s%s'",
                        bucket->name, bucket->name, bucket->words);
    }
    if (bucket->rules.expire_days > 0 && strcmp(d->settings->s3_listen, "off") == 0) {
        cli_warning_for("serve", "bucket %s: files expire only while an S3 gateway runs, and this one is off",
                        bucket->name);
    }
    s3_rule_change_release(&change);
}

static int record_publication(struct shoal *shoal, const struct serve_declared *d, const char *name) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_head(shoal, name);
    const int status = shoal_bucket_next(op, &bucket);
    const uint64_t created_ms = status == 0 ? bucket->record.created_ms : 0;
    TRY(cli_end_lookup(op, status));
    return record(shoal, d, http_arena_printf(&d->settings->arena, S3_DECLARED_PUBLIC "%s %" PRIu64, name, created_ms));
}

static int declare_listed_bucket(struct shoal *shoal, const struct serve_declared *d, const struct serve_bucket *bucket,
                                 const char *owner) {
    bool is_new;
    enum row_state mark;
    if (bucket->words[0] == '\0') {
        return declare_bucket(shoal, bucket->name, owner);
    }
    TRY(access_review_detect_loss(shoal)); /* A new rule would hide that loss. */
    TRY(find_if_new(shoal, bucket->name, &is_new));
    const char *row = http_arena_printf(&d->settings->arena, UNFINISHED_ROW_FORMAT, bucket->name);
    TRY(compare_row(shoal, row, "", &mark));
    if (is_new) {
        TRY(update_row(shoal, row, "", mark));
    }

    TRY(declare_bucket(shoal, bucket->name, owner));
    if (bucket->rules.is_public) {
        TRY(record_publication(shoal, d, bucket->name));
    }
    declare_rules(shoal, d, bucket, is_new || (mark != ROW_MISSING && is_unused(shoal, bucket->name)));
    if (is_new || mark != ROW_MISSING) {
        (void)shoal_finish(shoal_kv_remove(shoal, S3_CONFIG_SPACE, row, NULL));
    }
    return CLI_DONE;
}

static int find_own_number(struct shoal *shoal, const struct cli_args *args, uint32_t *out) {
    struct member_reading reading = {0};
    const int exit_code = member_read(args, shoal, &(const struct cli_member){0}, &reading);
    *out = exit_code == CLI_DONE ? reading.node->number : 0;
    shoal_op_free(reading.op);
    return exit_code;
}

/* All keys come before the buckets, because mark_missing_buckets must see which of those are missing. */
static int declare_applications(struct shoal *shoal, const struct serve_declared *d, json_t *buckets) {
    uint32_t node;
    TRY(find_own_number(shoal, d->args, &node));
    for (const struct serve_key *key = d->keys; key; key = key->next) {
        struct s3_key_imported imported;
        TRY(declare_granted_key(shoal, d, node, key, &imported));
        for (size_t i = 0; !imported.retired && i < key->grants.count; i++) {
            CHECK(json_object_set_new(buckets, key->grants.items[i].bucket, json_true()) == 0);
        }
    }
    (void)json_object_del(buckets, S3_ALL_BUCKETS);
    return CLI_DONE;
}

static int declare_keys(struct shoal *shoal, const struct serve_declared *d, json_t *buckets,
                        struct s3_key_imported *ret_main) {
    const struct serve_settings *settings = d->settings;
    if (!settings->access_key && !d->keys) {
        return CLI_DONE;
    }
    TRY(access_review_detect_loss(shoal));
    if (settings->access_key) {
        const struct s3_key_import import = {
            .access_key = settings->access_key, .secret_key = settings->secret_key, .rights = S3_RIGHTS_ALL};
        TRY(declare_key(shoal, d, import, ret_main));
    }
    return d->keys ? declare_applications(shoal, d, buckets) : CLI_DONE;
}

static int end_others(struct shoal *shoal, const struct serve_declared *d) {
    bool waits;
    TRY(report_unless_full("withdraw this member's earlier declarations", s3_withdraw_others(shoal, d->subjects)));
    TRY(report_unless_full("end the undeclared keys", s3_end_undeclared(shoal, &waits)));
    if (waits) {
        cli_note("a key or a public bucket that is no longer declared ends when all members are upgraded");
    }
    return report_unless_full("adopt the keys of the previous release", s3_adopt_unrecorded(shoal, &waits));
}

/* An application does not own its buckets, because an owner's rights would outlast its grants. */
static int declare_all(struct shoal *shoal, const struct serve_declared *d, json_t *granted_buckets) {
    struct s3_key_imported owner = {0};
    const char *name;
    json_t *value;
    TRY(report_unless_full("upgrade the S3 configuration", s3_upgrade_run(shoal)));
    TRY(declare_keys(shoal, d, granted_buckets, &owner));
    for (const struct serve_bucket *bucket = d->buckets; bucket; bucket = bucket->next) {
        TRY(declare_listed_bucket(shoal, d, bucket, owner.id));
    }
    json_object_foreach(granted_buckets, name, value) {
        TRY(declare_bucket(shoal, name, owner.id));
    }
    (void)s3_date_grants(shoal);
    return end_others(shoal, d);
}

int serve_declared_apply(struct serve_declared *d) {
    struct shoal *shoal;
    TRY(cli_connect(d->args, NULL, -1, &shoal));
    json_t *granted_buckets = json_object();
    d->subjects = json_object();
    const int exit_code = declare_all(shoal, d, granted_buckets);
    json_decref(d->subjects);
    json_decref(granted_buckets);
    shoal_close(shoal);
    return exit_code;
}
