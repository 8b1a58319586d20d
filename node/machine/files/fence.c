/* Fences (I15). A name records the lock and the highest fencing token with which it was written. A lock's token only
 * rises, so a writer with a lower token has lost the lock and is refused. A writer without a token is refused too,
 * unless it removes the fence with FENCE_NONE. A fence never expires, because a writer may be paused for any length of
 * time. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/contents.h"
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
    if (schema_decode(&value_schema, value.bytes, value.size, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

/* Sets *ret_status if the stored fence refuses the writer: ERR_REFUSED if it has no token, ERR_IN_USE if it names
 * another lock, and ERR_STALE if its token is older. */
static int check_row(struct apply_context *context, const struct row_key *key, const struct fence *fence,
                     int *ret_status) {
    struct slice value;
    struct fence_value seen;
    *ret_status = 0;
    if (fence->token == FENCE_NONE) {
        return 0;
    }
    int rc = apply_get_row(context, TABLE_FENCES, key, &value);
    if (rc != 0) {
        return ignore_not_found(rc);
    }
    if (decode(value, &seen) != 0) {
        return ERR_CORRUPT;
    }
    if (fence->token == 0) {
        *ret_status = ERR_REFUSED;
    } else if (memcmp(&seen.fence.lock, &fence->lock, sizeof(fence->lock)) != 0) {
        *ret_status = ERR_IN_USE;
    } else if (fence->token < seen.fence.token) {
        *ret_status = ERR_STALE;
    }
    return 0;
}

int machine_fence_check(struct apply_context *context, const struct name *name, const struct fence *fence,
                        int *ret_status) {
    struct row_key key;
    row_key_name(name, &key);
    return check_row(context, &key, fence, ret_status);
}

static int put_row(struct apply_context *context, const struct row_key *key, const struct fence *fence) {
    CHECK(fence->token != 0 && fence->token != FENCE_NONE);
    schema_encode(&value_schema, &(const struct fence_value){.fence = *fence, .stamp_ms = context->stamp_ms},
                  &context->row);
    return apply_put_row(context, TABLE_FENCES, key);
}

int machine_fence_see(struct apply_context *context, const struct name *name, const struct fence *fence) {
    struct row_key key;
    if (fence->token == 0) {
        return 0;
    }
    row_key_name(name, &key);
    if (fence->token == FENCE_NONE) {
        return apply_del_row(context, TABLE_FENCES, &key);
    }
    return put_row(context, &key, fence);
}

int fence_row_check(struct slice value) {
    struct fence_value decoded;
    if (decode(value, &decoded) != 0) {
        return ERR_PROTOCOL;
    }
    return 0;
}

int contents_decode_fence(struct slice value, struct fence *out) {
    struct fence_value decoded;
    TRY(decode(value, &decoded));
    *out = decoded.fence;
    return 0;
}

/* ---- the command ---- */

static int name_fence(struct apply_context *context, const struct command *command, struct command_result *result) {
    TRY(machine_flat_check(context->txn, &command->u.fence.name, &result->status));
    if (result->status != 0) {
        return 0;
    }
    TRY(machine_fence_check(context, &command->u.fence.name, &command->u.fence.fence, &result->status));
    if (result->status != 0) {
        return 0;
    }
    return machine_fence_see(context, &command->u.fence.name, &command->u.fence.fence);
}

static const struct field fence_fields[] = {F_OWN(struct command, u.fence.name, field_name),
                                            F_STRUCT(struct command, u.fence.fence, fence_schema)};

static bool fence_valid(const struct command *command) {
    return command->u.fence.fence.token > 0;
}

static bool fence_belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, name_position(&command->u.fence.name));
}

static void claim_fence(const struct command *command, struct claims *out) {
    claims_name(&command->u.fence.name, true, out);
}

const struct command_row command_name_fence = {COMMAND_FIELDS(fence_fields), .valid = fence_valid,
                                               .belongs = fence_belongs, .apply = name_fence, .claims = claim_fence};

/* ---- the fence of one name ---- */

/* QUERY_FENCES can only list the fences after an id. To find the name's own fence first, start after the greatest id
 * below it: drop a final zero byte, or else decrement the last byte and pad with 0xff. */
struct query query_fence_of(const struct name *name, uint8_t after[FENCE_ID_MAX]) {
    struct row_key key;
    row_key_name(name, &key);
    CHECK(key.size > FENCE_ID_MIN && key.size <= FENCE_ID_MAX);
    const size_t last = key.size - 1;
    memset(after, UINT8_MAX, FENCE_ID_MAX);
    memcpy(after, key.bytes, key.size);
    if (after[last] == 0) {
        return (struct query){.kind = QUERY_FENCES, .u.after_fence = {after, last}};
    }
    after[last]--;
    return (struct query){.kind = QUERY_FENCES, .u.after_fence = {after, FENCE_ID_MAX}};
}

bool page_has_fence_of(struct page_reader *page, const struct name *name) {
    struct fence_entry first;
    struct row_key key;
    if (page->left == 0 || page_fence_next(page, &first) != 0) {
        return false;
    }
    row_key_name(name, &key);
    return first.id.size == key.size && memcmp(first.id.bytes, key.bytes, key.size) == 0;
}

/* ---- backup and restore ---- */

int machine_fences(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page) {
    struct row_key at, last;
    struct slice key = {0}, value;
    struct fence_value seen;
    machine_range(arc, &at, &last);
    if (query->u.after_fence.size > 0) {
        row_key_set(&at, (struct slice){query->u.after_fence.bytes, query->u.after_fence.size});
    }

    int rc = txn_next(txn, TABLE_FENCES, row_key_slice(&at), &key, &value);
    while (seek_has_row(rc)) {
        if (key.size >= FENCE_ID_MIN && !machine_arc_holds(arc, get_u64(key.bytes))) {
            return 0;
        }
        if (rc != 0) {
            return rc;
        }
        if (!page_has_space(page)) {
            return 0;
        }
        if (key.size < FENCE_ID_MIN || key.size > FENCE_ID_MAX || decode(value, &seen) != 0) {
            return ERR_CORRUPT;
        }
        page_put_fence(page, &(const struct fence_entry){{key.bytes, key.size}, seen.fence});
        rc = txn_next(txn, TABLE_FENCES, key, &key, &value);
    }
    return rc;
}

static int fence_load(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct fence_entry *entry = &command->u.loaded;
    struct row_key key;
    row_key_set(&key, (struct slice){entry->id.bytes, entry->id.size});
    TRY(check_row(context, &key, &entry->fence, &result->status));
    if (result->status != 0) {
        return 0;
    }
    return put_row(context, &key, &entry->fence);
}

static const struct field load_fields[] = {F_PART(struct command, u.loaded, fence_entry_schema)};

static bool loaded_belongs(const struct machine_arc *arc, const struct command *command) {
    const struct fence_entry *entry = &command->u.loaded;
    return entry->id.size > FENCE_ID_MIN && machine_arc_holds(arc, get_u64(entry->id.bytes)) &&
           entry->fence.token != 0 && entry->fence.token != FENCE_NONE;
}

const struct command_row command_fence_load = {COMMAND_FIELDS(load_fields), .belongs = loaded_belongs,
                                               .apply = fence_load};
