/*
 * node/wire/MESSAGES.md is generated from the message tables and schemas. After changing those, run this program with
 * SHOAL_WRITE_DOCS=1 and review the difference.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/wire/client.h"
#include "node/wire/peer.h"
#include "tests/unit/test.h"

#define DOCS_MAX (256 * 1024)

static const struct schema nothing_schema, bytes_schema;

static void report(struct buf *out, const char *text) {
    buf_append(out, text, strlen(text));
}

static void describe(const struct schema *s, struct buf *out);

static void describe_field(const struct field *f, struct buf *out) {
    const char *last = strrchr(f->name, '.');
    const char *name = last ? last + 1 : f->name;
    char text[128];
    int size = 0;
    switch (f->type) {
    case FIELD_UINT:
        size = snprintf(text, sizeof(text), "%s u%u", name, 8u * f->size);
        break;
    case FIELD_INT:
        size = snprintf(text, sizeof(text), "%s int", name);
        break;
    case FIELD_BOOL:
        size = snprintf(text, sizeof(text), "%s bool", name);
        break;
    case FIELD_FIXED:
        size = snprintf(text, sizeof(text), "%s (%u)", name, f->size);
        break;
    case FIELD_BYTES:
        size = snprintf(text, sizeof(text), strcmp(name, "bytes") == 0 ? "%s" : "%s bytes", name);
        break;
    case FIELD_TEXT:
    case FIELD_STRING:
        size = snprintf(text, sizeof(text), strcmp(name, "text") == 0 ? "%s" : "%s text", name);
        break;
    case FIELD_NUMBERS:
        size = snprintf(text, sizeof(text), "%s `[u32*]`", name);
        break;
    case FIELD_PART:
    case FIELD_STRUCT:
        report(out, name);
        report(out, f->type == FIELD_PART ? " {" : " [");
        describe(f->schema, out);
        report(out, f->type == FIELD_PART ? "}" : "]");
        return;
    case FIELD_OWN:
        size = snprintf(text, sizeof(text), "%s %s", name, f->codec->label);
    }
    CHECK(size > 0 && (size_t)size < sizeof(text));
    buf_append(out, text, (size_t)size);
}

static void describe(const struct schema *s, struct buf *out) {
    for (unsigned i = 0; i < s->count; i++) {
        if (i > 0) {
            report(out, ", ");
        }
        describe_field(&s->fields[i], out);
        report(out, i >= (unsigned)s->count - s->later ? "?" : "");
    }
    if (s->rows) {
        report(out, s->count > 0 ? ", [" : "[");
        describe(s->rows, out);
        report(out, "]*");
    }
}

static void row(struct buf *out, unsigned number, const char *name, const struct schema *s, const char *about) {
    char head[64];
    (void)snprintf(head, sizeof(head), "| %u | %s | ", number, name);
    report(out, head);
    if (s) {
        describe(s, out);
    } else {
        report(out, "see [README.md](README.md)");
    }
    report(out, " | ");
    report(out, about);
    report(out, " |\n");
}

static void body(struct buf *out, const struct schema *s) {
    if (s == &bytes_schema) {
        report(out, "bytes");
    } else if (s != &nothing_schema) {
        describe(s, out);
    }
    report(out, " | ");
}

/* Returns NULL for a frame that is not a plain struct. */
static const struct schema *frame_schema(enum peer_kind kind) {
    static const struct schema *const schemas[PEER_KINDS] = {
#define FRAME_SCHEMA(id, name, type) [PEER_##id] = &name##_schema,
        PEER_SIMPLE_FRAMES(FRAME_SCHEMA)
#undef FRAME_SCHEMA
    };
    return schemas[kind];
}

static void frames(struct buf *out) {
    static const char *const names[] = {
#define FRAME_NAME(id, about) #id,
        PEER_FRAMES(FRAME_NAME)};
    static const char *const descriptions[] = {
#define FRAME_ABOUT(id, about) about,
        PEER_FRAMES(FRAME_ABOUT)};
    report(out, "## Between members: `[kind, fields]`\n\n| kind | | fields | |\n|---|---|---|---|\n");
    for (unsigned kind = 0; kind < PEER_KINDS; kind++) {
        const struct schema *s = frame_schema((enum peer_kind)kind);
        row(out, kind, names[kind], s, descriptions[kind]);
    }
}

static void requests(struct buf *out) {
    unsigned op = 0;
    char head[64];
    report(out, "\n"
                "## Requests between members\n\n"
                "| op | | body of the REQUEST | body of the REPLY | |\n"
                "|---|---|---|---|---|\n");
#define REQUEST(id, request_type, response_type, about)            \
    (void)snprintf(head, sizeof(head), "| %u | %s | ", op++, #id); \
    report(out, head);                                             \
    body(out, &request_type##_schema);                             \
    body(out, &response_type##_schema);                            \
    report(out, about " |\n");
    PEER_REQUESTS(REQUEST)
    report(out, "\nAn answer NOT_LEADER or MOVED has this as its body: ");
    describe(&group_route_schema, out);
    report(out, ".\n\nIn the handshake, not a frame, the dialling side says: ");
    describe(&hello_schema, out);
    report(out, ".\n");
}

static void client_messages(struct buf *out) {
    static const char *const descriptions[] = {
#define CLIENT_ABOUT(id, response, about, ...) about,
        CLIENT_MESSAGES(CLIENT_ABOUT)};
    report(out, "\n"
                "## On the local socket: `[kind, fields]`\n\n"
                "| kind | | fields | response | |\n"
                "|---|---|---|---|---|\n");
    for (unsigned kind = 0; kind < CLIENT_KINDS; kind++) {
        enum client_kind response = client_response_kind((enum client_kind)kind);
        char about[256];
        (void)snprintf(about, sizeof(about), "%s | %s", response == CLIENT_NOTHING ? "" : client_kind_name(response),
                       descriptions[kind]);
        row(out, kind, client_kind_name((enum client_kind)kind), client_schema((enum client_kind)kind), about);
    }
}

TEST(test_docs_match_the_schemas) {
    static char stored[DOCS_MAX];
    struct buf docs;
    const char *path = SOURCE_TOP "/node/wire/MESSAGES.md";
    (void)state;
    buf_init(&docs, DOCS_MAX);
    report(&docs,
           "# Messages\n\n"
           "Generated by `tests/unit/wire/test_wire_docs.c` from the message schemas. `(n)`: a byte string of n bytes; "
           "`{...}`: a group of inline fields; `[...]`: a nested array; `[...]*`: rows; `?`: an optional trailing "
           "field, omitted when it is 0 or empty.\n\n");
    frames(&docs);
    requests(&docs);
    client_messages(&docs);
    assert_int_equal(docs.error, 0);
    if (getenv("SHOAL_WRITE_DOCS")) {
        FILE *f = fopen(path, "wb");
        assert_non_null(f);
        assert_int_equal(fwrite(docs.bytes, 1, docs.size, f), docs.size);
        assert_int_equal(fclose(f), 0);
    }
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    size_t size = fread(stored, 1, sizeof(stored), f);
    assert_int_equal(fclose(f), 0);
    if (size != docs.size || memcmp(stored, docs.bytes, size) != 0) {
        fail_msg("%s is not what the code says: run this with SHOAL_WRITE_DOCS=1", path);
    }
    buf_release(&docs);
}
