/* The prefix and delimiter of a listing, and the bounds from which it continues. */
#include "node/wire/listing.h"

#include <string.h>

#include "crypto/check.h"

bool key_bytes_valid(struct key_bytes b) {
    return b.size == 0 || !memchr(b.bytes, '\0', b.size);
}

static bool filter_valid(const void *value) {
    const struct key_filter *f = value;
    return key_bytes_valid(f->prefix) && key_bytes_valid(f->delimiter) && f->folder_base <= f->prefix.size;
}

static const struct field filter_fields[] = {
    F_BYTES(struct key_filter, prefix.bytes, prefix.size, NAME_KEY_MAX),
    F_BYTES(struct key_filter, delimiter.bytes, delimiter.size, LISTING_DELIMITER_MAX),
    F_RANGE(struct key_filter, folder_base, 0, NAME_KEY_MAX)};
const struct schema key_filter_schema = {SCHEMA(struct key_filter, filter_fields), .valid = filter_valid};

size_t key_filter_folder_size(const struct key_filter *f, const char *key, size_t size) {
    if (f->delimiter.size == 0 || size <= f->folder_base) {
        return 0;
    }
    const char *found = memmem(key + f->folder_base, size - f->folder_base, f->delimiter.bytes, f->delimiter.size);
    if (!found) {
        return 0;
    }
    return (size_t)(found - key) + f->delimiter.size;
}

void key_bound_at(struct key_bytes key, struct key_bound *out) {
    CHECK(key.size <= KEY_BOUND_MAX);
    if (key.size > 0) {
        memcpy(out->bytes, key.bytes, key.size);
    }
    out->size = key.size;
}

/* UTF-8 has no byte 0xff, so a folder that ends with one is empty. */
void key_bound_after(const struct key_filter *f, struct key_bytes key, struct key_bound *out) {
    CHECK(key.size <= NAME_KEY_MAX);
    const size_t folder = key_filter_folder_size(f, key.bytes, key.size);
    key_bound_at(key, out);
    if (folder > 0 && (uint8_t)key.bytes[folder - 1] != UINT8_MAX) {
        out->size = folder;
        out->bytes[folder - 1] = (char)((uint8_t)key.bytes[folder - 1] + 1);
    } else if (key.size > 0) {
        /* Keys have no NUL, so this is the least key that follows. */
        out->bytes[out->size++] = 1;
    }
}
