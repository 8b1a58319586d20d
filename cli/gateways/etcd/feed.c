#include <stdlib.h>
#include <string.h>

#include "cli/gateways/etcd/feed_internal.h"
#include "cli/gateways/etcd/lanes_internal.h"
#include "cli/gateways/etcd/parts_internal.h"

#define READERS_MAX 8 /* for cursors that are not current */
#define WAIT_MS 4000
#define RETRY_MS 100
#define REPLICA_LAG_MS_MAX 100
#define PAGE_BYTES_MAX ((size_t)2 << 20) /* A page ends with the revision whose large values exceed this. */
#define SHARED_LANES_MAX 128 /* All current watchers wait for the shared reader, so it reads those values at once. */

struct feed_reader {
    struct etcd_task task;
    struct etcd_feed *feed;
    bool is_busy;
    struct etcd_cursor *cursor; /* NULL in the shared reader */
    struct etcd_read page;
    struct etcd_rows omitted; /* the rows whose previous states did not fit in the page */
};

struct previous_read {
    struct etcd_lane *lane;
    struct etcd_row *row;
    struct etcd_read read;
};

struct etcd_feed {
    struct etcd_gateway *gateway;
    const struct etcd_feed_handlers *handlers;
    uint64_t revision;
    uint64_t goal, goal_ms; /* a revision that the gateway knew at that time */
    struct etcd_cursors current, queued;
    size_t current_count;
    size_t previous_count; /* of the current cursors that want previous values */
    struct feed_reader shared, readers[READERS_MAX];
    uv_timer_t pause; /* While it runs, no reader starts. */
};

/* ---- the states of a cursor -------------------------------------------------------------------------------------- */

static void reader_stop(struct feed_reader *reader) {
    etcd_task_release(&reader->task);
    reader->is_busy = false;
    reader->cursor = NULL;
}

static void detach(struct etcd_feed *feed, struct etcd_cursor *cursor) {
    if (cursor->state == ETCD_CURSOR_CURRENT) {
        TAILQ_REMOVE(&feed->current, cursor, link);
        feed->current_count--;
        feed->previous_count -= cursor->wants_previous;
    } else if (cursor->state == ETCD_CURSOR_QUEUED) {
        TAILQ_REMOVE(&feed->queued, cursor, link);
    } else if (cursor->state == ETCD_CURSOR_BLOCKED) {
        TAILQ_REMOVE(cursor->blocked, cursor, link);
    } else if (cursor->state == ETCD_CURSOR_READING) {
        reader_stop(cursor->reader);
    }
    cursor->state = ETCD_CURSOR_DETACHED;
}

static void block(struct etcd_feed *feed, struct etcd_cursor *cursor) {
    detach(feed, cursor);
    cursor->state = ETCD_CURSOR_BLOCKED;
    TAILQ_INSERT_TAIL(cursor->blocked, cursor, link);
}

static void enqueue(struct etcd_feed *feed, struct etcd_cursor *cursor) {
    detach(feed, cursor);
    cursor->state = ETCD_CURSOR_QUEUED;
    TAILQ_INSERT_TAIL(&feed->queued, cursor, link);
}

/* Makes the cursor current if it needs nothing that the shared reader has passed. The space has just had `revision`. */
static void attach(struct etcd_feed *feed, struct etcd_cursor *cursor, uint64_t revision) {
    detach(feed, cursor);
    if (feed->current_count == 0) {
        reader_stop(&feed->shared);
        feed->revision = revision;
    }
    if (cursor->revision < feed->revision) {
        enqueue(feed, cursor);
        return;
    }
    cursor->state = ETCD_CURSOR_CURRENT;
    TAILQ_INSERT_TAIL(&feed->current, cursor, link);
    feed->current_count++;
    feed->previous_count += cursor->wants_previous;
}

static void enqueue_all_current(struct etcd_feed *feed) {
    while (!TAILQ_EMPTY(&feed->current)) {
        enqueue(feed, TAILQ_FIRST(&feed->current));
    }
}

/* ---- delivering a page ------------------------------------------------------------------------------------------- */

static bool wants(const struct etcd_cursor *cursor, const struct etcd_row *row) {
    const bool wants_kind = row->kv.version > 0 ? cursor->wants_puts : cursor->wants_deletes;
    return wants_kind && (uint64_t)row->kv.mod_revision > cursor->revision &&
           etcd_span_contains(cursor->span, row->key);
}

