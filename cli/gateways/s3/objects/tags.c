/* Validates tags, and converts them from and to XML and URL-encoded text. */
#include "cli/gateways/s3/objects/tags.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/base/utf8.h"

#define KEY_CHARACTERS_MAX 128
#define VALUE_CHARACTERS_MAX 256

/* S3 counts the code units of UTF-16. */
static bool is_valid(const char *text, size_t characters_max) {
    size_t characters = 0;
    for (const unsigned char *c = (const unsigned char *)text; *c; c++) {
        if (*c < ' ') {
            return false;
        }
        if (*c >= 0xf0) {
            characters += 2; /* a surrogate pair */
        } else if ((*c & 0xc0) != 0x80) {
            characters++;
        }
    }
    return characters <= characters_max && utf8_is_valid(text, strlen(text));
}

static int compare_keys(const void *a, const void *b) {
    return strcmp(((const struct http_pair *)a)->name, ((const struct http_pair *)b)->name);
}

static bool sort_and_check(struct s3_request *r, struct http_pair *tags, size_t count) {
    const char *cause = NULL;
    if (count > 1) {
        qsort(tags, count, sizeof(*tags), compare_keys);
    }
    for (size_t i = 0; i < count && !cause; i++) {
        if (!tags[i].name[0] || !is_valid(tags[i].name, KEY_CHARACTERS_MAX)) {
            cause = "A tag key must have 1 to 128 characters, and no control characters.";
        } else if (!is_valid(tags[i].value, VALUE_CHARACTERS_MAX)) {
            cause = "A tag value must have at most 256 characters, and no control characters.";
        } else if (i > 0 && compare_keys(&tags[i - 1], &tags[i]) == 0) {
            cause = "Two tags have the same key.";
        }
    }
    if (cause) {
        s3_failf(r, S3_InvalidTag, "%s", cause);
    }
    return !cause;
}

bool s3_tags_from_xml(struct s3_request *r, const struct s3_element *set, size_t count_max,
                      const struct http_pair **ret_tags, size_t *ret_count) {
    struct http_pair *tags = s3_alloc(r, count_max * sizeof(*tags));
    size_t count = 0;
    if (!set) {
        s3_failf(r, S3_MalformedXML, "The document needs a Tagging element with a TagSet.");
        return false;
    }
    for (const struct s3_element *tag = s3_xml_child(set, "Tag"); tag; tag = s3_xml_next(tag), count++) {
        if (count == count_max) {
            s3_failf(r, S3_InvalidTag, "There can be at most %zu tags.", count_max);
            return false;
        }
        tags[count] = (struct http_pair){s3_xml_child_text(tag, "Key"), s3_xml_child_text(tag, "Value")};
        if (!tags[count].name || !tags[count].value) {
            s3_failf(r, S3_MalformedXML, "A Tag needs a Key and a Value.");
            return false;
        }
    }
    *ret_tags = tags;
    *ret_count = count;
    return sort_and_check(r, tags, count);
}

bool s3_tags_from_text(struct s3_request *r, const char *text, const struct http_pair **ret_tags, size_t *ret_count) {
    struct http_pair *tags = NULL;
    if (!http_parse_query(&r->arena, text, S3_OBJECT_TAGS_MAX, &tags, ret_count)) {
        s3_failf(r, S3_InvalidTag, "x-amz-tagging must have at most %d URL-encoded tags.", S3_OBJECT_TAGS_MAX);
        return false;
    }
    *ret_tags = tags;
    return sort_and_check(r, tags, *ret_count);
}

bool s3_bucket_tags_from_xml(struct s3_request *r, const struct s3_element *set, const char **ret_text) {
    const struct http_pair *tags;
    size_t count;
    if (!s3_tags_from_xml(r, set, S3_BUCKET_TAGS_MAX, &tags, &count)) {
        return false;
    }
    *ret_text = s3_tags_text(&r->arena, tags, count);
    if (*ret_text && strlen(*ret_text) > SHOAL_VALUE_MAX) {
        s3_failf(r, S3_InvalidTag, "The URL-encoded tags of a bucket can have at most 32 KiB.");
        return false;
    }
    return true;
}

void s3_send_tags(struct s3_request *r, const struct http_pair *tags, size_t count) {
    struct s3_xml *x = s3_begin_xml(r, "Tagging");
    s3_xml_open(x, "TagSet");
    for (size_t i = 0; i < count; i++) {
        s3_xml_open(x, "Tag");
        s3_xml_text(x, "Key", tags[i].name);
        s3_xml_text(x, "Value", tags[i].value);
        s3_xml_close(x);
    }
    s3_send_xml(r, 200);
}

const char *s3_tags_text(struct http_arena *arena, const struct http_pair *tags, size_t count) {
    if (count == 0) {
        return NULL;
    }
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += 3 * (strlen(tags[i].name) + strlen(tags[i].value)) + 2;
    }
    char *text = http_arena_alloc(arena, size);
    for (size_t i = 0, used = 0; i < count; i++) {
        used +=
            (size_t)snprintf(text + used, size - used, "%s%s=%s", i > 0 ? "&" : "",
                             http_url_encode(arena, tags[i].name, false), http_url_encode(arena, tags[i].value, false));
    }
    return text;
}
