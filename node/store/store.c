/* Dispatches the calls on a store to its implementation. */
#include "node/store/store.h"

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/store_impl.h"

void store_close(struct store *s) {
    if (s) {
        s->ops->close(s);
    }
}

int store_begin(struct store *s, bool write, struct txn **ret_txn) {
    struct txn *t;
    TRY(s->ops->begin(s, write, &t));
    CHECK(t->ops);
    CHECK(t->write == write);
    *ret_txn = t;
    return 0;
}

int store_commit(struct txn *t) {
    int rc = t->error;
    if (rc == 0) {
        rc = deferred_write(t);
    }
    deferred_release(t);
    if (rc != 0) {
        t->ops->abort(t);
        return rc;
    }
    return t->ops->commit(t);
}

void store_abort(struct txn *t) {
    deferred_release(t);
    t->ops->abort(t);
}

uint64_t store_txn_bytes(const struct txn *t) {
    return t->written_bytes;
}

uint64_t store_txn_dirty_bytes(const struct txn *t) {
    return t->page_bytes > 0 ? MIN(t->page_bytes, t->written_bytes) : t->written_bytes;
}

void store_limit_txn(struct txn *t, uint64_t space_bytes) {
    CHECK(t->write && space_bytes > 0);
    t->space_bytes = space_bytes;
}

uint64_t store_used_bytes(const struct store *s) {
    return s->ops->used_bytes(s);
}

uint64_t store_spare_bytes(const struct store *s) {
    if (!s->ops->spare_bytes) {
        return 0;
    }
    return s->ops->spare_bytes(s);
}

bool store_return_space(struct store *s, bool all) {
    if (!s->ops->give_back) {
        return false;
    }
    return s->ops->give_back(s, all);
}

int store_reclaim(struct store *s, uint64_t allowed_bytes, uint64_t step_bytes) {
    if (!s->ops->reclaim) {
        return 0;
    }
    return s->ops->reclaim(s, allowed_bytes, step_bytes);
}

uint64_t store_position(const struct store *s) {
    if (!s->ops->position) {
        return 0;
    }
    return s->ops->position(s);
}

bool store_checking(const struct store *s) {
    return s->ops->checking && s->ops->checking(s);
}

int store_check_slice(struct store *s) {
    CHECK(store_checking(s));
    return s->ops->check_slice(s);
}

void store_allow_heads(struct store *s) {
    if (s->ops->allow_heads) {
        s->ops->allow_heads(s);
    }
}

void store_suspect(struct store *s) {
    if (s->ops->suspect) {
        s->ops->suspect(s);
    }
}

bool store_in_place(const struct store *s) {
    return !s->ops->in_place || s->ops->in_place(s);
}

void store_visit_files(struct store *s, store_file_visit *visit, void *ctx) {
    if (s && s->ops->visit_files) {
        s->ops->visit_files(s, visit, ctx);
    }
}

void store_settle(struct store *s) {
    if (s->ops->settle) {
        s->ops->settle(s);
    }
}

int store_table_digest(struct txn *t, enum txn_table table, struct digest *out) {
    struct digest sum = {{0}};
    struct slice key = {0};
    struct slice value;
    int rc = txn_seek(t, table, key, &key, &value);
    while (rc == 0) {
        const struct digest_part parts[] = {
            {sum.bytes, sizeof(sum.bytes)}, {key.bytes, key.size}, {value.bytes, value.size}};
        struct digest next;
        digest_of_parts(parts, COUNT_OF(parts), &next);
        sum = next;
        rc = txn_next(t, table, key, &key, &value);
    }
    if (rc == ERR_NOT_FOUND) {
        *out = sum;
        return 0;
    }
    return rc;
}
