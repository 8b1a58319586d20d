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
    TAG_FILTER, /* exists while the feed is started with a filter */
    TAG_BEHIND
};
_Static_assert(NAME_BUCKET_MAX < TAG_SERIAL, "a tag is no length of a bucket's name");

/* ---- rows ---- */

static void key_of_tag(const struct machine_arc *arc, enum feed_tag tag, struct row_key *out) {
    put_u64(out->bytes, arc->first);
    out->bytes[TAG_AT] = (uint8_t)tag;
    out->size = TAG_AT + 1;
}

static void key_of(const struct machine_arc *arc, enum feed_tag tag, const struct feed_request *feed,
                   struct row_key *out) {
    const size_t size = strlen(feed->bucket);
    key_of_tag(arc, tag, out);
    uint8_t *at = out->bytes + out->size;
    at[0] = feed->partition;
    at[1] = (uint8_t)size;
    memcpy(at + 2, feed->bucket, size);
    put_u64(at + 2 + size, feed->created_ms);
    out->size = KEY_FIXED_SIZE + size;
}

static void key_of_change(const struct machine_arc *arc, const struct feed_request *feed, uint64_t sequence,
                          struct row_key *out) {
    key_of(arc, TAG_CHANGE, feed, out);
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
        if (key.size != size) {
            return ERR_PROTOCOL;
        }
        if (key.bytes[TAG_AT] == TAG_FILTER) {
            return feed_filter_valid((struct space_bytes){value.bytes, value.size}) ? 0 : ERR_PROTOCOL;
        }
        return stamp_value_decode(value, &number);
    }
    if (key.size != size + sizeof(number) ||
        schema_decode(&feed_change_schema, value.bytes, value.size, &change) != 0) {
        return ERR_PROTOCOL;
    }
    if (change.sequence != get_u64(key.bytes + size)) {
        return ERR_PROTOCOL;
    }
    return 0;
}

/* The number is 0 after any error, and for a missing row. */
static int number_get(struct txn *txn, const struct machine_arc *arc, enum feed_tag tag,
                      const struct feed_request *feed, uint64_t *ret_number, bool *ret_exists) {
    struct row_key key;
    struct slice value;
    uint64_t number;
    CHECK(tag == TAG_SERIAL || tag == TAG_COUNT);
    key_of(arc, tag, feed, &key);
    const int rc = txn_get(txn, TABLE_FEEDS_IN_BUCKETS, row_key_slice(&key), &value);
    *ret_exists = rc != ERR_NOT_FOUND;
    *ret_number = 0;
    if (rc != 0) {
        return ignore_not_found(rc);
    }
    if (stamp_value_decode(value, &number) != 0) {
        return ERR_CORRUPT;
    }
    *ret_number = number;
    return 0;
}

/* For a command. A corrupt number without another copy counts as 0. */
static int number_load(struct apply_context *context, enum feed_tag tag, const struct feed_request *feed,
                       uint64_t *ret_number, bool *ret_exists) {
    return apply_ignore_corruption(context, number_get(context->txn, context->arc, tag, feed, ret_number, ret_exists));
}

static int number_put(struct apply_context *context, enum feed_tag tag, const struct feed_request *feed,
                      uint64_t number) {
    struct row_key key;
    key_of(context->arc, tag, feed, &key);
    stamp_value_encode(number, &context->row);
    return apply_put_row(context, TABLE_FEEDS_IN_BUCKETS, &key);
}

/* Removes the row if the request has no filter. */
static int filter_put(struct apply_context *context, const struct feed_request *feed) {
    struct row_key key;
    key_of(context->arc, TAG_FILTER, feed, &key);
    if (feed->filter.size == 0) {
        return apply_del_row(context, TABLE_FEEDS_IN_BUCKETS, &key);
    }
    buf_append(&context->row, feed->filter.bytes, feed->filter.size);
    return apply_put_row(context, TABLE_FEEDS_IN_BUCKETS, &key);
}

