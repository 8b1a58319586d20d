/* Any bytes to the XML reader. A document that it accepts is written again, and must be read as the same tree. */
#include <string.h>

#include "cli/gateways/s3/xml/xml.h"
#include "crypto/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void write_content(struct s3_xml *x, const struct s3_element *e) {
    s3_xml_content(x, e->text);
    for (const struct s3_element *child = e->children; child; child = child->next) {
        s3_xml_open(x, "Element");
        write_content(x, child);
        s3_xml_close(x);
    }
}

static void check_same(const struct s3_element *a, const struct s3_element *b) {
    for (; a || b; a = a->next, b = b->next) {
        CHECK(a && b && strcmp(a->text, b->text) == 0);
        check_same(a->children, b->children);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct http_arena arena = {0};
    const char *cause = NULL;
    const struct s3_element *root = s3_xml_parse(&arena, data, size, &cause);
    CHECK(root || cause);
    if (root) {
        struct s3_xml x;
        s3_xml_init(&x, "Root");
        write_content(&x, root);
        s3_xml_finish(&x);
        check_same(root, s3_xml_parse(&arena, x.text.bytes, x.text.size, &cause));
        s3_xml_release(&x);
    }
    http_arena_release(&arena);
    return 0;
}
