/* Plans and stores a change of public= and expire=; see rule_change.h. */
#include "cli/gateways/s3/buckets/rule_change.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "cli/bucket/description.h"
#include "cli/gateways/s3/auth/exposure.h"
#include "cli/gateways/s3/buckets/effects.h"
#include "cli/lib/shoal_encryption.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"

/* These two names are stored in the swarm, so they must not change. */
#define STATEMENT_ID "ShoalPublic"
#define RULE_ID "shoal-expire"
#define ATTEMPTS_MAX 20
#define GATEWAY_WAIT_MS 3000 /* A gateway joins the election within half a second of the first rule. */
#define OTHERS_RULES "rules from an S3 client"
#define OTHERS_REMEDY "see them with 'shoal bucket stat', and change them with an S3 client"

typedef int change_step(struct s3_rule_change *c, struct shoal_op *op);

static int follow(struct s3_rule_change *c, struct shoal_op *op, change_step *step) {
    CHECK(op);
    c->next = op;
    c->step = step;
    return 0;
}

static int refuse(struct s3_rule_change *c, const char *why) {
    c->error = why;
    return SHOAL_ERR_REFUSED;
}

static void warn_if(struct s3_rule_change *c, bool applies, const char *text) {
    size_t count = 0;
    while (c->warnings[count]) {
        count++;
    }
    if (applies) {
        CHECK(count < S3_RULE_WARNINGS_MAX);
        c->warnings[count] = text;
    }
}

/* ---- the new documents ------------------------------------------------------------------------------------------ */

/* NULL removes the document. */
static int replace_document(struct s3_rule_change *c, enum s3_setting setting, const char *document) {
    struct s3_refusal why;
    c->changes[setting] = c->differs = true;
    c->bucket->documents[setting] = NULL;
    if (setting == S3_SETTING_POLICY) {
        c->bucket->policy = NULL;
    } else if (setting == S3_SETTING_LIFECYCLE) {
        c->bucket->lifecycle = NULL;
    }
    if (document && !s3_bucket_apply(c->bucket, setting, document, strlen(document), &why)) {
        return refuse(c, http_arena_printf(&c->arena, "its S3 %s cannot take this setting: %s",
                                           s3_setting_name(setting), why.message));
    }
    return 0;
}

/* It has arrays where mc writes them, so that it stays equal when mc stores the policy again. */
static json_t *own_statement(struct s3_rule_change *c) {
    json_t *statement = json_pack("{ss ss s{s[s]} s[s] s[s]}", "Sid", STATEMENT_ID, "Effect", "Allow", "Principal",
                                  "AWS", "*", "Action", "s3:GetObject", "Resource",
                                  http_arena_printf(&c->arena, S3_RESOURCE_PREFIX "%s/*", c->name));
    CHECK(statement);
    return statement;
}

static int edit_policy(struct s3_rule_change *c) {
    const char *document = c->bucket->documents[S3_SETTING_POLICY];
    json_t *policy = s3_policy_load(document ? document : "{\"Version\": \"2012-10-17\", \"Statement\": []}");
    json_t *statements = json_object_get(policy, "Statement"), *own = own_statement(c);
    bool had_own = false;
    for (size_t i = json_array_size(statements); i-- > 0;) {
        if (json_equal(json_array_get(statements, i), own)) {
            CHECK(json_array_remove(statements, i) == 0);
            had_own = true;
        }
    }
    if (c->wanted.is_public) {
        CHECK(json_array_append(statements, own) == 0);
    }

    int rc = 0;
    char *text = json_dumps(policy, JSON_COMPACT);
    CHECK(text);
    if (had_own != c->wanted.is_public) {
        rc = replace_document(c, S3_SETTING_POLICY, json_array_size(statements) > 0 ? text : NULL);
    }
    free(text);
    json_decref(own);
    json_decref(policy);
    return rc;
}

/* The block is stored even if the default has the same effect, so that it also closes the copies of the bucket, and
 * binds gateways of the previous release. That alone is no difference, and no reason to begin a change that will fail.
 */
static int ignore_public_acls(struct s3_rule_change *c) {
    const struct s3_bucket *b = c->bucket;
    char block[BUCKET_BLOCK_SIZE];
    const bool needs_no_copy = c->mode == S3_RULES_COMPARE || s3_bucket_is_exposed(b);
    if (b->ignores_public_acls || (needs_no_copy && !s3_bucket_obeys_public_acls(b))) {
        return 0;
    }
    bucket_block_ignoring_acls(c->bucket->documents[S3_SETTING_PUBLIC_ACCESS], block);
    return replace_document(c, S3_SETTING_PUBLIC_ACCESS, block);
}

