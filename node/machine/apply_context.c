/* Row access and effects for command handlers; see apply_internal.h. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/apply_internal.h"
#include "node/machine/change_notes.h"

#define EFFECTS_FIRST 64

struct effect_name {
    struct effect_name *next;
    char text[];
};

int apply_get_row(struct apply_context *context, enum txn_table table, const struct row_key *key,
                  struct slice *ret_value) {
    CHECK(key->size > 0 && key->size <= TXN_KEY_MAX);
    return txn_get(context->txn, table, row_key_slice(key), ret_value);
}

bool apply_tolerates_corruption(const struct apply_context *context, int status) {
    if (!context->effects->alone || (status != ERR_DAMAGED && status != ERR_CORRUPT)) {
        return false;
    }
    context->effects->verdict = VERDICT_CORRUPT;
    return true;
}

int apply_ignore_corruption(const struct apply_context *context, int status) {
    if (apply_tolerates_corruption(context, status)) {
        return 0;
    }
    return status;
}

int apply_put_row(struct apply_context *context, enum txn_table table, const struct row_key *key) {
    CHECK(context->row.size > 0 || context->row.error != 0);
    const int rc = row_put_encoded(context->txn, table, row_key_slice(key), &context->row);
    buf_clear(&context->row);
    return rc;
}

int apply_del_row(struct apply_context *context, enum txn_table table, const struct row_key *key) {
    return ignore_not_found(txn_del(context->txn, table, row_key_slice(key)));
}

static int effects_grow(struct machine_effects *effects) {
    size_t capacity = effects->capacity ? 2 * effects->capacity : EFFECTS_FIRST;
    if (capacity > MACHINE_EFFECTS_MAX) {
        return ERR_TOO_LARGE;
    }
    struct machine_effect *items = realloc(effects->items, capacity * sizeof(*items));
    if (!items) {
        return ERR_NOMEM;
    }
    effects->items = items;
    effects->capacity = capacity;
    return 0;
}

int apply_add_effect(struct apply_context *context, enum machine_effect_kind kind, const struct digest *digest,
                     const struct version *version) {
    struct machine_effects *effects = context->effects;
    CHECK(effects->count <= effects->capacity);
    if (effects->count == effects->capacity) {
        TRY(effects_grow(effects));
    }
    effects->items[effects->count] = (struct machine_effect){.kind = kind, .index = context->index};
    if (digest) {
        effects->items[effects->count].digest = *digest;
    }
    if (version) {
        effects->items[effects->count].version = *version;
    }
    effects->count++;
    return 0;
}

int apply_name_effect(struct apply_context *context, const struct name *name) {
    struct machine_effects *effects = context->effects;
    char text[NAME_TEXT_MAX + 1];
    CHECK(effects->count > 0);
    const size_t size = name_text(name, text) + 1;
    struct effect_name *copy = malloc(sizeof(*copy) + size);
    if (!copy) {
        return ERR_NOMEM;
    }
    memcpy(copy->text, text, size);
    copy->next = effects->names;
    effects->names = copy;
    effects->items[effects->count - 1].name = copy->text;
    return 0;
}

void apply_note(struct apply_context *context, const struct name *name, struct changed_row row) {
    const struct change_note note = {
        context->index, (uint8_t)name_partition(name), {name->bucket, name->bucket_size}, row};
    change_note_put(&note, &context->effects->notes);
}

void apply_note_name(struct apply_context *context, const struct name *name) {
    if (!name_is_upload(name)) {
        apply_note(context, name, (struct changed_row){CHANGED_KEY, {name->key, name->key_size}});
    }
}

void machine_effects_release(struct machine_effects *effects) {
    CHECK(effects->count <= effects->capacity);
    while (effects->names) {
        struct effect_name *name = effects->names;
        effects->names = name->next;
        free(name);
    }
    free(effects->items);
    buf_release(&effects->notes);
    *effects = (struct machine_effects){0};
}
