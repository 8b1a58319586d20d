/* Parses lifecycle rules, and computes when they remove a version or an upload. */
#include "cli/gateways/s3/buckets/lifecycle.h"

#include <string.h>

#include "cli/gateways/s3/buckets/bucket.h"

#define DAY_MS UINT64_C(86400000)
#define RULES_MAX 1000
#define RULE_ID_MAX 255
#define NEWER_VERSIONS_MAX 100
#define TAGS_MAX 50

static bool filters_objects(const struct lifecycle_rule *rule) {
    return rule->tags || rule->has_size_above || rule->size_below != UINT64_MAX;
}

static bool deletes_files(const struct lifecycle_rule *rule) {
    return rule->days > 0 || rule->date_ms != S3_NEVER || rule->noncurrent_days > 0 || rule->newer_kept > 0;
}

/* ---- parsing ---------------------------------------------------------------------------------------------------- */

static bool has_one_child_at_most(const struct s3_element *element, struct s3_refusal *why) {
    if (element && element->children && element->children->next) {
        return s3_refuse(why, S3_MalformedXML, "<%s> cannot have both <%s> and <%s>.", element->name,
                         element->children->name, element->children->next->name);
    }
    return true;
}

/* Several conditions without <And> are accepted, because they have only one possible meaning. */
static bool read_filter(const struct s3_element *element, struct lifecycle_rule *rule, struct s3_refusal *why) {
    const struct s3_element *filter = s3_xml_child(element, "Filter"), *all = s3_xml_child(filter, "And");
    const struct s3_element *terms = all ? all : filter;
    if (filter && s3_xml_child(element, "Prefix")) {
        return s3_refuse(why, S3_MalformedXML, "A rule cannot have both <Prefix> and <Filter>.");
    }
    if (all && !has_one_child_at_most(filter, why)) {
        return false;
    }
    if (!s3_expect_children(terms, "Prefix? /Tag* ObjectSizeGreaterThan? ObjectSizeLessThan?", why)) {
        return false;
    }
    if (!s3_child_number(terms, "ObjectSizeGreaterThan", 0, INT64_MAX, &rule->size_above, why)) {
        return false;
    }
    if (!s3_child_number(terms, "ObjectSizeLessThan", rule->size_above + 1, INT64_MAX, &rule->size_below, why)) {
        return false;
    }

    const char *prefix = s3_xml_child_text(filter ? terms : element, "Prefix");
    rule->prefix = prefix ? prefix : "";
    rule->has_size_above = s3_xml_child(terms, "ObjectSizeGreaterThan") != NULL;
    rule->tags = s3_xml_child(terms, "Tag");
    for (const struct s3_element *tag = rule->tags; tag; tag = s3_xml_next(tag)) {
        if (!s3_expect_children(tag, "Key Value", why)) {
            return false;
        }
    }
    return true;
}

static bool read_date(const struct s3_element *action, uint64_t *ret_date_ms, struct s3_refusal *why) {
    const char *date = s3_xml_child_text(action, "Date");
    if (date && (!http_parse_iso_date(date, ret_date_ms) || *ret_date_ms % DAY_MS != 0)) {
        return s3_refuse(why, S3_InvalidArgument, "The <Date> '%s' is not a midnight UTC in ISO 8601 format.", date);
    }
    return true;
}

static bool read_actions(const struct s3_element *element, struct lifecycle_rule *rule, struct s3_refusal *why) {
    const struct s3_element *expiry = s3_xml_child(element, "Expiration");
    const struct s3_element *noncurrent = s3_xml_child(element, "NoncurrentVersionExpiration");
    const struct s3_element *uploads = s3_xml_child(element, "AbortIncompleteMultipartUpload");
    const struct s3_element *transition = s3_xml_child(element, "Transition");
    if (transition || s3_xml_child(element, "NoncurrentVersionTransition")) {
        if (!read_date(transition, &(uint64_t){0}, why)) {
            return false;
        }
        return s3_refuse(why, S3_NotImplemented, "Transitions are not supported, because a bucket has one class.");
    }
    if (!expiry && !noncurrent && !uploads) {
        return s3_refuse(why, S3_InvalidRequest, "The rule '%s' has no action.", rule->id);
    }

    if (s3_xml_child(expiry, "Days") && s3_xml_child(expiry, "Date")) {
        return s3_refuse(why, S3_MalformedXML, "<Expiration> cannot have both <Days> and <Date>.");
    }
    if (!s3_expect_children(expiry, "Days? Date? ExpiredObjectDeleteMarker?", why)) {
        return false;
    }
    if (!s3_child_number(expiry, "Days", 1, INT32_MAX, &rule->days, why)) {
        return false;
    }
    if (!read_date(expiry, &rule->date_ms, why)) {
        return false;
    }
    if (!s3_child_bool(expiry, "ExpiredObjectDeleteMarker", &rule->removes_markers, why)) {
        return false;
    }

    if (!s3_expect_children(noncurrent, "NoncurrentDays? NewerNoncurrentVersions?", why)) {
        return false;
    }
    if (!s3_child_number(noncurrent, "NoncurrentDays", 1, INT32_MAX, &rule->noncurrent_days, why)) {
        return false;
    }
    if (!s3_child_number(noncurrent, "NewerNoncurrentVersions", 0, NEWER_VERSIONS_MAX, &rule->newer_kept, why)) {
        return false;
    }
    if (noncurrent && rule->noncurrent_days == 0 && rule->newer_kept == 0) {
        return s3_refuse(why, S3_MalformedXML, "<%s> needs <NoncurrentDays> or <NewerNoncurrentVersions>.",
                         noncurrent->name);
    }

    if (!s3_expect_children(uploads, "DaysAfterInitiation", why)) {
        return false;
    }
    return s3_child_number(uploads, "DaysAfterInitiation", 1, INT32_MAX, &rule->upload_days, why);
}

