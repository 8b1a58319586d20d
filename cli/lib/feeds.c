/* The feeds of buckets in shoal_gateway.h. */
#include "cli/lib/shoal_gateway.h"

#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"

_Static_assert(SHOAL_FEED_PARTITIONS == NAME_PARTITIONS && SHOAL_FEED_CHANGES_MAX == FEED_CHANGES_MAX &&
                   SHOAL_FEED_RULES_MAX == FEED_RULES_MAX && (int)SHOAL_CHANGE_MARKED == FEED_MARKED,
               "the public constants are those of the protocol");

struct lib_feed_op {
    struct shoal_op base;
    struct name bucket;
    bool has_page;
    struct rows_reader rows;
    struct shoal_feed_state state;
    struct shoal_file file;
    struct shoal_change change;
};

static const struct lib_family feed_family = {.size = sizeof(struct lib_feed_op)};

static struct shoal_op *send_request(struct shoal *s, struct shoal_op *op, const struct shoal_feed *feed,
                                     enum feed_action action, uint32_t partition, uint64_t sequence,
                                     struct space_bytes filter) {
    struct name *bucket = &((struct lib_feed_op *)op)->bucket;
    int rc = ERR_INVALID;
    if (feed && feed->bucket) {
        rc = name_set_bucket(bucket, feed->bucket, strlen(feed->bucket));
    }
    if (rc != 0 || partition >= NAME_PARTITIONS) {
        return lib_refuse(op, ERR_INVALID, "feed: give a bucket, and a partition below %d", NAME_PARTITIONS);
    }

    struct client_message message = {.kind = CLIENT_FEED,
                                     .u.feed = {.action = (uint8_t)action,
                                                .created_ms = feed->created_ms,
                                                .serial = feed->serial,
                                                .partition = (uint8_t)partition,
                                                .sequence = sequence,
                                                .filter = filter}};
    memcpy(message.u.feed.bucket, bucket->bucket, bucket->bucket_size);
    const struct client_call_params params = {.request = &message,
                                              .verb = "feed",
                                              .effect =
                                                  action == FEED_READ ? CLIENT_EFFECT_NONE : CLIENT_EFFECT_IDEMPOTENT};
    return lib_started(op, client_call(s->core, NULL, &params));
}

static struct shoal_op *request(struct shoal *s, const struct shoal_feed *feed, enum feed_action action,
                                uint32_t partition, uint64_t sequence) {
    struct shoal_op *op = lib_begin(s, &feed_family);
    if (!op) {
        return NULL;
    }
    return send_request(s, op, feed, action, partition, sequence, (struct space_bytes){0});
}

static struct feed_rule shortened_rule(const struct shoal_feed_rule *rule, size_t text_max) {
    const char *prefix = rule->prefix ? rule->prefix : "", *suffix = rule->suffix ? rule->suffix : "";
    const size_t suffix_size = strnlen(suffix, text_max);
    return (struct feed_rule){.kinds = (uint8_t)(rule->kinds & FEED_ALL_KINDS),
                              .prefix = {(const uint8_t *)prefix, strnlen(prefix, text_max)},
                              .suffix = {(const uint8_t *)suffix + strlen(suffix) - suffix_size, suffix_size}};
}

static int encode_filter(const struct shoal_feed_rule *rules, uint32_t count, struct buf *out) {
    struct feed_rule shortened[FEED_RULES_MAX];
    size_t text_max = NAME_KEY_MAX;
    do {
        for (uint32_t i = 0; i < count; i++) {
            shortened[i] = shortened_rule(&rules[i], text_max);
        }
        buf_clear(out);
        schema_encode_list(&feed_rule_schema, shortened, count, out);
        text_max /= 2;
    } while (!out->error && out->size > FEED_FILTER_MAX);
    return out->error;
}

