/* The changed rows are in a store in memory. A deleted row has no stored bytes there, not even a checksum. */
#include "node/store/overlay.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/store/store_impl.h"

struct overlay {
    struct txn base; /* the first member */
    struct txn *below;
    struct store *memory;
    struct txn *changes; /* of `memory`; it never commits */
};

static int overlay_get(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_stored) {
    struct overlay *o = (struct overlay *)base;
    struct slice stored;
    if (txn_get_stored(o->changes, table, key, &stored) != 0) {
        return txn_get_stored(o->below, table, key, ret_stored);
    }
    if (stored.size == 0) {
        return ERR_NOT_FOUND;
    }
    if (ret_stored) {
        *ret_stored = stored;
    }
    return 0;
}

static int overlay_put(struct txn *base, enum txn_table table, struct slice key, struct slice value, struct slice sum) {
    return txn_put_stored(((struct overlay *)base)->changes, table, key, value, sum);
}

static int overlay_del(struct txn *base, enum txn_table table, struct slice key) {
    TRY(overlay_get(base, table, key, NULL));
    return overlay_put(base, table, key, (struct slice){0}, (struct slice){0});
}

static int overlay_seek(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_key,
                        struct slice *ret_stored) {
    struct overlay *o = (struct overlay *)base;
    uint8_t from[TXN_KEY_MAX + 1]; /* The key may point into a result, which the next seek ends. */
    store_join(from, key, (struct slice){0});
    key.bytes = from;
    for (;;) {
        struct slice changed, stored;
        const int rc = txn_seek_stored(o->below, table, key, ret_key, ret_stored);
        const bool has_row = rc == 0 || rc == ERR_DAMAGED;
        if (!has_row && rc != ERR_NOT_FOUND) {
            return rc;
        }
        if (txn_seek_stored(o->changes, table, key, &changed, &stored) != 0) {
            return rc;
        }
        if (has_row && store_compare_keys(*ret_key, changed) < 0) {
            return rc;
        }
        if (stored.size > 0) {
            *ret_key = changed;
            return overlay_get(base, table, changed, ret_stored);
        }
        memcpy(from, changed.bytes, changed.size);
        from[changed.size] = 0;
        key.size = changed.size + 1;
    }
}

static void overlay_forget(struct txn *base) {
    txn_forget(((struct overlay *)base)->below);
}

static const struct txn_ops overlay_ops = {
    .get = overlay_get, .put = overlay_put, .del = overlay_del, .seek = overlay_seek, .forget = overlay_forget};

struct txn *overlay_on(struct overlay *o, struct txn *below) {
    o->base = (struct txn){.ops = &overlay_ops, .write = true};
    o->below = below;
    return &o->base;
}

int overlay_new(struct overlay **ret_overlay) {
    struct overlay *o = calloc(1, sizeof(*o));
    if (!o) {
        return ERR_NOMEM;
    }
    if (store_open_mem(&o->memory) != 0 || store_begin(o->memory, true, &o->changes) != 0) {
        overlay_free(o);
        return ERR_NOMEM;
    }
    *ret_overlay = o;
    return 0;
}

void overlay_free(struct overlay *o) {
    if (!o) {
        return;
    }
    if (o->changes) {
        store_abort(o->changes);
    }
    store_close(o->memory);
    free(o);
}
