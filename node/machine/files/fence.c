/* Fences (I15). A name records the lock and the highest fencing token with which it was written. A lock's token only
 * rises, so a writer with a lower token has lost the lock and is refused. A writer without a token is refused too,
 * unless it removes the fence with FENCE_NONE. A fence never expires, because a writer may be paused for any length of
 * time. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/page_internal.h"
#include "node/machine/fs/layout_internal.h"

_Static_assert(FENCE_ID_MAX <= TXN_KEY_MAX &&
                   FENCE_ID_MAX == FENCE_ID_MIN + 1 + NAME_BUCKET_MAX + NAME_INDEX_KEY + DIGEST_SIZE,
               "the id of a fence is the key of its row");

struct fence_value {
    struct fence fence;
    uint64_t stamp_ms;
};
static const struct field value_fields[] = {F_PART(struct fence_value, fence, fence_schema),
                                            F_UINT(struct fence_value, stamp_ms)};
static const struct schema value_schema = {SCHEMA(struct fence_value, value_fields)};

static int decode(struct slice value, struct fence_value *out) {
    return schema_decode(&value_schema, value.bytes, value.size, out) == 0 ? 0 : ERR_CORRUPT;
}

static int check_row(struct apply_context *a, const struct row_key *key, const struct fence *f, int *ret_status) {
    struct slice value;
    struct fence_value seen;
    *ret_status = 0;
    if (f->token == FENCE_NONE) {
        return 0;
    }
    int rc = apply_get_row(a, TABLE_FENCES, key, &value);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    if (decode(value, &seen) != 0) {
        return ERR_CORRUPT;
    }
    if (f->token == 0) {
        *ret_status = ERR_REFUSED;
    } else if (memcmp(&seen.fence.lock, &f->lock, sizeof(f->lock)) != 0) {
        *ret_status = ERR_IN_USE;
    } else if (f->token < seen.fence.token) {
        *ret_status = ERR_STALE;
    }
    return 0;
}

int machine_fence_check(struct apply_context *a, const struct name *n, const struct fence *f, int *ret_status) {
    struct row_key key;
    row_key_name(n, &key);
    return check_row(a, &key, f, ret_status);
}

static int put_row(struct apply_context *a, const struct row_key *key, const struct fence *f) {
    schema_encode(&value_schema, &(const struct fence_value){.fence = *f, .stamp_ms = a->stamp_ms}, &a->row);
    return apply_put_row(a, TABLE_FENCES, key);
}

int machine_fence_see(struct apply_context *a, const struct name *n, const struct fence *f) {
    struct row_key key;
    if (f->token == 0) {
        return 0;
    }
    row_key_name(n, &key);
    return f->token == FENCE_NONE ? apply_del_row(a, TABLE_FENCES, &key) : put_row(a, &key, f);
}

int fence_row_check(struct slice value) {
    struct fence_value v;
    return decode(value, &v) == 0 ? 0 : ERR_PROTOCOL;
}

/* ---- the command ---- */

static int name_fence(struct apply_context *a, const struct command *c, struct command_result *r) {
    int rc = machine_flat_check(a->t, &c->u.fence.name, &r->status);
    rc = rc || r->status ? rc : machine_fence_check(a, &c->u.fence.name, &c->u.fence.fence, &r->status);
    return rc == 0 && r->status == 0 ? machine_fence_see(a, &c->u.fence.name, &c->u.fence.fence) : rc;
}

static const struct field fence_fields[] = {F_OWN(struct command, u.fence.name, field_name),
                                            F_STRUCT(struct command, u.fence.fence, fence_schema)};

static bool fence_valid(const struct command *c) {
    return c->u.fence.fence.token > 0;
}

static bool fence_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.fence.name));
}

static void claim_fence(const struct command *c, struct claims *out) {
    claims_name(&c->u.fence.name, true, out);
}

const struct command_row command_name_fence = {COMMAND_FIELDS(fence_fields), .valid = fence_valid,
                                               .belongs = fence_belongs, .apply = name_fence, .claims = claim_fence};

/* ---- the fence of one name ---- */

/* The query starts after the greatest id that sorts before the name's. */
struct query query_fence_of(const struct name *n, uint8_t after[FENCE_ID_MAX]) {
    struct row_key key;
    row_key_name(n, &key);
    CHECK(key.size > FENCE_ID_MIN && key.size <= FENCE_ID_MAX);
    const size_t last = key.size - 1;
    memset(after, UINT8_MAX, FENCE_ID_MAX);
    memcpy(after, key.bytes, key.size);
    if (after[last] == 0) {
        return (struct query){.kind = QUERY_FENCES, .after_fence = {after, last}};
    }
    after[last]--;
    return (struct query){.kind = QUERY_FENCES, .after_fence = {after, FENCE_ID_MAX}};
}

bool page_has_fence_of(struct page_reader *p, const struct name *n) {
    struct fence_entry first;
    struct row_key key;
    if (p->left == 0 || page_fence_next(p, &first) != 0) {
        return false;
    }
    row_key_name(n, &key);
    return first.id.size == key.size && memcmp(first.id.bytes, key.bytes, key.size) == 0;
}

/* ---- backup and restore ---- */

int machine_fences(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page) {
    struct row_key at, last;
    struct slice key = {0}, value;
    struct fence_value seen;
    machine_range(arc, &at, &last);
    if (q->after_fence.size > 0) {
        row_key_set(&at, (struct slice){q->after_fence.bytes, q->after_fence.size});
    }
    int rc = txn_next(t, TABLE_FENCES, row_key_slice(&at), &key, &value);
    while (rc == 0 || rc == ERR_DAMAGED) {
        if (key.size >= FENCE_ID_MIN && !machine_arc_holds(arc, get_u64(key.bytes))) {
            return 0;
        }
        if (rc != 0 || !page_has_space(page)) {
            return rc;
        }
        if (key.size < FENCE_ID_MIN || key.size > FENCE_ID_MAX || decode(value, &seen) != 0) {
            return ERR_CORRUPT;
        }
        page_put_fence(page, &(const struct fence_entry){{key.bytes, key.size}, seen.fence});
        rc = txn_next(t, TABLE_FENCES, key, &key, &value);
    }
    return rc;
}

static int fence_load(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct fence_entry *e = &c->u.loaded;
    struct row_key key;
    row_key_set(&key, (struct slice){e->id.bytes, e->id.size});
    int rc = check_row(a, &key, &e->fence, &r->status);
    return rc == 0 && r->status == 0 ? put_row(a, &key, &e->fence) : rc;
}

static const struct field load_fields[] = {F_PART(struct command, u.loaded, fence_entry_schema)};

static bool loaded_belongs(const struct machine_arc *arc, const struct command *c) {
    const struct fence_entry *e = &c->u.loaded;
    return e->id.size > FENCE_ID_MIN && machine_arc_holds(arc, get_u64(e->id.bytes)) && e->fence.token != 0 &&
           e->fence.token != FENCE_NONE;
}

const struct command_row command_fence_load = {COMMAND_FIELDS(load_fields), .belongs = loaded_belongs,
                                               .apply = fence_load};
