/* Lists the chunks of a file, from a path through its tree of chunk lists (node/wire/file_layout.h). */
#include <string.h>

#include "cli/lib/core/link/call.h"
#include "cli/lib/internal.h"
#include "cli/lib/shoal_storage.h"
#include "crypto/errors.h"
#include "node/base/chunk_header.h"
#include "node/base/codec.h"

struct lib_chunks {
    struct shoal_op op;
    uint64_t offset; /* of the request */
    bool has_path;
    struct cbor_reader list;
    uint64_t left; /* entries of the list */
    struct shoal_chunk entry;
};
static const struct lib_family chunks_family = {.size = sizeof(struct lib_chunks)};

struct shoal_op *shoal_chunk_list(struct shoal *s, const char *name, const struct shoal_version *version,
                                  uint64_t offset) {
    struct client_message request = {.kind = CLIENT_LAYOUT,
                                     .u.get = {.name = client_text_of(lib_or_empty(name)), .offset = offset}};
    struct shoal_op *op = lib_begin(s, &chunks_family);
    if (!op) {
        return NULL;
    }
    if (!version || shoal_check_name(request.u.get.name.bytes, request.u.get.name.size, NULL) != 0) {
        return lib_refuse(op, ERR_INVALID, "list chunks: give a valid name and a version");
    }

    ((struct lib_chunks *)op)->offset = offset;
    memcpy(request.u.get.version, version->bytes, sizeof(request.u.get.version));
    const struct client_call_params call = {.request = &request, .verb = "list chunks"};
    return lib_started(op, client_call(s->core, NULL, &call));
}

static int read_entry(struct lib_chunks *c) {
    if (c->left == 0) {
        return ERR_PROTOCOL;
    }
    c->left--;
    c->entry.offset += c->entry.size;
    cbor_expect_array(&c->list, 2);
    cbor_get_fixed(&c->list, c->entry.digest.bytes, sizeof(c->entry.digest.bytes));
    c->entry.size = cbor_get_uint(&c->list, UINT64_MAX - c->entry.offset);
    return c->list.error;
}

/* Replaces the entry, which is a list, with its own entry that holds the requested byte. */
static int descend(struct lib_chunks *c, struct cbor_reader *path) {
    size_t size = 0;
    const uint8_t *stored = cbor_get_bytes(path, CHUNK_STORED_MAX, &size);
    if (path->error || size < CHUNK_HEADER_SIZE) {
        return ERR_PROTOCOL;
    }
    cbor_reader_init(&c->list, stored + CHUNK_HEADER_SIZE, size - CHUNK_HEADER_SIZE);
    c->left = cbor_get_array(&c->list, size);
    c->entry.size = 0;
    while (c->entry.offset + c->entry.size <= c->offset) {
        TRY(read_entry(c));
    }
    return 0;
}

static int find_first(struct lib_chunks *c) {
    const struct client_message *message;
    struct cbor_reader path;
    TRY(client_call_next(c->op.core, &message, NULL));
    if (message->kind != CLIENT_LAYOUT_REPLY) {
        return ERR_PROTOCOL;
    }

    c->has_path = true;
    cbor_reader_init(&path, message->u.data.bytes, message->u.data.size);
    (void)cbor_get_array(&path, message->u.data.size);
    do {
        TRY(descend(c, &path));
    } while (c->entry.size > CHUNK_PLAIN_MAX);
    return 0;
}

/* The page ends with the list, or before an entry that is another list or empty. */
static int find_next(struct lib_chunks *c) {
    if (c->left == 0) {
        return SHOAL_DONE;
    }
    TRY(read_entry(c));
    if (c->entry.size == 0 || c->entry.size > CHUNK_PLAIN_MAX) {
        c->left = 0;
        return SHOAL_DONE;
    }
    return 0;
}

static int take_chunk(struct shoal_op *op, void *ret_chunk) {
    struct lib_chunks *c = (struct lib_chunks *)op;
    TRY(c->has_path ? find_next(c) : find_first(c));
    *(const struct shoal_chunk **)ret_chunk = &c->entry;
    return 0;
}

int shoal_chunk_next(struct shoal_op *op, const struct shoal_chunk **ret_chunk) {
    return lib_wait(op, &chunks_family, take_chunk, (void *)ret_chunk);
}