static int plan_public(struct s3_rule_change *c) {
    const struct s3_bucket *b = c->bucket;
    if (b->unreadable) {
        return refuse(c, "its S3 rules on access are corrupt, or from a later release; upgrade shoal");
    }
    if (!c->wanted.is_public) {
        TRY(edit_policy(c));
        TRY(ignore_public_acls(c));
        if (s3_bucket_is_exposed(b)) {
            c->shortfall = "it stays public, because of " OTHERS_RULES "; " OTHERS_REMEDY;
        }
        return 0;
    }
    if (s3_is_all_public(b)) {
        return 0;
    }
    if (b->blocks_public_policy || b->restricts_public_policy) {
        return refuse(c, "its public access block forbids public=yes; remove that block with an S3 client");
    }
    TRY(edit_policy(c));
    warn_if(c, !s3_is_all_public(b), "its policy has a Deny statement, so some files may not be public");
    return 0;
}

static bool is_own_rule(const struct lifecycle_rule *rule) {
    const bool has_other_action =
        rule->removes_markers || rule->noncurrent_days > 0 || rule->newer_kept > 0 || rule->upload_days > 0;
    return strcmp(rule->id, RULE_ID) == 0 && s3_lifecycle_selects_all(rule) && rule->days > 0 && !has_other_action;
}

static int edit_lifecycle(struct s3_rule_change *c, const struct s3_lifecycle *others) {
    struct s3_refusal why;
    struct s3_xml x;
    if (others->count == 0 && c->wanted.expire_days == 0) {
        return replace_document(c, S3_SETTING_LIFECYCLE, NULL);
    }
    s3_xml_init(&x, "LifecycleConfiguration");
    s3_lifecycle_write(&x, others);
    if (c->wanted.expire_days > 0) {
        s3_xml_open(&x, "Rule");
        s3_xml_text(&x, "ID", RULE_ID);
        s3_xml_open(&x, "Filter");
        s3_xml_text(&x, "Prefix", "");
        s3_xml_close(&x);
        s3_xml_text(&x, "Status", "Enabled");
        s3_xml_open(&x, "Expiration");
        s3_xml_number(&x, "Days", c->wanted.expire_days);
    }
    const char *document = s3_finish_document(&c->arena, &x, "LifecycleConfiguration", &why);
    if (!document) {
        return refuse(c, "its lifecycle rules would exceed 32 KiB; remove some with an S3 client");
    }
    return replace_document(c, S3_SETTING_LIFECYCLE, document);
}

static int plan_expiry(struct s3_rule_change *c) {
    const struct s3_bucket *b = c->bucket;
    const uint64_t days = c->wanted.expire_days;
    const size_t count = b->lifecycle ? b->lifecycle->count : 0;
    struct s3_lifecycle others = {.rules = http_arena_alloc(&c->arena, (count + 1) * sizeof(*others.rules))};
    if (b->is_unparsed[S3_SETTING_LIFECYCLE]) {
        return refuse(c, "its lifecycle rules are corrupt, or from a later release; upgrade shoal");
    }
    if (days > 0 && days == s3_expire_days(b)) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        const struct lifecycle_rule *rule = &b->lifecycle->rules[i];
        if (is_own_rule(rule)) {
            continue;
        }
        if (days > 0 && strcmp(rule->id, RULE_ID) == 0) {
            return refuse(c, "an S3 client has changed its lifecycle rule " RULE_ID "; remove or rename it there");
        }
        others.rules[others.count++] = *rule;
    }
    if (days > 0 || others.count < count) {
        TRY(edit_lifecycle(c, &others));
    }

    if (s3_expire_days(b) != days) {
        c->shortfall = http_arena_printf(&c->arena, "all its files expire after %" PRIu64 "d, because of %s; %s",
                                         s3_expire_days(b), OTHERS_RULES, OTHERS_REMEDY);
        return days > 0 ? refuse(c, c->shortfall) : 0;
    }
    warn_if(c, s3_lifecycle_deletes_files(&others), OTHERS_RULES " also delete its files; see 'shoal bucket stat'");
    warn_if(c, days > 0 && b->record.versioning == SHOAL_VERSIONING_ENABLED,
            "versioning keeps expired files as old versions, so expire= frees no space");
    return 0;
}

/* ---- storing ---------------------------------------------------------------------------------------------------- */

static int kind_read(struct s3_rule_change *c, struct shoal_op *op);

