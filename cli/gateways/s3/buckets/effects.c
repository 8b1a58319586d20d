/* Describes the policies, the ACL, the website and the lifecycle rules of a bucket; see effects.h. */
#include "cli/gateways/s3/buckets/effects.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/acl.h"
#include "cli/gateways/s3/auth/exposure.h"
#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/s3/buckets/website.h"
#include "cli/gateways/s3/objects/object_record.h"
#include "cli/gateways/s3/objects/tags.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "crypto/count_of.h"

bool s3_is_all_public(const struct s3_bucket *bucket) {
    return bucket->policy && !bucket->restricts_public_policy && s3_policy_publishes_all(bucket->policy, bucket->name);
}

bool s3_has_expired(const struct s3_bucket *bucket, const struct shoal_file *file, uint64_t now_ms) {
    struct s3_lifecycle_item item = {
        .kind = S3_ITEM_CURRENT, .key = file->key, .size = file->size, .since_ms = file->modified_ms};
    struct http_arena arena = {0};
    struct s3_object object;
    if (s3_object_decode(&arena, file, &object) == 0) {
        item.size = object.summary.size;
        item.tags = s3_tags_text(&arena, object.tags, object.tag_count);
    }
    const uint64_t due_ms = s3_lifecycle_due_ms(bucket->lifecycle, &item, NULL);
    http_arena_release(&arena);
    return due_ms <= now_ms;
}

uint64_t s3_expire_days(const struct s3_bucket *bucket) {
    uint64_t least = 0;
    for (size_t i = 0; bucket->lifecycle && i < bucket->lifecycle->count; i++) {
        const struct lifecycle_rule *rule = &bucket->lifecycle->rules[i];
        if (rule->days > 0 && s3_lifecycle_selects_all(rule) && (least == 0 || rule->days < least)) {
            least = rule->days;
        }
    }
    return least;
}

/* ---- lines ------------------------------------------------------------------------------------------------------ */

/* A line is written to `text` in pieces, and then goes to `json` or else to `out`. */
struct effect_lines {
    FILE *out, *text;
    struct json_writer *json;
    char *bytes;
    size_t size;
};

static void end_line(struct effect_lines *l, const char *kind) {
    CHECK(fflush(l->text) == 0);
    if (l->json) {
        JSON_PUT_OBJECT(l->json, NULL, json_text("kind", kind), json_sized_text("text", l->bytes, l->size));
    } else {
        fprintf(l->out, "%-10s", kind);
        format_name(l->out, l->bytes, l->size);
        fputc('\n', l->out);
    }
    rewind(l->text);
}

/* ---- access ----------------------------------------------------------------------------------------------------- */

/* Prints a value or an array of them. `everything` stands for "*". */
static void print_values(FILE *out, const json_t *values, const char *everything) {
    const size_t count = json_is_array(values) ? json_array_size(values) : 1;
    for (size_t i = 0; i < count; i++) {
        const char *text = json_string_value(json_is_array(values) ? json_array_get(values, i) : values);
        if (!text) {
            text = "a number"; /* The name of a key may be one. */
        } else if (strcmp(text, "*") == 0) {
            text = everything;
        } else if (http_starts_with(text, S3_RESOURCE_PREFIX)) {
            text += strlen(S3_RESOURCE_PREFIX);
        }
        fprintf(out, "%s%s", i > 0 ? ", " : "", text);
    }
}

/* A statement has either the member "NotNAME" or "NAME". */
static void print_member(FILE *out, const json_t *statement, const char *negation, const char *everything) {
    json_t *member = json_object_get(statement, negation + strlen("Not")), *values;
    const char *kind, *separator = "";
    if (!member) {
        member = json_object_get(statement, negation);
        fputs("all except ", out);
    }
    if (!json_is_object(member)) {
        print_values(out, member, everything);
    }
    json_object_foreach(member, kind, values) {
        fputs(separator, out);
        print_values(out, values, everything);
        separator = ", ";
    }
}

static void describe_policy(struct effect_lines *l, const char *document, const char *kind) {
    json_t *policy = s3_policy_load(document), *statement;
    size_t i;
    json_array_foreach(json_object_get(policy, "Statement"), i, statement) {
        const bool denies = strcmp(json_string_value(json_object_get(statement, "Effect")), "Deny") == 0;
        const json_t *condition = json_object_get(statement, "Condition");
        fputs(denies ? "denies " : "allows ", l->text);
        print_member(l->text, statement, "NotAction", "every action");
        fputs(" on ", l->text);
        print_member(l->text, statement, "NotResource", "everything");
        fputs(" to ", l->text);
        print_member(l->text, statement, "NotPrincipal", "anyone");
        if (json_object_size(condition) > 0) {
            fputs(" if ", l->text);
            (void)json_dumpf(condition, l->text, 0);
        }
        end_line(l, kind);
    }
    json_decref(policy);
}

static void describe_acl(struct effect_lines *l, const struct s3_bucket *b) {
    static const char *const actions[] = {"listing", "writing", "reading the ACL", "changing the ACL"};
    struct s3_grant grant;
    for (const char *at = b->acl; s3_acl_next(&at, &grant);) {
        const char *separator = "allows ";
        for (size_t bit = 0; bit < COUNT_OF(actions); bit++) {
            if (grant.permission & (1U << bit)) {
                fprintf(l->text, "%s%s", separator, actions[bit]);
                separator = ", ";
            }
        }
        fprintf(l->text, " to %s", s3_acl_grantee_text(grant.grantee));
        end_line(l, "acl");
    }
}