static bool read_rule(const struct s3_element *element, struct lifecycle_rule *rule, struct s3_refusal *why) {
    const char *id = s3_xml_child_text(element, "ID"), *status = s3_xml_child_text(element, "Status");
    *rule =
        (struct lifecycle_rule){.element = element, .id = id ? id : "", .size_below = UINT64_MAX, .date_ms = S3_NEVER};
    if (!s3_expect_children(element,
                            "ID? Prefix? /Filter? Status /Expiration? /NoncurrentVersionExpiration? "
                            "/AbortIncompleteMultipartUpload? /Transition* /NoncurrentVersionTransition*",
                            why)) {
        return false;
    }
    if (strlen(rule->id) > RULE_ID_MAX) {
        return s3_refuse(why, S3_InvalidArgument, "The ID of a rule is longer than %d bytes.", RULE_ID_MAX);
    }
    rule->enabled = strcmp(status, "Enabled") == 0;
    if (!rule->enabled && strcmp(status, "Disabled") != 0) {
        return s3_refuse(why, S3_MalformedXML, "The <Status> of a rule must be Enabled or Disabled.");
    }

    if (!read_filter(element, rule, why)) {
        return false;
    }
    if (!read_actions(element, rule, why)) {
        return false;
    }
    if ((filters_objects(rule) && rule->upload_days > 0) || (rule->tags && rule->removes_markers)) {
        return s3_refuse(why, S3_InvalidRequest, "The rule '%s' can select uploads and delete markers only by prefix.",
                         rule->id);
    }
    return true;
}

static size_t count_id(const struct s3_lifecycle *l, const char *id) {
    size_t count = 0;
    for (size_t i = 0; i < l->count; i++) {
        if (strcmp(l->rules[i].id, id) == 0) {
            count++;
        }
    }
    return count;
}

const struct s3_lifecycle *s3_lifecycle_parse(struct http_arena *arena, const struct s3_element *root,
                                              struct s3_refusal *why) {
    struct s3_lifecycle *l = http_arena_alloc(arena, sizeof(*l));
    size_t count = s3_count_children(root, "Rule"), generated = 0;
    if (!s3_expect_children(root, "/Rule+", why)) {
        return NULL;
    }
    if (count > RULES_MAX) {
        (void)s3_refuse(why, S3_InvalidRequest, "A bucket can have at most %d rules.", RULES_MAX);
        return NULL;
    }

    l->rules = http_arena_alloc(arena, count * sizeof(*l->rules));
    for (const struct s3_element *e = root->children; e; e = e->next) {
        struct lifecycle_rule *rule = &l->rules[l->count++];
        if (!read_rule(e, rule, why)) {
            return NULL;
        }
        if (rule->id[0] != '\0' && count_id(l, rule->id) > 1) {
            (void)s3_refuse(why, S3_InvalidArgument, "Two rules have the ID '%s'.", rule->id);
            return NULL;
        }
    }

    for (struct lifecycle_rule *rule = l->rules; rule < l->rules + l->count; rule++) {
        while (rule->id[0] == '\0') {
            const char *id = http_arena_printf(arena, "rule-%zu", ++generated);
            if (count_id(l, id) == 0) {
                rule->id = id;
            }
        }
    }
    return l;
}

void s3_lifecycle_write(struct s3_xml *xml, const struct s3_lifecycle *l) {
    for (const struct lifecycle_rule *rule = l->rules; rule < l->rules + l->count; rule++) {
        s3_xml_open(xml, "Rule");
        s3_xml_text(xml, "ID", rule->id);
        for (const struct s3_element *e = rule->element->children; e; e = e->next) {
            if (strcmp(e->name, "ID") != 0) {
                s3_xml_open(xml, e->name);
                s3_xml_content(xml, e->text);
                s3_copy_children(xml, e);
                s3_xml_close(xml);
            }
        }
        s3_xml_close(xml);
    }
}

