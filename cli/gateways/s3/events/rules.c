/* Parses notification rules, and matches changes against them. */
#include "cli/gateways/s3/events/rules.h"

#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/objects/object_record.h"
#include "crypto/check.h"
#include "crypto/count_of.h"

#define EVENT_RULES_MAX 100
#define KIND(name) (1u << SHOAL_CHANGE_##name)
#define COPY_ROW (SHOAL_CHANGE_MARKED + 1)
#define COPIED (1u << COPY_ROW)
#define REPORTED_AS_PUT (COPIED << 1) /* no change has this kind */

_Static_assert(EVENT_RULES_MAX <= SHOAL_FEED_RULES_MAX, "a filter holds all rules");

/* arn:PARTITION:sqs:REGION:NAME:webhook */
enum { ARN_SCHEME, ARN_PARTITION, ARN_SERVICE, ARN_REGION, ARN_NAME, ARN_TYPE, ARN_FIELDS };

/* The first rows are in the order of enum shoal_change_kind, and COPY_ROW follows them. */
static const struct event_type {
    const char *name;
    unsigned kinds;
} event_types[] = {{"s3:ObjectCreated:Put", KIND(STORED)},
                   {"s3:ObjectCreated:CompleteMultipartUpload", KIND(COMPLETED)},
                   {"s3:ObjectRemoved:Delete", KIND(REMOVED)},
                   {"s3:ObjectRemoved:DeleteMarkerCreated", KIND(MARKED)},
                   {"s3:ObjectCreated:Copy", COPIED},
                   {"s3:ObjectCreated:*", KIND(STORED) | KIND(COMPLETED) | COPIED},
                   {"s3:ObjectRemoved:*", KIND(REMOVED) | KIND(MARKED)},
                   {"s3:ObjectCreated:Post", REPORTED_AS_PUT}};

static int row_of(const struct shoal_change *change) {
    struct s3_summary summary;
    CHECK(change->kind <= SHOAL_CHANGE_MARKED);
    if (change->kind != SHOAL_CHANGE_STORED || s3_summary_decode(change->file, &summary) != 0) {
        return change->kind;
    }
    return summary.copy_mark == s3_copy_mark(change->file->name) ? COPY_ROW : change->kind;
}

static bool copies_content(const struct shoal_change *change) {
    struct s3_summary summary;
    return s3_summary_decode(change->file, &summary) == 0 && summary.copies_content;
}

const char *s3_event_name(const struct s3_event_rule *rule, const struct shoal_change *change) {
    const int row = row_of(change);
    if (row == COPY_ROW && !(rule->kinds & COPIED)) {
        return event_types[SHOAL_CHANGE_STORED].name;
    }
    return event_types[row].name;
}

size_t s3_event_document_size(const struct shoal_key *row) {
    const size_t mark_size = strlen(S3_NOTIFY_EXACT);
    if (row->value_size >= mark_size && strcmp(row->value + row->value_size - mark_size, S3_NOTIFY_EXACT) == 0) {
        return row->value_size - mark_size;
    }
    return row->value_size;
}

static unsigned kinds_of(const char *name) {
    for (size_t i = 0; i < COUNT_OF(event_types); i++) {
        if (strcmp(event_types[i].name, name) == 0) {
            return event_types[i].kinds;
        }
    }
    return 0;
}

/* A rule that could never match is refused (I20). */
static bool read_events(const struct s3_element *element, struct s3_event_rule *rule, struct s3_refusal *why) {
    for (const struct s3_element *e = s3_xml_child(element, "Event"); e; e = s3_xml_next(e)) {
        if (kinds_of(e->text) == 0) {
            return s3_refuse(why, S3_InvalidArgument,
                             "The event '%.64s' is not supported; use s3:ObjectCreated:* and s3:ObjectRemoved:* (with "
                             "mc: --event put,delete).",
                             e->text);
        }
        rule->kinds |= kinds_of(e->text);
    }
    if ((rule->kinds & REPORTED_AS_PUT) && !(rule->kinds & KIND(STORED))) {
        return s3_refuse(why, S3_InvalidArgument,
                         "POST uploads are reported as s3:ObjectCreated:Put; add that event to the rule.");
    }
    return true;
}

static bool read_filter(const struct s3_element *filter, struct s3_event_rule *rule, struct s3_refusal *why) {
    const struct s3_element *key = s3_xml_child(filter, "S3Key");
    if (!s3_expect_children(filter, "/S3Key?", why) || !s3_expect_children(key, "/FilterRule*", why)) {
        return false;
    }
    for (const struct s3_element *e = s3_xml_child(key, "FilterRule"); e; e = s3_xml_next(e)) {
        if (!s3_expect_children(e, "Name Value", why)) {
            return false;
        }
        const char *name = s3_xml_child_text(e, "Name");
        const char **value;
        if (strcasecmp(name, "prefix") == 0) {
            value = &rule->prefix;
        } else if (strcasecmp(name, "suffix") == 0) {
            value = &rule->suffix;
        } else {
            value = NULL;
        }
        if (!value || **value != '\0') {
            return s3_refuse(why, S3_InvalidArgument, "A filter has at most one prefix and one suffix.");
        }
        *value = s3_xml_child_text(e, "Value");
        if (strchr(*value, '*')) {
            return s3_refuse(why, S3_InvalidArgument, "A prefix or a suffix cannot have the wildcard '*'.");
        }
    }
    return true;
}