static int begin(struct s3_rule_change *c) {
    if (c->attempts++ == ATTEMPTS_MAX) {
        return refuse(c, "other clients keep changing its S3 rules; retry");
    }
    s3_bucket_unref(c->bucket);
    c->bucket = s3_bucket_new(c->name, &(const struct shoal_bucket_record){.owner = ""});
    memset(c->revisions, 0, sizeof(c->revisions));
    memset(c->changes, 0, sizeof(c->changes));
    memset(c->warnings, 0, sizeof(c->warnings));
    c->differs = false;
    c->shortfall = NULL;
    c->files = c->due_files = c->due_bytes = 0;
    return follow(c, shoal_bucket_key_id(c->shoal, c->name), kind_read);
}

/* The rules are already stored, so a failure to find a gateway only gives the warning. */
static int election_changed(struct s3_rule_change *c, struct shoal_op *op) {
    const struct shoal_watch_event *event;
    int rc;
    while ((rc = shoal_watch_next(op, &event)) == 0) {
        if (event->kind == SHOAL_WATCH_KEY && event->key->version != 0) {
            return SHOAL_DONE;
        }
    }
    if (rc == SHOAL_PENDING) {
        return rc;
    }
    warn_if(c, true, S3_NO_EXPIRY_GATEWAY "; run 'shoal s3' or 'shoal serve'");
    return SHOAL_DONE;
}

static int conclude(struct s3_rule_change *c) {
    if (c->shortfall) {
        return refuse(c, c->shortfall);
    }
    if (!c->awaits_gateway || c->wanted.expire_days == 0) {
        return SHOAL_DONE;
    }
    struct shoal_op *watch = shoal_watch(c->shoal, "elect/" S3_LIFECYCLE_ELECTION, "", NULL);
    return follow(c, shoal_op_set_timeout(watch, GATEWAY_WAIT_MS), election_changed);
}

static int stored(struct s3_rule_change *c, struct shoal_op *op) {
    const int rc = shoal_wait(op);
    if (rc == SHOAL_ERR_PRECONDITION) {
        return begin(c);
    }
    return rc == 0 ? conclude(c) : rc;
}

static int adopted(struct s3_rule_change *c, struct shoal_op *op) {
    const int rc = shoal_wait(op);
    return rc == 0 || rc == SHOAL_ERR_EXISTS ? begin(c) : rc;
}

static const char *row_of(struct s3_rule_change *c, const char *setting) {
    return http_arena_printf(&c->arena, S3_BUCKET_ROW_FORMAT, c->name, c->bucket->record.created_ms, setting);
}

static int store(struct s3_rule_change *c) {
    static const enum s3_setting inputs[] = {S3_SETTING_POLICY, S3_SETTING_PUBLIC_ACCESS, S3_SETTING_LIFECYCLE};
    struct shoal_step steps[2 * COUNT_OF(inputs)];
    size_t count = 0;
    if (!c->differs) {
        return conclude(c);
    }
    if (c->mode != S3_RULES_APPLY) {
        return SHOAL_DONE;
    }
    if (c->bucket->record.created_ms == 0) { /* Rules belong to the date of a record. */
        return follow(c, shoal_bucket_create(c->shoal, c->name, SHOAL_OPTIONS(shoal_bucket_options, .adopt = true)),
                      adopted);
    }

    for (size_t i = 0; i < COUNT_OF(inputs); i++) {
        steps[count++] = (struct shoal_step){
            .kind = SHOAL_IF_REVISION, .key = row_of(c, s3_setting_name(inputs[i])), .number = c->revisions[inputs[i]]};
    }
    for (size_t i = 0; i < COUNT_OF(inputs); i++) {
        const char *document = c->bucket->documents[inputs[i]];
        if (c->changes[inputs[i]]) {
            steps[count++] = (struct shoal_step){.kind = document ? SHOAL_STEP_PUT : SHOAL_STEP_REMOVE,
                                                 .key = steps[i].key,
                                                 .value = document,
                                                 .value_size = document ? strlen(document) : 0};
        }
    }
    return follow(c, shoal_txn(c->shoal, S3_CONFIG_SPACE, steps, count, NULL), stored);
}

/* ---- counting the files that are due ---------------------------------------------------------------------------- */

static void describe_deletion(struct s3_rule_change *c) {
    char size[FORMAT_SIZE_MAX];
    format_size(c->due_bytes, size);
    c->deletion = http_arena_printf(&c->arena,
                                    "each file will be deleted %" PRIu32
                                    " day%s after its upload; already due: %" PRIu64 " of %" PRIu64 " file%s, %s",
                                    c->wanted.expire_days, c->wanted.expire_days == 1 ? "" : "s", c->due_files,
                                    c->files, c->files == 1 ? "" : "s", size);
}