/* ---- evaluation ------------------------------------------------------------------------------------------------- */

static bool has_tags(const struct lifecycle_rule *rule, const char *encoded) {
    struct http_arena scratch = {0};
    struct http_pair *tags;
    size_t count;
    bool found = encoded && http_parse_query(&scratch, encoded, TAGS_MAX, &tags, &count);
    for (const struct s3_element *wanted = rule->tags; found && wanted; wanted = s3_xml_next(wanted)) {
        found = false;
        for (size_t i = 0; i < count && !found; i++) {
            found = strcmp(tags[i].name, s3_xml_child_text(wanted, "Key")) == 0 &&
                    strcmp(tags[i].value, s3_xml_child_text(wanted, "Value")) == 0;
        }
    }
    http_arena_release(&scratch);
    return found;
}

static bool selects(const struct lifecycle_rule *rule, const struct s3_lifecycle_item *item) {
    if (!rule->enabled || !http_starts_with(item->key, rule->prefix)) {
        return false;
    }
    if (rule->has_size_above && item->size <= rule->size_above) {
        return false;
    }
    if (item->size >= rule->size_below) {
        return false;
    }
    return !rule->tags || item->any_tags || has_tags(rule, item->tags);
}

/* As in S3, the time is rounded up to the next midnight UTC. */
static uint64_t after_days(uint64_t since_ms, uint64_t days) {
    if (days == 0) {
        return S3_NEVER;
    }
    return (since_ms / DAY_MS + days + 1) * DAY_MS;
}

static uint64_t rule_due_ms(const struct lifecycle_rule *rule, const struct s3_lifecycle_item *item) {
    uint64_t expiry_ms = rule->date_ms;
    if (rule->days > 0) {
        expiry_ms = after_days(item->since_ms, rule->days);
    }
    switch (item->kind) {
    case S3_ITEM_CURRENT:
        return expiry_ms;
    case S3_ITEM_NONCURRENT:
        if (item->newer < rule->newer_kept) {
            return S3_NEVER;
        }
        if (rule->newer_kept > 0 && rule->noncurrent_days == 0) {
            return 0; /* As in MinIO, the count alone decides. */
        }
        return after_days(item->since_ms, rule->noncurrent_days);
    case S3_ITEM_LONE_MARKER:
        return rule->removes_markers ? 0 : expiry_ms;
    default:
        return after_days(item->since_ms, rule->upload_days);
    }
}

uint64_t s3_lifecycle_due_ms(const struct s3_lifecycle *l, const struct s3_lifecycle_item *item,
                             const char **ret_rule_id) {
    uint64_t earliest_ms = S3_NEVER;
    for (size_t i = 0; l && i < l->count; i++) {
        uint64_t due_ms = rule_due_ms(&l->rules[i], item);
        if (due_ms < earliest_ms && selects(&l->rules[i], item)) {
            earliest_ms = due_ms;
            if (ret_rule_id) {
                *ret_rule_id = l->rules[i].id;
            }
        }
    }
    return earliest_ms;
}

bool s3_lifecycle_selects_all(const struct lifecycle_rule *rule) {
    return rule->enabled && rule->prefix[0] == '\0' && !filters_objects(rule);
}

bool s3_lifecycle_deletes_files(const struct s3_lifecycle *l) {
    for (size_t i = 0; l && i < l->count; i++) {
        if (l->rules[i].enabled && deletes_files(&l->rules[i])) {
            return true;
        }
    }
    return false;
}

const char *s3_lifecycle_prefix(struct http_arena *arena, const struct s3_lifecycle *l, bool uploads) {
    char *common = NULL;
    for (size_t i = 0; l && i < l->count; i++) {
        const struct lifecycle_rule *rule = &l->rules[i];
        const bool on_objects = deletes_files(rule) || rule->removes_markers;
        if (rule->enabled && (uploads ? rule->upload_days > 0 : on_objects)) {
            size_t size = 0;
            if (!common) {
                common = http_arena_copy(arena, rule->prefix, strlen(rule->prefix));
            }
            while (common[size] != '\0' && common[size] == rule->prefix[size]) {
                size++;
            }
            common[size] = '\0';
        }
    }
    return common;
}

void s3_lifecycle_add_header(struct s3_request *r, const char *key, uint64_t size, uint64_t modified_ms,
                             const char *tags) {
    const struct s3_lifecycle_item item = {
        .kind = S3_ITEM_CURRENT, .key = key, .size = size, .since_ms = modified_ms, .tags = tags};
    const char *id = "";
    char date[HTTP_DATE_SIZE];
    uint64_t due_ms = s3_lifecycle_due_ms(r->settings->lifecycle, &item, &id);
    if (due_ms != S3_NEVER) {
        http_format_date(due_ms, date);
        s3_add_headerf(r, "x-amz-expiration", "expiry-date=\"%s\", rule-id=\"%s\"", date,
                       http_url_encode(&r->arena, id, true));
    }
}