static void describe_if(struct effect_lines *l, bool applies, const char *kind, const char *text) {
    if (applies) {
        fputs(text, l->text);
        end_line(l, kind);
    }
}

static void describe_access(struct effect_lines *l, const struct s3_bucket *b) {
    const bool is_all_public = s3_is_all_public(b);
    describe_if(l, is_all_public, "public", "yes: anyone can read the files through an S3 gateway");
    describe_if(l, !is_all_public && s3_bucket_is_exposed(b), "public", "in part: some S3 requests need no key");
    if (b->policy) {
        describe_policy(l, b->documents[S3_SETTING_POLICY], "policy");
    }
    if (b->key_policy) {
        describe_policy(l, b->documents[S3_SETTING_MINIO_MODE], "minio");
    }
    describe_acl(l, b);
    const bool mentions_acls = b->ignores_public_acls || b->key_policy || s3_acl_is_public(b->acl);
    describe_if(l, mentions_acls && !s3_bucket_obeys_public_acls(b), "blocks", "the effect of public ACLs");
    describe_if(l, b->blocks_public_acls, "blocks", "new public ACLs");
    describe_if(l, b->restricts_public_policy, "blocks", "the effect of a public policy, and share links");
    describe_if(l, b->blocks_public_policy, "blocks", "new public policies, and share links");
    if (b->website && b->website->index) {
        fprintf(l->text, "serves the public files, with the index document %s", b->website->index);
        end_line(l, "website");
    } else {
        describe_if(l, b->website != NULL, "website", "redirects all requests");
    }
}

/* ---- lifecycle rules -------------------------------------------------------------------------------------------- */

static void print_selection(FILE *out, const struct lifecycle_rule *rule, const char *noun) {
    fprintf(out, "%s%s", rule->enabled ? "" : "the expiry of ", noun);
    if (rule->prefix[0] != '\0') {
        fprintf(out, " with the prefix %s", rule->prefix);
    }
    for (const struct s3_element *tag = rule->tags; tag; tag = s3_xml_next(tag)) {
        fprintf(out, " with the tag %s=%s", s3_xml_child_text(tag, "Key"), s3_xml_child_text(tag, "Value"));
    }
    if (rule->has_size_above) {
        fprintf(out, " above %" PRIu64 " bytes", rule->size_above);
    }
    if (rule->size_below != UINT64_MAX) {
        fprintf(out, " below %" PRIu64 " bytes", rule->size_below);
    }
}

static void end_action(struct effect_lines *l, const struct lifecycle_rule *rule, uint64_t days, const char *event) {
    if (days > 0) {
        fprintf(l->text, ", %" PRIu64 " day%s after their %s", days, days == 1 ? "" : "s", event);
    }
    fprintf(l->text, " (rule %s)", rule->id);
    end_line(l, rule->enabled ? "expires" : "disabled");
}

static void describe_rule(struct effect_lines *l, const struct lifecycle_rule *rule) {
    char date[FORMAT_TIME_MAX];
    if (rule->days > 0 || rule->date_ms != S3_NEVER) {
        print_selection(l->text, rule, "all files");
        if (rule->days == 0) {
            format_time(rule->date_ms, date);
            fprintf(l->text, ", from %s on", date);
        }
        end_action(l, rule, rule->days, "upload");
    }
    if (rule->noncurrent_days > 0 || rule->newer_kept > 0) {
        print_selection(l->text, rule, "old versions");
        if (rule->newer_kept > 0) {
            fprintf(l->text, " except each file's newest %" PRIu64, rule->newer_kept);
        }
        end_action(l, rule, rule->noncurrent_days, "replacement");
    }
    if (rule->removes_markers) {
        print_selection(l->text, rule, "lone delete markers");
        end_action(l, rule, 0, NULL);
    }
    if (rule->upload_days > 0) {
        print_selection(l->text, rule, "incomplete uploads");
        end_action(l, rule, rule->upload_days, "start");
    }
}

/* ---- the bucket ------------------------------------------------------------------------------------------------- */

static void describe_bucket(struct effect_lines *l, const struct s3_bucket *b) {
    l->text = open_memstream(&l->bytes, &l->size);
    CHECK(l->text);
    describe_access(l, b);
    for (size_t i = 0; b->lifecycle && i < b->lifecycle->count; i++) {
        describe_rule(l, &b->lifecycle->rules[i]);
    }
    for (unsigned setting = 0; setting < S3_SETTINGS; setting++) {
        if (b->is_unparsed[setting]) {
            fprintf(l->text, "its S3 %s is corrupt, or from a later release", s3_setting_name(setting));
            end_line(l, "unknown");
        }
    }
    (void)fclose(l->text);
    free(l->bytes);
}

void s3_effects_print(FILE *out, const struct s3_bucket *bucket) {
    describe_bucket(&(struct effect_lines){.out = out}, bucket);
}

void s3_effects_print_json(struct json_writer *w, const struct s3_bucket *bucket, bool with_rules) {
    const bool knows_access = !bucket->unreadable, knows_expiry = !bucket->is_unparsed[S3_SETTING_LIFECYCLE];
    JSON_PUT(w, json_or_null(knows_access, json_bool("public", s3_bucket_is_exposed(bucket))),
             json_or_null(knows_access, json_bool("all_public", s3_is_all_public(bucket))),
             json_or_null(knows_expiry, json_bool("expires", s3_lifecycle_deletes_files(bucket->lifecycle))),
             json_or_null(knows_expiry, json_uint("expire_days", s3_expire_days(bucket))));
    if (with_rules) {
        json_open_array(w, "rules");
        describe_bucket(&(struct effect_lines){.json = w}, bucket);
        json_close(w);
    }
}
