/* Reads the parameters of a route from its query or its JSON body. An invalid one fails the request. */
#include "cli/gateways/web/parameters.h"

#include "cli/term/parse.h"
#include "node/text/text.h"

#define PARAMETERS_MAX 16
#define DURATION_MIN_MS 1000

/* ---- names ------------------------------------------------------------------------------------------------------ */

static const char *next_word(const char *at) {
    at += strcspn(at, " ");
    return *at == ' ' ? at + 1 : at;
}

static bool is_listed(const char *list, const char *name) {
    for (const char *at = list; *at; at = next_word(at)) {
        if (strcspn(at, "? ") == strlen(name) && http_starts_with(at, name)) {
            return true;
        }
    }
    return false;
}

/* A misspelled "dry_run" must not carry out the change. */
static bool check_names(struct web_request *r) {
    const char *list = r->route->parameters, *name;
    const json_t *value;
    json_object_foreach(r->parameters, name, value) {
        if (!is_listed(list, name)) {
            web_fail(r, SHOAL_ERR_INVALID, "unknown parameter '%.64s': this route takes %s", name,
                     list[0] ? list : "none");
        }
    }

    for (const char *at = list; *at; at = next_word(at)) {
        const size_t size = strcspn(at, "? ");
        value = json_object_get(r->parameters, http_arena_copy(&r->arena, at, size));
        const bool is_required = at[size] != '?';
        if (is_required && (!value || json_is_null(value))) {
            web_fail(r, SHOAL_ERR_INVALID, "the parameter '%.*s' is missing", (int)size, at);
        }
    }
    return !r->over;
}

/* Mail and chat services append their own parameters to links, in any number and encoding. */
static const char *without_unknown(struct web_request *r, const char *query) {
    char *kept = http_arena_alloc(&r->arena, strlen(query) + 2);
    size_t kept_size = 0;

    for (const char *at = query; *at; at += strspn(at, "&")) {
        const size_t size = strcspn(at, "&");
        const char *name = http_url_decode(&r->arena, at, strcspn(at, "&="), true);
        if (name && is_listed(r->route->parameters, name)) {
            memcpy(kept + kept_size, at, size);
            kept_size += size;
            kept[kept_size++] = '&';
        }
        at += size;
    }
    kept[kept_size] = '\0';
    return kept;
}

bool web_parse_query(struct web_request *r) {
    const char *mark = strchr(r->http->target, '?');
    const char *query = mark ? mark + 1 : "";
    struct http_pair *pairs;
    size_t count;

    if (r->route->need == WEB_CODE) {
        query = without_unknown(r, query);
    }

    bool valid = http_parse_query(&r->arena, query, PARAMETERS_MAX, &pairs, &count);
    r->parameters = json_object();
    for (size_t i = 0; valid && i < count; i++) {
        valid = !json_object_get(r->parameters, pairs[i].name);
        if (valid) {
            valid = json_object_set_new(r->parameters, pairs[i].name, json_string(pairs[i].value)) == 0;
        }
    }
    if (!valid) {
        web_fail(r, SHOAL_ERR_INVALID,
                 "invalid query: give each parameter once, as percent-encoded UTF-8 without %%00");
        return false;
    }
    return check_names(r);
}

bool web_parse_body(struct web_request *r) {
    json_error_t error = {.text = "it is an array"};
    if (strchr(r->http->target, '?')) {
        web_fail(r, SHOAL_ERR_INVALID, "this route takes its parameters in a JSON body, not in the query");
        return false;
    }
    struct text body;
    const int cause = text_decode(r->body.bytes, r->body.size, TEXT_EXACT, &body);
    if (cause != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "cannot read the body: %s", text_strerror(&body, cause));
        return false;
    }

    if (r->body.size == 0) {
        r->parameters = json_object();
    } else {
        r->parameters = json_loadb(body.bytes, body.size, JSON_REJECT_DUPLICATES, &error);
    }
    text_release(&body);
    if (!json_is_object(r->parameters)) {
        web_fail(r, SHOAL_ERR_INVALID, "the body is not a JSON object: %s",
                 r->parameters ? "it is an array" : error.text);
        return false;
    }
    return check_names(r);
}

/* ---- values ----------------------------------------------------------------------------------------------------- */

