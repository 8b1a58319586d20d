/* The feeds of buckets. node/machine/README.md has the layout of their rows. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "node/machine/spaces/space_internal.h"

#define TRIM_ROWS_MAX 4096 /* for one command */
#define TAG_AT sizeof(uint64_t)
#define KEY_FIXED_SIZE (TAG_AT + 3 + sizeof(uint64_t)) /* without the bucket's name and the sequence */

/* A tag stands where the key of a bucket partition has the length of the name. */
enum feed_tag {
    TAG_SERIAL = 0x40, /* outlives a stop, so that a late start is refused */
    TAG_COUNT,         /* exists while the feed is started */
    TAG_CHANGE,
    TAG_BEHIND
};
_Static_assert(NAME_BUCKET_MAX < TAG_SERIAL, "a tag is no length of a bucket's name");

/* ---- rows ---- */

static void key_of_tag(const struct machine_arc *arc, enum feed_tag tag, struct row_key *out) {
    put_u64(out->bytes, arc->first);
    out->bytes[TAG_AT] = (uint8_t)tag;
    out->size = TAG_AT + 1;
}

static void key_of(const struct machine_arc *arc, enum feed_tag tag, const struct feed_request *q,
                   struct row_key *out) {
    const size_t size = strlen(q->bucket);
    key_of_tag(arc, tag, out);
    uint8_t *at = out->bytes + out->size;
    at[0] = q->partition;
    at[1] = (uint8_t)size;
    memcpy(at + 2, q->bucket, size);
    put_u64(at + 2 + size, q->created_ms);
    out->size = KEY_FIXED_SIZE + size;
}

static void key_of_change(const struct machine_arc *arc, const struct feed_request *q, uint64_t sequence,
                          struct row_key *out) {
    key_of(arc, TAG_CHANGE, q, out);
    put_u64(out->bytes + out->size, sequence);
    out->size += sizeof(sequence);
}

bool feed_is_key(struct slice key) {
    return key.size > TAG_AT && key.bytes[TAG_AT] >= TAG_SERIAL;
}

void feed_key_behind(const struct machine_arc *arc, struct row_key *out) {
    key_of_tag(arc, TAG_BEHIND, out);
}

int feed_row_check(const struct machine_arc *arc, struct slice key, struct slice value) {
    struct feed_change change;
    uint64_t number;
    if (key.size < KEY_FIXED_SIZE || get_u64(key.bytes) != arc->first || key.bytes[TAG_AT] >= TAG_BEHIND) {
        return ERR_PROTOCOL;
    }
    const size_t size = KEY_FIXED_SIZE + key.bytes[TAG_AT + 2];
    if (key.bytes[TAG_AT] != TAG_CHANGE) {
        return key.size == size ? stamp_value_decode(value, &number) : ERR_PROTOCOL;
    }
    bool valid = key.size == size + sizeof(number) &&
                 schema_decode(&feed_change_schema, value.bytes, value.size, &change) == 0 &&
                 change.sequence == get_u64(key.bytes + size);
    return valid ? 0 : ERR_PROTOCOL;
}

