/* Checks the shape and the values of a parsed document, and copies it. */
#include "cli/gateways/s3/xml/document.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/http/encoding.h"
#include "cli/gateways/s3/head.h"

#define ELEMENT_NAME_MAX 48
#define MINIO_ELEMENTS \
    "ExcludedPrefixes ExcludeFolders PurgeOnDelete DelMarkerExpiration ExpiredObjectAllVersions AllVersionsExpiration"

bool s3_refuse(struct s3_refusal *why, enum s3_error error, const char *format, ...) {
    va_list list;
    va_start(list, format);
    why->error = error;
    (void)vsnprintf(why->message, sizeof(why->message), format, list);
    va_end(list);
    return false;
}

void s3_fail_as(struct s3_request *r, const struct s3_refusal *why) {
    s3_failf(r, why->error, "%s", why->message);
}

size_t s3_count_children(const struct s3_element *element, const char *name) {
    size_t count = 0;
    for (const struct s3_element *e = s3_xml_child(element, name); e; e = s3_xml_next(e)) {
        count++;
    }
    return count;
}

struct expected_child {
    char name[ELEMENT_NAME_MAX];
    bool nested, optional, repeated;
};

static bool next_expected(const char **at, struct expected_child *out) {
    const char *name = *at + strspn(*at, " ");
    out->nested = *name == '/';
    if (out->nested) {
        name++;
    }
    size_t size = strcspn(name, " ?*+");
    (void)snprintf(out->name, sizeof(out->name), "%.*s", (int)size, name);
    out->optional = name[size] == '?' || name[size] == '*';
    out->repeated = name[size] == '+' || name[size] == '*';
    *at = name + size;
    if (out->optional || out->repeated) {
        (*at)++;
    }
    return size > 0;
}

static bool is_expected(const struct s3_element *child, const char *names) {
    struct expected_child expected;
    while (next_expected(&names, &expected)) {
        if (strcmp(child->name, expected.name) == 0) {
            return expected.nested || !child->children;
        }
    }
    return false;
}

bool s3_expect_children(const struct s3_element *element, const char *names, struct s3_refusal *why) {
    struct expected_child expected;
    if (!element) {
        return true;
    }
    if (element->text[strspn(element->text, " \t\r\n")] != '\0') {
        return s3_refuse(why, S3_MalformedXML, "<%s> must hold elements, not text.", element->name);
    }
    for (const struct s3_element *child = element->children; child; child = child->next) {
        if (s3_is_listed(MINIO_ELEMENTS, child->name)) {
            return s3_refuse(why, S3_NotImplemented, "MinIO's extension <%s> is not supported.", child->name);
        }
        if (!is_expected(child, names)) {
            return s3_refuse(why, S3_MalformedXML, "<%s> has an unexpected <%s>.", element->name, child->name);
        }
    }
    while (next_expected(&names, &expected)) {
        size_t count = s3_count_children(element, expected.name);
        if (count == 0 && !expected.optional) {
            return s3_refuse(why, S3_MalformedXML, "<%s> has no <%s>.", element->name, expected.name);
        }
        if (count > 1 && !expected.repeated) {
            return s3_refuse(why, S3_MalformedXML, "<%s> has more than one <%s>.", element->name, expected.name);
        }
    }
    return true;
}

bool s3_child_number(const struct s3_element *element, const char *name, uint64_t least, uint64_t most,
                     uint64_t *ret_number, struct s3_refusal *why) {
    const char *text = s3_xml_child_text(element, name);
    if (!text) {
        return true;
    }
    const bool is_negative = text[0] == '-';
    if (!http_parse_number(is_negative ? text + 1 : text, ret_number)) {
        return s3_refuse(why, S3_MalformedXML, "<%s> must be a whole number.", name);
    }
    if (is_negative || *ret_number < least || *ret_number > most) {
        return s3_refuse(why, S3_InvalidArgument, "<%s> must be from %" PRIu64 " to %" PRIu64 ".", name, least, most);
    }
    return true;
}

bool s3_child_bool(const struct s3_element *element, const char *name, bool *ret_value, struct s3_refusal *why) {
    const char *text = s3_xml_child_text(element, name);
    if (!text) {
        return true;
    }
    *ret_value = strcasecmp(text, "true") == 0;
    if (!*ret_value && strcasecmp(text, "false") != 0) {
        return s3_refuse(why, S3_MalformedXML, "<%s> must be true or false.", name);
    }
    return true;
}

void s3_copy_children(struct s3_xml *xml, const struct s3_element *element) {
    const struct s3_element *parents[S3_XML_DEPTH_MAX], *e = element->children;
    size_t depth = 0;
    while (e || depth > 0) {
        if (!e) {
            s3_xml_close(xml);
            e = parents[--depth]->next;
        } else if (e->children) {
            s3_xml_open(xml, e->name);
            parents[depth++] = e;
            e = e->children;
        } else {
            s3_xml_text(xml, e->name, e->text);
            e = e->next;
        }
    }
}

const char *s3_finish_document(struct http_arena *arena, struct s3_xml *xml, const char *root, struct s3_refusal *why) {
    s3_xml_finish(xml);
    const bool fits = !xml->text.error && xml->text.size <= SHOAL_VALUE_MAX;
    const char *text = NULL;
    if (fits) {
        text = http_arena_copy(arena, xml->text.bytes, xml->text.size);
    }
    s3_xml_release(xml);
    if (!fits) {
        (void)s3_refuse(why, S3_MaxMessageLengthExceeded, "The <%s> is larger than 32 KiB.", root);
    }
    return text;
}
