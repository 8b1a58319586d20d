/* The changed names of a folder in shoal_files.h. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

_Static_assert(sizeof(struct shoal_cursor) == CHANGED_CURSOR_SIZE && (int)SHOAL_CHANGED_VERSION == CHANGED_VERSION &&
                   sizeof(struct shoal_version) == CHANGED_VERSION_SIZE,
               "the public constants are those of the protocol");

struct lib_changed_op {
    struct shoal_op base;
    struct name folder;
    bool has_page;
    struct changed_rows rows;
    struct shoal_changed_page page;
    struct shoal_changed changed;
    char path[NAME_KEY_MAX + 1];
};

static const struct lib_family changed_family = {.size = sizeof(struct lib_changed_op)};

struct shoal_op *shoal_changed_wait(struct shoal *s, const char *folder, const struct shoal_cursor *cursor,
                                    uint64_t wait_ms) {
    struct shoal_op *op = lib_begin(s, &changed_family);
    if (!op) {
        return NULL;
    }
    const struct client_text text = client_text_of(lib_or_empty(folder));
    const bool is_folder = text.size > 0 && text.bytes[text.size - 1] == '/';
    if (!cursor || !is_folder ||
        name_parse_prefix(text.bytes, text.size, &((struct lib_changed_op *)op)->folder) != 0) {
        return lib_refuse(op, ERR_INVALID, "changed: give a cursor, and BUCKET/ or BUCKET/FOLDER/");
    }
    ((struct lib_changed_op *)op)->page.cursor = *cursor;
    const struct client_message request = {.kind = CLIENT_CHANGED,
                                           .u.ls = {.prefix = text,
                                                    .cursor = {cursor->bytes, sizeof(cursor->bytes)},
                                                    .wait_ms = (uint32_t)MIN(wait_ms, CHANGED_WAIT_MAX_MS)}};
    return lib_started(op, client_file_request(s->core, NULL, &request, NULL));
}

struct shoal_op *shoal_changed_since(struct shoal *s, const char *folder, const struct shoal_cursor *cursor) {
    return shoal_changed_wait(s, folder, cursor, 0);
}

static int fail_as_malformed(struct shoal_op *op) {
    return lib_fail(op, ERR_PROTOCOL, "changed: the node has sent a malformed response");
}

/* The reads are linearizable, so an index falls only if the nodes were put back from older copies. */
static bool has_other_history(const uint8_t *before, const uint8_t *now) {
    for (size_t at = 0; at < CHANGED_CURSOR_SIZE; at += CHANGED_PLACE_SIZE) {
        const size_t index = at + sizeof(uint64_t);
        if (get_u64(before + at) != 0 && get_u64(before + at) != get_u64(now + at)) {
            return true;
        }
        if (get_u64(now + index) < get_u64(before + index)) {
            return true;
        }
    }
    return false;
}

static int take_page(struct shoal_op *op, void *ret_page) {
    struct lib_changed_op *c = (struct lib_changed_op *)op;
    const struct client_message *message;
    if (!c->has_page) {
        TRY(client_file_response(op->core, &message));
        if (message->kind != CLIENT_CHANGED_REPLY || message->u.changed.cursor.size != CHANGED_CURSOR_SIZE) {
            return fail_as_malformed(op);
        }
        c->has_page = true;
        c->rows = message->u.changed.rows;
        c->page.more = c->rows.more;
        c->page.is_replaced = has_other_history(c->page.cursor.bytes, message->u.changed.cursor.bytes);
        memcpy(c->page.cursor.bytes, message->u.changed.cursor.bytes, CHANGED_CURSOR_SIZE);
    }
    *(const struct shoal_changed_page **)ret_page = &c->page;
    return 0;
}

int shoal_changed_result(struct shoal_op *op, const struct shoal_changed_page **ret_page) {
    return lib_wait(op, &changed_family, take_page, (void *)ret_page);
}

static int describe_next_row(struct lib_changed_op *c) {
    const size_t base = c->folder.key_size;
    struct changed_row row;
    TRY(changed_rows_next(&c->rows, &row));
    c->changed = (struct shoal_changed){.kind = row.kind};
    if (row.kind == CHANGED_VERSION) {
        memcpy(c->changed.version.bytes, row.subject.bytes, sizeof(c->changed.version.bytes));
        return 0;
    }
    if (row.subject.size < base) {
        return ERR_PROTOCOL;
    }
    (void)snprintf(c->path, sizeof(c->path), "%.*s", (int)(row.subject.size - base), row.subject.bytes + base);
    c->changed.path = c->path;
    return 0;
}

/* Lost changes appear as a change of the whole folder, so that no caller can overlook them. */
static int take_changed(struct shoal_op *op, void *ret_changed) {
    struct lib_changed_op *c = (struct lib_changed_op *)op;
    const struct shoal_changed_page *page;
    TRY(take_page(op, (void *)&page));
    if (c->rows.lost) {
        c->rows = (struct changed_rows){0};
        c->changed = (struct shoal_changed){.kind = SHOAL_CHANGED_FOLDER, .path = ""};
    } else if (c->rows.size == 0) {
        return CLIENT_DONE;
    } else if (describe_next_row(c) != 0) {
        return fail_as_malformed(op);
    }
    *(const struct shoal_changed **)ret_changed = &c->changed;
    return 0;
}

int shoal_changed_next(struct shoal_op *op, const struct shoal_changed **ret_changed) {
    return lib_wait(op, &changed_family, take_changed, (void *)ret_changed);
}