/* Any partition and region are accepted, so the ARNs of MinIO stay valid. */
static bool names_webhook(const char *const fields[ARN_FIELDS]) {
    return strcmp(fields[ARN_SCHEME], "arn") == 0 && strcmp(fields[ARN_SERVICE], "sqs") == 0 &&
           strcmp(fields[ARN_TYPE], "webhook") == 0;
}

static bool read_arn(struct http_arena *arena, const char *arn, struct s3_event_rule *rule, struct s3_refusal *why) {
    char *rest = http_arena_copy(arena, arn, strlen(arn));
    const char *fields[ARN_FIELDS];
    size_t count = 0;
    while (rest && count < ARN_FIELDS) {
        fields[count++] = strsep(&rest, ":");
    }
    if (rest || count < ARN_FIELDS || !names_webhook(fields)) {
        return s3_refuse(why, S3_InvalidArgument,
                         "The queue must be arn:shoal:sqs::NAME:webhook, with a name from 'shoal s3 --webhook'.");
    }
    rule->webhook = fields[ARN_NAME];
    return true;
}

/* The nodes record a copy as they do a put. */
static struct shoal_feed_rule filter_of(const struct s3_event_rule *rule) {
    unsigned kinds = rule->kinds & ~(COPIED | REPORTED_AS_PUT);
    if (rule->kinds & COPIED) {
        kinds |= KIND(STORED);
    }
    return (struct shoal_feed_rule){.prefix = rule->prefix, .suffix = rule->suffix, .kinds = kinds};
}

bool s3_event_rules_parse(struct http_arena *arena, const struct s3_element *root, struct s3_event_rules *out,
                          struct s3_refusal *why) {
    const size_t count = s3_count_children(root, "QueueConfiguration");
    if (s3_xml_child(root, "TopicConfiguration") || s3_xml_child(root, "CloudFunctionConfiguration") ||
        s3_xml_child(root, "EventBridgeConfiguration")) {
        return s3_refuse(why, S3_NotImplemented, "Events go only to webhooks; use a <QueueConfiguration>.");
    }
    if (!s3_expect_children(root, "/QueueConfiguration*", why)) {
        return false;
    }
    if (count > EVENT_RULES_MAX) {
        return s3_refuse(why, S3_InvalidArgument, "A bucket has at most %d notification rules.", EVENT_RULES_MAX);
    }

    *out = (struct s3_event_rules){0};
    if (count > 0) {
        out->rules = http_arena_alloc(arena, count * sizeof(*out->rules));
        out->filter = http_arena_alloc(arena, count * sizeof(*out->filter));
    }
    for (const struct s3_element *e = root->children; out->count < count; e = e->next) {
        struct s3_event_rule *rule = &out->rules[out->count++];
        const char *id = s3_xml_child_text(e, "Id");
        *rule = (struct s3_event_rule){.id = id ? id : "", .prefix = "", .suffix = ""};
        if (!s3_expect_children(e, "Id? Queue Event+ /Filter?", why)) {
            return false;
        }
        if (!read_events(e, rule, why)) {
            return false;
        }
        if (!read_filter(s3_xml_child(e, "Filter"), rule, why)) {
            return false;
        }
        if (!read_arn(arena, s3_xml_child_text(e, "Queue"), rule, why)) {
            return false;
        }
        out->filter[out->count - 1] = filter_of(rule);
    }
    return true;
}

static bool passes_filter(const struct s3_event_rule *rule, const char *key) {
    const size_t size = strlen(key), suffix_size = strlen(rule->suffix);
    const bool has_suffix = suffix_size <= size && strcmp(key + size - suffix_size, rule->suffix) == 0;
    return has_suffix && http_starts_with(key, rule->prefix);
}

static const struct s3_event_rule *find_rule(const struct s3_event_rules *rules, const char *webhook, unsigned kind,
                                             const char *key) {
    for (size_t i = 0; i < rules->count; i++) {
        const struct s3_event_rule *rule = &rules->rules[i];
        const bool has_kind = (rule->kinds & kind) != 0;
        if (has_kind && strcmp(rule->webhook, webhook) == 0 && passes_filter(rule, key)) {
            return rule;
        }
    }
    return NULL;
}

const struct s3_event_rule *s3_event_rules_match(const struct s3_event_rules *rules, const char *webhook,
                                                 const struct shoal_change *change) {
    const unsigned kind = 1U << row_of(change);
    const struct s3_event_rule *rule = find_rule(rules, webhook, kind, change->file->key);
    if (!rule && kind == COPIED && rules->takes_copies_as_puts && copies_content(change)) {
        return find_rule(rules, webhook, KIND(STORED), change->file->key);
    }
    return rule;
}