/* The number is 0 after any error, and for a missing row. */
static int number_get(struct txn *t, const struct machine_arc *arc, enum feed_tag tag, const struct feed_request *q,
                      uint64_t *ret_number, bool *ret_exists) {
    struct row_key key;
    struct slice value;
    key_of(arc, tag, q, &key);
    int rc = txn_get(t, TABLE_FEEDS_IN_BUCKETS, row_key_slice(&key), &value);
    rc = rc == 0 && stamp_value_decode(value, ret_number) != 0 ? ERR_CORRUPT : rc;
    *ret_number = rc == 0 ? *ret_number : 0;
    *ret_exists = rc != ERR_NOT_FOUND;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* For a command. A corrupt number without another copy counts as 0. */
static int number_load(struct apply_context *a, enum feed_tag tag, const struct feed_request *q, uint64_t *ret_number,
                       bool *ret_exists) {
    int rc = number_get(a->t, a->arc, tag, q, ret_number, ret_exists);
    return apply_tolerates_corruption(a, rc) ? 0 : rc;
}

static int number_put(struct apply_context *a, enum feed_tag tag, const struct feed_request *q, uint64_t number) {
    struct row_key key;
    key_of(a->arc, tag, q, &key);
    stamp_value_encode(number, &a->row);
    return apply_put_row(a, TABLE_FEEDS_IN_BUCKETS, &key);
}

/* ---- recording ---- */

static struct feed_request feed_of(const struct name *n, const struct bucket_partition *s) {
    struct feed_request q = {.created_ms = s->value.record.created_ms, .partition = (uint8_t)name_partition(n)};
    memcpy(q.bucket, n->bucket, n->bucket_size);
    return q;
}

int feed_open(struct apply_context *a, const struct name *n, struct bucket_partition *s) {
    if (s->value.record.created_ms == 0) {
        return 0;
    }
    const struct feed_request q = feed_of(n, s);
    int rc = number_load(a, TAG_COUNT, &q, &s->feed.count, &s->feed.started);
    return rc == 0 && s->feed.started ? space_revision_load(a) : rc;
}

/* A prepared command must succeed, so the feed can exceed its limit by the transactions in progress. */
int feed_refusal(const struct apply_context *a, const struct bucket_partition *s) {
    return s->feed.count >= FEED_CHANGES_MAX && !a->decided ? ERR_FULL : 0;
}

static int add(struct apply_context *a, const struct name *n, struct feed_change *change,
               const struct bucket_partition *s) {
    const struct feed_request q = feed_of(n, s);
    struct row_key key;
    CHECK(s->feed.started && !a->prepares);
    change->sequence = a->revision;
    change->time_ms = a->wall_ms;
    change->key = (struct space_text){n->key, n->key_size};
    key_of_change(a->arc, &q, change->sequence, &key);
    schema_encode(&feed_change_schema, change, &a->row);
    int rc = apply_put_row(a, TABLE_FEEDS_IN_BUCKETS, &key);
    return rc ? rc : number_put(a, TAG_COUNT, &q, s->feed.count + 1);
}

int feed_add_current(struct apply_context *a, const struct name *n, enum feed_kind kind,
                     const struct bucket_partition *s) {
    struct row_key key;
    struct slice row;
    struct name_head head;
    if (!s->feed.started) {
        return 0;
    }
    row_key_name(n, &key);
    int rc = apply_get_row(a, TABLE_NAMES, &key, &row);
    if (rc != 0 || name_head_decode(row, &head) != 0) {
        return rc ? rc : ERR_CORRUPT;
    }
    struct feed_change change = {
        .kind = (uint8_t)kind, .size = head.size, .digest = head.digest, .attributes = head.attributes};
    memcpy(change.version, head.version.bytes, sizeof(change.version));
    return add(a, n, &change, s);
}

int feed_add_removal(struct apply_context *a, const struct name *n, enum feed_kind kind, const struct version *v,
                     bool is_versioned, const struct bucket_partition *s) {
    struct feed_change change = {.kind = (uint8_t)kind, .attributes.system.flags = is_versioned ? SYSTEM_VERSIONED : 0};
    memcpy(change.version, v->bytes, sizeof(change.version));
    return s->feed.started ? add(a, n, &change, s) : 0;
}

/* ---- queries ---- */

static int state_get(struct txn *t, const struct machine_arc *arc, const struct feed_request *q,
                     struct feed_state *out) {
    struct bucket_value bucket = {0};
    struct row_key key;
    struct slice value;
    bool has_serial;
    row_key_bucket(q->bucket, strlen(q->bucket), q->partition, &key);
    int rc = txn_get(t, TABLE_BUCKETS, row_key_slice(&key), &value);
    rc = rc == 0 && bucket_value_decode(value, &bucket) != 0 ? ERR_CORRUPT : rc;
    out->ended = bucket.record.created_ms != q->created_ms;
    rc = rc && rc != ERR_NOT_FOUND ? rc : number_get(t, arc, TAG_SERIAL, q, &out->serial, &has_serial);
    return rc ? rc : number_get(t, arc, TAG_COUNT, q, &out->count, &out->started);
}

int feed_fill_page(struct txn *t, const struct machine_arc *arc, const struct feed_request *q, struct page *page) {
    struct feed_state state = {0};
    struct row_key changes, after;
    struct slice key = {0}, value;
    int rc = state_get(t, arc, q, &state);
    if (rc != 0) {
        return rc;
    }
    page_put_feed_state(page, &state);
    key_of(arc, TAG_CHANGE, q, &changes);
    key_of_change(arc, q, q->sequence, &after);
    rc = txn_next(t, TABLE_FEEDS_IN_BUCKETS, row_key_slice(&after), &key, &value);
    while (rc == 0 && slice_starts(key, row_key_slice(&changes)) && page_has_space(page)) {
        page_put_encoded(page, value);
        rc = txn_next(t, TABLE_FEEDS_IN_BUCKETS, key, &key, &value);
    }
    return rc == ERR_DAMAGED && !slice_starts(key, row_key_slice(&changes)) ? 0 : rc;
}

/* ---- the command ---- */

/* A feed that is stopping records until it is empty, so its count is right if the stop is never finished. */
static int trim(struct apply_context *a, const struct feed_request *q, uint64_t count, struct command_result *r) {
    struct row_key first, last;
    size_t deleted = 0;
    key_of(a->arc, TAG_CHANGE, q, &first);
    key_of_change(a->arc, q, q->action == FEED_STOP ? UINT64_MAX : q->sequence, &last);
    int rc = txn_del_range(a->t, TABLE_FEEDS_IN_BUCKETS, row_key_slice(&first), row_key_slice(&last), TRIM_ROWS_MAX,
                           &deleted);
    if (rc != 0) {
        return rc;
    }
    r->live = deleted == TRIM_ROWS_MAX;
    if (q->action == FEED_STOP && !r->live) {
        key_of(a->arc, TAG_COUNT, q, &first);
        return apply_del_row(a, TABLE_FEEDS_IN_BUCKETS, &first);
    }
    return number_put(a, TAG_COUNT, q, count > deleted ? count - deleted : 0);
}

static int feed_apply(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct feed_request *q = &c->u.feed;
    uint64_t serial = 0, count = 0;
    bool has_serial = false, started = false;
    CHECK(c->kind == COMMAND_FEED);
    TRY(number_load(a, TAG_SERIAL, q, &serial, &has_serial));
    TRY(number_load(a, TAG_COUNT, q, &count, &started));
    if (q->serial < serial) {
        r->status = ERR_STALE;
    } else if (q->action == FEED_START) {
        struct bucket_kind kind;
        TRY(machine_kind_get(a->t, q->bucket, strlen(q->bucket), q->partition, &kind));
        r->status = bucket_kind_refusal(&kind, BUCKET_OP_FEED);
    }
    if (r->status != 0) {
        return 0;
    }
    const int rc = q->action == FEED_TRIM ? 0 : number_put(a, TAG_SERIAL, q, q->serial);
    if (rc == 0 && q->action == FEED_START) {
        return number_put(a, TAG_COUNT, q, count);
    }
    return rc == 0 && started ? trim(a, q, count, r) : rc;
}

static const struct field fields[] = {F_PART(struct command, u.feed, feed_request_schema)};

static bool valid(const struct command *c) {
    return c->u.feed.action != FEED_READ && feed_request_valid(&c->u.feed);
}

static bool belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, feed_request_position(&c->u.feed));
}

const struct command_row command_feed = {COMMAND_FIELDS(fields), .valid = valid, .belongs = belongs,
                                         .apply = feed_apply};
