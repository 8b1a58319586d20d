/* Prints and changes the S3 rules of a bucket for a command. */
#include "cli/gateways/s3/buckets/rule_commands.h"

#include <jansson.h>

#include "cli/gateways/s3/auth/upgrade.h"
#include "cli/gateways/s3/buckets/effects.h"
#include "cli/gateways/s3/buckets/rule_change.h"
#include "cli/term/command.h"
#include "cli/term/name_args.h"
#include "cli/term/unsaved_spaces.h"
#include "node/system/system.h"

#define LOOKUP_MS 3000 /* These rows are in arcs that the command does not need otherwise. */

static bool read_rules(struct shoal *shoal, struct s3_bucket *b) {
    const struct shoal_key *row;
    const char *rows = http_arena_printf(&b->arena, S3_BUCKET_ROW_FORMAT, b->name, b->record.created_ms, "");
    struct shoal_op *op = shoal_op_set_timeout(shoal_kv_list(shoal, S3_CONFIG_SPACE, rows, NULL), LOOKUP_MS);
    int rc;
    while ((rc = shoal_key_next(op, &row)) == 0) {
        (void)s3_bucket_take_row(b, row);
    }
    shoal_op_free(op);
    return rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND;
}

static bool lacks_gateway(struct shoal *shoal) {
    const struct shoal_lock_entry *candidate;
    struct shoal_op *op = shoal_lock_list(shoal, SHOAL_KIND_ELECTION, S3_LIFECYCLE_ELECTION);
    const int rc = shoal_lock_next(shoal_op_set_timeout(op, LOOKUP_MS), &candidate);
    shoal_op_free(op);
    return rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND;
}

/* Returns false if the links cannot be read. */
static bool count_share_links(struct shoal *shoal, struct s3_bucket *b, uint64_t *ret_count) {
    const struct shoal_key *row;
    const char *prefix = http_arena_printf(&b->arena, "%s/", b->name);
    struct shoal_op *op = shoal_op_set_timeout(shoal_kv_list(shoal, WEB_SHARES_SPACE, "", NULL), LOOKUP_MS);
    int rc;
    while ((rc = shoal_key_next(op, &row)) == 0) {
        json_t *record = json_loadb(row->value, row->value_size, 0, NULL);
        const char *name = json_string_value(json_object_get(record, "name"));
        if (name && http_starts_with(strchr(name, '/') ? name : "default/", prefix)) {
            (*ret_count)++;
        }
        json_decref(record);
    }
    shoal_op_free(op);
    return rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND;
}

static void print_rules(struct shoal *shoal, struct s3_bucket *b, struct json_writer *w) {
    uint64_t links = 0;
    const bool knows_links = count_share_links(shoal, b, &links);
    const bool is_stalled = s3_lifecycle_deletes_files(b->lifecycle) && lacks_gateway(shoal);
    if (w) {
        s3_effects_print_json(w, b, true);
        JSON_PUT(w, json_bool("expiry_stalled", is_stalled),
                 json_or_null(knows_links, json_uint("share_links", links)));
        return;
    }
    s3_effects_print(stdout, b);
    if (is_stalled) {
        puts("stalled   " S3_NO_EXPIRY_GATEWAY);
    }
    if (!knows_links) {
        puts("unknown   its share links, which cannot be read now");
    } else if (links > 0) {
        printf("shared    by %" PRIu64 " share link%s; see 'shoal key review'\n", links, links == 1 ? "" : "s");
    }
}

static struct s3_bucket *new_bucket(const char *name, uint64_t created_ms) {
    return s3_bucket_new(name, &(const struct shoal_bucket_record){.created_ms = created_ms, .owner = ""});
}

bool s3_rules_print(struct shoal *shoal, const struct shoal_bucket *bucket, struct json_writer *w) {
    struct s3_bucket *b = new_bucket(bucket->name, bucket->record.created_ms);
    const bool is_known = read_rules(shoal, b);
    if (is_known) {
        print_rules(shoal, b, w);
    }
    s3_bucket_unref(b);
    return is_known;
}

struct s3_bucket *s3_rules_read_expiry(struct shoal *shoal, const char *name) {
    char bucket_name[SHOAL_BUCKET_MAX + 1];
    const struct shoal_bucket *bucket;
    names_bucket(name, bucket_name);
    struct shoal_op *op = shoal_op_set_timeout(shoal_bucket_head(shoal, bucket_name), LOOKUP_MS);
    const int rc = shoal_bucket_next(op, &bucket);
    const uint64_t created_ms = rc == 0 ? bucket->record.created_ms : 0;
    shoal_op_free(op);
    if (rc != 0 && rc != SHOAL_ERR_NO_BUCKET) { /* A bucket that has appeared with its first file has no record. */
        return NULL;
    }

    struct s3_bucket *b = new_bucket(bucket_name, created_ms);
    if (!read_rules(shoal, b) || !s3_lifecycle_deletes_files(b->lifecycle)) {
        s3_bucket_unref(b);
        return NULL;
    }
    return b;
}

void s3_rules_free(struct s3_bucket *bucket) {
    s3_bucket_unref(bucket);
}

bool s3_rules_would_delete(const struct s3_bucket *bucket, const struct shoal_file *file) {
    return s3_has_expired(bucket, file, sys_wall_ms());
}

void s3_rules_convert_old(struct shoal *shoal) {
    bool is_due;
    if (s3_upgrade_is_due(shoal, &is_due) == 0 && is_due) {
        (void)s3_upgrade_run(shoal);
    }
}

static int run_change(struct s3_rule_change *c) {
    const int rc = s3_rule_change_run(c);
    if (rc != 0) {
        cli_error("bucket %s: %s", c->name, c->error);
    }
    return cli_exit_of(rc);
}

int s3_rules_check(struct shoal *shoal, const char *bucket, struct bucket_rule_settings wanted, bool is_confirmed) {
    struct s3_rule_change c = {.shoal = shoal, .name = bucket, .wanted = wanted, .mode = S3_RULES_CHECK};
    int exit_code = run_change(&c);
    if (c.deletion) {
        cli_note("bucket %s: %s", bucket, c.deletion);
    }
    if (c.deletion && !is_confirmed) {
        cli_error("nothing was changed; to confirm the deletions, repeat the command with --yes");
        exit_code = CLI_FAILED;
    }
    s3_rule_change_release(&c);
    return exit_code;
}

int s3_rules_apply(struct shoal *shoal, const char *bucket, struct bucket_rule_settings wanted, bool is_confirmed) {
    struct s3_rule_change c = {.shoal = shoal,
                               .name = bucket,
                               .wanted = wanted,
                               .mode = S3_RULES_APPLY,
                               .is_confirmed = is_confirmed,
                               .awaits_gateway = true};
    const int exit_code = run_change(&c);
    for (size_t i = 0; exit_code == CLI_DONE && c.warnings[i]; i++) {
        cli_warning("bucket %s: %s", bucket, c.warnings[i]);
    }
    s3_rule_change_release(&c);
    return exit_code;
}
