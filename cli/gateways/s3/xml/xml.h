/* Writes and reads the XML documents of S3. */
#ifndef SHOAL_S3_XML_H
#define SHOAL_S3_XML_H

#include <stdbool.h>
#include <stdint.h>

#include "cli/gateways/http/arena.h"
#include "node/base/buf.h"

#define S3_XML_DEPTH_MAX 16
#define S3_XML_ELEMENTS_MAX 50000 /* that are read; 10,000 parts have four each */
#define S3_XML_OUTPUT_MAX ((size_t)16 << 20)

/* Element names are constants of the program. Text is escaped, and a byte that is not UTF-8 becomes U+FFFD. */
struct s3_xml {
    struct buf text; /* its error is sticky */
    const char *open[S3_XML_DEPTH_MAX];
    size_t depth;
};
/* Writes the declaration and opens the root, which has the namespace of S3 unless it is Error or PostResponse. */
void s3_xml_init(struct s3_xml *x, const char *root);
/* The same with these attributes of the root, which may be NULL. */
void s3_xml_init_with(struct s3_xml *x, const char *root, const char *attributes);
void s3_xml_release(struct s3_xml *x);
void s3_xml_open(struct s3_xml *x, const char *name);
/* `attributes` is written as it is. */
void s3_xml_open_with(struct s3_xml *x, const char *name, const char *attributes);
void s3_xml_close(struct s3_xml *x);
/* Closes all open elements. */
void s3_xml_finish(struct s3_xml *x);
/* Writes text into the open element. */
void s3_xml_content(struct s3_xml *x, const char *text);
/* These write one whole element. A NULL text writes nothing. */
void s3_xml_text(struct s3_xml *x, const char *name, const char *text);
void s3_xml_number(struct s3_xml *x, const char *name, uint64_t number);
void s3_xml_bool(struct s3_xml *x, const char *name, bool value);
void s3_xml_date(struct s3_xml *x, const char *name, uint64_t time_ms);

struct s3_element {
    const char *name; /* without a namespace prefix */
    const char *text; /* not trimmed; "" if the element has children */
    const char *type; /* the attribute xsi:type, or NULL */
    struct s3_element *children, *next;
};
/* Returns the root. Returns NULL and the cause if the document is malformed, has a DOCTYPE or exceeds a limit. */
const struct s3_element *s3_xml_parse(struct http_arena *arena, const void *bytes, size_t size, const char **ret_cause);
/* The first child with this name, the next sibling with the same name, and the text of a child. All three accept NULL,
 * and return NULL if there is none. */
const struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name);
const struct s3_element *s3_xml_next(const struct s3_element *element);
const char *s3_xml_child_text(const struct s3_element *parent, const char *name);

#endif
