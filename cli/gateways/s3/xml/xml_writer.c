/* Writes an XML document into a buffer, and escapes its text. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/base/utf8.h"
#include "cli/gateways/http/encoding.h"
#include "cli/gateways/s3/xml/xml.h"
#include "crypto/check.h"

static void put(struct s3_xml *x, const char *text) {
    buf_append(&x->text, text, strlen(text));
}

void s3_xml_init_with(struct s3_xml *x, const char *root, const char *attributes) {
    *x = (struct s3_xml){0};
    buf_init(&x->text, S3_XML_OUTPUT_MAX);
    put(x, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    s3_xml_open_with(x, root, attributes);
}

void s3_xml_init(struct s3_xml *x, const char *root) {
    bool is_plain = strcmp(root, "Error") == 0 || strcmp(root, "PostResponse") == 0;
    s3_xml_init_with(x, root, is_plain ? NULL : "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"");
}

void s3_xml_release(struct s3_xml *x) {
    buf_release(&x->text);
}

void s3_xml_open_with(struct s3_xml *x, const char *name, const char *attributes) {
    CHECK(x->depth < S3_XML_DEPTH_MAX);
    x->open[x->depth++] = name;
    put(x, "<");
    put(x, name);
    if (attributes) {
        put(x, " ");
        put(x, attributes);
    }
    put(x, ">");
}

void s3_xml_open(struct s3_xml *x, const char *name) {
    s3_xml_open_with(x, name, NULL);
}

void s3_xml_close(struct s3_xml *x) {
    CHECK(x->depth > 0);
    put(x, "</");
    put(x, x->open[--x->depth]);
    put(x, ">");
}

void s3_xml_finish(struct s3_xml *x) {
    while (x->depth > 0) {
        s3_xml_close(x);
    }
}

/* Control characters become references, as in Amazon S3. XML 1.0 allows only three of them, so a client that must list
 * keys with the others uses encoding-type=url. */
static void put_reference(struct s3_xml *x, char character) {
    char reference[8];
    switch (character) {
    case '&':
        put(x, "&amp;");
        break;
    case '<':
        put(x, "&lt;");
        break;
    case '>':
        put(x, "&gt;");
        break;
    case '"':
        put(x, "&quot;");
        break;
    default:
        (void)snprintf(reference, sizeof(reference), "&#x%X;", (unsigned char)character);
        put(x, reference);
    }
}

static size_t put_special(struct s3_xml *x, const char *text, size_t size) {
    size_t character_size = utf8_size(text, size);
    if (character_size == 0) {
        put(x, "\xef\xbf\xbd");
        return 1;
    }
    if (character_size == 1) {
        put_reference(x, text[0]);
    } else {
        buf_append(&x->text, text, character_size);
    }
    return character_size;
}

static bool is_plain(unsigned char byte) {
    return byte >= ' ' && byte < 0x7f && byte != '&' && byte != '<' && byte != '>' && byte != '"';
}

void s3_xml_content(struct s3_xml *x, const char *text) {
    const char *end = text + strlen(text);
    while (text < end) {
        size_t plain = 0;
        while (is_plain((unsigned char)text[plain])) {
            plain++;
        }
        buf_append(&x->text, text, plain);
        text += plain;
        if (text < end) {
            text += put_special(x, text, (size_t)(end - text));
        }
    }
}

void s3_xml_text(struct s3_xml *x, const char *name, const char *text) {
    if (text) {
        s3_xml_open(x, name);
        s3_xml_content(x, text);
        s3_xml_close(x);
    }
}

void s3_xml_number(struct s3_xml *x, const char *name, uint64_t number) {
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRIu64, number);
    s3_xml_text(x, name, text);
}

void s3_xml_bool(struct s3_xml *x, const char *name, bool value) {
    s3_xml_text(x, name, value ? "true" : "false");
}

void s3_xml_date(struct s3_xml *x, const char *name, uint64_t time_ms) {
    char text[HTTP_DATE_SIZE];
    http_format_iso_date(time_ms, text);
    s3_xml_text(x, name, text);
}
