/* Parses the configuration of a website, and applies its routing rules. */
#include "cli/gateways/s3/buckets/website.h"

#include <string.h>

#define ROUTING_RULES_MAX 50
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]/~%"

struct website_rule {
    const char *prefix;
    uint64_t error_status; /* 0: the rule applies before the lookup */
    uint64_t status;
    const char *scheme, *host; /* NULL: that of the request */
    const char *replacement;   /* of the prefix, or NULL */
    bool replaces_key;         /* and of the rest of the key */
};

/* ---- parsing ---------------------------------------------------------------------------------------------------- */

static bool is_host(const char *text) {
    return text[0] != '\0' && text[strspn(text, HOST_CHARACTERS)] == '\0' && !strstr(text, "//");
}

static bool read_origin(const struct s3_element *redirect, struct website_rule *rule, struct s3_refusal *why) {
    rule->scheme = s3_xml_child_text(redirect, "Protocol");
    rule->host = s3_xml_child_text(redirect, "HostName");
    if (rule->scheme && strcmp(rule->scheme, "http") != 0 && strcmp(rule->scheme, "https") != 0) {
        return s3_refuse(why, S3_InvalidRequest, "The <Protocol> of a redirect must be http or https.");
    }
    if (rule->host && !is_host(rule->host)) {
        return s3_refuse(why, S3_InvalidRequest, "The <HostName> of a redirect must be a host, without a protocol.");
    }
    return true;
}

static bool read_status(const struct s3_element *parent, const char *name, uint64_t least, uint64_t most,
                        uint64_t *ret_status, struct s3_refusal *why) {
    if (s3_child_number(parent, name, least, most, ret_status, why)) {
        return true;
    }
    if (why->error == S3_InvalidArgument) {
        why->error = S3_InvalidRequest;
    }
    return false;
}

static bool read_rule(const struct s3_element *element, struct website_rule *rule, struct s3_refusal *why) {
    const struct s3_element *condition = s3_xml_child(element, "Condition");
    const struct s3_element *redirect = s3_xml_child(element, "Redirect");
    if (!s3_expect_children(element, "/Condition? /Redirect", why)) {
        return false;
    }
    if (!s3_expect_children(condition, "KeyPrefixEquals? HttpErrorCodeReturnedEquals?", why)) {
        return false;
    }
    if (!s3_expect_children(redirect, "Protocol? HostName? ReplaceKeyPrefixWith? ReplaceKeyWith? HttpRedirectCode?",
                            why)) {
        return false;
    }
    if (!redirect->children || (condition && !condition->children)) {
        return s3_refuse(why, S3_MalformedXML, "<Condition> and <Redirect> cannot be empty.");
    }

    const char *prefix = s3_xml_child_text(condition, "KeyPrefixEquals");
    const char *new_key = s3_xml_child_text(redirect, "ReplaceKeyWith");
    const char *new_prefix = s3_xml_child_text(redirect, "ReplaceKeyPrefixWith");
    if (new_key && new_prefix) {
        return s3_refuse(why, S3_InvalidRequest, "A redirect cannot replace both the key and its prefix.");
    }

    *rule = (struct website_rule){.prefix = prefix ? prefix : "",
                                  .status = 301,
                                  .replacement = new_key ? new_key : new_prefix,
                                  .replaces_key = new_key != NULL};
    if (!read_status(condition, "HttpErrorCodeReturnedEquals", 400, 599, &rule->error_status, why)) {
        return false;
    }
    if (!read_status(redirect, "HttpRedirectCode", 301, 308, &rule->status, why)) {
        return false;
    }
    return read_origin(redirect, rule, why);
}

