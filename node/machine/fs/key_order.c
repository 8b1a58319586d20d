/* Finds the entries of a directory in the order of their keys.
 *
 * The rows are in the order of the names, which differs where a key has an escape (spelling.c). The search is a branch
 * and bound: it takes the row at the bound as its first candidate, and then visits the rows that could have a key
 * between the bound and the best candidate. Each row that has none rules out all names that begin like it. Among ASCII
 * names, the first candidate is the only one. */
#include <string.h>

#include "node/base/utf8.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/name_escape.h"
#include "node/machine/fs/paths_internal.h"

#define ESCAPE_LEAD 0xee /* a character with a lower first byte precedes every escape */

struct child_search {
    struct fs_tree *tree;
    uint64_t directory;
    struct space_bytes bound;
    struct fs_child *best; /* its key is empty until there is a candidate */
    size_t shared;         /* every candidate's name and key begin with so many bytes of the bound */
};

static struct space_bytes key_of(const struct fs_child *child) {
    return (struct space_bytes){child->key.bytes, child->key.size};
}

static int compare(struct space_bytes a, struct space_bytes b) {
    return name_key_order((const char *)a.bytes, a.size, (const char *)b.bytes, b.size);
}

static size_t common_size(struct space_bytes a, struct space_bytes b) {
    size_t size = 0;
    while (size < a.size && size < b.size && a.bytes[size] == b.bytes[size]) {
        size++;
    }
    return size;
}

/* ---- one row ---- */

/* A name gets a stand-in if its spelling leads to another name. */
static int check_spelling(const struct child_search *s, struct fs_child *child) {
    const size_t slash = child->name.bytes[child->name.size - 1] == '/' ? 1 : 0;
    const struct space_bytes component = {child->key.bytes, child->key.size - slash};
    struct fs_entry_name found;
    TRY(fs_name_find(s->tree, s->directory, component, FS_NAMES_DECODED, &found));
    child->is_stand_in =
        compare(fs_name_bytes(&found), (struct space_bytes){child->name.bytes, child->name.size - slash}) != 0;
    if (child->is_stand_in) {
        memcpy(child->key.bytes + component.size, FILE_STAND_IN_MARK, FS_STAND_IN_SIZE);
        child->key.size = component.size + FS_STAND_IN_SIZE;
    }
    return 0;
}

/* An entry is skipped together with its corrupt inode. */
static int seek_entry(const struct fs_tree *tree, size_t prefix, struct row_key *at) {
    struct fs_inode inode;
    TRY(fs_row_seek(tree, prefix, at));
    while (txn_skips_corrupt(tree->txn) && fs_entry_get(tree, at, &inode) == ERR_NOT_FOUND) {
        fs_key_add(at, "\1", 1);
        TRY(fs_row_seek(tree, prefix, at));
    }
    return 0;
}

/* Reads the first row at or after a name, or only after it. ERR_NOT_FOUND. */
static int read_child(const struct child_search *s, struct space_bytes from, bool is_after, struct fs_child *out) {
    struct row_key key;
    fs_key_of(s->tree, FS_TAG_ENTRY, s->directory, &key);
    const size_t prefix = key.size;
    fs_key_add(&key, from.bytes, from.size);
    if (is_after) {
        fs_key_add(&key, "", 1);
    }
    s->tree->listing_work++;
    TRY(seek_entry(s->tree, prefix, &key));
    const struct space_bytes name = {key.bytes + prefix, key.size - prefix};
    if (name.size == 0 || name.size > FS_NAME_MAX + 1) {
        return ERR_CORRUPT;
    }

    fs_name_set(&out->name, name);
    fs_spell(name, &out->key);
    out->is_stand_in = false;
    if (out->key.size == name.size) {
        return 0;
    }
    return check_spelling(s, out);
}

/* Returns how many bytes of a name decide the first `size` bytes of its key. Whether a byte is escaped depends on the
 * continuation bytes behind it, and on the byte that ends them. */
