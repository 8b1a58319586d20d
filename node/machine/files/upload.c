/* The commands that change multipart uploads. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/upload_internal.h"

#define DROP_PARTS_MAX 256        /* Limit on the parts that one command releases. */
#define DROP_BYTES_MAX (1u << 20) /* Limit on the bytes of their rows. */

static struct name upload_of(const struct command *c) {
    struct name n = c->u.put.name;
    if (!name_is_upload(&n)) {
        CHECK(name_set_upload(&n, c->u.put.completes.upload.bytes, 0) == 0);
    }
    return n;
}

static int put_state(struct apply_context *a, const struct name *n, const struct upload_state *state) {
    struct row_key key;
    upload_state_row(n, state, &key, &a->row);
    return apply_put_row(a, TABLE_NAMES, &key);
}

/* An upload whose state is corrupt on its only replica counts as aborted. */
static int get_state(struct apply_context *a, const struct name *n, struct upload_state *out) {
    int rc = upload_state_get(a->t, n, out);
    if (rc == ERR_NOT_FOUND || apply_tolerates_corruption(a, rc)) {
        *out = (struct upload_state){.phase = UPLOAD_ABORTED};
        return 0;
    }
    return rc;
}

/* ---- parts ---- */

/* Queues the chunks of the part with this row key for release, and deletes its row. */
static int drop_part(struct apply_context *a, const struct name *n, const struct row_key *key,
                     struct bucket_partition *s, size_t *row_bytes) {
    struct slice value = {0};
    struct name_head head = {0};
    int rc = apply_get_row(a, TABLE_NAMES, key, &value);
    if (rc == 0 && name_head_decode(value, &head) != 0) {
        rc = ERR_CORRUPT;
    }
    if (apply_tolerates_corruption(a, rc)) {
        s->unsure = true;
        return apply_del_row(a, TABLE_NAMES, key);
    }
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    *row_bytes += value.size;
    machine_count_subtract(&s->value.count.bytes, head.size);
    rc = head.is_inline ? 0 : machine_outbox_add(a, n, &head.version, head.chunks);
    return rc ? rc : apply_del_row(a, TABLE_NAMES, key);
}

static int drop_parts(struct apply_context *a, const struct name *n, struct bucket_partition *s, bool *ret_more) {
    struct row_key at, state;
    size_t bytes = 0;
    row_key_part(n, 0, &at);
    row_key_part(n, UPLOAD_STATE_PART, &state);
    for (uint32_t count = 0;; count++) {
        struct slice key = {0};
        int rc = txn_next(a->t, TABLE_NAMES, row_key_slice(&at), &key, NULL);
        *ret_more = rc == 0 && slice_compare(key, row_key_slice(&state)) < 0;
        if (!*ret_more || count == DROP_PARTS_MAX || bytes >= DROP_BYTES_MAX) {
            return rc == ERR_NOT_FOUND ? 0 : rc;
        }
        row_key_set(&at, key);
        rc = drop_part(a, n, &at, s, &bytes);
        if (rc != 0) {
            return rc;
        }
    }
}

/* Leaves the upload in a closed state, and releases as much of it as one command may. */
static int close_upload(struct apply_context *a, const struct name *n, const struct upload_state *state,
                        struct bucket_partition *s, bool *ret_more) {
    struct row_key key;
    CHECK(state->phase != UPLOAD_OPEN && n->part == 0);
    row_key_name(n, &key);
    int rc = apply_del_row(a, TABLE_NAMES, &key);
    rc = rc ? rc : drop_parts(a, n, s, ret_more);
    if (rc != 0) {
        return rc;
    }
    if (*ret_more || state->deadline_ms > a->stamp_ms) {
        return put_state(a, n, state);
    }
    row_key_part(n, UPLOAD_STATE_PART, &key);
    return apply_del_row(a, TABLE_NAMES, &key);
}

/* ---- NAME_PUT ---- */

int machine_upload_check(struct apply_context *a, const struct command *c, struct command_result *r,
                         bool *ret_repeats) {
    const bool completes = !name_is_upload(&c->u.put.name);
    const struct name n = upload_of(c);
    struct upload_state state;
    *ret_repeats = false;
    int rc = get_state(a, &n, &state);
    if (rc != 0) {
        return rc;
    }
    if (a->embedded) {
        r->status = ERR_INVALID; /* A transaction could not keep the upload open until its decision. */
    } else if (!completes && n.part == 0) {
        r->status = state.deadline_ms > 0 ? ERR_EXISTS : 0;
    } else if (completes && upload_is_completed_by(&state, &c->u.put.completes.pieces)) {
        *ret_repeats = true;
        r->version = state.version;
        r->modified_ms = state.modified_ms;
        r->flags = state.flags;
    } else if (state.phase != UPLOAD_OPEN) {
        r->status = ERR_NOT_FOUND;
    }
    return 0;
}

int machine_upload_add(struct apply_context *a, const struct command *c, struct bucket_partition *s) {
    const struct name *n = &c->u.put.name;
    struct row_key key;
    size_t bytes = 0;
    row_key_name(n, &key);
    int rc = n->part > 0 ? drop_part(a, n, &key, s, &bytes) : 0;
    s->value.count.bytes += c->u.put.size;
    const struct upload_state state = {.phase = UPLOAD_OPEN, .deadline_ms = a->stamp_ms + UPLOAD_IDLE_MS};
    return rc ? rc : put_state(a, n, &state);
}

int machine_upload_complete(struct apply_context *a, const struct command *c, const struct command_result *r,
                            struct bucket_partition *s) {
    const struct name n = upload_of(c);
    const struct upload_state state = {.phase = UPLOAD_COMPLETED,
                                       .deadline_ms = a->stamp_ms + UPLOAD_RESULT_MS,
                                       .pieces = c->u.put.completes.pieces,
                                       .version = c->u.put.version,
                                       .size = c->u.put.size,
                                       .modified_ms = r->modified_ms,
                                       .flags = r->flags};
    bool more = false;
    return close_upload(a, &n, &state, s, &more);
}

/* ---- UPLOAD_END ---- */

static int upload_end(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.upload.name;
    struct upload_state state;
    struct bucket_partition s;
    CHECK(c->kind == COMMAND_UPLOAD_END);
    int rc = get_state(a, n, &state);
    if (rc != 0) {
        return rc;
    }
    if (c->u.upload.aborts && state.phase != UPLOAD_OPEN) {
        r->status = ERR_NOT_FOUND;
        return 0;
    }
    if (state.phase == UPLOAD_OPEN && !c->u.upload.aborts && state.deadline_ms > a->stamp_ms) {
        return 0;
    }
    if (state.phase == UPLOAD_OPEN) {
        state = (struct upload_state){.phase = UPLOAD_ABORTED, .deadline_ms = a->stamp_ms};
    }
    rc = machine_partition_get(a, n->bucket, n->bucket_size, name_partition(n), &s);
    rc = rc ? rc : close_upload(a, n, &state, &s, &r->live);
    return rc ? rc : machine_partition_put(a, &s);
}

static const struct field end_fields[] = {F_OWN(struct command, u.upload.name, field_any_name),
                                          F_BOOL(struct command, u.upload.aborts)};

static bool end_valid(const struct command *c) {
    return name_is_upload(&c->u.upload.name) && c->u.upload.name.part == 0;
}

static bool end_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.upload.name));
}

const struct command_row command_upload_end = {COMMAND_FIELDS(end_fields), .valid = end_valid, .belongs = end_belongs,
                                               .apply = upload_end};
