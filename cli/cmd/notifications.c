/* shoal notifications: counts and discards the events that wait for a gateway (cli/gateways/s3/events/rules.h). */
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/http/encoding.h"
#include "cli/gateways/s3/events/rules.h"
#include "cli/term/connect.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/prometheus.h"

#define NO_RULES "<" S3_NOTIFY_ROOT "/>"

struct notifications_command {
    struct shoal *shoal;
    bool json, metrics, deleted;
    /* In the order of their rows, so those of one name are adjacent. */
    struct notified_bucket {
        char name[SHOAL_BUCKET_MAX + 1];
        uint64_t created_ms, serial, waiting;
        bool is_deleted;
    } * buckets;
    size_t count;
};

static struct shoal_feed feed_of(const struct notified_bucket *bucket) {
    return (struct shoal_feed){.bucket = bucket->name, .created_ms = bucket->created_ms, .serial = bucket->serial};
}

/* ---- finding the rules ------------------------------------------------------------------------------------------ */

static int find_if_deleted(struct shoal *shoal, struct notified_bucket *bucket) {
    const struct shoal_bucket *found;
    struct shoal_op *op = shoal_bucket_head(shoal, bucket->name);
    const int rc = shoal_bucket_next(op, &found);
    bucket->is_deleted = rc != 0 || found->record.created_ms != bucket->created_ms;
    return cli_end_lookup(op, rc == SHOAL_ERR_NO_BUCKET ? 0 : rc);
}

static int add_row(struct notifications_command *c, const struct shoal_key *row) {
    struct notified_bucket bucket = {.serial = row->revision};
    const char *path = row->key + strlen(S3_NOTIFY_ROW);
    const size_t size = strcspn(path, "/");
    if (size > SHOAL_BUCKET_MAX || path[size] != '/' || !http_parse_number(path + size + 1, &bucket.created_ms)) {
        return CLI_DONE; /* Gateways ignore such a row too. */
    }
    memcpy(bucket.name, path, size);
    TRY(find_if_deleted(c->shoal, &bucket));

    c->buckets = reallocarray(c->buckets, c->count + 1, sizeof(*c->buckets));
    CHECK(c->buckets);
    c->buckets[c->count++] = bucket;
    return CLI_DONE;
}

static int find_buckets(struct notifications_command *c, const char *prefix) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(c->shoal, S3_CONFIG_SPACE, prefix, NULL);
    int rc;
    while ((rc = shoal_key_next(op, &row)) == 0) {
        const int exit_code = add_row(c, row);
        if (exit_code != CLI_DONE) {
            shoal_op_free(op);
            return exit_code;
        }
    }
    return cli_end_lookup(op, rc);
}

/* ---- ls --------------------------------------------------------------------------------------------------------- */

/* After an interrupted change of the rules, a partition has an earlier serial than their row. The read therefore
 * accepts any serial. A partition that is not started holds no changes. */
static int count_partition(struct shoal *shoal, struct notified_bucket *bucket, uint32_t partition) {
    const struct shoal_feed_state *state;
    struct shoal_feed feed = feed_of(bucket);
    feed.serial = UINT64_MAX;
    struct shoal_op *op = shoal_feed_read(shoal, &feed, partition, UINT64_MAX);
    const int rc = shoal_feed_result(op, &state);
    if (rc == 0) {
        bucket->waiting += state->count;
    }
    return cli_end_lookup(op, rc);
}

/* A name has one sample, which includes its deleted buckets. */
static void print_metrics(const struct notifications_command *c) {
    struct buf text;
    struct prometheus writer = {.out = &text};
    uint64_t waiting = 0;
    buf_init(&text, SIZE_MAX);
    prometheus_family(&writer, "shoal_notifications_waiting", "gauge", "Changes that wait for a gateway.");
    for (size_t i = 0; i < c->count; i++) {
        waiting += c->buckets[i].waiting;
        if (i + 1 == c->count || strcmp(c->buckets[i].name, c->buckets[i + 1].name) != 0) {
            prometheus_sample(&writer, PROMETHEUS_LABELS("bucket", c->buckets[i].name), waiting);
            waiting = 0;
        }
    }
    CHECK(!text.error);
    (void)fwrite(text.bytes, 1, text.size, stdout);
    buf_release(&text);
}

static void print_json(const struct notifications_command *c) {
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    for (size_t i = 0; i < c->count; i++) {
        const struct notified_bucket *bucket = &c->buckets[i];
        JSON_PUT_OBJECT(&list, NULL, json_text("bucket", bucket->name), json_bool("deleted", bucket->is_deleted),
                        json_uint("waiting", bucket->waiting));
    }
    json_end(&list);
}

static void print_table(const struct notifications_command *c) {
    puts("     waiting  bucket");
    for (size_t i = 0; i < c->count; i++) {
        const struct notified_bucket *bucket = &c->buckets[i];
        printf("%12" PRIu64 "  %s%s\n", bucket->waiting, bucket->name, bucket->is_deleted ? " (deleted)" : "");
    }
}

