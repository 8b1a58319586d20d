/* Row access and effects for command handlers; see apply_internal.h. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/apply_internal.h"

#define EFFECTS_FIRST 64

int apply_get_row(struct apply_context *a, enum txn_table table, const struct row_key *key, struct slice *ret_value) {
    CHECK(key->size > 0 && key->size <= TXN_KEY_MAX);
    return txn_get(a->t, table, row_key_slice(key), ret_value);
}

bool apply_tolerates_corruption(const struct apply_context *a, int status) {
    if (!a->effects->alone || (status != ERR_DAMAGED && status != ERR_CORRUPT)) {
        return false;
    }
    a->effects->verdict = VERDICT_CORRUPT;
    return true;
}

int apply_put_row(struct apply_context *a, enum txn_table table, const struct row_key *key) {
    int rc = a->row.error;
    if (rc == 0) {
        CHECK(a->row.size > 0);
        rc = txn_put(a->t, table, row_key_slice(key), (struct slice){a->row.bytes, a->row.size});
    }
    buf_clear(&a->row);
    return rc;
}

int apply_del_row(struct apply_context *a, enum txn_table table, const struct row_key *key) {
    int rc = txn_del(a->t, table, row_key_slice(key));
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int effects_grow(struct machine_effects *e) {
    size_t capacity = e->capacity ? 2 * e->capacity : EFFECTS_FIRST;
    if (capacity > MACHINE_EFFECTS_MAX) {
        return ERR_TOO_LARGE;
    }
    struct machine_effect *items = realloc(e->items, capacity * sizeof(*items));
    if (!items) {
        return ERR_NOMEM;
    }
    e->items = items;
    e->capacity = capacity;
    return 0;
}

int apply_add_effect(struct apply_context *a, enum machine_effect_kind kind, const struct digest *d,
                     const struct version *v) {
    struct machine_effects *e = a->effects;
    CHECK(e->count <= e->capacity);
    if (e->count == e->capacity) {
        int rc = effects_grow(e);
        if (rc != 0) {
            return rc;
        }
    }
    e->items[e->count] = (struct machine_effect){.kind = kind, .index = a->index};
    if (d) {
        e->items[e->count].digest = *d;
    }
    if (v) {
        e->items[e->count].version = *v;
    }
    e->count++;
    return 0;
}

void machine_effects_release(struct machine_effects *e) {
    CHECK(e->count <= e->capacity);
    free(e->items);
    *e = (struct machine_effects){0};
}
