/* Gets and puts the notification rules of a bucket. */
#include <string.h>

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/s3/buckets/encrypted.h"
#include "cli/gateways/s3/call_internal.h"
#include "cli/gateways/s3/events/rules.h"
#include "cli/gateways/s3/events/webhook.h"
#include "cli/term/fs_call.h"

static const char *row_of(struct s3_request *r) {
    return s3_printf(r, S3_NOTIFY_ROW_FORMAT, r->bucket, r->settings->record.created_ms);
}

static void row_read(struct s3_request *r, struct shoal_op *op, int status) {
    const struct shoal_key *row;
    status = shoal_key_next(op, &row);
    if (status == 0) {
        s3_add_header(r, "Content-Type", "application/xml");
        s3_send_bytes(r, 200, row->value, s3_event_document_size(row));
    } else if (status == SHOAL_ERR_NOT_FOUND) {
        (void)s3_begin_xml(r, S3_NOTIFY_ROOT);
        s3_send_xml(r, 200);
    } else if (status != SHOAL_PENDING) {
        s3_fail_op(r, op, status);
    }
}

void s3_get_bucket_notification(struct s3_request *r) {
    s3_follow(r, shoal_kv_get(r->shoal, S3_CONFIG_SPACE, row_of(r), NULL), row_read);
}

/* The row is stored first, and the feed follows. If the request ends between the two, the notifier finishes it. */
struct rules_change {
    struct s3_event_rules rules;
    struct shoal_feed feed;
    const char *document;
};

/* A stale serial means that another request has already replaced these rules. */
static void feed_changed(struct s3_request *r, struct shoal_op *op, int status) {
    if (status < 0 && status != SHOAL_ERR_STALE) {
        s3_fail_op(r, op, status);
    } else {
        s3_send(r, 200);
    }
}

static void row_stored(struct s3_request *r, struct shoal_op *op, int status) {
    struct rules_change *c = r->state;
    const struct shoal_txn_result *result;
    if (status >= 0) {
        status = shoal_txn_result(op, &result);
    }
    if (status == SHOAL_ERR_PRECONDITION) {
        s3_send(r, 200);
    } else if (status != 0) {
        s3_fail_op(r, op, status);
    } else {
        c->feed.serial = result->revision;
        if (c->rules.count > 0) {
            s3_await(r, shoal_feed_start_filtered(r->shoal, &c->feed, c->rules.filter, c->rules.count), feed_changed);
        } else {
            s3_await(r, shoal_feed_stop(r->shoal, &c->feed), feed_changed);
        }
    }
}

/* An empty configuration only replaces an existing one. */
static void store_row(struct s3_request *r) {
    const struct rules_change *c = r->state;
    const struct shoal_step steps[] = {
        {.kind = SHOAL_STEP_PUT, .key = row_of(r), .value = c->document, .value_size = strlen(c->document)},
        {.kind = SHOAL_IF_VERSION, .relation = SHOAL_GREATER, .key = row_of(r)}};
    s3_await(r, shoal_txn(r->shoal, S3_CONFIG_SPACE, steps, c->rules.count > 0 ? 1 : 2, NULL), row_stored);
}

static void layout_probed(struct s3_request *r, struct shoal_op *op, int status) {
    bool is_fs;
    status = fs_probe_result(op, &is_fs);
    if (status != 0) {
        s3_fail_op(r, op, status);
    } else if (is_fs) {
        s3_failf(r, S3_NotImplemented, "A bucket with the layout fs has no notifications; use one without layout=fs.");
    } else {
        store_row(r);
    }
}

static void close_file_system(void *fs) {
    shoal_op_free(fs);
}

static void probe_layout(struct s3_request *r) {
    struct shoal_op *fs = shoal_fs_open(r->shoal, r->bucket, NULL);
    s3_defer(r, close_file_system, fs);
    s3_await(r, fs_probe(fs), layout_probed);
}

static bool check_rules(struct s3_request *r, const struct s3_event_rules *rules, struct s3_refusal *why) {
    for (size_t i = 0; i < rules->count; i++) {
        const struct s3_event_rule *rule = &rules->rules[i];
        if (r->settings->is_encrypted && (s3_has_plain_name(rule->prefix) || s3_has_plain_name(rule->suffix))) {
            return s3_refuse(why, S3_InvalidArgument, S3_ENCRYPTED_NAMES "; remove the filter.");
        }
        if (!s3_webhook_find(&s3_call_of(r)->service->shared->options->webhooks, rule->webhook)) {
            return s3_refuse(why, S3_InvalidArgument,
                             "The gateway has no webhook '%.64s'; start it with 'shoal s3 --webhook NAME=URL'.",
                             rule->webhook);
        }
    }
    return true;
}

static bool read_rules(struct s3_request *r, const struct s3_element *root, struct rules_change *c,
                       struct s3_refusal *why) {
    if (!s3_event_rules_parse(&r->arena, root, &c->rules, why)) {
        return false;
    }
    if (!check_rules(r, &c->rules, why)) {
        return false;
    }

    struct s3_xml xml;
    s3_xml_init(&xml, S3_NOTIFY_ROOT);
    s3_copy_children(&xml, root);
    s3_xml_finish(&xml);
    buf_append(&xml.text, S3_NOTIFY_EXACT, strlen(S3_NOTIFY_EXACT));
    c->document = s3_finish_document(&r->arena, &xml, S3_NOTIFY_ROOT, why);
    return c->document != NULL;
}

void s3_put_bucket_notification(struct s3_request *r) {
    const struct s3_element *root = s3_read_xml(r, S3_NOTIFY_ROOT);
    struct rules_change *c = r->state = s3_alloc(r, sizeof(*c));
    struct s3_refusal why;
    if (!root) {
        return;
    }
    c->feed = (struct shoal_feed){.bucket = r->bucket, .created_ms = r->settings->record.created_ms};
    if (!read_rules(r, root, c, &why)) {
        s3_fail_as(r, &why);
    } else if (c->rules.count > 0) {
        probe_layout(r);
    } else {
        store_row(r);
    }
}