static int files_listed(struct s3_rule_change *c, struct shoal_op *op) {
    struct s3_candidate due[S3_ENTRY_CANDIDATES_MAX];
    const struct shoal_file *file;
    int rc;
    while ((rc = shoal_file_next(op, &file)) == 0) {
        c->files++;
        if (s3_expiry_take_version(&c->expiry, file, due) > 0 && due[0].step == S3_EXPIRY_REMOVE) {
            c->due_files++;
            c->due_bytes += due[0].item.size;
        }
    }
    if (rc != SHOAL_DONE) {
        return rc;
    }
    if (c->files == 0) {
        return store(c);
    }
    describe_deletion(c);
    if (c->mode == S3_RULES_APPLY) {
        return refuse(c, http_arena_printf(&c->arena, "expire needs a confirmation: %s", c->deletion));
    }
    return SHOAL_DONE;
}

/* The gateways' record of unmeasured time only delays deletions, and an operator may reset it, so it is left out. */
static int clock_read(struct s3_rule_change *c, struct shoal_op *op) {
    const struct shoal_attestation *probe;
    TRY(shoal_attestation_result(op, &probe));
    c->expiry = (struct s3_expiry){.rules = c->bucket->lifecycle};
    (void)s3_lifecycle_time_advance(&c->expiry.time, probe->issued_ms, probe->issued_ms, shoal_now_ms());
    const struct shoal_list_options *options =
        SHOAL_OPTIONS(shoal_list_options, .as_object = c->bucket->record.created_ms != 0);
    return follow(c, shoal_list(c->shoal, http_arena_printf(&c->arena, "%s/", c->name), options), files_listed);
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

static int plan(struct s3_rule_change *c) {
    const uint64_t old_days = s3_expire_days(c->bucket), days = c->wanted.expire_days;
    if (c->bucket->is_encrypted && (c->wanted.is_public || days > 0)) {
        return refuse(c, BUCKET_RULES_NEED_PLAIN);
    }
    if (c->wanted.sets_public) {
        TRY(plan_public(c));
    }
    if (c->wanted.sets_expiry) {
        TRY(plan_expiry(c));
    }
    const bool deletes_earlier = days > 0 && (old_days == 0 || days < old_days);
    if (deletes_earlier && c->mode != S3_RULES_COMPARE && !c->is_confirmed) {
        return follow(c, shoal_attest(c->shoal, S3_LIFECYCLE_CLOCK, 1), clock_read);
    }
    return store(c);
}

static int rows_read(struct s3_rule_change *c, struct shoal_op *op) {
    const struct shoal_key *row;
    int rc;
    while ((rc = shoal_key_next(op, &row)) == 0) {
        const enum s3_setting setting = s3_bucket_take_row(c->bucket, row);
        if (setting != S3_SETTINGS) {
            c->revisions[setting] = row->revision;
        }
    }
    return rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND ? plan(c) : rc;
}

static int record_read(struct s3_rule_change *c, struct shoal_op *op) {
    const struct shoal_bucket *found;
    const int rc = shoal_bucket_next(op, &found);
    if (rc == 0) {
        c->bucket->record.created_ms = found->record.created_ms;
        c->bucket->record.versioning = found->record.versioning;
    } else if (rc != SHOAL_ERR_NO_BUCKET) {
        return rc;
    }
    return follow(c, shoal_kv_list(c->shoal, S3_CONFIG_SPACE, row_of(c, ""), NULL), rows_read);
}

static int kind_read(struct s3_rule_change *c, struct shoal_op *op) {
    struct shoal_key_id id;
    TRY(shoal_bucket_key_id_result(op, &id));
    c->bucket->is_encrypted = memcmp(&id, &(const struct shoal_key_id){0}, sizeof(id)) != 0;
    return follow(c, shoal_bucket_head(c->shoal, c->name), record_read);
}

struct shoal_op *s3_rule_change_start(struct s3_rule_change *c) {
    CHECK(c->attempts == 0);
    (void)begin(c);
    return c->next;
}

int s3_rule_change_step(struct s3_rule_change *c, struct shoal_op *op) {
    const int rc = c->step(c, op);
    if (rc < 0 && !c->error) {
        c->error = http_arena_printf(&c->arena, "%s", shoal_op_error(op));
    }
    return rc;
}

int s3_rule_change_run(struct s3_rule_change *c) {
    int rc = 0;
    for (struct shoal_op *op = s3_rule_change_start(c); rc == 0; op = c->next) {
        rc = s3_rule_change_step(c, op);
        shoal_op_free(op);
    }
    CHECK(rc != SHOAL_PENDING);
    return rc == SHOAL_DONE ? 0 : rc;
}

void s3_rule_change_release(struct s3_rule_change *c) {
    s3_bucket_unref(c->bucket);
    http_arena_release(&c->arena);
}