struct shoal_op *shoal_feed_start_filtered(struct shoal *s, const struct shoal_feed *feed,
                                           const struct shoal_feed_rule *rules, size_t count) {
    struct shoal_op *op = lib_begin(s, &feed_family);
    if (!op) {
        return NULL;
    }
    if (!rules || count == 0 || count > FEED_RULES_MAX) {
        return lib_refuse(op, ERR_INVALID, "feed: give 1 to %d rules", FEED_RULES_MAX);
    }
    struct buf filter;
    buf_init(&filter, SIZE_MAX);
    const int rc = encode_filter(rules, (uint32_t)count, &filter);
    if (rc == 0) {
        op = send_request(s, op, feed, FEED_START, 0, 0, (struct space_bytes){filter.bytes, filter.size});
    } else {
        op = lib_refuse(op, rc, "feed: %s", err_text(rc));
    }
    buf_release(&filter);
    return op;
}

struct shoal_op *shoal_feed_start(struct shoal *s, const struct shoal_feed *feed) {
    return request(s, feed, FEED_START, 0, 0);
}

struct shoal_op *shoal_feed_stop(struct shoal *s, const struct shoal_feed *feed) {
    return request(s, feed, FEED_STOP, 0, 0);
}

struct shoal_op *shoal_feed_read(struct shoal *s, const struct shoal_feed *feed, uint32_t partition, uint64_t after) {
    return request(s, feed, FEED_READ, partition, after);
}

struct shoal_op *shoal_feed_trim(struct shoal *s, const struct shoal_feed *feed, uint32_t partition, uint64_t last) {
    return request(s, feed, FEED_TRIM, partition, last);
}

static int take_state(struct shoal_op *op, void *ret_state) {
    struct lib_feed_op *f = (struct lib_feed_op *)op;
    const struct client_message *message;
    if (!f->has_page) {
        TRY(client_call_next(op->core, &message, &f->rows));
        f->has_page = true;
        f->state =
            (struct shoal_feed_state){.count = message->u.feed_state.count, .ended = message->u.feed_state.ended};
    }
    *(const struct shoal_feed_state **)ret_state = &f->state;
    return 0;
}

int shoal_feed_result(struct shoal_op *op, const struct shoal_feed_state **ret_state) {
    return lib_wait(op, &feed_family, take_state, (void *)ret_state);
}

/* The cursor moves only after a success, so that a retry skips no change. */
static int take_change(struct shoal_op *op, void *ret_change) {
    struct lib_feed_op *f = (struct lib_feed_op *)op;
    const struct shoal_feed_state *state;
    struct feed_change row;
    char name[NAME_TEXT_MAX + 1];
    TRY(take_state(op, (void *)&state));
    struct rows_reader rest = f->rows;
    if (rest.left == 0) {
        return CLIENT_DONE;
    }
    if (rows_next(&rest, &row) != 0) {
        return lib_fail(op, ERR_PROTOCOL, "feed: the node has sent a malformed change");
    }

    f->file = (struct shoal_file){.size = row.size, .attributes = lib_attributes(&row.attributes)};
    memcpy(f->file.version.bytes, row.version, sizeof(f->file.version.bytes));
    memcpy(f->file.digest.bytes, row.digest.bytes, sizeof(f->file.digest.bytes));
    lib_describe_system(op->core, &f->file, &row.attributes.system);
    const size_t size = name_text_in(&f->bucket, row.key.bytes, row.key.size, name);
    const int rc = lib_describe_file(op, &f->file, (struct client_text){name, size});
    if (rc == 0) {
        f->rows = rest;
    }
    f->change =
        (struct shoal_change){.sequence = row.sequence, .time_ms = row.time_ms, .kind = row.kind, .file = &f->file};
    *(const struct shoal_change **)ret_change = &f->change;
    return rc;
}

int shoal_feed_next(struct shoal_op *op, const struct shoal_change **ret_change) {
    return lib_wait(op, &feed_family, take_change, (void *)ret_change);
}
