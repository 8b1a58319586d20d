/* Encodes and decodes the record of a file, and edits its list of extended attributes. */
#include "node/base/file_record.h"

#include <string.h>

#include "crypto/check.h"
#include "node/base/codec.h"

#define CBOR_SHORT_MAX 23 /* the largest number that fits in the first byte (RFC 8949 §3) */

/* ---- hard links ---- */

struct file_link file_link_of_inode(uint64_t inode, const char *key, size_t key_size) {
    struct file_link link = {.depth = 1};
    put_u64(link.id, inode);
    for (size_t i = 0; i < key_size; i++) {
        if (key[i] == '/') {
            link.depth++;
        }
    }
    return link;
}

/* Any other id is a digest. */
bool file_link_is_of_inode(const struct file_link *link) {
    return get_u64(link->id) != 0 && get_u64(link->id + sizeof(uint64_t)) == 0;
}

/* The copied tree is unknown here, but a file keeps its path within it. So this counts the equal last components. */
static uint32_t copied_depth(const char *from, const char *to) {
    size_t in_from = strlen(from), in_to = strlen(to);
    uint32_t depth = 0;
    while (in_from > 0 && in_to > 0 && from[in_from - 1] == to[in_to - 1]) {
        in_from--;
        in_to--;
        if ((in_from == 0 || from[in_from - 1] == '/') && (in_to == 0 || to[in_to - 1] == '/')) {
            depth++;
        }
    }
    return depth;
}

/* ---- the record ---- */

bool file_record_decode(uint32_t mode, const uint8_t *user, size_t size, struct file_record *out) {
    struct cbor_reader reader;
    size_t text_size = 0;
    *out = (struct file_record){.pairs = user};
    if (size == 0) {
        return !(mode & METADATA_RECORD);
    }
    cbor_reader_init(&reader, user, size);
    for (uint64_t texts = cbor_get_array(&reader, FILE_RECORD_MAX); texts > 0; texts--) {
        (void)cbor_get_text(&reader, FILE_RECORD_MAX, &text_size);
    }
    if (reader.error != 0) {
        return false;
    }
    out->pairs_size = reader.offset;
    if (!(mode & METADATA_RECORD)) {
        return true;
    }

    const uint64_t items = cbor_get_array(&reader, FILE_RECORD_MAX);
    cbor_require(&reader, items >= FILE_RECORD_ITEMS);
    out->uid = (uint32_t)cbor_get_uint(&reader, UINT32_MAX - 1); /* to chown(2), -1 means "no change" */
    out->gid = (uint32_t)cbor_get_uint(&reader, UINT32_MAX - 1);
    out->link.depth = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
    cbor_get_fixed(&reader, out->link.id, sizeof(out->link.id));
    out->xattrs = cbor_get_bytes(&reader, FILE_RECORD_MAX, &out->xattrs_size);
    return reader.error == 0;
}

void file_record_encode(const struct file_record *record, struct buf *out) {
    if (record->pairs_size > 0) {
        buf_append(out, record->pairs, record->pairs_size);
    } else {
        cbor_put_array(out, 0);
    }
    cbor_put_array(out, FILE_RECORD_ITEMS);
    cbor_put_uint(out, record->uid);
    cbor_put_uint(out, record->gid);
    cbor_put_uint(out, record->link.depth);
    cbor_put_bytes(out, record->link.id, sizeof(record->link.id));
    cbor_put_bytes(out, record->xattrs, record->xattrs_size);
}

static size_t head_size(size_t number) {
    if (number <= CBOR_SHORT_MAX) {
        return 1;
    }
    if (number <= UINT8_MAX) {
        return 1 + sizeof(uint8_t);
    }
    return 1 + (number <= UINT16_MAX ? sizeof(uint16_t) : sizeof(uint32_t));
}

