/* Reads the feeds of buckets, and posts their changes to webhooks. */
#include "cli/gateways/s3/events/delivery.h"

#include <bsd/sys/queue.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "cli/gateways/http/handle.h"
#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/s3/events/event_json.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/backoff.h"

#define TICK_MS 50
#define POLL_MAX_MS 1000 /* between the reads of an idle lane */
#define RETRY_MIN_MS 1000
#define RETRY_MAX_MS 30000
#define LOG_EVERY_MS 60000
#define SENDERS 16 /* for each webhook */

struct event_lane {
    struct subscription *subscription;
    struct destination *destination;
    const char *webhook; /* its name */
    uint32_t partition;
    uint64_t handled; /* the sequence number of the last change that was delivered or matches no rule */
    uint64_t due_ms, poll_ms;
    uint64_t retry_ms;            /* 0 unless its last turn has failed */
    bool drained;                 /* the bucket is deleted, and the partition is empty */
    struct sender *sender;        /* NULL while it waits */
    TAILQ_ENTRY(event_lane) link; /* while it waits */
};

struct subscription {
    struct http_arena arena; /* holds the subscription itself */
    struct s3_delivery *delivery;
    const char *row;
    struct shoal_feed feed;
    struct s3_event_rules rules;
    struct event_lane *lanes; /* SHOAL_FEED_PARTITIONS for each webhook */
    size_t lane_count;
    uint64_t trimmed[SHOAL_FEED_PARTITIONS], counts[SHOAL_FEED_PARTITIONS];
    bool needs_start;
    struct shoal_op *op; /* starts or stops the feed, or removes the row */
    uint64_t due_ms;     /* of such an operation */
    UT_hash_handle hh;
};

struct sender {
    struct destination *destination;
    struct event_lane *lane; /* NULL if it is idle, or if its lane was removed during a post */
    struct shoal_op *op;
    struct s3_poster *poster;
    bool is_posting;
    uint64_t sequence; /* of the post, or of the trim */
};

struct destination {
    const struct s3_webhook *webhook; /* NULL for the lanes of all webhooks that this gateway lacks */
    TAILQ_HEAD(, event_lane) waiting;
    struct sender senders[SENDERS];
    _Atomic uint64_t delivered, failures;
    uint64_t next_log_ms;
    bool is_logged_as_failing;
};

struct s3_delivery {
    struct shoal *shoal;
    const struct s3_webhooks *webhooks;
    const char *region;
    uv_timer_t tick;
    uint64_t next_log_ms;           /* for failures of the swarm */
    _Atomic uint64_t event_backlog; /* at the last tick; any thread may write the metrics */
    struct subscription *subscriptions;
    struct destination destinations[S3_WEBHOOKS_MAX + 1]; /* as in `webhooks`, and then the one without a webhook */
};

static struct shoal_op *follow(struct shoal_op *op, shoal_callback *callback, void *ctx) {
    CHECK(op);
    return shoal_op_notify(op, callback, ctx);
}

/* ---- a sender's turn -------------------------------------------------------------------------------------------- */

static void end_turn(struct sender *s, uint64_t pause_ms) {
    struct event_lane *lane = s->lane;
    shoal_op_free(s->op);
    s->op = NULL;
    s->lane = NULL;
    lane->sender = NULL;
    lane->due_ms = shoal_now_ms() + pause_ms;
    TAILQ_INSERT_TAIL(&lane->destination->waiting, lane, link);
}

/* Returns whether it has logged the failure. */
static bool log_failure(const struct event_lane *lane, const char *cause, uint64_t *next_log_ms) {
    if (shoal_now_ms() < *next_log_ms) {
        return false;
    }
    *next_log_ms = shoal_now_ms() + LOG_EVERY_MS;
    cli_error("s3: webhook %s: cannot deliver the events of bucket %s, and will retry: %s", lane->webhook,
              lane->subscription->feed.bucket, cause);
    return true;
}

