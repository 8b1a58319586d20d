/* Transactions within one space. All steps see the state from before the transaction. A first pass evaluates them and
 * finds any reason for a refusal, and a second pass writes. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/spaces/space_internal.h"

#define NUMBER_TEXT 21 /* of an int64_t, with its sign and terminator */
#define TRIM_LEAST 8   /* Number of old changes that any writing command may trim. */
#define TRIM_TIMES 2   /* Additional changes that it may trim for each change that it makes. */
#define ROWS_BYTES_MAX (2 * SPACE_TXN_MAX)

struct transacting {
    struct apply_context *a;
    const struct digest *id;
    struct space_text name;
    struct space_state state;
    struct space_response response;
    struct buf rows; /* The rows of the response. */
    uint32_t row_count;
    uint64_t removals, removed_bytes; /* Number and total length of the keys to remove. */
    int64_t growth;                   /* Change in the space's size, in bytes. */
    uint64_t granted;                 /* The lease that it grants, or 0. */
    bool leases;                      /* A lease was granted or released. */
    struct space_excess excess;       /* The limit that refused it, if any. */
    struct {
        uint64_t lease;
        size_t key_size;
    } attached[SPACE_STEPS_MAX]; /* The keys that it attaches to existing leases. */
    uint32_t attached_count;
};

/* ---- comparisons ---- */

static int get_item(const struct transacting *x, struct space_text key, struct space_item *out) {
    struct row_key at;
    space_key_item(x->id, key, &at);
    int rc = space_item_get(x->a->t, &at, out);
    if (rc == ERR_NOT_FOUND) {
        *out = (struct space_item){0};
        return 0;
    }
    return rc;
}

static bool relates(enum space_relation relation, int order) {
    switch (relation) {
    case SPACE_EQUAL:
        return order == 0;
    case SPACE_UNEQUAL:
        return order != 0;
    case SPACE_LESS:
        return order < 0;
    default:
        return order > 0;
    }
}

static bool holds(const struct space_step *s, const struct space_item *item) {
    const uint64_t numbers[SPACE_IF_KINDS] = {[SPACE_IF_CREATED] = item->created,
                                              [SPACE_IF_CHANGED] = item->changed,
                                              [SPACE_IF_VERSION] = item->version,
                                              [SPACE_IF_LEASE] = item->lease};
    if (s->kind != SPACE_IF_VALUE) {
        uint64_t there = numbers[s->kind];
        return relates(s->relation, (there > s->number) - (there < s->number));
    }
    if (item->version == 0) {
        return s->relation == SPACE_UNEQUAL;
    }
    const struct slice there = {item->value.bytes, item->value.size}, requested = {s->value.bytes, s->value.size};
    return relates(s->relation, slice_compare(there, requested));
}

static int compare(struct transacting *x, const struct space_step *steps, uint32_t count) {
    x->response.held = true;
    for (uint32_t i = 0; i < count && x->response.held; i++) {
        struct space_item item;
        int rc = steps[i].when == SPACE_IF ? get_item(x, steps[i].keys.key, &item) : 0;
        if (rc != 0) {
            return rc;
        }
        x->response.held = steps[i].when != SPACE_IF || holds(&steps[i], &item);
    }
    return 0;
}

/* ---- first pass: planning and limits ---- */

/* The first exceeded limit refuses the transaction. */
static void check_limit(struct transacting *x, enum space_limit limit, uint64_t requested, uint64_t most) {
    if (x->response.status == 0 && requested > most) {
        x->response.status = limit == SPACE_LIMIT_BYTES || limit == SPACE_LIMIT_LEASES ? ERR_FULL : ERR_TOO_LARGE;
        x->excess = (struct space_excess){(uint8_t)limit, requested, most};
    }
}

static void response_row(struct transacting *x, uint32_t step, struct space_text key, const struct space_item *item) {
    const struct space_row row = {.step = step,
                                  .key = key,
                                  .value = item->value,
                                  .created = item->created,
                                  .changed = item->changed,
                                  .version = item->version,
                                  .lease = item->lease};
    space_row_encode(&row, &x->rows);
    x->row_count++;
}

