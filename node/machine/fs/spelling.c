/* How a key spells the name of an entry. A name may hold any bytes, but a key is UTF-8. So each byte that is no part of
 * a character gets the escape with which the commands store such a local name (node/base/name_escape.h). */
#include <string.h>

#include "node/base/utf8.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/name_escape.h"
#include "node/machine/fs/paths_internal.h"

void fs_spell(struct space_bytes name, struct fs_spelling *out) {
    CHECK(name.size <= FS_NAME_MAX + 1);
    out->size = 0;
    for (size_t at = 0; at < name.size;) {
        const size_t size = utf8_size(name.bytes + at, name.size - at);
        if (size > 0) {
            memcpy(out->bytes + out->size, name.bytes + at, size);
            out->size += size;
            at += size;
        } else {
            name_escape_byte(name.bytes[at++], out->bytes + out->size);
            out->size += NAME_ESCAPE_SIZE;
        }
    }
}

bool fs_begins_with_escape(const uint8_t *text, size_t size) {
    return size >= NAME_ESCAPE_SIZE && name_escaped_byte(text) >= FS_FIRST_NON_ASCII;
}

void fs_unspell(struct space_bytes text, struct fs_entry_name *out) {
    out->size = 0;
    for (size_t at = 0; at < text.size && out->size < sizeof(out->bytes);) {
        if (fs_begins_with_escape(text.bytes + at, text.size - at)) {
            out->bytes[out->size++] = name_escaped_byte(text.bytes + at);
            at += NAME_ESCAPE_SIZE;
        } else {
            out->bytes[out->size++] = text.bytes[at++];
        }
    }
}

static bool spells_other_name(struct space_bytes component, struct fs_entry_name *out) {
    struct fs_spelling again;
    fs_unspell(component, out);
    if (out->size == component.size) {
        return false;
    }
    fs_spell(fs_name_bytes(out), &again);
    return again.size == component.size && memcmp(again.bytes, component.bytes, again.size) == 0;
}

static int entry_exists(const struct fs_tree *tree, uint64_t directory, struct space_bytes name, bool *ret_exists) {
    struct row_key key;
    fs_key_of(tree, FS_TAG_ENTRY, directory, &key);
    fs_key_add(&key, name.bytes, name.size);
    TRY(row_exists(tree->txn, TABLE_FS_IN_HARD, &key, ret_exists));
    if (*ret_exists) {
        return 0;
    }
    fs_key_add(&key, "/", 1);
    return row_exists(tree->txn, TABLE_FS_IN_HARD, &key, ret_exists);
}

/* A name that is the component itself comes first, because it has had this key in every release. */
static int means_other_name(const struct fs_tree *tree, uint64_t directory, struct space_bytes component,
                            enum fs_new_names new_names, struct space_bytes other, bool *ret_means) {
    bool has_literal, has_other;
    if (component.size > FS_NAME_MAX) {
        *ret_means = true;
        return 0;
    }
    TRY(entry_exists(tree, directory, component, &has_literal));
    TRY(entry_exists(tree, directory, other, &has_other));
    *ret_means = !has_literal && (has_other || new_names == FS_NAMES_DECODED);
    return 0;
}

int fs_name_find(const struct fs_tree *tree, uint64_t directory, struct space_bytes component,
                 enum fs_new_names new_names, struct fs_entry_name *out) {
    bool is_other = false;
    if (tree->has_records && spells_other_name(component, out)) {
        TRY(means_other_name(tree, directory, component, new_names, fs_name_bytes(out), &is_other));
    }
    if (!is_other) {
        fs_name_set(out, component);
    }
    return 0;
}