size_t file_record_xattr_space(const struct file_record *record) {
    size_t used = record->pairs_size > 0 ? record->pairs_size : head_size(0);
    used += head_size(FILE_RECORD_ITEMS) + head_size(record->uid) + head_size(record->gid);
    used += head_size(record->link.depth) + head_size(METADATA_LINK_ID_SIZE) + METADATA_LINK_ID_SIZE;
    size_t space = used < FILE_RECORD_MAX ? FILE_RECORD_MAX - used : 0;
    while (space > 0 && used + head_size(space) + space > FILE_RECORD_MAX) {
        space--;
    }
    return space;
}

void file_record_for_copy(uint32_t mode, const char *from, const char *to, struct buf *space, const uint8_t **user,
                          size_t *size) {
    const uint32_t depth = copied_depth(from, to);
    struct file_record record;
    if (!file_record_decode(mode, *user, *size, &record)) {
        return;
    }
    if (!file_link_is_of_inode(&record.link) || record.link.depth <= depth) {
        return;
    }
    record.link.depth = depth;
    file_record_encode(&record, space);
    *user = space->bytes;
    *size = space->size;
}

/* ---- extended attributes ---- */

static size_t encoded_size(const struct file_xattr *xattr) {
    return strlen(xattr->name) + 1 + sizeof(uint16_t) + xattr->size;
}

bool file_xattrs_next(const uint8_t *list, size_t size, size_t *offset, struct file_xattr *out) {
    if (*offset >= size) {
        return false;
    }
    const size_t left = size - *offset;
    const uint8_t *at = list + *offset;
    const size_t head = strnlen((const char *)at, left) + 1 + sizeof(uint16_t);
    if (head > left) {
        return false;
    }
    const size_t value_size = get_u16(at + head - sizeof(uint16_t));
    if (value_size > left - head) {
        return false;
    }
    *out = (struct file_xattr){.name = (const char *)at, .value = at + head, .size = value_size};
    *offset += head + value_size;
    return true;
}

bool file_xattrs_find(const uint8_t *list, size_t size, const char *name, struct file_xattr *out) {
    for (size_t at = 0; file_xattrs_next(list, size, &at, out);) {
        if (strcmp(out->name, name) == 0) {
            return true;
        }
    }
    return false;
}

void file_xattrs_remove(uint8_t *list, size_t *size, const char *name) {
    struct file_xattr xattr;
    if (!file_xattrs_find(list, *size, name, &xattr)) {
        return;
    }
    const size_t start = (size_t)((const uint8_t *)xattr.name - list), removed = encoded_size(&xattr);
    *size -= removed;
    memmove(list + start, list + start + removed, *size - start);
}

void file_xattrs_set(struct buf *list, const struct file_xattr *xattr) {
    const size_t name_size = strlen(xattr->name) + 1, added = encoded_size(xattr);
    struct file_xattr other;
    size_t start = 0;
    CHECK(xattr->size <= UINT16_MAX);
    file_xattrs_remove(list->bytes, &list->size, xattr->name);
    for (size_t at = 0; file_xattrs_next(list->bytes, list->size, &at, &other); start = at) {
        if (strcmp(other.name, xattr->name) > 0) {
            break;
        }
    }
    if (!buf_extend(list, added)) {
        return;
    }

    uint8_t *place = list->bytes + start;
    memmove(place + added, place, list->size - added - start);
    memcpy(place, xattr->name, name_size);
    put_u16(place + name_size, (uint16_t)xattr->size);
    memcpy(place + name_size + sizeof(uint16_t), xattr->value, xattr->size);
}

/* Returns its name, or NULL. */
static const char *find_largest(const uint8_t *list, size_t size) {
    struct file_xattr xattr;
    const char *largest = NULL;
    size_t most = 0;
    for (size_t at = 0; file_xattrs_next(list, size, &at, &xattr);) {
        if (encoded_size(&xattr) >= most && strcmp(xattr.name, XATTR_ACCESS_ACL) != 0) {
            largest = xattr.name;
            most = encoded_size(&xattr);
        }
    }
    return largest;
}

bool file_xattrs_fit(uint8_t *list, size_t *size, size_t space) {
    const size_t before = *size;
    while (*size > space) {
        const char *largest = find_largest(list, *size);
        if (!largest) {
            break;
        }
        file_xattrs_remove(list, size, largest);
    }
    return *size < before;
}