static int list_rules(struct notifications_command *c) {
    TRY(find_buckets(c, S3_NOTIFY_ROW));
    for (size_t i = 0; i < c->count; i++) {
        for (uint32_t partition = 0; partition < SHOAL_FEED_PARTITIONS; partition++) {
            TRY(count_partition(c->shoal, &c->buckets[i], partition));
        }
    }
    if (c->metrics) {
        print_metrics(c);
    } else if (c->json) {
        print_json(c);
    } else {
        print_table(c);
    }
    return CLI_DONE;
}

/* ---- rm --------------------------------------------------------------------------------------------------------- */

/* The row is emptied first and removed last, so that a gateway or a repetition finishes an interrupted removal. */
static int remove_row(struct shoal *shoal, const struct notified_bucket *bucket) {
    char row[SHOAL_KEY_MAX + 1];
    const struct shoal_txn_result *result;
    struct shoal_feed feed = feed_of(bucket);
    (void)snprintf(row, sizeof(row), S3_NOTIFY_ROW_FORMAT, bucket->name, bucket->created_ms);
    struct shoal_op *op = shoal_kv_put(shoal, S3_CONFIG_SPACE, row, NO_RULES, strlen(NO_RULES), NULL);
    int rc = shoal_txn_result(op, &result);
    if (rc == 0) {
        feed.serial = result->revision;
    }
    const int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    TRY(exit_code);

    TRY(cli_finish(shoal_feed_stop(shoal, &feed)));
    rc = shoal_finish(
        shoal_kv_remove(shoal, S3_CONFIG_SPACE, row, SHOAL_OPTIONS(shoal_write_options, .if_revision = feed.serial)));
    if (rc == SHOAL_ERR_PRECONDITION || rc == SHOAL_ERR_NOT_FOUND) {
        return CLI_DONE; /* A gateway has removed the row, or has stored new rules. */
    }
    return cli_report_last(rc);
}

static int remove_rules(struct notifications_command *c, const char *name) {
    char prefix[SHOAL_KEY_MAX + 1];
    size_t removed = 0;
    (void)snprintf(prefix, sizeof(prefix), S3_NOTIFY_ROW "%s/", name);
    TRY(find_buckets(c, prefix));
    for (size_t i = 0; i < c->count; i++) {
        if (c->buckets[i].is_deleted == c->deleted) {
            TRY(remove_row(c->shoal, &c->buckets[i]));
            removed++;
        }
    }
    if (removed == 0) {
        cli_error("notifications rm: no %s bucket %s has rules; see 'shoal notifications ls', and --deleted",
                  c->deleted ? "deleted" : "existing", name);
        return CLI_NOT_FOUND;
    }
    return CLI_DONE;
}

/* ---- the command ------------------------------------------------------------------------------------------------ */

static int notifications_run(struct cli_args *args) {
    struct notifications_command c = {0};
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    const char *verb = args->operand_count > 0 ? args->operands[0] : "";
    const bool removes = strcmp(verb, "rm") == 0;
    if (!removes && strcmp(verb, "ls") != 0) {
        return cli_refuse(args, "notifications: expected ls or rm");
    }
    const int operands = removes ? 2 : 1;
    if (cli_need_operands(args, operands, operands, "BUCKET") == CLI_STOP) {
        return args->exit;
    }
    const uint64_t refused = cli_given_except(args, removes ? "deleted" : "json metrics");
    if (cli_check_options(args, removes ? "with 'rm'" : "with 'ls'", refused, 0) == CLI_STOP) {
        return args->exit;
    }

    TRY(cli_connect(args, NULL, -1, &c.shoal));
    int exit_code;
    if (removes) {
        exit_code = remove_rules(&c, args->operands[1]);
    } else {
        exit_code = list_rules(&c);
    }
    free(c.buckets);
    shoal_close(c.shoal);
    TRY(exit_code);
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"json", 0, NULL, "Print [{bucket, deleted, waiting}].", CLI_FLAG(struct notifications_command, json)},
    {"metrics", 0, NULL, "Print the counts in the text format of Prometheus.",
     CLI_FLAG(struct notifications_command, metrics)},
    {"deleted", 0, NULL, "Remove the rules of the deleted buckets of that name.",
     CLI_FLAG(struct notifications_command, deleted)},
    {0}};

const struct cli_command command_notifications = {
    .name = "notifications",
    .summary = "count or discard the S3 events that wait for delivery",
    .synopsis = "  shoal notifications [-d DIR] ls [--json | --metrics]\n"
                "  shoal notifications [-d DIR] rm [--deleted] BUCKET\n",
    .options = options,
    .description = "A bucket with notification rules records its changes until a gateway has delivered them; see\n"
                   "'shoal s3 --webhook'. At about a million, it refuses puts and removals. The rules of a deleted\n"
                   "bucket stay until its last event is delivered.\n\n"
                   "'ls' counts the waiting changes of each such bucket. 'rm' removes a bucket's rules, and discards\n"
                   "its waiting changes. Both need admin access, and no gateway.\n",
    .encryption = SHOAL_ENCRYPTION_CIPHERTEXT,
    .run = notifications_run,
};