static size_t deciding_size(struct space_bytes name, size_t size) {
    size_t at = 0, end = 0;
    for (size_t spelled = 0; spelled < size && at < name.size;) {
        const size_t character = utf8_size(name.bytes + at, name.size - at);
        if (character > 0) {
            spelled += character;
            at += character;
            continue;
        }
        if (!fs_is_continuation(name.bytes[at])) {
            end = at + 1;
            while (end < name.size && fs_is_continuation(name.bytes[end])) {
                end++;
            }
            end++;
        }
        spelled += NAME_ESCAPE_SIZE;
        at++;
    }
    return MAX(at, end);
}

/* Advances to the next row whose key may compare with `other` in another way than this one's. ERR_NOT_FOUND. */
static int skip_alike(const struct child_search *s, struct space_bytes other, struct fs_child *child) {
    struct fs_entry_name next = child->name;
    const size_t size = deciding_size(fs_name_bytes(&next), common_size(key_of(child), other) + 1);
    if (size >= next.size) {
        return read_child(s, fs_name_bytes(&next), true, child);
    }
    next.size = size;
    while (next.size > 0 && next.bytes[next.size - 1] == UINT8_MAX) {
        next.size--;
    }
    if (next.size == 0) {
        return ERR_NOT_FOUND;
    }
    next.bytes[next.size - 1]++;
    return read_child(s, fs_name_bytes(&next), false, child);
}

/* ---- the range of rows ---- */

/* Sets `shared`, and finds the least name that could have a better key than the first candidate. */
static void find_start(struct child_search *s, struct fs_entry_name *out) {
    const struct space_bytes best = key_of(s->best);
    const size_t common = common_size(best, s->bound);
    for (size_t at = 0; at <= common && at < best.size; at++) {
        if (!fs_is_continuation(best.bytes[at])) {
            s->shared = at;
        }
        if (fs_begins_with_escape(best.bytes + at, best.size - at)) {
            break;
        }
    }

    size_t size = s->shared;
    if (best.size > 0 && best.bytes[s->shared] < ESCAPE_LEAD) {
        size = MIN(common + 1, s->bound.size); /* An escape in this place would follow the candidate. */
    }
    while (size < s->bound.size && s->bound.bytes[size] < FS_FIRST_NON_ASCII) {
        size++;
    }
    fs_name_set(out, s->bound);
    if (size < out->size) {
        out->bytes[size] = FS_FIRST_NON_ASCII;
        out->size = size + 1;
    }
}

/* A later name can have a lower key only by an escape in place of a high character of the best key. */
static bool is_past_end(const struct child_search *s, const struct fs_child *child) {
    const struct space_bytes best = key_of(s->best);
    size_t low = s->shared;
    if (best.size == 0) {
        return false;
    }
    while (low < best.size && best.bytes[low] < ESCAPE_LEAD) {
        low++;
    }
    const int order = compare((struct space_bytes){child->name.bytes, MIN(child->name.size, low)},
                              (struct space_bytes){best.bytes, low});
    return order > 0 || (order == 0 && low == best.size);
}

/* Returns true if the child has a key before the bound. */
static bool consider(struct child_search *s, const struct fs_child *child) {
    if (compare(key_of(child), s->bound) < 0) {
        return true;
    }
    if (s->best->key.size == 0 || compare(key_of(child), key_of(s->best)) < 0) {
        *s->best = *child;
    }
    return false;
}

int fs_child_at(struct fs_tree *tree, uint64_t directory, struct space_bytes bound, struct fs_child *out) {
    struct child_search s = {.tree = tree, .directory = directory, .bound = bound, .best = out};
    struct fs_entry_name guess, start;
    struct fs_child child;
    out->key.size = 0;
    fs_unspell(bound, &guess);
    int rc = read_child(&s, fs_name_bytes(&guess), false, &child);
    TRY(ignore_not_found(rc));
    if (rc == 0) {
        (void)consider(&s, &child);
    }
    if (rc == 0 && compare(key_of(&child), bound) == 0) {
        return 0;
    }

    find_start(&s, &start);
    if (compare(fs_name_bytes(&start), fs_name_bytes(&guess)) != 0) {
        rc = read_child(&s, fs_name_bytes(&start), false, &child);
    }
    while (rc == 0 && !is_past_end(&s, &child)) {
        const bool is_before = consider(&s, &child);
        rc = skip_alike(&s, is_before ? bound : key_of(out), &child);
    }
    TRY(ignore_not_found(rc));
    return out->key.size > 0 ? 0 : ERR_NOT_FOUND;
}