const char *web_value_text(struct web_request *r, const json_t *value) {
    if (json_is_integer(value)) {
        return http_arena_printf(&r->arena, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    }
    if (json_is_true(value)) {
        return "true";
    }
    if (json_is_false(value)) {
        return "false";
    }
    return json_string_value(value);
}

const char *web_text(struct web_request *r, const char *name, const char *fallback) {
    const json_t *value = json_object_get(r->parameters, name);
    const char *text = web_value_text(r, value);
    if (!text && value && !json_is_null(value)) {
        web_fail(r, SHOAL_ERR_INVALID, "%s: expected a string, a whole number, true or false", name);
    }
    return text ? text : fallback;
}

bool web_flag(struct web_request *r, const char *name) {
    const char *text = web_text(r, name, "0");
    const bool set = strcmp(text, "1") == 0 || strcmp(text, "true") == 0;
    if (!set && strcmp(text, "0") != 0 && strcmp(text, "false") != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "%s: expected true or false", name);
    }
    return set;
}

uint64_t web_count(struct web_request *r, const char *name, uint64_t fallback, uint64_t least, uint64_t most) {
    const char *text = web_text(r, name, NULL);
    uint64_t count = fallback;
    if (text && parse_count(text, least, most, &count) != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "%s: expected a number from %" PRIu64 " to %" PRIu64, name, least, most);
    }
    return count;
}

uint64_t web_duration(struct web_request *r, const char *name, uint64_t fallback_ms, uint64_t most_ms) {
    const char *text = web_text(r, name, NULL);
    char most[FORMAT_DURATION_MAX];
    uint64_t ms = fallback_ms;
    if (!text) {
        return fallback_ms;
    }

    const int rc = parse_duration(text, &ms);
    if (rc != 0 || ms < DURATION_MIN_MS || ms > most_ms) {
        format_duration(most_ms, most);
        web_fail(r, SHOAL_ERR_INVALID, "%s: expected a duration from 1s to %s, such as 30m", name, most);
        return fallback_ms;
    }
    return ms;
}

struct shoal_version web_version(struct web_request *r) {
    const char *text = web_text(r, "version", NULL);
    struct shoal_version version = {0};
    if (text && parse_version(text, version.bytes) != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "version: expected 32 hexadecimal digits");
    }
    return version;
}

bool web_version_is_set(const struct shoal_version *version) {
    return memcmp(version, &(const struct shoal_version){0}, sizeof(*version)) != 0;
}

const char *web_file_name(struct web_request *r, const char *parameter) {
    const char *text = web_text(r, parameter, "");
    char *name = http_arena_alloc(&r->arena, SHOAL_NAME_MAX + 1);
    if (shoal_check_name(text, strlen(text), name) != 0) {
        web_fail(r, SHOAL_ERR_INVALID,
                 "%s: expected BUCKET/KEY, with a bucket of up to %d characters from [a-z0-9.-] "
                 "and a key of 1 to %d bytes",
                 parameter, SHOAL_BUCKET_MAX, SHOAL_FILE_KEY_MAX);
    }
    return name;
}

const char *web_new_file_name(struct web_request *r, const char *parameter) {
    const char *name = web_file_name(r, parameter);
    const char *enclosed = http_arena_printf(&r->arena, "/%s/", name);
    if (strstr(enclosed, "/../") || strstr(enclosed, "/./")) {
        web_fail(r, SHOAL_ERR_INVALID,
                 "no file or folder can be named '.' or '..', because no download could create it");
    }
    return name;
}

/* In a query, the array is JSON text. */
const char *const *web_texts(struct web_request *r, const char *name, size_t *ret_count) {
    json_t *value = json_object_get(r->parameters, name);
    json_t *list;

    if (json_is_string(value)) {
        list = json_loads(json_string_value(value), 0, NULL);
    } else {
        list = json_incref(value);
    }

    const char **texts = (const char **)http_arena_alloc(&r->arena, (json_array_size(list) + 1) * sizeof(char *));
    bool valid = !value || json_is_null(value) || json_is_array(list);
    for (size_t i = 0; valid && i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        valid = json_string_length(item) > 0;
        if (valid) {
            texts[i] = http_arena_copy(&r->arena, json_string_value(item), json_string_length(item));
        }
    }

    if (valid) {
        *ret_count = json_array_size(list);
    } else {
        web_fail(r, SHOAL_ERR_INVALID, "%s: expected an array of texts such as [\"photos/\"]", name);
        *ret_count = 0;
    }
    json_decref(list);
    return texts;
}