/* All kinds are selected after any error, and without a filter. */
static int kinds_get(struct apply_context *context, const struct feed_request *feed, const struct name *name,
                     unsigned *ret_kinds) {
    struct row_key key;
    struct slice value;
    *ret_kinds = FEED_ALL_KINDS;
    key_of(context->arc, TAG_FILTER, feed, &key);
    const int rc = txn_get(context->txn, TABLE_FEEDS_IN_BUCKETS, row_key_slice(&key), &value);
    if (rc != 0) {
        return ignore_not_found(rc);
    }
    const struct space_bytes filter = {value.bytes, value.size};
    if (feed_filter_kinds(filter, (struct space_text){name->key, name->key_size}, ret_kinds) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

/* ---- recording ---- */

static struct feed_request feed_of(const struct name *name, const struct bucket_partition *partition) {
    struct feed_request feed = {.created_ms = partition->value.record.created_ms,
                                .partition = (uint8_t)name_partition(name)};
    memcpy(feed.bucket, name->bucket, name->bucket_size);
    return feed;
}

int feed_open(struct apply_context *context, const struct name *name, struct bucket_partition *partition) {
    if (partition->value.record.created_ms == 0) {
        return 0;
    }
    const struct feed_request feed = feed_of(name, partition);
    TRY(number_load(context, TAG_COUNT, &feed, &partition->feed.count, &partition->feed.started));
    if (!partition->feed.started) {
        return 0;
    }
    TRY(apply_ignore_corruption(context, kinds_get(context, &feed, name, &partition->feed_kinds)));
    return space_revision_load(context);
}

/* A prepared command must succeed, so the feed can exceed its limit by the transactions in progress. */
int feed_refusal(const struct apply_context *context, const struct bucket_partition *partition, unsigned kinds) {
    if (!(partition->feed_kinds & kinds)) {
        return 0;
    }
    if (partition->feed.count >= FEED_CHANGES_MAX && context->phase != APPLY_COMMIT) {
        return ERR_FULL;
    }
    return 0;
}

static int add(struct apply_context *context, const struct name *name, struct feed_change *change,
               const struct bucket_partition *partition) {
    const struct feed_request feed = feed_of(name, partition);
    struct row_key key;
    CHECK(partition->feed.started && context->phase != APPLY_PREPARE);
    if (!(partition->feed_kinds & FEED_KIND_BIT(change->kind))) {
        return 0;
    }
    change->sequence = context->revision;
    change->time_ms = context->wall_ms;
    change->key = (struct space_text){name->key, name->key_size};

    key_of_change(context->arc, &feed, change->sequence, &key);
    schema_encode(&feed_change_schema, change, &context->row);
    TRY(apply_put_row(context, TABLE_FEEDS_IN_BUCKETS, &key));
    return number_put(context, TAG_COUNT, &feed, partition->feed.count + 1);
}

int feed_add_current(struct apply_context *context, const struct name *name, enum feed_kind kind,
                     const struct bucket_partition *partition) {
    struct row_key key;
    struct slice row;
    struct name_head head;
    if (!partition->feed.started) {
        return 0;
    }
    row_key_name(name, &key);
    TRY(name_head_get(context->txn, TABLE_NAMES, row_key_slice(&key), &row, &head));
    struct feed_change change = {
        .kind = (uint8_t)kind, .size = head.size, .digest = head.digest, .attributes = head.attributes};
    memcpy(change.version, head.version.bytes, sizeof(change.version));
    return add(context, name, &change, partition);
}

int feed_add_removal(struct apply_context *context, const struct name *name, enum feed_kind kind,
                     const struct version *version, bool is_versioned, const struct bucket_partition *partition) {
    struct feed_change change = {.kind = (uint8_t)kind, .attributes.system.flags = is_versioned ? SYSTEM_VERSIONED : 0};
    memcpy(change.version, version->bytes, sizeof(change.version));
    if (!partition->feed.started) {
        return 0;
    }
    return add(context, name, &change, partition);
}

/* ---- queries ---- */

static int state_get(struct txn *txn, const struct machine_arc *arc, const struct feed_request *feed,
                     struct feed_state *out) {
    struct bucket_value bucket = {0};
    struct row_key key;
    bool has_serial;
    row_key_bucket(feed->bucket, strlen(feed->bucket), feed->partition, &key);
    TRY(ignore_not_found(bucket_value_get(txn, row_key_slice(&key), &bucket)));
    out->ended = bucket.record.created_ms != feed->created_ms;
    TRY(number_get(txn, arc, TAG_SERIAL, feed, &out->serial, &has_serial));
    return number_get(txn, arc, TAG_COUNT, feed, &out->count, &out->started);
}

int feed_fill_page(struct txn *txn, const struct machine_arc *arc, const struct feed_request *feed, struct page *page) {
    struct feed_state state = {0};
    struct row_key changes, after;
    struct slice key = {0}, value;
    TRY(state_get(txn, arc, feed, &state));
    page_put_feed_state(page, &state);

    key_of(arc, TAG_CHANGE, feed, &changes);
    key_of_change(arc, feed, feed->sequence, &after);
    int rc = txn_next(txn, TABLE_FEEDS_IN_BUCKETS, row_key_slice(&after), &key, &value);
    while (rc == 0 && slice_starts(key, row_key_slice(&changes)) && page_has_space(page)) {
        page_put_encoded(page, value);
        rc = txn_next(txn, TABLE_FEEDS_IN_BUCKETS, key, &key, &value);
    }
    if (rc == ERR_DAMAGED && !slice_starts(key, row_key_slice(&changes))) {
        return 0;
    }
    return rc;
}

/* ---- the command ---- */

/* Deletes a batch of changes, and sets must_repeat if more may remain. A stopping feed keeps recording until it is
 * empty, so that its count stays right even if the stop is never finished. */
static int trim(struct apply_context *context, const struct feed_request *feed, uint64_t count,
                struct command_result *result) {
    struct row_key first, last;
    size_t deleted = 0;
    key_of(context->arc, TAG_CHANGE, feed, &first);
    key_of_change(context->arc, feed, feed->action == FEED_STOP ? UINT64_MAX : feed->sequence, &last);
    TRY(txn_del_range(context->txn, TABLE_FEEDS_IN_BUCKETS, row_key_slice(&first), row_key_slice(&last), TRIM_ROWS_MAX,
                      &deleted));
    result->must_repeat = deleted == TRIM_ROWS_MAX;
    if (feed->action == FEED_STOP && !result->must_repeat) {
        TRY(filter_put(context, feed));
        key_of(context->arc, TAG_COUNT, feed, &first);
        return apply_del_row(context, TABLE_FEEDS_IN_BUCKETS, &first);
    }
    return number_put(context, TAG_COUNT, feed, saturating_sub(count, deleted));
}

static int feed_apply(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct feed_request *feed = &command->u.feed;
    uint64_t serial = 0, count = 0;
    bool has_serial = false, started = false;
    CHECK(command->kind == COMMAND_FEED);
    TRY(number_load(context, TAG_SERIAL, feed, &serial, &has_serial));
    TRY(number_load(context, TAG_COUNT, feed, &count, &started));
    if (feed->serial < serial) {
        result->status = ERR_STALE;
    } else if (feed->action == FEED_START) {
        struct bucket_kind kind;
        TRY(machine_kind_get(context->txn, feed->bucket, strlen(feed->bucket), feed->partition, &kind));
        result->status = bucket_kind_refusal(&kind, BUCKET_OP_FEED);
    }
    if (result->status != 0) {
        return 0;
    }

    if (feed->action != FEED_TRIM) {
        TRY(number_put(context, TAG_SERIAL, feed, feed->serial));
    }
    if (feed->action == FEED_START) {
        TRY(filter_put(context, feed));
        return number_put(context, TAG_COUNT, feed, count);
    }
    if (!started) {
        return 0;
    }
    return trim(context, feed, count, result);
}

static const struct field fields[] = {F_PART(struct command, u.feed, feed_request_schema)};
static const struct command_optional later_fields[] = {
    {F_BYTES(struct command, u.feed.filter.bytes, u.feed.filter.size, FEED_FILTER_MAX), NULL}, COMMAND_LATER_END};

static bool valid(const struct command *command) {
    return command->u.feed.action != FEED_READ && feed_request_valid(&command->u.feed);
}

static bool belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, feed_request_position(&command->u.feed));
}

const struct command_row command_feed = {COMMAND_FIELDS(fields), .later = later_fields, .valid = valid,
                                         .belongs = belongs, .apply = feed_apply};