static bool lacks_previous(const struct etcd_row *row) {
    return row->previous ? row->previous->parts != NULL : row->kv.version != 1;
}

/* Collects the rows that the cursor wants. Returns false if one is incomplete, because the cursor has come too late. */
static bool select_rows(struct feed_reader *reader, const struct etcd_cursor *cursor, struct etcd_rows *out) {
    const struct etcd_rows *rows = &reader->page.rows;
    out->count = 0;
    for (size_t i = 0; i < rows->count; i++) {
        struct etcd_row *row = rows->at[i];
        if (!wants(cursor, row)) {
            continue;
        }
        if (row->parts || (cursor->wants_previous && lacks_previous(row))) {
            return false;
        }
        etcd_rows_add(&reader->task, out, row);
    }
    return true;
}

static void deliver(struct feed_reader *reader, struct etcd_cursor *cursor, const struct etcd_rows *rows) {
    cursor->revision = MAX(cursor->revision, reader->page.summary.revision);
    if (rows->count > 0) {
        reader->feed->handlers->events(cursor, rows);
    }
}

static int compare_keys(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static const char **sorted_keys(struct feed_reader *reader) {
    const struct etcd_rows *rows = &reader->page.rows;
    const char **keys = http_arena_alloc(&reader->task.arena, rows->count * sizeof(*keys));
    for (size_t i = 0; i < rows->count; i++) {
        keys[i] = rows->at[i]->key;
    }
    qsort(keys, rows->count, sizeof(*keys), compare_keys);
    return keys;
}

/* Most watchers have nothing in a page, and this search is all that they cost. */
static bool has_key_in(const char *const *keys, size_t count, struct etcd_span span) {
    size_t low = 0, high = count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(keys[middle], span.key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < count && etcd_span_contains(span, keys[low]);
}

static void deliver_shared(struct feed_reader *reader) {
    struct etcd_feed *feed = reader->feed;
    const char *const *keys = sorted_keys(reader);
    struct etcd_cursor *cursor, *next;
    struct etcd_rows rows = {0};
    TAILQ_FOREACH_SAFE(cursor, &feed->current, link, next) {
        rows.count = 0;
        if (has_key_in(keys, reader->page.rows.count, cursor->span) && !select_rows(reader, cursor, &rows)) {
            enqueue(feed, cursor);
        } else if (rows.count > 0 && grpc_is_full(cursor->call)) {
            block(feed, cursor);
        } else {
            deliver(reader, cursor, &rows);
        }
    }
    feed->revision = MAX(feed->revision, reader->page.summary.revision);
    reader_stop(reader);
}

static void deliver_own(struct feed_reader *reader) {
    struct etcd_cursor *cursor = reader->cursor;
    const uint64_t latest_revision = reader->page.summary.latest_revision;
    struct etcd_rows rows = {0};
    CHECK(select_rows(reader, cursor, &rows));
    deliver(reader, cursor, &rows);
    attach(reader->feed, cursor, latest_revision);
}

/* ---- reading a page ---------------------------------------------------------------------------------------------- */

static void start_readers(struct etcd_feed *feed);

static void pause_ended(uv_timer_t *timer) {
    start_readers(timer->data);
}

static void pause_readers(struct etcd_feed *feed) {
    (void)uv_timer_start(&feed->pause, pause_ended, RETRY_MS, 0);
}

/* If the shared reader cannot continue, each cursor finds out for itself whether that concerns its keys. */
static void give_up(struct feed_reader *reader, enum etcd_error error) {
    struct etcd_feed *feed = reader->feed;
    const uint64_t first_revision = etcd_first_revision(&reader->page.summary);
    if (reader->cursor) {
        feed->handlers->failed(reader->cursor, error, first_revision);
    } else {
        reader_stop(reader);
        enqueue_all_current(feed);
    }
    start_readers(feed);
}

static void read_failed(struct etcd_task *task, enum etcd_error error, const char *cause) {
    struct feed_reader *reader = CONTAINER(task, struct feed_reader, task);
    (void)cause;
    if (!etcd_error_is_transient(error)) {
        give_up(reader, error);
        return;
    }
    pause_readers(reader->feed);
    if (reader->cursor) {
        enqueue(reader->feed, reader->cursor);
    } else {
        reader_stop(reader);
    }
}

static bool is_wanted(const struct feed_reader *reader, const struct etcd_row *row, bool with_previous) {
    const struct etcd_cursor *cursor = reader->cursor;
    if (cursor) {
        return wants(cursor, row) && (cursor->wants_previous || !with_previous);
    }
    TAILQ_FOREACH(cursor, &reader->feed->current, link) {
        if ((cursor->wants_previous || !with_previous) && wants(cursor, row)) {
            return true;
        }
    }
    return false;
}

static void values_loaded(void *ctx) {
    struct feed_reader *reader = ctx;
    struct etcd_feed *feed = reader->feed;
    if (reader->cursor) {
        deliver_own(reader);
    } else {
        deliver_shared(reader);
    }
    feed->handlers->advanced(feed->gateway);
    start_readers(feed);
}

/* Loads the large values that some cursor wants. If they are too many, the page ends early. */
static void load_values(void *ctx) {
    struct feed_reader *reader = ctx;
    struct etcd_rows *rows = &reader->page.rows, large = {0};
    size_t bytes = 0;
    for (size_t i = 0; i < rows->count; i++) {
        struct etcd_row *row = rows->at[i];
        if (bytes > PAGE_BYTES_MAX && row->revision != rows->at[i - 1]->revision) {
            reader->page.summary.revision = rows->at[i - 1]->revision;
            rows->count = i;
            break;
        }
        if (row->parts && is_wanted(reader, row, false)) {
            etcd_rows_add(&reader->task, &large, row);
            bytes += row->kv.value.len;
        }
        if (row->previous && row->previous->parts && is_wanted(reader, row, true)) {
            etcd_rows_add(&reader->task, &large, row->previous);
            bytes += row->previous->kv.value.len;
        }
    }
    etcd_load(&reader->task, large.at, large.count, values_loaded, reader);
}

static void previous_found(void *ctx) {
    const struct previous_read *previous = ctx;
    previous->row->previous = etcd_read_row(&previous->read);
    if (!previous->row->previous) {
        etcd_task_fail(&previous->lane->task, ETCD_OVERTAKEN); /* The space was removed. */
        return;
    }
    etcd_lane_done(previous->lane);
}

static void read_previous(struct etcd_lane *lane, size_t index, void *ctx) {
    const struct feed_reader *reader = ctx;
    struct etcd_row *row = reader->omitted.at[index];
    struct previous_read *previous = ETCD_NEW(&lane->task, struct previous_read);
    *previous = (struct previous_read){
        .lane = lane,
        .row = row,
        .read = {.span.key = row->key, .revision = row->revision - 1, .least_revision = row->revision}};
    etcd_read(&lane->task, &previous->read, previous_found, previous);
}

static void page_read(void *ctx) {
    struct feed_reader *reader = ctx;
    const struct etcd_read *page = &reader->page;
    if (page->is_compacted) {
        give_up(reader, ETCD_COMPACTED);
        return;
    }
    if (page->summary.incarnation == 0) {
        pause_readers(reader->feed); /* A read does not wait for a space that does not exist. */
    }
    reader->omitted = (struct etcd_rows){0};
    for (size_t i = 0; i < page->rows.count && page->previous; i++) {
        struct etcd_row *row = page->rows.at[i];
        if (!row->previous && lacks_previous(row) && is_wanted(reader, row, true)) {
            etcd_rows_add(&reader->task, &reader->omitted, row);
        }
    }
    etcd_lanes_run(&reader->task, reader->omitted.count, read_previous, load_values, reader);
}

static void start_reader(struct feed_reader *reader, struct etcd_read page) {
    CHECK(!reader->is_busy);
    reader->is_busy = true;
    reader->page = page;
    reader->page.kind = ETCD_READ_CHANGES;
    etcd_read(&reader->task, &reader->page, page_read, reader);
}

/* Returns the first queued cursor whose client can take events, or NULL. */
static struct etcd_cursor *take_queued(struct etcd_feed *feed) {
    while (!TAILQ_EMPTY(&feed->queued)) {
        struct etcd_cursor *cursor = TAILQ_FIRST(&feed->queued);
        if (!grpc_is_full(cursor->call)) {
            detach(feed, cursor);
            return cursor;
        }
        block(feed, cursor);
    }
    return NULL;
}

/* A replica that lags steadily always has some changes, so the node would never turn to the leader. The gateway learns
 * the space's revision from all its other requests, and at least from each probe. */
static bool replica_keeps_up(struct etcd_feed *feed) {
    const uint64_t now_ms = uv_now(&feed->gateway->loop);
    if (feed->revision >= feed->goal) {
        feed->goal = feed->gateway->revision;
        feed->goal_ms = now_ms;
    }
    return now_ms - feed->goal_ms <= REPLICA_LAG_MS_MAX;
}

static void start_readers(struct etcd_feed *feed) {
    if (uv_is_active((uv_handle_t *)&feed->pause)) {
        return;
    }
    if (feed->current_count > 0 && !feed->shared.is_busy) {
        const bool is_local = replica_keeps_up(feed);
        feed->shared.task.lanes_max = SHARED_LANES_MAX;
        start_reader(&feed->shared, (struct etcd_read){.span = {"\1", ETCD_HIDDEN},
                                                       .revision = feed->revision,
                                                       .wait_ms = WAIT_MS,
                                                       .local = is_local,
                                                       .previous = feed->previous_count > 0});
    }
    for (struct feed_reader *reader = feed->readers; reader < feed->readers + READERS_MAX; reader++) {
        struct etcd_cursor *cursor = reader->is_busy ? NULL : take_queued(feed);
        if (!cursor) {
            continue;
        }
        cursor->state = ETCD_CURSOR_READING;
        cursor->reader = reader;
        reader->cursor = cursor;
        start_reader(
            reader,
            (struct etcd_read){.span = cursor->span, .revision = cursor->revision, .previous = cursor->wants_previous});
    }
}

/* ---- the interface ----------------------------------------------------------------------------------------------- */

void etcd_feed_add(struct etcd_feed *feed, struct etcd_cursor *cursor, uint64_t revision) {
    CHECK(cursor->span.key && cursor->state == ETCD_CURSOR_DETACHED);
    attach(feed, cursor, revision);
    start_readers(feed);
}

/* The cursor's call may have ended, with others of its cursors still queued. So the next reader starts later. */
void etcd_feed_remove(struct etcd_feed *feed, struct etcd_cursor *cursor) {
    const bool frees_reader = cursor->state == ETCD_CURSOR_READING;
    detach(feed, cursor);
    if (frees_reader && !uv_is_active((uv_handle_t *)&feed->pause)) {
        (void)uv_timer_start(&feed->pause, pause_ended, 0, 0);
    }
}

void etcd_feed_resume(struct etcd_feed *feed, struct etcd_cursors *blocked) {
    while (!TAILQ_EMPTY(blocked)) {
        enqueue(feed, TAILQ_FIRST(blocked));
    }
    start_readers(feed);
}

uint64_t etcd_feed_revision(const struct etcd_feed *feed) {
    return feed->revision;
}

size_t etcd_feed_current_count(const struct etcd_feed *feed) {
    return feed->current_count;
}

static void reader_init(struct etcd_feed *feed, struct feed_reader *reader) {
    reader->feed = feed;
    etcd_task_init(&reader->task, feed->gateway, read_failed);
}

struct etcd_feed *etcd_feed_open(struct etcd_gateway *gateway, const struct etcd_feed_handlers *handlers) {
    struct etcd_feed *feed = calloc(1, sizeof(*feed));
    CHECK(feed);
    feed->gateway = gateway;
    feed->handlers = handlers;
    TAILQ_INIT(&feed->current);
    TAILQ_INIT(&feed->queued);
    reader_init(feed, &feed->shared);
    for (size_t i = 0; i < READERS_MAX; i++) {
        reader_init(feed, &feed->readers[i]);
    }
    etcd_timer_init(gateway, &feed->pause, feed);
    return feed;
}

void etcd_feed_close(struct etcd_feed *feed) {
    CHECK(feed->current_count == 0 && TAILQ_EMPTY(&feed->queued));
    reader_stop(&feed->shared);
    etcd_timer_close(&feed->pause);
}
