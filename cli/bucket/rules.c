/* The S3 rules of a bucket, as rows of the gateways' space (cli/gateways/s3/buckets/config.h). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/bucket/description.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define REMOVAL_MS 1000 /* The rules are in an arc that the deletion of a bucket does not need otherwise. */

const char *const bucket_access_rules[] = {"public-access",        "ownership", "minio-mode", "policy", "acl",
                                           S3_PUBLIC_ACLS_SETTING, NULL};

static const char *flag_of(const char *block, const char *element) {
    const char *found = block ? strstr(block, element) : NULL;
    return found && strncasecmp(found + strlen(element), "true", strlen("true")) == 0 ? "true" : "false";
}

void bucket_block_ignoring_acls(const char *block, char out[BUCKET_BLOCK_SIZE]) {
    (void)snprintf(out, BUCKET_BLOCK_SIZE,
                   "<PublicAccessBlockConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
                   "<BlockPublicAcls>%s</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls>"
                   "<BlockPublicPolicy>%s</BlockPublicPolicy><RestrictPublicBuckets>%s</RestrictPublicBuckets>"
                   "</PublicAccessBlockConfiguration>",
                   flag_of(block, "<BlockPublicAcls>"), flag_of(block, "<BlockPublicPolicy>"),
                   flag_of(block, "<RestrictPublicBuckets>"));
}

bool bucket_block_ignores_acls(const char *block) {
    return strcmp(flag_of(block, "<IgnorePublicAcls>"), "true") == 0;
}

const char *bucket_rule_row(const struct bucket_description *bucket, const char *rule, char out[SHOAL_KEY_MAX + 1]) {
    if (strcmp(rule, BUCKET_RULE_EVENTS) == 0) {
        (void)snprintf(out, SHOAL_KEY_MAX + 1, S3_NOTIFY_ROW_FORMAT, bucket->name, bucket->created_ms);
    } else {
        (void)snprintf(out, SHOAL_KEY_MAX + 1, S3_BUCKET_ROW_FORMAT, bucket->name, bucket->created_ms, rule);
    }
    return out;
}

/* Returns NULL unless the row is a rule of the bucket. */
static const char *rule_of(const struct bucket_description *bucket, const char *row) {
    char start[SHOAL_KEY_MAX + 1];
    if (strcmp(row, bucket_rule_row(bucket, BUCKET_RULE_EVENTS, start)) == 0) {
        return BUCKET_RULE_EVENTS;
    }
    const size_t size = strlen(bucket_rule_row(bucket, "", start));
    if (strncmp(row, start, size) != 0 || strcmp(row + size, S3_RECORD_SETTING) == 0) {
        return NULL;
    }
    return row + size;
}

void bucket_add_row(struct bucket_description *bucket, const char *row, const char *document, size_t size) {
    const char *rule = rule_of(bucket, row);
    if (rule) {
        CHECK(json_object_set_new_nocheck(bucket->rules, rule, json_stringn_nocheck(document, size)) == 0);
    }
}

void bucket_print_rule(FILE *out, const char *label, const json_t *document) {
    if (!document) {
        return;
    }
    json_t *parsed = json_loads(json_string_value(document), 0, NULL);
    char *compact = json_dumps(parsed, JSON_COMPACT); /* A policy often has line breaks. */
    const char *text = compact ? compact : json_string_value(document);
    fprintf(out, "  %s: ", label);
    format_name(out, text, strlen(text));
    fputc('\n', out);
    free(compact);
    json_decref(parsed);
}

static int read_rows(struct shoal *shoal, const char *prefix, struct bucket_description *bucket) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(shoal, S3_CONFIG_SPACE, prefix, NULL);
    int status;
    while ((status = shoal_key_next(op, &row)) == 0) {
        bucket_add_row(bucket, row->key, row->value, row->value_size);
    }
    return cli_end_lookup(op, status);
}

int bucket_read_rules(struct shoal *shoal, struct bucket_description *bucket) {
    char prefix[SHOAL_KEY_MAX + 1];
    TRY(read_rows(shoal, bucket_rule_row(bucket, "", prefix), bucket));
    return read_rows(shoal, bucket_rule_row(bucket, BUCKET_RULE_EVENTS, prefix), bucket);
}

struct shoal_op *bucket_remove_rules(struct shoal *shoal, const char *name, uint64_t created_ms) {
    char rows[SHOAL_KEY_MAX + 1];
    (void)snprintf(rows, sizeof(rows), S3_BUCKET_ROW_FORMAT, name, created_ms, "");
    struct shoal_op *op =
        shoal_kv_remove(shoal, S3_CONFIG_SPACE, rows, SHOAL_OPTIONS(shoal_write_options, .prefix = true));
    return shoal_op_set_timeout(op, REMOVAL_MS);
}

static int put_rule(struct shoal *shoal, struct bucket_description *stored, const char *rule, json_t *document) {
    char row[SHOAL_KEY_MAX + 1];
    if (!document || json_equal(document, json_object_get(stored->rules, rule))) {
        return CLI_DONE;
    }
    CHECK(json_object_set_nocheck(stored->rules, rule, document) == 0);
    return cli_finish(shoal_kv_put(shoal, S3_CONFIG_SPACE, bucket_rule_row(stored, rule, row),
                                   json_string_value(document), json_string_length(document), NULL));
}

/* All documents together may exceed a transaction, so restrictions are stored first, and removals come last. A row of
 * notifications stays, because the gateways remove it when they have stopped its feed. */
static int replace_rules(struct shoal *shoal, struct bucket_description *stored, json_t *rules) {
    char row[SHOAL_KEY_MAX + 1];
    const char *rule;
    json_t *document;
    TRY(bucket_read_rules(shoal, stored));
    for (const char *const *first = bucket_access_rules; *first; first++) {
        TRY(put_rule(shoal, stored, *first, json_object_get(rules, *first)));
    }
    json_object_foreach(rules, rule, document) {
        TRY(put_rule(shoal, stored, rule, document));
    }
    json_object_foreach(stored->rules, rule, document) {
        if (!json_object_get(rules, rule) && strcmp(rule, BUCKET_RULE_EVENTS) != 0) {
            TRY(cli_finish(shoal_kv_remove(shoal, S3_CONFIG_SPACE, bucket_rule_row(stored, rule, row), NULL)));
        }
    }
    return CLI_DONE;
}

int bucket_write_rules(struct shoal *shoal, const struct bucket_description *bucket) {
    struct bucket_description stored;
    if (!bucket->rules || bucket->created_ms == 0) {
        return CLI_DONE;
    }
    bucket_description_init(&stored, bucket->name);
    stored.created_ms = bucket->created_ms;
    const int rc = replace_rules(shoal, &stored, bucket->rules);
    bucket_description_release(&stored);
    return rc;
}
