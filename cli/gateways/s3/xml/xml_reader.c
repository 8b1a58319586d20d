/* Builds a tree with expat. Without a DOCTYPE there are no entities, so the tree is bounded by the document's size. */
#include <expat.h>
#include <limits.h>
#include <string.h>

#include "cli/gateways/s3/xml/xml.h"

struct xml_reader {
    XML_Parser parser;
    struct http_arena *arena;
    struct s3_element *root;
    struct s3_element *open[S3_XML_DEPTH_MAX];
    struct s3_element **tail; /* where the next element is linked */
    size_t depth, count;
    struct buf text;
    const char *cause;
};

static void refuse(struct xml_reader *x, const char *cause) {
    x->cause = cause;
    (void)XML_StopParser(x->parser, XML_FALSE);
}

static const char *local_name(const char *name) {
    const char *colon = strrchr(name, ':');
    return colon ? colon + 1 : name;
}

static void element_opened(void *ctx, const char *name, const char **attributes) {
    struct xml_reader *x = ctx;
    if (x->depth == S3_XML_DEPTH_MAX) {
        refuse(x, "elements are nested too deeply");
        return;
    }
    if (x->count == S3_XML_ELEMENTS_MAX) {
        refuse(x, "there are too many elements");
        return;
    }

    struct s3_element *e = http_arena_alloc(x->arena, sizeof(*e));
    name = local_name(name);
    *e = (struct s3_element){.name = http_arena_copy(x->arena, name, strlen(name)), .text = ""};
    for (; attributes[0] && !e->type; attributes += 2) {
        if (strcmp(local_name(attributes[0]), "type") == 0) {
            e->type = http_arena_copy(x->arena, attributes[1], strlen(attributes[1]));
        }
    }

    *x->tail = x->open[x->depth++] = e;
    x->tail = &e->children;
    x->count++;
    buf_clear(&x->text);
}

static void element_closed(void *ctx, const char *name) {
    struct xml_reader *x = ctx;
    (void)name;
    if (x->cause) {
        return;
    }
    struct s3_element *e = x->open[--x->depth];
    if (x->text.error) {
        refuse(x, "out of memory");
    } else if (!e->children && x->text.size > 0) {
        e->text = http_arena_copy(x->arena, x->text.bytes, x->text.size);
    }
    x->tail = &e->next;
}

static void text_found(void *ctx, const char *text, int size) {
    buf_append(&((struct xml_reader *)ctx)->text, text, (size_t)size);
}

static void doctype_found(void *ctx, const char *name, const char *system_id, const char *public_id, int has_subset) {
    (void)name, (void)system_id, (void)public_id, (void)has_subset;
    refuse(ctx, "a DOCTYPE is not allowed");
}

const struct s3_element *s3_xml_parse(struct http_arena *arena, const void *bytes, size_t size,
                                      const char **ret_cause) {
    struct xml_reader x = {.arena = arena};
    if (size <= INT_MAX) {
        x.parser = XML_ParserCreate(NULL);
    }
    if (!x.parser) {
        *ret_cause = "out of memory";
        return NULL;
    }

    x.tail = &x.root;
    buf_init(&x.text, SIZE_MAX);
    XML_SetUserData(x.parser, &x);
    XML_SetElementHandler(x.parser, element_opened, element_closed);
    XML_SetCharacterDataHandler(x.parser, text_found);
    XML_SetStartDoctypeDeclHandler(x.parser, doctype_found);

    if (XML_Parse(x.parser, bytes, (int)size, XML_TRUE) != XML_STATUS_OK) {
        if (x.cause) {
            *ret_cause = x.cause;
        } else {
            *ret_cause = XML_ErrorString(XML_GetErrorCode(x.parser));
        }
        x.root = NULL;
    }
    XML_ParserFree(x.parser);
    buf_release(&x.text);
    return x.root;
}

static const struct s3_element *first_named(const struct s3_element *element, const char *name) {
    while (element && strcmp(element->name, name) != 0) {
        element = element->next;
    }
    return element;
}

const struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name) {
    if (!parent) {
        return NULL;
    }
    return first_named(parent->children, name);
}

const struct s3_element *s3_xml_next(const struct s3_element *element) {
    if (!element) {
        return NULL;
    }
    return first_named(element->next, element->name);
}

const char *s3_xml_child_text(const struct s3_element *parent, const char *name) {
    const struct s3_element *child = s3_xml_child(parent, name);
    return child ? child->text : NULL;
}
