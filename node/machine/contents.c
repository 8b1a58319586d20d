/* Lists the buckets, files, spaces and fences of a state; see contents.h. */
#include "node/machine/contents.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dht/ring.h"
#include "node/machine/salvage.h"
#include "node/machine/spaces/space_internal.h"
#include "node/machine/txns/txns_internal.h"

#define BUCKET_AT (sizeof(uint64_t) + 1) /* in a key, after the position and the bucket's length */

struct contents_walk {
    struct txn *txn;
    const struct contents_visitor *visitor;
    enum txn_table table;
    int status; /* of a row that could not be visited */
    struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
};

static int each_row(struct contents_walk *w, enum txn_table table,
                    int (*visit)(struct contents_walk *w, const struct row_key *key, struct slice value)) {
    struct slice key, value;
    struct row_key at;
    w->table = table;
    int rc = txn_seek(w->txn, table, (struct slice){0}, &key, &value);
    while (rc == 0) {
        row_key_set(&at, key);
        if (visit(w, &at, value) != 0) {
            w->status = ERR_CORRUPT;
        }
        txn_forget(w->txn);
        rc = txn_next(w->txn, table, row_key_slice(&at), &key, &value);
    }
    return ignore_not_found(rc);
}

/* Returns false for the rows of feeds and uploads, which have a tag in place of the length. */
static bool find_bucket(const struct row_key *key, struct name *out) {
    *out = (struct name){0};
    if (key->size <= BUCKET_AT || key->size < BUCKET_AT + key->bytes[BUCKET_AT - 1]) {
        return false;
    }
    return name_set_bucket(out, (const char *)key->bytes + BUCKET_AT, key->bytes[BUCKET_AT - 1]) == 0;
}

static int visit_partition(struct contents_walk *w, const struct row_key *key, struct slice value) {
    struct bucket_value row;
    struct name name;
    if (!find_bucket(key, &name)) {
        return 0;
    }
    TRY(bucket_value_decode(value, &row));
    TRY(machine_layout_get(w->txn, key, &row.kind));
    w->visitor->bucket(w->visitor->ctx,
                       &(const struct contents_bucket){name.bucket, row.settings, row.record, row.storage, row.kind});
    return 0;
}

static int visit_version(struct contents_walk *w, const struct row_key *key, struct slice value) {
    enum contents_age age = CONTENTS_CURRENT;
    struct name_row row;
    struct name name;
    if (!find_bucket(key, &name)) {
        return 0;
    }
    TRY(name_row_decode(value.bytes, value.size, w->chunks, &row));
    TRY(name_set_key(&name, row.key, row.key_size));
    if (w->table == TABLE_OLD_VERSIONS) {
        age = old_version_key_is_retained(row_key_slice(key)) ? CONTENTS_RETAINED : CONTENTS_UNDO;
    }
    w->visitor->version(w->visitor->ctx, &name, &row, age);
    return 0;
}

static int visit_tree(struct contents_walk *w, const struct row_key *key, struct slice value) {
    struct name bucket, tree;
    struct bucket_kind kind;
    (void)value;
    if (!find_bucket(key, &bucket)) {
        return 0;
    }
    TRY(machine_layout_get(w->txn, key, &kind));
    TRY(fs_name_of(bucket.bucket, bucket.bucket_size, &tree));
    if (kind.layout != LAYOUT_FS || name_position(&tree) != get_u64(key->bytes)) {
        return 0;
    }
    return contents_each_inode(w->txn, &tree, w->visitor);
}

static int visit_space_row(struct contents_walk *w, const struct row_key *key, struct slice value) {
    char name[SPACE_NAME_MAX + 1];
    struct space_head head;
    struct space_item item;
    struct digest id;
    (void)value;
    const uint8_t tag = key->size > DIGEST_SIZE ? key->bytes[DIGEST_SIZE] : SPACE_TAG_END;
    if (tag != SPACE_TAG_HEAD && tag != SPACE_TAG_KEY) {
        return 0;
    }
    memcpy(id.bytes, key->bytes, DIGEST_SIZE);
    TRY(space_head_get(w->txn, &id, &head));
    (void)snprintf(name, sizeof(name), "%.*s", (int)head.name.size, head.name.bytes);
    if (tag == SPACE_TAG_HEAD) {
        w->visitor->space(w->visitor->ctx, name, &head.state);
        return 0;
    }
    TRY(space_item_get(w->txn, key, &item));
    if (item.lease == 0) {
        w->visitor->key(w->visitor->ctx, name, space_key_text(SPACE_TAG_KEY, row_key_slice(key)), item.value,
                        item.changed);
    }
    return 0;
}

static int visit_fence(struct contents_walk *w, const struct row_key *key, struct slice value) {
    struct fence_entry entry = {.id = {key->bytes, key->size}};
    TRY(contents_decode_fence(value, &entry.fence));
    w->visitor->fence(w->visitor->ctx, &entry);
    return 0;
}

static int visit_transaction(struct contents_walk *w, const struct row_key *key, struct slice value) {
    (void)value;
    if (key->size > sizeof(uint64_t) && key->bytes[sizeof(uint64_t)] == TXN_TAG_INTENT) {
        w->visitor->intent(w->visitor->ctx, get_u64(key->bytes));
    }
    return 0;
}

static int visit_tables(struct contents_walk *w) {
    TRY(each_row(w, TABLE_BUCKETS, visit_partition));
    TRY(each_row(w, TABLE_NAMES, visit_version));
    TRY(each_row(w, TABLE_OLD_VERSIONS, visit_version));
    if (w->visitor->inode) {
        TRY(each_row(w, TABLE_BUCKETS, visit_tree));
    }
    if (w->visitor->space) {
        TRY(each_row(w, TABLE_SPACES, visit_space_row));
        TRY(each_row(w, TABLE_FENCES, visit_fence));
        TRY(each_row(w, TABLE_TXNS, visit_transaction));
    }
    return w->status;
}

int contents_each(struct txn *txn, const struct contents_visitor *visitor) {
    struct contents_walk *w = calloc(1, sizeof(*w));
    if (!w) {
        return ERR_NOMEM;
    }
    w->txn = txn;
    w->visitor = visitor;
    const int rc = visit_tables(w);
    free(w);
    return rc;
}

int contents_era(struct txn *txn, unsigned bits, uint32_t *ret_era) {
    *ret_era = 0;
    for (uint32_t i = 0; i < 1u << bits; i++) {
        struct machine_arc arc = {0};
        ring_arc_range(i, bits, &arc.first, &arc.last);
        TRY(salvage_raise_number(txn, &arc, ret_era));
    }
    return 0;
}