/* Returns as many matching keys as fit in the response. */
static int plan_get(struct transacting *x, uint32_t step, const struct space_step *s) {
    struct space_walk w = {.t = x->a->t, .id = x->id, .keys = &s->keys};
    struct space_text key;
    struct space_item item;
    int rc = space_walk_next(&w, &key, &item);
    for (uint64_t count = 0; rc == 0; count++) {
        bool most = s->number > 0 && count == s->number;
        if (most || x->row_count >= SPACE_ROWS_MAX - SPACE_STEPS_MAX ||
            x->rows.size + space_cost(key, item.value.size) > SPACE_READ_BYTES_MAX) {
            x->response.more = true;
            break;
        }
        response_row(x, step, key, &item);
        rc = space_walk_next(&w, &key, &item);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int plan_remove(struct transacting *x, const struct space_step *s) {
    struct space_walk w = {.t = x->a->t, .id = x->id, .keys = &s->keys};
    struct space_text key;
    struct space_item item;
    int rc = 0;
    while (x->removals <= SPACE_REMOVE_MAX && (rc = space_walk_next(&w, &key, &item)) == 0) {
        x->growth -= (int64_t)space_cost(key, item.value.size);
        x->removals++;
        x->removed_bytes += key.size;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Parses a decimal number, which must be in canonical form. */
static bool number_of(struct space_bytes text, int64_t *out) {
    char digits[NUMBER_TEXT] = "", again[NUMBER_TEXT];
    if (text.size == 0 || text.size >= sizeof(digits)) {
        return false;
    }
    memcpy(digits, text.bytes, text.size);
    *out = strtoll(digits, NULL, 10);
    (void)snprintf(again, sizeof(again), "%" PRId64, *out);
    return strcmp(digits, again) == 0;
}

static bool sum_of(const struct space_step *s, const struct space_item *item, int64_t *out) {
    int64_t number = 0;
    return (item->version == 0 || number_of(item->value, &number)) && !__builtin_add_overflow(number, s->add, out) &&
           *out >= s->least && *out <= s->most;
}

/* A key to write, with its old and new items. */
struct writing {
    struct space_text key;
    struct space_item now, next;
    char line_key[SPACE_KEY_MAX + 1], number[NUMBER_TEXT];
};

/* Computes a step's write. Returns ERR_PRECONDITION if SPACE_ADD finds no number, or its sum is out of range. */
static int write_of(const struct transacting *x, const struct space_step *s, struct writing *w) {
    int64_t sum = 0;
    w->key = s->keys.key;
    if (s->kind == SPACE_PUT_SEQUENTIAL) {
        int size = snprintf(w->line_key, sizeof(w->line_key), "%.*s%016" PRIx64, (int)w->key.size, w->key.bytes,
                            x->a->revision);
        w->key = (struct space_text){w->line_key, (size_t)size};
    }
    int rc = get_item(x, w->key, &w->now);
    if (rc == 0 && s->kind == SPACE_ADD && !sum_of(s, &w->now, &sum)) {
        rc = ERR_PRECONDITION;
    }
    w->next = (struct space_item){.value = s->value,
                                  .created = w->now.version > 0 ? w->now.created : x->a->revision,
                                  .changed = x->a->revision,
                                  .version = w->now.version + 1,
                                  .lease = s->number == LEASE_NEW ? x->granted : s->number};
    if (s->kind == SPACE_ADD) {
        int size = snprintf(w->number, sizeof(w->number), "%" PRId64, sum);
        w->next.value = (struct space_bytes){(const uint8_t *)w->number, (size_t)size};
    }
    return rc;
}

/* The lease must exist, and stay within its limits with all keys that this transaction attaches to it. */
static int check_lease(struct transacting *x, const struct writing *w) {
    struct lease_value v = {0};
    uint64_t lease = w->next.lease;
    if (lease == 0 || lease == x->granted) {
        return 0;
    }
    int rc = lease_get(x->a, x->id, lease, &v);
    if (rc == ERR_NOT_FOUND) {
        x->response.status = ERR_EXPIRED;
        return 0;
    }
    if (rc != 0 || lease == w->now.lease) {
        return rc;
    }
    x->attached[x->attached_count].lease = lease;
    x->attached[x->attached_count++].key_size = w->key.size;
    for (uint32_t i = 0; i < x->attached_count; i++) {
        if (x->attached[i].lease == lease) {
            v.keys++;
            v.bytes += (uint32_t)x->attached[i].key_size;
        }
    }
    check_limit(x, SPACE_LIMIT_LEASE_KEYS, v.keys, LEASE_KEYS_MAX);
    check_limit(x, SPACE_LIMIT_LEASE_BYTES, v.bytes, SPACE_REMOVE_BYTES);
    return 0;
}

static int plan_put(struct transacting *x, uint32_t step, const struct space_step *s) {
    struct writing w;
    int rc = write_of(x, s, &w);
    if (rc != 0) {
        x->response.status = rc == ERR_PRECONDITION ? rc : 0;
        return rc == ERR_PRECONDITION ? 0 : rc;
    }
    x->growth += (int64_t)space_cost(w.key, w.next.value.size);
    x->growth -= w.now.version > 0 ? (int64_t)space_cost(w.key, w.now.value.size) : 0;
    if (s->kind != SPACE_PUT) {
        response_row(x, step, w.key, &w.next);
    }
    return check_lease(x, &w);
}

static int plan_lease(struct transacting *x, uint32_t step, const struct space_step *s) {
    struct lease_value v = {0};
    struct space_item lease = {.lease = s->kind == SPACE_GRANT ? x->granted : s->number};
    int rc = s->kind == SPACE_GRANT ? 0 : lease_get(x->a, x->id, s->number, &v);
    if (rc == 0) {
        response_row(x, step, (struct space_text){0}, &lease);
        x->removals += v.keys;
        x->removed_bytes += v.bytes;
    }
    if (s->kind == SPACE_GRANT) {
        check_limit(x, SPACE_LIMIT_LEASES, x->state.leases + 1, SPACE_LEASES_MAX);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int plan_step(struct transacting *x, uint32_t step, const struct space_step *s) {
    switch ((enum space_action)s->kind) {
    case SPACE_GET:
        return plan_get(x, step, s);
    case SPACE_REMOVE:
        return plan_remove(x, s);
    case SPACE_GRANT:
    case SPACE_RELEASE:
        return plan_lease(x, step, s);
    default:
        return plan_put(x, step, s);
    }
}

static bool is_done(const struct transacting *x, const struct space_step *s) {
    return s->when == (x->response.held ? SPACE_THEN : SPACE_ELSE);
}

static int plan(struct transacting *x, const struct space_step *steps, uint32_t count) {
    int rc = 0;
    for (uint32_t i = 0; i < count; i++) {
        x->granted = is_done(x, &steps[i]) && steps[i].kind == SPACE_GRANT ? x->a->revision : x->granted;
    }
    for (uint32_t i = 0; i < count && rc == 0 && x->response.status == 0; i++) {
        rc = is_done(x, &steps[i]) ? plan_step(x, i, &steps[i]) : 0;
    }
    check_limit(x, SPACE_LIMIT_REMOVED_KEYS, x->removals, SPACE_REMOVE_MAX);
    check_limit(x, SPACE_LIMIT_REMOVED_BYTES, x->removed_bytes, SPACE_REMOVE_BYTES);
    if (x->growth > 0 && !x->a->decided) {
        check_limit(x, SPACE_LIMIT_BYTES, x->state.bytes + (uint64_t)x->growth, x->state.bytes_max);
    }
    return rc;
}

/* ---- second pass: writing ---- */

static int put_row(struct transacting *x, const struct schema *s, const void *value, const struct row_key *key) {
    schema_encode(s, value, &x->a->row);
    return apply_put_row(x->a, TABLE_SPACES, key);
}

/* Writes a key, or removes it if `next` is NULL. Keeps the previous item as an old item, and records the change. */
static int change(struct transacting *x, struct space_text key, const struct space_item *next) {
    struct space_change c = {.key = key, .stamp_ms = x->a->stamp_ms, .removed = next == NULL};
    struct space_item now;
    struct row_key at;
    int rc = get_item(x, key, &now);
    size_t value = now.value.size;
    if (rc == 0 && now.version > 0) {
        now.until = x->a->revision;
        c.before = now.changed;
        space_key_old_version(x->id, key, now.changed, &at);
        rc = put_row(x, &space_item_schema, &now, &at);
        machine_count_subtract(&x->state.bytes, space_cost(key, value));
        machine_count_subtract(&x->state.keys, 1);
    }
    rc = rc == 0 && now.lease != 0 ? lease_hold(x->a, x->id, now.lease, key, false) : rc;
    rc = rc == 0 && next && next->lease != 0 ? lease_hold(x->a, x->id, next->lease, key, true) : rc;
    c.bytes = 2 * space_cost(key, value);
    space_key_change(x->id, x->a->revision, x->a->changes++, &at);
    x->response.changes++;
    rc = rc ? rc : put_row(x, &space_change_schema, &c, &at);
    space_key_item(x->id, key, &at);
    if (rc == 0 && next) {
        rc = put_row(x, &space_item_schema, next, &at);
        x->state.bytes += space_cost(key, next->value.size);
        x->state.keys++;
    } else if (rc == 0) {
        rc = apply_del_row(x->a, TABLE_SPACES, &at);
    }
    x->state.changes++;
    x->state.past_bytes += c.bytes;
    return rc;
}

static int perform_put(struct transacting *x, const struct space_step *s) {
    struct writing w;
    int rc = write_of(x, s, &w);
    CHECK(rc != ERR_PRECONDITION);
    return rc ? rc : change(x, w.key, &w.next);
}

static int perform_remove(struct transacting *x, const struct space_step *s) {
    struct space_walk w = {.t = x->a->t, .id = x->id, .keys = &s->keys};
    struct space_text key;
    int rc = 0;
    while (rc == 0 && (rc = space_walk_next(&w, &key, NULL)) == 0) {
        rc = change(x, key, NULL);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int release(struct transacting *x, uint64_t lease) {
    struct lease_value v;
    struct row_key at;
    struct space_text key;
    int rc = lease_get(x->a, x->id, lease, &v);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    while (rc == 0 && (rc = lease_first_key(x->a, x->id, lease, &at, &key)) == 0) {
        rc = change(x, key, NULL);
        /* Normally already deleted. This removes a dangling attachment. */
        rc = rc ? rc : apply_del_row(x->a, TABLE_LEASES, &at);
    }
    x->leases = true;
    machine_count_subtract(&x->state.leases, 1);
    return rc == ERR_NOT_FOUND ? lease_end(x->a, x->id, lease) : rc;
}

static int perform_step(struct transacting *x, const struct space_step *s) {
    switch ((enum space_action)s->kind) {
    case SPACE_GET:
        return 0;
    case SPACE_REMOVE:
        return perform_remove(x, s);
    case SPACE_GRANT:
        x->leases = true;
        x->state.leases++;
        return lease_grant(x->a, x->id, s->number);
    case SPACE_RELEASE:
        return release(x, s->number);
    default:
        return perform_put(x, s);
    }
}

/* Grants come first, so that a lease exists before keys are attached to it. Releases come last, so that they delete no
 * key before the planned writes are done. */
static int perform(struct transacting *x, const struct space_step *steps, uint32_t count) {
    enum { GRANTS, KEYS, RELEASES, TURNS };
    int rc = 0;
    for (int turn = 0; turn < TURNS; turn++) {
        for (uint32_t i = 0; i < count && rc == 0; i++) {
            int of = steps[i].kind == SPACE_GRANT ? GRANTS : steps[i].kind == SPACE_RELEASE ? RELEASES : KEYS;
            rc = of == turn && is_done(x, &steps[i]) ? perform_step(x, &steps[i]) : 0;
        }
    }
    return rc;
}

/* ---- trimming the history ---- */

static bool is_too_much(const struct transacting *x, const struct space_change *oldest) {
    const struct space_state *s = &x->state;
    return s->changes > SPACE_HISTORY_CHANGES || s->past_bytes > SPACE_HISTORY_BYTES ||
           x->a->stamp_ms - oldest->stamp_ms > SPACE_HISTORY_MS;
}

/* Deletes the oldest change and the item that it replaced. Returns ERR_NOT_FOUND if there is none, or it is still
 * within the history's limits. */
static int forget_one(struct transacting *x) {
    struct row_key all, at, old_versions;
    struct slice row, value;
    struct space_change c;
    space_key_of(x->id, SPACE_TAG_HISTORY, &all);
    int rc = txn_seek(x->a->t, TABLE_SPACES, row_key_slice(&all), &row, &value);
    if (rc == 0 && !slice_starts(row, row_key_slice(&all))) {
        rc = ERR_NOT_FOUND;
    }
    if (rc == 0 && schema_decode(&space_change_schema, value.bytes, value.size, &c) != 0) {
        rc = ERR_CORRUPT;
    }
    if (apply_tolerates_corruption(x->a, rc) && slice_starts(row, row_key_slice(&all))) {
        row_key_set(&at, row); /* The only copy is corrupt, so its old item cannot be found. */
        x->state.trimmed = get_u64(row.bytes + all.size);
        machine_count_subtract(&x->state.changes, 1);
        return apply_del_row(x->a, TABLE_SPACES, &at);
    }
    if (rc == 0 && !is_too_much(x, &c)) {
        rc = ERR_NOT_FOUND;
    }
    if (rc != 0) {
        return rc;
    }
    row_key_set(&at, row);
    space_key_old_version(x->id, c.key, c.before, &old_versions);
    x->state.trimmed = get_u64(row.bytes + all.size);
    machine_count_subtract(&x->state.changes, 1);
    machine_count_subtract(&x->state.past_bytes, c.bytes);
    rc = c.before > 0 ? apply_del_row(x->a, TABLE_SPACES, &old_versions) : 0;
    return rc ? rc : apply_del_row(x->a, TABLE_SPACES, &at);
}

static int forget(struct transacting *x) {
    int rc = 0;
    for (uint32_t i = 0; i < TRIM_LEAST + TRIM_TIMES * x->response.changes && rc == 0; i++) {
        rc = forget_one(x);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* ---- the command ---- */

static int write_state(struct transacting *x) {
    if (x->response.changes == 0 && !x->leases) {
        return 0;
    }
    x->state.revision = x->a->revision;
    int rc = forget(x);
    const struct space_head head = {.name = x->name, .state = x->state};
    struct row_key at;
    space_key_of(x->id, SPACE_TAG_HEAD, &at);
    rc = rc ? rc : put_row(x, &space_head_schema, &head, &at);
    return rc ? rc : apply_add_effect(x->a, EFFECT_SPACE, x->id, NULL);
}

static int transact(struct transacting *x, const struct space_step *steps, uint32_t count) {
    struct space_head head;
    int rc = space_revision_load(x->a);
    rc = rc ? rc : space_head_get(x->a->t, x->id, &head);
    x->state = rc == 0 ? head.state : (struct space_state){.incarnation = x->a->revision, .bytes_max = SPACE_BYTES_MAX};
    rc = rc == ERR_NOT_FOUND ? 0 : rc;
    rc = rc ? rc : compare(x, steps, count);
    rc = rc ? rc : plan(x, steps, count);
    bool refused = x->response.status != 0 || (x->a->embedded && !x->response.held);
    if (rc == 0 && !refused && !x->a->prepares) {
        rc = perform(x, steps, count);
        rc = rc ? rc : write_state(x);
    }
    x->response.incarnation = x->state.revision > 0 ? x->state.incarnation : 0;
    x->response.revision = x->state.revision;
    return rc;
}

int machine_lease_expire(struct apply_context *a, const struct digest *space, uint64_t lease, bool late) {
    struct space_head head;
    char name[SPACE_NAME_MAX];
    int rc = space_revision_load(a);
    rc = rc ? rc : space_head_get(a->t, space, &head);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? lease_end(a, space, lease) : rc;
    }
    memcpy(name, head.name.bytes, head.name.size); /* A write may move the row. */
    struct transacting x = {.a = a, .id = space, .name = {name, head.name.size}, .state = head.state};
    x.state.late_ends += late;
    rc = release(&x, lease);
    return rc ? rc : write_state(&x);
}

static int space_txn(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct space_step steps[SPACE_STEPS_MAX];
    struct digest id;
    uint32_t count = 0;
    space_id_of(c->u.space.name, &id);
    struct transacting x = {.a = a, .id = &id, .name = c->u.space.name};
    int rc = space_steps_decode(c->u.space.steps, steps, &count);
    CHECK(rc == 0); /* txn_valid has validated it. */
    buf_init(&x.rows, ROWS_BYTES_MAX);
    rc = transact(&x, steps, count);
    if (rc == 0 && x.response.status != 0) {
        buf_clear(&x.rows);
        x.row_count = 0;
    }
    if (rc == 0 && x.excess.asked > 0) {
        space_excess_encode(&x.excess, &x.rows);
        x.row_count++;
    }
    rc = rc ? rc : x.rows.error;
    if (rc == 0) {
        buf_clear(&a->row);
        space_response_encode(&x.response, (struct space_bytes){x.rows.bytes, x.rows.size}, x.row_count, &a->row);
        rc = a->row.error;
        /* The caller encodes it before a->row is reused. */
        r->response = (struct space_bytes){a->row.bytes, a->row.size};
    }
    if (a->embedded) {
        r->status = x.response.status ? x.response.status : x.response.held ? 0 : ERR_PRECONDITION;
    }
    buf_release(&x.rows);
    return rc;
}

/* A step that uses a lease claims the whole space. A release deletes keys that are unknown here, and a lease that a
 * prepared step uses must not end before that step is applied. */
static void claim_steps(const struct command *c, struct claims *out) {
    struct space_step steps[SPACE_STEPS_MAX];
    struct digest id;
    int rc = space_steps_decode(c->u.space.steps, steps, &out->count);
    CHECK(rc == 0); /* txn_valid has validated it. */
    space_id_of(c->u.space.name, &id);
    out->position = ring_position(&id);
    for (uint32_t i = 0; i < out->count; i++) {
        bool reads = steps[i].when == SPACE_IF || steps[i].kind == SPACE_GET;
        bool leases = !reads && (steps[i].kind == SPACE_GRANT || steps[i].number != 0);
        out->of[i] = (struct claim){.keys = space_step_keys(&steps[i]), .changes = !reads};
        if (leases) {
            out->of[i].keys = (struct space_keys){.span = SPACE_PREFIX};
        }
    }
}

static const struct field txn_fields[] = {
    F_TEXT(struct command, u.space.name, SPACE_NAME_MAX),
    F_BYTES(struct command, u.space.steps.bytes, u.space.steps.size, MACHINE_ROW_MAX)};

static bool txn_valid(const struct command *c) {
    struct space_step steps[SPACE_STEPS_MAX];
    uint32_t count = 0;
    return c->u.space.name.size > 0 && space_steps_decode(c->u.space.steps, steps, &count) == 0;
}

static bool txn_belongs(const struct machine_arc *arc, const struct command *c) {
    struct digest id;
    space_id_of(c->u.space.name, &id);
    return machine_arc_holds(arc, ring_position(&id));
}

static bool txn_adds(const struct command *c) {
    struct space_step steps[SPACE_STEPS_MAX];
    uint32_t count = 0;
    bool adds = command_is_once(c) /* Its result is stored for a day. */ ||
                space_steps_decode(c->u.space.steps, steps, &count) != 0;
    for (uint32_t i = 0; i < count && !adds; i++) {
        adds = steps[i].when != SPACE_IF && steps[i].kind != SPACE_GET && steps[i].kind != SPACE_REMOVE &&
               steps[i].kind != SPACE_RELEASE;
    }
    return adds;
}

const struct command_row command_space_txn = {COMMAND_FIELDS(txn_fields),
                                              .valid = txn_valid,
                                              .belongs = txn_belongs,
                                              .apply = space_txn,
                                              .adds_bytes = txn_adds,
                                              .claims = claim_steps,
                                              .traits = COMMAND_KEEPS_PRECEDENTS};