static void retry_later(struct sender *s) {
    s->lane->retry_ms = backoff_next_ms(s->lane->retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
    end_turn(s, s->lane->retry_ms);
}

static void post_failed(struct sender *s, const char *cause) {
    struct destination *destination = s->destination;
    destination->failures++;
    if (log_failure(s->lane, cause, &destination->next_log_ms)) {
        destination->is_logged_as_failing = true;
    }
    retry_later(s);
}

/* The first failure is not logged, because it is normal while the rules change or a leader is elected. */
static void op_failed(struct sender *s, int status) {
    struct subscription *subscription = s->lane->subscription;
    const char *cause;
    if (status == SHOAL_ERR_STALE) {
        cause = "the stored rules are older than the bucket's feed; put them again";
    } else {
        cause = shoal_op_error(s->op);
    }
    subscription->needs_start |= status == SHOAL_ERR_NOT_FOUND;
    if (s->lane->retry_ms > 0) {
        (void)log_failure(s->lane, cause, &subscription->delivery->next_log_ms);
    }
    retry_later(s);
}

static void post_done(void *ctx, const char *failure);

static void post(struct sender *s, const struct s3_event_rule *rule, const struct shoal_change *change) {
    const struct subscription *subscription = s->lane->subscription;
    const struct s3_webhook *webhook = s->destination->webhook;
    if (!webhook) {
        post_failed(s, "this gateway has no such webhook; give all gateways the same --webhook options");
        return;
    }
    if (!s->poster) {
        s->poster = s3_poster_open(subscription->delivery->tick.loop, webhook, post_done, s);
    }
    s->is_posting = true;
    s->sequence = change->sequence;
    s3_poster_send(s->poster, s3_event_json(subscription->delivery->region, subscription->feed.bucket, rule, change));
}

/* Returns SHOAL_PENDING while the page or a post is outstanding, SHOAL_DONE at the end of the page, or an error. */
static int post_next_change(struct sender *s, struct shoal_op *op) {
    struct event_lane *lane = s->lane;
    const struct shoal_feed_state *state;
    const struct shoal_change *change;
    if (s->is_posting) {
        return SHOAL_PENDING;
    }
    int rc = shoal_feed_result(op, &state);
    if (rc != 0) {
        return rc;
    }
    lane->subscription->counts[lane->partition] = state->count;
    lane->drained = state->ended && state->count == 0;
    while ((rc = shoal_feed_next(op, &change)) == 0) {
        const struct s3_event_rule *rule = s3_event_rules_match(&lane->subscription->rules, lane->webhook, change);
        lane->poll_ms = 0;
        if (rule) {
            post(s, rule, change);
            return SHOAL_PENDING;
        }
        lane->handled = change->sequence;
    }
    return rc;
}

/* Continues with the page's next change. */
static void page_ready(struct shoal_op *op, void *ctx) {
    struct sender *s = ctx;
    struct event_lane *lane = s->lane;
    int rc = post_next_change(s, op);
    if (rc == SHOAL_DONE) {
        lane->retry_ms = 0;
        end_turn(s, lane->poll_ms);
    } else if (rc != SHOAL_PENDING) {
        op_failed(s, rc);
    }
}

static void post_done(void *ctx, const char *failure) {
    struct sender *s = ctx;
    struct destination *destination = s->destination;
    s->is_posting = false;
    if (!failure) {
        destination->delivered++;
    }
    if (!s->lane) {
        return;
    }
    if (failure) {
        post_failed(s, failure);
        return;
    }
    if (destination->is_logged_as_failing && s->lane->retry_ms > 0) {
        cli_log("s3: webhook %s: delivering events again", s->lane->webhook);
        destination->is_logged_as_failing = false;
    }
    s->lane->retry_ms = 0;
    s->lane->handled = s->sequence;
    page_ready(s->op, s);
}

static void read_page(struct sender *s) {
    const struct event_lane *lane = s->lane;
    const struct subscription *subscription = lane->subscription;
    shoal_op_free(s->op);
    s->op = follow(shoal_feed_read(subscription->delivery->shoal, &subscription->feed, lane->partition, lane->handled),
                   page_ready, s);
}

static void feed_trimmed(struct shoal_op *op, void *ctx) {
    struct sender *s = ctx;
    int rc = shoal_wait(op);
    if (rc == 0) {
        s->lane->subscription->trimmed[s->lane->partition] = s->sequence;
        read_page(s);
    } else if (rc != SHOAL_PENDING) {
        op_failed(s, rc);
    }
}

static void begin_turn(struct sender *s, struct event_lane *lane) {
    const struct subscription *subscription = lane->subscription;
    TAILQ_REMOVE(&lane->destination->waiting, lane, link);
    s->lane = lane;
    lane->sender = s;
    lane->poll_ms = backoff_next_ms(lane->poll_ms, TICK_MS, POLL_MAX_MS);

    /* The partition can drop the changes that all its webhooks have handled. */
    s->sequence = UINT64_MAX;
    for (size_t i = lane->partition; i < subscription->lane_count; i += SHOAL_FEED_PARTITIONS) {
        s->sequence = MIN(subscription->lanes[i].handled, s->sequence);
    }
    if (s->sequence > subscription->trimmed[lane->partition]) {
        s->op =
            follow(shoal_feed_trim(subscription->delivery->shoal, &subscription->feed, lane->partition, s->sequence),
                   feed_trimmed, s);
    } else {
        read_page(s);
    }
}

static void assign_senders(struct destination *destination, uint64_t now_ms) {
    struct event_lane *lane = TAILQ_FIRST(&destination->waiting);
    for (struct sender *s = destination->senders; s < destination->senders + SENDERS; s++) {
        while (lane && lane->due_ms > now_ms) {
            lane = TAILQ_NEXT(lane, link);
        }
        if (lane && !s->lane && !s->is_posting) {
            struct event_lane *next = TAILQ_NEXT(lane, link);
            begin_turn(s, lane);
            lane = next;
        }
    }
}

/* ---- starting and stopping feeds -------------------------------------------------------------------------------- */

static void change_done(struct shoal_op *op, void *ctx) {
    struct subscription *subscription = ctx;
    if (shoal_wait(op) != SHOAL_PENDING) {
        shoal_op_free(op);
        subscription->op = NULL;
        subscription->due_ms = shoal_now_ms() + RETRY_MIN_MS;
    }
}

static void feed_started(struct shoal_op *op, void *ctx) {
    struct subscription *subscription = ctx;
    subscription->needs_start = shoal_wait(op) != 0;
    change_done(op, subscription);
}

static void feed_stopped(struct shoal_op *op, void *ctx) {
    struct subscription *subscription = ctx;
    if (shoal_wait(op) != 0) {
        change_done(op, subscription);
        return;
    }
    shoal_op_free(op);
    subscription->op =
        follow(shoal_kv_remove(subscription->delivery->shoal, S3_CONFIG_SPACE, subscription->row,
                               SHOAL_OPTIONS(shoal_write_options, .if_revision = subscription->feed.serial)),
               change_done, subscription);
}

/* Whether it has no rules, or has delivered the last event of a deleted bucket. */
static bool is_over(const struct subscription *subscription) {
    size_t drained = 0;
    while (drained < subscription->lane_count && subscription->lanes[drained].drained) {
        drained++;
    }
    return drained == subscription->lane_count;
}

/* A feed needs a start here if a request has failed halfway, or after a restore from a backup. One that an
 * earlier release has started lacks its filter, so each is also started once. */
static void maintain(struct subscription *subscription) {
    if (is_over(subscription)) {
        subscription->op =
            follow(shoal_feed_stop(subscription->delivery->shoal, &subscription->feed), feed_stopped, subscription);
    } else if (subscription->needs_start) {
        const struct s3_event_rules *rules = &subscription->rules;
        subscription->op = follow(
            shoal_feed_start_filtered(subscription->delivery->shoal, &subscription->feed, rules->filter, rules->count),
            feed_started, subscription);
    }
}

static uint64_t count_event_backlog(const struct s3_delivery *d) {
    uint64_t event_backlog = 0;
    for (const struct subscription *subscription = d->subscriptions; subscription;
         subscription = subscription->hh.next) {
        for (size_t i = 0; i < SHOAL_FEED_PARTITIONS; i++) {
            event_backlog += subscription->counts[i];
        }
    }
    return event_backlog;
}

static void tick(uv_timer_t *timer) {
    struct s3_delivery *d = timer->data;
    const uint64_t now_ms = shoal_now_ms();
    for (struct subscription *subscription = d->subscriptions; subscription; subscription = subscription->hh.next) {
        if (!subscription->op && now_ms >= subscription->due_ms) {
            maintain(subscription);
        }
    }
    for (size_t i = 0; i <= d->webhooks->count; i++) {
        assign_senders(&d->destinations[i], now_ms);
    }
    d->event_backlog = count_event_backlog(d);
    if (!d->subscriptions) {
        (void)uv_timer_stop(timer);
    }
}

/* ---- subscriptions ---------------------------------------------------------------------------------------------- */

/* Returns the first lane of the webhook, or NULL. `subscription` may be NULL. */
static const struct event_lane *find_lanes(const struct subscription *subscription, const char *webhook) {
    for (size_t i = 0; subscription && i < subscription->lane_count; i += SHOAL_FEED_PARTITIONS) {
        if (strcmp(subscription->lanes[i].webhook, webhook) == 0) {
            return &subscription->lanes[i];
        }
    }
    return NULL;
}

/* A webhook that the old rules also named continues where it was. */
static void add_lanes(struct subscription *subscription, const char *name, const struct subscription *old) {
    struct s3_delivery *d = subscription->delivery;
    const struct s3_webhook *webhook = s3_webhook_find(d->webhooks, name);
    const struct event_lane *before = find_lanes(old, name);
    struct destination *to = &d->destinations[d->webhooks->count];
    if (webhook) {
        to = &d->destinations[webhook - d->webhooks->list];
    }
    for (uint32_t i = 0; i < SHOAL_FEED_PARTITIONS; i++) {
        struct event_lane *lane = &subscription->lanes[subscription->lane_count++];
        *lane = (struct event_lane){.subscription = subscription,
                                    .destination = to,
                                    .webhook = name,
                                    .partition = i,
                                    .handled = before ? before[i].handled : 0};
        TAILQ_INSERT_TAIL(&to->waiting, lane, link);
    }
}

static bool read_row(struct subscription *subscription, const struct shoal_key *row) {
    const char *path = row->key + strlen(S3_NOTIFY_ROW), *slash = strchr(path, '/'), *cause;
    const struct s3_element *root = s3_xml_parse(&subscription->arena, row->value, row->value_size, &cause);
    struct s3_refusal why;
    subscription->row = http_arena_copy(&subscription->arena, row->key, row->key_size);
    subscription->feed.bucket = http_arena_copy(&subscription->arena, path, strcspn(path, "/"));
    subscription->feed.serial = row->revision;
    if (!slash) {
        return false;
    }
    if (!http_parse_number(slash + 1, &subscription->feed.created_ms)) {
        return false;
    }
    if (!root) {
        return false;
    }
    if (!s3_event_rules_parse(&subscription->arena, root, &subscription->rules, &why)) {
        return false;
    }
    subscription->rules.takes_copies_as_puts = s3_event_document_size(row) == row->value_size;
    return true;
}

static struct subscription *subscription_new(struct s3_delivery *d, const struct shoal_key *row,
                                             const struct subscription *old) {
    struct http_arena arena = {0};
    struct subscription *subscription = http_arena_alloc(&arena, sizeof(*subscription));
    *subscription = (struct subscription){.arena = arena, .delivery = d, .needs_start = true};
    if (!read_row(subscription, row)) {
        cli_error("s3: bucket %s: cannot read its notification rules; put them again, or upgrade this gateway",
                  subscription->feed.bucket);
        arena = subscription->arena;
        http_arena_release(&arena);
        return NULL;
    }
    subscription->lanes = http_arena_alloc(&subscription->arena, subscription->rules.count * SHOAL_FEED_PARTITIONS *
                                                                     sizeof(*subscription->lanes));
    for (size_t i = 0; i < subscription->rules.count; i++) {
        if (!find_lanes(subscription, subscription->rules.rules[i].webhook)) {
            add_lanes(subscription, subscription->rules.rules[i].webhook, old);
        }
    }
    return subscription;
}

static void subscription_remove(struct s3_delivery *d, struct subscription *subscription) {
    struct http_arena arena = subscription->arena;
    for (struct event_lane *lane = subscription->lanes; lane < subscription->lanes + subscription->lane_count; lane++) {
        if (lane->sender && lane->sender->is_posting) {
            s3_poster_interrupt(lane->sender->poster);
        }
        if (lane->sender) {
            end_turn(lane->sender, 0);
        }
        TAILQ_REMOVE(&lane->destination->waiting, lane, link);
    }
    shoal_op_free(subscription->op);
    HASH_DELETE(hh, d->subscriptions, subscription);
    http_arena_release(&arena);
}

void s3_delivery_update(struct s3_delivery *d, const struct shoal_key *row) {
    struct subscription *old;
    HASH_FIND_STR(d->subscriptions, row->key, old);
    struct subscription *subscription = NULL;
    if (row->version > 0) {
        subscription = subscription_new(d, row, old);
    }
    if (old) {
        subscription_remove(d, old);
    }
    if (subscription) {
        HASH_ADD_KEYPTR(hh, d->subscriptions, subscription->row, strlen(subscription->row), subscription);
    }
    if (!uv_is_active((uv_handle_t *)&d->tick)) {
        (void)uv_timer_start(&d->tick, tick, TICK_MS, TICK_MS);
    }
}

void s3_delivery_clear(struct s3_delivery *d) {
    while (d->subscriptions) {
        subscription_remove(d, d->subscriptions);
    }
}

/* ---- the whole -------------------------------------------------------------------------------------------------- */

void s3_delivery_write_metrics(const struct s3_delivery *d, struct prometheus *prometheus) {
    prometheus_single(prometheus, "shoal_s3_event_backlog", "gauge", "Changes that wait for delivery by this gateway.",
                      d->event_backlog);
    prometheus_family(prometheus, "shoal_s3_events_delivered_total", "counter", "Events that a webhook has accepted.");
    for (size_t i = 0; i < d->webhooks->count; i++) {
        prometheus_sample(prometheus, PROMETHEUS_LABELS("webhook", d->webhooks->list[i].name),
                          d->destinations[i].delivered);
    }
    prometheus_family(prometheus, "shoal_s3_event_failures_total", "counter", "Failed attempts to post an event.");
    for (size_t i = 0; i < d->webhooks->count; i++) {
        prometheus_sample(prometheus, PROMETHEUS_LABELS("webhook", d->webhooks->list[i].name),
                          d->destinations[i].failures);
    }
}

struct s3_delivery *s3_delivery_open(struct shoal *shoal, uv_loop_t *loop, const struct s3_webhooks *webhooks,
                                     const char *region) {
    struct s3_delivery *d = calloc(1, sizeof(*d));
    CHECK(d);
    d->shoal = shoal;
    d->webhooks = webhooks;
    d->region = region;
    (void)uv_timer_init(loop, &d->tick);
    d->tick.data = d;
    for (size_t i = 0; i <= webhooks->count; i++) {
        struct destination *to = &d->destinations[i];
        to->webhook = i < webhooks->count ? &webhooks->list[i] : NULL;
        TAILQ_INIT(&to->waiting);
        for (size_t k = 0; k < SENDERS; k++) {
            to->senders[k].destination = to;
        }
    }
    return d;
}

void s3_delivery_close(struct s3_delivery *d) {
    s3_delivery_clear(d);
    for (size_t i = 0; i < d->webhooks->count; i++) {
        for (size_t k = 0; k < SENDERS; k++) {
            struct s3_poster *poster = d->destinations[i].senders[k].poster;
            if (poster) {
                s3_poster_close(poster);
            }
        }
    }
    uv_close((uv_handle_t *)&d->tick, handle_free_owner);
}