static bool read_documents(const struct s3_element *root, struct s3_website *w, struct s3_refusal *why) {
    const struct s3_element *index = s3_xml_child(root, "IndexDocument"), *error = s3_xml_child(root, "ErrorDocument");
    if (!s3_expect_children(root, "/IndexDocument /ErrorDocument? /RoutingRules?", why)) {
        return false;
    }
    if (!s3_expect_children(index, "Suffix", why)) {
        return false;
    }
    if (!s3_expect_children(error, "Key", why)) {
        return false;
    }

    w->index = s3_xml_child_text(index, "Suffix");
    w->error = s3_xml_child_text(error, "Key");
    if (!w->index[0] || strchr(w->index, '/') || strlen(w->index) > SHOAL_FILE_KEY_MAX) {
        return s3_refuse(why, S3_InvalidArgument, "The <Suffix> must be a name without a slash, such as index.html.");
    }
    if (w->error && (!w->error[0] || strlen(w->error) > SHOAL_FILE_KEY_MAX)) {
        return s3_refuse(why, S3_InvalidArgument, "The <Key> of the error document must have 1 to 1024 bytes.");
    }
    return true;
}

const struct s3_website *s3_website_parse(struct http_arena *arena, const struct s3_element *root,
                                          struct s3_refusal *why) {
    const struct s3_element *all = s3_xml_child(root, "RedirectAllRequestsTo");
    const struct s3_element *rules = s3_xml_child(root, "RoutingRules");
    struct s3_website *w = http_arena_alloc(arena, sizeof(*w));
    w->rules = http_arena_alloc(arena, ROUTING_RULES_MAX * sizeof(*w->rules));
    if (all) {
        w->rules[w->rule_count++] = (struct website_rule){.prefix = "", .status = 301};
        if (!s3_expect_children(root, "/RedirectAllRequestsTo", why) ||
            !s3_expect_children(all, "HostName Protocol?", why)) {
            return NULL;
        }
        if (!read_origin(all, w->rules, why)) {
            return NULL;
        }
        return w;
    }

    if (!read_documents(root, w, why)) {
        return NULL;
    }
    if (!s3_expect_children(rules, "/RoutingRule*", why)) {
        return NULL;
    }
    if (s3_count_children(rules, "RoutingRule") > ROUTING_RULES_MAX) {
        (void)s3_refuse(why, S3_InvalidRequest, "A website can have at most %d routing rules.", ROUTING_RULES_MAX);
        return NULL;
    }
    for (const struct s3_element *e = s3_xml_child(rules, "RoutingRule"); e; e = s3_xml_next(e)) {
        if (!read_rule(e, &w->rules[w->rule_count++], why)) {
            return NULL;
        }
    }
    return w;
}

/* ---- redirects -------------------------------------------------------------------------------------------------- */

/* A replacement is not encoded, because it may hold a query or a fragment. The request's port suits only its scheme. */
static const char *location_of(struct http_arena *arena, const struct website_rule *rule, const struct s3_url *url) {
    const char *scheme = rule->scheme ? rule->scheme : url->scheme;
    const char *host = rule->host ? rule->host : url->host;
    const char *start = "", *rest = url->key;
    if (rule->replacement) {
        start = rule->replacement;
        rest += strlen(rule->prefix);
    }
    if (rule->replaces_key) {
        rest = "";
    }

    size_t host_size;
    if (rule->host || strcmp(scheme, url->scheme) == 0) {
        host_size = strlen(host);
    } else {
        host_size = strcspn(host, ":");
    }
    return http_arena_printf(arena, "%s://%.*s/%s%s%s", scheme, (int)host_size, host, start,
                             http_url_encode(arena, rest, true), strchr(start, '?') ? "" : url->query);
}

unsigned s3_website_redirect(struct http_arena *arena, const struct s3_website *website, const struct s3_url *url,
                             unsigned error_status, const char **ret_location) {
    for (const struct website_rule *rule = website->rules; rule < website->rules + website->rule_count; rule++) {
        if (rule->error_status == error_status && http_starts_with(url->key, rule->prefix)) {
            *ret_location = location_of(arena, rule, url);
            return (unsigned)rule->status;
        }
    }
    return 0;
}
