/* The names that have changed in a bucket since a reader's cursor. A row only marks something
 * to list again, so the order and the repeats of rows mean nothing. node/groups/CHANGES.md has the design. */
#ifndef SHOAL_CHANGED_H
#define SHOAL_CHANGED_H

#include "node/base/schema.h"
#include "node/wire/listing.h"
#include "node/wire/name.h"

/* A client's cursor has two numbers for each partition: the id of a history, and an index in it. */
#define CHANGED_PLACE_SIZE (2 * sizeof(uint64_t))
#define CHANGED_CURSOR_SIZE (NAME_PARTITIONS * CHANGED_PLACE_SIZE)
#define CHANGED_VERSION_SIZE 16
#define CHANGED_PAGE_MAX ((size_t)32 * 1024) /* bytes of rows from one partition */
#define CHANGED_ROWS_MAX (NAME_PARTITIONS * CHANGED_PAGE_MAX)
#define CHANGED_WAIT_MAX_MS 10000

enum changed_kind {
    CHANGED_KEY,    /* `subject` is a key */
    CHANGED_FOLDER, /* `subject` is empty or ends with a slash; any key that begins with it may have changed */
    CHANGED_VERSION /* `subject` is the version that a file in a tree had before a change in place */
};

struct changed_row {
    uint8_t kind; /* enum changed_kind */
    struct key_bytes subject;
};
extern const struct schema changed_row_schema;

struct changed_rows {
    bool lost; /* some changes are unknown, so the reader must list everything */
    bool more;
    const uint8_t *bytes; /* encoded rows, one after another */
    size_t size;
};
extern const struct schema changed_rows_schema;
/* Takes the first row off `rows`. ERR_NOT_FOUND at the end; ERR_PROTOCOL. */
int changed_rows_next(struct changed_rows *rows, struct changed_row *out);

/* A place in the log of a group. A rescue can give an index to another entry, and raises the era. */
struct changed_place {
    uint64_t era, index;
};

/* A leader's response for one partition. */
struct changed_page {
    struct changed_place next;
    struct changed_rows rows;
};
extern const struct schema changed_page_schema;

#endif
